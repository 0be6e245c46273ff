import { emitWarning } from 'node:process';
import { errorMessage } from '../../core/util/error-message.ts';
import type { WarningCode } from '../../core/util/errors.ts';
import { type Answers, type Cluster, HearsayError, type Member } from '../../index.ts';
import type { HeldPolls } from './held-polls.ts';
import { hasEnded, type Sleeper } from './sleeper.ts';

/** How long a request waits for its answer, ms. */
export const ASK_MS = 5000;

/** What the jobs of all names share in one Cluster. */
export interface Shared {
  readonly sleeper: Sleeper;
  readonly held: HeldPolls;
}

/** The use that the jobs of one name make of their Cluster. */
export class Channel {
  readonly cluster: Cluster;
  readonly sleeper: Sleeper;
  readonly held: HeldPolls;
  readonly name: string;
  readonly topic: string;
  #invalid = 0;

  constructor(cluster: Cluster, { sleeper, held }: Shared, name: string) {
    this.cluster = cluster;
    this.sleeper = sleeper;
    this.held = held;
    this.name = name;
    this.topic = `hearsay.jobs.${name}`;
  }

  /** Resolves with undefined when this member has ended. A call that it refuses counts as an error of each member. */
  ask(members: readonly string[], request: string): Promise<Answers | undefined> {
    if (hasEnded(this.cluster)) return Promise.resolve(undefined);
    return this.cluster.ask(members, request, { topic: this.topic, timeoutMs: ASK_MS }).catch((error: unknown) => {
      if (this.cluster.isStopped) return undefined;
      const errors = new Map(members.map((name) => [name, errorMessage(error)]));
      return { answers: new Map(), errors, silent: [], unable: [] };
    });
  }

  /** The member of this name, if it is alive or suspect. */
  living(name: string): Member | undefined {
    const member = this.cluster.isStopped ? undefined : this.cluster.member(name);
    return member?.status === 'alive' || member?.status === 'suspect' ? member : undefined;
  }

  /** Counts a message that was dropped, and warns of the first, the tenth, the hundredth and so on. */
  onInvalid(from: string): void {
    if (!Number.isInteger(Math.log10(++this.#invalid))) return;
    const message = this.#named(`dropped an invalid message of ${JSON.stringify(from)} (${this.#invalid} so far)`);
    emitWarning(message, { type: 'HearsayWarning', code: 'HEARSAY_JOBS' satisfies WarningCode });
  }

  error(code: HearsayError['code'], message: string, options?: { readonly cause: unknown }): HearsayError {
    return new HearsayError(code, this.#named(message), options);
  }

  stopped(): HearsayError {
    return this.error('ERR_CLUSTER_STOPPED', 'this member has left or stopped');
  }

  #named(message: string): string {
    return `jobs ${JSON.stringify(this.name)}: ${message}`;
  }
}

import { textOf } from '../../core/util/bytes.ts';
import type { Cluster, Question } from '../../index.ts';

const TOPIC = 'hearsay.jobs';

/** True once a member has left or stopped. Its shutdown may have begun long before. */
export function hasEnded(cluster: Cluster): boolean {
  return !cluster.isReady && (cluster.isStopped || cluster.self.status === 'left');
}

/**
 * Timers on the clock of a Cluster, which is virtual in a simulation. A Cluster does not expose that clock, so a timer
 * is a request to this member itself that stays unanswered until its timeout. Such a timer also ends with the node.
 */
export class Sleeper {
  readonly #cluster: Cluster;
  /** The running timers, each with the function that answers its request once that has arrived. */
  readonly #timers = new Map<string, ((answer: string) => void) | undefined>();
  #serial = 0;

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
    cluster.answer((question) => this.#hold(question), { topic: TOPIC });
  }

  /** Resolves with true after `ms`. Resolves with false, possibly sooner, if this member has left or stopped. */
  async sleep(ms: number): Promise<boolean> {
    const cluster = this.#cluster;
    if (hasEnded(cluster)) return false;
    const id = String(++this.#serial);
    this.#timers.set(id, undefined);
    const outcome = await cluster.ask([cluster.name], id, { topic: TOPIC, timeoutMs: ms }).catch(() => undefined);
    this.#timers.get(id)?.('');
    this.#timers.delete(id);
    if (hasEnded(cluster)) return false;
    // The request fails at once while too many others wait for this member's program.
    if (!outcome?.silent.length) await new Promise((resolve) => setTimeout(resolve, ms));
    return true;
  }

  #hold({ from, data }: Question): string | Promise<string> {
    const id = textOf(data);
    if (from !== this.#cluster.name || !this.#timers.has(id)) return '';
    return new Promise((resolve) => this.#timers.set(id, resolve));
  }
}

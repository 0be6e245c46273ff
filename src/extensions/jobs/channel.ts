import { type BackoffPolicy, backoffMs } from '../../core/util/backoff.ts';
import { errorMessage } from '../../core/util/error-message.ts';
import type { Offers } from '../../features/offers/offers.ts';
import { WORKER_PREFIX } from '../../features/offers/row.ts';
import { type Answers, type Cluster, HearsayError, type Member } from '../../index.ts';
import type { HeldPolls } from './held-polls.ts';
import type { Timers } from './timers.ts';

/** How long a request waits for its answer, ms. */
export const ASK_MS = 5000;
const DELIVER_AGAIN: BackoffPolicy = { firstMs: 100, maxMs: 2000 };

/** What the jobs of all names share in one Cluster. */
export interface Shared {
  readonly cluster: Cluster;
  readonly timers: Timers;
  readonly held: HeldPolls;
  readonly directory: Directory;
  /** They outlive a name's sender, so that its successor repeats no id of a job or a session. */
  readonly serials: { job: number; session: number };
}

/** The workers of all members. Each is an offer, whose value tells it from the member's earlier workers. */
export class Directory {
  readonly #cluster: Cluster;
  readonly #offers: Offers;
  /** The values by the name of the jobs, and then by member. */
  readonly #workers = new Map<string, Map<string, string>>();
  #announced = 0;

  constructor(cluster: Cluster, onChange: (name: string, member: string) => void) {
    this.#cluster = cluster;
    this.#offers = cluster.offers();
    this.#offers.follow((member, key, value) => {
      if (!key.startsWith(WORKER_PREFIX)) return;
      const name = key.slice(WORKER_PREFIX.length).replace(/%25|%0A/g, decodeURIComponent);
      this.#write(name, member, value);
      onChange(name, member);
    });
  }

  announce(name: string): void {
    this.#offers.set(keyOf(name), `${this.#cluster.self.startedAt ?? 0}.${++this.#announced}`);
  }

  withdraw(name: string): void {
    this.#offers.delete(keyOf(name));
  }

  /** The members that offer a worker, or did so when they were last heard of. */
  members(name: string): Iterable<string> {
    return this.#workers.get(name)?.keys() ?? [];
  }

  /** The offer of the member's present process. */
  offerOf(name: string, member: Member): string | undefined {
    const value = this.#workers.get(name)?.get(member.name);
    return value !== undefined && isOfferOf(value, member) ? value : undefined;
  }

  /** Drops an offer whose worker has ended, without waiting for the member's announcement. */
  forget(name: string, member: string, offer: string): void {
    if (this.#workers.get(name)?.get(member) === offer) this.#write(name, member, undefined);
  }

  /** True for a member that knows no offers (see Greeter). */
  needsGreeting(member: string): boolean {
    return this.#offers.dropsOffers(member);
  }

  /** True while a member's blocked thread may keep its offers from arriving. */
  get isIncomplete(): boolean {
    const stalled = this.#cluster.members().filter((one) => one.stalled && !one.isSelf);
    return stalled.length > 0 && this.#offers.unread().some((name) => stalled.some((one) => one.name === name));
  }

  #write(name: string, member: string, value: string | undefined): void {
    const workers = this.#workers.get(name) ?? new Map<string, string>();
    if (value === undefined) workers.delete(member);
    else workers.set(member, value);
    if (workers.size > 0) this.#workers.set(name, workers);
    else this.#workers.delete(name);
  }
}

/** False for an offer of the member's earlier process. */
export function isOfferOf(offer: string, { startedAt = 0 }: Member): boolean {
  return offer.startsWith(`${startedAt}.`);
}

function keyOf(name: string): string {
  return WORKER_PREFIX + name.replace(/[%\n]/g, encodeURIComponent);
}

/** True once a member has left or stopped. Its shutdown may have begun long before. */
export function hasEnded(cluster: Cluster): boolean {
  return !cluster.isReady && (cluster.isStopped || cluster.self.status === 'left');
}

export function stopped(name: string): HearsayError {
  return new HearsayError('ERR_CLUSTER_STOPPED', named(name, 'this member has left or stopped'));
}

function named(name: string, message: string): string {
  return `jobs ${JSON.stringify(name)}: ${message}`;
}

/** The use that the jobs of one name make of their Cluster. */
export class Channel implements Shared {
  readonly cluster: Cluster;
  readonly timers: Timers;
  readonly held: HeldPolls;
  readonly directory: Directory;
  readonly serials: Shared['serials'];
  readonly name: string;
  readonly topic: string;
  #warnings: Map<string, number> | undefined;

  constructor({ cluster, timers, held, directory, serials }: Shared, name: string) {
    this.cluster = cluster;
    this.timers = timers;
    this.held = held;
    this.directory = directory;
    this.serials = serials;
    this.name = name;
    this.topic = `hearsay.jobs.${name}`;
  }

  /** Resolves with undefined when this member has ended. A call that it refuses counts as an error of each member. */
  ask(members: readonly string[], request: string, timeoutMs = ASK_MS): Promise<Answers | undefined> {
    if (hasEnded(this.cluster)) return Promise.resolve(undefined);
    return this.cluster.ask(members, request, { topic: this.topic, timeoutMs }).catch((error: unknown) => {
      if (this.cluster.isStopped) return undefined;
      const errors = new Map(members.map((name) => [name, errorMessage(error)]));
      return { answers: new Map(), errors, silent: [], unable: [] };
    });
  }

  /** Repeats a request until each living member has got it, or until `request` returns undefined. */
  async deliver(members: readonly string[], request: () => string | undefined): Promise<void> {
    let missing = members;
    for (let failures = 1, text = request(); text !== undefined; failures++, text = request()) {
      const outcome = await this.ask(missing, text);
      missing = outcome ? [...outcome.errors.keys(), ...outcome.silent].filter((name) => this.living(name)) : [];
      if (missing.length === 0) return;
      await this.timers.sleep(backoffMs(DELIVER_AGAIN, failures, 0));
    }
  }

  /** The member of this name, if it is alive or suspect. */
  living(name: string): Member | undefined {
    const member = this.cluster.isStopped ? undefined : this.cluster.member(name);
    return member?.status === 'alive' || member?.status === 'suspect' ? member : undefined;
  }

  /** Counts a kind of fault, and warns of the first, the tenth, the hundredth and so on. */
  warn(kind: string, details: string): void {
    this.#warnings ??= new Map();
    const count = (this.#warnings.get(kind) ?? 0) + 1;
    this.#warnings.set(kind, count);
    if (!Number.isInteger(Math.log10(count))) return;
    const message = named(this.name, `${kind} ${details} (${count} so far)`);
    this.cluster.jobWorkers.warn('HEARSAY_JOBS', { jobs: this.name }, message);
  }

  onInvalid(from: string): void {
    this.warn('dropped an invalid message', `of ${JSON.stringify(from)}`);
  }

  error(code: HearsayError['code'], message: string, options?: { readonly cause: unknown }): HearsayError {
    return new HearsayError(code, named(this.name, message), options);
  }
}

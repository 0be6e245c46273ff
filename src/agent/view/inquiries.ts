import type { Agreement, Cluster, SuspicionReport } from '../../index.ts';
import type { Clock } from '../../util/clock.ts';

/** Time between two looks. */
const LOOK_MS = 10_000;
/**
 * The same after the number of members has changed by more than a share, so that the answers no longer fit.
 */
const LOOK_AGAIN_MS = 1000;
const CHANGED_SHARE = 0.01;
/** While a member has time left to answer, others may confirm the suspicion at any moment. */
const WAITING_MS = 250;

/**
 * What the member table does not say. The engine is asked for it, and it asks other members whether they
 * agree. Only while somebody looks.
 */
export class Inquiries {
  /** Lifeguard's score of this member. */
  health = 0;
  /** With the time when it was known. */
  agreement: (Agreement & { readonly at: number }) | undefined;
  readonly #cluster: Cluster;
  readonly #clock: Clock;
  readonly #isWatched: () => boolean;
  readonly #onUpdate: () => void;
  readonly #living: () => number;
  /** How many members lived when they were asked whether they agree. */
  #askedOf = 0;
  #lookedAt = Number.NEGATIVE_INFINITY;
  #trips: ReadonlyMap<string, number> | undefined;
  #isAskingForSuspicions = false;
  /** How far each suspicion had come when it was last sent, by member and time. */
  #lastSent = new Map<string, string>();
  #suspicions: SuspicionReport[] = [];
  /** Suspicions that had not ended when the engine was asked last. */
  waiting: readonly SuspicionReport[] = [];

  /** `onUpdate`: called when there is a result to take. `living`: the number of living members. */
  constructor(cluster: Cluster, clock: Clock, isWatched: () => boolean, onUpdate: () => void, living: () => number) {
    this.#living = living;
    this.#cluster = cluster;
    this.#clock = clock;
    this.#isWatched = isWatched;
    this.#onUpdate = onUpdate;
  }

  /** The agreement is about other members than there are now. */
  get isOutdated(): boolean {
    return Math.abs(this.#living() - this.#askedOf) > CHANGED_SHARE * this.#askedOf;
  }

  /** To be called often: it asks again when the last answers are old. */
  async look(): Promise<void> {
    const now = this.#clock.now();
    if (now - this.#lookedAt < (this.isOutdated ? LOOK_AGAIN_MS : LOOK_MS)) return;
    this.#lookedAt = now;
    const living = this.#living();
    const { admin } = this.#cluster;
    const [stats, trips, agreement] = await Promise.all([
      this.#answerOf(this.#cluster.stats()),
      this.#answerOf(admin.roundTrips()),
      this.#answerOf(admin.agreement({ ask: 'all' })),
    ]);
    this.health = stats?.health ?? this.health;
    this.#trips = trips;
    if (agreement) [this.agreement, this.#askedOf] = [{ ...agreement, at: this.#clock.wallMs() }, living];
    this.#onUpdate();
  }

  /** Somebody is suspected, or it ended; or a new viewer knows nothing yet. */
  async lookAtSuspicions(): Promise<void> {
    if (this.#isAskingForSuspicions || !this.#isWatched()) return;
    this.#isAskingForSuspicions = true;
    const all = (await this.#answerOf(this.#cluster.admin.suspicions())) ?? [];
    this.#isAskingForSuspicions = false;
    const before = this.#lastSent;
    this.#lastSent = new Map(all.map((one) => [`${one.startedAt} ${one.name}`, `${one.outcome} ${one.steps.length}`]));
    const changed = all.filter(({ name, startedAt }) => {
      const key = `${startedAt} ${name}`;
      return before.get(key) !== this.#lastSent.get(key);
    });
    this.#suspicions.push(...changed);
    if (changed.length > 0) this.#onUpdate();
    this.waiting = all.filter(({ outcome }) => outcome === 'waiting');
    if (this.waiting.length > 0) this.#clock.after(WAITING_MS, () => void this.lookAtSuspicions());
  }

  /** Estimated round trips, ms, once. */
  takeTrips(): ReadonlyMap<string, number> {
    const trips = this.#trips ?? new Map();
    this.#trips = undefined;
    return trips;
  }

  /** Suspicions that are new or have a new step, each once. */
  takeSuspicions(): readonly SuspicionReport[] {
    return this.#suspicions.splice(0);
  }

  /** undefined when the cluster has stopped meanwhile. */
  #answerOf<T>(request: Promise<T>): Promise<T | undefined> {
    return request.catch(() => undefined);
  }
}

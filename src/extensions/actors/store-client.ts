import type { StorePort } from '../../core/util/actor-hooks.ts';
import { backoffMs } from '../../core/util/backoff.ts';
import { errorMessage } from '../../core/util/error-message.ts';
import { hashOf } from '../../core/util/rendezvous.ts';
import type { ShardClock } from '../../index.ts';
import { withMarkAsFailure } from './alarms/due-marks.ts';
import { Deadline } from './deadline.ts';
import type { Definition } from './definition.ts';
import { LoadQueue } from './load-queue.ts';
import {
  type ActorStore,
  type AlarmStore,
  HAS_QUEUE,
  type NextAlarm,
  type PooledStore,
  type StateChanges,
  type StoredActor,
  unchanged,
} from './store.ts';

/** A commit has queued somewhere if it takes longer than the fastest one by this share of `timeoutMs`. */
const QUEUED_SHARE = 1 / 16;

/** A host whose probes have failed for this long gives its shards up, ms. */
const FAILING_MS = 1000;
/** The time between the starts of two probes. */
const PROBE_INTERVAL = { firstMs: 250, maxMs: 1000 };
/**
 * A host may take over shards only within this time after a successful probe of the store, ms.
 *
 * It is shorter than FAILING_MS, so that no shard moves when the store is down for all hosts: by the time the first
 * host gives up its shards, no other host has a recent enough probe to take them.
 */
const VERIFIED_MS = 500;

/**
 * Distinguishes a store that this host cannot use at all from one that fails only some operations, as with a locked
 * row.
 */
class StoreHealth {
  readonly #port: StorePort;
  readonly #clock: ShardClock;
  readonly #operation: () => Promise<void>;
  #workedMs = Number.NEGATIVE_INFINITY;
  /** Set while probe() keeps retrying. Resolves with whether its first attempt succeeded. */
  #firstProbe: Promise<boolean> | undefined;

  constructor(port: StorePort, clock: ShardClock, operation: () => Promise<void>) {
    this.#port = port;
    this.#clock = clock;
    this.#operation = operation;
  }

  /**
   * Returns true if the store has worked within the last VERIFIED_MS. Otherwise it starts a probe, and returns a
   * promise of the probe's result. Returning false instead would make the caller poll, and a successful probe could be
   * older than VERIFIED_MS by the time of the next poll.
   */
  check(): boolean | Promise<boolean> {
    return this.#clock.now() - this.#workedMs < VERIFIED_MS || this.probe();
  }

  /** Probes the store repeatedly until it works. Resolves after the first probe, with whether that probe succeeded. */
  probe(): Promise<boolean> {
    this.#firstProbe ??= new Promise((resolve) => void this.#probeUntilWorking(resolve));
    return this.#firstProbe;
  }

  async #probeUntilWorking(onOutcome: (hasWorked: boolean) => void): Promise<void> {
    const beganMs = this.#clock.now();
    for (let failures = 1; ; failures++) {
      const triedMs = this.#clock.now();
      try {
        await this.#operation();
        break;
      } catch (error) {
        onOutcome(false);
        if (this.#clock.now() - beganMs >= FAILING_MS) this.#port.setError(errorMessage(error));
      }
      const nextMs = triedMs + backoffMs(PROBE_INTERVAL, failures, this.#port.random());
      // The backoff must not delay the probe that decides whether this host gives its shards up.
      const dueMs = triedMs < beganMs + FAILING_MS ? Math.min(nextMs, beganMs + FAILING_MS) : nextMs;
      await this.#port.pause(Math.max(1, Math.ceil(dueMs - this.#clock.now())));
    }
    this.#firstProbe = undefined;
    this.#workedMs = this.#clock.now();
    this.#port.setError(undefined);
    onOutcome(true);
  }
}

/**
 * Runs one host's operations on its store, and limits each to `timeoutMs`. When an operation fails, the host gives a
 * warning and starts to probe the store (see StoreHealth).
 */
export class StoreClient {
  readonly health: StoreHealth;
  readonly #store: PooledStore;
  /** The same store, if this host runs alarms. */
  readonly #alarmStore: AlarmStore | undefined;
  readonly #clock: ShardClock;
  readonly #definition: Definition;
  readonly #port: StorePort;
  readonly #deadline: Deadline;
  readonly #loads: LoadQueue;
  #identity: number;
  #verification: Promise<void> | undefined;
  #hasAcquired = false;
  #fastestCommitMs = Number.POSITIVE_INFINITY;
  #congestedUntilMs = Number.NEGATIVE_INFINITY;

  /** `process` identifies this process, and differs between hosts. */
  constructor(store: ActorStore, definition: Definition, port: StorePort, clock: ShardClock, process: string) {
    this.#store = store;
    this.#alarmStore = definition.alarmProblem ? undefined : (store as AlarmStore);
    this.#clock = clock;
    this.#definition = definition;
    this.#port = port;
    this.#loads = new LoadQueue(clock, definition.timeoutMs);
    this.#deadline = new Deadline(clock, definition.timeoutMs);
    this.#identity = hashOf(process) + 1;
    this.health = new StoreHealth(port, clock, () => this.#probe());
  }

  /** True while further load would only lengthen a queue, in the pool or in the database. */
  get isCongested(): boolean {
    return this.#clock.now() < this.#congestedUntilMs || this.#store[HAS_QUEUE]?.() === true;
  }

  /**
   * Rejects unless this host has the same store and `count` as the other hosts. `shard` must be a shard that this host
   * owns.
   */
  verify(shard: number): Promise<void> {
    this.#verification ??= this.#verify(shard).catch((error) => {
      this.#verification = undefined;
      throw error;
    });
    return this.#verification;
  }

  async acquire(shard: number): Promise<number> {
    const { name, placement, timeoutMs } = this.#definition;
    const token = await this.#watched('acquire', () => this.#store.acquire(name, shard, placement.count, timeoutMs));
    this.#hasAcquired = true;
    return token;
  }

  async load(key: string, isForAlarm: boolean): Promise<StoredActor | undefined> {
    const { name, timeoutMs } = this.#definition;
    if (!(await this.#loads.enter(isForAlarm))) {
      if (!isForAlarm) this.#port.warn('overload', 'calls are refused, because the store loads actors too slowly');
      throw new Error('too many actors wait to be loaded');
    }
    try {
      const stored = await this.#watched(
        'load',
        () => this.#alarmStore?.loadActor(name, key, timeoutMs) ?? this.#store.load(name, key, timeoutMs),
      );
      return withMarkAsFailure(stored);
    } finally {
      this.#loads.leave();
    }
  }

  async commit(shard: number, token: number, changes: StateChanges): Promise<boolean> {
    const { name, timeoutMs } = this.#definition;
    const args = [name, shard, token, changes, timeoutMs] as const;
    const beganMs = this.#clock.now();
    const commit = () => this.#alarmStore?.commitActors(...args) ?? this.#store.commit(...args);
    const isCommitted = await this.#watched('commit', commit);
    this.#noteCommit(this.#clock.now() - beganMs);
    if (isCommitted) return true;
    this.#port.warn('token', `another host has acquired shard ${shard}, as happens in a partition`);
    return false;
  }

  async nextAlarms(shards: readonly number[], until: number, limit: number): Promise<NextAlarm[]> {
    const { name, timeoutMs } = this.#definition;
    const store = this.#alarmStore;
    return store ? this.#watched('nextAlarms', () => store.nextAlarms(name, shards, until, limit, timeoutMs)) : [];
  }

  nextTurn(): Promise<void> {
    return new Promise((resolve) => this.#port.soon(resolve));
  }

  #noteCommit(ms: number): void {
    this.#fastestCommitMs = Math.min(this.#fastestCommitMs, ms);
    // If the queue remains, the next commit shows that before this time is over.
    if (ms - this.#fastestCommitMs > QUEUED_SHARE * this.#definition.timeoutMs)
      this.#congestedUntilMs = this.#clock.now() + 2 * ms;
  }

  async #verify(shard: number): Promise<void> {
    if (!(await this.#identify())) throw new Error('the other hosts have another store');
    await this.acquire(shard);
    // Test that the alarms can be read. A host that cannot read them must not take shards, since all its loads would
    // fail.
    await this.nextAlarms([shard], 0, 1);
  }

  /**
   * Reads the store's identity and compares it with that of the other hosts. Resolves with false when they use a
   * different store.
   */
  async #identify(): Promise<boolean> {
    const { name, timeoutMs } = this.#definition;
    const identify = this.#store.identify?.bind(this.#store);
    if (!identify) return true;
    this.#identity = await this.#limited('identify', () => identify(name, this.#identity, timeoutMs));
    return this.#port.setIdentity(this.#identity);
  }

  async #probe(): Promise<void> {
    const { name, timeoutMs } = this.#definition;
    if (this.#store.identify) await this.#identify();
    // Probe with load() only after an acquire(), because a store may create its tables in the first acquire().
    else if (this.#hasAcquired) await this.#limited('load', () => this.#store.load(name, '', timeoutMs));
  }

  async #watched<T>(what: keyof AlarmStore, operation: () => Promise<T>): Promise<T> {
    const beganMs = this.#clock.now();
    try {
      return await this.#limited(what, operation);
    } catch (error) {
      this.#port.warn('operation', `the store's ${what}() failed: ${errorMessage(error)}`, error);
      void this.health.probe();
      throw error;
    } finally {
      this.#port.observe(this.#clock.now() - beganMs);
    }
  }

  #limited<T>(what: keyof AlarmStore, operation: () => Promise<T>): Promise<T> {
    if (this.#deadline.isSaturated) throw unchanged('too many of its operations have not ended');
    return this.#deadline.within(what, operation());
  }
}

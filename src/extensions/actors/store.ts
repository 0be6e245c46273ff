/** The default timeout of a store operation. It is shorter than the 5 s that a handoff waits for a running call. */
export const TIMEOUT_MS = 4000;
/**
 * An operation that is still queued after this fraction of its timeout fails without being sent. Its caller then knows
 * that nothing was written, whereas a timeout after sending would leave the outcome unknown.
 */
export const SEND_WITHIN = 0.75;

/** The state of one actor, as a store keeps it. */
export interface StoredState {
  /** The `version` option of the host that wrote this state. */
  readonly version: number;
  /** JSON text, to be returned unchanged. */
  readonly json: string;
}

/** New states by key. undefined deletes the key. */
export type StateChanges = ReadonlyMap<string, StoredState | undefined>;

/**
 * The database behind actors. It is the authority: gossip only routes calls (docs/actors.md). The host stops waiting
 * for an operation after `timeoutMs`. The operation should then release its connections and locks.
 */
export interface ActorStore {
  /**
   * Increments and returns the fencing token of a shard. The first call for a name records `count`, the number of
   * shards. A later call with a different `count` must reject, because keys would map to different shards and so be
   * guarded by different tokens.
   */
  acquire(name: string, shard: number, count: number, timeoutMs?: number): Promise<number>;
  /** Reads a key. It sees every commit that preceded the last acquire() of its shard. */
  load(name: string, key: string, timeoutMs?: number): Promise<StoredState | undefined>;
  /**
   * Writes all changes and resolves with true if `token` is the shard's current token. Otherwise it writes nothing and
   * resolves with false. It must be atomic with respect to a concurrent acquire(). Without changes, it only checks the
   * token. A rejection means that the outcome is unknown, unless the error has `isUnchanged: true`.
   */
  commit(name: string, shard: number, token: number, changes: StateChanges, timeoutMs?: number): Promise<boolean>;
  /**
   * Returns a number that identifies this database. The first call for a name records `proposal`, and all calls return
   * the recorded number. So hosts that get different numbers have different databases. Hosts also call this method to
   * probe a store that has failed; without it, they probe with load().
   */
  identify?(name: string, proposal: number, timeoutMs?: number): Promise<number>;
}

/** An actor's alarm, as a store keeps it. Times are whole ms since 1970. */
export interface StoredAlarm {
  /** The time for which the alarm was set. */
  readonly at: number;
  /** How often its handler has failed or was cut short. The next `attempt` is one more. */
  readonly failures: number;
  /**
   * When the alarm runs next. This is later than `at` if a run has failed, or if `at` was already past when the alarm
   * was set. Its milliseconds count the alarm's crashes. If a store keeps whole seconds, failures count as crashes.
   */
  readonly dueAt: number;
}

/** The state of one actor with its alarm. */
export interface StoredActor extends StoredState {
  /** Absent when none is set. */
  readonly alarm?: StoredAlarm | undefined;
}

/** An alarm in the result of nextAlarms(). */
export interface NextAlarm extends Pick<StoredAlarm, 'dueAt'> {
  /** The key of its actor. */
  readonly key: string;
  /** The shard under which the alarm was committed. */
  readonly shard: number;
}

/**
 * A store that keeps alarms too. Hosts with an `alarm` handler call this interface's operations in place of load() and
 * commit(). The plain commit() should delete the alarm of a key that it deletes, and must leave all others as they are.
 */
export interface AlarmStore extends ActorStore {
  /** As load(), with the alarm. */
  loadActor(name: string, key: string, timeoutMs?: number): Promise<StoredActor | undefined>;
  /** As commit(). In the same transaction it writes the alarm of each changed key, or deletes it if there is none. */
  commitActors(
    name: string,
    shard: number,
    token: number,
    changes: ReadonlyMap<string, StoredActor | undefined>,
    timeoutMs?: number,
  ): Promise<boolean>;
  /** The alarms with a `dueAt` up to `until`: for each of these shards, the `limit` earliest. */
  nextAlarms(
    name: string,
    shards: readonly number[],
    until: number,
    limit: number,
    timeoutMs?: number,
  ): Promise<NextAlarm[]>;
}

export const HAS_QUEUE: unique symbol = Symbol.for('hearsay.actors.hasQueue');

/** A store that knows whether queries wait for a connection of its pool. */
export interface PooledStore extends ActorStore {
  [HAS_QUEUE]?(): boolean;
}

const RECREATED: unique symbol = Symbol.for('hearsay.actors.recreated');
type Changes = StateChanges & { readonly [RECREATED]?: Set<string> };

/** Adds a change to those of one commit, and remembers if it replaces a deletion. */
export function addChange(
  changes: Map<string, StoredState | undefined>,
  key: string,
  state: StoredState | undefined,
): void {
  if (state && changes.has(key) && !changes.get(key)) {
    const keys = (changes as Changes)[RECREATED] ?? new Set();
    Object.defineProperty(changes, RECREATED, { value: keys.add(key) });
  }
  changes.set(key, state);
}

/** True if a commit deletes the actor of one of its keys, even if it also creates the next one. */
export function deletesActor(changes: Changes, key: string): boolean {
  return !changes.get(key) || changes[RECREATED]?.has(key) === true;
}

export function keepsAlarms(store: ActorStore): store is AlarmStore {
  const { loadActor, commitActors, nextAlarms } = store as AlarmStore;
  return [loadActor, commitActors, nextAlarms].every((operation) => typeof operation === 'function');
}

/** The `limit` earliest of these alarms. */
export function earliest(alarms: NextAlarm[], limit: number): NextAlarm[] {
  return alarms.sort((a, b) => a.dueAt - b.dueAt).slice(0, limit);
}

/** The error of an operation that has certainly written nothing. */
export function unchanged(message: string, cause?: unknown): Error {
  return Object.assign(new Error(message, { cause }), { isUnchanged: true });
}

export function isUnchanged(error: unknown): boolean {
  return Object(error).isUnchanged === true;
}

/** The default of `timeoutMs`. It is below the 5 s that a handoff waits for a running call. */
export const TIMEOUT_MS = 4000;

/** The state of one actor, as a store keeps it. */
export interface StoredState {
  /** The option `version` of the host that wrote it. */
  readonly version: number;
  /** JSON text, to be returned unchanged. */
  readonly json: string;
}

/** New states by key. undefined deletes the key. */
export type StateChanges = ReadonlyMap<string, StoredState | undefined>;

/**
 * The database behind actors. It is the authority: gossip only routes calls (docs/actors.md). After `timeoutMs` the
 * host no longer waits for an operation, which should then free what it holds.
 */
export interface ActorStore {
  /**
   * Increments and returns the fencing token of a shard. The first call records `count` for the name, and
   * one with another `count` rejects, because its tokens would guard other keys.
   */
  acquire(name: string, shard: number, count: number, timeoutMs?: number): Promise<number>;
  /** Reads a key. It sees every commit that preceded the last acquire() of its shard. */
  load(name: string, key: string, timeoutMs?: number): Promise<StoredState | undefined>;
  /**
   * Writes all changes if `token` is current, and otherwise none and resolves with false. It must exclude a
   * concurrent acquire(). Without changes it only checks the token. A rejection is an unknown outcome, unless its
   * error has `isUnchanged: true`.
   */
  commit(name: string, shard: number, token: number, changes: StateChanges, timeoutMs?: number): Promise<boolean>;
  /**
   * Records `proposal` for the name unless a number is recorded, and returns the recorded one. Hosts that get
   * different numbers have different databases. It also probes a store that has failed; without it, load() does.
   */
  identify?(name: string, proposal: number, timeoutMs?: number): Promise<number>;
}

/** The error of an operation that has certainly written nothing. */
export function unchanged(message: string, cause?: unknown): Error {
  return Object.assign(new Error(message, { cause }), { isUnchanged: true });
}

export function isUnchanged(error: unknown): boolean {
  return Object(error).isUnchanged === true;
}

/** The state of one actor, as a store keeps it. */
export interface StoredState {
  /** The option `version` of the host that wrote it. */
  readonly version: number;
  /** JSON text, to be returned unchanged. */
  readonly json: string;
}

/** New states by key. undefined deletes the key. */
export type StateChanges = ReadonlyMap<string, StoredState | undefined>;

/** The database behind actors. It is the authority: gossip only routes calls (docs/actors.md). */
export interface ActorStore {
  /**
   * Increments and returns the fencing token of a shard. The first call records `count` for the name, and
   * one with another `count` rejects, because its tokens would guard other keys.
   */
  acquire(name: string, shard: number, count: number): Promise<number>;
  /** Reads a key. It sees every commit that preceded the last acquire() of its shard. */
  load(name: string, key: string): Promise<StoredState | undefined>;
  /**
   * Writes all changes if `token` is current, and otherwise none and resolves with false. It must exclude a
   * concurrent acquire(). Without changes it only checks the token. A rejection is an unknown outcome.
   */
  commit(name: string, shard: number, token: number, changes: StateChanges): Promise<boolean>;
}

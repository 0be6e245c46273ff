import type { StoredActor } from './store.ts';

/** The states of one shard as one call sees them. Its methods throw or reject with a Refusal. */
export interface Session {
  /** Loads for calls take priority over loads for alarms. */
  read(key: string, isForAlarm: boolean): StoredActor | undefined | Promise<StoredActor | undefined>;
  /**
   * Writes a key's state, or deletes the key if `state` is undefined. If the write is queued behind a backlog and has
   * not been sent by `sendByMs`, it fails, so that its caller gets an error before it times out.
   */
  write(key: string, state: StoredActor | undefined, sendByMs: number): void;
  /** Resolves when all that was read and written so far is known to be current and durable. */
  confirm(): Promise<void> | undefined;
}

/** Where an open shard keeps its states. */
export interface States {
  /** The session for a call that starts now. */
  session(): Session | Promise<Session>;
  /** Called when another host may have written the states. */
  distrust?(): void;
  /** The shard has closed. */
  close(): void;
}

// The internal interface between actors and shards. Its symbols come from Symbol.for(), because actors are a separate
// bundle with its own copy of this file.
import type { AlarmStats } from './alarm-stats.ts';
import type { WarningCode } from './errors.ts';

/**
 * The key of an internal option that actors pass when they create a host of shards, and when they make a call. With
 * this option, data and answers are strings instead of bytes. That avoids a copy into a new buffer, which is the
 * largest cost of a small call.
 */
export const ACTOR_HOOKS: unique symbol = Symbol.for('hearsay.shards.actorHooks');
/** An answer that says: the call did not run, and its caller should look for the owner again. */
export const REDIRECT: unique symbol = Symbol.for('hearsay.shards.redirect');

/** The value of the ACTOR_HOOKS option of a call. */
export interface CallHooks {
  /** Returns a description of the call, for error messages. */
  describe(key: string): string;
  /**
   * Extracts the result from an answer. If the answer is an error, it throws the HearsayError with which the call
   * rejects.
   */
  decode(answer: string, key: string): unknown;
}

/** The value of the ACTOR_HOOKS option of a host. `Shard` is the type that the host's `gain` callback returns. */
export interface HostHooks<Shard = unknown> {
  /** Called once, while the host is created. */
  attach(port: HostPort): void;
  /** The statistics of the host's alarms; undefined when it has no alarms. */
  alarmStats(): AlarmStats | undefined;
  /** The hooks of the store; absent when the host has no store. */
  readonly store?: {
    /** Called once, while the host is created. */
    attach(port: StorePort): void;
    /** Returns whether the store works. The store is probed unless the answer is already known. */
    check(): boolean | Promise<boolean>;
  };
  /** Returns a description of a call, for warnings. */
  describe(key: string, data: string): string;
  /** The shard is about to close, so the calls that have not begun should be redirected. */
  release(shard: Shard): void;
  /** Called when a second copy of the shard has turned up, so another host may have written its actors' states. */
  distrust(shard: Shard): void;
  /** Counts the actors in a shard's serialized state, as returned by the host's `lose` callback. */
  countActors(state: Uint8Array): number;
  /** Counts the actors that an open shard has in memory. */
  countLoaded(shard: Shard): number;
}

/** What actors get from the host of their shards. */
export interface HostPort {
  wallMs(): number;
  /** Calls `run` in the next turn of the event loop. */
  soon(run: () => void): void;
  /** A number in [0, 1), which is reproducible in a simulation. */
  random(): number;
  /** Runs `run` inside the member's interceptors. Returns undefined, and runs nothing, when there are none. */
  intercept(key: string, method: string, run: () => Promise<string>): Promise<string> | undefined;
  /**
   * Runs a local call by passing `data` to this host's `answer` callback. The host may refuse the call, for the same
   * reasons as any other call. `done` is called afterwards in both cases. The call passes no interceptor.
   */
  call(key: string, data: object, done: () => void): void;
  warn(code: WarningCode, message: string, fields?: object): void;
}

/** What the actors' store client gets from the shard host: timers, and ways to report the store's status. */
export interface StorePort {
  /** Resolves after `ms`. It never resolves once the cluster has stopped. */
  pause(ms: number): Promise<void>;
  /** A number in [0, 1), which is reproducible in a simulation. */
  random(): number;
  /** Calls `run` in the next turn of the event loop. */
  soon(run: () => void): void;
  warn(kind: string, message: string, error?: unknown): void;
  /** Notes the duration of an operation. */
  observe(ms: number): void;
  /** Announces the id of the store that this host uses. Returns false when the other hosts use a different store. */
  setIdentity(identity: number): boolean;
  /** Reports why the host cannot use its store. Pass undefined when it can. */
  setError(message: string | undefined): void;
}

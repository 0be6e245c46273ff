import type { ShardsOptions } from '../index.ts';
import type { ActorStore } from './store.ts';

/** `this` in a method. */
export interface ActorContext {
  /** The key of the actor that the method runs on. */
  readonly key: string;
  /** Deletes the actor when the method returns. Its next call starts with `init`. */
  delete(): void;
  /**
   * Resolves when the state that the method was given is known to be current and stored. Await it before an effect
   * outside of actors. Rejects with ERR_ABORTED when it is not; the call then fails and changes nothing.
   */
  confirmed(): Promise<void>;
  /** Aborts when the method has timed out, its state was not confirmed, or its shard has closed. */
  readonly signal: AbortSignal;
}

/** The methods of actors. Each gets the state, which it may change, and then the arguments of the call. */
export type ActorMethods<State> = Record<string, (state: State, ...args: never[]) => unknown>;

/** The methods as a caller sees them: without the state, and asynchronous. */
export type ActorStub<Methods> = {
  readonly [Name in keyof Methods]: Methods[Name] extends (state: never, ...args: infer Args) => infer Result
    ? (...args: Args) => Promise<Awaited<Result>>
    : never;
};

/**
 * `never` for a state that is certainly not JSON, and otherwise `unknown`. It marks the result of actors() and not
 * `init`, where it would reject every generic state too.
 */
export type IfJson<State> = true extends HasNonJson<State> ? never : unknown;

/** It looks four levels deep, because a state may be recursive. The first test finds `any` and `never`. */
type HasNonJson<T, Depth extends unknown[] = []> = [T] extends [{ readonly isAnyOrNever: true }]
  ? false
  : [T] extends [ReadonlySet<unknown> | ReadonlyMap<unknown, unknown> | Date | RegExp | ArrayBufferView | bigint]
    ? true
    : Depth['length'] extends 4
      ? false
      : T extends readonly (infer Item)[]
        ? HasNonJson<Item, [...Depth, 0]>
        : T extends object
          ? { [Key in keyof T]: HasNonJson<T[Key], [...Depth, 0]> }[keyof T]
          : false;

/** The definition of actors, which makes a member one of their hosts. All hosts need the same `count`. */
export interface ActorsOptions<State, Methods> extends Pick<ShardsOptions, 'count' | 'quorum' | 'minUptimeMs'> {
  /** The state of a new actor: a JSON object or array. It is stored once a method has changed it. */
  readonly init: (key: string) => State;
  /** What can be called. Only own properties count. A method that throws changes nothing. */
  readonly methods: Methods & ActorMethods<State> & ThisType<ActorContext>;
  /** Where state survives a crash. Without it, state lives in memory and moves with its shard. */
  readonly store?: ActorStore | undefined;
  /** The version of the state's format, from 1. State of a higher version is refused. Default 1. */
  readonly version?: number | undefined;
  /** Converts state of a lower version. The result is stored once a method has changed it. */
  // biome-ignore lint/suspicious/noExplicitAny: the program knows the types of its old formats
  readonly migrate?: ((state: any, version: number) => NoInfer<State>) | undefined;
  /**
   * An actor without a call for this long leaves memory, ms; 0 = never. Without a store that deletes it.
   * Default 300,000 with a store, and otherwise 0.
   */
  readonly idleMs?: number | undefined;
  /** The limit for one method, and for one operation of the store, ms. Default 4000. */
  readonly timeoutMs?: number | undefined;
  /** Maximum number of unanswered calls of one key. Default 1024. */
  readonly mailbox?: number | undefined;
  /** How long the actors of a silent host wait for it, ms. Default 1000 with a store, and otherwise 10,000. */
  readonly takeoverMs?: number | undefined;
  /** Without a store: gets each actor whose state this host discards. `state` is its parsed JSON. */
  readonly onLoss?: ((key: string, state: unknown) => unknown) | undefined;
}

/** The options of all calls through one stub. */
export interface ActorCallOptions {
  /** How long each call looks for the owner and waits for its result, ms; 0 = no limit. Default 10,000. */
  readonly timeoutMs?: number | undefined;
  /** Stops waiting: with ERR_ABORTED if the call did not run, and otherwise with ERR_OUTCOME_UNKNOWN. */
  readonly signal?: AbortSignal | undefined;
}

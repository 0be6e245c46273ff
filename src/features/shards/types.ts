import type { AlarmStats } from '../../core/util/alarm-stats.ts';
import type { ErrorCode } from '../../core/util/errors.ts';
import type { Latency } from '../../core/util/latency.ts';

/** A value, or a promise of it. */
export type Awaitable<T> = T | PromiseLike<T>;
/** What `answer` returns. The caller gets it as bytes, and a number as its decimal text. */
// biome-ignore lint/suspicious/noConfusingVoidType: a function without `return` must be accepted
export type ShardAnswer = Uint8Array | string | number | undefined | void;

/** The argument of `gain`: a shard that this host now owns. */
export interface ShardGain {
  /** From 0 to `count - 1`. Always 0 for a singleton. */
  readonly id: number;
  /** What `lose` returned at the previous owner. undefined for a new shard, and when the state was lost. */
  readonly state: Uint8Array | undefined;
  /**
   * Aborts when this host gives up the shard: before `lose` is called, or when the shard is dropped without `lose`.
   * Reading `signal.aborted` also checks that the host's lease on its shards is still valid, so read it before each
   * side effect.
   */
  readonly signal: AbortSignal;
  /** Drops the shard at once, without `lose`. Call it when your database has refused this shard's fencing token. */
  readonly abandon: () => void;
}

/** The argument of a singleton's `gain`. */
export interface FencedGain extends ShardGain {
  /** A fencing token: a safe integer that is higher for each later owner. In SQL, store it in a `bigint` column. */
  readonly token: number;
}

/** A call of ask(), at the owner. */
export interface ShardCall {
  /** '' for a singleton. */
  readonly key: string;
  /** The payload that the caller passed to ask(). */
  readonly data: Uint8Array;
  /** Name of the calling member. */
  readonly from: string;
  /** The option `headers` of ask(), and what interceptors have added. */
  readonly headers: CallHeaders;
}

/** Metadata of a call, such as a trace context: at most 8 KiB as JSON. */
export type CallHeaders = Readonly<Record<string, string>>;

/** A job, or a call of a shard, a singleton or an actor, as an interceptor sees it. */
export interface InterceptedCall {
  /** 'caller': around ask() or submit(). 'owner': around `answer`, or the handler of a job. */
  readonly side: 'caller' | 'owner';
  /** Name of the shards, the singleton, the actors or the jobs. */
  readonly name: string;
  /** '' for a singleton. For a job, the option `id` of submit(), or ''. */
  readonly key: string;
  /** Name of the calling member. */
  readonly from: string;
  /**
   * The call's headers. An interceptor on the caller's side may add headers before it calls next(), and they are sent
   * to the owner. The header `method` holds the name of an actor's method, and 'submit' for a job.
   */
  readonly headers: Record<string, string>;
}

/** Runs around a call. next() makes the call, and rejects with its error. The returned value is ignored. */
export type CallInterceptor = (call: InterceptedCall, next: () => Promise<unknown>) => unknown;

/** The third argument of `merge`: how two copies of a shard relate. */
export interface ShardConflict {
  /** The shard. */
  readonly id: number;
  /**
   * True when the two copies diverged from a common state, as can happen in a handoff. False when one copy started
   * empty, which means that no call has affected both copies.
   */
  readonly hasCommonHistory: boolean;
  /** Call this in `merge` with any part of `loser` that you leave out. It counts as lost, and is passed to `onLoss`. */
  readonly discard: (state: Uint8Array) => void;
}

/** A state that this host has discarded. */
export interface ShardLoss {
  /** The shard. */
  readonly id: number;
  /**
   * Why the state was discarded. 'conflict': another copy of the shard has won. 'lastHost' and 'timeout': this host was
   * handing over its shards, and no other host took this one. 'fault': `lose` failed, or returned too large a state.
   * 'exit': the process exits and cannot await `lose` or an inline engine, or it crashes within a minute of the state's last crash.
   */
  readonly reason: 'conflict' | 'lastHost' | 'timeout' | 'fault' | 'exit';
  /** What `lose` returned; undefined when it failed or could not be awaited. */
  readonly state: Uint8Array | undefined;
}

/** The options that singletons and shards have in common. */
export interface SingletonOptions<S = unknown> {
  /**
   * A host that reaches fewer hosts than this, itself included, stops serving. Default 1. For a singleton without
   * `lose`, the default is half of the hosts, which include the silent ones.
   */
  readonly quorum?: number | undefined;
  /**
   * How long the other hosts wait for a silent host to return before they take over its shards, ms. The time starts
   * when it is declared dead, and calls to its shards wait or fail meanwhile. After an observed crash there is no wait.
   * At most 3,600,000. Default 10,000 with `lose`, and otherwise 1000.
   */
  readonly takeoverMs?: number | undefined;
  /**
   * How long this member must have been a host before it takes shards, ms. It takes them earlier if no other host can.
   * Default 0.
   */
  readonly minUptimeMs?: number | undefined;
  /** Opens a shard. Its result is passed to `answer` and `lose`. A member without `gain` only makes calls. */
  readonly gain?: ((gain: ShardGain) => Awaitable<S>) | undefined;
  /** Handles a call to a shard, and returns an answer of at most 1 MiB. Calls run concurrently. */
  readonly answer?: ((shard: S, call: ShardCall) => Awaitable<ShardAnswer>) | undefined;
  /**
   * Closes a shard after its last call, and returns its state for the next owner: at most 16 MiB. When the process
   * exits, it is called at once, and a promise is not awaited.
   */
  // biome-ignore lint/suspicious/noConfusingVoidType: a function without `return` must be accepted
  readonly lose?: ((shard: S) => Awaitable<Uint8Array | string | undefined | void>) | undefined;
  /**
   * Merges two copies of a shard that have both answered calls, which can happen after a partition or a pause. Without
   * this callback, the state `loser` is discarded.
   */
  readonly merge?:
    | ((winner: Uint8Array, loser: Uint8Array, conflict: ShardConflict) => Awaitable<Uint8Array | string>)
    | undefined;
  /** Called with each shard state that this host discards. A drain waits up to 10 s for the callback to finish. */
  readonly onLoss?: ((loss: ShardLoss) => unknown) | undefined;
}

/** Options of `cluster.singleton()`. */
export interface FencedOptions<S = unknown> extends Omit<SingletonOptions<S>, 'gain'> {
  /**
   * Opens the singleton. If neither `answer` nor `lose` is given, the singleton is a background task, and `gain` runs
   * it. A member without `gain` only makes calls.
   */
  readonly gain?: ((gain: FencedGain) => Awaitable<S>) | undefined;
}

/** Options of `cluster.shards()`. */
export interface ShardsOptions<S = unknown> extends SingletonOptions<S> {
  /** Number of shards, the same on all hosts. At most 16,384. Default 256. */
  readonly count?: number | undefined;
}

/** What has become of the shards of a host that has drained. */
export interface Drained {
  /** Shards that another host has taken, with their state. */
  readonly handedOver: number;
  /** Shards whose state is lost. */
  readonly dropped: number;
}

/**
 * Only an open shard answers calls. A shard in `doubt` may have been replaced by another host, and waits until it has
 * been compared with the other hosts' copies.
 */
export type ShardPhase = 'opening' | 'open' | 'closing' | 'packed' | 'offered' | 'doubt';

/** A shard that is not yet open on the host that should own it (`target`). */
export interface MovingShard {
  /** Number of the shard, from 0. */
  readonly id: number;
  /** Its phase on the host that reports it. */
  readonly phase: ShardPhase;
  /** The host that should own it. '' when all hosts are draining. */
  readonly target: string;
}

/** What one host reports about its shards. */
export interface ShardHostStatus {
  /** Name of the member. */
  readonly name: string;
  /** 'mismatched': its `count` or `store` differs from the oldest host's. 'silent': it did not answer. */
  readonly state: 'serving' | 'draining' | 'noQuorum' | 'mismatched' | 'silent';
  /** Why it takes no shards. 'warming': it waits for `minUptimeMs`. 'failing': its `gain` or its store fails. */
  readonly standby?: 'warming' | 'failing';
  /** For a host of actors: the store's error, present while the host cannot use the store. */
  readonly storeError?: string;
  /** Present while an actor's alarm on this host has failed and awaits a retry, or is 10 s overdue. */
  readonly alarmProblem?: string;
  /** Ids of its open shards. */
  readonly open: readonly number[];
  /** Its shards that are not open, and its open shards that should move to another host. */
  readonly moving: readonly MovingShard[];
}

/** The states that one process has discarded since its start. */
export interface HostLosses {
  /** Name of the host, which may have left since. */
  readonly host: string;
  /** Number of states. */
  readonly count: number;
  /** The latest loss, ms since 1970 by the clock of that host. */
  readonly at: number;
}

/** The placement of the shards, as the hosts report it. */
export interface ShardsStatus {
  /** The name that was given to shards() or singleton(). */
  readonly name: string;
  /** True for a singleton. */
  readonly isSingleton: boolean;
  /** Number of shards. */
  readonly count: number;
  /**
   * True when all hosts agree on the list of hosts, none of them is suspected, and every shard is open at its target.
   * If a shard's target is failing (`standby: 'failing'`), the shard may be open at another host instead.
   */
  readonly isSettled: boolean;
  /** Number of shards that are open nowhere. */
  readonly unavailable: number;
  /** One entry for each host. */
  readonly hosts: readonly ShardHostStatus[];
  /** Present for actors without a store, which are lost when their host fails. */
  readonly isInMemory?: true;
  /** The hosts that have discarded state in the last ten minutes. Absent when there are none. */
  readonly losses?: readonly HostLosses[];
}

/** One member's counters for one named set of shards or one singleton, since its start. */
export class ShardCounters {
  /** Calls of ask() at this member. */
  calls = 0;
  /** Calls of ask() that were rejected. */
  callsFailed = 0;
  /** Calls that this host has run. */
  answered = 0;
  /** Shards that this host has created, or reopened after it found that no other host had taken them. */
  claimed = 0;
  /** Shards that this host has received from another host. */
  received = 0;
  /** Shards that this host has handed over to another host. */
  handedOver = 0;
  /** Shards that this host has closed without a handoff, including empty and abandoned ones. */
  dropped = 0;
  /** States that this host has discarded. Each is reported in a HEARSAY_SHARD_LOST warning. */
  statesLost = 0;
  /** Conflicts that `merge` has resolved here. */
  merged = 0;
  /** Callbacks that threw or hung, and oversized states. */
  callbackFaults = 0;
  /** Malformed messages of other members. */
  malformed = 0;
}

/** This member's state and counters for one named set of shards, or for one singleton. */
export interface ShardStats extends Readonly<ShardCounters> {
  /** The name that was given to shards() or singleton(). */
  readonly name: string;
  /** Number of shards on all hosts together; 0 without hosts. */
  readonly count: number;
  /** Living hosts that this member knows. */
  readonly hosts: number;
  /** Shards of this host that are open. */
  readonly open: number;
  /** Shards of this host in any phase but open. */
  readonly moving: number;
  /** Durations of this member's calls of ask(), the rejected ones included. */
  readonly latency: Latency;
  /** `callsFailed` by the code of the error. */
  readonly failedByCode: Readonly<Partial<Record<ErrorCode, number>>>;
  /** The calls of this member that have ended in the last 30 to 60 s. */
  readonly recentCalls?: number;
  /** Those of `recentCalls` that failed. A call that an actor refused or its caller aborted has not failed. */
  readonly recentErrors?: number;
  /** For a host of actors: the actors in its memory. */
  readonly actors?: number;
  /** For a host of actors: the store's error, present while the host cannot use the store. */
  readonly storeError?: string;
  /** For a host of actors with a store: durations of the store's operations, the failed ones included. */
  readonly storeLatency?: Latency;
  /** For a host of actors with an `alarm` handler. */
  readonly alarms?: AlarmStats;
  /** Whether this host has its quorum. Absent for a member that only makes calls. */
  readonly hasQuorum?: boolean;
}

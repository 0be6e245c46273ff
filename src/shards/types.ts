type Awaitable<T> = T | PromiseLike<T>;

/** What `gain` is told about a shard that this host now owns. */
export interface ShardGain {
  /** From 0 to `count - 1`. Always 0 for a singleton. */
  readonly id: number;
  /** What `lose` returned at the previous owner. undefined for a new shard, and after a crash. */
  readonly state: Uint8Array | undefined;
  /** Aborts before `lose`, and when the shard is dropped without it. */
  readonly signal: AbortSignal;
  /** Drops the shard at once, without `lose`. Call it when your database has refused its fencing token. */
  readonly abandon: () => void;
}

/** A call of ask(), at the owner. */
export interface ShardCall {
  /** '' for a singleton. */
  readonly key: string;
  readonly data: Uint8Array;
  /** Name of the calling member. */
  readonly from: string;
}

export interface SingletonOptions<S = unknown> {
  /** A host that reaches fewer hosts than this, itself included, stops serving. Default 1. */
  readonly quorum?: number;
  /** Opens a shard. Its result is passed to `answer` and `lose`. A member without `gain` only calls. */
  readonly gain?: (gain: ShardGain) => Awaitable<S>;
  /** Answers a call with at most 1 MiB. Calls run concurrently. */
  // biome-ignore lint/suspicious/noConfusingVoidType: a function without `return` must be accepted
  readonly answer?: (shard: S, call: ShardCall) => Awaitable<Uint8Array | string | number | undefined | void>;
  /** Closes a shard after its last call, and returns its state for the next owner: at most 16 MiB. */
  // biome-ignore lint/suspicious/noConfusingVoidType: a function without `return` must be accepted
  readonly lose?: (shard: S) => Awaitable<Uint8Array | string | undefined | void>;
}

export interface ShardsOptions<S = unknown> extends SingletonOptions<S> {
  /** Number of shards, the same on all hosts. At most 16,384. Default 256. */
  readonly count?: number;
}

/** What has become of the shards of a host that has drained. */
export interface Drained {
  /** Shards that another host has taken, with their state. */
  readonly handedOver: number;
  /** Shards whose state is lost. */
  readonly dropped: number;
}

/** Only an open shard answers. One in `doubt` waits until no other host is found to have a newer copy. */
export type ShardPhase = 'opening' | 'open' | 'closing' | 'packed' | 'offered' | 'doubt';

/** A shard that is not open at its target. */
export interface MovingShard {
  readonly id: number;
  readonly phase: ShardPhase;
  /** The host that should own it. '' when all hosts are draining. */
  readonly target: string;
}

export interface ShardHostStatus {
  readonly name: string;
  /** 'mismatched': its `count` differs from that of the oldest host. 'silent': it did not answer. */
  readonly state: 'serving' | 'draining' | 'noQuorum' | 'mismatched' | 'silent';
  /** Ids of its open shards. */
  readonly open: readonly number[];
  readonly moving: readonly MovingShard[];
}

/** Who has what, as the hosts report it. */
export interface ShardsStatus {
  readonly name: string;
  readonly isSingleton: boolean;
  readonly count: number;
  /** All hosts see the same hosts, and each shard is open only at its target. */
  readonly isSettled: boolean;
  /** Number of shards that are open nowhere. */
  readonly unavailable: number;
  readonly hosts: readonly ShardHostStatus[];
}

/** Counters of one member for one name, since its start. */
export interface ShardCounters {
  /** Calls of ask() at this member, and how many of them were rejected. */
  calls: number;
  callsFailed: number;
  /** Calls that this host has run. */
  answered: number;
  /** Shards that this host has claimed, taken from another host, and given to another host. */
  claimed: number;
  received: number;
  handedOver: number;
  /** Shards whose state this host has discarded. */
  dropped: number;
  /** Calls of `gain` and `lose` that threw or hung, and oversized states. */
  callbackFaults: number;
  /** Malformed messages of other members. */
  malformed: number;
}

export interface ShardStats extends Readonly<ShardCounters> {
  readonly name: string;
  /** Living hosts that this member knows. */
  readonly hosts: number;
  /** Shards of this host that are open, and that are in any other phase. */
  readonly open: number;
  readonly moving: number;
  /** Absent for a member that only calls. */
  readonly hasQuorum?: boolean;
}

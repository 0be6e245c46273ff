import type { BackendName } from '../../core/kernels/contract.ts';
import type { EngineConfig, ProfileName } from '../../core/protocol/base/config.ts';

/**
 * The size of a latency histogram. It has one bucket per millisecond up to a minute, and longer latencies go into the
 * last bucket.
 */
export const LATENCY_BUCKETS = 60_001;

/** The options of a load test that its threads get too. */
export interface SharedOptions {
  readonly nodes: number;
  readonly threads: number;
  readonly profile: ProfileName;
  readonly tuning: Partial<EngineConfig>;
  readonly backend: BackendName | undefined;
  readonly udp: 'auto' | 'dgram' | 'batched';
  readonly seed: number;
}

/** Input for one thread. */
export interface ThreadInput extends SharedOptions {
  /** The system has no loopback address but 127.0.0.1. */
  readonly hasOneAddress: boolean;
  readonly index: number;
  /** The number of zones. 0 means that the nodes have no zone. */
  readonly zones: number;
  /** Encrypts all traffic. */
  readonly key: Uint8Array | undefined;
  /** The start time that all nodes announce until they restart, ms since 1970. */
  readonly startedMs: number;
  /** How often a node tries to reach a failed member, as in a Cluster, ms. */
  readonly rejoinIntervalMs: number;
  /** Shared memory in which each thread publishes how far it has got (see ThreadProgress). */
  readonly progress: Float64Array;
}

/** A fault of the network. It is applied where a packet arrives. */
export type Fault =
  | { readonly kind: 'loss'; readonly ratio: number }
  /** Blocks everything between the nodes below `border` and the others. */
  | { readonly kind: 'partition'; readonly border: number }
  /**
   * Packet loss at `nodes`: they lose the share `ratio` of their incoming packets and, unless `oneWay` is set, of their
   * outgoing ones. The fault switches on and off every `periodMs`. If that is 0, it is always on.
   */
  | {
      readonly kind: 'some';
      readonly nodes: readonly number[];
      readonly ratio: number;
      readonly oneWay: boolean;
      readonly periodMs: number;
    };

/** Messages from a thread to the coordinator. */
export type FromThread =
  | { readonly kind: 'bound'; readonly ports: readonly number[]; readonly packets: 'dgram' | 'batched' }
  | { readonly kind: 'ready' }
  | { readonly kind: 'sample'; readonly id: number; readonly sample: Sample }
  | { readonly kind: 'failed'; readonly message: string };

/** The results of one thread. */
export interface Sample {
  /**
   * A summary of the views of the thread's live nodes. `min`, `sum` and `max` are over the number of members that each
   * node knows as alive or suspect, and `nodes` counts the nodes. `digests` holds up to two distinct digests of their
   * member tables, which is enough to tell whether they agree.
   */
  readonly view: {
    readonly min: number;
    readonly sum: number;
    readonly max: number;
    readonly nodes: number;
    readonly digests: readonly number[];
  };
  /**
   * `declarations` is a histogram of the dead declarations about killed nodes, by ms since the kill, in which each
   * observer counts once. `firsts` has the time of the first declaration about each killed node.
   */
  readonly declarations: Uint32Array | undefined;
  readonly declarationCount: number;
  readonly firsts: readonly (readonly [node: number, ms: number])[];
  /** The number of times that healthy observers declared live nodes dead, and the indexes of those nodes. */
  readonly falsePositives: number;
  readonly accused: readonly number[];
  readonly suspicions: number;
  readonly refutations: number;
  readonly packetsSent: number;
  /** Packets that the system has dropped because a buffer was full, and packets that it has refused. */
  readonly kernelDrops: number;
  readonly sendDrops: number;
  /** Packets and bytes that each live node has sent. Set only if the sample was requested with `isFull`. */
  readonly perNode: { readonly packets: Float64Array; readonly bytes: Float64Array } | undefined;
  /** Statistics of the broadcasts. Set only if the sample was requested with `isFull`. */
  readonly broadcasts: BroadcastCounts | undefined;
  readonly loopDelay: { readonly p50: number; readonly p99: number; readonly max: number };
  /** How late the engines' timers fired, ms: mean and maximum. */
  readonly lateness: { readonly mean: number; readonly max: number };
}

export interface BroadcastCounts {
  /**
   * Histograms by ms since the message was sent: `arrivals` counts deliveries, and `reports` counts the delivery
   * reports that reached senders.
   */
  readonly arrivals: Uint32Array;
  readonly reports: Uint32Array;
  /** The number of packets that carried a test broadcast. */
  readonly copies: number;
  /** The total number of deliveries according to the senders' delivery reports. */
  readonly counted: number;
}

/** Each time is undefined if the nodes did not get there in time. */
export interface PartitionTimes {
  /** From the split until each node sees only its own side, ms. */
  readonly detectMs: number | undefined;
  /** From the end of the split until each node sees all, ms. */
  readonly healMs: number | undefined;
}

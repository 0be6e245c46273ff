import type { BackendName } from '../../core/kernels/contract.ts';
import type { EngineConfig, ProfileName } from '../../core/protocol/base/config.ts';
import type { LayerSetup } from '../../core/protocol/layer.ts';
import type { Overrides } from '../../core/util/options.ts';
import type { Tags } from '../../core/wire/tags.ts';
import type { NetworkOptions } from './network/network.ts';

/** Options of a Simulation. */
export interface SimulationOptions {
  /**
   * Seeds all randomness: of the network, the nodes and the order of events. Two runs with the same seed and the same
   * calls behave identically, with either backend. Default 1.
   */
  readonly seed?: number | undefined;
  /** Settings of all nodes. The default is that of a Cluster. */
  readonly profile?: ProfileName | undefined;
  /** Overrides individual settings of the profile, for all nodes. */
  readonly tuning?: Overrides<EngineConfig> | undefined;
  /**
   * More layers for all nodes: your own (docs/layers.md) as `[{ kind, options }]`, and
   * `[{ kind: coordinates }]` for rtt() and nearest().
   */
  readonly layers?: readonly LayerSetup[] | undefined;
  /**
   * Which kernels to use: C++ for all nodes, TypeScript for all, or alternating. Default: HEARSAY_BACKEND.
   */
  readonly backend?: BackendName | 'mixed' | undefined;
  /** Latency, loss and bandwidth. Default NETWORK_DEFAULTS. */
  readonly network?: Overrides<NetworkOptions> | undefined;
  /**
   * Number of events that are kept per node, for `events`, story() and messages(). The oldest are dropped.
   * Default 10,000. Use 0 for clusters of thousands.
   */
  readonly history?: number | undefined;
  /**
   * True, the default: all nodes share one store of names and metadata, so that 10,000 nodes fit into memory. False:
   * each node has its own store, and reuses the ids of forgotten members as a real process does.
   */
  readonly shareKernels?: boolean | undefined;
  /**
   * How often a node tries to reconnect to failed members and missing seeds, as in a Cluster, ms; 0 = never. Default
   * 30,000.
   */
  readonly rejoinIntervalMs?: number | undefined;
  /** Called with one line per event of a node, in fixed columns: time, node, event, member. */
  readonly trace?: ((line: string) => void) | undefined;
  /**
   * Called for each ms that passes, to drive the fake timers of a test: `tick: (ms) => mock.timers.tick(ms)`
   * with node:test, `tick: (ms) => vi.advanceTimersByTime(ms)` with vitest. Default none.
   */
  readonly tick?: ((ms: number) => void) | undefined;
  /** Calls `tick` only once per this many ms, which is faster. Timers fire up to one step off. Default 1. */
  readonly tickMs?: number | undefined;
}

/** Options of one simulated node. */
export interface NodeOptions {
  /** Overrides individual settings of the profile, for this node only. */
  readonly tuning?: Overrides<EngineConfig> | undefined;
  /** Its metadata, as in the options of a Cluster. */
  readonly meta?: Uint8Array | undefined;
  /** The node's metadata as key-value tags, as in the options of a Cluster. Use it instead of `meta`. */
  readonly tags?: Tags | undefined;
  /** Its zone, as in the options of a Cluster. */
  readonly zone?: string | undefined;
  /** Names or addresses of the nodes through which this node joins at each start, as a Cluster does. Default none. */
  readonly seeds?: readonly string[] | undefined;
  /** Names of hearsay's own layers that this node does not have. Without `maps`, the others take it for an outdated member. */
  readonly lacks?: readonly string[] | undefined;
  /** Speed of its clock; 1.01 runs 1 % fast. Default 1. */
  readonly clockRate?: number | undefined;
}

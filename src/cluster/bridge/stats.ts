import type { LinkStats } from '../../core/calls/calls.ts';
import type { EngineStats } from '../../core/protocol/base/stats.ts';
import type { GossipEngine } from '../../core/protocol/engine.ts';
import type { TransportStats } from '../../core/transport/transport.ts';
import type { Latency } from '../../core/util/latency.ts';
import type { MapUsage } from '../../features/maps/replicated-map.ts';
import type { ShardStats } from '../../features/shards/types.ts';
import type { JobStats } from '../api/calls/job-workers.ts';
import type { WarningStats } from '../api/operations/warning-log.ts';
import type { TopicStats } from '../api/topics/topic-counters.ts';
import type { EventStats } from '../runtime/event-outbox.ts';

/** The counters of a node since its start, and its present state. */
export interface ClusterStats {
  /** Whether the native addon or the TypeScript implementation runs. */
  readonly backend: 'native' | 'js';
  /** The UDP socket: `node:dgram`, the addon's batched one, or that of the option `transport`. */
  readonly packets: 'dgram' | 'batched' | 'custom';
  /** Time since the node started, ms. */
  readonly uptimeMs: number;
  /** The number of members with each status, including this node. */
  readonly members: { readonly alive: number; readonly suspect: number; readonly dead: number; readonly left: number };
  /**
   * Computed from the names of all living members. Nodes that see the same members have the same checksum.
   */
  readonly checksum: number;
  /**
   * Lifeguard's health score of this node: 0 when it is healthy, at most 7. It rises when probes fail or others suspect
   * this node. The higher it is, the longer this node waits before it suspects others.
   */
  readonly health: number;
  /**
   * The extra time that other members allow before they declare this node dead, ms. It is granted because this process
   * was paused recently.
   */
  readonly pauseAllowanceMs: number;
  /**
   * Messages that wait to be gossiped, for the first time or again: membership updates, and broadcasts of
   * programs.
   */
  readonly queued: { readonly news: number; readonly broadcasts: number };
  /**
   * Counters of the protocol: probes, suspicions, refutations, and everything that was dropped, with the
   * reason.
   */
  readonly engine: EngineStats;
  /**
   * Bytes and packets of the sockets. `faults` counts temporary errors, for example a stream that could not
   * be accepted.
   */
  readonly transport: TransportStats & { readonly faults: number };
  /**
   * Counters for the events on their way to the program, and for those that were dropped because the program was too
   * slow.
   */
  readonly events: EventStats;
  /** The statistics of the links to other members. Absent until the first link exists. */
  readonly links?: LinkStats;
  /** One entry for each name opened with shards() or singleton(). Absent if there is none. */
  readonly shards?: readonly ShardStats[];
  /** One entry for each name of jobs that this member has submitted to, or works on. Absent if there is none. */
  readonly jobs?: readonly JobStats[];
  /** The first 100 names that the program has passed to jobs(), used or not. Absent before the first call. */
  readonly jobNames?: readonly string[];
  /**
   * One entry for each open map, including the maps that the registry and the shards use. Absent when no map is open.
   */
  readonly maps?: readonly MapUsage[];
  /**
   * The latency of `registry.fetch()` for each host name: the time until the response's headers arrive or the call
   * fails. Absent before the first call.
   */
  readonly fetchLatency?: Readonly<Record<string, Latency>>;
  /**
   * All topics together under the name '', then the 50 busiest. Absent while no topic is in use. With more than 1,024
   * topics, the counters of a quiet one may start again at 0.
   */
  readonly topics?: readonly TopicStats[];
  /** How often `subscribeJson()` has skipped a message that is not JSON. Absent until it has. */
  readonly notJson?: number;
  /** One entry for each kind of warning that this node has given, the latest first. Absent if there is none. */
  readonly warnings?: readonly WarningStats[];
}

/** The engine's part of the statistics. These are copies, because the engine continues to count. */
export function statsOfEngine(
  engine: GossipEngine,
): Omit<ClusterStats, 'backend' | 'packets' | 'uptimeMs' | 'transport' | 'events'> {
  const [alive, suspect, dead, left] = engine.countByStatus();
  return {
    members: { alive, suspect, dead, left },
    checksum: engine.checksum,
    health: engine.healthScore,
    pauseAllowanceMs: engine.pauseAllowanceMs,
    queued: engine.queued,
    engine: structuredClone(engine.stats),
  };
}

/** Merges the counters of the application's thread (`own`) into the engine's statistics, omitting undefined ones. */
export async function withOwnStats(
  ofRuntime: Promise<ClusterStats>,
  own: {
    readonly [Key in
      | 'links'
      | 'shards'
      | 'jobs'
      | 'jobNames'
      | 'maps'
      | 'fetchLatency'
      | 'topics'
      | 'notJson'
      | 'warnings']: ClusterStats[Key];
  },
): Promise<ClusterStats> {
  return { ...(await ofRuntime), ...Object.fromEntries(Object.entries(own).filter(([, value]) => value)) };
}

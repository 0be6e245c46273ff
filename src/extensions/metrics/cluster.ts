import type { ZoneInfo } from '../../cluster/api/operations/zones.ts';
import type { TopicStats } from '../../cluster/api/topics/topic-counters.ts';
import type { ClusterStats } from '../../cluster/bridge/stats.ts';
import { ROUND_TRIP_BOUNDS_MS } from '../../core/protocol/base/stats.ts';
import { VERSION } from '../../core/util/version.ts';
import { WARNING_CODES } from '../../core/util/warning-codes.ts';
import { counter, gauge, histogram, latencies, type Metric, zerosFor } from './metric.ts';
import { shardMetrics } from './shards.ts';

type MapUsage = NonNullable<ClusterStats['maps']>[number];

/**
 * Maximum number of maps that get their own metric series. The limit exists because a program may open one map per
 * tenant. When there are more maps, the fullest ones are reported.
 */
export const MAPS_MAX = 256;

function mapMetrics(all: readonly MapUsage[]): Metric[] {
  const fullnessOf = ({ used }: MapUsage): number => Math.max(...Object.values(used));
  const maps = all.toSorted((a, b) => fullnessOf(b) - fullnessOf(a)).slice(0, MAPS_MAX);
  const byMap = (field: 'values' | 'tombstones' | 'bytes' | 'refused') =>
    ['map', Object.fromEntries(maps.map((map) => [map.name, map[field]]))] as const;
  return [
    gauge('hearsay_map_values', 'Values in this replica of a map.', byMap('values')),
    gauge('hearsay_map_tombstones', 'Tombstones and expired values that wait to be collected.', byMap('tombstones')),
    gauge('hearsay_map_bytes', 'Bytes of all records of a map, tombstones included.', byMap('bytes')),
    {
      name: 'hearsay_map_limit_ratio',
      type: 'gauge',
      help: 'The share of a limit that a map uses. At 1, this node can add no value.',
      samples: maps.flatMap(({ name, used }) =>
        Object.entries(used).map(([limit, value]) => ({ labels: { map: name, limit }, value })),
      ),
    },
    counter('hearsay_map_refused_total', 'Records of other members that this replica has refused.', byMap('refused')),
  ];
}

/**
 * The metrics of a node, from its statistics. No metric has members' names as labels: with 10,000 members that would be
 * 10,000 series for each metric, on each member.
 */
export function clusterMetrics({
  backend,
  packets,
  uptimeMs,
  members,
  checksum,
  health,
  pauseAllowanceMs = 0,
  queued,
  engine,
  transport,
  events,
  fetchLatency = {},
  maps = [],
  ...ofProgram
}: ClusterStats): Metric[] {
  const zoneBytes = Object.entries(engine.zoneBytes);
  const direct = engine.probesAcked - engine.probesAckedIndirectly - engine.probesAckedByStream;
  return [
    {
      name: 'hearsay_node_info',
      type: 'gauge',
      help: 'Always 1. Its labels say how this node runs.',
      samples: [{ labels: { backend, packets, version: VERSION }, value: 1 }],
    },
    gauge('hearsay_uptime_seconds', 'Time since this node started.', uptimeMs / 1000),
    gauge('hearsay_members', 'Members that this node knows, itself included.', ['status', members]),
    gauge(
      'hearsay_members_checksum',
      'Hash of the names of all live members: equal on all members that see the same ones.',
      checksum,
    ),
    gauge('hearsay_health_score', 'Local health score: 0 is healthy, 7 is the worst.', health),
    gauge(
      'hearsay_pause_allowance_seconds',
      'How much later a silent failure of this node would be detected, because its process was paused lately.',
      pauseAllowanceMs / 1000,
    ),
    gauge('hearsay_queue_depth', 'Messages that wait to be sent, and events that wait for the program.', [
      'queue',
      { ...queued, events: events.waiting },
    ]),
    counter('hearsay_member_events_total', 'Member events that this node saw.', ['event', engine.memberEvents]),
    counter('hearsay_member_failures_total', 'Members that this node saw fail, by how they failed.', [
      'failure',
      { crashed: engine.membersCrashed, silent: engine.memberEvents.dead - engine.membersCrashed },
    ]),
    counter('hearsay_probes_total', 'Probes of members, by outcome.', [
      'outcome',
      {
        answered: direct,
        answered_indirectly: engine.probesAckedIndirectly,
        answered_by_stream: engine.probesAckedByStream,
        failed: engine.probesFailed,
        doubted: engine.probesDoubted,
        moot: engine.probesMoot,
      },
    ]),
    counter('hearsay_ring_probes_total', 'Probes of the next member on the ring, which the fast profile watches.', [
      'outcome',
      { answered: engine.ringProbesAcked, failed: engine.ringProbesFailed, doubted: engine.ringProbesDoubted },
    ]),
    histogram(
      'hearsay_probe_rtt_seconds',
      'Round trips of probes that were answered directly.',
      ROUND_TRIP_BOUNDS_MS.map((ms) => ms / 1000),
      engine.roundTrips.counts,
      engine.roundTrips.sumMs / 1000,
    ),
    counter('hearsay_refutations_total', 'Suspicions of this node that it refuted.', engine.refutations),
    counter('hearsay_conflicts_total', 'Name conflicts.', engine.conflicts),
    counter(
      'hearsay_verdicts_deferred_total',
      'Dead declarations that this node postponed because it was paused itself.',
      engine.verdictsDeferred,
    ),
    counter('hearsay_exchanges_total', 'Comparisons of member lists with other members (push/pull).', [
      'outcome',
      { merged: engine.pushPullsMerged, failed: engine.pushPullsFailed, refused: engine.pushPullsRefused },
    ]),
    counter('hearsay_rejected_total', 'Packets and streams that could not be read, by reason.', [
      'reason',
      engine.rejected,
    ]),
    counter('hearsay_refused_total', 'Requests and records that were beyond a limit or not allowed.', [
      'reason',
      {
        cidr: engine.refusedByCidr,
        members_max: engine.refusedByMembersMax,
        answers: engine.answersRefused,
        relays: engine.relaysRefused,
        layers: engine.layerMessagesRefused,
        streams: transport.streamsRefused,
      },
    ]),
    counter(
      'hearsay_zone_news_held_total',
      'Membership updates for other zones that a rate limit held back.',
      engine.zoneNewsHeld,
    ),
    counter(
      'hearsay_zone_sent_bytes_total',
      'Bytes that this node sent to other zones: packets, and the streams that it opened.',
      ['zone', Object.fromEntries(zoneBytes.map(([zone, { sent }]) => [zone, sent]))],
    ),
    counter('hearsay_zone_received_bytes_total', 'Bytes that this node received from there, counted in the same way.', [
      'zone',
      Object.fromEntries(zoneBytes.map(([zone, { received }]) => [zone, received])),
    ]),
    counter('hearsay_sent_packets_total', 'UDP packets sent.', transport.packetsSent),
    counter('hearsay_sent_bytes_total', 'Bytes in the UDP packets sent.', transport.bytesSent),
    counter('hearsay_received_packets_total', 'UDP packets received.', transport.packetsReceived),
    counter('hearsay_received_bytes_total', 'Bytes in the UDP packets received.', transport.bytesReceived),
    counter('hearsay_dropped_packets_total', 'UDP packets that the system dropped on this machine.', [
      'direction',
      { sent: transport.packetsDropped, received: transport.packetsOverflowed ?? 0 },
    ]),
    counter('hearsay_streams_total', 'TCP streams between members.', [
      'direction',
      { opened: transport.streamsOpened, accepted: transport.streamsAccepted },
    ]),
    counter('hearsay_socket_faults_total', 'Transient socket errors.', transport.faults),
    counter(
      'hearsay_dropped_messages_total',
      'Messages that were dropped because the program took them too slowly.',
      events.messagesDropped,
    ),
    latencies(
      'hearsay_fetch_seconds',
      'Time until registry.fetch() had a response or failed.',
      'host',
      Object.entries(fetchLatency),
    ),
    ...mapMetrics(maps),
    ...shardMetrics(ofProgram),
    ...jobMetrics(ofProgram),
    ...programMetrics(ofProgram),
  ];
}

/**
 * Maximum number of zones that get their own metric series. Any member can invent zones, so only the largest ones are
 * included.
 */
const ZONES_MAX = 64;

/** The metrics of the links from this node's zone to the other zones. They have no values for a node without a zone. */
export function zoneMetrics(zones: readonly ZoneInfo[]): Metric[] {
  const others = zones.some(({ isOwn }) => isOwn) ? zones.filter(({ isOwn }) => !isOwn) : [];
  const largest = others.sort((a, b) => b.members - a.members).slice(0, ZONES_MAX);
  const valuesOf = (value: (zone: ZoneInfo) => number | undefined): Record<string, number> =>
    Object.fromEntries(
      largest.flatMap((zone): [string, number][] => {
        const known = value(zone);
        return known === undefined ? [] : [[zone.name, known]];
      }),
    );
  return [
    gauge('hearsay_zone_reachable', 'Whether some member of our zone reaches another zone: 1 or 0.', [
      'zone',
      valuesOf(({ isReachable }) => Number(isReachable)),
    ]),
    gauge('hearsay_zone_round_trip_seconds', 'The last round trip to another zone.', [
      'zone',
      valuesOf(({ roundTripMs }) => roundTripMs && roundTripMs / 1000),
    ]),
    gauge(
      'hearsay_zone_lag_seconds',
      'How long ago our zone and another one last had the same list of members; 0 while they have.',
      ['zone', valuesOf(({ lagMs }) => lagMs && lagMs / 1000)],
    ),
  ];
}

/** The metrics of jobs. Each job is counted by one member, so sums over members are right. */
function jobMetrics({ jobs = [], jobNames = [] }: Pick<ClusterStats, 'jobs' | 'jobNames'>): Metric[] {
  const byName = (field: Exclude<keyof (typeof jobs)[number], 'name'>, divisor = 1) => {
    const values = Object.fromEntries(jobs.map((stats) => [stats.name, (stats[field] ?? 0) / divisor]));
    return ['name', { ...zerosFor(jobNames), ...values }] as const;
  };
  return [
    gauge('hearsay_jobs_waiting', 'Jobs of this sender that wait for a slot.', byName('waiting')),
    gauge('hearsay_jobs_oldest_waiting_seconds', 'How long the oldest has waited.', byName('oldestWaitingMs', 1000)),
    gauge('hearsay_jobs_running', 'Jobs that this worker runs.', byName('running')),
    gauge('hearsay_jobs_slots', 'Jobs that this worker can run at once.', byName('slots')),
    counter('hearsay_jobs_finished_total', 'Jobs of this sender that have resolved.', byName('finished')),
    counter('hearsay_jobs_failed_total', 'Accepted jobs of this sender that were rejected.', byName('failed')),
    counter('hearsay_jobs_repeated_total', "Attempts of this sender's jobs after their first.", byName('repeated')),
  ];
}

/** The metrics of topics and warnings. The totals have names of their own, so that a sum over `topic` is right. */
function programMetrics({
  topics = [],
  notJson = 0,
  warnings = [],
}: Pick<ClusterStats, 'topics' | 'notJson' | 'warnings'>): Metric[] {
  const [all, ...busiest] = topics;
  const byTopic = (field: Exclude<keyof TopicStats, 'topic'>) =>
    ['topic', Object.fromEntries(busiest.map((stats) => [stats.topic, stats[field]]))] as const;
  return [
    counter('hearsay_topic_sent_total', 'Messages sent, for the 50 busiest topics.', byTopic('sent')),
    counter('hearsay_topic_received_total', 'Messages received, for the 50 busiest topics.', byTopic('received')),
    counter('hearsay_topic_gaps_total', 'Gaps in the messages, for the 50 busiest topics.', byTopic('gaps')),
    gauge('hearsay_topic_subscribers', 'Subscriptions, for the 50 busiest topics.', byTopic('subscribers')),
    counter('hearsay_all_topics_messages_total', 'Messages of all topics.', [
      'direction',
      { sent: all?.sent ?? 0, received: all?.received ?? 0 },
    ]),
    counter('hearsay_all_topics_gaps_total', 'Gaps in the messages of all topics.', all?.gaps ?? 0),
    counter('hearsay_not_json_total', 'Messages that subscribeJson() has skipped.', notJson),
    counter('hearsay_warnings_total', 'Warnings that this node has given.', [
      'code',
      { ...zerosFor(WARNING_CODES), ...Object.fromEntries(warnings.map(({ code, count }) => [code, count])) },
    ]),
  ];
}

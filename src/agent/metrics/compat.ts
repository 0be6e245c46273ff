import { counter, gauge, type Metric } from '../../extensions/metrics/metric.ts';
import type { ClusterStats } from '../../index.ts';

/**
 * Programs whose metric names hearsay can emit, so that their dashboards and alerts keep working when hearsay replaces
 * them.
 */
export const COMPAT_NAMES = ['consul', 'nomad', 'mimir', 'loki', 'alertmanager'] as const;
export type CompatName = (typeof COMPAT_NAMES)[number];

/**
 * The metrics of a node under the names that another program gives them, as far as hearsay has the same values. The
 * names do not follow Prometheus' rules (`promtool check metrics` complains), so they are opt-in.
 */
export function compatMetrics(like: CompatName, stats: ClusterStats): Metric[] {
  if (like === 'consul' || like === 'nomad') return hashicorpMetrics(like, stats);
  const { members, health, queued } = stats;
  const present = members.alive + members.suspect;
  if (like === 'alertmanager') {
    return [
      gauge('alertmanager_cluster_members', 'Live members.', present),
      gauge('alertmanager_cluster_failed_peers', 'Members that failed.', members.dead),
      gauge('alertmanager_cluster_health_score', 'Health score: 0 is healthy.', health),
      gauge('alertmanager_cluster_messages_queued', 'Messages that wait to be sent.', queued.news + queued.broadcasts),
    ];
  }
  const prefix = like === 'loki' ? 'loki_memberlist_client' : 'memberlist_client';
  return [
    gauge(`${prefix}_cluster_members_count`, 'Live members.', present),
    gauge(`${prefix}_cluster_node_health_score`, 'Health score: 0 is healthy.', health),
    gauge(`${prefix}_messages_in_broadcast_queue`, 'Broadcasts that wait to be sent.', queued.broadcasts),
  ];
}

/**
 * The metrics of memberlist and Serf, named as their library go-metrics names them. The names have no unit suffix, and
 * times are in milliseconds.
 */
function hashicorpMetrics(prefix: string, { members, health, engine, transport }: ClusterStats): Metric[] {
  const { join, update, alive, suspect, dead, leave } = engine.memberEvents;
  const { counts, sumMs } = engine.roundTrips;
  return [
    gauge(`${prefix}_memberlist_health_score`, 'Health score: 0 is healthy.', health),
    gauge(`${prefix}_memberlist_node_instances`, 'Members by state.', ['node_state', members]),
    counter(`${prefix}_memberlist_msg_alive`, 'Alive updates.', join + update + alive),
    counter(`${prefix}_memberlist_msg_suspect`, 'Suspect updates.', suspect),
    counter(`${prefix}_memberlist_msg_dead`, 'Dead and leave updates.', dead + leave),
    {
      name: `${prefix}_memberlist_probeNode`,
      type: 'summary',
      help: 'Time that answered probes took, ms.',
      samples: [
        { suffix: '_sum', labels: {}, value: sumMs },
        { suffix: '_count', labels: {}, value: counts.reduce((sum, count) => sum + count, 0) },
      ],
    },
    counter(`${prefix}_memberlist_udp_sent`, 'Bytes sent in packets.', transport.bytesSent),
    counter(`${prefix}_memberlist_udp_received`, 'Bytes received in packets.', transport.bytesReceived),
    counter(`${prefix}_memberlist_tcp_connect`, 'TCP connections opened.', transport.streamsOpened),
    counter(`${prefix}_memberlist_tcp_accept`, 'TCP connections accepted.', transport.streamsAccepted),
    counter(`${prefix}_serf_member_join`, 'Members that joined.', join),
    counter(`${prefix}_serf_member_failed`, 'Members that failed.', dead),
    counter(`${prefix}_serf_member_left`, 'Members that left.', leave),
    counter(`${prefix}_serf_member_update`, 'Members that changed their tags.', update),
  ];
}

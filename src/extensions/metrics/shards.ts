import type { ClusterStats } from '../../cluster/bridge/stats.ts';
import type { ErrorCode } from '../../core/util/errors.ts';
import { counter, gauge, latencies, type Metric, zerosFor } from './metric.ts';

type ShardStats = NonNullable<ClusterStats['shards']>[number];

/** The codes with which a call of shards or actors is rejected. */
const CALL_ERRORS: readonly ErrorCode[] = [
  'ERR_SHARD_UNAVAILABLE',
  'ERR_OUTCOME_UNKNOWN',
  'ERR_CALL_REFUSED',
  'ERR_METHOD_UNKNOWN',
  'ERR_MAILBOX_FULL',
  'ERR_SEND_QUEUE_FULL',
  'ERR_MESSAGE_TOO_LARGE',
  'ERR_CALL_CYCLE',
  'ERR_STATE_VERSION',
  'ERR_STORE_FAILED',
  'ERR_ANSWER_FAILED',
  'ERR_ABORTED',
  'ERR_CLUSTER_STOPPED',
];

/** The metrics of a node's links, shards and singletons. Shards and singletons are labelled with their names. */
export function shardMetrics({ links, shards = [] }: Pick<ClusterStats, 'links' | 'shards'>): Metric[] {
  const byName = (value: (stats: ShardStats) => number, some = shards): [string, Record<string, number>] => [
    'name',
    Object.fromEntries(some.map((stats) => [stats.name, value(stats)])),
  ];
  const hosted = shards.filter(({ hasQuorum }) => hasQuorum !== undefined);
  const events = hosted.flatMap(
    ({ name, claimed, received, handedOver, dropped, statesLost, merged, callbackFaults }) =>
      Object.entries({
        claimed,
        received,
        handed_over: handedOver,
        dropped,
        state_lost: statesLost,
        merged,
        callback_fault: callbackFaults,
      }).map(([event, value]) => ({ labels: { name, event }, value })),
  );
  const errors = shards.flatMap(({ name, failedByCode }) =>
    Object.entries({ ...zerosFor(CALL_ERRORS), ...failedByCode }).map(([code, value]) => ({
      labels: { name, code },
      value,
    })),
  );
  const withAlarms = shards.filter(({ alarms }) => alarms);
  const alarmRuns = withAlarms.flatMap(({ name, alarms }) =>
    (['succeeded', 'failed'] as const).map((result) => ({ labels: { name, result }, value: alarms?.[result] ?? 0 })),
  );
  return [
    gauge('hearsay_links', 'Persistent streams between this node and other members.', [
      'direction',
      { opened: links?.outbound ?? 0, accepted: links?.inbound ?? 0 },
    ]),
    counter(
      'hearsay_link_faults_total',
      'Links that were closed because the other side broke the protocol.',
      links?.faults ?? 0,
    ),
    gauge(
      'hearsay_shard_hosts',
      'Living hosts that this node knows.',
      byName(({ hosts }) => hosts),
    ),
    gauge(
      'hearsay_shard_quorum',
      'Whether this host has its quorum: 1 or 0.',
      byName(({ hasQuorum }) => Number(hasQuorum), hosted),
    ),
    gauge(
      'hearsay_shards_expected',
      'Shards that should answer on all hosts together.',
      byName(({ count }) => count, hosted),
    ),
    gauge(
      'hearsay_shards_open',
      'Shards that answer on this host.',
      byName(({ open }) => open, hosted),
    ),
    gauge(
      'hearsay_shards_moving',
      'Shards that this host holds and that do not answer.',
      byName(({ moving }) => moving, hosted),
    ),
    {
      name: 'hearsay_shard_events_total',
      type: 'counter',
      help: 'What happened to shards on this host.',
      samples: events,
    },
    counter(
      'hearsay_shard_calls_total',
      'Calls that this node made.',
      byName(({ calls }) => calls),
    ),
    counter(
      'hearsay_shard_calls_failed_total',
      'Calls of this node that were rejected.',
      byName(({ callsFailed }) => callsFailed),
    ),
    {
      name: 'hearsay_shard_call_errors_total',
      type: 'counter',
      help: 'Calls of this node that were rejected, by the code of the error.',
      samples: errors,
    },
    gauge(
      'hearsay_shard_store_failing',
      'Whether this host of actors cannot use its store: 1 or 0.',
      byName(({ storeError }) => Number(storeError !== undefined), hosted),
    ),
    latencies(
      'hearsay_shard_call_seconds',
      'Durations of the calls that this node made.',
      'name',
      shards.map(({ name, latency }) => [name, latency]),
    ),
    latencies(
      'hearsay_shard_store_seconds',
      "Durations of the operations of this host's store.",
      'name',
      shards.flatMap(({ name, storeLatency }) => (storeLatency ? [[name, storeLatency] as const] : [])),
    ),
    gauge(
      'hearsay_actors',
      'Actors in the memory of this host.',
      byName(
        ({ actors = 0 }) => actors,
        hosted.filter(({ actors }) => actors !== undefined),
      ),
    ),
    {
      name: 'hearsay_alarm_runs_total',
      type: 'counter',
      help: 'Runs of alarm handlers on this host, by their result.',
      samples: alarmRuns,
    },
    gauge(
      'hearsay_alarm_overdue_seconds',
      'How long ago the oldest alarm of this host that has not run was due.',
      byName(({ alarms }) => (alarms?.overdueMs ?? 0) / 1000, withAlarms),
    ),
    gauge(
      'hearsay_alarm_problem',
      'Whether an alarm of this host waits for its retry or is 10 s overdue: 1 or 0.',
      byName(({ alarms }) => Number(alarms?.problem !== undefined), withAlarms),
    ),
    counter(
      'hearsay_shard_answers_total',
      'Calls that this host ran.',
      byName(({ answered }) => answered, hosted),
    ),
  ];
}

import { clusterMetrics, zoneMetrics } from '../../extensions/metrics/cluster.ts';
import { counter, gauge, type Metric, metricsToText, type Sample, TEXT_TYPE } from '../../extensions/metrics/metric.ts';
import type { ShardsStatus } from '../../index.ts';
import { clusterStatsOf, countLeaves } from '../api/stats.ts';
import type { AgentContext } from '../context.ts';
import { answerOf, HttpError, type HttpRequest, type HttpResponse, type Route } from '../http/port.ts';
import { type ServiceState, shownStatusOf } from '../services/service-health.ts';
import { storeErrorsOf } from '../view/shard-words.ts';
import { type CompatName, compatMetrics } from './compat.ts';

/**
 * Maximum number of services that get their own metric series. The limit is needed because any member can register
 * arbitrarily many services. Above it, services that are down take priority.
 */
const SERVICES_MAX = 1000;
/**
 * The label for a service's name. It is not `service`, because Kubernetes' service discovery adds that label to every
 * target.
 */
const LABEL = 'service_name';

export function serviceMetrics(all: readonly ServiceState[]): Metric[] {
  const services = all.toSorted((a, b) => Number(b.isDown) - Number(a.isDown)).slice(0, SERVICES_MAX);
  const samples = services.flatMap(({ name, instances, lost }) => {
    const counts = { passing: 0, warning: 0, critical: 0, draining: 0, failed: lost.length };
    for (const instance of instances) counts[shownStatusOf(instance)]++;
    return Object.entries(counts).map(([status, value]) => ({ labels: { [LABEL]: name, status }, value }));
  });
  return [
    gauge('hearsay_service_up', 'Whether a service has an instance that passes its checks: 1 or 0.', [
      LABEL,
      Object.fromEntries(services.map(({ name, isDown }) => [name, Number(!isDown)])),
    ]),
    { name: 'hearsay_service_instances', type: 'gauge', help: 'Instances of a service, by status.', samples },
  ];
}

/**
 * Serves the metrics at `/metrics`, and at the path that Consul uses for them. Topics often have a user's id in
 * their name, so an address that `isPublic` shows only their total.
 */
export function metricsRoutes(context: AgentContext, isPublic = false): Route[] {
  const read = async (): Promise<Metric[]> => {
    const stats = await clusterStatsOf(context);
    const like = context.settings['metricsCompat']?.value as CompatName | undefined;
    return [
      ...agentMetrics(context),
      ...clusterMetrics(isPublic ? { ...stats, topics: stats.topics?.slice(0, 1) ?? [] } : stats),
      gauge('hearsay_leaves', 'Leaves that are attached to this node.', await countLeaves(context.cluster)),
      ...zoneMetrics(await context.cluster.zones()),
      gauge('hearsay_unsaved_files', 'Files of the agent that cannot be written.', context.files.problems.length),
      ...serviceMetrics(context.catalog.health.all),
      ...shardHealthMetrics(context.shards.all),
      ...context.metricSources.flatMap((source) => source()),
      ...(like === undefined ? [] : compatMetrics(like, stats)),
    ];
  };
  const text = async (): Promise<HttpResponse> => ({
    status: 200,
    headers: { 'content-type': TEXT_TYPE },
    body: metricsToText(await read()),
  });
  return [
    {
      method: 'GET',
      path: '/metrics',
      access: 'read',
      summary: 'Returns all metrics in the Prometheus text format.',
      handle: text,
    },
    {
      method: 'GET',
      path: '/v1/agent/metrics',
      access: 'read',
      summary: 'Returns all metrics as JSON, or in the Prometheus text format.',
      query: { format: '`prometheus` for the text format.' },
      handle: async (request) =>
        wantsText(request)
          ? text()
          : {
              status: 200,
              headers: { 'content-type': 'application/json' },
              body: JSON.stringify(metricsToJson(await read(), new Date())),
            },
    },
  ];
}

/**
 * True when the client wants the text format. Prometheus lists OpenMetrics first in its Accept header, and text second.
 */
function wantsText({ query, headers }: HttpRequest): boolean {
  return query.get('format')?.toLowerCase() === 'prometheus' || /openmetrics|text\/plain/.test(headers['accept'] ?? '');
}

/** The metrics of the process, under the names that all of Prometheus' client libraries use. */
function agentMetrics({ version, startedAt }: AgentContext): Metric[] {
  const { user, system } = process.cpuUsage();
  return [
    {
      name: 'hearsay_build_info',
      type: 'gauge',
      help: 'Always 1. Its labels name the versions of hearsay and of Node.',
      samples: [{ labels: { version, node: process.versions.node }, value: 1 }],
    },
    gauge('process_start_time_seconds', 'When the process started, in seconds since 1970.', startedAt / 1000),
    counter('process_cpu_seconds_total', 'CPU time of the process.', (user + system) / 1e6),
    gauge('process_resident_memory_bytes', 'Resident memory of the process.', process.memoryUsage.rss()),
  ];
}

/**
 * Metrics in the form in which Consul's `/v1/agent/metrics` gives them. Counters count since the start of the
 * agent, not since the last interval as Consul's do.
 */
export function metricsToJson(metrics: readonly Metric[], now: Date): object {
  const all = (...types: Metric['type'][]) => metrics.filter(({ type }) => types.includes(type));
  return {
    Timestamp: `${now.toISOString().slice(0, 19).replace('T', ' ')} +0000 UTC`,
    Gauges: all('gauge').flatMap(({ name, samples }) =>
      samples.map(({ labels, value }) => ({ Name: name, Value: value, Labels: labels })),
    ),
    Points: [],
    Counters: all('counter').flatMap(({ name, samples }) =>
      samples.map(({ labels, value }) => ({ Name: name, Count: value, Sum: value, Labels: labels })),
    ),
    Samples: all('histogram', 'summary').flatMap(seriesOf),
  };
}

/**
 * Returns one entry for each of the metric's label sets. A metric that has no samples yet gets one entry with zeros.
 */
function seriesOf({ name, samples }: Metric): object[] {
  const sums = samples.filter(({ suffix }) => suffix === '_sum');
  const counts = samples.filter(({ suffix }) => suffix === '_count');
  return (counts.length > 0 ? counts : [{ labels: {}, value: 0 }]).map(({ labels, value: count }, i) => {
    const sum = sums[i]?.value ?? 0;
    return { Name: name, Count: count, Sum: sum, Mean: count === 0 ? 0 : sum / count, Labels: labels };
  });
}

export function shardHealthMetrics(all: readonly ShardsStatus[]): Metric[] {
  return [
    gauge('hearsay_shards_unavailable', 'Shards that are open on no host. 1 for a singleton without an owner.', [
      'name',
      Object.fromEntries(all.map(({ name, unavailable }) => [name, unavailable])),
    ]),
    gauge('hearsay_shard_hosts_without_store', 'Hosts of actors that cannot use their store.', [
      'name',
      Object.fromEntries(all.map((status) => [status.name, storeErrorsOf(status).length])),
    ]),
    gauge(
      'hearsay_shard_state_lost',
      'Whether a host has discarded state, or failed with actors in memory, in the last ten minutes: 1 or 0.',
      ['name', Object.fromEntries(all.map(({ name, losses }) => [name, losses ? 1 : 0]))],
    ),
  ];
}

/** Wraps the routes so that their answers are counted, by path pattern and status. */
export function countRequests(agent: AgentContext, routes: readonly Route[]): readonly Route[] {
  const counts = new Map<string, { readonly labels: Sample['labels']; value: number }>();
  const count = (route: string, status: number): void => {
    const known = counts.get(`${route} ${status}`) ?? { labels: { route, code: String(status) }, value: 0 };
    counts.set(`${route} ${status}`, known);
    known.value++;
  };
  agent.metricSources.push(() => [
    {
      name: 'hearsay_http_requests_total',
      type: 'counter',
      help: 'Requests that the agent answered.',
      samples: [...counts.values()],
    },
  ]);
  return routes.map((route) => ({
    ...route,
    handle: (request) =>
      answerOf(route, request).then(
        (answer) => {
          count(route.path, answer.status);
          return answer;
        },
        (error) => {
          count(route.path, error instanceof HttpError ? error.status : 500);
          throw error;
        },
      ),
  }));
}

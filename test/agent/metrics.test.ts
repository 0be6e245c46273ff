import { expect, test } from 'vitest';
import { statsOf } from '../../src/agent/api/stats.ts';
import type { MetricSource } from '../../src/agent/context.ts';
import { HttpCaller } from '../../src/agent/http/caller.ts';
import { HttpError, type HttpRequest, type Route } from '../../src/agent/http/port.ts';
import { COMPAT_NAMES, type CompatName } from '../../src/agent/metrics/compat.ts';
import { countRequests, metricsRoutes } from '../../src/agent/metrics/routes.ts';
import { counter } from '../../src/extensions/metrics/metric.ts';
import { joined } from '../helpers/simulations.ts';
import { fakeContext } from './fake-context.ts';

const sim = joined(3, { seed: 1 });
const context = fakeContext(sim.cluster('n0'));

/** What the agent answers to `GET path`. */
async function get(path: string, { like = undefined as CompatName | undefined, accept = '' } = {}): Promise<string> {
  const url = new URL(path, 'http://agent');
  const agent = {
    ...context,
    metricSources: [() => [counter('hearsay_part_total', 'From a part of the agent.', 7)]],
    settings: { metricsCompat: { value: like, from: '--metrics-compat' } },
  };
  const route = metricsRoutes(agent).find((one) => one.path === url.pathname);
  const request: HttpRequest = {
    method: 'GET',
    path: url.pathname,
    params: {},
    query: url.searchParams,
    headers: { accept },
    body: new Uint8Array(),
    from: 'loopback',
    caller: new HttpCaller(),
  };
  return String((await route?.handle(request))?.body);
}

test('/metrics has the metrics of the node, of the process and of the parts of the agent', async () => {
  const text = await get('/metrics');
  expect(text).toContain('\nhearsay_members{status="alive"} 3\n');
  expect(text).toContain('\nhearsay_part_total 7\n');
  expect(text).toContain('\nprocess_start_time_seconds 1700000000\n');
  expect(text).toMatch(/^hearsay_build_info\{version="1\.2\.3",node="[\d.]+"\} 1$/m);
});

test('leaves are counted at the member to which they are attached', async () => {
  const leaves = Array.from({ length: 5 }, (_, i) => sim.addLeaf(`leaf${i}`, ['n0']));
  sim.until(() => leaves.every(({ engine }) => engine.isComplete), 10_000);
  // They have left the seed, which hears of it now.
  sim.run(500);
  const here = leaves.filter(({ engine }) => engine.cores.includes(sim.node('n0').address)).length;
  expect(here).toBeGreaterThan(0);
  expect(await get('/metrics')).toContain(`\nhearsay_leaves ${here}\n`);
  expect((await statsOf(context))['members']).toMatchObject({ leaves_here: String(here) });
});

test("/v1/agent/metrics answers in Consul's shape, and in text to whoever asks for it", async () => {
  const { Timestamp, Gauges, Counters, Samples } = JSON.parse(await get('/v1/agent/metrics'));
  expect(Timestamp).toMatch(/^\d{4}-\d\d-\d\d \d\d:\d\d:\d\d \+0000 UTC$/);
  expect(Gauges).toContainEqual({ Name: 'hearsay_members', Value: 3, Labels: { status: 'alive' } });
  expect(Counters).toContainEqual({ Name: 'hearsay_part_total', Count: 7, Sum: 7, Labels: {} });
  expect(Samples).toMatchObject([
    { Name: 'hearsay_probe_rtt_seconds' },
    { Name: 'hearsay_fetch_seconds' },
    { Name: 'hearsay_shard_call_seconds' },
    { Name: 'hearsay_shard_store_seconds' },
  ]);
  expect(await get('/v1/agent/metrics?format=prometheus')).toMatch(/^# HELP /);
  expect(await get('/v1/agent/metrics', { accept: 'application/openmetrics-text,text/plain' })).toMatch(/^# HELP /);
});

test.each([
  ['consul', 'consul_memberlist_node_instances{node_state="alive"} 3'],
  ['nomad', 'nomad_serf_member_join 3'],
  ['mimir', 'memberlist_client_cluster_members_count 3'],
  ['loki', 'loki_memberlist_client_cluster_members_count 3'],
  ['alertmanager', 'alertmanager_cluster_members 3'],
] as const)('the names of %s are there when they are asked for, and only then', async (like, line) => {
  expect(COMPAT_NAMES).toContain(like);
  expect(await get('/metrics', { like })).toContain(`\n${line}\n`);
  expect(await get('/metrics')).not.toContain(line);
});

test('requests are counted by path and status, also those that fail', async () => {
  const agent = { ...context, metricSources: [] as MetricSource[] };
  const route = (path: string, handle: Route['handle']): Route => ({
    method: 'GET',
    path,
    access: 'read',
    summary: '',
    handle,
  });
  const [member, broken] = countRequests(agent, [
    route('/member/:name', () => ({ status: 200 })),
    route('/broken', () => {
      throw new HttpError(400, 'no');
    }),
  ]) as [Route, Route];
  const request = {} as HttpRequest;
  await Promise.all([member.handle(request), member.handle(request)]);
  await expect(broken.handle(request)).rejects.toThrow('no');
  expect(agent.metricSources.flatMap((source) => source()).flatMap(({ samples }) => samples)).toEqual([
    { labels: { route: '/member/:name', code: '200' }, value: 2 },
    { labels: { route: '/broken', code: '400' }, value: 1 },
  ]);
});

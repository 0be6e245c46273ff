// @module-tag long

import { expect, test, vi } from 'vitest';
import { programRoutes, shardsRoute } from '../../src/agent/api/programs.ts';
import { metricsRoutes, shardHealthMetrics } from '../../src/agent/metrics/routes.ts';
import { Programs } from '../../src/agent/programs.ts';
import { Catalog } from '../../src/agent/services/catalog.ts';
import { ShardHealth } from '../../src/agent/shard-health.ts';
import { problemsOf } from '../../src/agent/view/shard-words.ts';
import { shardsText } from '../../src/cli/operator/shards.ts';
import { isProgramReport, programReportOf } from '../../src/cluster/api/operations/program-report.ts';
import { TopicCounters } from '../../src/cluster/api/topics/topic-counters.ts';
import { actors, CallRefused } from '../../src/extensions/actors/index.ts';
import { metricsText } from '../../src/extensions/metrics/index.ts';
import { metricsToText } from '../../src/extensions/metrics/metric.ts';
import { TopicIndex } from '../../src/features/topics/topic-index.ts';
import { Simulation } from '../../src/lab/sim/index.ts';
import { collectWarnings } from '../features/shards/warnings.ts';
import { readText } from '../helpers/files.ts';

collectWarnings();

async function start() {
  const sim = new Simulation({ seed: 1 });
  const node = sim.addNode('agent');
  for (const name of ['a', 'b']) sim.addNode(name, { seeds: ['agent'] });
  const [cluster, a, b] = ['agent', 'a', 'b'].map((name) => sim.cluster(name));
  const { clock } = node.link;
  const agent = { cluster, programs: new Programs(cluster, clock), shards: new ShardHealth(cluster, clock) };
  await sim.runAsync(3000);
  agent.shards.watch();
  const status = async () => JSON.parse((await shardsRoute(agent).handle({})).body)[0];
  return { sim, agent, a, b, status };
}

async function startActors() {
  const world = await start();
  const methods = {
    add: (state) => ++state.count,
    fail: () => Promise.reject(new Error('<b>broken')),
    refuse: () => Promise.reject(new CallRefused('sold out')),
  };
  const [carts] = [world.a, world.b].map((host) => actors(host, 'carts', { init: () => ({ count: 0 }), methods }));
  await world.sim.runAsync(11_000);
  const callAll = (method) => Promise.allSettled(Array.from({ length: 100 }, (_, i) => carts.get(`${i}`)[method]()));
  await callAll('add');
  return { ...world, callAll };
}

test('20 messages a second on a topic show with their subscribers, and nobody is asked until somebody looks', async () => {
  const { sim, agent, a, b } = await start();
  const asked = vi.spyOn(agent.cluster.admin, 'programs');
  for (const topic of ['orders', 'orders', '__proto__']) b.subscribe(topic, () => {});
  for (let i = 0; i < 240; i++) {
    void a.broadcast('x', { topic: 'orders', ack: false });
    await sim.runAsync(50);
  }
  const [{ topics }] = await Promise.all([agent.programs.read(), agent.programs.read()]);
  expect(asked).toHaveBeenCalledTimes(1);
  expect(topics).toEqual([
    { topic: 'orders', perSecond: expect.closeTo(20, 0), subscribers: 2, sent: 240, gaps: 0 },
    { topic: '__proto__', perSecond: 0, subscribers: 1, sent: 0, gaps: 0 },
  ]);
  expect(await metricsText(b)).toContain('\nhearsay_topic_received_total{topic="orders"} 240\n');
  await sim.runAsync(10_000);
  expect((await agent.programs.read()).allTopics).toMatchObject({ perSecond: 0, sent: 240 });
});

test('the total rate is at least the sum of the topics, when different members have received them', async () => {
  const { agent } = await start();
  const rate = (topic, receivedPerSecond) => ({
    topic,
    subscribers: 1,
    sent: 0,
    gaps: 0,
    sentPerSecond: 0,
    receivedPerSecond,
  });
  const report = (topic, perSecond) => ({
    warnings: [],
    shards: [],
    topics: [rate('', perSecond), rate(topic, perSecond)],
  });
  vi.spyOn(agent.cluster.admin, 'programs').mockResolvedValue(
    new Map([
      ['a', report('x', 5)],
      ['b', report('y', 3)],
    ]),
  );
  expect((await agent.programs.read()).allTopics.perSecond).toBe(8);
});

test('among 100,000 topics a late busy one is listed, and the report fits into an answer', () => {
  const counters = new TopicCounters(() => 0);
  const long = '\u0001'.repeat(240);
  for (let i = 0; i < 100_000; i++) {
    counters.received(long + i);
    if (i >= 50_000 && i % 100 === 0) counters.sent('busy');
  }
  counters.gap('busy');
  const topics = counters.stats(new TopicIndex());
  expect(topics).toHaveLength(51);
  expect(topics.slice(0, 2)).toMatchObject([
    { topic: '', received: 100_000, sent: 500, gaps: 1 },
    { topic: 'busy', sent: 500, gaps: 1 },
  ]);
  const report = programReportOf({ backend: 'js', topics });
  expect(JSON.stringify(report).length).toBeLessThan(21_000);
  expect(isProgramReport(report)).toBe(true);
  const wrong = [
    { version: {} },
    { shards: [null] },
    { topics: [{ ...topics[0], sent: -1 }] },
    { topics: [...topics, ...topics] },
  ];
  expect(wrong.filter((fields) => isProgramReport({ ...report, ...fields }))).toEqual([]);
});

test('when half of all calls throw, the error rate and the warning show, and the rate ends with its cause', async () => {
  const { sim, agent, a, callAll, status } = await startActors();
  await callAll('fail');
  expect(problemsOf(await status())).toEqual(['carts fails 50 % of its calls']);
  expect(shardsText(await status())).toContain('100 actors in memory; 100 of 200 recent calls failed (50 %)');
  expect((await agent.programs.read()).members[0]).toEqual({
    name: 'a',
    version: JSON.parse(readText('package.json')).version,
    backend: a.backend.name,
    warnings: [expect.objectContaining({ message: expect.stringContaining('<b>broken') })],
  });
  await sim.runAsync(60_000);
  await callAll('refuse');
  expect((await status()).activity).toEqual({ calls: 100, errors: 0, actors: 100 });
});

test.each([false, true])('actors that a crash has lost show for ten minutes (restart: %s)', async (restarts) => {
  const { sim, agent, status } = await startActors();
  const { length } = (await status()).hosts[1].open;
  sim.crash('b', { closeSockets: true });
  await sim.runAsync(100);
  if (restarts) sim.restart('b');
  await sim.runAsync(30_000);
  expect(shardsText(await status())).toContain('settled, state lost');
  expect(shardsText(await status())).toContain(`b has failed, and the actors of its ${length} shards are lost`);
  expect(metricsToText(shardHealthMetrics(agent.shards.all))).toContain('hearsay_shard_state_lost{name="carts"} 1');
  await sim.runAsync(600_000);
  expect(problemsOf(await status())).toEqual([]);
});

test('a host that leaves has lost nothing, also when a new process takes its name at once', async () => {
  const { sim, b, status } = await startActors();
  await b.leave();
  sim.restart('b');
  await sim.runAsync(20_000);
  expect([problemsOf(await status()), (await status()).activity.actors]).toEqual([[], 100]);
});

test('a slow reader of a topic is told what it has lost, and its subscription ends with it', async () => {
  const { agent, a } = await start();
  const reader = new AbortController();
  const route = programRoutes(agent).find(({ path }) => path === '/v1/hearsay/topic');
  const open = (query) => route.handle({ caller: reader, query: new URLSearchParams(query) });
  await expect(open('')).rejects.toMatchObject({ status: 400 });
  const { body } = await open('name=big');
  const next = async () => JSON.parse((await body.next()).value);
  expect([route.access, await next()]).toEqual(['read', { kind: 'listening' }]);
  for (const letter of 'abc') await a.broadcast(letter.repeat(1_500_000), { topic: 'big' });
  expect([await next(), (await next()).data[0]]).toEqual([{ kind: 'dropped', count: 1 }, 'b']);
  reader.abort();
  expect((await agent.cluster.stats()).topics[0].subscribers).toBe(0);
});

test('a reader of a topic gets what is published, and its gaps are shown and counted', async () => {
  const { sim, agent, a } = await start();
  const route = programRoutes(agent).find(({ path }) => path === '/v1/hearsay/topic');
  const { body } = await route.handle({ caller: new AbortController(), query: new URLSearchParams('name=orders') });
  const next = async () => JSON.parse((await body.next()).value);
  await next();
  await sim.runAsync(3000);
  await a.publish('orders', 'apple');
  await sim.runAsync(3000);
  sim.crash('a');
  await sim.runAsync(30_000);
  expect([await next(), await next()]).toMatchObject([{ from: 'a', data: 'apple' }, { kind: 'gap' }]);
  expect((await agent.programs.read()).topics[0].gaps).toBeGreaterThan(0);
});

test('a reader of a prefix gets each topic by name, which the metrics without authentication omit', async () => {
  const { sim, agent, a } = await start();
  const route = programRoutes(agent).find(({ path }) => path === '/v1/hearsay/topic');
  const { body } = await route.handle({
    caller: new AbortController(),
    query: new URLSearchParams('name=room.&prefix'),
  });
  await body.next();
  await a.publish('room.ada', 'hello');
  await sim.runAsync(100);
  expect(JSON.parse((await body.next()).value)).toMatchObject({ topic: 'room.ada', data: 'hello' });
  const rest = { settings: {}, files: { problems: [] }, catalog: new Catalog(agent.cluster), metricSources: [] };
  const context = { ...agent, ...rest, version: '1', startedAt: new Date() };
  const read = async (isPublic) => (await metricsRoutes(context, isPublic)[0].handle({})).body;
  expect(await read(false)).toContain('room.ada');
  expect(await read(true)).not.toContain('room.');
  expect(await read(true)).toContain('hearsay_all_topics_messages_total{direction="received"} 1');
});

// What an agent answers between its start and its first comparison with another member.
import { EventEmitter } from 'node:events';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { healthRoutes } from '../../../src/agent/api/health.ts';
import { waitingUntilKnown } from '../../../src/agent/api/not-known-yet.ts';
import { headline } from '../../../src/agent/dashboard/state/health.ts';
import { ALONE_MS, firstContact } from '../../../src/agent/seeds/first-contact.ts';
import { Catalog } from '../../../src/agent/services/catalog.ts';
import { Simulation } from '../../../src/lab/sim/index.ts';
import { LONG } from '../../helpers/long.ts';
import { fakeContext } from '../fake-context.ts';

/** An agent on a node that has just started, with routes that answer what it knows. */
function startAgent(sim, node) {
  const cluster = sim.cluster(node.name);
  const { clock } = node.link;
  const agent = {
    ...fakeContext(cluster),
    catalog: new Catalog(cluster, firstContact(cluster, clock, Promise.resolve())),
  };
  const known = {
    '/v1/agent/members': () => cluster.members().length,
    '/v1/health/service/:service': () => cluster.registry().instances('web').length,
    '/v1/kv/*key': async () => (await agent.kv.open()).has('limit'),
  };
  const routes = [...Object.entries(known).map(([path, handle]) => ({ path, handle })), ...healthRoutes(agent)];
  const gated = waitingUntilKnown(agent, routes, clock);
  const ask = (route) => Promise.resolve(route.handle()).catch(({ status }) => status);
  return {
    agent,
    answers: () => sim.untilAsync(Promise.all(gated.slice(0, 3).map(ask)), 10_000),
    readiness: () => gated.at(-1).handle().status,
  };
}

/** The first agent has just restarted, without seeds. `web` runs a service and has the KV store. */
async function restart(seed, downMs, meta = {}) {
  const sim = new Simulation({ seed });
  sim.addNode('first');
  sim.addNode('web', { seeds: ['first'] });
  sim.joinAll();
  await sim.cluster('web').registry().register({ name: 'web', port: 80, meta });
  (await fakeContext(sim.cluster('web')).kv.open()).set('limit', '1');
  sim.crash('first', { closeSockets: true });
  await sim.runAsync(downMs);
  return { sim, ...startAgent(sim, sim.restart('first')) };
}

test.each([100, 1000, 20_000])('an agent that was down for %i ms answers only when it knows', LONG, async (downMs) => {
  for (const seed of [1, 2, 3]) {
    const { answers, readiness } = await restart(seed, downMs);
    expect([readiness(), await answers(), readiness()]).toEqual([503, [2, 1, true], 200]);
  }
});

test('an agent whose only peer is blocked answers 503 for services and keys, and then recovers', async () => {
  // An instance of this size is in the map.
  const { sim, answers, readiness } = await restart(1, 1000, { text: 'x'.repeat(600) });
  sim.block('web', 7000);
  expect([await answers(), readiness()]).toEqual([[2, 503, 503], 503]);
  await sim.runAsync(2000);
  expect(await answers()).toEqual([2, 1, true]);
});

test('an agent whose only peer is blocked knows the instances in its row', async () => {
  const { sim, answers } = await restart(1, 1000);
  sim.block('web', 7000);
  expect(await answers()).toEqual([2, 1, 503]);
});

test('the first agent of a new cluster answers that there is nothing once nobody has come', async () => {
  const sim = new Simulation({ seed: 1 });
  const { answers, readiness } = startAgent(sim, sim.addNode('first'));
  expect([await answers(), readiness(), sim.nowMs]).toEqual([[1, 0, false], 200, ALONE_MS]);
});

test.each([[['first']], [['first', 'seed']]])('an agent that knew %j waits for pending join events', async (known) => {
  const members = known.map((name) => ({ name }));
  const cluster = Object.assign(new EventEmitter(), { members: () => members });
  let hasJoined = false;
  void firstContact(cluster, { after: () => () => {} }, Promise.resolve()).then(() => {
    hasJoined = true;
  });
  members.push({ name: 'db' }, { name: 'web' });
  for (const member of members.slice(-2)) {
    await nextTurn();
    expect(hasJoined).toBe(false);
    cluster.emit('join', member);
  }
  await nextTurn();
  expect([hasJoined, cluster.listenerCount('join')]).toEqual([true, 0]);
});

test('the dashboard does not call an agent alone that is still joining', () => {
  const health = { counts: { alive: 1, suspected: 0, failed: 0 }, silentMs: 0, isAlone: true, isJoining: true };
  expect(headline(health)).toEqual([{ text: 'This agent is still looking for its cluster.', tone: 'warn' }]);
});

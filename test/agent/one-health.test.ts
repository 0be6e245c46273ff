// DNS, the Consul API, the CLI's and dashboard's routes, the metrics and pick() agree on which instances are offered.
import { expect, test } from 'vitest';
import { serviceMetrics } from '../../src/agent/metrics/routes.ts';
import { Prng } from '../../src/core/util/prng.ts';
import { LONG, LONG_SWEEP } from '../helpers/long.ts';
import { joined } from '../helpers/simulations.ts';
import { seedsTo, sweep } from '../helpers/sweep.ts';
import { zonedCluster, zoneOfName } from '../helpers/zones.ts';
import { simulatedAgent } from './simulated-agent.ts';

/** An agent at the first member, and an instance of web at each of `members`. */
async function withWeb(sim, members) {
  const registrations = new Map();
  for (const name of members)
    registrations.set(name, await sim.cluster(name).registry().register({ name: 'web', port: 80 }));
  const agent = await simulatedAgent(sim, [...sim.nodes.keys()][0]);
  await sim.untilAsync(() => agent.cluster.registry().all('web').length === members.length, 20_000);
  const inDns = (name = 'web.service.consul') => agent.dig(name).map((text) => /^\d+ ([^.]+)/.exec(text)[1]);
  const passing = async (query = '') =>
    (await agent.json(`health/service/web?passing${query}`)).map(({ Node }) => Node.Node);
  return { agent, registrations, inDns, passing };
}

const setStalled = (sim, name, isStalled) => sim.act(name, (engine, nowMs) => engine.setStalled(nowMs, isStalled));
const zoned = (sizes, seed = 1) => zonedCluster({ sizes, seed, profile: 'fast' });

test('DNS leaves out a lost zone, unless no other has an instance', LONG, async () => {
  const { sim, lines } = zoned([1, 1, 1]);
  const { inDns, registrations } = await withWeb(sim, ['rome-0', 'oslo-0']);
  expect(inDns()).toEqual(['oslo-0', 'rome-0']);
  lines.cut.add('rome');
  await sim.runAsync(10_000);
  expect([inDns(), inDns('web.service.rome.consul')]).toEqual([['oslo-0'], ['rome-0']]);
  registrations.get('oslo-0').set('critical');
  await sim.runAsync(2000);
  expect(inDns()).toEqual(['rome-0']);
});

test(
  'the Consul API drops a lost zone and wakes its watchers, and lists the zone again when it is back',
  LONG,
  async () => {
    const { sim, lines } = zoned([2, 2]);
    const all = ['paris-1', 'rome-0'];
    const { agent, passing } = await withWeb(sim, all);
    await agent.put('agent/check/register', { Name: 'alias', AliasNode: 'rome-0', AliasService: 'web' });
    expect([await passing(), (await agent.json('agent/checks')).alias.Status]).toEqual([all, 'passing']);
    const watches = [await agent.watch('health/service/web?passing'), await agent.watch('health/node/rome-1')];
    lines.cut.add('rome');
    await sim.runAsync(10_000);
    await agent.clock.pass(200);
    expect(watches.map(({ answer }) => answer?.json)).toMatchObject([[{}], [{ Status: 'critical' }]]);
    expect([await passing(), await passing('&dc=rome')]).toEqual([['paris-1'], []]);
    expect((await agent.json('health/service/web?dc=rome'))[0].Checks).toMatchObject([
      { CheckID: 'serfHealth', Status: 'critical' },
      { Status: 'passing' },
    ]);
    await agent.put('agent/check/register', { Name: 'other', AliasNode: 'rome-0', AliasService: 'web' });
    expect((await agent.json('agent/checks')).other.Status).toBe('critical');
    lines.cut.clear();
    await sim.runAsync(20_000);
    expect(await passing()).toEqual(all);
  },
);

test('an only instance that is blocked is not passing, but stays in DNS and in the unfiltered list', LONG, async () => {
  const sim = joined(3, { seed: 1, profile: 'fast' });
  const { agent, inDns, passing } = await withWeb(sim, ['n1']);
  setStalled(sim, 'n1', true);
  await sim.runAsync(10_000);
  expect([await passing(), inDns(), (await agent.json('health/service/web')).length]).toEqual([[], ['n1'], 1]);
});

test(
  'a member whose event loop stays blocked leaves DNS, and one with a warning or a short block does not',
  LONG,
  async () => {
    const sim = joined(4, { seed: 1, profile: 'fast' });
    const { agent, registrations, inDns, passing } = await withWeb(sim, ['n1', 'n2', 'n3']);
    registrations.get('n2').set('warning');
    setStalled(sim, 'n1', true);
    await sim.runAsync(3000);
    expect([inDns(), await passing()]).toEqual([
      ['n1', 'n2', 'n3'],
      ['n1', 'n3'],
    ]);
    await sim.runAsync(7000);
    expect([inDns(), await passing()]).toEqual([['n2', 'n3'], ['n3']]);
    expect(await agent.json('health/node/n1')).toMatchObject([{ Status: 'passing' }, { Status: 'critical' }]);
  },
);

// Guarantee registry-5
test('an agent in a small minority keeps the majority in every health path', LONG, async () => {
  const sim = joined(12, { seed: 1, profile: 'fast', tuning: { keepGoneMs: 3_600_000 } });
  for (let i = 1; i < 12; i++)
    await sim
      .cluster(`n${i}`)
      .registry()
      .register({ name: `s${i}`, port: 80 });
  const agent = await simulatedAgent(sim, 'n0');
  await sim.untilAsync(() => agent.cluster.registry().allNames.length === 11, 20_000);
  sim.partition(['n0', 'n1', 'n2']);
  await sim.runAsync(40_000);
  expect(agent.cluster.members()).toHaveLength(3);
  for (let i = 1; i < 12; i++) expect(await agent.json(`health/service/s${i}?passing`)).toHaveLength(1);
  expect(await agent.json('health/state/critical')).toEqual([]);
  expect(await agent.json('health/state/passing')).toHaveLength(12 + 11);
});

test('a database that agents of two zones register resolves in both, and once in an answer', LONG, async () => {
  const { sim } = zoned([1, 1]);
  const agents = [await simulatedAgent(sim, 'paris-0'), await simulatedAgent(sim, 'rome-0')];
  for (const agent of agents) {
    for (const ID of ['a', 'b'])
      await agent.put('agent/service/register', { ID, Name: 'db', Address: '192.0.2.7', Port: 5432 });
    await sim.runAsync(3000);
  }
  for (const place of ['', 'paris.', 'rome.']) expect(agents[0].dig(`db.service.${place}consul`)).toHaveLength(1);
});

test.each(seedsTo(sweep(1, 8)))("the agent's routes and metrics agree (seed %i)", LONG_SWEEP, async (seed) => {
  const { sim, lines } = zoned([3, 2, 2], seed);
  const members = [...sim.nodes.keys()].slice(1);
  const { agent, registrations, inDns, passing } = await withWeb(sim, members);
  const upstream = agent.cluster.registry().upstream('web');
  const prng = new Prng(seed);
  const oneOf = (list) => list[prng.below(list.length)];
  const running = () => oneOf(members.filter((name) => sim.node(name).isUp));
  const faults = [
    () => registrations.get(running()).set(oneOf(['warning', 'critical'])),
    () => setStalled(sim, running(), true),
    () => lines.cut.add(oneOf(['rome', 'oslo'])),
    () => registrations.get(running()).set('passing'),
    () => sim.crash(running()),
    () => lines.cut.clear(),
    () => setStalled(sim, running(), false),
  ];
  const seen = new Set();
  for (let step = 0; step < sweep(1, 3) * faults.length * 8; step++) {
    if (step % 8 === 0) faults[(step / 8) % faults.length]();
    await sim.runAsync(500);
    const all = agent.cluster.registry().all('web');
    for (const { health } of all) seen.add(health);
    const having = (...healths) => all.filter(({ health }) => healths.includes(health)).map(({ member }) => member);
    const [good, usable] = [having('passing'), having('passing', 'warning')];

    const checks = await agent.json('health/state/any');
    const withChecks = (isBad) =>
      all.map(({ member }) => member).filter((name) => !checks.some((one) => one.Node === name && isBad(one.Status)));
    expect([await passing(), withChecks((status) => status !== 'passing')]).toEqual([good, good]);
    expect(withChecks((status) => status === 'critical')).toEqual(usable);
    for (const { Node, Checks } of await agent.json('health/service/web')) {
      expect(checks.filter((one) => one.Node === Node.Node)).toEqual(Checks);
      expect(await agent.json(`health/node/${Node.Node}`)).toEqual(Checks);
    }
    expect(await agent.json('health/checks/web')).toEqual(checks.filter(({ ServiceName }) => ServiceName));

    const { isDown, instances } = await agent.json('hearsay/services/web');
    const offered = instances.filter(({ status }) => ['passing', 'warning'].includes(status));
    expect([isDown, offered.map(({ member }) => member).sort()]).toEqual([good.length === 0, usable]);
    const [up, counts] = serviceMetrics(agent.catalog.health.all);
    const inRotation = counts.samples[0].value + counts.samples[1].value;
    expect([up.samples[0].value, inRotation]).toEqual([Number(!isDown), usable.length]);

    const local = usable.filter((name) => zoneOfName(name) === 'paris');
    expect(inDns()).toEqual([local, usable, having('stalled'), having('lost')].find(({ length }) => length) ?? []);
    const picked = upstream.ranked('').map(({ member }) => member);
    expect(usable.length > 0 ? usable : inDns()).toEqual(expect.arrayContaining(picked));
    expect(picked.length > 0).toBe(inDns().length > 0);
  }
  expect([...seen]).toEqual(expect.arrayContaining(['passing', 'lost', 'stalled']));
});

// Which changes reach which answers, and what a change costs.
import { expect, test, vi } from 'vitest';
import { coordinates } from '../../../src/lab/sim/index.ts';
import { LONG } from '../../helpers/long.ts';
import { joined } from '../../helpers/simulations.ts';
import { zonedCluster } from '../../helpers/zones.ts';
import { simulatedAgent } from '../simulated-agent.ts';

const Check = { TTL: '1h', Status: 'passing' };

async function start(members = 1) {
  const sim = joined(members, { seed: 1, profile: 'fast' });
  const agent = await simulatedAgent(sim, 'n0');
  for (const Name of ['web', 'db']) await agent.put('agent/service/register', { Name, Port: 80, Check });
  // Delivers the events of the start.
  await sim.runAsync(100);
  /** Whether a change wakes a blocking query. */
  const wakes = async (line: string, change: () => Promise<unknown>) => {
    const watch = await agent.watch(line);
    await change();
    await sim.runAsync(200);
    await agent.clock.pass(200);
    return watch.answer?.index > watch.index;
  };
  return { sim, agent, wakes };
}

test('the index of catalog/services grows when an instance comes, changes or goes, but not with health', async () => {
  const { agent, wakes } = await start();
  const second = { Name: 'web', ID: 'web-2', Port: 81 };
  const after = (line: string, body?: object) => wakes('catalog/services', () => agent.put(`agent/${line}`, body));
  expect(await after('service/register', second)).toBe(true);
  expect(await after('service/register', second)).toBe(false);
  expect(await after('service/register', { ...second, Address: '192.0.2.1' })).toBe(true);
  expect(await after('check/fail/service:web')).toBe(false);
  expect(await after('service/deregister/web-2')).toBe(true);
  expect(await after('service/deregister/db')).toBe(true);
  expect(await agent.json('catalog/services')).toEqual({ web: [] });
});

test('a change of an instance raises an incarnation, but leaves the cached members valid', async () => {
  const { agent, wakes } = await start();
  const [{ members }, { incarnation }] = [agent.catalog, agent.cluster.self];
  expect(await wakes('catalog/nodes', () => agent.put('agent/check/fail/service:web'))).toBe(false);
  expect(agent.cluster.self.incarnation).toBeGreaterThan(incarnation);
  expect(agent.catalog.members).toBe(members);
});

test.each(['health/service/db', 'health/checks/db', 'catalog/service/db'])(
  'a change of another service does not make the agent read %s again',
  async (line) => {
    const { agent, wakes } = await start();
    await agent.get(line);
    const reads = vi.spyOn(agent.catalog, 'instancesOf');
    expect(await wakes(line, () => agent.put('agent/check/fail/service:web'))).toBe(false);
    await agent.get(line);
    expect(reads).not.toHaveBeenCalled();
    expect(await wakes(line, () => agent.put('agent/service/deregister/db'))).toBe(true);
  },
);

test.each(['health/service/db', 'health/node/n0', 'health/state/any'])(
  'a check of the whole member, its tags and its services reach %s',
  async (line) => {
    const { sim, agent } = await start();
    const text = async () => JSON.stringify(await agent.json(line));
    await text();
    await agent.put('agent/check/register', { Name: 'disk', ...Check });
    expect(await text()).toContain('"CheckID":"disk"');
    await agent.put('agent/check/deregister/disk');
    expect(await text()).not.toContain('disk');
    await agent.put('agent/service/register', { Name: 'DB', ID: 'second' });
    expect(await text()).toContain('second');
    const tagged = `${line}?node-meta=rack:7`;
    expect(await agent.json(tagged)).toEqual([]);
    await agent.cluster.setTags({ rack: '7' });
    await sim.runAsync(100);
    expect(await agent.json(tagged)).not.toEqual([]);
  },
);

test('a new output of a failing check wakes nobody, and the next read has it', async () => {
  const { agent, wakes } = await start();
  await agent.put('agent/check/fail/service:web?note=first');
  for (const line of ['health/service/web', 'health/checks/web', 'health/state/critical']) {
    const changeAndRead = async () => {
      await agent.put(`agent/check/fail/service:web?note=${line}`);
      expect(JSON.stringify(await agent.json(line))).toContain(`"Output":"${line}"`);
    };
    expect(await wakes(line, changeAndRead)).toBe(false);
  }
});

test('a change serializes the checks of its own member only', LONG, async () => {
  const { sim, agent } = await start(3);
  const register = (name: string) => sim.cluster(name).registry().register({ name: 'mail', port: 25 });
  const [mail] = [await register('n1'), await register('n2')];
  await sim.runAsync(2000);
  await agent.get('health/state/any');
  mail.set('warning');
  await sim.runAsync(2000);
  const stringify = vi.spyOn(JSON, 'stringify');
  expect(await agent.json('health/state/any')).toHaveLength(3 + 4);
  expect(stringify.mock.calls.flatMap(([value]) => value?.[0]?.Node ?? [])).toEqual(['n1']);
});

test('a pruned member leaves the cached lists', LONG, async () => {
  const { sim, agent } = await start(3);
  const sizes = async () => [(await agent.json('catalog/nodes')).length, (await agent.json('health/node/n2')).length];
  sim.crash('n2');
  await sim.runAsync(10_000);
  expect(await sizes()).toEqual([3, 1]);
  void agent.cluster.admin.prune();
  await sim.runAsync(10_000);
  expect(await sizes()).toEqual([2, 0]);
});

test('a filter with an unknown field is refused as soon as the list has an entry', async () => {
  const { agent } = await start();
  const line = 'health/service/mail?filter=Service.Prot==1';
  const watch = await agent.watch(line);
  await agent.put('agent/service/register', { Name: 'mail' });
  await agent.clock.pass(200);
  expect(watch.answer).toMatchObject({ status: 400 });
  await expect(agent.get(line)).rejects.toMatchObject({ status: 400 });
});

test('a node is found by its ID', async () => {
  const { agent } = await start();
  const [{ ID }] = await agent.json('catalog/nodes');
  expect(await agent.json(`catalog/node/${ID}`)).toEqual(await agent.json('catalog/node/n0'));
});

test('?near=_agent puts the agent first and other zones last, in every list that takes it', LONG, async () => {
  const { sim } = zonedCluster({ sizes: [1, 2], seed: 1, profile: 'fast', layers: [{ kind: coordinates }] });
  for (const name of sim.nodes.keys()) await sim.cluster(name).registry().register({ name: 'web', port: 80 });
  const agent = await simulatedAgent(sim, 'rome-1');
  await sim.runAsync(30_000);
  const nodesOf = async (line: string) => [...new Set((await agent.json(line)).map(({ Node }) => Node.Node ?? Node))];
  const members = ['paris-0', 'rome-0', 'rome-1'];
  for (const line of [
    'catalog/service/web',
    'health/service/web',
    'catalog/nodes',
    'health/checks/web',
    'health/state/any',
  ]) {
    expect(await nodesOf(`${line}?near=_agent`), line).toEqual(['rome-1', 'rome-0', 'paris-0']);
    expect(await nodesOf(line), line).toEqual(members);
  }
  expect(await nodesOf('catalog/nodes?near=paris-0')).toEqual(members);
  await expect(agent.get('health/service/web?near=paris-0')).rejects.toMatchObject({ status: 501 });
});

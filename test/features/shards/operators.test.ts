import { expect, test } from 'vitest';
import { shardsRoute } from '../../../src/agent/api/programs.ts';
import { ShardHealth } from '../../../src/agent/shard-health.ts';
import { problemsOf } from '../../../src/agent/view/shard-words.ts';
import { shardsText } from '../../../src/cli/operator/shards.ts';
import { metricsText } from '../../../src/extensions/metrics/index.ts';
import { fakeContext } from '../../agent/fake-context.ts';
import { World } from './counters.ts';
import { collectWarnings } from './warnings.ts';

collectWarnings();

test('the agent, `hearsay shards` and the metrics show a handoff', async () => {
  const world = await World.start(2, { count: 16, loseMs: 1000 });
  const [own, other] = [world.shardsOf('h0').length, world.shardsOf('h1').length];
  const route = shardsRoute(fakeContext(world.sim.cluster('c')));
  const text = async (): Promise<string> =>
    JSON.parse(String((await route.handle({} as never)).body))
      .map(shardsText)
      .join('')
      .replace(/ +/g, ' ');
  expect(await text()).toBe(`w: 16 shards, settled\n h0 serving ${own} open\n h1 serving ${other} open\n`);
  const drained = world.handle('h0').drain();
  await world.sim.runAsync(500);
  expect(await text()).toBe(
    `w: 16 shards, ${own} unavailable\n h0 draining 0 open ${own} to h1\n h1 serving ${other} open\n`,
  );
  expect(await metricsText(world.sim.cluster('h0'))).toContain(`\nhearsay_shards_moving{name="w"} ${own}\n`);
  await drained;
  const metrics = await metricsText(world.sim.cluster('h1'));
  expect(metrics).toContain('\nhearsay_shards_open{name="w"} 16\n');
  expect(metrics).toContain(`\nhearsay_shard_events_total{name="w",event="received"} ${own}\n`);
});

test.each([
  [
    'crash',
    'w has 32 shards unavailable',
    ['unavailable h0 w, it failed with 32 shards', 'unavailable  w, 32 unavailable'],
  ],
  ['leave', 'w has lost state', ['lost h0 w, 32 shards since its start']],
] as const)('an agent remembers the %s of the last host', async (end, problem, expected) => {
  const world = await World.start(1);
  const node = world.sim.addNode('agent', { seeds: ['c'] });
  const health = new ShardHealth(world.sim.cluster('agent'), node.link?.clock as never);
  const events: string[] = [];
  health.onEvent = ({ kind, name, text }) => events.push(`${kind} ${name} ${text}`);
  health.watch();
  await world.sim.runAsync(11_000);
  await world[end]('h0');
  await world.sim.runAsync(120_000);
  expect([health.all.flatMap(problemsOf), events]).toEqual([[problem], expected]);
});

test('an agent says that shards have an owner again, also when no survey has seen them without one', async () => {
  const world = await World.start(2);
  const node = world.sim.addNode('agent', { seeds: ['c'] });
  const health = new ShardHealth(world.sim.cluster('agent'), node.link?.clock as never);
  const events: string[] = [];
  health.onEvent = ({ kind, name }) => events.push(`${kind} ${name}`);
  health.watch();
  await world.sim.runAsync(11_000);
  world.sim.crash('h0', { closeSockets: true });
  await world.sim.runAsync(20_000);
  expect(events).toEqual(['unavailable h0', 'available ']);
});

test('an operator drains the shards of a member, but not those of the last host', async () => {
  const world = await World.start(2);
  const { admin } = world.sim.cluster('c');
  const own = world.shardsOf('h0').length;
  expect(await admin.drainShards('h0')).toBe(own);
  await world.settled();
  await expect(admin.drainShards('h1')).rejects.toThrow('is the last host of "w"');
  expect(world.shardsOf('h1')).toHaveLength(world.count);
});

test('a host name cannot write control characters to the terminal', () => {
  const host = {
    name: 'a\u001b[2J',
    state: 'serving',
    open: [],
    moving: [{ id: 0, phase: 'offered', target: 'b\u0007' }],
  } as const;
  const text = shardsText({ name: 'w', isSingleton: true, count: 1, isSettled: false, unavailable: 1, hosts: [host] });
  expect([text.includes('\u001b'), text.includes('\u0007')]).toEqual([false, false]);
});

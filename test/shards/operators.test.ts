import { expect, test } from 'vitest';
import { shardsRoute } from '../../src/agent/api/shards.ts';
import { shardsText } from '../../src/cli/shards.ts';
import { metricsText } from '../../src/metrics/index.ts';
import { fakeContext } from '../agent/fake-context.ts';
import { World } from './counters.ts';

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
    `w: 16 shards, 4 unavailable\n h0 draining ${own - 4} open ${own} to h1\n h1 serving ${other} open\n`,
  );
  expect(await metricsText(world.sim.cluster('h0'))).toContain('\nhearsay_shards_moving{name="w"} 4\n');
  await drained;
  const metrics = await metricsText(world.sim.cluster('h1'));
  expect(metrics).toContain('\nhearsay_shards_open{name="w"} 16\n');
  expect(metrics).toContain(`\nhearsay_shard_events_total{name="w",event="received"} ${own}\n`);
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

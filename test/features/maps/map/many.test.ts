// @module-tag long
// The work of a member follows the maps that change, not those that are open.
import { expect, it, vi } from 'vitest';
import { Prng } from '../../../../src/core/util/prng.ts';
import { DueQueue } from '../../../../src/features/maps/due-queue.ts';
import { Replica } from '../../../../src/features/maps/replication/replica.ts';
import { SWEEP, sweep } from '../../../helpers/sweep.ts';
import { programs, range } from './simulated.ts';

/** How often two members with so many maps work on a replica, and what a further map costs. */
async function costsOf(count) {
  const { sim, clusters } = await programs(['a', 'b']);
  const work = vi.spyOn(Replica.prototype, 'work');
  const turnsOf = async (step) => {
    work.mockClear();
    await step();
    return work.mock.calls.length;
  };
  const [ours, theirs] = clusters.map((cluster) => range(count).map((i) => cluster.map(`m${i}`)));
  for (const map of ours) map.set('k', 'v');
  const start = await turnsOf(() => sim.runAsync(3000));
  expect(theirs.filter((map) => map.has('k'))).toHaveLength(count);
  await sim.runAsync(1000 * Math.max(60, count));
  // Maps that were opened together compare in waves, about every 0.4 s per map. The mean must cover whole waves.
  const idleSeconds = Math.max(100, count);
  const idle = (await turnsOf(() => sim.runAsync(1000 * idleSeconds))) / idleSeconds;
  ours.at(-1).set('late', 'v');
  const write = await turnsOf(() => sim.untilAsync(() => theirs.at(-1).has('late'), 1000));
  const before = sim.bytesSent;
  const more = clusters.map((cluster) => cluster.map('more'));
  await sim.untilAsync(() => more.every(({ peers }) => peers.length === 1), 1000);
  return { start, idle, write, openBytes: sim.bytesSent - before };
}

it(
  'replication is linear in the maps, and a write, a further map and idling do not depend on them',
  SWEEP,
  async () => {
    const count = sweep(20, 100);
    const [few, many] = [await costsOf(count), await costsOf(10 * count)];
    expect(many.start).toBeLessThan(12 * few.start);
    expect(many.idle).toBeLessThan(2 * few.idle);
    expect(many.write).toBeLessThan(10);
    expect(many.openBytes).toBeLessThan(600);
  },
);

it('100 maps open 32 exchanges at a time with a member that is blocked, and catch up afterwards', async () => {
  const { sim, clusters } = await programs(['a', 'b']);
  for (const i of range(100)) clusters[0].map(`m${i}`).set('k', 'v');
  await sim.runAsync(2000);
  sim.block('a', 3000);
  const maps = range(100).map((i) => clusters[1].map(`m${i}`));
  await sim.runAsync(2000);
  expect(maps.filter(({ stats }) => stats.exchanges > 0)).toHaveLength(32);
  await sim.runAsync(2000);
  expect(maps.filter((map) => map.has('k'))).toHaveLength(100);
});

it('an idle registry starts no exchanges, and a member without it is not taken for a holder', async () => {
  const { sim, clusters, start } = await programs(['a', 'b', 'c']);
  // Instances of this size are in the map.
  const meta = { text: 'x'.repeat(600) };
  for (const cluster of clusters) await cluster.registry().register({ name: 'web', port: 80, meta });
  await sim.runAsync(15_000);
  const exchange = vi.spyOn(Replica.prototype, 'exchange');
  await sim.runAsync(60_000);
  expect(exchange).not.toHaveBeenCalled();
  const late = await start('d');
  late.map('other');
  await sim.runAsync(1000);
  expect(clusters[0].map('hearsay.services').peers.toSorted()).toEqual(['b', 'c']);
  late.registry();
  await sim.runAsync(1000);
  expect([clusters[0].map('hearsay.services').peers.length, late.registry().all('web').length]).toEqual([3, 3]);
});

it('an idle exchange ends with the checksums, also with a member that started after tombstones were collected', async () => {
  const { sim, clusters, start } = await programs(['a']);
  const options = { certificateIntervalMs: 1000 };
  const first = clusters[0].map('m', options);
  first.set('kept', 'v');
  first.set('deleted', 'v');
  first.delete('deleted');
  await sim.untilAsync(() => first.stats.tombstones === 0, 60_000);
  const late = (await start('b')).map('m', options);
  const sum = (name) => first.stats[name] + late.stats[name];
  await sim.runAsync(20_000);
  const [packets, exchanges] = [sum('packetsSent'), sum('exchanges')];
  await sim.runAsync(30_000);
  expect((sum('packetsSent') - packets) / (sum('exchanges') - exchanges)).toBeLessThan(3);
});

it('the queue of due maps agrees with a plain search', () => {
  const [queue, times, random] = [new DueQueue(), new Map(), new Prng(1)];
  for (const _ of range(3000)) {
    const [item, ms, step] = [random.below(40), random.below(1000), random.below(5)];
    if (step === 0) for (const each of [queue, times]) each.delete(item);
    else if (step === 1) times.delete(queue.take(ms));
    else for (const each of [queue, times]) each.set(item, ms);
    expect(queue.dueMs).toBe(Math.min(...times.values()));
  }
});

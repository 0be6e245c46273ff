// What counters, sets and registers cost after a long history.
import { describe, expect, it, vi } from 'vitest';
import { concatBytes } from '../../../../src/core/util/bytes.ts';
import type { ReplicatedMap } from '../../../../src/features/maps/replicated-map.ts';
import { FOLDED_MIN } from '../../../../src/features/maps/store/counter-folds.ts';
import { Simulation } from '../../../../src/lab/sim/index.ts';
import { LONG } from '../../../helpers/long.ts';
import { mapCluster, untilSame } from './simulated.ts';

const HOUR_MS = 3_600_000;
const OPTIONS = { retentionMs: HOUR_MS, antiEntropyIntervalMs: 60_000 };
const QUIET = { probeIntervalMs: 30_000, gossipIntervalMs: 5000, pushPullIntervalMs: 0 };

/**
 * Three members that stay, and 100 short lives of other processes that have each added 3 and subtracted 1.
 */
function afterRestarts() {
  const { simulation: sim, maps } = mapCluster(3, OPTIONS, { profile: 'lan', tuning: QUIET, history: 0 });
  const [first] = maps as [ReplicatedMap];
  first.counter('hits').add(1000);
  for (let i = 0; i < 100; i++) {
    const alone = new Simulation({ seed: i, backend: 'js' });
    alone.addNode(i % 2 === 0 ? 'same name' : `pod-${i}`).clockErrorMs = i;
    const map = alone.map(alone.up[0]?.name ?? '', 'm');
    map.counter('hits').add(3);
    map.counter('hits').add(-1);
    first.restore(concatBytes([...map.snapshot()]));
  }
  untilSame(sim, maps, 300_000);
  expect(first.stats.records).toBe(101);
  return { sim, maps, first };
}

/** The value at each member, and whether its parts are folded. */
const states = (maps: readonly ReplicatedMap[]) =>
  maps.map((map) => [map.counter('hits').value, map.stats.records < 8]);

describe('the parts that ended processes leave in a counter', () => {
  // Guarantee map-6
  it('are replaced by their sum after the retention time, and the value never changes meanwhile', () => {
    const { sim, maps, first } = afterRestarts();
    const old = concatBytes([...first.snapshot()]);
    const values = new Set<number>();
    for (const map of maps) map.onChange(() => values.add(map.counter('hits').value));
    sim.run(1.1 * HOUR_MS);
    expect([[...values], states(maps)]).toEqual([[1200], maps.map(() => [1200, true])]);
    // Neither an old snapshot nor the process whose own part was folded counts anything twice.
    maps[1]?.restore(old);
    first.counter('hits').add(1);
    untilSame(sim, maps, 300_000);
    expect(states(maps)).toEqual(maps.map(() => [1201, true]));
  });

  it('count once when both sides of a partition have summed them up', LONG, () => {
    const { sim, maps } = afterRestarts();
    sim.run(0.6 * HOUR_MS);
    const heal = sim.partition(['n0']);
    for (const map of maps) map.counter('hits').add(10);
    sim.run(0.6 * HOUR_MS);
    expect(Math.max(...maps.map(({ stats }) => stats.records))).toBeLessThan(FOLDED_MIN);
    heal();
    sim.act('n0', (engine, now) => engine.join(now, [sim.node('n1').address]));
    untilSame(sim, maps, 600_000);
    expect(states(maps)).toEqual(maps.map(() => [1230, true]));
  });

  it('do not hide new additions after all clocks were set back by a day', LONG, () => {
    const { sim, maps } = afterRestarts();
    sim.run(1.1 * HOUR_MS);
    for (const node of sim.up) node.clockErrorMs = -24 * HOUR_MS;
    sim.run(5000);
    maps[1]?.counter('hits').add(5);
    sim.run(600_000);
    expect(maps.map((map) => map.counter('hits').value)).toEqual([1205, 1205, 1205]);
  });
});

it.each<[string, (map: ReplicatedMap, i: number) => unknown]>([
  ['orSet.add() of new elements', (map, i) => map.orSet('s').add(`e${i}`)],
  ['orSet.add() of one element', (map) => map.orSet('s').add('e')],
  [
    'orSet.has() and delete()',
    (map, i) => [map.orSet('s').add(`e${i}`), map.orSet('s').has('x'), map.orSet('s').delete('x')],
  ],
  ['register.set()', (map, i) => map.register('r').set(`${i}`)],
])('%s reads a few records, however many there are', (_, call) => {
  const [map] = mapCluster(1).maps as [ReplicatedMap];
  for (let i = 0; i < 500; i++) call(map, i);
  const reads = [vi.spyOn(map.store.table, 'read'), vi.spyOn(map.store.table, 'kind')];
  call(map, 500);
  for (const { mock } of reads) expect(mock.calls.length).toBeLessThan(12);
});

// @module-tag long
// What a steady flow of small writes relies on, while they travel as datagrams through the engines.
import { describe, expect, it } from 'vitest';
import { quantile } from '../../../../src/lab/bench/quantile.ts';
import { dropTcp, listen, range, scene, stamped } from '../../topics/scene.ts';

/** All members share the map `m`. `delays[i]` has the delay of each write of another member that reached member i. */
async function writing(count) {
  const { sim, clusters } = await scene(count);
  const maps = clusters.map((cluster) => cluster.map('m'));
  const delays = maps.map((map) => {
    const list = [];
    map.on('change', ({ value, isLocal }) => {
      if (isLocal) return;
      list.push(sim.nowMs - Buffer.from(value).readDoubleLE());
    });
    return list;
  });
  await sim.runAsync(2000);
  let written = 0;
  /** The first `writers` members each write `burst` values every `everyMs`. Forgets the earlier delays. */
  const write = async (ms, { writers = count, everyMs = 10, burst = 1 } = {}) => {
    for (const list of delays) list.length = 0;
    for (const _ of range(ms / everyMs)) {
      for (const map of maps.slice(0, writers)) {
        for (const _ of range(burst)) map.set(`${written++}`, stamped(sim, 0, 100));
        await sim.runAsync(everyMs / writers);
      }
    }
  };
  const untilEqual = () => sim.untilAsync(() => maps.every(({ size }) => size === written), 30_000);
  return { sim, clusters, maps, delays, write, untilEqual };
}

it('a writer whose TCP has just failed loses no write when it crashes', async () => {
  const { sim, maps, write } = await writing(3);
  await write(1000, { writers: 1, everyMs: 2 });
  dropTcp(sim, 'n0');
  await write(150, { writers: 1, everyMs: 2 });
  await sim.runAsync(5);
  sim.crash('n0', { closeSockets: true });
  await sim.runAsync(5000);
  expect(maps[1].size).toBe(575);
});

it.for([
  ['loses TCP', (sim) => dropTcp(sim, 'n9')],
  ['runs short of CPU', (sim) => sim.starve('n9', 5)],
])('a reader of nine writers that %s stays within two gossip intervals', async ([, fault]) => {
  const { sim, delays, write, untilEqual } = await writing(10);
  await write(1500, { writers: 9 });
  fault(sim);
  await write(1500, { writers: 9 });
  await untilEqual();
  expect(Math.max(...delays[9])).toBeLessThan(200);
});

it('a key that changes every ms does not fill a line of 10 Mbit/s', async () => {
  const { sim, maps, delays } = await writing(8);
  sim.network.options.bandwidth = 1250;
  for (const id of range(3000)) {
    maps[0].set('hot', stamped(sim, id, 200));
    await sim.runAsync(1);
  }
  expect(quantile(delays.flat(), 0.99)).toBeLessThan(10);
});

describe.each([
  ['is blocked', (sim) => sim.block('n2', 3000)],
  ['is paused', (sim) => sim.pause('n2', 3000)],
  ['is cut off', (sim) => sim.partition(['n2'])],
])('a replica that %s', (_, fault) => {
  it('delays no other, and catches up', async () => {
    const { sim, delays, write, untilEqual } = await writing(3);
    await write(1000, { writers: 1 });
    const heal = fault(sim);
    await write(3000, { writers: 1 });
    expect(delays[1]).toHaveLength(300);
    expect(Math.max(...delays[1])).toBeLessThan(10);
    heal?.();
    await untilEqual();
  });
});

it('a flood of published messages for a slow subscriber does not delay a map', async () => {
  const { sim, clusters, delays, write } = await writing(3);
  await write(1000, { writers: 1 });
  // The listener never ends, so the topic's link runs out of credit.
  clusters[1].subscribe('t', () => new Promise(() => {}));
  await sim.runAsync(500);
  for (const _ of range(20)) {
    for (const id of range(100)) void clusters[0].publish('t', stamped(sim, id, 10_000));
    await write(50, { writers: 1 });
    expect(delays[1]).toHaveLength(5);
    expect(Math.max(...delays[1])).toBeLessThan(10);
  }
});

it('a flood of writes delays neither a topic nor the registry', async () => {
  const { sim, clusters, write } = await writing(3);
  const heard = listen(sim, clusters[1], 't');
  const [ours, theirs] = clusters.map((cluster) => cluster.registry());
  await write(1000);
  for (const id of range(10)) {
    void clusters[0].publish('t', stamped(sim, id));
    await ours.register({ name: 'web', port: 1 + id });
    await write(30, { everyMs: 3, burst: 30 });
    expect(theirs.instances('web')).toHaveLength(1 + id);
    // A member announces at most ten changes of its instances per second.
    await write(70);
  }
  expect(heard.ids).toEqual(range(10));
  expect(Math.max(...heard.lateMs)).toBeLessThan(10);
});

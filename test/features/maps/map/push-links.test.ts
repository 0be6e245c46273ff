import { describe, expect, it } from 'vitest';
import { LONG } from '../../../helpers/long.ts';
import { dropTcp, range, scene, stamped } from '../../topics/scene.ts';

/** n0 writes 50 values a second. */
async function flow(bytes) {
  const { sim, clusters, warnings } = await scene(3, { tuning: { compression: false } });
  const [writer, ...readers] = clusters.map((cluster) => cluster.map('m'));
  const delays = readers.map((map) => {
    const list = [];
    map.on('change', ({ value }) => list.push(sim.nowMs - Buffer.from(value).readDoubleLE()));
    return list;
  });
  await sim.runAsync(2000);
  const write = async (ms) => {
    for (const _ of range(ms / 20)) {
      writer.set(`${writer.size}`, stamped(sim, 0, bytes));
      await sim.runAsync(20);
    }
  };
  return { sim, clusters, warnings, writer, readers, delays, write };
}

it('an isolated push opens no link, and a steady flow bypasses the engines', async () => {
  const { clusters, delays, write } = await flow(4000);
  await write(20);
  expect((await clusters[0].stats()).links).toBeUndefined();
  const received = async () => (await clusters[1].stats()).engine.layerMessagesReceived;
  const before = await received();
  await write(2000);
  expect((await received()) - before).toBeLessThan(30);
  expect(delays.map(({ length }) => length)).toEqual([101, 101]);
  expect(Math.max(...delays.flat())).toBeLessThan(20);
});

describe.each([
  ['links', 4000],
  ['the engine', 17_000],
])('pushes through %s', (_, bytes) => {
  it.each([
    ['is blocked', (sim) => sim.block('n2', 3000)],
    ['is paused', (sim) => sim.pause('n2', 3000)],
    ['is cut off', (sim) => sim.partition(['n2'])],
    ['has no TCP', (sim) => dropTcp(sim, 'n2')],
  ])('a replica that %s delays no other, and catches up', LONG, async (_, fault) => {
    const { sim, clusters, writer, readers, delays, write } = await flow(bytes);
    await write(500);
    const heal = fault(sim);
    await write(3000);
    expect((await clusters[0].stats()).links?.queuedBytes ?? 0).toBeLessThan(100_000);
    heal?.();
    await sim.untilAsync(() => readers[1].size === writer.size, 15_000);
    await sim.runAsync(5000);
    await write(500);
    expect(delays.map(({ length }) => length)).toEqual([200, 200]);
    expect(Math.max(...delays[0], ...delays[1].slice(-10))).toBeLessThan(20);
  });

  it('a writer that leaves at once loses nothing', LONG, async () => {
    const { sim, clusters, warnings, writer, readers, write } = await flow(bytes);
    await write(500);
    writer.set('last', stamped(sim, 0, bytes));
    await clusters[0].leave();
    expect([readers.map(({ size }) => size), warnings.flat()]).toEqual([[26, 26], []]);
  });
});

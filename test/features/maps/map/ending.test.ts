// Maps that are closed, members that leave together, and zones that are lost.
import { describe, expect, it } from 'vitest';
import { Prng } from '../../../../src/core/util/prng.ts';
import { LONG } from '../../../helpers/long.ts';
import { programs, range, text } from './simulated.ts';

describe('close()', () => {
  // Guarantee map-10
  it.each([0, 0.2])('delivers the last writes of 20 rooms, at a loss of %d', LONG, async (loss) => {
    const { sim, clusters, warnings } = await programs(['a', 'b', 'c']);
    const [rooms, ...others] = clusters.map((cluster) => range(20).map((i) => cluster.map(`room-${i}`)));
    for (const room of rooms) room.own.set('user', 'here');
    await sim.runAsync(3000);
    expect(others.flat().flatMap((room) => room.owners())).toHaveLength(40);
    sim.network.options = { ...sim.network.options, loss };
    for (const room of rooms) {
      room.own.delete('user');
      room.set('farewell', 'x'.repeat(5000));
      room.close();
    }
    await sim.runAsync(15_000);
    const seen = others.flat().map((room) => [room.owners(), room.has('farewell'), room.peers.includes('a')]);
    expect([seen, warnings]).toEqual([Array(40).fill([[], true, false]), []]);
  });

  it('loses nothing when the map is opened again at once, and a second close() leaves the new one open', async () => {
    const { sim, clusters } = await programs(['a', 'b']);
    const [first, other] = clusters.map((cluster) => cluster.map('m'));
    await sim.runAsync(3000);
    const heal = sim.partition(['a']);
    first.set('k', 'last');
    first.close();
    const keys = [];
    const second = clusters[0].map('m').on('change', ({ key }) => keys.push(key));
    first.close();
    await sim.runAsync(50);
    heal();
    await sim.runAsync(3000);
    expect([text(other.get('k')), keys, clusters[0].map('m') === second]).toEqual(['last', ['k'], true]);
  });

  it.each([
    [5000, true, []],
    [20_000, true, []],
    [40_000, false, ['HEARSAY_MAP_LOST']],
  ])('in a partition of %i ms delivers the write, or says that it has not', async (ms, isKept, expected) => {
    const { sim, clusters, warnings } = await programs(['a', 'b']);
    const [map, other] = clusters.map((cluster) => cluster.map('m'));
    await sim.runAsync(3000);
    const heal = sim.partition(['a']);
    map.set('k', 'v');
    map.close();
    await sim.runAsync(ms);
    heal();
    await sim.runAsync(40_000);
    expect([other.has('k'), warnings]).toEqual([isKept, expected]);
  });

  it.each(['a', 'b', 'c'])('by the last living holder ends the map, so %s opens an empty one', async (opener) => {
    const { sim, clusters } = await programs(['a', 'b', 'c']);
    const [map] = clusters.slice(0, 2).map((cluster) => cluster.map('m'));
    for (const i of range(20)) map.set(`k${i}`, 'old');
    await sim.runAsync(3000);
    sim.crash('b');
    await sim.runAsync(60_000);
    map.close();
    await sim.runAsync(10_000);
    sim.restart('b');
    await sim.cluster('b').join(['a']);
    const next = sim.cluster(opener).map('m');
    await sim.untilAsync(next.synced(), 3000);
    await sim.runAsync(30_000);
    expect(next.size).toBe(0);
  });

  it('in a partition delivers the write although the name is opened again', async () => {
    const { sim, clusters, warnings } = await programs(['a', 'b']);
    const [map, other] = clusters.map((cluster) => cluster.map('m'));
    await sim.runAsync(3000);
    const heal = sim.partition(['a']);
    await sim.untilAsync(() => map.peers.length === 0, 20_000);
    map.set('k', 'v');
    map.close();
    const next = clusters[0].map('m');
    heal();
    await sim.runAsync(40_000);
    expect([other.has('k'), next.has('k'), warnings]).toEqual([true, true, []]);
  });

  it('by all holders at once ends the map without a warning', async () => {
    const { sim, clusters, warnings } = await programs(['a', 'b', 'c']);
    for (const cluster of clusters) cluster.map('m').set(cluster.name, 'v');
    await sim.runAsync(3000);
    for (const cluster of clusters) cluster.map('m').close();
    await sim.runAsync(2000);
    expect([await clusters[0].map('m').synced(), clusters[0].map('m').size]).toEqual([0, 0]);
    await sim.runAsync(35_000);
    expect(warnings).toEqual([]);
  });
});

describe('four holders that leave together', () => {
  async function filled() {
    const world = await programs(['rome-0', 'rome-1', 'rome-2', 'rome-3', 'oslo-0']);
    const holders = world.clusters.slice(0, 4);
    const maps = holders.map((cluster) => cluster.map('m'));
    const [random, value] = [new Prng(1), new Uint8Array(50_000)];
    for (const i of range(60)) {
      random.fill(value);
      maps[0].set(`k${i}`, value);
    }
    await world.sim.runAsync(15_000);
    return { ...world, leave: () => Promise.all(holders.map((cluster) => cluster.leave())) };
  }

  // Guarantee map-5
  it('give all keys to a member of another zone that fetches 3 MB at 10 Mbit/s', LONG, async () => {
    const { sim, clusters, leave } = await filled();
    sim.network.options = { ...sim.network.options, bandwidth: 1250 };
    const map = clusters[4].map('m');
    await sim.runAsync(300);
    await leave();
    await sim.runAsync(5000);
    expect(map.size).toBe(60);
  });

  it('warn when nobody else has the map', LONG, async () => {
    const { warnings, leave } = await filled();
    await leave();
    expect(warnings).toEqual(Array(4).fill('HEARSAY_MAP_LOST'));
  });
});

describe('a lost zone', () => {
  it.each(['before', 'after'])(
    'does not keep synced() waiting when the map is opened %s that is known',
    async (when) => {
      const { sim, clusters } = await programs(['rome-0', 'oslo-0', 'oslo-1']);
      for (const cluster of clusters.slice(1)) cluster.map('m').set('k', 'v');
      await sim.runAsync(3000);
      const heal = sim.partition(['rome-0']);
      if (when === 'after') await sim.runAsync(10_000);
      expect(await sim.untilAsync(clusters[0].map('m').synced(), 6000)).toBe(0);
      heal();
      await sim.runAsync(4000);
      expect(clusters[0].map('m').has('k')).toBe(true);
    },
  );

  it('is dead after an hour, although no process of the other zone lives that long', LONG, async () => {
    const { sim, clusters, start } = await programs(['rome-0', 'oslo-0']);
    await sim.runAsync(3000);
    sim.crash('oslo-0');
    let [last] = clusters;
    const listed = [];
    for (const [i, minutes] of [29, 29, 3].entries()) {
      await sim.runAsync(minutes * 60_000);
      listed.push(last.members().some(({ name }) => name === 'oslo-0'));
      const next = await start(`rome-${i + 1}`);
      await last.leave();
      last = next;
    }
    expect(listed).toEqual([true, true, false]);
  });

  it(
    'stays lost while the other zone restarts its members under their names, and is dead after an hour',
    LONG,
    async () => {
      const names = ['rome-0', 'rome-1', 'rome-2'];
      const { sim } = await programs([...names, 'oslo-0']);
      sim.crash('oslo-0');
      await sim.runAsync(40 * 60_000);
      const returns = [];
      for (const name of names) {
        await sim.cluster(name).leave();
        sim.restart(name);
        sim.cluster(name).on('zoneReachable', (zone) => returns.push(zone));
        await sim.cluster(name).join(names.filter((other) => other !== name));
        await sim.runAsync(5000);
      }
      await sim.runAsync(21 * 60_000);
      expect([returns, names.map((name) => sim.cluster(name).members().length)]).toEqual([[], [3, 3, 3]]);
    },
  );
});

it('replicas with different secrets retry their comparison with backoff', async () => {
  const { sim, clusters } = await programs(['a', 'b']);
  const [map] = clusters.map((cluster) => cluster.map('m', { secret: cluster.name }));
  await sim.runAsync(1000);
  const abort = new AbortController();
  const synced = map.synced({ signal: abort.signal }).catch(({ code }) => code);
  await sim.runAsync(30_000);
  abort.abort();
  expect([await synced, map.stats.exchanges]).toEqual(['ERR_ABORTED', expect.toSatisfy((count) => count < 25)]);
});

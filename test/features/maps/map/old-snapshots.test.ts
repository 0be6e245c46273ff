// Snapshots that are older than a deletion whose tombstone is gone.
import { mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import type { ClusterMap } from '../../../../src/cluster/api/maps/map.ts';
import { Simulation } from '../../../../src/lab/sim/index.ts';
import { suiteFolder } from '../../../helpers/folders.ts';
import { LONG } from '../../../helpers/long.ts';
import { joined } from '../../../helpers/simulations.ts';

const folder = suiteFolder();
const OPTIONS = { certificateIntervalMs: 500, retentionSites: 0 };
const STAYERS = ['n0', 'n1', 'n2'];

/** n3 takes a snapshot with 21 keys and crashes. The others delete 20, and collect the tombstones. */
async function afterDeletion() {
  const sim = joined(4, { seed: 4 });
  const maps = new Map<string, ClusterMap>(sim.up.map(({ name }) => [name, sim.cluster(name).map('m', OPTIONS)]));
  const map = (name: string) => maps.get(name) as ClusterMap;
  await sim.runAsync(1000);
  for (let i = 0; i <= 20; i++) map('n0').set(`k${i}`, 'v');
  await sim.untilAsync(() => map('n3').size === 21, 10_000);
  const file = join(mkdtempSync(join(folder, 'case-')), 'n3.map');
  await map('n3').snapshot(file);
  sim.crash('n3');
  await sim.runAsync(2000);
  for (let i = 1; i <= 20; i++) map('n0').delete(`k${i}`);
  await sim.untilAsync(() => STAYERS.every((name) => map(name).size === 1 && map(name).stats.tombstones === 0), 30_000);
  const start = async (name: string): Promise<ClusterMap> => {
    const others = sim.up.map((node) => node.name);
    sim.restart(name);
    if (others.length > 0) await sim.cluster(name).join(others);
    maps.set(name, sim.cluster(name).map('m', OPTIONS));
    return map(name);
  };
  return { sim, map, file, start };
}

describe('deleted keys do not come back from an old snapshot', () => {
  // Guarantee map-3
  it('when every member that took part in the deletion was replaced, one after the other', async () => {
    const { sim, map, file, start } = await afterDeletion();
    const seen: string[] = [];
    for (const name of STAYERS) {
      sim.crash(name);
      await sim.runAsync(2000);
      await (await start(name)).synced();
      map(name).on('change', ({ type, key }) => seen.push(`${name}: ${type} ${key}`));
    }
    expect(await (await start('n3')).restore(file)).toMatchObject({ isVerified: true });
    expect([...map('n3').keys()]).toEqual(['k0']);
    await sim.runAsync(30_000);
    expect(seen).toEqual([]);
  });

  it('when a member that has seen the deletion restores it', LONG, async () => {
    const { map, file } = await afterDeletion();
    const seen: string[] = [];
    map('n1').on('change', ({ key }) => seen.push(key));
    expect(await map('n1').restore(file)).toMatchObject({ isVerified: true });
    expect(seen).toEqual([]);
  });
});

describe('restore() says that deleted keys may be back', () => {
  // Guarantee map-4
  it.each([0, 2])('when all members had stopped, and %d have started again without a snapshot', async (count) => {
    const { sim, file, start } = await afterDeletion();
    for (const name of STAYERS) sim.crash(name);
    for (const name of STAYERS.slice(0, count)) await (await start(name)).synced();
    const map = await start('n3');
    expect(await map.restore(file)).toMatchObject({ isVerified: false });
    expect(map.size).toBe(21);
  });

  it('after 5 s, when no member answers', LONG, async () => {
    const { sim, file, start } = await afterDeletion();
    for (const name of STAYERS) sim.cluster(name).map('m').close();
    const map = await start('n3');
    sim.rule(({ from, lengthBytes }) => (from === 'n3' && lengthBytes > 0 ? { delayMs: 60_000 } : undefined));
    const beganMs = sim.nowMs;
    expect(await map.restore(file)).toMatchObject({ isVerified: false });
    expect(sim.nowMs - beganMs).toBeLessThan(5100);
  });
});

describe('a snapshot', () => {
  it.each([{ records: 10 }, { valueBytes: 1 }, { ownRecords: 1 }])(
    'beyond the limit %o is refused whole',
    async (limits) => {
      const sim = new Simulation();
      sim.addNode('a');
      const map = sim.cluster('a').map('m');
      for (let i = 0; i < 20; i++) map.set(`k${i}`, 'value');
      for (const key of ['one', 'two']) map.own.set(key, 'v');
      const file = join(folder, 'large.map');
      await map.snapshot(file);
      map.close();
      const small = sim.cluster('a').map('m', { limits });
      await expect(small.restore(file)).rejects.toMatchObject({ code: 'ERR_MAP_LIMIT' });
      expect(small.stats.records).toBe(0);
    },
  );

  // Guarantee release-5
  it('of a newer version is named as such, and is never overwritten', async () => {
    const sim = new Simulation();
    sim.addNode('a');
    const map = sim.cluster('a').map('m');
    const file = join(folder, 'newer.map');
    writeFileSync(file, 'hearsay map 2\nwhatever follows');
    const message = expect.stringContaining('newer version of hearsay (format 2; this version reads 1)');
    await expect(map.restore(file)).rejects.toMatchObject({ code: 'ERR_SNAPSHOT_INVALID', message });
    await expect(map.snapshot(file)).rejects.toMatchObject({ code: 'ERR_SNAPSHOT_FAILED', message });
    expect(readFileSync(file, 'utf8')).toBe('hearsay map 2\nwhatever follows');
  });
});

describe('the tombstones of deletions that a failed member has missed', () => {
  async function afterMissedDeletion(limits = {}) {
    const sim = joined(4, { seed: 4 });
    const [map] = sim.up.map(({ name }) => sim.cluster(name).map('m', { ...OPTIONS, limits }));
    await sim.runAsync(1000);
    const deleteSome = async () => {
      for (let i = 0; i < 20; i++) map.set(`k${i}`, 'v');
      for (let i = 0; i < 20; i++) map.delete(`k${i}`);
      await sim.runAsync(10_000);
      return map.stats.tombstones;
    };
    return { sim, map, deleteSome };
  }

  it('are kept for 40 intervals, because it may be behind a partition', LONG, async () => {
    const { sim, map, deleteSome } = await afterMissedDeletion();
    sim.crash('n3');
    expect(await deleteSome()).toBe(20);
    await sim.untilAsync(() => map.stats.tombstones === 0, 15_000);
  });

  it('are not kept for a member that has left', async () => {
    const { sim, deleteSome } = await afterMissedDeletion();
    await sim.cluster('n3').leave();
    expect(await deleteSome()).toBe(0);
  });

  it('are not kept when they take more than a tenth of the records', async () => {
    const { sim, deleteSome } = await afterMissedDeletion({ records: 100 });
    sim.crash('n3');
    expect(await deleteSome()).toBe(0);
  });
});

// What becomes of a map when its last complete copy leaves.
import { describe, expect, it } from 'vitest';
import { Prng } from '../../../../src/core/util/prng.ts';
import { Simulation } from '../../../../src/lab/sim/index.ts';
import { LONG, LONG_SWEEP } from '../../../helpers/long.ts';
import { sweep } from '../../../helpers/sweep.ts';

/** One process, `old`, with so many keys, on a network that takes a while to carry them. */
async function onlyCopy(keys) {
  const sim = new Simulation({ seed: 1, history: 0 });
  const warnings: string[] = [];
  const note = ({ code }) => code && warnings.push(code);
  sim.addNode('old').logger = { debug() {}, info() {}, warn: note, error: note };
  sim.rule(() => ({ delayMs: 5 }));
  const map = sim.cluster('old').map('m');
  const [random, value] = [new Prng(1), new Uint8Array(200)];
  for (let i = 0; i < keys; i++) {
    random.fill(value);
    map.set(`k${i}`, value);
  }
  await sim.runAsync(30_000);
  const start = async (name, through = 'old') => {
    sim.addNode(name);
    await sim.cluster(name).join([through]);
    return sim.cluster(name);
  };
  return { sim, start, warnings };
}

describe('leave()', () => {
  // Guarantee map-5
  it('keeps all keys when the only process is replaced three times', LONG_SWEEP, async () => {
    const keys = sweep(4000, 20_000);
    const { sim, start, warnings } = await onlyCopy(keys);
    let last = 'old';
    for (const name of ['a', 'b', 'c']) {
      const map = (await start(name, last)).map('m');
      await sim.cluster(last).leave();
      await map.synced();
      expect(map.size).toBe(keys);
      last = name;
    }
    expect(warnings).toEqual([]);
  });

  it('waits for a successor whose program is blocked in its start', async () => {
    const { sim, start } = await onlyCopy(100);
    const map = (await start('new')).map('m');
    sim.block('new', 2000);
    await sim.cluster('old').leave();
    expect(map.size).toBe(100);
  });

  // Guarantee map-16
  it('keeps owned records for ownerTtlMs, also in a map without shared keys', async () => {
    const { sim, start, warnings } = await onlyCopy(0);
    sim.cluster('old').map('m').own.setJson('k', 1);
    await sim.runAsync(5000);
    const map = (await start('new')).map('m');
    sim.block('new', 2000);
    await sim.cluster('old').leave();
    await sim.runAsync(55_000);
    expect(map.of('old').getJson('k')).toBe(1);
    await sim.runAsync(10_000);
    expect([map.of('old').getJson('k'), warnings]).toEqual([undefined, []]);
  });

  it('does not wait for a successor to take the registry', async () => {
    const { sim, start } = await onlyCopy(0);
    await sim.cluster('old').registry().register({ name: 'web', port: 80 });
    const next = await start('new');
    const left = sim.cluster('old').leave();
    await sim.runAsync(500);
    expect(next.members().map(({ name }) => name)).toEqual(['new']);
    await left;
  });

  it.each([
    ['fast', 1, 0],
    ['fast', 3, 0],
    ['fast', 3, 2000],
    ['lan', 3, 0],
  ])('reaches a successor in a lost zone (%s, %i crashed, blocked for %i ms)', async (profile, count, blockedMs) => {
    const sim = new Simulation({ seed: 5, history: 0, profile });
    const start = async (name, zone) => {
      sim.addNode(name, { zone });
      if (name !== 'old') await sim.cluster(name).join(['old']);
      return sim.cluster(name).map('m');
    };
    const map = await start('old', 'rome');
    const crashed = Array.from({ length: count }, (_, i) => `crashed${i}`);
    for (const name of crashed) await start(name, 'oslo');
    await sim.runAsync(15_000);
    for (const name of crashed) sim.crash(name);
    await sim.runAsync(15_200);
    for (let i = 0; i < 400; i++) map.set(`k${i}`, String(i).repeat(50));
    sim.rule(() => ({ delayMs: 40 }));
    const next = await start('new', 'oslo');
    if (blockedMs > 0) sim.block('new', blockedMs);
    await sim.cluster('old').leave();
    expect(next.size).toBe(400);
  });

  it('is still announced to a lost zone that returns just after the handover', async () => {
    const sim = new Simulation({ seed: 1, history: 0 });
    const zones = { old: 'rome', a: 'oslo', b: 'oslo', c: 'oslo' };
    for (const [name, zone] of Object.entries(zones)) {
      sim.addNode(name, { zone });
      if (name !== 'old') await sim.cluster(name).join(['old']);
      for (let i = 0; i < 20; i++) sim.cluster(name).map(`m${i}`).set(name, 'v');
    }
    await sim.runAsync(15_000);
    const heal = sim.partition(['old']);
    await sim.runAsync(15_000);
    const left = sim.cluster('old').leave();
    await sim.runAsync(3500);
    heal();
    await left;
    await sim.runAsync(5000);
    expect(sim.cluster('a').member('old').status).toBe('left');
  });

  it.each(['fast', 'lan', 'wan'])('finds a successor whose seed leaves at once too (%s)', async (profile) => {
    const sim = new Simulation({ seed: 22, history: 0, profile });
    for (const name of ['old', 'seed']) sim.addNode(name);
    await sim.cluster('seed').join(['old']);
    sim.cluster('old').map('m').set('k', 'v');
    await sim.runAsync(15_374);
    sim.addNode('new');
    await sim.cluster('new').join(['seed']);
    const map = sim.cluster('new').map('m');
    await Promise.all([sim.cluster('seed').leave(), sim.cluster('old').leave()]);
    expect(map.size).toBe(1);
  });

  it('says so when other members stay, and none takes the map', async () => {
    const { sim, start, warnings } = await onlyCopy(100);
    await start('new');
    await sim.cluster('old').leave();
    expect(warnings).toEqual(['HEARSAY_MAP_LOST']);
  });

  it('waits for a holder whose program computes for 6 s', async () => {
    const { sim, start, warnings } = await onlyCopy(100);
    const map = (await start('new')).map('m');
    await map.synced();
    sim.block('new', 6000);
    sim.cluster('old').map('m').set('last', '');
    await sim.cluster('old').leave();
    expect([map.size, warnings]).toEqual([101, []]);
  });

  it('waits for a holder behind a slow link', LONG, async () => {
    const { sim, start, warnings } = await onlyCopy(2000);
    const next = await start('new');
    sim.network.options = { ...sim.network.options, bandwidth: 50 };
    const map = next.map('m');
    await sim.runAsync(300);
    await sim.cluster('old').leave();
    expect([map.size, warnings]).toEqual([2000, []]);
  });

  it('does not warn when all members leave together', async () => {
    const { sim, start, warnings } = await onlyCopy(100);
    const others = [await start('b'), await start('c')];
    await Promise.all(others.map((cluster) => cluster.map('m').synced()));
    await sim.runAsync(1000);
    await Promise.all([sim.cluster('old'), ...others].map((cluster) => cluster.leave()));
    expect(warnings).toEqual([]);
  });

  it('neither waits nor warns when the process is alone', async () => {
    const { sim, warnings } = await onlyCopy(100);
    const beganMs = sim.nowMs;
    await sim.cluster('old').leave();
    expect([sim.nowMs - beganMs < 100, warnings]).toEqual([true, []]);
  });
});

describe('synced()', () => {
  // Guarantee map-18
  it('rejects when the only copy crashes in the middle of its transfer, also after a comparison with another part', async () => {
    const { sim, start } = await onlyCopy(8000);
    const maps = [(await start('a')).map('m'), (await start('b')).map('m')];
    const outcomes = Promise.all(maps.map((map) => map.synced().catch(({ code }) => code)));
    await sim.untilAsync(() => maps.every((map) => map.stats.records > 0), 10_000);
    sim.crash('old');
    expect(await outcomes).toEqual(['ERR_MAP_INCOMPLETE', 'ERR_MAP_INCOMPLETE']);
    expect(maps[0].size).toBeLessThan(8000);
  });

  it('waits for a replica that is only just older, and has taken the map over', async () => {
    const { sim, start } = await onlyCopy(100);
    const [heir, clusters] = [await start('heir'), []];
    for (let i = 0; i < 5; i++) clusters.push(await start(`new${i}`));
    for (const cluster of clusters) cluster.map('other');
    await sim.runAsync(1000);
    await heir.map('m').synced();
    const left = sim.cluster('old').leave();
    await sim.runAsync(300);
    sim.block('heir', 3000);
    const maps = clusters.map((cluster) => cluster.map('m'));
    const sizes = await Promise.all(maps.map((map) => map.synced().then(() => map.size)));
    expect(sizes).toEqual(maps.map(() => 100));
    await left;
  });

  it('does not trust three members that are as new as this one', LONG, async () => {
    const { sim, start } = await onlyCopy(100);
    const clusters = [];
    for (let i = 0; i < 8; i++) clusters.push(await start(`new${i}`));
    await sim.runAsync(1000);
    sim.block('old', 3000);
    const maps = clusters.map((cluster) => cluster.map('m'));
    const sizes = await Promise.all(maps.map((map) => map.synced().then(() => map.size)));
    expect(sizes).toEqual(maps.map(() => 100));
  });
});

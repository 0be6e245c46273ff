// Who gets a map's records, how soon, and at what cost.
import { describe, expect, it } from 'vitest';
import { concatBytes } from '../../../../src/core/util/bytes.ts';
import { Simulation } from '../../../../src/lab/sim/index.ts';
import { LONG, LONG_SWEEP } from '../../../helpers/long.ts';
import { SWEEP, sweep } from '../../../helpers/sweep.ts';
import { mapCluster, text } from './simulated.ts';

function acquainted(count, seed, zoneOf = () => undefined) {
  const sim = new Simulation({ seed, history: 0 });
  const names = Array.from({ length: count }, (_, i) => `n${i}`);
  for (const [i, name] of names.entries()) sim.addNode(name, { zone: zoneOf(i) });
  sim.acquaint();
  sim.run(2000);
  return { sim, names };
}

/** Each of these maps writes once. Returns the longest time until all had a write, ms. */
function slowestWrite(sim, maps) {
  const times = maps.map((writer, i) => {
    writer.set(`k${i}`, 'v');
    return sim.until(() => maps.every((map) => map.has(`k${i}`)), 60_000);
  });
  return Math.max(...times);
}

describe('a map that only some members have', () => {
  // Guarantee map-17
  it.each(sweep([1], [1, 2, 3, 4]))('reaches those that open it late within a second, seed %d', SWEEP, (seed) => {
    const { sim, names } = acquainted(36, seed);
    for (const name of names) sim.map(name, 'common');
    const maps = names.slice(0, 12).map((name) => sim.map(name, 'rare'));
    sim.run(20_000);
    expect(maps[0].peers).toHaveLength(11);
    maps.push(...names.slice(12, 15).map((name) => sim.map(name, 'rare')));
    expect(slowestWrite(sim, maps)).toBeLessThan(1000);
  });

  it.each(sweep([1], [1, 2, 3, 4]))('reaches those in other zones within a second, seed %d', LONG_SWEEP, (seed) => {
    const { sim, names } = acquainted(30, seed, (i) => `z${i % 3}`);
    for (const name of names) sim.map(name, 'common');
    sim.run(3000);
    const maps = names.slice(0, 12).map((name) => sim.map(name, 'rare'));
    expect(slowestWrite(sim, maps)).toBeLessThan(1000);
  });

  it('is found by synced() and exchange() before its announcement has arrived', async () => {
    const { sim, names } = acquainted(8, 1);
    for (const name of names) sim.cluster(name).map('common');
    await sim.runAsync(3000);
    sim.cluster('n0').map('first');
    await sim.runAsync(1);
    sim.cluster('n0').map('rare').set('k', 'v');
    const map = sim.cluster('n1').map('rare');
    expect([await map.synced(), map.has('k')]).toEqual([1, true]);
    expect(await sim.cluster('n2').map('rare').exchange('n0')).toMatchObject({ isComplete: true });
    await expect(map.exchange('n3')).rejects.toMatchObject({ code: 'ERR_MEMBER_UNKNOWN' });
  });

  it('keeps the service of a member that has opened the registry ten seconds late', LONG, async () => {
    const { sim, names } = acquainted(12, 1);
    const [early, late] = [names.slice(0, 9), names.slice(9)].map((part) => part.map((name) => sim.cluster(name)));
    for (const cluster of [...early, ...late]) cluster.map('settings');
    for (const cluster of early) cluster.registry();
    await sim.runAsync(30_000);
    for (const cluster of late) await cluster.registry().register({ name: 'web', port: 80 });
    await sim.runAsync(140_000);
    expect(early.map((cluster) => cluster.registry().instances('web').length)).toEqual(early.map(() => 3));
  });
});

it('a program cannot open the map in which members announce theirs', () => {
  const { simulation } = mapCluster(1);
  expect(() => simulation.map('n0', 'hearsay.maps.2')).toThrow('is reserved');
});

describe('30 members that write ten times a second', () => {
  const HEARTBEATS_PER_SECOND = 20;
  function writeFor(sim, maps, ms) {
    for (let step = 0; step < ms / 100; step++) {
      for (const [i, map] of maps.entries()) map.set(`k${i}`, String(sim.nowMs));
      sim.run(100);
    }
  }
  const staleness = (sim, maps, readers) =>
    Math.max(...readers.flatMap((map) => maps.map((_, i) => sim.nowMs - Number(text(map.get(`k${i}`))))));

  it('send one packet per write and receiver, and have all values within a gossip interval', LONG, () => {
    const { simulation: sim, maps } = mapCluster(30, {}, { history: 0 });
    writeFor(sim, maps, 1000);
    const before = sim.packetsSent;
    writeFor(sim, maps, 3000);
    expect((sim.packetsSent - before) / 30 / 3).toBeLessThan(10 * 29 + HEARTBEATS_PER_SECOND);
    expect(staleness(sim, maps, maps)).toBeLessThan(200);
  });
});

describe('twelve writers', () => {
  it('with 100 writes a second each do not wait for a batch', LONG, () => {
    const { simulation: sim, maps } = mapCluster(12, {}, { history: 0 });
    for (let step = 0; step < 50; step++) {
      for (const [i, map] of maps.entries()) map.set(`${i} ${step}`, 'v');
      sim.run(10);
      expect(maps.map(({ size }) => size)).toEqual(maps.map(() => 12 * (step + 1)));
    }
  });

  it('with 500 writes a second each keep to their budget of 1,500 packets', LONG, () => {
    const { simulation: sim, maps } = mapCluster(12, {}, { history: 0 });
    const before = sim.packetsSent;
    for (let step = 0; step < 500; step++) {
      for (const [i, map] of maps.entries()) map.set(`k${i}`, String(step));
      sim.run(2);
    }
    expect((sim.packetsSent - before) / 12).toBeLessThan(1.1 * 1500);
  });
});

it('the new keys of a restored snapshot reach all members at once', LONG_SWEEP, () => {
  const [source] = mapCluster(1).maps;
  for (let i = 0; i < 20; i++) source.set(`k${i}`, 'v');
  const { sim, names } = acquainted(sweep(40, 100), 1);
  const maps = names.map((name) => sim.map(name, 'm'));
  sim.run(4000);
  maps[7].restore(concatBytes([...source.snapshot()]));
  expect(sim.until(() => maps.every((map) => map.size === 20), 10_000)).toBeLessThan(400);
});

it('members repair each other again after those of another profile have left', LONG, async () => {
  const sim = new Simulation({ seed: 1, history: 0 });
  const names = Array.from({ length: 40 }, (_, i) => `n${i}`);
  const old = sim.addNodes(4, 'old', { seeds: ['old0'], tuning: { ringIntervalMs: 0, urgentNews: false } });
  for (const name of names) {
    sim.addNode(name, { seeds: ['old0', 'n0'] });
    await sim.runAsync(300);
  }
  await sim.runAsync(5000);
  for (const { name } of old) await sim.cluster(name).leave();
  await sim.runAsync(10_000);
  const all = names.map((name) => sim.cluster(name));
  sim.network.options = { ...sim.network.options, loss: 0.05 };
  for (const cluster of all) void cluster.setTags({ version: '2', more: 'x'.repeat(20) });
  await sim.runAsync(5000);
  const stale = all.flatMap((cluster) => names.filter((name) => cluster.member(name).tags.version !== '2'));
  expect(stale).toEqual([]);
});

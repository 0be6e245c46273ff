// Limits, expiry and ownership of maps that are used for a long time.
import { describe, expect, it } from 'vitest';
import { bytesOf, concatBytes } from '../../../../src/core/util/bytes.ts';
import {
  copyEntry,
  decodeValue,
  encodeValue,
  KEY_SPACE,
  recordKey,
} from '../../../../src/features/maps/store/record.ts';
import { Simulation } from '../../../../src/lab/sim/index.ts';
import { LONG } from '../../../helpers/long.ts';
import { joined } from '../../../helpers/simulations.ts';
import { mapCluster, text, untilSame } from './simulated.ts';

const sharedKey = (key) => recordKey(KEY_SPACE.shared, new Uint8Array(0), bytesOf(key));

function fill(write) {
  let count = 0;
  expect(() => {
    for (; count < 100_000; count++) write(count);
  }).toThrow(expect.objectContaining({ code: 'ERR_MAP_LIMIT' }));
  return count;
}

function addMember(sim, name, through, options = {}) {
  sim.addNode(name);
  sim.act(name, (engine, now) => engine.join(now, [sim.node(through).address]));
  return sim.map(name, 'm', options);
}

describe('a map at its limits', () => {
  // Guarantee map-13
  it.each([{ totalBytes: 20_000 }, { records: 30 }, { records: 30, valueBytes: 1 }])(
    'collects its tombstones, and gives a newcomer all values: %o',
    (limits) => {
      const options = { limits, certificateIntervalMs: 2000 };
      const { simulation, maps } = mapCluster(3, options);
      const bytes = limits.valueBytes ?? 500;
      const count = fill((i) => maps[0].set(`k${i}`, 'v'.repeat(bytes)));
      for (let i = 0; i < 4; i++) maps[0].set(`k${i}`, 'w'.repeat(limits.valueBytes ?? 2000));
      expect(maps[0].delete('k5')).toBe(true);
      simulation.run(15_000);
      maps.push(addMember(simulation, 'new', 'n0', options));
      simulation.run(3000);
      expect(maps.map((map) => [map.size, map.stats.tombstones])).toEqual(maps.map(() => [count - 1, 0]));
    },
  );

  it('keeps the writes that three members make at once, and its snapshot opens', () => {
    const options = { limits: { records: 30 } };
    const { simulation, maps } = mapCluster(3, options);
    for (let i = 0; i < 25; i++) maps[0].set(`k${i}`, 'v');
    untilSame(simulation, maps);
    for (const [n, map] of maps.entries()) expect(fill((i) => map.set(`n${n}-${i}`, 'v'))).toBe(5);
    untilSame(simulation, maps, 2000);
    const restored = mapCluster(1, options).maps[0];
    restored.restore(concatBytes([...maps[0].snapshot()]));
    expect([maps[1].size, restored.size]).toEqual([40, 40]);
  });

  it('refuses overwrites only beyond one and a half times totalBytes, and never one that shrinks', () => {
    const [map] = mapCluster(1, { limits: { totalBytes: 10_000 } }).maps;
    fill((i) => map.set(`k${i}`, 'v'.repeat(100)));
    expect(fill((i) => map.set(`k${i}`, 'w'.repeat(1100)))).toBe(5);
    map.set('k0', 'short');
    expect(text(map.get('k0'))).toBe('short');
  });

  it('still replaces the value of a register and the tag of an element', () => {
    const [map] = mapCluster(1, { limits: { records: 2 } }).maps;
    for (const value of ['a', 'b', 'c']) {
      map.register('r').set(value);
      map.orSet('s').add('e');
    }
    expect([map.register('r').texts(), map.orSet('s').texts()]).toEqual([['c'], ['e']]);
  });

  it('bounds its tombstones too, and the values of those that it collects early end everywhere', LONG, () => {
    const { simulation, maps } = mapCluster(2, { limits: { records: 100 } });
    maps[0].set('first', 'v');
    untilSame(simulation, maps);
    maps[0].delete('first');
    for (let i = 0; i < 12_000; i++) maps[0].delete(`k${i}`);
    expect(maps[0].record(sharedKey('first'))).toBeUndefined();
    expect(maps[0].stats.tombstones).toBeLessThanOrEqual(10_000);
    simulation.until(() => !maps[1].has('first'), 5000);
  });

  it('lets short jobs register for ever while a crashed member is awaited', LONG, async () => {
    const sim = joined(3, { seed: 1 });
    const [own, other] = ['n0', 'n1', 'n2'].map((name) => sim.cluster(name).registry());
    await sim.runAsync(2000);
    sim.crash('n2');
    await sim.runAsync(2000);
    for (let port = 1; port <= 4500; port++) await (await own.register({ name: 'job', port })).close();
    await own.register({ name: 'web', port: 80 });
    await sim.untilAsync(() => other.instances('web').length === 1, 5000);
  });

  it('keeps a register small when one process after another overwrites it', LONG, () => {
    const [map] = mapCluster(1).maps;
    for (let i = 0; i < 60; i++) {
      const alone = new Simulation({ seed: i, backend: 'js' });
      alone.addNode(`pod-${i}`);
      const next = alone.map(`pod-${i}`, 'm');
      next.restore(concatBytes([...map.snapshot()]));
      next.register('r').set(`v${i}`);
      map.restore(concatBytes([...next.snapshot()]));
    }
    const [slot] = map.store.versions(KEY_SPACE.register, bytesOf('r'));
    expect(map.register('r').texts()).toEqual(['v59']);
    expect(map.store.read(slot).value.length).toBeLessThan(400);
  });
});

describe('a map of constant content has constant size', () => {
  /** The most tombstones and dormant ones in each of three periods of 60 collector intervals. */
  function peaks(write, prepare = () => {}) {
    const { simulation, maps } = mapCluster(3, { certificateIntervalMs: 300 }, { history: 0 });
    prepare(simulation);
    let serial = 0;
    return [0, 1, 2, 3].map(() => {
      let [tombstones, dormant] = [0, 0];
      for (let step = 0; step < 180; step++) {
        write(maps[serial % 3], serial++);
        simulation.run(100);
        tombstones = Math.max(tombstones, maps[0].stats.tombstones);
        dormant = Math.max(dormant, maps[0].stats.dormant);
      }
      return { tombstones, dormant };
    });
  }

  // Guarantee map-14
  it('with sessions that expire', () => {
    const [, , third, last] = peaks((map, i) => map.set(`session-${i}`, 'v', { ttlMs: 500 }));
    // Ten sessions a second: at most the last 4 s have a tombstone, and 120 intervals a dormant one.
    expect(last.tombstones).toBeLessThanOrEqual(40);
    expect(Math.max(third.dormant, last.dormant)).toBeLessThanOrEqual(375);
  });

  it('when the sums of the tombstones never match, because clocks are apart', LONG, () => {
    const ahead = (simulation) => {
      simulation.node('n1').clockErrorMs = 8000;
    };
    const [, ...later] = peaks((map, i) => map.set(`session-${i}`, 'v', { ttlMs: 500 }), ahead);
    // 40 intervals and the skew.
    for (const { tombstones } of later) expect(tombstones).toBeLessThanOrEqual(210);
  });
});

describe('expiry', () => {
  // Guarantee map-15
  it("follows each member's own clock, although another one is 8 s ahead", () => {
    const { simulation, maps } = mapCluster(12, {}, { history: 0 });
    simulation.node('n11').clockErrorMs = 8000;
    const readers = maps.slice(0, 11);
    maps[0].set('lease', 'v', { ttlMs: 10_000 });
    untilSame(simulation, maps, 1000);
    let missing = 0;
    for (let step = 1; step <= 60; step++) {
      if (step % 10 === 0) maps[0].set('lease', 'v', { ttlMs: 10_000 });
      simulation.run(500);
      missing += readers.filter((map) => !map.has('lease')).length;
    }
    expect(missing).toBe(0);
  });

  it('is not taken from a tombstone before its time', () => {
    const { simulation, maps } = mapCluster(1);
    const [map] = maps;
    map.set('lease', 'v', { ttlMs: 10_000 });
    const held = copyEntry(map.record(sharedKey('lease')));
    const { expiresMs } = decodeValue(held.value);
    const value = encodeValue({ expiresMs, base: { timeMs: 0, counter: 0 }, payload: new Uint8Array(0) });
    const tombstone = { ...held, kind: 1, value };
    expect([map.store.apply(0, [tombstone], []).applied, map.has('lease')]).toEqual([0, true]);
    simulation.run(10_000);
    expect(map.store.apply(0, [tombstone], []).applied).toBe(1);
  });

  it('spares the values that a listener writes again when the first of them expires', LONG, () => {
    const { simulation, maps } = mapCluster(2);
    const writeAll = (ttlMs) => {
      for (let i = 0; i < 20; i++) maps[0].set(`k${i}`, 'v', { ttlMs });
    };
    const stop = maps[0].onChange(({ type }) => {
      if (type !== 'expire') return;
      stop();
      writeAll(60_000);
    });
    writeAll(1000);
    simulation.run(5000);
    expect(maps.map((map) => map.size)).toEqual([20, 20]);
  });
});

describe("an owner's records", () => {
  // Guarantee map-16
  it('are gone everywhere ownerTtlMs after its end, although all other members are replaced meanwhile', async () => {
    const sim = joined(2, { seed: 1 });
    let map = sim.cluster('n0').map('m');
    sim.cluster('n1').map('m').own.set('k', 'v');
    await sim.runAsync(2000);
    sim.crash('n1');
    let last = 'n0';
    for (const name of ['a', 'b']) {
      await sim.runAsync(25_000);
      sim.addNode(name);
      await sim.cluster(name).join([last]);
      map = sim.cluster(name).map('m');
      await map.synced();
      await sim.cluster(last).leave();
      last = name;
    }
    await sim.runAsync(8000);
    expect(map.owners()).toEqual(['n1']);
    await sim.runAsync(4000);
    expect(map.owners()).toEqual([]);
  });

  it('stay while it lives, also after it has closed the map, and end with its process', () => {
    const { simulation, maps } = mapCluster(2, { ownerTtlMs: 5000 });
    simulation.map('n1', 'other');
    maps[1].own.set('k', 'v');
    untilSame(simulation, maps);
    maps[1].close();
    simulation.run(30_000);
    expect([maps[0].peers, maps[0].owners()]).toEqual([[], ['n1']]);
    simulation.restart('n1');
    simulation.act('n1', (engine, now) => engine.join(now, [simulation.node('n0').address]));
    simulation.map('n1', 'other');
    simulation.until(() => maps[0].owners().length === 0, 7000);
  });
});

it('a deletion also ends a value that has not arrived yet', () => {
  const { simulation, maps } = mapCluster(3);
  const heal = simulation.rule(({ from }) => (from === 'n0' ? { delayMs: 50 } : undefined));
  maps[0].set('k', 'v');
  simulation.run(10);
  expect(maps[1].delete('k')).toBe(false);
  heal();
  simulation.run(1000);
  expect(maps.map((map) => map.has('k'))).toEqual([false, false, false]);
});

// The caches, counts and indexes behind reads, beside a reference model.
import { expect, it, vi } from 'vitest';
import { concatBytes } from '../../../../src/core/util/bytes.ts';
import { Prng } from '../../../../src/core/util/prng.ts';
import { SortedKeys } from '../../../../src/features/maps/reads/key-index.ts';
import { Replicator } from '../../../../src/features/maps/replicator.ts';
import { LONG, LONG_SWEEP } from '../../../helpers/long.ts';
import { sweep } from '../../../helpers/sweep.ts';
import { range, text } from './simulated.ts';

const START_MS = 1_800_000_000_000;
const open = (node, wallMs = () => START_MS) =>
  new Replicator({ node, now: () => wallMs() - START_MS, wallMs, seed: 1, wake() {} }).open('m');

it.each(sweep([1], range(20)))(
  'reads follow expiry, deletion, restore and reused slots, seed %d',
  LONG_SWEEP,
  (seed) => {
    const prng = new Prng(seed);
    let wallMs = START_MS;
    const [map, other] = ['a', 'b'].map((node) => open(node, () => wallMs));
    const keys = range(40).map((i) => `${['a/', 'ab/', 'ü/', '😀'][i % 4]}${i}`);
    const [model, elements, set] = [new Map(), new Set(), map.orSet('s')];
    const write = (target, key, value) => {
      const ttlMs = prng.below(2) * (1 + prng.below(3000));
      target.setJson(key, value, { ttlMs });
      model.set(key, { value, expiresMs: ttlMs ? wallMs + ttlMs : Infinity });
    };
    const steps = [
      (key, step) => write(map, key, step),
      (key, step) => write(map, key, `${step}`.padEnd(prng.below(2000))),
      (key) => [map.delete(key), model.delete(key)],
      (key, step) => [write(other, key, step), map.restore(concatBytes([...other.snapshot({ keys: [key] })]))],
      (key) => map.own.set(key, 'own', { ttlMs: 500 }),
      (key) => [set.add(key), elements.add(key)],
      (key) => [set.delete(key), elements.delete(key)],
      () => map.store.sweep(),
      () => map.store.tombstones.collectUntil(wallMs),
    ];
    for (const step of range(1500)) {
      steps[prng.below(steps.length)](keys[prng.below(keys.length)], step);
      const expiries = [...model.values()]
        .map(({ expiresMs }) => expiresMs - prng.below(2))
        .filter((ms) => ms > wallMs);
      wallMs = Math.min(wallMs + 1 + prng.below(200), ...expiries);
      const live = keys.filter((key) => model.get(key)?.expiresMs > wallMs);
      const values = keys.map((key) => (live.includes(key) ? model.get(key).value : undefined));
      expect(keys.map((key) => map.getJson(key))).toEqual(values);
      expect(keys.map((key) => text(map.get(key)))).toEqual(values.map((value) => JSON.stringify(value)));
      expect([keys.filter((key) => map.has(key)), map.size, set.size]).toEqual([live, live.length, elements.size]);
      const inOrder = Array.from(map.store.all(), (slot) => text(map.store.read(slot).key.subarray(1)));
      const prefix = step < 100 ? '' : keys[prng.below(keys.length)].slice(0, prng.below(4));
      expect([...map.keys({ prefix })]).toEqual(inOrder.filter((key) => live.includes(key) && key.startsWith(prefix)));
    }
  },
);

it('an expired value counts again when the clock goes back', () => {
  let wallMs = START_MS;
  const map = open('a', () => wallMs);
  map.set('k', 'v', { ttlMs: 100 });
  for (const [afterMs, count] of [
    [99, 1],
    [100, 0],
    [99, 1],
    [3000, 0],
    [50, 1],
    [60, 1],
    [100, 0],
  ]) {
    wallMs = START_MS + afterMs;
    expect([map.size, Number(map.has('k')), [...map.keys({ prefix: 'k' })].length]).toEqual([count, count, count]);
    map.store.sweep();
  }
});

it('an iterator skips a slot that another key has taken meanwhile', () => {
  const map = open('a');
  for (const part of [map, map.own]) {
    for (const key of ['a1', 'a2']) part.set(key, key);
    const entries = part.entries({ prefix: 'a' });
    expect(entries.next().value[0]).toBe('a1');
    part.delete('a2');
    map.store.tombstones.collectUntil(Infinity);
    map.set(`other${map.size}`, 'v');
    expect([...entries]).toEqual([]);
  }
});

it('a read visits only the records that it returns', LONG, () => {
  const map = open('a');
  for (const i of range(3000)) {
    map.set(`user/${i % 300}/${i}`, 'v', { ttlMs: 60_000 });
    map.own.set(`k${i}`, 'v');
    map.orSet('s').add(`e${i}`);
    if (i < 2999) map.own.delete(`k${i}`);
  }
  const read = () => [
    map.size,
    [...map.entries({ prefix: 'user/7/' })].length,
    map.orSet('s').size,
    map.owners(),
    [...map.own.entries()].length,
  ];
  read();
  const visits = ['value', 'kind'].map((method) => vi.spyOn(map.store.table, method));
  expect(read()).toEqual([3000, 10, 3000, ['a'], 1]);
  for (const { mock } of visits) expect(mock.calls.length).toBeLessThan(30);
});

it('the index of prefixes splits its blocks and drops empty ones', () => {
  const keys = range(3000).map((slot) => ({ text: `${(slot * 7919) % 2000}`, slot }));
  const sorted = new SortedKeys(keys.slice(0, 600));
  for (const key of keys.slice(600)) sorted.add(key);
  for (const key of keys) if (key.text < '16') sorted.delete(key);
  for (const prefix of ['', '1', '15', '17', '999', 'x'])
    expect(sorted.withPrefix(prefix).sort((a, b) => a.slot - b.slot)).toEqual(
      keys.filter((key) => key.text >= '16' && key.text.startsWith(prefix)),
    );
});

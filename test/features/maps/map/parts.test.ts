// @module-tag long
// The parts below the map: bytes in pages, keys and values, rumors from unknown senders.
import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { bytesOf } from '../../../../src/core/util/bytes.ts';
import { Prng } from '../../../../src/core/util/prng.ts';
import { maps as mapsLayer } from '../../../../src/features/layers/maps.ts';
import { readRumors } from '../../../../src/features/maps/replication/push/rumors.ts';
import { ByteHeap, blockBytes } from '../../../../src/features/maps/store/byte-heap.ts';
import { HybridClock } from '../../../../src/features/maps/store/clock.ts';
import {
  decodeValue,
  dotOf,
  encodeValue,
  KEY_SPACE,
  mayWrite,
  nodeOf,
  parseElement,
  parseKey,
  type RecordKey,
  recordKey,
  tagOf,
  writerOf,
} from '../../../../src/features/maps/store/record.ts';
import { KIND, RecordTable } from '../../../../src/features/maps/store/record-table.ts';
import { SlotSets } from '../../../../src/features/maps/store/slot-sets.ts';
import { SWEEP, sweep } from '../../../helpers/sweep.ts';
import { mapCluster, untilSame } from './simulated.ts';

describe('the ends of values', () => {
  it('end times of replaced values use no memory', () => {
    const sets = new SlotSets();
    const key = parseKey(recordKey(KEY_SPACE.shared, new Uint8Array(0), bytesOf('k'))) as RecordKey;
    const record = { key: recordKey(KEY_SPACE.shared, new Uint8Array(0), bytesOf('k')), writer: 'a#1', sequence: 1 };
    for (let second = 1; second <= 1000; second++) {
      const value = encodeValue({ expiresMs: second * 1000, base: { timeMs: 0, counter: 0 }, payload: bytesOf('v') });
      const entry = { ...record, timeMs: 1, counter: 0, kind: KIND.value, value };
      sets.add(7, key, entry, false);
      if (second < 1000) sets.remove(7, key, entry);
    }
    expect(sets.due(2_000_000)).toEqual([7]);
  });
});

describe('the heap', () => {
  it('the heap never hands out a byte twice, and uses freed blocks again', () => {
    const heap = new ByteHeap();
    const prng = new Prng(3);
    const live: { page: number; at: number; length: number; mark: number }[] = [];
    for (let i = 0; i < 20_000; i++) {
      if (live.length > 0 && prng.below(5) < 2) {
        const [block] = live.splice(prng.below(live.length), 1) as [(typeof live)[0]];
        const bytes = heap.bytes(block.page).subarray(block.at, block.at + block.length);
        expect(bytes.every((byte) => byte === block.mark)).toBe(true);
        heap.free(block.page, block.at, block.length);
        continue;
      }
      const length = prng.below(20) === 0 ? prng.below(100_000) : prng.below(300);
      heap.allocate(length);
      const block = { page: heap.page, at: heap.at, length, mark: prng.below(256) };
      heap.bytes(block.page).fill(block.mark, block.at, block.at + length);
      live.push(block);
      if (live.length > 200) {
        const oldest = live.shift() as (typeof live)[0];
        heap.free(oldest.page, oldest.at, oldest.length);
      }
    }
  });

  it('the heap rounds sizes up by a quarter at most', () => {
    for (let length = 1; length <= 65_536; length++) {
      const size = blockBytes(length);
      if (size < length || size > Math.max(length + 15, 1.25 * length)) expect.fail(`${length} takes ${size}`);
    }
  });
});

describe('the clock', () => {
  it('the clock of a map stays close to real time, never goes back, and is later than what it saw', () => {
    const clock = new HybridClock();
    clock.tick(1000);
    expect([clock.timeMs, clock.counter]).toEqual([1000, 0]);
    clock.tick(900);
    expect([clock.timeMs, clock.counter]).toEqual([1000, 1]);
    clock.observe({ timeMs: 1500, counter: 7 });
    clock.tick(1200);
    expect([clock.timeMs, clock.counter]).toEqual([1500, 8]);
    clock.observe({ timeMs: 1500, counter: 0xffff });
    clock.tick(1200);
    expect([clock.timeMs, clock.counter]).toEqual([1501, 0]);
    clock.tick(2000);
    expect([clock.timeMs, clock.counter]).toEqual([2000, 0]);
  });
});

describe('keys and values', () => {
  it('keys and values are read as they were written', () => {
    const bytes = fc.uint8Array({ minLength: 1, maxLength: 50 });
    fc.assert(
      fc.property(fc.constantFrom(2, 3, 4, 5, 6), bytes, bytes, (space, group, rest) => {
        const key = parseKey(recordKey(space as 2, group, rest));
        expect([key?.space, key?.group, key?.rest]).toEqual([space, group, rest]);
      }),
    );
    fc.assert(
      fc.property(bytes, fc.nat(), fc.nat(), fc.nat(65535), (payload, expiresMs, timeMs, counter) => {
        const base = { timeMs, counter: timeMs === 0 ? 0 : counter };
        expect(decodeValue(encodeValue({ expiresMs, base, payload }))).toEqual({ expiresMs, base, payload });
      }),
    );
    expect(dotOf(tagOf('a@b#1', 99))).toEqual({ writer: 'a@b#1', sequence: 99 });
    expect(nodeOf(writerOf('a#b', 7, true))).toBe('a#b');
  });

  it('any bytes from the network are accepted or refused as keys and values without a throw', () => {
    fc.assert(
      fc.property(fc.uint8Array({ maxLength: 200 }), fc.string(), fc.boolean(), (bytes, writer, isTombstone) => {
        const key = parseKey(bytes);
        if (key) mayWrite(key, writer, isTombstone);
        parseElement(bytes);
        dotOf(bytes);
        decodeValue(bytes);
        readRumors(bytes, new RecordTable(new Uint32Array(4)));
      }),
      { numRuns: 2000 },
    );
  });

  it('an entry can be written only by those who may', () => {
    const own = parseKey(recordKey(KEY_SPACE.own, bytesOf('a'), bytesOf('k')));
    const part = parseKey(recordKey(KEY_SPACE.counter, bytesOf('c'), bytesOf('a#1')));
    if (!own || !part) throw new Error('no keys');
    expect(mayWrite(own, 'a#1!', false)).toBe(true);
    expect(mayWrite(own, 'a#1', false)).toBe(false);
    expect(mayWrite(own, 'b#1!', true)).toBe(false);
    expect(mayWrite(part, 'a#1', false)).toBe(true);
    expect(mayWrite(part, 'a#2', false)).toBe(true);
    expect(mayWrite(part, 'b#1', false)).toBe(false);
  });
});

describe('a hostile member', () => {
  it('damaged messages of a hostile member cannot make a map throw, grow or differ', SWEEP, () => {
    const { simulation, maps } = mapCluster(3, { antiEntropyIntervalMs: 1000 });
    const prng = new Prng(11);
    let damaged = 0;
    // Every piece of state that n0 sends is damaged on its way, for a while.
    let undo = () => {};
    simulation.act('n0', (engine, now) =>
      engine.callBuiltIn(now, mapsLayer, (layer) => {
        const run = layer.run.bind(layer);
        layer.run = (command) => {
          if (!('bytes' in command)) return run(command);
          const bytes = command.bytes.slice();
          for (let i = prng.below(4); i >= 0; i--) bytes[3 + prng.below(bytes.length - 3)] = prng.below(256);
          damaged++;
          return run({
            ...command,
            bytes: prng.below(5) === 0 ? bytes.subarray(0, 3 + prng.below(bytes.length - 3)) : bytes,
          });
        };
        undo = () => {
          layer.run = run;
        };
      }),
    );
    const rounds = sweep(90, 300);
    for (let i = 0; i < rounds; i++) {
      maps[0]?.set(`k${i % 40}`, `${i}`);
      maps[i % 3]?.orSet('s').add(`${i % 5}`);
      simulation.run(200);
    }
    expect(damaged).toBeGreaterThan((2 * rounds) / 3);
    undo();
    untilSame(simulation, maps.slice(1), 120_000);
    for (const map of maps) expect(map.stats.records).toBeLessThan(1500);
  });
});

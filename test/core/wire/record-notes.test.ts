import fc from 'fast-check';
import { expect, it } from 'vitest';
import { bytesOf, concatBytes, latin1 } from '../../../src/core/util/bytes.ts';
import { countFirstRecords, headOf, packRecords, readRecords } from '../../../src/core/wire/record-notes.ts';
import { entriesIn, entry, noteHead, noteOf } from '../../helpers/record-notes.ts';

const HEAD = noteHead('dienste-ü');
const note = (...entries) => noteOf('dienste-ü', entries);
const MIXED = [
  entry('a#1', 1),
  entry('zürich-東京#2', 1, { timeMs: 5 }),
  entry('a#1', 300, { counter: 60_000, value: new Uint8Array(200).fill(255) }),
  entry('a#1', 2, { kind: 1, value: new Uint8Array(0) }),
  entry('zürich-東京#2', 2 ** 40, { timeMs: 2 ** 47 }),
];

it("reads what the maps' codec writes, and packs it into the same bytes", () => {
  const written = note(...MIXED);
  const records = readRecords(written);
  expect(headOf(written)).toEqual(HEAD);
  expect(records).toMatchObject(
    MIXED.map(({ writer, sequence, timeMs }) => ({ writer: latin1(bytesOf(writer)), sequence, timeMs })),
  );
  expect(packRecords(HEAD, records, 1400)).toEqual([written]);
});

it("the maps' codec reads any merged notes as the same records, and only a single record exceeds the size", () => {
  const anyEntry = fc
    .record({
      writer: fc.constantFrom('a#1', 'b#1', 'zürich-東京#2', `${'n'.repeat(200)}#3`),
      sequence: fc.integer({ min: 1, max: 2 ** 50 }),
      timeMs: fc.integer({ min: 0, max: 2 ** 48 - 1 }),
      counter: fc.nat(65_535),
      value: fc.uint8Array({ maxLength: 300, size: 'max' }),
    })
    .map(({ writer, sequence, ...more }) => entry(writer, sequence, more));
  const anyNotes = fc.array(fc.array(anyEntry, { minLength: 1, maxLength: 4 }), { maxLength: 6 });
  fc.assert(
    fc.property(anyNotes, fc.integer({ min: 50, max: 1400 }), (notes, bytesMax) => {
      const records = notes.flatMap((entries) => readRecords(note(...entries)));
      const packed = packRecords(HEAD, records, bytesMax);
      expect(packed.flatMap(entriesIn)).toEqual(notes.flat());
      for (const one of packed) expect(one.length <= bytesMax || entriesIn(one).length === 1).toBe(true);
    }),
    { seed: 1, numRuns: 40 },
  );
});

it('a note has at most 127 records, whatever its size', () => {
  const entries = Array.from({ length: 300 }, (_, i) => entry(`n${i}#1`, 1));
  const packed = packRecords(HEAD, readRecords(note(...entries)), 65_000);
  expect(packed.map((one) => entriesIn(one).length)).toEqual([127, 127, 46]);
  expect(packed.flatMap(entriesIn)).toEqual(entries);
});

it("counts the records only of a note that begins with a writer's first", () => {
  expect(countFirstRecords(note(...MIXED))).toBe(MIXED.length);
  expect(countFirstRecords(note(entry('a#1', 2), entry('b#1', 1)))).toBe(0);
  expect(countFirstRecords(note())).toBe(0);
  expect(countFirstRecords(HEAD)).toBe(0);
});

it('refuses a note that is truncated anywhere', () => {
  const whole = note(...MIXED);
  const accepted = [...whole.keys()].filter((length) => readRecords(whole.subarray(0, length)) !== undefined);
  expect(accepted).toEqual([]);
});

/** The counter, the kind, a key of one byte and an empty value. */
const REST = [0, 0, 1, 107, 0];
const body = (...bytes: number[]): Uint8Array => concatBytes([HEAD, Uint8Array.from(bytes)]);

it.each([
  ['a byte after its end', [1, 0, 1, 97, 2, 2, ...REST, 0, 0]],
  ['names of records that are too large for a packet', [1, 0, 1, 97, 2, 2, ...REST, 1]],
  ['a reference to a writer that it has not named', [1, 1, 2, 2, ...REST, 0]],
  ['a negative sequence number', [1, 0, 1, 97, 1, 2, ...REST, 0]],
  ['a negative time', [1, 0, 1, 97, 2, 1, ...REST, 0]],
  ['fewer records than it announces', [2, 0, 1, 97, 2, 2, ...REST, 0]],
])('refuses a note with %s', (_, bytes) => {
  expect(readRecords(body(1, 0, 1, 97, 2, 2, ...REST, 0))).toHaveLength(1);
  expect(readRecords(body(...bytes))).toBeUndefined();
});

it('a note with any one byte changed is refused, or is packed without a change of its records', () => {
  const whole = note(...MIXED.slice(0, 2), entry('a#1', 2));
  const plain = (records) => records.map(({ rest, ...fields }) => JSON.stringify([fields, latin1(rest)]));
  let accepted = 0;
  for (let at = HEAD.length; at < whole.length; at++) {
    for (const byte of [0, 1, 2, 127, 128, 255]) {
      const records = readRecords(whole.with(at, byte));
      if (!records) continue;
      accepted++;
      expect(plain(packRecords(HEAD, records, 1400).flatMap(readRecords))).toEqual(plain(records));
    }
  }
  expect(accepted).toBeGreaterThan(0);
});

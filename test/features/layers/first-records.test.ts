import { expect, it, vi } from 'vitest';
import { HOPS, SERVICES_MAP } from '../../../src/core/wire/map-notes.ts';
import { FirstRecords } from '../../../src/features/layers/first-records.ts';
import { Maps } from '../../../src/features/layers/maps.ts';
import { entriesIn, entry, noteOf } from '../../helpers/record-notes.ts';

const [A1, A2, B1, B2] = [entry('a#1', 1), entry('a#1', 2), entry('b#1', 1), entry('b#1', 2)];
const hasRoom = (): boolean => true;

it('merges the first records of each map into one note, and forgets them', () => {
  const held = new FirstRecords();
  for (const note of [noteOf('m', [A1]), noteOf('other', [A1]), noteOf('m', [B1, B2])])
    expect(held.hold(note, hasRoom)).toBe(true);
  expect(held.take(1400)).toEqual([noteOf('m', [A1, B1, B2]), noteOf('other', [A1])]);
  expect(held.take(1400)).toEqual([]);
});

it("holds a writer's later records only while its first one is held in the same map", () => {
  const held = new FirstRecords();
  held.hold(noteOf('m', [A1]), hasRoom);
  expect(held.hold(noteOf('other', [A2]), hasRoom)).toBe(false);
  expect(held.hold(noteOf('m', [A2]), hasRoom)).toBe(true);
  expect(held.take(1400)).toEqual([noteOf('m', [A1, A2])]);
  expect(held.hold(noteOf('m', [entry('a#1', 3)]), hasRoom)).toBe(false);
});

it.each([
  ['also has a record of an established writer', noteOf('m', [A1, B2])],
  ['is truncated', noteOf('m', [A1]).subarray(0, -1)],
  ['is larger than a packet', noteOf('m', [entry('a#1', 1, { value: new Uint8Array(2048) })])],
])('holds nothing of a note that %s', (_, note) => {
  const held = new FirstRecords();
  expect(held.hold(note, hasRoom)).toBe(false);
  expect(held.take(1400)).toEqual([]);
});

it('drops further copies of a record, also after its release, and asks no room for them', () => {
  const held = new FirstRecords();
  const asked = vi.fn(hasRoom);
  const note = noteOf('m', [A1]);
  expect([held.hold(note, asked), held.hold(note, asked)]).toEqual([true, true]);
  expect(held.take(1400)).toEqual([note]);
  expect(held.hold(note, asked)).toBe(true);
  expect(asked.mock.calls).toEqual([[note.length]]);
  held.hold(noteOf('m', [A1, B1]), asked);
  expect(held.take(1400)).toEqual([noteOf('m', [B1])]);
});

it('a note that found no room is not taken for a copy later', () => {
  const held = new FirstRecords();
  const note = noteOf('m', [A1]);
  expect(held.hold(note, () => false)).toBe(false);
  expect(held.take(1400)).toEqual([]);
  expect(held.hold(note, hasRoom)).toBe(true);
  expect(held.take(1400)).toEqual([note]);
});

it('releases many records in notes of the given size', () => {
  const held = new FirstRecords();
  const entries = Array.from({ length: 100 }, (_, i) => entry(`n${i}#1`, 1));
  for (const one of entries) held.hold(noteOf('m', [one]), hasRoom);
  const notes = held.take(500);
  expect(notes.flatMap(entriesIn)).toEqual(entries);
  expect(Math.max(...notes.map(({ length }) => length))).toBeLessThanOrEqual(500);
  expect(notes.length).toBeLessThanOrEqual(5);
});

it("a leader does not hold a writer's change behind the copy of a first record that it has forwarded", () => {
  const massStart = { isPossible: true, isBatching: false, note: () => {} };
  const forwarded = [];
  const sendOnSlices = (_, note) => forwarded.push(...entriesIn(note));
  const leader = new Maps({ massStart, holdForSlice: hasRoom, sendOnSlices });
  const receive = (one) => leader.receive(0, { name: 'c' }, noteOf(SERVICES_MAP, [one]).with(2, HOPS.first));
  receive(A1);
  massStart.isBatching = true;
  for (const one of [B1, A1, A2, B2]) receive(one);
  expect(forwarded).toEqual([A1, A2]);
});

// Notes with records, written and read by the maps' own codec.
import { bytesOf, concatBytes } from '../../src/core/util/bytes.ts';
import { NOTE, RECORDS_NAME_AT } from '../../src/core/wire/map-notes.ts';
import type { StateEntry } from '../../src/features/maps/reconcile/port.ts';
import { readRumors, writeEntries } from '../../src/features/maps/replication/push/rumors.ts';
import { RecordTable } from '../../src/features/maps/store/record-table.ts';

export function entry(writer: string, sequence: number, more: Partial<StateEntry> = {}): StateEntry {
  const [key, value] = [Uint8Array.from(bytesOf(`k${sequence}`)), Uint8Array.of(1, 2, 3)];
  return { key, writer, sequence, timeMs: 1_700_000_000_000, counter: 0, kind: 0, value, ...more };
}

export const noteHead = (map: string): Uint8Array =>
  Uint8Array.of(0, NOTE.records, 0, bytesOf(map).length, ...bytesOf(map));

export const noteOf = (map: string, entries: readonly StateEntry[]): Uint8Array =>
  concatBytes([noteHead(map), writeEntries(entries)]);

export function entriesIn(note: Uint8Array): StateEntry[] {
  const rumors = note.subarray(RECORDS_NAME_AT + 1 + note[RECORDS_NAME_AT]);
  const read = readRumors(rumors, new RecordTable(new Uint32Array(4)));
  if (typeof read === 'string') throw new Error(`the note is refused: ${read}`);
  return read.entries.map(({ key, writer, sequence, timeMs, counter, kind, value }) =>
    entry(writer, sequence, { key: Uint8Array.from(key), timeMs, counter, kind, value: Uint8Array.from(value) }),
  );
}

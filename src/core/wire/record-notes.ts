// The records in a NOTE.records (docs/internals/wire.md §11), as far as a slice leader needs them to merge notes. Maps
// have their own codec, which also hashes the records (features/maps/reconcile/codec.ts).
import { ByteReader } from '../util/byte-reader.ts';
import { ByteWriter } from '../util/byte-writer.ts';
import { concatBytes, latin1 } from '../util/bytes.ts';
import { RECORDS_NAME_AT } from './map-notes.ts';

/** A note has fewer records than this, so that their number and each writer's take one byte. */
const RECORDS_MAX = 128;
/** The most bytes that a record needs beside its writer's name and its `rest`. */
const RECORD_HEAD_BYTES = 19;

export interface NotedRecord {
  /** The bytes of the writer's name, as Latin-1. */
  readonly writer: string;
  readonly sequence: number;
  readonly timeMs: number;
  /** The clock's counter, the kind, the key and the value, as they are encoded. */
  readonly rest: Uint8Array;
}

/** A note up to the end of its map's name. */
export function headOf(note: Uint8Array): Uint8Array {
  return note.subarray(0, RECORDS_NAME_AT + 1 + (note[RECORDS_NAME_AT] ?? 0));
}

/** The number of records in a note that begins with a writer's first record, and otherwise 0. */
export function countFirstRecords(note: Uint8Array): number {
  const input = new ByteReader(note, headOf(note).length);
  const count = input.count(1);
  return input.varint() === 0 && input.skip(input.varint()) && input.signed() === 1 ? count : 0;
}

/** Returns undefined for a note that is malformed, or that names records which are too large for a packet. */
export function readRecords(note: Uint8Array): NotedRecord[] | undefined {
  const input = new ByteReader(note, headOf(note).length);
  const writers: { readonly name: string; sequence: number }[] = [];
  const records: NotedRecord[] = [];
  for (let left = input.count(1), timeMs = 0; left > 0 && input.ok; left--) {
    const number = input.varint() || writers.push({ name: latin1(input.bytes(input.varint())), sequence: 0 });
    const writer = writers[number - 1];
    if (!writer) return undefined;
    writer.sequence += input.signed();
    timeMs += input.signed();
    const start = input.at;
    input.varint();
    input.u8();
    input.skip(input.varint());
    input.skip(input.varint());
    if (!isEncodable(writer.sequence) || !isEncodable(timeMs)) return undefined;
    records.push({ writer: writer.name, sequence: writer.sequence, timeMs, rest: note.subarray(start, input.at) });
  }
  return input.varint() === 0 && input.isComplete() ? records : undefined;
}

/** Packs records into notes that begin with `head`. Only a note with a single record may exceed `bytesMax`. */
export function packRecords(head: Uint8Array, records: readonly NotedRecord[], bytesMax: number): Uint8Array[] {
  const notes: Uint8Array[] = [];
  for (let next = 0; next < records.length; ) {
    const [first, body] = [next, new ByteWriter(bytesMax)];
    const writers = new Map<string, { readonly number: number; sequence: number }>();
    for (let lastMs = 0; next < records.length && next - first + 1 < RECORDS_MAX; next++) {
      const { writer, sequence, timeMs, rest } = records[next] as NotedRecord;
      const bytes = head.length + 2 + body.length + RECORD_HEAD_BYTES + writer.length + rest.length;
      if (next > first && bytes > bytesMax) break;
      const known = writers.get(writer);
      body.varint(known?.number ?? 0);
      if (!known) {
        body.varint(writer.length);
        for (const letter of writer) body.u8(letter.charCodeAt(0));
      }
      body.signed(sequence - (known?.sequence ?? 0));
      body.signed(timeMs - lastMs);
      body.bytes(rest);
      writers.set(writer, { number: known?.number ?? writers.size + 1, sequence });
      lastMs = timeMs;
    }
    notes.push(concatBytes([head, Uint8Array.of(next - first), body.written, Uint8Array.of(0)]));
  }
  return notes;
}

function isEncodable(value: number): boolean {
  return value >= 0 && Number.isSafeInteger(2 * value);
}

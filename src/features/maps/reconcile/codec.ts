import type { MapRecords } from '../../../core/kernels/contract.ts';
import { numberAt } from '../../../core/kernels/js/fingerprint.ts';
import { JS_MAP_RECORDS } from '../../../core/kernels/js/map-records.ts';
import { MAP_LIMIT, MAP_RECORD } from '../../../core/kernels/layout.ts';
import { ByteReader } from '../../../core/util/byte-reader.ts';
import { ByteWriter } from '../../../core/util/byte-writer.ts';
import { textOf } from '../../../core/util/bytes.ts';
import { REJECT } from '../../../core/wire/constants.ts';
import { recurringAscii, recurringText } from '../recurring-text.ts';
import { HashedEntry } from './hashes.ts';
import {
  type Cover,
  type MessageHash,
  type RangeSum,
  REFUSED,
  type Refused,
  type StateEntry,
  VALUE_BYTES_MAX,
  WRITER_BYTES_MAX,
  type WriterVersion,
} from './port.ts';

/** Version of all message formats in this folder. */
const FORMAT_VERSION = 1;
/** Maximum size of a message, bytes. It allows for the largest `budgetBytes` (port.ts), plus one oversized record. */
export const MESSAGE_BYTES_MAX = 2 * VALUE_BYTES_MAX;
/**
 * The maximum number of bytes in a message, not counting its records. A receiver can handle this much in a few
 * milliseconds. Senders stay well below it.
 */
const REST_BYTES_MAX = 1 << 18;
/** Maximum number of sequence number ranges (WriterVersion.ahead) that a reader accepts for one writer. */
const RUNS_READ_MAX = 1024;

/** Reads a message of a map. */
export class MessageReader extends ByteReader<Refused> {
  constructor(bytes: Uint8Array) {
    super(bytes);
    if (bytes.length > MESSAGE_BYTES_MAX) this.fail(REFUSED.oversized);
  }

  /** Reads a writer's name that is `length` bytes long. */
  name(length: number): string {
    return this.skip(length) ? recurringText(this.source, this.at - length, this.at) : '';
  }

  /** Decodes the next `count` records into `fields`, using `kernel`. Offsets in `fields` are relative to `source`. */
  index(kernel: MapRecords, count: number, fields: Int32Array): void {
    if (this.refused !== undefined) return;
    const end = kernel.index(this.source, this.at, count, fields);
    if (end >= 0) this.at = end;
    else this.fail(end === -REJECT.truncated ? REFUSED.truncated : REFUSED.malformed);
  }
}

/** Begins a message with its first three bytes: strategy, format version, flags. */
export function beginMessage(strategy: number, flags: number, capacity: number): ByteWriter {
  const out = new ByteWriter(capacity);
  out.u8(strategy);
  out.u8(FORMAT_VERSION);
  out.u8(flags);
  return out;
}

/** Reads the three bytes that beginMessage() writes. Flags outside `flagsAll` are malformed. */
export function openMessage(
  strategy: number,
  bytes: Uint8Array,
  flagsAll: number,
): { readonly input: MessageReader; readonly flags: number } {
  const input = new MessageReader(bytes);
  if (input.u8() !== strategy) input.fail(REFUSED.unknown);
  if (input.u8() !== FORMAT_VERSION) input.fail(REFUSED.unknown);
  const flags = input.u8();
  if ((flags & ~flagsAll) !== 0) input.fail(REFUSED.malformed);
  return { input, flags };
}

export function writeSum(out: ByteWriter, { count, low, high }: RangeSum): void {
  out.varint(count);
  out.u32(low);
  out.u32(high);
}

export function readSum(input: MessageReader): RangeSum {
  return { count: input.varint(), low: input.u32(), high: input.u32() };
}

/**
 * Writes the records and versions of one message. The name of a writer is written only once. Sequences and
 * clocks are written as differences.
 */
export class EntryWriter {
  readonly #out: ByteWriter;
  /**
   * For each writer that this message has named: its number in the message, from 1 up, and its last written sequence.
   */
  readonly #writers = new Map<string, { readonly number: number; sequence: number }>();
  #named = 0;
  #timeMs = 0;

  constructor(out: ByteWriter) {
    this.#out = out;
  }

  entry({ key, writer, sequence, timeMs, counter, kind, value }: StateEntry): void {
    const out = this.#out;
    const known = this.writer(writer);
    out.signed(sequence - known.sequence);
    out.signed(timeMs - this.#timeMs);
    out.varint(counter);
    out.u8(kind);
    out.varint(key.length);
    out.bytes(key);
    out.varint(value.length);
    out.bytes(value);
    known.sequence = sequence;
    this.#timeMs = timeMs;
  }

  /** Writes a WriterVersion, including at most `runs` of the sequence number ranges in `ahead`. */
  version({ writer, max, gc, ahead }: WriterVersion, runs = 0): void {
    // Use #name() instead of writer(), which would also store the name for back-references. A version is written once,
    // after its writer's records, so the name rarely appears again.
    this.#name(writer);
    this.#out.varint(max);
    this.#out.varint(gc);
    const numbers = Math.min(ahead.length, 2 * runs);
    this.#out.varint(numbers >>> 1);
    let last = max;
    for (let i = 0; i < numbers; i++) {
      this.#out.varint((ahead[i] as number) - last);
      last = ahead[i] as number;
    }
  }

  cover({ writer, from, to }: Cover): void {
    this.writer(writer);
    this.#out.varint(from);
    this.#out.varint(to - from);
  }

  writer(name: string): { sequence: number } {
    const known = this.#name(name);
    if (known) return known;
    const added = { number: this.#named, sequence: 0 };
    this.#writers.set(name, added);
    return added;
  }

  /**
   * Writes a reference to a writer. If `#writers` has it, this writes its number and returns its entry. Otherwise it
   * writes 0 and the full name, and returns undefined.
   */
  #name(name: string): { sequence: number } | undefined {
    const known = this.#writers.get(name);
    this.#out.varint(known?.number ?? 0);
    if (known) return known;
    this.#out.varintText(name);
    this.#named++;
    return undefined;
  }
}

/** The minimum encoded sizes, in bytes, of a StateEntry, a WriterVersion and a Cover (port.ts). */
export const ENTRY_BYTES_MIN = 8;
const VERSION_BYTES_MIN = 4;
const COVER_BYTES_MIN = 3;

/** A scratch buffer that all readers of a thread share, valid only during one call. It grows with the messages. */
let fields = new Int32Array(0);

interface Writer {
  readonly name: string;
  /**
   * True when the writer's name is ASCII. Only then can we use the kernel's hash, which covers the name's bytes as they
   * were received. A name that is not ASCII may have different bytes after it is decoded and encoded again.
   */
  readonly isAscii?: boolean;
  sequence: number;
}

/** Reads what EntryWriter has written. Keys and values are views of the message. */
export class EntryReader {
  readonly #in: MessageReader;
  readonly #writers: Writer[] = [];

  constructor(input: MessageReader) {
    this.#in = input;
  }

  /**
   * Reads the entries, which come first in a message. Those that `isWanted` rejects are skipped without being hashed or
   * allocated.
   */
  entries(hash?: MessageHash, isWanted?: (writer: string, sequence: number) => boolean): StateEntry[] {
    const input = this.#in;
    const count = input.count(ENTRY_BYTES_MIN);
    if (count > MAP_LIMIT.records) input.fail(REFUSED.oversized);
    else if (count > 0) {
      if (fields.length < count * MAP_RECORD.words) fields = new Int32Array(2 * count * MAP_RECORD.words);
      input.index(hash?.kernel ?? JS_MAP_RECORDS, count, fields);
    }
    if (input.left > REST_BYTES_MAX) input.fail(REFUSED.oversized);
    if (input.refused !== undefined) return [];
    const message = input.source;
    const writers: Writer[] = [];
    for (let at = 0; at < count * MAP_RECORD.words; at += MAP_RECORD.words) {
      const writer = this.#writers[fields[at + MAP_RECORD.writer] as number] ?? this.#addWriter(message, at);
      writer.sequence = numberAt(fields, at + MAP_RECORD.sequenceLow);
      if (isWanted?.(writer.name, writer.sequence) === false) continue;
      const to = (writers.push(writer) - 1) * MAP_RECORD.words;
      if (to < at) fields.copyWithin(to, at, at + MAP_RECORD.words);
    }
    if (writers.length > 0) hash?.ofMessage(message, writers.length, fields);
    return writers.map(
      ({ name, isAscii }, i) =>
        new HashedEntry(message, fields, i * MAP_RECORD.words, name, isAscii ? hash : undefined),
    );
  }

  versions(): WriterVersion[] {
    const versions: WriterVersion[] = [];
    for (let left = this.#in.count(VERSION_BYTES_MIN); left > 0 && this.#in.refused === undefined; left--) {
      const { name } = this.writer();
      const max = this.#in.varint();
      const gc = this.#in.varint();
      const ahead: number[] = [];
      let last = max;
      const count = this.#in.count(2);
      if (count > RUNS_READ_MAX) this.#in.fail(REFUSED.oversized);
      for (let runs = count; runs > 0 && this.#in.refused === undefined; runs--) {
        // Each run of sequence numbers must begin after a gap. Without one, it would be part of the previous run.
        const first = last + this.#in.varint(Number.MAX_SAFE_INTEGER - last);
        if (first < last + 2) this.#in.fail(REFUSED.malformed);
        last = first + this.#in.varint(Number.MAX_SAFE_INTEGER - first);
        ahead.push(first, last);
      }
      versions.push({ writer: name, max, gc, ahead });
    }
    return versions;
  }

  covers(): Cover[] {
    const covers: Cover[] = [];
    for (let left = this.#in.count(COVER_BYTES_MIN); left > 0 && this.#in.refused === undefined; left--) {
      const { name } = this.writer();
      const from = this.#in.varint();
      covers.push({ writer: name, from, to: from + this.#in.varint(Number.MAX_SAFE_INTEGER - from) });
    }
    return covers;
  }

  writer(): { readonly name: string; sequence: number } {
    const number = this.#in.varint();
    if (number === 0) {
      const length = this.#in.varint(WRITER_BYTES_MAX);
      const writer = { name: this.#in.name(length), sequence: 0 };
      if (length === 0) this.#in.fail(REFUSED.malformed);
      this.#writers.push(writer);
      return writer;
    }
    const known = this.#writers[number - 1];
    if (known) return known;
    this.#in.fail(REFUSED.malformed);
    return { name: '', sequence: 0 };
  }

  #addWriter(message: Uint8Array, at: number): Writer {
    const start = fields[at + MAP_RECORD.writerAt] as number;
    const end = start + (fields[at + MAP_RECORD.writerBytes] as number);
    const ascii = recurringAscii(message, start, end);
    const writer = { name: ascii ?? textOf(message.subarray(start, end)), isAscii: ascii !== undefined, sequence: 0 };
    this.#writers.push(writer);
    return writer;
  }
}

/** Maximum size in bytes of an entry in a message, without its writer's name. */
export function entryBytesMax({ key, value }: StateEntry): number {
  return key.length + value.length + 32;
}

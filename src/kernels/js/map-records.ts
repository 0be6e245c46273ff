import { REJECT } from '../../wire/constants.ts';
import type { MapRecords } from '../contract.ts';
import { MAP_LIMIT, MAP_RECORD } from '../layout.ts';
import { Hash64 } from './hash64.ts';

const TIME_MAX = 2 ** 48 - 1;
/** The words that a fingerprint is the hash of. Hashes and numbers have two, the low one first. */
export const FINGERPRINT = {
  key: 0,
  writer: 2,
  sequence: 4,
  time: 6,
  counter: 8,
  kind: 9,
  value: 10,
  words: 12,
} as const;

/** The number of up to 53 bits in two words. */
export function numberAt(words: Int32Array, at: number): number {
  return ((words[at] as number) >>> 0) + (words[at + 1] as number) * 4294967296;
}

export function setNumber(words: Int32Array, at: number, value: number): void {
  words[at] = value;
  words[at + 1] = Math.floor(value / 4294967296);
}

/** The TypeScript twin of native/kernels/map_records.hpp, and its specification. */
class JsMapRecords implements MapRecords {
  readonly #hash = new Hash64();
  readonly #key = new Uint32Array(4);
  readonly #parts = new Int32Array(FINGERPRINT.words);
  readonly #partBytes = new Uint8Array(this.#parts.buffer);

  index(message: Uint8Array, at: number, count: number, fields: Int32Array): number {
    const input = new Input(message, at);
    /** The last record of each writer. */
    const last: number[] = [];
    let timeMs = 0;
    for (let record = 0; record < count * MAP_RECORD.words && input.code === REJECT.none; record += MAP_RECORD.words) {
      const number = input.varint(Number.MAX_SAFE_INTEGER);
      let sequence = 0;
      if (number === 0) {
        fields[record + MAP_RECORD.writer] = last.length;
        input.span(MAP_LIMIT.writerBytes, fields, record + MAP_RECORD.writerAt);
        if (fields[record + MAP_RECORD.writerBytes] === 0) input.fail(REJECT.malformed);
      } else if (number <= last.length) {
        const known = last[number - 1] as number;
        for (let word = 0; word <= MAP_RECORD.writerBytes; word++)
          fields[record + word] = fields[known + word] as number;
        sequence = numberAt(fields, known + MAP_RECORD.sequenceLow);
      } else {
        input.fail(REJECT.malformed);
        break;
      }
      last[fields[record + MAP_RECORD.writer] as number] = record;
      sequence += input.difference();
      timeMs += input.difference();
      fields[record + MAP_RECORD.counter] = input.varint(MAP_LIMIT.counter);
      fields[record + MAP_RECORD.kind] = input.byte();
      input.span(MAP_LIMIT.keyBytes, fields, record + MAP_RECORD.keyAt);
      input.span(MAP_LIMIT.valueBytes, fields, record + MAP_RECORD.valueAt);
      const isValid = Number.isSafeInteger(sequence) && sequence >= 1 && timeMs >= 0 && timeMs <= TIME_MAX;
      if (!isValid || fields[record + MAP_RECORD.keyBytes] === 0) input.fail(REJECT.malformed);
      setNumber(fields, record + MAP_RECORD.sequenceLow, sequence);
      setNumber(fields, record + MAP_RECORD.timeLow, timeMs);
    }
    return input.code === REJECT.none ? input.at : -input.code;
  }

  hash(message: Uint8Array, words: Int32Array, count: number, fields: Int32Array): void {
    const [hash, key, parts] = [this.#hash, this.#key, this.#parts];
    key.set(words);
    for (let record = 0, writer = -1; record < count * MAP_RECORD.words; record += MAP_RECORD.words) {
      const field = (word: number): number => fields[record + word] as number;
      hash.siphash24(message, field(MAP_RECORD.keyAt), field(MAP_RECORD.keyBytes), key);
      this.#keep(FINGERPRINT.key);
      fields[record + MAP_RECORD.position] = hash.high;
      if (writer !== field(MAP_RECORD.writerAt)) {
        writer = field(MAP_RECORD.writerAt);
        hash.siphash24(message, writer, field(MAP_RECORD.writerBytes), key);
        this.#keep(FINGERPRINT.writer);
      }
      // Sequence, time, counter and kind have the same order in both.
      for (let i = 0; i < FINGERPRINT.value - FINGERPRINT.sequence; i++)
        parts[FINGERPRINT.sequence + i] = field(MAP_RECORD.sequenceLow + i);
      hash.xxh3(message, field(MAP_RECORD.valueAt), field(MAP_RECORD.valueBytes), key[0] as number, key[1] as number);
      this.#keep(FINGERPRINT.value);
      hash.siphash24(this.#partBytes, 0, this.#partBytes.length, key);
      fields[record + MAP_RECORD.low] = hash.low;
      fields[record + MAP_RECORD.high] = hash.high;
    }
  }

  #keep(part: number): void {
    this.#parts[part] = this.#hash.low;
    this.#parts[part + 1] = this.#hash.high;
  }
}

/** A place in a message. The first failure counts. */
class Input {
  readonly #bytes: Uint8Array;
  at: number;
  code: number = REJECT.none;

  constructor(bytes: Uint8Array, at: number) {
    this.#bytes = bytes;
    this.at = at;
  }

  fail(code: number): void {
    if (this.code === REJECT.none) this.code = code;
  }

  byte(): number {
    if (this.at < this.#bytes.length) return this.#bytes[this.at++] as number;
    this.fail(REJECT.truncated);
    return 0;
  }

  varint(max: number): number {
    for (let i = 0, value = 0, scale = 1; i < 8; i++, scale *= 128) {
      const byte = this.byte();
      value += (byte & 127) * scale;
      if (byte >= 128) continue;
      if (value <= max) return value;
      break;
    }
    this.fail(REJECT.malformed);
    return 0;
  }

  difference(): number {
    const value = this.varint(Number.MAX_SAFE_INTEGER);
    return value % 2 === 0 ? value / 2 : -(value + 1) / 2;
  }

  /** Reads a length and skips so many bytes. Writes their offset and their number. */
  span(max: number, out: Int32Array, at: number): void {
    const length = this.varint(max);
    out[at] = this.at;
    out[at + 1] = length;
    if (length <= this.#bytes.length - this.at) this.at += length;
    else this.fail(REJECT.truncated);
  }
}

/** It keeps nothing between calls, so a thread needs one. */
export const JS_MAP_RECORDS: MapRecords = new JsMapRecords();

import type { MapRecords } from '../../kernels/contract.ts';
import { Hash64 } from '../../kernels/js/hash64.ts';
import { FINGERPRINT, JS_MAP_RECORDS, numberAt, setNumber } from '../../kernels/js/map-records.ts';
import { MAP_RECORD } from '../../kernels/layout.ts';
import { assert } from '../../util/assert.ts';
import { bytesOf } from '../../util/bytes.ts';
import type { MessageHash, StateEntry } from './port.ts';

/** Most writers whose hashes are kept. A store has about as many writers as the cluster has had nodes. */
const WRITERS_MAX = 65_536;

/** Signed, because V8 stores those in the object itself. */
interface Halves {
  readonly low: number;
  readonly high: number;
}

/** A record of a message, with its hashes as signed words. A changed copy of it is a plain object. */
export class HashedEntry implements StateEntry {
  declare readonly key: Uint8Array;
  declare readonly writer: string;
  declare readonly sequence: number;
  declare readonly timeMs: number;
  declare readonly counter: number;
  declare readonly kind: number;
  declare readonly value: Uint8Array;
  declare readonly position: number;
  declare readonly low: number;
  declare readonly high: number;
  /** Who has calculated the hashes; undefined when nobody has. */
  declare readonly hashedBy: MessageHash | undefined;

  /** `at` is the index of its MAP_RECORD in `fields`. */
  constructor(message: Uint8Array, fields: Int32Array, at: number, writer: string, hashedBy: MessageHash | undefined) {
    const keyAt = fields[at + MAP_RECORD.keyAt] as number;
    const valueAt = fields[at + MAP_RECORD.valueAt] as number;
    this.key = message.subarray(keyAt, keyAt + (fields[at + MAP_RECORD.keyBytes] as number));
    this.writer = writer;
    this.sequence = numberAt(fields, at + MAP_RECORD.sequenceLow);
    this.timeMs = numberAt(fields, at + MAP_RECORD.timeLow);
    this.counter = fields[at + MAP_RECORD.counter] as number;
    this.kind = fields[at + MAP_RECORD.kind] as number;
    this.value = message.subarray(valueAt, valueAt + (fields[at + MAP_RECORD.valueBytes] as number));
    this.position = fields[at + MAP_RECORD.position] as number;
    this.low = fields[at + MAP_RECORD.low] as number;
    this.high = fields[at + MAP_RECORD.high] as number;
    this.hashedBy = hashedBy;
  }
}

/**
 * The hashes of one map, with a secret key of 128 bits. Somebody who chooses keys and values but does not
 * know the secret cannot choose records with equal hashes, nor two different sets of records with equal sums
 * (see Meyer's section on adversarial inputs). It uses SipHash-2-4 for data that an attacker can choose. The
 * bulk of a value uses XXH3 with a secret seed, because that hash only has to distinguish two values of the
 * same write.
 *
 * Results are left in fields, so that hashing allocates nothing.
 */
export class StateHash implements MessageHash {
  /** Position of the key: the upper half of its hash. */
  position = 0;
  /** Fingerprint of the last hashed record or version. */
  low = 0;
  high = 0;
  /** The last key, and its hash. */
  #hashed: Uint8Array | undefined;
  #keyLow = 0;
  #keyHigh = 0;
  /** Shows whether another map uses the same key, without revealing it, u32. */
  readonly keyId: number;
  /** For the records of a message, which it hashes at once. */
  readonly kernel: MapRecords;
  readonly #key: Uint32Array;
  readonly #keyWords: Int32Array;
  readonly #hash = new Hash64();
  readonly #words = new Int32Array(FINGERPRINT.words);
  readonly #bytes = new Uint8Array(this.#words.buffer);
  readonly #writers = new Map<string, Halves>();

  /** `key` has four u32 words. Every node of a cluster must use the same one. It is never sent. */
  constructor(key: Uint32Array, kernel = JS_MAP_RECORDS) {
    assert(key.length === 4, `the key of a map's hashes has four words, got ${key.length}`);
    this.kernel = kernel;
    this.#key = key.slice();
    this.#keyWords = new Int32Array(this.#key.buffer);
    const label = bytesOf('hearsay state key id');
    this.#hash.siphash24(label, 0, label.length, this.#key);
    this.keyId = this.#hash.high;
  }

  /** Adds the hashes to the first MAP_RECORD fields of a message. */
  ofMessage(message: Uint8Array, count: number, fields: Int32Array): void {
    this.kernel.hash(message, this.#keyWords, count, fields);
  }

  /** Calculates `position` for the key of a record. */
  ofKeyOf(entry: StateEntry): void {
    if (this.#hasHashed(entry)) this.position = entry.position >>> 0;
    else this.ofKey(entry.key);
  }

  /** Calculates `position` for a key. */
  ofKey(key: Uint8Array): void {
    this.#hash.siphash24(key, 0, key.length, this.#key);
    this.low = this.#hash.low;
    this.high = this.#hash.high;
    this.#hashed = key;
    this.#keyLow = this.low;
    this.#keyHigh = this.high;
    this.position = this.high;
  }

  /**
   * Calculates `position`, `low` and `high` of a record. They are equal on two nodes that have the same write
   * with the same bytes.
   */
  ofRecord(entry: StateEntry): void {
    if (this.#hasHashed(entry)) {
      this.position = entry.position >>> 0;
      this.low = entry.low >>> 0;
      this.high = entry.high >>> 0;
      return;
    }
    const words = this.#words;
    // A record is usually stored right after a search for its key.
    if (entry.key !== this.#hashed) this.ofKey(entry.key);
    this.#hashed = undefined;
    words[FINGERPRINT.key] = this.#keyLow;
    words[FINGERPRINT.key + 1] = this.#keyHigh;
    this.position = this.#keyHigh;
    const writer = this.#ofWriter(entry.writer);
    words[FINGERPRINT.writer] = writer.low;
    words[FINGERPRINT.writer + 1] = writer.high;
    setNumber(words, FINGERPRINT.sequence, entry.sequence);
    setNumber(words, FINGERPRINT.time, entry.timeMs);
    words[FINGERPRINT.counter] = entry.counter;
    words[FINGERPRINT.kind] = entry.kind;
    this.#hash.xxh3(entry.value, 0, entry.value.length, this.#key[0] as number, this.#key[1] as number);
    words[FINGERPRINT.value] = this.#hash.low;
    words[FINGERPRINT.value + 1] = this.#hash.high;
    this.#finish(FINGERPRINT.words);
  }

  /** Calculates `low` and `high` for a writer's version. */
  ofVersion(name: string, max: number, gc: number): void {
    const writer = this.#ofWriter(name);
    this.#words[0] = writer.low;
    this.#words[1] = writer.high;
    setNumber(this.#words, 2, max);
    setNumber(this.#words, 4, gc);
    this.#finish(6);
  }

  #hasHashed(entry: StateEntry): entry is HashedEntry {
    return entry instanceof HashedEntry && entry.hashedBy === this;
  }

  #finish(words: number): void {
    this.#hash.siphash24(this.#bytes, 0, 4 * words, this.#key);
    this.low = this.#hash.low;
    this.high = this.#hash.high;
  }

  #ofWriter(name: string): Halves {
    const known = this.#writers.get(name);
    if (known) return known;
    const bytes = bytesOf(name);
    this.#hash.siphash24(bytes, 0, bytes.length, this.#key);
    const halves = { low: this.#hash.low | 0, high: this.#hash.high | 0 };
    if (this.#writers.size >= WRITERS_MAX) this.#writers.clear();
    this.#writers.set(name, halves);
    return halves;
  }
}

/**
 * Short fingerprint of a range for the wire, u32. It mixes sum, count and the salt of the conversation (last
 * step of murmur3).
 */
export function shortSum(count: number, low: number, high: number, salt: number): number {
  if (count === 0) return 0;
  const mixed = shortId(low ^ Math.imul(count, 0x9e3779b1), high, salt);
  // 0 means that the range is empty.
  return mixed === 0 ? 1 : mixed;
}

/**
 * Short name of a record within a range for the wire, u32. It mixes the fingerprint and the salt of the
 * conversation.
 */
export function shortId(low: number, high: number, salt: number): number {
  let mixed = low ^ salt;
  mixed = Math.imul(mixed ^ (mixed >>> 16), 0x85ebca6b);
  mixed ^= high;
  mixed = Math.imul(mixed ^ (mixed >>> 13), 0xc2b2ae35);
  mixed = Math.imul(mixed ^ (mixed >>> 16) ^ salt, 0x27d4eb2f);
  return (mixed ^ (mixed >>> 15)) >>> 0;
}

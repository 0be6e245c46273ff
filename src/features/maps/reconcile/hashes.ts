import type { MapRecords } from '../../../core/kernels/contract.ts';
import { Fingerprint, type Halves, numberAt, setNumber } from '../../../core/kernels/js/fingerprint.ts';
import { JS_MAP_RECORDS } from '../../../core/kernels/js/map-records.ts';
import { MAP_RECORD } from '../../../core/kernels/layout.ts';
import { assert } from '../../../core/util/assert.ts';
import { bytesOf } from '../../../core/util/bytes.ts';
import type { MessageHash, StateEntry } from './port.ts';

/**
 * The input for hashing a WriterVersion (port.ts): the hash of the writer's name, `max` and 0, two words each. `gc` is
 * left out, because no exchange makes it equal: it is lower for good at a member that started after a tombstone was collected.
 */
const VERSION = new Int32Array(6);
const VERSION_BYTES = new Uint8Array(VERSION.buffer);
/** Scratch buffers in which a single record goes to the addon. */
const single = { message: new Uint8Array(0), fields: new Int32Array(MAP_RECORD.words) };

/**
 * A record decoded from a message, together with its precomputed hashes (int32). StateHash reuses these hashes only for
 * an instance of this class, so a copy made with `{ ...entry }` is hashed again.
 */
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
  /** The hasher that calculated the hashes; undefined when they are not calculated. */
  declare readonly hashedBy: MessageHash | undefined;

  /** Reads the record from `message`. Its decoded fields (layout: MAP_RECORD) start at index `at` of `fields`. */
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
 * The hashes of one map, with a secret key of 128 bits. Without the secret, an attacker who chooses keys and values
 * cannot make two records with equal hashes, or two different sets of records with equal sums (see the section on
 * adversarial inputs in Meyer, SRDS 2023).
 *
 * Data that an attacker can choose is hashed with SipHash-2-4. The exception is the bulk of a value, which is hashed
 * with XXH3 and a secret seed. That is enough, because this hash only has to distinguish two values of the same write.
 *
 * Results are left in fields, so that hashing allocates nothing.
 */
export class StateHash implements MessageHash {
  /** The position of the last hashed record key in the hash space: the upper 32 bits of the key's hash. */
  position = 0;
  /** Fingerprint of the last hashed record or version. */
  low = 0;
  high = 0;
  /** The record key that ofKey() hashed last, so that ofRecord() need not hash it again. */
  #hashed: Uint8Array | undefined;
  /** A u32 that shows whether another map uses the same hash key, without revealing the key. */
  readonly keyId: number;
  /** The kernel that hashes all records of a message in one call. */
  readonly kernel: MapRecords;
  readonly #keyWords: Int32Array;
  readonly #fingerprint: Fingerprint;
  /** The writer whose name is currently encoded in the #fingerprint buffer or, for the addon, in #writerBytes. */
  #writer: string | undefined;
  #writerBytes: Uint8Array = new Uint8Array(0);

  /** `key` is the hash key, four u32 words. Every node of a cluster must use the same one. It is never sent. */
  constructor(key: Uint32Array, kernel = JS_MAP_RECORDS) {
    assert(key.length === 4, `the key of a map's hashes has four words, got ${key.length}`);
    this.kernel = kernel;
    this.#keyWords = new Int32Array(key);
    this.#fingerprint = new Fingerprint(key.slice());
    this.keyId = this.#fingerprint.keyed(bytesOf('hearsay state key id')).high;
  }

  /** Hashes `count` decoded records of a message. `fields` has one MAP_RECORD for each, which receives the hashes. */
  ofMessage(message: Uint8Array, count: number, fields: Int32Array): void {
    this.kernel.hash(message, this.#keyWords, count, fields);
  }

  /** Calculates `position` for the key of a record. */
  ofKeyOf(entry: StateEntry): void {
    if (this.#hasHashed(entry)) this.#takePosition(entry);
    else this.ofKey(entry.key);
  }

  /** Calculates `position` for a key, and its hash in `low` and `high`. */
  ofKey(key: Uint8Array): void {
    this.#take(this.#fingerprint.setKey(key, 0, key.length));
    this.position = this.high;
    this.#hashed = key;
  }

  /**
   * Calculates a record's `position`, and its fingerprint in `low` and `high`. Two nodes get the same results when they
   * hold the same write with the same bytes.
   */
  ofRecord(entry: StateEntry): void {
    if (this.#hasHashed(entry)) {
      this.#takePosition(entry);
      this.low = entry.low >>> 0;
      this.high = entry.high >>> 0;
      return;
    }
    if (this.kernel !== JS_MAP_RECORDS) {
      this.#hashInAddon(entry);
      return;
    }
    const fingerprint = this.#fingerprint;
    // Skip hashing the key if ofKey() has just done so. That is usual, because a record is stored right after a search
    // for its key.
    if (entry.key !== this.#hashed) this.ofKey(entry.key);
    this.#hashed = undefined;
    if (entry.writer !== this.#writer) fingerprint.setWriter(bytesOf(entry.writer));
    this.#writer = entry.writer;
    fingerprint.setWrite(entry.sequence, entry.timeMs, entry.counter, entry.kind);
    this.#take(fingerprint.finish(entry.value, 0, entry.value.length));
  }

  /** Calculates `low` and `high` for a writer's name. */
  ofName(name: string): void {
    this.#take(this.#fingerprint.keyed(bytesOf(name)));
  }

  /** Calculates `low` and `high` for a writer's version. `nameLow` and `nameHigh` are the hash of the writer's name. */
  ofVersion(nameLow: number, nameHigh: number, max: number): void {
    VERSION[0] = nameLow;
    VERSION[1] = nameHigh;
    setNumber(VERSION, 2, max);
    this.#take(this.#fingerprint.keyed(VERSION_BYTES));
  }

  /** Hashes a record as a message of one. Even with the copy and the call, that takes a fraction of the twin's time. */
  #hashInAddon({ key, writer, sequence, timeMs, counter, kind, value }: StateEntry): void {
    if (writer !== this.#writer) this.#writerBytes = bytesOf(writer);
    this.#writer = writer;
    const keyAt = this.#writerBytes.length;
    const valueAt = keyAt + key.length;
    if (single.message.length < valueAt + value.length) single.message = new Uint8Array(2 * (valueAt + value.length));
    const { message, fields } = single;
    message.set(this.#writerBytes);
    message.set(key, keyAt);
    message.set(value, valueAt);
    fields[MAP_RECORD.writerBytes] = keyAt;
    fields[MAP_RECORD.keyAt] = keyAt;
    fields[MAP_RECORD.keyBytes] = key.length;
    fields[MAP_RECORD.valueAt] = valueAt;
    fields[MAP_RECORD.valueBytes] = value.length;
    setNumber(fields, MAP_RECORD.sequenceLow, sequence);
    setNumber(fields, MAP_RECORD.timeLow, timeMs);
    fields[MAP_RECORD.counter] = counter;
    fields[MAP_RECORD.kind] = kind;
    this.ofMessage(message, 1, fields);
    this.position = (fields[MAP_RECORD.position] as number) >>> 0;
    this.low = (fields[MAP_RECORD.low] as number) >>> 0;
    this.high = (fields[MAP_RECORD.high] as number) >>> 0;
  }

  #hasHashed(entry: StateEntry): entry is HashedEntry {
    return entry instanceof HashedEntry && entry.hashedBy === this;
  }

  #takePosition({ position }: HashedEntry): void {
    this.position = position >>> 0;
    this.#hashed = undefined;
  }

  #take({ low, high }: Halves): void {
    this.low = low;
    this.high = high;
  }
}

/**
 * Condenses a range of records into a u32 fingerprint to send to the peer. It mixes the records' `count`, the sum of
 * their fingerprints (`low`, `high`) and the exchange's `salt`, as the last step of murmur3 does.
 */
export function shortSum(count: number, low: number, high: number, salt: number): number {
  if (count === 0) return 0;
  const mixed = shortId(low ^ Math.imul(count, 0x9e3779b1), high, salt);
  // Never return 0, which is reserved for an empty range.
  return mixed === 0 ? 1 : mixed;
}

/**
 * Condenses a record's fingerprint (`low`, `high`) and the exchange's `salt` into a u32, which identifies the record
 * within its range in messages to the peer.
 */
export function shortId(low: number, high: number, salt: number): number {
  let mixed = low ^ salt;
  mixed = Math.imul(mixed ^ (mixed >>> 16), 0x85ebca6b);
  mixed ^= high;
  mixed = Math.imul(mixed ^ (mixed >>> 13), 0xc2b2ae35);
  mixed = Math.imul(mixed ^ (mixed >>> 16) ^ salt, 0x27d4eb2f);
  return (mixed ^ (mixed >>> 15)) >>> 0;
}

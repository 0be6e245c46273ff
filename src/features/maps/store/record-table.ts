import type { MapRecords } from '../../../core/kernels/contract.ts';
import { HashIndex } from '../reconcile/hash-index.ts';
import { StateHash } from '../reconcile/hashes.ts';
import { PAGE_MASK as MASK, PAGE_BITS, pageSlots } from '../reconcile/pages.ts';
import type { StateEntry } from '../reconcile/port.ts';
import { RecentList } from '../reconcile/recent-list.ts';
import { WriterLog } from '../reconcile/writer-log.ts';
import { ByteHeap } from './byte-heap.ts';

/** Kinds of records, the values of StateEntry.kind. Append only. */
export const KIND = { value: 0, tombstone: 1 } as const;

/**
 * The layout of a record's row, which fills one cache line. NUMBER holds the indexes of its Float64 fields
 * (Page.numbers), and WORD those of its Uint32 fields (Page.words). `stride` is the length of a row in each view.
 */
const NUMBER = { sequence: 0, timeMs: 1, stride: 8 } as const;
const WORD = {
  heapPage: 5,
  heapAt: 6,
  position: 7,
  low: 8,
  high: 9,
  keyLength: 10,
  valueLength: 11,
  counter: 12,
  kind: 13,
  stride: 16,
} as const;

class Page {
  readonly numbers: Float64Array;
  readonly words: Uint32Array;
  readonly writers: string[];

  /** Takes over the rows of `smaller`. */
  constructor(slots: number, smaller: Page | undefined) {
    this.numbers = new Float64Array(slots * NUMBER.stride);
    this.words = new Uint32Array(this.numbers.buffer);
    this.words.set(smaller?.words ?? []);
    this.writers = smaller?.writers ?? [];
  }
}

/**
 * Stores records by slot, together with what the reconciliation strategies need: the hash index, the writer log and the
 * list of recent changes. Fields and bytes lie in pages of typed arrays. The table keeps one record per key. The caller
 * decides which version that is.
 */
export class RecordTable {
  readonly hash: StateHash;
  readonly index: HashIndex;
  readonly log: WriterLog;
  readonly recent = new RecentList();
  readonly #pages: Page[] = [];
  readonly #heap = new ByteHeap();
  readonly #free: number[] = [];
  /** Number of slots that were ever used. A loop over them must check has(). */
  slots = 0;
  /** Bytes of keys and values. */
  bytes = 0;

  /** `key` is the hash key: four u32 words, the same on all nodes (StateHash). */
  constructor(key: Uint32Array, kernel?: MapRecords) {
    this.hash = new StateHash(key, kernel);
    this.index = new HashIndex(this.hash.keyId);
    this.log = new WriterLog(this.hash);
  }

  /** Number of records. */
  get size(): number {
    return this.index.size;
  }

  has(slot: number): boolean {
    return this.sequence(slot) !== 0;
  }

  /** The slot of a key; -1 when there is none. Leaves the key's position in `hash.position`. */
  find(key: Uint8Array): number {
    this.hash.ofKey(key);
    return this.findAt(this.hash.position, key);
  }

  /** Like find(), for the key of `entry`. It reuses the key's hash if the entry has been hashed already. */
  findOf(entry: StateEntry): number {
    this.hash.ofKeyOf(entry);
    return this.findAt(this.hash.position, entry.key);
  }

  /** Like find(), for a key whose hash position is known. */
  findAt(position: number, key: Uint8Array): number {
    return this.index.find(position, (slot) => {
      const { words } = this.#pages[slot >>> PAGE_BITS] as Page;
      const at = (slot & MASK) * WORD.stride;
      if (words[at + WORD.keyLength] !== key.length) return false;
      const heap = this.#heap.bytes(words[at + WORD.heapPage] as number);
      const from = words[at + WORD.heapAt] as number;
      for (let i = 0; i < key.length; i++) if (heap[from + i] !== key[i]) return false;
      return true;
    });
  }

  /** The record in a slot. Key and value are views that are valid until the table changes. */
  read(slot: number): StateEntry {
    const { numbers, words, writers } = this.#pages[slot >>> PAGE_BITS] as Page;
    const at = (slot & MASK) * WORD.stride;
    const page = words[at + WORD.heapPage] as number;
    return {
      key: this.#heap.view(page, words[at + WORD.heapAt] as number, words[at + WORD.keyLength] as number),
      writer: writers[slot & MASK] as string,
      sequence: numbers[(at >> 1) + NUMBER.sequence] as number,
      timeMs: numbers[(at >> 1) + NUMBER.timeMs] as number,
      counter: words[at + WORD.counter] as number,
      kind: words[at + WORD.kind] as number,
      value: this.value(slot),
    };
  }

  /** The value of read(). */
  value(slot: number): Uint8Array {
    const { words } = this.#pages[slot >>> PAGE_BITS] as Page;
    const at = (slot & MASK) * WORD.stride;
    const from = (words[at + WORD.heapAt] as number) + (words[at + WORD.keyLength] as number);
    return this.#heap.view(words[at + WORD.heapPage] as number, from, words[at + WORD.valueLength] as number);
  }

  /** A number that no other record of this table has had or will have; 0 for a free slot. */
  version(slot: number): number {
    return this.recent.stampOf(slot);
  }

  sequence(slot: number): number {
    return this.#pages[slot >>> PAGE_BITS]?.numbers[(slot & MASK) * NUMBER.stride + NUMBER.sequence] ?? 0;
  }

  writer(slot: number): string {
    return this.#pages[slot >>> PAGE_BITS]?.writers[slot & MASK] ?? '';
  }

  timeMs(slot: number): number {
    return this.#pages[slot >>> PAGE_BITS]?.numbers[(slot & MASK) * NUMBER.stride + NUMBER.timeMs] ?? 0;
  }

  kind(slot: number): number {
    return this.#pages[slot >>> PAGE_BITS]?.words[(slot & MASK) * WORD.stride + WORD.kind] ?? 0;
  }

  /** The position of a record in the hash index, which is the upper 32 bits of its key's hash. */
  position(slot: number): number {
    return this.#pages[slot >>> PAGE_BITS]?.words[(slot & MASK) * WORD.stride + WORD.position] ?? 0;
  }

  /** Adds the fingerprint of a record to a sum. */
  addTo(sum: { count: number; low: number; high: number }, slot: number): void {
    const { words } = this.#pages[slot >>> PAGE_BITS] as Page;
    const at = (slot & MASK) * WORD.stride;
    const low = sum.low + (words[at + WORD.low] as number);
    sum.count++;
    sum.high = (sum.high + (words[at + WORD.high] as number) + (low > 0xffffffff ? 1 : 0)) >>> 0;
    sum.low = low >>> 0;
  }

  /**
   * Stores a record and returns its slot. The record replaces the one in `slot`; pass -1 for a new key. The entry's
   * bytes are copied, and must not be views of this table. Do not change the bytes of a key between find() and put().
   */
  put(entry: StateEntry, slot = -1): number {
    this.hash.ofRecord(entry);
    const { position, low, high } = this.hash;
    const { key, value } = entry;
    const target = slot >= 0 ? slot : (this.#free.pop() ?? this.slots++);
    const at = (target & MASK) * WORD.stride;
    const page = this.#pages[target >>> PAGE_BITS];
    if (!page || at >= page.words.length) this.#pages[target >>> PAGE_BITS] = new Page(pageSlots(target), page);
    const { numbers, words, writers } = this.#pages[target >>> PAGE_BITS] as Page;
    if (slot >= 0) {
      // The key is unchanged, so its position in the index is too.
      this.index.replace(slot, position, low, high);
      this.log.remove(this.writer(slot), this.sequence(slot), slot);
      this.#releaseBytes(words, at);
    } else this.index.add(target, position, low, high);
    this.#heap.allocate(key.length + value.length);
    const heap = this.#heap.bytes(this.#heap.page);
    heap.set(key, this.#heap.at);
    heap.set(value, this.#heap.at + key.length);
    this.bytes += key.length + value.length;
    words[at + WORD.heapPage] = this.#heap.page;
    words[at + WORD.heapAt] = this.#heap.at;
    words[at + WORD.keyLength] = key.length;
    words[at + WORD.valueLength] = value.length;
    numbers[(at >> 1) + NUMBER.sequence] = entry.sequence;
    numbers[(at >> 1) + NUMBER.timeMs] = entry.timeMs;
    words[at + WORD.counter] = entry.counter;
    words[at + WORD.kind] = entry.kind;
    words[at + WORD.position] = position;
    words[at + WORD.low] = low;
    words[at + WORD.high] = high;
    writers[target & MASK] = this.log.add(entry.writer, entry.sequence, target);
    this.recent.touch(target);
    return target;
  }

  /** Removes a record. The writer log still counts the record's sequence as received ("covered", see WriterVersion). */
  drop(slot: number): void {
    this.#release(slot);
    (this.#pages[slot >>> PAGE_BITS] as Page).numbers[(slot & MASK) * NUMBER.stride + NUMBER.sequence] = 0;
    this.#free.push(slot);
  }

  /**
   * All records as sorted lines of text. Two tables with the same lines have the same content. For tests and
   * small tables.
   */
  dump(): string[] {
    const lines: string[] = [];
    this.index.visit(0, 0, (slot) => {
      const { key, writer, sequence, timeMs, counter, kind, value } = this.read(slot);
      return lines.push(`${key} ${writer} ${sequence} ${timeMs} ${counter} ${kind} ${value}`) > 0;
    });
    return lines.sort();
  }

  #release(slot: number): void {
    const { words, writers } = this.#pages[slot >>> PAGE_BITS] as Page;
    const at = (slot & MASK) * WORD.stride;
    this.index.remove(slot, words[at + WORD.position] as number);
    this.log.remove(this.writer(slot), this.sequence(slot), slot);
    writers[slot & MASK] = '';
    this.recent.remove(slot);
    this.#releaseBytes(words, at);
  }

  #releaseBytes(words: Uint32Array, at: number): void {
    const length = (words[at + WORD.keyLength] as number) + (words[at + WORD.valueLength] as number);
    this.#heap.free(words[at + WORD.heapPage] as number, words[at + WORD.heapAt] as number, length);
    this.bytes -= length;
  }
}

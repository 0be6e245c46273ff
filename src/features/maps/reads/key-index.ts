import { assert } from '../../../core/util/assert.ts';
import { textOf } from '../../../core/util/bytes.ts';
import { partitionPoint } from '../../../core/util/search.ts';
import type { StateEntry } from '../reconcile/port.ts';
import { expiryOf, KEY_SPACE } from '../store/record.ts';
import { KIND, type RecordTable } from '../store/record-table.ts';
import type { SlotSets } from '../store/slot-sets.ts';

/** How far ahead the expiries are counted by the millisecond, ms. */
const COUNTED_MS = 1000;

/** A block is split when it has more keys than this. */
const BLOCK_MAX = 512;

/** Keys with invalid UTF-8 can have the same text, so the slot is part of the order. */
interface SlotKey {
  readonly text: string;
  readonly slot: number;
}

/** Keys in ascending order, in a B-tree of two levels. No block is empty. */
export class SortedKeys {
  readonly #blocks: SlotKey[][] = [];

  constructor(keys: SlotKey[]) {
    keys.sort((a, b) => (isBefore(a, b) ? -1 : 1));
    for (let at = 0; at < keys.length; at += BLOCK_MAX / 2) this.#blocks.push(keys.slice(at, at + BLOCK_MAX / 2));
  }

  add(key: SlotKey): void {
    const index = Math.min(this.#blockOf(key), this.#blocks.length - 1);
    const block = this.#blocks[index];
    if (!block) this.#blocks.push([key]);
    else {
      block.splice(placeIn(block, key), 0, key);
      if (block.length > BLOCK_MAX) this.#blocks.splice(index + 1, 0, block.splice(BLOCK_MAX / 2));
    }
  }

  delete(key: SlotKey): void {
    const index = this.#blockOf(key);
    const block = this.#blocks[index] ?? [];
    const [deleted] = block.splice(placeIn(block, key), 1);
    assert(deleted?.slot === key.slot, 'a deleted key was in the index');
    if (block.length === 0) this.#blocks.splice(index, 1);
  }

  withPrefix(prefix: string): SlotKey[] {
    const first = { text: prefix, slot: -1 };
    const found: SlotKey[] = [];
    for (let index = this.#blockOf(first); index < this.#blocks.length; index++) {
      const block = this.#blocks[index] as SlotKey[];
      for (let at = placeIn(block, first); at < block.length; at++) {
        const key = block[at] as SlotKey;
        if (!key.text.startsWith(prefix)) return found;
        found.push(key);
      }
    }
    return found;
  }

  #blockOf(key: SlotKey): number {
    return partitionPoint(this.#blocks.length, (i) => isBefore(this.#blocks[i]?.at(-1) as SlotKey, key));
  }
}

function isBefore(a: SlotKey, b: SlotKey): boolean {
  return a.text < b.text || (a.text === b.text && a.slot < b.slot);
}

function placeIn(block: readonly SlotKey[], key: SlotKey): number {
  return partitionPoint(block.length, (i) => isBefore(block[i] as SlotKey, key));
}

/** A set of slots with one bit for each. It iterates in ascending order, and may change meanwhile. */
class SlotBits {
  #words = new Int32Array(1);

  has(slot: number): boolean {
    return slot >>> 5 < this.#words.length && ((this.#words[slot >>> 5] as number) & (1 << slot)) !== 0;
  }

  set(slot: number, isIn: boolean): void {
    if (isIn === this.has(slot)) return;
    const at = slot >>> 5;
    if (at >= this.#words.length) {
      const words = new Int32Array(2 * at);
      words.set(this.#words);
      this.#words = words;
    }
    this.#words[at] = (this.#words[at] as number) ^ (1 << slot);
  }

  *[Symbol.iterator](): IterableIterator<number> {
    for (let slot = this.#next(0); slot >= 0; slot = this.#next(slot + 1)) yield slot;
  }

  #next(from: number): number {
    const words = this.#words;
    for (let at = from >>> 5, mask = -1 << from; at < words.length; at++, mask = -1) {
      const word = (words[at] as number) & mask;
      if (word !== 0) return 32 * at + 31 - Math.clz32(word & -word);
    }
    return -1;
  }
}

/**
 * Counts the values that have expired, to the millisecond, for COUNTED_MS from its creation. The store itself notices
 * an expiry up to two seconds later.
 */
class ExpiredCount {
  readonly #fromMs: number;
  readonly #upcoming = new Map<number, number>();
  #atMs: number;
  #expired = 0;

  constructor(wallMs: number) {
    this.#fromMs = wallMs;
    this.#atMs = wallMs;
  }

  covers(wallMs: number): boolean {
    return wallMs >= this.#atMs && wallMs < this.#fromMs + COUNTED_MS;
  }

  count(by: 1 | -1, expiresMs: number): void {
    if (expiresMs <= this.#atMs) this.#expired += by;
    else if (this.covers(expiresMs)) this.#upcoming.set(expiresMs, (this.#upcoming.get(expiresMs) ?? 0) + by);
  }

  at(wallMs: number): number {
    assert(this.covers(wallMs), 'expiries are counted forward');
    while (this.#atMs < wallMs) this.#expired += this.#upcoming.get(++this.#atMs) ?? 0;
    return this.#expired;
  }
}

/**
 * Counts and lists a map's keys without visiting its other records. The lists are in the order of the slots. They keep
 * an expired value until it is collected, because it is valid again if the clock goes back.
 */
export class KeyIndex {
  /** The slots of the values of shared keys and of namespaces. */
  readonly values = new SlotBits();
  readonly #shared = new SlotBits();
  readonly #table: RecordTable;
  readonly #sets: SlotSets;
  /** Built at the first use of a prefix. */
  #sorted: SortedKeys | undefined;
  /** The number of shared values that the store has not seen expire, and of those among them that have a TTL. */
  #living = 0;
  #timed = 0;
  #expired: ExpiredCount | undefined;
  /** No value that the store has seen expire has a later expiry. */
  #endedUntilMs = 0;

  constructor(table: RecordTable, sets: SlotSets) {
    this.#table = table;
    this.#sets = sets;
  }

  /** Call this when a record is stored, and before it is dropped. */
  list(slot: number, key: Uint8Array, isValue: boolean): void {
    if (key[0] === KEY_SPACE.shared || key[0] === KEY_SPACE.own) this.values.set(slot, isValue);
    if (key[0] !== KEY_SPACE.shared || isValue === this.#shared.has(slot)) return;
    this.#shared.set(slot, isValue);
    if (isValue) this.#sorted?.add(this.#keyAt(slot));
    else this.#sorted?.delete(this.#keyAt(slot));
  }

  /** Counts a record that was added (1) or removed (-1). `hasEnded`: it is a tombstone, or has expired. */
  count(by: 1 | -1, { key, kind, value }: StateEntry, hasEnded: boolean): void {
    if (key[0] !== KEY_SPACE.shared || kind !== KIND.value) return;
    const expiresMs = expiryOf(value);
    if (hasEnded) {
      if (by > 0) this.#endedUntilMs = Math.max(this.#endedUntilMs, expiresMs);
      return;
    }
    this.#living += by;
    if (expiresMs === 0) return;
    this.#timed += by;
    this.#expired?.count(by, expiresMs);
  }

  /** The number of shared keys that have a value at this time. */
  size(wallMs: number): number {
    return this.#living - this.#expiredAt(wallMs) + this.#revivedAt(wallMs);
  }

  /** The shared keys with this prefix. The map may change during the iteration. */
  *withPrefix(prefix: string): IterableIterator<SlotKey> {
    if (prefix === '') {
      for (const slot of this.#shared) yield this.#keyAt(slot);
      return;
    }
    this.#sorted ??= new SortedKeys([...this.withPrefix('')]);
    const { stamp } = this.#table.recent;
    for (const key of this.#sorted.withPrefix(prefix).sort((a, b) => a.slot - b.slot)) {
      if (!this.#shared.has(key.slot)) continue;
      // A slot that was written during the iteration may hold another key by now.
      if (this.#table.version(key.slot) <= stamp || this.#keyAt(key.slot).text === key.text) yield key;
    }
  }

  #keyAt(slot: number): SlotKey {
    return { text: textOf(this.#table.read(slot).key.subarray(1)), slot };
  }

  #expiredAt(wallMs: number): number {
    if (this.#timed === 0) return 0;
    if (!this.#expired?.covers(wallMs)) {
      this.#expired = new ExpiredCount(wallMs);
      for (const slot of this.#sets.endingBy(wallMs + COUNTED_MS))
        if (this.#shared.has(slot)) this.#expired.count(1, expiryOf(this.#table.value(slot)));
    }
    return this.#expired.at(wallMs);
  }

  #revivedAt(wallMs: number): number {
    if (wallMs >= this.#endedUntilMs) return 0;
    let revived = 0;
    for (const slot of this.#sets.ended.keys())
      if (this.#shared.has(slot) && expiryOf(this.#table.value(slot)) > wallMs) revived++;
    if (revived === 0) this.#endedUntilMs = wallMs;
    return revived;
  }
}

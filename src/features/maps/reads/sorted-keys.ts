import { assert } from '../../../core/util/assert.ts';
import { partitionPoint } from '../../../core/util/search.ts';

/** A block is split when it has more keys than this. */
const BLOCK_MAX = 512;

/** Keys with invalid UTF-8 can have the same text, so the slot is part of the order. */
export interface SlotKey {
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

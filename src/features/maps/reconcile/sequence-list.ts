import { partitionPoint } from '../../../core/util/search.ts';

/** Maximum number of records per block. */
const BLOCK_MAX = 256;
/** Two neighbouring blocks are merged when together they have no more records than this. */
const MERGE_MAX = 128;

/** A flat array of (sequence, slot) pairs, one pair per record. */
type Block = number[];

const NO_BLOCKS: Block[] = [];

/**
 * The slots of one writer's records, ordered by sequence number (from 1 up), in a B-tree of two levels. Appending, the
 * usual case, costs O(1). Inserting or removing elsewhere costs a binary search and moves at most 256 records.
 */
export class SequenceList {
  /**
   * The blocks, in ascending order. The first record is kept in #onlySequence and #onlySlot instead, and this array
   * stays empty until a second one is added. Most writers of a registry have only one record.
   */
  #blocks = NO_BLOCKS;
  #onlySequence = 0;
  #onlySlot = -1;
  length = 0;

  /** Adds a sequence, or changes its slot. */
  set(sequence: number, slot: number): void {
    if (this.length === 0 || this.#onlySequence === sequence) {
      this.#onlySequence = sequence;
      this.#onlySlot = slot;
      this.length = 1;
      return;
    }
    if (this.#onlySequence !== 0) {
      this.#blocks = [[this.#onlySequence, this.#onlySlot]];
      this.#onlySequence = 0;
    }
    const index = Math.min(this.#blockOf(sequence), this.#blocks.length - 1);
    let block = this.#blocks[index] as Block;
    let at = placeIn(block, sequence);
    if (at < block.length && block[at] === sequence) {
      block[at + 1] = slot;
      return;
    }
    if (block.length === 2 * BLOCK_MAX) {
      // New sequences usually come at the end. In that case, leave the block full and begin a new one, instead of
      // splitting it into two halves.
      const keep = at === block.length && index === this.#blocks.length - 1 ? block.length : BLOCK_MAX;
      const rest = block.splice(keep);
      this.#blocks.splice(index + 1, 0, rest);
      if (at >= keep) {
        block = rest;
        at -= keep;
      }
    }
    if (at === block.length) block.push(sequence, slot);
    else block.splice(at, 0, sequence, slot);
    this.length++;
  }

  /** Returns false when the sequence is not in the list. */
  delete(sequence: number): boolean {
    if (this.#isOnly(sequence)) {
      this.#onlySequence = 0;
      this.length = 0;
      return true;
    }
    const index = this.#blockOf(sequence);
    const block = this.#blocks[index];
    if (!block) return false;
    const at = placeIn(block, sequence);
    if (block[at] !== sequence) return false;
    // Shift in a loop, because splice() would allocate an array of the removed elements.
    for (let i = at + 2; i < block.length; i++) block[i - 2] = block[i] as number;
    block.pop();
    block.pop();
    this.length--;
    if (block.length === 0) this.#blocks.splice(index, 1);
    else if (!this.#merge(index) && index > 0) this.#merge(index - 1);
    return true;
  }

  /** The slot of a sequence, -1 when there is none. */
  get(sequence: number): number {
    if (this.#isOnly(sequence)) return this.#onlySlot;
    const block = this.#blocks[this.#blockOf(sequence)];
    if (!block) return -1;
    const at = placeIn(block, sequence);
    return block[at] === sequence ? (block[at + 1] as number) : -1;
  }

  countAfter(after: number): number {
    if (this.#onlySequence > after) return 1;
    let index = this.#blockOf(after + 1);
    const first = this.#blocks[index];
    if (!first) return 0;
    let count = first.length - placeIn(first, after + 1);
    for (index++; index < this.#blocks.length; index++) count += (this.#blocks[index] as Block).length;
    return count / 2;
  }

  /**
   * Visits the sequences above `after` in ascending order, until `visit` returns false. Do not change the list in the
   * meantime.
   */
  visitAfter(after: number, visit: (sequence: number, slot: number) => boolean): void {
    if (this.#onlySequence > after) visit(this.#onlySequence, this.#onlySlot);
    for (let index = this.#blockOf(after + 1); index < this.#blocks.length; index++) {
      const block = this.#blocks[index] as Block;
      for (let i = placeIn(block, after + 1); i < block.length; i += 2) {
        if (!visit(block[i] as number, block[i + 1] as number)) return;
      }
    }
  }

  #isOnly(sequence: number): boolean {
    return sequence !== 0 && sequence === this.#onlySequence;
  }

  /** Index of the first block whose last sequence is >= `sequence`; the number of blocks when there is none. */
  #blockOf(sequence: number): number {
    return partitionPoint(this.#blocks.length, (i) => (this.#blocks[i]?.at(-2) as number) < sequence);
  }

  #merge(index: number): boolean {
    const left = this.#blocks[index];
    const right = this.#blocks[index + 1];
    if (!left || !right || left.length + right.length > 2 * MERGE_MAX) return false;
    left.push(...right);
    this.#blocks.splice(index + 1, 1);
    return true;
  }
}

/** Binary search for the array index of the first sequence in `block` that is >= `sequence`. */
function placeIn(block: Block, sequence: number): number {
  return 2 * partitionPoint(block.length >>> 1, (i) => (block[2 * i] as number) < sequence);
}

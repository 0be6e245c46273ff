/** Most records per block. */
const BLOCK_MAX = 256;
/** Two neighbouring blocks with no more records than this are merged. */
const MERGE_MAX = 128;

interface Block {
  readonly sequences: number[];
  readonly slots: number[];
}

const NO_BLOCKS: Block[] = [];

/**
 * Slots in the order of their sequences, from 1 up: a B-tree of two levels. Appending costs O(1), and
 * this is what a writer does. Inserting or removing elsewhere costs a binary search and moves at most 256
 * records.
 */
export class SequenceList {
  /** Empty while there is one record at most, as with most writers of a registry. */
  #blocks = NO_BLOCKS;
  #onlySequence = 0;
  #onlySlot = -1;
  #length = 0;

  get length(): number {
    return this.#length;
  }

  /** Adds a sequence, or changes its slot. */
  set(sequence: number, slot: number): void {
    if (this.#length === 0 || this.#onlySequence === sequence) {
      this.#onlySequence = sequence;
      this.#onlySlot = slot;
      this.#length = 1;
      return;
    }
    if (this.#onlySequence !== 0) {
      this.#blocks = [{ sequences: [this.#onlySequence], slots: [this.#onlySlot] }];
      this.#onlySequence = 0;
    }
    const index = Math.min(this.#blockOf(sequence), this.#blocks.length - 1);
    let block = this.#blocks[index] as Block;
    let at = placeIn(block, sequence);
    if (at < block.slots.length && block.sequences[at] === sequence) {
      block.slots[at] = slot;
      return;
    }
    if (block.slots.length === BLOCK_MAX) {
      // A writer usually appends. Then keep the full block and begin a new one, instead of splitting it into
      // two halves.
      const keep = at === BLOCK_MAX && index === this.#blocks.length - 1 ? BLOCK_MAX : BLOCK_MAX >> 1;
      const rest = { sequences: block.sequences.splice(keep), slots: block.slots.splice(keep) };
      this.#blocks.splice(index + 1, 0, rest);
      if (at >= keep) {
        block = rest;
        at -= keep;
      }
    }
    if (at === block.slots.length) {
      block.sequences.push(sequence);
      block.slots.push(slot);
    } else {
      block.sequences.splice(at, 0, sequence);
      block.slots.splice(at, 0, slot);
    }
    this.#length++;
  }

  /** Returns false when the sequence is not in the list. */
  delete(sequence: number): boolean {
    if (this.#isOnly(sequence)) {
      this.#onlySequence = 0;
      this.#length = 0;
      return true;
    }
    const index = this.#blockOf(sequence);
    const block = this.#blocks[index];
    if (!block) return false;
    const at = placeIn(block, sequence);
    if (at >= block.slots.length || block.sequences[at] !== sequence) return false;
    block.sequences.splice(at, 1);
    block.slots.splice(at, 1);
    this.#length--;
    if (block.slots.length === 0) this.#blocks.splice(index, 1);
    else if (!this.#merge(index) && index > 0) this.#merge(index - 1);
    return true;
  }

  /** The slot of a sequence, -1 when there is none. */
  get(sequence: number): number {
    if (this.#isOnly(sequence)) return this.#onlySlot;
    const block = this.#blocks[this.#blockOf(sequence)];
    if (!block) return -1;
    const at = placeIn(block, sequence);
    return at < block.slots.length && block.sequences[at] === sequence ? (block.slots[at] as number) : -1;
  }

  countAfter(after: number): number {
    if (this.#onlySequence > after) return 1;
    let index = this.#blockOf(after + 1);
    const first = this.#blocks[index];
    if (!first) return 0;
    let count = first.slots.length - placeIn(first, after + 1);
    for (index++; index < this.#blocks.length; index++) count += (this.#blocks[index] as Block).slots.length;
    return count;
  }

  /** In ascending order, until `visit` returns false. Do not change the list in the meantime. */
  visitAfter(after: number, visit: (sequence: number, slot: number) => boolean): void {
    if (this.#onlySequence > after) visit(this.#onlySequence, this.#onlySlot);
    for (let index = this.#blockOf(after + 1); index < this.#blocks.length; index++) {
      const block = this.#blocks[index] as Block;
      for (let i = placeIn(block, after + 1); i < block.slots.length; i++) {
        if (!visit(block.sequences[i] as number, block.slots[i] as number)) return;
      }
    }
  }

  #isOnly(sequence: number): boolean {
    return sequence !== 0 && sequence === this.#onlySequence;
  }

  /** The first block whose last sequence is not below this one; the number of blocks when there is none. */
  #blockOf(sequence: number): number {
    let low = 0;
    let high = this.#blocks.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      const block = this.#blocks[middle] as Block;
      if ((block.sequences[block.slots.length - 1] as number) < sequence) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  #merge(index: number): boolean {
    const left = this.#blocks[index];
    const right = this.#blocks[index + 1];
    if (!left || !right || left.slots.length + right.slots.length > MERGE_MAX) return false;
    left.sequences.push(...right.sequences);
    left.slots.push(...right.slots);
    this.#blocks.splice(index + 1, 1);
    return true;
  }
}

/** Index of the first sequence that is not below this one. */
function placeIn(block: Block, sequence: number): number {
  let low = 0;
  let high = block.slots.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((block.sequences[middle] as number) < sequence) low = middle + 1;
    else high = middle;
  }
  return low;
}

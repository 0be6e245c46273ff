import { assert } from '../../../core/util/assert.ts';
import { PAGE_BITS, PAGE_MASK, pageSlots } from './pages.ts';
import type { HashIndexView, RangeSum } from './port.ts';

/**
 * A slot has four words: its position, its fingerprint (low and high), and a link to the next slot in its bucket. The
 * link is that slot's number plus one, so that 0 ends the chain.
 */
const SLOT_WORDS = 4;
/**
 * The index is divided into parts by the upper PART_BITS bits of a position (a key's hash). Each part grows separately,
 * so no single write has to rebuild the whole index.
 */
const PART_BITS = 8;
const PARTS = 1 << PART_BITS;
/** A part doubles its number of buckets when it averages more than this many records per bucket. */
const LOAD_MAX = 4;
/** A tree node has three u32 words: its record count, and the low and high halves of its fingerprint sum. */
const NODE_WORDS = 3;
/** log2 of the maximum number of buckets in a part: the bits of a 32-bit position that do not select the part. */
const BITS_MAX = 32 - PART_BITS;
/** All empty indexes share these. */
const NO_TOP = new Uint32Array(2 * PARTS * NODE_WORDS);
const NO_PARTS: (Part | undefined)[] = Array.from({ length: PARTS }, () => undefined);

interface Part {
  /** log2 of the number of buckets. */
  bits: number;
  count: number;
  /** First slot of each bucket, plus one. */
  heads: Uint32Array;
  /**
   * A complete binary tree over the buckets, in heap order: node 1 is the whole part, and node 2^bits + b is
   * bucket b.
   */
  tree: Uint32Array;
}

/**
 * An index of records by position, which is the keyed hash of a record's key. For every range of positions, it knows
 * the number of records and the sum of their fingerprints. It is a radix tree in typed arrays, whose inner nodes
 * contain the count and sum of everything below them. Positions are evenly spread whoever chooses the keys, so the tree
 * needs no balancing and need not be a B-tree.
 *
 *   top tree, depth 0 to 8 ──> 256 parts ──> each a binary tree over its buckets ──> chains of 2 to 4 slots
 *
 * A write changes one node per level: 20 additions for a million records. Down to the buckets,
 * the sum of a range is read from one node. Memory: 16 bytes per slot and 28 bytes per bucket, so 23 to 30
 * bytes per record. When a part doubles its buckets, 1/256 of all records are moved (4,000 of a million).
 * This is the longest time that a single write takes.
 */
export class HashIndex implements HashIndexView {
  readonly keyId: number;
  readonly #pages: Uint32Array[] = [];
  /** The tree levels above the parts. Its leaves hold the same values as the roots of the parts. */
  #top = NO_TOP;
  /** Parts are made when they are needed, because most stores are small. */
  #parts = NO_PARTS;

  /**
   * `keyId` identifies the hash key with which a StateHash calculates the positions and fingerprints for this index.
   */
  constructor(keyId: number) {
    this.keyId = keyId;
  }

  get size(): number {
    return this.#top[NODE_WORDS] as number;
  }

  /**
   * Adds a slot that is not in the index. All numbers are u32, and slots are numbered from 0 without large
   * gaps.
   */
  add(slot: number, position: number, low: number, high: number): void {
    const at = (slot & PAGE_MASK) * SLOT_WORDS;
    let page = this.#pages[slot >>> PAGE_BITS];
    if (!page || at >= page.length) page = this.#grow(slot);
    const index = position >>> (32 - PART_BITS);
    let part = this.#parts[index];
    if (!part) {
      part = { bits: 0, count: 0, heads: new Uint32Array(1), tree: new Uint32Array(2 * NODE_WORDS) };
      this.#parts[index] = part;
    }
    if (part.count >= LOAD_MAX << part.bits && part.bits < BITS_MAX) this.#split(part);
    const bucket = bucketOf(position, part.bits);
    page[at] = position;
    page[at + 1] = low;
    page[at + 2] = high;
    page[at + 3] = part.heads[bucket] as number;
    part.heads[bucket] = slot + 1;
    part.count++;
    this.#raise(part, position, 1, low, high);
  }

  /**
   * Removes a slot. Returns false when it is not in the index. The caller supplies the position, because a slot that
   * was never added has no stored position that could be trusted.
   */
  remove(slot: number, position: number): boolean {
    const part = this.#parts[position >>> (32 - PART_BITS)];
    if (!part) return false;
    const bucket = bucketOf(position, part.bits);
    let previous = -1;
    for (let link = part.heads[bucket] as number; link !== 0; ) {
      const page = this.#pages[(link - 1) >>> PAGE_BITS] as Uint32Array;
      const at = ((link - 1) & PAGE_MASK) * SLOT_WORDS;
      const next = page[at + 3] as number;
      if (link - 1 === slot) {
        if (previous < 0) part.heads[bucket] = next;
        else (this.#pages[previous >>> PAGE_BITS] as Uint32Array)[(previous & PAGE_MASK) * SLOT_WORDS + 3] = next;
        this.#forget(part, position, page[at + 1] as number, page[at + 2] as number);
        page.fill(0, at, at + SLOT_WORDS);
        return true;
      }
      previous = link - 1;
      link = next;
    }
    return false;
  }

  /** Changes the fingerprint of a slot that is in the index at this position. */
  replace(slot: number, position: number, low: number, high: number): void {
    const at = (slot & PAGE_MASK) * SLOT_WORDS;
    const page = this.#pages[slot >>> PAGE_BITS] as Uint32Array;
    const part = this.#parts[position >>> (32 - PART_BITS)] as Part;
    const oldLow = page[at + 1] as number;
    const moreLow = (low - oldLow) >>> 0;
    const moreHigh = (high - (page[at + 2] as number) - (low < oldLow ? 1 : 0)) >>> 0;
    page[at + 1] = low;
    page[at + 2] = high;
    this.#raise(part, position, 0, moreLow, moreHigh);
  }

  sum(prefix: number, depth: number, out: RangeSum): void {
    assert(depth >= 0 && depth <= 32, `depth ${depth} of a range`);
    if (depth <= PART_BITS) {
      load(this.#top, (1 << depth) + prefix, out);
      return;
    }
    const below = depth - PART_BITS;
    const part = this.#parts[prefix >>> below];
    if (part && below <= part.bits) {
      load(part.tree, (1 << below) + (prefix & ((1 << below) - 1)), out);
      return;
    }
    out.count = 0;
    out.low = 0;
    out.high = 0;
    if (!part) return;
    this.visit(prefix, depth, (_, low, high) => {
      const sum = out.low + low;
      out.count++;
      out.high = (out.high + high + (sum > 0xffffffff ? 1 : 0)) >>> 0;
      out.low = sum >>> 0;
      return true;
    });
  }

  visit(prefix: number, depth: number, visit: (slot: number, low: number, high: number) => boolean): void {
    assert(depth >= 0 && depth <= 32, `depth ${depth} of a range`);
    if (depth <= PART_BITS) {
      const width = PART_BITS - depth;
      for (let i = prefix << width; i < (prefix + 1) << width; i++) {
        const part = this.#parts[i];
        for (let b = 0; part && b < part.heads.length; b++) if (!this.#walk(part, b, 0, 0, visit)) return;
      }
      return;
    }
    const below = depth - PART_BITS;
    const part = this.#parts[prefix >>> below];
    if (!part) return;
    const within = prefix & ((1 << below) - 1);
    if (below > part.bits) {
      this.#walk(part, within >>> (below - part.bits), prefix, depth, visit);
      return;
    }
    const width = part.bits - below;
    for (let b = within << width; b < (within + 1) << width; b++) if (!this.#walk(part, b, 0, 0, visit)) return;
  }

  /** The slot with this position for which `is` returns true; -1 when there is none. */
  find(position: number, is: (slot: number) => boolean): number {
    const part = this.#parts[position >>> (32 - PART_BITS)];
    if (!part) return -1;
    for (let link = part.heads[bucketOf(position, part.bits)] as number; link !== 0; ) {
      const page = this.#pages[(link - 1) >>> PAGE_BITS] as Uint32Array;
      const at = ((link - 1) & PAGE_MASK) * SLOT_WORDS;
      if (page[at] === position && is(link - 1)) return link - 1;
      link = page[at + 3] as number;
    }
    return -1;
  }

  /**
   * Calls `visit` for each slot in a bucket whose position starts with the `depth` bits of `prefix`. Stops and returns
   * false as soon as `visit` returns false.
   */
  #walk(
    part: Part,
    bucket: number,
    prefix: number,
    depth: number,
    visit: (slot: number, low: number, high: number) => boolean,
  ): boolean {
    for (let link = part.heads[bucket] as number; link !== 0; ) {
      const slot = link - 1;
      const page = this.#pages[slot >>> PAGE_BITS] as Uint32Array;
      const at = (slot & PAGE_MASK) * SLOT_WORDS;
      link = page[at + 3] as number;
      const isIn = depth === 0 || (page[at] as number) >>> (32 - depth) === prefix;
      if (isIn && !visit(slot, page[at + 1] as number, page[at + 2] as number)) return false;
    }
    return true;
  }

  /** Returns the page for a slot that has no room yet. */
  #grow(slot: number): Uint32Array {
    if (this.#top === NO_TOP) [this.#top, this.#parts] = [NO_TOP.slice(), NO_PARTS.slice()];
    const page = new Uint32Array(pageSlots(slot) * SLOT_WORDS);
    page.set(this.#pages[slot >>> PAGE_BITS] ?? []);
    this.#pages[slot >>> PAGE_BITS] = page;
    return page;
  }

  #forget(part: Part, position: number, low: number, high: number): void {
    // Subtract (low, high) by adding its two's complement.
    const minusLow = -low >>> 0;
    const minusHigh = (~high + (low === 0 ? 1 : 0)) >>> 0;
    part.count--;
    this.#raise(part, position, -1, minusLow, minusHigh);
  }

  #raise(part: Part, position: number, count: number, low: number, high: number): void {
    raise(part.tree, (1 << part.bits) + bucketOf(position, part.bits), count, low, high);
    raise(this.#top, PARTS + (position >>> (32 - PART_BITS)), count, low, high);
  }

  /**
   * Doubles the buckets. The upper levels of the tree stay the same, and only the new lowest level is
   * calculated.
   */
  #split(part: Part): void {
    const { heads, tree, bits } = part;
    const wider = new Uint32Array(2 * heads.length);
    const taller = new Uint32Array(2 * tree.length);
    taller.set(tree);
    for (let b = 0; b < heads.length; b++) {
      for (let link = heads[b] as number; link !== 0; ) {
        const page = this.#pages[(link - 1) >>> PAGE_BITS] as Uint32Array;
        const at = ((link - 1) & PAGE_MASK) * SLOT_WORDS;
        const next = page[at + 3] as number;
        const bucket = bucketOf(page[at] as number, bits + 1);
        page[at + 3] = wider[bucket] as number;
        wider[bucket] = link;
        add(taller, (2 << bits) + bucket, 1, page[at + 1] as number, page[at + 2] as number);
        link = next;
      }
    }
    part.bits = bits + 1;
    part.heads = wider;
    part.tree = taller;
  }
}

/** The next `bits` bits of a position after those that selected the part. */
function bucketOf(position: number, bits: number): number {
  return bits === 0 ? 0 : (position << PART_BITS) >>> (32 - bits);
}

function add(tree: Uint32Array, node: number, count: number, low: number, high: number): void {
  const at = node * NODE_WORDS;
  const sum = (tree[at + 1] as number) + low;
  tree[at] = (tree[at] as number) + count;
  tree[at + 1] = sum;
  tree[at + 2] = (tree[at + 2] as number) + high + (sum > 0xffffffff ? 1 : 0);
}

/** Adds a count and a sum to a node and to all nodes above it. */
function raise(tree: Uint32Array, leaf: number, count: number, low: number, high: number): void {
  for (let node = leaf; node >= 1; node >>>= 1) add(tree, node, count, low, high);
}

function load(tree: Uint32Array, node: number, out: RangeSum): void {
  out.count = tree[node * NODE_WORDS] as number;
  out.low = tree[node * NODE_WORDS + 1] as number;
  out.high = tree[node * NODE_WORDS + 2] as number;
}

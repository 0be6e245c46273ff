import { partitionPoint } from '../../../core/util/search.ts';
import { PAGE_BITS, PAGE_MASK, pageSlots } from './pages.ts';

const CAPACITY_MIN = 8;

/**
 * The slots of a store's records, ordered by their last local change, newest first: the activity list of "peel back and
 * rumor" (Demers et al. §1.5). Each store moves a new or updated record to the front, so the differences between two
 * stores are usually near the front.
 *
 * A slot that changes is appended to an array. Its earlier entry stays there, unused, until the array is full and is
 * compacted. So a change costs O(1), and the array has at most twice as many entries as there are slots.
 */
export class RecentList {
  /**
   * Parallel arrays with one entry per change, oldest first: the slot that changed, and the change's sequence number
   * (its stamp). An entry is obsolete ("empty") once its slot has changed again.
   */
  #slots = new Uint32Array(CAPACITY_MIN);
  #stamps = new Float64Array(CAPACITY_MIN);
  #end = 0;
  length = 0;
  /** The present stamp of each slot, 0 = not in the list. */
  readonly #present: Float64Array[] = [];
  /** Stamp of the newest change. Later changes have larger ones. */
  stamp = 0;

  /** Moves a slot to the front. */
  touch(slot: number): void {
    this.remove(slot);
    let page = this.#present[slot >>> PAGE_BITS];
    if (!page || (slot & PAGE_MASK) >= page.length) {
      const larger = new Float64Array(pageSlots(slot));
      larger.set(page ?? []);
      this.#present[slot >>> PAGE_BITS] = page = larger;
    }
    if (this.#end === this.#slots.length) this.#compact();
    this.stamp++;
    page[slot & PAGE_MASK] = this.stamp;
    this.#slots[this.#end] = slot;
    this.#stamps[this.#end++] = this.stamp;
    this.length++;
  }

  /** Removes a slot if it is in the list. */
  remove(slot: number): void {
    if (this.stampOf(slot) === 0) return;
    (this.#present[slot >>> PAGE_BITS] as Float64Array)[slot & PAGE_MASK] = 0;
    this.length--;
  }

  /** Calls `visit` with the slots whose stamp is below `before`, newest first, until it returns false. */
  visitBefore(before: number, visit: (slot: number, stamp: number) => boolean): void {
    const end = partitionPoint(this.#end, (i) => (this.#stamps[i] as number) < before);
    for (let at = end - 1; at >= 0; at--) {
      const slot = this.#slots[at] as number;
      const stamp = this.#stamps[at] as number;
      if (this.stampOf(slot) === stamp && !visit(slot, stamp)) return;
    }
  }

  /** The stamp of the slot's last change; 0 when it is not in the list. */
  stampOf(slot: number): number {
    return this.#present[slot >>> PAGE_BITS]?.[slot & PAGE_MASK] ?? 0;
  }

  /** Removes the obsolete entries from the arrays. Moves to larger arrays when that frees too little room. */
  #compact(): void {
    const slots = this.#slots;
    const stamps = this.#stamps;
    if (2 * this.length > slots.length) {
      this.#slots = new Uint32Array(2 * slots.length);
      this.#stamps = new Float64Array(2 * slots.length);
    }
    let kept = 0;
    for (let at = 0; at < this.#end; at++) {
      const slot = slots[at] as number;
      const stamp = stamps[at] as number;
      if (this.stampOf(slot) !== stamp) continue;
      this.#slots[kept] = slot;
      this.#stamps[kept++] = stamp;
    }
    this.#end = kept;
  }
}

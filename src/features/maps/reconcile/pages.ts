/** A page holds 2^PAGE_BITS slots. A table grows by adding a page, so that a large one is never copied. */
export const PAGE_BITS = 10;
export const PAGE_MASK = (1 << PAGE_BITS) - 1;
const FIRST_SLOTS = 8;

/** The number of slots of a page that is to hold `slot`. The first page doubles, because most maps are small. */
export function pageSlots(slot: number): number {
  return slot > PAGE_MASK ? PAGE_MASK + 1 : Math.max(FIRST_SLOTS, 2 ** (32 - Math.clz32(slot)));
}

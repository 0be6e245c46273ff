import type { Arena } from '../contract.ts';
import { align8, DIGEST, DIGEST_CELL, DIGEST_ITEM, HEADER, KERNEL_ID } from '../layout.ts';
import { allocateArena, checkArenaEnd, checkArenaHeader, checkCount, writeArenaHeader } from './header.ts';

/** Capacities of a digest. */
export interface DigestArenaOptions {
  /** The maximum number of rows in a table of which a digest is computed. */
  readonly capacity: number;
  /** Maximum number of cells of a sketch, ours or theirs. Default 6144, enough for about 4,000 differing items. */
  readonly cellCapacity?: number;
  /** Maximum number of ranges. Default 1024. */
  readonly rangeCapacity?: number;
  /** Maximum number of names that peel() can find or match() can look for. Default 8192. */
  readonly nameCapacity?: number;
}

type Sizes = Required<DigestArenaOptions> & { readonly lookupSize: number };

/** Offsets of the sections. */
export interface DigestSections extends Sizes {
  readonly itemsOffset: number;
  readonly rangesOffset: number;
  readonly ownCellsOffset: number;
  readonly theirCellsOffset: number;
  readonly namesOffset: number;
  readonly slotsOffset: number;
  readonly lookupOffset: number;
  readonly end: number;
}

const ROWS_MAX = 1 << 21;
/** The maximum number of cells. Below 2^21, positions in a sketch can be calculated exactly with doubles. */
const CELLS_MAX = 1 << 20;
const LOOKUP_BYTES = 8;

function sectionsOf(sizes: Sizes): DigestSections {
  const { capacity, cellCapacity, rangeCapacity, nameCapacity, lookupSize } = sizes;
  const itemsOffset = DIGEST.itemsOffset;
  const rangesOffset = itemsOffset + capacity * DIGEST_ITEM.stride;
  const ownCellsOffset = rangesOffset + rangeCapacity * 8;
  const theirCellsOffset = ownCellsOffset + cellCapacity * DIGEST_CELL.stride;
  const namesOffset = theirCellsOffset + cellCapacity * DIGEST_CELL.stride;
  const slotsOffset = namesOffset + align8(nameCapacity * 4);
  const lookupOffset = slotsOffset + align8(capacity * 4);
  return {
    ...sizes,
    itemsOffset,
    rangesOffset,
    ownCellsOffset,
    theirCellsOffset,
    namesOffset,
    slotsOffset,
    lookupOffset,
    end: lookupOffset + lookupSize * LOOKUP_BYTES,
  };
}

/** Creates the arena of a digest kernel. Its hash key is zero until the caller writes one. */
export function createDigestArena(options: DigestArenaOptions): Arena {
  const { capacity, cellCapacity = 6144, rangeCapacity = 1024, nameCapacity = 8192 } = options;
  checkCount('capacity', capacity, 1, ROWS_MAX);
  checkCount('cellCapacity', cellCapacity, 4, CELLS_MAX);
  checkCount('rangeCapacity', rangeCapacity, 1, 1 << 16);
  checkCount('nameCapacity', nameCapacity, 1, CELLS_MAX);
  let lookupSize = 2;
  while (lookupSize < 2 * nameCapacity) lookupSize *= 2;
  const { end } = sectionsOf({ capacity, cellCapacity, rangeCapacity, nameCapacity, lookupSize });
  const arena = allocateArena(end, false);
  writeArenaHeader(arena, KERNEL_ID.digest, capacity);
  const u32 = new Uint32Array(arena, 0, DIGEST.itemsOffset / 4);
  u32[DIGEST.cellCapacity / 4] = cellCapacity;
  u32[DIGEST.rangeCapacity / 4] = rangeCapacity;
  u32[DIGEST.nameCapacity / 4] = nameCapacity;
  u32[DIGEST.lookupSize / 4] = lookupSize;
  return arena;
}

/** Sections of an existing arena. Throws ERR_ARENA_INVALID when it is not a digest, or too short. */
export function digestSections(arena: Arena): DigestSections {
  checkArenaHeader(arena, KERNEL_ID.digest, 'digest');
  checkArenaEnd(arena, DIGEST.itemsOffset, 'digest');
  const u32 = new Uint32Array(arena, 0, DIGEST.itemsOffset / 4);
  const word = (offset: number): number => u32[offset / 4] as number;
  const lookupSize = word(DIGEST.lookupSize);
  const capacity = word(HEADER.capacity);
  const nameCapacity = word(DIGEST.nameCapacity);
  const cellCapacity = word(DIGEST.cellCapacity);
  const rangeCapacity = word(DIGEST.rangeCapacity);
  const isSane =
    lookupSize >= 2 &&
    (lookupSize & (lookupSize - 1)) === 0 &&
    lookupSize >= 2 * nameCapacity &&
    capacity <= ROWS_MAX &&
    nameCapacity <= CELLS_MAX &&
    cellCapacity <= CELLS_MAX;
  const sections = sectionsOf({ capacity, cellCapacity, rangeCapacity, nameCapacity, lookupSize });
  checkArenaEnd(arena, isSane ? sections.end : Number.POSITIVE_INFINITY, 'digest');
  return sections;
}

/**
 * Makes an arena for larger tables. It keeps the other sizes but copies no data, because a digest has no content
 * between calls.
 */
export function grownDigestArena(old: Arena, options: { readonly capacity: number }): Arena {
  const sizes = digestSections(old);
  return createDigestArena({ ...sizes, capacity: Math.max(sizes.capacity, options.capacity) });
}

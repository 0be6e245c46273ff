import type { Arena } from '../contract.ts';
import { align8, BLOCK_BYTES_MAX, HEADER, INTERNER, INTERNER_ENTRY, KERNEL_ID } from '../layout.ts';
import { allocateArena, checkArenaEnd, checkArenaHeader, checkCount, writeArenaHeader } from './header.ts';

export interface InternerArenaOptions {
  /** Maximum number of byte strings at the same time. */
  readonly capacity: number;
  /** Heap size for the strings, bytes. Each string takes the smallest of BLOCK_SIZES that holds it. */
  readonly heapBytes: number;
  /**
   * Seed of the hash function. With random seeds an attacker cannot prepare names that collide. Default 0.
   */
  readonly hashSeed?: number;
  /** True when other threads read names and profiles. Default false. */
  readonly shared?: boolean;
}

/** Absolute byte offsets of the sections. */
export interface InternerSections {
  readonly capacity: number;
  readonly bucketCount: number;
  readonly heapBytes: number;
  readonly entriesOffset: number;
  readonly heapOffset: number;
  readonly end: number;
}

/**
 * The sizes of blocks. A freed block can be reused only for the same size, which is why there are few sizes. The
 * longest name and the longest profile fit into 560 bytes. Each size is a multiple of 16.
 */
export const BLOCK_SIZES = [16, 32, 64, 128, 256, 560, BLOCK_BYTES_MAX] as const;

const CAPACITY_MAX = 1 << 24;
const HEAP_BYTES_MAX = 0x7ffffff0;

/** Index in `u32` of the entry of an id. */
export function internerEntry(u32: Uint32Array, id: number): number {
  const entriesOffset = INTERNER.bucketsOffset + (u32[INTERNER.bucketCount >>> 2] as number) * 4;
  return (entriesOffset + (id - 1) * INTERNER_ENTRY.stride) >>> 2;
}

/** Reads the sections from the header. Throws ERR_ARENA_INVALID when they do not fit into the arena. */
export function internerSections(arena: Arena): InternerSections {
  checkArenaHeader(arena, KERNEL_ID.interner, 'interner');
  const u32 = new Uint32Array(arena, 0, INTERNER.headsOffset / 4);
  const capacity = u32[HEADER.capacity / 4] as number;
  const bucketCount = u32[INTERNER.bucketCount / 4] as number;
  const heapBytes = u32[INTERNER.heapBytes / 4] as number;
  const entriesOffset = INTERNER.bucketsOffset + bucketCount * 4;
  const heapOffset = entriesOffset + capacity * INTERNER_ENTRY.stride;
  const end = heapOffset + heapBytes;
  const isPower = bucketCount >= 2 && (bucketCount & (bucketCount - 1)) === 0;
  checkArenaEnd(arena, isPower ? end : Number.POSITIVE_INFINITY, 'interner');
  return { capacity, bucketCount, heapBytes, entriesOffset, heapOffset, end };
}

/** Makes an empty interner. */
export function createInternerArena(options: InternerArenaOptions): Arena {
  checkCount('capacity', options.capacity, 1, CAPACITY_MAX);
  checkCount('heapBytes', options.heapBytes, 0, HEAP_BYTES_MAX);
  const heapBytes = (options.heapBytes + 15) & ~15;
  let bucketCount = 2;
  while (bucketCount < 2 * options.capacity) bucketCount *= 2;
  const heapOffset = INTERNER.bucketsOffset + bucketCount * 4 + options.capacity * INTERNER_ENTRY.stride;
  const arena = allocateArena(align8(heapOffset + heapBytes), options.shared ?? false);
  writeArenaHeader(arena, KERNEL_ID.interner, options.capacity);
  const u32 = new Uint32Array(arena, 0, INTERNER.headsOffset / 4);
  u32[INTERNER.bucketCount / 4] = bucketCount;
  u32[INTERNER.heapBytes / 4] = heapBytes;
  u32[INTERNER.hashSeed / 4] = (options.hashSeed ?? 0) >>> 0;
  return arena;
}

/**
 * Bytes of the heap that strings use. `heapTop` can be much larger, because freed blocks are kept for strings
 * of the same size.
 */
export function internerUsedBytes(arena: Arena): number {
  const { entriesOffset } = internerSections(arena);
  const u32 = new Uint32Array(arena, 0, arena.byteLength >>> 2);
  const idTop = u32[INTERNER.idTop / 4] as number;
  let used = 0;
  for (let id = 1; id <= idTop; id++) {
    const entry = (entriesOffset + (id - 1) * INTERNER_ENTRY.stride) >>> 2;
    if (u32[entry + INTERNER_ENTRY.refs / 4] !== 0)
      used += blockBytes(u32[entry + INTERNER_ENTRY.length / 4] as number);
  }
  return used;
}

/** Index of the smallest of BLOCK_SIZES that holds this length. The length is at most BLOCK_BYTES_MAX. */
export function blockClassOf(length: number): number {
  let blockClass = 0;
  while ((BLOCK_SIZES[blockClass] as number) < length) blockClass++;
  return blockClass;
}

/** Bytes that a string of this length takes in the heap. */
function blockBytes(length: number): number {
  return BLOCK_SIZES[blockClassOf(length)] as number;
}

/**
 * Makes a larger arena with the same strings under the same ids. The hash chains are rebuilt in ascending id order, so
 * the newest id comes first, as in a new interner.
 *
 * The new heap is compacted, so it has no free blocks. Otherwise a member could fill our memory by growing its metadata
 * step by step: each step leaves a free block of a size that is not needed again.
 */
export function grownInternerArena(old: Arena, options: { capacity?: number; heapBytes?: number }): Arena {
  const from = internerSections(old);
  const capacity = options.capacity ?? from.capacity;
  const heapBytes = options.heapBytes ?? from.heapBytes;
  checkCount('capacity', capacity, from.capacity, CAPACITY_MAX);
  checkCount('heapBytes', heapBytes, from.heapBytes, HEAP_BYTES_MAX);
  const oldU8 = new Uint8Array(old);
  const oldU32 = new Uint32Array(old, 0, INTERNER.headsOffset / 4);
  const arena = createInternerArena({
    capacity,
    heapBytes,
    hashSeed: oldU32[INTERNER.hashSeed / 4] as number,
    shared: old instanceof SharedArrayBuffer,
  });
  const to = internerSections(arena);
  const u8 = new Uint8Array(arena);
  const u32 = new Uint32Array(arena, 0, arena.byteLength >>> 2);
  for (const field of [
    HEADER.live,
    HEADER.seq,
    HEADER.changeCount,
    INTERNER.freeId,
    INTERNER.idTop,
    INTERNER.hashKey,
    INTERNER.hashKey + 4,
    INTERNER.hashKey + 8,
    INTERNER.hashKey + 12,
    INTERNER.hashEpoch,
  ]) {
    u32[field / 4] = oldU32[field / 4] as number;
  }
  u8.set(oldU8.subarray(from.entriesOffset, from.heapOffset), to.entriesOffset);

  const idTop = u32[INTERNER.idTop / 4] as number;
  // If the old heap has no free blocks, move all strings in one copy. For 65,536 strings, that takes 3 ms instead of
  // 15.
  const oldTop = oldU32[INTERNER.heapTop / 4] as number;
  const hasHoles = internerUsedBytes(old) !== oldTop;
  if (!hasHoles) u8.set(oldU8.subarray(from.heapOffset, from.heapOffset + oldTop), to.heapOffset);
  let top = 0;
  for (let id = 1; id <= idTop; id++) {
    const entry = (to.entriesOffset + (id - 1) * INTERNER_ENTRY.stride) >>> 2;
    if (u32[entry + INTERNER_ENTRY.refs / 4] === 0) continue; // Skip free entries: in them, `next` links the free ids.
    if (hasHoles) {
      const length = u32[entry + INTERNER_ENTRY.length / 4] as number;
      const start = from.heapOffset + (u32[entry + INTERNER_ENTRY.offset / 4] as number);
      u8.set(oldU8.subarray(start, start + length), to.heapOffset + top);
      u32[entry + INTERNER_ENTRY.offset / 4] = top;
      top += blockBytes(length);
    }
    const bucket =
      (INTERNER.bucketsOffset >>> 2) + ((u32[entry + INTERNER_ENTRY.hash / 4] as number) & (to.bucketCount - 1));
    u32[entry + INTERNER_ENTRY.next / 4] = u32[bucket] as number;
    u32[bucket] = id;
  }
  u32[INTERNER.heapTop / 4] = hasHoles ? top : oldTop;
  return arena;
}

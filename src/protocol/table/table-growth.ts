import { BLOCK_SIZES, grownInternerArena, internerUsedBytes } from '../../kernels/arenas/interner.ts';
import { grownMemberTableArena, raiseHome } from '../../kernels/arenas/member-table.ts';
import { type EngineKernels, type Interner, NEED } from '../../kernels/contract.ts';
import { BLOCK_BYTES_MAX, HEADER, INTERNER, TABLE } from '../../kernels/layout.ts';
import { COPIED_BYTES_MAX } from '../../util/bytes.ts';
import type { Context } from './context.ts';

/**
 * A large table or interner gets room for so many members at once, because the next copy would stop the
 * engine. Memory that is never written costs nothing. An interner gets one block of each size that
 * a member can use, for each member. So its heap never fills, however the lengths of metadata change.
 */
const LEAP = { members: 131_072, bytes: BLOCK_SIZES.slice(0, -1).reduce((sum, size) => sum + size, 0) } as const;
/** From which size they count as large. The sizes differ, so that they are not copied in the same turn. */
const LARGE = { rows: 32_768, ids: 16_384 } as const;

/** Room in an interner for the name or the profile of a usual member, bytes. */
const USUAL_BYTES = 64;

/**
 * Makes room for the members of a long list at once. Doubling would copy everything several times, and other
 * threads keep each outgrown arena until their next garbage collection.
 */
export function reserveTable({ config, kernels, unverified }: Context, members: number): void {
  const { table, names, profiles } = kernels;
  const capacity = Math.min(
    unverified.membersMax(config.membersMax),
    LARGE.ids,
    2 ** Math.ceil(Math.log2(members + 1)),
  );
  if (capacity <= 2 * table.capacity) return;
  for (const interner of [names, profiles]) {
    if (interner.capacity >= capacity) continue;
    const heapBytes = Math.max(interner.u32[INTERNER.heapBytes >>> 2] as number, capacity * USUAL_BYTES);
    interner.rehome(grownInternerArena(interner.arena, { capacity, heapBytes }));
  }
  const before = table.u32;
  table.rehome(grownMemberTableArena(table.arena, { capacity, nameCapacity: nameCapacityOf(kernels) }));
  raiseHome(before, table.u32);
}

/** Enlarges what a merge needs (NEED). Returns false when the limit of members is reached. */
export function growTable({ config, kernels, unverified }: Context, need: number): boolean {
  const { table, names, profiles } = kernels;
  if (need === NEED.out) {
    table.rehome(
      grownMemberTableArena(table.arena, { outCapacity: 2 * (table.u32[TABLE.outCapacity >>> 2] as number) }),
    );
    return true;
  }
  if (need === NEED.rows) {
    const wanted = Math.max(2 * table.capacity, table.capacity >= LARGE.rows ? LEAP.members : 0);
    const capacity = Math.min(unverified.membersMax(config.membersMax), wanted);
    if (capacity <= table.capacity) return false;
    table.rehome(grownMemberTableArena(table.arena, { capacity }));
  } else if (need === NEED.profiles) {
    grow(profiles, config.membersMax);
    // Move the rows together with the data that they refer to. So another thread that still reads the old
    // arenas finds them complete.
    if (table.arena instanceof SharedArrayBuffer) table.rehome(grownMemberTableArena(table.arena, {}));
  } else {
    // Names are shared: another engine may have made the interner larger than our index by name.
    if ((table.u32[TABLE.nameCapacity >>> 2] as number) > names.capacity) grow(names, config.membersMax);
    table.rehome(grownMemberTableArena(table.arena, { nameCapacity: nameCapacityOf(kernels) }));
  }
  return true;
}

/**
 * Makes room for more ids, more bytes, or both. When half of the heap consists of freed blocks, packing is
 * enough.
 */
function grow(interner: Interner, membersMax: number): void {
  const { u32, capacity } = interner;
  const heapBytes = u32[INTERNER.heapBytes >>> 2] as number;
  const ids = u32[HEADER.live >>> 2] as number;
  const usedBytes = internerUsedBytes(interner.arena);
  const isPacked = 2 * (usedBytes + BLOCK_BYTES_MAX) > heapBytes;
  // A member that changes needs a second id for a moment.
  const least = usedBytes > COPIED_BYTES_MAX || ids >= LARGE.ids ? Math.min(membersMax, LEAP.members) + 1 : 0;
  interner.rehome(
    grownInternerArena(interner.arena, {
      capacity: Math.max(least, ids >= capacity ? 2 * capacity : capacity),
      heapBytes: Math.max(least * LEAP.bytes, isPacked ? 2 * heapBytes : heapBytes),
    }),
  );
}

/** Room in the table for each id of the names. It never shrinks. */
function nameCapacityOf({ names, table }: EngineKernels): number {
  return Math.max(names.capacity, (table.u32[TABLE.nameCapacity >>> 2] as number) - 1);
}

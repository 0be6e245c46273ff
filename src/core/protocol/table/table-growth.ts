import { BLOCK_SIZES, grownInternerArena, internerUsedBytes } from '../../kernels/arenas/interner.ts';
import { bumpArenaEpoch, grownMemberTableArena, type MemberTableSizes } from '../../kernels/arenas/member-table.ts';
import { type Arena, type EngineKernels, type Interner, NEED } from '../../kernels/contract.ts';
import { BLOCK_BYTES_MAX, HEADER, INTERNER, TABLE } from '../../kernels/layout.ts';
import { COPIED_BYTES_MAX } from '../../util/bytes.ts';
import type { Context } from './context.ts';

/**
 * Once a table or an interner is large (see LARGE), it grows to LEAP.members in one step, because copying it again
 * later would stall the engine. Memory that is never written costs nothing.
 *
 * An interner then also gets LEAP.bytes of heap per member: one block of every size that a name or profile can need. So
 * its heap never fills, however the lengths of metadata change.
 */
const LEAP = { members: 131_072, bytes: BLOCK_SIZES.slice(0, -1).reduce((sum, size) => sum + size, 0) } as const;
/** The sizes from which a table (rows) and an interner (ids) count as large. */
const LARGE = { rows: 32_768, ids: 16_384 } as const;

/** Interner bytes for the name or the profile of a typical member. */
const USUAL_BYTES = 64;

/**
 * Reserves capacity for all members of a long list in one step. Growing by repeated doubling would copy everything
 * several times. It would also waste memory, because other threads keep each outgrown arena until their next garbage
 * collection.
 */
export function reserveTable({ config, kernels, unverified }: Context, members: number): void {
  const { table, names, profiles } = kernels;
  const capacity = Math.min(
    unverified.membersMax(config.membersMax),
    LARGE.ids,
    2 ** Math.ceil(Math.log2(members + 1)),
  );
  if (capacity <= 2 * table.capacity) return;
  const before = { names: names.arena, profiles: profiles.arena };
  for (const interner of [names, profiles]) {
    if (interner.capacity >= capacity) continue;
    const heapBytes = Math.max(interner.u32[INTERNER.heapBytes >>> 2] as number, capacity * USUAL_BYTES);
    interner.setArena(grownInternerArena(interner.arena, { capacity, heapBytes }));
  }
  moveTable(kernels, before, { capacity, nameCapacity: nameCapacityOf(kernels) });
}

/** Grows the resource that a merge has run out of. `need` is a value of NEED. Returns false at the limit of members. */
export function growTable({ config, kernels, unverified }: Context, need: number): boolean {
  const { table, names, profiles } = kernels;
  const before = { names: names.arena, profiles: profiles.arena };
  if (need === NEED.out)
    moveTable(kernels, before, { outCapacity: 2 * (table.u32[TABLE.outCapacity >>> 2] as number) });
  else if (need === NEED.rows) {
    const wanted = Math.max(2 * table.capacity, table.capacity >= LARGE.rows ? LEAP.members : 0);
    const capacity = Math.min(unverified.membersMax(config.membersMax), wanted);
    if (capacity <= table.capacity) return false;
    moveTable(kernels, before, { capacity });
  } else if (need === NEED.profiles) {
    grow(profiles, config.membersMax);
    if (table.arena instanceof SharedArrayBuffer) moveTable(kernels, before, {});
  } else {
    // There is no room for another name id, either in the name interner or in the table's index by name id. Engines
    // share the interner, so another engine may have grown it already. Then only our index has to grow. Grow the
    // interner only if our index already covers all its ids.
    if ((table.u32[TABLE.nameCapacity >>> 2] as number) > names.capacity) grow(names, config.membersMax);
    moveTable(kernels, before, { nameCapacity: nameCapacityOf(kernels) });
  }
  return true;
}

/**
 * Moves the table to a new arena. `before` holds the arenas that the two interners had before this growth.
 *
 * If the table is in shared memory, the interners move too, unless they have just moved. Other threads keep reading the
 * old table for a while, and look up its ids in the old interners. If an interner stayed in place, the engine could
 * reuse ids that the old rows still refer to.
 */
function moveTable(
  { table, names, profiles }: EngineKernels,
  before: { readonly names: Arena; readonly profiles: Arena },
  sizes: Partial<MemberTableSizes>,
): void {
  if (table.arena instanceof SharedArrayBuffer) {
    if (names.arena === before.names) names.setArena(grownInternerArena(names.arena, {}));
    if (profiles.arena === before.profiles) profiles.setArena(grownInternerArena(profiles.arena, {}));
  }
  const outgrown = table.u32;
  table.setArena(grownMemberTableArena(table.arena, sizes));
  bumpArenaEpoch(outgrown, table.u32);
}

/**
 * Rebuilds an interner with room for more ids, more bytes, or both. Rebuilding compacts the heap, so the heap need not
 * grow if less than about half of it is in use.
 */
function grow(interner: Interner, membersMax: number): void {
  const { u32, capacity } = interner;
  const heapBytes = u32[INTERNER.heapBytes >>> 2] as number;
  const ids = u32[HEADER.live >>> 2] as number;
  const usedBytes = internerUsedBytes(interner.arena);
  const isPacked = 2 * (usedBytes + BLOCK_BYTES_MAX) > heapBytes;
  // A large interner grows to its final size in one step (see LEAP). The + 1 is a spare id, because a member whose
  // profile changes briefly holds both the old id and the new one.
  const least = usedBytes > COPIED_BYTES_MAX || ids >= LARGE.ids ? Math.min(membersMax, LEAP.members) + 1 : 0;
  interner.setArena(
    grownInternerArena(interner.arena, {
      capacity: Math.max(least, ids >= capacity ? 2 * capacity : capacity),
      heapBytes: Math.max(least * LEAP.bytes, isPacked ? 2 * heapBytes : heapBytes),
    }),
  );
}

/** The table's capacity for name ids. It never shrinks. */
function nameCapacityOf({ names, table }: EngineKernels): number {
  return Math.max(names.capacity, (table.u32[TABLE.nameCapacity >>> 2] as number) - 1);
}

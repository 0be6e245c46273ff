import { grownInternerArena, internerUsedBytes } from '../kernels/arenas/interner.ts';
import { grownMemberTableArena } from '../kernels/arenas/member-table.ts';
import { type Interner, NEED } from '../kernels/contract.ts';
import { BLOCK_BYTES_MAX, HEADER, INTERNER, TABLE } from '../kernels/layout.ts';
import { COPIED_BYTES_MAX } from '../util/bytes.ts';
import type { Context } from './context.ts';

/** A large interner gets room for at most so many members at once, and so many bytes for each. */
const LEAP = { members: 131_072, bytes: 1024 } as const;

/** Enlarges what a merge needs (NEED). Returns false when the limit of members is reached. */
export function growTable({ config, kernels, strangers }: Context, need: number): boolean {
  const { table, names, profiles } = kernels;
  if (need === NEED.out) {
    table.rehome(
      grownMemberTableArena(table.arena, { outCapacity: 2 * (table.u32[TABLE.outCapacity >>> 2] as number) }),
    );
    return true;
  }
  if (need === NEED.rows) {
    const capacity = Math.min(strangers.membersMax(config.membersMax), 2 * table.capacity);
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
    const nameCapacity = Math.max(names.capacity, (table.u32[TABLE.nameCapacity >>> 2] as number) - 1);
    table.rehome(grownMemberTableArena(table.arena, { nameCapacity }));
  }
  return true;
}

/**
 * Makes room for more ids, more bytes, or both. When half of the heap consists of freed blocks, packing is
 * enough. A large interner gets all the room that it may need, because the next copy would stop the engine.
 * Memory that is never written costs nothing.
 */
function grow(interner: Interner, membersMax: number): void {
  const { u32, capacity } = interner;
  const heapBytes = u32[INTERNER.heapBytes >>> 2] as number;
  const isFull = (u32[HEADER.live >>> 2] as number) >= capacity;
  const usedBytes = internerUsedBytes(interner.arena);
  const isPacked = 2 * (usedBytes + BLOCK_BYTES_MAX) > heapBytes;
  // A member that changes needs a second id for a moment.
  const least = usedBytes > COPIED_BYTES_MAX ? Math.min(membersMax, LEAP.members) + 1 : 0;
  interner.rehome(
    grownInternerArena(interner.arena, {
      capacity: Math.max(least, isFull ? 2 * capacity : capacity),
      heapBytes: Math.max(least * LEAP.bytes, isPacked ? 2 * heapBytes : heapBytes),
    }),
  );
}

import { sfc32Seed } from '../../util/prng.ts';
import type { Arena } from '../contract.ts';
import { align8, CHANGE, HEADER, KERNEL_ID, ROW, TABLE } from '../layout.ts';
import { allocateArena, checkArenaEnd, checkArenaHeader, checkCount, writeArenaHeader } from './header.ts';

export interface MemberTableArenaOptions {
  /** Maximum number of members that can be known, dead ones included. At most 2^21. */
  readonly capacity: number;
  /** Capacity of the interner of names that belongs to this table. */
  readonly nameCapacity: number;
  /** Capacity of the output list in which one call, such as merge(), reports changed members. Default 1024. */
  readonly outCapacity?: number;
  /**
   * Working space of sample(), in slots. At least three times the largest count that will be asked for.
   * Default 64.
   */
  readonly pickCapacity?: number;
  /** Determines the order of probing and every random choice. */
  readonly rngSeed: number;
  /** The port that replaces port 0 in received messages (protocol §7.6). Default 0. */
  readonly defaultPort?: number;
  /**
   * How long a member must be dead before a node at another address may reuse its name, ms. Default 0 = never (protocol
   * §9.2).
   */
  readonly deadReclaimMs?: number;
  /** True when other threads read the members. Default false. */
  readonly shared?: boolean;
}

export type MemberTableSizes = Pick<MemberTableSections, 'capacity' | 'nameCapacity' | 'outCapacity' | 'pickCapacity'>;

/**
 * The capacities of the table's sections, and their byte offsets in the arena. `nameCapacity` is the length of the
 * section `slotOf`, which maps name ids to slots.
 */
export interface MemberTableSections {
  readonly capacity: number;
  readonly nameCapacity: number;
  readonly outCapacity: number;
  readonly pickCapacity: number;
  readonly outOffset: number;
  readonly picksOffset: number;
  readonly rowsOffset: number;
  readonly orderOffset: number;
  readonly slotOfOffset: number;
  readonly end: number;
}

/** The maximum number of rows. It is the largest bound that sfc32Below() supports for choosing a random row. */
const CAPACITY_MAX = 1 << 21;
const LENGTH_MAX = 1 << 24;

function layOut(sizes: MemberTableSizes): MemberTableSections {
  const { outOffset } = TABLE;
  const picksOffset = outOffset + sizes.outCapacity * CHANGE.stride;
  const rowsOffset = picksOffset + align8(sizes.pickCapacity * 4);
  const orderOffset = rowsOffset + sizes.capacity * ROW.stride;
  const slotOfOffset = orderOffset + align8(sizes.capacity * 4);
  const end = slotOfOffset + align8(sizes.nameCapacity * 4);
  return { ...sizes, outOffset, picksOffset, rowsOffset, orderOffset, slotOfOffset, end };
}

/** Reads the sections from the header. Throws ERR_ARENA_INVALID when they do not fit into the arena. */
export function memberTableSections(arena: Arena): MemberTableSections {
  checkArenaHeader(arena, KERNEL_ID.memberTable, 'member table');
  checkArenaEnd(arena, TABLE.outOffset, 'member table');
  const u32 = new Uint32Array(arena, 0, TABLE.outOffset / 4);
  const word = (offset: number): number => u32[offset / 4] as number;
  const sections = layOut({
    capacity: word(HEADER.capacity),
    nameCapacity: word(TABLE.nameCapacity),
    outCapacity: word(TABLE.outCapacity),
    pickCapacity: word(TABLE.pickCapacity),
  });
  const isSane =
    sections.capacity <= CAPACITY_MAX &&
    Math.max(sections.nameCapacity, sections.outCapacity, sections.pickCapacity) <= LENGTH_MAX + 1;
  checkArenaEnd(arena, isSane ? sections.end : Number.POSITIVE_INFINITY, 'member table');
  return sections;
}

/** Creates an empty table. It takes 40 bytes per member, and 32 per entry of the change list (`outCapacity`). */
export function createMemberTableArena(options: MemberTableArenaOptions): Arena {
  const outCapacity = options.outCapacity ?? 1024;
  const pickCapacity = options.pickCapacity ?? 64;
  checkCount('capacity', options.capacity, 1, CAPACITY_MAX);
  checkCount('nameCapacity', options.nameCapacity, 1, LENGTH_MAX);
  checkCount('outCapacity', outCapacity, 1, LENGTH_MAX);
  checkCount('pickCapacity', pickCapacity, 1, LENGTH_MAX);
  checkCount('defaultPort', options.defaultPort ?? 0, 0, 65535);
  const sections = layOut({
    capacity: options.capacity,
    nameCapacity: options.nameCapacity + 1,
    outCapacity,
    pickCapacity,
  });
  const arena = allocateArena(sections.end, options.shared ?? false);
  writeArenaHeader(arena, KERNEL_ID.memberTable, options.capacity);
  const u32 = new Uint32Array(arena, 0, TABLE.outOffset / 4);
  u32[TABLE.nameCapacity / 4] = sections.nameCapacity;
  u32[TABLE.outCapacity / 4] = outCapacity;
  u32[TABLE.pickCapacity / 4] = pickCapacity;
  u32[TABLE.defaultPort / 4] = options.defaultPort ?? 0;
  new Float64Array(arena, TABLE.deadReclaimMs, 1)[0] = options.deadReclaimMs ?? 0;
  sfc32Seed(u32, HEADER.prng / 4, options.rngSeed);
  return arena;
}

/**
 * Copies the table into a larger arena. Members keep their slots and generations, and the list of changes and the PRNG
 * state are preserved.
 */
export function grownMemberTableArena(old: Arena, options: Partial<MemberTableSizes>): Arena {
  const from = memberTableSections(old);
  const capacity = options.capacity ?? from.capacity;
  const nameCapacity = options.nameCapacity ?? from.nameCapacity - 1;
  const outCapacity = options.outCapacity ?? from.outCapacity;
  const pickCapacity = options.pickCapacity ?? from.pickCapacity;
  checkCount('capacity', capacity, from.capacity, CAPACITY_MAX);
  checkCount('nameCapacity', nameCapacity, from.nameCapacity - 1, LENGTH_MAX);
  checkCount('outCapacity', outCapacity, from.outCapacity, LENGTH_MAX);
  checkCount('pickCapacity', pickCapacity, from.pickCapacity, LENGTH_MAX);
  const to = layOut({ capacity, nameCapacity: nameCapacity + 1, outCapacity, pickCapacity });
  const arena = allocateArena(to.end, old instanceof SharedArrayBuffer);
  const source = new Uint8Array(old);
  const target = new Uint8Array(arena);
  target.set(source.subarray(0, TABLE.outOffset));
  writeArenaHeader(arena, KERNEL_ID.memberTable, capacity);
  const u32 = new Uint32Array(arena, 0, TABLE.outOffset / 4);
  u32[TABLE.nameCapacity / 4] = to.nameCapacity;
  u32[TABLE.outCapacity / 4] = outCapacity;
  u32[TABLE.pickCapacity / 4] = pickCapacity;
  target.set(source.subarray(from.outOffset, from.picksOffset), to.outOffset);
  // Copy only the rows that have been used. The rest of the new section stays untouched, so the system need not provide
  // memory for it.
  const rowsEnd = from.rowsOffset + (u32[TABLE.rowTop / 4] as number) * ROW.stride;
  target.set(source.subarray(from.rowsOffset, rowsEnd), to.rowsOffset);
  target.set(source.subarray(from.orderOffset, from.orderOffset + from.capacity * 4), to.orderOffset);
  target.set(source.subarray(from.slotOfOffset, from.slotOfOffset + from.nameCapacity * 4), to.slotOfOffset);
  return arena;
}

/**
 * Signals to readers on other threads that the table and its interners have moved to other arenas, and that the old
 * arenas no longer change. `before` and `after` are views of the old and the new arena of the table.
 */
export function bumpArenaEpoch(before: Uint32Array, after: Uint32Array): void {
  Atomics.store(after, HEADER.arenaEpoch / 4, Atomics.add(before, HEADER.arenaEpoch / 4, 1) + 1);
}

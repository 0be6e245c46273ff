import { STATUS } from '../../wire/constants.ts';
import type { EngineKernels, Interner } from '../contract.ts';
import { HEADER, INTERNER_ENTRY, ROW, ROW_FLAG, TABLE } from '../layout.ts';
import { internerEntry } from './interner.ts';
import { grownMemberTableArena } from './member-table.ts';
import { secondHash, stateHash } from './state-hash.ts';

/**
 * Prepares a simulation in which everybody knows everybody. Before the call, each table must hold only its own member,
 * and all tables must share their interners. Afterwards each table lists all these members as alive, as if they had
 * exchanged state and heard from each other.
 *
 * The rows are written once and then copied, so ten thousand tables of ten thousand rows take seconds.
 */
export function preloadMembers(group: readonly EngineKernels[]): void {
  const first = group[0];
  if (first === undefined || group.some(({ names }) => names !== first.names))
    throw new Error('hearsay: preloadMembers() works on tables that share their interners');
  const { names, profiles } = first;
  const count = group.length;
  const rows = new Uint8Array(count * ROW.stride);
  const words = new Uint32Array(rows.buffer);
  group.forEach(({ table }, i) => {
    const at = table.rowsOffset + ((table.u32[TABLE.selfSlot >>> 2] as number) - 1) * ROW.stride;
    rows.set(table.u8.subarray(at, at + ROW.stride), i * ROW.stride);
    rows[i * ROW.stride + ROW.flags] = ROW_FLAG.heard;
  });
  const order = Uint32Array.from({ length: count }, (_, i) => i);
  const slotOf = new Uint32Array(names.capacity + 1);
  for (let slot = 0; slot < count; slot++) slotOf[words[(slot * ROW.stride + ROW.nameId) >>> 2] as number] = slot + 1;
  const digests = digestsOf(words);
  for (const [i, { table, queue }] of group.entries()) {
    // Drop the member's own alive message from its gossip queue, because all tables will already list the member.
    queue.invalidate(words[(i * ROW.stride + ROW.nameId) >>> 2] as number);
    install({ table, names, rows, order, slotOf, digests }, i);
  }
  for (let i = 0; i < count; i++) {
    if (rows[i * ROW.stride + ROW.status] !== STATUS.alive)
      throw new Error('hearsay: preloadMembers() takes members that are alive');
    addReferences(names, words[(i * ROW.stride + ROW.nameId) >>> 2] as number, count - 1);
    addReferences(profiles, words[(i * ROW.stride + ROW.profileId) >>> 2] as number, count - 1);
  }
}

/**
 * Copies the members of `source` to other tables. All tables must share its interners, and their own members must be
 * rows of `source`. Afterwards none of the engines has updates queued for gossip. `onCopied` gets each index in
 * `others` while that table is still in the CPU's cache.
 */
export function preloadMembersLike(
  source: EngineKernels,
  others: readonly EngineKernels[],
  onCopied?: (index: number) => void,
): void {
  const { table: from, names, profiles } = source;
  const word = (offset: number): number => from.u32[offset >>> 2] as number;
  const count = word(TABLE.rowTop);
  const rows = from.u8.slice(from.rowsOffset, from.rowsOffset + count * ROW.stride);
  const words = new Uint32Array(rows.buffer);
  const slotOf = new Uint32Array(names.capacity + 1);
  for (let slot = 0; slot < count; slot++) {
    rows[slot * ROW.stride + ROW.flags] = ROW_FLAG.heard;
    const nameId = words[(slot * ROW.stride + ROW.nameId) >>> 2] as number;
    slotOf[nameId] = slot + 1;
    source.queue.invalidate(nameId);
    addReferences(names, nameId, others.length);
    addReferences(profiles, words[(slot * ROW.stride + ROW.profileId) >>> 2] as number, others.length);
  }
  const order = Uint32Array.from({ length: count }, (_, i) => i);
  const digests = digestsOf(words);
  for (const [index, { table, queue }] of others.entries()) {
    const own = table.rowsOffset + ((table.u32[TABLE.selfSlot >>> 2] as number) - 1) * ROW.stride;
    const nameId = table.u32[(own + ROW.nameId) >>> 2] as number;
    const profileId = table.u32[(own + ROW.profileId) >>> 2] as number;
    queue.invalidate(nameId);
    const slot = (slotOf[nameId] as number) - 1;
    if (slot < 0) throw new Error('hearsay: preloadMembersLike() takes tables whose members the source has');
    // The source's row must have the profile that the member itself announces. Otherwise the member would see a
    // mismatch whenever gossip brings its own announcement back, and would refute it again and again.
    if (words[(slot * ROW.stride + ROW.profileId) >>> 2] !== profileId)
      throw new Error('hearsay: preloadMembersLike() takes members that the source knows as they announce themselves');
    install({ table, names, rows, order, slotOf, digests }, slot);
    // Each table in `others` was counted above as a new reference to every name and profile. This table already
    // referred to its own, so undo the double count.
    addReferences(names, nameId, -1);
    addReferences(profiles, profileId, -1);
    onCopied?.(index);
  }
}

interface Installation {
  readonly table: EngineKernels['table'];
  readonly names: Interner;
  readonly rows: Uint8Array;
  readonly order: Uint32Array;
  /** Slot + 1, by name id. */
  readonly slotOf: Uint32Array;
  readonly digests: Uint32Array;
}

const DIGESTS = [TABLE.nameDigest, TABLE.stateDigest, TABLE.secondNameDigest, TABLE.secondStateDigest] as const;

/** Computes the member table's checksums, in the order of DIGESTS. All `rows` must be of alive members. */
function digestsOf(rows: Uint32Array): Uint32Array {
  const sums = new Uint32Array(DIGESTS.length);
  for (let at = 0; at < rows.byteLength; at += ROW.stride) {
    const word = (field: number): number => rows[(at + field) >>> 2] as number;
    const position = word(ROW.position);
    const state = stateHash(position, word(ROW.incarnation), word(ROW.ext));
    for (const [i, term] of [position, state, secondHash(position), secondHash(state)].entries())
      sums[i] = (sums[i] as number) + term;
  }
  return sums;
}

/** Writes the rows, all of them alive, into a table whose own member is in `slot`. */
function install({ table, names, rows, order, slotOf, digests }: Installation, slot: number): void {
  const count = order.length;
  const nameCapacity = Math.max(names.capacity, (table.u32[TABLE.nameCapacity >>> 2] as number) - 1);
  if (count > table.capacity || nameCapacity >= (table.u32[TABLE.nameCapacity >>> 2] as number)) {
    const capacity = Math.max(table.capacity, count);
    table.setArena(grownMemberTableArena(table.arena, { capacity, nameCapacity }));
  }
  const { u8, u32, rowsOffset, orderOffset, slotOfOffset } = table;
  u8.set(rows, rowsOffset);
  u8[rowsOffset + slot * ROW.stride + ROW.flags] = ROW_FLAG.self;
  // Slot 0 held the local member until now. Raise its generation, so that data cached by slot and generation does not
  // match the new member there.
  if (slot > 0) u8[rowsOffset + ROW.generation] = (u8[rowsOffset + ROW.generation] as number) + 1;
  u32.set(order, orderOffset >>> 2);
  u32.set(slotOf, slotOfOffset >>> 2);
  for (const [i, field] of DIGESTS.entries()) u32[field >>> 2] = digests[i] as number;
  u32[HEADER.live >>> 2] = count;
  u32[TABLE.rowTop >>> 2] = count;
  u32[TABLE.aliveCount >>> 2] = count;
  u32[TABLE.selfSlot >>> 2] = slot + 1;
  // Start at the end of the probe list, which triggers a shuffle, so that each node probes in its own order.
  u32[TABLE.probeIndex >>> 2] = count;
  u32[HEADER.changeCount >>> 2] = (u32[HEADER.changeCount >>> 2] as number) + count;
}

/** Adjusts a string's reference count by `more`. Each table that refers to the string counts as one reference. */
function addReferences({ u32 }: Interner, id: number, more: number): void {
  const at = internerEntry(u32, id) + (INTERNER_ENTRY.refs >>> 2);
  u32[at] = (u32[at] as number) + more;
}

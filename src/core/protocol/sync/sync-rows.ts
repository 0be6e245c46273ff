import { shrinkStateCodec } from '../../kernels/arenas/packet-codec.ts';
import type { SlicedTask } from '../../util/sliced-task.ts';
import { REJECT, STATUS } from '../../wire/constants.ts';
import { rowsIn, SYNC_BYTES_MAX } from '../../wire/sync-message.ts';
import { countReject } from '../base/stats.ts';
import { SOURCE } from '../membership/cause.ts';
import type { Membership } from '../membership/membership.ts';
import type { Gate } from '../packets/gate.ts';
import type { Context } from '../table/context.ts';
import { BURST } from '../table/join-burst.ts';
import { RecordView } from '../table/record-view.ts';
import { KeySet } from './key-set.ts';
import { BLOCK_ROWS, encodeBlock, readBlock } from './row-blocks.ts';

/**
 * If an exchange brings us at most this many rows, others may have missed them too, so we pass them on. More rows
 * indicate a bulk change, which is on its way to everybody anyway.
 */
const FEW_ROWS = 32;
/** The number of rows that are merged into the member table in one kernel call. */
const MERGE_ROWS = 64;
/**
 * Maximum number of changes of the table in one turn. Each change causes an event and updates to pass on, which takes
 * about 16 microseconds without the native addon.
 */
const TURN_CHANGES = 256;
/** Each merged row counts as this fraction of a change towards TURN_CHANGES, even if it changes nothing. */
const ROW_CHANGES = 1 / 16;
/** The number of slots that chosen() filters before it yields. */
const TURN_SLOTS = 16_384;
/** encode() yields after it has written this many bytes of blocks. */
const TURN_BYTES = 128 * 1024;
/** Bytes reserved in a message for everything except the blocks of rows. */
const OTHER_BYTES = 262_144;
const BLOCK_HEAD_BYTES = 5;

/** The result of merging rows. */
export interface MergedRows {
  /** Why nothing was applied; undefined when everything was. */
  readonly problem: string | undefined;
  /** Slots of the members for which our row is newer than the received one. The sender should get our rows. */
  readonly better: readonly number[];
  /** Slots of all members in these rows. */
  readonly heard: readonly number[];
}

/** Reads, merges and writes the rows of delta push-pull, one block per turn. */
export class SyncRows {
  readonly #context: Context;
  readonly #record = new RecordView();
  readonly #membership: Membership;
  readonly #gate: Gate;

  constructor(context: Context, membership: Membership, gate: Gate) {
    this.#context = context;
    this.#membership = membership;
    this.#gate = gate;
  }

  /**
   * Slots that are in at least one of the lists, each once. A Set would be ten times slower, and a peer can make us do
   * this for a hundred thousand slots.
   */
  union(...lists: readonly ArrayLike<number>[]): Uint32Array {
    const isIn = new Uint8Array(this.#context.members.slotsEnd);
    const slots = new Uint32Array(lists.reduce((sum, { length }) => sum + length, 0));
    let count = 0;
    for (const list of lists) {
      for (let i = 0; i < list.length; i++) {
        const slot = list[i] as number;
        if (isIn[slot] !== 0) continue;
        isIn[slot] = 1;
        slots[count++] = slot;
      }
    }
    return slots.subarray(0, count);
  }

  /** Returns the slots of the alive and suspected members that are not in `heard`. */
  unheard(heard: readonly number[]): SlicedTask<Uint32Array> {
    const { members } = this.#context;
    const isHeard = new Uint8Array(members.slotsEnd);
    for (const slot of heard) isHeard[slot] = 1;
    return chosen(members.slots(), (slot) => isHeard[slot] === 0 && members.status(slot) <= STATUS.suspect);
  }

  /**
   * Merges blocks of rows into the member table. It validates all blocks before it applies any. `from` is the slot of
   * the sender, or -1 when the sender is unknown. `isList` is true for a join list.
   */
  *merge(blocks: readonly Uint8Array[], from: number, isList: boolean): SlicedTask<MergedRows> {
    const better: number[] = [];
    const heard: number[] = [];
    const { problem, rows } = blocks.length === 0 ? { problem: undefined, rows: 0 } : yield* this.#check(blocks);
    if (problem === undefined) {
      // Rows of a bulk change are not passed on (see FEW_ROWS). A zone's relay is the exception: it passes on all rows
      // outside join lists, because its zone may have no other source of updates about other zones.
      const { joinBurst, scope, timers } = this.#context;
      const isBulk = (rows > FEW_ROWS || joinBurst.phase(timers.nowMs) >= BURST.batched) && (isList || !scope.isRelay);
      const source = isBulk ? SOURCE.bulk : SOURCE.exchange;
      for (const [i, block] of blocks.entries()) {
        if (i > 0) yield;
        yield* this.#apply(block, source, from, rows, better, heard);
      }
    }
    return { problem, better, heard };
  }

  *#check(blocks: readonly Uint8Array[]): SlicedTask<{ problem: string | undefined; rows: number }> {
    const { config, stats, kernels } = this.#context;
    const codec = kernels.stateCodec;
    const names = new KeySet(config.rngSeed, rowsIn(blocks));
    let total = 0;
    for (const block of blocks) {
      if (total > 0) yield;
      const rows = readBlock(kernels, block);
      for (let i = 0; i < rows; i++) names.add(this.#record.of(codec, i).nameKey);
      shrinkStateCodec(codec);
      total += rows;
      if (rows >= 0 && names.size === total) continue;
      countReject(stats, rows < 0 ? rows : REJECT.malformed);
      return {
        problem: rows < 0 ? 'rows of a sync message cannot be read' : 'a sync message names a member twice',
        rows,
      };
    }
    return { problem: undefined, rows: total };
  }

  /**
   * Applies the rows. `total` is the number of rows in all blocks. It appends to `better` and `heard` (see MergedRows).
   */
  *#apply(
    block: Uint8Array,
    source: number,
    from: number,
    total: number,
    better: number[],
    heard: number[],
  ): SlicedTask<void> {
    const { stats, kernels, timers } = this.#context;
    const codec = kernels.stateCodec;
    let rows = readBlock(kernels, block);
    stats.syncRowsReceived += Math.max(0, rows);
    let changes = 0;
    for (let first = 0; first < rows; first += MERGE_ROWS) {
      if (changes >= TURN_CHANGES) {
        shrinkStateCodec(codec);
        yield;
        rows = readBlock(kernels, block);
        changes = 0;
      }
      const count = Math.min(MERGE_ROWS, rows - first);
      this.#gate.filter(codec, first, count);
      this.#membership.ended.screen(timers.nowMs, from, codec, first, count);
      this.#membership.accusations.screenStates(timers.nowMs, from, codec, first, count);
      const following = total - heard.length - count;
      changes += this.#membership.merge(timers.nowMs, codec, first, count, 0, source, following) + count * ROW_CHANGES;
      if (this.#membership.listedCount === count) {
        // All these members were new to us, so we have no newer rows about them.
        for (const run of this.#membership.listed) heard.push(...run);
        continue;
      }
      for (let i = first; i < first + count; i++) {
        const record = this.#record.of(codec, i);
        const slot = record.isRefused ? -1 : this.#context.members.find(record.name);
        if (slot < 0) continue;
        heard.push(slot);
        if (this.#isBetter(record, slot)) better.push(slot);
      }
    }
    shrinkStateCodec(codec);
  }

  /**
   * Encodes these rows as blocks, as many as fit into a message. While the table is flooded with spoofed members (see
   * UnverifiedMembers), it leaves out all unverified members. It also leaves out the newcomers of our next join list,
   * because the receiver's neighbours would otherwise fetch them from it, one after the other.
   */
  *encode(wanted: Uint32Array, version: number, blockRows = BLOCK_ROWS): SlicedTask<Uint8Array[]> {
    const { joinBurst, kernels, stats, unverified } = this.#context;
    let slots = unverified.isFlooded ? yield* chosen(wanted, (slot) => !unverified.isUnverified(slot)) : wanted;
    const pending = joinBurst.batch?.newcomers;
    if (pending) slots = slots.filter((slot) => !pending.has(slot));
    const { delta } = kernels.sync;
    const blocks: Uint8Array[] = [];
    let capacity = SYNC_BYTES_MAX - OTHER_BYTES;
    let pausedAt = capacity;
    for (let at = 0; at < slots.length && capacity >= delta.blockBytes; ) {
      if (slots.length > BLOCK_ROWS || pausedAt - capacity > TURN_BYTES) {
        pausedAt = capacity;
        yield;
      }
      const { used, bytes } = encodeBlock(kernels, slots.subarray(0, at + blockRows), at, version);
      // Any row fits into a block, so this happens only with corrupt memory.
      if (used === 0) break;
      at += used;
      stats.syncRowsSent += used;
      if (bytes.length > 0) blocks.push(bytes);
      capacity -= bytes.length + BLOCK_HEAD_BYTES;
    }
    return blocks;
  }

  /** True when, after merging this record, we know something newer about the member than the record says. */
  #isBetter(record: RecordView, slot: number): boolean {
    const { members } = this.#context;
    const said = record.status;
    const known = members.status(slot);
    const isSameIncarnation = record.number === members.incarnation(slot);
    // For a record that says dead or left, our row is not newer in two cases: we also list the member as gone, or we
    // suspect it at the same incarnation. That suspicion is just what merging such a death produces (protocol §7.6).
    if (said > STATUS.suspect && known !== STATUS.alive && (known !== STATUS.suspect || isSameIncarnation))
      return false;
    const isSameExt = said !== STATUS.alive || record.ext === members.ext(slot);
    return said !== known || !isSameIncarnation || !isSameExt;
  }
}

/**
 * Filters `slots` in place, and returns the part that qualifies. The built-in filter() would take three times as long.
 */
function* chosen(slots: Uint32Array, qualifies: (slot: number) => boolean): SlicedTask<Uint32Array> {
  let count = 0;
  for (let i = 0; i < slots.length; i++) {
    if (i > 0 && i % TURN_SLOTS === 0) yield;
    const slot = slots[i] as number;
    if (qualifies(slot)) slots[count++] = slot;
  }
  return slots.subarray(0, count);
}

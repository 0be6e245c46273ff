import { type EngineKernels, PICK } from '../../kernels/contract.ts';
import { HEADER, QUEUE, QUEUE_ENTRY, ROW, ROW_FLAG, TABLE } from '../../kernels/layout.ts';

/**
 * This node counts as flooded with spoofed members (see UnverifiedMembers) when failed probes of unverified members
 * outnumber successful ones by this many.
 */
const FLOOD_FROM = 3;
const SCORE_MAX = 8;
/** Minimum capacity for unverified members, as far as the table allows. */
const CAPACITY_MIN = 1024;
/** How many unverified members are evicted at a time, and how often, ms. An eviction costs up to 10 ms. */
const EVICTED = 64;
const EVICTION_PAUSE_MS = 100;
/** Extra probes of unverified members per protocol period, while this node is flooded (see UnverifiedMembers). */
export const UNVERIFIED_PER_PERIOD = 16;

/**
 * Tracks unverified members: those that we know only from others. In a new cluster nearly all members are unverified,
 * and all of them answer. But anybody can announce a hundred thousand members that do not exist. Probes and gossip
 * would then go to them, and a real failure would be detected only after hours.
 *
 * So when unverified members do not answer, this node counts as flooded. Regular probes, gossip and push/pull then use
 * only verified members, and unverified ones are probed separately. A member that answers becomes verified.
 */
export class UnverifiedMembers {
  readonly #kernels: EngineKernels;
  /** The number of unverified members that did not answer, minus those that did, clamped to a range. */
  #score = 0;
  #isFlooded = false;
  /** Number of members that we have heard from directly. Counted once a period while we are flooded. */
  #heard = 0;
  #watch: (() => void) | undefined;
  #evictedMs = Number.NEGATIVE_INFINITY;

  constructor(kernels: EngineKernels) {
    this.#kernels = kernels;
  }

  /** Sets the callback for when we become flooded, and when that ends. */
  onFlood(watch: () => void): void {
    this.#watch = watch;
  }

  /** True while most unverified members do not answer. */
  get isFlooded(): boolean {
    return this.#isFlooded;
  }

  /** A PICK bit for sample(). While we are flooded it selects only members that we have heard from. */
  get pick(): number {
    return this.#isFlooded ? PICK.heardFirst : 0;
  }

  /**
   * The cluster size for the protocol's formulas. While we are flooded, it is capped at twice the number of members
   * that we have heard from.
   */
  get memberCount(): number {
    const count = this.#kernels.table.u32[HEADER.live >>> 2] as number;
    return this.#isFlooded ? Math.min(count, 2 * this.#heard) : count;
  }

  /**
   * The limit on the number of members. While we are flooded, it is lowered so that unverified members can take only a
   * quarter of the `configured` limit, or CAPACITY_MIN if that is more.
   */
  membersMax(configured: number): number {
    if (!this.#isFlooded) return configured;
    return Math.min(configured, this.#heard + Math.max(CAPACITY_MIN, configured >> 2));
  }

  /**
   * True when the member probably does not exist: it is unverified, and we are flooded with unverified members that do
   * not answer.
   */
  isLikelySpoofed(slot: number): boolean {
    return this.#isFlooded && this.isUnverified(slot);
  }

  isUnverified(slot: number): boolean {
    return ((this.#kernels.table.u8[this.#flagsAt(slot)] as number) & (ROW_FLAG.heard | ROW_FLAG.self)) === 0;
  }

  /** Marks a member as verified, because it has answered or sent something. */
  onHeard(slot: number): void {
    const { u8 } = this.#kernels.table;
    const at = this.#flagsAt(slot);
    u8[at] = (u8[at] as number) | ROW_FLAG.heard;
    this.#heard++;
    this.#rate(-1);
  }

  /**
   * Marks a member as verified although we have not heard from it, because its zone or its ring neighbours watch it.
   */
  vouchFor(slot: number): void {
    const { u8 } = this.#kernels.table;
    const at = this.#flagsAt(slot);
    u8[at] = (u8[at] as number) | ROW_FLAG.heard;
  }

  /** Call this when a random sample contained no unverified member. That counts as evidence against a flood. */
  onNoneFound(): void {
    this.#rate(-1);
  }

  /** Call this when a member did not answer a probe. */
  onSilence(slot: number): void {
    if (this.isUnverified(slot)) this.#rate(1);
  }

  /**
   * True when unverified members may be evicted from a full table. Without eviction, no real member could join until
   * the spoofed ones have been declared dead and removed.
   */
  mayEvict(nowMs: number): boolean {
    return this.#isFlooded && nowMs - this.#evictedMs >= EVICTION_PAUSE_MS;
  }

  /**
   * Returns the unverified members to evict now. Mark them dead, then call MemberTable.nextProbe(), which removes them.
   */
  toEvict(nowMs: number): Uint32Array {
    this.#evictedMs = nowMs;
    const { table } = this.#kernels;
    const count = table.u32[HEADER.live >>> 2] as number;
    // Jump to the end of the probe list, because that is where dead members are removed.
    table.u32[TABLE.probeIndex >>> 2] = count;
    const first = table.orderOffset >>> 2;
    // The probe list is in random order, so its first entries are a random sample.
    return table.u32.slice(first, first + Math.min(count, EVICTED)).filter((slot) => this.isUnverified(slot));
  }

  /**
   * Call this when an unverified member has just been declared dead. It backdates the death, so that the row can be
   * removed and reused without the usual retention time.
   */
  forget(slot: number): void {
    const { arena, rowsOffset } = this.#kernels.table;
    new Float64Array(arena)[(rowsOffset + slot * ROW.stride + ROW.statusSinceMs) >>> 3] = -1;
  }

  /**
   * While we are flooded, moves round-robin probing past the next unverified members. Returns their number.
   */
  skipLikelySpoofed(): number {
    if (!this.#isFlooded) return 0;
    const { orderOffset, u32 } = this.#kernels.table;
    const count = u32[HEADER.live >>> 2] as number;
    const first = u32[TABLE.probeIndex >>> 2] as number;
    let next = first;
    while (next < count && this.isUnverified(u32[(orderOffset >>> 2) + next] as number)) next++;
    u32[TABLE.probeIndex >>> 2] = next;
    return next - first;
  }

  /** Call this at the start of each protocol period. */
  tick(): void {
    if (this.#isFlooded) this.countHeard();
  }

  /** The number of members that we have heard from, ourselves included. */
  countHeard(): number {
    const { table } = this.#kernels;
    this.#heard = 0;
    const end = table.rowsOffset + (table.u32[TABLE.rowTop >>> 2] as number) * ROW.stride;
    for (let at = table.rowsOffset; at < end; at += ROW.stride) {
      if (((table.u8[at + ROW.flags] as number) & (ROW_FLAG.heard | ROW_FLAG.self)) !== 0) this.#heard++;
    }
    return this.#heard;
  }

  #rate(change: number): void {
    this.#score = Math.min(SCORE_MAX, Math.max(0, this.#score + change));
    const wasFlooded = this.#isFlooded;
    // We stay flooded until the score is back at 0, so that a single real member among the spoofed ones does not end
    // the flood.
    this.#isFlooded = this.#score >= FLOOD_FROM || (wasFlooded && this.#score > 0);
    if (this.#isFlooded === wasFlooded) return;
    if (this.#isFlooded) this.#enterFlood();
    this.#watch?.();
  }

  /**
   * Removes the queued updates about unverified members. When a flood is detected, such updates already fill the queue
   * and delay those about real members.
   */
  #enterFlood(): void {
    this.countHeard();
    const { queue, table } = this.#kernels;
    const entries = queue.u32[QUEUE.entryTop >>> 2] as number;
    for (let i = 0; i < entries; i++) {
      const nameId = queue.u32[(queue.entriesOffset + i * QUEUE_ENTRY.stride + QUEUE_ENTRY.key) >>> 2] as number;
      const slot = table.slotOf(nameId);
      if (slot >= 0 && this.isUnverified(slot)) queue.invalidate(nameId);
    }
  }

  #flagsAt(slot: number): number {
    return this.#kernels.table.rowsOffset + slot * ROW.stride + ROW.flags;
  }
}

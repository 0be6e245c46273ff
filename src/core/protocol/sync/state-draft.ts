import type { MemberTable } from '../../kernels/contract.ts';
import { allocUnsafe, bytesEqual, COPIED_BYTES_MAX } from '../../util/bytes.ts';
import { encodePushPullHeader } from '../../wire/messages.ts';
import type { JoinBatch } from '../table/join-burst.ts';
import { isSlotUsed, slotEnd, tableVersion } from '../table/table-fields.ts';
import type { UnverifiedMembers } from '../table/unverified-members.ts';

/** Members per turn: 1 to 4 ms of work. */
const SLOTS_PER_TURN = 2048;
/**
 * Bytes reserved for the type byte and header of a push/pull. They are written last, because they contain the number of
 * members.
 */
const HEADER_BYTES_MAX = 64;
/**
 * The size limit of a state before compression. LZW can expand random bytes by up to 50 %, and a reader that uses
 * encryption accepts at most 20 MiB.
 */
export const STATE_BYTES_MAX = 13 * 1048576;
/** When the buffer grows, its new size is this factor times the size estimated from the members written so far. */
const SPARE = 1.1;

/**
 * Builds our state as a push/pull message. This takes several turns, because the table may contain a hundred thousand
 * members. Each member is encoded as it is in the turn that reaches it.
 *
 * While the table is flooded with spoofed members (see UnverifiedMembers), all members that we have not verified are
 * left out, because the receiver could not tell the spoofed ones from real ones. If the remaining members exceed the
 * size that a receiver accepts, the message contains as many as fit.
 */
export class StateDraft {
  readonly #table: MemberTable;
  readonly #unverified: UnverifiedMembers;
  readonly #isFlooded: boolean;
  readonly #userState: () => Uint8Array;
  readonly #join: boolean;
  readonly #batch: JoinBatch | undefined;
  readonly #changeCount: number;
  readonly #ownUserState: Uint8Array;
  /** The size limit of the message without the user state, bytes. */
  readonly #bytesMax: number;
  #out: Uint8Array = new Uint8Array(0);
  #at = HEADER_BYTES_MAX;
  #slot = 0;
  #nodes = 0;

  /**
   * `userState` returns the state of the application. `batch` describes members that are joining together in a burst.
   * They are left out, and the message's header announces that they will follow in a separate list.
   */
  constructor(
    table: MemberTable,
    unverified: UnverifiedMembers,
    userState: () => Uint8Array,
    join: boolean,
    bytesMax = STATE_BYTES_MAX,
    batch?: JoinBatch,
  ) {
    this.#table = table;
    this.#unverified = unverified;
    this.#isFlooded = unverified.isFlooded;
    this.#userState = userState;
    this.#join = join;
    this.#batch = batch;
    this.#changeCount = this.#changes();
    this.#ownUserState = userState();
    this.#bytesMax = bytesMax;
  }

  /** True while the table has not changed since the draft was begun. */
  get isCurrent(): boolean {
    if (this.#isFlooded !== this.#unverified.isFlooded) return false;
    return this.#changeCount === this.#changes() && bytesEqual(this.#userState(), this.#ownUserState);
  }

  /** Writes the next members. Returns false when none are left. */
  advance(): boolean {
    const table = this.#table;
    const top = this.#batch?.slotsBefore ?? slotEnd(table);
    const last = Math.min(top, this.#slot + SLOTS_PER_TURN);
    while (this.#slot < last) {
      if (this.#isFlooded && this.#unverified.isUnverified(this.#slot)) {
        this.#slot++;
        continue;
      }
      const next = this.#isFlooded ? this.#slot + 1 : last;
      const end = table.encodeState(this.#out, this.#at, this.#slot, next - this.#slot);
      if (end < 0) {
        if (this.#grow(-end, top)) return true;
        this.#slot = Number.POSITIVE_INFINITY;
        return false;
      }
      for (; this.#slot < next; this.#slot++) {
        if (isSlotUsed(table, this.#slot)) this.#nodes++;
      }
      this.#at = end;
    }
    return this.#slot < top;
  }

  /** Writes the rest and returns the message. Call it only once. */
  finish(): Uint8Array {
    while (this.advance()) {}
    const userState = this.#ownUserState;
    const end = this.#at + userState.length;
    if (end > this.#out.length) this.#resize(end);
    const out = this.#out;
    this.#out = new Uint8Array(0);
    out.set(userState, this.#at);
    const batch = this.#batch?.size ?? 0;
    const head = { nodes: this.#nodes, userStateLength: userState.length, join: this.#join, batch };
    const headBytes = encodePushPullHeader(out, 0, head);
    out.copyWithin(HEADER_BYTES_MAX - headBytes, 0, headBytes);
    return out.subarray(HEADER_BYTES_MAX - headBytes, end);
  }

  #changes(): number {
    return tableVersion(this.#table);
  }

  /**
   * Reserves space for `need` bytes, and for the remaining members if they have the same average length. Returns false
   * when the message would be too large for a reader.
   */
  #grow(need: number, top: number): boolean {
    if (need > this.#bytesMax) return false;
    const done = Math.min(top, this.#slot + SLOTS_PER_TURN);
    const all = done === top ? need : Math.ceil((need / done) * top * SPARE);
    // If the estimate is large, allocate the maximum size right away. Growing a large buffer later would need a copy
    // that stalls the engine, whereas memory that is never written costs nothing.
    const bytes = all > 2 * COPIED_BYTES_MAX ? this.#bytesMax : Math.min(all, this.#bytesMax);
    this.#resize(bytes + this.#ownUserState.length);
    return true;
  }

  #resize(bytes: number): void {
    const larger = allocUnsafe(bytes);
    larger.set(this.#out.subarray(0, this.#at));
    this.#out = larger;
  }
}

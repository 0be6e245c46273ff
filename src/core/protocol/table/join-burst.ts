import { type Address, sameEndpoint } from '../../util/address.ts';
import { EXT } from '../../wire/constants.ts';
import type { TableView } from './table-view.ts';

/**
 * The phases of a join burst, in which many members join in a short time (protocol §24.5). The new members may then be
 * announced together, in a join list. Each phase implies the effects of those before it.
 */
export const BURST = {
  none: 0,
  /**
   * Many members are joining, or have just joined. Joins then spread through slice leaders and state exchanges, not by
   * gossip.
   */
  settling: 1,
  /** Joins are collected and sent as lists. */
  batched: 2,
  /** Other members will send us join lists, so we need not start state exchanges to learn of the new members. */
  listExpected: 3,
  /** We joined in the burst, and only the member that we joined through knows us. */
  listAwaited: 4,
} as const;

/** How long the phase `settling` lasts after a burst, ms. In this time members still learn of the last joiners. */
const SETTLING_MS = 10_000;
/**
 * A member that expects a list starts no state exchange for this long, ms: the longest batching delay plus a margin.
 */
export const EXPECTED_MS = 40_000;
/**
 * Added to EXPECTED_MS for each member that gets its list before us, ms, for up to MEMBERS_MAX members. Otherwise, when
 * thousands of members run on one machine, they would all start state exchanges while the lists are still being sent.
 */
const MEMBER_MS = 20;
const MEMBERS_MAX = 10_000;

/** True when a member with these capability flags supports join lists, which announce many new members at once. */
export function readsJoinLists(ext: number): boolean {
  return (ext & EXT.fast) !== 0 && (ext & EXT.deltaSync) !== 0;
}

/** Members that have joined through us and that nobody else knows yet. */
export interface JoinBatch {
  readonly size: number;
  /** Those of them that have joined alone. The others come from a cluster that is merging with ours. */
  readonly newcomers: ReadonlySet<number>;
  /** All members that we knew when the batch began have slots below this one. */
  readonly slotsBefore: number;
}

export interface JoinBurstListener {
  /** A list with the members in these slots was merged. `isEntry`: it enters our zone through us. */
  onListMerged(nowMs: number, slots: readonly number[], isEntry: boolean): void;
  /** The others may lack a change of our row that we have sent only to our seed. */
  onOwnRowOutdated(): void;
  /** The member whose list we awaited is gone. */
  onListLost(nowMs: number): void;
}

/**
 * Tracks the phase of a join burst (see BURST). Every profile needs this, because any member can receive join lists.
 */
export class JoinBurst {
  /** The time until which we expect other members to send us join lists. */
  expectedMs = Number.NEGATIVE_INFINITY;
  /** The new members that our next join list will announce. Only JoinLists, a part of the fast profile, sets this. */
  batch: JoinBatch | undefined;
  /** True when the state that is being merged, or was merged last, has only its sender. */
  isLoneJoin = false;
  /** True when only our seed has been told of a change of our row, so that its join list should include that. */
  hasWithheld = false;
  /** How many members have joined before us in the batch whose list we await. */
  rank = 0;
  readonly #members: TableView;
  readonly #listener: JoinBurstListener;
  #settledMs = Number.NEGATIVE_INFINITY;
  #isBatched = false;
  /** The address of the member that we joined through; undefined once a join list has arrived. */
  #from: Address | undefined;

  constructor(members: TableView, listener: JoinBurstListener) {
    this.#members = members;
    this.#listener = listener;
  }

  /** A value of BURST. */
  phase(nowMs: number): number {
    if (nowMs < this.expectedMs) return this.#from === undefined ? BURST.listExpected : BURST.listAwaited;
    if (nowMs >= this.#settledMs) return BURST.none;
    return this.#isBatched ? BURST.batched : BURST.settling;
  }

  /** True when we joined during a burst, and so far only the member that we joined through knows about us. */
  get isUnannounced(): boolean {
    return this.#from !== undefined;
  }

  /**
   * True while we await our join list, or the exchange that replaces it. We then know few members, and none of them
   * sends us heartbeats, so we would take a busy one for dead.
   */
  accusesNobody(nowMs: number): boolean {
    return this.isUnannounced && nowMs < this.expectedMs + SETTLING_MS;
  }

  /**
   * Call this when a state exchange has made us known to the cluster without a join list. The exchange partner now has
   * our state, and gossips about us.
   */
  onAnnounced(): void {
    this.#endWait(this.hasWithheld);
  }

  /** The slot of the member that we joined through, while we are waiting for its join list; otherwise -1. */
  awaitedSlot(nowMs: number): number {
    return this.#from !== undefined && nowMs < this.expectedMs ? this.#members.slotAt(this.#from) : -1;
  }

  /**
   * Call this while members join at a high rate: it extends the burst to SETTLING_MS from now. `isBatched` is true when
   * the joins are announced in join lists.
   */
  extend(nowMs: number, isBatched: boolean): void {
    this.#settledMs = nowMs + SETTLING_MS;
    this.#isBatched = isBatched;
  }

  /**
   * Starts waiting for a join list from `from`, the member that we joined through. `before` is the number of members
   * that joined through it in the same batch before we did.
   */
  awaitList(nowMs: number, from: Address, before: number): void {
    this.#from = from;
    this.rank = before;
    this.expectLists(nowMs, before);
  }

  /**
   * Sets how long we expect further join lists. The time grows with `members`, the size of a list, because sending the
   * list to that many members takes a while.
   */
  expectLists(nowMs: number, members: number): void {
    this.expectedMs = nowMs + EXPECTED_MS + MEMBER_MS * Math.min(members, MEMBERS_MAX);
  }

  /** `better` are the slots of the list's members of which we have newer rows. */
  onListMerged(nowMs: number, slots: readonly number[], better: readonly number[], isEntry: boolean): void {
    const { selfSlot } = this.#members;
    this.#endWait(this.hasWithheld && (better.includes(selfSlot) || !slots.includes(selfSlot)));
    this.#listener.onListMerged(nowMs, slots, isEntry);
  }

  #endWait(isOutdated: boolean): void {
    this.#from = undefined;
    this.hasWithheld = false;
    if (isOutdated) this.#listener.onOwnRowOutdated();
  }

  /** Call this when a member has failed, left, restarted or stopped answering. */
  onGone(nowMs: number, slot: number): void {
    if (this.#from === undefined || nowMs >= this.expectedMs) return;
    if (!sameEndpoint(this.#members.address(slot), this.#from)) return;
    this.expectedMs = nowMs;
    this.#listener.onListLost(nowMs);
  }
}

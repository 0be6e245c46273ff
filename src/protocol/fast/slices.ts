import { mixBits } from '../../util/hash.ts';
import { STATUS } from '../../wire/constants.ts';
import { transmitLimit } from '../base/math.ts';
import { TIMER } from '../base/timers.ts';
import type { Outbox } from '../packets/outbox.ts';
import { NewsBatch } from '../packets/update-batch.ts';
import type { Context } from '../table/context.ts';
import { ringPosition } from '../table/ring.ts';
import { CatchUp } from './catch-up.ts';

/** Up to this many members, the sender of urgent news sends it to all of them itself. */
const DIRECT_MEMBERS = 32;
/** Pause between two packets of a leader to its slice, ms. Failures in the meantime are sent together. */
const PAUSE_MS = 20;
/** While news keeps coming, the pause doubles up to this limit. */
const PAUSE_MAX_MS = 40;
/** On a busy machine the pause is this many times as long as its timer was late, so packets get fuller. */
const BUSY_FACTOR = 6;
const BUSY_PAUSE_MAX_MS = 200;
/** The limit while many members join, so that packets get full. */
const CROWDED_PAUSE_MAX_MS = 160;
/**
 * After leaders have sent news to everybody, it is gossiped only this often, to fill gaps. Of the members
 * that missed it, one in 20,000 has to wait for the next exchange of state.
 *
 * Gossip carries the full load in two cases. Either more than one member in FEW_SHARE does not get news from
 * leaders. Or the news of the last COUNTED_MS is about more than one member in FEW_SHARE, so that leaders are
 * probably among them.
 */
const REPAIR_TRANSMITS = 10;
const FEW_SHARE = 20;
export const COUNTED_MS = 2000;
/** Fewer joins than this are no crowd, however small the cluster is. */
export const CROWD_MIN = 32;
/** After a crowd of joins, members find out about the last of them for so long. */
const SETTLING_MS = 10_000;

/** Whether membership news is sent to everybody at once (protocol §24.4) or only gossiped. */
export const URGENCY = {
  none: 0,
  /** We pass on news that others have too. */
  passedOn: 1,
  /** Nobody else has this news yet. */
  own: 2,
  /** The same two for members that are new to us. */
  joinPassedOn: 3,
  joinOwn: 4,
  /** A suspicion from another member. It is sent to the accused, not to everybody. */
  suspicion: 5,
} as const;

/** The leader of a slice. Slot -1 = none. */
interface Leader {
  slot: number;
  generation: number;
  rank: number;
}

/** Counts events in about the last COUNTED_MS. */
export class RecentCount {
  #count = 0;
  #fromMs = Number.NEGATIVE_INFINITY;

  note(nowMs: number, count = 1): void {
    if (nowMs - this.#fromMs > COUNTED_MS) {
      this.#fromMs = nowMs;
      this.#count = 0;
    }
    this.#count += count;
  }

  isMany(nowMs: number, members: number, least = 0): boolean {
    return nowMs - this.#fromMs <= COUNTED_MS && this.#count >= least && this.#count * FEW_SHARE > members;
  }
}

/**
 * Spreads urgent news of the fast profile to everybody in two hops (protocol §24.4; after Gupta, Liskov,
 * Rodrigues 2004, "Efficient Routing for Peer-to-Peer Overlays"). A hash of the names divides the members
 * into about sqrt(n) slices. The first living member of each slice is its leader. There is no election: each
 * member reads the leaders from its own table. A member with news of its own sends it to the leaders. A
 * leader that hears news for the first time sends it to its slice, and to the leader of the next slice.
 *
 * News that is sent to a dead leader is lost. So a leader repeats the recent deaths when the next slice has a
 * new leader, and a new leader repeats them to its slice. One living leader is enough for all slices.
 *
 * Gossip continues in parallel and fills the gaps after a lost packet. So if two
 * members disagree about a leader, this only costs some ms. The packets are normal gossip packets; nothing on
 * the wire says who leads.
 */
export class Slices {
  /** The last result of isLeader(). */
  wasLeader = false;
  readonly #context: Context;
  readonly #outbox: Outbox;
  readonly #ownRank: number;
  /** Our own news for the leaders, and news for the slice that we lead. */
  readonly #forLeaders = new NewsBatch();
  readonly #forSlice = new NewsBatch();
  #isWaiting = false;
  #isPaused = false;
  #pauseMs = PAUSE_MS;
  /** The leader of our slice. Slot -1: it has to be searched for. */
  readonly #leader: Leader = nobody();
  /** Number of bits that select a slice, at the time when the leader was searched for. */
  #bits = -1;
  /** When we lead: the slots of our slice, of any status. undefined until they are needed. */
  #followers: number[] | undefined;
  /**
   * Number of members at that time, and how many of them do not run the profile and so get no urgent news.
   */
  #searchedCount = 0;
  #untold = 0;
  /** Leaders by slice, when we have had news of our own. Slot -1: the slice is empty. */
  #all: Leader[] | undefined;
  /** When we lead: the leader of the next slice that we have told last, -1 = none. */
  #nextLeader = -1;
  /** Deaths that we still have to repeat to our slice, and to that leader. */
  #sliceCatchUp: CatchUp | undefined;
  #nextCatchUp: CatchUp | undefined;
  /** Recent urgent news: failures and joins. */
  readonly #failures = new RecentCount();
  readonly #joins = new RecentCount();
  #settledMs = Number.NEGATIVE_INFINITY;

  constructor(context: Context, outbox: Outbox) {
    this.#context = context;
    this.#outbox = outbox;
    this.#ownRank = sliceRank(ringPosition(context.self.name));
  }

  /**
   * Spreads urgent news: our own (see `urgency`), or news that our slice may not have. The message is
   * bytes[start, end). Returns how many transmits by gossip this replaces.
   */
  spread(nowMs: number, urgency: number, bytes: Uint8Array, start: number, end: number): number {
    const { config, self } = this.#context;
    if (!config.urgentNews || !self.isFast) return 0;
    const isOwn = isOwnNews(urgency);
    const isLeader = this.isLeader();
    let isTold = true;
    if (isOwn) isTold = this.#forLeaders.add(bytes, start, end);
    else if (isLeader && urgency !== URGENCY.suspicion) isTold = this.#forSlice.add(bytes, start, end);
    if ((isOwn || isLeader) && !(this.#forLeaders.isEmpty && this.#forSlice.isEmpty)) this.#plan(nowMs);
    const isJoin = urgency === URGENCY.joinOwn || urgency === URGENCY.joinPassedOn;
    (isJoin ? this.#joins : this.#failures).note(nowMs);
    return isTold ? this.#transmitsSaved(nowMs) : 0;
  }

  /** The same for so many failures that we only have to gossip. */
  noteFailures(nowMs: number, count: number): number {
    this.#failures.note(nowMs, count);
    return this.#transmitsSaved(nowMs);
  }

  /** The leader of our slice after a call of isLeader(). */
  get leaderSlot(): number {
    return this.#leader.slot;
  }

  #transmitsSaved(nowMs: number): number {
    const { config, scope } = this.#context;
    if (this.#untold * FEW_SHARE > scope.memberCount || this.isHeadless(nowMs)) return 0;
    return Math.max(0, transmitLimit(config.retransmitMult, scope.memberCount) - REPAIR_TRANSMITS);
  }

  #plan(nowMs: number): void {
    if (this.#isWaiting) return;
    this.#isWaiting = true;
    if (!this.#isPaused) this.#context.timers.schedule(nowMs, TIMER.urgentNews, 0);
  }

  /** True when spread() sends news of this urgency. Otherwise it only counts the news, and needs no bytes. */
  carries(urgency: number): boolean {
    const { config, self } = this.#context;
    if (urgency === URGENCY.none || !config.urgentNews || !self.isFast) return false;
    return isOwnNews(urgency) || (urgency !== URGENCY.suspicion && this.isLeader());
  }

  /** We learned of many members at once, from a member that got them from others. */
  noteJoins(nowMs: number, count: number): void {
    this.#joins.note(nowMs, count);
  }

  /**
   * Notes a join. Returns true when so many members join that leaders and exchanges of state should spread
   * the news, not we.
   */
  isLeftToLeaders(nowMs: number, isExpected = false): boolean {
    const { self, scope } = this.#context;
    if (!self.isFast || !(isExpected || this.isSettling(nowMs)) || this.isLeader()) return false;
    this.#joins.note(nowMs);
    return this.#untold * FEW_SHARE <= scope.memberCount;
  }

  /** Sends the waiting news, unless a pause is not over yet. `lateMs` is how late the timer fired. */
  tick(nowMs: number, lateMs: number): void {
    this.#isPaused = false;
    if (!this.#isWaiting) {
      this.#pauseMs = PAUSE_MS;
      return;
    }
    this.#isWaiting = false;
    this.#isPaused = true;
    const busyMs = Math.min(BUSY_PAUSE_MAX_MS, BUSY_FACTOR * lateMs);
    this.#context.timers.schedule(nowMs + Math.max(this.#pauseMs, busyMs), TIMER.urgentNews, 0);
    this.#pauseMs = Math.min(2 * this.#pauseMs, this.isCrowded(nowMs) ? CROWDED_PAUSE_MAX_MS : PAUSE_MAX_MS);
    const { stats } = this.#context;
    if (!this.#forLeaders.isEmpty) stats.urgentPackets += this.#forLeaders.send(this.#outbox, this.#leaders());
    if (!this.#forSlice.isEmpty) stats.urgentPackets += this.#forSlice.send(this.#outbox, this.#listeners());
    if (this.isLeader()) this.#catchUp(nowMs);
  }

  /** Repeats the recent deaths to our slice if we are its new leader, and to a new leader of the next one. */
  #catchUp(nowMs: number): void {
    const next = this.#findNextLeader();
    if (next !== this.#nextLeader && this.#nextLeader >= 0)
      this.#nextCatchUp = new CatchUp(this.#context, this.#outbox);
    this.#nextLeader = next;
    if (this.#sliceCatchUp?.send(nowMs, this.#slice())) this.#sliceCatchUp = undefined;
    if (this.#nextCatchUp?.send(nowMs, next < 0 ? [] : [next])) this.#nextCatchUp = undefined;
    if (this.#sliceCatchUp || this.#nextCatchUp) this.#plan(nowMs);
  }

  /** Slots of those to whom we pass on news as a leader. */
  #listeners(): number[] {
    const next = this.#findNextLeader();
    return next < 0 ? this.#slice() : [...this.#slice(), next];
  }

  /** The leader of the next slice that has members, -1 = none. */
  #findNextLeader(): number {
    const all = this.#allLeaders();
    const own = sliceOf(this.#ownRank, 31 - Math.clz32(all.length));
    for (let i = 1; i < all.length; i++) {
      const { slot } = all[(own + i) % all.length] as Leader;
      if (slot >= 0) return slot;
    }
    return -1;
  }

  /**
   * True when there are so many failures that leaders are probably among them. Then gossip must spread the
   * news, and faster.
   */
  isHeadless(nowMs: number): boolean {
    return this.#failures.isMany(nowMs, this.#context.scope.memberCount);
  }

  /** True when so many members join that busy ones will miss some of the news. */
  isCrowded(nowMs: number): boolean {
    const { config, scope } = this.#context;
    return config.urgentNews && this.#joins.isMany(nowMs, scope.memberCount, CROWD_MIN);
  }

  /** True when more than a few members do not run the profile. They hear only what is gossiped. */
  get isMixed(): boolean {
    // Counts them again if the cluster has grown.
    this.isLeader();
    return this.#untold * FEW_SHARE > this.#context.scope.memberCount;
  }

  /**
   * Living members that learn of a crowd from us: the leaders if the news is our own, and all members of our
   * slice if we lead it, whatever their profile.
   */
  audience(isOwn: boolean): number[] {
    const { roster, scope } = this.#context;
    const slots = isOwn ? this.#leaders() : [];
    if (!this.isLeader()) return slots;
    const isIn = new Set(slots);
    const own = sliceOf(this.#ownRank, this.#bits);
    for (let slot = 0; slot < roster.slotsEnd; slot++) {
      if (!roster.isUsed(slot) || roster.status(slot) > STATUS.suspect || isIn.has(slot)) continue;
      if (roster.isSelf(slot) || !roster.hasAddress(slot) || !scope.has(slot)) continue;
      if (sliceOf(sliceRank(roster.ringPosition(slot)), this.#bits) === own) slots.push(slot);
    }
    return slots;
  }

  /** True during a crowd and for some seconds after it, while members still miss some of the others. */
  isSettling(nowMs: number): boolean {
    if (this.isCrowded(nowMs)) this.#settledMs = nowMs + SETTLING_MS;
    return nowMs < this.#settledMs;
  }

  /** Searches for our slice in advance, so that urgent news need not wait for it. */
  findFollowers(): void {
    if (!this.#context.config.urgentNews || !this.isLeader()) return;
    if (this.#followers === undefined) this.#slice();
    // Without waiting news, the next slice has a new leader only because members have joined.
    if (!this.#isWaiting) this.#nextLeader = this.#findNextLeader();
  }

  /** Something about this member has changed. Updates the leaders. */
  onMemberChange(nowMs: number, slot: number): void {
    const { roster } = this.#context;
    if (this.#all !== undefined && roster.isUsed(slot))
      this.#updateLeaders(this.#all, 31 - Math.clz32(this.#all.length), slot);
    if (this.#leader.slot < 0) return;
    // The slot will be reused for another member.
    if (this.#followers !== undefined && !roster.isUsed(slot)) this.#followers = undefined;
    if (slot === this.#leader.slot) {
      if (!isEligible(this.#context, slot) || roster.generation(slot) !== this.#leader.generation)
        this.#loseLeader(nowMs);
      return;
    }
    if (roster.status(slot) > STATUS.suspect || !roster.isUsed(slot)) return;
    const rank = sliceRank(roster.ringPosition(slot));
    if (sliceOf(rank, this.#bits) !== sliceOf(this.#ownRank, this.#bits) || !isEligible(this.#context, slot)) return;
    if (this.#followers?.includes(slot) === false) this.#followers.push(slot);
    if (rank < this.#leader.rank) this.#setLeader(this.#leader, slot, rank);
  }

  #loseLeader(nowMs: number): void {
    const { config, roster, self } = this.#context;
    const wasOther = !roster.isSelf(this.#leader.slot);
    this.#leader.slot = -1;
    if (!wasOther || !config.urgentNews || !self.isFast || !this.isLeader()) return;
    this.#sliceCatchUp = new CatchUp(this.#context, this.#outbox);
    this.#nextCatchUp = new CatchUp(this.#context, this.#outbox);
    this.#plan(nowMs);
  }

  /** Forgets the leaders, so that they are searched for again. */
  forgetLeaders(): void {
    this.#leader.slot = -1;
    this.#all = undefined;
  }

  /** Searches for the leader of our slice now, so that urgent news need not wait for it. */
  findLeader(): void {
    this.forgetLeaders();
    this.isLeader();
  }

  /** True when we pass on urgent news. Small clusters have no leaders. */
  isLeader(): boolean {
    const { roster, scope } = this.#context;
    const bits = sliceBits(scope.memberCount);
    if (this.#leader.slot < 0 || bits !== this.#bits || scope.memberCount > this.#searchedCount * 1.1)
      this.#search(bits);
    this.wasLeader = this.#leader.slot === roster.selfSlot && scope.memberCount > DIRECT_MEMBERS;
    return this.wasLeader;
  }

  /**
   * Searches all members for the leader of our slice. Needed when the leader is gone or the number of slices
   * changes.
   */
  #search(bits: number): void {
    const { roster, scope } = this.#context;
    this.#bits = bits;
    this.#followers = undefined;
    this.#searchedCount = scope.memberCount;
    this.#untold = scope.isPart ? scope.memberCount : roster.count;
    const own = sliceOf(this.#ownRank, bits);
    this.#setLeader(this.#leader, roster.selfSlot, this.#ownRank);
    for (let slot = roster.nextFast(0); slot >= 0; slot = roster.nextFast(slot + 1)) {
      if (scope.has(slot)) this.#untold--;
      if (roster.status(slot) > STATUS.suspect) continue;
      const rank = sliceRank(roster.ringPosition(slot));
      if (rank < this.#leader.rank && sliceOf(rank, bits) === own && isEligible(this.#context, slot))
        this.#setLeader(this.#leader, slot, rank);
    }
  }

  #setLeader(leader: Leader, slot: number, rank: number): void {
    leader.slot = slot;
    leader.generation = this.#context.roster.generation(slot);
    leader.rank = rank;
  }

  /**
   * Slots of the members to which we send our own news: the leaders, and our own slice if we lead it. In
   * small clusters all members.
   */
  #leaders(): number[] {
    const { roster, scope } = this.#context;
    const slots: number[] = [];
    if (scope.memberCount <= DIRECT_MEMBERS) {
      for (let slot = roster.nextFast(0); slot >= 0; slot = roster.nextFast(slot + 1))
        if (isEligible(this.#context, slot)) slots.push(slot);
      return slots;
    }
    for (const { slot } of this.#allLeaders()) {
      if (slot < 0) continue;
      if (slot === roster.selfSlot) slots.push(...this.#slice());
      else slots.push(slot);
    }
    return slots;
  }

  #allLeaders(): readonly Leader[] {
    const bits = sliceBits(this.#context.scope.memberCount);
    if (this.#all?.length !== 1 << bits || !this.#isStillLed(this.#all)) this.#all = this.#searchAll(bits);
    return this.#all;
  }

  /** True when no leader is gone. New leaders are noticed by onMemberChange(). */
  #isStillLed(all: readonly Leader[]): boolean {
    const { roster } = this.#context;
    for (const { slot, generation } of all) {
      if (slot < 0 || slot === roster.selfSlot) continue;
      if (roster.generation(slot) !== generation || !isEligible(this.#context, slot)) return false;
    }
    return true;
  }

  /** Searches all members for the leaders of all slices. */
  #searchAll(bits: number): Leader[] {
    const { roster } = this.#context;
    const all = Array.from({ length: 1 << bits }, nobody);
    for (let slot = roster.nextFast(0); slot >= 0; slot = roster.nextFast(slot + 1))
      this.#updateLeaders(all, bits, slot);
    return all;
  }

  /** Makes a member the leader of its slice if it comes before the present one. */
  #updateLeaders(all: readonly Leader[], bits: number, slot: number): void {
    const { roster } = this.#context;
    if (roster.status(slot) > STATUS.suspect) return;
    const rank = sliceRank(roster.ringPosition(slot));
    const leader = all[sliceOf(rank, bits)] as Leader;
    if (leader.slot >= 0 && leader.rank <= rank) return;
    if (!roster.isSelf(slot) && !isEligible(this.#context, slot)) return;
    this.#setLeader(leader, slot, rank);
  }

  /** Slots of the other members of our slice. */
  #slice(): number[] {
    const { roster, scope } = this.#context;
    const bits = sliceBits(scope.memberCount);
    const own = sliceOf(this.#ownRank, bits);
    if (this.#followers === undefined) {
      this.#followers = [];
      // onMemberChange() adds members that announce the profile later.
      for (let slot = roster.nextFast(0); slot >= 0; slot = roster.nextFast(slot + 1))
        if (sliceOf(sliceRank(roster.ringPosition(slot)), bits) === own) this.#followers.push(slot);
    }
    return this.#followers.filter((slot) => isEligible(this.#context, slot));
  }
}

function isOwnNews(urgency: number): boolean {
  return urgency === URGENCY.own || urgency === URGENCY.joinOwn;
}

function nobody(): Leader {
  return { slot: -1, generation: 0, rank: 0 };
}

/** True for members that can lead and that get urgent news. */
function isEligible({ roster, scope }: Context, slot: number): boolean {
  return roster.status(slot) <= STATUS.suspect && roster.isFastPeer(slot) && scope.has(slot);
}

/**
 * Order of the members for the slices, calculated from the position on the ring. The highest bits are the
 * slice, and the lowest member of a slice leads it. It is independent of the order on the ring, so a ring
 * probe usually takes news to another slice.
 */
export function sliceRank(position: number): number {
  return mixBits(position ^ 0x9e3779b9);
}

/**
 * The number of slices is a power of two near the square root of the members. So members with slightly
 * different counts agree on it.
 */
export function sliceBits(members: number): number {
  let bits = 0;
  for (let some = 2; some < members; some *= 4) bits++;
  return bits;
}

function sliceOf(rank: number, bits: number): number {
  return bits === 0 ? 0 : rank >>> (32 - bits);
}

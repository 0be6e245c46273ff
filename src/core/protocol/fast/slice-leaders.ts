import { nextBelowRank, sliceOf, sliceRank } from '../../kernels/arenas/ring-search.ts';
import { ringPosition } from '../../util/ring.ts';
import { STATUS } from '../../wire/constants.ts';
import { DIRECT_MEMBERS } from '../base/math.ts';
import { FEW_SHARE } from '../base/recent-count.ts';
import type { Context } from '../table/context.ts';
import { watchRow } from '../table/table-fields.ts';

/** The leader of a slice. Slot -1 = none. */
interface Leader {
  slot: number;
  generation: number;
  rank: number;
}

/**
 * Divides the members into about sqrt(n) groups, called slices, by a hash of their names (protocol §24.4). That hash is
 * the member's rank, and the living member with the lowest rank in a slice is its leader. A leader forwards urgent
 * updates to its slice. There is no election: each member reads the leaders from its own table.
 */
export class SliceLeaders {
  /** True when we led our slice at the last update(). */
  isLeader = false;
  readonly #context: Context;
  readonly #onLeader: (slot: number) => void;
  readonly #ownRank: number;
  /** The leader of our slice. Slot -1: it has to be searched for. */
  readonly #leader: Leader = nobody();
  /** log2 of the number of slices, as of the last search for our leader. */
  #bits = -1;
  /** Caches the result of findFollowers(). Used only when we lead our slice, and undefined until needed. */
  #followers: number[] | undefined;
  /** Number of members at the last search for our leader, and how many of them do not run the fast profile. */
  #searchedCount = 0;
  #plainCount = 0;
  /**
   * The slot of any one living member that gets missed updates only by gossip, because RingRepair does not cover it. -1
   * = there is no such member.
   */
  #legacySlot = -1;
  /** The leader of each slice, computed once we have an update of our own to send. Slot -1: the slice is empty. */
  #all: Leader[] | undefined;

  constructor(context: Context, onLeader: (slot: number) => void) {
    this.#context = context;
    this.#onLeader = onLeader;
    this.#ownRank = sliceRank(ringPosition(context.self.name));
  }

  /**
   * True when more than a few members do not run the fast profile, and so get updates only by gossip. In such a mixed
   * cluster, RingRepair starts no state exchanges, and leaves it to gossip to deliver missed updates.
   *
   * A cluster never counts as mixed while `areAllRepaired` is true. Missed updates are then not gossiped, so RingRepair
   * must keep exchanging state.
   */
  get isMixed(): boolean {
    return !this.areAllRepaired && this.#plainCount * FEW_SHARE > this.#context.scope.memberCount;
  }

  /** True when, at the last update(), ring repair covered every living member, so that none depended on gossip. */
  get areAllRepaired(): boolean {
    return this.#legacySlot < 0;
  }

  get hasSlices(): boolean {
    return this.#context.scope.memberCount > DIRECT_MEMBERS;
  }

  /** Searches for the leader of our slice again, if the known one is gone or the cluster has grown. */
  update(): void {
    const { members, scope } = this.#context;
    const bits = sliceBits(scope.memberCount);
    if (bits !== this.#bits || scope.memberCount > this.#searchedCount * 1.1) this.#count(bits);
    if (this.#leader.slot < 0) this.#search();
    if (this.#legacySlot >= 0 && !this.#isLegacy(this.#legacySlot)) this.#countProfiles();
    this.isLeader = this.#leader.slot === members.selfSlot && this.hasSlices;
  }

  /** Forgets all leaders, so that they are searched for again, or taken from `like`, which has the same members. */
  forget(like?: SliceLeaders): void {
    this.#leader.slot = -1;
    this.#bits = -1;
    this.#all = undefined;
    if (like === undefined) return;
    this.#bits = like.#bits;
    this.#searchedCount = like.#searchedCount;
    this.#plainCount = like.#plainCount;
    this.#legacySlot = like.#legacySlot;
    this.#followers = undefined;
    const { slot, rank } = like.#allLeaders()[sliceOf(this.#ownRank, this.#bits)] as Leader;
    if (slot >= 0) this.#setLeader(this.#leader, slot, rank);
  }

  /** True while the leaders are known. It is false from forget() until they are needed again. */
  get areKnown(): boolean {
    return this.#all !== undefined || this.#leader.slot >= 0;
  }

  /** The leader of the next slice that has members, -1 = none. */
  nextLeader(): number {
    // A leader asks at each tick, and checking all leaders would cost a cache miss for each.
    const isSized = this.#all?.length === 1 << sliceBits(this.#context.scope.memberCount);
    const known = isSized ? this.#nextOf(this.#all as Leader[]) : undefined;
    return (known && this.#isStillLed([known]) ? known : this.#nextOf(this.#allLeaders()))?.slot ?? -1;
  }

  #nextOf(all: readonly Leader[]): Leader | undefined {
    const own = sliceOf(this.#ownRank, 31 - Math.clz32(all.length));
    for (let i = 1; i < all.length; i++) {
      const leader = all[(own + i) % all.length] as Leader;
      if (leader.slot >= 0) return leader;
    }
    return undefined;
  }

  /**
   * Returns the slots of the living members to which we send a join list. If `isOwn` (the list has members that joined
   * through us), the result includes the slice leaders. If we lead a slice, it also includes all members of that slice,
   * whatever their profile.
   */
  audience(isOwn: boolean): number[] {
    const { members, scope } = this.#context;
    const slots = isOwn ? this.firstHop() : [];
    this.update();
    if (!this.isLeader) return slots;
    const isIn = new Set(slots);
    const own = sliceOf(this.#ownRank, this.#bits);
    for (let slot = 0; slot < members.slotsEnd; slot++) {
      if (!members.isUsed(slot) || members.status(slot) > STATUS.suspect || isIn.has(slot)) continue;
      if (members.isSelf(slot) || !members.hasAddress(slot) || !scope.has(slot)) continue;
      if (sliceOf(sliceRank(members.ringPosition(slot)), this.#bits) === own) slots.push(slot);
    }
    return slots;
  }

  /**
   * Call this when the member in this slot has changed. Returns true when the leader of our slice was another member,
   * and is now gone.
   */
  onMemberChange(slot: number): boolean {
    const { members } = this.#context;
    if (this.#all !== undefined && members.isUsed(slot))
      this.#updateLeaders(this.#all, 31 - Math.clz32(this.#all.length), slot);
    if (this.#isLegacy(slot)) this.#legacySlot = slot;
    if (this.#leader.slot < 0) return false;
    // Drop the cached slots of our slice when a slot is freed, because it may be reused for a member of another slice.
    if (this.#followers !== undefined && !members.isUsed(slot)) this.#followers = undefined;
    if (slot === this.#leader.slot) {
      this.#onLeader(slot);
      if (isEligible(this.#context, slot) && members.generation(slot) === this.#leader.generation) return false;
      this.#leader.slot = -1;
      return !members.isSelf(slot);
    }
    if (members.status(slot) > STATUS.suspect || !members.isUsed(slot)) return false;
    const rank = sliceRank(members.ringPosition(slot));
    if (sliceOf(rank, this.#bits) !== sliceOf(this.#ownRank, this.#bits) || !isEligible(this.#context, slot))
      return false;
    if (this.#followers?.includes(slot) === false) this.#followers.push(slot);
    if (rank < this.#leader.rank) this.#setLeader(this.#leader, slot, rank);
    return false;
  }

  /** Recounts the members and forgets our leader. Call it when the cluster has grown or the slice count changes. */
  #count(bits: number): void {
    this.#bits = bits;
    this.#leader.slot = -1;
    this.#searchedCount = this.#context.scope.memberCount;
    this.#countProfiles();
  }

  /** Searches for a member that depends on gossip (#legacySlot), and counts the members without the fast profile. */
  #countProfiles(): void {
    const { members, scope } = this.#context;
    this.#legacySlot = members.slotsEnd - 1;
    while (this.#legacySlot >= 0 && !this.#isLegacy(this.#legacySlot)) this.#legacySlot--;
    this.#plainCount = scope.isPart ? scope.memberCount : members.count;
    for (let slot = members.nextFast(0); slot >= 0; slot = members.nextFast(slot + 1))
      if (scope.has(slot)) this.#plainCount--;
  }

  /** Searches for the leader of our slice. */
  #search(): void {
    const { members } = this.#context;
    this.#followers = undefined;
    this.#setLeader(this.#leader, members.selfSlot, this.#ownRank);
    for (const slot of this.#ownSlice(this.#bits, this.#ownRank)) {
      const rank = sliceRank(members.ringPosition(slot));
      if (rank < this.#leader.rank && isEligible(this.#context, slot)) this.#setLeader(this.#leader, slot, rank);
    }
  }

  /** The slots of the living fast-profile members of our slice whose rank is below `limit`. */
  #ownSlice(bits: number, limit: number): number[] {
    const { table } = this.#context.kernels;
    const limits = new Float64Array(1 << bits);
    limits[sliceOf(this.#ownRank, bits)] = limit;
    const slots: number[] = [];
    for (let slot = nextBelowRank(table, 0, limits); slot >= 0; slot = nextBelowRank(table, slot + 1, limits))
      slots.push(slot);
    return slots;
  }

  #isLegacy(slot: number): boolean {
    const { members, scope } = this.#context;
    if (members.status(slot) > STATUS.suspect || !members.isUsed(slot) || !scope.has(slot)) return false;
    return !members.isRepaired(slot) || !scope.isNear(slot);
  }

  #setLeader(leader: Leader, slot: number, rank: number): void {
    leader.slot = slot;
    leader.generation = this.#context.members.generation(slot);
    leader.rank = rank;
    if (leader !== this.#leader) return;
    watchRow(this.#context.kernels.table, 'leader', slot);
    this.#onLeader(slot);
  }

  /** Slots of the members to which we send our own updates: the other leaders, or all members of a small cluster. */
  firstHop(): number[] {
    const { members } = this.#context;
    if (this.hasSlices) return this.#allLeaders().flatMap(({ slot }) => (slot < 0 || members.isSelf(slot) ? [] : slot));
    const slots: number[] = [];
    for (let slot = members.nextFast(0); slot >= 0; slot = members.nextFast(slot + 1))
      if (isEligible(this.#context, slot)) slots.push(slot);
    return slots;
  }

  #allLeaders(): readonly Leader[] {
    const bits = sliceBits(this.#context.scope.memberCount);
    if (this.#all?.length !== 1 << bits || !this.#isStillLed(this.#all)) this.#all = this.#searchAll(bits);
    return this.#all;
  }

  /** True when none of the leaders in `all` is gone. It does not look for new leaders; onMemberChange() does that. */
  #isStillLed(all: readonly Leader[]): boolean {
    const { members } = this.#context;
    for (const { slot, generation } of all) {
      if (slot < 0 || slot === members.selfSlot) continue;
      if (members.generation(slot) !== generation || !isEligible(this.#context, slot)) return false;
    }
    return true;
  }

  /** Searches all members for the leaders of all slices. */
  #searchAll(bits: number): Leader[] {
    const { kernels, members } = this.#context;
    const all = Array.from({ length: 1 << bits }, nobody);
    const limits = new Float64Array(all.length).fill(Number.POSITIVE_INFINITY);
    for (
      let slot = nextBelowRank(kernels.table, 0, limits);
      slot >= 0;
      slot = nextBelowRank(kernels.table, slot + 1, limits)
    ) {
      const rank = sliceRank(members.ringPosition(slot));
      if (this.#updateLeaders(all, bits, slot)) limits[sliceOf(rank, bits)] = rank;
    }
    return all;
  }

  /** Makes a member the leader of its slice if its rank is lower than the present leader's. Returns true if it did. */
  #updateLeaders(all: readonly Leader[], bits: number, slot: number): boolean {
    const { members } = this.#context;
    if (members.status(slot) > STATUS.suspect) return false;
    const rank = sliceRank(members.ringPosition(slot));
    const leader = all[sliceOf(rank, bits)] as Leader;
    if (leader.slot >= 0 && leader.rank <= rank) return false;
    if (!members.isSelf(slot) && !isEligible(this.#context, slot)) return false;
    this.#setLeader(leader, slot, rank);
    return true;
  }

  /** Slots of the other members of our slice. */
  followers(): number[] {
    return this.findFollowers().filter((slot) => isEligible(this.#context, slot));
  }

  /**
   * The slots of our slice's members. The list is searched for once and cached, and onMemberChange() adds later
   * members. It may therefore include members that have died since.
   */
  findFollowers(): readonly number[] {
    this.#followers ??= this.#ownSlice(sliceBits(this.#context.scope.memberCount), Number.POSITIVE_INFINITY);
    return this.#followers;
  }
}

function nobody(): Leader {
  return { slot: -1, generation: 0, rank: 0 };
}

/** True for members that can lead and that get urgent updates. */
function isEligible({ members, scope }: Context, slot: number): boolean {
  return members.status(slot) <= STATUS.suspect && members.isFastPeer(slot) && scope.has(slot);
}

/**
 * Returns log2 of the number of slices. That number is a power of two near the square root of the member count, so that
 * members with slightly different counts agree on it.
 */
export function sliceBits(members: number): number {
  let bits = 0;
  for (let some = 2; some < members; some *= 4) bits++;
  return bits;
}

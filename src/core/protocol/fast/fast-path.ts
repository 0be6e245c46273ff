import { STATUS } from '../../wire/constants.ts';
import { BURST_JOINS_MIN, COUNTED_MS, RecentCount } from '../base/recent-count.ts';
import { ROUTE, URGENCY, type UrgentPath } from '../gossip/urgent-path.ts';
import type { Outbox } from '../packets/outbox.ts';
import type { UpdateQueue } from '../packets/update-queue.ts';
import { areBothFast, type Context } from '../table/context.ts';
import { BURST } from '../table/join-burst.ts';
import { JoinLists, type ListSenderOf } from './join-lists.ts';
import { SliceLeaders } from './slice-leaders.ts';
import { MASS_DEATHS_MIN } from './slice-pacing.ts';
import { TwoHop } from './two-hop.ts';

/** The deaths of a mass failure are gossiped only while fewer than this many updates are queued. */
const MASS_QUEUE_MAX = 16;

/** What the fast profile needs of SWIM. */
export interface FastPathParts {
  readonly context: Context;
  readonly outbox: Outbox;
  readonly queue: UpdateQueue;
  /** Called when the leader of our slice (see SliceLeaders) has changed, or has new metadata. */
  readonly onLeader: (slot: number) => void;
  /** Plans several state exchanges, the first after one to two times `delayMs`. */
  planExchanges(nowMs: number, delayMs: number): void;
  readonly listSender: ListSenderOf;
}

/**
 * Decides how the fast profile spreads an update: in two hops through the slice leaders (TwoHop), or in a list of joins
 * (JoinLists). Only the member where the update originates also gossips it, which costs a few packets at any cluster
 * size. A member that misses an update gets it from a ring neighbour (RingRepair).
 */
export class FastPath implements UrgentPath {
  readonly leaders: SliceLeaders;
  readonly lists: JoinLists;
  readonly #context: Context;
  readonly #parts: FastPathParts;
  readonly #twoHop: TwoHop;
  readonly #joins = new RecentCount();
  readonly #gone = new RecentCount();
  /** Until this time, #planExchanges() does nothing, because it has already planned exchanges for this join burst. */
  #plannedUntilMs = Number.NEGATIVE_INFINITY;

  constructor(parts: FastPathParts) {
    const { context } = parts;
    this.#context = context;
    this.#parts = parts;
    this.leaders = new SliceLeaders(context, parts.onLeader);
    this.lists = new JoinLists(context, this.leaders, parts.listSender);
    this.#twoHop = new TwoHop(context, parts.outbox, this.leaders);
  }

  get isRepaired(): boolean {
    return this.#isOn && this.leaders.areAllRepaired && !this.#context.unverified.isFlooded;
  }

  covers(slot: number): boolean {
    return areBothFast(this.#context, slot);
  }

  route(nowMs: number, urgency: number, count = 1): number {
    if (urgency === URGENCY.none || !this.#isOn) return ROUTE.gossip;
    this.leaders.update();
    const isOwnJoin = urgency === URGENCY.joinOwn || urgency === URGENCY.joinEntered;
    if (isOwnJoin || urgency === URGENCY.joinPassedOn) this.noteJoins(nowMs, 1);
    if (urgency === URGENCY.gonePassedOn) this.#noteGone(nowMs, count);
    const slice = this.leaders.isLeader ? ROUTE.slice : 0;
    if (urgency === URGENCY.own || isOwnJoin) return slice | ROUTE.leaders | ROUTE.gossip;
    const needsGossip = !this.isRepaired || (urgency === URGENCY.gonePassedOn && this.#isMassFailure(nowMs));
    return slice | (needsGossip ? ROUTE.gossip : 0);
  }

  send(nowMs: number, route: number, message: Uint8Array, slot: number): boolean {
    if ((route & ~ROUTE.gossip) === 0) return true;
    const isDeath = this.#context.members.status(slot) === STATUS.dead;
    const toLeaders = (route & ROUTE.leaders) === 0 || this.#twoHop.add(nowMs, 'leaders', message, isDeath);
    return ((route & ROUTE.slice) === 0 || this.#twoHop.add(nowMs, 'slice', message, isDeath)) && toLeaders;
  }

  /**
   * Sends a layer's message in two hops: `firstHop` to the slice leaders (see SliceLeaders), and `secondHop` from a
   * leader to those members of its slice that have replicated maps. See LayerPort.sendOnSlices().
   */
  sendShared(nowMs: number, firstHop: Uint8Array | undefined, secondHop: Uint8Array): void {
    this.leaders.update();
    if (firstHop) this.#twoHop.add(nowMs, 'leaders', firstHop);
    if (firstHop ? this.leaders.isLeader : this.leaders.hasSlices) this.#twoHop.add(nowMs, 'replicas', secondHop);
  }

  takeJoin(nowMs: number, slot: number, urgency: number): boolean {
    if (urgency === URGENCY.joinOwn) return this.lists.take(nowMs, slot);
    const { joinBurst, scope, self } = this.#context;
    // The member is in our next join list, which is encoded only when it is sent, and so will include this change.
    if (joinBurst.batch?.newcomers.has(slot)) return true;
    // Returning true would stop the join from being passed on. A zone's relay never does that: it must forward every
    // join to the other zones, even if other members already announce it within the relay's zone.
    if (urgency !== URGENCY.joinPassedOn || scope.isRelay || !self.isFast) return false;
    if (joinBurst.phase(nowMs) === BURST.none) return false;
    this.leaders.update();
    if (this.leaders.isLeader) return false;
    this.#countJoins(nowMs, 1);
    if (this.leaders.isMixed) return false;
    this.#planExchanges(nowMs);
    return true;
  }

  noteJoins(nowMs: number, count: number): void {
    this.#countJoins(nowMs, count);
    // At a high rate of joins, busy members miss updates, so plan state exchanges to catch up.
    if (this.#isJoinRateHigh(nowMs)) this.#planExchanges(nowMs);
  }

  /** The timer for urgent updates fired. */
  tick(nowMs: number, lateMs: number): void {
    this.#twoHop.tick(nowMs, lateMs, this.#isJoinRateHigh(nowMs));
  }

  /** A protocol period begins. */
  beginPeriod(): void {
    if (!this.#context.config.urgentNews) return;
    this.leaders.update();
    if (this.leaders.isLeader) this.#twoHop.prepare();
  }

  onMemberChange(nowMs: number, slot: number): void {
    const { joinBurst, members } = this.#context;
    if (joinBurst.batch && members.isSelf(slot) && members.status(slot) === STATUS.left) this.lists.hurry(nowMs);
    if (!this.leaders.onMemberChange(slot) || !this.#isOn) return;
    this.leaders.update();
    if (this.leaders.isLeader) this.#twoHop.resendDeaths(nowMs);
  }

  get #isOn(): boolean {
    return this.#context.config.urgentNews && this.#context.self.isFast;
  }

  /**
   * True when many members have just died and the gossip queue is short. Deaths are then gossiped, in addition to being
   * sent through the slice leaders. Many leaders may be among the dead, and RingRepair alone would be too slow to
   * inform the members that they serve.
   */
  #isMassFailure(nowMs: number): boolean {
    const isMany = this.#gone.isMany(nowMs, this.#context.scope.memberCount, MASS_DEATHS_MIN);
    return isMany && !this.#context.timers.isOverloaded && this.#parts.queue.size < MASS_QUEUE_MAX;
  }

  #noteGone(nowMs: number, count: number): void {
    this.#gone.note(nowMs, count);
    if (this.#gone.isMany(nowMs, 0, MASS_DEATHS_MIN)) this.#context.heartbeatProof.noteMassFailure();
  }

  #countJoins(nowMs: number, count: number): void {
    this.#joins.note(nowMs, count);
    if (this.#isJoinRateHigh(nowMs)) this.#context.joinBurst.extend(nowMs, this.lists.isPossible);
  }

  #isJoinRateHigh(nowMs: number): boolean {
    const { config, scope } = this.#context;
    return config.urgentNews && this.#joins.isMany(nowMs, scope.memberCount, BURST_JOINS_MIN);
  }

  /**
   * Plans state exchanges for after the join burst. Does nothing if we expect a list of the new members (see
   * JoinLists), because receiving that list triggers exchanges of its own.
   */
  #planExchanges(nowMs: number): void {
    if (nowMs < this.#plannedUntilMs || this.#context.joinBurst.phase(nowMs) >= BURST.listExpected) return;
    this.#plannedUntilMs = nowMs + COUNTED_MS;
    this.#parts.planExchanges(nowMs, COUNTED_MS);
  }
}

import { transmitLimit } from '../base/math.ts';
import { BURST_JOINS_MIN, COUNTED_MS, RecentCount } from '../base/recent-count.ts';
import { type DeathReport, NO_GOSSIP, URGENCY, type UrgentPath } from '../gossip/urgent-path.ts';
import type { Outbox } from '../packets/outbox.ts';
import type { Context } from '../table/context.ts';
import { BURST } from '../table/join-burst.ts';
import { type DeathGossip, Deaths } from './deaths.ts';
import { JoinLists, type ListSender } from './join-lists.ts';
import { SliceLeaders } from './slice-leaders.ts';
import { TwoHop } from './two-hop.ts';

/**
 * An update that leaders have sent to everybody is gossiped at most this often, to fill gaps. Of the members
 * that missed it, one in 20,000 has to wait for the next state exchange.
 */
const REPAIR_TRANSMITS = 10;
/** It is not gossiped while this many updates are queued, so that a storm of updates does not feed itself. */
const REPAIR_QUEUE_MAX = 120;
/** Fewer deaths are no mass failure, however small the cluster is. */
const MASS_DEATHS_MIN = 3;
/** The deaths of a mass failure are gossiped only while fewer updates are queued. */
const MASS_QUEUE_MAX = 16;
const NO_BYTES = new Uint8Array(0);

/** What the fast profile needs of SWIM. */
export interface FastPathParts extends DeathGossip {
  readonly context: Context;
  readonly outbox: Outbox;
  /** Plans several state exchanges, the first after one to two times `delayMs`. */
  planExchanges(nowMs: number, delayMs: number): void;
  readonly listSender: (slots: Uint32Array) => ListSender;
}

/** Decides how the fast profile spreads an update: in two hops, in a list of joins, or by gossip. */
export class FastPath implements UrgentPath {
  readonly leaders: SliceLeaders;
  readonly lists: JoinLists;
  readonly #context: Context;
  readonly #parts: FastPathParts;
  readonly #twoHop: TwoHop;
  readonly #deaths: Deaths;
  readonly #joins = new RecentCount();
  readonly #gone = new RecentCount();
  /** Until this time the state exchanges for the present join burst are already planned. */
  #plannedUntilMs = Number.NEGATIVE_INFINITY;

  constructor(parts: FastPathParts) {
    const { context } = parts;
    this.#context = context;
    this.#parts = parts;
    this.leaders = new SliceLeaders(context);
    this.lists = new JoinLists(context, this.leaders, parts.listSender);
    this.#twoHop = new TwoHop(context, parts.outbox, this.leaders);
    this.#deaths = new Deaths(context, this.leaders, parts);
  }

  send(nowMs: number, urgency: number, bytes: Uint8Array, start: number, end: number): number {
    if (urgency === URGENCY.none) return 0;
    const transmits = this.#isOn ? this.#spread(nowMs, urgency, bytes, start, end) : 0;
    this.#repairJoins(nowMs);
    return transmits;
  }

  trySkip(nowMs: number, urgency: number): number {
    if (urgency !== URGENCY.none && this.#isOn) {
      if (isOwn(urgency)) return -1;
      this.leaders.update();
      if (this.leaders.isLeader) return -1;
    }
    return this.send(nowMs, urgency, NO_BYTES, 0, 0);
  }

  takeJoin(nowMs: number, slot: number, urgency: number): boolean {
    if (urgency === URGENCY.joinOwn) return this.lists.take(nowMs, slot);
    const { joinBurst, scope, self } = this.#context;
    // A relay has to inform the other zones, whoever informs ours.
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
    this.#repairJoins(nowMs);
  }

  applyDeaths(nowMs: number, first: number, end: number, report: DeathReport): number {
    const { scope, unverified } = this.#context;
    if (!this.#isOn || scope.isPart || unverified.isFlooded) return first;
    this.leaders.update();
    const next = this.leaders.isLeader ? first : this.#deaths.endOfRun(first, end);
    if (next === first) return first;
    this.#gone.note(nowMs, next - first);
    const transmits = this.#transmitsSaved(nowMs, URGENCY.gonePassedOn);
    this.#repairJoins(nowMs);
    if (transmits !== NO_GOSSIP) this.#deaths.gossip(first, next, transmits);
    this.#deaths.apply(nowMs, first, next, report);
    return next;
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
    if (!this.leaders.onMemberChange(slot) || !this.#isOn) return;
    this.leaders.update();
    if (this.leaders.isLeader) this.#twoHop.takeOver(nowMs);
  }

  get #isOn(): boolean {
    return this.#context.config.urgentNews && this.#context.self.isFast;
  }

  #spread(nowMs: number, urgency: number, bytes: Uint8Array, start: number, end: number): number {
    this.leaders.update();
    let isSent = true;
    if (isOwn(urgency) || this.leaders.isLeader) {
      isSent = this.#twoHop.add(isOwn(urgency), bytes, start, end);
      this.#twoHop.flush(nowMs);
    }
    if (urgency === URGENCY.joinOwn || urgency === URGENCY.joinPassedOn) this.#countJoins(nowMs, 1);
    if (urgency === URGENCY.gonePassedOn) this.#gone.note(nowMs, 1);
    return isSent ? this.#transmitsSaved(nowMs, urgency) : 0;
  }

  #transmitsSaved(nowMs: number, urgency: number): number {
    const { config, scope } = this.#context;
    if (this.leaders.isMixed) return 0;
    if (urgency === URGENCY.gonePassedOn && !this.#gossipsDeaths(nowMs)) return NO_GOSSIP;
    if (!isOwn(urgency) && this.#parts.queue.size >= REPAIR_QUEUE_MAX) return NO_GOSSIP;
    return Math.max(0, transmitLimit(config.retransmitMult, scope.memberCount) - REPAIR_TRANSMITS);
  }

  /**
   * Neighbours on the ring find a missed death by their digests (ListRepair). That is too slow in a mass failure,
   * where whole slices have lost their leaders.
   */
  #gossipsDeaths(nowMs: number): boolean {
    if (!this.leaders.doAllCompare) return true;
    const isMassFailure = this.#gone.isMany(nowMs, this.#context.scope.memberCount, MASS_DEATHS_MIN);
    return isMassFailure && this.#parts.queue.size < MASS_QUEUE_MAX;
  }

  #countJoins(nowMs: number, count: number): void {
    this.#joins.note(nowMs, count);
    if (this.#isJoinRateHigh(nowMs)) this.#context.joinBurst.extend(nowMs, this.lists.isPossible);
  }

  #isJoinRateHigh(nowMs: number): boolean {
    const { config, scope } = this.#context;
    return config.urgentNews && this.#joins.isMany(nowMs, scope.memberCount, BURST_JOINS_MIN);
  }

  /** At a high rate of joins, busy members miss updates. */
  #repairJoins(nowMs: number): void {
    if (this.#isJoinRateHigh(nowMs)) this.#planExchanges(nowMs);
  }

  /** Plans state exchanges for the time after the burst. Each received list plans its own. */
  #planExchanges(nowMs: number): void {
    if (nowMs < this.#plannedUntilMs || this.#context.joinBurst.phase(nowMs) >= BURST.listExpected) return;
    this.#plannedUntilMs = nowMs + COUNTED_MS;
    this.#parts.planExchanges(nowMs, COUNTED_MS);
  }
}

function isOwn(urgency: number): boolean {
  return urgency === URGENCY.own || urgency === URGENCY.joinOwn;
}

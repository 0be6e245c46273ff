import type { PacketCodec } from '../../kernels/contract.ts';
import { transmitLimit } from '../base/math.ts';
import { type DeathReport, URGENCY, type UrgentPath } from '../gossip/urgent-path.ts';
import type { DirectUpdates } from '../packets/direct-updates.ts';
import type { Outbox } from '../packets/outbox.ts';
import type { Context } from '../table/context.ts';
import { BURST } from '../table/join-burst.ts';
import { type DeathGossip, Deaths } from './deaths.ts';
import { JoinLists, type ListSender } from './join-lists.ts';
import { BURST_JOINS_MIN, COUNTED_MS, RecentCount } from './recent-count.ts';
import { SliceLeaders } from './slice-leaders.ts';
import { TwoHop } from './two-hop.ts';

/**
 * An update that leaders have sent to everybody is gossiped only this often, to fill gaps. Of the members
 * that missed it, one in 20,000 has to wait for the next state exchange. Gossip carries the full load in a
 * mixed cluster and in a mass failure.
 */
const REPAIR_TRANSMITS = 10;
const NO_BYTES = new Uint8Array(0);

/** What the fast profile needs of SWIM. */
export interface FastPathParts extends DeathGossip {
  readonly context: Context;
  readonly outbox: Outbox;
  readonly direct: DirectUpdates;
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
  readonly #failures = new RecentCount();
  readonly #joins = new RecentCount();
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
    if (urgency !== URGENCY.none && urgency !== URGENCY.suspicion && this.#isOn) {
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

  applyDeaths(nowMs: number, codec: PacketCodec, first: number, end: number, report: DeathReport): number {
    const { scope, unverified } = this.#context;
    if (!this.#isOn || scope.isPart || unverified.isFlooded) return first;
    this.leaders.update();
    const next = this.leaders.isLeader ? first : this.#deaths.endOfRun(codec, first, end);
    if (next === first) return first;
    this.#failures.note(nowMs, next - first);
    const transmits = this.#transmitsSaved(nowMs);
    this.#repairJoins(nowMs);
    this.#deaths.gossip(nowMs, first, next, transmits);
    this.#deaths.apply(nowMs, codec, first, next, report);
    return next;
  }

  /** Leaders get a suspicion first, so they inform the suspect. */
  forwardSuspicion(slot: number, incarnation: number, accuser: Uint8Array): void {
    if (!this.#context.config.urgentNews) return;
    this.leaders.update();
    if (this.leaders.isLeader) this.#parts.direct.sendSuspect(slot, incarnation, accuser);
  }

  /** So many members have failed that leaders are probably among them. */
  isMassFailure(nowMs: number): boolean {
    return this.#failures.isMany(nowMs, this.#context.scope.memberCount);
  }

  onMassFailure(nowMs: number): void {
    this.#deaths.repeat(nowMs);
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
      if (urgency !== URGENCY.suspicion) isSent = this.#twoHop.add(isOwn(urgency), bytes, start, end);
      this.#twoHop.flush(nowMs);
    }
    if (urgency === URGENCY.joinOwn || urgency === URGENCY.joinPassedOn) this.#countJoins(nowMs, 1);
    else this.#failures.note(nowMs);
    return isSent ? this.#transmitsSaved(nowMs) : 0;
  }

  #transmitsSaved(nowMs: number): number {
    const { config, scope } = this.#context;
    if (this.leaders.isMixed || this.isMassFailure(nowMs)) return 0;
    return Math.max(0, transmitLimit(config.retransmitMult, scope.memberCount) - REPAIR_TRANSMITS);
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

import { LANE } from '../../kernels/contract.ts';
import type { Address } from '../../util/address.ts';
import { MESSAGE, STATUS } from '../../wire/constants.ts';
import { encodeAliveAgain, encodeDead, encodeSuspect } from '../../wire/messages.ts';
import { transmitLimit } from '../base/math.ts';
import type { CrowdRounds } from '../fast/crowd-rounds.ts';
import { COUNTED_MS, type Slices, URGENCY } from '../fast/slices.ts';
import type { NewsQueue } from '../packets/update-queue.ts';
import { ChangeView } from '../table/change-view.ts';
import type { Context } from '../table/context.ts';
import type { RecordView } from '../table/record-view.ts';
import type { ZoneNews } from '../zones/zone-updates.ts';
import type { GossipTicks } from './gossip-ticks.ts';

const NO_BYTES = new Uint8Array(0);
const CHANGES = new ChangeView();

/** How often we send the news that a member is dead when it probably never existed. */
const DOUBTFUL_TRANSMITS = 3;
/**
 * Deaths that a leader has told us are gossiped only while less news than this waits. To gossip thousands,
 * each member would need a thousand packets. An exchange of state finds the same gaps with one stream.
 */
export const TOLD_DEATHS_MAX = 120;

/**
 * Outgoing news of members (protocol §10). News is queued and leaves in pings, acks and gossip packets.
 * Urgent news (URGENCY) is also sent to everybody at once.
 *
 * All news of a member is queued under its name, refutations too. So newer news replaces older news that is
 * still waiting (protocol §9.5 explains why).
 */
export class Dissemination {
  readonly #context: Context;
  readonly #queue: NewsQueue;
  readonly #ticks: GossipTicks;
  readonly #slices: Slices;
  readonly #rounds: CrowdRounds;
  /** undefined in a cluster without zones. */
  readonly #zoneNews: ZoneNews | undefined;
  readonly #planExchanges: (nowMs: number, delayMs: number) => void;
  /** Until this time the exchanges for the present crowd of joins are already planned. */
  #crowdedUntilMs = Number.NEGATIVE_INFINITY;
  /** The same for a crowd of deaths. */
  #deathsUntilMs = Number.NEGATIVE_INFINITY;

  /**
   * `exchangesFrom(nowMs, delayMs)` plans several exchanges of state; the first one comes after one to two
   * times `delayMs`.
   */
  constructor(
    context: Context,
    queue: NewsQueue,
    ticks: GossipTicks,
    slices: Slices,
    rounds: CrowdRounds,
    zoneNews: ZoneNews | undefined,
    exchangesFrom: (nowMs: number, delayMs: number) => void,
  ) {
    this.#context = context;
    this.#queue = queue;
    this.#ticks = ticks;
    this.#slices = slices;
    this.#rounds = rounds;
    this.#zoneNews = zoneNews;
    this.#planExchanges = exchangesFrom;
  }

  /** True when members tell us of a suspicion first, so that we inform the accused. */
  get isHerald(): boolean {
    return this.#context.config.urgentNews && this.#slices.isLeader();
  }

  /** True when we run the fast profile, and pass on the deaths of all members by gossip alone. */
  get onlyGossips(): boolean {
    const { config, self, strangers } = this.#context;
    const isPlain = this.#zoneNews === undefined && !strangers.isWary;
    return isPlain && self.isFast && config.urgentNews && !this.#slices.isLeader();
  }

  /** After the death of this member we may lead ourselves. */
  isOurLeader(slot: number): boolean {
    return slot === this.#slices.leaderSlot;
  }

  /** Passes on the deaths [first, end) in the table's list of changes. Needs `onlyGossips`. */
  relayDeaths(nowMs: number, first: number, end: number): void {
    const transmits = this.#slices.noteFailures(nowMs, end - first);
    if (this.#slices.isCrowded(nowMs)) this.#exchangeAfterCrowd(nowMs);
    // Members of other profiles hear only what is gossiped.
    const room = this.#slices.isMixed ? end - first : Math.max(0, TOLD_DEATHS_MAX - this.#queue.size);
    if (room < end - first) this.#exchangeAfterDeaths(nowMs);
    if (room === 0) return;
    for (let i = first; i < Math.min(end, first + room); i++)
      this.#queue.mark(CHANGES.of(this.#context.kernels.table, i), transmits);
    this.#ticks.onNewsQueued(transmits > 0);
  }

  /**
   * Gossips recent deaths again. Gossip had left them to leaders, but so many members are dead that leaders
   * may be among them.
   */
  repeatDeaths(nowMs: number): void {
    const { roster, self } = this.#context;
    // Half of the cluster gossips while it learns which members are gone. This reaches nearly all members,
    // and exchanges of state find the rest. Several are planned, because the first one may be with a dead
    // member.
    this.#exchangeAfterDeaths(nowMs);
    let left = this.#slices.isMixed ? roster.count : TOLD_DEATHS_MAX;
    for (let slot = 0; slot < roster.slotsEnd && left > 0; slot++) {
      if (!roster.isUsed(slot) || roster.status(slot) !== STATUS.dead) continue;
      if (nowMs - roster.statusSinceMs(slot) > COUNTED_MS) continue;
      this.announceAccusation(MESSAGE.dead, slot, roster.incarnation(slot), self.name);
      left--;
    }
  }

  #exchangeAfterDeaths(nowMs: number): void {
    if (nowMs < this.#deathsUntilMs) return;
    this.#deathsUntilMs = nowMs + COUNTED_MS / 2;
    this.#planExchanges(nowMs, COUNTED_MS / 2);
  }

  /** We learned of so many members from others who announce them themselves. */
  onMembersLearned(nowMs: number, count: number): void {
    this.#slices.noteJoins(nowMs, count);
    if (this.#slices.isCrowded(nowMs)) this.#exchangeAfterCrowd(nowMs);
  }

  /** A member has failed or left. When it was to tell us of a crowd, we ask others soon. */
  onGone(nowMs: number, slot: number): void {
    if (this.#rounds.stopWaiting(nowMs, slot)) this.#planExchanges(nowMs, COUNTED_MS);
  }

  /**
   * Passes on an alive message (or an alive entry of a push/pull) about `slot`. It is sent with the
   * incarnation at which we accepted it, and with the newest extension word. A message about our own name
   * comes from another process, so its extension word is kept. `change` is the change that it has caused.
   */
  relayAlive(record: RecordView, slot: number, incarnation: number, urgency: number, change?: ChangeView): void {
    const { config, kernels, roster, scope, strangers, timers } = this.#context;
    // Do not pass on members that may not exist. The member that hears from them announces them:
    // announceMember().
    if (strangers.isDoubtful(slot)) return;
    if (urgency === URGENCY.joinOwn && this.#rounds.takes(timers.nowMs, slot)) return;
    // A relay has to tell the other zones, whoever tells ours.
    const isLeft =
      urgency === URGENCY.joinPassedOn &&
      !scope.isRelay &&
      this.#slices.isLeftToLeaders(timers.nowMs, this.#rounds.isExpected(timers.nowMs));
    if (isLeft) {
      this.#exchangeAfterCrowd(timers.nowMs);
      return;
    }
    this.#ticks.onAliveQueued();
    if (change !== undefined && this.#leaveToKernel(change, urgency)) return;
    const isSelf = roster.isSelf(slot);
    const port = record.port === 0 ? config.address.port : record.port;
    const ext = isSelf ? record.ext : roster.ext(slot);
    const layers = isSelf ? record.layers : roster.layers(slot);
    const start = this.#queue.open();
    const end = encodeAliveAgain(kernels.queue.u8, start, record, incarnation, port, ext, layers);
    this.#stage(start, end, slot, 0, urgency);
  }

  /** Announces a member that we have heard from, with everything that we know about it. */
  announceMember(slot: number): void {
    const { kernels, roster } = this.#context;
    const start = this.#queue.open();
    this.#stage(start, roster.encodeAlive(kernels.queue.u8, start, slot), slot, 0, URGENCY.none);
  }

  /**
   * Announces that we are alive, by default at our present incarnation and address. `token` is reported when
   * the news was sent.
   */
  announceSelf(urgency: number = URGENCY.none, token = 0, incarnation?: number, address?: Address): void {
    const { kernels, roster, self } = this.#context;
    this.#ticks.onAliveQueued();
    const slot = roster.selfSlot;
    const start = this.#queue.open();
    const end = self.encodeAlive(kernels.queue.u8, start, incarnation ?? roster.incarnation(slot), address);
    this.#stage(start, end, slot, token, urgency);
  }

  /**
   * Passes on an accusation that has changed the table. Returns false when it must be encoded here:
   * announceAccusation().
   */
  relayAccusation(change: ChangeView, urgency: number): boolean {
    return this.#leaveToKernel(change, urgency);
  }

  /**
   * Passes on that `from` suspects a member, or that the member is dead or has left. `kind` is a type of
   * MESSAGE.
   */
  announceAccusation(
    kind: number,
    slot: number,
    incarnation: number,
    from: Uint8Array,
    urgency: number = URGENCY.none,
    token = 0,
  ): void {
    const { kernels, roster } = this.#context;
    const encode = kind === MESSAGE.suspect ? encodeSuspect : encodeDead;
    const start = this.#queue.open();
    const end = encode(kernels.queue.u8, start, { incarnation, node: roster.nameBytes(slot), from });
    this.#stage(start, end, slot, token, urgency);
  }

  /**
   * Most news is only gossiped, so the kernel can encode and queue it for all changes of a merge together.
   * Returns false for news that is also sent in another way.
   */
  #leaveToKernel(change: ChangeView, urgency: number): boolean {
    if (this.#zoneNews !== undefined || this.#slices.carries(urgency)) return false;
    const transmits = this.#transmitsMade(change.slot, urgency, NO_BYTES, 0, 0);
    this.#queue.mark(change, transmits);
    this.#ticks.onNewsQueued(transmits > 0);
    return true;
  }

  /**
   * How many transmits of a message count as already made, because it is sent in another way or not
   * important.
   */
  #transmitsMade(slot: number, urgency: number, bytes: Uint8Array, start: number, end: number): number {
    const { config, scope, strangers, timers } = this.#context;
    let transmits = 0;
    if (urgency !== URGENCY.none) {
      transmits = this.#slices.spread(timers.nowMs, urgency, bytes, start, end);
      if (this.#slices.isCrowded(timers.nowMs)) this.#exchangeAfterCrowd(timers.nowMs);
    }
    // Sort it after all other news.
    if (strangers.isDoubtful(slot))
      transmits = Math.max(0, transmitLimit(config.retransmitMult, scope.memberCount) - DOUBTFUL_TRANSMITS);
    return transmits;
  }

  /** Queues the message that was encoded from queue.open() to `end`. */
  #stage(start: number, end: number, slot: number, token: number, urgency: number): void {
    const { kernels, roster } = this.#context;
    this.#zoneNews?.pass(slot, kernels.queue.u8, start, end);
    const transmits = this.#transmitsMade(slot, urgency, kernels.queue.u8, start, end);
    this.#queue.stage(end, roster.nameId(slot), LANE.membership, token, 0, transmits);
    this.#ticks.onNewsQueued(transmits > 0);
  }

  /**
   * During a crowd of joins, busy members miss some of the news. So exchange state after most joins are over.
   * Whoever gets lists plans this with each list.
   */
  #exchangeAfterCrowd(nowMs: number): void {
    if (nowMs < this.#crowdedUntilMs || this.#rounds.isExpected(nowMs)) return;
    this.#crowdedUntilMs = nowMs + COUNTED_MS;
    this.#planExchanges(nowMs, COUNTED_MS);
  }
}

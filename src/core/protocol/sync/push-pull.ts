import { PICK } from '../../kernels/contract.ts';
import type { Address } from '../../util/address.ts';
import { remoteErrorOf } from '../../wire/decode.ts';
import { type PushPullHead, parsePushPull } from '../../wire/stream-body.ts';
import { pushPullScaleMs } from '../base/math.ts';
import { countReject } from '../base/stats.ts';
import { TIMER } from '../base/timers.ts';
import type { WantedState } from '../base/types.ts';
import { SOURCE } from '../membership/cause.ts';
import type { Membership } from '../membership/membership.ts';
import type { Gate } from '../packets/gate.ts';
import type { Streams } from '../packets/streams.ts';
import type { Context } from '../table/context.ts';
import { BURST, EXPECTED_MS, readsJoinLists } from '../table/join-burst.ts';
import { Shedding } from '../table/shedding.ts';
import { pickedSlot } from '../table/table-fields.ts';
import type { Announcement, DeltaSync } from './delta-sync.ts';
import { type MergeReport, Merger } from './merger.ts';
import { StateDraft } from './state-draft.ts';

const NO_BYTES = new Uint8Array(0);
/**
 * Early exchanges are the extra exchanges soon after a join. Their delays are based on the protocol period, or on this
 * value when probing is off, ms.
 */
const EARLY_PERIOD_MS = 1000;
/**
 * Number of additional exchanges after a join burst. Unless one of them brings updates, they take place about 2, 6 and
 * 14 protocol periods after the burst.
 */
const REPAIR_EXCHANGES = 3;
/**
 * After a join burst, a failed exchange is retried at once with a random member, up to this many times. Even if half of
 * the members are gone, the chance that all retries fail is only one in a thousand.
 */
const RETRIES = 10;
/**
 * While timers are late, an exchange is postponed at most SHED_MAX times in a row. A regular exchange is postponed by
 * SHED_PAUSE_MS each time.
 */
const SHED_MAX = 10;
const SHED_PAUSE_MS = 5000;
/** While we wait for a join list (see JoinLists), an exchange is postponed by a random 1 to 2 x AWAITED_MS. */
const AWAITED_MS = 5000;
/** When the join list that we await is lost, the first exchange follows after a random 1 to 2 x LIST_LOST_MS. */
const LIST_LOST_MS = 2000;
/** That time is shorter for the first members of the list: this much for each member before us. */
const LIST_LOST_RANK_MS = 10;

/** The outcome of an exchange: the error if it failed, and the number of alive members before it. */
export type ExchangeReport = (nowMs: number, error: string | undefined, aliveBefore: number) => void;

/** Exchanges the full state with other members (protocol §7.6, §14.2). */
export class PushPull {
  readonly #context: Context;
  readonly #membership: Membership;
  readonly #streams: Streams;
  readonly #sync: DeltaSync;
  readonly #merger: Merger;
  readonly #shedding: Shedding;
  /** True once a join of ours has worked. */
  hasJoined = false;
  /**
   * False until our first state exchange. Members that we learn from packets before then are assumed to belong to the
   * cluster that we are about to join, so we still join as a single node.
   */
  #hasCluster = false;
  #tickToken = 0;
  /** Counts the early exchanges (extra ones soon after a join). Each step doubles the delay before the next. */
  #earlyStep = 0;
  /** The timer token of the next early exchange, or 0 when none is planned. */
  #earlyToken = 0;
  /** When the next early exchange is due. */
  #earlyAtMs = 0;
  /** Number of early exchanges that take place even if the previous one failed or brought no updates. */
  #forcedExchanges = 0;
  /** How many failed exchanges may still be repeated at once. */
  #retriesLeft = 0;
  #onExchanged: ((nowMs: number, slot: number, isJoin: boolean) => void) | undefined;

  constructor(context: Context, membership: Membership, streams: Streams, gate: Gate, sync: DeltaSync) {
    this.#context = context;
    this.#membership = membership;
    this.#sync = sync;
    this.#streams = streams;
    this.#shedding = new Shedding(context, SHED_MAX);
    this.#merger = new Merger(context, membership, gate);
  }

  get timesSeen(): number {
    return this.#merger.timesSeen;
  }

  start(nowMs: number): void {
    const { config, prng, timers } = this.#context;
    if (config.pushPullIntervalMs === 0) return;
    // The first exchange comes after one whole interval plus a random delay. The delay keeps the members of a new
    // cluster from all exchanging at the same time.
    const delayMs = Math.floor(prng.unit() * config.pushPullIntervalMs);
    this.#tickToken = timers.schedule(nowMs + delayMs + this.#intervalMs(), TIMER.pushPullTick, 0);
  }

  /**
   * Plans the next exchange as if this node had run for a long time: at a random moment within the interval
   * for this number of members.
   */
  scheduleRegularly(nowMs: number): void {
    const { prng, timers } = this.#context;
    this.#hasCluster = true;
    if (this.#tickToken === 0) return;
    timers.cancel(this.#tickToken);
    this.#tickToken = timers.schedule(nowMs + Math.ceil(prng.unit() * this.#intervalMs()), TIMER.pushPullTick, 0);
  }

  /** Exchanges state with one random member. `lateMs` is how late the timer fired. */
  tick(nowMs: number, lateMs: number): void {
    // Skip the exchange under overload. It would fetch deaths that are already on their way to us as updates, and a
    // death costs more when it comes from an exchange. An update says whether a majority has confirmed the death, but
    // an exchanged row does not. So we would have to check each death ourselves, as would every member that we forward
    // it to.
    const isShed = this.#shedding.sheds(lateMs);
    const pauseMs = isShed ? Math.min(SHED_PAUSE_MS, this.#intervalMs()) : this.#intervalMs();
    this.#tickToken = this.#context.timers.schedule(nowMs + pauseMs, TIMER.pushPullTick, 0);
    if (isShed) return;
    // Skip this regular exchange while we expect a join list, if an extra one is already planned for after the burst.
    if (this.#earlyToken !== 0 && this.#context.joinBurst.phase(nowMs) >= BURST.listExpected) return;
    this.#exchangeWithAnyone(nowMs, () => {});
  }

  /**
   * Called after a successful join. It plans some early exchanges, which continue as long as they bring new members
   * (protocol §14.2).
   */
  onJoined(nowMs: number): void {
    this.hasJoined = true;
    this.#earlyStep = 0;
    // Plan an early exchange, unless we expect a join list and an exchange is already planned for the time after it.
    if (this.#context.joinBurst.phase(nowMs) < BURST.listExpected || this.#earlyToken === 0) this.#scheduleEarly(nowMs);
  }

  /** Runs an early exchange: an extra one soon after a join or a join burst. `lateMs` is how late the timer fired. */
  earlyTick(nowMs: number, lateMs: number): void {
    if (this.#context.joinBurst.phase(nowMs) === BURST.listAwaited) {
      this.#exchangeIn(nowMs, AWAITED_MS + this.#context.prng.below(AWAITED_MS));
      return;
    }
    // Postpone the exchange under overload. The updates that we lack are then probably not lost but only delayed: they
    // may be in flight, or unread in the sockets of other members.
    if (this.#shedding.sheds(lateMs)) {
      this.#exchangeIn(nowMs, EARLY_PERIOD_MS);
      return;
    }
    const { members } = this.#context;
    this.#earlyToken = 0;
    const isInsisting = this.#forcedExchanges > 0;
    this.#earlyStep++;
    if (isInsisting) {
      this.#forcedExchanges--;
      // Plan the next exchange now, without waiting for this one to end. If the peer's machine is dead, it does not
      // even refuse the connection, so this exchange would last until its timeout.
      this.#scheduleEarly(nowMs);
    }
    this.#exchangeWithAnyone(nowMs, (atMs, error, aliveBefore) => {
      if (error !== undefined) {
        if (!isInsisting) return;
        if (this.#retriesLeft === 0) {
          // The immediate retries are used up. All members may be busy with the same join burst, so back off
          // exponentially.
          if (this.#forcedExchanges > 0) return;
          this.#forcedExchanges = 1;
          this.#scheduleEarly(atMs);
          return;
        }
        this.#retriesLeft--;
        this.#forcedExchanges++;
        this.#earlyStep = Math.max(0, this.#earlyStep - 1);
        this.#exchangeIn(atMs, 0);
        return;
      }
      const learned = members.aliveCount - aliveBefore;
      if (learned === 0 || (learned < 0 && !isInsisting)) return;
      if (learned < 0) {
        // The number of alive members has dropped, so the peer knew of failures that we had missed. Other members may
        // know of more, so force one more exchange, even if the next one brings nothing.
        this.#forcedExchanges++;
        this.#earlyStep = 0;
      }
      this.#scheduleEarly(atMs);
    });
  }

  #scheduleEarly(nowMs: number): void {
    const { config, prng } = this.#context;
    const periodMs = config.probeIntervalMs > 0 ? config.probeIntervalMs : EARLY_PERIOD_MS;
    const delayMs = Math.floor(periodMs * 2 ** this.#earlyStep * (0.5 + prng.unit()));
    this.#exchangeIn(nowMs, delayMs);
  }

  /**
   * Plans exchanges after a join burst. The first comes after one to two times `delayMs`, so that not all members begin
   * at once. Some more follow at growing intervals.
   */
  planRepairExchanges(nowMs: number, delayMs: number, count = REPAIR_EXCHANGES): void {
    this.#earlyStep = 0;
    this.#forcedExchanges = count;
    this.#retriesLeft = count < REPAIR_EXCHANGES ? 0 : RETRIES;
    const spreadMs = delayMs + this.#context.prng.below(delayMs);
    // If an exchange is already planned and due sooner, keep it. Otherwise a series of join bursts would postpone it
    // for ever. The exception is a call from planAfterList(), recognized by its smaller `count`. That call may postpone
    // the exchange, because a node that has just received a join list does not need one yet.
    const isDueSooner = count === REPAIR_EXCHANGES && this.#earlyToken !== 0 && this.#earlyAtMs <= nowMs + spreadMs;
    if (!isDueSooner) this.#exchangeIn(nowMs, spreadMs);
  }

  /** Plans exchanges with other members soon, because the join list that we awaited will not come. */
  planWithoutList(nowMs: number): void {
    this.planRepairExchanges(nowMs, Math.min(LIST_LOST_MS, LIST_LOST_RANK_MS * (10 + this.#context.joinBurst.rank)));
  }

  /** Called when a join list has arrived. Schedules one exchange for the time when the join burst should be over. */
  planAfterList(nowMs: number): void {
    // Cap the delay by the regular interval, because tick() skips regular exchanges while this one is planned.
    const delayMs = Math.min(this.#context.joinBurst.expectedMs - nowMs, this.#intervalMs() / 2);
    this.planRepairExchanges(nowMs, Math.max(EXPECTED_MS, Math.floor(delayMs)), 1);
  }

  /**
   * Plans one early exchange and replaces the one that was planned. Does nothing when the next regular
   * exchange comes sooner, or when there are no regular ones.
   */
  #exchangeIn(nowMs: number, delayMs: number): void {
    const { config, timers } = this.#context;
    timers.cancel(this.#earlyToken);
    this.#earlyToken = 0;
    if (config.pushPullIntervalMs === 0 || delayMs >= this.#intervalMs()) return;
    this.#earlyAtMs = nowMs + delayMs;
    this.#earlyToken = timers.schedule(this.#earlyAtMs, TIMER.earlyExchange, 0);
  }

  #exchangeWithAnyone(nowMs: number, report: ExchangeReport): void {
    const { joinBurst, kernels, prng, members, scope, unverified } = this.#context;
    const { table } = kernels;
    // Occasionally pick a member of any zone, so that updates cross zones even if all relays are malicious.
    const isRemote = scope.isPart && prng.unit() * scope.memberCount < 1;
    const from = isRemote ? table : scope;
    if (!members.hasCompany || from.sample(nowMs, 1, PICK.alive | unverified.pick, 0, -1) === 0) return;
    const slot = pickedSlot(table, 0);
    if (!joinBurst.isUnannounced || joinBurst.phase(nowMs) === BURST.listAwaited) {
      this.exchangeWith(nowMs, slot, report);
      return;
    }
    // The join list that should have announced us was lost. Use a full exchange, because without encryption keys, a
    // member that does not know us refuses a delta exchange.
    this.exchange(nowMs, members.address(slot), false, (atMs, error, aliveBefore) => {
      if (error === undefined) joinBurst.onAnnounced();
      report(atMs, error, aliveBefore);
    });
  }

  /**
   * Returns a function that sends a join list to a member, by starting a state exchange with it. The exchange's first
   * message carries the rows in `batch`, which the member probably lacks. These rows are encoded once for all
   * receivers.
   */
  listSender(batch: Uint32Array, isEntry: boolean): (nowMs: number, slot: number, done: ExchangeReport) => void {
    const announcement = this.#sync.announcement(batch, isEntry);
    return (nowMs, slot, done) => this.exchangeWith(nowMs, slot, done, announcement);
  }

  /** Exchanges state with a member, as a delta exchange if both can. */
  exchangeWith(nowMs: number, slot: number, report: ExchangeReport, announcement?: Announcement): void {
    const { members } = this.#context;
    const to = members.address(slot);
    if (!this.#sync.accepts(slot)) {
      this.exchange(nowMs, to, false, report);
      return;
    }
    const aliveBefore = members.aliveCount;
    this.#sync.exchange(
      nowMs,
      slot,
      (atMs, error) => {
        if (error === undefined) this.#exchanged(atMs, to, false);
        report(atMs, error, aliveBefore);
      },
      announcement,
    );
  }

  /** Sets the callback that is called after each successful exchange that we have started, with the peer's slot. */
  onExchanged(report: (nowMs: number, slot: number, isJoin: boolean) => void): void {
    this.#onExchanged = report;
  }

  #exchanged(nowMs: number, to: Address, isJoin: boolean): void {
    const slot = this.#onExchanged === undefined ? -1 : this.#context.members.slotAt(to);
    if (slot >= 0) this.#onExchanged?.(nowMs, slot, isJoin);
  }

  /** Exchanges the full state with an address. `report` is called with the outcome. */
  exchange(nowMs: number, to: Address, join: boolean, report: ExchangeReport): void {
    const { config, joinBurst, members, stats } = this.#context;
    const state = join ? 'join' : 'exchange';
    const { changeCount } = members;
    stats.pushPullsStarted++;
    this.#streams.start({
      to,
      expectsReply: true,
      deadlineMs: nowMs + config.tcpTimeoutMs,
      message: () => this.draft(state).finish(),
      state,
      finish: (atMs, reply, error) => {
        const aliveBefore = members.aliveCount;
        // The new members in a further answer of our seed are those of its join list, so we must not announce them.
        const seed = joinBurst.awaitedSlot(atMs);
        const isAwaited = seed >= 0 && seed === members.slotAt(to);
        const source = sourceOf(join, this.#hasCluster && members.hasCompany && !isAwaited);
        const isUnchanged = members.changeCount === changeCount;
        const merged: MergeReport = (endMs, problem) => {
          if (problem !== undefined) stats.pushPullsFailed++;
          else this.#exchanged(endMs, to, join);
          // Drop our own queued alive update if we await a join list, because that list announces us to every member.
          if (
            problem === undefined &&
            isUnchanged &&
            source === SOURCE.firstJoin &&
            joinBurst.phase(endMs) === BURST.listAwaited
          )
            this.#membership.dropOwnUpdate();
          report(endMs, problem, aliveBefore);
        };
        if (reply === undefined) merged(atMs, error);
        else this.merge(atMs, reply, to, join, source, merged);
      },
    });
  }

  /**
   * Answers another member's push/pull with our own state, and then merges that member's state (protocol §7.6 step 3).
   * With `mayDefer` it does not encode the answer. It returns only which kind of state to send, and the driver encodes
   * that state over several turns of the event loop.
   */
  answer(nowMs: number, message: Uint8Array, mayDefer: boolean): Uint8Array | WantedState | undefined {
    const head = parsePushPull(message);
    if (typeof head === 'number') {
      countReject(this.#context.stats, head);
      return undefined;
    }
    const state = this.#stateFor(message, head);
    const answer = mayDefer ? state : this.draft(state).finish();
    this.#hasCluster = true;
    this.#merger.start(nowMs, message, head, head.join, sourceOf(head.join, true), false, () => {});
    return answer;
  }

  /**
   * Chooses the state with which we answer a push/pull. During a join burst a newcomer gets 'crowd': our state without
   * the other joiners, which follow later in one list (protocol §24.5). A joiner whose name we already know gets the
   * full state, because it has to see our row for that name.
   */
  #stateFor(message: Uint8Array, head: PushPullHead): WantedState {
    if (!head.join) return 'exchange';
    if (head.nodes !== 1 || this.#context.joinBurst.batch === undefined) return 'join';
    const record = this.#merger.peek(message, head);
    const readsLists = record !== undefined && readsJoinLists(record.ext);
    return readsLists && this.#context.members.find(record.name) < 0 ? 'crowd' : 'join';
  }

  /** Returns an incremental encoder that writes our state as a push/pull message, over several event-loop turns. */
  draft(state: WantedState): StateDraft {
    const { config, kernels, unverified } = this.#context;
    const join = state !== 'exchange';
    const userState = (): Uint8Array => config.localState?.(join) ?? NO_BYTES;
    const batch = state === 'crowd' ? this.#context.joinBurst.batch : undefined;
    return new StateDraft(kernels.table, unverified, userState, join, undefined, batch);
  }

  /**
   * Merges a push/pull message and calls `report`. A large message takes several turns; do not change it until `report`
   * is called. If `report` gets a problem, no part of the message was applied.
   */
  merge(nowMs: number, message: Uint8Array, from: Address, join: boolean, source: number, report: MergeReport): void {
    const text = remoteErrorOf(message);
    if (text !== undefined) {
      report(nowMs, `remote error: ${text}`);
      return;
    }
    const head = parsePushPull(message);
    if (typeof head === 'number') {
      countReject(this.#context.stats, head);
      report(nowMs, `push/pull answer of ${message.length} bytes cannot be read`);
      return;
    }
    if (head.batch > 0) this.#context.joinBurst.awaitList(nowMs, from, head.batch);
    this.#hasCluster = true;
    this.#merger.start(nowMs, message, head, join, source, true, report);
  }

  /** Continues to merge a large received state, which takes several turns of the event loop. */
  mergeTurn(nowMs: number): void {
    this.#merger.run(nowMs);
  }

  #intervalMs(): number {
    return pushPullScaleMs(this.#context.config.pushPullIntervalMs, this.#context.scope.memberCount);
  }
}

/**
 * Classifies a received state as a SOURCE value. `hasCompany` is true if we already belong to a cluster with other
 * members. A join without company is a `firstJoin`: we have no old cluster that must be told about the received
 * members.
 */
function sourceOf(join: boolean, hasCompany: boolean): number {
  if (!join) return SOURCE.exchange;
  return hasCompany ? SOURCE.join : SOURCE.firstJoin;
}

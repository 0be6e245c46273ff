import { bytesOf } from '../../util/bytes.ts';
import { LONG_AGO_MS, TIMER } from '../base/timers.ts';
import type { AccusationChecks } from '../membership/accusation-checks.ts';
import type { Outbox } from '../packets/outbox.ts';
import { Shedding } from '../packets/shedding.ts';
import { UpdateBatch } from '../packets/update-batch.ts';
import type { PushPull } from '../sync/push-pull.ts';
import type { Context } from '../table/context.ts';
import { BURST } from '../table/join-burst.ts';
import { encodeHeartbeat } from './heartbeats.ts';
import type { RingProber } from './ring-prober.ts';
import type { SliceLeaders } from './slice-leaders.ts';

/** Time for an urgent update to reach both neighbours, ms. Until then different digests mean nothing. */
export const SETTLE_MS = 50;
/** Lists that keep changing are repaired when they have not been equal for this long, ms. */
const UNSETTLED_MS = 1000;
/** Changes of this time are sent in packets, ms. */
const RECENT_MS = 2000;
/** Attempts with packets before a state exchange. */
const PACKET_ATTEMPTS = 2;
/** The pause after an exchange doubles while the lists stay different, as they do behind a filter, ms. */
const EXCHANGE_PAUSE = { firstMs: 250, longestMs: 60_000 } as const;
/** In a join burst a list is probably on its way, so an exchange waits this long, ms. */
const LIST_MS = 2000;
/** While timers are late, a repair is postponed at most this often in a row. */
const SHED_MAX = 40;

/**
 * Repairs missed joins and deaths (protocol §24.9). Heartbeats carry a digest of the living members. Where
 * ours differs from that of our successor, the two send each other their recent changes, and if that does not
 * help, exchange state. So members that have missed nothing send nothing.
 */
export class ListRepair {
  readonly #context: Context;
  readonly #outbox: Outbox;
  readonly #ring: RingProber;
  readonly #checks: AccusationChecks;
  readonly #pushPull: PushPull;
  readonly #leaders: SliceLeaders | undefined;
  readonly #shedding: Shedding;
  /** The successor that has last sent a digest, and that digest. */
  #peer = -1;
  #theirs = 0;
  /** Our digest at the last tick, and since when the successor's heartbeats should have it too. */
  #ours = 0;
  #settledMs = LONG_AGO_MS;
  /** Since when the two differ; undefined while they do not. */
  #differMs: number | undefined;
  #attempts = 0;
  #sentMs = LONG_AGO_MS;
  #answeredMs = LONG_AGO_MS;
  #exchangeMs = LONG_AGO_MS;
  #pauseMs: number = EXCHANGE_PAUSE.firstMs;
  #isScheduled = false;

  constructor(
    context: Context,
    outbox: Outbox,
    ring: RingProber,
    checks: AccusationChecks,
    pushPull: PushPull,
    leaders: SliceLeaders | undefined,
  ) {
    this.#leaders = leaders;
    this.#context = context;
    this.#outbox = outbox;
    this.#ring = ring;
    this.#checks = checks;
    this.#pushPull = pushPull;
    this.#shedding = new Shedding(context, SHED_MAX);
  }

  /** Call this after changes of the table. */
  onChanges(nowMs: number): void {
    const { self, updateMemory } = this.#context;
    if (self.isFast && updateMemory.changedMs === nowMs) this.#schedule(nowMs + SETTLE_MS);
  }

  /** A heartbeat with a digest came from the member in this slot. */
  onDigest(nowMs: number, slot: number, theirs: number): void {
    const isEqual = theirs === this.#context.digest.value;
    if (slot === this.#ring.successor) {
      this.#peer = slot;
      this.#theirs = theirs;
      if (isEqual) this.#onEqual();
      else this.#schedule(nowMs);
    } else if (!isEqual && nowMs - this.#answeredMs >= SETTLE_MS) {
      this.#answeredMs = nowMs;
      this.#recentChanges(nowMs)?.send(this.#outbox, [slot]);
    }
  }

  tick(nowMs: number, lateMs: number): void {
    const { config, digest } = this.#context;
    this.#isScheduled = false;
    if (digest.value !== this.#ours) {
      this.#ours = digest.value;
      this.#settledMs = nowMs + lateMs;
      this.#ring.refreshHeartbeat(nowMs);
    }
    if (this.#peer < 0 || this.#peer !== this.#ring.successor) return;
    if (this.#ours === this.#theirs) {
      this.#onEqual();
      return;
    }
    this.#differMs ??= nowMs;
    const heartbeatMs = this.#ring.heartbeats.heardMs;
    // Look again just after the next heartbeat, which is not decoded if its digest is the same.
    this.#schedule(Math.max(nowMs + SETTLE_MS, heartbeatMs + config.ringIntervalMs + SETTLE_MS / 10));
    const isSettled = heartbeatMs > this.#settledMs || nowMs - this.#differMs >= UNSETTLED_MS;
    if (!isSettled || heartbeatMs <= this.#sentMs || this.#shedding.sheds(lateMs)) return;
    this.#sentMs = nowMs;
    this.#repair(nowMs, nowMs - this.#differMs);
  }

  #repair(nowMs: number, differedMs: number): void {
    const { joinBurst, stats, unverified } = this.#context;
    this.#leaders?.update();
    // Members that are not on the ring arrive by gossip, and invented ones should not arrive at all.
    const isExchangeDue =
      !this.#leaders?.isMixed &&
      !unverified.isFlooded &&
      nowMs >= this.#exchangeMs &&
      this.#checks.isIdle &&
      (joinBurst.phase(nowMs) < BURST.batched || differedMs >= LIST_MS);
    const batch = this.#recentChanges(nowMs);
    if (isExchangeDue && (batch === undefined || this.#attempts >= PACKET_ATTEMPTS)) this.#exchange(nowMs);
    else if (batch !== undefined && (!batch.isEmpty || this.#attempts < PACKET_ATTEMPTS)) {
      this.#attempts++;
      const request = encodeHeartbeat(this.#context, this.#peer);
      batch.add(request, 0, request.length);
      batch.send(this.#outbox, [this.#peer]);
    } else return;
    stats.repairs++;
  }

  #exchange(nowMs: number): void {
    // The peer may fail during the exchange, which then lasts until its timeout.
    this.#exchangeMs = nowMs + Math.max(this.#pauseMs, UNSETTLED_MS);
    this.#pushPull.exchangeWith(nowMs, this.#peer, (atMs, _, aliveBefore) => {
      const hasHelped = this.#context.members.aliveCount !== aliveBefore;
      this.#pauseMs = hasHelped ? EXCHANGE_PAUSE.firstMs : Math.min(2 * this.#pauseMs, EXCHANGE_PAUSE.longestMs);
      this.#exchangeMs = atMs + this.#pauseMs;
    });
  }

  /** undefined when there are too many. */
  #recentChanges(nowMs: number): UpdateBatch | undefined {
    const { members, unverified, updateMemory } = this.#context;
    const changes = updateMemory.changesSince(nowMs - RECENT_MS);
    if (changes === undefined) return undefined;
    const batch = new UpdateBatch();
    for (const { subject } of changes) {
      const slot = members.find(bytesOf(subject));
      if (slot >= 0 && !unverified.isLikelyFake(slot)) batch.addMember(members, slot);
    }
    return batch.bytes <= 2 * this.#outbox.updateCapacity ? batch : undefined;
  }

  #onEqual(): void {
    this.#differMs = undefined;
    this.#attempts = 0;
    this.#pauseMs = EXCHANGE_PAUSE.firstMs;
    this.#exchangeMs = LONG_AGO_MS;
  }

  #schedule(atMs: number): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    this.#context.timers.schedule(atMs, TIMER.repair, 0);
  }
}

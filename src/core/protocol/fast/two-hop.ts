import { EXT, STATUS } from '../../wire/constants.ts';
import { COUNTED_MS } from '../base/recent-count.ts';
import { LONG_AGO_MS, TIMER } from '../base/timers.ts';
import type { Outbox } from '../packets/outbox.ts';
import { UpdateBatch } from '../packets/update-batch.ts';
import type { Context } from '../table/context.ts';
import { CatchUp } from './catch-up.ts';
import type { SliceLeaders } from './slice-leaders.ts';
import { SlicePacing } from './slice-pacing.ts';

/**
 * The pause between two packets of a leader to its slice (see SliceLeaders), ms. Updates that arrive meanwhile are sent
 * together.
 */
const PAUSE_MS = 20;
/** While updates keep coming, the pause doubles up to this limit, ms. */
const PAUSE_MAX_MS = 64;
/** Replaces PAUSE_MAX_MS while members join at a high rate, ms. The longer pause lets the packets fill up. */
const BURST_PAUSE_MAX_MS = 160;

/** The minimum pause after a timer that fired `lateMs` late, ms. So a busy machine sends fewer, fuller packets. */
export const busyPauseMs = (lateMs: number): number => Math.min(200, 6 * lateMs);

/**
 * The receivers of an update. `slice` includes the leader of the next slice. `replicas` are the members of our slice
 * that have maps.
 */
type Audience = 'leaders' | 'slice' | 'replicas';

/**
 * Sends updates to everybody in two hops (protocol §24.4; after Gupta, Liskov, Rodrigues 2004,
 * "Efficient Routing for Peer-to-Peer Overlays"). A member sends its own updates to the slice leaders. A
 * leader sends each update that is new to it to its slice, and to the leader of the next slice.
 *
 * An update that is sent to a dead leader is lost. So a leader repeats the recent deaths when the next slice
 * has a new leader, and a new leader repeats them to its slice. One living leader is enough for all slices.
 *
 * RingRepair fills the gaps after a lost packet or a disagreement about a leader.
 * The packets are normal gossip packets; nothing on the wire says who leads.
 */
export class TwoHop {
  readonly #context: Context;
  readonly #outbox: Outbox;
  readonly #leaders: SliceLeaders;
  readonly #batches: Partial<Record<Audience, UpdateBatch>> = {};
  #pacing: SlicePacing | undefined;
  #isWaiting = false;
  #isPaused = false;
  #pauseMs = PAUSE_MS;
  #token = 0;
  #deathMs = LONG_AGO_MS;
  /** Used while we lead a slice: the slot of the next slice's leader at the time we last sent to it, -1 = none. */
  #nextLeader = -1;
  /** The deaths that we still have to resend to our slice, and to the leader of the next slice. */
  #sliceCatchUp: CatchUp | undefined;
  #nextCatchUp: CatchUp | undefined;

  constructor(context: Context, outbox: Outbox, leaders: SliceLeaders) {
    this.#context = context;
    this.#outbox = outbox;
    this.#leaders = leaders;
  }

  /** Queues an update for `audience` and schedules its sending. Returns false when that audience's batch is full. */
  add(nowMs: number, audience: Audience, message: Uint8Array, isDeath = false): boolean {
    this.#plan(nowMs);
    // Send the first of a series of deaths at once, even if earlier updates have made the sending pause.
    if (isDeath && this.#isPaused && nowMs - this.#deathMs > COUNTED_MS) this.#tickAt(nowMs);
    if (isDeath) this.#deathMs = nowMs;
    if (audience === 'slice') {
      this.#pacing ??= new SlicePacing(this.#context, this.#outbox);
      this.#pacing.onQueued(nowMs, isDeath);
    }
    this.#batches[audience] ??= new UpdateBatch();
    return this.#batches[audience].add(message, 0, message.length);
  }

  /** Sends the queued updates. `lateMs` is how late the timer fired. */
  tick(nowMs: number, lateMs: number, isJoinRateHigh: boolean): void {
    this.#token = 0;
    this.#isPaused = false;
    if (!this.#isWaiting) {
      this.#pauseMs = PAUSE_MS;
      return;
    }
    this.#isPaused = true;
    const { leaders, slice } = this.#batches;
    if (leaders?.isEmpty === false)
      this.#context.stats.urgentPackets += leaders.send(this.#outbox, this.#leaders.firstHop());
    const waitMs = slice && this.#pacing?.step(nowMs, lateMs, slice, () => this.#withNext(this.#leaders.followers()));
    if (waitMs) {
      this.#tickAt(nowMs + waitMs);
      this.#sendBatches(undefined);
      this.#catchUpNext(nowMs);
      return;
    }
    this.#isWaiting = false;
    this.#tickAt(nowMs + Math.max(this.#pauseMs, busyPauseMs(lateMs)));
    this.#pauseMs = Math.min(2 * this.#pauseMs, isJoinRateHigh ? BURST_PAUSE_MAX_MS : PAUSE_MAX_MS);
    this.#sendBatches(slice);
    this.#leaders.update();
    if (!this.#leaders.isLeader) return;
    this.#catchUpSlice(nowMs);
    this.#catchUpNext(nowMs);
  }

  /**
   * Called when we lead a slice. Finds our receivers in advance, so that the search does not delay an urgent update.
   */
  prepare(): void {
    this.#leaders.findFollowers();
    // Record the current leader of the next slice, so that #catchUpNext() does not resend the recent deaths to it
    // needlessly. This is safe only while nothing is queued: no leader has died then, so any change of leader is due to
    // a join.
    if (!this.#isWaiting) this.#nextLeader = this.#leaders.nextLeader();
  }

  /** Call this when our slice may have missed recent deaths, as when we have replaced its leader. */
  resendDeaths(nowMs: number): void {
    this.#sliceCatchUp = new CatchUp(this.#context, nowMs, this.#withNext(this.#leaders.followers()));
    this.#catchUpSlice(nowMs);
  }

  #plan(nowMs: number): void {
    if (this.#isWaiting) return;
    this.#isWaiting = true;
    if (!this.#isPaused) this.#tickAt(nowMs);
  }

  /**
   * Schedules the next tick. The timer is prioritized unless we lead a slice: a leader's late tick does no harm,
   * because it only batches more updates into each packet.
   */
  #tickAt(ms: number): void {
    const { timers } = this.#context;
    timers.cancel(this.#token);
    this.#token = timers.schedule(ms, TIMER.urgentNews, 0);
    if (!this.#leaders.isLeader) timers.prioritize(ms);
  }

  /** Queues the recent deaths for our slice, after resendDeaths(). */
  #catchUpSlice(nowMs: number): void {
    if (this.#sliceCatchUp === undefined) return;
    this.#batches.slice ??= new UpdateBatch();
    if (this.#sliceCatchUp.fill(this.#batches.slice)) this.#sliceCatchUp = undefined;
    this.#plan(nowMs);
  }

  /** Resends the recent deaths to the leader of the next slice, if that leader is new. */
  #catchUpNext(nowMs: number): void {
    const next = this.#leaders.nextLeader();
    // Resend the deaths only if the next slice's previous leader has failed. If it was merely replaced by a member with
    // a lower rank, it has forwarded everything. Resending could then even do harm: the new leader may be back from a
    // partition, and would believe our outdated reports that the members on its side are dead.
    const hasFailed = this.#nextLeader >= 0 && this.#context.members.status(this.#nextLeader) > STATUS.suspect;
    const receivers = this.#withNext([]);
    if (hasFailed) this.#nextCatchUp = new CatchUp(this.#context, nowMs, receivers);
    this.#nextLeader = next;
    if (this.#nextCatchUp === undefined) return;
    const batch = new UpdateBatch();
    if (this.#nextCatchUp.fill(batch)) this.#nextCatchUp = undefined;
    else this.#plan(nowMs);
    this.#context.stats.urgentPackets += batch.send(this.#outbox, receivers);
  }

  /** A member that gets both updates and records gets them in one packet, and so handles them in one turn. */
  #sendBatches(slice: UpdateBatch | undefined): void {
    const { members, stats } = this.#context;
    const { replicas } = this.#batches;
    const hasRecords = replicas?.isEmpty === false;
    const getsRecords = (slot: number): boolean => hasRecords && (members.ext(slot) & EXT.state) !== 0;
    if (hasRecords) {
      if (slice) replicas.prepend(slice);
      stats.urgentPackets += replicas.send(this.#outbox, this.#leaders.followers().filter(getsRecords));
    }
    if (slice?.isEmpty !== false) return;
    const others = this.#leaders.followers().filter((slot) => !getsRecords(slot));
    stats.urgentPackets += slice.send(this.#outbox, this.#withNext(others));
  }

  #withNext(followers: number[]): number[] {
    const next = this.#leaders.nextLeader();
    return next < 0 ? followers : [...followers, next];
  }
}

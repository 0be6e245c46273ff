import { nextOnArc } from '../../kernels/arenas/ring-search.ts';
import type { Heartbeat } from '../../transport/heartbeat-offload.ts';
import type { Address } from '../../util/address.ts';
import { ringDistance, ringPosition } from '../../util/ring.ts';
import { STATUS } from '../../wire/constants.ts';
import { scaledProbeIntervalMs } from '../base/math.ts';
import { LONG_AGO_MS, TIMER } from '../base/timers.ts';
import type { Context } from '../table/context.ts';
import { BURST } from '../table/join-burst.ts';
import { watchRow } from '../table/table-fields.ts';
import { Heartbeats, type Neighbour } from './heartbeats.ts';
import type { ProbeParts } from './parts.ts';
import { RingProbe } from './ring-probe.ts';
import { AWAITS_LIST_MS } from './timing.ts';

/** When a successor turns out to be dead, the next one is probed at once. This limits how many are probed in a row. */
const SUCCESSORS_MAX = 8;
/** This many consecutive indirect acks show that the direct path to the successor is broken. */
const FORWARDED_MAX = 10;
const NOBODY: Neighbour & { readonly distance: number } = { slot: -1, generation: 0, distance: Infinity };

/**
 * The ring of the members that announce EXT.fast (protocol §24). Each member sends its predecessor a heartbeat every
 * `ringIntervalMs`. When its successor's heartbeat does not arrive, a member probes that successor. So a death is
 * noticed within one interval, whereas SWIM's random probing needs 4.6 intervals at p99.
 *
 * If two members disagree about the ring order, the only cost is some additional pings.
 */
export class Ring {
  readonly heartbeats: Heartbeats;
  /**
   * The indirect prober that most recently reached a member that did not answer us directly. The next probe tries this
   * prober first.
   */
  lastProber: number | undefined;
  /** When another zone last reached a member for us, while nobody of our own zone answered. */
  remoteAckMs = LONG_AGO_MS;
  /** The last probe that ended without an ack, and the last probe that was answered only over a stream. */
  #unanswered: RingProbe | undefined;
  #tcpOnly: RingProbe | undefined;
  readonly #parts: ProbeParts;
  readonly #context: Context;
  readonly #position: number;
  /** We watch the successor; the predecessor watches us. */
  #successor = NOBODY;
  #predecessor = NOBODY;
  /** True when our two neighbours are unknown, so that finding them takes a scan of all members. */
  #isStale = true;
  #isAsleep = false;
  /** When we last knew that the successor was alive. */
  #heardMs = 0;
  /** The sender and the time of the last heartbeat. They are kept when the successor changes. */
  #heartbeatSlot = -1;
  #heartbeatMs = 0;
  /** The last heartbeat of a member that we do not know yet, if it said `isWatching`, and how far ahead that member is. */
  #unknown: { readonly heardMs: number; readonly distance: number } | undefined;
  /** What the successor's last heartbeat said (see HeartbeatContent). */
  #isSuccessorWatching = false;
  /** True from an unanswered ping to the successor until a successor shows a sign of life. */
  #missesSuccessor = false;
  /** The number of consecutive acks from the successor that arrived only through indirect probers. */
  #forwarded = 0;
  #skipped = 0;
  #successorToken = 0;
  #tickToken = 0;
  #watchToken = 0;

  constructor(parts: ProbeParts) {
    this.#parts = parts;
    this.#context = parts.context;
    this.heartbeats = new Heartbeats(parts.context, parts.outbox);
    this.#position = ringPosition(parts.context.self.name);
  }

  get knowsNeighbours(): boolean {
    return !this.#isStale;
  }

  /** The slot of our predecessor, -1 = unknown. */
  get predecessor(): number {
    return this.#predecessor.slot;
  }

  /** The slot of our successor, -1 = unknown. */
  get successor(): number {
    return this.#successor.slot;
  }

  /** True when our heartbeat vouches for the members ahead of us: while it is a proof, and we miss none. */
  get #isWatching(): boolean {
    if (this.#missesSuccessor || !this.#context.heartbeatProof.isAccepted) return false;
    return !this.#parts.investigations.all('ringProbe').some((probe) => probe.isSkipped && probe.isCurrent());
  }

  start(nowMs: number): void {
    const { config, prng, self } = this.#context;
    if (!self.isFast) return;
    this.#tickAt(nowMs + 1 + prng.below(config.ringIntervalMs));
    this.watchAt(nowMs + 1 + prng.below(config.ringIntervalMs));
  }

  /** Restarts the ring's timers if #sleeps() has stopped them and there is work for them again. */
  wake(nowMs: number): void {
    if (!this.#isAsleep || !this.#hasWork(nowMs)) return;
    this.#isAsleep = false;
    this.start(nowMs);
  }

  /**
   * Tells the HeartbeatOffload which heartbeat to send to which predecessor. The offload then sends it periodically,
   * without the engine.
   */
  tick(nowMs: number): void {
    this.#tickToken = 0;
    if (this.#sleeps(nowMs)) return;
    if (this.#isStale) this.findNeighbours();
    this.#context.heartbeatProof.noteChanges();
    if (this.#predecessor.slot < 0) this.heartbeats.idle();
    else this.heartbeats.send(nowMs, this.#predecessor, this.#isWatching);
  }

  /** Passes our current heartbeat to the HeartbeatOffload, in case its content has changed. */
  refreshHeartbeat(nowMs: number): void {
    if (this.#context.self.isFast && this.#tickToken === 0) this.tick(nowMs);
  }

  /** Schedules the next checkSuccessor() for the time `ms`, replacing the one that is scheduled. */
  watchAt(ms: number, isPostponed = false): void {
    const { timers } = this.#context;
    timers.cancel(this.#watchToken);
    this.#watchToken = timers.schedule(ms, TIMER.ringWatch, isPostponed ? 1 : 0);
  }

  checkSuccessor(nowMs: number, lateMs: number, wasPostponed: boolean): void {
    if (this.#sleeps(nowMs)) return;
    const { awareness, config } = this.#context;
    const { graceMs, heardMs, isTaken } = this.heartbeats;
    this.#skipped = 0;
    this.#heardMs = Math.max(this.#heardMs, heardMs);
    const intervalMs = scaledProbeIntervalMs(config.ringIntervalMs, awareness.score);
    const dueMs = this.#heardMs + intervalMs + graceMs;
    if (nowMs < dueMs) {
      // `isTaken`: the HeartbeatOffload receives the heartbeats and reports a missed one itself, so we need no timer.
      if (!isTaken) this.watchAt(dueMs);
    } else if (lateMs > graceMs && !wasPostponed) this.watchAt(nowMs + graceMs, true);
    else {
      this.watchAt(nowMs + intervalMs);
      this.#probeSuccessor();
    }
  }

  probe(slot: number, waitedMs = 0): void {
    if (!this.#parts.investigations.get('ringProbe', slot)) new RingProbe(this.#parts, this, slot, waitedMs);
  }

  /** Probes the next successor without waiting for the next interval. */
  probeNext(nowMs: number): void {
    this.#successorToken = 0;
    if (this.#sleeps(nowMs)) return;
    this.#skipped++;
    this.#probeSuccessor();
  }

  /** A heartbeat came from the member in this slot; -1 = unknown. */
  onHeartbeat(nowMs: number, from: number, isWatching: boolean): void {
    const { awareness, members, stats } = this.#context;
    stats.ringBeatsReceived++;
    this.#heartbeatSlot = from;
    this.#heartbeatMs = nowMs;
    const { slot, generation } = this.#successor;
    if (slot < 0 || from !== slot || members.generation(slot) !== generation) return;
    if (this.awaitsList(nowMs, this.#successor)) this.watchAt(nowMs);
    this.heartbeats.onHeartbeat(nowMs, this.#successor, this.#isSuccessorWatching && !isWatching);
    this.#heardMs = nowMs;
    this.#isSuccessorWatching = isWatching;
    this.#noteSuccessor(true);
    this.#forwarded = 0;
    this.lastProber = undefined;
    awareness.apply(-1);
  }

  /** A heartbeat came from a member whose join has not reached us. `isWatching`: it vouches for the one after it. */
  onUnknownSender(nowMs: number, name: Uint8Array, isWatching: boolean): void {
    const distance = ringDistance(this.#position, ringPosition(name));
    if (distance >= this.#successor.distance) return;
    if (isWatching) {
      this.#unknown = { heardMs: nowMs, distance };
      this.#noteSuccessor(true);
    } else if (distance === this.#unknown?.distance) {
      this.#unknown = undefined;
      this.#scheduleNext(nowMs);
    }
  }

  /**
   * Called when a datagram contained nothing but a heartbeat of this member. If the member is our successor, the
   * heartbeat offload then handles identical datagrams without the engine.
   */
  expectRepeats(nowMs: number, slot: number, from: Address, heartbeat: Heartbeat): void {
    if (slot === this.#successor.slot) this.heartbeats.listen(nowMs, from, heartbeat);
  }

  /**
   * True when a probed member shows signs of life. That is the case when its heartbeats arrive on time, when one has
   * arrived late, or when it has recently answered a probe only over a stream.
   */
  hasHeartbeats(nowMs: number, { slot, generation, startMs }: RingProbe): boolean {
    const { ringIntervalMs } = this.#context.config;
    if (slot === this.#tcpOnly?.slot && generation === this.#tcpOnly.generation) return true;
    if (slot === this.#heartbeatSlot && this.#heartbeatMs > startMs - ringIntervalMs) return true;
    const { graceMs, heardMs } = this.heartbeats;
    return slot === this.#successor.slot && nowMs <= heardMs + ringIntervalMs + graceMs;
  }

  /**
   * True when a heartbeat has arrived since the probe began: from the probed member, or from a nearer successor that
   * says it watches the member after it. Without that word, the successor may be unable to receive packets, and would
   * then never accuse the probed member in our place.
   */
  isSatisfied({ slot, startMs }: RingProbe): boolean {
    if (slot === this.#heartbeatSlot && this.#heartbeatMs > startMs) return true;
    const distance = ringDistance(this.#position, this.#context.members.ringPosition(slot));
    if (this.#unknown && this.#unknown.distance < distance && this.#unknown.heardMs > startMs) return true;
    const { heartbeats } = this;
    const counts = slot === this.#successor.slot || (this.#successor.distance < distance && this.#isSuccessorWatching);
    return counts && heartbeats.hasHeard(this.#successor) && heartbeats.heardMs > startMs;
  }

  onAck(nowMs: number, probe: RingProbe, isForwarded: boolean): void {
    const { emit, members } = this.#context;
    if (probe.slot === this.#tcpOnly?.slot) this.#tcpOnly = undefined;
    if (probe.slot === this.#successor.slot) this.#heardMs = nowMs;
    this.watchAgain(nowMs, probe.slot);
    if (probe.slot !== this.#successor.slot) return;
    this.#noteSuccessor(true);
    this.#forwarded = isForwarded ? this.#forwarded + 1 : 0;
    if (this.#forwarded === FORWARDED_MAX) emit({ type: 'unreached', name: members.name(probe.slot), by: 'packet' });
    if (this.awaitsList(nowMs, probe)) this.watchAt(nowMs + AWAITS_LIST_MS);
  }

  /** The direct ping of this probe has got no answer. */
  onTimeout(probe: RingProbe): void {
    if (probe.slot === this.#successor.slot) this.#noteSuccessor(false);
  }

  onStreamAck(nowMs: number, probe: RingProbe): void {
    this.#tcpOnly = probe;
    this.watchAgain(nowMs, probe.slot);
  }

  onIndirectAck(prober: number | undefined): void {
    this.lastProber = prober;
  }

  /** True when our last unanswered probe began after `sinceMs`, and got no nack from any indirect prober. */
  lacksProbers(sinceMs: number): boolean {
    return this.#unanswered?.stage === 'inconclusive' && this.#unanswered.startMs > sinceMs;
  }

  /** Keeps listening for the ack of the last unanswered probe. A late ack still tells us the round-trip time. */
  awaitLateAck(probe: RingProbe): void {
    this.#unanswered?.close();
    this.#unanswered = probe;
  }

  /**
   * Leaves the probed member out of the ring while its probe is still running. If it was our successor, we watch the
   * member after it in the meantime.
   */
  skip(nowMs: number, probe: RingProbe): void {
    probe.isSkipped = true;
    if (probe.slot !== this.#successor.slot) return;
    this.forgetNeighbours();
    this.#scheduleNext(nowMs);
  }

  /** Undoes skip(): makes the probed member our successor again, if it is still the nearest member ahead of us. */
  watchAgain(nowMs: number, slot: number): void {
    if (!this.#isStale && this.#consider(slot)) this.#heardMs = nowMs;
  }

  onMemberChange(nowMs: number, slot: number): void {
    const { members } = this.#context;
    this.wake(nowMs);
    const wasSuccessor = slot === this.#successor.slot;
    if (wasSuccessor || slot === this.#predecessor.slot) {
      this.forgetHeartbeats();
      const { generation } = wasSuccessor ? this.#successor : this.#predecessor;
      if (this.#isEligible(slot) && members.generation(slot) === generation) return;
      this.forgetNeighbours();
      if (wasSuccessor) this.#scheduleNext(nowMs);
    } else if (!this.#isStale && members.status(slot) === STATUS.alive && this.#consider(slot))
      this.#scheduleNext(nowMs);
  }

  /**
   * Discards the cached heartbeats. Call this when we expect different heartbeats from now on, or when the receiver or
   * the content of our own heartbeat changes.
   */
  forgetHeartbeats(): void {
    const { config, self, timers } = this.#context;
    // forget() below stops the HeartbeatOffload from watching the successor, so our own timer must take over.
    if (this.heartbeats.isTaken) this.watchAt(timers.nowMs + config.ringIntervalMs);
    this.heartbeats.forget();
    if (self.isFast && this.#tickToken === 0) this.#tickAt(timers.nowMs);
  }

  forgetNeighbours(): void {
    this.#successor = NOBODY;
    this.#predecessor = NOBODY;
    this.#isStale = true;
    this.forgetHeartbeats();
  }

  /**
   * Finds our successor and predecessor by scanning all members. This is rare: when a member dies or leaves, only its
   * two neighbours have to scan.
   */
  findNeighbours(): void {
    this.forgetNeighbours();
    this.#isStale = false;
    for (let slot = this.#nextNearer(0); slot >= 0; slot = this.#nextNearer(slot + 1)) this.#consider(slot);
  }

  #nextNearer(from: number): number {
    const behind = Math.min(this.#predecessor.distance, 2 ** 32);
    return nextOnArc(this.#context.kernels.table, from, this.#position - behind, behind + this.#successor.distance);
  }

  /** Makes a member our neighbour if it is nearer than the present one. Returns true when it is the new successor. */
  #consider(slot: number): boolean {
    const { kernels, members } = this.#context;
    if (!members.isUsed(slot)) return false;
    const position = members.ringPosition(slot);
    const behind = ringDistance(position, this.#position);
    const ahead = ringDistance(this.#position, position);
    const isPredecessor = behind < this.#predecessor.distance;
    const isSuccessor = ahead < this.#successor.distance;
    if ((!isPredecessor && !isSuccessor) || !this.#isEligible(slot)) return false;
    this.forgetHeartbeats();
    const generation = members.generation(slot);
    if (isPredecessor) this.#predecessor = { slot, generation, distance: behind };
    if (isSuccessor) this.#successor = { slot, generation, distance: ahead };
    watchRow(kernels.table, 'predecessor', this.#predecessor.slot);
    watchRow(kernels.table, 'successor', this.#successor.slot);
    return isSuccessor;
  }

  #isEligible(slot: number): boolean {
    const { members, scope } = this.#context;
    if (members.status(slot) !== STATUS.alive || !members.isFastPeer(slot) || !scope.isNear(slot)) return false;
    return this.#parts.investigations.get('ringProbe', slot)?.isSkipped !== true;
  }

  /**
   * True when a member sends us no heartbeats yet, because it is still waiting for the join list (see JoinLists) that
   * would tell it about us.
   */
  awaitsList(nowMs: number, member: Neighbour): boolean {
    return this.#context.joinBurst.phase(nowMs) >= BURST.batched && !this.heartbeats.hasHeard(member);
  }

  #probeSuccessor(): void {
    if (this.#isStale) this.findNeighbours();
    // The first probe after a join list can precede the first tick().
    this.#context.heartbeatProof.noteChanges();
    if (this.#successor.slot >= 0) this.probe(this.#successor.slot);
  }

  /** While heartbeats are a proof of life, ours tells the predecessor whether we still hear a successor. */
  #noteSuccessor(isHeard: boolean): void {
    if (this.#missesSuccessor !== isHeard) return;
    this.#missesSuccessor = !isHeard;
    const { heartbeatProof, timers } = this.#context;
    if (heartbeatProof.isAccepted) this.refreshHeartbeat(timers.nowMs);
  }

  #scheduleNext(nowMs: number): void {
    const { self, timers } = this.#context;
    if (self.isFast && this.#skipped < SUCCESSORS_MAX && this.#successorToken === 0)
      this.#successorToken = timers.schedule(nowMs, TIMER.ringSuccessor, 0);
  }

  #tickAt(ms: number): void {
    const { timers } = this.#context;
    timers.cancel(this.#tickToken);
    this.#tickToken = timers.schedule(ms, TIMER.ringTick, 0);
  }

  /**
   * Stops the ring's timers and returns true if we are alone, or still wait for the join list that names our
   * neighbours.
   */
  #sleeps(nowMs: number): boolean {
    if (this.#hasWork(nowMs)) return false;
    this.#isAsleep = true;
    this.forgetNeighbours();
    this.heartbeats.idle();
    this.#context.timers.cancel(this.#tickToken);
    this.#context.timers.cancel(this.#watchToken);
    return true;
  }

  #hasWork(nowMs: number): boolean {
    return this.#context.members.count > 1 && !this.#context.joinBurst.accusesNobody(nowMs);
  }
}

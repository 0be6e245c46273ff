import { PICK } from '../../kernels/contract.ts';
import type { Address } from '../../util/address.ts';
import { ringDistance, ringPosition } from '../../util/ring.ts';
import { EXT, MESSAGE, STATUS } from '../../wire/constants.ts';
import { scaledProbeIntervalMs } from '../base/math.ts';
import type { Sequences } from '../base/sequences.ts';
import { TIMER, type Timer } from '../base/timers.ts';
import { causeOf } from '../membership/cause.ts';
import type { MajorityPolls } from '../membership/majority-poll.ts';
import type { Membership } from '../membership/membership.ts';
import { doubtMs } from '../membership/suspicions.ts';
import type { DirectUpdates } from '../packets/direct-updates.ts';
import { askToPing } from '../packets/indirect-ping.ts';
import { type Outbox, SEND } from '../packets/outbox.ts';
import type { ProbePace } from '../probe/probe-pace.ts';
import type { ProbeParts } from '../probe/probe-parts.ts';
import { noteRoundTrip, PING_BYTES_MAX, type StreamPing } from '../probe/prober.ts';
import type { Context } from '../table/context.ts';
import { BURST } from '../table/join-burst.ts';
import { pickedSlot } from '../table/table-fields.ts';
import { Heartbeats } from './heartbeats.ts';
import { RingNeighbour } from './ring-neighbour.ts';
import { RingProbe, WITNESSES } from './ring-probe.ts';

/**
 * After the first timeout, this many more timeouts until the dead declaration. An indirect ping takes two
 * round trips.
 */
const INDIRECT_TIMEOUTS = 1.5;
/** Most successors that are probed one after the other without a pause, when each turns out to be dead. */
const WALK_MAX = 8;
/** Time for such a successor to answer over a stream, when it has not answered a packet. */
const STREAM_PING_MS = 500;
/** Pings to a member in doubt before we accuse it. */
const DOUBT_PINGS = 3;
/** Time between two probes of a successor that does not know us yet. */
const AWAITS_LIST_MS = 2000;

/**
 * The second failure detector of the fast profile (protocol §24). All members that announced EXT.fast form a
 * ring. Every `ringIntervalMs` each member sends its predecessor a heartbeat, which says that it is alive.
 * When a member does not hear its successor in time, it probes it. So a dead member is found within one
 * interval. SWIM's random order needs 4.6 intervals for 99 %, and twice as many packets. The Prober continues
 * in parallel and keeps SWIM's guarantees. It alone watches members without EXT.fast.
 *
 * A probe sends a ping. Without an ack after a timeout, which allows for the farthest member, it asks other
 * members and pings again. Without an ack after 1.5 more timeouts the successor is suspected. But if no other
 * member answered either, the fault is probably our own (Lifeguard). When the successor is no longer alive,
 * the next one is probed at once. If two members disagree about who is whose neighbour, this only costs some
 * additional pings.
 */
export class RingProber {
  readonly heartbeats: Heartbeats;
  readonly #context: Context;
  readonly #membership: Membership;
  readonly #direct: DirectUpdates;
  readonly #outbox: Outbox;
  readonly #sequences: Sequences;
  readonly #pace: ProbePace;
  readonly #streamPing: StreamPing;
  readonly #polls: MajorityPolls;
  /** The last probe that ended without an ack. A late one still shows the round trip. */
  #unanswered: RingProbe | undefined;
  readonly #probes = new Map<number, RingProbe>();
  readonly #position: number;
  /** We watch the successor; the predecessor watches us. */
  readonly #successor = new RingNeighbour();
  readonly #predecessor = new RingNeighbour();
  /** True when the neighbours have to be searched for among all members. */
  #isStale = true;
  #isAsleep = false;
  /** When we last knew that the successor was alive. */
  #heardMs = 0;
  /** The last heartbeat that came. It is kept when the successor changes. */
  #heartbeatSlot = -1;
  #heartbeatMs = 0;
  /** The member that has answered its last probe only over TCP. */
  #tcpOnly: RingProbe | undefined;
  #walked = 0;
  #walkToken = 0;
  #tickToken = 0;
  #watchToken = 0;

  constructor({ context, membership, outbox, pace, polls, sequences, direct }: ProbeParts, streamPing: StreamPing) {
    this.#context = context;
    this.#membership = membership;
    this.#direct = direct;
    this.heartbeats = new Heartbeats(context, outbox);
    this.#outbox = outbox;
    this.#sequences = sequences;
    this.#pace = pace;
    this.#polls = polls;
    this.#streamPing = streamPing;
    this.#position = ringPosition(context.self.name);
  }

  start(nowMs: number): void {
    const { config, prng, self } = this.#context;
    if (!self.isFast) return;
    this.#tickAt(nowMs + 1 + prng.below(config.ringIntervalMs));
    this.#watchAt(nowMs + 1 + prng.below(config.ringIntervalMs), 0);
  }

  /** Has the keeper of heartbeats send the right ones. */
  tick(nowMs: number): void {
    this.#tickToken = 0;
    if (this.#sleeps(nowMs)) return;
    if (this.#isStale) this.findNeighbours();
    if (this.#predecessor.slot < 0) this.heartbeats.rest();
    else this.heartbeats.send(nowMs, this.#predecessor);
  }

  /** A protocol period begins. */
  beginPeriod(nowMs: number): void {
    this.wake(nowMs);
    this.#polls.noteSize(nowMs);
    this.refreshHeartbeat(nowMs);
  }

  /** Gives the keeper of heartbeats new bytes, if their content has changed. */
  refreshHeartbeat(nowMs: number): void {
    if (this.#context.self.isFast && this.#tickToken === 0) this.tick(nowMs);
  }

  /** Call this in each turn. */
  renewOutdatedHeartbeats(): void {
    if (this.heartbeats.isOutdated) this.#forgetHeartbeats();
  }

  /** The ring has no timers while we are alone, or while we do not know who our neighbours are. */
  #sleeps(nowMs: number): boolean {
    if (this.#hasWork(nowMs)) return false;
    const { timers } = this.#context;
    this.#isAsleep = true;
    this.forgetNeighbours();
    this.heartbeats.rest();
    timers.cancel(this.#tickToken);
    timers.cancel(this.#watchToken);
    return true;
  }

  #hasWork(nowMs: number): boolean {
    return this.#context.members.count > 1 && this.#context.joinBurst.phase(nowMs) !== BURST.listAwaited;
  }

  /** Starts the timers again if there is work for them. */
  wake(nowMs: number): void {
    if (!this.#isAsleep || !this.#hasWork(nowMs)) return;
    this.#isAsleep = false;
    this.start(nowMs);
  }

  get knowsNeighbours(): boolean {
    return !this.#isStale;
  }

  /** The member that watches us, -1 = unknown. */
  get predecessor(): number {
    return this.#predecessor.slot;
  }

  /** The member that we watch, -1 = unknown. */
  get successor(): number {
    return this.#successor.slot;
  }

  /** The keeper of heartbeats has not heard the successor, which was due at `dueMs`. */
  onSilence(dueMs: number): void {
    this.#watchAt(dueMs, 0);
  }

  #tickAt(ms: number): void {
    const { timers } = this.#context;
    timers.cancel(this.#tickToken);
    this.#tickToken = timers.schedule(ms, TIMER.ringTick, 0);
  }

  #watchAt(ms: number, subject: number): void {
    const { timers } = this.#context;
    timers.cancel(this.#watchToken);
    this.#watchToken = timers.schedule(ms, TIMER.ringWatch, subject);
  }

  /** Checks whether we have heard the successor. */
  checkSuccessor(nowMs: number, timer: Timer): void {
    if (this.#sleeps(nowMs)) return;
    const { awareness, config } = this.#context;
    const { graceMs } = this.heartbeats;
    this.#walked = 0;
    this.#heardMs = Math.max(this.#heardMs, this.heartbeats.heardMs);
    const intervalMs = scaledProbeIntervalMs(config.ringIntervalMs, awareness.score);
    const dueMs = this.#heardMs + intervalMs + graceMs;
    if (nowMs < dueMs) {
      // While a keeper receives the heartbeats, it reports missed ones.
      if (!this.heartbeats.isTaken) this.#watchAt(dueMs, 0);
    } else if (nowMs - timer.dueMs > graceMs && timer.subject === 0) {
      // We were late ourselves. Packets of the successor may be waiting in the socket.
      this.#watchAt(nowMs + graceMs, 1);
    } else {
      this.#watchAt(nowMs + intervalMs, 0);
      this.#probeSuccessor(nowMs);
    }
  }

  /** A heartbeat came from the member in this slot; -1 = unknown. */
  onHeartbeat(nowMs: number, from: number): void {
    const { awareness, members, stats } = this.#context;
    stats.ringBeatsReceived++;
    this.#context.reachability.onPinged();
    this.#heartbeatSlot = from;
    this.#heartbeatMs = nowMs;
    const { slot, generation } = this.#successor;
    if (slot < 0 || from !== slot || members.generation(slot) !== generation) return;
    if (this.#context.joinBurst.phase(nowMs) >= BURST.listExpected && !this.heartbeats.hasHeard(this.#successor))
      this.#watchAt(nowMs, 0);
    this.heartbeats.onHeartbeat(nowMs, this.#successor);
    this.#heardMs = nowMs;
    awareness.apply(-1);
  }

  /** A datagram contained nothing but a heartbeat of this member. */
  expectRepeats(nowMs: number, slot: number, from: Address, datagram: Uint8Array): void {
    if (slot === this.#successor.slot) this.heartbeats.listen(nowMs, from, datagram);
  }

  /** Probes the next successor without waiting for the next interval. */
  probeNext(nowMs: number): void {
    this.#walkToken = 0;
    this.#walked++;
    this.#probeSuccessor(nowMs);
  }

  /** Something about this member has changed. Updates the neighbours. */
  onMemberChange(nowMs: number, slot: number): void {
    this.wake(nowMs);
    const wasSuccessor = slot === this.#successor.slot;
    if (wasSuccessor || slot === this.#predecessor.slot) {
      this.#forgetHeartbeats();
      const { generation } = wasSuccessor ? this.#successor : this.#predecessor;
      if (this.#isEligible(slot) && this.#context.members.generation(slot) === generation) return;
      this.forgetNeighbours();
      if (wasSuccessor) this.#scheduleNext(nowMs);
      return;
    }
    // Nearly always another member has died, and that changes nothing here.
    if (this.#isStale || this.#context.members.status(slot) !== STATUS.alive) return;
    if (this.#isNearer(slot) && this.#isEligible(slot) && this.#updateNeighbours(slot)) this.#scheduleNext(nowMs);
  }

  /**
   * A neighbour has changed, so other heartbeats will come, and ours have another receiver or other bytes.
   */
  #forgetHeartbeats(): void {
    const { config, timers } = this.#context;
    // The keeper would have reported a silent successor.
    if (this.heartbeats.isTaken) this.#watchAt(timers.nowMs + config.ringIntervalMs, 0);
    this.heartbeats.forget();
    if (this.#context.self.isFast && this.#tickToken === 0) this.#tickAt(timers.nowMs);
  }

  #scheduleNext(nowMs: number): void {
    const { self, timers } = this.#context;
    if (self.isFast && this.#walked < WALK_MAX && this.#walkToken === 0)
      this.#walkToken = timers.schedule(nowMs, TIMER.ringWalk, 0);
  }

  handleAck(nowMs: number, probe: RingProbe, ext: number): void {
    const { awareness, members, stats } = this.#context;
    stats.ringProbesAcked++;
    probe.isAcked = true;
    this.#context.reachability.onPacketAck();
    if (probe.slot === this.#tcpOnly?.slot) this.#tcpOnly = undefined;
    if (probe.slot === this.#successor.slot) this.#heardMs = nowMs;
    awareness.apply(-1);
    if (members.generation(probe.slot) === probe.generation) {
      this.#membership.onHeard(probe.slot);
      if (ext !== 0) this.#membership.noteExt(nowMs, probe.slot, ext);
      noteRoundTrip(this.#context, nowMs, probe, ext);
    }
    this.#endProbe(probe);
    this.#watchAgain(nowMs, probe.slot);
    // It sends us no heartbeats, because it waits for the list of a join burst. Its first heartbeat ends this
    // pause.
    if (
      probe.slot === this.#successor.slot &&
      this.#context.joinBurst.phase(nowMs) >= BURST.listExpected &&
      !this.heartbeats.hasHeard(probe)
    )
      this.#watchAt(nowMs + AWAITS_LIST_MS, 0);
  }

  handleNack(nowMs: number, probe: RingProbe): void {
    this.#context.reachability.onPacketAck();
    if (++probe.nacks === 1 && probe.isRepeated && probe !== this.#unanswered) this.#endAt(nowMs, probe);
  }

  /** After a doubt, a member may be our successor again. */
  #watchAgain(nowMs: number, slot: number): void {
    if (!this.#isStale && this.#isEligible(slot) && this.#updateNeighbours(slot)) this.#heardMs = nowMs;
  }

  /** There was no direct ack in time. */
  onTimeout(nowMs: number, timer: Timer): void {
    const probe = this.#probes.get(timer.subject);
    if (probe === undefined) return;
    this.#pace.disturb(nowMs);
    const { config, kernels, members, scope } = this.#context;
    if (!this.#isSame(probe)) return;
    if (!probe.isDoubted) this.#allowFor(nowMs - timer.dueMs, probe);
    this.#ping(probe.slot, probe.seqNo);
    // A member that is only busy has usually answered before the last ping.
    if (probe.endMs - nowMs <= doubtMs(config.fastSuspicionMs) / 2) probe.poll?.send();
    if (probe.isDoubted) this.#scheduleTimeout(nowMs + Math.ceil(doubtMs(config.fastSuspicionMs) / DOUBT_PINGS), probe);
    // Behind a member in doubt there may be a whole run of failed ones.
    else if ([...this.#probes.values()].some((other) => other.isSkipped || other.isRepeated)) this.#skip(nowMs, probe);
    if (probe.nacks >= WITNESSES) return;
    const { table } = kernels;
    // Where relays have not answered, many of them may have failed too.
    const relays = probe.relaysAsked > 0 || probe.isSkipped ? 2 * config.indirectChecks : config.indirectChecks;
    const picked = scope.sample(nowMs, relays, PICK.alive | PICK.heardFirst, 0, probe.slot);
    for (let i = 0; i < picked; i++) {
      const slot = pickedSlot(table, i);
      if (!members.hasAddress(slot)) continue;
      // Only members of the fast profile send their nacks in time.
      const isFast = (members.ext(slot) & EXT.fast) !== 0;
      if (isFast) probe.relaysAsked++;
      askToPing(this.#context, this.#outbox, slot, probe, isFast);
    }
  }

  /**
   * We ask others this much too late. They still need their time. And we will read their answers late too,
   * because we are busy.
   */
  #allowFor(lateMs: number, probe: RingProbe): void {
    const { probeTimeoutMs, ringTimeoutMs } = this.#context.config;
    if (lateMs > ringTimeoutMs >> 2) this.#endAt(probe.endMs + lateMs + Math.min(lateMs, probeTimeoutMs), probe);
  }

  /** Sets the end of the present stage of a probe. */
  #endAt(endMs: number, probe: RingProbe): void {
    const { timers } = this.#context;
    timers.cancel(probe.endToken);
    probe.endMs = endMs;
    probe.endToken = timers.schedule(endMs, TIMER.ringEnd, probe.seqNo);
  }

  /** The time of a probe is over, and nobody heard the member. */
  onEnd(nowMs: number, timer: Timer): void {
    const probe = this.#probes.get(timer.subject);
    if (probe === undefined) return;
    const { awareness, config, stats, unverified } = this.#context;
    const isSame = this.#isSame(probe);
    const isUnanswered = probe.relaysAsked > 0 && probe.nacks === 0 && !this.#isOnlyPeer();
    const isTcpOnly = probe.slot === this.#tcpOnly?.slot && probe.generation === this.#tcpOnly.generation;
    const asksByStream = !config.disableTcpPings && (isTcpOnly || this.#isBeating(nowMs, probe));
    if (isSame && (probe.nacks > 0 || this.#isOnlyPeer()) && !probe.isDoubted && !asksByStream) {
      this.#doubt(nowMs, probe);
      return;
    }
    if (isSame && isUnanswered && !probe.isRepeated && !probe.isDoubted) {
      // The others may be busy or dead. A late answer of theirs still counts.
      probe.isRepeated = true;
      this.#endAt(nowMs + config.ringIntervalMs, probe);
      this.#scheduleTimeout(nowMs, probe);
      return;
    }
    // The suspicion takes over the poll.
    const poll = isSame && !asksByStream && !isUnanswered ? probe.poll : undefined;
    if (poll) probe.poll = undefined;
    this.#endProbe(probe);
    if (!isSame) {
      this.#watchAgain(nowMs, probe.slot);
      return;
    }
    const isUnverified = unverified.isUnverified(probe.slot);
    const wasFlooded = unverified.isFlooded;
    unverified.onSilence(probe.slot);
    if (isUnanswered) {
      // Nobody answered at all. The fault is probably ours, or the others do not know this unverified member.
      stats.ringProbesDoubted++;
      if (probe.isSkipped) this.forgetNeighbours();
      if (!isUnverified) awareness.apply(1);
      // Without UDP from the start, all members would look invented. And the walk's probes alone, which a bad
      // health score slows down, would need half a minute to show that UDP is blocked.
      const isAsked = isUnverified ? !wasFlooded : this.#context.reachability.isInDoubt;
      if (isAsked && !config.disableTcpPings) this.#askByStream(nowMs, probe, () => {});
      return;
    }
    if (asksByStream) this.#askByStream(nowMs, probe, () => this.#accuse(this.#context.timers.nowMs, probe));
    else this.#accuse(nowMs, probe, poll);
  }

  /** True when there is no third member that could confirm a silence. */
  #isOnlyPeer(): boolean {
    return this.#context.scope.aliveCount <= 2;
  }

  /** True when no heartbeat is missing, or when one has come late. */
  #isBeating(nowMs: number, { slot, startMs }: RingProbe): boolean {
    const { ringIntervalMs } = this.#context.config;
    if (slot === this.#heartbeatSlot && this.#heartbeatMs > startMs - ringIntervalMs) return true;
    const { graceMs, heardMs } = this.heartbeats;
    return slot === this.#successor.slot && nowMs <= heardMs + ringIntervalMs + graceMs;
  }

  /**
   * Others do not hear the member either. One that is only busy answers a little later. An accusation would
   * reach everybody, because it has to be refuted. So go on asking for a while, also over TCP, and
   * watch the next successor meanwhile.
   */
  #doubt(nowMs: number, probe: RingProbe): void {
    probe.isDoubted = true;
    probe.isRepeated = false;
    // The acks of far or busy members need more time than the suspicion has.
    probe.poll = this.#polls.open(nowMs, probe.slot);
    this.#endAt(nowMs + doubtMs(this.#context.config.fastSuspicionMs), probe);
    this.#scheduleTimeout(nowMs, probe);
    if (!this.#context.config.disableTcpPings) this.#askByStream(nowMs, probe, () => {});
    this.#skip(nowMs, probe);
  }

  #skip(nowMs: number, probe: RingProbe): void {
    probe.isSkipped = true;
    if (probe.slot !== this.#successor.slot) return;
    this.forgetNeighbours();
    this.#scheduleNext(nowMs);
  }

  #scheduleTimeout(atMs: number, probe: RingProbe): void {
    probe.timeoutToken = this.#context.timers.schedule(atMs, TIMER.ringTimeout, probe.seqNo);
  }

  /**
   * The member answers no packets. If it is alive, its UDP is blocked or its socket is full, and it answers
   * over a stream. Heartbeats prove nothing here: somebody may repeat those of a dead member.
   */
  #askByStream(nowMs: number, probe: RingProbe, onSilence: () => void): void {
    const { farthest, reachability, members, stats, timers } = this.#context;
    const end = this.#encodePing(probe.slot, probe.seqNo);
    const ping = this.#outbox.bytes.slice(this.#outbox.top, end);
    const to = members.address(probe.slot);
    this.#streamPing(
      nowMs,
      to,
      ping,
      probe.seqNo,
      nowMs + STREAM_PING_MS + 2 * farthest.allowanceMs(probe.slot),
      (isAnswered) => {
        if (!this.#isSame(probe) || probe.isAcked) return;
        if (!isAnswered) return onSilence();
        stats.probesAckedByStream++;
        reachability.onStreamAck();
        this.#membership.onHeard(probe.slot);
        this.#tcpOnly = probe;
        if (this.#probes.get(probe.seqNo) === probe) this.#endProbe(probe);
        this.#watchAgain(timers.nowMs, probe.slot);
      },
    );
  }

  #accuse(nowMs: number, probe: RingProbe, poll = probe.poll): void {
    this.#context.stats.ringProbesFailed++;
    const isWitnessed = probe.nacks >= WITNESSES || poll?.isWon === true || (probe.isDoubted && this.#isOnlyPeer());
    if (!isWitnessed) this.#direct.sendSuspect(probe.slot, probe.incarnation, this.#context.self.name);
    this.#membership.accuse(nowMs, probe.slot, MESSAGE.suspect, probe.incarnation, causeOf({ isWitnessed, poll }));
  }

  #probeSuccessor(nowMs: number): void {
    const { config, members, stats, timers } = this.#context;
    if (this.#isStale) this.findNeighbours();
    const { slot, generation } = this.#successor;
    if (slot < 0) return;
    for (const probe of this.#probes.values()) if (probe.slot === slot) return;
    const probe = new RingProbe(this, slot, generation, members.incarnation(slot), nowMs);
    probe.seqNo = this.#sequences.allocate(probe);
    this.#probes.set(probe.seqNo, probe);
    const timeoutMs = config.ringTimeoutMs + this.#context.farthest.allowanceMs(slot);
    probe.timeoutToken = timers.schedule(nowMs + timeoutMs, TIMER.ringTimeout, probe.seqNo);
    this.#endAt(nowMs + Math.ceil(timeoutMs * (1 + INDIRECT_TIMEOUTS)), probe);
    stats.ringProbesSent++;
    this.#ping(slot, probe.seqNo);
  }

  #ping(slot: number, seqNo: number): void {
    const end = this.#encodePing(slot, seqNo);
    this.#outbox.commit(end, this.#context.members.address(slot), SEND.piggyback | SEND.extended);
  }

  /** Encodes a ping at the top of the outbox. Returns its end. */
  #encodePing(slot: number, seqNo: number): number {
    const { members, self } = this.#context;
    this.#outbox.reserve(PING_BYTES_MAX);
    return self.encodePing(this.#outbox.bytes, this.#outbox.top, seqNo, members.nameBytes(slot));
  }

  #endProbe(probe: RingProbe): void {
    const { timers } = this.#context;
    timers.cancel(probe.timeoutToken);
    timers.cancel(probe.endToken);
    this.#probes.delete(probe.seqNo);
    const released = probe.isAcked ? probe : this.#unanswered;
    if (released) this.#sequences.release(released.seqNo);
    probe.poll?.close();
    if (!probe.isAcked) this.#unanswered = probe;
  }

  /** True when this is still the member that was probed, and it is still alive for us. */
  #isSame({ slot, generation, incarnation }: RingProbe): boolean {
    const { members } = this.#context;
    return (
      members.generation(slot) === generation &&
      members.status(slot) === STATUS.alive &&
      members.incarnation(slot) === incarnation
    );
  }

  #isEligible(slot: number): boolean {
    const { members, scope } = this.#context;
    if (members.status(slot) !== STATUS.alive || !members.isFastPeer(slot) || !scope.isNear(slot)) return false;
    for (const probe of this.#probes.values()) if (probe.isSkipped && probe.slot === slot) return false;
    return true;
  }

  /** Forgets the neighbours, so that they are searched for again. */
  forgetNeighbours(): void {
    this.#successor.forget();
    this.#predecessor.forget();
    this.#isStale = true;
    this.#forgetHeartbeats();
  }

  /**
   * Searches all members for our neighbours. Needed at the start and when a neighbour is gone; each death
   * concerns only two members.
   */
  findNeighbours(): void {
    const { members } = this.#context;
    this.forgetNeighbours();
    this.#isStale = false;
    for (let slot = members.nextFast(0); slot >= 0; slot = members.nextFast(slot + 1)) {
      // Few members are nearer than all before them, and only those need the other checks.
      if (this.#isNearer(slot) && this.#isEligible(slot)) this.#updateNeighbours(slot);
    }
  }

  /** True when a member stands between us and one of our neighbours. */
  #isNearer(slot: number): boolean {
    const { members } = this.#context;
    if (!members.isUsed(slot)) return false;
    const position = members.ringPosition(slot);
    return (
      ringDistance(position, this.#position) < this.#predecessor.distance ||
      ringDistance(this.#position, position) < this.#successor.distance
    );
  }

  /**
   * Makes a member our neighbour if it is nearer than the present one. Returns true when it is now the
   * successor.
   */
  #updateNeighbours(slot: number): boolean {
    const { members } = this.#context;
    const position = members.ringPosition(slot);
    const behind = ringDistance(position, this.#position);
    const ahead = ringDistance(this.#position, position);
    const isPredecessor = behind < this.#predecessor.distance;
    const isSuccessor = ahead < this.#successor.distance;
    if (isPredecessor || isSuccessor) this.#forgetHeartbeats();
    if (isPredecessor) this.#predecessor.set(slot, members.generation(slot), behind);
    if (!isSuccessor) return false;
    this.#successor.set(slot, members.generation(slot), ahead);
    return true;
  }
}

import { PICK } from '../../kernels/contract.ts';
import type { EventOf, StageOf } from '../../util/state-machine.ts';
import { EXT } from '../../wire/constants.ts';
import { pickedSlots } from '../table/table-fields.ts';
import type { MajorityPoll } from './majority-poll.ts';
import { noteAck, type ProbeParts } from './parts.ts';
import { NACKS_NEEDED, Ping } from './ping.ts';
import { announcedPauseMs } from './policies.ts';
import {
  confirmingMs,
  confirmingStepMs,
  isLateOnRing,
  lateProbersMs,
  pausedPingMs,
  remoteNackMs,
  ringProbeMs,
  streamPingMs,
  ZONE_PAUSE_MS,
} from './timing.ts';
import { RING_PROBE } from './transitions.ts';

type Event = EventOf<typeof RING_PROBE>;

/** Probers of other zones are taken from a sample of this many members, the most that the table picks in one call. */
const REMOTE_SAMPLE = 64;
/** Half of this many requests to other zones must get a nack. A few get through even if we lose most of our packets. */
const REMOTE_REQUESTS = 16;

interface Ring {
  readonly successor: number;
  /** The indirect prober that last reached a member that we could not reach directly. The next probe asks it first. */
  readonly lastProber: number | undefined;
  remoteAckMs: number;
  hasHeartbeats(nowMs: number, probe: RingProbe): boolean;
  isSatisfied(probe: RingProbe): boolean;
  awaitsList(nowMs: number, probe: RingProbe): boolean;
  onAck(nowMs: number, probe: RingProbe, isForwarded: boolean): void;
  onTimeout(probe: RingProbe): void;
  onStreamAck(nowMs: number, probe: RingProbe): void;
  onIndirectAck(prober: number | undefined): void;
  awaitLateAck(probe: RingProbe): void;
  skip(nowMs: number, probe: RingProbe): void;
  watchAgain(nowMs: number, slot: number): void;
  forgetNeighbours(): void;
}

/** The probe of a successor whose heartbeat is missing. It goes through the stages of RING_PROBE. */
export class RingProbe extends Ping<ProbeParts> {
  stage: StageOf<typeof RING_PROBE> = 'direct';
  /** True once the ring has moved on to watch the next successor, while this probe is still running. */
  isSkipped = false;
  /** The part of the member's announced pauses for which this probe, or the one before it, has waited, ms. */
  #waitedMs: number;
  readonly #ring: Ring;
  /** True when the member is not our successor, so that a failed round-robin probe has started this one. */
  readonly #isSecondProbe: boolean;
  /**
   * The number of indirect probers that we asked, and the number of nacks ("no answer for me either") that they sent.
   * Only probers with the fast profile are asked for a nack and counted, because the nacks of others would come too
   * late.
   */
  #probersAsked = 0;
  #nacks = 0;
  /** True once an ack has arrived. An ack counts even after the probe has ended. */
  #isAcked = false;
  #wasConfirming = false;
  #poll: MajorityPoll | undefined;
  /** The ping that probers of other zones send for us. */
  #remotePing: Ping | undefined;
  #hasRemoteAck = false;
  /** True when the member sends us no heartbeats, and its host has accepted a connection in their place. */
  #isConnected = false;

  constructor(parts: ProbeParts, ring: Ring, slot: number, waitedMs: number) {
    super(parts, slot);
    this.#waitedMs = waitedMs;
    this.#ring = ring;
    this.#isSecondProbe = slot !== ring.successor;
    const { config, farthest, stats } = parts.context;
    const directMs = config.ringTimeoutMs + farthest.allowanceMs(slot);
    this.stepAt(this.startMs + directMs);
    this.endAt(this.startMs + ringProbeMs(directMs));
    stats.ringProbesSent++;
    parts.investigations.add('ringProbe', this);
    this.send();
  }

  /** Schedules onStep(), and marks the timer as urgent, because other members wait for the result of a ring probe. */
  override stepAt(ms: number): void {
    this.port.context.timers.prioritize(ms);
    super.stepAt(ms);
  }

  override endAt(ms: number): void {
    this.port.context.timers.prioritize(ms);
    super.endAt(ms);
  }

  override isCurrent(status?: number): boolean {
    return super.isCurrent(status) && !this.#isSatisfied;
  }

  /** While heartbeats are a proof of life, the probe of a successor ends as soon as none is missing any more. */
  get #isSatisfied(): boolean {
    if (!this.port.context.heartbeatProof.isAccepted) return false;
    return this.#isConnected || (!this.#isSecondProbe && this.#ring.isSatisfied(this));
  }

  override onAck(nowMs: number, ext: number): void {
    this.#takeUnlessEnded('ack');
    this.#succeed(nowMs, ext);
  }

  override onNack(nowMs: number): void {
    this.port.context.reachability.onPacketAck();
    // The stage `repeated` waits for evidence that our own network works. The first nack proves that, so end the stage
    // now.
    if (++this.#nacks === 1 && this.stage === 'repeated') this.endAt(nowMs);
  }

  /** Pings again, directly and through indirect probers. */
  override onStep(nowMs: number, lateMs: number): void {
    const { config } = this.port.context;
    this.port.pace.resume(nowMs);
    // Make room for the next probe.
    if (this.#isSatisfied) this.endAt(nowMs);
    if (!this.isCurrent()) return;
    if (this.#isDirect && this.#waitsForPause(nowMs, lateMs)) return;
    if (this.stage === 'direct' && lateMs > config.ringTimeoutMs) {
      this.#take('overload');
      this.endAt(this.endMs + lateMs + lateProbersMs(config, lateMs));
      this.stepAt(nowMs + Math.min(lateMs, config.probeTimeoutMs));
      return;
    }
    if (this.#isDirect) {
      this.#take('timeout');
      this.#ring.onTimeout(this);
      this.#connectIfUnheard(nowMs);
    }
    const isConfirming = this.stage === 'confirming';
    if (!isConfirming && isLateOnRing(config, lateMs)) this.endAt(this.endMs + lateProbersMs(config, lateMs));
    if (!this.#poll?.isAccusedPaused) this.send();
    // Ask other members to ping the member (the majority poll) only near the end of the stage. A member that is merely
    // busy usually answers us before then.
    if (this.endMs - nowMs <= confirmingMs(config) / 2) this.#poll?.send();
    if (isConfirming) this.stepAt(nowMs + confirmingStepMs(config));
    else if (this.#mayFollowFailure) this.#ring.skip(nowMs, this);
    if (this.#nacks < NACKS_NEEDED) this.#askProbers(nowMs);
  }

  /**
   * Spends the allowance for the member's pauses before anybody else is asked, with pings that back off. A slow member
   * would have to answer each indirect probe and each vote, and refute the suspicion, and that would keep it slow.
   */
  #waitsForPause(nowMs: number, lateMs: number): boolean {
    const { context } = this.port;
    const leftMs = announcedPauseMs(context, this.slot) - this.#waitedMs;
    if (leftMs <= 0) return false;
    if (this.stage === 'direct') this.#take('overload');
    else {
      this.send(false);
      // The member does not watch its own successor while it is paused.
      if (!this.isSkipped) this.#ring.skip(nowMs, this);
    }
    const waitMs = Math.min(leftMs, pausedPingMs(context.config, this.#waitedMs));
    this.#waitedMs += waitMs;
    this.stepAt(nowMs + waitMs);
    this.endAt(this.endMs + lateMs + waitMs);
    return true;
  }

  /** Called when the time of a stage is over. */
  override onEnd(nowMs: number): void {
    // onStep() advances a valid probe beyond the direct ping. So if `#isDirect` still holds, the probe is outdated.
    this.#take(this.isCurrent() && !this.#isDirect ? this.#evidence(nowMs) : 'outdated');
    switch (this.stage) {
      case 'repeated':
        this.endAt(nowMs + this.port.context.config.ringIntervalMs);
        this.stepAt(nowMs);
        break;
      case 'remote':
        this.#askRemoteProbers(nowMs);
        break;
      case 'confirming':
        this.#confirm(nowMs);
        break;
      case 'stream':
        this.#giveUpPackets();
        this.#openPoll(nowMs, true);
        this.#askByStream(nowMs, () => this.#onStreamSilence());
        break;
      case 'suspect': {
        const poll = this.#takePoll();
        this.#giveUpPackets();
        this.#accuse(nowMs, poll);
        break;
      }
      case 'alive':
        this.#ring.onIndirectAck(this.#poll?.ackedBy);
        this.#succeed(nowMs, 0);
        break;
      case 'inconclusive':
        this.#endInconclusive(nowMs);
        break;
      default:
        this.#finish();
        if (this.#isConnected) this.#ring.onAck(nowMs, this, false);
        else this.#ring.watchAgain(nowMs, this.slot);
    }
  }

  /** Chooses the state machine event that ends a stage in which we got no direct ack. The first match wins. */
  #evidence(nowMs: number): Event {
    if (this.#hasRemoteAck) return 'remote ack';
    if (this.#poll?.ackedBy !== undefined) return 'indirect ack';
    // In a cluster of two there is no indirect prober to ask, so the silence counts as corroborated.
    const isCorroborated = this.#nacks > 0 || this.#isOnlyPeer;
    if (this.#probersAsked > 0 && !isCorroborated)
      return this.stage === 'repeated' && this.#hasOtherZones ? 'no nack in zone' : 'no nack';
    if (!this.port.context.config.disableTcpPings && this.#ring.hasHeartbeats(nowMs, this)) return 'heartbeats';
    if (this.stage === 'confirming') return 'silence';
    return isCorroborated ? 'nack' : 'no prober';
  }

  get #isDirect(): boolean {
    return this.stage === 'direct' || this.stage === 'deferred';
  }

  get #hasOtherZones(): boolean {
    const { members, scope } = this.port.context;
    return scope.isPart && scope.aliveCount < members.aliveCount;
  }

  get #isOnlyPeer(): boolean {
    return this.port.context.scope.aliveCount <= 2;
  }

  /**
   * True when several consecutive members of the ring may have failed, in which case we probe them concurrently. The
   * evidence is any running ring probe, including this one, that already points to a failure: the ring has moved past
   * its member (`isSkipped`), or none of its indirect probers has answered (stages `repeated` and `remote`).
   */
  get #mayFollowFailure(): boolean {
    return this.port.investigations
      .all('ringProbe')
      .some(({ isSkipped, stage }) => isSkipped || stage === 'repeated' || stage === 'remote');
  }

  #take(event: Event): void {
    this.stage = RING_PROBE.transition(this.stage, event);
  }

  #takeUnlessEnded(event: Event): void {
    if (!RING_PROBE.isFinal(this.stage)) this.#take(event);
  }

  /**
   * A member sends us no heartbeats if it is not our successor, or still awaits its join list. So while it is busy, only
   * its host shows that it runs.
   */
  #connectIfUnheard(nowMs: number): void {
    const { config, heartbeatProof } = this.port.context;
    if (config.disableTcpPings || !heartbeatProof.isAccepted) return;
    if (!this.#isSecondProbe && !this.#ring.awaitsList(nowMs, this)) return;
    this.viaStream(
      nowMs + config.tcpTimeoutMs,
      () => {},
      () => {
        this.#isConnected = true;
      },
    );
  }

  #askProbers(nowMs: number): void {
    const { config, kernels, members, scope } = this.port.context;
    const known = this.#ring.lastProber;
    if (known !== undefined && known !== this.slot && members.isFastPeer(known)) this.viaProber(known, false);
    // Ask twice as many indirect probers if an earlier attempt went unanswered, or if the ring has skipped this member.
    // In both cases many of the probers may have failed too.
    const count = (this.#probersAsked > 0 || this.isSkipped ? 2 : 1) * config.indirectChecks;
    const picked = scope.sample(nowMs, count, PICK.alive | PICK.heardFirst, 0, this.slot);
    for (const prober of pickedSlots(kernels.table, picked)) {
      if (!members.hasAddress(prober)) continue;
      const isFast = (members.ext(prober) & EXT.fast) !== 0;
      if (isFast) this.#probersAsked++;
      this.viaProber(prober, isFast);
    }
  }

  #askRemoteProbers(nowMs: number): void {
    const { awareness, config, kernels, members, scope, timers } = this.port.context;
    // The fault may be ours, so round-robin probes must not hurry to accuse anybody meanwhile.
    awareness.apply(1);
    this.endAt(nowMs + remoteNackMs(config));
    const picked = kernels.table.sample(nowMs, REMOTE_SAMPLE, PICK.alive, 0, this.slot);
    const probers = [...pickedSlots(kernels.table, picked)].filter((one) => !scope.has(one) && members.hasAddress(one));
    let lacking = REMOTE_REQUESTS / 2;
    this.#remotePing = new Ping(this.port, this.slot, (isAck) => {
      if (isAck && this.stage !== 'remote') this.onAck(timers.nowMs, 0);
      else if (isAck) {
        this.#hasRemoteAck = true;
        this.#ring.remoteAckMs = timers.nowMs;
        this.endAt(timers.nowMs);
      } else if (--lacking === 0 && this.stage === 'remote') {
        this.#nacks++;
        // A prober sends its nack early. The member's ack needs another round trip between the zones, so wait that long.
        this.endAt(2 * timers.nowMs - nowMs + ZONE_PAUSE_MS);
      }
    });
    for (let i = 0; i < REMOTE_REQUESTS && probers.length > 0; i++)
      this.#remotePing.viaProber(probers[i % probers.length] as number, true);
  }

  #openPoll(nowMs: number, isLongSilence: boolean): void {
    this.#poll = this.port.polls.open(nowMs, this.slot);
    if (this.#poll) this.#poll.isLongSilence = isLongSilence;
  }

  /** Hands the majority poll over to a suspicion, so that ending the probe does not close it. */
  #takePoll(): MajorityPoll | undefined {
    const poll = this.#poll;
    this.#poll = undefined;
    return poll;
  }

  #confirm(nowMs: number): void {
    // Open the majority poll (see MajorityPoll) now, although only the suspicion that may follow needs its result. A
    // suspicion is so short that distant or busy members could not answer within it.
    this.#openPoll(nowMs, this.#isSecondProbe || this.#waitedMs > 0);
    this.endAt(nowMs + confirmingMs(this.port.context.config));
    this.stepAt(nowMs);
    this.#wasConfirming = true;
    this.#askByStream(nowMs);
    this.#ring.skip(nowMs, this);
  }

  /** Ends the probe as a success. `ext` holds the ack's capability flags, and is 0 if another member forwarded it. */
  #succeed(nowMs: number, ext: number): void {
    const { awareness, stats } = this.port.context;
    stats.ringProbesAcked++;
    this.#isAcked = true;
    if (this.isSkipped) this.port.suspicions.cutOffMs = nowMs;
    awareness.apply(-1);
    noteAck(nowMs, this, ext);
    this.#finish();
    this.#ring.onAck(nowMs, this, ext === 0);
  }

  /**
   * Ends the probe as inconclusive, because no indirect prober of our zone has answered. Either our own network is at
   * fault, or the probers do not know the member. The latter can happen if it is unverified: we have only heard of it
   * from others.
   */
  #endInconclusive(nowMs: number): void {
    const { awareness, reachability, stats, unverified } = this.port.context;
    const isUnverified = unverified.isUnverified(this.slot);
    // Ping over TCP to find out whether UDP is blocked, in two cases:
    // - The member is unverified. If UDP was blocked from the start, all members stay unverified and look spoofed.
    // - Our recent probes were answered only over TCP (`isInDoubt`). Round-robin probes would need half a minute to
    //   settle that, because our bad health score slows them down.
    const isAsked = isUnverified ? !unverified.isFlooded : reachability.isInDoubt;
    this.#giveUpPackets();
    stats.ringProbesDoubted++;
    this.port.suspicions.cutOffMs = nowMs;
    if (this.isSkipped) this.#ring.forgetNeighbours();
    if (!isUnverified) awareness.apply(1);
    if (isAsked) this.#askByStream(nowMs);
  }

  #accuse(nowMs: number, poll: MajorityPoll | undefined): void {
    this.port.context.stats.ringProbesFailed++;
    // Under overload the nacks are merely late. The suspicion waits for the poll, so the leaders need not check it.
    const awaitsVotes = this.#nacks > 0 && poll?.isUndecided === true && this.port.context.timers.isOverloaded;
    const isCorroborated =
      awaitsVotes || this.#nacks >= NACKS_NEEDED || poll?.isWon === true || (this.#wasConfirming && this.#isOnlyPeer);
    this.port.suspicions.accuse(nowMs, this, isCorroborated, poll, this.#waitedMs);
  }

  /** Pings the member over a stream. A living member answers there even if its UDP is blocked or its socket is full. */
  #askByStream(nowMs: number, onSilence?: () => void): void {
    const { config, farthest, reachability, stats, timers } = this.port.context;
    if (config.disableTcpPings) return;
    const report = (isAnswered: boolean): void => {
      if (!this.isCurrent() || this.#isAcked) return;
      if (!isAnswered) {
        onSilence?.();
        return;
      }
      stats.probesAckedByStream++;
      reachability.onStreamAck();
      this.port.membership.onHeard(this.slot);
      if (this.port.investigations.get('ringProbe', this.slot) === this) this.#finish();
      this.#takeUnlessEnded('ack');
      this.#ring.onStreamAck(timers.nowMs, this);
    };
    if (!this.#poll?.probeHost(report)) this.viaStream(nowMs + streamPingMs(farthest.allowanceMs(this.slot)), report);
  }

  #onStreamSilence(): void {
    // The probe may have succeeded meanwhile, through a late ack to the TCP ping of the earlier stage `confirming`.
    if (this.stage !== 'stream') return;
    this.#take('silence');
    // A corroborated suspicion sends the poll with its reminders.
    if (this.#nacks < NACKS_NEEDED) this.#poll?.send();
    this.#accuse(this.port.context.timers.nowMs, this.#takePoll());
  }

  #giveUpPackets(): void {
    this.#finish();
    this.port.context.unverified.onSilence(this.slot);
  }

  /** Ends the probe, so that a new probe of the member may start. */
  #finish(): void {
    this.stop();
    this.#remotePing?.close();
    this.#remotePing = undefined;
    this.#poll?.close();
    this.#poll = undefined;
    this.port.investigations.remove('ringProbe', this);
    if (this.#isAcked) this.close();
    else this.#ring.awaitLateAck(this);
  }
}

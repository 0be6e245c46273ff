import { PICK } from '../../kernels/contract.ts';
import type { EventOf, StageOf } from '../../util/state-machine.ts';
import { MESSAGE, STATUS } from '../../wire/constants.ts';
import type { Few } from '../base/few.ts';
import { countRoundTrip } from '../base/stats.ts';
import { areBothFast } from '../table/context.ts';
import { pickedSlots } from '../table/table-fields.ts';
import { noteAck, type ProbeParts } from './parts.ts';
import { Ping } from './ping.ts';
import { announcedPauseMs, policyOf, SWIM } from './policies.ts';
import { isLateOnRoundRobin, lossyLinkMs, roundRobinProbeMs } from './timing.ts';
import { ROUND_ROBIN_PROBE } from './transitions.ts';

/** The interface through which the layers receive the acks of probes. */
export interface AckReaders {
  acked(nowMs: number, slot: number, roundTripUs: number, payload: Uint8Array): void;
  wantsAck(nowMs: number, slot: number): boolean;
}

interface RoundRobin {
  readonly probes: Few<RoundRobinProbe>;
  readonly readers: AckReaders;
  readonly ring: {
    readonly remoteAckMs: number;
    probe(slot: number, waitedMs: number): void;
    lacksProbers(sinceMs: number): boolean;
  };
  silenceMs(nowMs: number): number;
}

/** The minimum protocol versions that a peer needs to answer TCP pings and to send nacks (protocol §16). */
const STREAM_PING_VERSION = 3;
const NACK_VERSION = 4;

/**
 * SWIM's probe (protocol §11.2). If no ack arrives within `probeTimeoutMs`, it asks indirect probers and pings over a
 * stream. If there is still no ack at the end of the period, the member is suspected. That decision is deferred once if
 * our timer fired late, because the ack may be waiting unread in the socket.
 */
export class RoundRobinProbe extends Ping<ProbeParts> {
  readonly #roundRobin: RoundRobin;
  readonly #request: number;
  readonly #startUs = this.#nowUs();
  #stage: StageOf<typeof ROUND_ROBIN_PROBE> = 'direct';
  /** The part of the member's announced pauses for which this probe has waited, ms. */
  #waitedMs = 0;
  #nacksExpected = 0;
  #nacksReceived = 0;
  /** The expected nacks of probers without the fast profile. */
  #slowNacksExpected = 0;
  /** True when the operating system refused to send our packet. A later ack then says nothing about our own health. */
  #isUnreachable = false;
  #isAckedByStream = false;
  #isConnected = false;

  constructor(parts: ProbeParts, roundRobin: RoundRobin, slot: number, request: number) {
    super(parts, slot);
    this.#roundRobin = roundRobin;
    this.#request = request;
    const { awareness, config, members, stats, unverified } = parts.context;
    this.stepAt(this.startMs + config.probeTimeoutMs);
    this.endAt(this.startMs + roundRobinProbeMs(config, awareness.score));
    stats.probesSent++;
    // Include the suspicion in the ping, so that the suspect can refute at once (Lifeguard's buddy system).
    if (members.status(slot) === STATUS.suspect) this.sendAlone('suspect');
    else if (members.takeDispute(slot)) this.sendAlone('alive');
    // Piggyback no updates if the member is likely spoofed (see UnverifiedMembers). Each update is transmitted a
    // limited number of times, and this transmission would be wasted.
    else this.send(!unverified.isLikelySpoofed(slot));
  }

  override onAck(nowMs: number, ext: number, payload: Uint8Array): void {
    const { config, emit, members, stats } = this.port.context;
    noteAck(nowMs, this, ext);
    if (this.#stage !== 'direct') stats.probesAckedIndirectly++;
    // An ack that comes after a pause says nothing about the round trip.
    else if (this.#waitedMs === 0) {
      const tookUs = this.#nowUs() - this.#startUs;
      countRoundTrip(stats, tookUs / 1000);
      if (this.isSameProcess) this.#roundRobin.readers.acked(nowMs, this.slot, tookUs, payload);
      if (config.probeEvents && this.isSameProcess)
        emit({ type: 'probe', member: members.info(this.slot), rttMs: nowMs - this.startMs });
    }
    this.#take('ack');
    this.#finish(nowMs, true);
  }

  override onNack(): void {
    this.port.context.stats.nacksReceived++;
    this.port.context.reachability.onPacketAck();
    this.#nacksReceived = Math.min(this.#nacksReceived + 1, this.#nacksExpected);
  }

  onUnreachable(nowMs: number): void {
    if (this.#stage !== 'direct') return;
    this.#isUnreachable = true;
    this.#take('unreachable');
    this.#askOthers(nowMs);
  }

  override onStep(nowMs: number, lateMs: number): void {
    if (this.#stage !== 'direct') return;
    const { config, stats } = this.port.context;
    if (this.#request === 0 && this.#isOnRing) {
      if (isLateOnRoundRobin(config, lateMs)) {
        this.#take('overload');
        stats.probesDoubted++;
        this.#finish(nowMs, false);
        return;
      }
      if (this.#waitsForPause(nowMs)) return;
    } else if (this.#waitedMs > 0) {
      this.#take('outdated');
      stats.probesMoot++;
      this.#finish(nowMs, false);
      return;
    }
    this.port.pace.resume(nowMs);
    // If this timer fired late, extend the probe by the same amount, so that indirect probers keep their full time.
    if (isLateOnRoundRobin(config, lateMs)) {
      this.endAt(this.endMs + lateMs);
      stats.verdictsDeferred++;
    }
    this.#take('timeout');
    this.#askOthers(nowMs);
  }

  /**
   * Spends the allowance for the member's pauses before anybody else is asked, as a ring probe does. The probe must go on
   * afterwards, because a node that is cut off suspects members only through round-robin probes.
   */
  #waitsForPause(nowMs: number): boolean {
    const leftMs = announcedPauseMs(this.port.context, this.slot) - this.#waitedMs;
    if (leftMs <= 0) return false;
    this.#waitedMs += leftMs;
    this.stepAt(nowMs + leftMs);
    this.endAt(this.endMs + leftMs);
    return true;
  }

  override onEnd(nowMs: number, lateMs: number): void {
    const { awareness, config, members, reachability, scope, stats, unverified } = this.port.context;
    const { slot } = this;
    if (this.#stage !== 'deferred' && isLateOnRoundRobin(config, lateMs)) {
      this.#take('late timer');
      this.endAt(nowMs + config.probeTimeoutMs);
      stats.verdictsDeferred++;
      return;
    }
    if (this.#isAckedByStream) {
      this.#take('ack');
      stats.probesAckedByStream++;
      reachability.onStreamAck();
      if (this.isSameProcess) this.port.membership.onHeard(slot);
    }
    this.#finish(nowMs, this.#isAckedByStream);
    if (this.#isAckedByStream) return;
    // Discard the result if the member has restarted, is already gone, or is no longer one that we monitor (`scope`).
    // The last happens when it or this node has moved to another zone.
    if (!this.isSameProcess || members.status(slot) > STATUS.suspect || !scope.has(slot) || this.#isLeftToRing) {
      this.#take('outdated');
      stats.probesMoot++;
      return;
    }
    // Worsen our own health score, unless the member is unverified (known only from others). Such a member may not
    // exist, or be unknown to the probers, so its silence says nothing about our health.
    if (!unverified.isUnverified(slot))
      awareness.apply(this.#nacksExpected > 0 ? this.#nacksExpected - this.#nacksReceived : 1);
    unverified.onSilence(slot);
    if (this.#isOurFault(nowMs)) {
      this.#take('no nack');
      stats.probesDoubted++;
      return;
    }
    stats.probesFailed++;
    const isOnRing = this.#isOnRing;
    this.#take(isOnRing && this.#nacksReceived > 0 && !this.#isLastFast ? 'nack' : 'silence');
    if (this.#stage === 'ring probe') this.#roundRobin.ring.probe(slot, this.#waitedMs);
    else if (isOnRing) this.port.suspicions.accuse(nowMs, this, false, undefined, this.#waitedMs);
    else this.port.membership.accuse(nowMs, slot, MESSAGE.suspect, this.incarnation);
  }

  /** True when the heartbeat ring of the fast profile also monitors this member, besides the round-robin probes. */
  get #isOnRing(): boolean {
    const { context } = this.port;
    return this.isCurrent() && policyOf(context, this.slot) !== SWIM && !context.unverified.isLikelySpoofed(this.slot);
  }

  /**
   * True when this probe leaves the accusation to the member's ring predecessor. In a burst (see HeartbeatProof), a
   * silent member whose host accepts our connection is probably just busy, and only the predecessor, which gets its
   * heartbeats, can tell. This needs a nack, which shows that other members are still there to accuse it.
   */
  get #isLeftToRing(): boolean {
    const { heartbeatProof } = this.port.context;
    return this.#isConnected && this.#nacksReceived > 0 && heartbeatProof.isAccepted && this.#isOnRing;
  }

  /**
   * True when only members without the fast profile seem to be left. A ring probe does not wait for their nacks, so it
   * would never reach a conclusion.
   */
  get #isLastFast(): boolean {
    const sinceMs = this.startMs - lossyLinkMs(this.port.context.config);
    return this.#nacksReceived === this.#slowNacksExpected && this.#roundRobin.ring.lacksProbers(sinceMs);
  }

  #take(event: EventOf<typeof ROUND_ROBIN_PROBE>): void {
    this.#stage = ROUND_ROBIN_PROBE.transition(this.#stage, event);
  }

  #askOthers(nowMs: number): void {
    const { config, kernels, members, scope, unverified } = this.port.context;
    if (!this.isSameProcess) return;
    if (!unverified.isUnverified(this.slot)) unverified.verifiedSilentMs = nowMs;
    // If the member is likely spoofed, its address may belong to an uninvolved third party. So repeat the ping once,
    // and ask no indirect probers. A probe that the program has requested (`#request`) is exempt.
    if (unverified.isLikelySpoofed(this.slot) && this.#request === 0) {
      this.send(false);
      return;
    }
    const picked = scope.sample(nowMs, config.indirectChecks, PICK.alive | PICK.heardFirst, 0, this.slot);
    for (const prober of pickedSlots(kernels.table, picked)) {
      const nack = members.protocolMax(prober) >= NACK_VERSION;
      if (nack) this.#nacksExpected++;
      if (nack && !members.isFastPeer(prober)) this.#slowNacksExpected++;
      this.viaProber(prober, nack);
    }
    if (config.disableTcpPings || members.protocolMax(this.slot) < STREAM_PING_VERSION) return;
    this.viaStream(
      this.endMs,
      (ok) => {
        this.#isAckedByStream = ok;
      },
      () => {
        this.#isConnected = true;
      },
    );
  }

  /**
   * True when the failed probe is probably our own fault. In the fast profile, indirect probers send their nacks before
   * the probe ends (protocol §24.2). So if we receive other packets but no nack, our outgoing packets are probably
   * being lost.
   *
   * A node that receives no packets at all is cut off. It gets false here, and suspects the member as in SWIM.
   */
  #isOurFault(nowMs: number): boolean {
    const { context } = this.port;
    if (!this.#areOthersSilent || !areBothFast(context, this.slot)) return false;
    // Other zones reach a member that we cannot, so our LAN is broken. Ring probes still find deaths through those zones.
    if (nowMs - this.#roundRobin.ring.remoteAckMs < lossyLinkMs(context.config)) return true;
    const silenceMs = this.#roundRobin.silenceMs(nowMs);
    if (this.#nacksExpected + 2 < context.scope.aliveCount) return silenceMs < lossyLinkMs(context.config);
    // In a cluster this small, every other member was an indirect prober, and all of them may really have failed. So
    // blame ourselves only if some packet has arrived since the probe began. With zones (`isPart`), never blame
    // ourselves here, because that packet may have come from another zone.
    return !context.scope.isPart && silenceMs < nowMs - this.startMs;
  }

  /** No prober is asked about a member that is likely spoofed, so the recent probes of verified members count instead. */
  get #areOthersSilent(): boolean {
    if (this.#nacksExpected > 0) return this.#nacksReceived === 0;
    const { config, unverified } = this.port.context;
    // A bad health score makes probes as much rarer as it makes them longer.
    const sinceMs = this.startMs - (this.endMs - this.startMs) - lossyLinkMs(config);
    return unverified.isLikelySpoofed(this.slot) && unverified.verifiedSilentMs > sinceMs;
  }

  #finish(nowMs: number, ok: boolean): void {
    const { awareness, emit, stats } = this.port.context;
    if (ok) stats.probesAcked++;
    if (ok && !this.#isUnreachable) awareness.apply(-1);
    this.close();
    this.#roundRobin.probes.remove(this);
    const request = this.#request;
    if (request !== 0) emit({ type: 'done', request, ok, detail: ok ? String(nowMs - this.startMs) : 'no answer' });
  }

  #nowUs(): number {
    const { config, timers } = this.port.context;
    return config.stopwatch?.nowUs() ?? timers.nowMs * 1000;
  }
}

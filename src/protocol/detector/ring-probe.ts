import { PICK } from '../../kernels/contract.ts';
import { EXT } from '../../wire/constants.ts';
import { pickedSlots } from '../table/table-fields.ts';
import type { MajorityPoll } from './majority-poll.ts';
import { noteAck, type ProbeParts } from './parts.ts';
import { Ping } from './ping.ts';
import { type Evidence, NEXT, type Stage } from './stages.ts';
import { doubtMs, doubtStepMs, isLateOnRing, lateRelaysMs, ringProbeMs, streamPingMs } from './timing.ts';

/** This many other members must confirm a silence or a refused connection. */
export const WITNESSES = 2;

interface Ring {
  readonly probes: Set<RingProbe>;
  /** The last probe that ended without an ack, and the last that only a stream answered. */
  unanswered: RingProbe | undefined;
  tcpOnly: RingProbe | undefined;
  /** The last voter that heard a member which we did not. */
  relay: number | undefined;
  isBeating(nowMs: number, probe: RingProbe): boolean;
  onAck(nowMs: number, probe: RingProbe, isForwarded: boolean): void;
  skip(nowMs: number, probe: RingProbe): void;
  watchAgain(nowMs: number, slot: number): void;
  forgetNeighbours(): void;
}

/** The probe of a successor whose heartbeat is missing. It goes through the stages of NEXT. */
export class RingProbe extends Ping<ProbeParts> {
  stage: Stage = 'direct';
  /** The ring watches the next successor meanwhile. */
  isSkipped = false;
  readonly #ring: Ring;
  #relaysAsked = 0;
  #nacks = 0;
  #isAcked = false;
  #wasDoubted = false;
  #poll: MajorityPoll | undefined;

  constructor(parts: ProbeParts, ring: Ring, slot: number) {
    super(parts, slot);
    this.#ring = ring;
    const { config, farthest, stats } = parts.context;
    const directMs = config.ringTimeoutMs + farthest.allowanceMs(slot);
    this.stepAt(this.startMs + directMs);
    this.endAt(this.startMs + ringProbeMs(directMs));
    stats.ringProbesSent++;
    this.send();
  }

  /** Others wait for these timers. */
  override stepAt(ms: number): void {
    this.port.context.timers.urge(ms);
    super.stepAt(ms);
  }

  override endAt(ms: number): void {
    this.port.context.timers.urge(ms);
    super.endAt(ms);
  }

  override onAck(nowMs: number, ext: number): void {
    const { awareness, stats } = this.port.context;
    stats.ringProbesAcked++;
    this.#isAcked = true;
    awareness.apply(-1);
    noteAck(nowMs, this, ext);
    this.#finish();
    this.#ring.onAck(nowMs, this, ext === 0);
  }

  override onNack(nowMs: number): void {
    this.port.context.reachability.onPacketAck();
    if (++this.#nacks === 1 && this.stage === 'repeated' && this.#ring.probes.has(this)) this.endAt(nowMs);
  }

  /** Pings again, directly and through relays. */
  override onStep(nowMs: number, lateMs: number): void {
    const { config, kernels, members, scope } = this.port.context;
    this.port.pace.disturb(nowMs);
    if (!this.isCurrent()) return;
    if (this.stage === 'direct') this.stage = NEXT.direct.unasked as Stage;
    if (this.stage !== 'doubt' && isLateOnRing(config, lateMs)) this.endAt(this.endMs + lateRelaysMs(config, lateMs));
    this.send();
    // A member that is only busy has usually answered before the last ping.
    if (this.endMs - nowMs <= doubtMs(config) / 2) this.#poll?.send();
    if (this.stage === 'doubt') this.stepAt(nowMs + doubtStepMs(config));
    // Behind a member in doubt there may be a whole run of failed ones.
    else if ([...this.#ring.probes].some((one) => one.isSkipped || one.stage === 'repeated'))
      this.#ring.skip(nowMs, this);
    if (this.#nacks >= WITNESSES) return;
    const known = this.#ring.relay;
    if (known !== undefined && known !== this.slot && members.isFastPeer(known)) this.viaRelay(known, false);
    // Where relays have not answered, many of them may have failed too.
    const relays = (this.#relaysAsked > 0 || this.isSkipped ? 2 : 1) * config.indirectChecks;
    const picked = scope.sample(nowMs, relays, PICK.alive | PICK.heardFirst, 0, this.slot);
    for (const relay of pickedSlots(kernels.table, picked)) {
      if (!members.hasAddress(relay)) continue;
      // Only members of the fast profile send their nacks in time.
      const isFast = (members.ext(relay) & EXT.fast) !== 0;
      if (isFast) this.#relaysAsked++;
      this.viaRelay(relay, isFast);
    }
  }

  override onEnd(nowMs: number): void {
    const { config, unverified } = this.port.context;
    if (!this.isCurrent()) {
      this.#finish();
      this.#ring.watchAgain(nowMs, this.slot);
      return;
    }
    const next = NEXT[this.stage][this.#evidence(nowMs)];
    if (next === 'acquit') {
      this.#ring.relay = this.#poll?.witness;
      this.onAck(nowMs, 0);
    } else if (next === 'abstain') this.#abstain(nowMs);
    else if (next === 'accuse') this.#accuse(nowMs);
    else if (next === 'stream') {
      this.stage = next;
      this.#finish();
      unverified.onSilence(this.slot);
      this.#askByStream(nowMs, () => this.onEnd(this.port.context.timers.nowMs));
    } else {
      this.stage = next;
      // The acks of far or busy members need more time than the suspicion has, so its poll starts now.
      if (next === 'doubt') this.#poll = this.port.polls.open(nowMs, this.slot);
      this.endAt(nowMs + (next === 'doubt' ? doubtMs(config) : config.ringIntervalMs));
      this.stepAt(nowMs);
      if (next !== 'doubt') return;
      this.#wasDoubted = true;
      this.#askByStream(nowMs);
      this.#ring.skip(nowMs, this);
    }
  }

  #evidence(nowMs: number): Evidence {
    if (this.#poll?.witness !== undefined) return 'heard';
    const isWitnessed = this.#nacks > 0 || this.#isOnlyPeer;
    if (this.#relaysAsked > 0 && !isWitnessed) return 'unanswered';
    if (!this.port.context.config.disableTcpPings && this.#ring.isBeating(nowMs, this)) return 'beating';
    return isWitnessed ? 'witnessed' : 'unasked';
  }

  get #isOnlyPeer(): boolean {
    return this.port.context.scope.aliveCount <= 2;
  }

  /** The fault is probably ours, or the others do not know this unverified member. */
  #abstain(nowMs: number): void {
    const { awareness, reachability, stats, unverified } = this.port.context;
    this.#finish();
    const isUnverified = unverified.isUnverified(this.slot);
    // Without UDP from the start, all members would look invented. And the walk alone, which a bad health score slows
    // down, would need half a minute to show that UDP is blocked.
    const isAsked = isUnverified ? !unverified.isFlooded : reachability.isInDoubt;
    unverified.onSilence(this.slot);
    stats.ringProbesDoubted++;
    if (this.isSkipped) this.#ring.forgetNeighbours();
    if (!isUnverified) awareness.apply(1);
    if (isAsked) this.#askByStream(nowMs);
  }

  #accuse(nowMs: number): void {
    const { context, suspicions } = this.port;
    const poll = this.#poll;
    if (this.stage !== 'stream') {
      // The suspicion owns the poll from now on.
      this.#poll = undefined;
      this.#finish();
      context.unverified.onSilence(this.slot);
    }
    context.stats.ringProbesFailed++;
    const isWitnessed = this.#nacks >= WITNESSES || poll?.isWon === true || (this.#wasDoubted && this.#isOnlyPeer);
    suspicions.accuse(nowMs, this, isWitnessed, poll);
  }

  /** A living member whose UDP is blocked, or whose socket is full, answers over a stream. */
  #askByStream(nowMs: number, onSilence?: () => void): void {
    const { config, farthest, reachability, stats, timers } = this.port.context;
    if (config.disableTcpPings) return;
    this.viaStream(nowMs + streamPingMs(farthest.allowanceMs(this.slot)), (isAnswered) => {
      if (!this.isCurrent() || this.#isAcked) return;
      if (!isAnswered) return onSilence?.();
      stats.probesAckedByStream++;
      reachability.onStreamAck();
      this.port.membership.onHeard(this.slot);
      this.#ring.tcpOnly = this;
      if (this.#ring.probes.has(this)) this.#finish();
      this.#ring.watchAgain(timers.nowMs, this.slot);
    });
  }

  /** The ack of the last unanswered probe may still come, and shows the round trip. */
  #finish(): void {
    const ring = this.#ring;
    this.stop();
    this.#poll?.close();
    this.#poll = undefined;
    ring.probes.delete(this);
    (this.#isAcked ? this : ring.unanswered)?.close();
    if (!this.#isAcked) ring.unanswered = this;
  }
}

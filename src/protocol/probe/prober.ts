import { PICK } from '../../kernels/contract.ts';
import { type Address, sameEndpoint } from '../../util/address.ts';
import { assert } from '../../util/assert.ts';
import { encodeCompound } from '../../wire/compound.ts';
import { MESSAGE, STATUS } from '../../wire/constants.ts';
import { encodeSuspect } from '../../wire/messages.ts';
import { Few } from '../base/few.ts';
import { scaledProbeIntervalMs } from '../base/math.ts';
import type { Sequences, Waiting } from '../base/sequences.ts';
import { countRoundTrip } from '../base/stats.ts';
import { LONG_AGO_MS, TIMER, type Timer } from '../base/timers.ts';
import type { Membership } from '../membership/membership.ts';
import { askToPing } from '../packets/indirect-ping.ts';
import { type Outbox, SEND } from '../packets/outbox.ts';
import { Shedding } from '../packets/shedding.ts';
import { areBothFast, type Context } from '../table/context.ts';
import { pickedSlot, pickedSlots } from '../table/table-fields.ts';
import { UNVERIFIED_PER_PERIOD } from '../table/unverified-members.ts';
import { type ProbePace, REST_PERIODS } from './probe-pace.ts';
import type { ProbeParts } from './probe-parts.ts';

/**
 * Peers with these protocol versions or higher ones answer a ping over a stream, and send nacks (protocol
 * §16).
 */
const STREAM_PING_VERSION = 3;
const NACK_VERSION = 4;
/** Most bytes of a ping or indirect ping: two names of 512 bytes and the rest. */
export const PING_BYTES_MAX = 1536;

/** The stage of a probe. Append only. */
const STAGE = {
  /** We wait for the target itself. */
  direct: 0,
  /** We have asked other members, and possibly sent a ping over a stream. */
  indirect: 1,
} as const;

/** Sends a ping over a stream. `report` tells whether the right ack came, or the connection was refused. */
export type StreamPing = (
  nowMs: number,
  to: Address,
  ping: Uint8Array,
  seqNo: number,
  deadlineMs: number,
  report: (ok: boolean, isRefused: boolean) => void,
) => void;

/** Those who use the acks of probes: the layers. */
interface AckReaders {
  /** A member has answered a probe directly. */
  acked(nowMs: number, slot: number, roundTripUs: number, payload: Uint8Array): void;
  wantsAck(nowMs: number, slot: number): boolean;
}

/** If any packet arrived within this many probe intervals, the link is lossy, not dead. */
const DOUBT_INTERVALS = 5;
/**
 * While timers are late, at most this many periods in a row are skipped. The ring continues to watch members.
 */
const SHED_PERIODS_MAX = 5;
/** A member when idle probes a random member in one of this many periods in which it works. */
const WALK_RESTS = 4;
/** In one of this many other periods we probe our predecessor on the ring, too. */
export const PROOF_PERIODS = 8;

/** One probe of one member (protocol §11.2). */
class Probe implements Waiting {
  readonly prober: Prober;
  readonly slot: number;
  readonly generation: number;
  readonly incarnation: number;
  readonly startMs: number;
  /** Start of the round trip. */
  readonly startUs: number;
  /** Request id of the command that started the probe; 0 = none. */
  readonly request: number;
  seqNo = 0;
  stage: number = STAGE.direct;
  endMs: number;
  timeoutToken = 0;
  endToken = 0;
  nacksExpected = 0;
  nacksReceived = 0;
  /** The system refused our packet. Then a later ack says nothing about our own health. */
  isUnreachable = false;
  isAckedByStream = false;
  isDeferred = false;

  constructor(
    prober: Prober,
    slot: number,
    generation: number,
    incarnation: number,
    nowMs: number,
    nowUs: number,
    periodMs: number,
    request: number,
  ) {
    this.prober = prober;
    this.slot = slot;
    this.generation = generation;
    this.incarnation = incarnation;
    this.startMs = nowMs;
    this.startUs = nowUs;
    this.endMs = nowMs + periodMs;
    this.request = request;
  }

  onAck(nowMs: number, ext: number, payload: Uint8Array): void {
    this.prober.handleAck(nowMs, this, ext, payload);
  }

  onNack(): void {
    this.prober.handleNack(this);
  }
}

/**
 * The failure detector (protocol §11). Each protocol period starts the next probe of a round-robin walk, even
 * if earlier probes are still running. So a member that does not answer does not delay the others. The period
 * gets longer with the health score.
 *
 * A probe sends a ping. Without an ack after probeTimeoutMs it asks other members to ping, and tries a
 * stream. Without an ack at the end of the period the member is suspected.
 */
export class Prober {
  readonly #context: Context;
  readonly #membership: Membership;
  readonly #outbox: Outbox;
  readonly #sequences: Sequences;
  readonly #streamPing: StreamPing;
  readonly #readers: AckReaders;
  readonly #pace: ProbePace;
  readonly #predecessor: () => number;
  /** Number of periods when idle, and of others. */
  #rests = 0;
  #periods = 0;
  /** Running probes. At most one per member. */
  readonly #probes = new Few<Probe>();
  readonly #scratch = new Uint8Array(PING_BYTES_MAX);
  /** When we last noticed new packets, and how many had arrived until then. */
  #heardMs = LONG_AGO_MS;
  #packetsThen = 0;
  readonly #shedding: Shedding;

  constructor(
    { context, membership, outbox, pace, sequences }: ProbeParts,
    streamPing: StreamPing,
    readers: AckReaders,
    predecessor: () => number,
  ) {
    this.#context = context;
    this.#membership = membership;
    this.#outbox = outbox;
    this.#sequences = sequences;
    this.#streamPing = streamPing;
    this.#readers = readers;
    this.#pace = pace;
    this.#predecessor = predecessor;
    this.#shedding = new Shedding(context, SHED_PERIODS_MAX);
  }

  start(nowMs: number): void {
    if (this.#context.config.probeIntervalMs > 0) this.#pace.start(nowMs);
  }

  /** Starts a protocol period. `lateMs` is how late the timer fired. */
  tick(nowMs: number, lateMs: number): void {
    const { members, stats, unverified } = this.#context;
    const isResting = this.#pace.next(nowMs);
    this.#notePackets(nowMs);
    unverified.tick();
    // Only the member through which we have joined knows us, and we wait for its list.
    const awaited = this.#context.joinBurst.awaitedSlot(nowMs);
    if (awaited >= 0) {
      if (!this.#isProbed(awaited) && !this.#shedding.sheds(lateMs)) this.probe(nowMs, awaited, 0);
      return;
    }
    if (this.#shedding.sheds(lateMs)) return;
    const farthest = this.#context.farthest.slot;
    if (farthest >= 0 && !this.#isProbed(farthest)) this.probe(nowMs, farthest, 0);
    if (isResting) {
      this.#rest(nowMs);
      return;
    }
    if (!members.hasTargets) {
      // There is nobody to probe, but at the end of the probe list old dead members are removed.
      this.#membership.nextProbe(nowMs);
      return;
    }
    if (unverified.isFlooded) {
      stats.waryPeriods++;
      this.#probeUnverified(nowMs);
    }
    // One step for each member that is being probed, and one for the end of the list. Without that, a cluster
    // of two would not use every second period.
    const slot = this.#membership.nextProbe(nowMs, this.#probes.size + 2, (one) => this.#isProbed(one));
    if (slot >= 0) this.probe(nowMs, slot, 0);
    if (++this.#periods % PROOF_PERIODS === 0) this.#probePredecessor(nowMs);
  }

  /**
   * A period when idle. The walk goes on as if no period was skipped. Members outside of the fast profile are
   * probed as always, and end the rest. So are members whose ack a layer needs.
   */
  #rest(nowMs: number): void {
    const { unverified } = this.#context;
    let isWalkDue = ++this.#rests % WALK_RESTS === 0;
    for (let i = 0; i < REST_PERIODS; i++) {
      const slot = this.#membership.nextProbe(nowMs, 1, (one) => this.#isProbed(one));
      if (slot < 0) continue;
      const isNeeded = !areBothFast(this.#context, slot) || this.#readers.wantsAck(nowMs, slot);
      if (isNeeded || isWalkDue) this.probe(nowMs, slot, 0);
      isWalkDue = false;
      if (isNeeded) {
        this.#pace.disturb(nowMs);
        return;
      }
      // Two others watch it, and nobody has updates about it. So it exists, although we may never have heard
      // it.
      if (unverified.isUnverified(slot)) unverified.vouchFor(slot);
    }
    this.#probePredecessor(nowMs);
  }

  /**
   * So each member is watched by two others on the ring. Its predecessor alone hears its heartbeats, and may
   * be ill. And all heartbeats have the same bytes, so an attacker on the path can repeat those of a dead
   * member. Nobody can repeat the answer to a new sequence number.
   */
  #probePredecessor(nowMs: number): void {
    const slot = this.#predecessor();
    if (slot >= 0 && !this.#isProbed(slot)) this.probe(nowMs, slot, 0);
  }

  /** Most members that we have never heard do not answer. So they are probed separately from the walk. */
  #probeUnverified(nowMs: number): void {
    const { kernels, scope, unverified } = this.#context;
    const { table } = kernels;
    const picked = scope.sample(nowMs, UNVERIFIED_PER_PERIOD, PICK.alive, 0, -1);
    const slots = pickedSlots(table, picked).slice();
    const found = slots.filter((slot) => unverified.isUnverified(slot));
    if (found.length === 0) unverified.onNoneFound();
    for (const slot of found) if (!this.#isProbed(slot)) this.probe(nowMs, slot, 0);
  }

  /** Probes a member now. When `request` is not 0, the outcome is reported as its 'done' event. */
  probe(nowMs: number, slot: number, request: number): void {
    const { awareness, config, members, stats, timers } = this.#context;
    if (!members.hasAddress(slot)) return;
    const periodMs = scaledProbeIntervalMs(
      Math.max(config.probeIntervalMs, config.probeTimeoutMs + 1),
      awareness.score,
    );
    const probe = new Probe(
      this,
      slot,
      members.generation(slot),
      members.incarnation(slot),
      nowMs,
      this.#nowUs(nowMs),
      periodMs,
      request,
    );
    probe.seqNo = this.#sequences.allocate(probe);
    this.#probes.add(probe);
    probe.timeoutToken = timers.schedule(nowMs + config.probeTimeoutMs, TIMER.probeTimeout, probe.seqNo);
    probe.endToken = timers.schedule(probe.endMs, TIMER.probeEnd, probe.seqNo);
    stats.probesSent++;
    if (members.status(slot) === STATUS.suspect) this.#pingSuspect(probe);
    else if (members.takeDispute(slot)) this.#pingWith(probe, members.encodeAlive(this.#scratch, 0, slot));
    else this.#ping(probe);
  }

  handleAck(nowMs: number, probe: Probe, ext: number, payload: Uint8Array): void {
    const { config, stats } = this.#context;
    if (this.#isSameMember(probe)) {
      this.#membership.onHeard(probe.slot);
      if (ext !== 0) this.#membership.noteExt(nowMs, probe.slot, ext);
      noteRoundTrip(this.#context, nowMs, probe, ext);
    }
    stats.probesAcked++;
    this.#context.reachability.onPacketAck();
    if (probe.stage === STAGE.direct) {
      const tookUs = this.#nowUs(nowMs) - probe.startUs;
      countRoundTrip(stats, tookUs / 1000);
      if (this.#isSameMember(probe)) this.#readers.acked(nowMs, probe.slot, tookUs, payload);
      if (config.probeEvents && this.#isSameMember(probe)) {
        this.#context.emit({
          type: 'probe',
          member: this.#context.members.info(probe.slot),
          rttMs: nowMs - probe.startMs,
        });
      }
    } else stats.probesAckedIndirectly++;
    this.#succeed(nowMs, probe);
  }

  #nowUs(nowMs: number): number {
    return this.#context.config.stopwatch?.nowUs() ?? nowMs * 1000;
  }

  handleNack(probe: Probe): void {
    this.#context.stats.nacksReceived++;
    this.#context.reachability.onPacketAck();
    probe.nacksReceived = Math.min(probe.nacksReceived + 1, probe.nacksExpected);
  }

  /** There was no direct ack in time. */
  onTimeout(nowMs: number, timer: Timer): void {
    const probe = this.#sequences.get(timer.subject) as Probe | undefined;
    if (probe === undefined || probe.stage !== STAGE.direct) return;
    this.#pace.disturb(nowMs);
    const { config, timers } = this.#context;
    // A late timer must not reduce the time that others have for their answers.
    const lateMs = nowMs - timer.dueMs;
    if (lateMs > config.probeTimeoutMs >> 2) {
      probe.endMs += lateMs;
      timers.cancel(probe.endToken);
      probe.endToken = timers.schedule(probe.endMs, TIMER.probeEnd, probe.seqNo);
      this.#context.stats.verdictsDeferred++;
    }
    this.#askOthers(nowMs, probe);
  }

  /** The system reports that packets to this address do not arrive, so do not wait for a direct ack. */
  onUnreachable(nowMs: number, address: Address): void {
    for (let i = 0; i < this.#probes.size; i++) {
      const probe = this.#probes.at(i);
      if (probe.stage !== STAGE.direct || !this.#isSameMember(probe)) continue;
      if (!sameEndpoint(this.#context.members.address(probe.slot), address)) continue;
      probe.isUnreachable = true;
      this.#context.timers.cancel(probe.timeoutToken);
      this.#askOthers(nowMs, probe);
    }
  }

  /** The time of a probe is over. */
  onEnd(nowMs: number, timer: Timer): void {
    const probe = this.#sequences.get(timer.subject) as Probe | undefined;
    if (probe === undefined) return;
    const { awareness, config, members, scope, stats, unverified, timers } = this.#context;
    assert(
      probe.stage === STAGE.indirect,
      'a probe ended without asking others: a bug in the driver, which must hand in timeouts in order of time',
    );
    if (!probe.isDeferred && nowMs - timer.dueMs > config.probeTimeoutMs >> 2) {
      // We missed the end because this process was paused. The ack may be waiting in the socket.
      probe.isDeferred = true;
      probe.endToken = timers.schedule(nowMs + config.probeTimeoutMs, TIMER.probeEnd, probe.seqNo);
      stats.verdictsDeferred++;
      return;
    }
    if (probe.isAckedByStream) {
      stats.probesAcked++;
      stats.probesAckedByStream++;
      this.#context.reachability.onStreamAck();
      if (this.#isSameMember(probe)) this.#membership.onHeard(probe.slot);
      this.#succeed(nowMs, probe);
      return;
    }
    this.#forget(probe);
    this.#report(probe, false, 'no answer');
    const isThere = this.#isSameMember(probe) && members.status(probe.slot) <= STATUS.suspect;
    // One of us may have moved to another zone.
    if (!isThere || !scope.has(probe.slot)) {
      stats.probesMoot++;
      return;
    }
    // When an unverified member does not answer, this says nothing about our own health: it may not exist,
    // and the members that we asked may not know it.
    if (!unverified.isUnverified(probe.slot))
      awareness.apply(probe.nacksExpected > 0 ? probe.nacksExpected - probe.nacksReceived : 1);
    unverified.onSilence(probe.slot);
    if (this.#isOurFault(nowMs, probe)) {
      stats.probesDoubted++;
      return;
    }
    stats.probesFailed++;
    this.#membership.accuse(nowMs, probe.slot, MESSAGE.suspect, probe.incarnation);
  }

  /**
   * Members of the fast profile send nacks in time (protocol §24.2). When no nack comes but other packets do,
   * our own packets are probably being lost. A node that receives nothing at all is cut off. It accuses as in
   * SWIM, so that it notices that the others are gone.
   */
  #isOurFault(nowMs: number, { slot, nacksExpected, nacksReceived, startMs }: Probe): boolean {
    if (nacksExpected === 0 || nacksReceived > 0 || !areBothFast(this.#context, slot)) return false;
    const { config, scope } = this.#context;
    this.#notePackets(nowMs);
    // If all others were asked and none answered, they may all be gone too. Then look only at packets since
    // the start of this probe.
    const wereAllAsked = nacksExpected + 2 >= scope.aliveCount;
    // Members of other zones were not asked, and the packets may be theirs.
    if (wereAllAsked && scope.isPart) return false;
    const windowMs = wereAllAsked ? nowMs - startMs : DOUBT_INTERVALS * config.probeIntervalMs;
    return nowMs - this.#heardMs < windowMs;
  }

  /** Notes whether packets have arrived since the last call. */
  #notePackets(nowMs: number): void {
    const { packetsReceived } = this.#context.stats;
    if (packetsReceived !== this.#packetsThen) this.#heardMs = nowMs;
    this.#packetsThen = packetsReceived;
  }

  #isProbed(slot: number): boolean {
    for (let i = 0; i < this.#probes.size; i++) if (this.#probes.at(i).slot === slot) return true;
    return false;
  }

  #ping(probe: Probe): void {
    const { members, unverified } = this.#context;
    const outbox = this.#outbox;
    outbox.reserve(PING_BYTES_MAX);
    const end = this.#encodePing(outbox.bytes, outbox.top, probe);
    // An update in a packet counts as sent, so do not waste it on a member that probably does not exist.
    const piggyback = unverified.isLikelyFake(probe.slot) ? 0 : SEND.piggyback;
    outbox.commit(end, members.address(probe.slot), piggyback | (this.#outbox.flagsOf(probe.slot) & SEND.extended));
  }

  /**
   * Tells a suspect in the ping that it is suspected, so that it can refute at once (Lifeguard, Buddy
   * System).
   */
  #pingSuspect(probe: Probe): void {
    const { members, self } = this.#context;
    const { incarnation, slot } = probe;
    const suspicion = { incarnation, node: members.nameBytes(slot), from: self.name };
    this.#pingWith(probe, encodeSuspect(this.#scratch, 0, suspicion));
  }

  /**
   * Sends a ping together with what we believe of the member, which ends at `end` in #scratch. If it is
   * wrong, the member refutes it in the packet with its ack.
   */
  #pingWith(probe: Probe, end: number): void {
    const outbox = this.#outbox;
    const ping = new Uint8Array(PING_BYTES_MAX);
    const parts = [ping.subarray(0, this.#encodePing(ping, 0, probe)), this.#scratch.subarray(0, end)];
    outbox.reserve(2 * PING_BYTES_MAX);
    const to = this.#context.members.address(probe.slot);
    outbox.commit(encodeCompound(outbox.bytes, outbox.top, parts), to, outbox.flagsOf(probe.slot) & SEND.crc);
  }

  #encodePing(out: Uint8Array, at: number, probe: Probe): number {
    const { members, self } = this.#context;
    return self.encodePing(out, at, probe.seqNo, members.nameBytes(probe.slot));
  }

  #askOthers(nowMs: number, probe: Probe): void {
    probe.stage = STAGE.indirect;
    const { config, kernels, members, scope, unverified } = this.#context;
    if (!this.#isSameMember(probe)) return;
    // A member that probably does not exist gets two packets and no more, because its address may belong to
    // somebody else.
    if (unverified.isLikelyFake(probe.slot) && probe.request === 0) {
      this.#ping(probe);
      return;
    }
    const target = members.address(probe.slot);
    const { table } = kernels;
    const picked = scope.sample(nowMs, config.indirectChecks, PICK.alive | PICK.heardFirst, 0, probe.slot);
    for (let i = 0; i < picked; i++) {
      const slot = pickedSlot(table, i);
      const nack = members.protocolMax(slot) >= NACK_VERSION;
      if (nack) probe.nacksExpected++;
      askToPing(this.#context, this.#outbox, slot, probe, nack);
    }
    if (config.disableTcpPings || members.protocolMax(probe.slot) < STREAM_PING_VERSION) return;
    const ping = this.#scratch.slice(0, this.#encodePing(this.#scratch, 0, probe));
    this.#streamPing(nowMs, target, ping, probe.seqNo, probe.endMs, (ok) => {
      if (ok) probe.isAckedByStream = true;
    });
  }

  #succeed(nowMs: number, probe: Probe): void {
    if (!probe.isUnreachable) this.#context.awareness.apply(-1);
    this.#forget(probe);
    this.#report(probe, true, String(nowMs - probe.startMs));
  }

  #forget(probe: Probe): void {
    const { timers } = this.#context;
    timers.cancel(probe.timeoutToken);
    timers.cancel(probe.endToken);
    this.#sequences.release(probe.seqNo);
    this.#probes.remove(probe);
  }

  #report(probe: Probe, ok: boolean, detail: string): void {
    if (probe.request !== 0) this.#context.emit({ type: 'done', request: probe.request, ok, detail });
  }

  /** False when the slot has another member by now, or another life of this one. */
  #isSameMember(probe: Probe): boolean {
    return this.#context.members.generation(probe.slot) === probe.generation;
  }
}

/** Learns from the ack of a probe. An ack that a relay has forwarded has no extension word. */
export function noteRoundTrip(
  context: Context,
  nowMs: number,
  probe: Pick<Probe, 'slot' | 'startMs'>,
  ext: number,
): void {
  const { slot, startMs } = probe;
  if (ext !== 0 && areBothFast(context, slot) && context.scope.isNear(slot))
    context.farthest.note(slot, nowMs - startMs);
}

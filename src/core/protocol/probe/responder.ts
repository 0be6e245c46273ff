import { OffloadedProbes } from '../../transport/indirect-probes.ts';
import { type Address, sameEndpoint, sameHost } from '../../util/address.ts';
import { EVIDENCE, EXT } from '../../wire/constants.ts';
import { encodeAck, encodeNack } from '../../wire/messages.ts';
import { nackDelayMs } from '../base/math.ts';
import type { Sequences, Waiting } from '../base/sequences.ts';
import { TIMER } from '../base/timers.ts';
import { STREAM_REFUSED } from '../base/types.ts';
import type { Heartbeats } from '../detector/heartbeats.ts';
import type { ProbeParts } from '../detector/parts.ts';
import { PING_BYTES_MAX } from '../detector/ping.ts';
import { indirectNackMs } from '../detector/policies.ts';
import { ACK_BYTES_MAX, type Layers } from '../layer-runner/layers.ts';
import { isGone } from '../membership/member-events.ts';
import type { Membership } from '../membership/membership.ts';
import type { DirectUpdates } from '../packets/direct-updates.ts';
import type { Asker, Gate } from '../packets/gate.ts';
import { type Outbox, SEND } from '../packets/outbox.ts';
import type { Context } from '../table/context.ts';
import type { RecordView } from '../table/record-view.ts';

/**
 * Maximum number of pings on behalf of others at the same time. More are refused, so that nobody can fill our memory.
 */
export const INDIRECT_PROBES_MAX = 1024;
/** Maximum number of connections that we try at the same time to confirm the crash of another member. */
export const CRASH_STREAMS_MAX = 8;
/** The most packets that we send back to the requester of an indirect probe: a nack, and then a late ack. */
const PROBE_ANSWERS = 2;
const PROBE_ANSWERS_BYTES = 36;
const TO_FAST_MEMBER = SEND.piggyback | SEND.extended;

/** Scratch buffer for standingAck(), shared by all engines of a thread. The next call overwrites it. */
const standing = new Uint8Array(PING_BYTES_MAX);

/** A ping that we send on behalf of another member (protocol §5.5). */
class IndirectProbe implements Waiting {
  readonly responder: Responder;
  readonly requester: Address;
  /** SEND bits for packets to the member that asked. */
  readonly requesterFlags: number;
  readonly requesterSeqNo: number;
  readonly target: Address;
  seqNo = 0;
  nackToken = 0;
  endToken = 0;

  constructor(
    responder: Responder,
    requester: Address,
    requesterFlags: number,
    requesterSeqNo: number,
    target: Address,
  ) {
    this.responder = responder;
    this.requester = requester;
    this.requesterFlags = requesterFlags;
    this.requesterSeqNo = requesterSeqNo;
    this.target = target;
  }

  onAck(): void {
    this.responder.forwardAck(this);
  }

  onNack(): void {
    // This ping is sent directly, so no nack can come for its sequence number.
  }
}

type UnknownPeerReport = (nowMs: number, name: Uint8Array, address: Address) => void;

/** Answers pings, and pings members on behalf of others (protocol §5.5). */
export class Responder {
  readonly #context: Context;
  readonly #membership: Membership;
  readonly #direct: DirectUpdates;
  readonly #gate: Gate;
  readonly #outbox: Outbox;
  readonly #sequences: Sequences;
  readonly #layers: Layers;
  readonly #streamPing: ProbeParts['streamPing'];
  readonly #heartbeats: Heartbeats;
  #connecting = 0;
  readonly #probes = new Map<number, IndirectProbe>();
  #onUnknownPeer: UnknownPeerReport | undefined;

  constructor(
    { context, membership, direct, outbox, sequences, streamPing }: ProbeParts,
    gate: Gate,
    layers: Layers,
    heartbeats: Heartbeats,
  ) {
    this.#heartbeats = heartbeats;
    this.#streamPing = streamPing;
    this.#layers = layers;
    this.#context = context;
    this.#membership = membership;
    this.#direct = direct;
    this.#gate = gate;
    this.#outbox = outbox;
    this.#sequences = sequences;
  }

  /** Sets the callback for when a hearsay member that we do not know probes us. */
  onUnknownPeer(report: UnknownPeerReport): void {
    this.#onUnknownPeer = report;
  }

  /**
   * Records what a ping tells us about its sender. Returns the sender's slot, or -1 if we do not know the sender.
   * Returns undefined if we must not answer, because the ping is for another name or is our own.
   */
  hear(nowMs: number, record: RecordView, from: Address): number | undefined {
    const { members, self, stats } = this.#context;
    if (!record.isNamed(self.name) && record.name.length > 0) {
      stats.pingsForOthers++;
      return undefined;
    }
    if (record.isFrom(self.name)) {
      const waiting = this.#sequences.get(record.number);
      if (waiting?.onEcho) {
        waiting.onEcho(nowMs);
        return undefined;
      }
    }
    const ext = record.ext;
    const slot = members.find(record.from);
    this.#context.reachability.onPinged();
    if (slot >= 0 && isGone(members.status(slot))) this.#notifyGone(slot, record, from);
    // Trust the ping's capability flags only if it comes from the member's IP. A member behind NAT fails this test, but
    // we still learn its flags from its alive messages and acks.
    if (ext !== 0 && slot >= 0 && sameHost(members.address(slot).ip, from.ip)) {
      this.#membership.onHeard(slot);
      this.#membership.noteExt(nowMs, slot, ext);
    }
    return slot;
  }

  /** Answers a ping. `slot` is the result of hear(). */
  answer(nowMs: number, record: RecordView, from: Address, slot: number): void {
    const { self } = this.#context;
    const { ext, number: seqNo } = record;
    if (!this.#gate.mayAsk()) return;
    const asker = this.#gate.asker(record, from, slot);
    if (slot < 0 && ext !== 0) this.#onUnknownPeer?.(nowMs, record.from, asker.address);
    const payload = asker.isMember ? this.#payload(nowMs, ext !== 0 && self.ext !== 0, slot) : undefined;
    const length = Math.min(payload?.length ?? 0, ACK_BYTES_MAX);
    const outbox = this.#outbox;
    outbox.reserve(PING_BYTES_MAX);
    const end = encodeAck(outbox.bytes, outbox.top, {
      seqNo,
      payload: payload === undefined || length === 0 ? null : payload.subarray(0, length),
      ext: self.ext,
    });
    if (!this.#gate.allows(asker, 1, end - outbox.top)) return;
    outbox.commit(end, asker.address, asker.isMember ? SEND.piggyback | (ext === 0 ? 0 : SEND.extended) : 0);
  }

  /**
   * Encodes an ack template, with which the addon's socket answers pings without involving the engine. It is the ack
   * that answer() would send to a member of the fast profile, minus the sequence number. Returns an empty array when no
   * template is possible, because the ack's payload changes over time.
   */
  standingAck(nowMs: number): Uint8Array {
    const payload = this.#layers.standingAckPayload(nowMs);
    if (payload === undefined) return standing.subarray(0, 0);
    const ack = { seqNo: 0, payload: payload.length === 0 ? null : payload, ext: this.#context.self.ext };
    return standing.subarray(0, encodeAck(standing, 0, ack) - 1);
  }

  /**
   * Called when a member that we list as dead or left pings us. Tells the member that status, so that it refutes.
   * Either it has not heard of the status, or we have missed its refutation. Without this notice, only the next state
   * exchange would revive it, up to a minute later.
   */
  #notifyGone(slot: number, ping: RecordView, from: Address): void {
    const address = this.#context.members.address(slot);
    if ((ping.hasSource(address) || sameHost(address.ip, from.ip)) && this.#direct.mayWarn()) this.#direct.warn(slot);
  }

  /**
   * Returns the payload of our ack. Between two hearsay members, it comes from the layers. Any other member gets a
   * payload in the form that its application expects.
   */
  #payload(nowMs: number, areBothExtended: boolean, slot: number): Uint8Array | undefined {
    if (areBothExtended) return this.#layers.ackPayload(nowMs);
    return this.#context.config.pingPayload?.() ?? this.#layers.plainAckPayload(nowMs, slot);
  }

  /** A probe stays open longer than in memberlist: a late ack is worth forwarding while the requester may still wait. */
  get #keptMs(): number {
    const { config } = this.#context;
    return Math.max(config.probeIntervalMs, config.probeTimeoutMs);
  }

  get #offloaded(): OffloadedProbes | undefined {
    return this.#heartbeats.offload?.probes;
  }

  /** Lets the addon's socket do what indirectPing() does between fast members, unless `ext` is 0. */
  offerProbes(ext: number): void {
    const { config } = this.#context;
    this.#offloaded?.allow({
      ext,
      nackMs: nackDelayMs(config.ringTimeoutMs),
      keptMs: this.#keptMs,
      dropsBacklog: !config.sharesProcess,
      firstSeqNo: this.#sequences.distantNo,
    });
  }

  /** Forwards an ack that answers a ping of the addon's socket. Returns false if it answers none. */
  forwardOffloadedAck(seqNo: number): boolean {
    const requester = this.#offloaded?.takeAcked(seqNo);
    if (requester) this.#sendAck(requester.address, requester.seqNo, TO_FAST_MEMBER);
    return requester !== undefined;
  }

  /** Pings a member for the sender, unless the request has waited for so long that it `isExpired`. */
  indirectPing(nowMs: number, record: RecordView, from: Address, isExpired: boolean): void {
    const { members, self, stats, timers } = this.#context;
    stats.relaysAsked++;
    if (isExpired || !this.#gate.mayAsk()) {
      stats.relaysRefused++;
      return;
    }
    const target = record.address(self.address.port);
    const asker = this.#gate.asker(record, from, members.find(record.from));
    if (this.#isElsewhere(record.name, target)) {
      this.#denyAddress(record, asker);
      return;
    }
    if (
      this.#probes.size >= INDIRECT_PROBES_MAX - (this.#offloaded ? OffloadedProbes.MAX : 0) ||
      !this.#gate.isMember(record.name, target) ||
      !this.#gate.allows(asker, PROBE_ANSWERS, PROBE_ANSWERS_BYTES)
    ) {
      stats.relaysRefused++;
      return;
    }
    const requesterSeqNo = record.number;
    const requesterFlags = asker.isMember ? this.#piggyback(record.from) : 0;
    const probe = new IndirectProbe(this, asker.address, requesterFlags, requesterSeqNo, target);
    probe.seqNo = this.#sequences.allocate(probe);
    this.#probes.set(probe.seqNo, probe);
    if (record.wantsNack) {
      const delayMs = indirectNackMs(this.#context, members.find(record.name));
      probe.nackToken = timers.schedule(nowMs + delayMs, TIMER.indirectNack, probe.seqNo);
    }
    probe.endToken = timers.schedule(nowMs + this.#keptMs, TIMER.indirectEnd, probe.seqNo);
    const outbox = this.#outbox;
    outbox.reserve(PING_BYTES_MAX);
    const end = self.encodePing(outbox.bytes, outbox.top, probe.seqNo, record.name);
    if (asker.isMember && (record.ext & EVIDENCE.crashed) !== 0)
      this.#tryConnection(nowMs, probe, outbox.bytes.slice(outbox.top, end));
    outbox.commit(end, target, this.#piggyback(record.name));
  }

  /**
   * Pings the target over a stream too. The nack is delayed until the outcome is known, and reports whether the
   * connection was refused.
   */
  #tryConnection(nowMs: number, probe: IndirectProbe, ping: Uint8Array): void {
    const { config, timers } = this.#context;
    if (config.disableTcpPings || this.#connecting >= CRASH_STREAMS_MAX) return;
    this.#connecting++;
    timers.cancel(probe.nackToken);
    probe.nackToken = 0;
    this.#streamPing(probe.target, ping, probe.seqNo, nowMs + config.probeTimeoutMs, (ok, error) => {
      this.#connecting--;
      if (!ok) this.sendNack(probe.seqNo, error === STREAM_REFUSED ? EVIDENCE.crashed : 0);
      else if (this.#probes.has(probe.seqNo)) this.forwardAck(probe);
    });
  }

  /** True when we know this member at a different address, and no member has the given address. */
  #isElsewhere(name: Uint8Array, address: Address): boolean {
    return this.#context.members.find(name) >= 0 && !this.#gate.isMember(name, address);
  }

  /**
   * Sends a nack at once, because the asker has a wrong address for the target. Without a nack, the asker would blame
   * itself for the silence instead of suspecting the target, and would keep the wrong address for ever.
   */
  #denyAddress(record: RecordView, asker: Asker): void {
    const { stats } = this.#context;
    const outbox = this.#outbox;
    outbox.reserve(PING_BYTES_MAX);
    const end = encodeNack(outbox.bytes, outbox.top, record.number);
    stats.relaysRefused++;
    if (!record.wantsNack || !this.#gate.allows(asker, 1, end - outbox.top)) return;
    stats.nacksSent++;
    outbox.commit(end, asker.address, 0);
  }

  /** The target has answered. Forward the ack without its payload (protocol §5.5). */
  forwardAck(probe: IndirectProbe): void {
    this.#sendAck(probe.requester, probe.requesterSeqNo, probe.requesterFlags);
    this.endIndirectProbe(probe.seqNo);
  }

  #sendAck(to: Address, seqNo: number, flags: number): void {
    const outbox = this.#outbox;
    this.#context.stats.acksForwarded++;
    outbox.reserve(PING_BYTES_MAX);
    outbox.commit(encodeAck(outbox.bytes, outbox.top, { seqNo, payload: null }), to, flags);
  }

  /**
   * Sends the nack when most of the probe timeout has passed without an ack. That is early enough to reach the
   * requester before its probe ends.
   */
  sendNack(seqNo: number, evidence = 0): void {
    const probe = this.#probes.get(seqNo);
    if (probe === undefined) return;
    this.#context.timers.cancel(probe.nackToken);
    probe.nackToken = 0;
    this.#sendNack(probe.requester, probe.requesterSeqNo, probe.requesterFlags, evidence);
  }

  #sendNack(to: Address, seqNo: number, flags: number, evidence: number): void {
    const outbox = this.#outbox;
    this.#context.stats.nacksSent++;
    outbox.reserve(PING_BYTES_MAX);
    outbox.commit(encodeNack(outbox.bytes, outbox.top, seqNo, evidence), to, flags);
  }

  /**
   * Returns the SEND bits for piggybacking updates on a packet to this member. User broadcasts are sent as rumors only
   * if the member understands that format. Other members get plain user messages, and see each retransmission as a new
   * one.
   */
  #piggyback(name: Uint8Array): number {
    const { members } = this.#context;
    const slot = members.find(name);
    const isExtended = slot >= 0 && (members.ext(slot) & EXT.present) !== 0;
    return isExtended ? SEND.piggyback | SEND.extended : SEND.piggyback;
  }

  /** Removes a finished indirect probe. */
  endIndirectProbe(seqNo: number): void {
    const probe = this.#probes.get(seqNo);
    if (probe === undefined) return;
    this.#context.timers.cancel(probe.nackToken);
    this.#context.timers.cancel(probe.endToken);
    this.#sequences.release(seqNo);
    this.#probes.delete(seqNo);
  }

  /** Called when an address is reported unreachable. Sends the pending nacks of all probes of that address at once. */
  onUnreachable(address: Address): void {
    for (const probe of this.#probes.values()) {
      if (probe.nackToken !== 0 && sameEndpoint(probe.target, address)) this.sendNack(probe.seqNo);
    }
    for (const requester of this.#offloaded?.takeUnreachable(address) ?? [])
      this.#sendNack(requester.address, requester.seqNo, TO_FAST_MEMBER, 0);
  }
}

import type { PacketCodec } from '../kernels/contract.ts';
import { type Address, sameEndpoint } from '../util/address.ts';
import { MESSAGE, REJECT, STATUS } from '../wire/constants.ts';
import { decodeDigests, STATE_DIGEST_AT } from '../wire/digests.ts';
import type { PacketEnvelope } from '../wire/packet.ts';
import { SENDER_TAG_BYTES, TAGGED } from '../wire/sender-tag.ts';
import { HEARTBEAT, type Sequences } from './base/sequences.ts';
import { countReject } from './base/stats.ts';
import type { Pauses } from './detector/pauses.ts';
import type { Ring } from './detector/ring.ts';
import type { Witnesses } from './detector/witnesses.ts';
import type { RingRepair } from './fast/ring-repair.ts';
import type { Rumors } from './gossip/rumors.ts';
import type { Layers } from './layer-runner/layers.ts';
import { SOURCE } from './membership/cause.ts';
import type { FastMergedChanges } from './membership/fast-merged-changes.ts';
import type { Membership } from './membership/membership.ts';
import type { DirectUpdates } from './packets/direct-updates.ts';
import type { Gate } from './packets/gate.ts';
import type { AddressValidation } from './probe/address-validation.ts';
import type { Responder } from './probe/responder.ts';
import {
  addPacket,
  firstRecordOf,
  packetBytes,
  packetLength,
  packetResult,
  packetsRead,
  recordCountOf,
  skippedParts,
} from './table/codec-fields.ts';
import { areBothFast, type Context } from './table/context.ts';
import { journalRoom } from './table/journal.ts';
import { RecordView } from './table/record-view.ts';
import { SenderTags } from './table/sender-tags.ts';

export interface InboxParts {
  readonly context: Context;
  readonly envelope: PacketEnvelope;
  readonly gate: Gate;
  readonly membership: Membership;
  readonly fastMerged: FastMergedChanges;
  readonly validation: AddressValidation;
  readonly direct: DirectUpdates;
  readonly rumors: Rumors;
  readonly responder: Responder;
  readonly sequences: Sequences;
  readonly layers: Layers;
  readonly pauses: Pauses;
  readonly ring: Ring;
  readonly repair: RingRepair;
  readonly witnesses: Witnesses;
}

/** For each datagram in the codec: its sender and, for a ping, its bytes as they arrived. */
interface Arrivals {
  readonly froms: Address[];
  readonly pings: (Uint8Array | undefined)[];
}

const allArrivals = new WeakMap<PacketCodec, Arrivals>();

/** Returns the Arrivals of a codec, creating them on first use. Engines that share a codec get the same object. */
function arrivalsOf(codec: PacketCodec): Arrivals {
  const arrivals = allArrivals.get(codec) ?? { froms: [], pings: [] };
  allArrivals.set(codec, arrivals);
  return arrivals;
}

/**
 * Handles received datagrams: opens them, collects them in the inbox of the codec, validates them together,
 * then applies them (protocol §5.4). A datagram is accepted as a whole or not at all.
 *
 * Updates are merged before pings are answered and acks are handled. So when a ping also says "you are
 * suspected", our answer already contains the refutation.
 */
export class Inbox {
  readonly #parts: InboxParts;
  readonly #context: Context;
  readonly #record = new RecordView();
  #tags: SenderTags | undefined;
  readonly #froms: Arrivals['froms'];
  readonly #pings: Arrivals['pings'];
  /** Number of collected datagrams. It is kept separately, because changing the length of an array is slow in V8. */
  #count = 0;
  #top = 0;
  /**
   * True when add() or catchUp() has applied changes. The next flush() then returns true, even without datagrams, so
   * that its caller polls the engine.
   */
  #hasApplied = false;

  constructor(parts: InboxParts) {
    this.#parts = parts;
    this.#context = parts.context;
    ({ froms: this.#froms, pings: this.#pings } = arrivalsOf(parts.context.kernels.codec));
  }

  /**
   * Collects a datagram. Its label and encryption are removed here, unless the caller passes the result as `content`.
   * When the inbox has no space for it, the collected datagrams are applied first.
   */
  add(nowMs: number, from: Address, bytes: Uint8Array, content?: Uint8Array): void {
    const { kernels, stats } = this.#context;
    const { codec } = kernels;
    if (this.#count === codec.packetCapacity || this.#top + bytes.length > codec.inboxBytes)
      this.#hasApplied = this.flush(nowMs);
    const plain = this.#parts.gate.accepts(from) ? (content ?? this.#parts.envelope.open(bytes)) : undefined;
    const isPing = typeof plain === 'object' && plain[0] === MESSAGE.ping;
    if (isPing && this.#parts.ring.heartbeats.offload?.renew(nowMs, from, bytes, plain)) return;
    stats.packetsReceived++;
    stats.bytesReceived += bytes.length;
    if (plain === undefined) return;
    if (typeof plain === 'number') {
      this.#reject(plain, from);
      return;
    }
    this.#context.zoneTraffic?.count(from, 0, bytes.length);
    const index = this.#count++;
    codec.u8.set(plain, codec.inboxOffset + this.#top);
    addPacket(codec, index, this.#top, plain.length);
    this.#top += plain.length;
    this.#froms[index] = from;
    this.#pings[index] = isPing ? Uint8Array.prototype.slice.call(bytes) : undefined;
  }

  /**
   * Processes the updates that the table has merged on the fast path, bypassing the engine (see FastMergedChanges).
   * Call this before anything else changes the table.
   */
  catchUp(nowMs: number): void {
    if (this.#parts.fastMerged.apply(nowMs)) this.#hasApplied = true;
  }

  /**
   * Validates and applies the collected datagrams. Returns false when nothing has happened, so that the caller need not
   * poll the engine.
   */
  flush(nowMs: number): boolean {
    const count = this.#count;
    const isFollowed = this.#parts.repair.readOffload(nowMs) || count > 0 || this.#hasApplied;
    this.#hasApplied = false;
    const { codec } = this.#context.kernels;
    // index() stops when the codec has no room for more records, so repeat until it has read all datagrams. Even
    // legitimate traffic can fill the codec, when many datagrams come at once.
    for (let first = 0; first < count; first = packetsRead(codec)) this.#apply(nowMs, first, codec.index(count, first));
    this.#count = 0;
    this.#top = 0;
    return isFollowed;
  }

  /**
   * Merges datagrams on the fast path, starting at index `packet`: the table applies their alive and dead messages by
   * itself, as it does for the native addon's socket. Returns the index of the first datagram that needs the engine.
   */
  #fastMerge(nowMs: number, packet: number, end: number): number {
    const { codec, table } = this.#context.kernels;
    let next = packet;
    for (; next < end && recordCountOf(codec, next) > 0; next++) {
      const first = firstRecordOf(codec, next);
      const { kind } = this.#record.of(codec, first);
      if (kind !== MESSAGE.alive && kind !== MESSAGE.dead) break;
      const count = recordCountOf(codec, next);
      if (count > journalRoom(table)) this.#parts.fastMerged.apply(nowMs);
      if (!table.absorb(nowMs, codec, first, count, this.#froms[next] as Address)) break;
    }
    this.#parts.fastMerged.apply(nowMs);
    return next;
  }

  /** Applies the records that the last codec.index() call has parsed, starting with those of datagram `firstPacket`. */
  #apply(nowMs: number, firstPacket: number, records: number): void {
    const { kernels, stats } = this.#context;
    const { codec } = kernels;
    const end = packetsRead(codec);
    stats.skippedParts += skippedParts(codec);
    this.#parts.direct.allowWarnings();
    for (let start = this.#fastMerge(nowMs, firstPacket, end); start < end; ) {
      // In a batch of deaths, one about a neighbour must not take the following datagrams off the fast path.
      const next =
        start + 1 < end && this.#beginsWithDeath(start) && this.#beginsWithDeath(start + 1) ? start + 1 : end;
      this.#applyInEngine(nowMs, start, next, next < end ? firstRecordOf(codec, next) : records);
      start = next < end ? this.#fastMerge(nowMs, next, end) : end;
    }
  }

  #beginsWithDeath(packet: number): boolean {
    const { codec } = this.#context.kernels;
    return (
      recordCountOf(codec, packet) > 0 && this.#record.of(codec, firstRecordOf(codec, packet)).kind === MESSAGE.dead
    );
  }

  /** Applies the datagrams [start, end), whose records end at the index `records`. */
  #applyInEngine(nowMs: number, start: number, end: number, records: number): void {
    const { codec } = this.#context.kernels;
    const firstRecord = firstRecordOf(codec, start);
    let hasUpdates = false;
    let hasAlive = false;
    let hasOthers = false;
    for (let packet = start; packet < end; packet++) {
      const result = packetResult(codec, packet);
      if (result < 0) {
        const isEncrypted = this.#parts.envelope.mayBeEncrypted(packetBytes(codec, packet));
        this.#reject(isEncrypted ? REJECT.decryptFailed : result, this.#froms[packet] as Address);
        continue;
      }
      const first = firstRecordOf(codec, packet);
      const own = recordCountOf(codec, packet);
      let hasAliveMessage = false;
      let accuses = false;
      for (let i = first; i < first + own; i++) {
        const { kind } = this.#record.of(codec, i);
        if (kind === MESSAGE.alive) hasAliveMessage = true;
        else if (kind === MESSAGE.suspect || kind === MESSAGE.dead) {
          accuses = true;
          hasOthers ||= this.#record.isNamed(this.#context.self.name);
        } else hasOthers = true;
      }
      hasAlive ||= hasAliveMessage;
      hasUpdates ||= hasAliveMessage || accuses;
      if (!this.#parts.gate.isOpen) this.#parts.gate.filter(codec, first, own);
      if (hasAliveMessage) {
        this.#parts.validation.screen(nowMs, this.#froms[packet] as Address, codec, first, own);
        this.#parts.membership.ended.screen(nowMs, this.#froms[packet] as Address, codec, first, own);
      }
      if (accuses)
        this.#parts.membership.accusations.screenPacket(nowMs, this.#froms[packet] as Address, codec, first, own);
    }
    let incarnation = 0;
    if (hasUpdates) {
      const { members } = this.#context;
      if (hasOthers) incarnation = members.incarnation(members.selfSlot);
      this.#parts.membership.merge(nowMs, codec, firstRecord, records - firstRecord, 0, this.#sourceOf(start, end));
      if (hasAlive) this.#settleDisputes(start, end);
    }
    if (!hasOthers) return;
    let packet = -1;
    for (let i = firstRecord; i < records; i++) {
      const record = this.#record.of(codec, i);
      if (record.packet !== packet) {
        ({ packet } = record);
        this.#parts.gate.begin(packetLength(codec, packet));
      }
      if (record.kind !== MESSAGE.suspect && record.kind !== MESSAGE.dead) this.#dispatch(nowMs, record, packet);
      // The accusations in a backlog were sent before our refutation, so their senders have not missed it.
      else if (!this.#parts.pauses.hasBacklog(nowMs)) this.#remind(record, packet, incarnation);
    }
  }

  /**
   * Returns the SOURCE of the datagrams [start, end). It is `zonePackets` if all come from our own zone. Only a relay
   * needs that distinction, so other members skip the test.
   */
  #sourceOf(start: number, end: number): number {
    const { members, scope } = this.#context;
    if (!scope.isRelay) return SOURCE.packets;
    for (let packet = start; packet < end; packet++) {
      const slot = members.recentSlotAt(this.#froms[packet] as Address);
      if (slot < 0 || !scope.isNear(slot)) return SOURCE.packets;
    }
    return SOURCE.zonePackets;
  }

  /**
   * Handles "disputes": a sender's alive message contradicts our row about it, although both have the same incarnation.
   * That means the sender has restarted, which comparing digests would not reveal. We send it our row, so that it
   * refutes the row with a higher incarnation (protocol §19.22).
   */
  #settleDisputes(start: number, end: number): void {
    const { members } = this.#context;
    const { direct } = this.#parts;
    for (let packet = start; packet < end; packet++) {
      const slot = members.recentSlotAt(this.#froms[packet] as Address);
      if (slot >= 0 && members.isRepaired(slot) && members.takeDispute(slot) && direct.mayWarn())
        direct.sendStateOf(slot, slot);
    }
  }

  /**
   * An accusation with an outdated incarnation shows that the accuser has missed the refutation. This sends it the
   * refutation directly. Gossip will not repeat it, so the accuser would otherwise soon declare the accused dead.
   *
   * The accused may be this node or another member. In both cases, `incarnation` is this node's incarnation.
   */
  #remind(record: RecordView, packet: number, incarnation: number): void {
    const { members, self } = this.#context;
    const { direct, gate } = this.#parts;
    const isUs = record.isNamed(self.name);
    if (!isUs && (record.kind !== MESSAGE.suspect || !self.isFast)) return;
    const accused = isUs ? members.selfSlot : members.find(record.name);
    if (accused < 0 || members.status(accused) !== STATUS.alive) return;
    if (record.number >= (isUs ? incarnation : members.incarnation(accused))) return;
    const slot = members.find(record.from);
    if (slot < 0 || members.isSelf(slot) || !gate.mayAsk()) return;
    // Answer only if the packet comes from the accuser, not from one of the many members that forward its suspicion. If
    // we are the accused, an address that belongs to no member counts too, because the accuser may be behind NAT.
    const from = this.#froms[packet] as Address;
    const isAccuser = sameEndpoint(members.address(slot), from);
    if (isUs && (isAccuser || members.slotAt(from) < 0)) direct.sendAlive(slot);
    else if (isAccuser && areBothFast(this.#context, slot)) direct.sendStateOf(slot, accused);
  }

  #reject(code: number, from: Address): void {
    countReject(this.#context.stats, code);
    this.#context.rejectedFrom[Math.abs(code)] = from;
  }

  /** Handles a heartbeat. `slot` is the slot of its sender, -1 = unknown. */
  #onHeartbeat(nowMs: number, slot: number, record: RecordView, packet: number): void {
    const { codec } = this.#context.kernels;
    const { repair, ring } = this.#parts;
    const { isWatching } = record;
    ring.onHeartbeat(nowMs, slot, isWatching);
    if (slot < 0) {
      ring.onUnknownSender(nowMs, record.from, isWatching);
      return;
    }
    const digests = decodeDigests(record.data);
    if (digests) repair.onDigests(nowMs, slot, digests);
    const datagram = this.#pings[packet];
    if (datagram === undefined || recordCountOf(codec, packet) !== 1 || skippedParts(codec) !== 0) return;
    const plain = packetBytes(codec, packet);
    const digestAt = digests?.checksums ? record.data.byteOffset - plain.byteOffset + STATE_DIGEST_AT : 0;
    ring.expectRepeats(nowMs, slot, this.#froms[packet] as Address, { datagram, plain, digestAt });
  }

  #dispatch(nowMs: number, record: RecordView, packet: number): void {
    const { kernels, members, stats } = this.#context;
    const { layers, responder, rumors } = this.#parts;
    const from = this.#froms[packet] as Address;
    switch (record.kind) {
      case MESSAGE.ping: {
        const slot = responder.hear(nowMs, record, from);
        if (slot === undefined) break;
        if (record.ext !== 0 && record.number === HEARTBEAT) this.#onHeartbeat(nowMs, slot, record, packet);
        else responder.answer(nowMs, record, from, slot);
        break;
      }
      case MESSAGE.indirectPing:
        responder.indirectPing(nowMs, record, from, this.#parts.pauses.hasBacklog(nowMs));
        break;
      case MESSAGE.ack:
      case MESSAGE.nack:
        this.#onAnswer(nowMs, record);
        break;
      case MESSAGE.user:
        stats.userMessagesReceived++;
        this.#deliver(members.nameAt(from), from, record.data.slice(), 'packet');
        break;
      case MESSAGE.rumor: {
        const rumor = rumors.receive(record, kernels.codec.u8);
        if (rumor === undefined) break;
        layers.noteBroadcast(rumor.id, rumor.from, rumor.payload);
        this.#deliver(rumor.from, from, rumor.payload, 'broadcast');
        break;
      }
      case MESSAGE.layer:
        this.#toLayer(nowMs, record.data, from);
        break;
      default:
    }
  }

  #onAnswer(nowMs: number, record: RecordView): void {
    const { responder, sequences, witnesses } = this.#parts;
    const isAck = record.kind === MESSAGE.ack;
    const waiting = sequences.get(record.number);
    if (waiting === undefined) {
      if (!isAck || !responder.forwardOffloadedAck(record.number)) this.#context.stats.acksUnknown++;
      return;
    }
    witnesses.onAnswer(nowMs, waiting);
    if (isAck) waiting.onAck(nowMs, record.ext, record.data);
    else waiting.onNack(nowMs, record.ext);
  }

  #toLayer(nowMs: number, message: Uint8Array, from: Address): void {
    const { members } = this.#context;
    const { layers } = this.#parts;
    const end = message.length - SENDER_TAG_BYTES;
    if (end < 1 || ((message[0] as number) & TAGGED) === 0) {
      layers.receive(nowMs, members.slotAt(from), message, false, from);
      return;
    }
    this.#tags ??= new SenderTags(members);
    message[0] = (message[0] as number) & ~TAGGED;
    const slot = this.#tags.slotOf(nowMs, from, message, end);
    const untagged = message.subarray(0, end);
    if (slot >= 0 || !this.#awaitsValidation(from, untagged)) layers.receive(nowMs, slot, untagged, false, from);
  }

  #awaitsValidation(from: Address, message: Uint8Array): boolean {
    const { layers, validation } = this.#parts;
    const handle = (atMs: number, copy: Uint8Array): void =>
      layers.receive(atMs, this.#context.members.slotAt(from), copy, false, from);
    return !layers.takesStrangers(message) && validation.defer(from, message, handle);
  }

  #deliver(from: string, { ip, port }: Address, payload: Uint8Array, via: 'packet' | 'broadcast'): void {
    this.#context.emit({ type: 'message', from, address: { ip: ip.slice(), port }, payload, via });
  }
}

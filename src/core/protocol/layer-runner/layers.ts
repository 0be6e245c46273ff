import { PICK } from '../../kernels/contract.ts';
import type { Address } from '../../util/address.ts';
import { bytesOf, concatBytes, keepable } from '../../util/bytes.ts';
import { HearsayError } from '../../util/errors.ts';
import { readsBatches } from '../../wire/capabilities.ts';
import { EXT, STATUS } from '../../wire/constants.ts';
import { TIMER } from '../base/timers.ts';
import type { BuiltInLayer, BuiltInPort } from '../built-in.ts';
import type { Layer, LayerKind, MemberChange, MemberRef, SendOptions, ZoneView } from '../layer.ts';
import type { Context } from '../table/context.ts';
import { IncapableMembers } from '../table/incapable-members.ts';
import type { ZoneScope } from '../table/scope.ts';
import { pickedSlots } from '../table/table-fields.ts';
import { LayerGossip } from './layer-gossip.ts';
import { LayerViews } from './layer-view.ts';
import { MemberRefs } from './member-refs.ts';
import { type ZoneActions, zoneViewOf } from './zone-view.ts';

/** Maximum number of payload bytes of our acks. More would leave no space for updates. */
export const ACK_BYTES_MAX = 512;
/** The lowest id of a layer that a program defines. Lower ids belong to hearsay's built-in layers. */
const PROGRAM_ID_MIN = 16;
/** A program's layer is stopped when a single call takes longer than this. */
export const CALL_MS_MAX = 50;
/** The oversampling factor: how many random members to draw for each one wanted, because not all have the layer. */
const DRAWS = 3;
/** This bit in a message's id byte says that the body is a layer's state, for mergeRemoteState(), not receive(). */
const STATE_BIT = 0x80;
const STATE_FLAG = { join: 1, answer: 2 } as const;
const SECOND_MS = 1000;
const NO_BYTES = new Uint8Array(0);
const NOWHERE: Address = { ip: new Uint8Array(4), port: 0 };

/**
 * Stands for the sender of a message whose address belongs to no known member. We send it at most as many bytes as it
 * has sent, so that nobody can use us to flood somebody else.
 */
class UnverifiedMember implements MemberRef {
  readonly name = '';
  readonly address: Address;
  bytesLeft: number;

  constructor(address: Address, bytesLeft: number) {
    this.address = address;
    this.bytesLeft = bytesLeft;
  }
}

/** How the layers send messages. */
export interface LayerCarrier extends ZoneActions {
  /** Sends a layer's message as a datagram to an address, which need not belong to a member. */
  sendTo(address: Address, message: Uint8Array, options: SendOptions): void;
  /** Sends a message of a layer (id byte and body) to a member. */
  send(slot: number, message: Uint8Array, options: SendOptions): void;
  /** Passes a broadcast to the program. Returns false when it had already arrived. */
  deliverBroadcast(id: string, origin: string, payload: Uint8Array): boolean;
  deliverBatch(id: string, origin: string, batch: Uint8Array): boolean;
  /** Sends a broadcast to a member that does not have the layer `broadcast`. */
  sendPlainBroadcast(slot: number, id: string, origin: string, payload: Uint8Array): void;
  /** Spreads a message in two hops (see LayerPort.sendOnSlices()). Here each body begins with the layer's id byte. */
  sendOnSlices(firstHop: Uint8Array | undefined, secondHop: Uint8Array): void;
  setChecksum(id: number, checksum: number | undefined): void;
  ping(slot: number, report: (nowMs: number, payload: Uint8Array | undefined) => void): void;
  /** Gossips `payload` as a plain memberlist user message. `done` is called after its last retransmission. */
  gossipPlain(payload: Uint8Array, done: () => void): void;
}

/** Calls a layer on behalf of a command. It calls `answer` at most once, now or later. */
export type LayerStep<L = Layer> = (layer: L, answer: (value: unknown) => void) => void;

/** A layer and the engine's data about it. */
interface Running {
  readonly kind: LayerKind<never>;
  layer: BuiltInLayer | undefined;
  /** Number of messages from each member in the second that began at `secondMs`. */
  readonly taken: Map<number, number>;
  /**
   * Members that have sent a message of this layer. They therefore have the layer, even if they have not announced it
   * to us yet.
   */
  readonly heard: WeakSet<MemberRef>;
  secondMs: number;
  /** While the layer handles a received message: how many replies it may still send. Otherwise undefined. */
  answersLeft: number | undefined;
  dueMs: number;
  token: number;
}

/**
 * Runs the layers of an engine. It limits senders and layers as each layer's LayerLimits say. A layer that
 * throws, or that uses the thread for too long, is stopped.
 */
export class Layers {
  readonly #context: Context;
  readonly #carrier: LayerCarrier;
  readonly #refs: MemberRefs;
  readonly #rounds: LayerGossip;
  readonly #byId: (Running | undefined)[] = [];
  readonly #running: Running[] = [];
  /** The layers that add a payload to acks, and those that read it. Precomputed, because acks are frequent. */
  readonly #ackWriters: readonly Running[];
  readonly #ackReaders: readonly Running[];
  /** True when a program's layer reads acks. Such a layer is also called for acks without a payload. */
  readonly #readsBareAcks: boolean;
  /** For each member that changed in this turn, its latest change, by the member's name. */
  readonly #changed = new Map<string, MemberChange>();
  readonly #wantsChanges: boolean;
  #hasChanged = false;
  /** True when the payload from standingAckPayload() may be outdated, because a layer that writes it has run since. */
  isAckStale = true;
  readonly #ack = new Uint8Array(ACK_BYTES_MAX);
  readonly #views: LayerViews;
  readonly #zones: ZoneView | undefined;

  constructor(context: Context, carrier: LayerCarrier, zones: ZoneScope | undefined) {
    this.#context = context;
    this.#carrier = carrier;
    this.#refs = new MemberRefs(context.members);
    this.#views = new LayerViews(context);
    this.#zones = zones && zoneViewOf(zones, context, this.#refs, carrier);
    this.#rounds = new LayerGossip(context, (id, body, count) => this.#spread(id, body, count));
    for (const { kind, options } of context.config.extensions ? context.config.layers : []) {
      const running: Running = {
        kind,
        layer: undefined,
        taken: new Map(),
        heard: new WeakSet(),
        secondMs: 0,
        answersLeft: undefined,
        dueMs: Number.POSITIVE_INFINITY,
        token: 0,
      };
      running.layer = kind.create(this.#port(running), options as never);
      this.#byId[kind.id] = running;
      this.#running.push(running);
    }
    this.#ackWriters = this.#running.filter(({ kind }) => (kind.limits.ackBytes ?? 0) > 0);
    this.#ackReaders = this.#running.filter(({ layer }) => layer?.acked !== undefined);
    this.#readsBareAcks = this.#ackReaders.some(({ kind }) => kind.id >= PROGRAM_ID_MIN);
    this.#wantsChanges = this.#running.some(({ layer }) => layer?.memberChanged !== undefined);
  }

  /** Schedules the first timer of each layer. */
  start(nowMs: number): void {
    for (const running of this.#running) this.#arm(nowMs, running);
  }

  /**
   * Passes a received message (the layer's id byte, then the body) to its layer. `from` is the sender's slot, or -1 for
   * a non-member. `isKeepable` lets the layer keep `message` without a copy. Set it only if you will never modify the
   * message, and if it fills most of its underlying buffer.
   */
  receive(
    nowMs: number,
    from: number,
    message: Uint8Array,
    isReliable: boolean,
    address?: Address,
    isKeepable = false,
  ): void {
    const { stats } = this.#context;
    const id = message[0] ?? STATE_BIT;
    const running = this.#byId[id & ~STATE_BIT];
    if (running?.layer === undefined) {
      stats.layerMessagesUnknown++;
      return;
    }
    if (!this.#isEntitled(nowMs, running, from, message.length - 1)) {
      stats.layerMessagesRefused++;
      return;
    }
    stats.layerMessagesReceived++;
    const member =
      from >= 0 ? this.#refs.at(from) : new UnverifiedMember(address ?? NOWHERE, address ? message.length : 0);
    if (from >= 0) running.heard.add(member);
    const body = isKeepable ? message.subarray(1) : keepable(message.subarray(1));
    running.answersLeft = running.kind.limits.answers;
    this.#passTo(nowMs, running, member, (layer) => {
      if ((id & STATE_BIT) === 0) layer.receive?.(nowMs, member, body, isReliable);
      else this.#takeState(nowMs, running, layer, member, body);
    });
    running.answersLeft = undefined;
  }

  /** True when the layer that this message is for accepts messages from addresses that belong to no known member. */
  takesStrangers(message: Uint8Array): boolean {
    return this.#byId[message[0] ?? STATE_BIT]?.kind.limits.takesStrangers === true;
  }

  /**
   * Wraps a program's message into a message of a layer. Returns undefined when the receiver does not have
   * this layer.
   */
  wrap(nowMs: number, slot: number, payload: Uint8Array): Uint8Array | undefined {
    const running = this.#running.find(({ layer }) => layer?.wrap !== undefined);
    if (running === undefined || slot < 0 || !this.#has(running, slot)) return undefined;
    const to = this.#refs.at(slot);
    const body = this.#call(nowMs, running, (layer) => layer.wrap?.(nowMs, to, payload));
    return body && messageOf(running.kind.id, body);
  }

  /**
   * Reports that a message from wrap() was written to a stream. The layer calls `done` when the program's send() may
   * complete.
   */
  written(nowMs: number, slot: number, done: () => void): void {
    const running = this.#running.find(({ layer }) => layer?.written !== undefined);
    if (running === undefined) done();
    else this.#call(nowMs, running, (layer) => layer.written?.(nowMs, this.#refs.at(slot), done));
  }

  /** Notes a change of a member. The layers are notified at the end of the turn, when the table no longer changes. */
  noteChange(slot: number, change: MemberChange): void {
    this.#hasChanged = true;
    if (this.#wantsChanges) this.#changed.set(this.#context.members.name(slot), change);
  }

  noteChanges(slots: Int32Array, change: MemberChange): void {
    this.#hasChanged = true;
    if (this.#wantsChanges) for (const slot of slots) this.noteChange(slot, change);
  }

  /** The start or end of our own stall is no member event, but it can change the relays of our zone. */
  noteOwnStall(): void {
    this.#hasChanged ||= this.#context.scope.isPart;
  }

  /** Notifies the layers of the noted changes. */
  reportChanges(nowMs: number): void {
    if (!this.#hasChanged) return;
    this.#hasChanged = false;
    for (const running of this.#running)
      if (running.layer?.membersChanged) this.#call(nowMs, running, (layer) => layer.membersChanged?.(nowMs));
    if (this.#changed.size === 0) return;
    const changes = [...this.#changed];
    this.#changed.clear();
    for (const [name, change] of changes) {
      const slot = this.#context.members.find(bytesOf(name));
      if (slot < 0) continue;
      const member = this.#refs.at(slot);
      for (const running of this.#running)
        this.#call(nowMs, running, (layer) => layer.memberChanged?.(nowMs, member, change));
    }
  }

  /** Notifies the layers that this member has received a broadcast for the first time, or is sending one. */
  noteBroadcast(id: string, origin: string, payload: Uint8Array): void {
    const { nowMs } = this.#context.timers;
    for (const running of this.#running)
      if (running.layer?.broadcastArrived)
        this.#call(nowMs, running, (layer) => layer.broadcastArrived?.(nowMs, id, origin, payload));
  }

  /**
   * Payload of an ack to a member with layers: for each layer its id, a length, and that many bytes. Valid
   * until the next call.
   */
  ackPayload(nowMs: number): Uint8Array {
    const out = this.#ack;
    let end = 0;
    for (const running of this.#ackWriters) {
      const { ackBytes = 0 } = running.kind.limits;
      const payload = this.#call(nowMs, running, (layer) => layer.ackPayload?.(nowMs));
      if (payload === undefined || payload.length === 0 || payload.length > Math.min(ackBytes, 255)) continue;
      if (end + 2 + payload.length > ACK_BYTES_MAX) break;
      out[end] = running.kind.id;
      out[end + 1] = payload.length;
      out.set(payload, end + 2);
      end += 2 + payload.length;
    }
    return end === 0 ? NO_BYTES : out.subarray(0, end);
  }

  /**
   * Returns an ack payload that can be reused until `isAckStale` is set. Returns undefined if a layer that writes to
   * acks may change its payload at any time: a layer of the program, or one with a running timer.
   */
  standingAckPayload(nowMs: number): Uint8Array | undefined {
    const isStanding = this.#ackWriters.every(({ kind, token }) => kind.id < PROGRAM_ID_MIN && token === 0);
    const payload = isStanding ? this.ackPayload(nowMs) : undefined;
    this.isAckStale = false;
    return payload;
  }

  /** Payload of an ack to a member that does not run hearsay. `slot` is -1 when we do not know the member. */
  plainAckPayload(nowMs: number, slot: number): Uint8Array | undefined {
    if (slot < 0) return undefined;
    for (const running of this.#running) {
      if (running.layer?.plainAckPayload === undefined) continue;
      const payload = this.#call(nowMs, running, (layer) => layer.plainAckPayload?.(this.#refs.at(slot)));
      if (payload !== undefined) return payload;
    }
    return undefined;
  }

  /** A member answered a probe. */
  acked(nowMs: number, slot: number, roundTripUs: number, payload: Uint8Array): void {
    this.#views.noteRoundTrip(roundTripUs);
    if (payload.length === 0 && !this.#readsBareAcks) return;
    for (const running of this.#ackReaders) {
      const isPlain = (this.#context.members.ext(slot) & EXT.present) === 0;
      const view = isPlain ? payload : partOf(payload, running.kind.id);
      // Skip hearsay's own layers when the ack has no part for them, which is the usual case.
      if (view.length === 0 && running.kind.id < PROGRAM_ID_MIN) continue;
      const part = view.slice();
      const member = this.#refs.at(slot);
      this.#passTo(nowMs, running, member, (layer) => layer.acked?.(nowMs, member, roundTripUs, part, isPlain));
    }
  }

  /** True when a layer needs an ack of this member. */
  wantsAck(nowMs: number, slot: number): boolean {
    for (const running of this.#ackReaders) {
      if (running.layer?.wantsAck === undefined) continue;
      if (this.#call(nowMs, running, (layer) => layer.wantsAck?.(this.#refs.at(slot)))) return true;
    }
    return false;
  }

  /**
   * Reports that the member in this slot has a different checksum from ours. Slot -1 means that our ring neighbour has
   * no checksum with this id.
   */
  checksumDiffers(nowMs: number, id: number, slot: number): void {
    const member = slot < 0 ? undefined : this.#refs.at(slot);
    for (const running of this.#running) this.#call(nowMs, running, (layer) => layer.checksumDiffers?.(id, member));
  }

  /** Sends a member the states of the layers, after we have exchanged member lists with it. */
  onExchanged(nowMs: number, slot: number, isJoin: boolean): void {
    for (const running of this.#running) this.#sendState(nowMs, running, slot, isJoin ? STATE_FLAG.join : 0);
  }

  /** Calls a command of a layer. Throws ERR_LAYER_UNKNOWN. */
  command(nowMs: number, layer: string, step: LayerStep, answer: (value: unknown) => void): void {
    const running = this.#running.find(({ kind }) => kind.name === layer);
    if (running === undefined) {
      throw new HearsayError(
        'ERR_LAYER_UNKNOWN',
        `no layer is named ${JSON.stringify(layer)}; this node has ${this.#running.map(({ kind }) => kind.name).join(', ') || 'none'}`,
      );
    }
    let isAnswered = false;
    const once = (value: unknown): void => {
      if (isAnswered) return;
      isAnswered = true;
      answer(value);
    };
    this.#call(nowMs, running, (it) => step(it, once));
    if (running.layer === undefined) once(new Error(`layer ${layer} was stopped`));
  }

  onResumed(nowMs: number): void {
    this.#context.host.resumedMs = nowMs;
    for (const running of this.#running)
      if (running.kind.id < PROGRAM_ID_MIN) this.#call(nowMs, running, (layer) => layer.resumed?.());
  }

  /** True when a layer's message (id byte and body) carries a message of send(). */
  isForProgram(message: Uint8Array): boolean {
    return this.#byId[message[0] ?? STATE_BIT]?.layer?.isForProgram?.(message.subarray(1)) === true;
  }

  /** The timer of a layer has fired. */
  onTimer(nowMs: number, id: number): void {
    const running = this.#byId[id];
    if (running === undefined) return;
    running.token = 0;
    running.dueMs = Number.POSITIVE_INFINITY;
    this.#call(nowMs, running, (layer) => layer.tick?.(nowMs));
  }

  /** Runs one gossip round for the messages that layers have queued. */
  gossipRound(nowMs: number): void {
    this.#rounds.tick(nowMs);
  }

  #isEntitled(nowMs: number, running: Running, from: number, bytes: number): boolean {
    const { limits } = running.kind;
    if ((from < 0 && !limits.takesStrangers) || bytes < 0 || bytes > limits.bodyBytes) return false;
    if (nowMs - running.secondMs >= SECOND_MS) {
      running.secondMs = nowMs;
      running.taken.clear();
    }
    const taken = (running.taken.get(from) ?? 0) + 1;
    if (taken > limits.perSecond) return false;
    running.taken.set(from, taken);
    return true;
  }

  /**
   * Passes something from a member to a layer. When the layer throws, only this message is dropped, and the layer keeps
   * running. Otherwise any member could stop the layer on all other members.
   */
  #passTo(nowMs: number, running: Running, from: MemberRef, step: (layer: Layer) => void): void {
    this.#call(nowMs, running, (layer) => {
      try {
        step(layer);
      } catch (error) {
        this.#context.stats.layerMessagesRefused++;
        this.#context.emit({ type: 'layerFault', layer: running.kind.name, from: from.name, reason: placeOf(error) });
      }
    });
  }

  /** Calls a layer. If it throws or takes too long, it is never called again. */
  #call<T>(nowMs: number, running: Running, step: (layer: BuiltInLayer) => T): T | undefined {
    const { layer } = running;
    if (layer === undefined) return undefined;
    if (running.kind.limits.ackBytes) this.isAckStale = true;
    // Do not time hearsay's own layers. On a busy machine they may exceed the limit for a large message, and if they
    // were stopped, this member would no longer get messages.
    const stopwatch = running.kind.id < PROGRAM_ID_MIN ? undefined : this.#context.config.stopwatch;
    const beganUs = stopwatch?.nowUs() ?? 0;
    const workedUs = stopwatch?.workedUs() ?? 0;
    try {
      const result = step(layer);
      const tookUs = (stopwatch?.nowUs() ?? 0) - beganUs;
      const isTooLong = tookUs > 1000 * CALL_MS_MAX && (stopwatch?.workedUs() ?? 0) - workedUs > 1000 * CALL_MS_MAX;
      if (isTooLong) this.#stop(running, `it held the engine's thread for ${Math.round(tookUs / 1000)} ms`);
      else this.#arm(nowMs, running);
      return result;
    } catch (error) {
      this.#stop(running, placeOf(error));
      return undefined;
    }
  }

  #stop(running: Running, reason: string): void {
    running.layer = undefined;
    this.#context.timers.cancel(running.token);
    this.#rounds.forget(running.kind.id);
    this.#context.stats.layersStopped++;
    this.#context.emit({ type: 'layerStopped', layer: running.kind.name, reason });
  }

  #arm(nowMs: number, running: Running): void {
    const dueMs = running.layer?.dueMs ?? Number.POSITIVE_INFINITY;
    if (dueMs === running.dueMs) return;
    const { timers } = this.#context;
    timers.cancel(running.token);
    running.token = 0;
    running.dueMs = dueMs;
    if (Number.isFinite(dueMs)) running.token = timers.schedule(Math.max(nowMs, dueMs), TIMER.layer, running.kind.id);
  }

  #takeState(nowMs: number, running: Running, layer: Layer, from: MemberRef, body: Uint8Array): void {
    const flags = body[0] ?? 0;
    if ((flags & STATE_FLAG.answer) === 0) {
      const slot = this.#refs.slotOf(from);
      if (slot >= 0) this.#sendState(nowMs, running, slot, flags | STATE_FLAG.answer);
    }
    layer.mergeRemoteState?.(nowMs, from, body.subarray(1), (flags & STATE_FLAG.join) !== 0);
  }

  #sendState(nowMs: number, running: Running, slot: number, flags: number): void {
    if (running.layer?.localState === undefined || !this.#has(running, slot)) return;
    const state = this.#call(nowMs, running, (layer) => layer.localState?.((flags & STATE_FLAG.join) !== 0));
    if (state === undefined) return;
    const header = Uint8Array.of(running.kind.id | STATE_BIT, flags);
    this.#carrier.send(slot, concatBytes([header, state]), { isReliable: true });
  }

  #has({ kind, heard }: Running, slot: number): boolean {
    const { members } = this.#context;
    const isAnnounced = ((members.layers(slot) >>> kind.id) & 1) !== 0;
    return (isAnnounced || heard.has(this.#refs.at(slot))) && !members.isSelf(slot) && members.hasAddress(slot);
  }

  #sample(running: Running, count: number): number[] {
    const { kernels, scope, timers } = this.#context;
    const { table } = kernels;
    const from = running.kind.keepsToZone ? scope : table;
    const drawn = from.sample(timers.nowMs, DRAWS * count, PICK.alive, 0, -1);
    const picks = pickedSlots(table, drawn);
    const found: number[] = [];
    for (const slot of picks) if (found.length < count && this.#has(running, slot)) found.push(slot);
    return found;
  }

  #spread(id: number, message: Uint8Array, count: number): number {
    const running = this.#byId[id];
    const slots = running === undefined ? [] : this.#sample(running, count);
    for (const slot of slots) this.#carrier.send(slot, message, {});
    return slots.length;
  }

  #send(running: Running, to: MemberRef, body: Uint8Array, options: SendOptions): void {
    const { done = () => {}, isBare = false } = options;
    if (to instanceof UnverifiedMember) {
      to.bytesLeft -= 1 + body.length;
      if (to.bytesLeft >= 0) this.#carrier.sendTo(to.address, messageOf(running.kind.id, body), { isBare });
      done(to.bytesLeft >= 0 ? undefined : 'the sender is not a known member');
      return;
    }
    const slot = this.#refs.slotOf(to);
    if (slot < 0 || !this.#has(running, slot)) {
      done(`${to.name} has no layer ${running.kind.name}`);
      return;
    }
    if (running.answersLeft !== undefined && running.answersLeft-- <= 0) {
      this.#context.stats.layerAnswersRefused++;
      done('the limit of answers per message is reached');
      return;
    }
    this.#carrier.send(slot, messageOf(running.kind.id, body), options);
  }

  #port(running: Running): BuiltInPort {
    const { config, emit, prng, members, stats, timers } = this.#context;
    const refs = this.#refs;
    let withoutBatches: IncapableMembers | undefined;
    return {
      host: this.#context.host,
      report: (feature, from = '', payload = NO_BYTES, isBatch = false) =>
        emit({ layer: running.kind.name, from, payload, isBatch, ...feature }),
      ping: (member, done) =>
        this.#carrier.ping(refs.slotOf(member), (nowMs, payload = NO_BYTES) =>
          this.#call(nowMs, running, () => done(partOf(payload, running.kind.id))),
        ),
      zones: this.#zones,
      get self(): MemberRef {
        return refs.at(members.selfSlot);
      },
      gossipIntervalMs: config.gossipIntervalMs,
      random: () => prng.unit(),
      send: (to, body, options = {}) => this.#send(running, to, body, options),
      gossip: (body, { isPlain = false, done = () => {} } = {}) => {
        if (isPlain) this.#carrier.gossipPlain(body, done);
        else this.#rounds.add(running.kind.id, messageOf(running.kind.id, body), done);
      },
      sendOnSlices: (first, second) =>
        this.#carrier.sendOnSlices(first && messageOf(running.kind.id, first), messageOf(running.kind.id, second)),
      setChecksum: this.#carrier.setChecksum,
      sample: (count) => this.#sample(running, count).map((slot) => refs.at(slot)),
      members: () =>
        Array.from(
          members.slots().filter((slot) => members.status(slot) === STATUS.alive && this.#has(running, slot)),
          (slot) => refs.at(slot),
        ),
      find: (name) => {
        const slot = members.find(bytesOf(name));
        return slot < 0 || members.status(slot) > STATUS.suspect ? undefined : refs.at(slot);
      },
      isGone: (name) => {
        const slot = members.find(bytesOf(name));
        return slot >= 0 && members.status(slot) > STATUS.suspect;
      },
      has: (member) => {
        const slot = refs.slotOf(member);
        return slot >= 0 && this.#has(running, slot);
      },
      view: this.#views.viewOf(
        (slot) => refs.at(slot),
        (slot) => this.#has(running, slot),
      ),
      deliverBroadcast: (id, origin, payload) => this.#carrier.deliverBroadcast(id, origin, payload),
      deliverBatch: this.#carrier.deliverBatch,
      readsBatches: (member) => refs.slotOf(member) >= 0 && readsBatches(members.layers(refs.slotOf(member))),
      allReadBatches: (ofLayer) => {
        withoutBatches ??= new IncapableMembers(this.#context, readsBatches);
        return !withoutBatches.some((slot) => !ofLayer || this.#has(running, slot));
      },
      sendPlainBroadcast: (to, id, origin, payload) => {
        const slot = refs.slotOf(to);
        if (slot >= 0) this.#carrier.sendPlainBroadcast(slot, id, origin, payload);
      },
      vouch: (unknownSender) => {
        if (!(unknownSender instanceof UnverifiedMember)) return;
        unknownSender.bytesLeft = Number.POSITIVE_INFINITY;
        members.noteVouched(unknownSender.address, true);
      },
      dismiss: (unknownSender) => members.noteVouched(unknownSender.address, false),
      callLayer: (layer, command, args, answer) => {
        try {
          this.command(timers.nowMs, layer, namedCommand(timers.nowMs, layer, command, args), answer);
        } catch (error) {
          answer(error);
        }
      },
      deliver: (from, payload, isReliable) => {
        stats.userMessagesReceived++;
        const { ip, port } = from.address;
        const via = isReliable ? 'stream' : 'packet';
        emit({ type: 'message', from: from.name, address: { ip: ip.slice(), port }, payload, via });
      },
      refuse: () => {
        stats.layerMessagesRefused++;
      },
      emit: (body, from) => this.#emit(running, body, from),
    };
  }

  #emit({ kind }: Running, payload: Uint8Array, from: MemberRef | undefined): void {
    this.#context.emit({ type: 'layer', layer: kind.name, from: from?.name ?? '', payload });
  }
}

/** The step that calls Layer.command(). */
export function namedCommand(nowMs: number, layer: string, name: string, args: unknown): LayerStep {
  return (it, answer) =>
    it.command
      ? it.command(nowMs, name, args, answer)
      : answer(new Error(`layer ${layer} takes no commands or was stopped`));
}

function messageOf(id: number, body: Uint8Array): Uint8Array {
  return concatBytes([Uint8Array.of(id), body]);
}

/** Returns the part of an ack's payload that belongs to layer `id`. The search stops at a malformed part. */
function partOf(payload: Uint8Array, id: number): Uint8Array {
  for (let at = 0; at + 2 <= payload.length; ) {
    const end = at + 2 + (payload[at + 1] as number);
    if (end > payload.length) break;
    if (payload[at] === id) return payload.subarray(at + 2, end);
    at = end;
  }
  return NO_BYTES;
}

/** The text of an error, and the line in which it was thrown. */
function placeOf(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  const line = error.stack?.split('\n').find((text) => /^\s+at /.test(text));
  return `${error.name}: ${error.message}${line === undefined ? '' : ` ${line.trim()}`}`;
}

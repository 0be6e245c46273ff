import type { LayerPort, MemberRef } from '../../../core/protocol/layer.ts';
import { formatAddress, sameEndpoint } from '../../../core/util/address.ts';
import { ByteReader } from '../../../core/util/byte-reader.ts';
import { textOf } from '../../../core/util/bytes.ts';
import { NAME_BYTES_MAX } from '../../../core/wire/constants.ts';
import { hmac } from '../../../core/wire/crypto.ts';
import { idOf } from '../broadcast/message.ts';
import { FRAMES_MAX, LeafChannel } from './channel.ts';
import {
  encodeFrame,
  encodeLeafMessage,
  FRAME,
  type Frame,
  HEARTBEAT,
  LEAF_MESSAGE,
  type LeafMessage,
  PULSE_IDS_MAX,
  parseFrame,
  REFUSED,
} from './message.ts';
import { RetransmitTimeout } from './retransmit-timeout.ts';
import { letterOf, UpdateLog } from './update-log.ts';

/** Maximum number of leaves of one core member. Further leaves are refused, and they try another core member. */
export const ATTACHED_LEAVES_MAX = 4096;
/** A leaf counts as gone when it has sent no heartbeat for this long, ms. That is three heartbeat intervals of 2 s. */
export const LEASE_MS = 6000;
/** Maximum number of broadcasts that one leaf has requested and that still wait to be sent. */
export const WANTED_MAX = 1024;
/** Interval between checks for leaves that have been silent for LEASE_MS, ms. */
const SWEEP_MS = 1000;
/** Longest frame of a leaf. */
export const LEAF_FRAME_BYTES_MAX = 70_000;
/** The cookie that validates a leaf's address changes at this interval, ms. The previous one is still accepted. */
const COOKIE_MS = 30_000;
/** The maximum number of frames that are sent in one turn. The rest follows in the next turn. */
const FRAMES_PER_TURN = 256;

export interface AttachedLeaf {
  readonly name: string;
  /** Random ids of the leaf's process, and of its attempt to attach. */
  readonly bootId: number;
  readonly attempt: number;
  /** The leaf got the broadcasts up to this position in our UpdateLog from its other core members. */
  readonly knownUpdates: number;
  readonly session: number;
  readonly address: MemberRef;
  readonly channel: LeafChannel;
  heardMs: number;
  /**
   * `isEager` is true when we push every broadcast to the leaf without being asked. `sent` is the UpdateLog position of
   * the last broadcast that we have pushed.
   */
  isEager: boolean;
  sent: number;
  /** The UpdateLog positions of the broadcasts that the leaf has requested. */
  readonly wanted: number[];
  /** Called when the leaf is not attached any more. */
  readonly farewells: (() => void)[];
}

export interface AttachedLeafPort {
  /** Called when a leaf has attached to this member, or has gone. */
  changed(nowMs: number, name: string, isHere: boolean): void;
  frame(nowMs: number, leaf: AttachedLeaf, frame: Frame): void;
  /** Addresses of other core members for this leaf, encoded. */
  places(name: string): Uint8Array;
}

/**
 * The leaves that are attached to this member. A forged source address allocates no state, because a leaf has to echo a
 * cookie that was sent to its address.
 */
export class AttachedLeaves {
  readonly #port: LayerPort;
  readonly #host: AttachedLeafPort;
  readonly #bySession = new Map<number, AttachedLeaf>();
  readonly #byName = new Map<string, AttachedLeaf>();
  readonly #byAddress = new Map<string, AttachedLeaf>();
  readonly #log = new UpdateLog();
  /** Leaves that have not got all broadcasts. */
  readonly #behind = new Set<AttachedLeaf>();
  #secret: Uint8Array | undefined;
  /** A random id of this process. It lets a leaf recognize that two addresses lead to the same core member. */
  #bootId: number | undefined;
  #sweepMs = Number.POSITIVE_INFINITY;
  /** True when #sweep() skipped its last check for silent leaves, because its timer was late. */
  #wasLate = false;
  /** Set when this member has left. */
  #parting:
    | { readonly farewell: Uint8Array; readonly untold: Set<AttachedLeaf>; readonly done: () => void }
    | undefined;
  /** When tick() is due. */
  dueMs = Number.POSITIVE_INFINITY;

  /** Without a `secret`, one is drawn from the port's PRNG, which is good enough only for simulations. */
  constructor(port: LayerPort, host: AttachedLeafPort, secret: Uint8Array | undefined) {
    this.#port = port;
    this.#host = host;
    this.#secret = secret;
  }

  get size(): number {
    return this.#bySession.size;
  }

  get names(): IterableIterator<string> {
    return this.#byName.keys();
  }

  find(name: string): AttachedLeaf | undefined {
    return this.#byName.get(name);
  }

  /** Calls `done` when the session of a leaf ends, or at once if it has already ended. */
  whenGone(session: number, done: () => void): void {
    const leaf = this.#bySession.get(session);
    if (leaf) leaf.farewells.push(done);
    else done();
  }

  /** Sends each leaf to its other core members, once it has confirmed our answers so far. */
  dismiss(farewell: Uint8Array, done: () => void): void {
    this.#parting = { farewell, untold: new Set(this.#bySession.values()), done };
    if (this.size === 0) done();
    for (const leaf of this.#bySession.values()) this.#part(leaf);
  }

  #part(leaf: AttachedLeaf): void {
    const parting = this.#parting;
    if (!parting || leaf.channel.size > 0 || !parting.untold.delete(leaf)) return;
    this.#port.send(leaf.address, encodeLeafMessage(LEAF_MESSAGE.gone, leaf.session, [], parting.farewell), BARE);
    if (parting.untold.size === 0) parting.done();
  }

  receive(nowMs: number, from: MemberRef, message: LeafMessage): void {
    if (message.kind === LEAF_MESSAGE.hello) {
      if (!this.#parting) this.#hello(nowMs, from, message);
      return;
    }
    const leaf = this.#bySession.get(message.number);
    if (leaf === undefined || !sameEndpoint(leaf.address.address, from.address)) {
      // The session is unknown, or the leaf's address has changed. Answering a heartbeat with `gone` makes the leaf
      // attach again, which validates its new address.
      if (message.kind === LEAF_MESSAGE.heartbeat)
        this.#port.send(from, encodeLeafMessage(LEAF_MESSAGE.gone, message.number, []), BARE);
      else this.#port.refuse();
      return;
    }
    leaf.heardMs = nowMs;
    if (message.kind === LEAF_MESSAGE.heartbeat) this.#heartbeat(nowMs, leaf, message);
    else if (message.kind === LEAF_MESSAGE.got) leaf.channel.onGot(nowMs, message);
    else if (message.kind === LEAF_MESSAGE.bye) this.#end(nowMs, leaf);
    else if (message.kind !== LEAF_MESSAGE.part || !leaf.channel.onPart(nowMs, message)) this.#port.refuse();
    this.#plan(leaf);
    this.#part(leaf);
  }

  /**
   * Sends a frame to a leaf. `done` learns whether it was confirmed. Returns false when too many frames are waiting.
   */
  post(nowMs: number, leaf: AttachedLeaf, frame: Uint8Array, done?: (isThere: boolean) => void): boolean {
    if (leaf.channel.size >= 2 * FRAMES_MAX) {
      this.#port.refuse();
      return false;
    }
    leaf.channel.post(nowMs, frame, (isThere) => {
      done?.(isThere);
      if (!isThere) this.#end(nowMs, leaf);
      else if (leaf.wanted.length > 0 || (leaf.isEager && leaf.sent < this.#log.last)) this.#fallBehind(nowMs, leaf);
    });
    this.#plan(leaf);
    return true;
  }

  /** Passes a broadcast on to the leaves. */
  addUpdate(nowMs: number, bootId: number, count: number, origin: string, data: Uint8Array): void {
    const log = this.#log;
    log.firstUnsent = Number.POSITIVE_INFINITY;
    for (const leaf of this.#bySession.values()) {
      if (!leaf.isEager) continue;
      this.#behind.add(leaf);
      log.firstUnsent = Math.min(log.firstUnsent, leaf.sent + 1);
    }
    log.add({ atMs: nowMs, bootId, count, origin, data });
    this.dueMs = Math.min(this.dueMs, log.dueMs);
    this.#passOn(nowMs);
  }

  /** Resends the broadcasts that a leaf has reported missing. */
  repeat(nowMs: number, leaf: AttachedLeaf, { fields }: Frame): void {
    while (fields.left > 0 && leaf.wanted.length < WANTED_MAX) {
      const number = this.#log.numberOf(idOf(fields.u32(), fields.u32()));
      if (number !== undefined) leaf.wanted.push(number);
    }
    this.#fallBehind(nowMs, leaf);
  }

  tick(nowMs: number): void {
    if (nowMs >= this.#sweepMs) this.#sweep(nowMs);
    this.#log.forget(nowMs);
    this.dueMs = Math.min(this.#sweepMs, this.#log.dueMs);
    for (const leaf of this.#bySession.values()) {
      if (leaf.channel.dueMs <= nowMs) leaf.channel.tick(nowMs);
      this.#plan(leaf);
    }
    this.#passOn(nowMs);
  }

  #hello(nowMs: number, from: MemberRef, message: LeafMessage): void {
    const [bootId, attempt, awayMs] = [message.word(0), message.word(1), message.word(2)];
    const nameBytes = message.after(3);
    const name = textOf(nameBytes);
    if (name === '' || nameBytes.length > NAME_BYTES_MAX) {
      this.#port.refuse();
      return;
    }
    const address = formatAddress(from.address);
    const period = Math.floor(nowMs / COOKIE_MS);
    const isProven =
      message.number !== 0 && [period, period - 1].some((at) => message.number === this.#cookie(address, at));
    if (!isProven) {
      // Draw the boot id lazily, so that a simulation without leaves consumes no random number for it.
      this.#bootId ??= Math.floor(this.#port.random() * 2 ** 32);
      this.#port.send(from, encodeLeafMessage(LEAF_MESSAGE.proof, this.#cookie(address, period), [this.#bootId]), BARE);
      return;
    }
    const sameName = this.#byName.get(name);
    const known = this.#byAddress.get(address);
    if (known && known === sameName && known.bootId === bootId && known.attempt === attempt) {
      // The leaf has repeated its hello, so our welcome was lost. Send it again.
      this.#welcome(known);
      return;
    }
    if (sameName && sameName.bootId !== bootId) this.#refuse(from, bootId, REFUSED.nameTaken);
    else if (this.size >= ATTACHED_LEAVES_MAX && !known && !sameName) this.#refuse(from, bootId, REFUSED.full);
    else {
      if (known) this.#end(nowMs, known);
      if (sameName && sameName !== known) this.#end(nowMs, sameName);
      this.#add(nowMs, from, address, { name, bootId, attempt, knownUpdates: this.#log.before(nowMs - awayMs) });
    }
  }

  #add(
    nowMs: number,
    from: MemberRef,
    address: string,
    who: Pick<AttachedLeaf, 'name' | 'bootId' | 'attempt' | 'knownUpdates'>,
  ): void {
    const session = this.#numberOf(`session ${address} ${who.attempt} ${nowMs}`);
    this.#port.vouch(from);
    const channel = new LeafChannel(
      session,
      {
        random: () => this.#port.random(),
        send: (body) => this.#port.send(from, body, BARE),
        take: (now, bytes) => {
          const frame = parseFrame(bytes);
          if (frame) this.#host.frame(now, leaf, frame);
          else this.#port.refuse();
        },
      },
      new RetransmitTimeout(),
      LEAF_FRAME_BYTES_MAX,
    );
    const leaf: AttachedLeaf = {
      ...who,
      session,
      address: from,
      channel,
      heardMs: nowMs,
      isEager: false,
      sent: this.#log.last,
      wanted: [],
      farewells: [],
    };
    this.#bySession.set(session, leaf);
    this.#byName.set(who.name, leaf);
    this.#byAddress.set(address, leaf);
    if (!Number.isFinite(this.#sweepMs)) this.#sweepMs = nowMs + SWEEP_MS;
    this.dueMs = Math.min(this.dueMs, this.#sweepMs);
    this.#welcome(leaf);
    this.#host.changed(nowMs, who.name, true);
  }

  #welcome({ address, session, knownUpdates }: AttachedLeaf): void {
    this.#port.send(address, encodeLeafMessage(LEAF_MESSAGE.welcome, session, [knownUpdates]), BARE);
  }

  #refuse(to: MemberRef, bootId: number, why: number): void {
    this.#port.refuse();
    this.#port.send(to, encodeLeafMessage(LEAF_MESSAGE.refused, bootId, [why]), BARE);
  }

  #heartbeat(nowMs: number, leaf: AttachedLeaf, message: LeafMessage): void {
    const flags = message.word(1);
    const isEager = (flags & HEARTBEAT.eager) !== 0;
    // The leaf has just asked us to push all broadcasts. Start with the next new one: the leaf learns of earlier ones
    // from the ids in our answers to its heartbeats.
    if (isEager && !leaf.isEager) leaf.sent = this.#log.last;
    // Never clear `isEager`, because a heartbeat without the eager flag may be an older one that arrived late.
    leaf.isEager ||= isEager;
    let position = this.#log.last;
    const ids: number[] = [];
    if ((flags & HEARTBEAT.ids) !== 0) {
      position = Math.min(position, Math.max(message.word(0), this.#log.first - 1));
      while (position < this.#log.last && ids.length < 2 * PULSE_IDS_MAX) {
        const update = this.#log.at(++position);
        if (update && update.origin !== leaf.name) ids.push(update.bootId, update.count);
      }
    }
    this.#port.send(leaf.address, encodeLeafMessage(LEAF_MESSAGE.pulse, leaf.session, [position, ...ids]), BARE);
    if ((flags & HEARTBEAT.places) !== 0)
      this.post(nowMs, leaf, encodeFrame(FRAME.places, 0, this.#host.places(leaf.name)));
  }

  #fallBehind(nowMs: number, leaf: AttachedLeaf): void {
    this.#behind.add(leaf);
    this.dueMs = nowMs;
  }

  /** Sends broadcasts to the leaves that have not got them. */
  #passOn(nowMs: number): void {
    let left = FRAMES_PER_TURN;
    for (const leaf of this.#behind) {
      while (left > 0 && leaf.channel.size < FRAMES_MAX) {
        const number = leaf.wanted.shift() ?? this.#next(leaf);
        if (number === undefined) break;
        const update = this.#log.at(number);
        if (update === undefined || update.origin === leaf.name) continue;
        this.post(nowMs, leaf, letterOf(update));
        left--;
      }
      if (left === 0) break;
      this.#behind.delete(leaf);
    }
    if (this.#behind.size > 0) this.dueMs = nowMs + 1;
  }

  /**
   * Advances `leaf.sent` and returns the UpdateLog position of the next broadcast to push. Returns undefined if the
   * leaf is up to date, or has not asked us to push broadcasts (`isEager`).
   */
  #next(leaf: AttachedLeaf): number | undefined {
    if (!leaf.isEager || leaf.sent >= this.#log.last) return undefined;
    leaf.sent = Math.max(leaf.sent + 1, this.#log.first);
    return leaf.sent;
  }

  #sweep(nowMs: number): void {
    // Skip one check of the leases when the timer is late. This process was busy, so the leaves' heartbeats may still
    // be waiting in the socket.
    const isLate = !this.#wasLate && nowMs - this.#sweepMs > SWEEP_MS;
    this.#wasLate = isLate;
    for (const leaf of isLate ? [] : this.#bySession.values())
      if (nowMs - leaf.heardMs >= LEASE_MS) this.#end(nowMs, leaf);
    this.#sweepMs = this.size > 0 ? nowMs + SWEEP_MS : Number.POSITIVE_INFINITY;
  }

  #end(nowMs: number, leaf: AttachedLeaf): void {
    if (!this.#bySession.delete(leaf.session)) return;
    this.#byName.delete(leaf.name);
    this.#byAddress.delete(formatAddress(leaf.address.address));
    this.#behind.delete(leaf);
    leaf.channel.close();
    this.#port.dismiss(leaf.address);
    this.#host.changed(nowMs, leaf.name, false);
    for (const farewell of leaf.farewells) farewell();
  }

  #plan(leaf: AttachedLeaf): void {
    this.dueMs = Math.min(this.dueMs, leaf.channel.dueMs);
  }

  #cookie(address: string, period: number): number {
    return this.#numberOf(`cookie ${address} ${period}`);
  }

  /** Hashes a text with our secret to a number above 0, which only this member can compute. */
  #numberOf(text: string): number {
    this.#secret ??= Uint8Array.from({ length: 32 }, () => Math.floor(this.#port.random() * 256));
    const sum = new ByteReader(hmac(this.#secret, text));
    return 1 + sum.u32() * 2 ** 16 + sum.u16();
  }
}

/** Packets to leaves carry no piggybacked membership updates. */
const BARE = { isBare: true };

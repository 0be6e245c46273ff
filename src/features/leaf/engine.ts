import { type Address, sameEndpoint } from '../../core/util/address.ts';
import { ByteReader } from '../../core/util/byte-reader.ts';
import { bytesOf } from '../../core/util/bytes.ts';
import { RecentIds } from '../../core/util/recent-ids.ts';
import type { PacketEnvelope } from '../../core/wire/packet.ts';
import { idOf } from '../layers/broadcast/message.ts';
import {
  encodeFrame,
  FRAME,
  LEAF_MESSAGE,
  type LeafMessage,
  OUTCOME,
  parseFrame,
  parseLeafMessage,
  REFUSED,
  UNICAST_IDS_MAX,
  words,
} from '../layers/leaves/message.ts';
import { RetransmitTimeout } from '../layers/leaves/retransmit-timeout.ts';
import { UPDATES_MAX } from '../layers/leaves/update-log.ts';
import { CoreLink } from './link.ts';
import { Neighbours, PAYLOAD_BYTES_MAX, PEER, placesOf } from './neighbours.ts';
import { encodePacket, openPacket } from './packet.ts';
import { Search } from './search.ts';

/** The number of core members to which a leaf attaches. */
const LINKS = 2;
/**
 * The number of broadcast ids that are remembered. It exceeds the number of broadcasts that a core member keeps, so
 * that a resent broadcast is not delivered twice.
 */
const SEEN_MAX = 4 * UPDATES_MAX;
/** Delay before fetching a broadcast that a core member has announced but that has not arrived, ms. */
const DOUBT_MS = 1000;
/**
 * The safety margin for catching up on missed broadcasts, ms (see #awayMs). After losing its core member, a leaf asks
 * the next one for all broadcasts since this long before the last heartbeat answer. The margin is needed because the
 * lost member may have received broadcasts that it never forwarded.
 */
const SLACK_MS = 10_000;
/** After this time without a core member, the leaf looks for other leaves, ms. */
const ALONE_MS = 1000;
const TOO_LARGE = `ERR_MESSAGE_TOO_LARGE broadcast: expected at most ${PAYLOAD_BYTES_MAX} bytes while no core member can be reached`;
/**
 * When a timer is more than this many ms late, our process was busy and answers may be waiting in the socket. Timeouts
 * are then postponed once, so that those answers are read first.
 */
const LATE_MS = 200;
/** Maximum number of requests in flight. */
export const REQUESTS_MAX = 1024;

export type LeafEvent =
  | { readonly type: 'attached' | 'detached'; readonly core: Address }
  | { readonly type: 'nameTaken'; readonly core: Address }
  /** The core member of this session has left the cluster. `data` is from its program. */
  | { readonly type: 'farewell'; readonly session: number; readonly data: Uint8Array }
  /** No core member can be reached, but another leaf has become a neighbour. */
  | { readonly type: 'neighbour' }
  | {
      readonly type: 'message';
      readonly from: string;
      readonly payload: Uint8Array;
      readonly via: 'broadcast' | 'stream';
    };

export interface LeafPort {
  /** A random number from 0 to below 1. */
  random(): number;
  send(to: Address, bytes: Uint8Array): void;
  emit(event: LeafEvent): void;
}

/**
 * Receives the outcome of a request. If `isDone` is true, `data` is the answer. Otherwise it is the error text, or
 * undefined when the outcome is unknown, for example after a timeout.
 */
export type LeafAnswerer = (isDone: boolean, data: Uint8Array | undefined) => void;

interface Request {
  readonly frame: Uint8Array;
  readonly endMs: number;
  readonly done: LeafAnswerer;
  /** The core member that is handling the request. */
  link: CoreLink | undefined;
  /** True when the request must not be retried at another core member. */
  readonly isBound: boolean;
  /** Set when a core member that was lost may already have run the request. */
  isRepeated?: true;
}

/** The counters of a leaf since its start. */
export interface LeafStats {
  /** Datagrams sent. */
  packetsSent: number;
  /** Bytes of the datagrams sent. */
  bytesSent: number;
  /** Datagrams received. */
  packetsReceived: number;
  /** Bytes of the datagrams received. */
  bytesReceived: number;
  /** Packets that were malformed, or came from an unexpected sender. */
  packetsRefused: number;
  /** Broadcasts that came more than once. */
  copies: number;
  /** How often `subscribeJson()` has skipped a message that is not JSON. Absent until it has. */
  notJson?: number;
}

/**
 * The engine of a leaf. A leaf holds no member list. Instead it attaches to two core members, which are ordinary
 * members of the cluster (docs/leaves.md). One of the two sends it all broadcasts. Time and randomness are passed in,
 * as in the engine of a member.
 */
export class LeafEngine {
  readonly name: string;
  readonly stats: LeafStats = {
    packetsSent: 0,
    bytesSent: 0,
    packetsReceived: 0,
    bytesReceived: 0,
    packetsRefused: 0,
    copies: 0,
  };
  readonly #envelope: PacketEnvelope;
  readonly #port: LeafPort;
  readonly #search: Search;
  readonly #timeout = new RetransmitTimeout();
  readonly #bootId: number;
  readonly #seen = new RecentIds(SEEN_MAX);
  #unicastIds: RecentIds | undefined;
  #links: CoreLink[] = [];
  readonly #requests = new Map<number, Request>();
  #lastRequest = 0;
  /** The counter for the ids of our broadcasts. */
  #broadcasts = 0;
  /** The ids of broadcasts that we may lack, each with the time at which we request them. */
  #doubts: { readonly link: CoreLink; readonly ids: Uint8Array; readonly dueMs: number }[] = [];
  /**
   * False until a core member has sent us the list of core members. Until then we attach to just one, whichever
   * answers.
   */
  #hasPlaces = false;
  readonly #neighbours: Neighbours;
  /** When to look for other leaves. */
  #aloneMs: number | undefined;
  #isOver = false;
  #nowMs = 0;
  /**
   * The engine handles no timers before this time. It is set after a timer has fired late, so that the answers that
   * wait in the socket are read first.
   */
  #patientMs = 0;
  /** When a core member first accepted us. */
  #startedMs: number | undefined;
  /** When the last answer to a heartbeat arrived. */
  #heardMs: number | undefined;

  constructor(name: string, seeds: readonly Address[], envelope: PacketEnvelope, port: LeafPort) {
    this.name = name;
    this.#envelope = envelope;
    this.#port = port;
    this.#bootId = Math.floor(port.random() * 2 ** 32);
    this.#search = new Search(
      {
        name,
        bootId: this.#bootId,
        timeout: this.#timeout,
        awayMs: () => this.#awayMs,
        random: () => port.random(),
        send: (to, body) => this.#send(to, body),
      },
      seeds,
    );
    this.#neighbours = new Neighbours({
      name,
      random: () => port.random(),
      send: (to, body) => this.#send(to, body),
      up: () => port.emit({ type: 'neighbour' }),
      refuse: () => void this.stats.packetsRefused++,
      deliver: ({ id, origin, data }) => {
        if (this.#seen.add(id)) port.emit({ type: 'message', from: origin, payload: data, via: 'broadcast' });
        else this.stats.copies++;
      },
    });
  }

  /** Names of other leaves with which this leaf shares broadcasts while no core member can be reached. */
  get neighbours(): readonly string[] {
    return this.#neighbours.names;
  }

  /** The core members to which the leaf is attached. The one that sends us the broadcasts comes first. */
  get cores(): readonly Address[] {
    return [...this.#links].sort((a, b) => Number(b.isEager) - Number(a.isEager)).map(({ address }) => address);
  }

  /**
   * The session ids of the leaf's long-term links to core members. A temporary link to a seed (see CoreLink.isGuide) is
   * not included.
   */
  get homes(): readonly number[] {
    return this.#hasPlaces ? this.#links.flatMap(({ isGuide, session }) => (isGuide ? [] : [session])) : [];
  }

  /** Addresses from the program, used when all known core members are gone. */
  set seeds(seeds: readonly Address[]) {
    if (seeds.length > 0) this.#search.seeds = seeds;
  }

  /** True when the leaf is attached to as many core members as it wants. */
  get isComplete(): boolean {
    return this.#hasPlaces && this.#wanted === 0;
  }

  /** When tick() is due. */
  get dueMs(): number {
    if (this.#isOver) return Number.POSITIVE_INFINITY;
    return Math.max(this.#patientMs, this.#workMs);
  }

  /** The earliest deadline among the neighbours, the search for core members, the links, fetches and requests. */
  get #workMs(): number {
    let dueMs = Math.min(this.#neighbours.dueMs, this.#aloneMs ?? Number.POSITIVE_INFINITY);
    if (this.#wanted > 0) dueMs = Math.min(dueMs, this.#search.dueMs);
    for (const link of this.#links) dueMs = Math.min(dueMs, link.dueMs);
    for (const doubt of this.#doubts) dueMs = Math.min(dueMs, doubt.dueMs);
    for (const { endMs } of this.#requests.values()) dueMs = Math.min(dueMs, endMs);
    return dueMs;
  }

  tick(nowMs: number): void {
    if (this.#isOver) return;
    this.#nowMs = nowMs;
    const isLate = this.#patientMs === 0 && nowMs - this.dueMs > LATE_MS;
    this.#patientMs = isLate ? nowMs + 1 : 0;
    if (isLate) return;
    for (const link of [...this.#links]) if (link.dueMs <= nowMs && !link.tick(nowMs)) this.#lose(nowMs, link, true);
    if (this.#wanted > 0 && this.#search.dueMs <= nowMs)
      this.#search.tick(
        nowMs,
        this.#wanted,
        this.#links.map(({ address }) => address),
      );
    this.#fetch(nowMs);
    this.#tickAlone(nowMs);
    for (const [requestId, request] of this.#requests) {
      if (nowMs < request.endMs) continue;
      this.#requests.delete(requestId);
      request.done(false, undefined);
    }
    this.#releaseGuides(nowMs);
  }

  /** Receives a datagram. */
  receive(nowMs: number, from: Address, bytes: Uint8Array): void {
    if (this.#isOver) return;
    this.#nowMs = nowMs;
    this.stats.packetsReceived++;
    this.stats.bytesReceived += bytes.length;
    const body = openPacket(this.#envelope, bytes);
    if (body === undefined || !this.#open(nowMs, from, body)) this.stats.packetsRefused++;
  }

  /**
   * Sends a request to a core member, and retries it at another one if the first is lost. To pin the request to one
   * core member instead, pass a session id from `homes` as `core`.
   *
   * `done` is called once. Returns false when too many requests are in flight, or when the given session has ended.
   */
  request(
    nowMs: number,
    type: number,
    fields: readonly Uint8Array[],
    timeoutMs: number,
    done: LeafAnswerer,
    core?: number,
  ): boolean {
    const link = this.#links.find(({ session }) => session === core);
    if (core !== undefined && !link) return false;
    return this.#begin(nowMs, type, fields, { endMs: nowMs + timeoutMs, done, link, isBound: link !== undefined });
  }

  /** Like request(), for a call that must not run twice. It ends without an answer when its core member is lost. */
  requestOnce(
    nowMs: number,
    type: number,
    fields: readonly Uint8Array[],
    timeoutMs: number,
    done: LeafAnswerer,
  ): boolean {
    return this.#begin(nowMs, type, fields, { endMs: nowMs + timeoutMs, done, link: undefined, isBound: true });
  }

  #begin(nowMs: number, type: number, fields: readonly Uint8Array[], terms: Omit<Request, 'frame'>): boolean {
    if (this.#requests.size >= REQUESTS_MAX) return false;
    const requestId = ++this.#lastRequest;
    const request = { ...terms, frame: encodeFrame(type, requestId, ...fields) };
    this.#requests.set(requestId, request);
    if (request.link) request.link.channel.post(nowMs, request.frame);
    else this.#hand(nowMs, request);
    return true;
  }

  broadcast(nowMs: number, data: Uint8Array, timeoutMs: number, done: LeafAnswerer): boolean {
    const count = this.#broadcasts++;
    const id = idOf(this.#bootId, count);
    this.#seen.add(id);
    if (this.neighbours.length > 0) {
      const isSent = this.#neighbours.broadcast(nowMs, id, data);
      // Report 0 delivered, 0 silent and 0 unconfirmed members, because deliveries to leaves are not counted.
      done(isSent, isSent ? words(0, 0, 0) : bytesOf(TOO_LARGE));
      return true;
    }
    return this.request(nowMs, FRAME.broadcast, [words(this.#bootId, count), data], timeoutMs, done);
  }

  /** Notifies the core members that the leaf is leaving. */
  leave(): void {
    this.#isOver = true;
    this.#neighbours.leave(this.#nowMs, []);
    for (const link of this.#links) link.close();
    this.#links = [];
    for (const { done } of this.#requests.values()) done(false, undefined);
    this.#requests.clear();
  }

  /**
   * The length of the period, ending now, in which we may have missed broadcasts, ms. It reaches back to at most
   * DOUBT_MS before the leaf first attached, because earlier broadcasts were not meant for this leaf.
   */
  get #awayMs(): number {
    if (this.#startedMs === undefined) return 0;
    const heardMs = this.#heardMs ?? this.#startedMs;
    return Math.min(this.#nowMs - this.#startedMs + DOUBT_MS, this.#nowMs - heardMs + SLACK_MS);
  }

  /** How many more core members the leaf is looking for. */
  get #wanted(): number {
    if (!this.#hasPlaces) return Math.max(0, 1 - this.#links.length);
    let count = LINKS;
    for (const { isGuide } of this.#links) if (!isGuide) count--;
    return Math.max(0, count);
  }

  /** Handles a received message. Returns false when it is invalid or comes from an unexpected node. */
  #open(nowMs: number, from: Address, body: Uint8Array): boolean {
    if (body[0] === PEER.partial) return this.#neighbours.receive(nowMs, from, body.subarray(1), this.cores);
    if (body[0] === PEER.cores) return this.#takeAdvice(nowMs, new ByteReader(body.subarray(1)));
    const message = parseLeafMessage(body);
    return message !== undefined && this.#handle(nowMs, from, message);
  }

  #handle(nowMs: number, from: Address, message: LeafMessage): boolean {
    const { kind, number } = message;
    // A hello comes from another leaf that mistakes us for a core member. Reply with the addresses of our core members.
    if (kind === LEAF_MESSAGE.hello) return this.#neighbours.notify(nowMs, from, this.cores);
    if (kind === LEAF_MESSAGE.proof) return this.#onProof(nowMs, from, message);
    if (kind === LEAF_MESSAGE.welcome) return this.#attach(nowMs, from, message);
    if (kind === LEAF_MESSAGE.refused) {
      const isAnswer = number === this.#bootId && this.#search.onAnswer(from) !== undefined;
      if (isAnswer && message.word(0) === REFUSED.nameTaken) this.#port.emit({ type: 'nameTaken', core: from });
      return isAnswer;
    }
    const link = this.#links.find(({ session, address }) => session === number && sameEndpoint(address, from));
    if (link === undefined) return false;
    if (kind === LEAF_MESSAGE.gone) this.#onGone(nowMs, link, message.after(0));
    else if (kind === LEAF_MESSAGE.got) link.channel.onGot(nowMs, message);
    else if (kind === LEAF_MESSAGE.part) return link.channel.onPart(nowMs, message);
    else if (kind === LEAF_MESSAGE.pulse) {
      this.#heardMs = nowMs;
      this.#doubt(nowMs, link, link.onPulse(nowMs, message));
    } else return false;
    return true;
  }

  #onGone(nowMs: number, link: CoreLink, data: Uint8Array): void {
    const hasLeft = data.length > 0;
    if (hasLeft) this.#port.emit({ type: 'farewell', session: link.session, data });
    this.#lose(nowMs, link, hasLeft);
  }

  #onProof(nowMs: number, from: Address, message: LeafMessage): boolean {
    // The sender may be a core member to which we already have a temporary link (CoreLink.isGuide), possibly at another
    // address. Its boot id identifies it. If `from` is one of our preferred addresses, make that link permanent.
    const guide = this.#links.find(({ core, isGuide }) => isGuide && core === message.word(0));
    if (guide && this.#search.prefers(from, LINKS)) guide.isGuide = false;
    const attached = this.#links.map(({ core }) => core);
    return this.#search.onProof(nowMs, from, message, this.#wanted, attached);
  }

  #attach(nowMs: number, from: Address, message: LeafMessage): boolean {
    const core = this.#search.onAnswer(from);
    if (core === undefined) return false;
    const link = new CoreLink(nowMs, from, core, message, {
      timeout: this.#timeout,
      random: () => this.#port.random(),
      send: (to, body) => this.#send(to, body),
      take: (now, by, frame) => this.#take(now, by, frame),
    });
    if (this.#wanted === 0) {
      link.close();
      return true;
    }
    this.#startedMs ??= nowMs;
    this.#links.push(link);
    this.#port.emit({ type: 'attached', core: from });
    this.#aloneMs = undefined;
    this.#neighbours.leave(nowMs, this.cores);
    this.#releaseGuides(nowMs);
    this.#settle(nowMs);
    return true;
  }

  /**
   * Closes the temporary links to seeds (see CoreLink.isGuide) once we are attached to all preferred core members. A
   * link stays open while it has a pending request that cannot be retried elsewhere.
   */
  #releaseGuides(nowMs: number): void {
    if (this.#wanted > 0) return;
    for (const guide of this.#links) {
      if (guide.isGuide && ![...this.#requests.values()].some(({ link, isBound }) => link === guide && isBound))
        this.#end(nowMs, guide);
    }
  }

  /** Call this when a core member does not answer, or does not know us any more. */
  #lose(nowMs: number, link: CoreLink, isSilent: boolean): void {
    this.#end(nowMs, link);
    this.#port.emit({ type: 'detached', core: link.address });
    this.#search.begin(nowMs, isSilent ? link.address : undefined);
    this.#settle(nowMs);
  }

  #end(nowMs: number, link: CoreLink): void {
    this.#links = this.#links.filter((other) => other !== link);
    this.#doubts = this.#doubts.filter((doubt) => doubt.link !== link);
    link.close();
    for (const [requestId, request] of this.#requests) {
      if (request.link !== link) continue;
      request.link = undefined;
      // The member at this link may already have run the request, so mark the retry as a repeat. If a repeated send()
      // fails, #take() reports an unknown outcome, because the first attempt may have delivered the message.
      //
      // Skip the mark when we are merely closing a temporary link to a seed (`isGuide`, and no more links are wanted).
      // That member has not failed, so the retry will have the same outcome as the first attempt.
      if (!link.isGuide || this.#wanted > 0) request.isRepeated = true;
      if (!request.isBound) continue;
      this.#requests.delete(requestId);
      request.done(false, undefined);
    }
    this.#settle(nowMs);
  }

  /** Ensures that one link is eager, meaning that it sends us all broadcasts. Then sends the unassigned requests. */
  #settle(nowMs: number): void {
    const [first] = this.#links;
    if (first && !this.#links.some(({ isEager }) => isEager)) first.makeEager(nowMs);
    for (const request of this.#requests.values()) if (request.link === undefined) this.#hand(nowMs, request);
  }

  #hand(nowMs: number, request: Request): void {
    const eager = this.#links.find(({ isEager }) => isEager);
    request.link = eager?.isGuide && this.#wanted === 0 ? this.#links.find(({ isGuide }) => !isGuide) : eager;
    request.link?.channel.post(nowMs, request.frame);
  }

  #take(nowMs: number, link: CoreLink, bytes: Uint8Array): void {
    const frame = parseFrame(bytes);
    if (frame === undefined) return;
    const { type, requestId, fields } = frame;
    if (type === FRAME.answer) {
      const request = this.#requests.get(requestId);
      this.#requests.delete(requestId);
      const isDone = fields.u8() === OUTCOME.done;
      const mayHaveArrived = !isDone && request?.isRepeated && request.frame[0] === FRAME.send;
      request?.done(isDone, mayHaveArrived ? undefined : fields.rest());
    } else if (type === FRAME.update) {
      if (this.#seen.add(idOf(fields.u32(), fields.u32())))
        this.#port.emit({ type: 'message', from: fields.text(), payload: fields.rest(), via: 'broadcast' });
      else this.stats.copies++;
    } else if (type === FRAME.message) {
      const from = fields.text();
      this.#unicastIds ??= new RecentIds(UNICAST_IDS_MAX);
      if (this.#unicastIds.add(`${requestId} ${from}`))
        this.#port.emit({ type: 'message', from, payload: fields.rest(), via: 'stream' });
    } else if (type === FRAME.places) this.#learn(nowMs, link, fields);
  }

  /** Connects to other leaves after ALONE_MS without a core member, and runs the timers of those connections. */
  #tickAlone(nowMs: number): void {
    if (this.#links.length === 0 && !this.#neighbours.isActive) {
      this.#aloneMs ??= nowMs + ALONE_MS;
      if (nowMs >= this.#aloneMs) {
        this.#aloneMs = undefined;
        this.#neighbours.join(nowMs, this.#search.seeds);
      }
    }
    if (nowMs >= this.#neighbours.dueMs) this.#neighbours.tick(nowMs);
  }

  /** Handles a list of core members that another leaf has sent. */
  #takeAdvice(nowMs: number, fields: ByteReader): boolean {
    const places = placesOf(fields);
    if (this.#links.length > 0 || places.length === 0 || !this.#neighbours.takesAdvice(nowMs)) return false;
    this.#search.places = places;
    this.#search.begin(nowMs);
    return true;
  }

  /**
   * Handles a core member's list of other core members. The list is in our order of preference, which is derived from
   * this leaf's name.
   */
  #learn(nowMs: number, link: CoreLink, fields: ByteReader): void {
    const places = placesOf(fields);
    if (places.length === 0) return;
    this.#search.places = places;
    if (this.#hasPlaces) return;
    this.#hasPlaces = true;
    // If this member is not one of our preferred core members, mark the link as temporary (`isGuide`). It is closed
    // once we are attached to the preferred ones. Otherwise all leaves would stay attached to the few seeds.
    link.isGuide = !this.#search.prefers(link.address, LINKS);
    this.#search.begin(nowMs);
  }

  /**
   * Queues the broadcast ids that a core member has announced. After DOUBT_MS, #fetch() requests those that are still
   * missing. The delay is needed because they may just be in flight.
   */
  #doubt(nowMs: number, link: CoreLink, ids: Uint8Array): void {
    if (ids.length > 0) this.#doubts.push({ link, ids: ids.slice(), dueMs: nowMs + DOUBT_MS });
  }

  /** Requests the announced broadcasts that have still not arrived after DOUBT_MS. */
  #fetch(nowMs: number): void {
    if (this.#doubts.length === 0) return;
    const due = this.#doubts.filter(({ dueMs }) => dueMs <= nowMs);
    this.#doubts = this.#doubts.filter(({ dueMs }) => dueMs > nowMs);
    for (const { link, ids } of due) {
      const missing: Uint8Array[] = [];
      for (let at = 0; at + 8 <= ids.length; at += 8) {
        const id = ids.subarray(at, at + 8);
        if (!this.#seen.has(String.fromCharCode(...id))) missing.push(id);
      }
      if (missing.length > 0) link.channel.post(nowMs, encodeFrame(FRAME.want, 0, ...missing));
    }
  }

  #send(to: Address, body: Uint8Array): void {
    const bytes = encodePacket(this.#envelope, body);
    this.stats.packetsSent++;
    this.stats.bytesSent += bytes.length;
    this.#port.send(to, bytes);
  }
}

import { bytesOf } from '../../../../core/util/bytes.ts';
import type { Prng } from '../../../../core/util/prng.ts';
import type { StateEntry } from '../../reconcile/port.ts';
import type { MapStore } from '../../store/map-store.ts';
import { KEY_SPACE, nodeOf } from '../../store/record.ts';
import type { Arrival } from '../../store/store-types.ts';
import { BODY, RECORDS } from '../body.ts';
import { isFirst, type ReplicaPeers } from '../peers/replica-peers.ts';
import { PushLog, type PushPort } from './push-log.ts';
import { isSentByName, RecordRumors } from './rumors.ts';
import type { SendBudget } from './send-budget.ts';

/** Maximum number of packets of rumors for one member per tick. */
const PACKETS_MAX = 16;
/**
 * Up to this many members get records directly from their origin. In a larger cluster the origin sends them to the
 * slice leaders, each of which forwards them to its group of members (protocol/fast/slice-leaders.ts).
 */
const DIRECT_MAX = 32;
/**
 * The receiver list for a large cluster. The name '' addresses our own engine, which forwards the records to all
 * members through the slice leaders (protocol/fast/slice-leaders.ts).
 */
const SLICES = [''];
/** A record is gossiped RETRANSMIT_MULT * log10(n) times, as in SWIM; 4 is memberlist's value. */
const RETRANSMIT_MULT = 4;
/** A record is gossiped at least min(number of other members, SEND_TO_ALL_MAX) times. */
const SEND_TO_ALL_MAX = 8;
/**
 * During a burst, when more than BURST_RECORDS records are queued, we gossip other members' records only BURST_TIMES
 * times each. A record then misses about 5 % (e^-3) of the members. Anti-entropy repairs that within 1.5 s, and for so
 * many records it is cheaper than further gossip. A burst that goes directly to its receivers takes the PushLog.
 */
const BURST_RECORDS = 128;
const BURST_TIMES = 3;
/** How many times a new record is sent to each other zone, to a different member each time. */
const REMOTE_COPIES = 2;
/** At least this many members get all last writes of a node over TCP. They spread from there. */
export const LAST_COPIES = 3;
/** How long a new record gets to spread in the other zones before we compare the map with them, ms. */
const REMOTE_MS = 600;

export interface SpreaderOptions {
  /** The pause between anti-entropy exchanges, ms. With 0, this node starts none. */
  readonly intervalMs: number;
  /** The time between gossip rounds, ms, and the number of members that each round sends to. */
  readonly gossipMs: number;
  readonly fanout: number;
  readonly packetBytes: number;
}

interface SpreaderPort extends PushPort {
  readonly budget: SendBudget;
  /** Sends a packet to these members, and must copy it. `kind` is BODY.rumors or RECORDS. */
  send(to: readonly string[], kind: number, packet: Uint8Array): void;
  /** Starts an anti-entropy exchange with `peer`. */
  compare(nowMs: number, peer: string): void;
}

/** How a record reaches the other members of our zone. See Spreader. */
type Route = 'once' | 'push' | 'gossip' | 'lateGossip' | 'none';

/**
 * Sends the new records of a map to other members (docs/internals/maps.md). Within our zone, a record takes the first
 * of these routes that fits. It is *ours to spread* if no other member of the zone has it.
 *
 *   the record                                       route        how
 *   came in a download                               none         the others have it, or download it too (*)
 *   is in a map that the ring does not repair        gossip       every member sends it to a few random ones
 *   is ours to spread, to at most DIRECT_MAX members
 *     and is large or part of a burst                push         over TCP to each member (PushLog)
 *     otherwise                                      once         in a packet to each member
 *   is ours to spread, to more members
 *     and is large                                   gossip       by name, so that not all fetch it from us
 *     otherwise                                      once         in a packet through the slice leaders
 *   came in an exchange with its writer              lateGossip   the writer may have reached nobody, or be about to
 *   came by gossip                                   gossip
 *   came in any other way                            none
 *
 *   (*) unless it is ours to spread in a large zone, whose slice leaders are faster
 *
 * Besides, the writer of a record sends REMOTE_COPIES of it to each other zone.
 *
 * A packet is encoded once for all its receivers. Each route sends once per gossip interval. Direct sends and the first
 * copy for another zone go out at once, as long as the SendBudget lasts.
 */
export class Spreader {
  readonly #store: MapStore;
  readonly #peers: ReplicaPeers;
  readonly #options: SpreaderOptions;
  readonly #prng: Prng;
  readonly #port: SpreaderPort;
  readonly pushes: PushLog;
  readonly #once: RecordRumors;
  readonly #gossip: RecordRumors;
  /** Our records that no other zone has been sent yet, and the copies that each zone is still to get. */
  readonly #unshared: RecordRumors;
  readonly #remoteZones = new Map<string, RecordRumors>();
  /** Nothing is sent before this time. */
  #firstMs: number;
  /** When the next direct send, send to other zones, and gossip round can be made without the budget. */
  #onceMs: number;
  #remoteMs: number;
  #gossipMs: number;
  /** The time of the first send if other members turn out to open the map together with us. */
  readonly #settledMs: number;
  #firstPeerCount: number | undefined;
  /** When we compare the map with the other zones. undefined means that the next tick has to plan the comparison. */
  #compareMs: number | undefined = Number.POSITIVE_INFINITY;

  constructor(
    nowMs: number,
    store: MapStore,
    peers: ReplicaPeers,
    options: SpreaderOptions,
    prng: Prng,
    port: SpreaderPort,
  ) {
    this.#store = store;
    this.#peers = peers;
    this.#options = options;
    this.#prng = prng;
    this.#port = port;
    // Delay the first send, because the other members drop messages from a member that has only just joined and that
    // they do not know yet. The jitter keeps nodes that start together from sending together. The delay is
    // so short that slice leaders can forward the first records together with the announcement that we have maps.
    const jitter = prng.unit();
    this.#onceMs = nowMs + Math.ceil(options.gossipMs * (0.05 + jitter / 20));
    this.#settledMs = nowMs + Math.ceil(options.gossipMs * (0.25 + jitter / 2));
    this.#firstMs = this.#onceMs;
    this.#remoteMs = this.#onceMs;
    this.#gossipMs = this.#onceMs;
    this.pushes = new PushLog(store.table, port);
    this.#unshared = new RecordRumors(store);
    this.#once = new RecordRumors(store);
    this.#gossip = new RecordRumors(store);
  }

  get waiting(): number {
    return this.#once.waiting + this.pushes.waiting + this.#gossip.waiting;
  }

  get dropped(): number {
    return this.#once.dropped + this.pushes.dropped + this.#gossip.dropped;
  }

  /** True when a record is sent to each member only once instead of gossiped, because anti-entropy repairs losses. */
  get isRepaired(): boolean {
    return this.#peers.areRepaired && this.#options.fanout > 0 && this.#options.intervalMs > 0;
  }

  /** True when the members of our zone are so few that a record's origin sends it to each of them itself. */
  get isDirect(): boolean {
    return this.#peers.near.size <= DIRECT_MAX;
  }

  /**
   * Queues a record that the store has accepted. `isOrigin` is true when no other member has it, because this node has
   * written or restored it.
   */
  add(slot: number, isOrigin: boolean, arrival?: Arrival, entry = this.#store.read(slot)): void {
    const writer = nodeOf(entry.writer);
    const isOurs = isOrigin || writer === this.#store.node;
    if (isOurs && this.#remoteZones.size > 0) this.#unshared.add(slot, 1);
    this.#planComparison(writer);
    if (this.#peers.near.size === 0) return;
    switch (this.#routeOf(entry, writer, isOrigin, arrival)) {
      case 'once':
        if (!this.#once.add(slot, 1)) this.#port.overflowed();
        break;
      case 'push':
        if (this.#once.waiting > 0) for (const earlier of this.#once.take()) this.pushes.add(earlier);
        this.pushes.add(slot);
        break;
      case 'gossip':
        this.#addGossip(slot, isOurs);
        break;
      case 'lateGossip':
        if (this.#gossip.waiting === 0) this.#gossipMs = (arrival as Arrival).nowMs + 2 * this.#options.gossipMs;
        this.#addGossip(slot, false);
        break;
      default:
    }
  }

  /** The table in the class comment. */
  #routeOf(entry: StateEntry, writer: string, isOrigin: boolean, arrival: Arrival | undefined): Route {
    const isOursToSpread = isOrigin || (arrival !== undefined && this.#isFromOutside(arrival, writer));
    if (arrival?.isDownload && this.#options.intervalMs > 0 && (this.isDirect || !isOursToSpread)) return 'none';
    if (!this.isRepaired) return 'gossip';
    if (isOursToSpread) {
      const isLarge = isSentByName(entry, this.#options.packetBytes);
      if (!this.isDirect) return isLarge ? 'gossip' : 'once';
      return isLarge || this.#once.waiting >= BURST_RECORDS || this.pushes.waiting > 0 ? 'push' : 'once';
    }
    if (arrival?.by === 'exchange' && arrival.peer === writer) return 'lateGossip';
    return arrival?.by === 'gossip' ? 'gossip' : 'none';
  }

  /**
   * Cancels our own sending of the record in this slot. Call it when the record has been forwarded to all members
   * already (through the slice leaders, see protocol/fast/slice-leaders.ts).
   */
  noteSent(slot: number): void {
    if (!this.isRepaired) return;
    this.#gossip.delete(slot);
    this.#once.delete(slot);
  }

  /** Keeps a queue for each receiver and each other zone. Call it when the peers have changed. */
  followPeers(): void {
    const { near, remoteZones } = this.#peers;
    this.pushes.keep((name) => near.has(name));
    for (const zone of this.#remoteZones.keys()) if (!remoteZones.has(zone)) this.#remoteZones.delete(zone);
    for (const zone of remoteZones.keys()) {
      if (this.#remoteZones.has(zone)) continue;
      // This zone is new to us, so it has missed the records that we wrote earlier. Queue all of them for it.
      const rumors = new RecordRumors(this.#store);
      for (const slot of this.#store.group(KEY_SPACE.own, bytesOf(this.#store.node))) rumors.add(slot, REMOTE_COPIES);
      this.#remoteZones.set(zone, rumors);
      this.#planComparison(this.#store.node);
    }
  }

  /**
   * Delays the first send further when peers appear just after the map was opened. More are then likely to follow, and
   * each of them would have to fetch our records in an exchange. Call it in each turn.
   */
  awaitPeers(nowMs: number): void {
    if (nowMs >= this.#settledMs) return;
    this.#firstPeerCount ??= this.#peers.size;
    if (this.#peers.size <= this.#firstPeerCount) return;
    this.#firstMs = this.#settledMs;
    this.#onceMs = Math.max(this.#onceMs, this.#settledMs);
    this.#remoteMs = Math.max(this.#remoteMs, this.#settledMs);
  }

  /** Sends the waiting records without the usual pause, because the replica is about to end. */
  flush(nowMs: number): void {
    this.#onceMs = nowMs;
    this.#remoteMs = nowMs;
    this.#gossipMs = nowMs;
    this.tick(nowMs);
  }

  /**
   * Like flush(), for a node that ends without a handover. Its waiting writes also go over TCP, because the packets of
   * one round carry neither a burst nor a large value.
   */
  sendLast(nowMs: number): void {
    const { near } = this.#peers;
    const { table, node } = this.#store;
    for (const slot of [...this.#once.slots(), ...this.#gossip.slots()])
      if (table.has(slot) && nodeOf(this.#store.read(slot).writer) === node) this.pushes.add(slot);
    if (this.pushes.waiting > 0) this.pushes.release(this.isDirect ? near.names : near.draw(this.#prng, LAST_COPIES));
    this.flush(nowMs);
  }

  /** When tick() is due. */
  get dueMs(): number {
    const gossipMs = this.#gossip.waiting > 0 ? this.#gossipMs : Number.POSITIVE_INFINITY;
    return Math.min(this.#onceDueMs, this.#remoteDueMs, gossipMs, this.#compareMs ?? 0);
  }

  get #onceDueMs(): number {
    if (this.#once.waiting + this.pushes.waiting === 0) return Number.POSITIVE_INFINITY;
    return this.isDirect ? Math.min(this.#onceMs, this.#earlyMs) : this.#onceMs;
  }

  get #remoteDueMs(): number {
    if (this.#unshared.waiting === 0) return this.#hasRemote() ? this.#remoteMs : Number.POSITIVE_INFINITY;
    return this.isRepaired && this.#peers.size <= DIRECT_MAX ? Math.min(this.#remoteMs, this.#earlyMs) : this.#remoteMs;
  }

  /** When records may next be sent ahead of the gossip interval. */
  get #earlyMs(): number {
    return Math.max(this.#firstMs, this.#port.budget.dueMs);
  }

  tick(nowMs: number): void {
    const { fanout, gossipMs } = this.#options;
    const { near, remoteZones } = this.#peers;
    this.#compareMs ??= nowMs + REMOTE_MS;
    if (nowMs >= this.#compareMs) {
      this.#compareMs = Number.POSITIVE_INFINITY;
      for (const zone of remoteZones.values())
        for (const peer of zone.draw(this.#prng, 1)) this.#port.compare(nowMs, peer);
    }
    if (nowMs >= this.#onceDueMs) this.#sendOnce(nowMs);
    if (nowMs >= this.#remoteDueMs) this.#sendRemote(nowMs);
    if (nowMs < this.#gossipMs || this.#gossip.waiting === 0) return;
    this.#gossipMs = nowMs + gossipMs;
    if (this.#gossip.waiting > BURST_RECORDS && this.#gossip.shorten()) this.#port.overflowed();
    if (this.#gossip.waiting > 0) this.#sendRumors(this.#gossip, near.draw(this.#prng, fanout));
  }

  #sendOnce(nowMs: number): void {
    const { near } = this.#peers;
    const to = this.isDirect ? near.names : SLICES;
    if (this.pushes.waiting > 0) this.pushes.release(near.names);
    this.#once.pack(this.#options.packetBytes, PACKETS_MAX, SLICES, (_, packet) => this.#port.send(to, RECORDS, packet));
    // An early send adds one packet per receiver, because the full ones would have been sent anyway.
    if (nowMs < this.#onceMs) this.#port.budget.spend(nowMs, near.size);
    this.#onceMs = nowMs + this.#options.gossipMs;
  }

  /** Only the first copy for another zone is sent early. Further ones follow with the gossip interval. */
  #sendRemote(nowMs: number): void {
    const isEarly = nowMs < this.#remoteMs;
    const slots = this.#unshared.take();
    if (!isEarly) this.#remoteMs = nowMs + this.#options.gossipMs;
    for (const [zone, later] of this.#remoteZones) {
      const peers = this.#peers.remoteZones.get(zone);
      const now = isEarly ? new RecordRumors(this.#store) : later;
      for (const slot of slots) now.add(slot, isEarly ? 1 : REMOTE_COPIES);
      if (!peers || now.waiting === 0) continue;
      this.#sendRumors(now, peers.draw(this.#prng, 1));
      if (!isEarly) continue;
      this.#port.budget.spend(nowMs, peers.size);
      for (const slot of slots) later.add(slot, REMOTE_COPIES - 1);
    }
  }

  /**
   * Plans an exchange with the other zones after `writer` has written a record. The ring does not repair across zones,
   * so one member of the writer's zone (the first by name) checks that the other zones have the record.
   */
  #planComparison(writer: string): void {
    const { near, remoteZones } = this.#peers;
    if (this.#compareMs !== Number.POSITIVE_INFINITY || remoteZones.size === 0 || this.#peers.isRemote(writer)) return;
    if (this.isRepaired && isFirst(this.#store.node, near.names)) this.#compareMs = undefined;
  }

  /**
   * True when we have to spread a record in our zone. That is so when it came from another zone, or from a busy writer
   * of 0.8.0, which sends its records only to the first member by name.
   *
   * It is also so when its writer gossips it to us and is not a known peer yet, because that writer may be in another
   * zone. We learn its zone only with its announcement of maps, which its first record can overtake.
   */
  #isFromOutside({ by, peer }: Arrival, writer: string): boolean {
    return (
      by === 'forward' || this.#peers.isRemote(peer) || (by === 'gossip' && peer === writer && !this.#peers.has(peer))
    );
  }

  #addGossip(slot: number, isOurs: boolean): void {
    const n = this.#peers.near.size + 1;
    const times = Math.max(RETRANSMIT_MULT * Math.ceil(Math.log10(n + 1)), Math.min(n - 1, SEND_TO_ALL_MAX));
    const least = isOurs || n <= SEND_TO_ALL_MAX + 1 ? times : BURST_TIMES;
    if (!this.#gossip.add(slot, least, times - least)) this.#port.overflowed();
  }

  #sendRumors(rumors: RecordRumors, peers: readonly string[]): void {
    rumors.pack(this.#options.packetBytes, PACKETS_MAX, peers, (to, packet) =>
      this.#port.send(to, BODY.rumors, packet),
    );
  }

  #hasRemote(): boolean {
    for (const rumors of this.#remoteZones.values()) if (rumors.waiting > 0) return true;
    return false;
  }
}

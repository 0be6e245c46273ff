import type { Prng } from '../../util/prng.ts';
import { MessageReader, MessageWriter } from '../reconcile/codec.ts';
import { choosePartner } from '../reconcile/partners.ts';
import type { StateEntry, Strategy } from '../reconcile/port.ts';
import { CHECKSUM_FIRST, RANGE } from '../reconcile/strategies.ts';
import type { MapStore } from '../store/map-store.ts';
import { copyEntry } from '../store/record.ts';
import { BODY, RECORDS } from './body.ts';
import { CatchUp } from './catch-up.ts';
import type { ClusterClock } from './cluster-clock.ts';
import { DeletionHistory } from './deletion-history.ts';
import { type ExchangeMode, type ExchangeReport, Exchanges } from './exchanges.ts';
import type { Peer } from './peers.ts';
import { ReplicaPeers } from './replica-peers.ts';
import { type RecordName, readNames, readRumors, writeEntries, writeNames } from './rumors.ts';
import { type Arrival, Spreader, type SpreaderOptions } from './spreader.ts';
import { TombstoneCollector } from './tombstone-collector.ts';

/** Approximate bytes of records for one request by name, and for all requests of one tick. */
const WANTED_BYTES_MAX = 1 << 20;
const GIVEN_BYTES_MAX = 8 << 20;
/** After an exchange that found differences, the next one follows soon, because there may be more, ms. */
const SOON_MS = 1000;
/** A requested record is not requested again for this time, ms. And the most such records. */
const ASKED_MS = 2000;
const ASKED_MAX = 4096;
/** Maximum number of messages that wait while a snapshot is read. */
const HELD_MAX = 256;

export interface ReplicaOptions extends SpreaderOptions {
  /** How to compare two maps; see docs/internals/reconciliation.md. Default checksum-first. */
  readonly strategy: Strategy;
  readonly mode: ExchangeMode;
  /** How long the records of a node are kept after it is gone, ms. */
  readonly ownerTtlMs: number;
  readonly collector: ConstructorParameters<typeof TombstoneCollector>[1];
  /** Only the members of one zone share the map. */
  readonly isLocal: boolean;
  /** Distance of members, to prefer near ones for exchanges. */
  readonly distance?: { readonly exponent: number; readonly of: (peer: string) => number };
}

/** What the replicas of a node share. */
export interface ReplicaNode {
  readonly clock: ClusterClock;
  readonly peers: ReadonlyMap<string, Peer>;
}

/** A peer that has changed, and what it was. */
export type PeerChange = readonly [peer: Peer, before: Peer | undefined];

/** Sends a copy of a message. `kind` is of BODY. With `ticket` ≠ 0, sent() must be called afterwards. */
export type Send = (
  to: readonly string[],
  kind: number,
  body: Uint8Array,
  isReliable: boolean,
  ticket: number,
  isDense: boolean,
) => void;

/** Statistics of the communication between this node's map and the others. */
export interface ReplicaStats {
  /** Messages sent over UDP. */
  packetsSent: number;
  /** Bytes of the messages sent over UDP. */
  packetBytes: number;
  /** Messages sent over TCP. */
  streamsSent: number;
  /** Bytes of the messages sent over TCP. */
  streamBytes: number;
  /** Anti-entropy exchanges that this node opened. */
  exchanges: number;
  /** Those among `exchanges` that were interrupted. */
  exchangesFailed: number;
  /** Applied records that came by gossip. */
  entriesByRumor: number;
  /** Applied records that came by anti-entropy. */
  entriesByExchange: number;
  /** Unreadable messages. */
  messagesRefused: number;
  /** @deprecated Always Number.MAX_SAFE_INTEGER: writes are not limited. */
  readonly writesAllowed: number;
  /** @deprecated Writes of this node between the last two exchanges that it has opened. */
  writesWanted: number;
}

/** All replicas of a thread use it, each during one call. */
const sum = { count: 0, low: 0, high: 0 };

/**
 * One map on one node. It sends new records to others, compares the map with other members, and deletes
 * tombstones that everybody has seen. Like the engine it does no I/O: it gets the time as an argument, passes
 * messages to `send`, and work() is called until nothing is left to do.
 */
export class Replica {
  readonly store: MapStore;
  readonly stats: ReplicaStats = {
    packetsSent: 0,
    packetBytes: 0,
    streamsSent: 0,
    streamBytes: 0,
    exchanges: 0,
    exchangesFailed: 0,
    entriesByRumor: 0,
    entriesByExchange: 0,
    messagesRefused: 0,
    writesAllowed: Number.MAX_SAFE_INTEGER,
    writesWanted: 0,
  };
  readonly spreader: Spreader;
  readonly #options: ReplicaOptions;
  readonly #prng: Prng;
  readonly #send: Send;
  readonly #exchanges: Exchanges;
  readonly #collector: TombstoneCollector;
  readonly #catchUp: CatchUp;
  readonly #history: DeletionHistory;
  readonly #clock: ClusterClock;
  /** Those of the node, also without this map. */
  readonly #peers: ReadonlyMap<string, Peer>;
  readonly #replicaPeers: ReplicaPeers;
  /** The number of replica peers when it last doubled, or the lowest since. */
  #peerCountBefore = 0;
  /** Owners that are no live members, and since when. */
  readonly #absentSince = new Map<string, number>();
  readonly #asked = new Map<string, number>();
  /** When tick() last ran, and when it last renewed the budget for requests. */
  #tickMs: number;
  #renewedMs: number;
  /** The member that follows us on the ring, when our neighbour does not have the map. */
  #next: string | undefined;
  #exchangeAtMs: number;
  #collectAtMs: number;
  #wantsExchange = false;
  #wantsFull = false;
  #writtenBefore = 0;
  #isHandedOver = true;
  /** Bytes that were sent on request since the last tick. */
  #given = 0;
  /** The latest stamp in the oldest restored snapshot; 0 without one. */
  restoredMs = 0;
  /** Number of calls of hold() that are not released, and the messages that wait for that. */
  #holds = 0;
  readonly #held: [from: string, message: Uint8Array][] = [];

  constructor(
    nowMs: number,
    store: MapStore,
    { clock, peers }: ReplicaNode,
    options: ReplicaOptions,
    prng: Prng,
    send: Send,
  ) {
    this.#peers = peers;
    this.#replicaPeers = new ReplicaPeers(peers, options.isLocal);
    this.store = store;
    this.#clock = clock;
    this.#options = options;
    this.#prng = prng;
    this.#send = send;
    this.spreader = new Spreader(nowMs, store, this.#replicaPeers, options, prng, {
      send: (to, kind, packet) => this.#say(to, kind, packet, false, 0),
      overflowed: () => this.#exchangeSoon(),
      compare: (atMs, peer) => this.exchange(atMs, peer),
    });
    this.#exchanges = new Exchanges({
      store,
      packetBytes: options.packetBytes,
      doesUnpack: (peer) => peers.get(peer)?.unpacks === true,
      send: (to, body, ...how) => this.#say(to, BODY.exchange, body, ...how),
      repeat: (to, body) => this.#say(to, BODY.repeated, body, false, 0),
      finished: (report, atMs) => this.#finished(atMs, report),
    });
    this.#collector = new TombstoneCollector(store, options.collector);
    this.#history = new DeletionHistory(nowMs, store, (to, body) => this.#say(to, BODY.purgedWanted, body, false, 0));
    this.#catchUp = new CatchUp(prng, {
      exchange: (atMs, peer, report) => this.exchange(atMs, peer, report, 'pushPull'),
      activeMs: (peer) => this.#exchanges.activeMs(peer),
      isWaiting: () => clock.isVoting || Number.isFinite(this.#history.dueMs),
    });
    this.#tickMs = nowMs;
    this.#renewedMs = nowMs;
    // A random start, so that nodes that start together do not send at the same moments.
    this.#exchangeAtMs = nowMs + Math.floor(prng.unit() * Math.min(SOON_MS, options.intervalMs));
    this.#collectAtMs = nowMs + Math.floor(prng.unit() * options.collector.intervalMs);
  }

  /** Known members that share the map, without this node. */
  get peers(): readonly string[] {
    return this.#replicaPeers.names;
  }

  /** Equal at members whose copies are equal. u32. */
  get checksum(): number {
    this.store.index.sum(0, 0, sum);
    return sum.low;
  }

  /** This member has another checksum. '': ours has changed, and our ring neighbour does not have the map. */
  repair(nowMs: number, peer: string): void {
    if (this.#replicaPeers.include(peer)) this.spreader.followZones();
    if (!this.spreader.isRepaired || this.#holds > 0) return;
    this.#next = peer === '' ? this.#replicaPeers.after(this.store.node) : undefined;
    if (this.#replicaPeers.has(this.#next ?? peer)) this.exchange(nowMs, this.#next ?? peer);
  }

  /** Peers of the node have changed. */
  notePeers(nowMs: number, changes: Iterable<PeerChange>): void {
    const replicaPeers = this.#replicaPeers;
    const hadNobody = replicaPeers.size === 0;
    let isReunion = hadNobody;
    replicaPeers.retry(nowMs);
    for (const [peer, before] of changes) {
      const { name } = peer;
      this.#collector.notePeer(nowMs, peer, replicaPeers.update(name, before));
      if (replicaPeers.has(name)) {
        isReunion ||= before?.isLive === false;
        this.#absentSince.delete(name);
        this.store.setOwnerGone(name, false);
      } else if (this.store.isOwner(name)) this.#expireOwner(nowMs, name);
    }
    this.spreader.followZones();
    if (isReunion) this.#history.noteReunion();
    // This node was alone and now has company, so its copy may be out of date.
    if (hadNobody && replicaPeers.size > 0) this.#exchangeAtMs = Math.min(this.#exchangeAtMs, nowMs);
    // Rumors of the last moments went only to the few members that were known to have the map.
    const hasDoubled = replicaPeers.size > 2 * this.#peerCountBefore;
    if (hasDoubled) this.#exchangeSoon();
    if (hasDoubled || replicaPeers.size < this.#peerCountBefore) this.#peerCountBefore = replicaPeers.size;
  }

  /** A message about this map from another member. */
  receive(nowMs: number, from: string, message: Uint8Array): void {
    if (this.#holds === 0) this.#handle(nowMs, from, message);
    else if (this.#held.push([from, message]) > HELD_MAX) this.#handleHeld(nowMs);
  }

  /**
   * Defers the messages of other members until release(). While a snapshot is being read, we would end the records of
   * our previous process that they send.
   */
  hold(): void {
    this.#holds++;
  }

  release(nowMs: number): void {
    if (--this.#holds === 0) this.#handleHeld(nowMs);
  }

  #handleHeld(nowMs: number): void {
    for (const [from, message] of this.#held.splice(0)) this.#handle(nowMs, from, message);
  }

  #handle(nowMs: number, from: string, message: Uint8Array): void {
    if (this.#replicaPeers.isUnknown(from)) return;
    const body = message.subarray(1);
    // A slice leader need not have the map.
    if (message[0] === RECORDS) {
      this.#hear({ nowMs, peer: from, by: 'slices' }, body);
      return;
    }
    const isChange =
      message[0] === BODY.unknown ? this.#replicaPeers.exclude(nowMs, from) : this.#replicaPeers.include(from);
    if (isChange) this.spreader.followZones();
    switch (message[0]) {
      case BODY.rumors:
        this.#hear({ nowMs, peer: from, by: 'gossip' }, body);
        break;
      case BODY.want:
        this.#sendWanted(from, body);
        break;
      case BODY.exchange:
      case BODY.repeated:
        this.#exchanges.receive(nowMs, from, body, message[0] === BODY.repeated);
        break;
      case BODY.purgedWanted:
        this.#sendPurged(nowMs, from, body);
        break;
      case BODY.purged:
        if (!this.#history.hear(nowMs, from, body)) this.stats.messagesRefused++;
        break;
      case BODY.unknown:
        if (from === this.#next) this.repair(nowMs, '');
        break;
      default:
        this.stats.messagesRefused++;
    }
  }

  /** A stream was written, or writing failed. */
  sent(nowMs: number, ticket: number, isWritten: boolean): void {
    this.#exchanges.sent(nowMs, ticket, isWritten);
  }

  /** Does a piece of the waiting work. Returns false when there is none. */
  work(nowMs: number): boolean {
    const peer = this.#exchanges.nextPeer;
    this.spreader.arrival = peer === undefined ? undefined : { nowMs, peer, by: 'exchange' };
    const hasMore = this.#exchanges.work(nowMs);
    this.spreader.arrival = undefined;
    if (this.#wantsExchange && this.#exchangeAtMs > nowMs + 2 * SOON_MS)
      this.#exchangeAtMs = nowMs + Math.floor(SOON_MS * (1 + this.#prng.unit()));
    this.#wantsExchange = false;
    return this.#catchUp.advance(nowMs, this.#replicaPeers.nearest) || hasMore;
  }

  /** When tick() is due. */
  get dueMs(): number {
    const isIdle = this.#exchanges.isIdle && !this.store.awaitsTime && this.#given === 0;
    const checkMs = isIdle ? Number.POSITIVE_INFINITY : this.#tickMs + SOON_MS;
    const ownMs = Math.min(checkMs, this.#exchangeAtMs, this.#collectAtMs);
    return Math.min(ownMs, this.spreader.dueMs, this.#exchanges.dueMs, this.#history.dueMs);
  }

  /** Does everything that is due. */
  tick(nowMs: number): void {
    const { gossipMs, intervalMs, collector } = this.#options;
    this.store.sweep();
    this.store.restamper.tick(nowMs);
    this.#exchanges.tick(nowMs, (peer) => this.#replicaPeers.has(peer));
    this.#history.tick(nowMs);
    this.#catchUp.advance(nowMs, this.#replicaPeers.nearest);
    this.#tickMs = nowMs;
    if (nowMs >= this.#renewedMs + gossipMs) {
      this.#renewedMs = nowMs;
      this.#given = 0;
    }
    if (nowMs >= this.#collectAtMs) {
      this.#collectAtMs = nowMs + Math.max(1, Math.floor(collector.intervalMs / 4));
      for (const owner of this.store.owners()) this.#expireOwner(nowMs, owner);
      this.#collector.tick(nowMs, this.#replicaPeers.names);
      this.#askMissing(nowMs);
      this.#foldCounters(nowMs);
    }
    if (intervalMs > 0 && nowMs >= this.#exchangeAtMs) {
      // A random time between 0.75 and 1.25 intervals, so that nodes do not act at the same moments.
      this.#exchangeAtMs = nowMs + Math.floor(intervalMs * (0.75 + this.#prng.unit() / 2));
      const peer = this.#partner();
      if (peer !== undefined) this.exchange(nowMs, peer);
    }
    this.spreader.tick(nowMs);
  }

  /**
   * Calls `done` when this copy was compared with three members since it was opened, or with all when there
   * are fewer. Its argument is their number.
   */
  synced(done: (compared: number) => void): void {
    this.#catchUp.wait(done);
  }

  /** Compares with a member now, unless such an exchange is already running. */
  exchange(
    nowMs: number,
    peer: string,
    report?: (report: ExchangeReport) => void,
    mode: ExchangeMode = this.#options.mode,
  ): void {
    if (!report && this.#exchanges.hasExchangeWith(peer)) return;
    const chosen = this.#wantsFull && this.#options.strategy !== CHECKSUM_FIRST ? RANGE : this.#options.strategy;
    this.#wantsFull = false;
    this.stats.exchanges++;
    this.stats.writesWanted = this.store.stats.written - this.#writtenBefore;
    this.#writtenBefore = this.store.stats.written;
    this.#exchanges.begin(nowMs, peer, chosen, mode, this.#prng.next(), report);
  }

  /** We have written something that is of use after we have left. */
  noteWrite(): void {
    this.#isHandedOver = false;
  }

  /** Calls `done` when another member has all our writes, or that has failed. At once when nothing is due. */
  handOver(nowMs: number, done: () => void): void {
    const peers = this.#replicaPeers.nearest;
    if (this.#isHandedOver || peers.length === 0) done();
    else this.exchange(nowMs, peers[this.#prng.below(peers.length)] as string, done, 'pushPull');
    this.#isHandedOver = true;
  }

  /** Our time has jumped, so we may have refused or expired records wrongly. */
  timeStepped(nowMs: number): void {
    this.#catchUp.reset();
    this.#wantsFull = true;
    if (this.#options.intervalMs > 0) this.#exchangeAtMs = nowMs;
  }

  /** Since when we know of every deletion, ms since 1970. */
  historyMs(nowMs: number): number {
    return this.store.wallMs - (nowMs - this.#history.sinceMs);
  }

  close(nowMs: number): void {
    this.#exchanges.close(nowMs);
  }

  #partner(): string | undefined {
    const { distance } = this.#options;
    // All members of a zone together compare about once per interval with another zone.
    const { remoteZones, near } = this.#replicaPeers;
    const isRemote = remoteZones.size > 0 && this.#prng.unit() * (near.size + 1) < 1;
    const { names: peers } = (isRemote && [...remoteZones.values()][this.#prng.below(remoteZones.size)]) || near;
    const choice = distance && {
      exponent: distance.exponent,
      distance: (i: number) => distance.of(peers[i] as string),
    };
    return peers[choosePartner(this.#prng, peers.length, choice)];
  }

  #finished(nowMs: number, report: ExchangeReport): void {
    this.stats.entriesByExchange += report.stats.entriesApplied;
    if (report.needsFull) this.#wantsFull = true;
    if (!report.isOpener) return;
    if (!report.isComplete) this.stats.exchangesFailed++;
    else if (!report.needsFull) this.#history.noteCompared(nowMs, report.peer);
    const { entriesApplied, entriesSent, entriesObsolete } = report.stats;
    const hasFound = entriesApplied + entriesSent + entriesObsolete > 0;
    if (!hasFound && !this.#wantsFull) return;
    this.#exchangeSoon();
  }

  #exchangeSoon(): void {
    this.#wantsExchange = this.#options.intervalMs > 0;
  }

  #hear(arrival: Arrival, body: Uint8Array): void {
    const { nowMs, peer: from } = arrival;
    const rumors = readRumors(body, this.store.table);
    if (typeof rumors === 'string') {
      this.stats.messagesRefused++;
      return;
    }
    const { log } = this.store.table;
    this.store.stats.stale += rumors.copies.length;
    if (arrival.by === 'slices') for (const slot of rumors.copies) this.spreader.noteSent(slot);
    this.spreader.arrival = arrival;
    if (rumors.entries.length > 0) this.stats.entriesByRumor += this.store.apply(nowMs, rumors.entries, []).applied;
    this.spreader.arrival = undefined;
    const wanted = rumors.names.filter(
      ({ writer, sequence }) => !log.isCovered(writer, sequence) && this.#asks(nowMs, writer, sequence),
    );
    if (wanted.length === 0) return;
    const out = new MessageWriter();
    writeNames(out, wanted);
    this.#say(from, BODY.want, out.toBytes(), false, 0);
  }

  #asks(nowMs: number, writer: string, sequence: number): boolean {
    const id = `${sequence} ${writer}`;
    if ((this.#asked.get(id) ?? 0) > nowMs) return false;
    if (this.#asked.size >= ASKED_MAX) this.#asked.clear();
    this.#asked.set(id, nowMs + ASKED_MS);
    return true;
  }

  /** Sends large records to a member that requested them by name. */
  #sendWanted(from: string, body: Uint8Array): void {
    const input = new MessageReader(body);
    const names: RecordName[] = readNames(input);
    if (!input.isComplete()) {
      this.stats.messagesRefused++;
      return;
    }
    const entries: StateEntry[] = [];
    let bytes = 0;
    for (const { writer, sequence } of names) {
      const slot = this.store.table.log.slotOf(writer, sequence);
      // A member that asks for more than this per tick finds the rest in an exchange.
      if (slot < 0 || bytes > WANTED_BYTES_MAX || this.#given > GIVEN_BYTES_MAX) continue;
      const entry = copyEntry(this.store.read(slot));
      bytes += entry.value.length;
      this.#given += entry.value.length;
      entries.push(entry);
    }
    if (entries.length > 0) this.#say(from, BODY.rumors, writeEntries(entries), true, 0);
  }

  #sendPurged(nowMs: number, to: string, request: Uint8Array): void {
    if (this.#given > GIVEN_BYTES_MAX) return;
    const answer = this.#history.answer(nowMs, request);
    this.#given += answer.length;
    this.#say(to, BODY.purged, answer, answer.length > this.#options.packetBytes, 0);
  }

  /** One member folds for all, and only when all members understand a fold. */
  #foldCounters(nowMs: number): void {
    const { node, folds, wallMs } = this.store;
    // After a short uptime, or with an old snapshot, we may lack parts that other members have.
    const knownMs = nowMs - this.#history.sinceMs >= folds.keptMs ? wallMs : Math.min(wallMs, this.restoredMs);
    if (knownMs > 0 && this.#replicaPeers.names.every((name) => name > node))
      folds.fold(knownMs, () => this.#clock.haveAllAnswered(nowMs));
  }

  #expireOwner(nowMs: number, owner: string): void {
    if (owner === this.store.node || this.#replicaPeers.has(owner)) {
      this.#absentSince.delete(owner);
      return;
    }
    const peer = this.#peers.get(owner);
    // If the owner is no longer remembered as a member, count from the moment when we noticed this.
    const sinceMs = peer?.isLive === false ? peer.goneSinceMs : (this.#absentSince.get(owner) ?? nowMs);
    this.#absentSince.set(owner, sinceMs);
    if (nowMs - sinceMs < this.#options.ownerTtlMs) return;
    this.#absentSince.delete(owner);
    this.store.setOwnerGone(owner, true);
  }

  /** A member without a certificate may not have the map. An exchange will show it. */
  #askMissing(nowMs: number): void {
    const { missing } = this.#collector;
    if (missing.length === 0) return;
    const peer = missing[this.#prng.below(missing.length)] as string;
    if (peer !== this.store.node && this.#options.intervalMs > 0) this.exchange(nowMs, peer);
  }

  #say(
    to: string | readonly string[],
    kind: number,
    body: Uint8Array,
    isReliable: boolean,
    ticket: number,
    isDense = false,
  ): void {
    const peers = typeof to === 'string' ? [to] : to;
    this.stats[isReliable ? 'streamsSent' : 'packetsSent'] += peers.length;
    this.stats[isReliable ? 'streamBytes' : 'packetBytes'] += peers.length * (1 + body.length);
    this.#send(peers, kind, body, isReliable, ticket, isDense);
  }
}

import type { MapRecords } from '../kernels/contract.ts';
import { bytesOf, concatBytes } from '../util/bytes.ts';
import { HearsayError } from '../util/errors.ts';
import { Prng } from '../util/prng.ts';
import { hmac } from '../wire/crypto.ts';
import { lastWord, mapIdAt, NOTE, wordBytes } from '../wire/map-notes.ts';
import { type MapOptions, type ResolvedMapOptions, resolveMapOptions } from './map-options.ts';
import { recurringText } from './recurring-text.ts';
import { ReplicatedMap } from './replicated-map.ts';
import { isLaterKind, RECORDS, UNKNOWN_MAP, unknownMap } from './replication/body.ts';
import { ClusterClock } from './replication/cluster-clock.ts';
import { DIRECTORY, DIRECTORY_LIMITS, DIRECTORY_OPTIONS, MapDirectory } from './replication/map-directory.ts';
import type { Peer } from './replication/peers.ts';
import { type PeerChange, Replica } from './replication/replica.ts';
import type { Announced } from './replication/replica-peers.ts';
import { checkLimits, type MapLimits } from './store/limits.ts';
import { MapStore } from './store/map-store.ts';
import { generationOf, nodeOf } from './store/record.ts';

/** Maximum size in bytes of a map's name. Its length has one byte on the wire. */
const MAP_NAME_BYTES_MAX = 255;

/** A message to the replicator of another member. If `id` is not 0, the driver must report the result to sent(). */
export interface StateMessage {
  /** The receiver's name, or '' for an internal message to this node's own gossip engine. */
  readonly to: string;
  readonly bytes: Uint8Array;
  readonly isReliable: boolean;
  /** True when the message is already compressed, so that compressing it again would only take time. */
  readonly isDense: boolean;
  readonly id: number;
}

/** Callbacks for the problems that an operator has to know about. */
export interface MapProblems {
  /** Called for each write that was refused because its writer's clock is too far ahead. */
  readonly clockRefused?: (map: string, node: string, aheadMs: number) => void;
  /** Called when this machine's clock is `errorMs` ahead of the other members', so the maps use their time instead. */
  readonly clockOutvoted?: (errorMs: number) => void;
  /** Called when a member uses maps, but runs a version of hearsay that cannot replicate them with us. */
  readonly cannotShare?: (node: string) => void;
  /**
   * Called when a value is dropped in the background, where there is no write call that could throw an error. `what`
   * names the value and the reason.
   */
  readonly valueRefused?: (map: string, what: string) => void;
  /** Called when this node leaves, and no other member has taken the shared values of a map. */
  readonly notHandedOver?: (map: string, values: number) => void;
}

export interface ReplicatorOptions extends MapProblems {
  /** Name of this node. */
  readonly node: string;
  /**
   * The clock for timeouts and intervals, which is the `nowMs` of all methods: integer ms on a clock that neither jumps
   * nor goes back.
   */
  readonly now: () => number;
  /**
   * The machine's clock: integer ms since 1970. It may be wrong, and
   * it may jump.
   */
  readonly wallMs: () => number;
  /** The kernel that decodes and hashes records. Default: the TypeScript twin. */
  readonly kernel?: MapRecords;
  /** Seed for all random choices. */
  readonly seed: number;
  /** Called when there is something to do: call poll() and work(). */
  readonly wake: () => void;
  /**
   * Called when we see a record whose writer is not yet known as a peer. `openedMs` is when that node opened the map.
   */
  readonly metWriter?: (node: string, openedMs: number) => void;
}

interface OpenMap {
  readonly map: ReplicatedMap;
  readonly replica: Replica;
  /** The map's name with its length prefix. */
  readonly prefix: Uint8Array;
  /** The map's checksum as last reported to the gossip engine, which sends it with its heartbeats. */
  checksum?: number;
}

/**
 * The replicated maps of one node. It does no I/O: the driver passes messages, members and the time, and
 * sends what poll() returns. The same code runs on sockets and in simulations.
 */
export class Replicator {
  readonly #options: ReplicatorOptions;
  readonly #maps = new Map<string, OpenMap>();
  readonly #outgoing: StateMessage[] = [];
  /** Outgoing messages that await a call of sent(), by message id. Each entry names the replica to notify. */
  readonly #tickets = new Map<number, { readonly replica: Replica; readonly ticket: number }>();
  readonly #clock: ClusterClock;
  /** The internal map that records which member has which maps. It is opened together with the first map. */
  #directory: MapDirectory | undefined;
  #lastId = 0;
  /** True once any peer exchanges map checksums with us in ring heartbeats (`Peer.isRepaired`). */
  #hasRing = false;
  readonly #peers = new Map<string, Peer>();
  /** Counts of the messages about maps that are not open here, and of unreadable messages. */
  readonly stats = { unknownMaps: 0, refused: 0 };

  constructor(options: ReplicatorOptions) {
    this.#options = options;
    this.#clock = new ClusterClock(
      {
        ...options,
        ask: (to, body) => this.#note(to, NOTE.clockRequest, body),
        doubted: () => {
          for (const { replica } of this.#maps.values()) replica.store.restamper.doubt();
        },
        stepped: (byMs, isVoted) => {
          for (const { replica } of this.#maps.values()) {
            replica.store.restamper.step(byMs, isVoted);
            replica.timeStepped(options.now());
          }
          options.wake();
        },
        settled: (isConfirmed, errorMs) => {
          for (const { replica } of this.#maps.values()) replica.store.restamper.settle(isConfirmed);
          if (errorMs !== 0) options.clockOutvoted?.(errorMs);
        },
      },
      new Prng(options.seed),
    );
  }

  isOpen(name: string): boolean {
    return this.#maps.has(name);
  }

  /** Opens a map. If it is already open, returns it and ignores `options`. Throws ERR_ARGUMENT_INVALID. */
  open(name: string, options: MapOptions = {}): ReplicatedMap {
    if (name === DIRECTORY)
      throw new HearsayError('ERR_ARGUMENT_INVALID', `map: the name ${JSON.stringify(name)} is reserved; use another`);
    const known = this.#maps.get(name);
    if (known) return known.map;
    const nameBytes = bytesOf(name);
    if (nameBytes.length < 1 || nameBytes.length > MAP_NAME_BYTES_MAX) {
      throw new HearsayError(
        'ERR_ARGUMENT_INVALID',
        `map: expected a name of 1 to ${MAP_NAME_BYTES_MAX} bytes, got ${nameBytes.length}`,
      );
    }
    const [resolved, limits] = [resolveMapOptions(options), checkLimits(options.limits)];
    const seed = (this.#options.seed ^ hash(name)) >>> 0;
    // Open the internal directory map with the same PRNG seed as this map. Both maps then send their first records at
    // the same moment, in one packet.
    this.#directory ??= this.#openDirectory(seed);
    const directory = this.#directory;
    const id = mapIdAt(prefixOf(name), 0);
    directory.announce(id, true);
    const announced: Announced = (peer) => (peer.announces ? directory.openedMs(peer.name, id) : undefined);
    return this.#open(name, resolved, limits, seed, announced, () => directory.announce(id, false));
  }

  #openDirectory(seed: number): MapDirectory {
    const announced: Announced = (peer) => (peer.announces ? 0 : Number.POSITIVE_INFINITY);
    const map = this.#open(DIRECTORY, DIRECTORY_OPTIONS, DIRECTORY_LIMITS, seed, announced, () => {});
    map.onChange(({ owner = '' }) => {
      const peer = this.#peers.get(owner);
      if (!peer) return;
      for (const open of this.#maps.values())
        if (open.map !== map) open.replica.notePeers(this.#options.now(), [[peer, peer]]);
    });
    return new MapDirectory(map.store);
  }

  #open(
    name: string,
    options: ResolvedMapOptions,
    limits: MapLimits,
    seed: number,
    announced: Announced,
    closed: () => void,
  ): ReplicatedMap {
    const { node, now, wallMs, wake, clockRefused, valueRefused } = this.#options;
    const nowMs = now();
    const store = new MapStore({
      node,
      generation: wallMs(),
      wallMs: () => this.#clock.wallMs(),
      hashKey: hashKeyOf(name, options.secret),
      kernel: this.#options.kernel,
      limits,
      driftMaxMs: options.driftMaxMs,
      dormantMax: options.dormantMax,
      retentionMs: options.collector.retentionMs,
      isWatched: () => map.isWatched,
      changed: (change) => map.changes.note(change),
      written: () => map.changes.deliver(),
      conflicted: (conflict) => map.conflicted(conflict),
      full: (limit) => valueRefused?.(name, `a value of another member, which exceeds its limit ${limit}`),
      taken: (entry, isLocal) => {
        if (!isLocal) replica.noteRecord(replica.spreader.arrival?.nowMs ?? now(), entry);
        if (!isLocal && entry.sequence === 1) this.#noteWriter(entry.writer);
        map.observer?.(entry, isLocal);
      },
      clockRefused: (writer, aheadMs) => {
        // Do not warn about the internal directory map, because the warning should name a map that the program knows.
        if (this.#clock.doubt(now()) && name !== DIRECTORY) clockRefused?.(name, writer, aheadMs);
      },
      fresh: (slot, isLocal) => {
        replica.spreader.add(slot, isLocal);
        wake();
      },
    });
    if (this.#clock.isConfirmed) store.restamper.settle(true);
    const prefix = prefixOf(name);
    const replica: Replica = new Replica(
      nowMs,
      store,
      { clock: this.#clock, peers: this.#peers, announced },
      options,
      new Prng(seed),
      (peers, kind, body, isReliable, ticket, isDense) => {
        const id = ticket === 0 ? 0 : this.#idOf(replica, ticket);
        const bytes = messageOf(prefix, kind, body);
        for (const to of peers) this.#push({ to, bytes, isReliable, isDense, id });
      },
    );
    const map: ReplicatedMap = new ReplicatedMap(name, store, replica, {
      now,
      wake,
      forget: () => {
        this.#maps.delete(name);
        if (this.#hasRing) this.#note('', NOTE.checksum, prefix);
        closed();
      },
      mergeRefused: (key, { message }) =>
        valueRefused?.(name, `the merged value of ${JSON.stringify(key)}: ${message}`),
    });
    this.#maps.set(name, { map, replica, prefix });
    replica.notePeers(
      nowMs,
      Array.from(this.#peers.values(), (peer) => [peer, undefined]),
    );
    wake();
    return map;
  }

  /** The peers, by name: other live members that use maps, and members that have failed or left. */
  get peers(): ReadonlyMap<string, Peer> {
    return this.#peers;
  }

  /** Adds these peers, or updates them. */
  setPeers(nowMs: number, peers: readonly Peer[]): void {
    const changes: PeerChange[] = [];
    for (const peer of peers) {
      const { name } = peer;
      if (name === this.#options.node) continue;
      this.#hasRing ||= peer.isRepaired === true;
      changes.push([peer, this.#peers.get(name)]);
      if (peer.isAbsent) this.#peers.delete(name);
      else this.#peers.set(name, peer);
      this.#clock.notePeer(name, peer.isLive);
    }
    for (const { replica } of this.#maps.values()) replica.notePeers(nowMs, changes);
  }

  /** Handles a message from a member. */
  receive(nowMs: number, from: string, message: Uint8Array): void {
    const body = message.subarray(2);
    if (message[0] === 0 && message[1] === NOTE.differs) this.#repair(nowMs, from, lastWord(message, 2));
    else if (from === '' || message[0] !== 0) this.#receiveForMap(nowMs, from, message);
    else if (message[1] === NOTE.map) this.#receiveForMap(nowMs, from, body);
    else if (message[1] === NOTE.records) this.#receiveForMap(nowMs, from, asBody(body.subarray(1)));
    else if (message[1] === NOTE.clockAnswer) this.#clock.hear(nowMs, from, body);
    else if (message[1] === NOTE.clockRequest) {
      const answer = this.#clock.answer(nowMs, body);
      if (answer) this.#note(from, NOTE.clockAnswer, answer);
    } else if (message[1] === NOTE.noLayer) {
      for (const { replica } of this.#maps.values()) replica.receive(nowMs, from, UNKNOWN_MAP);
      this.#options.cannotShare?.(from);
    } else this.stats.refused++;
  }

  #repair(nowMs: number, peer: string, id: number | undefined): void {
    for (const { prefix, replica } of this.#maps.values()) if (mapIdAt(prefix, 0) === id) replica.repair(nowMs, peer);
  }

  #receiveForMap(nowMs: number, from: string, message: Uint8Array): void {
    // Drop the message while our clock may be wrong and is being checked against other members. A later exchange brings
    // its records again. If we applied it now, an incoming record could lose against one of ours that has a wrong
    // timestamp. We would then count the incoming record as seen, and nobody would send it to us again.
    if (this.#clock.awaitsVote(nowMs)) return;
    const length = message[0] ?? 0;
    if (from === '' || length === 0 || message.length < length + 2) {
      this.stats.refused++;
      return;
    }
    const body = message.subarray(1 + length);
    const open = this.#maps.get(recurringText(message, 1, 1 + length));
    if (open) {
      open.replica.receive(nowMs, from, body);
      open.map.changes.deliver();
      return;
    }
    this.stats.unknownMaps++;
    const answer = unknownMap(body);
    if (!answer) return;
    const bytes = concatBytes([message.subarray(0, 1 + length), answer]);
    this.#push({ to: from, bytes, isReliable: false, isDense: false, id: 0 });
  }

  /** Reports the result of sending a message that has an id. */
  sent(nowMs: number, id: number, isWritten: boolean): void {
    const entry = this.#tickets.get(id);
    this.#tickets.delete(id);
    entry?.replica.sent(nowMs, entry.ticket, isWritten);
  }

  /** When to call tick(); undefined without maps. */
  get dueMs(): number | undefined {
    let dueMs: number | undefined;
    for (const { replica } of this.#maps.values()) dueMs = Math.min(dueMs ?? this.#clock.dueMs, replica.dueMs);
    return dueMs;
  }

  tick(nowMs: number): void {
    this.#clock.tick(nowMs);
    for (const { replica } of this.#maps.values()) replica.tick(nowMs);
  }

  /** Does a few ms of pending work, and delivers the resulting change events. Returns true if more work remains. */
  work(nowMs: number): boolean {
    let hasMore = false;
    for (const open of this.#maps.values()) {
      const { map, prefix, replica } = open;
      hasMore = replica.work(nowMs) || hasMore;
      map.changes.deliver();
      if (map.isClosed || !this.#hasRing || replica.checksum === open.checksum) continue;
      open.checksum = replica.checksum;
      this.#note('', NOTE.checksum, concatBytes([prefix, wordBytes(open.checksum)]));
    }
    return hasMore;
  }

  /** The next message to send. */
  poll(): StateMessage | undefined {
    return this.#outgoing.shift();
  }

  /** Calls `done` when each map has been handed to another member, or that has failed. See HandoverRequest. */
  handOver(nowMs: number, idleMs: number, hasCompany: () => boolean, done: () => void): void {
    let left = this.#maps.size + 1;
    const step = (): void => {
      if (--left === 0) done();
    };
    for (const [name, { replica }] of this.#maps) {
      const finish = (isTaken: boolean): void => {
        const { sharedValues } = replica.store.capacity;
        if (!isTaken && sharedValues > 0 && hasCompany()) this.#options.notHandedOver?.(name, sharedValues);
        step();
      };
      replica.handOver(nowMs, { idleMs, hasCompany, done: finish });
    }
    step();
  }

  /** Ends everything that is running. Maps can still be read. */
  close(): void {
    for (const { map } of this.#maps.values()) map.close();
  }

  #noteWriter(writer: string): void {
    const node = nodeOf(writer);
    if (!this.#peers.has(node)) this.#options.metWriter?.(node, generationOf(writer));
  }

  #idOf(replica: Replica, ticket: number): number {
    this.#tickets.set(++this.#lastId, { replica, ticket });
    return this.#lastId;
  }

  #note(to: string, kind: number, body: Uint8Array): void {
    this.#push({ to, bytes: concatBytes([Uint8Array.of(0, kind), body]), isReliable: false, isDense: false, id: 0 });
  }

  #push(message: StateMessage): void {
    this.#outgoing.push(message);
    this.#options.wake();
  }
}

/** A map's name with its length prefix. */
function prefixOf(name: string): Uint8Array {
  const bytes = bytesOf(name);
  return concatBytes([Uint8Array.of(bytes.length), bytes]);
}

function messageOf(prefix: Uint8Array, kind: number, body: Uint8Array): Uint8Array {
  if (kind === RECORDS) return concatBytes([Uint8Array.of(0, NOTE.records, 0), prefix, body]);
  const parts = [prefix, Uint8Array.of(kind), body];
  return concatBytes(isLaterKind(kind) ? [Uint8Array.of(0, NOTE.map), ...parts] : parts);
}

/**
 * Converts the body of a NOTE.records message to the ordinary format of map messages, by inserting the kind byte
 * RECORDS between the map's name and the records.
 */
function asBody(note: Uint8Array): Uint8Array {
  const end = 1 + (note[0] ?? 0);
  return concatBytes([note.subarray(0, end), Uint8Array.of(RECORDS), note.subarray(end)]);
}

/**
 * Derives a hash key of four words from the secret and the map's name. Without a secret anybody can calculate
 * it.
 */
function hashKeyOf(name: string, secret: Uint8Array): Uint32Array {
  const view = new DataView(hmac(secret, `hearsay map ${name}`).slice().buffer);
  return Uint32Array.from([0, 4, 8, 12], (at) => view.getUint32(at, true));
}

/** FNV-1a with an additional mixing step. */
function hash(text: string): number {
  let value = 0x811c9dc5;
  for (let i = 0; i < text.length; i++) value = Math.imul(value ^ text.charCodeAt(i), 0x01000193);
  value = Math.imul(value ^ (value >>> 16), 0x85ebca6b);
  return (value ^ (value >>> 13)) >>> 0;
}

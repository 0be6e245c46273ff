import type { MapRecords } from '../../core/kernels/contract.ts';
import { BoundedMap } from '../../core/util/bounded-map.ts';
import { bytesOf, concatBytes } from '../../core/util/bytes.ts';
import { invalidArgument } from '../../core/util/error-helpers.ts';
import { HearsayError } from '../../core/util/errors.ts';
import { Fifo } from '../../core/util/fifo.ts';
import { HASH_START, hash32 } from '../../core/util/hash.ts';
import { Prng } from '../../core/util/prng.ts';
import { hmac } from '../../core/wire/crypto.ts';
import { CHECKSUMS_MAX } from '../../core/wire/digests.ts';
import { isRecords, mapIdAt, NOTE, SERVICES_MAP } from '../../core/wire/map-notes.ts';
import { DueQueue } from './due-queue.ts';
import { ListenerPace } from './listener-pace.ts';
import { type MapOptions, type ResolvedMapOptions, resolveMapOptions } from './map-options.ts';
import { ParkedMaps } from './parked-maps.ts';
import { recurringText } from './recurring-text.ts';
import { ReplicatedMap } from './replicated-map.ts';
import { BODY, isLaterKind, RECORDS } from './replication/body.ts';
import { ClusterClock } from './replication/cluster-clock.ts';
import type { HandoverOutcome } from './replication/exchange/handover.ts';
import {
  DIRECTORY,
  DIRECTORY_LIMITS,
  DIRECTORY_OPTIONS,
  type Holders,
  MAPS_MAX,
  MapDirectory,
} from './replication/peers/map-directory.ts';
import { PeerGate } from './replication/peers/peer-gate.ts';
import { isReachable, type Peer } from './replication/peers/peers.ts';
import type { Announced } from './replication/peers/replica-peers.ts';
import { PushWindow } from './replication/push/push-window.ts';
import { SendBudget } from './replication/push/send-budget.ts';
import { type PeerChange, Replica, type ReplicaNode, type Sent } from './replication/replica.ts';
import { checkLimits, type MapLimits } from './store/limits.ts';
import { MapStore } from './store/map-store.ts';
import { generationOf, nodeOf } from './store/record.ts';

/** Maximum size in bytes of a map's name. Its length has one byte on the wire. */
const MAP_NAME_BYTES_MAX = 255;
/** Maximum number of maps that one call of tick() or work() serves, so that a burst cannot block the program. */
const MAPS_PER_TURN = 32;
/** Maximum number of exchanges that the maps of a node open with one member at once, of their own accord. */
const RUNNING_MAX = 32;
/** The engine gets a map's checksum at most this often, ms, because each report wakes its thread. */
const CHECKSUM_MS = 50;
const HOLDERS_CACHED = 256;
const NO_BODY = new Uint8Array(0);
/** The maps that most members have. Their routine exchanges are left to the ring (ReplicaOptions.isBuiltIn). */
const BUILT_IN_MAPS: readonly string[] = [DIRECTORY, SERVICES_MAP, 'hearsay.shards'];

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
  /**
   * Called when a value is dropped in the background, where there is no write call that could throw an error. `what`
   * names the value and the reason.
   */
  readonly valueRefused?: (map: string, what: string) => void;
  /** Called once for a map, when its listeners are behind and skip an overwritten value. */
  readonly changesSkipped?: (map: string) => void;
  /** Called when this node leaves, and no other member has taken the shared values of a map. */
  readonly notHandedOver?: (map: string, values: number) => void;
  /** Called when a closed map is dropped, although the members that keep it may lack its last writes. */
  readonly notFlushed?: (map: string) => void;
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
  /** Gives the engine a map's checksum for its heartbeats; undefined when the map has closed. */
  readonly setChecksum?: (mapId: number, checksum: number | undefined) => void;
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
  /** Called when holdersOf() may have another result. */
  readonly holdersChanged?: () => void;
  /** Called with the body of each NOTE.remote. Returns false when it is malformed. */
  readonly remote?: (from: string, body: Uint8Array) => boolean;
}

/** A map that is open, or that is closed and still being handed over. */
interface OpenMap {
  readonly map: ReplicatedMap;
  readonly replica: Replica;
  /** The map's name with its length prefix. */
  readonly prefix: Uint8Array;
  /** The map's checksum as last reported to the gossip engine, which sends it with its heartbeats. */
  checksum?: number;
  /** When the next checksum may be reported. */
  checksumMs: number;
  /** Set while the node waits for this map's handover in order to leave. */
  handedOver?: (() => void) | undefined;
}

/**
 * The replicated maps of one node. It does no I/O: the driver passes messages, members and the time, and
 * sends what poll() returns. The same code runs on sockets and in simulations.
 */
export class Replicator {
  readonly #options: ReplicatorOptions;
  readonly #maps = new Map<string, OpenMap>();
  /** The same maps, by the id of their checksums. Two names may have the same id. */
  readonly #byId = new Map<number, readonly OpenMap[]>();
  /** The maps to which something has happened since their last work(). No turn looks at any other map. */
  readonly #active = new Set<OpenMap>();
  /** When each map needs its next tick. The times of the maps in #unscheduled are outdated. */
  readonly #due = new DueQueue<OpenMap>();
  readonly #unscheduled = new Set<OpenMap>();
  readonly #parked = new ParkedMaps<OpenMap>();
  /** True when a peer, an announcement or the open maps have changed since work() looked at the parked maps. */
  #mayResume = false;
  readonly #outgoing = new Fifo<StateMessage>();
  /** Outgoing messages that await a call of sent(), by message id. Each entry names the replica to notify. */
  readonly #tickets = new Map<number, { readonly open: OpenMap; readonly sent: Sent }>();
  readonly #clock: ClusterClock;
  /** The internal map that records which member has which maps. It is opened together with the first map. */
  #directory: MapDirectory | undefined;
  /** True while something waits for the directory. The registry's map does not. */
  #needsDirectory = false;
  /** The results of holdersOf(), which are valid until a peer or an announcement changes. */
  readonly #holders = new BoundedMap<string, Holders>(HOLDERS_CACHED);
  readonly #gate = new PeerGate(RUNNING_MAX);
  readonly #pushWindow = new PushWindow();
  readonly #budget = new SendBudget();
  readonly #pace: ListenerPace;
  #lastId = 0;
  #isClosed = false;
  /** True once any peer exchanges map checksums with us in ring heartbeats (`Peer.isRepaired`). */
  #hasRing = false;
  readonly #peers = new Map<string, Peer>();
  /** Counts of the messages about maps that are not open here, and of unreadable messages. */
  readonly stats = { unknownMaps: 0, refused: 0 };
  #closes = 0;

  constructor(options: ReplicatorOptions) {
    this.#options = options;
    this.#pace = new ListenerPace(options.now, options.wake);
    this.#clock = new ClusterClock(
      {
        ...options,
        ask: (to, body) => this.#note(to, NOTE.clockRequest, body),
        doubted: () => {
          for (const { replica } of this.#touchAll()) replica.store.restamper.doubt();
        },
        stepped: (byMs, isVoted) => {
          for (const { replica } of this.#touchAll()) {
            replica.store.restamper.step(byMs, isVoted);
            replica.timeStepped(options.now());
          }
        },
        settled: (isConfirmed, errorMs) => {
          for (const { replica } of this.#touchAll()) replica.store.restamper.settle(isConfirmed);
          if (errorMs !== 0) options.clockOutvoted?.(errorMs);
        },
      },
      new Prng(options.seed),
    );
  }

  isOpen(name: string): boolean {
    return this.#maps.get(name)?.map.isClosed === false;
  }

  /** Opens a map, or returns the open one and ignores `options`. Throws ERR_ARGUMENT_INVALID and ERR_MAP_LIMIT. */
  open(name: string, options: MapOptions = {}, isStandby = false): ReplicatedMap {
    if (name === DIRECTORY) throw invalidArgument(`map: the name ${JSON.stringify(name)} is reserved; use another`);
    const known = this.#maps.get(name);
    if (known && !known.map.isClosed) return known.map;
    const nameBytes = bytesOf(name);
    if (nameBytes.length < 1 || nameBytes.length > MAP_NAME_BYTES_MAX) {
      throw invalidArgument(`map: expected a name of 1 to ${MAP_NAME_BYTES_MAX} bytes, got ${nameBytes.length}`);
    }
    const [resolved, limits] = [resolveMapOptions(options), checkLimits(options.limits)];
    if (!known && this.#maps.size + this.#parked.size > MAPS_MAX)
      throw new HearsayError('ERR_MAP_LIMIT', `map: expected at most ${MAPS_MAX} open maps; close() some`);
    const directory = this.#openDirectory(name);
    if (name !== SERVICES_MAP) this.#fetchDirectory();
    if (known) this.#drop(known);
    directory.opened(name, resolved.isLocal, isStandby);
    const { map, replica } = this.#open(name, resolved, limits, name, (peer) => directory.openedMs(peer, name));
    if (known) replica.inherit(known.replica);
    return map;
  }

  /** Ends the handover of a closed map at once. */
  discard(name: string): void {
    const open = this.#maps.get(name);
    if (open?.map.isClosed) this.#drop(open);
  }

  /** Starts to follow which members have which maps. `first` is the map that is about to be opened, if any. */
  #openDirectory(first?: string): MapDirectory {
    if (this.#directory) return this.#directory;
    const announced: Announced = (peer) => peer.startedMs ?? 0;
    // With the same PRNG seed, the directory and the first map send their first records together, in one packet.
    const { map } = this.#open(DIRECTORY, DIRECTORY_OPTIONS, DIRECTORY_LIMITS, first ?? DIRECTORY, announced);
    map.onChange(({ owner = '', key }) => {
      this.#holders.delete(key);
      this.#options.holdersChanged?.();
      this.#reviewParked();
      const [peer, open] = [this.#peers.get(owner), this.#maps.get(key)];
      if (peer && open) this.#touch(open).replica.notePeers(this.#options.now(), [[peer, peer]]);
    });
    this.#directory = new MapDirectory(map.store, first);
    return this.#directory;
  }

  /** Finds the members that have a map, without opening it. */
  holdersOf(name: string): Holders {
    const directory = this.#openDirectory();
    this.#fetchDirectory();
    const holders = this.#holders.get(name) ?? directory.holdersOf(name, this.#peers.values());
    this.#holders.set(name, holders);
    return holders;
  }

  /** Sends a NOTE.remote. */
  sendRemote(to: string, body: Uint8Array): void {
    this.#note(to, NOTE.remote, body, true);
  }

  #open(name: string, options: ResolvedMapOptions, limits: MapLimits, seed: string, announced: Announced): OpenMap {
    const { node, now, wallMs, clockRefused, valueRefused } = this.#options;
    const wake = (): void => void this.#touch(open);
    const isBuiltIn = BUILT_IN_MAPS.includes(name);
    const slowdownMax = (): number => (isBuiltIn ? 1 : Math.ceil(this.#maps.size / CHECKSUMS_MAX));
    const admit: ReplicaNode['admit'] = (peer, start) => {
      const run = (done: () => void): void => {
        wake();
        start(now(), done);
      };
      // The built-in maps do not queue behind those of the program.
      if (isBuiltIn) run(() => {});
      else this.#gate.enter(peer, open, run);
    };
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
      stored: (slot, entry, origin) => {
        const isLocal = origin === 'written';
        const arrival = typeof origin === 'object' ? origin : undefined;
        replica.spreader.add(slot, isLocal, arrival, entry);
        // The message or the exchange that brings a record sees to the map's next turn.
        if (!arrival) wake();
        if (!isLocal) replica.noteRecord(arrival?.nowMs ?? now(), entry, arrival);
        if (!isLocal && entry.sequence === 1) this.#noteWriter(entry.writer);
        map.observer?.(entry, isLocal);
      },
      clockRefused: (writer, aheadMs) => {
        // Do not warn about the internal directory map, because the warning should name a map that the program knows.
        if (this.#clock.doubt(now()) && name !== DIRECTORY) clockRefused?.(name, writer, aheadMs);
      },
    });
    if (this.#clock.isConfirmed) store.restamper.settle(true);
    const prefix = prefixOf(name);
    const replica: Replica = new Replica(
      nowMs,
      store,
      {
        clock: this.#clock,
        peers: this.#peers,
        announced,
        isStandby: (member) => this.#directory?.isStandby(member, name) === true,
        slowdownMax,
        admit,
        pushWindow: this.#pushWindow,
        budget: this.#budget,
      },
      { ...options, isBuiltIn },
      // A map that is opened again must not repeat the ids of its exchanges, which the other members remember.
      new Prng(((this.#options.seed ^ hash(seed)) + this.#closes) >>> 0),
      (peers, kind, body, isReliable, sent, isDense) => {
        const id = sent ? this.#idOf(open, sent) : 0;
        const bytes = messageOf(prefix, kind, body);
        for (const to of peers) this.#push({ to, bytes, isReliable, isDense, id });
      },
    );
    const map: ReplicatedMap = new ReplicatedMap(name, store, replica, {
      now,
      wake,
      closed: () => this.#onClosed(open),
      changesSkipped: () => isBuiltIn || this.#options.changesSkipped?.(name),
      mergeRefused: (key, { message }) =>
        valueRefused?.(name, `the merged value of ${JSON.stringify(key)}: ${message}`),
    });
    const open: OpenMap = { map, replica, prefix, checksumMs: nowMs };
    return this.#add(nowMs, open);
  }

  #add(nowMs: number, open: OpenMap): OpenMap {
    const { map, prefix, replica } = open;
    const id = mapIdAt(prefix, 0);
    this.#maps.set(map.name, open);
    this.#byId.set(id, [...(this.#byId.get(id) ?? []), open]);
    replica.notePeers(
      nowMs,
      Array.from(this.#peers.values(), (peer) => [peer, undefined]),
    );
    return this.#touch(open);
  }

  #onClosed(open: OpenMap): void {
    // The node has stopped, or is leaving and so hands the map over already.
    if (this.#isClosed || open.handedOver) return;
    const { replica } = this.#touch(open);
    replica.handOverClosed(this.#options.now(), (outcome) => {
      this.#drop(open);
      if (outcome === 'failed') this.#noteUnflushed(open);
      else if (outcome === 'last' && replica.failedHolders.length > 0) {
        replica.park();
        this.#parked.add(this.#options.now(), open);
      }
    });
  }

  #noteUnflushed({ map, replica }: OpenMap): void {
    if (replica.store.stats.written > 0) this.#options.notFlushed?.(map.name);
  }

  #reviewParked(): void {
    this.#mayResume = this.#parked.size > 0;
  }

  /** Continues the handover of a parked map, and returns true, if one of its holders has returned with the map. */
  #resume(nowMs: number, parked: OpenMap): boolean {
    const { map, replica } = parked;
    const hasReturned = ({ name, startedMs }: Peer): boolean => {
      const peer = this.#peers.get(name);
      if (!peer || !isReachable(peer) || peer.startedMs !== startedMs) return false;
      return this.#directory?.openedMs(peer, map.name) !== Number.POSITIVE_INFINITY;
    };
    const current = this.#maps.get(map.name);
    if (current?.map.isClosed || !replica.failedHolders.some(hasReturned)) return false;
    if (current) this.#touch(current).replica.inherit(replica);
    else this.#onClosed(this.#add(nowMs, parked));
    return true;
  }

  #drop(open: OpenMap): void {
    const { map, prefix, replica } = open;
    const id = mapIdAt(prefix, 0);
    const others = this.#byId.get(id)?.filter((other) => other !== open) ?? [];
    if (others.length > 0) this.#byId.set(id, others);
    else this.#byId.delete(id);
    this.#maps.delete(map.name);
    this.#closes++;
    this.#reviewParked();
    for (const maps of [this.#active, this.#unscheduled, this.#due]) maps.delete(open);
    this.#gate.forgetMap(open);
    replica.close(this.#options.now());
    open.handedOver?.();
    if (this.#isClosed) return;
    if (this.#hasRing) this.#setChecksum(prefix, undefined);
    this.#directory?.closed(map.name);
  }

  #holds(open: OpenMap): boolean {
    return this.#maps.get(open.map.name) === open;
  }

  /** Notes that a map may have work, or another time for its next tick. */
  #touch(open: OpenMap): OpenMap {
    if (!this.#holds(open)) return open;
    this.#active.add(open);
    this.#unscheduled.add(open);
    this.#options.wake();
    return open;
  }

  #touchAll(): OpenMap[] {
    return Array.from(this.#maps.values(), (open) => this.#touch(open));
  }

  /** The peers, by name: other live members that use maps, and members that have failed or left. */
  get peers(): ReadonlyMap<string, Peer> {
    return this.#peers;
  }

  /** Adds these peers, or updates them. */
  setPeers(nowMs: number, peers: readonly Peer[]): void {
    const changes: PeerChange[] = [];
    this.#reviewParked();
    this.#holders.clear();
    this.#options.holdersChanged?.();
    for (const peer of peers) {
      const { name } = peer;
      if (name === this.#options.node) continue;
      this.#hasRing ||= peer.isRepaired === true;
      changes.push([peer, this.#peers.get(name)]);
      if (peer.isAbsent) this.#peers.delete(name);
      else this.#peers.set(name, peer);
      if (!isReachable(peer)) for (const gate of [this.#gate, this.#pushWindow]) gate.forgetPeer(name);
      this.#clock.notePeer(name, isReachable(peer));
    }
    for (const { replica } of this.#touchAll()) replica.notePeers(nowMs, changes);
  }

  /** Handles a message from a member. */
  receive(nowMs: number, from: string, message: Uint8Array): void {
    const body = message.subarray(2);
    if (!isRecords(message)) this.#options.wake();
    if (from === '' || message[0] !== 0) this.#receiveForMap(nowMs, from, message);
    else if (message[1] === NOTE.map) this.#receiveForMap(nowMs, from, body);
    else if (message[1] === NOTE.records) this.#receiveForMap(nowMs, from, body.subarray(1), RECORDS);
    else if (message[1] === NOTE.clockAnswer) this.#clock.hear(nowMs, from, body);
    else if (message[1] === NOTE.clockRequest) {
      const answer = this.#clock.answer(nowMs, body);
      if (answer) this.#note(from, NOTE.clockAnswer, answer);
    } else if (message[1] !== NOTE.remote || this.#options.remote?.(from, body) !== true) this.stats.refused++;
  }

  /** Call this when no further message waits for receive(). */
  noteCaughtUp(): void {
    this.#pace.noteCaughtUp();
  }

  /** @internal Called when our ring successor has another checksum for the map with this id, or none (undefined). */
  repair(nowMs: number, peer: string | undefined, id: number): void {
    for (const open of this.#byId.get(id) ?? []) {
      const { replica } = this.#touch(open);
      if (peer === undefined) replica.repairPastSuccessor(nowMs);
      else replica.repair(nowMs, peer);
    }
  }

  /** The message's kind follows the map's name, unless its note implies it. */
  #receiveForMap(nowMs: number, from: string, message: Uint8Array, impliedKind?: number, wasDeferred = false): void {
    // Drop the message while our clock may be wrong and is being checked against other members. A later exchange brings
    // its records again. If we applied it now, an incoming record could lose against one of ours that has a wrong
    // timestamp. We would then count the incoming record as seen, and nobody would send it to us again.
    if (this.#clock.awaitsVote(nowMs)) return;
    const length = message[0] ?? 0;
    const bodyAt = length + (impliedKind === undefined ? 2 : 1);
    if (from === '' || length === 0 || message.length < bodyAt) {
      this.stats.refused++;
      return;
    }
    const kind = impliedKind ?? (message[1 + length] as number);
    const body = message.subarray(bodyAt);
    const open = this.#maps.get(recurringText(message, 1, 1 + length));
    if (open && !wasDeferred && this.#pace.isBehind(open.map.changes)) {
      this.#defer(open, from, message, impliedKind);
      return;
    }
    if (open) {
      // Records need no turn of their own when one is about to report the checksum anyway.
      if (kind !== RECORDS || this.#checksumDueMs(open) > nowMs + CHECKSUM_MS) this.#touch(open);
      open.replica.receive(nowMs, from, kind, body);
      // The map may have been reopened since, and is then not the one whose changes the backlog delivers.
      if (wasDeferred) this.#touch(open);
      else this.#pace.deliver(open.map.changes);
      return;
    }
    this.stats.unknownMaps++;
    if (kind === BODY.unknown) return;
    const bytes = messageOf(message.subarray(0, 1 + length), BODY.unknown, NO_BODY);
    this.#push({ to: from, bytes, isReliable: false, isDense: false, id: 0 });
  }

  #defer({ map }: OpenMap, from: string, message: Uint8Array, impliedKind: number | undefined): void {
    this.#pace.defer(map.changes, message, (copy) =>
      this.#receiveForMap(this.#options.now(), from, copy, impliedKind, true),
    );
  }

  /** Reports the result of sending a message that has an id. */
  sent(nowMs: number, id: number, isWritten: boolean): void {
    const entry = this.#tickets.get(id);
    this.#tickets.delete(id);
    if (entry) this.#touch(entry.open);
    entry?.sent(nowMs, isWritten);
  }

  /** When to call tick(); undefined without maps. */
  get dueMs(): number | undefined {
    this.#schedule();
    return this.#maps.size > 0 ? Math.min(this.#clock.dueMs, this.#due.dueMs, this.#parked.dueMs) : undefined;
  }

  #schedule(): void {
    for (const open of this.#unscheduled) this.#due.set(open, Math.min(open.replica.dueMs, this.#checksumDueMs(open)));
    this.#unscheduled.clear();
  }

  #checksumDueMs({ replica, checksum, checksumMs }: OpenMap): number {
    return this.#hasRing && replica.checksum !== checksum ? checksumMs : Number.POSITIVE_INFINITY;
  }

  tick(nowMs: number): void {
    this.#clock.tick(nowMs);
    for (const open of this.#parked.takeExpired(nowMs)) this.#noteUnflushed(open);
    this.#schedule();
    for (let left = MAPS_PER_TURN; left > 0; left--) {
      const open = this.#due.take(nowMs);
      if (!open) break;
      this.#touch(open).replica.tick(nowMs);
    }
  }

  /** True when work() has something to do. */
  get hasWork(): boolean {
    return this.#active.size > 0 || this.#pace.hasWork;
  }

  /** Does a few ms of pending work, and delivers the resulting change events. Returns true if more work remains. */
  work(nowMs: number): boolean {
    let left = Math.min(MAPS_PER_TURN, this.#active.size);
    for (const open of this.#active) {
      if (left-- === 0) break;
      this.#workOn(nowMs, open);
    }
    if (this.#needsDirectory) this.#fetchDirectory();
    if (this.#mayResume) {
      this.#mayResume = false;
      this.#parked.offer((open) => this.#resume(nowMs, open));
    }
    this.#pace.work(nowMs);
    return this.hasWork;
  }

  /** Stops presuming that every member has every map, as soon as the directory has caught up. */
  #fetchDirectory(): void {
    const [directory, open, nowMs] = [this.#directory, this.#maps.get(DIRECTORY), this.#options.now()];
    if (!directory || !open || directory.isFetched) return;
    directory.isFetched = open.replica.catchUp(nowMs);
    this.#needsDirectory = !directory.isFetched;
    this.#unscheduled.add(open);
    if (!directory.isFetched) return;
    this.#holders.clear();
    // The copy marks the change as no new announcement, which would override what the peer's messages have shown.
    const changes = Array.from(this.#peers.values(), (peer): PeerChange => [peer, { ...peer }]);
    for (const { replica } of this.#touchAll()) replica.notePeers(nowMs, changes);
  }

  #workOn(nowMs: number, open: OpenMap): void {
    const { map, prefix, replica } = open;
    this.#unscheduled.add(open);
    const hasMore = replica.work(nowMs);
    this.#active.delete(open);
    if (hasMore) this.#touch(open);
    if (this.#holds(open) && nowMs >= this.#checksumDueMs(open)) {
      open.checksumMs = nowMs + CHECKSUM_MS;
      open.checksum = replica.checksum;
      this.#setChecksum(prefix, open.checksum);
    }
    try {
      map.changes.deliver();
    } catch (error) {
      // A listener has thrown, and further events may wait.
      this.#touch(open);
      throw error;
    }
  }

  /** The next message to send. */
  poll(): StateMessage | undefined {
    return this.#outgoing.shift();
  }

  /**
   * Calls `done` when each map has been handed to another member, or that has failed. `hasCompany` is true when the
   * cluster has another live member besides the given ones.
   */
  handOver(
    nowMs: number,
    mayGetSuccessor: () => boolean,
    hasCompany: (leaving: ReadonlySet<string>) => boolean,
    done: () => void,
  ): void {
    let left = this.#maps.size + 1;
    const step = (): void => {
      if (--left === 0) done();
    };
    for (const open of this.#touchAll()) {
      const { map, replica } = open;
      open.handedOver = () => {
        open.handedOver = undefined;
        step();
      };
      const finish = (outcome: HandoverOutcome, leaving: ReadonlySet<string> = new Set()): void => {
        const { sharedValues } = replica.store.capacity;
        // A program that closes the last replica of a map means to end it.
        const isLost = outcome === 'failed' || (outcome === 'last' && !map.isClosed);
        if (isLost && sharedValues > 0 && hasCompany(leaving)) this.#options.notHandedOver?.(map.name, sharedValues);
        open.handedOver?.();
      };
      replica.handOver(nowMs, { mayGetSuccessor, done: finish });
    }
    step();
  }

  /** Sends the writes that wait for their turn, because the node is about to end. */
  sendLast(nowMs: number): void {
    for (const { replica } of this.#touchAll()) replica.sendLast(nowMs);
  }

  /** Ends everything that is running. Maps can still be read. */
  close(): void {
    // A listener may use the other maps.
    for (const { map } of this.#maps.values()) map.changes.flush();
    this.#isClosed = true;
    for (const open of this.#maps.values()) {
      open.map.close();
      this.#drop(open);
    }
  }

  #noteWriter(writer: string): void {
    const node = nodeOf(writer);
    if (!this.#peers.has(node)) this.#options.metWriter?.(node, generationOf(writer));
  }

  #idOf(open: OpenMap, sent: Sent): number {
    this.#tickets.set(++this.#lastId, { open, sent });
    return this.#lastId;
  }

  #setChecksum(prefix: Uint8Array, checksum: number | undefined): void {
    this.#options.setChecksum?.(mapIdAt(prefix, 0), checksum);
    this.#options.wake();
  }

  #note(to: string, kind: number, body: Uint8Array, isReliable = false): void {
    this.#push({ to, bytes: concatBytes([Uint8Array.of(0, kind), body]), isReliable, isDense: false, id: 0 });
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
 * Derives a hash key of four words from the secret and the map's name. Without a secret anybody can calculate
 * it.
 */
function hashKeyOf(name: string, secret: Uint8Array): Uint32Array {
  const view = new DataView(hmac(secret, `hearsay map ${name}`).slice().buffer);
  return Uint32Array.from([0, 4, 8, 12], (at) => view.getUint32(at, true));
}

/** FNV-1a with an additional mixing step. */
function hash(text: string): number {
  let value = hash32(HASH_START, text);
  value = Math.imul(value ^ (value >>> 16), 0x85ebca6b);
  return (value ^ (value >>> 13)) >>> 0;
}

import { monitorEventLoopDelay, performance } from 'node:perf_hooks';
import { FailedMembers } from '../../core/driver/failed-members.ts';
import { NodeDriver } from '../../core/driver/node-driver.ts';
import { localJobs } from '../../core/driver/world.ts';
import { preloadMembersLike } from '../../core/kernels/arenas/preload-members.ts';
import { type Backend, chooseBackend } from '../../core/kernels/backend.ts';
import type { EngineKernels } from '../../core/kernels/contract.ts';
import { type EngineConfig, PROFILES } from '../../core/protocol/base/config.ts';
import { envelopeOptionsOf } from '../../core/protocol/base/derived.ts';
import type { GossipEvent } from '../../core/protocol/base/types.ts';
import { GossipEngine } from '../../core/protocol/engine.ts';
import { busyPauseMs } from '../../core/protocol/fast/two-hop.ts';
import { HeartbeatTable } from '../../core/transport/heartbeat-table.ts';
import { pollByTimer } from '../../core/transport/heartbeat-timer.ts';
import type { PacketHandlers } from '../../core/transport/packet-socket.ts';
import type { StreamConnection } from '../../core/transport/stream-connection.ts';
import type { Address } from '../../core/util/address.ts';
import { Prng } from '../../core/util/prng.ts';
import { addonEnvelope } from '../../core/wire/addon-envelope.ts';
import { STATUS } from '../../core/wire/constants.ts';
import { systemNonces } from '../../core/wire/crypto.ts';
import { Keyring } from '../../core/wire/keyring.ts';
import { broadcast } from '../../features/layers/broadcast/index.ts';
import { zones as zoneLayer } from '../../features/layers/zones/index.ts';
import { addressOf, FIRST_IP, indexOf, metaOfNode, nameOf, zoneOfNode } from './addresses.ts';
import { Broadcasts, timedMessage } from './broadcasts.ts';
import { suspectFalsely } from './false-suspicion.ts';
import { Faults } from './faults.ts';
import { introduction, stateOf } from './introduction.ts';
import { type LoadNode, NEVER_MS } from './load-node.ts';
import { type ThreadWorld, WorldOfNode } from './node-world.ts';
import { Scheduler } from './scheduler.ts';
import { clockOf, Stopwatch } from './stopwatch.ts';
import { Tally } from './tally.ts';
import { ThreadProgress } from './thread-progress.ts';
import { PASS_PACKETS, ThreadSockets } from './thread-sockets.ts';
import type { Fault, Sample, ThreadInput } from './types.ts';
import { noteView, viewSizes } from './view.ts';

/** The methods of a LoadThread that the coordinator calls. */
type Command = Exclude<keyof LoadThread, 'bind' | 'sample'>;

/**
 * Messages from the coordinator to a thread: a method and its arguments. Times are ms of the clock that all threads share
 * (performance.timeOrigin + performance.now()).
 */
export type ToThread =
  | { [Name in Command]: [name: Name, ...args: Parameters<LoadThread[Name]>] }[Command]
  | [name: 'sample', id: number, isFull: boolean];

/**
 * Runs one thread's share of the nodes of a load test. Each node uses the production engine and driver, and all share a
 * clock.
 */
export class LoadThread {
  readonly #input: ThreadInput;
  readonly #backend: Backend;
  readonly #keyring: Keyring | undefined;
  readonly #nodes: LoadNode[] = [];
  /** This thread's nodes, by their index in the whole load test. Nodes of other threads are undefined. */
  readonly #byIndex: (LoadNode | undefined)[];
  readonly #scheduler: Scheduler;
  readonly #heartbeats: HeartbeatTable;
  readonly #progress: ThreadProgress;
  #lagMs = 0;
  #mayHaveSilences = false;
  #stopHeartbeats: (() => void) | undefined;
  readonly #time = new Stopwatch(() => performance.now());
  readonly #luck: Prng;
  readonly #clock = clockOf(this.#time);
  readonly #delay = monitorEventLoopDelay({ resolution: 5 });
  readonly #sockets: ThreadSockets;
  #ports: readonly number[] = [];
  #timer: NodeJS.Timeout | undefined;
  #world: ThreadWorld | undefined;
  /** When the present batch of packets began to be handled. */
  #packetsMs: number | undefined;
  #isTurnPlanned = false;
  readonly #faults = new Faults();
  readonly #tally: Tally;
  /** The nodes that some node of this thread has declared dead. */
  readonly #failed = new FailedMembers();
  readonly #broadcasts = new Broadcasts();
  #dropsBefore = 0;
  #sentBefore = 0;
  /** The number of packets that the sockets have delivered to #receive(). */
  #received = 0;
  /**
   * The number of received packets at the last call of #fireTimers(). If few have arrived since, that method assumes
   * that the sockets have no backlog.
   */
  #receivedBefore = 0;
  #pendingJoins: LoadNode[] = [];
  readonly #joinDone = new Map<LoadNode, { readonly request: number; readonly next: () => void }>();
  readonly #rejoiner: NodeJS.Timeout;
  #stopped = false;

  constructor(input: ThreadInput) {
    this.#input = input;
    this.#sockets = new ThreadSockets(input, {
      handlers: (index) => this.#handlers(index),
      accept: (connection, index) => this.#accept(connection, index),
    });
    this.#tally = new Tally(input.nodes, (index) =>
      this.#failed.add({ name: nameOf(index), address: addressOf(index, this.#ports), startedMs: 0 }, this.#now()),
    );
    this.#byIndex = Array.from({ length: input.nodes });
    this.#scheduler = new Scheduler(this.#now());
    this.#heartbeats = new HeartbeatTable({
      rows: input.nodes,
      packetBytes: HEARTBEAT_BYTES,
      firstIp: FIRST_IP,
      stepMs: STEP_MS,
    });
    this.#progress = new ThreadProgress(input.progress, input.index);
    this.#backend = chooseBackend(input.backend);
    this.#keyring = input.key && Keyring.create([], input.key).useCiphers(this.#backend.createCipher);
    this.#luck = new Prng(input.seed ^ (input.index * 7919));
    this.#delay.enable();
    this.#rejoiner = setInterval(() => this.#rejoin(), REJOIN_LOOK_MS);
  }

  /** Binds the sockets. `ports` has one port if this thread's nodes share a socket, or else one for each node. */
  async bind(): Promise<{ readonly ports: readonly number[]; readonly packets: 'dgram' | 'batched' }> {
    const ports = await this.#sockets.bind();
    return { ports, packets: this.#sockets.shared ? 'batched' : 'dgram' };
  }

  /** Creates the nodes and starts them. They do not know each other. */
  start(ports: readonly number[]): void {
    this.#ports = ports;
    this.#sockets.ports = ports;
    const { index: first, nodes, threads } = this.#input;
    this.#keepHeartbeats();
    for (let index = first; index < nodes; index += threads) {
      const node = this.#startEngine(index, 0, this.#makeKernels(index, 0, this.#nodes[0]?.kernels));
      this.#nodes.push(node);
      this.#byIndex[node.index] = node;
    }
    // Creating thousands of nodes takes long, so start them only after all are created. Otherwise their timers would be
    // late.
    for (const { driver, engine } of this.#nodes) driver.turn((now) => engine.start(now));
    this.#wake();
  }

  #keepHeartbeats(): void {
    const alarm = (): void => {
      this.#mayHaveSilences = true;
    };
    const heartbeats = { board: this.#heartbeats, now: () => this.#now(), alarm };
    this.#heartbeats.setClock(this.#time.nowMs);
    if (this.#sockets.shared) this.#sockets.shared.keepHeartbeats(heartbeats);
    else this.#stopHeartbeats = pollByTimer(heartbeats, (index, to, packet) => this.#world?.send(index, to, packet));
  }

  /** Creates the engine and the driver for a start or restart of a node. */
  #startEngine(index: number, seed: number, kernels: EngineKernels): LoadNode {
    const engine = this.#makeEngine(index, seed, kernels);
    this.#world ??= this.#makeWorld(kernels);
    this.#sockets.shared?.useFastPath(index, kernels.table, addonEnvelope(envelopeOptionsOf(engine.config, kernels)));
    return {
      index,
      pausedUntilMs: 0,
      held: [],
      engine,
      driver: new NodeDriver(engine, new WorldOfNode(this.#world, index)),
      kernels,
      isUp: true,
      dueMs: NEVER_MS,
      urgentMs: NEVER_MS,
      periodicMs: NEVER_MS,
      isLeader: false,
      journalRead: 0,
      viewSize: 0,
      digest: 0,
      hasUpdates: false,
      packetsBefore: 0,
      bytesBefore: 0,
    };
  }

  #rngSeed(index: number, seed: number): number {
    return (this.#input.seed + index + seed * this.#input.nodes) >>> 0;
  }

  #makeKernels(index: number, seed: number, shared: EngineKernels | undefined): EngineKernels {
    const rngSeed = this.#rngSeed(index, seed);
    // V8 collects the whole heap after every 64 MB of new buffers, unless they are shared memory.
    return this.#backend.createEngineKernels({
      rngSeed,
      compact: true,
      shared: true,
      maxMembers: this.#input.nodes,
      ...shared,
    });
  }

  #makeEngine(index: number, seed: number, kernels: EngineKernels): GossipEngine {
    const { profile, tuning, zones } = this.#input;
    const meta = metaOfNode(index, zones);
    const config: EngineConfig = PROFILES[profile]({
      // No compression: thousands of nodes share a few threads, so compressing their states would take most of the CPU
      // time.
      compression: false,
      layers: [{ kind: broadcast }, ...(meta ? [{ kind: zoneLayer }] : [])],
      ...(meta && { meta }),
      sharesProcess: true,
      // Give all nodes the same hash key from the start; otherwise they would agree on one only after some exchanges.
      // The nodes of a thread share one store of names, which caches hashes for a single key, so nodes with different
      // keys would keep overwriting that cache.
      syncKey: Uint32Array.of(this.#input.seed, 0, 0, 0),
      heartbeats: this.#heartbeats.keeper(index),
      keyring: this.#keyring,
      ...tuning,
      memberEvents: [],
      memberLog: { append() {}, appendAll() {}, copy: () => this.#readJournal(index, this.#now()) },
      startedMs: seed === 0 ? this.#input.startedMs : Date.now(),
      nonces: NONCES,
      name: nameOf(index),
      address: addressOf(index, this.#ports),
      rngSeed: this.#rngSeed(index, seed),
    });
    return new GossipEngine(config, kernels);
  }

  /**
   * Makes all nodes know each other at once: one node merges all others, and the rest get copies of its
   * table. This takes long, so the clock of the nodes is paused until go(), and none of their timers is
   * late.
   */
  preloadMembers(): void {
    const [first, ...others] = this.#nodes;
    if (!first) return;
    const { nodes, zones } = this.#input;
    const message = introduction(nodes, this.#ports, stateOf(first.engine), zones);
    let nowMs = this.#now();
    first.engine.handleStream(nowMs, first.engine.config.address, message);
    // A large state is merged in several turns.
    const limitMs = nowMs + MERGE_MS_MAX;
    while (first.engine.memberCount < nodes && nowMs < limitMs) first.engine.handleTimeout(++nowMs);
    if (first.engine.memberCount < nodes)
      throw new Error(`only ${first.engine.memberCount} of ${nodes} members were merged`);
    while (first.engine.pollEvent()) {
      // Discard the events about the preloaded members.
    }
    this.#time.stop(nowMs);
    this.#heartbeats.setClock(nowMs, false);
    const firstOfZone = new Map<string | undefined, GossipEngine>();
    const onWritten = ({ index, driver, engine }: LoadNode): void => {
      const zone = zoneOfNode(index, zones);
      driver.turn((now) => engine.tableWritten(now, firstOfZone.get(zone)));
      if (!firstOfZone.has(zone)) firstOfZone.set(zone, engine);
    };
    preloadMembersLike(
      first.kernels,
      others.map(({ kernels }) => kernels),
      (i) => onWritten(others[i] as LoadNode),
    );
    // It has merged the members instead, so it has not heard from them, and counts them differently.
    first.driver.turn((now) => first.engine.tableWritten(now));
    this.#nodes.forEach(noteView);
  }

  /** Restarts the nodes' clock. Call this on all threads at the same time, or some members will appear dead. */
  go(): void {
    this.#time.go();
    this.#heartbeats.setClock(this.#time.nowMs);
  }

  /** Lets each node join through one of the seeds. At most `atOnce` joins run at the same time. */
  join(seeds: readonly number[], atOnce: number): void {
    this.#pendingJoins = this.#nodes.filter(({ index }) => !seeds.includes(index));
    const next = (): void => {
      const node = this.#pendingJoins.shift();
      if (!node || this.#stopped) return;
      const seed = seeds[this.#luck.below(seeds.length)] as number;
      node.driver.turn((now) => {
        const request = node.engine.join(now, [addressOf(seed, this.#ports)]);
        this.#joinDone.set(node, { request, next });
      });
    };
    for (let i = 0; i < atOnce; i++) next();
  }

  kill(indices: readonly number[], atMs: number): void {
    for (const index of indices) {
      this.#tally.killed(index, atMs);
      const node = this.#byIndex[index];
      if (!node) continue;
      this.#scheduler.kill(node);
      this.#heartbeats.stop(index);
      node.driver.stop();
    }
  }

  restart(indices: readonly number[], seed: number): void {
    for (const index of indices) {
      this.#tally.restarted(index, this.#incarnationOf(index));
      const node = this.#byIndex[index];
      if (!node) continue;
      const started = this.#startEngine(index, 1 + seed, this.#makeKernels(index, 1 + seed, node.kernels));
      node.driver.stop();
      Object.assign(node, started);
      const peers = Array.from({ length: 3 }, () => addressOf(this.#luck.below(this.#input.nodes), this.#ports));
      node.driver.turn((now) => {
        node.engine.start(now);
        node.engine.join(now, peers);
      });
    }
  }

  pause(indices: readonly number[], ms: number): void {
    for (const index of indices) {
      const node = this.#byIndex[index];
      if (!node) continue;
      this.#scheduler.pause(node, this.#now() + ms);
      this.#heartbeats.pause(index, node.pausedUntilMs);
    }
  }

  suspect(indices: readonly number[]): void {
    for (const node of indices.flatMap((index) => this.#byIndex[index] ?? []))
      node.driver.turn((nowMs) => suspectFalsely(node.engine, nowMs));
  }

  setFault(fault: Fault | undefined): void {
    this.#faults.set(fault);
    this.#heartbeats.isBypassed = fault !== undefined;
    this.#tally.expect(fault, (index) => this.#incarnationOf(index));
  }

  /** Makes the node with this index broadcast a message. Does nothing when the node belongs to another thread. */
  broadcast(index: number): void {
    const node = this.#byIndex[index];
    node?.driver.turn((now) => {
      const data = timedMessage(this.#shared(now));
      const request = node.engine.commandLayer(now, broadcast.name, 'send', { data, wantsReport: true });
      this.#broadcasts.sent(index, request, this.#shared(now));
    });
  }

  /** Starts counting again. */
  reset(): void {
    this.#tally.reset();
    this.#broadcasts.reset();
    this.#scheduler.lateness.reset();
    this.#delay.reset();
    this.#dropsBefore = this.#sockets.kernelDrops;
    this.#sentBefore = this.#sockets.packetsSent;
    for (const node of this.#nodes) {
      node.packetsBefore = node.engine.stats.packetsSent;
      node.bytesBefore = node.engine.stats.bytesSent;
    }
  }

  sample(isFull: boolean): Sample {
    const { counts } = this.#tally;
    const up = this.#nodes.filter(({ isUp }) => isUp);
    const per = { packets: new Float64Array(isFull ? up.length : 0), bytes: new Float64Array(isFull ? up.length : 0) };
    for (let i = 0; i < per.packets.length; i++) {
      const { engine, packetsBefore, bytesBefore } = up[i] as LoadNode;
      const { packetsSent, bytesSent } = engine.stats;
      per.packets[i] = packetsSent - packetsBefore;
      per.bytes[i] = bytesSent - bytesBefore;
    }
    const ms = (ns: number): number => (Number.isFinite(ns) ? ns / 1e6 : 0);
    return {
      view: viewSizes(up),
      ...counts,
      declarations: isFull ? counts.declarations : undefined,
      // Take the packet counts from the sockets, because summing the counters of thousands of nodes takes long.
      packetsSent: this.#sockets.packetsSent - this.#sentBefore,
      kernelDrops: this.#sockets.kernelDrops - this.#dropsBefore,
      sendDrops: this.#sockets.sendDrops,
      perNode: isFull ? per : undefined,
      broadcasts: isFull ? this.#broadcasts.counts : undefined,
      loopDelay: { p50: ms(this.#delay.percentile(50)), p99: ms(this.#delay.percentile(99)), max: ms(this.#delay.max) },
      lateness: this.#scheduler.lateness.summary,
    };
  }

  async stop(): Promise<void> {
    this.#stopped = true;
    clearTimeout(this.#timer);
    clearInterval(this.#rejoiner);
    this.#stopHeartbeats?.();
    for (const { driver } of this.#nodes) driver.stop();
    await this.#sockets.close();
  }

  #incarnationOf(index: number): number | undefined {
    return this.#nodes[0]?.engine.member(nameOf(index))?.incarnation;
  }

  /** Integer ms since the start of the thread. */
  #now(): number {
    return Math.floor(this.#time.nowMs);
  }

  /** Converts this thread's time to the clock that all threads share. */
  #shared(nowMs: number): number {
    return TIME_ORIGIN_MS + this.#time.toClock(nowMs);
  }

  #handlers(index: number | undefined): PacketHandlers {
    return {
      packet: (from, bytes, localIp, content) => {
        const to = index ?? (localIp ? indexOf(localIp) : -1);
        if (!this.#faults.isLost(this.#arrivalMs(), indexOf(from.ip), to, this.#luck))
          this.#receive(from, bytes, to, content);
      },
      updates: (localIp) => this.#onUpdates(localIp ? indexOf(localIp) : -1),
      turn: () => this.#turn(),
      error: () => undefined,
    };
  }

  /** The arrival time of the current batch of packets. It is cached, so the clock is read only once per batch. */
  #arrivalMs(): number {
    this.#packetsMs ??= this.#now();
    return this.#packetsMs;
  }

  #onUpdates(index: number): void {
    this.#readJournal(index, this.#arrivalMs());
    this.#scheduler.onUpdates(this.#arrivalMs(), this.#byIndex[index] as LoadNode);
  }

  #readJournal(index: number, nowMs: number): void {
    const node = this.#byIndex[index] as LoadNode;
    noteView(node);
    node.journalRead = this.#tally.countJournal(index, node.kernels, node.journalRead, this.#shared(nowMs));
  }

  #onSilence(node: LoadNode, dueMs: number): void {
    const pauseMs = node.pausedUntilMs - this.#now();
    if (pauseMs > 0) this.#clock.after(pauseMs, () => this.#onSilence(node, dueMs));
    else if (node.isUp) {
      this.#scheduler.deliver(node);
      node.driver.turn((nowMs) => node.engine.handleSilence(nowMs, dueMs));
    }
  }

  #receive(from: Address, bytes: Uint8Array, index: number, content: Uint8Array | undefined): void {
    this.#received++;
    const node = this.#byIndex[index];
    if (!node?.isUp || this.#heartbeats.take(index, this.#arrivalMs(), from, bytes)) return;
    this.#broadcasts.countPacket(bytes);
    this.#scheduler.receive(this.#arrivalMs(), node, from, bytes, content);
  }

  #makeWorld({ codec }: EngineKernels): ThreadWorld {
    const nodeAt = (index: number): LoadNode => this.#byIndex[index] as LoadNode;
    return {
      now: this.#clock.now,
      soon: this.#clock.soon,
      after: this.#clock.after,
      jobs: localJobs(this.#clock, codec),
      send: (index, to, bytes) => this.#sockets.send(index, to, bytes),
      flush: (index) => {
        if (!this.#sockets.shared) this.#sockets.of(index).flush();
      },
      connect: (index, to, timeoutMs, done) => {
        // Refuse connections to a killed node here, as its operating system would. The thread's shared listener would
        // accept them. Network faults are also applied here, on the sending side, because after address translation the
        // receiver cannot tell who opened a stream.
        const target = indexOf(to.ip);
        if (this.#tally.isKilled(target) || this.#faults.isLost(this.#now(), index, target, this.#luck))
          setImmediate(done, new Error('connection refused'));
        else
          void this.#sockets
            .connect(index, to, timeoutMs)
            .catch((error: Error) => error)
            .then(done);
      },
      onEvent: (index, event) => this.#onEvent(nodeAt(index), event),
      wakeAt: (index, dueMs) => {
        nodeAt(index).dueMs = dueMs;
      },
      onTurnEnd: (index) => {
        this.#scheduler.schedule(nodeAt(index));
        this.#planTurn();
      },
    };
  }

  #accept(connection: StreamConnection, index: number): void {
    const node = this.#byIndex[index];
    if (node?.isUp && node.pausedUntilMs <= this.#now()) node.driver.accept(connection);
    else connection.destroy();
  }

  /** Schedules one #turn() as a microtask, so that the packets of many nodes are sent together. */
  #planTurn(): void {
    if (this.#isTurnPlanned) return;
    this.#isTurnPlanned = true;
    queueMicrotask(() => {
      if (this.#isTurnPlanned) this.#turn();
    });
  }

  #turn(): void {
    this.#packetsMs = undefined;
    this.#scheduler.handleCollected();
    this.#isTurnPlanned = false;
    this.#sockets.shared?.flush();
  }

  /**
   * Fires the timers that are due. This method runs every few ms, and with thousands of nodes, dozens of timers become
   * due in that time. If more are due than one call handles, it yields to the event loop, so that arriving packets are
   * read in between.
   */
  #wake(): void {
    if (this.#stopped) return;
    // Wake through setImmediate(), which runs right after the event loop has read the sockets.
    const next = (): unknown => setImmediate(() => this.#wake());
    if (this.#fireTimers(this.#now())) next();
    else this.#timer = setTimeout(next, this.#lagMs > 0 ? 1 : STEP_MS);
    this.#turn();
  }

  /** Returns true when more timers may be due. */
  #fireTimers(now: number): boolean {
    const received = this.#sockets.shared?.stats.packetsReceived ?? this.#received;
    const isDrained = received - this.#receivedBefore < PASS_PACKETS && !this.#sockets.shared?.hasUndelivered;
    this.#receivedBefore = received;
    const sharedMs = TIME_ORIGIN_MS + performance.now();
    this.#lagMs = this.#progress.lagMs(sharedMs, isDrained);
    if (this.#mayHaveSilences) this.#reportSilences(now - this.#lagMs);
    const hasMore = this.#scheduler.run(now, now - this.#lagMs, sharedMs < this.#progress.busyUntilMs);
    const { leaderLateMs } = this.#scheduler;
    if (leaderLateMs > 0) this.#progress.busyUntilMs = sharedMs + busyPauseMs(leaderLateMs) + this.#lagMs;
    return hasMore;
  }

  #reportSilences(untilMs: number): void {
    this.#mayHaveSilences = false;
    const { dueMs } = this.#heartbeats;
    for (let index = this.#input.index; index < dueMs.length; index += this.#input.threads) {
      const atMs = dueMs[index] as number;
      if (this.#heartbeats.endSilence(index, untilMs)) this.#onSilence(this.#byIndex[index] as LoadNode, atMs);
    }
  }

  /**
   * Tries to reconnect to failed members, as a Cluster does (src/core/driver/rejoiner.ts). Instead of a timer per node, each
   * call picks nodes at random, so that each node tries about once per rejoin interval.
   */
  #rejoin(): void {
    const now = this.#now();
    const chance = REJOIN_LOOK_MS / this.#input.rejoinIntervalMs;
    for (const node of this.#nodes) {
      if (!node.isUp || node.pausedUntilMs > now || this.#luck.unit() >= chance) continue;
      for (const { name, address } of this.#failed.due(this.#luck, now, node.engine.aliveCount))
        if ((node.engine.member(name)?.status ?? STATUS.dead) > STATUS.suspect)
          node.driver.turn((nowMs) => node.engine.reconnect(nowMs, name, address));
    }
  }

  #onEvent(node: LoadNode, event: GossipEvent): void {
    this.#broadcasts.count(node.index, event, this.#shared(this.#now()));
    if (event.type !== 'done') return;
    const join = this.#joinDone.get(node);
    if (join?.request !== event.request) return;
    this.#joinDone.delete(node);
    if (!event.ok) this.#pendingJoins.push(node);
    setImmediate(join.next);
  }
}

const NONCES = systemNonces();
/** The space for one heartbeat, bytes. It fits an encrypted heartbeat between the nodes with the longest names. */
const HEARTBEAT_BYTES = 144;
const TIME_ORIGIN_MS = performance.timeOrigin;
/** How often #rejoin() picks the nodes that try to reconnect to failed members, ms. */
const REJOIN_LOOK_MS = 500;
/** The time limit for preloadMembers() to merge all nodes into the first node's member table, ms. */
const MERGE_MS_MAX = 30_000;
/** How often timers are checked, ms. */
const STEP_MS = 4;

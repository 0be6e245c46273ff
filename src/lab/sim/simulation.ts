import { MEET } from '../../cluster/bridge/attachment.ts';
import type { Cluster } from '../../cluster/cluster.ts';
import { NodeDriver } from '../../core/driver/node-driver.ts';
import { Rejoiner } from '../../core/driver/rejoiner.ts';
import type { Seeds } from '../../core/driver/seed-watch.ts';
import { preloadMembers } from '../../core/kernels/arenas/preload-members.ts';
import { TABLE } from '../../core/kernels/layout.ts';
import { isBatchEvent, isFeatureEvent, splitBatch } from '../../core/protocol/base/events.ts';
import type { GossipEvent, ProtocolEvent } from '../../core/protocol/base/types.ts';
import type { FeatureEvent } from '../../core/protocol/built-in.ts';
import type { GossipEngine } from '../../core/protocol/engine.ts';
import type { Address } from '../../core/util/address.ts';
import { invalidArgument } from '../../core/util/error-helpers.ts';
import { HearsayError } from '../../core/util/errors.ts';
import { HASH_START, hash32 } from '../../core/util/hash.ts';
import { defined } from '../../core/util/options.ts';
import { Prng } from '../../core/util/prng.ts';
import { encodeTags } from '../../core/wire/tags.ts';
import { zoneTags } from '../../core/wire/zone.ts';
import type { MapDriver } from '../../features/maps/map-driver.ts';
import type { MapOptions } from '../../features/maps/map-options.ts';
import type { ReplicatedMap } from '../../features/maps/replicated-map.ts';
import { Agreement } from './agreement.ts';
import { checkMs, checkNodeOptions, checkOptions } from './check-options.ts';
import { NETWORK_DEFAULTS, Network, partition, type Rule } from './network/network.ts';
import { PacketCourier } from './network/packet-courier.ts';
import { StreamCourier } from './network/streams.ts';
import { EngineMaker } from './node/engine-maker.ts';
import { blockProgram, clockOf, lastingClock, type NodeEnvironment } from './node/node-environment.ts';
import { openCluster, resolveSeeds } from './node/sim-bridge.ts';
import { type SimLeaf, SimLeaves } from './node/sim-leaf.ts';
import { SimMaps } from './node/sim-maps.ts';
import { SimNode } from './node/sim-node.ts';
import { type Outside, SimWorld } from './node/sim-world.ts';
import type { NodeOptions, SimulationOptions } from './options.ts';
import { Flow } from './time/flow.ts';
import { COST_US, type CpuBudget, packetCostUs, SharedCpu } from './time/shared-cpu.ts';
import { Timeline } from './time/timeline.ts';

/**
 * Watches a simulation. It gets every event and is called at the end of each run. It throws when it finds a
 * broken guarantee.
 */
export interface Checker {
  /** Identifies the checker in its errors. */
  readonly name: string;
  /** A node emits an event. */
  event?(node: SimNode, event: ProtocolEvent, nowMs: number): void;
  /** A node sends a packet. */
  packet?(node: SimNode, bytes: Uint8Array, nowMs: number): void;
  /** At the end of each run() or until(). */
  afterRun?(simulation: Simulation): void;
}

/** A checker that implements the optional method `Method`. */
type Watching<Method extends 'event' | 'packet'> = Checker & Required<Pick<Checker, Method>>;

const REJOIN_INTERVAL_MS = 30_000;
/** Default number of events that are kept per node. */
const HISTORY = 10_000;

/** Addresses of nodes are 10.x.y.z:7946. */
const NETWORK = 10;
const PORT = 7946;

/** Pause before a node that has not joined anybody tries again, ms. */
const JOIN_RETRY_MS = 5000;

/**
 * A cluster in virtual time: the engine of production with a simulated network, clocks and processes that you
 * control.
 *
 * ```js
 * import { Simulation } from 'hearsay/sim';
 *
 * const sim = new Simulation({ seed: 7 });
 * sim.addNodes(20);
 * sim.joinAll();
 * const heal = sim.partition(['n0', 'n1', 'n2']);
 * sim.run(60_000); // a minute of the cluster, some milliseconds of yours
 * heal();
 * sim.until(() => sim.isConverged(), 120_000);
 * ```
 *
 * There is no real clock and no socket: time jumps from one event to the next. Programs that use a Cluster
 * get one from cluster(). They wait for promises, so their tests use runAsync() and untilAsync().
 */
export class Simulation implements AsyncDisposable {
  /** The simulated network. Its `options` can be changed during a run. */
  readonly network: Network;
  /** All nodes by name, also those that have crashed. */
  readonly nodes = new Map<string, SimNode>();
  readonly #options: SimulationOptions;
  readonly #seed: number;
  readonly #engines: EngineMaker;
  readonly #timeline: Timeline;
  readonly #flow: Flow;
  readonly #packets: PacketCourier;
  readonly #streams: StreamCourier;
  readonly #leaves: SimLeaves;
  readonly #agreement = new Agreement();
  readonly #outside: Outside;
  /** Nodes by the lower three bytes of their addresses. */
  readonly #byAddress: (SimNode | undefined)[] = [];
  readonly #checkers: Checker[] = [];
  #hasZones = false;
  #isStopped = false;
  /** The checkers that watch events, and those that watch packets. */
  readonly #eventCheckers: Watching<'event'>[] = [];
  readonly #packetCheckers: Watching<'packet'>[] = [];
  /**
   * The time of the trace's last line, and its formatted text. It is cached because many events happen at the same
   * time.
   */
  #tracedMs = -1;
  #tracedText = '';
  /** Packets that nodes have sent. */
  packetsSent = 0;
  /** Bytes of all packets that nodes have sent. */
  bytesSent = 0;

  /** Creates a simulation without nodes. */
  constructor(options: SimulationOptions = {}) {
    checkOptions(options);
    this.#options = options;
    const seed = options.seed ?? 1;
    this.#seed = seed;
    this.#timeline = new Timeline(seed);
    this.#flow = new Flow(this.#timeline, options.tick, options.tickMs);
    this.#engines = new EngineMaker(seed, options, () => this.nowMs);
    // The network has its own random generator, so that its behaviour does not depend on how many numbers engines draw.
    this.network = new Network({ ...NETWORK_DEFAULTS, ...defined(options.network) }, seed ^ 0x9e3779b9);
    this.#packets = new PacketCourier(this.#timeline, this.network);
    this.#streams = new StreamCourier(this.#timeline, this.network);
    this.#leaves = new SimLeaves(seed, this.#timeline, this.#packets, (address) => this.#nodeAt(address));
    this.#outside = {
      timeline: this.#timeline,
      network: this.network,
      nodeAt: (address) => this.#nodeAt(address),
      send: (from, to, bytes) => this.#send(from, to, bytes),
      connect: (from, to, timeoutMs, done) => this.#streams.connect(from, this.#nodeAt(to), timeoutMs, done),
      onEvent: (node, event) => this.#onEvent(node, event),
      onTurnEnd: (node) => {
        node.cpu?.charge(COST_US.turn);
        this.#agreement.update(node);
        node.link?.onTurnEnd();
      },
    };
  }

  /** Virtual time, ms since the start of the simulation. */
  get nowMs(): number {
    return this.#timeline.nowMs;
  }

  /** Number of handled events: packets, timers, stream steps. */
  get steps(): number {
    return this.#timeline.steps;
  }

  /**
   * Creates a node and starts it. Its address is 10.x.y.z:7946. Throws ERR_ARGUMENT_INVALID when the name is
   * in use.
   */
  addNode(name: string, options: NodeOptions = {}): SimNode {
    this.#checkRunning();
    if (this.nodes.has(name)) {
      throw invalidArgument(`name: expected one that no node has yet, got ${JSON.stringify(name)}`);
    }
    checkNodeOptions(options);
    const index = this.nodes.size + 1;
    const history = this.#options.history ?? HISTORY;
    const { clockRate = 1, tuning, tags, zone, lacks } = options;
    this.#hasZones ||= zone !== undefined;
    const node = new SimNode(name, clockRate, history, new Prng(this.#seed ^ index), () => {
      const zoned = zone === undefined ? tags : { ...zoneTags(zone, Math.floor(this.nowMs / 1000)), ...tags };
      const meta = options.meta ?? (zoned && encodeTags(zoned));
      const own = { ...defined(tuning), ...(meta && { meta }) };
      const { engine, kernels, backend } = this.#engines.make(node, index, own, { lacks, hasZone: zone !== undefined });
      const world = new SimWorld(node, this.#outside, kernels.codec);
      const driver = new NodeDriver(engine, world);
      driver.watchesForCrashes = true;
      return { driver, kernels, backend, rejoiner: this.#rejoinerOf(node, driver, world, options.seeds) };
    });
    this.nodes.set(name, node);
    this.#assignAddress(node);
    this.#boot(node);
    return node;
  }

  /** Creates `count` nodes with the names `${prefix}0`, `${prefix}1`, ... */
  addNodes(count: number, prefix = 'n', options: NodeOptions = {}): SimNode[] {
    this.#engines.expect(this.nodes.size + count);
    return Array.from({ length: count }, (_, i) => this.addNode(`${prefix}${i}`, options));
  }

  /** Creates a leaf (docs/leaves.md) with these nodes or leaves as its seeds. */
  addLeaf(name: string, seeds: readonly string[]): SimLeaf {
    this.#checkRunning();
    return this.#leaves.add(
      name,
      seeds.map((seed) => (this.#leaves.find(seed) ?? this.node(seed)).address),
    );
  }

  /** The node with this name. Throws ERR_ARGUMENT_INVALID when there is none. */
  node(name: string): SimNode {
    const found = this.nodes.get(name);
    if (!found) throw invalidArgument(`name: no node has the name ${JSON.stringify(name)}`);
    return found;
  }

  /** Nodes whose process is running. */
  get up(): SimNode[] {
    return [...this.nodes.values()].filter((node) => node.isUp);
  }

  /**
   * Returns the Cluster of a node. It emits a 'join' for each member that the node already knows, as it does after
   * Cluster.start(). After a restart the node has a new Cluster.
   *
   * Virtual time advances by itself while a call to the Cluster is pending. To wait for anything else, use runAsync()
   * or untilAsync().
   */
  cluster(name: string): Cluster {
    const node = this.node(name);
    if (!node.isUp) {
      throw invalidArgument(
        `name: expected a node that is up, got ${JSON.stringify(name)}, which has ended; restart() it first`,
      );
    }
    if (node.cluster) return node.cluster;
    const { life } = node;
    node.cluster = openCluster(node, this.#environment(node), () => {
      if (node.life === life) return this.#mapsOf(node);
      throw new HearsayError(
        'ERR_CLUSTER_STOPPED',
        `node ${JSON.stringify(name)} was started again; take its new Cluster from cluster()`,
      );
    });
    for (const { cluster } of this.nodes.values()) cluster?.[MEET](name);
    return node.cluster;
  }

  /** Adds a checker. Throws ERR_ARGUMENT_INVALID if it has no method that the simulation calls. */
  check(...checkers: Checker[]): this {
    const idle = checkers.find(({ event, packet, afterRun }) => !(event ?? packet ?? afterRun));
    if (idle) throw invalidArgument(`checker ${idle.name}: expected event(), packet() or afterRun()`);
    this.#checkers.push(...checkers);
    this.#eventCheckers.push(
      ...checkers.filter((checker): checker is Watching<'event'> => checker.event !== undefined),
    );
    this.#packetCheckers.push(
      ...checkers.filter((checker): checker is Watching<'packet'> => checker.packet !== undefined),
    );
    return this;
  }

  /** Calls the engine of a node now: `sim.act('n3', (engine, now) => engine.broadcast(now, bytes))`. */
  act<T>(name: string, step: (engine: GossipEngine, nowMs: number) => T): T {
    const node = this.node(name);
    return node.driver.turn((nowMs) => step(node.engine, nowMs));
  }

  /**
   * Opens a replicated map on a node, or returns the open one. A crash closes it. It uses the node's clock,
   * so `clockRate` affects it.
   */
  map(name: string, map: string, options?: MapOptions): ReplicatedMap {
    return this.#mapsOf(this.node(name)).open(map, options);
  }

  /**
   * Lets all nodes join through the first one, and lets time pass until they know each other. Returns the
   * time that this took, ms.
   */
  joinAll(limitMs = 120_000): number {
    const [first, ...others] = this.up;
    if (!first) return 0;
    const startMs = this.nowMs;
    for (;;) {
      // Each node that knows only itself joins, as a driver with seeds would. In later rounds, this retries the joins
      // whose stream broke.
      for (const node of others) {
        if (node.engine.memberCount === 1) this.act(node.name, (engine, now) => engine.join(now, [first.address]));
      }
      const untilMs = Math.min(startMs + limitMs, this.nowMs + JOIN_RETRY_MS);
      if (this.isConverged() || this.#timeline.drive(untilMs, () => this.isConverged())) break;
      if (this.nowMs >= startMs + limitMs) throw this.#late('joinAll: the nodes did not find each other', limitMs);
    }
    this.#afterRun();
    return this.nowMs - startMs;
  }

  /**
   * Makes all running nodes know each other at once, without joining. Use it to start a large experiment that
   * is not about joining (10,000 joins mean 10^8 rows to merge). Every node then knows all others as alive,
   * and has no update to pass on.
   */
  acquaint(): void {
    preloadMembers(this.up.map(({ kernels }) => kernels));
    // The tables were written directly, so an engine with zones has to be told to read the members' zones again.
    if (this.#hasZones) for (const { driver, engine } of this.up) driver.turn((nowMs) => engine.tableWritten(nowMs));
    this.#agreement.reset();
  }

  /** True when every running node knows exactly the running nodes as alive. */
  isConverged(): boolean {
    return this.#agreement.holds(this.nodes.values());
  }

  /**
   * Ends a process without notifying the others. By default it falls silent, as after a loss of power. With
   * `closeSockets`, its operating system closes its connections, as after `kill -9`, so the others observe a crash. In
   * both cases the abort signals of its shards and jobs fire.
   */
  crash(name: string, options?: { readonly closeSockets?: boolean | undefined }): void {
    const node = this.node(name);
    if (options?.closeSockets) for (const stream of node.streams) stream.end();
    node.isMachineLost = !options?.closeSockets;
    node.end();
    this.#agreement.reset();
  }

  /**
   * Ends the simulation: all nodes crash, and virtual time stands still, so that the process can exit. Open calls and
   * waits never settle. Afterwards, starting a node or letting time pass throws ERR_CLUSTER_STOPPED.
   */
  stop(): void {
    this.#isStopped = true;
    this.#flow.stop();
    this.#leaves.crashAll();
    for (const { name } of this.up) this.crash(name);
  }

  /** Calls stop(), at the end of a block with `await using`. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.stop();
  }

  /**
   * Restarts a crashed process under its old name, without any of its old state. It starts at `incarnation`, as if it
   * had saved that number. With `elsewhere` it gets a new address, like a rescheduled pod. The other nodes may still
   * list its previous process, so the new one has to refute that entry.
   */
  restart(
    name: string,
    {
      incarnation = 0,
      elsewhere = false,
    }: { readonly incarnation?: number | undefined; readonly elsewhere?: boolean | undefined } = {},
  ): SimNode {
    this.#checkRunning();
    const node = this.node(name);
    node.end();
    if (elsewhere) this.#assignAddress(node);
    this.#boot(node, incarnation);
    return node;
  }

  /**
   * Freezes a node's process for `ms`, as garbage collection, SIGSTOP or CPU starvation would. Its packets and the
   * timers of its clock are delayed until then. Global timers, such as setTimeout(), belong to no node and keep
   * running.
   */
  pause(name: string, ms: number): void {
    this.node(name).pausedUntilMs = this.nowMs + ms;
  }

  /** Blocks the event loop of a node's program for a while. Its engine goes on, so it stays a member. */
  block(name: string, ms: number): void {
    checkMs('ms', ms);
    blockProgram(this.node(name), ms, this.#timeline, this.#flow);
  }

  /**
   * Gives a node a slow CPU until the returned function is called: each step takes `stepMs`, and the
   * next one has to wait.
   */
  starve(name: string, stepMs: number): () => void {
    const node = this.node(name);
    node.stepMs = stepMs;
    return () => {
      node.stepMs = 0;
    };
  }

  /**
   * Makes the existing nodes share this many CPU cores; fractions are allowed. Each turn of an engine, each packet and
   * each write to a stream then takes CPU time, during which the other nodes wait. To overload the cluster, lower
   * `cores` on the returned object.
   */
  shareCpu(cores: number): CpuBudget {
    if (!(cores > 0)) throw invalidArgument(`cores: expected a number above 0, got ${cores}`);
    const cpu = new SharedCpu(this.#timeline, cores);
    for (const node of this.nodes.values()) node.cpu = cpu;
    return cpu;
  }

  /**
   * Cuts these nodes off from all others until the returned function is called. Throws ERR_ARGUMENT_INVALID
   * for an unknown node.
   */
  partition(side: Iterable<string>): () => void {
    const inside = new Set(side);
    for (const name of inside) this.node(name);
    const outside = [...this.nodes.keys()].filter((name) => !inside.has(name));
    return this.network.add(partition(inside, outside));
  }

  /** Adds a rule to the network. Call the returned function to remove it. */
  rule(rule: Rule): () => void {
    return this.network.add(rule);
  }

  /** Lets `ms` of virtual time pass. */
  run(ms: number): void {
    this.#checkRunning();
    checkMs('ms', ms);
    this.#timeline.drive(this.nowMs + ms);
    this.#afterRun();
  }

  /**
   * Lets time pass until the condition is true. It is checked after every step. Returns the time that this
   * took, ms. Throws ERR_TIMEOUT after `limitMs`.
   */
  until(condition: () => boolean, limitMs: number): number {
    this.#checkRunning();
    const startMs = this.nowMs;
    if (!isTrue(condition) && !this.#timeline.drive(startMs + limitMs, condition))
      throw this.#late('the condition did not hold', limitMs);
    this.#afterRun();
    return this.nowMs - startMs;
  }

  /**
   * Like run(), for programs that use promises. Whenever a program receives something, the promise callbacks that this
   * triggers run before virtual time advances.
   */
  async runAsync(ms: number): Promise<void> {
    this.#checkRunning();
    checkMs('ms', ms);
    await this.#flow.wait(this.nowMs + ms, () => false);
    this.#afterRun();
  }

  /**
   * Like until(), for programs that wait for promises. Instead of a condition you can pass a promise that settles only
   * as time passes: `await sim.untilAsync(once(cluster, 'dead'), 60_000)`. The result is then that promise's value.
   * Rejects with ERR_TIMEOUT after `limitMs`.
   */
  untilAsync(condition: () => boolean, limitMs: number): Promise<number>;
  untilAsync<T>(promise: Promise<T>, limitMs: number): Promise<T>;
  async untilAsync<T>(awaited: (() => boolean) | Promise<T>, limitMs: number): Promise<number | T> {
    this.#checkRunning();
    const startMs = this.nowMs;
    if (typeof awaited === 'function') isTrue(awaited);
    let isSettled = false;
    const settle = (): void => {
      isSettled = true;
    };
    const isPromise = typeof awaited !== 'function';
    if (isPromise) awaited.then(settle, settle);
    if (!(await this.#flow.wait(startMs + limitMs, isPromise ? () => isSettled : awaited)))
      throw this.#late(isPromise ? 'the promise was not settled' : 'the condition did not hold', limitMs);
    this.#afterRun();
    return isPromise ? awaited : this.nowMs - startMs;
  }

  #checkRunning(): void {
    if (this.#isStopped) throw new HearsayError('ERR_CLUSTER_STOPPED', 'the simulation has stopped');
  }

  #late(what: string, limitMs: number): HearsayError {
    return new HearsayError('ERR_TIMEOUT', `${what} within ${limitMs} ms of virtual time (seed ${this.#seed})`);
  }

  #environment(node: SimNode): NodeEnvironment {
    const { driver } = node;
    let hasStopped = false;
    return {
      clock: clockOf(node, this.#timeline, this.#flow),
      lastingClock: lastingClock(node, () => hasStopped, this.#timeline, this.#flow),
      turn: (step) => driver.turn(step),
      addressOf: (name) => this.nodes.get(name)?.address,
      isBlocked: (name) => this.nodes.get(name)?.backlog !== undefined,
      hasProgram: (name) => !this.nodes.get(name)?.isUp || this.node(name).link !== undefined,
      onInput: () => this.#flow.onInput(),
      stop: () => {
        hasStopped = true;
        this.crash(node.name, { closeSockets: true });
      },
    };
  }

  #mapsOf(node: SimNode): MapDriver {
    const seed = this.#seed ^ hash32(HASH_START, node.name) ^ node.life;
    node.maps ??= new SimMaps(node, seed, this.#environment(node));
    return node.maps.driver;
  }

  /** Gives a node the next free address. Its old address is then unused. */
  #assignAddress(node: SimNode): void {
    const index = Math.max(1, this.#byAddress.length);
    const before = this.#byAddress.indexOf(node);
    if (before >= 0) this.#byAddress[before] = undefined;
    this.#byAddress[index] = node;
    node.address = {
      ip: Uint8Array.of(NETWORK, index >> 16, (index >> 8) & 255, index & 255),
      port: PORT,
    };
  }

  #boot(node: SimNode, incarnation = 0): void {
    node.boot(this.nowMs);
    node.kernels.table.u32[TABLE.incarnation >>> 2] = incarnation;
    this.#agreement.reset();
    node.driver.turn((nowMs) => node.engine.start(nowMs));
    node.rejoiner.seeds?.start(() => {});
  }

  #onEvent(node: SimNode, event: GossipEvent): void {
    node.maps?.onEvent(event);
    (node.link ?? node.rejoiner).onEvent(event);
    if (isBatchEvent(event)) for (const one of splitBatch(event)) this.#record(node, one);
    else if (event.type !== 'revised') this.#record(node, event);
  }

  #record(node: SimNode, reported: GossipEvent): void {
    const event = isFeatureEvent(reported) ? asLayerEvent(reported) : reported;
    node.addEvent(event);
    const { nowMs } = this;
    for (const checker of this.#eventCheckers) checker.event(node, event, nowMs);
    const { trace } = this.#options;
    if (!trace) return;
    if (nowMs !== this.#tracedMs) {
      this.#tracedMs = nowMs;
      this.#tracedText = (nowMs / 1000).toFixed(6).padStart(12);
    }
    trace(traceLine(this.#tracedText, node.name, event));
  }

  #afterRun(): void {
    for (const checker of this.#checkers) checker.afterRun?.(this);
  }

  #rejoinerOf(node: SimNode, driver: NodeDriver, clock: SimWorld, names: readonly string[] = []): Rejoiner {
    const intervalMs = this.#options.rejoinIntervalMs ?? REJOIN_INTERVAL_MS;
    const resolve: Seeds['resolve'] = (seed, done) =>
      done(resolveSeeds([seed], node.address, (name) => this.nodes.get(name)?.address));
    return new Rejoiner(
      { engine: driver.engine, clock, turn: (step) => driver.turn(step), prng: node.luck, intervalMs },
      names.length > 0 ? { names, resolve } : undefined,
    );
  }

  #send(from: SimNode, to: Address, bytes: Uint8Array): void {
    from.cpu?.charge(packetCostUs(bytes));
    this.packetsSent++;
    this.bytesSent += bytes.length;
    from.traffic.packetsSent++;
    from.traffic.bytesSent += bytes.length;
    for (const checker of this.#packetCheckers) checker.packet(from, bytes, this.nowMs);
    const target = this.#nodeAt(to) ?? this.#leaves.at(to);
    if (target) this.#packets.send(from, target, bytes);
  }

  #nodeAt({ ip, port }: Address): SimNode | undefined {
    if (ip.length !== 4 || ip[0] !== NETWORK || port !== PORT) return undefined;
    return this.#byAddress[((ip[1] as number) << 16) | ((ip[2] as number) << 8) | (ip[3] as number)];
  }
}

/**
 * Calls a condition and checks the type of its result. This catches async conditions, whose promise is always truthy.
 */
function isTrue(condition: () => boolean): boolean {
  const answer: unknown = condition();
  if (!(answer instanceof Promise)) return Boolean(answer);
  throw invalidArgument('condition: expected a function that answers true or false, got one that answers a Promise');
}

function asLayerEvent({ type: kind, layer, from, payload, isBatch, ...fields }: FeatureEvent): ProtocolEvent {
  return { type: 'layer', layer, from, payload, isBatch, feature: { kind, ...fields } } as ProtocolEvent;
}

/** Formats one line of the trace, such as `   12.345 n3       suspect  n7 1`. See docs/simulation.md. */
function traceLine(time: string, name: string, event: ProtocolEvent): string {
  const subject =
    'member' in event
      ? `${event.member.name} ${event.member.incarnation}`
      : event.type === 'message' || event.type === 'layer'
        ? event.from
        : '';
  return `${time} ${name.padEnd(8)} ${event.type.padEnd(8)} ${subject}`;
}

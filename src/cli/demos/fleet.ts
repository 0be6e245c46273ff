import { Cluster } from '../../cluster/cluster.ts';
import type { ClusterOptions } from '../../cluster/options.ts';
import { FaultyNetwork, FaultyTransport } from '../../core/transport/faulty.ts';
import { NetTransport } from '../../core/transport/net-transport.ts';
import { formatAddress } from '../../core/util/address.ts';
import { hasOneLoopbackAddress } from '../../lab/loadtest/loopback.ts';

/** Number of nodes that start at the same time. */
const START_AT_ONCE = 16;

export interface FleetOptions {
  readonly size: number;
  readonly rngSeed: number;
  /** Options that all nodes share. */
  readonly common: Omit<ClusterOptions, 'name' | 'bind' | 'meta' | 'transport' | 'thread' | 'rngSeed'>;
  readonly udp?: 'auto' | 'dgram' | 'batched';
  /** Names by index. Default n1, n2... */
  readonly names?: readonly string[];
  /** Metadata of each node. Default none. */
  readonly metaOf?: (index: number) => string;
}

/** A node of the fleet, from start to stop. A restart makes a new object at the same index. */
export interface FleetNode {
  readonly index: number;
  readonly name: string;
  /** ip:port */
  readonly address: string;
  readonly cluster: Cluster;
  /**
   * The number of members that this node sees as alive or suspect, including itself. It is counted from the node's
   * events.
   */
  known: number;
}

export type FleetEvent = 'join' | 'alive' | 'suspect' | 'dead' | 'leave' | 'update' | 'message';
/** `subject` is the member's name; for messages, the sender's. */
type FleetListener = (node: FleetNode, event: FleetEvent, subject: string) => void;

/**
 * Many real nodes in this process. Each has its own loopback address, UDP and TCP sockets, member table and
 * timers; they share one store of names and profiles. They communicate through the system's network stack and
 * one FaultyNetwork.
 */
export class Fleet {
  readonly network: FaultyNetwork;
  readonly nodes: FleetNode[] = [];
  readonly size: number;
  readonly #options: FleetOptions;
  readonly #listeners = new Set<FleetListener>();
  readonly #running = new Set<string>();
  #port = 0;
  /** The kind of UDP sockets that the nodes use. */
  udp: 'dgram' | 'batched' | undefined;
  /** True on systems with only the address 127.0.0.1 (macOS). Then each node has its own port. */
  #oneAddress = false;

  constructor(options: FleetOptions) {
    this.#options = options;
    this.size = options.size;
    this.network = new FaultyNetwork(options.rngSeed);
  }

  /** Starts the first node, then the others in small groups. Each joins through a running node. */
  async start(isAborted: () => boolean, progress: (up: number) => void): Promise<void> {
    await this.startNode(0);
    progress(1);
    while (this.nodes.length < this.size && !isAborted()) {
      const from = this.nodes.length;
      const until = Math.min(this.size, from + START_AT_ONCE);
      await Promise.all(Array.from({ length: until - from }, (_, i) => this.startNode(from + i)));
      progress(this.nodes.filter((node) => node !== undefined).length);
    }
  }

  /** Starts the node with this index, or restarts it after a stop. It joins through a running node. */
  async startNode(index: number, incarnationSeed = 0): Promise<FleetNode> {
    const { rngSeed, common, metaOf } = this.#options;
    const name = this.nameOf(index);
    const transport = this.#transport(index);
    const cluster = await Cluster.start({
      ...common,
      name,
      meta: metaOf?.(index) ?? '',
      bind: this.#hostPort(index),
      seeds: this.#seedsFor(index),
      thread: 'inline',
      transport: new FaultyTransport(transport, this.network),
      rngSeed: (rngSeed + index + incarnationSeed * this.size) >>> 0,
    });
    const { address } = transport;
    this.#port ||= address.port;
    const node: FleetNode = { index, name, address: formatAddress(address), cluster, known: 0 };
    this.nodes[index] = node;
    this.#running.add(name);
    this.#watch(node);
    return node;
  }

  nameOf(index: number): string {
    const given = this.#options.names?.[index];
    if (given !== undefined) return given;
    return `n${String(index + 1).padStart(String(this.size).length, '0')}`;
  }

  /** Calls the listener for each event of each node. Call the returned function to stop. */
  listen(listener: FleetListener): () => void {
    this.#listeners.add(listener);
    return () => {
      this.#listeners.delete(listener);
    };
  }

  /** Stops a node without notifying the others. */
  async kill(node: FleetNode): Promise<void> {
    this.#running.delete(node.name);
    await node.cluster.stop();
  }

  /** Lets a node leave and stop. */
  async leave(node: FleetNode): Promise<void> {
    this.#running.delete(node.name);
    await node.cluster.leave();
  }

  isRunning(name: string): boolean {
    return this.#running.has(name);
  }

  get running(): FleetNode[] {
    return this.nodes.filter((node) => !node.cluster.isStopped);
  }

  /** The sum of a counter over all running nodes. */
  async sum(pick: (stats: Awaited<ReturnType<Cluster['stats']>>) => number): Promise<number> {
    const all = await Promise.all(this.running.map((node) => node.cluster.stats()));
    return all.reduce((sum, stats) => sum + pick(stats), 0);
  }

  async stop(): Promise<void> {
    await Promise.all(this.nodes.map((node) => node?.cluster.stop()));
  }

  #watch(node: FleetNode): void {
    const { cluster } = node;
    const notify = (event: FleetEvent, subject: string): void => {
      for (const listener of this.#listeners) listener(node, event, subject);
    };
    cluster.on('join', (member) => {
      node.known++;
      notify('join', member.name);
    });
    cluster.on('dead', (member) => {
      node.known--;
      notify('dead', member.name);
    });
    cluster.on('leave', (member) => {
      node.known--;
      notify('leave', member.name);
    });
    cluster.on('alive', (member) => notify('alive', member.name));
    cluster.on('suspect', (member) => notify('suspect', member.name));
    cluster.on('update', (member) => notify('update', member.name));
    cluster.on('message', (message) => notify('message', message.from));
    // Ignore 'error' events, so that the demonstration continues when one node ends with an error.
    cluster.on('error', () => undefined);
  }

  #hostPort(index: number): { host: string; port: number } {
    if (this.#oneAddress) return { host: '127.0.0.1', port: 0 };
    const number = index + 1;
    return { host: `127.1.${number >> 8}.${number & 255}`, port: this.#port };
  }

  #transport(index: number): NetTransport {
    const { host, port } = this.#hostPort(index);
    const ip = Uint8Array.from(host.split('.').map(Number));
    const transport = new NetTransport({ bind: { ip, port }, udp: this.#options.udp ?? 'auto' });
    this.udp = transport.udp;
    return transport;
  }

  #seedsFor(index: number): string[] {
    const up = this.nodes.filter((node) => node !== undefined && node.index !== index && !node.cluster.isStopped);
    const seed = up[(index * 7919) % Math.max(1, up.length)];
    return seed === undefined ? [] : [seed.address];
  }

  /** Finds out whether each node can have its own address here. Call it before start(). */
  async probeAddresses(): Promise<void> {
    this.#oneAddress = await hasOneLoopbackAddress();
  }
}

/** The expected event did not happen in time. */
export class DidNotHappen extends Error {}
/** The user has pressed Ctrl-C. */
export class Interrupted extends Error {}

const TICK_MS = 80;

interface WaitOptions {
  readonly timeoutMs: number;
  readonly signal: AbortSignal;
  /** Describes the awaited event. It is used in the error message after a timeout. */
  readonly what: string;
  /** Gets every event of the fleet while waiting. */
  readonly listener?: FleetListener;
  /** Called regularly, for live output. */
  readonly tick?: () => void;
}

/** Resolves when `isDone` returns true. `isDone` is checked after each event of the fleet, and every TICK_MS. */
export function waitUntil(fleet: Fleet, isDone: () => boolean, options: WaitOptions): Promise<void> {
  const { signal, listener, tick } = options;
  return new Promise((resolve, reject) => {
    const end = (error?: Error): void => {
      forget();
      clearInterval(ticker);
      clearTimeout(limit);
      signal.removeEventListener('abort', interrupt);
      if (error === undefined) resolve();
      else reject(error);
    };
    const interrupt = (): void => end(new Interrupted());
    const forget = fleet.listen((node, event, subject) => {
      listener?.(node, event, subject);
      if (isDone()) end();
    });
    const ticker = setInterval(() => {
      tick?.();
      if (isDone()) end();
    }, TICK_MS);
    const limit = setTimeout(
      () => end(new DidNotHappen(`${options.what} did not happen within ${Math.round(options.timeoutMs / 1000)} s`)),
      options.timeoutMs,
    );
    signal.addEventListener('abort', interrupt);
    if (signal.aborted) interrupt();
    else if (isDone()) end();
  });
}

/** A pause that Ctrl-C ends. */
export function pause(fleet: Fleet, ms: number, signal: AbortSignal, tick?: () => void): Promise<void> {
  const until = performance.now() + ms;
  return waitUntil(fleet, () => performance.now() >= until, {
    timeoutMs: ms + 60_000,
    signal,
    what: 'a pause',
    ...(tick === undefined ? {} : { tick }),
  });
}

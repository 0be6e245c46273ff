import { CRASH } from '../../../cluster/bridge/attachment.ts';
import type { RuntimeHello } from '../../../cluster/bridge/bridge.ts';
import type { ClusterStats } from '../../../cluster/bridge/stats.ts';
import type { Cluster } from '../../../cluster/cluster.ts';
import type { Logger } from '../../../cluster/events/logger.ts';
import { SharedTableReader } from '../../../cluster/members/shared-table.ts';
import type { EventLimits } from '../../../cluster/runtime/event-outbox.ts';
import type { NodeDriver } from '../../../core/driver/node-driver.ts';
import type { Rejoiner } from '../../../core/driver/rejoiner.ts';
import type { EngineKernels } from '../../../core/kernels/contract.ts';
import type { GossipEvent, MemberInfo, ProtocolEvent } from '../../../core/protocol/base/types.ts';
import type { GossipEngine } from '../../../core/protocol/engine.ts';
import type { Address } from '../../../core/util/address.ts';
import { textOf } from '../../../core/util/bytes.ts';
import type { Clock } from '../../../core/util/clock.ts';
import type { Prng } from '../../../core/util/prng.ts';
import type { MapDriver } from '../../../features/maps/map-driver.ts';
import type { Processor } from '../time/timeline.ts';

/** 14 November 2023, 22:13:20 UTC. */
const WALL_EPOCH_MS = 1_700_000_000_000;

const NOWHERE: Address = { ip: new Uint8Array(4), port: 0 };

/** The parts of a simulated process. Each restart creates new ones. */
export interface Body {
  readonly driver: NodeDriver;
  readonly kernels: EngineKernels;
  readonly backend: RuntimeHello['backend'];
  readonly rejoiner: Rejoiner;
}

/** A part of the program that gets the events of the engine. */
interface EventSink {
  onEvent(event: GossipEvent): void;
}

/** A simulated process: an engine, its own clock, and the events that it has received. */
export class SimNode {
  /** Name of the node. */
  readonly name: string;
  /** Changes when the process restarts at another address. */
  address: Address = NOWHERE;
  /** False after a crash. */
  isUp = false;
  /** @internal True after a crash that has closed no sockets. Its address then refuses no connection either. */
  isMachineLost = false;
  /** Incremented at each start of the node, so that scheduled steps of an earlier process can be recognized. */
  life = 0;
  /** When the current process began, by the node's wall clock. */
  startedMs = 0;
  /** The virtual time at which the node's pause ends. Until then, everything that arrives has to wait. */
  pausedUntilMs = 0;
  /** CPU time for each step, ms. */
  stepMs = 0;
  /** @internal Set while it shares a CPU with the other nodes. */
  cpu: Processor | undefined;
  /** @internal A receive buffer that drops the packets beyond `packetsMax`. Set it before the first packet. */
  socket: { readonly packetsMax: number; unread: number } | undefined;
  /** @internal When the engine has to be called, on the node's clock. */
  dueMs = -1;
  /** @internal Used by Agreement: the node knows the right number of alive members. */
  hasRightCount = false;
  /** @internal Tries to reconnect the current process to its seeds and to failed members. */
  rejoiner!: Rejoiner;
  /**
   * How far its wall clock is ahead of the right time, ms. It may be changed at any moment. Only replicated
   * maps read this clock.
   */
  clockErrorMs = 0;
  /** @internal Its replicated maps in the current process. */
  maps: (EventSink & { readonly driver: MapDriver }) | undefined;
  /** The Cluster of the current process, once Simulation.cluster() has created it. */
  cluster: Cluster | undefined;
  /** @internal The bridge to the node's Cluster, when it has one. */
  link: (EventSink & { readonly clock: Clock; onTurnEnd(): void; end(): void }) | undefined;
  /** @internal Smaller queues for its Cluster, which a trial can fill. Set it before cluster(). */
  eventLimits: EventLimits | undefined;
  /** The logger of its Cluster. Set it before cluster(). */
  logger: Logger | undefined;
  /** @internal The callbacks that are held back while the program's event loop is blocked; undefined when it is not. */
  backlog: (() => void)[] | undefined;
  /** Packets and streams of the current process. */
  traffic: { -readonly [K in keyof ClusterStats['transport']]: number } = noTraffic();
  /** @internal This node's ends of the streams on which it may still send. */
  readonly streams = new Set<{ readonly isAccepted: boolean; end(): void; destroy(): void; reset(): void }>();
  /** @internal True when a port proxy sits in front of the node, so that the streams it accepts come from the proxy. */
  isProxied = false;
  /** @internal True when the node's socket renews and confirms leases, like the addon's. Set it before it hosts shards. */
  hasLeaseOffload = false;
  /** @internal The number of active faults that make the node's address refuse streams. */
  refusals = 0;
  /** @internal The random generator for the node's attempts to rejoin. */
  readonly luck: Prng;
  /** Events of the engine in the current process. */
  events: ProtocolEvent[] = [];
  readonly #rate: number;
  readonly #history: number;
  readonly #make: () => Body;
  #bornMs = 0;
  #members: SharedTableReader | undefined;
  // Parts of the current process. They are plain fields, because every packet of a simulation reads them.
  /** @internal */
  driver!: NodeDriver;
  /** The protocol engine of the current process. A restart replaces it. */
  engine!: GossipEngine;
  /** @internal */
  kernels!: EngineKernels;
  /** Which kernels the current process runs. */
  backend!: RuntimeHello['backend'];

  /** @internal */
  constructor(name: string, rate: number, history: number, luck: Prng, make: () => Body) {
    this.name = name;
    this.#rate = rate;
    this.#history = history;
    this.luck = luck;
    this.#make = make;
  }

  /** @internal Starts a process with a new engine. */
  boot(nowMs: number): void {
    this.life++;
    // A real process needs time to start, so two processes of a node never begin in the same ms.
    const wallMs = this.wallMs(nowMs);
    this.startedMs = wallMs === this.startedMs ? wallMs + 1 : wallMs;
    const { driver, kernels, backend, rejoiner } = this.#make();
    this.rejoiner = rejoiner;
    this.driver = driver;
    this.engine = driver.engine;
    this.kernels = kernels;
    this.backend = backend;
    this.#bornMs = nowMs;
    this.isUp = true;
    this.isMachineLost = false;
    this.pausedUntilMs = 0;
    this.backlog = undefined;
    this.events = [];
    this.maps = undefined;
    this.#members = undefined;
    this.traffic = noTraffic();
  }

  /** @internal The member table of the current process, for its program. */
  get table(): SharedTableReader {
    this.#members ??= SharedTableReader.of(this.kernels);
    return this.#members;
  }

  /** @internal Ends the current process. */
  end(): void {
    this.isUp = false;
    this.streams.clear();
    this.#members = undefined;
    this.driver.stop();
    this.link?.end();
    this.link = undefined;
    this.cluster?.[CRASH]();
    this.cluster = undefined;
  }

  /** @internal Time of this process's clock, integer ms since its start. */
  localMs(nowMs: number): number {
    return Math.floor(this.clockMs(nowMs));
  }

  /** @internal Like localMs(), but not rounded down to whole ms. */
  clockMs(nowMs: number): number {
    return (nowMs - this.#bornMs) * this.#rate;
  }

  /**
   * Time of its wall clock, ms since 1970. The simulation begins in November 2023. A restart does not reset
   * it.
   */
  wallMs(nowMs: number): number {
    return WALL_EPOCH_MS + Math.floor(nowMs * this.#rate) + this.clockErrorMs;
  }

  /** @internal How many ms of virtual time pass while this node's clock advances by 1 ms. */
  get msPerTick(): number {
    return 1 / this.#rate;
  }

  /** @internal The virtual time at which this process's clock shows `localMs`. */
  simMs(localMs: number): number {
    // Add a nanosecond. Otherwise a rounding error could make the clock still show the previous ms at that time.
    return this.#bornMs + localMs / this.#rate + 1e-6;
  }

  /** @internal Adds to `events`. */
  addEvent(event: ProtocolEvent): void {
    if (this.#history === 0 || event.type === 'layer') return;
    if (this.events.length >= this.#history) this.events.splice(0, (this.#history + 1) >> 1);
    this.events.push(event);
  }

  /** A member, as this node sees it. */
  member(name: string): MemberInfo | undefined {
    return this.engine.member(name);
  }

  /** Its events about members, in order: "join b", "suspect c". */
  story(): string[] {
    return this.events.flatMap((event) =>
      'member' in event && event.type !== 'probe' ? [`${event.type} ${event.member.name}`] : [],
    );
  }

  /** Texts of the messages that it received, in order. */
  messages(): string[] {
    return this.events.flatMap((event) => (event.type === 'message' ? [textOf(event.payload)] : []));
  }
}

function noTraffic(): SimNode['traffic'] {
  return {
    packetsSent: 0,
    bytesSent: 0,
    packetsReceived: 0,
    bytesReceived: 0,
    packetsDropped: 0,
    streamsOpened: 0,
    streamsAccepted: 0,
    streamsRefused: 0,
    faults: 0,
  };
}

import type { Calls } from '../calls/calls.ts';
import type { LeaseRequest } from '../calls/lease-port.ts';
import type { LinkMessage } from '../protocol/base/types.ts';
import type { GossipEngine } from '../protocol/engine.ts';
import { HeartbeatTable, ONE_ROW } from '../transport/heartbeat-table.ts';
import type { StreamConnection } from '../transport/stream-connection.ts';
import type { Address } from '../util/address.ts';
import { LINK } from '../wire/link.ts';
import { AcceptedStream } from './accepted-stream.ts';
import { CrashWatch, hasEnded } from './crash-watch.ts';
import { EngineCalls } from './links/engine-calls.ts';
import { LayerLinks } from './links/layer-links.ts';
import { LeaseProbes } from './links/lease-probes.ts';
import { type LinkOwner, PeerLinks } from './links/peer-links.ts';
import { NodeStreams } from './node-streams.ts';
import { OpenedStream } from './opened-stream.ts';
import { STREAM_BYTES_MAX } from './stream-budget.ts';
import type { NodeWorld } from './world.ts';

/**
 * Drives one engine: passes it all input, and performs the I/O that it requests, in the order that the class comment of
 * GossipEngine prescribes. It uses no clock, socket or process itself. So production, the load test, the simulator and
 * the tests all run this code.
 */
export class NodeDriver {
  readonly engine: GossipEngine;
  readonly #world: NodeWorld;
  readonly #streamBytesMax: number;
  /** Created only when the first stream is needed. That saves memory in a process that simulates thousands of nodes. */
  #openStreams: NodeStreams | undefined;
  /** Receives the events of the application's links (its connections to other members). If unset, they are refused. */
  linkOwner: LinkOwner | undefined;
  #links: PeerLinks | undefined;
  #openLayerLinks: LayerLinks | undefined;
  /** Broadcasts have links of their own, so that maps and requests do not queue behind them. */
  #broadcastLinks: LayerLinks | undefined;
  #leases: LeaseProbes | undefined;
  #lastCalls: EngineCalls | undefined;
  /**
   * Enables the watch connection, which detects the crash of another member (see CrashWatch). Set it in environments
   * where the end of a process closes its connections.
   */
  watchesForCrashes = false;
  #watch: CrashWatch | undefined;
  /**
   * The driver's own heartbeat table. It exists only when the node's sockets do not handle heartbeats themselves, which
   * is the case in the simulator and with a custom transport.
   */
  readonly #heartbeatTable: HeartbeatTable | undefined;
  readonly #stopHeartbeats: (() => void) | undefined;
  /** The time of the last wakeAt() call. */
  #dueMs: number | undefined;
  #isStopped = false;

  /** `streamBytesMax` limits the total memory that incoming streams may use for partly received messages. */
  constructor(engine: GossipEngine, world: NodeWorld, streamBytesMax = STREAM_BYTES_MAX) {
    this.engine = engine;
    this.#world = world;
    this.#streamBytesMax = streamBytesMax;
    if (engine.config.heartbeats !== undefined || engine.config.ringIntervalMs === 0) return;
    const heartbeatTable = new HeartbeatTable(ONE_ROW);
    const send = (_: number, to: Address, packet: Uint8Array): void => {
      world.send(to, packet);
      world.flush();
    };
    this.#heartbeatTable = heartbeatTable;
    this.#stopHeartbeats = heartbeatTable.run(world, send, () => this.onAlarm(heartbeatTable));
    engine.useKeeper(heartbeatTable.keeper(0));
  }

  /**
   * Tells the engine that an expected heartbeat is overdue, or that `heartbeatTable` was polled late. The table belongs
   * to this node alone, so the node is its row 0.
   */
  onAlarm(heartbeatTable: HeartbeatTable): void {
    this.turn((nowMs) => {
      heartbeatTable.endSilence(0, nowMs);
      this.engine.handleSilence(nowMs, Math.min(nowMs, heartbeatTable.alarmMs));
    });
  }

  /** The engine's time: whole ms. */
  get nowMs(): number {
    return Math.floor(this.#world.now());
  }

  /** The application's connections to other members. Created on first use, provided that `linkOwner` is set. */
  get links(): PeerLinks | undefined {
    if (this.linkOwner && !this.#isStopped)
      this.#links ??= new PeerLinks(this.engine, this.#world, LINK.program, this.linkOwner);
    return this.#links;
  }

  /** Sets which members to probe from now on. Their confirmations renew the shard leases (see LeaseProbes). */
  renewLeases(request: LeaseRequest): void {
    if (this.#isStopped) return;
    this.#leases ??= new LeaseProbes(this.engine, this.#world, this.#world.leaseOffload);
    this.#leases.renew(request);
  }

  /** Checks whether the process of a member that has failed silently has ended. */
  async hasEnded(name: string): Promise<boolean> {
    const member = this.engine.member(name);
    return this.watchesForCrashes && member !== undefined && hasEnded(this.#streams, member.address);
  }

  /** Links to other members' programs that run on the engine's thread, for a node whose own program is ending. */
  lastCalls(): Calls {
    this.#lastCalls ??= new EngineCalls(this.engine, this.#world, LINK.program, () => undefined);
    return this.#lastCalls.calls;
  }

  /** Calls the engine, then does what it asks for. */
  turn<T>(step: (nowMs: number) => T): T {
    const result = step(this.nowMs);
    this.drain();
    return result;
  }

  /**
   * Collects a datagram for handlePackets(). If several engines share a codec, call handlePackets() before you use any
   * of the other engines, because the datagram waits in that codec. `content` is the plain text, if the socket has
   * already decrypted the datagram.
   */
  addPacket(from: Address, bytes: Uint8Array, content?: Uint8Array): void {
    const { nowMs } = this;
    if (content) this.engine.addOpenedPacket(nowMs, from, bytes, content);
    else if (!this.#heartbeatTable?.take(0, nowMs, from, bytes)) this.engine.addPacket(nowMs, from, bytes);
  }

  /** Handles the datagrams from addPacket(). */
  handlePackets(): void {
    if (this.engine.handleInbox(this.nowMs)) this.drain();
  }

  /** The other side has opened a stream to this node. */
  accept(connection: StreamConnection): void {
    if (!this.#isStopped && this.engine.accepts(connection.remote)) new AcceptedStream(connection, this.#streams);
    else connection.destroy();
  }

  /**
   * Called when the operating system has refused to send to this address. The engine is told at once. The call may come
   * in the middle of drain(), so the engine's resulting output is drained later.
   */
  unreachable(to: Address): void {
    if (this.#isStopped) return;
    this.engine.handleUnreachable(this.nowMs, to);
    this.#world.soon(() => this.drain());
  }

  /** The timer callback: call this when the wake-up that the driver has scheduled with `wakeAt(dueMs)` is due. */
  wake(dueMs: number): void {
    // Ignore an outdated wake-up: the engine may have asked for another time since.
    if (this.#isStopped || dueMs !== this.#dueMs) return;
    this.#dueMs = undefined;
    this.engine.handleTimeout(this.nowMs);
    this.drain();
  }

  /** Does everything that the engine asks for. */
  drain(): void {
    if (this.#isStopped) return;
    const { engine } = this;
    const world = this.#world;
    for (let transmit = engine.pollTransmit(); transmit; transmit = engine.pollTransmit())
      world.send(transmit.to, transmit.bytes);
    world.flush();
    for (let request = engine.pollStream(true); request; request = engine.pollStream(true)) {
      if (request.link) this.#linksFor(request.link).send(request, request.link);
      else new OpenedStream(request, this.#streams);
    }
    if (this.watchesForCrashes) this.#followWatchTarget();
    for (let event = engine.pollEvent(); event; event = engine.pollEvent()) world.onEvent(event);
    const dueMs = engine.pollTimeout();
    if (dueMs !== undefined && dueMs !== this.#dueMs) {
      this.#dueMs = dueMs;
      world.wakeAt(dueMs);
    }
    world.onTurnEnd();
  }

  /** Stops the driver. It does nothing from now on. */
  stop(): void {
    this.#isStopped = true;
    this.#openStreams?.stop();
    this.#links?.stop();
    this.#openLayerLinks?.stop();
    this.#broadcastLinks?.stop();
    this.#leases?.stop();
    this.#lastCalls?.stop();
    this.#watch?.stop();
    this.#stopHeartbeats?.();
  }

  #followWatchTarget(): void {
    const target = this.engine.watchTarget;
    if (target === this.#watch?.target) return;
    this.#watch?.close();
    this.#watch = target && new CrashWatch(target, this.#streams);
  }

  #linksFor({ tail }: LinkMessage): LayerLinks {
    // Only broadcasts pass their data as a tail.
    if (!tail) return this.#layerLinks;
    this.#broadcastLinks ??= new LayerLinks(this.#streams);
    return this.#broadcastLinks;
  }

  get #layerLinks(): LayerLinks {
    this.#openLayerLinks ??= new LayerLinks(this.#streams);
    return this.#openLayerLinks;
  }

  get #streams(): NodeStreams {
    if (!this.#openStreams) {
      this.#openStreams = new NodeStreams(this.engine, this.#world, (step) => this.turn(step), this.#streamBytesMax);
      this.#openStreams.links = (kind) => (kind === LINK.layers ? this.#layerLinks.links : this.links);
    }
    return this.#openStreams;
  }
}

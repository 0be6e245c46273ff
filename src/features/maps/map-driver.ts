import type { Clock } from '../../core/util/clock.ts';
import type { MapOptions } from './map-options.ts';
import type { ReplicatedMap } from './replicated-map.ts';
import type { Holders } from './replication/peers/map-directory.ts';
import { isLiving, type MemberLike, type MemberSource, PeerTracker } from './replication/peers/peers.ts';
import { type MapProblems, Replicator, type ReplicatorOptions, type StateMessage } from './replicator.ts';

/** Shortest timer, ms. */
const TICK_MS_MIN = 5;

/** What a node must provide to its maps. */
export interface MapDriverPort
  extends MemberSource,
    MapProblems,
    Pick<ReplicatorOptions, 'kernel' | 'seed' | 'setChecksum'> {
  readonly clock: Clock;
  /**
   * Announces to the other members that this node has maps. Once `done` is called, the node reports every membership
   * change to the MapDriver.
   */
  announce(done: () => void): void;
  /** Sends a map replication message to a member. `sent` is called with the result; omit it if you do not need that. */
  send(message: StateMessage, sent?: (isWritten: boolean) => void): void;
  /** Called when all messages of a turn have been passed to send(). */
  flush?(): void;
}

/**
 * Drives the Replicator of a node, on sockets or in a simulation. It works in small pieces, so that the
 * program is never blocked for long.
 */
export class MapDriver {
  /** Gets what another member has sent with sendRemote(). Returns false when it is malformed. */
  onRemote: ((from: string, body: Uint8Array) => boolean) | undefined;
  /** Called when holdersOf() may have another result. */
  onHoldersChange: (() => void) | undefined;
  readonly #port: MapDriverPort;
  readonly #replicator: Replicator;
  readonly #peers: PeerTracker;
  #forgetTimer: () => void = () => {};
  #timerAtMs = Number.POSITIVE_INFINITY;
  #isAwake = false;
  #isStopped = false;
  #isAnnounced = false;

  constructor(port: MapDriverPort) {
    this.#port = port;
    this.#replicator = new Replicator({
      ...port,
      now: () => this.#now(),
      wallMs: () => port.clock.wallMs(),
      wake: () => this.#wake(),
      remote: (from, body) => this.onRemote?.(from, body) === true,
      holdersChanged: () => this.onHoldersChange?.(),
      metWriter: (name, openedMs) => {
        this.#peers.noteWriter(name, openedMs);
        this.#wake();
      },
    });
    this.#peers = new PeerTracker(port, this.#replicator.peers);
  }

  get node(): string {
    return this.#port.node;
  }

  /**
   * Opens a map, or returns the open one. For a map that is already open, pass no options. Throws ERR_ARGUMENT_INVALID.
   */
  open(name: string, options?: MapOptions, isStandby = false): ReplicatedMap {
    const isNew = !this.#replicator.isOpen(name);
    const map = this.#replicator.open(name, options, isStandby);
    if (isNew) this.#follow();
    return map;
  }

  /** Ends the handover of a closed map at once. */
  discard(name: string): void {
    this.#replicator.discard(name);
  }

  /** Finds the members that have a map, without opening it. */
  holdersOf(name: string): Holders {
    this.#follow();
    return this.#replicator.holdersOf(name);
  }

  sendRemote(to: string, body: Uint8Array): void {
    this.#replicator.sendRemote(to, body);
  }

  /** Announces that this node uses maps, and brings its peers up to date. */
  #follow(): void {
    if (!this.#isAnnounced) {
      this.#isAnnounced = true;
      this.#peers.noteAll();
      this.#port.announce(() => this.readMembers());
    }
    this.#updatePeers();
  }

  /** Receives a map replication message from another member. */
  receive(from: string, bytes: Uint8Array): void {
    this.#replicator.receive(this.#now(), from, bytes);
  }

  /** Call this when no further message waits for receive(). */
  noteCaughtUp(): void {
    this.#replicator.noteCaughtUp();
  }

  /** @internal See Replicator.repair(). */
  repair(peer: string | undefined, mapId: number): void {
    this.#wake();
    this.#replicator.repair(this.#now(), peer, mapId);
  }

  /** Reads all members directly from the member table, without waiting for the events about them. */
  readMembers(): void {
    if (!this.#isAnnounced) return;
    this.#peers.noteAll();
    this.#wake();
  }

  onMemberChange(member: MemberLike): void {
    if (this.#isAnnounced && this.#peers.note(member)) this.#wake();
  }

  onZoneChange(zone: string, isLost: boolean): void {
    this.#peers.noteZone(zone, isLost);
    this.readMembers();
  }

  /** Hands the maps to other members before this node leaves. */
  handOver(done: () => void): void {
    const isAnyOther = (test: (member: MemberLike) => boolean): boolean =>
      this.#port.members().some((member) => member.name !== this.node && test(member));
    // A member that has just left may have let a newcomer join, of whom we have yet to hear.
    const mayGetSuccessor = (): boolean =>
      isAnyOther((member) => isLiving(member) || this.#peers.hasJustLeft(this.#now(), member));
    const hasCompany = (leaving: ReadonlySet<string>): boolean =>
      isAnyOther((member) => isLiving(member) && !leaving.has(member.name));
    this.#replicator.handOver(this.#now(), mayGetSuccessor, hasCompany, done);
    this.#wake();
  }

  /** Passes the waiting writes to the port at once, because the node is about to end. It calls no listener. */
  sendLast(): void {
    if (this.#isStopped) return;
    this.#replicator.sendLast(this.#now());
    this.#flush();
    this.#port.flush?.();
  }

  /** Ends all running exchanges. Maps can still be read. */
  stop(): void {
    if (this.#isStopped) return;
    this.#isStopped = true;
    this.#forgetTimer();
    this.#replicator.close();
  }

  #now(): number {
    return Math.floor(this.#port.clock.now());
  }

  #wake(): void {
    if (this.#isAwake || this.#isStopped) return;
    this.#isAwake = true;
    this.#port.clock.soon(() => this.#turn());
  }

  /** The driver counts as awake until the turn has done its work, so the turn's own output schedules no further one. */
  #turn(): void {
    if (this.#isStopped) return;
    const nowMs = this.#now();
    try {
      this.#updatePeers();
      if ((this.#replicator.dueMs ?? Number.POSITIVE_INFINITY) <= nowMs) this.#replicator.tick(nowMs);
      this.#replicator.work(nowMs);
    } finally {
      // This also runs when a listener of the program has thrown. The records just applied may have revealed a peer.
      this.#updatePeers();
      this.#isAwake = false;
      this.#flush();
      this.#port.flush?.();
      if (this.#replicator.hasWork) this.#wake();
      this.#arm(nowMs);
    }
  }

  #flush(): void {
    for (let message = this.#replicator.poll(); message; message = this.#replicator.poll()) {
      const { id } = message;
      if (id === 0) this.#port.send(message);
      else {
        this.#port.send(message, (isWritten) => {
          this.#replicator.sent(this.#now(), id, isWritten);
          this.#wake();
        });
      }
    }
  }

  #arm(nowMs: number): void {
    const dueMs = this.#replicator.dueMs;
    if (dueMs === undefined || this.#isStopped || this.#timerAtMs === dueMs) return;
    this.#forgetTimer();
    this.#timerAtMs = dueMs;
    this.#forgetTimer = this.#port.clock.after(Math.max(TICK_MS_MIN, dueMs - nowMs), () => {
      this.#timerAtMs = Number.POSITIVE_INFINITY;
      this.#wake();
    });
  }

  #updatePeers(): void {
    const nowMs = this.#now();
    const changed = this.#peers.take(nowMs);
    if (changed.length > 0) this.#replicator.setPeers(nowMs, changed);
  }
}

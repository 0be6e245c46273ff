import { LINKS_MAX, type LinkCommand, type LinkEvent, TAKES_NO_LINKS } from '../../calls/link-port.ts';
import type { GossipEngine } from '../../protocol/engine.ts';
import type { StreamConnection } from '../../transport/stream-connection.ts';
import type { Address } from '../../util/address.ts';
import { atOnce } from '../../util/sliced-task.ts';
import { acceptsAllLinks } from '../../wire/capabilities.ts';
import { LINKS_LAYER, REJECT, STATUS } from '../../wire/constants.ts';
import { NONCE_BYTES, systemNonces } from '../../wire/crypto.ts';
import { encodeHello, LINK, type LinkHello, type LinkKeys, type LinkKind } from '../../wire/link.ts';
import { whyFailed } from '../stream-problems.ts';
import type { NodeWorld } from '../world.ts';
import type { Handover } from './handed-links.ts';
import { type LinkSession, type Opened, PeerLink, TICK_MS } from './peer-link.ts';

/**
 * A link is closed after `tcpTimeoutMs` of silence, but never before this many ticks. This minimum covers two keepalive
 * intervals.
 */
const SILENT_TICKS_MIN = 5;
/**
 * Like SILENT_TICKS_MIN, but for a request link (LINK.requests). It is higher, to give the other side time to announce
 * that its program is blocked.
 */
const SESSION_TICKS_MIN = 10;

/** The user of a set of links. It makes and answers the calls on them, and receives their events. */
export interface LinkOwner {
  deliver(events: readonly LinkEvent[]): void;
  /** Moves a request link off the engine's thread. Returns false when it cannot. */
  handOver?(link: Handover, connection: StreamConnection): boolean;
}

export type LinkWorld = Pick<NodeWorld, 'now' | 'soon' | 'after' | 'connect' | 'onLinkFault'>;

/**
 * Manages the links of one LinkOwner on the engine's thread. There is one instance for each kind of link (see LINK),
 * except that request links (LINK.requests) belong to the instance for LINK.program.
 */
export class PeerLinks {
  readonly #engine: GossipEngine;
  readonly #world: LinkWorld;
  readonly #kind: LinkKind;
  readonly #owner: LinkOwner;
  readonly #keys: LinkKeys;
  readonly #links = new Map<number, PeerLink>();
  /** Ids of links that have no stream yet. */
  readonly #connecting = new Set<number>();
  /** The peer's address, by link id, for each open link that was moved off the engine's thread by handOver(). */
  readonly #handed = new Map<number, Address>();
  readonly #stopFollowingKeys: (() => void) | undefined;
  #events: LinkEvent[] = [];
  #acceptedCount = 0;
  #lastAcceptedId = 0;
  #cancelTick: (() => void) | undefined;
  #isStopped = false;

  constructor(engine: GossipEngine, world: LinkWorld, kind: LinkKind, owner: LinkOwner) {
    this.#kind = kind;
    this.#engine = engine;
    this.#world = world;
    this.#owner = owner;
    const { keyring, verifyIncoming, verifyOutgoing, nonces = systemNonces() } = engine.config;
    this.#keys = { keyring, verifyIncoming, verifyOutgoing, nonces };
    this.#stopFollowingKeys = keyring?.onRemoval((key) => this.#expire(key));
  }

  run(commands: readonly LinkCommand[]): void {
    if (this.#isStopped) return;
    for (const command of commands) {
      const { id } = command;
      if (command.kind === 'write') this.#links.get(id)?.write(command.pieces, command.credit, command.wantsReceipt);
      else if (command.kind === 'open') this.#open(id, command.member, command.isForRequests);
      else if (command.kind === 'outlast') this.#links.get(id)?.outlast();
      else if (command.kind === 'holdReceipts') this.#links.get(id)?.holdReceipts(command.isHeld);
      else if (command.kind === 'count') this.#count(command);
      else if (this.#handed.has(id)) this.#forget(id);
      else if (!this.#connecting.delete(id)) this.#links.get(id)?.close();
    }
  }

  /** Takes over a stream whose first message was this hello. Returns undefined when the link is refused. */
  accept(connection: StreamConnection, hello: LinkHello): PeerLink | undefined {
    const engine = this.#engine;
    const member = engine.member(hello.from);
    const isMember = member !== undefined && member.status <= STATUS.suspect;
    if (!isMember || hello.to !== engine.config.name || this.#acceptedCount >= LINKS_MAX) {
      engine.stats.layerMessagesRefused++;
      return undefined;
    }
    this.#acceptedCount++;
    const opened = { kind: 'opened', id: --this.#lastAcceptedId, member: hello.from, address: member.address } as const;
    const link = this.#add(opened, hello.kind, connection, this.#nonce());
    link.welcome(hello.nonce);
    return link;
  }

  /** Delivers the pending events and stops. It leaves the links' streams open, because the transport closes them. */
  stop(): void {
    this.#flush();
    this.#isStopped = true;
    this.#cancelTick?.();
    this.#stopFollowingKeys?.();
    this.#connecting.clear();
  }

  #open(id: number, member: string, isForRequests: boolean): void {
    const fail = (why: string): void => {
      if (this.#connecting.delete(id)) this.#emit({ kind: 'closed', id, why, isFault: false });
    };
    this.#connecting.add(id);
    const found = this.#engine.member(member);
    const layers = this.#engine.sharedLayers(member);
    if (!found || (layers & (1 << LINKS_LAYER)) === 0) {
      fail(TAKES_NO_LINKS);
      return;
    }
    const { address } = found;
    // The requests of an engine do not take a request link, which a blocked program on the other side would not read.
    const wanted = isForRequests && this.#owner.handOver ? LINK.requests : this.#kind;
    // A member without the bit would close a link of another kind, and its shards would wait for ever.
    const kind = acceptsAllLinks(layers) ? wanted : LINK.program;
    this.#world.connect(address, this.#engine.config.tcpTimeoutMs, (outcome) => {
      if (outcome instanceof Error) fail(whyFailed(outcome));
      else if (this.#connecting.delete(id)) this.#greet({ kind: 'opened', id, member, address }, kind, outcome);
      else outcome.destroy();
    });
  }

  #greet(opened: Opened, kind: LinkKind, connection: StreamConnection): void {
    const nonce = this.#nonce();
    const link = this.#add(opened, kind, connection, nonce);
    connection.onData((chunk) => link.read(chunk));
    connection.onEnd((error) => link.end(error));
    const hello = encodeHello({ kind, nonce, from: this.#engine.config.name, to: opened.member });
    connection.write(atOnce(this.#engine.sealStream(hello, true)));
  }

  #add(opened: Opened, kind: LinkKind, connection: StreamConnection, nonce: Uint8Array): PeerLink {
    const engine = this.#engine;
    const { id, member, address } = opened;
    const hasSession = kind === LINK.requests;
    const ticksMin = hasSession ? SESSION_TICKS_MIN : SILENT_TICKS_MIN;
    const silentTicksMax = Math.max(ticksMin, engine.config.tcpTimeoutMs / TICK_MS);
    const handOver = (session: LinkSession): boolean => {
      if (this.#isStopped) return false;
      // Register the link before the handover, because the owner may close it at once.
      this.#handed.set(id, address);
      const isTaken = this.#owner.handOver?.({ opened, nonce, session, silentTicksMax }, connection) === true;
      (isTaken ? this.#links : this.#handed).delete(id);
      return isTaken;
    };
    const link = new PeerLink(opened, connection, nonce, {
      keys: this.#keys,
      silentTicksMax,
      session: hasSession ? { handOver, isStalled: () => engine.member(member)?.stalled === true } : undefined,
      mayConfirm: () => (engine.statusOf(member) ?? STATUS.dead) !== STATUS.dead,
      emit: (event) => this.#emit(event),
      reject: (code) => engine.noteStreamError(code, connection.remote),
      count: (sent, received) => id > 0 && engine.noteStreamBytes(address, sent, received),
      forget: () => this.#forget(id),
    });
    this.#links.set(id, link);
    this.#cancelTick ??= this.#world.after(TICK_MS, () => this.#tick());
    return link;
  }

  #forget(id: number): void {
    if ((this.#handed.delete(id) || this.#links.delete(id)) && id < 0) this.#acceptedCount--;
  }

  #count({ id, sent, received, code }: Extract<LinkCommand, { readonly kind: 'count' }>): void {
    const address = this.#handed.get(id);
    if (address && id > 0) this.#engine.noteStreamBytes(address, sent, received);
    if (code !== REJECT.none) this.#engine.noteStreamError(code, address);
  }

  #expire(key: Uint8Array): void {
    for (const link of this.#links.values()) link.expire(key);
    for (const id of this.#handed.keys()) this.#emit({ kind: 'expired', id });
  }

  #nonce(): Uint8Array {
    const nonce = new Uint8Array(NONCE_BYTES);
    this.#keys.nonces(nonce);
    return nonce;
  }

  #tick(): void {
    for (const link of this.#links.values()) link.tick();
    this.#cancelTick = this.#links.size > 0 ? this.#world.after(TICK_MS, () => this.#tick()) : undefined;
  }

  #emit(event: LinkEvent): void {
    if (this.#isStopped) return;
    // Events for the program (LINK.program) are batched, so that its thread is woken only once per pass of the event
    // loop. Events of the engine's own links are delivered at once, so that handling them counts against the time
    // budget for reading.
    if (this.#kind !== LINK.program) this.#owner.deliver([event]);
    else if (this.#events.push(event) === 1) this.#world.soon(() => this.#flush());
  }

  #flush(): void {
    const events = this.#events;
    this.#events = [];
    if (events.length > 0) this.#owner.deliver(events);
  }
}

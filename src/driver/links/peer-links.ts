import { LINKS_MAX, type LinkCommand, type LinkEvent } from '../../calls/link-port.ts';
import type { GossipEngine } from '../../protocol/engine.ts';
import type { StreamConnection } from '../../transport/stream-connection.ts';
import type { Address } from '../../util/address.ts';
import { atOnce } from '../../util/sliced-task.ts';
import { LINKS_LAYER, STATUS } from '../../wire/constants.ts';
import { NONCE_BYTES, systemNonces } from '../../wire/crypto.ts';
import { encodeHello, LINK, type LinkHello, type LinkKeys, type LinkKind } from '../../wire/link.ts';
import { whyFailed } from '../stream-problems.ts';
import type { NodeWorld } from '../world.ts';
import { PeerLink } from './peer-link.ts';

/** Interval of the keepalive timer, ms. It runs only while there are links. */
const TICK_MS = 1000;
/** A link may be silent for `tcpTimeoutMs`, but at least for two keepalive intervals. */
const SILENT_TICKS_MIN = 5;

/** Whoever has the calls that the links carry. */
export interface LinkOwner {
  deliver(events: readonly LinkEvent[]): void;
}

export type LinkWorld = Pick<NodeWorld, 'now' | 'soon' | 'after' | 'connect' | 'onLinkFault'>;

/** The links of one kind of a node, on the engine's thread. */
export class PeerLinks {
  readonly #engine: GossipEngine;
  readonly #world: LinkWorld;
  readonly #kind: LinkKind;
  readonly #owner: LinkOwner;
  readonly #keys: LinkKeys;
  readonly #links = new Map<number, PeerLink>();
  /** Ids of links that have no stream yet. */
  readonly #connecting = new Set<number>();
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
  }

  run(commands: readonly LinkCommand[]): void {
    if (this.#isStopped) return;
    for (const command of commands) {
      const { id } = command;
      if (command.kind === 'write') this.#links.get(id)?.write(command.data, command.credit, command.wantsReceipt);
      else if (command.kind === 'open') this.#open(id, command.member);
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
    const link = this.#add(--this.#lastAcceptedId, hello.from, member.address, connection, this.#nonce());
    link.welcome(hello.nonce);
    return link;
  }

  /** Hands over what has arrived. The streams end with the transport. */
  stop(): void {
    this.#flush();
    this.#isStopped = true;
    this.#cancelTick?.();
    this.#connecting.clear();
  }

  #open(id: number, member: string): void {
    const fail = (why: string): void => {
      if (this.#connecting.delete(id)) this.#emit({ kind: 'closed', id, why, isFault: false });
    };
    this.#connecting.add(id);
    const found = this.#engine.member(member);
    if (!found || (this.#engine.sharedLayers(member) & (1 << LINKS_LAYER)) === 0) {
      fail('it is not a live member that accepts links');
      return;
    }
    const { address } = found;
    this.#world.connect(address, this.#engine.config.tcpTimeoutMs, (outcome) => {
      if (outcome instanceof Error) fail(whyFailed(outcome));
      else if (this.#connecting.delete(id)) this.#greet(id, member, address, outcome);
      else outcome.destroy();
    });
  }

  #greet(id: number, member: string, address: Address, connection: StreamConnection): void {
    const nonce = this.#nonce();
    const link = this.#add(id, member, address, connection, nonce);
    connection.onData((chunk) => link.read(chunk));
    connection.onEnd((error) => link.end(error));
    const hello = encodeHello({ kind: this.#kind, nonce, from: this.#engine.config.name, to: member });
    connection.write(atOnce(this.#engine.sealStream(hello, true)));
  }

  #add(id: number, member: string, address: Address, connection: StreamConnection, nonce: Uint8Array): PeerLink {
    const engine = this.#engine;
    const link = new PeerLink({ kind: 'opened', id, member, address }, connection, nonce, {
      keys: this.#keys,
      silentTicksMax: Math.max(SILENT_TICKS_MIN, engine.config.tcpTimeoutMs / TICK_MS),
      emit: (event) => this.#emit(event),
      reject: (code) => engine.noteStreamError(code, connection.remote),
      count: (sent, received) => id > 0 && engine.noteStreamBytes(address, sent, received),
      forget: () => {
        if (this.#links.delete(id) && id < 0) this.#acceptedCount--;
      },
    });
    this.#links.set(id, link);
    this.#cancelTick ??= this.#world.after(TICK_MS, () => this.#tick());
    return link;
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
    // The program's thread is woken once per pass. The engine's own work has to count against the time for reading.
    if (this.#kind !== LINK.program) this.#owner.deliver([event]);
    else if (this.#events.push(event) === 1) this.#world.soon(() => this.#flush());
  }

  #flush(): void {
    const events = this.#events;
    this.#events = [];
    if (events.length > 0) this.#owner.deliver(events);
  }
}

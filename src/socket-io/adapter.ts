import { ClusterAdapterWithHeartbeat, type ClusterMessage, type ClusterResponse, MessageType } from 'socket.io-adapter';
import type { Envelope } from './batch.ts';
import type { Bus, Endpoint } from './bus.ts';

/** Other servers that one namespace keeps track of. */
export const SERVERS_MAX = 4096;

/** The part of Socket.IO's Namespace that is read here. */
export interface Namespace {
  readonly name: string;
  readonly server: object;
}

/** The adapter of one namespace. The base class has Socket.IO's semantics; this one adds the transport. */
export class HearsayAdapter extends ClusterAdapterWithHeartbeat implements Endpoint {
  readonly #bus: Bus;
  readonly #name: string;
  /** The member of each other server, by the server's id. */
  readonly #members = new Map<string, string>();

  constructor(namespace: Namespace, bus: Bus) {
    super(namespace, {});
    this.#bus = bus;
    this.#name = namespace.name;
    bus.attach(this.#name, this);
    super.init();
  }

  /** The constructor has announced this server, because Socket.IO 4.8.1 never calls init(). */
  override init(): void {}

  override close(): void {
    super.close();
    this.#bus.detach(this.#name, this);
  }

  receive(member: string, message: Envelope): void {
    const { uid, type } = message;
    if (type === MessageType.ADAPTER_CLOSE) this.#members.delete(uid);
    else if (this.#members.has(uid) || this.#members.size < SERVERS_MAX) this.#members.set(uid, member);
    else {
      this.#bus.warn('a message was dropped', `the namespace has ${SERVERS_MAX} other servers already`);
      return;
    }
    // It passes responses on to onResponse().
    this.onMessage(message as ClusterMessage);
  }

  announce(): void {
    this.publish({ type: MessageType.HEARTBEAT });
  }

  drop(member: string): void {
    for (const [uid, name] of this.#members)
      if (name === member) this.receive(member, { type: MessageType.ADAPTER_CLOSE, uid, nsp: this.#name });
  }

  /** There is no log of events, so there is no offset to resume from. */
  protected override async doPublish(message: ClusterMessage): Promise<string> {
    this.#bus.publish(message);
    return '';
  }

  protected override async doPublishResponse(requester: string, response: ClusterResponse): Promise<void> {
    const member = this.#members.get(requester);
    // Otherwise the requester has gone, and nobody waits for the response.
    if (member !== undefined) this.#bus.publish(response, member);
  }
}

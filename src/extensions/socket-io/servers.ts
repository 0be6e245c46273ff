import { randomUUID } from 'node:crypto';
import { MessageType } from 'socket.io-adapter';
import { textOf } from '../../core/util/bytes.ts';
import type { Cluster } from '../../index.ts';
import type { Envelope } from './batch.ts';

/** The form of a server's id, which is the same in all its namespaces. */
const SERVER_ID = /^server-[\da-f]{8}$/;
/** A server that is silent for this long is assumed to have closed, ms. Servers send a heartbeat every 5 s. */
export const SILENCE_MS = 10_000;
/** The longest time that a new server delays its requests while it discovers the other servers, ms. */
const DISCOVERY_MS = 2000;

/** The other Socket.IO servers on a topic, whatever their namespaces. */
export class Servers {
  readonly ownId = `server-${randomUUID().slice(0, 8)}`;
  /** Resolves when the initial search for other servers has ended. It is undefined from then on. */
  discovery: Promise<void> | undefined;
  readonly #cluster: Cluster;
  readonly #topic: string;
  readonly #byMember = new Map<string, { readonly id: string; readonly heardMs: number }>();

  constructor(cluster: Cluster, topic: string) {
    this.#cluster = cluster;
    this.#topic = topic;
    cluster.answer(
      ({ from, data }) => {
        this.add(from, textOf(data));
        return this.ownId;
      },
      { topic },
    );
    const others = cluster.members().flatMap(({ name, isSelf }) => (isSelf ? [] : [name]));
    this.discovery = this.discover(others).then(() => {
      this.discovery = undefined;
    });
  }

  /** Exchanges ids with the servers of these members. If that fails, the ids arrive with later heartbeats. */
  async discover(members: readonly string[]): Promise<void> {
    const options = { topic: this.#topic, timeoutMs: DISCOVERY_MS };
    const result = await this.#cluster.ask(members, this.ownId, options).catch(() => undefined);
    for (const [member, id] of result?.answers ?? []) this.add(member, textOf(id));
  }

  list(): [member: string, id: string][] {
    const sinceMs = performance.now() - SILENCE_MS;
    return [...this.#byMember].flatMap(([member, { id, heardMs }]) => (heardMs > sinceMs ? [[member, id]] : []));
  }

  /** Our response to a request in a namespace that we do not have; undefined when none is expected. */
  emptyResponse(request: Envelope): Envelope | undefined {
    const { requestId } = (request as { data?: { requestId?: string } }).data ?? {};
    if (requestId === undefined) return undefined;
    const head = { uid: this.ownId, nsp: request.nsp };
    if (request.type === MessageType.FETCH_SOCKETS)
      return { ...head, type: MessageType.FETCH_SOCKETS_RESPONSE, data: { requestId, sockets: [] } };
    if (request.type === MessageType.BROADCAST)
      return { ...head, type: MessageType.BROADCAST_CLIENT_COUNT, data: { requestId, clientCount: 0 } };
    if (request.type !== MessageType.SERVER_SIDE_EMIT) return undefined;
    const data = { requestId, packet: null, isAbsent: true };
    return { ...head, type: MessageType.SERVER_SIDE_EMIT_RESPONSE, data };
  }

  drop(member: string): void {
    this.#byMember.delete(member);
  }

  stop(): void {
    this.#cluster.answer(undefined, { topic: this.#topic });
  }

  add(member: string, id: string): void {
    const status = this.#cluster.member(member)?.status;
    if (SERVER_ID.test(id) && (status === 'alive' || status === 'suspect'))
      this.#byMember.set(member, { id, heardMs: performance.now() });
  }
}

import { RECORD_DATA_BYTES } from '../../../core/calls/link-port.ts';
import { SERVICE } from '../../../core/calls/request.ts';
import type { Clock } from '../../../core/util/clock.ts';
import { HearsayError } from '../../../core/util/errors.ts';
import { stopped } from '../../bridge/abort.ts';
import { TOPIC_PACKET_BYTES_MAX } from '../../bridge/delivery.ts';
import { type MemberCalls, prefixed } from '../calls/member-calls.ts';
import type { Diverted, SendQueue } from './send-queue.ts';

/** What the router needs from its Cluster. */
export interface SendRouterPort {
  readonly links: MemberCalls;
  readonly queue: SendQueue;
  readonly clock: Clock;
  isSelf(name: string): boolean;
  /** Called with the first default message to a member. */
  greet(name: string): void;
}

interface LinkedMessage extends Diverted {
  /** `data`, prefixed with the byte that says whether it has a topic. */
  readonly body: Uint8Array;
}

/**
 * Routes the messages of send() that are retransmitted. A message travels on the link to its member. If the link hands
 * it back, it waits for a stream of its own, and returns as soon as the link is ready.
 *
 * A default message takes a datagram when streams to its member fail, or when this node ends before a link has taken
 * it. So that nothing is lost at the end, a message moves between the queues without an await.
 */
export class SendRouter {
  readonly #port: SendRouterPort;
  /** The members to which a stream has failed since their link was last ready. */
  readonly #withoutTcp = new Set<string>();
  readonly #greeted = new Set<string>();
  #isEnding = false;

  constructor(port: SendRouterPort) {
    this.#port = port;
  }

  /** Copies the data. `isDefault` is true for a send() without `reliable`. */
  send(to: string, data: Uint8Array, hasTopic: boolean, isDefault: boolean): Promise<unknown> {
    const { links, queue, isSelf, greet } = this.#port;
    if (data.length > RECORD_DATA_BYTES || !links.mayReach(to) || isSelf(to))
      return queue.send(to, data, true, hasTopic);
    const body = prefixed(hasTopic ? 1 : 0, data);
    const mayUsePacket = isDefault && data.length <= TOPIC_PACKET_BYTES_MAX;
    if (mayUsePacket && !this.#greeted.has(to)) {
      this.#greeted.add(to);
      greet(to);
    }
    if (this.#withoutTcp.has(to) && links.isReady(to, SERVICE.messages)) this.#withoutTcp.delete(to);
    const message = { to, data: body.subarray(1), body, hasTopic, mayUsePacket };
    return queue.admit(message, () => this.#route(message));
  }

  onMemberChange({ name }: { readonly name: string }): void {
    this.#withoutTcp.delete(name);
    this.#greeted.delete(name);
  }

  /** Before a leave: waits until all messages are sent. Resolves with false if `limitMs` did not suffice. */
  async flush(limitMs: number): Promise<boolean> {
    const { links, queue, clock } = this.#port;
    const endMs = clock.now() + limitMs;
    const leftMs = (): number => Math.max(1, Math.floor(endMs - clock.now()));
    // A message that its link hands back goes into the send queue, and may return from there.
    let isSent: boolean;
    do {
      await links.flushed(leftMs());
      isSent = queue.isIdle || (await queue.sent(leftMs()));
    } while (isSent && !links.isFlushed && leftMs() > 1);
    if (isSent && links.isFlushed) return true;
    // This cannot wait for stop(): members refuse the datagrams of a sender that has left.
    this.sendLast();
    return false;
  }

  /** Writes what the links can take now. The other default messages, and all later ones, take datagrams. */
  sendLast(): void {
    this.#isEnding = true;
    this.#port.queue.recall();
    this.#port.links.sendLast();
  }

  #route(message: LinkedMessage): Promise<unknown> {
    const { links, clock } = this.#port;
    const { to, body } = message;
    if (this.#takesPacket(message) || !links.mayReach(to)) return this.#divert(message);
    const sent = new Promise((resolve, reject) =>
      links.calls.request(to, SERVICE.messages, body, (outcome) => {
        if (outcome instanceof Uint8Array) resolve(undefined);
        else if (!outcome.isSent) resolve(this.#divert(message));
        else if (links.isStopped) reject(stopped());
        else reject(new HearsayError('ERR_STREAM_FAILED', `send to ${to}: ${outcome.why}`));
      }),
    );
    return clock.during(sent);
  }

  #takesPacket({ to, mayUsePacket }: LinkedMessage): boolean {
    return mayUsePacket && (this.#isEnding || this.#withoutTcp.has(to));
  }

  async #divert(message: LinkedMessage): Promise<unknown> {
    const { links, queue } = this.#port;
    const { to, mayUsePacket } = message;
    if (this.#takesPacket(message)) return queue.divert(message, false);
    let isRecalled = false;
    try {
      return await queue.divert(message, true, (failure) => {
        isRecalled = true;
        if (!failure) return this.#isEnding ? this.#divert(message) : this.#route(message);
        return mayUsePacket ? queue.divert(message, false) : Promise.reject(failure);
      });
    } catch (error) {
      if ((error as HearsayError).code === 'ERR_STREAM_FAILED' && !isRecalled && links.mayReach(to))
        this.#withoutTcp.add(to);
      throw error;
    } finally {
      if (!isRecalled && !this.#isEnding && queue.mayRecall(to) && links.isReady(to, SERVICE.messages)) {
        this.#withoutTcp.delete(to);
        queue.recall(to);
      }
    }
  }
}

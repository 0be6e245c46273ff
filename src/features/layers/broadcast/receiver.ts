import type { BuiltInPort } from '../../../core/protocol/built-in.ts';
import { textOf } from '../../../core/util/bytes.ts';
import { RecentIds } from '../../../core/util/recent-ids.ts';
import { OUTCOME } from '../messages/requests.ts';
import { ownList } from './agreement.ts';
import { Assembly } from './assembly.ts';
import { ASKED, ASKED_PART, combinedOf, DELIVERED, silentTally, type TreeRequest, UNCONFIRMED } from './combine.ts';
import type { TreeDelivery } from './delivery.ts';
import type { Forwarder } from './forwarder.ts';
import { BroadcastHistory } from './history.ts';
import { ID_BYTES, type TreeMessage } from './message.ts';
import type { OrderedReceiver } from './order.ts';
import { parsePart } from './part.ts';

/** The program's answer to a request that it received as an event. */
export interface TreeAnswerRequest {
  readonly id: number;
  readonly outcome: number;
  readonly data: Uint8Array;
}

/** The minimum interval between two progress reports to the program about one message, ms. */
const PROGRESS_MS = 100;
/**
 * The number of scatter-gather request ids that are kept for deduplication. A duplicate may arrive after the request's
 * Forwarder has been discarded.
 */
export const REQUEST_IDS_MAX = 65_536;

/** Passes messages and requests to the program, and answers the requests that the engine can answer. */
export class BroadcastReceiver {
  readonly #port: BuiltInPort;
  readonly #delivery: TreeDelivery;
  /** Created with the first message. */
  #history: BroadcastHistory | undefined;
  readonly #assembly: Assembly;
  readonly #ordered: OrderedReceiver;
  /** The requests that were passed to the program, by their numbers. */
  readonly #requests = new Map<number, Forwarder>();
  /**
   * After the last part of a long message, its origin asks all members whether they have the whole message. This map
   * holds those requests that we cannot answer yet, because parts are missing. The key is the id of the long message,
   * and the value is the request's forwarder.
   */
  readonly #awaited = new Map<string, Forwarder>();
  #asked: RecentIds | undefined;
  #requestCount = 0;
  #progressMs = 0;

  constructor(port: BuiltInPort, delivery: TreeDelivery, ordered: OrderedReceiver) {
    this.#ordered = ordered;
    this.#port = port;
    this.#delivery = delivery;
    this.#assembly = new Assembly(() => {
      port.refuse();
      delivery.missed?.('');
    });
  }

  /** When tick() is due. */
  get dueMs(): number {
    return Math.min(this.#assembly.dueMs, this.#ordered.dueMs, this.#history?.dueMs ?? Number.POSITIVE_INFINITY);
  }

  tick(nowMs: number): void {
    this.#assembly.tick(nowMs);
    this.#ordered.tick(nowMs);
    this.#history?.tick(nowMs);
  }

  /** See BroadcastHistory.covers(). */
  covers(id: string): boolean {
    return this.#history?.covers(id) === true;
  }

  /** Handles a newly received message locally. `forwarder` has already passed it on to other members. */
  receive(nowMs: number, forwarder: Forwarder, message: TreeMessage): void {
    const { request } = forwarder;
    this.#history ??= new BroadcastHistory((origin) => this.#delivery.missed?.(origin));
    if (request !== undefined) this.#ask(nowMs, forwarder, request, message.origin);
    else if (!this.#history.add(nowMs, message.id, message.origin)) this.#confirm(forwarder, true);
    else if (message.isPart) this.#addPart(nowMs, message);
    else
      this.#deliver(nowMs, message, message.id, message.data, (isDelivered) => this.#confirm(forwarder, isDelivered));
  }

  /** Takes the program's answer to a request. Returns the forwarder that waits for it, if there still is one. */
  answered({ id, outcome, data }: TreeAnswerRequest): Forwarder | undefined {
    const forwarder = this.#requests.get(id);
    this.#requests.delete(id);
    if (forwarder === undefined) return undefined;
    if (outcome === OUTCOME.answer) this.#conclude(forwarder, data);
    else forwarder.answered(UNCONFIRMED);
    return forwarder;
  }

  forget(forwarder: Forwarder): void {
    this.#requests.delete(forwarder.number);
    if (forwarder.request?.requestKind === ASKED.message) this.#awaited.delete(textOf(forwarder.request.text));
  }

  /** Reports a message's progress to the program. */
  reportProgress(nowMs: number, origin: string, done: number, size: number): void {
    if (this.#delivery.hasTopics || (done < size && nowMs - this.#progressMs < PROGRESS_MS)) return;
    this.#progressMs = nowMs;
    this.#port.report({ type: 'progress', done, size }, this.#port.find(origin)?.name);
  }

  #addPart(nowMs: number, message: TreeMessage): void {
    const { id, origin, data } = message;
    const part = parsePart(id, data);
    if (part === undefined) {
      this.#port.refuse();
      return;
    }
    if (origin === this.#port.self.name) return;
    const { first, size } = part;
    const whole = this.#assembly.add(nowMs, part);
    this.reportProgress(nowMs, origin, whole ? size : this.#assembly.bytesOf(first), size);
    if (whole === undefined) return;
    this.#deliver(nowMs, message, first, whole, (isDelivered) => {
      const finished = this.#assembly.finished(first);
      if (finished) finished.isDelivered = isDelivered;
      const asking = this.#awaited.get(first);
      this.#awaited.delete(first);
      if (asking) this.#confirm(asking, isDelivered);
    });
  }

  /**
   * Passes a message to the program, either now or after the earlier messages that it has to wait for. `done` is told
   * whether the program has received it.
   */
  #deliver(
    nowMs: number,
    { origin, place, isBatch = false }: TreeMessage,
    id: string,
    data: Uint8Array,
    done: (isDelivered: boolean) => void,
  ): void {
    const pass = (): void => done(this.#pass(id, origin, data, isBatch));
    // Our own messages come in order, and a long one never comes this way: the next one would wait for it in vain.
    if (place === undefined || origin === this.#port.self.name) pass();
    else if (!this.#ordered.add(nowMs, id, place, data.length, pass)) {
      this.#port.refuse();
      this.#delivery.missed?.(origin);
      done(false);
    }
  }

  #pass(id: string, origin: string, data: Uint8Array, isBatch: boolean): boolean {
    // Our own message causes no event in our program, so it needs no space in the queue.
    const queue = origin === this.#port.self.name ? undefined : this.#port.host.queue;
    const hasCapacity = queue?.reserve(data) ?? true;
    if (!this.#delivery.deliver(id, origin, data, isBatch)) queue?.cancel(data);
    return hasCapacity;
  }

  #confirm(forwarder: Forwarder, isDelivered: boolean): void {
    forwarder.answered(isDelivered ? DELIVERED : silentTally(1, this.#port.self.name));
  }

  #ask(nowMs: number, forwarder: Forwarder, request: TreeRequest, origin: string): void {
    if (request.requestKind === ASKED.members) this.#conclude(forwarder, ownList(nowMs, this.#port.view));
    else if (request.requestKind === ASKED.message) {
      const id = textOf(request.text);
      const isDelivered = origin === this.#port.self.name || this.#has(id);
      if (isDelivered === undefined) this.#awaited.set(id, forwarder);
      else this.#confirm(forwarder, isDelivered);
    } else {
      this.#asked ??= new RecentIds(REQUEST_IDS_MAX);
      if (!this.#asked.add(forwarder.id)) {
        this.#confirm(forwarder, false);
        return;
      }
      forwarder.number = ++this.#requestCount;
      this.#requests.set(forwarder.number, forwarder);
      const question = { type: 'question', id: forwarder.number, hasTopic: this.#delivery.hasTopics } as const;
      this.#port.report(question, this.#port.find(origin)?.name, request.text.slice());
    }
  }

  /** Answers a request of the kind `message`; undefined when the answer has to wait for the message. */
  #has(text: string): boolean | undefined {
    if (text.slice(ID_BYTES) === ASKED_PART) return this.#history?.has(text.slice(0, ID_BYTES));
    return this.#assembly.finished(text)?.isDelivered;
  }

  /** Gives the forwarder this member's own answer to a request. */
  #conclude(forwarder: Forwarder, data: Uint8Array): void {
    const answer = combinedOf(forwarder.request as TreeRequest, this.#port.self.name, data);
    forwarder.answered(answer === undefined ? UNCONFIRMED : { ...DELIVERED, answer });
  }
}

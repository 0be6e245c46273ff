import { assert } from '../util/assert.ts';
import { Fifo } from '../util/fifo.ts';
import { Channel } from './channel.ts';
import { FRAME, FRAME_HEAD_BYTES, type Frame, NO_BYTES } from './frames.ts';
import { type LinkCommand, WINDOW_BYTES } from './link-port.ts';
import { REQUESTS_OPEN_MAX, type Request, SERVICE, type Service } from './request.ts';

/** The highest request id. A link is replaced before its ids run out. */
const ID_MAX = 2 ** 32 - 1;
/** The queue of a service is rebuilt when it holds this many cancelled requests and they are the majority. */
const CANCELLED_MAX = 16;

/**
 * The requests of one service (see SERVICE). Each service has its own queue, and the queues take turns, so that slow
 * calls cannot block a shard handoff.
 */
interface ServiceQueue {
  waiting: Fifo<Request>;
  cancelled: number;
  open: number;
}

/** A link that this member has opened: its queue, and the requests that wait for replies. */
export class Outbound extends Channel {
  /** True when the link carries only requests, and no messages. */
  readonly isForRequests: boolean;
  isOpen = false;
  /** True when the link takes no more requests. The link is closed once its open requests have ended. */
  isRetired = false;
  /** `usedMs` is when this link was last given a request, and `progressMs` is when it last wrote one. */
  usedMs: number;
  progressMs: number;
  /** When something last arrived on the link. If nothing has arrived yet, when the link was dialled. */
  heardMs: number;
  /** When verify() last began. */
  verifiedMs = 0;
  readonly #queues: readonly ServiceQueue[] = Object.values(SERVICE).map(() => ({
    waiting: new Fifo(),
    cancelled: 0,
    open: 0,
  }));
  readonly #open = new Map<number, Request>();
  /** Sent messages that await a receipt (an acknowledgement). Each receipt confirms the oldest group. */
  readonly #unconfirmed = new Fifo<Request[]>();
  /** Sent messages for which no receipt has been requested yet (see Request.isAwaited). */
  #unrequested: Request[] = [];
  #isReceiptDue = false;
  readonly #wake: () => void;
  readonly #now: () => number;
  #lastId = 0;
  /** The progress of verify(): its empty record is yet to be sent ('due'), or awaits acknowledgement ('requested'). */
  #proof: 'due' | 'requested' | undefined;

  constructor(id: number, member: string, isForRequests: boolean, now: () => number, wake: (channel: Channel) => void) {
    super(id, member);
    this.isForRequests = isForRequests;
    this.#now = now;
    this.#wake = () => wake(this);
    this.usedMs = now();
    this.progressMs = this.usedMs;
    this.heardMs = this.usedMs;
  }

  get isIdle(): boolean {
    const isConfirmed = this.#unrequested.length === 0 && this.#unconfirmed.size <= Number(this.#proof === 'requested');
    return this.#open.size === 0 && isConfirmed && !this.isWaiting;
  }

  /** True when a request is in the queue. */
  get isWaiting(): boolean {
    return this.#queues.some(({ waiting, cancelled }) => waiting.size > cancelled);
  }

  /** True when the link works, and a message would be written at once. */
  get isReady(): boolean {
    const hasRoom = this.isForRequests || (!this.isWaiting && this.windowBytes >= WINDOW_BYTES / 2);
    return this.isOpen && !this.isInDoubt && hasRoom;
  }

  add(request: Request): void {
    assert(!this.isRetired, 'a retired link takes no requests');
    request.onCancel = this.#onCancel;
    this.#queueOf(request.service).waiting.push(request);
    this.#wake();
  }

  /**
   * Checks that a silent link still works: sends an empty record, and holds requests back until the other side
   * acknowledges it. The link's TCP connection may have broken unnoticed, because TCP has backed off in a partition or
   * a FIN was lost. A request written to such a link could not be retried, because we could not tell whether it has
   * run.
   */
  verify(): void {
    if (!this.isOpen || this.isInDoubt) return;
    this.#proof = 'due';
    this.verifiedMs = this.#now();
  }

  get isInDoubt(): boolean {
    return this.#proof !== undefined;
  }

  flush(commands: LinkCommand[]): void {
    if (this.#proof === 'due') {
      this.#proof = 'requested';
      this.#unconfirmed.push([]);
      this.write(commands, true);
    }
    if (!this.isOpen || this.isInDoubt) return;
    const messages = this.#unrequested;
    const before = this.#lastId;
    for (let isMoving = true; isMoving; ) {
      isMoving = false;
      for (const queue of this.#queues) isMoving = this.#start(queue, messages) || isMoving;
    }
    if (this.#lastId > before) this.progressMs = this.#now();
    const wantsReceipt = messages.some(({ isAwaited }) => isAwaited || this.#isReceiptDue || this.isRetired);
    if (wantsReceipt) this.#closeGroup();
    this.write(commands, wantsReceipt);
    if (this.#lastId === ID_MAX) this.retire('the link is being replaced');
  }

  /** Requests the receipt for the messages that have waited to share one. */
  requestReceipt(): void {
    if (this.#unrequested.length === 0) return;
    this.#isReceiptDue = true;
    this.#wake();
  }

  #closeGroup(): void {
    this.#unconfirmed.push(this.#unrequested);
    this.#unrequested = [];
    this.#isReceiptDue = false;
  }

  onReceipt(): void {
    this.#proof = undefined;
    for (const message of this.#unconfirmed.shift() ?? []) message.finish(NO_BYTES);
  }

  /** Fails the queued requests of a service. They did not run. */
  expel(service: Service, why: string): void {
    for (const request of this.#takeWaiting(service)) request.fail(why);
  }

  /** Puts the queued requests into the queue of another link, in their order. */
  passWaitingTo(other: Outbound): void {
    for (const service of Object.values(SERVICE)) for (const request of this.#takeWaiting(service)) other.add(request);
  }

  *#takeWaiting(service: Service): Generator<Request> {
    const queue = this.#queueOf(service);
    const { waiting } = queue;
    queue.waiting = new Fifo();
    queue.cancelled = 0;
    for (let request = waiting.shift(); request; request = waiting.shift()) if (!request.isOver) yield request;
  }

  retire(why: string): void {
    this.isRetired = true;
    for (const service of Object.values(SERVICE)) this.expel(service, why);
    this.#wake();
  }

  /** Call this when the link is gone. */
  end(why: string): void {
    this.isOpen = false;
    this.retire(why);
    for (const request of this.#open.values()) request.fail(why);
    this.#open.clear();
    this.#closeGroup();
    while (this.#unconfirmed.size > 0) for (const message of this.#unconfirmed.shift() ?? []) message.fail(why);
  }

  protected onFrame({ kind, id, body }: Frame): void {
    if (kind === FRAME.goodbye) {
      this.retire('it is leaving');
      for (const later of [...this.#open.keys()]) if (later > id) this.#take(later)?.fail('it is leaving', false);
    } else if (kind === FRAME.reply) this.#take(id)?.finish(body);
    else if (kind === FRAME.refusal) this.#take(id)?.fail('it takes no such requests now', false);
  }

  /**
   * Writes the next request of a service's queue. Returns false when the queue is empty, or when its
   * next request has to wait.
   */
  #start(queue: ServiceQueue, messages: Request[]): boolean {
    const request = queue.waiting.first;
    if (!request) return false;
    if (request.isOver) {
      queue.waiting.shift();
      queue.cancelled--;
      return true;
    }
    const { service, body, tail } = request;
    if (service === SERVICE.probes) {
      messages.push(queue.waiting.shift() as Request);
      // A probe only needs the other side's acknowledgement, so it gets neither a frame nor an id. Clear onCancel,
      // because the probe has left the queue and a cancellation has nothing more to free.
      request.onCancel = undefined;
      return true;
    }
    const isMessage = service === SERVICE.messages;
    // Start a one-way message only if all of it fits into the flow-control window. The receipt (acknowledgement) for
    // this write marks the message as delivered, so no part of it may be left for a later write.
    const freeBytes =
      this.windowBytes - this.writer.bytes - FRAME_HEAD_BYTES - (isMessage ? body.length + (tail?.length ?? 0) : 0);
    if (freeBytes < 0 || queue.open >= REQUESTS_OPEN_MAX || this.#lastId === ID_MAX) return false;
    queue.waiting.shift();
    assert(request.id === 0, 'a request is sent at most once');
    request.id = ++this.#lastId;
    this.writer.add({ kind: isMessage ? FRAME.message : FRAME.request, service, id: request.id, body, tail });
    if (isMessage) messages.push(request);
    else {
      queue.open++;
      this.#open.set(request.id, request);
    }
    return true;
  }

  #take(id: number): Request | undefined {
    const request = this.#open.get(id);
    if (!request) return undefined;
    this.#open.delete(id);
    this.#queueOf(request.service).open--;
    return request;
  }

  readonly #onCancel = (request: Request): void => {
    this.#wake();
    if (request.id > 0) {
      this.#take(request.id);
      return;
    }
    const queue = this.#queueOf(request.service);
    if (++queue.cancelled < Math.max(CANCELLED_MAX, queue.waiting.size / 2)) return;
    const { waiting } = queue;
    queue.waiting = new Fifo();
    queue.cancelled = 0;
    for (let next = waiting.shift(); next; next = waiting.shift())
      if (!next.isOver && next !== request) queue.waiting.push(next);
  };

  #queueOf(service: Service): ServiceQueue {
    return this.#queues[service] as ServiceQueue;
  }
}

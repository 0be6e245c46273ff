import { assert } from '../../../core/util/assert.ts';
import { concatBytes } from '../../../core/util/bytes.ts';
import type { Clock } from '../../../core/util/clock.ts';
import { HearsayError } from '../../../core/util/errors.ts';
import { Fifo } from '../../../core/util/fifo.ts';
import { SharedBudget } from '../../../core/util/shared-budget.ts';
import { SpareBuffer } from '../../../core/util/spare-buffer.ts';
import {
  BATCH_BYTES_MAX,
  BATCH_ENTRY_BYTES,
  BATCH_MESSAGES_MAX,
  SHORT_BATCH_BYTES_MAX,
  writeEntry,
} from '../../../core/wire/batch.ts';
import { STREAM_LIMITS } from '../../../core/wire/stream-limits.ts';
import { PACKET_BYTES_MAX } from '../../../features/layers/broadcast/message.ts';
import { calledFromHere } from '../../bridge/abort.ts';
import type { Bridge, RuntimeCommands } from '../../bridge/bridge.ts';
import type { BroadcastMode, Delivery } from '../../bridge/delivery.ts';

/**
 * Maximum number of calls that are passed to the engine before its timers and sockets get to run. This is a few ms of
 * work.
 */
const CALLS_PER_TURN = 32;
/**
 * For pacing, this many messages of a broadcast batch count as one call, because they cost the engine about as much.
 */
const MESSAGES_PER_CALL = 64;
/** Maximum number of open send() streams to one member. This is half of what a member accepts from one machine. */
const STREAMS_PER_MEMBER = 16;
/** A member counts as unreachable when a stream to it fails and no stream to it has succeeded for this long, ms. */
const UNREACHABLE_MS = 1000;
/** The memory limit for all unsettled calls of send() and broadcast(), and the overhead counted per broadcast, bytes. */
export const SEND_QUEUE_BYTES = 1024 * 1024 * 1024;
export const CALL_BYTES = 2048;
/** The overhead of a send(). It keeps 2 KiB of heap, and over 3 KiB once its link has handed it back. */
export const SEND_BYTES = 4096;

type Outgoing = 'send' | 'broadcast';

interface Waiting {
  readonly name: Outgoing;
  readonly args: RuntimeCommands[Outgoing]['args'];
  readonly messages: number;
}

interface Call extends Waiting {
  readonly resolve: (value: unknown) => void;
  readonly reject: (error: unknown) => void;
  readonly recall: Recall | undefined;
}

/** Takes back a message that still waits for its stream. `failure` is given when streams to its receiver fail. */
export type Recall = (failure?: unknown) => Promise<unknown>;

/** A message of send() that its link has not taken. */
export interface Diverted {
  readonly to: string;
  readonly data: Uint8Array;
  readonly hasTopic: boolean;
  /** True for a send() without `reliable` that fits into a datagram. It may take one when TCP fails, or at the end. */
  readonly mayUsePacket: boolean;
}

/**
 * Calls that stay in order. There is one queue for broadcasts, one for datagrams, and one for the streams to
 * each member.
 */
interface CallQueue {
  readonly key: string;
  readonly waiting: Fifo<Call>;
  /** The number of calls in flight at the engine, and its limit. */
  open: number;
  readonly openMax: number;
  /** When a call last succeeded, or the queue was opened. */
  workedMs: number;
}

const BROADCASTS = 'broadcast';
const UNLIMITED = Number.POSITIVE_INFINITY;

/** The engine's answer to a batch: one Delivery for all its messages, or one for each. */
type Results = Delivery | Delivery[];

const buffers = new SpareBuffer();

/** Consecutive broadcasts with the same options, which the engine gets in one call. */
class BroadcastBatch {
  readonly #mode: BroadcastMode;
  readonly #buffer = buffers.take(BATCH_BYTES_MAX);
  readonly #results: Promise<Results>;
  #settle!: (results: Promise<Results>) => void;
  #count = 0;
  #end = 0;
  #bytesMax = BATCH_BYTES_MAX;

  constructor(mode: BroadcastMode, clock: Clock) {
    this.#mode = mode;
    this.#results = clock.during(
      new Promise((resolve) => {
        this.#settle = resolve;
      }),
    );
  }

  /** True for a message that is never batched. */
  static isTooLong(length: number): boolean {
    return BATCH_ENTRY_BYTES + length > SHORT_BATCH_BYTES_MAX;
  }

  takes(length: number, { wantsReport, isOrdered, hasTopic }: BroadcastMode): boolean {
    const mode = this.#mode;
    const isSame = mode.wantsReport === wantsReport && mode.isOrdered === isOrdered && mode.hasTopic === hasTopic;
    const hasRoom =
      this.#count < BATCH_MESSAGES_MAX && this.#end + BATCH_ENTRY_BYTES + length <= this.#limitWith(length);
    return isSame && hasRoom && !BroadcastBatch.isTooLong(length);
  }

  add(head: Uint8Array, data: Uint8Array): Promise<Delivery> {
    const index = this.#count++;
    this.#bytesMax = this.#limitWith(head.length + data.length);
    this.#end = writeEntry(this.#buffer, this.#end, head, data);
    return this.#results.then((results) => (Array.isArray(results) ? (results[index] as Delivery) : results));
  }

  end(send: (data: Uint8Array, mode: BroadcastMode, messages: number) => Promise<Results>): void {
    const isBatch = this.#count > 1;
    const data = this.#buffer.slice(isBatch ? 0 : BATCH_ENTRY_BYTES, this.#end);
    buffers.giveBack(this.#buffer);
    this.#settle(send(data, { ...this.#mode, isBatch }, this.#count));
  }

  /** A batch with a short message has to fit into a datagram. */
  #limitWith(length: number): number {
    return length > PACKET_BYTES_MAX ? this.#bytesMax : SHORT_BATCH_BYTES_MAX;
  }
}

function queueOf(to: string, isReliable: boolean): [key: string, openMax: number] {
  return isReliable ? [`stream ${to}`, STREAMS_PER_MEMBER] : ['datagram', UNLIMITED];
}

/** The errors of a send() whose receiver or sender has gone since the call. */
const LOSSES: readonly string[] = ['ERR_STREAM_FAILED', 'ERR_MEMBER_UNKNOWN', 'ERR_CLUSTER_STOPPED'];

/**
 * Ignores one of LOSSES, and rethrows any other error. Programs do not await each send(), so the loss of a receiver
 * would otherwise end the sender with an unhandled rejection.
 */
export function ignoreLoss(error: unknown): void {
  if (!LOSSES.includes((error as HearsayError).code)) throw error;
}

/** The engine, as the queue sees it. */
export type SendPort = Pick<Bridge, 'call' | 'barrier'>;

/**
 * The queue of a program's messages to its engine. A burst of calls would keep the engine's thread busy for so long
 * that other members would suspect this node. So the calls wait here and reach the engine a few at a time.
 *
 * Broadcasts are queued in batches. A batch ends when it is full, when a broadcast has different options, and with the
 * turn of the event loop. The first broadcast of a turn is sent at once, because the program may block its thread right
 * afterwards. It is batched too if the program made several broadcasts in the last turn in which it made any.
 */
export class SendQueue {
  readonly #engine: SendPort;
  readonly #clock: Clock;
  readonly #mayBatch: boolean;
  readonly #budget: SharedBudget;
  readonly #queues = new Map<string, CallQueue>();
  /** The queues that have a call ready to start. They are served round-robin. */
  readonly #ready = new Set<CallQueue>();
  #callsLeft = CALLS_PER_TURN;
  #onProgress: (() => void) | undefined;
  #batch: BroadcastBatch | undefined;
  #broadcastsInTurn = 0;
  #wasBurst = false;
  #hasBroadcast = false;

  constructor(engine: SendPort, clock: Clock, mayBatch: boolean, bytesMax = SEND_QUEUE_BYTES) {
    this.#engine = engine;
    this.#clock = clock;
    this.#mayBatch = mayBatch;
    this.#budget = new SharedBudget(bytesMax);
  }

  /** Copies the data, so the program may reuse its buffer. */
  send(to: string, data: Uint8Array, isReliable: boolean, hasTopic = false): Promise<unknown> {
    const [key, openMax] = queueOf(to, isReliable);
    const args: Call['args'] = [to, new Uint8Array(data), isReliable, hasTopic];
    return this.#submit(key, openMax, data.length, { name: 'send', args, messages: 1 });
  }

  /** Calls `route`, which sends a message of SendRouter. The message counts against the memory limit on all its routes. */
  admit({ to, data }: Diverted, route: () => Promise<unknown>): Promise<unknown> {
    return this.#counted('send', queueOf(to, true)[0], SEND_BYTES + data.length, route);
  }

  /** Sends an admitted message that its link has not taken. Do not change its data afterwards. */
  divert({ to, data, hasTopic, mayUsePacket }: Diverted, isReliable: boolean, recall?: Recall): Promise<unknown> {
    const [key, openMax] = queueOf(to, isReliable);
    const args: Call['args'] = [to, data, isReliable, hasTopic, mayUsePacket];
    return this.#enqueue(key, openMax, { name: 'send', args, messages: 1 }, recall);
  }

  /** True when the next message that waits for a stream to this member can be recalled. */
  mayRecall(to: string): boolean {
    return this.#queues.get(queueOf(to, true)[0])?.waiting.first?.recall !== undefined;
  }

  /** Recalls the diverted messages that wait for a stream to this member, or to any. */
  recall(to?: string): void {
    for (const queue of to === undefined ? [...this.#queues.values()] : [this.#queues.get(queueOf(to, true)[0])]) {
      if (!queue) continue;
      const recalled: Call[] = [];
      for (let left = queue.waiting.size; left > 0; left--) {
        const call = queue.waiting.shift() as Call;
        (call.recall ? recalled : queue.waiting).push(call);
      }
      for (const { recall, resolve } of recalled) resolve(recall?.());
      this.#proceed(queue);
    }
  }

  /** Broadcasts a copy of `head` and `data` as one message. */
  broadcast(head: Uint8Array, data: Uint8Array, mode: BroadcastMode): Promise<Delivery> {
    const length = head.length + data.length;
    if (this.#batch?.takes(length, mode) === false) this.#endBatch();
    const isFirst = this.#mayBatch && this.#broadcastsInTurn++ === 0;
    if (isFirst) this.#clock.soon(() => this.#endTurn());
    if (!this.#mayBatch || BroadcastBatch.isTooLong(length) || (isFirst && !this.#wasBurst))
      return this.#queueBroadcast(concatBytes([head, data]), mode, 1) as Promise<Delivery>;
    this.#batch ??= new BroadcastBatch(mode, this.#clock);
    return this.#batch.add(head, data);
  }

  /** True when sent() has nothing to wait for. */
  get isIdle(): boolean {
    return this.#queues.size === 0 && !this.#batch && !this.#hasBroadcast;
  }

  /** Forgets all calls, when a simulated process has crashed. They never settle, and leave() must not wait for them. */
  abandon(): void {
    this.#queues.clear();
    this.#batch = undefined;
    this.#hasBroadcast = false;
  }

  /** Resolves with true when the engine has sent all messages, or with false after `limitMs`. */
  sent(limitMs: number): Promise<boolean> {
    this.#endBatch();
    const sent = new Promise<boolean>((resolve) => {
      const cancel = this.#clock.after(limitMs, () => resolve(false));
      const done = (): void => {
        cancel();
        resolve(true);
      };
      this.#onProgress = () => {
        if (this.#queues.size > 0) return;
        this.#onProgress = undefined;
        // A broadcast without `ack` settles before the engine has finished it.
        if (this.#hasBroadcast) this.#engine.call('broadcastsSent').then(done, done);
        else done();
      };
      this.#onProgress();
    });
    return this.#clock.during(sent);
  }

  /** Passes all calls to the engine, which is about to stop. It sends those that it still can, and rejects the rest. */
  flush(): void {
    this.#endBatch();
    for (const queue of this.#queues.values()) while (queue.waiting.size > 0) this.#start(queue);
  }

  #endTurn(): void {
    this.#wasBurst = this.#broadcastsInTurn > 1;
    this.#broadcastsInTurn = 0;
    this.#endBatch();
  }

  #endBatch(): void {
    const batch = this.#batch;
    this.#batch = undefined;
    batch?.end((...call) => this.#queueBroadcast(...call));
  }

  #queueBroadcast(data: Uint8Array, mode: BroadcastMode, messages: number): Promise<Results> {
    this.#hasBroadcast = true;
    const call: Waiting = { name: 'broadcast', args: [data, mode], messages };
    return this.#submit(BROADCASTS, UNLIMITED, data.length, call) as Promise<Results>;
  }

  #submit(key: string, openMax: number, length: number, call: Waiting): Promise<unknown> {
    // Pass an oversized message on, so that the engine refuses it with an error that names the limit.
    if (length > STREAM_LIMITS.userBytes) return this.#engine.call(call.name, ...call.args);
    const overhead = call.name === 'send' ? SEND_BYTES : CALL_BYTES * call.messages;
    return this.#counted(call.name, key, overhead + length, () => this.#enqueue(key, openMax, call));
  }

  /** Calls `start` if the memory limit allows, and counts `bytes` against it until the result has settled. */
  async #counted(name: Outgoing, key: string, bytes: number, start: () => Promise<unknown>): Promise<unknown> {
    if (!this.#budget.allows(key, bytes)) {
      const text = `${name}: ${this.#budget.bytes} bytes of messages wait to be sent; await earlier calls before making more`;
      throw new HearsayError('ERR_SEND_QUEUE_FULL', text);
    }
    this.#budget.add(key, bytes);
    try {
      return await start();
    } finally {
      this.#budget.add(key, -bytes);
    }
  }

  async #enqueue(key: string, openMax: number, { name, args, messages }: Waiting, recall?: Recall): Promise<unknown> {
    const queue = this.#queues.get(key) ?? { key, waiting: new Fifo(), open: 0, openMax, workedMs: this.#clock.now() };
    this.#queues.set(key, queue);
    try {
      const result = new Promise((resolve, reject) =>
        queue.waiting.push({ name, args, messages, resolve, reject, recall }),
      );
      this.#proceed(queue);
      return await this.#clock.during(result);
    } catch (error) {
      throw calledFromHere(error);
    }
  }

  /**
   * Starts as many queued calls as the limits allow. `changed` is a queue in which a call was just added or finished.
   */
  #proceed(changed?: CallQueue): void {
    assert((changed?.open ?? 0) >= 0, 'a call settles once');
    if (changed?.waiting.size) this.#ready.add(changed);
    else if (changed?.open === 0 && this.#queues.get(changed.key) === changed) this.#queues.delete(changed.key);
    for (const queue of this.#ready) {
      if (this.#callsLeft <= 0) break;
      this.#ready.delete(queue);
      if (queue.waiting.size === 0 || queue.open >= queue.openMax) continue;
      this.#callsLeft -= Math.ceil((queue.waiting.first as Call).messages / MESSAGES_PER_CALL);
      this.#start(queue);
      this.#ready.add(queue);
      if (this.#callsLeft <= 0) this.#awaitTurn();
    }
    this.#onProgress?.();
  }

  #awaitTurn(): void {
    this.#engine.barrier(() => {
      this.#callsLeft = CALLS_PER_TURN;
      this.#proceed();
    });
  }

  #start(queue: CallQueue): void {
    const { name, args, resolve, reject } = queue.waiting.shift() as Call;
    queue.open++;
    this.#engine.call(name, ...args).then(
      (value) => {
        queue.open--;
        queue.workedMs = this.#clock.now();
        resolve(value);
        this.#proceed(queue);
      },
      (error: unknown) => {
        queue.open--;
        reject(error);
        // If the member is unreachable, also fail the calls that wait for a stream to it. Otherwise they would all run
        // into the same timeout, STREAMS_PER_MEMBER at a time.
        const isUnreachable =
          (error as HearsayError).code === 'ERR_STREAM_FAILED' && this.#clock.now() - queue.workedMs >= UNREACHABLE_MS;
        for (let left = isUnreachable ? queue.waiting.size : 0; left > 0; left--) {
          const call = queue.waiting.shift() as Call;
          if (call.recall) call.resolve(call.recall(error));
          else call.reject(error);
        }
        this.#proceed(queue);
      },
    );
  }
}

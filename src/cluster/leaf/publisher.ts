import { BoundedMap } from '../../core/util/bounded-map.ts';
import { concatBytes } from '../../core/util/bytes.ts';
import { within } from '../../core/util/deadline.ts';
import { HearsayError } from '../../core/util/errors.ts';
import {
  assertConfirmed,
  flushAborted,
  lostSince,
  messagesLost,
  tooManyConfirmations,
} from '../../features/topics/confirmations.ts';
import { systemClock } from '../bridge/system-clock.ts';
import { type Farewell, LEAF_CONFIRMATIONS_MAX, type Outcome, parseMixed, type TopicRequest } from './request.ts';

/** Messages share a request up to this size. */
const BATCH_BYTES = 64 * 1024;
/** The most that waits. publish() rejects beyond it. */
export const LEAF_QUEUE_BYTES = 256 * BATCH_BYTES;
const DRAIN_MS = 5000;
/** The number of past core members that are remembered. */
const CORES_MAX = 64;

export interface LeafPublisherPort {
  /** Resolves with the oldest session that `isUsable`. Rejects when there is none in time, or the leaf has stopped. */
  home(isUsable: (core: number) => boolean): Promise<number>;
  ask(core: number, request: TopicRequest, data?: Uint8Array): Promise<Uint8Array>;
}

interface Batch {
  readonly messages: [topic: string, data: Uint8Array, id: number | undefined][];
  readonly sent: Promise<Placed>;
  bytes: number;
}

interface ConfirmationsPort {
  /** Resolves with the next outcomes of this core member. */
  poll(core: number): Promise<readonly Outcome[]>;
  /** After a poll has failed: the members that may lack a batch after `since`. Throws when that is not known. */
  lostAfter(error: unknown, core: number, since: number): readonly string[];
}

/** Where a message was published: at this core member, in a batch after `since`. */
interface Placed {
  readonly core: number;
  readonly since: number;
}

interface Waiter {
  outcome?: Outcome;
  /** Set once the core member has answered the request with the message. */
  polling?: Placed & { resolve(outcome: Outcome): void; reject(error: unknown): void };
}

/**
 * A leaf's messages that wait for their confirmation. One poll for each core member fetches the outcomes as they come,
 * so a slow subscriber delays no other message.
 */
class LeafConfirmations {
  readonly #port: ConfirmationsPort;
  readonly #waiters = new Map<number, Waiter>();
  readonly #polled = new Set<number>();
  #lastId = 0;
  readonly #whenIdle: (() => void)[] = [];

  constructor(port: ConfirmationsPort) {
    this.#port = port;
  }

  /** `send` queues the message with its id. Throws ERR_TOPIC_LIMIT. */
  confirm(send: (id: number) => Promise<Placed>): Promise<void> {
    if (this.#waiters.size >= LEAF_CONFIRMATIONS_MAX) throw tooManyConfirmations();
    const id = ++this.#lastId;
    return this.#wait(id, send(id));
  }

  /** Resolves when no message waits. */
  async idle(): Promise<void> {
    if (this.#waiters.size > 0) await new Promise<void>((resolve) => this.#whenIdle.push(resolve));
  }

  async #wait(id: number, sent: Promise<Placed>): Promise<void> {
    // A running poll can bring the outcome before the request with the message is answered.
    const waiter: Waiter = {};
    this.#waiters.set(id, waiter);
    try {
      const placed = await sent;
      const [, lost] =
        waiter.outcome ??
        (await new Promise<Outcome>((resolve, reject) => {
          waiter.polling = { ...placed, resolve, reject };
          if (!this.#polled.has(placed.core)) void this.#poll(placed.core);
        }));
      if (!lost) throw tooManyConfirmations();
      assertConfirmed(lost);
    } finally {
      this.#waiters.delete(id);
      if (this.#waiters.size === 0) for (const resolve of this.#whenIdle.splice(0)) resolve();
    }
  }

  async #poll(core: number): Promise<void> {
    const waiting = () => [...this.#waiters].filter(([, one]) => !one.outcome && one.polling?.core === core);
    this.#polled.add(core);
    try {
      while (waiting().length > 0)
        for (const outcome of await this.#port.poll(core)) {
          const waiter = this.#waiters.get(outcome[0]);
          if (waiter) waiter.outcome = outcome;
          waiter?.polling?.resolve(outcome);
        }
    } catch (error) {
      for (const [id, { polling }] of waiting())
        try {
          polling?.resolve([id, this.#port.lostAfter(error, core, polling.since)]);
        } catch (failure) {
          polling?.reject(failure);
        }
    }
    this.#polled.delete(core);
  }
}

/** Passes a leaf's messages to a core member, which publishes them. One request at a time keeps their order. */
export class LeafPublisher {
  /** Resolves when all messages so far were sent, or have failed. undefined before the first. */
  settled: Promise<unknown> | undefined;
  readonly #port: LeafPublisherPort;
  readonly #batches: Batch[] = [];
  /** The sessions whose members take no more messages, each with its farewell once that has come. */
  readonly #leaving = new BoundedMap<number, Farewell | undefined>(CORES_MAX);
  /** For each session, the `since` of its first batch since the last flush(). */
  readonly #unflushed = new BoundedMap<number, number>(CORES_MAX);
  /** The error of a batch since the last flush(). */
  #failure: unknown;
  /** The latest flush(), until a caller has got its result. */
  #unreported: Promise<void> | undefined;
  readonly #confirmations = new LeafConfirmations({
    poll: async (core) => parseMixed(await this.#port.ask(core, { do: 'confirmed' })).head as Outcome[],
    lostAfter: (error, core, since) => this.#lostAfter('publish', error, core, since),
  });

  constructor(port: LeafPublisherPort) {
    this.#port = port;
  }

  /** Throws ERR_TOPIC_LIMIT. */
  publish(topic: string, data: Uint8Array): Promise<unknown> {
    return this.#queue(topic, data, undefined).sent;
  }

  /** Resolves when the subscribers have the message. Throws ERR_TOPIC_LIMIT. */
  publishConfirmed(topic: string, data: Uint8Array): Promise<void> {
    return this.#confirmations.confirm((id) => this.#queue(topic, data, id).sent);
  }

  #queue(topic: string, data: Uint8Array, id: number | undefined): Batch {
    // A character takes up to 6 bytes in JSON.
    const bytes = data.length + 6 * topic.length + (id === undefined ? 16 : 32);
    let batch = this.#batches.at(-1);
    if (!batch || batch.bytes + bytes > BATCH_BYTES) {
      if (this.#batches.length * BATCH_BYTES >= LEAF_QUEUE_BYTES)
        throw new HearsayError('ERR_TOPIC_LIMIT', 'publish: too many messages wait for the core member; await them');
      // A failure also rejects the batches that wait behind it, so that they do not time out one after the other.
      const sent = (batch?.sent ?? this.settled ?? Promise.resolve())
        .finally(() => this.#batches.shift())
        .then(() => this.#send(messages));
      const messages: Batch['messages'] = [];
      batch = { messages, sent, bytes: 0 };
      this.#batches.push(batch);
      this.settled = sent.catch((error: unknown) => {
        this.#failure = error;
      });
    }
    batch.messages.push([topic, data, id]);
    batch.bytes += bytes;
    return batch;
  }

  flush(signal: AbortSignal | undefined): Promise<void> {
    if (signal?.aborted) return Promise.reject(flushAborted(signal, []));
    const flushed = this.#flush(this.#unreported);
    this.#unreported = flushed;
    return new Promise((resolve, reject) => {
      const abort = (): void => reject(flushAborted(signal as AbortSignal, []));
      signal?.addEventListener('abort', abort);
      flushed
        .finally(() => {
          signal?.removeEventListener('abort', abort);
          if (!signal?.aborted && this.#unreported === flushed) this.#unreported = undefined;
        })
        .then(resolve, reject);
    });
  }

  /** The member has left, and has answered every request that it has run. */
  onFarewell(core: number, farewell: Farewell): void {
    this.#leaving.set(core, farewell);
  }

  /** Resolves when the messages so far are settled, or after DRAIN_MS. */
  drain(): Promise<unknown> {
    return within(systemClock(false), DRAIN_MS, Promise.all([this.settled, this.#confirmations.idle()]));
  }

  async #send(messages: Batch['messages']): Promise<Placed> {
    const heads = messages.map(([topic, { length }, id]) =>
      id === undefined ? ([topic, length] as const) : ([topic, length, id] as const),
    );
    const bytes = concatBytes(messages.map(([, data]) => data));
    for (;;) {
      const core = await this.#port.home((session) => !this.#leaving.has(session));
      try {
        const { head } = parseMixed(await this.#port.ask(core, { do: 'publish', messages: heads }, bytes));
        const since = (Array.isArray(head) ? head[0] : head) as number;
        if (!this.#unflushed.has(core)) this.#unflushed.set(core, since);
        return { core, since };
      } catch (error) {
        if (this.#leaving.has(core)) continue;
        if ((error as HearsayError).code !== 'ERR_CLUSTER_STOPPED') throw error;
        this.#leaving.set(core, undefined);
      }
    }
  }

  async #flush(earlier: Promise<void> | undefined): Promise<void> {
    await Promise.allSettled([earlier, this.settled]);
    const [unflushed, failure] = [[...this.#unflushed], this.#failure];
    this.#unflushed.clear();
    this.#failure = undefined;
    if (failure) throw failure;
    const lost = new Set((await Promise.all(unflushed.map(([core, since]) => this.#lostAt(core, since)))).flat());
    if (lost.size > 0) throw messagesLost([...lost]);
    await earlier;
  }

  async #lostAt(core: number, since: number): Promise<readonly string[]> {
    try {
      return parseMixed(await this.#port.ask(core, { do: 'flush', since })).head as string[];
    } catch (error) {
      return this.#lostAfter('flush', error, core, since);
    }
  }

  #lostAfter(call: string, error: unknown, core: number, since: number): readonly string[] {
    const farewell = this.#leaving.get(core);
    if (farewell) return lostSince(farewell, since);
    if ((error as HearsayError).code !== 'ERR_TIMEOUT') throw error;
    throw new HearsayError('ERR_TIMEOUT', `${call}: the core member that took the messages does not answer`);
  }
}

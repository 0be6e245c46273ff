import { Backoff } from '../../core/util/backoff.ts';
import { HearsayError } from '../../core/util/errors.ts';
import type { InterestChange } from '../../features/topics/topic-index.ts';
import { TopicCounters } from '../api/topics/topic-counters.ts';
import { Subscriptions, type SubscriptionsPort } from '../api/topics/topics.ts';
import { stopped } from '../bridge/abort.ts';
import { LEAF_TOPICS_MAX, type Polled, parseMixed, piecesOf, type TopicRequest } from './request.ts';

/** So many changes fit into a request, however their topics are escaped. */
const CHANGES_PER_REQUEST = 32;
const REOPEN = { firstMs: 100, maxMs: 10_000 };
/** How long subscribed() waits for a core member, ms. */
const SUBSCRIBED_MS = 10_000;

export interface LeafSubscriberPort {
  /** The sessions with core members. */
  cores(): readonly number[];
  ask(core: number, request: TopicRequest): Promise<Uint8Array>;
  warn(code: 'HEARSAY_MESSAGES_UNSENT' | 'HEARSAY_SLOW_SUBSCRIBER', message: string): void;
  /** Reports a mistake of the program, also when there is no logger. */
  readonly warnProgram: SubscriptionsPort['warn'];
}

interface Feed {
  readonly id: number;
  readonly core: number;
  /** The subscriptions that the core member has, or is being sent. */
  readonly known: Map<string, InterestChange>;
  isUpdating: boolean;
  isPolled: boolean;
}

const keyOf = ({ topic, isPrefix }: InterestChange): string => `${isPrefix} ${topic}`;

/** A leaf's subscriptions. It polls a feed at one core member, and replaces that feed after any failure. */
export class LeafSubscriber {
  readonly subscriptions: Subscriptions;
  readonly #port: LeafSubscriberPort;
  readonly #backoff = new Backoff(REOPEN, Math.random);
  readonly #waiters = new Set<(error?: unknown) => void>();
  #feed: Feed | undefined;
  #feeds = 0;
  #pause: NodeJS.Timeout | undefined;
  #owesGap = false;
  #refusal: unknown;
  #isStopped = false;

  constructor(port: LeafSubscriberPort) {
    this.#port = port;
    const changed = (): number => {
      queueMicrotask(() => void this.#update());
      return 0;
    };
    this.subscriptions = new Subscriptions(
      { now: Date.now, watchGaps() {}, changed, warn: port.warnProgram },
      new TopicCounters(Date.now),
      LEAF_TOPICS_MAX,
    );
  }

  subscribed(): Promise<void> {
    if (this.#isStopped) return Promise.reject(stopped());
    return new Promise((resolve, reject) => {
      const end = (error?: unknown): void => {
        clearTimeout(timer);
        this.#waiters.delete(end);
        if (error) reject(error);
        else resolve();
      };
      const timer = setTimeout(() => {
        this.#owesGap = true;
        end(this.#refusal ?? new HearsayError('ERR_TIMEOUT', 'subscribed: no core member has answered in time'));
      }, SUBSCRIBED_MS);
      this.#waiters.add(end);
      void this.#update();
    });
  }

  /** Called when the leaf's core members may have changed. */
  renew(): void {
    if (!this.#feed && this.subscriptions.index.size > 0) void this.#update();
  }

  stop(): void {
    this.#isStopped = true;
    this.#feed = undefined;
    clearTimeout(this.#pause);
    this.subscriptions.signals.stop();
    for (const end of this.#waiters) end(stopped());
  }

  #open(): Feed | undefined {
    const cores = this.#port.cores();
    // Take the core members in turn, because one may be full.
    const core = cores[this.#feeds % cores.length];
    if (core === undefined || this.#pause || this.#isStopped) return undefined;
    return { id: ++this.#feeds, core, known: new Map(), isUpdating: false, isPolled: false };
  }

  /** Brings the feed's subscriptions up to date, one request at a time. */
  async #update(): Promise<void> {
    const { index } = this.subscriptions;
    if (index.size > 0) this.#feed ??= this.#open();
    else for (const end of this.#waiters) end();
    const feed = this.#feed;
    if (!feed || feed.isUpdating) return;
    const ended = [...feed.known.values()].filter(({ topic, isPrefix }) => !index.has(topic, isPrefix));
    const begun = [...index.interests()].filter((change) => !feed.known.has(keyOf(change)));
    const all = [...ended.map((change) => ({ ...change, isWanted: false })), ...begun];
    const changes = all.slice(0, CHANGES_PER_REQUEST);
    const served = all.length === changes.length ? [...this.#waiters] : undefined;
    if (changes.length > 0 && !(await this.#send(feed, changes))) return;
    if (served) {
      if (this.#owesGap) queueMicrotask(() => this.subscriptions.deliverGap('loss'));
      this.#owesGap = false;
      for (const end of served) end();
    }
    if (changes.length > 0) void this.#update();
  }

  async #send(feed: Feed, changes: readonly InterestChange[]): Promise<boolean> {
    for (const change of changes) {
      if (change.isWanted) feed.known.set(keyOf(change), change);
      else feed.known.delete(keyOf(change));
    }
    feed.isUpdating = true;
    if (!(await this.#ask(feed, { do: 'subscribe', feed: feed.id, changes }))) return false;
    feed.isUpdating = false;
    this.#refusal = undefined;
    // The core member closes a feed without subscriptions.
    if (feed.known.size === 0) this.#feed = undefined;
    else if (!feed.isPolled) void this.#poll(feed);
    return true;
  }

  async #poll(feed: Feed): Promise<void> {
    feed.isPolled = true;
    while (feed.known.size > 0) {
      const answer = await this.#ask(feed, { do: 'poll', feed: feed.id });
      if (!answer) return;
      this.#backoff.reset();
      const { head, bytes } = parseMixed(answer);
      const { messages, gap } = head as Polled;
      const data = piecesOf(
        bytes,
        messages.map(([, , length]) => length),
      );
      for (const [i, [from, topic]] of messages.entries()) this.deliver(from, topic, data[i] as Uint8Array);
      if (gap === 'overflow') this.#port.warn('HEARSAY_SLOW_SUBSCRIBER', 'this leaf has missed published messages');
      if (gap) queueMicrotask(() => this.subscriptions.deliverGap(gap));
    }
  }

  /** Each message has a microtask of its own, so that a listener that throws affects no other. */
  deliver(from: string, topic: string, data: Uint8Array): void {
    queueMicrotask(() => this.subscriptions.deliverMessage({ from, topic, data, via: 'stream' }));
  }

  /** Resolves with undefined when the feed has ended. */
  async #ask(feed: Feed, request: TopicRequest): Promise<Uint8Array | undefined> {
    try {
      const answer = await this.#port.ask(feed.core, request);
      if (this.#feed === feed) return answer;
    } catch (error) {
      if (this.#feed === feed) this.#fail(feed, error as HearsayError);
    }
    return undefined;
  }

  #fail({ isPolled }: Feed, error: HearsayError): void {
    this.#feed = undefined;
    // One gap now, because the outage may last, and one when the next feed is complete.
    if (isPolled) queueMicrotask(() => this.subscriptions.deliverGap('loss'));
    this.#owesGap ||= isPolled;
    if (error.code !== 'ERR_TIMEOUT') {
      this.#refusal = error;
      this.#port.warn('HEARSAY_MESSAGES_UNSENT', `a core member refuses the subscriptions: ${error.message}`);
    }
    this.#pause = setTimeout(() => {
      this.#pause = undefined;
      this.renew();
    }, this.#backoff.next()).unref();
  }
}

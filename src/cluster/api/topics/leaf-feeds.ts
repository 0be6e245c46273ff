import { HearsayError } from '../../../core/util/errors.ts';
import { Fifo } from '../../../core/util/fifo.ts';
import type { Asker } from '../../../features/layers/leaves/index.ts';
import type { TopicsPort } from '../../../features/topics/port.ts';
import type { Subscriber } from '../../../features/topics/subscriber.ts';
import { type InterestChange, TopicIndex } from '../../../features/topics/topic-index.ts';
import { stopped } from '../../bridge/abort.ts';
import { topicArgument } from '../../input/arguments.ts';
import {
  encodeMixed,
  LEAF_CONFIRMATIONS_MAX,
  LEAF_TOPICS_MAX,
  type Outcome,
  type Polled,
  type PublishRequest,
  piecesOf,
  type TopicRequest,
} from '../../leaf/request.ts';
import type { Subscriptions, TopicGap, TopicMessage } from './topics.ts';

/** The most leaves with subscriptions at one member. Each has a poll among the 1,024 open requests of leaves. */
export const FEEDS_MAX = 512;
/** The most that waits for one leaf. Further messages are dropped, and the leaf gets a gap. */
export const FEED_BYTES_MAX = 1024 * 1024;
/** The overhead that is counted for each message. */
const MESSAGE_COST_BYTES = 64;
/** A poll without news is answered after this time, ms. */
const POLL_MS = 30_000;

interface FeedHost extends Pick<TopicsPort, 'name' | 'clock' | 'warn'> {
  readonly subscriptions: Subscriptions;
  readonly subscriber: Subscriber;
  readonly serial: number;
  readonly closed: Promise<unknown> | undefined;
  readonly canConfirm: boolean;
  lostSince(serial: number, signal: AbortSignal): Promise<readonly string[]>;
  publish(topic: string, data: Uint8Array, options: undefined, leaf: string): Promise<void>;
  publishConfirmed(topic: string, data: Uint8Array, self: true, leaf: string): Promise<readonly string[]>;
}

interface Feed {
  readonly id: number;
  readonly leaf: string;
  /** The function that ends each subscription. */
  readonly topics: Map<string, () => void>;
  readonly messages: Omit<TopicMessage, 'via'>[];
  bytes: number;
  gap?: TopicGap['reason'] | undefined;
  /** Answers the waiting poll. */
  wake?: () => void;
}

/** An answer takes no further outcome once it has this many names. */
const NAMES_PER_ANSWER = 512;

/** The outcomes of the messages that one leaf has published with `confirm`, until its poll fetches them. */
class LeafOutcomes {
  readonly #settled = new Fifo<Outcome>();
  #pending = 0;
  #wake: (() => void) | undefined;

  add(id: number, lost: Promise<Outcome[1]>): void {
    this.#pending++;
    void lost.then((members) => {
      this.#pending--;
      // The leaf awaits no more than this many, so it has given up on the oldest.
      if (this.#settled.size >= LEAF_CONFIRMATIONS_MAX) this.#settled.shift();
      this.#settled.push([id, members]);
      this.#wake?.();
    });
  }

  /** Resolves as soon as there is an outcome, which each message has after CONFIRMATION_MS. */
  async poll(): Promise<Outcome[]> {
    this.#wake?.();
    if (this.#settled.size === 0) {
      if (this.#pending === 0) throw new HearsayError('ERR_TIMEOUT', 'publish: no confirmation is pending');
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
    }
    const outcomes: Outcome[] = [];
    for (let names = 0; names < NAMES_PER_ANSWER && this.#settled.size > 0; ) {
      const outcome = this.#settled.shift() as Outcome;
      outcomes.push(outcome);
      names += outcome[1]?.length ?? 0;
    }
    return outcomes;
  }
}

/** Subscribes and publishes for the leaves that are attached to this member. */
export class LeafFeeds {
  readonly #host: FeedHost;
  readonly #whenGone: (session: number) => Promise<unknown>;
  /** undefined for a session whose subscriptions have ended. */
  readonly #bySession = new Map<number, Feed | undefined>();
  readonly #index = new TopicIndex<Feed>();
  readonly #outcomes = new Map<number, LeafOutcomes>();
  #count = 0;

  constructor(host: FeedHost, whenGone: (session: number) => Promise<unknown>) {
    this.#host = host;
    this.#whenGone = whenGone;
  }

  async answer(asker: Asker, request: TopicRequest, bytes: Uint8Array): Promise<Uint8Array> {
    if (request.do === 'poll') return this.#poll(this.#find(asker, request.feed));
    if (request.do === 'publish') return encodeMixed(await this.#publish(asker, request, bytes));
    if (request.do === 'confirmed') return encodeMixed(await this.#outcomesOf(asker).poll());
    if (request.do === 'flush') return encodeMixed(await this.#flush(request.since));
    if (request.feed > (this.#bySession.get(asker.session)?.id ?? 0)) this.#open(asker, request.feed);
    const feed = this.#find(asker, request.feed);
    for (const change of request.changes) this.#change(feed, change);
    if (feed.topics.size === 0) this.#close(asker.session);
    await this.#host.subscriber.subscribed();
    return encodeMixed(true);
  }

  async #publish(asker: Asker, { messages }: PublishRequest, bytes: Uint8Array): Promise<number | [number]> {
    const host = this.#host;
    if (host.closed) {
      // The leaf repeats a refused request at another member, where it must not overtake what we still send.
      await host.closed;
      throw stopped();
    }
    const data = piecesOf(
      bytes,
      messages.map(([, length]) => length),
    );
    let since = Number.POSITIVE_INFINITY;
    const sent = messages.map(([topic, , id], i) => {
      const piece = data[i] as Uint8Array;
      const one =
        id === undefined ? host.publish(topic, piece, undefined, asker.name) : this.#confirm(asker, id, topic, piece);
      since = Math.min(since, host.serial - 1);
      return one;
    });
    await Promise.all(sent);
    return messages.some(([, , id]) => id !== undefined) ? [since] : since;
  }

  #confirm(asker: Asker, id: number, topic: string, data: Uint8Array): void {
    const host = this.#host;
    // A refusal of the whole request would also fail the messages beside this one.
    const lost = host.canConfirm
      ? host.publishConfirmed(topicArgument(topic), data, true, asker.name)
      : Promise.resolve(null);
    this.#outcomesOf(asker).add(id, lost);
  }

  #outcomesOf({ session }: Asker): LeafOutcomes {
    let outcomes = this.#outcomes.get(session);
    if (outcomes) return outcomes;
    outcomes = new LeafOutcomes();
    this.#outcomes.set(session, outcomes);
    const forget = (): void => void this.#outcomes.delete(session);
    this.#whenGone(session).then(forget, forget);
    return outcomes;
  }

  /** A request cannot stay open for ever, so a member that has not confirmed after POLL_MS counts as lacking. */
  #flush(since: number): Promise<readonly string[] | undefined> {
    const deadline = new AbortController();
    return this.#host
      .lostSince(since, deadline.signal)
      .catch((error: HearsayError) => error.members)
      .finally(this.#host.clock.after(POLL_MS, () => deadline.abort()));
  }

  /** Queues a copy of a published message for the leaves that subscribe to it. A leaf delivers its own itself. */
  offer(from: string, topic: string, data: Uint8Array): void {
    const feeds = this.#index.match(topic);
    if (feeds.length === 0) return;
    const message = { from, topic, data: new Uint8Array(data) };
    const bytes = MESSAGE_COST_BYTES + from.length + topic.length + data.length;
    for (const feed of new Set(feeds)) {
      if (feed.leaf === from) continue;
      if (feed.bytes + bytes <= FEED_BYTES_MAX) {
        feed.messages.push(message);
        feed.bytes += bytes;
      } else {
        feed.gap = 'overflow';
        const text = `more than ${FEED_BYTES_MAX} bytes wait for the leaf ${JSON.stringify(feed.leaf)}, so it misses messages`;
        this.#host.warn('HEARSAY_SLOW_SUBSCRIBER', feed.leaf, text);
      }
      feed.wake?.();
    }
  }

  #find({ session }: Asker, id: number): Feed {
    const feed = this.#bySession.get(session);
    if (feed === undefined || feed.id !== id) throw new HearsayError('ERR_TIMEOUT', 'subscribe: the feed has ended');
    return feed;
  }

  #open({ session, name }: Asker, id: number): void {
    const forget = (): void => {
      this.#close(session);
      this.#bySession.delete(session);
    };
    if (!this.#bySession.has(session)) this.#whenGone(session).then(forget, forget);
    this.#close(session);
    if (this.#count >= FEEDS_MAX)
      throw new HearsayError(
        'ERR_TOPIC_LIMIT',
        `subscribe: ${FEEDS_MAX} leaves subscribe at ${this.#host.name}; use more members`,
      );
    this.#count++;
    this.#bySession.set(session, { id, leaf: name, topics: new Map(), messages: [], bytes: 0 });
  }

  #close(session: number): void {
    const feed = this.#bySession.get(session);
    this.#bySession.set(session, undefined);
    if (!feed) return;
    this.#count--;
    for (const end of feed.topics.values()) end();
    feed.wake?.();
  }

  #change(feed: Feed, { topic, isPrefix, isWanted }: InterestChange): void {
    const key = `${isPrefix} ${topic}`;
    if (!isWanted) feed.topics.get(key)?.();
    if (!isWanted || feed.topics.has(key)) return;
    if (feed.topics.size >= LEAF_TOPICS_MAX)
      throw new HearsayError('ERR_TOPIC_LIMIT', `subscribe: a leaf has at most ${LEAF_TOPICS_MAX} topics`);
    const onGap = ({ reason }: TopicGap): void => {
      feed.gap = reason;
      feed.wake?.();
    };
    // The messages come through offer(), because a listener would also get those that send() addresses to this member.
    const unsubscribe = this.#host.subscriptions.addValid(topic, isPrefix, () => {}, onGap);
    this.#index.add(topic, isPrefix, feed);
    feed.topics.set(key, () => {
      unsubscribe();
      this.#index.delete(topic, isPrefix, feed);
      feed.topics.delete(key);
    });
  }

  async #poll(feed: Feed): Promise<Uint8Array> {
    feed.wake?.();
    if (feed.messages.length === 0 && !feed.gap) {
      const cancel = this.#host.clock.after(POLL_MS, () => feed.wake?.());
      await new Promise<void>((resolve) => {
        feed.wake = resolve;
      });
      cancel();
    }
    const messages = feed.messages.splice(0);
    const head: Polled = {
      messages: messages.map(({ from, topic, data }) => [from, topic, data.length]),
      gap: feed.gap,
    };
    feed.bytes = 0;
    feed.gap = undefined;
    return encodeMixed(head, ...messages.map(({ data }) => data));
  }
}

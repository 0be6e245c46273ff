import { isFrame } from '../../../layers/topics/frame.ts';
import { TopicNames } from '../../../topics/names.ts';
import type { GapScope } from '../../../topics/port.ts';
import { type InterestChange, TOPICS_MAX, TopicIndex } from '../../../topics/topic-index.ts';
import { ownBytes } from '../../../util/bytes.ts';
import { HearsayError } from '../../../util/errors.ts';
import { AS_IS, BOOLEAN } from '../../../util/options.ts';
import {
  booleanArgument,
  functionArgument,
  optionsArgument,
  signalArgument,
  topicArgument,
} from '../../input/arguments.ts';
import { invalidValue } from '../../input/describe.ts';
import type { RunningCalls } from '../shutdown/running-calls.ts';
import { ListenerCalls } from './listener-calls.ts';
import type { TopicCounters, TopicStats } from './topic-counters.ts';

/** The topic of a message or a request. */
export interface TopicOptions {
  /** Keeps the traffic of one module apart from that of others. At most 255 bytes. */
  readonly topic?: string | undefined;
}

/** A message that was sent with a topic. */
export interface TopicMessage {
  /** The topic that the sender gave. */
  readonly topic: string;
  /** Name of the sender. */
  readonly from: string;
  /** The payload. */
  readonly data: Uint8Array;
  /** 'packet' and 'stream' messages were sent to this node, a 'broadcast' to all members. publish() uses 'stream'. */
  readonly via: 'packet' | 'stream' | 'broadcast';
}

/** Receives the messages of a topic. */
export type TopicListener = (message: TopicMessage) => void;

/** The notice that a subscription may have missed messages. */
export interface TopicGap {
  /** The topic or the prefix of the subscription. */
  readonly topic: string;
  /**
   * - `overflow`: this program took its messages too slowly.
   * - `pause`: this process was paused.
   * - `failure`: a member has crashed, or has stayed silent.
   * - `partition`: a member or a zone was out of reach.
   * - `loss`: a link broke, or a sender gave up on a message.
   */
  readonly reason: 'loss' | 'overflow' | 'pause' | 'failure' | 'partition';
}

/** Options of `subscribe()`. */
export interface SubscriptionOptions {
  /** Subscribes to all topics that begin with the given text. Default false. */
  readonly prefix?: boolean | undefined;
  /** Called when messages may have been missed. Read your state again, or clear your cache. */
  readonly onGap?: ((gap: TopicGap) => void) | undefined;
}

/** Options of `cluster.publish()`. */
export interface PublishOptions {
  /** With false, the subscribers in this process do not get the message. Default true. */
  readonly self?: boolean | undefined;
}

/** Options of `flush()`. */
export interface FlushOptions {
  /** Ends the wait with ERR_ABORTED. The messages are still sent. */
  readonly signal?: AbortSignal | undefined;
}

export interface Subscription {
  readonly topic: string;
  listener: TopicListener;
  /** True for an `async` listener, and once another has returned a promise. */
  isAsync: boolean;
  readonly onGap: SubscriptionOptions['onGap'];
  readonly sinceMs: number;
  /** The sync that has told the publishers of its topic (see Subscriber). */
  syncId: number;
  isEnded: boolean;
}

export interface SubscriptionsPort {
  now(): number;
  /** Called when the first subscription is made. */
  watchGaps(): void;
  /** Called when a topic or a prefix gets its first subscription, or loses its last. Returns its `syncId`. */
  changed(change: InterestChange): number;
}

const PUBLISH_FORMS = { self: BOOLEAN };
const FORMS = { prefix: BOOLEAN, onGap: AS_IS };

/** The listeners of topics, on the application's thread. */
export class Subscriptions {
  readonly index = new TopicIndex<Subscription>();
  readonly calls: ListenerCalls;
  /** True from the first subscription on. */
  isUsed = false;
  readonly #port: SubscriptionsPort;
  readonly #names = new TopicNames();
  readonly #counters: TopicCounters;
  readonly #topicsMax: number;

  constructor(port: SubscriptionsPort, counters: TopicCounters, topicsMax = TOPICS_MAX, running?: RunningCalls) {
    this.calls = new ListenerCalls(running);
    this.#topicsMax = topicsMax;
    this.#port = port;
    this.#counters = counters;
  }

  get stats(): TopicStats[] | undefined {
    return this.#counters.stats(this.index);
  }

  /** Returns a function that ends the subscription. Throws ERR_ARGUMENT_INVALID and ERR_TOPIC_LIMIT. */
  add(topic: string, listener: TopicListener, options: SubscriptionOptions = {}): () => void {
    topicArgument(topic);
    if (typeof listener !== 'function')
      throw new HearsayError('ERR_ARGUMENT_INVALID', invalidValue('listener', listener, 'a function'));
    const isPrefix = booleanArgument('prefix', optionsArgument(options, FORMS).prefix, false);
    const syncId = this.index.first(topic, isPrefix)?.syncId ?? 0;
    const isAsync = Reflect.get(listener, Symbol.toStringTag) === 'AsyncFunction';
    const call: TopicListener = isAsync
      ? (message) => this.calls.watch(Promise.resolve(listener(message)), topic)
      : listener;
    const subscription = {
      topic,
      listener: call,
      isAsync,
      onGap: options.onGap,
      sinceMs: this.#port.now(),
      syncId,
      isEnded: false,
    };
    functionArgument('onGap', subscription.onGap);
    if (this.index.size >= this.#topicsMax && !this.index.has(topic, isPrefix))
      throw new HearsayError('ERR_TOPIC_LIMIT', `subscribe: expected at most ${this.#topicsMax} topics; use a prefix`);
    if (!this.isUsed) this.#port.watchGaps();
    this.isUsed = true;
    if (this.index.add(topic, isPrefix, subscription))
      subscription.syncId = this.#port.changed({ topic, isPrefix, isWanted: true });
    return this.#remove.bind(this, subscription, isPrefix);
  }

  #remove(subscription: Subscription, isPrefix: boolean): void {
    const { topic } = subscription;
    subscription.isEnded = true;
    if (this.index.delete(topic, isPrefix, subscription)) this.#port.changed({ topic, isPrefix, isWanted: false });
  }

  /** Delivers the frame (layers/topics/frame.ts) in [start, end) of `bytes`. */
  deliver(from: string, via: TopicMessage['via'], bytes: Uint8Array, start = 0, end = bytes.length): void {
    if (!isFrame(bytes, start, end)) return;
    const topic = this.#names.at(bytes, start);
    this.#counters.received(topic);
    const subscriptions = this.index.match(topic);
    if (subscriptions.length === 0) return;
    const dataAt = start + 1 + (bytes[start] as number);
    if (subscriptions.length === 1)
      this.calls.each(subscriptions, callListener, { topic, from, data: ownBytes(bytes, dataAt, end), via });
    else this.#share(subscriptions, { topic, from, data: bytes.slice(dataAt, end), via }, bytes, dataAt);
  }

  deliverMessage(message: TopicMessage): void {
    const subscriptions = this.index.match(message.topic);
    if (subscriptions.length <= 1) this.calls.each(subscriptions, callListener, message);
    else this.#share(subscriptions, { ...message, data: message.data.slice() }, message.data, 0);
  }

  /** The listeners get one copy of the bytes from `start` on. After one has transferred it, the next gets another. */
  #share(subscriptions: readonly Subscription[], first: TopicMessage, bytes: Uint8Array, start: number): void {
    let message = first;
    let { data } = first;
    const { length } = data;
    const call = ({ listener }: Subscription): unknown => {
      if (data.length < length) {
        data = bytes.slice(start, start + length);
        message = { ...message, data };
      }
      return listener(message);
    };
    this.calls.each(subscriptions, call, undefined);
  }

  concernedBy(scope: GapScope): Subscription[] {
    if ('syncIds' in scope) {
      const [after, last] = scope.syncIds;
      return [...this.index.all()].filter(({ syncId }) => syncId > after && syncId <= last);
    }
    const nowMs = this.#port.now();
    return scope.losses.flatMap(({ topic, ageMs }) =>
      (topic === '' ? [...this.index.all()] : this.index.match(topic)).filter(
        ({ sinceMs }) => sinceMs <= nowMs - ageMs,
      ),
    );
  }

  deliverGap(reason: TopicGap['reason'], concerned: Iterable<Subscription> = this.index.all()): void {
    this.calls.each([...concerned], this.#reportGap, reason);
  }

  readonly #reportGap = ({ topic, onGap, isEnded }: Subscription, reason: TopicGap['reason']): unknown => {
    if (isEnded) return undefined;
    this.#counters.gap(topic);
    return onGap?.({ topic, reason });
  };
}

const callListener = ({ listener }: Subscription, message: TopicMessage): unknown => listener(message);

export function flushSignal(options: FlushOptions): AbortSignal | undefined {
  return signalArgument('signal', optionsArgument(options, { signal: AS_IS }).signal);
}

/** Whether a message also goes to the subscribers in its publisher's process. */
export function selfOption(options: PublishOptions | undefined): boolean {
  return options === undefined || booleanArgument('self', optionsArgument(options, PUBLISH_FORMS).self, true);
}

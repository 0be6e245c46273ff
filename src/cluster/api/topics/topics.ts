import { jsonIn, ownBytes } from '../../../core/util/bytes.ts';
import { HearsayError, type WarningCode } from '../../../core/util/errors.ts';
import { AS_IS, BOOLEAN } from '../../../core/util/options.ts';
import { Throttle } from '../../../core/util/rate-limit.ts';
import { isFrame } from '../../../features/layers/topics/frame.ts';
import { TopicNames } from '../../../features/topics/names.ts';
import type { GapScope } from '../../../features/topics/port.ts';
import { type InterestChange, TOPICS_MAX, TopicIndex } from '../../../features/topics/topic-index.ts';
import {
  booleanArgument,
  functionArgument,
  optionsArgument,
  signalArgument,
  topicArgument,
} from '../../input/arguments.ts';
import { invalidValue } from '../../input/describe.ts';
import { isAsyncFunction, ListenerCalls } from './listener-calls.ts';
import { SubscriptionSignals } from './subscription-signals.ts';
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

/** A message of `subscribeJson()`. */
export interface JsonMessage<T = unknown> extends Omit<TopicMessage, 'data'> {
  /** The payload, parsed as JSON. Nothing checks that it is a `T`. */
  readonly data: T;
}

/** Receives the messages of a topic, parsed as JSON. */
export type JsonListener<T = unknown> = (message: JsonMessage<T>) => void;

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
  /** Ends the subscription when it aborts. */
  readonly signal?: AbortSignal | undefined;
}

/** Options of `cluster.publish()`. */
export interface PublishOptions {
  /** With false, the subscribers in this process do not get the message. Default true. */
  readonly self?: boolean | undefined;
  /**
   * With true, the call resolves when the subscribers' processes have this message. Otherwise it rejects within 30 s
   * with ERR_MESSAGES_LOST, whose `members` may lack it. Default false.
   */
  readonly confirm?: boolean | undefined;
  /** Ends the wait with ERR_ABORTED. The message is still sent. */
  readonly signal?: AbortSignal | undefined;
}

/** Options of `flush()`. */
export interface FlushOptions {
  /** Ends the wait with ERR_ABORTED. The messages are still sent. */
  readonly signal?: AbortSignal | undefined;
}

export interface Subscription {
  readonly topic: string;
  readonly listener: TopicListener;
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
  warn(code: WarningCode, fields: object, message: string): void;
}

const PUBLISH_FORMS = { self: BOOLEAN, confirm: BOOLEAN, signal: AS_IS };
const FORMS = { prefix: BOOLEAN, onGap: AS_IS, signal: AS_IS };
const NO_OPTIONS: PublishOptions = {};
/** The minimum time between two warnings of messages that are no JSON, ms. */
const NOT_JSON_PAUSE_MS = 10_000;

/** The listeners of topics, on the application's thread. */
export class Subscriptions {
  readonly index = new TopicIndex<Subscription>();
  readonly calls: ListenerCalls;
  readonly signals = new SubscriptionSignals();
  /** True from the first subscription on. */
  isUsed = false;
  /** How often subscribeJson() has skipped a message. */
  notJson = 0;
  readonly #port: SubscriptionsPort;
  readonly #names = new TopicNames();
  readonly #counters: TopicCounters;
  readonly #topicsMax: number;
  #hasWarnedOfWildcard = false;
  readonly #notJsonWarnings = new Throttle(NOT_JSON_PAUSE_MS);

  constructor(port: SubscriptionsPort, counters: TopicCounters, topicsMax = TOPICS_MAX, calls = new ListenerCalls()) {
    this.calls = calls;
    this.#topicsMax = topicsMax;
    this.#port = port;
    this.#counters = counters;
  }

  get stats(): TopicStats[] | undefined {
    return this.#counters.stats(this.index);
  }

  /** A subscription of the program. Returns a function that ends it. Throws ERR_ARGUMENT_INVALID and ERR_TOPIC_LIMIT. */
  add(
    topic: string,
    listener: TopicListener | JsonListener<never>,
    options: SubscriptionOptions = {},
    form: 'bytes' | 'json' = 'bytes',
  ): () => void {
    topicArgument(topic);
    if (typeof listener !== 'function')
      throw new HearsayError('ERR_ARGUMENT_INVALID', invalidValue('listener', listener, 'a function'));
    const given = optionsArgument(options, FORMS);
    const isPrefix = booleanArgument('prefix', given.prefix, false);
    const onGap = functionArgument('onGap', options.onGap);
    const signal = signalArgument('signal', given.signal);
    if (signal?.aborted) return () => {};
    const receive = form === 'json' ? this.#parsingFor(listener as JsonListener) : (listener as TopicListener);
    const call: TopicListener = isAsyncFunction(listener)
      ? (message) => this.calls.watch(Promise.resolve(receive(message)), topic)
      : receive;
    const end = this.addValid(topic, isPrefix, call, onGap);
    if (!isPrefix && (topic.endsWith('*') || topic.endsWith('>'))) this.#warnOfWildcard(topic);
    return signal ? this.signals.follow(signal, end) : end;
  }

  /** Like add(), with valid arguments. */
  addValid(topic: string, isPrefix: boolean, listener: TopicListener, onGap: Subscription['onGap']): () => void {
    const syncId = this.index.first(topic, isPrefix)?.syncId ?? 0;
    const subscription = {
      topic,
      listener,
      onGap,
      sinceMs: this.#port.now(),
      syncId,
      isEnded: false,
    };
    if (this.index.size >= this.#topicsMax && !this.index.has(topic, isPrefix))
      throw new HearsayError('ERR_TOPIC_LIMIT', `subscribe: expected at most ${this.#topicsMax} topics; use a prefix`);
    if (!this.isUsed) this.#port.watchGaps();
    this.isUsed = true;
    if (this.index.add(topic, isPrefix, subscription))
      subscription.syncId = this.#port.changed({ topic, isPrefix, isWanted: true });
    return this.#remove.bind(this, subscription, isPrefix);
  }

  #parsingFor(listener: JsonListener): TopicListener {
    return ({ topic, from, data: bytes, via }) => {
      let data: unknown;
      try {
        data = jsonIn(bytes);
      } catch {
        return this.#onNotJson(topic, from);
      }
      return listener({ topic, from, data, via });
    };
  }

  #onNotJson(topic: string, from: string): void {
    const count = ++this.notJson;
    if (!this.#notJsonWarnings.admits(this.#port.now())) return;
    const message = `subscribeJson() skips a message of ${JSON.stringify(from)} with the topic ${JSON.stringify(topic)}, because it is not JSON (${count} so far)`;
    this.#port.warn('HEARSAY_NOT_JSON', { topic, from, count }, message);
  }

  #warnOfWildcard(topic: string): void {
    if (this.#hasWarnedOfWildcard) return;
    this.#hasWarnedOfWildcard = true;
    const start = topic.replace(/[*>]+$/, '');
    const advice = start === '' ? 'a common start' : JSON.stringify(start);
    const message = `the ${topic.at(-1)} in the topic ${JSON.stringify(topic)} is no wildcard, and matches only itself; subscribe to ${advice} with { prefix: true }`;
    this.#port.warn('HEARSAY_NO_WILDCARD', { topic }, message);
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

/** This runs for each message, so valid options cost no allocation. */
export function publishOptions(options: PublishOptions | undefined): PublishOptions {
  if (options === undefined) return NO_OPTIONS;
  const given = optionsArgument(options, PUBLISH_FORMS);
  booleanArgument('self', given.self, true);
  booleanArgument('confirm', given.confirm, false);
  signalArgument('signal', given.signal);
  return given as PublishOptions;
}

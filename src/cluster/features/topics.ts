import { parseFrame } from '../../layers/topics/frame.ts';
import { HearsayError } from '../../util/errors.ts';
import { topicArgument } from '../input/arguments.ts';
import { invalidValue } from '../input/describe.ts';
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
  /** 'packet' and 'stream' messages were sent to this node, a 'broadcast' to all members. */
  readonly via: 'packet' | 'stream' | 'broadcast';
}

/** Receives the messages of a topic. */
export type TopicListener = (message: TopicMessage) => void;

/** The listeners of topics, on the application's thread. */
export class Subscriptions {
  readonly #byTopic = new Map<string, Set<{ readonly listener: TopicListener }>>();
  /**
   * The most recently used topic, and the encoded prefix of its messages. Most messages of a burst have the same topic.
   */
  #lastTopic = '';
  #lastHead: Uint8Array | undefined;
  readonly #counters: TopicCounters;

  constructor(counters: TopicCounters) {
    this.#counters = counters;
  }

  get stats(): TopicStats[] | undefined {
    return this.#counters.stats(this.#byTopic);
  }

  /** Returns a function that ends the subscription. Throws ERR_ARGUMENT_INVALID. */
  add(topic: string, listener: TopicListener): () => void {
    topicArgument(topic);
    if (typeof listener !== 'function')
      throw new HearsayError('ERR_ARGUMENT_INVALID', invalidValue('listener', listener, 'a function'));
    const subscription = { listener };
    const all = this.#byTopic.get(topic) ?? new Set();
    this.#byTopic.set(topic, all.add(subscription));
    return () => {
      if (all.delete(subscription) && all.size === 0) this.#byTopic.delete(topic);
    };
  }

  deliver(from: string, via: TopicMessage['via'], body: Uint8Array): void {
    if (this.#lastHead === undefined || !hasHead(body, this.#lastHead)) {
      const frame = parseFrame(body);
      if (frame === undefined) return;
      this.#lastHead = body.slice(0, body.length - frame.data.length);
      this.#lastTopic = frame.topic;
    }
    this.#counters.received(this.#lastTopic);
    const subscriptions = this.#byTopic.get(this.#lastTopic);
    if (subscriptions === undefined) return;
    const message: TopicMessage = { topic: this.#lastTopic, from, data: body.subarray(this.#lastHead.length), via };
    // Iterate over a copy, because a listener may subscribe or unsubscribe while it is called.
    for (const { listener } of [...subscriptions]) listener(message);
  }
}

function hasHead(frame: Uint8Array, head: Uint8Array): boolean {
  for (let i = 0; i < head.length; i++) if (frame[i] !== head[i]) return false;
  return true;
}

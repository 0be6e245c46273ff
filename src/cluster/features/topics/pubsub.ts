import { nextTick } from 'node:process';
import type { RawLinks } from '../../../calls/raw-links.ts';
import { MESSAGE_BYTES_MAX } from '../../../layers/broadcast/part.ts';
import { callLayer } from '../../../layers/call.ts';
import { REQUEST_KIND } from '../../../layers/messages/requests.ts';
import type { GossipEvent, MemberInfo } from '../../../protocol/base/types.ts';
import type { TopicsPort } from '../../../topics/port.ts';
import { Publisher } from '../../../topics/publisher.ts';
import { SUBSCRIBED_MS, Subscriber } from '../../../topics/subscriber.ts';
import { endOfMessage, leafOf, NOTICE, type Notice, startOfTopic, textAt } from '../../../topics/wire.ts';
import type { Clock } from '../../../util/clock.ts';
import { HearsayError, type WarningCode } from '../../../util/errors.ts';
import { HASH_START, hash32 } from '../../../util/hash.ts';
import { Prng } from '../../../util/prng.ts';
import { STATUS } from '../../../wire/constants.ts';
import { stopped } from '../../bridge/abort.ts';
import { type Bridge, layerCallerOf } from '../../bridge/bridge.ts';
import { gapEvent } from '../../bridge/event-rules.ts';
import { dataArgument, topicArgument } from '../../input/arguments.ts';
import type { MemberCalls } from '../calls/member-calls.ts';
import type { MapWarning } from '../maps/map-warnings.ts';
import { LeafFeeds } from './leaf-feeds.ts';
import { TopicCounters } from './topic-counters.ts';
import { type PublishOptions, Subscriptions, selfOption } from './topics.ts';

/** The minimum time between two warnings with the same code, ms. */
const WARNING_PAUSE_MS = 10_000;
/** Messages that follow each other within this time belong to a burst, ms. */
const BURST_MS = 0.02;

/** A chunk of published messages. It is queued once for each message, and `at` moves on with each delivery. */
export interface Published {
  readonly type: 'published';
  readonly from: string;
  readonly chunk: Uint8Array;
  at: number;
}

export interface PubSubParts {
  readonly bridge: Bridge;
  readonly clock: Clock;
  readonly calls: MemberCalls;
  readonly hasExtensions: boolean;
  readonly queueBytes: number | undefined;
  readonly warn: MapWarning;
  queue(events: readonly (GossipEvent | Published)[], taken: () => void, later?: (run: () => void) => void): void;
  sendReliable(member: string, frame: Uint8Array): Promise<unknown>;
}

/** Implements subscribe(), subscribed() and publish() of a Cluster. */
export class PubSub implements TopicsPort {
  readonly name: string;
  readonly clock: Clock;
  readonly subscriptions: Subscriptions;
  readonly subscriber: Subscriber;
  readonly counters = new TopicCounters(() => this.#taskMs ?? this.#readClock());
  readonly #parts: PubSubParts;
  readonly #prng: Prng;
  readonly #warnedMs = new Map<WarningCode, number>();
  #publisher: Publisher | undefined;
  #feeds: LeafFeeds | undefined;
  /** The gap at the end of the queue, which makes another one needless. */
  #lastGap: GossipEvent | undefined;
  /** The time of the running task. It spares a burst one reading of the clock per message. */
  #taskMs: number | undefined;
  #readMs = Number.NEGATIVE_INFINITY;
  #isClosed = false;

  constructor(parts: PubSubParts) {
    this.#parts = parts;
    this.name = parts.bridge.hello.name;
    this.clock = parts.clock;
    this.#prng = new Prng(hash32(HASH_START, this.name));
    this.subscriptions = new Subscriptions(
      {
        // The call fails only when the node has stopped.
        watchGaps: () => void parts.bridge.call('watchGaps').catch(() => undefined),
        changed: (change) => this.subscriber.onChange(change),
      },
      this.counters,
    );
    this.subscriber = new Subscriber(this, this.subscriptions.index);
  }

  publish(topic: string, message: unknown, options: PublishOptions | undefined, leaf?: string): Promise<void> {
    topicArgument(topic);
    const data = dataArgument('data', message);
    const isForSelf = selfOption(options);
    if (data.length > MESSAGE_BYTES_MAX)
      throw new HearsayError(
        'ERR_MESSAGE_TOO_LARGE',
        `publish: expected at most ${MESSAGE_BYTES_MAX} bytes, got ${data.length}`,
      );
    if (this.#isClosed) throw stopped();
    if (!this.#parts.hasExtensions)
      throw new HearsayError('ERR_TOPIC_UNSUPPORTED', 'topic: this node has `extensions` off');
    this.#publisher ??= new Publisher(this, this.#parts.queueBytes);
    const sent = this.#publisher.publish(
      topic,
      data,
      isForSelf && this.subscriptions.index.match(topic).length > 0,
      leaf,
    );
    this.#feeds?.offer(leaf ?? this.name, topic, data);
    this.counters.sent(topic);
    return sent;
  }

  #readClock(): number {
    const lastMs = this.#readMs;
    this.#readMs = this.clock.now();
    // For a single message, a callback at the end of the task would cost more than it saves.
    if (this.#readMs - lastMs > BURST_MS) return this.#readMs;
    this.afterTask(() => {
      this.#taskMs = undefined;
    });
    this.#taskMs = this.#readMs;
    return this.#taskMs;
  }

  deliverNext(published: Published): void {
    const { from, chunk, at } = published;
    published.at = endOfMessage(chunk, at);
    const start = startOfTopic(chunk, at);
    const origin = leafOf(chunk, at) ?? from;
    if (from !== this.name)
      this.#feeds?.offer(
        origin,
        textAt(chunk, start),
        chunk.subarray(start + 1 + (chunk[start] as number), published.at),
      );
    this.subscriptions.deliver(origin, 'stream', chunk, start, published.at);
  }

  get feeds(): LeafFeeds {
    const { bridge } = this.#parts;
    this.#feeds ??= new LeafFeeds(this, (session) =>
      callLayer(layerCallerOf(bridge.call.bind(bridge)), 'leaves', 'gone', session),
    );
    return this.#feeds;
  }

  onNotice(from: string, notice: number | undefined): void {
    if (notice === NOTICE.subscribed) this.#publisher?.onSubscribed(from);
    else if (notice === NOTICE.gap && this.subscriptions.index.size > 0) {
      this.warn(
        'HEARSAY_MESSAGES_UNSENT',
        from,
        `the messages that ${JSON.stringify(from)} publishes do not reach this node`,
      );
      this.gap('loss');
    }
  }

  onMemberChange({ name, status, extended }: MemberInfo): void {
    if (name === this.name) return;
    if (status > STATUS.suspect) {
      this.#publisher?.onGone(name);
      this.subscriber.onGone(name, status === STATUS.left);
    } else if (extended && !this.#isClosed) {
      this.#publisher?.onJoin(name);
      this.subscriber.onJoin(name);
    }
  }

  /** Resolves with true when all that was published is sent. */
  leave(limitMs: number): Promise<boolean> | undefined {
    const wasClosed = this.#isClosed;
    this.#isClosed = true;
    return wasClosed ? undefined : this.#publisher?.leave(limitMs);
  }

  stop(): void {
    this.#isClosed = true;
    this.#publisher?.stop();
    this.subscriber.stop();
  }

  // TopicsPort

  get links(): RawLinks {
    return this.#parts.calls.calls.raw;
  }

  random(): number {
    return this.#prng.unit();
  }

  readonly afterTask = (run: () => void): void => {
    const { bridge } = this.#parts;
    if (bridge.nextPass) bridge.nextPass(run);
    else nextTick(run);
  };

  members(): string[] {
    const all = this.#parts.bridge.members();
    return all.flatMap(({ name, status, extended }) =>
      extended && status <= STATUS.suspect && name !== this.name ? name : [],
    );
  }

  deliver(from: string, chunk: Uint8Array, count: number, taken: () => void): void {
    this.#lastGap = undefined;
    // Our own messages wait for the next turn, or a listener that publishes could starve the event loop.
    const later = from === this.name ? undefined : this.afterTask;
    this.#parts.queue(new Array<Published>(count).fill({ type: 'published', from, chunk, at: 0 }), taken, later);
  }

  gap(reason: 'loss' | 'overflow'): void {
    if (reason === 'overflow')
      this.warn(
        'HEARSAY_SLOW_SUBSCRIBER',
        this.name,
        'the program takes published messages too slowly, and has missed some',
      );
    if (this.#lastGap) return;
    const gap = gapEvent(reason);
    this.#lastGap = gap;
    this.#parts.queue([gap], () => {
      if (this.#lastGap === gap) this.#lastGap = undefined;
    });
  }

  notify(to: readonly string[], notice: Notice): Promise<readonly string[]> {
    const { bridge } = this.#parts;
    const request = { to, requestKind: REQUEST_KIND.routing, data: Uint8Array.of(notice), timeoutMs: SUBSCRIBED_MS };
    return callLayer(layerCallerOf(bridge.call.bind(bridge)), 'messages', 'ask', request).then(
      ({ silent }) => silent,
      () => to,
    );
  }

  async sendReliable(member: string, frame: Uint8Array): Promise<boolean> {
    try {
      await this.#parts.sendReliable(member, frame);
      return true;
    } catch (error) {
      if ((error as HearsayError).code === 'ERR_TOPIC_UNSUPPORTED') return false;
      throw error;
    }
  }

  warn(code: WarningCode, member: string, message: string): void {
    const nowMs = this.clock.now();
    if (nowMs - (this.#warnedMs.get(code) ?? Number.NEGATIVE_INFINITY) < WARNING_PAUSE_MS) return;
    this.#warnedMs.set(code, nowMs);
    this.#parts.warn(code, { member }, message);
  }
}

import type { RawLinks } from '../../../core/calls/raw-links.ts';
import type { MemberInfo } from '../../../core/protocol/base/types.ts';
import type { Clock } from '../../../core/util/clock.ts';
import { within } from '../../../core/util/deadline.ts';
import { HearsayError, type WarningCode } from '../../../core/util/errors.ts';
import { HASH_START, hash32 } from '../../../core/util/hash.ts';
import { Prng } from '../../../core/util/prng.ts';
import { Throttle } from '../../../core/util/rate-limit.ts';
import { STATUS } from '../../../core/wire/constants.ts';
import { MESSAGE_BYTES_MAX } from '../../../features/layers/broadcast/part.ts';
import { callLayer } from '../../../features/layers/call.ts';
import { REQUEST_KIND } from '../../../features/layers/messages/requests.ts';
import {
  assertConfirmed,
  flushAborted,
  messagesLost,
  type OnWait,
  tooManyConfirmations,
} from '../../../features/topics/confirmations.ts';
import type { Unrouted } from '../../../features/topics/last-messages.ts';
import { GapNotices } from '../../../features/topics/notices.ts';
import { Outages } from '../../../features/topics/outages.ts';
import type { GapScope, TopicsPort } from '../../../features/topics/port.ts';
import { Publisher } from '../../../features/topics/publisher.ts';
import { SUBSCRIBED_MS, Subscriber } from '../../../features/topics/subscriber.ts';
import { endOfMessage, leafOf, NOTICE, parseLosses, startOfTopic, textAt } from '../../../features/topics/wire.ts';
import { stopped } from '../../bridge/abort.ts';
import { type Bridge, layerCallerOf } from '../../bridge/bridge.ts';
import type { Warn } from '../../events/logger.ts';
import { dataArgument, topicArgument } from '../../input/arguments.ts';
import type { MemberCalls } from '../calls/member-calls.ts';
import { LeafFeeds } from './leaf-feeds.ts';
import type { ListenerCalls } from './listener-calls.ts';
import { untilAborted } from './subscription-signals.ts';
import { TopicCounters } from './topic-counters.ts';
import { type PublishOptions, publishOptions, type Subscription, Subscriptions } from './topics.ts';

/** The minimum time between two warnings with the same code, ms. */
const WARNING_PAUSE_MS = 10_000;
/** Messages that follow each other within this time belong to a burst, ms. */
const BURST_MS = 0.02;
/** How long a member that leaves waits for its publishers to end their links, ms. */
const UNSUBSCRIBE_MS = 1000;
/** The same, where a later message loses nothing: the listeners are synchronous, and this member does not publish. */
const UNSUBSCRIBE_SHORT_MS = 20;

/** A chunk of published messages. It is queued once for each message, and `at` moves on with each delivery. */
export interface Published {
  readonly type: 'published';
  readonly from: string;
  readonly chunk: Uint8Array;
  at: number;
}

/** A gap, which waits among the published messages. */
export interface Missed {
  readonly type: 'missed';
  readonly reason: 'loss' | 'overflow';
  readonly concerned: Set<Subscription>;
}

export interface PubSubParts {
  readonly bridge: Bridge;
  readonly clock: Clock;
  readonly calls: MemberCalls;
  readonly hasExtensions: boolean;
  readonly queueBytes: number | undefined;
  readonly warn: Warn;
  readonly listeners: ListenerCalls;
  queue(events: readonly (Missed | Published)[], taken: () => void, later?: (run: () => void) => void): void;
  readonly holdEvents: TopicsPort['holdEvents'];
  /** Resolves when the listeners have got all messages that wait now. */
  delivered(): Promise<unknown>;
}

/** Implements subscribe(), subscribed(), publish() and flush() of a Cluster. */
export class PubSub implements TopicsPort {
  readonly name: string;
  readonly clock: Clock;
  readonly subscriptions: Subscriptions;
  readonly subscriber: Subscriber;
  readonly counters = new TopicCounters(() => this.#taskMs ?? this.#readClock());
  readonly #parts: PubSubParts;
  readonly #prng: Prng;
  readonly #outages: Outages;
  readonly #notices = new GapNotices(this);
  readonly #warnings = new Throttle(WARNING_PAUSE_MS);
  #publisher: Publisher | undefined;
  #feeds: LeafFeeds | undefined;
  /** The gap at the end of the queue, to which the next one is added. */
  #lastGap: Missed | undefined;
  /** The last batch about which a flush() has reported. */
  #flushedSerial = 0;
  /** The time of the running task. It spares a burst one reading of the clock per message. */
  #taskMs: number | undefined;
  #readMs = Number.NEGATIVE_INFINITY;
  /** A member that leaves ends its subscriptions first, so that their listeners can still publish. */
  #stage: 'open' | 'unsubscribed' | 'stopped' = 'open';
  /** Set when publishing closes. Resolves with the members that may lack messages. */
  closed: Promise<readonly string[]> | undefined;

  constructor(parts: PubSubParts) {
    this.#parts = parts;
    this.name = parts.bridge.hello.name;
    this.clock = parts.clock;
    this.#prng = new Prng(hash32(HASH_START, this.name));
    this.#outages = new Outages(this.clock, (member) => this.#onGone(member, false));
    this.subscriptions = new Subscriptions(
      {
        now: () => this.clock.now(),
        // The call fails only when the node has stopped.
        watchGaps: () => void parts.bridge.call('watchGaps').catch(() => undefined),
        changed: (change) => this.subscriber.onChange(change),
        warn: parts.warn,
      },
      this.counters,
      undefined,
      parts.listeners,
    );
    this.subscriber = new Subscriber(this, this.subscriptions.index);
  }

  publish(topic: string, message: unknown, options: PublishOptions | undefined, leaf?: string): Promise<void> {
    topicArgument(topic);
    const data = dataArgument('data', message);
    let isForSelf = true;
    if (options !== undefined) {
      const { self = true, confirm, signal } = publishOptions(options);
      if (signal) return this.#publishUntil(signal, topic, data, self, confirm);
      if (confirm) return this.publishConfirmed(topic, data, self, leaf).then(assertConfirmed);
      isForSelf = self;
    }
    // This runs for each message, so the usual case calls no helper.
    let publisher = this.#publisher;
    if (!publisher || this.closed || data.length > MESSAGE_BYTES_MAX) publisher = this.#publisherFor(data);
    isForSelf &&= this.subscriptions.index.match(topic).length > 0;
    const sent = publisher.publish(topic, data, isForSelf, leaf, undefined);
    this.#feeds?.offer(leaf ?? this.name, topic, data);
    this.counters.sent(topic);
    return sent;
  }

  #publishUntil(signal: AbortSignal, topic: string, data: Uint8Array, self: boolean, confirm = false): Promise<void> {
    let lacking: (() => string[]) | undefined;
    const onWait: OnWait = (list) => {
      lacking = list;
    };
    const sent = confirm
      ? this.publishConfirmed(topic, data, self, undefined, onWait).then(assertConfirmed)
      : this.publish(topic, data, { self });
    return untilAborted(this.subscriptions.signals, signal, sent, lacking);
  }

  /** Resolves with the members that may lack the message. Throws when it is not published. */
  publishConfirmed(
    topic: string,
    data: Uint8Array,
    self: boolean,
    leaf?: string,
    onWait?: OnWait,
  ): Promise<readonly string[]> {
    const publisher = this.#publisherFor(data);
    if (publisher.confirmations.isFull) throw tooManyConfirmations();
    const isForSelf = self && this.subscriptions.index.match(topic).length > 0;
    const lost = publisher.publishConfirmed(topic, data, isForSelf, leaf, onWait);
    this.#feeds?.offer(leaf ?? this.name, topic, data);
    this.counters.sent(topic);
    return lost;
  }

  get canConfirm(): boolean {
    return !this.#publisher?.confirmations.isFull;
  }

  /** Throws when this message cannot be published. */
  #publisherFor(data: Uint8Array): Publisher {
    if (data.length > MESSAGE_BYTES_MAX)
      throw new HearsayError(
        'ERR_MESSAGE_TOO_LARGE',
        `publish: expected at most ${MESSAGE_BYTES_MAX} bytes, got ${data.length}`,
      );
    if (this.closed) throw stopped();
    if (!this.#parts.hasExtensions)
      throw new HearsayError('ERR_TOPIC_UNSUPPORTED', 'topic: this node has `extensions` off');
    this.#publisher ??= this.#openPublisher();
    return this.#publisher;
  }

  #openPublisher(): Publisher {
    const publisher = new Publisher(this, this.#notices, this.#parts.queueBytes);
    const { bridge, delivered } = this.#parts;
    // The table is ahead of the events, which tell the members that have just fallen silent from those long dead.
    const dead = bridge
      .members()
      .filter((one) => one.status === STATUS.dead && !one.crashed && this.#hasTopics(one))
      .map(({ name }) => name);
    for (const member of [...this.members(), ...dead, ...this.#outages.members]) publisher.onJoin(member);
    if (dead.length > 0)
      bridge.barrier(async () => {
        await delivered();
        const living = new Set(this.members());
        for (const name of dead) if (!living.has(name) && !this.isAway(name)) publisher.onGone(name, true);
      });
    return publisher;
  }

  async flush(signal: AbortSignal | undefined): Promise<void> {
    if (signal?.aborted && !this.#publisher) throw flushAborted(signal, []);
    const { serial } = this;
    const lost = await this.lostSince(this.#flushedSerial, signal);
    this.#flushedSerial = Math.max(this.#flushedSerial, serial);
    if (lost.length > 0) throw messagesLost(lost);
  }

  /** The batch of the last published message. */
  get serial(): number {
    return this.#publisher?.serial ?? 0;
  }

  async lostSince(serial: number, signal?: AbortSignal): Promise<readonly string[]> {
    return this.#publisher?.flush(serial, signal) ?? [];
  }

  /** The members that may have missed messages, each with the last such batch. */
  get losses(): [member: string, serial: number][] {
    return [...(this.#publisher?.flushes.losses ?? [])];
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

  deliverGap(gap: Missed): void {
    if (this.#lastGap === gap) this.#lastGap = undefined;
    this.subscriptions.deliverGap(gap.reason, gap.concerned);
  }

  get feeds(): LeafFeeds {
    const { bridge } = this.#parts;
    this.#feeds ??= new LeafFeeds(this, (session) =>
      callLayer(layerCallerOf(bridge.call.bind(bridge)), 'leaves', 'gone', session),
    );
    return this.#feeds;
  }

  /** Returns true when it has taken over a notice for another member. */
  onNotice(from: string, notice: Uint8Array): boolean {
    if (notice[0] === NOTICE.subscribed) this.#publisher?.onSubscribed(from);
    else if (notice[0] === NOTICE.gap && this.gap('loss', { losses: parseLosses(notice.subarray(1), 0) }))
      this.warn(
        'HEARSAY_MESSAGES_UNSENT',
        from,
        `${JSON.stringify(from)} reports that published messages do not reach this node`,
      );
    return notice[0] === NOTICE.relay && this.#stage === 'open' && this.#notices.relay(notice);
  }

  onMemberChange(member: MemberInfo): void {
    const { name, status, crashed, startedMs } = member;
    if (name === this.name || this.#stage === 'stopped') return;
    if (status <= STATUS.suspect) {
      if (this.#outages.end(name, startedMs)) this.#publisher?.onReturn(name);
      if (!this.#hasTopics(member)) return;
      if (!this.closed) this.#publisher?.onJoin(name);
      this.subscriber.onJoin(name);
    } else if (status === STATUS.dead && !crashed && this.#hasTopics(member)) {
      this.#outages.begin(name, startedMs);
      this.#publisher?.onAway(name);
      this.subscriber.onAway(name);
    } else {
      this.#outages.end(name);
      this.#onGone(name, status === STATUS.left);
    }
  }

  #onGone(member: string, hasLeft: boolean): void {
    this.#publisher?.onGone(member, hasLeft);
    this.subscriber.onGone(member, hasLeft);
  }

  #hasTopics({ name, extended }: MemberInfo): boolean {
    return extended && this.#parts.bridge.hasProgram?.(name) !== false;
  }

  /** Ends the subscriptions at their publishers. */
  async unsubscribe(): Promise<void> {
    if (this.#stage !== 'open') return;
    this.#stage = 'unsubscribed';
    const ended = this.subscriber.leave();
    if (this.#publisher || this.subscriptions.calls.hasBeenAsync) {
      await within(this.clock, UNSUBSCRIBE_MS, ended);
      this.subscriber.stop();
    } else await within(this.clock, UNSUBSCRIBE_SHORT_MS, ended);
  }

  /** Resolves when the listeners have been called with what has arrived, and with what this member has published. */
  delivered(): Promise<unknown> {
    this.#publisher?.commit();
    return this.#parts.delivered();
  }

  /** Refuses further messages, and sends those that wait. */
  close(limitMs: number): Promise<readonly string[]> {
    this.closed ??= this.#publisher?.leave(limitMs) ?? Promise.resolve([]);
    return this.closed;
  }

  /** For a member that stops or exits: see Publisher.unrouted(). */
  unrouted(): Unrouted[] {
    return this.#publisher?.unrouted() ?? [];
  }

  get isStopped(): boolean {
    return this.#stage === 'stopped';
  }

  /** Stops when a simulated process has crashed. Its open publish() and flush() calls never settle. */
  abandon(): void {
    this.#publisher = undefined;
    this.stop();
  }

  stop(): void {
    this.#stage = 'stopped';
    this.closed ??= Promise.resolve([]);
    this.#publisher?.stop();
    this.subscriber.stop();
    this.subscriptions.signals.stop();
    this.#outages.stop();
    this.#notices.stop();
  }

  // TopicsPort

  get links(): RawLinks {
    return this.#parts.calls.calls.raw;
  }

  random(): number {
    return this.#prng.unit();
  }

  readonly afterTask = (run: () => void): void => this.#parts.calls.afterTask(run);

  members(): string[] {
    const all = this.#parts.bridge.members();
    return all.flatMap((one) =>
      one.status <= STATUS.suspect && one.name !== this.name && this.#hasTopics(one) ? one.name : [],
    );
  }

  isAway(member: string): boolean {
    return this.#outages.has(member);
  }

  deliver(from: string, chunk: Uint8Array, count: number, taken: () => void): void {
    this.#lastGap = undefined;
    // Our own messages wait for the next turn, or a listener that publishes could starve the event loop.
    const later = from === this.name ? undefined : this.afterTask;
    this.#parts.queue(new Array<Published>(count).fill({ type: 'published', from, chunk, at: 0 }), taken, later);
  }

  holdEvents(member: string): () => void {
    return this.#parts.holdEvents(member);
  }

  /** Returns false when the gap concerns no subscription. */
  gap(reason: 'loss' | 'overflow', scope: GapScope): boolean {
    const concerned = this.subscriptions.concernedBy(scope);
    if (concerned.length === 0) return false;
    if (reason === 'overflow')
      this.warn(
        'HEARSAY_SLOW_SUBSCRIBER',
        this.name,
        'the program takes published messages too slowly, and has missed some',
      );
    if (!this.#lastGap) {
      this.#lastGap = { type: 'missed', reason, concerned: new Set() };
      this.#parts.queue([this.#lastGap], () => {});
    }
    for (const subscription of concerned) this.#lastGap.concerned.add(subscription);
    return true;
  }

  notify(to: readonly string[], data: Uint8Array): Promise<ReadonlyMap<string, Uint8Array>> {
    const { bridge } = this.#parts;
    const request = { to, requestKind: REQUEST_KIND.routing, data, timeoutMs: SUBSCRIBED_MS };
    return callLayer(layerCallerOf(bridge.call.bind(bridge)), 'messages', 'ask', request).then(
      ({ answers }) => new Map(answers.map((answer) => [answer.name, answer.data])),
      () => new Map(),
    );
  }

  warn(code: WarningCode, member: string, message: string): void {
    if (this.#warnings.admits(this.clock.now(), code)) this.#parts.warn(code, { member }, message);
  }
}

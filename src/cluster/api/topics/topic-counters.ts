import { RateCounter } from '../../../core/util/rate-counter.ts';
import type { TopicIndex } from '../../../features/topics/topic-index.ts';

/** Maximum number of topics with counters. One more makes the quieter half lose theirs. */
const COUNTED_MAX = 1024;
/** Maximum number of topics in the statistics, and so of the values of a metric's label. */
export const TOPICS_LISTED_MAX = 50;
const RATE_PERIOD_MS = 5000;

/** One member's counters for a topic. */
export interface TopicStats {
  /** The name of the topic. '' stands for all topics together. */
  readonly topic: string;
  /** This member's subscriptions. */
  readonly subscribers: number;
  /** Messages that this member's program has sent. */
  readonly sent: number;
  /** Messages that have reached this member, with or without a subscriber. */
  readonly received: number;
  /** How often this member may have missed messages. */
  readonly gaps: number;
  /** The rate of `sent` in the last 5 to 10 s. */
  readonly sentPerSecond: number;
  /** The rate of `received` in the last 5 to 10 s. */
  readonly receivedPerSecond: number;
}

class Counts {
  sent = 0;
  received = 0;
  gaps = 0;
  readonly recentlySent = new RateCounter(RATE_PERIOD_MS);
  readonly recentlyReceived = new RateCounter(RATE_PERIOD_MS);

  send(nowMs: number): void {
    this.sent++;
    this.recentlySent.add(nowMs);
  }

  receive(nowMs: number): void {
    this.received++;
    this.recentlyReceived.add(nowMs);
  }

  stats(topic: string, subscribers: number, nowMs: number): TopicStats {
    const { sent, received, gaps } = this;
    const sentPerSecond = this.recentlySent.perSecond(nowMs);
    const receivedPerSecond = this.recentlyReceived.perSecond(nowMs);
    return { topic, subscribers, sent, received, gaps, sentPerSecond, receivedPerSecond };
  }
}

/** Counts the messages of each topic, in constant memory however many topics a program uses. */
export class TopicCounters {
  readonly #now: () => number;
  readonly #all = new Counts();
  #byTopic = new Map<string, Counts>();
  /** Among many topics, one gets its counters with its second message. Most never do, and cost only this entry. */
  readonly #firsts = new Map<string, 'send' | 'receive'>();

  /** `now` is read for each message, so it has to be fast. */
  constructor(now: () => number) {
    this.#now = now;
  }

  sent(topic: string): void {
    const nowMs = this.#now();
    this.#all.send(nowMs);
    (this.#byTopic.get(topic) ?? this.#admit(topic, 'send'))?.send(nowMs);
  }

  received(topic: string): void {
    const nowMs = this.#now();
    this.#all.receive(nowMs);
    (this.#byTopic.get(topic) ?? this.#admit(topic, 'receive'))?.receive(nowMs);
  }

  gap(topic: string): void {
    this.#all.gaps++;
    // A gap for a million subscriptions must not evict the counters of the busy topics.
    if (this.#byTopic.size < COUNTED_MAX || this.#byTopic.has(topic)) this.#of(topic).gaps++;
  }

  /** The total, then the busiest topics, then silent ones with subscribers. undefined when topics are not in use. */
  stats(subscriptions: Pick<TopicIndex<unknown>, 'items' | 'interests' | 'match'>): TopicStats[] | undefined {
    const listed = this.#busiest(TOPICS_LISTED_MAX);
    for (const { topic } of subscriptions.interests()) {
      if (listed.size === TOPICS_LISTED_MAX) break;
      if (!listed.has(topic)) listed.set(topic, new Counts());
    }
    if (listed.size === 0) return undefined;
    const nowMs = this.#now();
    return [
      this.#all.stats('', subscriptions.items, nowMs),
      ...Array.from(listed, ([topic, counts]) => counts.stats(topic, subscriptions.match(topic).length, nowMs)),
    ];
  }

  #admit(topic: string, kind: 'send' | 'receive'): Counts | undefined {
    if (this.#byTopic.size < COUNTED_MAX / 2 || this.#firsts.has(topic)) return this.#of(topic);
    if (this.#firsts.size >= COUNTED_MAX) this.#firsts.clear();
    this.#firsts.set(topic, kind);
    return undefined;
  }

  #of(topic: string): Counts {
    let counts = this.#byTopic.get(topic);
    if (counts) return counts;
    if (this.#byTopic.size >= COUNTED_MAX) this.#byTopic = this.#busiest(COUNTED_MAX / 2);
    counts = new Counts();
    const first = this.#firsts.get(topic);
    if (first && this.#firsts.delete(topic)) counts[first](this.#now());
    this.#byTopic.set(topic, counts);
    return counts;
  }

  #busiest(count: number): Map<string, Counts> {
    const nowMs = this.#now();
    const ranked = Array.from(this.#byTopic, ([topic, counts]) => ({
      topic,
      counts,
      messages: counts.recentlySent.count(nowMs) + counts.recentlyReceived.count(nowMs),
    })).sort((a, b) => b.messages - a.messages || b.counts.gaps - a.counts.gaps);
    return new Map(ranked.slice(0, count).map(({ topic, counts }) => [topic, counts]));
  }
}

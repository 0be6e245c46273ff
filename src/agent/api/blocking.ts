import type { Clock } from '../../core/util/clock.ts';
import { PrefixIndex } from '../../core/util/prefix-index.ts';
import type { HttpCaller } from '../http/caller.ts';
import { durationOf, type HttpRequest, type HttpResponse } from '../http/port.ts';
import { withOneTimer } from '../one-timer.ts';

const WAIT_DEFAULT_MS = 300_000;
const WAIT_MAX_MS = 600_000;
/** A change wakes a query's clients at once. Further changes within this time are coalesced into one wake-up, ms. */
const QUIET_MS = 100;
/** Maximum number of queries whose index is remembered, besides those that a client is waiting on. */
export const QUERIES_KEPT = 4096;

/**
 * Marks the end of a subject, which is the name of what an answer depends on, such as `service/web`. Subjects are
 * matched by prefix, so `service/web` alone would also match `service/web2`. With END appended, it matches only itself.
 * A KV key may contain this character, but at worst that makes us read an unchanged answer again.
 */
const END = '\0';
const NO_INPUTS: readonly unknown[] = [];

/** What a client asks for. */
export interface BlockingQuery<T = unknown> {
  /** What the answer depends on, such as `service/web`. */
  readonly subject: string;
  /** True when `subject` is a prefix, so that the answer depends on every subject that starts with it. */
  readonly isPrefix?: boolean;
  /** Distinguishes queries that have the same subject but different request options. */
  readonly variant?: string;
  /** If it throws, the request and all waiting requests fail with that error. */
  readonly read: () => T;
  /**
   * For values that the answer depends on, but that change without a notice(). Each request compares them by identity
   * with those of the cached answer.
   */
  readonly inputs?: () => readonly unknown[];
  /** Derives an index from the answer, where that is possible. The index may grow while the answer is unchanged. */
  readonly indexOf?: (answer: T) => number | undefined;
  /** Replaces `subject` while the answer is an empty list: waiting clients then watch this subject instead. */
  readonly subjectWhenEmpty?: string;
  /** Writes the answer. Default JSON.stringify(). */
  readonly toJson?: (answer: T) => string | Buffer;
}

/** The answer to a query, shared by all its clients. */
interface Topic {
  readonly blockingQuery: BlockingQuery;
  body: Buffer;
  index: number;
  /** The last result of indexOf(). */
  otherIndex: number | undefined;
  /** The values of `?index=` that mean that a client has the current answer. Its request then waits for a change. */
  accepted: readonly number[];
  /** True when the answer must be read again before it is used. */
  isStale: boolean;
  /** Like `isStale`, but the new answer keeps the index. */
  isExpired: boolean;
  /** True when `body` has changed without a new index. */
  isAhead: boolean;
  inputs: readonly unknown[];
  /** Its key in #watched. */
  prefix: string;
  /** True while a call of #look() is scheduled. */
  isDue: boolean;
  /** The time of the last #look(). */
  lookedMs: number;
  readonly waiting: Set<(error?: unknown) => void>;
}

type Answer = HttpResponse & { readonly body: Uint8Array };

/** The query parameters of all routes that support blocking queries. */
export const BLOCKING = {
  index: 'The X-Consul-Index of an earlier answer: block until the result changes.',
  wait: 'How long to wait, such as 30s. Default 5m, at most 10m.',
};

/**
 * Consul's blocking queries. Each answer has an index in the header X-Consul-Index; a client that sends it back as
 * `?index=` gets the next answer when something has changed, or after `?wait=`. Each query has an index of its own, so
 * unrelated changes wake no client. The cost depends on the number of distinct queries, not of clients.
 */
export class BlockingQueries {
  readonly #clock: Clock;
  readonly #topics = new Map<string, Topic>();
  /**
   * The topics by the prefix of the subjects that can change their answer. notice() takes a topic out until its answer
   * is read again, so that a burst of changes visits it only once.
   */
  readonly #watched = new PrefixIndex<Topic>();

  constructor(clock: Clock) {
    this.#clock = withOneTimer(clock);
  }

  async answer<T>(
    { query, caller }: Pick<HttpRequest, 'query' | 'caller'>,
    blockingQuery: BlockingQuery<T>,
  ): Promise<Answer> {
    const waitMs = Math.min(WAIT_MAX_MS, durationOf(query, 'wait') || WAIT_DEFAULT_MS);
    const topic = this.#topic(blockingQuery);
    this.#refresh(topic);
    const known = query.get('index') ?? query.get('hash');
    if (!known || !topic.accepted.includes(Number(known))) return answerOf(topic);
    return this.#change(topic, waitMs, caller);
  }

  /** Reports that a subject, such as `service/web`, may have changed. */
  notice(what: string): void {
    this.#watched.match(what + END, (topic) => {
      topic.isStale = true;
      this.#watched.delete(topic.prefix, topic);
      if (topic.waiting.size === 0 || topic.isDue) return;
      topic.isDue = true;
      // Never look synchronously, because the caller may be in the middle of a change.
      if (this.#clock.now() - topic.lookedMs >= QUIET_MS) this.#clock.soon(() => this.#look(topic));
      else this.#clock.after(QUIET_MS, () => this.#look(topic));
    });
  }

  /** Like notice(), for a change that the next request must see, but that wakes nobody and keeps the index. */
  expire(what: string): void {
    this.#watched.match(what + END, (topic) => {
      topic.isExpired = true;
    });
  }

  #look(topic: Topic): void {
    topic.isDue = false;
    topic.lookedMs = this.#clock.now();
    try {
      if (topic.waiting.size > 0) this.#refresh(topic);
    } catch (error) {
      for (const wake of [...topic.waiting]) wake(error);
    }
  }

  #topic<T>(blockingQuery: BlockingQuery<T>): Topic {
    const name = `${blockingQuery.subject}?${blockingQuery.variant ?? ''}`;
    const known = this.#topics.get(name) ?? {
      blockingQuery: blockingQuery as BlockingQuery,
      body: Buffer.alloc(0),
      index: 0,
      otherIndex: undefined,
      accepted: [],
      isStale: true,
      isExpired: false,
      isAhead: false,
      inputs: NO_INPUTS,
      prefix: '',
      isDue: false,
      lookedMs: Number.NEGATIVE_INFINITY,
      waiting: new Set(),
    };
    // Move it to the end, so that the map is in least-recently-used order.
    this.#topics.delete(name);
    this.#topics.set(name, known);
    if (this.#topics.size > QUERIES_KEPT) this.#forgetOldest();
    return known;
  }

  /**
   * Evicts the least recently used topic (the cached answer of one query) that has no waiting clients. It checks only a
   * few topics, because all of them may have waiting clients, and a full scan on each request would be too slow.
   */
  #forgetOldest(): void {
    for (const [name, topic] of [...take(this.#topics, 4)]) {
      this.#topics.delete(name);
      if (topic.waiting.size === 0) {
        this.#watched.delete(topic.prefix, topic);
        return;
      }
      this.#topics.set(name, topic);
    }
  }

  /**
   * Reads a topic's answer again, and updates its index. The index never decreases, even across a restart of the agent,
   * because clients would then start from scratch.
   */
  #refresh(topic: Topic): void {
    const inputs = topic.blockingQuery.inputs?.() ?? NO_INPUTS;
    const keepsIndex = !topic.isStale && inputs.every((input, i) => input === topic.inputs[i]);
    if (keepsIndex && !topic.isExpired) return;
    const { read, indexOf, toJson = JSON.stringify } = topic.blockingQuery;
    const answer = read();
    const json = toJson(answer);
    const body = typeof json === 'string' ? Buffer.from(json) : json;
    topic.isExpired = false;
    // This read may include a change whose notice() is still to come. `isAhead` makes that notice wake the clients.
    topic.isAhead ||= !topic.body.equals(body);
    topic.body = body;
    if (keepsIndex) return;
    const own = indexOf?.(answer);
    topic.isStale = false;
    topic.inputs = inputs;
    this.#watched.delete(topic.prefix, topic);
    topic.prefix = watchedPrefixOf(topic.blockingQuery, body);
    this.#watched.add(topic.prefix, topic);
    if (topic.index > 0 && !topic.isAhead && own === topic.otherIndex) return;
    const before = topic.otherIndex ?? 0;
    topic.isAhead = false;
    topic.index = Math.max(topic.index + 1, own ?? this.#clock.wallMs());
    topic.otherIndex = own;
    // `accepted` lists the indexes by which a client shows that it has the current answer. Besides `topic.index`, a
    // client may send `own`, which indexOf() derives from the answer. Accept `own` only if it has grown with this
    // change. Otherwise a client with the old answer could send the same value, and would miss the change.
    topic.accepted = own !== undefined && own > before ? [topic.index, own] : [topic.index];
    for (const wake of [...topic.waiting]) wake();
  }

  #change(topic: Topic, waitMs: number, caller: HttpCaller): Promise<Answer> {
    return new Promise((resolve, reject) => {
      const finish = (error?: unknown): void => {
        cancel();
        topic.waiting.delete(finish);
        if (error) reject(error);
        else resolve(answerOf(topic));
      };
      const cancel = this.#clock.after(waitMs, () => finish());
      topic.waiting.add(finish);
      caller.onGone = () => finish();
    });
  }
}

function watchedPrefixOf({ subject, subjectWhenEmpty = subject, isPrefix }: BlockingQuery, body: Buffer): string {
  return (isEmptyList({ body }) ? subjectWhenEmpty : subject) + (isPrefix ? '' : END);
}

export function isEmptyList({ body }: { readonly body: Uint8Array }): boolean {
  return body.length === '[]'.length;
}

function answerOf({ index, body }: Topic): Answer {
  return {
    status: 200,
    headers: {
      'content-type': 'application/json',
      'x-consul-index': String(index),
      'x-consul-contenthash': String(index),
      // Go clients stop parsing the response's headers when these are missing.
      'x-consul-lastcontact': '0',
      'x-consul-knownleader': 'true',
      'x-consul-effective-consistency': 'stale',
    },
    body,
  };
}

function* take<T>(items: Iterable<T>, count: number): Generator<T> {
  let left = count;
  for (const item of items) {
    if (left-- === 0) return;
    yield item;
  }
}

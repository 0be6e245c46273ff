import type { Clock } from '../../util/clock.ts';
import { PrefixIndex } from '../../util/prefix-index.ts';
import type { Caller } from '../http/caller.ts';
import type { HttpRequest, HttpResponse } from '../http/port.ts';
import { durationOf } from '../http/query.ts';
import { withOneTimer } from '../one-timer.ts';

const WAIT_DEFAULT_MS = 300_000;
const WAIT_MAX_MS = 600_000;
/** What happens within this time wakes a client once. */
const QUIET_MS = 100;
/** Queries whose index is remembered, besides those that a client is waiting on. */
export const QUERIES_KEPT = 4096;

/** Ends a subject, so that as a prefix it matches only itself. A key that contains it costs a needless read at worst. */
const END = '\0';

/** What a client asks for. */
export interface BlockingQuery<T = unknown> {
  /** What the answer depends on, such as `service/web`. */
  readonly subject: string;
  /** It depends on everything that begins so. */
  readonly isPrefix?: boolean;
  /** Distinguishes queries on the same subject: the options of the request. */
  readonly variant?: string;
  readonly read: () => T;
  /** The index that follows from the answer, where there is one. It may grow while the answer stays. */
  readonly indexOf?: (answer: T) => number | undefined;
  /** It also depends on everything that begins so, but only while the answer is an empty list. */
  readonly subjectWhenEmpty?: string;
  /** Writes the answer. Default JSON.stringify(). */
  readonly toJson?: (answer: T) => string;
}

/** The answer to a query, shared by all its clients. */
interface Topic {
  readonly blockingQuery: BlockingQuery;
  body: Buffer;
  index: number;
  /** What indexOf() said. */
  otherIndex: number | undefined;
  /** The indexes with which a client waits. */
  accepted: readonly number[];
  /** What #changes was when this was read. */
  readAt: number;
  readonly waiting: Set<() => void>;
}

type Answer = HttpResponse & { readonly body: Uint8Array };

/** For all answers that can wait. */
export const BLOCKING = {
  index: 'The X-Consul-Index of an earlier answer: block until the result changes.',
  wait: 'How long to wait, such as 30s. Default 5m, at most 10m.',
};

/**
 * Consul's blocking queries. Each answer has an index in the header X-Consul-Index; a client that sends it back as
 * `?index=` gets the next answer when something has changed, or after `?wait=`. Each query has an index of its own, so
 * nobody is woken by changes of something else. What it costs depends on the number of queries, not of clients.
 */
export class BlockingQueries {
  readonly #clock: Clock;
  readonly #topics = new Map<string, Topic>();
  /** The topics that clients wait on, by what they depend on. */
  readonly #watched = new PrefixIndex<Topic>();
  /** What has changed and was not looked at. */
  readonly #changed = new Set<string>();
  /** Counts what was noticed. Until it grows, nothing is read again. */
  #changes = 0;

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

  /** This may have changed: `service/web`. */
  notice(what: string): void {
    this.#changes++;
    if (this.#changed.size === 0) this.#clock.after(QUIET_MS, () => this.#look());
    this.#changed.add(what);
  }

  #look(): void {
    const affected = new Set<Topic>();
    for (const what of this.#changed) this.#watched.match(what + END, (topic) => affected.add(topic));
    this.#changed.clear();
    for (const topic of affected) this.#refresh(topic);
  }

  #topic<T>(blockingQuery: BlockingQuery<T>): Topic {
    const name = `${blockingQuery.subject}?${blockingQuery.variant ?? ''}`;
    const known = this.#topics.get(name) ?? {
      blockingQuery: blockingQuery as BlockingQuery,
      body: Buffer.alloc(0),
      index: 0,
      otherIndex: undefined,
      accepted: [],
      readAt: -1,
      waiting: new Set(),
    };
    // The one that was asked for last is the last.
    this.#topics.delete(name);
    this.#topics.set(name, known);
    if (this.#topics.size > QUERIES_KEPT) this.#forgetOldest();
    return known;
  }

  /** Looks at a few only, because all others may have somebody who waits. */
  #forgetOldest(): void {
    for (const [name, topic] of [...take(this.#topics, 4)]) {
      this.#topics.delete(name);
      if (topic.waiting.size === 0) return;
      this.#topics.set(name, topic);
    }
  }

  /** The index never goes back, also when the agent starts again: clients would begin from scratch. */
  #refresh(topic: Topic): void {
    if (topic.readAt === this.#changes) return;
    topic.readAt = this.#changes;
    const { read, indexOf, toJson = JSON.stringify } = topic.blockingQuery;
    const answer = read();
    const body = Buffer.from(toJson(answer));
    const own = indexOf?.(answer);
    if (topic.index > 0 && topic.body.equals(body) && own === topic.otherIndex) return;
    const before = topic.otherIndex ?? 0;
    topic.body = body;
    topic.index = Math.max(topic.index + 1, own ?? this.#clock.wallMs());
    topic.otherIndex = own;
    // An index that has not grown with the answer would hide the change.
    topic.accepted = own !== undefined && own > before ? [topic.index, own] : [topic.index];
    for (const wake of [...topic.waiting]) wake();
  }

  #change(topic: Topic, waitMs: number, caller: Caller): Promise<Answer> {
    // It stays the same while anybody waits, because a changed answer wakes all.
    const prefix = watchedPrefixOf(topic);
    this.#watched.add(prefix, topic);
    return new Promise((resolve) => {
      const finish = (): void => {
        cancel();
        if (topic.waiting.delete(finish) && topic.waiting.size === 0) this.#watched.delete(prefix, topic);
        resolve(answerOf(topic));
      };
      const cancel = this.#clock.after(waitMs, finish);
      topic.waiting.add(finish);
      caller.onGone = finish;
    });
  }
}

function watchedPrefixOf(topic: Topic): string {
  const { subject, subjectWhenEmpty = subject, isPrefix } = topic.blockingQuery;
  return (isEmptyList(topic) ? subjectWhenEmpty : subject) + (isPrefix ? '' : END);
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
      // Clients in Go stop reading headers when these are not there.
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

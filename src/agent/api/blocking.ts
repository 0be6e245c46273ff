import type { Clock } from '../../util/clock.ts';
import { HttpError } from '../http/answers.ts';
import type { Caller } from '../http/caller.ts';
import type { HttpRequest, HttpResponse } from '../http/port.ts';
import { durationOf, isOn } from '../http/query.ts';
import { withOneTimer } from '../one-timer.ts';

const WAIT_DEFAULT_MS = 300_000;
const WAIT_MAX_MS = 600_000;
/** What happens within this time wakes a client once. */
const QUIET_MS = 100;
/** Questions whose index is remembered, beside those that somebody waits for. */
export const QUESTIONS_KEPT = 4096;

/** What a client asks for. */
export interface Question<T = unknown> {
  /** What the answer depends on, such as `service/web`. */
  readonly about: string;
  /** It depends on everything that begins so. */
  readonly isPrefix?: boolean;
  /** Tells questions apart that are about the same: the options of the request. */
  readonly variant?: string;
  readonly read: () => T;
  /** Another index that clients may send back for this answer. */
  readonly indexOf?: (answer: T) => number | undefined;
}

/** The answer to a question, shared by all who ask it. */
interface Topic {
  readonly question: Question;
  body: Buffer;
  index: number;
  otherIndex: number | undefined;
  /** What #changes was when this was read. */
  readAt: number;
  readonly waiting: Set<() => void>;
}

type Answer = HttpResponse & { readonly body: Uint8Array };

/** For all answers that can wait. */
export const BLOCKING = {
  index: 'The X-Consul-Index of an earlier answer: wait until something is different.',
  wait: 'How long to wait, such as 30s. Default 5m, at most 10m.',
};

/**
 * Consul's blocking queries. Each answer has an index in the header X-Consul-Index; a client that sends it
 * back as `?index=` gets the next answer when something has changed, or after `?wait=`. Each question has an
 * index of its own, so nobody is woken by changes of something else. What it costs depends on the number of
 * questions, not of clients.
 */
export class BlockingQueries {
  readonly #clock: Clock;
  readonly #topics = new Map<string, Topic>();
  /** What has changed and was not looked at. */
  readonly #changed = new Set<string>();
  /** Counts what was noticed. Until it grows, nothing is read again. */
  #changes = 0;

  constructor(clock: Clock) {
    this.#clock = withOneTimer(clock);
  }

  async answer<T>({ query, caller }: Pick<HttpRequest, 'query' | 'caller'>, question: Question<T>): Promise<Answer> {
    const waitMs = waitOf(query);
    const topic = this.#topic(question);
    this.#refresh(topic);
    const known = query.get('index') ?? query.get('hash');
    if (!known || ![topic.index, topic.otherIndex].includes(Number(known))) return answerOf(topic);
    return this.#change(topic, waitMs, caller);
  }

  /** This may have changed: `service/web`. */
  notice(what: string): void {
    this.#changes++;
    if (this.#changed.size === 0) this.#clock.after(QUIET_MS, () => this.#look());
    this.#changed.add(what);
  }

  #look(): void {
    const changed = [...this.#changed];
    this.#changed.clear();
    const isChanged = new Set(changed);
    for (const topic of this.#topics.values()) {
      const { about, isPrefix } = topic.question;
      if (topic.waiting.size === 0) continue;
      if (isPrefix ? changed.some((what) => what.startsWith(about)) : isChanged.has(about)) this.#refresh(topic);
    }
  }

  #topic<T>(question: Question<T>): Topic {
    const name = `${question.about}?${question.variant ?? ''}`;
    const known = this.#topics.get(name) ?? {
      question: question as Question,
      body: Buffer.alloc(0),
      index: 0,
      otherIndex: undefined,
      readAt: -1,
      waiting: new Set(),
    };
    // The one that was asked for last is the last.
    this.#topics.delete(name);
    this.#topics.set(name, known);
    if (this.#topics.size > QUESTIONS_KEPT) this.#forgetOldest();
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
    const answer = topic.question.read();
    const body = Buffer.from(JSON.stringify(answer));
    if (topic.index > 0 && topic.body.equals(body)) return;
    topic.body = body;
    topic.index = Math.max(topic.index + 1, this.#clock.wallMs());
    topic.otherIndex = topic.question.indexOf?.(answer);
    for (const wake of [...topic.waiting]) wake();
  }

  #change(topic: Topic, waitMs: number, caller: Caller): Promise<Answer> {
    return new Promise((resolve) => {
      const finish = (): void => {
        cancel();
        topic.waiting.delete(finish);
        resolve(answerOf(topic));
      };
      const cancel = this.#clock.after(waitMs, finish);
      topic.waiting.add(finish);
      caller.onGone = finish;
    });
  }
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

/** Also refuses what only a cluster with a leader could promise. */
function waitOf(query: URLSearchParams): number {
  if (isOn(query, 'consistent')) {
    throw new HttpError(501, 'consistent: this needs a leader, which hearsay does not have. Leave it out.');
  }
  return Math.min(WAIT_MAX_MS, durationOf(query, 'wait') || WAIT_DEFAULT_MS);
}

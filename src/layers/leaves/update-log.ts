import { idOf } from '../broadcast/id.ts';
import { encodeFrame, FRAME, textField, words } from './message.ts';

/** How many broadcasts are kept for leaves, and how many bytes they may have together. */
export const UPDATES_MAX = 4096;
export const UPDATE_BYTES_MAX = 32 * 1024 * 1024;
/** Within this time, a leaf that has lost both core members has found others, ms. */
export const UPDATE_MS = 30_000;

export interface News {
  readonly atMs: number;
  readonly life: number;
  readonly count: number;
  /** Name of the sender. */
  readonly origin: string;
  readonly data: Uint8Array;
  /** What leaves get. It is made for the first of them. */
  frame?: Uint8Array;
}

/** The last broadcasts, numbered from 1 up. */
export class UpdateLog {
  #news: News[] = [];
  /** By their ids. */
  readonly #numbers = new Map<string, number>();
  #bytes = 0;
  /** Number of the last one. */
  last = 0;

  /** Number of the first one that is still there. */
  get first(): number {
    return this.last - this.#news.length + 1;
  }

  /** When the oldest one may be forgotten. */
  get dueMs(): number {
    const [oldest] = this.#news;
    return oldest ? oldest.atMs + UPDATE_MS : Number.POSITIVE_INFINITY;
  }

  add(news: News): void {
    this.#news.push(news);
    this.#bytes += news.data.length;
    this.#numbers.set(idOf(news.life, news.count), ++this.last);
    this.forget(news.atMs);
  }

  forget(nowMs: number): void {
    let over = 0;
    for (const { atMs, life, count, data } of this.#news) {
      const isFull = this.#news.length - over > UPDATES_MAX || this.#bytes > UPDATE_BYTES_MAX;
      if (!isFull && nowMs - atMs < UPDATE_MS) break;
      this.#bytes -= data.length;
      this.#numbers.delete(idOf(life, count));
      over++;
    }
    if (over > 0) this.#news = this.#news.slice(over);
  }

  at(number: number): News | undefined {
    return this.#news[number - this.first];
  }

  /** Number of the last one before this time. */
  before(ms: number): number {
    const index = this.#news.findIndex(({ atMs }) => atMs >= ms);
    return index < 0 ? this.last : this.first + index - 1;
  }

  numberOf(id: string): number | undefined {
    return this.#numbers.get(id);
  }
}

export function letterOf(news: News): Uint8Array {
  news.frame ??= encodeFrame(FRAME.news, 0, words(news.life, news.count), textField(news.origin), news.data);
  return news.frame;
}

import { idOf } from '../broadcast/id.ts';
import { encodeFrame, FRAME, textField, words } from './message.ts';

/** How many broadcasts are kept for leaves, and how many bytes they may have together. */
export const UPDATES_MAX = 4096;
export const UPDATE_BYTES_MAX = 32 * 1024 * 1024;
/** Within this time, a leaf that has lost both core members has found others, ms. */
export const UPDATE_MS = 30_000;

export interface LoggedUpdate {
  readonly atMs: number;
  readonly bootId: number;
  readonly count: number;
  /** Name of the sender. */
  readonly origin: string;
  readonly data: Uint8Array;
  /** What leaves get. It is made for the first of them. */
  frame?: Uint8Array;
}

/** The last broadcasts, numbered from 1 up. */
export class UpdateLog {
  #updates: LoggedUpdate[] = [];
  /** By their ids. */
  readonly #numbers = new Map<string, number>();
  #bytes = 0;
  /** Number of the last one. */
  last = 0;

  /** Number of the first one that is still there. */
  get first(): number {
    return this.last - this.#updates.length + 1;
  }

  /** When the oldest one may be forgotten. */
  get dueMs(): number {
    const [oldest] = this.#updates;
    return oldest ? oldest.atMs + UPDATE_MS : Number.POSITIVE_INFINITY;
  }

  add(update: LoggedUpdate): void {
    this.#updates.push(update);
    this.#bytes += update.data.length;
    this.#numbers.set(idOf(update.bootId, update.count), ++this.last);
    this.forget(update.atMs);
  }

  forget(nowMs: number): void {
    let over = 0;
    for (const { atMs, bootId, count, data } of this.#updates) {
      const isFull = this.#updates.length - over > UPDATES_MAX || this.#bytes > UPDATE_BYTES_MAX;
      if (!isFull && nowMs - atMs < UPDATE_MS) break;
      this.#bytes -= data.length;
      this.#numbers.delete(idOf(bootId, count));
      over++;
    }
    if (over > 0) this.#updates = this.#updates.slice(over);
  }

  at(number: number): LoggedUpdate | undefined {
    return this.#updates[number - this.first];
  }

  /** Number of the last one before this time. */
  before(ms: number): number {
    const index = this.#updates.findIndex(({ atMs }) => atMs >= ms);
    return index < 0 ? this.last : this.first + index - 1;
  }

  numberOf(id: string): number | undefined {
    return this.#numbers.get(id);
  }
}

export function letterOf(update: LoggedUpdate): Uint8Array {
  update.frame ??= encodeFrame(
    FRAME.update,
    0,
    words(update.bootId, update.count),
    textField(update.origin),
    update.data,
  );
  return update.frame;
}

import { Fifo } from '../../../core/util/fifo.ts';
import { idOf } from '../broadcast/message.ts';
import { encodeFrame, FRAME, textField, words } from './message.ts';

/** How many broadcasts are kept for leaves, and how many bytes they may have together. */
export const UPDATES_MAX = 4096;
export const UPDATE_BYTES_MAX = 32 * 1024 * 1024;
/**
 * The maximum number of kept broadcasts while some leaf has not been sent all of them. It is higher than UPDATES_MAX,
 * because batches of broadcasts can arrive much faster than a leaf receives them.
 */
export const UPDATES_UNSENT_MAX = 131_072;
/**
 * How long a broadcast is kept, ms. That is long enough for a leaf to reconnect to other core members after it has lost
 * both of its connections.
 */
export const UPDATE_MS = 30_000;

export interface LoggedUpdate {
  readonly atMs: number;
  readonly bootId: number;
  readonly count: number;
  /** Name of the sender. */
  readonly origin: string;
  readonly data: Uint8Array;
  /** The encoded frame for leaves. It is made when the first leaf needs it. */
  frame?: Uint8Array;
}

/** The last broadcasts, numbered from 1 up. */
export class UpdateLog {
  readonly #updates = new Fifo<LoggedUpdate>();
  /**
   * An index from a broadcast's id to its log number. It covers the log up to `#indexed`, and is extended on demand,
   * because most members have no leaves.
   */
  readonly #numbers = new Map<string, number>();
  #indexed = 0;
  #bytes = 0;
  /** The log number of the latest broadcast. */
  last = 0;
  /** The log number of the first broadcast that some leaf has not been sent yet. */
  firstUnsent = Number.POSITIVE_INFINITY;

  /** The log number of the oldest broadcast that is still kept. */
  get first(): number {
    return this.last - this.#updates.size + 1;
  }

  /** When the oldest broadcast may be forgotten. */
  get dueMs(): number {
    const oldest = this.#updates.first;
    return oldest ? oldest.atMs + UPDATE_MS : Number.POSITIVE_INFINITY;
  }

  add(update: LoggedUpdate): void {
    this.#updates.push(update);
    this.#bytes += update.data.length;
    this.last++;
    this.forget(update.atMs);
  }

  forget(nowMs: number): void {
    for (let oldest = this.#updates.first; oldest; oldest = this.#updates.first) {
      const countMax = this.first < this.firstUnsent ? UPDATES_MAX : UPDATES_UNSENT_MAX;
      const isFull = this.#updates.size > countMax || this.#bytes > UPDATE_BYTES_MAX;
      if (!isFull && nowMs - oldest.atMs < UPDATE_MS) break;
      this.#bytes -= oldest.data.length;
      if (this.first <= this.#indexed) this.#numbers.delete(idOf(oldest.bootId, oldest.count));
      this.#updates.shift();
    }
  }

  at(number: number): LoggedUpdate | undefined {
    return this.#updates.at(number - this.first);
  }

  /** The log number of the last broadcast before this time. */
  before(ms: number): number {
    let number = this.last;
    while ((this.at(number)?.atMs ?? Number.NEGATIVE_INFINITY) >= ms) number--;
    return number;
  }

  numberOf(id: string): number | undefined {
    for (let number = Math.max(this.first, this.#indexed + 1); number <= this.last; number++) {
      const { bootId, count } = this.at(number) as LoggedUpdate;
      this.#numbers.set(idOf(bootId, count), number);
    }
    this.#indexed = this.last;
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

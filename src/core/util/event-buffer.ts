import { Fifo } from './fifo.ts';

/** Default for `capacityBytes`. */
export const BUFFER_BYTES_MAX = 64 * 1024 * 1024;
/** What an entry counts for beside its data, bytes. */
export const BUFFER_ENTRY_BYTES = 256;

/** @internal Hooks that let a buffer distinguish a slow consumer from one that has not had a chance to run yet. */
export interface Consumer {
  /** Calls `run` after the consumer's promises have settled. */
  soon(run: () => void): void;
  /** Called when the buffer first drops an entry. */
  fellBehind(): void;
}

/** @internal Makes a buffer merge its entries when they have waited for too long. */
export interface Patience {
  /** Calls `run` when that time has passed. Returns a function that cancels it. */
  after(run: () => void): () => void;
  /** Called for the first entry that is skipped. */
  onSkip(): void;
}

/** @internal What holds a buffer's entries. */
export interface EventQueue<T> {
  readonly size: number;
  readonly bytes: number;
  push(item: T): void;
  shift(): T | undefined;
}

/** @internal A queue that leaves out entries which later ones supersede. */
export interface SkippingQueue<T> extends EventQueue<T> {
  /** The number of entries that it has left out. */
  readonly skipped: number;
  /** Returns false when no entry is superseded. */
  skipOne(): boolean;
}

class PlainQueue<T> extends Fifo<T> implements EventQueue<T> {
  bytes = 0;
  readonly #bytesOf: (item: T) => number;

  constructor(bytesOf: (item: T) => number) {
    super();
    this.#bytesOf = bytesOf;
  }

  override push(item: T): void {
    super.push(item);
    this.bytes += this.#bytesOf(item);
  }

  override shift(): T | undefined {
    const item = super.shift();
    if (item !== undefined) this.bytes -= this.#bytesOf(item);
    return item;
  }
}

/**
 * A bounded queue between a producer that cannot wait and a slower consumer, as in `cluster.events()` and
 * `map.subscribe()`. When it is full, it drops and counts the oldest entry, because newer entries are worth more. There
 * is one exception: if a burst of entries begins while the consumer is waiting, the buffer may exceed its capacity
 * until the consumer has had a chance to run. A map's full buffer first skips the values that were overwritten.
 */
export class EventBuffer<T> implements AsyncIterableIterator<T> {
  readonly #capacity: number;
  readonly #capacityBytes: number;
  readonly #bytesOf: (item: T) => number;
  #items: PlainQueue<T> | SkippingQueue<T>;
  readonly #onClose: () => void;
  #waiting: ((result: IteratorResult<T>) => void)[] = [];
  #closed = false;
  /**
   * How well the consumer keeps up. 'behind' (also the initial state): entries beyond the capacity are dropped at once.
   * 'ready': the consumer has caught up. 'burst': the consumer was ready, but the entries now exceed the capacity, and
   * are kept until it has had a chance to run.
   */
  #pace: 'behind' | 'ready' | 'burst' = 'behind';
  /** @internal The consumer's hooks. Without them, the buffer does not grow beyond its capacity during a burst. */
  consumer: Consumer | undefined;
  /** @internal Makes a queue that merges entries. A full buffer uses one until its consumer has caught up. */
  merging: (() => SkippingQueue<T>) | undefined;
  /** @internal It needs `merging`. */
  patience: Patience | undefined;
  /** Entries lost or skipped because the consumer was too slow. */
  dropped = 0;
  /** The part of the queue's `skipped` that `dropped` includes. */
  #skipped = 0;
  #hasWarned = false;
  /** How many of the entries that waited when the timer of `patience` began are still waiting. */
  #timed = 0;
  #cancelTimer: (() => void) | undefined;

  /**
   * @internal `bytesOf` returns the size of an entry's data, which counts towards `capacityBytes`. An empty buffer
   * accepts an entry of any size.
   */
  constructor(
    capacity: number,
    onClose: () => void,
    bytesOf: (item: T) => number = () => 0,
    capacityBytes = BUFFER_BYTES_MAX,
  ) {
    this.#capacity = capacity;
    this.#capacityBytes = capacityBytes;
    this.#bytesOf = bytesOf;
    this.#items = new PlainQueue(bytesOf);
    this.#onClose = onClose;
  }

  /** @internal The number of entries that wait. */
  get size(): number {
    return this.#items.size;
  }

  /** @internal Adds an entry. Only the producer calls it. */
  push(item: T): void {
    if (this.#closed) return;
    const waiter = this.#waiting.shift();
    if (waiter) {
      if (this.#pace === 'behind') this.#pace = 'ready';
      waiter({ value: item, done: false });
      return;
    }
    this.#items.push(item);
    this.#countSkipped();
    if (!this.#cancelTimer) this.#time();
    if (!this.#isOverfull || this.#pace === 'burst') return;
    if (this.#pace === 'behind' || !this.consumer) this.#dropExcess();
    else {
      this.#pace = 'burst';
      this.consumer.soon(() => {
        this.#pace = this.#isOverfull ? 'behind' : 'ready';
        this.#dropExcess();
      });
    }
  }

  get #isOverfull(): boolean {
    const { size, bytes } = this.#items;
    return size > this.#capacity || (size > 1 && bytes + size * BUFFER_ENTRY_BYTES > this.#capacityBytes);
  }

  /** A timer cannot fire before a consumer that awaits nothing has taken all entries, even after a long task. */
  #time(): void {
    this.#timed = this.size;
    this.#cancelTimer = this.patience?.after(() => {
      this.#cancelTimer = undefined;
      if (this.#timed > 0) this.#merge();
      if (this.size > 0) this.#time();
      this.#countSkipped();
    });
  }

  #merge(): void {
    const plain = this.#items;
    if (!this.merging || !(plain instanceof PlainQueue)) return;
    this.#items = this.merging();
    this.#skipped = 0;
    while (plain.size > 0) this.#items.push(plain.shift() as T);
  }

  #dropExcess(): void {
    if (this.#isOverfull) this.#merge();
    while (this.#isOverfull) {
      if ('skipOne' in this.#items && this.#items.skipOne()) continue;
      this.#items.shift();
      this.dropped++;
      if (this.#hasWarned) continue;
      this.#hasWarned = true;
      this.consumer?.fellBehind();
    }
    this.#countSkipped();
  }

  #countSkipped(): void {
    if (!('skipped' in this.#items)) return;
    const isFirst = this.dropped === 0 && this.#items.skipped > 0;
    this.dropped += this.#items.skipped - this.#skipped;
    this.#skipped = this.#items.skipped;
    if (isFirst) this.patience?.onSkip();
  }

  /** Ends the iteration after the buffered entries have been read. */
  close(): void {
    if (this.#closed) return;
    this.#closed = true;
    this.#cancelTimer?.();
    for (const waiter of this.#waiting) waiter({ value: undefined, done: true });
    this.#waiting = [];
    this.#onClose();
  }

  /** The oldest buffered entry, or else the next one to arrive. */
  next(): Promise<IteratorResult<T>> {
    const item = this.#items.shift();
    this.#timed--;
    if (item !== undefined) return Promise.resolve({ value: item, done: false });
    if (!(this.#items instanceof PlainQueue)) this.#items = new PlainQueue(this.#bytesOf);
    if (this.#closed) return Promise.resolve({ value: undefined, done: true });
    return new Promise((resolve) => this.#waiting.push(resolve));
  }

  /** Ends the iteration and discards the buffered entries. Leaving a `for await` loop calls it. */
  return(): Promise<IteratorResult<T>> {
    this.#items = new PlainQueue(this.#bytesOf);
    this.close();
    return Promise.resolve({ value: undefined, done: true });
  }

  /** Lets `for await` read the buffer. */
  [Symbol.asyncIterator](): AsyncIterableIterator<T> {
    return this;
  }
}

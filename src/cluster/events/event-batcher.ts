import { outsideRequests } from '../bridge/system-clock.ts';

/** In one turn of the event loop, delivery stops after SLICE_EVENTS events or after SLICE_MS, whichever comes first. */
const SLICE_EVENTS = 256;
const SLICE_MS = 1;

interface Batch<T> {
  readonly events: readonly T[];
  readonly taken: () => void;
}

/**
 * Delivers events in order, some per turn of the event loop. Ten thousand members may join at once, and this
 * must not block the program. Events that fit into one turn are delivered at once.
 */
export class EventBatcher<T> {
  readonly #deliver: (event: T) => void;
  readonly #now: () => number;
  readonly #batches: Batch<T>[] = [];
  #at = 0;
  #endMs = 0;
  #scheduled = false;
  #isHeld: boolean;
  readonly #waiting: (() => void)[] = [];

  /** With `isHeld`, no event is delivered until release() is called. `now` returns the time in ms, on any clock. */
  constructor(deliver: (event: T) => void, isHeld: boolean, now: () => number = () => performance.now()) {
    this.#deliver = deliver;
    this.#isHeld = isHeld;
    this.#now = now;
  }

  /** `taken` is called when all these events were delivered, so that more can be sent. */
  push(events: readonly T[], taken: () => void): void {
    this.#batches.push({ events, taken });
    if (!this.#scheduled && !this.#isHeld) outsideRequests(() => this.#turn());
  }

  release(): void {
    this.#isHeld = false;
    if (!this.#scheduled) outsideRequests(() => this.#turn());
  }

  /** Resolves when everything pushed so far has been delivered. */
  drained(): Promise<void> {
    if (this.#batches.length === 0) return Promise.resolve();
    return new Promise((resolve) => this.#waiting.push(resolve));
  }

  #turn(): void {
    this.#scheduled = true;
    this.#endMs = this.#now() + SLICE_MS;
    try {
      for (let left = SLICE_EVENTS; left > 0 && this.#hasNext(); ) {
        const slice = (this.#batches[0] as Batch<T>).events.slice(this.#at, this.#at + left);
        left = slice.every(this.#deliverInTime) ? left - slice.length : 0;
      }
    } finally {
      // This is in `finally`, so that the remaining events are delivered even when a listener has thrown.
      if (this.#hasNext()) setImmediate(() => this.#turn());
      else {
        this.#scheduled = false;
        for (const resolve of this.#waiting.splice(0)) resolve();
      }
    }
  }

  /**
   * Delivers one event, and returns false when the turn's time is used up. #turn() passes it to Array.every() instead
   * of having a loop body of its own. When a join brings a burst of events, V8 then has to optimise only this small
   * function, and not all of #turn().
   */
  readonly #deliverInTime = (event: T): boolean => {
    this.#at++;
    this.#deliver(event);
    return this.#now() < this.#endMs;
  };

  /** Removes the fully delivered batches, and returns true if an event remains. It is at #at in the first batch. */
  #hasNext(): boolean {
    const batches = this.#batches;
    while (batches.length > 0 && this.#at >= (batches[0] as Batch<T>).events.length) {
      this.#at = 0;
      batches.shift()?.taken();
    }
    return batches.length > 0;
  }
}

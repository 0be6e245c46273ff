import { nextTick } from 'node:process';
import type { Clock } from '../../core/util/clock.ts';

/** Waits for another member are counted in ticks of this length, so a blocked thread does not use them up, ms. */
export const TICK_MS = 250;

/** The timers of jobs at one member. They end with it, so that they do not keep its process running. */
export class Timers {
  readonly clock: Clock;
  readonly #cancels = new Set<() => void>();
  #isStopped = false;

  constructor(clock: Clock) {
    this.clock = clock;
  }

  /** Returns a function that cancels the timer. */
  after(ms: number, run: () => void): () => void {
    if (this.#isStopped) return () => undefined;
    const cancel = this.clock.after(ms, () => {
      this.#cancels.delete(cancel);
      run();
    });
    this.#cancels.add(cancel);
    return () => this.#cancels.delete(cancel) && cancel();
  }

  /** Like after(), but a block or pause of this thread counts as one tick, however long it is. */
  afterTicks(ms: number, run: () => void): () => void {
    let cancel: () => void;
    const wait = (leftMs: number): void => {
      cancel = this.after(TICK_MS, leftMs > TICK_MS ? () => wait(leftMs - TICK_MS) : run);
    };
    wait(ms);
    return () => cancel();
  }

  /** It never resolves once the member has stopped. */
  sleep(ms: number): Promise<void> {
    return new Promise((resolve) => this.after(ms, resolve));
  }

  stop(): void {
    this.#isStopped = true;
    for (const cancel of this.#cancels) cancel();
    this.#cancels.clear();
  }
}

/** Calls `run` when all promises that can settle have settled. */
export function afterPromises(run: () => void): void {
  // Only from within a microtask does nextTick() wait for the other microtasks.
  void Promise.resolve().then(() => nextTick(run));
}

/** Returns a function that plans one call of `run`. What a program submits or finishes until then shares a message. */
export function batched(run: () => void): () => void {
  let isPlanned = false;
  const step = (): void => {
    isPlanned = false;
    run();
  };
  return () => {
    if (!isPlanned) afterPromises(step);
    isPlanned = true;
  };
}

import type { Clock } from './clock.ts';
import { Fifo } from './fifo.ts';

interface Waiter {
  /** Undefined once the wait has ended. */
  enter: (() => void) | undefined;
}

/** Limits how many calls run at once. The others wait, the oldest first. */
export class Places {
  readonly #clock: Pick<Clock, 'after'>;
  readonly #count: number;
  readonly #waiting = new Fifo<Waiter>();
  #taken = 0;

  constructor(clock: Pick<Clock, 'after'>, count: number) {
    this.#clock = clock;
    this.#count = count;
  }

  get isUnused(): boolean {
    return this.#taken === 0;
  }

  /** Runs `task` as soon as it has a place. */
  async run<T>(task: () => Promise<T>): Promise<T> {
    if (!this.take()) await this.wait();
    return task().finally(this.leave);
  }

  /** Takes a place if one is free. */
  take(): boolean {
    if (this.#taken === this.#count) return false;
    this.#taken++;
    return true;
  }

  /** Call it when take() has failed. Resolves with true when it has got a place, and with false after `waitMs`. */
  wait(waitMs?: number): Promise<boolean> {
    return new Promise((resolve) => {
      const end = (hasPlace: boolean): void => {
        waiter.enter = undefined;
        while (this.#waiting.first && !this.#waiting.first.enter) this.#waiting.shift();
        cancel?.();
        resolve(hasPlace);
      };
      const waiter: Waiter = { enter: () => end(true) };
      const cancel = waitMs === undefined ? undefined : this.#clock.after(waitMs, () => end(false));
      this.#waiting.push(waiter);
    });
  }

  /** Passes a place on to the oldest call that still waits. */
  readonly leave = (): void => {
    const enter = this.#waiting.first?.enter;
    if (enter) enter();
    else this.#taken--;
  };
}

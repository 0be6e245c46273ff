/** Longest delay of setTimeout. With a longer one it fires at once. */
export const TIMER_MS_MAX = 2 ** 31 - 1;

/** Time for code that runs on the machine's clock as well as in a simulation. */
export interface Clock {
  /** Monotonic time in ms, with fractions. Only the difference between two readings is meaningful. */
  now(): number;
  /** Wall-clock time in whole ms since 1970. The machine's clock may be wrong, and may jump. */
  wallMs(): number;
  /** Calls `run` after the current code has finished. */
  soon(run: () => void): void;
  /** Calls `run` after this many ms. The returned function cancels it. */
  after(ms: number, run: () => void): () => void;
  /** Returns `promise` unchanged. In a simulation, it also keeps virtual time advancing until the promise settles. */
  during<T>(promise: Promise<T>): Promise<T>;
}

/** What a wait with a deadline needs of a clock. */
export type Timers = Pick<Clock, 'now' | 'after' | 'during'>;

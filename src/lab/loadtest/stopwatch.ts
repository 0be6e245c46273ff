import type { Clock } from '../../core/util/clock.ts';

/** The longest time that this work may run before it yields to the event loop for packets and timers, ms. */
const PASS_MS = 8;
/** The time slice: how long one node's work may run before the next node gets its turn, ms. */
export const SLICE_MS = 50;

/**
 * Runs the work that nodes do in several turns, such as merging a list of members. A node keeps the thread for a time
 * slice, as a process would. If hundreds of nodes took single turns in rotation, each would find its table evicted from
 * the CPU cache, and packets would have to wait for the whole round.
 */
export class LongWork {
  readonly #now: () => number;
  readonly #nextPass: (run: () => void) => void;
  readonly #waiting: (() => void)[] = [];
  /** The next steps of the node that is running now, and how long it has worked in this time slice. */
  readonly #continued: (() => void)[] = [];
  #sliceMs = 0;
  #isRunning = false;
  #isPlanned = false;

  /** `nextPass` calls its argument in the next pass of the event loop. */
  constructor(now: () => number, nextPass: (run: () => void) => void) {
    this.#now = now;
    this.#nextPass = nextPass;
  }

  /** Calls `run` after the current code has finished. */
  soon(run: () => void): void {
    (this.#isRunning ? this.#continued : this.#waiting).push(run);
    this.#plan();
  }

  #plan(): void {
    if (this.#isPlanned) return;
    this.#isPlanned = true;
    this.#nextPass(() => this.#pass());
  }

  #pass(): void {
    let nowMs = this.#now();
    for (const endMs = nowMs + PASS_MS; nowMs < endMs; ) {
      if (this.#sliceMs >= SLICE_MS) this.#waiting.push(...this.#continued.splice(0));
      if (this.#continued.length === 0) this.#sliceMs = 0;
      const run = this.#continued.shift() ?? this.#waiting.shift();
      if (run === undefined) break;
      const beganMs = nowMs;
      this.#isRunning = true;
      run();
      this.#isRunning = false;
      nowMs = this.#now();
      this.#sliceMs += nowMs - beganMs;
    }
    this.#isPlanned = false;
    if (this.#continued.length + this.#waiting.length > 0) this.#plan();
  }
}

/** The clock of a thread's nodes, ms. It can be paused during slow work that is not part of the measurement. */
export class Stopwatch {
  readonly #read: () => number;
  #startedMs: number;
  #stoppedMs: number | undefined;

  /** `read` returns the time of any monotonic clock, ms. */
  constructor(read: () => number) {
    this.#read = read;
    this.#startedMs = read();
  }

  get nowMs(): number {
    return this.#stoppedMs ?? this.#read() - this.#startedMs;
  }

  /** Pauses the stopwatch at this time. */
  stop(atMs: number): void {
    this.#stoppedMs = atMs;
  }

  /** Resumes from the paused time. */
  go(): void {
    this.#startedMs = this.#read() - this.nowMs;
    this.#stoppedMs = undefined;
  }

  /** Converts a stopwatch time to the time of the underlying clock (`read`). */
  toClock(nowMs: number): number {
    return this.#startedMs + nowMs;
  }
}

/** Adapts a Stopwatch to the Clock interface that node drivers use. */
export function clockOf(time: Stopwatch): Pick<Clock, 'now' | 'soon' | 'after'> {
  const work = new LongWork(() => performance.now(), setImmediate);
  return {
    now: () => time.nowMs,
    soon: (run) => work.soon(run),
    after: (ms, run) => {
      const timer = setTimeout(run, ms);
      return () => clearTimeout(timer);
    },
  };
}

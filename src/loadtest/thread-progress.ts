/** How far a thread's timers may run ahead of the slowest thread, ms. */
const SLACK_MS = 30;
/** The longest time for which they are held back, ms. */
const LAG_MS_MAX = 2000;
/** Indexes of the values that each thread publishes. */
const DRAINED = 0;
const BUSY_UNTIL = 1;
const STRIDE = 2;

export function progressMemory(threads: number): Float64Array {
  return new Float64Array(new SharedArrayBuffer(8 * STRIDE * threads));
}

/**
 * Lets the threads of a load test tell each other up to which time they have read their sockets. Times are ms of a
 * shared clock.
 *
 * A timer is held back until every thread has read the packets that arrived before the timer was due. Otherwise a probe
 * could time out while its ack waits behind the packets of thousands of other nodes, which never happens on separate
 * machines. Overload therefore makes timers late instead of looking like packet loss. All results include that delay.
 */
export class ThreadProgress {
  readonly #memory: Float64Array;
  readonly #at: number;
  /** The slowest thread's progress at the last call, and the time of that call. */
  #slowestMs = 0;
  #calledMs = 0;
  #horizonMs = 0;

  constructor(memory: Float64Array, thread: number) {
    this.#memory = memory;
    this.#at = thread * STRIDE;
  }

  /**
   * Call this once per turn of the event loop. `isDrained`: this thread has emptied its socket since the last call.
   * Returns the lag, ms: only timers that are overdue by at least this much may fire.
   */
  lagMs(nowMs: number, isDrained: boolean): number {
    if (isDrained) {
      this.#memory[this.#at + DRAINED] = this.#calledMs;
      // Our socket is empty, so we have read all that the other threads had sent by the time `#slowestMs`.
      this.#horizonMs = this.#slowestMs;
    }
    this.#calledMs = nowMs;
    this.#slowestMs = this.#all(DRAINED, Math.min);
    return Math.max(0, Math.min(LAG_MS_MAX, Math.floor(nowMs - this.#horizonMs - SLACK_MS)));
  }

  /**
   * The time by which this thread's slice leaders (see SliceLeaders) will have sent their updates. It is set when their
   * timers fire late.
   */
  set busyUntilMs(ms: number) {
    this.#memory[this.#at + BUSY_UNTIL] = ms;
  }

  /** The latest such time among all threads. */
  get busyUntilMs(): number {
    return this.#all(BUSY_UNTIL, Math.max);
  }

  #all(field: number, pick: (a: number, b: number) => number): number {
    let found = this.#memory[field] as number;
    for (let at = field + STRIDE; at < this.#memory.length; at += STRIDE)
      found = pick(found, this.#memory[at] as number);
    return found;
  }
}

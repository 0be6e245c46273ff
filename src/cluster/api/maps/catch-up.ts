import type { Clock } from '../../../core/util/clock.ts';
import type { ExchangeReport } from '../../../features/maps/replication/exchange/exchanges.ts';

/** The longest that a read waits for a program, ms. */
const FRESH_MS = 50;
/**
 * A comparison that sends more bytes than this is followed by a pause, ms. A program with lower limits refuses records,
 * and each comparison sends those again.
 */
const COSTLY = { bytes: 65_536, pauseMs: 1000 };

/**
 * Fetches the latest writes of a program before a replica answers a read. It compares the two replicas instead of
 * passing the read on, so the answer also reflects the writes that the program has yet to get.
 */
export class CatchUp {
  readonly #clock: Clock;
  readonly #compare: (done: (report?: ExchangeReport) => void) => void;
  /** The reads that wait for the next comparison. The running one may have missed a write that came before them. */
  readonly #waiting = new Set<() => void>();
  #isRunning = false;
  /** From this time on, reads do not wait for the running comparison. */
  #overdueMs = 0;
  #pausedUntilMs = 0;

  constructor(clock: Clock, compare: (done: (report?: ExchangeReport) => void) => void) {
    this.#clock = clock;
    this.#compare = compare;
  }

  /** Resolves after a comparison that began after this call, or after FRESH_MS. */
  wait(): Promise<void> {
    const nowMs = this.#clock.now();
    if (this.#isRunning ? nowMs >= this.#overdueMs : nowMs < this.#pausedUntilMs) return Promise.resolve();
    return new Promise((resolve) => {
      const release = (): void => {
        this.#waiting.delete(release);
        cancel();
        resolve();
      };
      const cancel = this.#clock.after(FRESH_MS, release);
      this.#waiting.add(release);
      if (!this.#isRunning) this.#run();
    });
  }

  #run(): void {
    const reads = [...this.#waiting];
    this.#waiting.clear();
    this.#isRunning = true;
    this.#overdueMs = this.#clock.now() + FRESH_MS;
    this.#compare((report) => {
      this.#isRunning = false;
      if (report && report.stats.bytesSent > COSTLY.bytes) this.#pausedUntilMs = this.#clock.now() + COSTLY.pauseMs;
      for (const release of reads) release();
      if (this.#waiting.size > 0) this.#run();
    });
  }
}

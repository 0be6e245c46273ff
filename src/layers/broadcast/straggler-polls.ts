import { STRAGGLER_MS, stragglerAgeMs } from './forwarder.ts';
import type { Tally } from './tally.ts';

/** A part that is unconfirmed for this long is polled, ms. So a straggler is found in about half a second. */
const FIRST_POLL_MS = 50;
/** The number of parts that are watched at once. One is too few, because the straggler may be its first delegate. */
const WATCHED_MAX = 3;

interface Watched {
  readonly sentMs: number;
  dueMs: number;
  /** True when the last poll has found the part at half of the members or more. */
  isAtMedian: boolean;
}

export interface StragglerPollsPort {
  /** Asks all members whether they have the part. Those that lack it count as silent. */
  poll(id: string, timeoutMs: number, finished: (tally: Tally) => void): void;
  /** These members lack a part that half of the members have. `isOverdue`: that half had it at the previous poll. */
  found(names: readonly string[], isOverdue: boolean): void;
}

/**
 * Finds the members for which the parts of long messages wait. The sender gives a part to one delegate and gets one
 * report, so it has to ask who is late.
 */
export class StragglerPolls {
  readonly #port: StragglerPollsPort;
  readonly #watched = new Map<string, Watched>();

  constructor(port: StragglerPollsPort) {
    this.#port = port;
  }

  get dueMs(): number {
    return Math.min(...Array.from(this.#watched.values(), ({ dueMs }) => dueMs));
  }

  watch(sentMs: number, id: string): void {
    if (this.#watched.size < WATCHED_MAX)
      this.#watched.set(id, { sentMs, dueMs: sentMs + FIRST_POLL_MS, isAtMedian: false });
  }

  unwatch(id: string): void {
    this.#watched.delete(id);
  }

  tick(nowMs: number): void {
    for (const [id, part] of this.#watched) {
      if (nowMs < part.dueMs) continue;
      const ageMs = nowMs - part.sentMs;
      part.dueMs = Number.POSITIVE_INFINITY;
      this.#port.poll(id, Math.ceil(Math.max(STRAGGLER_MS, ageMs) / 2), ({ delivered, silent, names }) => {
        const wasAtMedian = part.isAtMedian;
        // `delivered` includes the sender.
        part.isAtMedian = delivered > 1 && delivered >= silent;
        part.dueMs = part.sentMs + stragglerAgeMs(ageMs);
        if (part.isAtMedian && this.#watched.has(id)) this.#port.found(names, wasAtMedian);
      });
    }
  }
}

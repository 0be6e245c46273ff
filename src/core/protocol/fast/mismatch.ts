import { LONG_AGO_MS } from '../base/timers.ts';

/**
 * While our digest keeps changing, a difference from the successor's digest may be temporary. It is repaired anyway
 * once it has lasted this long, ms.
 */
export const UNSETTLED_MS = 1000;
/**
 * The pause between two state exchanges, ms. It doubles while the exchanges do not remove the difference, for example
 * because a filter refuses a member on one side.
 */
const PAUSE = { firstMs: 250, longestMs: 60_000 } as const;

/**
 * Compares one of our digests with our ring successor's. When they differ, it decides whether one side has missed a
 * change, or the change is merely still in flight.
 */
export class Mismatch {
  theirs: number | undefined;
  /** The number of repairs since the two digests were last equal. */
  attempts = 0;
  /** No exchange may begin before this time. */
  exchangeMs = LONG_AGO_MS;
  #ours: number | undefined;
  /** When our digest last changed, plus timer lag. A successor's heartbeat after this time should match our digest. */
  #settledMs = LONG_AGO_MS;
  /** Since when the two digests have differed; undefined while they are equal. */
  #sinceMs: number | undefined;
  #repairedMs = LONG_AGO_MS;
  #pauseMs: number = PAUSE.firstMs;

  /** Returns true when our digest differs from the successor's. `lateMs` is how late our timers are firing. */
  compare(nowMs: number, lateMs: number, ours: number): boolean {
    if (ours !== this.#ours) this.#settledMs = nowMs + lateMs;
    this.#ours = ours;
    if (ours !== this.theirs) this.#sinceMs ??= nowMs;
    else {
      this.#sinceMs = undefined;
      this.attempts = 0;
      this.#pauseMs = PAUSE.firstMs;
      this.exchangeMs = LONG_AGO_MS;
    }
    return this.#sinceMs !== undefined;
  }

  /** How long the two digests have differed, ms. */
  ageMs(nowMs: number): number {
    return nowMs - (this.#sinceMs ?? nowMs);
  }

  /** True when a repair should begin. `heartbeatMs` is when the successor's last heartbeat came. */
  isDue(nowMs: number, heartbeatMs: number): boolean {
    if (heartbeatMs <= this.#repairedMs) return false;
    return heartbeatMs > this.#settledMs || Math.min(this.ageMs(nowMs), nowMs - this.#repairedMs) >= UNSETTLED_MS;
  }

  /** True when our digest has changed since the last repair began. */
  get hasChanged(): boolean {
    return this.#settledMs > this.#repairedMs;
  }

  onRepair(nowMs: number): void {
    this.#repairedMs = nowMs;
    this.attempts++;
  }

  /** Postpones the next exchange. */
  pause(nowMs: number, hasHelped: boolean): void {
    this.#pauseMs = hasHelped ? PAUSE.firstMs : Math.min(2 * this.#pauseMs, PAUSE.longestMs);
    this.exchangeMs = nowMs + this.#pauseMs;
  }
}

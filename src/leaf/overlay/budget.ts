const SECOND_MS = 1000;

/** A rate limiter that allows at most `perSecond` operations per second. */
export class Budget {
  readonly #perSecond: number;
  #left: number;
  #sinceMs = Number.NEGATIVE_INFINITY;

  constructor(perSecond: number) {
    this.#perSecond = perSecond;
    this.#left = perSecond;
  }

  /** Counts one operation. Returns false when the budget of the current second is already used up. */
  spend(nowMs: number): boolean {
    if (nowMs - this.#sinceMs >= SECOND_MS) {
      this.#sinceMs = nowMs;
      this.#left = this.#perSecond;
    }
    if (this.#left === 0) return false;
    this.#left--;
    return true;
  }
}

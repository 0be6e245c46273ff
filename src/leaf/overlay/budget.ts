const SECOND_MS = 1000;

/** Allows something at most this many times per second. */
export class Budget {
  readonly #perSecond: number;
  #left: number;
  #sinceMs = Number.NEGATIVE_INFINITY;

  constructor(perSecond: number) {
    this.#perSecond = perSecond;
    this.#left = perSecond;
  }

  /** False when it has happened too often in this second. */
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

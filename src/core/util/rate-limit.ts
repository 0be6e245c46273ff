const SECOND_MS = 1000;

/** Allows at most `limit` operations or bytes in a window. The first call after a window begins the next. */
export class FixedWindow {
  readonly #limit: number;
  readonly #windowMs: number;
  #beganMs: number;
  #count = 0;

  constructor(limit: number, beganMs = Number.NEGATIVE_INFINITY, windowMs = SECOND_MS) {
    this.#limit = limit;
    this.#beganMs = beganMs;
    this.#windowMs = windowMs;
  }

  /** True from the first spend() of a window until it is renewed. */
  get isUsed(): boolean {
    return this.#count > 0;
  }

  /** Begins the next window if it is due. */
  renew(nowMs: number): void {
    if (nowMs - this.#beganMs < this.#windowMs) return;
    this.#beganMs = nowMs;
    this.#count = 0;
  }

  /** What the current window has left. It is negative when more was spent. */
  left(nowMs: number): number {
    this.renew(nowMs);
    return this.#limit - this.#count;
  }

  /** Counts `amount` in any case. Returns false when the current window had not that much left. */
  spend(nowMs: number, amount = 1): boolean {
    const isAllowed = this.left(nowMs) >= amount;
    this.#count += amount;
    return isAllowed;
  }
}

/** Keeps a pause between two warnings of the same kind. Kinds are never forgotten, so they must be few. */
export class Throttle {
  readonly #pauseMs: number;
  readonly #lastMs = new Map<string, number>();

  constructor(pauseMs: number) {
    this.#pauseMs = pauseMs;
  }

  /** Returns false during a pause. Otherwise it begins the next one. */
  admits(nowMs: number, kind = ''): boolean {
    if (nowMs - (this.#lastMs.get(kind) ?? Number.NEGATIVE_INFINITY) < this.#pauseMs) return false;
    this.#lastMs.set(kind, nowMs);
    return true;
  }
}

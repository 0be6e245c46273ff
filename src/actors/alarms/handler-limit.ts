/** This many handlers may always run at once. */
export const HANDLERS_MIN = 128;
export const HANDLERS_MAX = 16_384;
/** How long a crowd of handlers is watched for a first end, ms. */
const WATCH_MS = 250;
/** A handler that ends sooner may have found nothing to do, and says nothing about the others, ms. */
const TRIVIAL_MS = 25;
/** A handler has queued somewhere if it takes this much longer than the fastest one, ms. */
const QUEUED_MS = 100;
/** After this time, the fastest duration is measured anew, ms. */
const FASTEST_KEPT_MS = 10_000;

/** The beginning of one handler. */
export interface Beginning {
  readonly beganMs: number;
  /** The number of handlers that ran then, including this one. */
  readonly crowd: number;
}

/**
 * Finds out from the durations of handlers how many may run at once. Handlers that share a service queue there, and more
 * of them only delay its other users and time out. Handlers that merely wait take no longer in a crowd.
 */
export class HandlerLimit {
  readonly #timeoutMs: number;
  #limit = HANDLERS_MIN;
  /** The shortest duration among at most HANDLERS_MIN handlers. */
  #fastest = { ms: 0, keptUntilMs: Number.NEGATIVE_INFINITY };
  /** The limit applies until this time. After it, so few handlers end that no working service can be their cause. */
  #appliesUntilMs = Number.NEGATIVE_INFINITY;

  constructor(timeoutMs: number) {
    this.#timeoutMs = timeoutMs;
  }

  at(nowMs: number): number {
    return nowMs < this.#appliesUntilMs ? Math.floor(this.#limit) : HANDLERS_MAX;
  }

  begin(nowMs: number, crowd: number): Beginning {
    if (2 * crowd <= HANDLERS_MIN) this.#appliesUntilMs = Math.max(this.#appliesUntilMs, nowMs + WATCH_MS);
    return { beganMs: nowMs, crowd };
  }

  /** Called when a handler has ended by itself. `demand` is the number of alarms that run or wait, including this one. */
  end(nowMs: number, { beganMs, crowd }: Beginning, demand: number): void {
    const ms = nowMs - beganMs;
    if (ms >= TRIVIAL_MS) this.#learn(nowMs, ms, crowd);
    // The next burst may meet another service, or none.
    if (demand === 1) this.#appliesUntilMs = this.#fastest.keptUntilMs = Number.NEGATIVE_INFINITY;
    this.#limit = Math.max(HANDLERS_MIN, Math.min(this.#limit, 2 * demand, HANDLERS_MAX));
  }

  #learn(nowMs: number, ms: number, crowd: number): void {
    // The limit keeps applying while handlers end fast enough for HANDLERS_MIN of them to end within the timeout.
    const untilMs = Math.max(this.#appliesUntilMs, nowMs) + this.#timeoutMs / HANDLERS_MIN;
    this.#appliesUntilMs = Math.max(this.#appliesUntilMs, Math.min(untilMs, nowMs + this.#timeoutMs / 2));
    if (crowd <= HANDLERS_MIN && (ms <= this.#fastest.ms || nowMs >= this.#fastest.keptUntilMs))
      this.#fastest = { ms, keptUntilMs: nowMs + FASTEST_KEPT_MS };
    if (ms > this.#fastest.ms + QUEUED_MS) this.#limit -= 1 / 2;
    // Nearly twice this crowd, but so few that they end in time even if their duration grows with their number.
    else this.#limit = Math.max(this.#limit, crowd * (2 - ms / this.#timeoutMs));
  }
}

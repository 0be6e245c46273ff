/**
 * A timer that is this late means that the processor is overloaded, ms. Otherwise timers are only a few ms
 * late.
 */
const LATE_MS = 50;
/**
 * An overload counts for this long after its last sign, ms. Otherwise shed work would bring it back at once.
 */
const LASTS_MS = 1000;

/** Tells whether a thread has more work than it can do (protocol §24.6). Its engines may share one object. */
export class Overload {
  #untilMs = 0;

  /** Call this when a timer has fired this late. */
  note(nowMs: number, lateMs: number): void {
    if (lateMs > LATE_MS) this.#untilMs = nowMs + LASTS_MS;
  }

  isOn(nowMs: number): boolean {
    return nowMs < this.#untilMs;
  }
}

const SAMPLES = 32;
/** Before anything is known. */
const FIRST_MS = 333;
const MARGIN = 1.5;
const WAIT_MS_MIN = 20;
const WAIT_MS_MAX = 3000;

/**
 * How much later than its first announcement a message arrives. Who waits less than that asks for messages
 * that are on their way, and gets them twice.
 */
export class Lateness {
  readonly #samples = new Float64Array(SAMPLES).fill(FIRST_MS);
  #next = 0;
  /** How long to wait for an announced message, ms. */
  waitMs = MARGIN * FIRST_MS;

  /** How long to wait for an answer before asking somebody else, ms. */
  get againMs(): number {
    return this.waitMs / 4;
  }

  add(ms: number): void {
    this.#samples[this.#next] = ms;
    this.#next = (this.#next + 1) % SAMPLES;
    this.waitMs = Math.min(WAIT_MS_MAX, Math.max(WAIT_MS_MIN, MARGIN * Math.max(...this.#samples)));
  }
}

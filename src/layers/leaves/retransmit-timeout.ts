/** How much of the longest answer is still remembered at the next one. */
const FADING = 0.75;
const WAIT_MS_MAX = 5000;

/**
 * How long to wait for an answer. On a busy machine answers take long. Who asked again and again then would
 * make it still busier.
 */
export class RetransmitTimeout {
  #answerMs = 0;
  #doubtfulMs = 0;

  /**
   * An answer has come this long after the first question. When the question was repeated, the first one may
   * have been lost, so the time counts only if a second answer comes.
   */
  note(ms: number, isRepeated: boolean): void {
    if (isRepeated) this.#doubtfulMs = ms;
    else this.#answerMs = Math.max(ms, FADING * this.#answerMs);
  }

  /** A second answer has come: the question was repeated in vain. */
  noteSecond(): void {
    this.#answerMs = Math.max(this.#answerMs, this.#doubtfulMs);
    this.#doubtfulMs = 0;
  }

  /** At least `leastMs`, and twice the time that answers took lately. */
  waitMs(leastMs: number): number {
    return Math.min(WAIT_MS_MAX, Math.max(leastMs, 2 * this.#answerMs));
  }
}

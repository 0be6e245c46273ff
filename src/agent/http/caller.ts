const nothing = (): void => undefined;

/**
 * The client of one request. Its AbortSignal is created only on demand, because a signal takes a kilobyte, and
 * thousands of clients may be waiting for an answer.
 */
export class HttpCaller {
  /** Called when the client disconnects before it has its answer. Only one listener is supported. */
  onGone: () => void = nothing;
  hasGone = false;
  #gone: AbortController | undefined;

  /** Aborted when the client has gone. */
  get signal(): AbortSignal {
    if (!this.#gone) {
      this.#gone = new AbortController();
      if (this.hasGone) this.#abort();
    }
    return this.#gone.signal;
  }

  /** Called by the server when the client has disconnected. */
  leave(): void {
    if (this.hasGone) return;
    this.hasGone = true;
    this.#abort();
    this.onGone();
  }

  /**
   * Aborts the signal with a reason of our own, because creating the default error takes longer than answering a small
   * request.
   */
  #abort(): void {
    this.#gone?.abort('the client has gone');
  }
}

const SIGNALS: readonly NodeJS.Signals[] = ['SIGHUP', 'SIGINT', 'SIGTERM'];
const emitter: NodeJS.EventEmitter = process;

/**
 * Reports the signals that would end the process because nobody listens for them. Libraries such as signal-exit act
 * only when their listener is the only one, so ours exists only while there is no other.
 */
export class UnheardSignals {
  readonly #listener: (signal: NodeJS.Signals) => void;
  #isWanted = false;

  constructor(onSignal: (signal: NodeJS.Signals) => void) {
    // The program may have added its listener in this very tick.
    this.#listener = (signal) => void (emitter.listenerCount(signal) === 1 && onSignal(signal));
  }

  listen(isWanted: boolean): void {
    this.#isWanted = isWanted;
    this.#update();
  }

  readonly #update = (): void => {
    emitter.off('removeListener', this.#update).off('newListener', this.#updateSoon);
    for (const signal of SIGNALS) {
      const count = emitter.listenerCount(signal);
      if (this.#isWanted && count === 0) emitter.on(signal, this.#listener);
      else if (!this.#isWanted || count > 1) emitter.off(signal, this.#listener);
    }
    if (this.#isWanted) emitter.on('removeListener', this.#update).on('newListener', this.#updateSoon);
  };

  /**
   * Waits a tick, because 'newListener' comes before the listener is added. If ours were removed at once, the signal
   * would have none for a moment, and Node would stop watching it.
   */
  readonly #updateSoon = (event: NodeJS.Signals): void => {
    if (SIGNALS.includes(event)) process.nextTick(this.#update);
  };
}

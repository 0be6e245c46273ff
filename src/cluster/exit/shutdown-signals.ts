import { clusterWorker, print } from './node-process.ts';

/** A wrapper such as npm forwards a signal that its whole process group has got. That copy comes within this time, ms. */
export const COPY_MS = 250;

const SIGNALS = ['SIGINT', 'SIGTERM'] as const;
/** The exit code with which a shell reports a process that SIGINT has killed. */
const INTERRUPTED = 130;
/** nodemon restarts a process with this signal, and expects the process to die of it. */
const RESTART = 'SIGUSR2';
type Signal = (typeof SIGNALS)[number];

/** Decides which events start the shutdown of shutdownOnSignals(), and which signal cuts it short. */
export class ShutdownSignals {
  /** The signal of which the process has to die after its shutdown, if there is one. */
  fatal: NodeJS.Signals | undefined;
  readonly #start: () => void;
  #isListening = false;
  #wasSignalled = false;
  /** The first signal, while copies of it may arrive. */
  #copied: Signal | undefined;
  /** The other listeners for SIGINT, just after the first signal. */
  #otherListeners: unknown[] = [];

  constructor(start: () => void) {
    this.#start = start;
  }

  listen(isWanted: boolean): void {
    if (isWanted === this.#isListening) return;
    this.#isListening = isWanted;
    const how = isWanted ? 'on' : 'off';
    for (const signal of SIGNALS) process[how](signal, this.#onSignal);
    process[isWanted ? 'prependListener' : 'off'](RESTART, this.#onRestart);
    clusterWorker()?.[how]('disconnect', this.#start);
  }

  readonly #onSignal = (signal: Signal): void => {
    if (signal === this.#copied) return;
    if (this.#wasSignalled) {
      this.#onRepeat(signal);
      return;
    }
    this.#wasSignalled = true;
    this.#copied = signal;
    if (signal === 'SIGINT')
      process.nextTick(() => {
        this.#otherListeners = process.listeners(signal);
      });
    // After a block of the event loop, Node runs timers before it reads the signals that have waited.
    setTimeout(setImmediate, COPY_MS, () => {
      this.#copied = undefined;
    });
    this.#start();
  };

  /** Apollo Server and NestJS clean up, remove their listeners, and raise the signal again. That is no second Ctrl-C. */
  #onRepeat(signal: Signal): void {
    const listeners: unknown[] = process.listeners(signal);
    const gone = this.#otherListeners.findIndex((one) => !listeners.includes(one));
    if (signal === 'SIGTERM') print('another SIGTERM has come, and the shutdown goes on; SIGINT would end it at once');
    else if (gone >= 0) this.#otherListeners.splice(gone, 1);
    else {
      print('a further signal, SIGINT, ends the process before its shutdown has finished');
      process.exit(INTERRUPTED);
    }
  }

  readonly #onRestart = (): void => {
    if (process.listenerCount(RESTART) === 1) {
      this.fatal = RESTART;
      this.#start();
      return;
    }
    // The program has its own use for this signal. Step aside, since some listeners act only when they are alone.
    process.off(RESTART, this.#onRestart);
    process.nextTick(() => this.#isListening && process.prependListener(RESTART, this.#onRestart));
  };
}

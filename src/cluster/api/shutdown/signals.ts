import { isMainThread } from 'node:worker_threads';
import { within } from '../../../core/util/deadline.ts';
import { invalidArgument } from '../../../core/util/error-helpers.ts';
import { errorMessage } from '../../../core/util/error-message.ts';
import { systemClock } from '../../bridge/system-clock.ts';
import { COPY_MS, clusterWorker, handOverAll, takeOverExit } from '../../start/exit-guard.ts';
import { failureWarner, isRefusal } from './late-calls.ts';

const SIGNALS = ['SIGINT', 'SIGTERM'] as const;
/** The exit code with which a shell reports a process that SIGINT has killed. */
const INTERRUPTED = 130;
/** The time for the readers of stdout and stderr, ms. */
const OUTPUT_MS = 5000;
/** nodemon restarts a process with this signal, and expects the process to die of it. */
const RESTART = 'SIGUSR2';
type Signal = (typeof SIGNALS)[number];
type Shutdown = () => Promise<void>;

/** On the global object, because a process exits only once, however many copies of this module it has loaded. */
const EXIT = Symbol.for('hearsay.processExit');
const holder = globalThis as { [EXIT]?: ProcessExit };

/** Implements Cluster.shutdownOnSignals(). A second call for a member replaces the first. */
export function exitOnSignals(member: object, shutdown: Shutdown): () => void {
  if (!isMainThread)
    throw invalidArgument('shutdownOnSignals(): a worker thread gets no signals; call shutdown() there');
  holder[EXIT] ??= new ProcessExit();
  return holder[EXIT].add(member, shutdown);
}

class ProcessExit {
  readonly #shutdowns = new Map<object, Shutdown>();
  readonly #worker = clusterWorker();
  #wasSignalled = false;
  /** The first signal, while copies of it may arrive. */
  #copied: Signal | undefined;
  /** The other listeners for SIGINT, just after the first signal. */
  #otherListeners: unknown[] = [];
  #isRestarting = false;
  #isEnding = false;
  #running = 0;

  add(member: object, shutdown: Shutdown): () => void {
    if (this.#shutdowns.size === 0) this.#listen('on');
    this.#shutdowns.set(member, shutdown);
    if (this.#isEnding) void this.#run(shutdown);
    return () => {
      if (this.#shutdowns.get(member) === shutdown) this.#shutdowns.delete(member);
      if (this.#shutdowns.size === 0) this.#listen('off');
    };
  }

  #listen(how: 'on' | 'off'): void {
    for (const signal of SIGNALS) process[how](signal, this.#onSignal);
    process[how === 'on' ? 'prependListener' : 'off'](RESTART, this.#onRestart);
    this.#worker?.[how]('disconnect', this.#onDisconnect);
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
    this.#end();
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
      this.#isRestarting = true;
      this.#end();
      return;
    }
    // The program has its own use for this signal. Step aside, since some listeners act only when they are alone.
    process.off(RESTART, this.#onRestart);
    process.nextTick(() => this.#shutdowns.size > 0 && process.prependListener(RESTART, this.#onRestart));
  };

  readonly #onDisconnect = (): void => {
    // Otherwise Node exits right after this event when the primary has died, as it does at Ctrl-C.
    if (this.#worker) this.#worker.exitedAfterDisconnect = true;
    this.#end();
  };

  #end(): void {
    if (this.#isEnding) return;
    this.#isEnding = true;
    takeOverExit();
    // A member with `unref` would let the process end as soon as its servers have closed, before it has left.
    setInterval(() => undefined, 60_000);
    const warn = failureWarner(print);
    // Node reports an unhandled rejection here too. The call that a stopped member refuses is no fault of the program.
    const onError = (error: unknown): void => {
      warn('the program', error);
      if (!isRefusal(error)) process.exitCode = 1;
    };
    // Sentry's listener prints the error and exits only if it is the only one.
    const listenIfAlone = (): unknown =>
      process.listenerCount('uncaughtException') > 0 || process.on('uncaughtException', onError);
    process.on('removeListener', listenIfAlone);
    listenIfAlone();
    for (const shutdown of this.#shutdowns.values()) void this.#run(shutdown);
  }

  async #run(shutdown: Shutdown): Promise<void> {
    this.#running++;
    await shutdown().catch((error: unknown) => {
      print(errorMessage(error));
      // A client can keep a server from closing in time, and that does not make a deploy a failure.
      if ((error as { code?: unknown } | undefined)?.code !== 'ERR_TIMEOUT') process.exitCode = 1;
    });
    if (--this.#running === 0) await this.#exit();
  }

  async #exit(): Promise<void> {
    // Members that have not called shutdownOnSignals() end with the process.
    await handOverAll();
    // Node prints a warning, such as that of lost state, only in the next tick.
    await new Promise(setImmediate);
    const written = [process.stdout, process.stderr]
      .filter((stream) => stream.writable && stream.writableLength > 0)
      .map((stream) => new Promise((resolve) => stream.on('error', resolve).write('', resolve)));
    if (!(await within(systemClock(false), OUTPUT_MS, Promise.all(written))))
      print('the process exits before all its output has been read');
    if (this.#isRestarting) process.off(RESTART, this.#onRestart).kill(process.pid, RESTART);
    process.exit();
  }
}

function print(line: string): void {
  process.stderr.write(`hearsay: ${line}\n`);
}

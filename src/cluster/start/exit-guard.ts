// Lets members hand their state over before a signal ends the process. A listener for a signal
// changes how a process ends, and libraries such as signal-exit act only when theirs is the only one. So ours exists
// only while there is no other.
import type { Cluster as NodeCluster, Worker } from 'node:cluster';
import nodeModule from 'node:module';
import { constants } from 'node:os';
import { atNextTurn } from '../bridge/system-clock.ts';
import { finishWrites } from './last-writes.ts';

/** A wrapper such as npm forwards a signal that its whole process group has got. That copy comes within this time, ms. */
export const COPY_MS = 250;

type Handover = () => Promise<unknown>;
type Cause = 'SIGHUP' | 'SIGINT' | 'SIGTERM';

/** On the global object, because the listeners of two copies of this module would take each other for the program's. */
const GUARD = Symbol.for('hearsay.exitGuard');
const holder = globalThis as { [GUARD]?: ExitGuard };
const emitter: NodeJS.EventEmitter = process;

function guard(): ExitGuard {
  holder[GUARD] ??= new ExitGuard();
  return holder[GUARD];
}

/** Awaits `handover` before such an end. Returns a function that undoes it. */
export const beforeExit = (handover: Handover): (() => void) => guard().add(handover);
/** From now on, the caller ends the process, after it has awaited handOverAll(). */
export const takeOverExit = (): void => guard().retire();
export const handOverAll = (): Promise<unknown> => guard().handOver();

class ExitGuard {
  readonly #handovers = new Set<Handover>();
  readonly #listeners = new Map<Cause, () => void>(
    (['SIGHUP', 'SIGINT', 'SIGTERM'] as const).map((cause) => [cause, () => this.#onCause(cause)]),
  );
  #stage: 'watching' | 'handing over' | 'done' = 'watching';
  #beganMs = 0;

  add(handover: Handover): () => void {
    this.#handovers.add(handover);
    this.#update();
    return () => {
      this.#handovers.delete(handover);
      this.#update();
    };
  }

  retire(): void {
    this.#stage = 'done';
    this.#update();
  }

  handOver(): Promise<unknown> {
    return Promise.allSettled([...this.#handovers].map((handover) => handover()));
  }

  get #isNeeded(): boolean {
    return this.#stage === 'watching' ? this.#handovers.size > 0 : this.#stage === 'handing over';
  }

  readonly #update = (): void => {
    emitter.off('removeListener', this.#update).off('newListener', this.#updateSoon);
    for (const [cause, listener] of this.#listeners) {
      const listeners = emitter.listeners(cause);
      if (this.#isNeeded && listeners.length === 0) emitter.on(cause, listener);
      else if (!this.#isNeeded || listeners.length > 1) emitter.off(cause, listener);
    }
    if (this.#isNeeded) emitter.on('removeListener', this.#update).on('newListener', this.#updateSoon);
  };

  /**
   * Waits a tick, because 'newListener' comes before the listener is added. If ours were removed at once, the signal
   * would have none for a moment, and Node would stop watching it.
   */
  readonly #updateSoon = (event: Cause): void => {
    if (this.#listeners.has(event)) process.nextTick(this.#update);
  };

  #onCause(cause: Cause): void {
    // The program has added its listener in this very tick.
    if (emitter.listenerCount(cause) > 1) return;
    if (this.#stage === 'watching') {
      this.#stage = 'handing over';
      this.#beganMs = performance.now();
      const worker = clusterWorker();
      // Otherwise Node exits as soon as the primary has died, as it does at Ctrl-C.
      if (worker) worker.exitedAfterDisconnect = true;
      // A member with `unref` would let the process end meanwhile.
      const timer = setInterval(() => undefined, 60_000);
      // The program runs on meanwhile, and may exit by itself.
      process.on('exit', () => {
        if (this.#stage !== 'handing over') return;
        this.retire();
        dieOf(cause);
      });
      void this.handOver().then(() => {
        clearInterval(timer);
        this.#end(cause);
      });
    } else if (cause === 'SIGINT' && performance.now() - this.#beganMs > COPY_MS) this.#end(cause);
  }

  #end(cause: Cause): void {
    // Node prints a warning, such as that of lost state, only in the next tick.
    atNextTurn(() => {
      this.retire();
      dieOf(cause);
    });
  }
}

function dieOf(signal: NodeJS.Signals): never {
  finishWrites();
  process.kill(process.pid, signal);
  // This is reached only by process 1, as in a container, which the system does not end by such a signal.
  process.exit(128 + constants.signals[signal]);
}

/** Only a child process can be a worker. Others do not load node:cluster, which takes some milliseconds. */
export function clusterWorker(): Worker | undefined {
  if (!process.connected) return undefined;
  return (nodeModule.createRequire(process.execPath)('node:cluster') as NodeCluster).worker;
}

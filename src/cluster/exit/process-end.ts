// The one place that ends a process, or acts when it ends (docs/internals/shutdown.md).
import { isMainThread } from 'node:worker_threads';
import { invalidArgument } from '../../core/util/error-helpers.ts';
import { errorMessage } from '../../core/util/error-message.ts';
import { sharedState } from '../../core/util/shared-state.ts';
import { type EventOf, type StageOf, StateMachine } from '../../core/util/state-machine.ts';
import { atNextTurn } from '../bridge/system-clock.ts';
import { dieOf, keepAlive, print, surviveErrors, writeOutput } from './node-process.ts';
import { COPY_MS, ShutdownSignals } from './shutdown-signals.ts';
import { UnheardSignals } from './unheard-signals.ts';

/** How long an exit waits for the engines' threads, ms. They give up earlier, unless much state is moving. */
const EXIT_MS = 10_000;
/** A higher exit code stands for a signal. */
const FAILURE_CODE_MAX = 128;

/** Sends what a member still holds. A result is a flag, which the engine's thread sets when it has finished that. */
type SendLast = (isCrash: boolean) => Int32Array | undefined;
type Handover = () => Promise<unknown>;
type Shutdown = () => Promise<void>;

const PROCESS = new StateMachine('process', [
  ['running', 'unheard signal', 'handing over'],
  ['running', 'shutdown', 'shutting down'],
  ['handing over', 'shutdown', 'shutting down'],
  ['running', 'exit', 'ended'],
  ['handing over', 'exit', 'ended'],
  ['shutting down', 'exit', 'ended'],
]);

/** A process ends only once, however many copies of this module it has loaded. */
export function processEnd(): ProcessEnd {
  return sharedState('processEnd', () => new ProcessEnd());
}

/** Each public method returns a function that undoes it. */
class ProcessEnd {
  readonly #members = new Set<SendLast>();
  readonly #handovers = new Set<Handover>();
  readonly #shutdowns = new Map<object, Shutdown>();
  readonly #unheardSignals = new UnheardSignals((signal) => this.#onUnheard(signal));
  readonly #shutdownSignals = new ShutdownSignals(() => this.#shutDown());
  #stage: StageOf<typeof PROCESS> = 'running';
  /** The signal that has begun the handover, and when it came. */
  #unheard: { readonly signal: NodeJS.Signals; readonly atMs: number } | undefined;
  #runningShutdowns = 0;

  /** Calls `sendLast` when the process exits, and makes the exit wait for it. */
  atExit(sendLast: SendLast): () => void {
    return this.#keep(this.#members, sendLast);
  }

  /** Awaits `handover` before a signal, or the shutdown of another member, ends the process. */
  beforeSignal(handover: Handover): () => void {
    return this.#keep(this.#handovers, handover);
  }

  /** Implements Cluster.shutdownOnSignals(). A second call for a member replaces the first. */
  onSignals(member: object, shutdown: Shutdown): () => void {
    if (!isMainThread)
      throw invalidArgument('shutdownOnSignals(): a worker thread gets no signals; call shutdown() there');
    this.#shutdowns.set(member, shutdown);
    this.#listen();
    if (this.#stage === 'shutting down') void this.#run(shutdown);
    return () => {
      if (this.#shutdowns.get(member) === shutdown) this.#shutdowns.delete(member);
      this.#listen();
    };
  }

  #keep<T>(all: Set<T>, one: T): () => void {
    all.add(one);
    this.#listen();
    return () => {
      all.delete(one);
      this.#listen();
    };
  }

  #take(event: EventOf<typeof PROCESS>): void {
    this.#stage = PROCESS.transition(this.#stage, event);
    this.#listen();
  }

  /** The process has only those of our listeners that its stage and its members need. */
  #listen(): void {
    const isHandingOver = this.#stage === 'handing over';
    this.#shutdownSignals.listen(this.#shutdowns.size > 0 && this.#stage !== 'ended');
    this.#unheardSignals.listen(isHandingOver || (this.#stage === 'running' && this.#handovers.size > 0));
    if (this.#members.size === 0 && !isHandingOver) process.off('exit', this.#onExit);
    else if (!process.listeners('exit').includes(this.#onExit)) process.on('exit', this.#onExit);
  }

  #onUnheard(signal: NodeJS.Signals): void {
    if (this.#unheard) {
      if (signal === 'SIGINT' && performance.now() - this.#unheard.atMs > COPY_MS) this.#end(false, signal);
      return;
    }
    this.#unheard = { signal, atMs: performance.now() };
    this.#take('unheard signal');
    keepAlive();
    void this.#handOver().then(() => this.#stage === 'handing over' && this.#end(false, signal));
  }

  #shutDown(): void {
    if (this.#stage === 'shutting down') return;
    this.#take('shutdown');
    keepAlive();
    surviveErrors();
    for (const shutdown of this.#shutdowns.values()) void this.#run(shutdown);
  }

  async #run(shutdown: Shutdown): Promise<void> {
    this.#runningShutdowns++;
    await shutdown().catch((error: unknown) => {
      print(errorMessage(error));
      // A client can keep a server from closing in time, and that does not make a deploy a failure.
      if ((error as { code?: unknown } | undefined)?.code !== 'ERR_TIMEOUT') process.exitCode = 1;
    });
    if (--this.#runningShutdowns > 0) return;
    // Members that have not called shutdownOnSignals() end with the process.
    await this.#handOver();
    await writeOutput();
    const { fatal } = this.#shutdownSignals;
    if (fatal) this.#end(false, fatal);
    process.exit();
  }

  async #handOver(): Promise<void> {
    await Promise.allSettled([...this.#handovers].map((handover) => handover()));
    // Node prints a warning, such as that of lost state, only in the next tick.
    await new Promise<void>(atNextTurn);
  }

  readonly #onExit = (code: number): void => {
    if (this.#stage === 'ended') return;
    // The program runs on during a handover. If it exits meanwhile, the process still dies of its signal.
    const signal = this.#stage === 'handing over' ? this.#unheard?.signal : undefined;
    this.#end(code > 0 && code <= FAILURE_CODE_MAX, signal);
  };

  #end(isCrash: boolean, signal: NodeJS.Signals | undefined): void {
    // The listeners stay for now, or a further signal would cut the wait short.
    this.#stage = PROCESS.transition(this.#stage, 'exit');
    const flags = [...this.#members].map((sendLast) => sendLast(isCrash));
    const endMs = performance.now() + EXIT_MS;
    for (const done of flags) if (done) Atomics.wait(done, 0, 0, endMs - performance.now());
    if (!signal) return;
    this.#listen();
    dieOf(signal);
  }
}

import type { Clock } from '../../../core/util/clock.ts';
import { rethrow } from '../../../core/util/error-helpers.ts';
import type { Interceptors } from '../../../features/shards/interceptors.ts';
import type { Warn } from '../../events/logger.ts';
import type { RunningCalls } from '../shutdown/running-calls.ts';

/** The jobs of one name at one member. Each job counts at its sender, and while it runs also at its worker. */
export interface JobStats {
  /** The name that was passed to jobs(). */
  readonly name: string;
  /** The jobs that this member has submitted, and that wait for a slot. */
  readonly waiting: number;
  /** The time since the oldest of them was submitted, ms; 0 when none waits. */
  readonly oldestWaitingMs: number;
  /** The jobs that this member's worker runs. */
  readonly running: number;
  /** The `concurrency` of this member's worker; 0 without one. */
  readonly slots: number;
  /** The jobs that this member has submitted, and that have returned a result. */
  readonly finished: number;
  /** The jobs that it has submitted, and that were rejected after they had entered the queue. */
  readonly failed: number;
  /** How often one of its jobs has lost its worker, and has returned to the queue. */
  readonly repeated: number;
  /** Those of `finished` in the last 2.5 to 5 minutes. Absent at a member that has not submitted any. */
  readonly recentFinished?: number;
  /** Those of `failed` in the same time. */
  readonly recentFailed?: number;
}

/** What work() of hearsay/jobs returns. */
interface Worker {
  close(): Promise<void>;
}

/** What only the end of its member does to a worker. */
interface WorkerControl {
  retire(): Promise<void>;
  abort(why: string): void;
}

/** The state of hearsay/jobs at one member. */
interface JobsState {
  readonly stats: JobStats[] | undefined;
  readonly names: string[];
  /** The numbers of this member's own jobs that have not settled, for each name that has any. */
  readonly unsettled: readonly (readonly [name: string, count: number])[];
  /** Resolves when those have settled, or only those for which this member has a worker. Undefined without any. */
  settled(which: 'all' | 'local'): Promise<unknown> | undefined;
  stop(): void;
}

/** Connects hearsay/jobs with its member, whose end closes the workers. Without any, the methods return undefined. */
export class JobWorkers {
  /** It is kept here, because a program that uses both `import` and `require` has two copies of hearsay/jobs. */
  state: JobsState | undefined;
  readonly clock: Clock;
  readonly interceptors: Interceptors;
  readonly warn: Warn;
  readonly #running: RunningCalls;
  readonly #open = new Map<Worker, WorkerControl>();

  constructor(clock: Clock, interceptors: Interceptors, warn: Warn, running: RunningCalls) {
    this.clock = clock;
    this.interceptors = interceptors;
    this.warn = warn;
    this.#running = running;
  }

  get size(): number {
    return this.#open.size;
  }

  /** Returns a function that removes the worker. */
  add(worker: Worker, control: WorkerControl): () => void {
    this.#open.set(worker, control);
    return () => void this.#open.delete(worker);
  }

  /** Settles like the result of a callback of submit(), and makes the end of this member wait for it. */
  watch(result: unknown, callback: string, name: string): unknown {
    return result instanceof Promise ? this.#running.watch(result, `${callback} callback`, name, rethrow) : result;
  }

  has(worker: unknown): boolean {
    return this.#open.has(worker as Worker);
  }

  /** From now on, they take only this member's own jobs. Resolves when the jobs that ran before have finished. */
  retire(): Promise<unknown> | undefined {
    return this.size > 0 ? Promise.all([...this.#open.values()].map((one) => one.retire())) : undefined;
  }

  close(): Promise<unknown> | undefined {
    return this.size > 0 ? Promise.all([...this.#open.keys()].map((one) => one.close())) : undefined;
  }

  /** Aborts the signals of the running jobs, and discards their outcomes. */
  abort(why: string): void {
    for (const control of this.#open.values()) control.abort(why);
  }

  stop(): void {
    this.abort('its worker has stopped');
    this.state?.stop();
  }
}

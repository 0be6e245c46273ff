import { Buffer } from 'node:buffer';
import { errorMessage } from '../../core/util/error-message.ts';
import { toJson } from '../../core/util/json-text.ts';
import { WatchedSignals } from '../../core/util/watched-signals.ts';
import type { SubmitSettings } from './arguments.ts';
import { batched } from './batched.ts';
import type { Channel } from './channel.ts';
import type { Greeter } from './greeter.ts';
import { type Job, JobQueue } from './job-queue.ts';
import { RemoteWorker, type SenderPort } from './remote-worker.ts';
import { TICK_MS } from './sleeper.ts';
import { BATCH_MAX, bootOf, ENTRY_BYTES, JOB_BYTES_MAX, type LateReport } from './wire.ts';

/** The memory for the unsettled jobs of one name, and what each counts beside its JSON, bytes. */
export const JOB_QUEUE_BYTES = 128 * 1024 * 1024;
export const JOB_COST_BYTES = 512;
/** How long a job waits while there is no worker at all, ms. */
export const NO_WORKER_MS = 10_000;
/** While jobs wait, twice as many workers are asked for a slot after each such time, ms. */
const WIDEN_MS = 2;

/** Keeps the jobs that this member has submitted until they settle, and asks workers for slots. */
export class Sender implements SenderPort {
  readonly channel: Channel;
  readonly boot: string;
  readonly queue = new JobQueue();
  readonly #seek: Greeter;
  /** By member. The one that was asked longest ago comes first. */
  readonly #workers = new Map<string, RemoteWorker>();
  /** The members whose session this sender has ended. Their workers may not know that. */
  readonly #givenUp = new Set<string>();
  readonly #signals = new WatchedSignals<Job>((job, signal) => this.#abort(job, signal));
  readonly #planSearch = batched(() => this.#search());
  #serial = 0;
  #sessions = 0;
  #bytes = 0;
  /** The number of workers to ask for each waiting job. */
  #breadth = 1;
  #isWidening = false;
  /** Ticks pass only while jobs wait and there is no worker. */
  #tick = 0;
  #lastWorkerTick = 0;
  #isTicking = false;

  constructor(channel: Channel, seek: Greeter) {
    this.#seek = seek;
    this.channel = channel;
    this.boot = bootOf(channel.cluster.self);
  }

  /** Throws when the job is refused. */
  submit(value: unknown, settings: SubmitSettings): Promise<unknown> {
    const { signal } = settings;
    if (signal?.aborted) throw this.#aborted(signal);
    const text = this.#textOf(value);
    const size = Buffer.byteLength(text);
    if (size > JOB_BYTES_MAX)
      throw this.channel.error('ERR_MESSAGE_TOO_LARGE', `job: expected at most ${JOB_BYTES_MAX} bytes, got ${size}`);
    if (this.#bytes + size + JOB_COST_BYTES > JOB_QUEUE_BYTES)
      throw this.channel.error('ERR_SEND_QUEUE_FULL', `the queue is full, with ${this.queue.size} waiting jobs`);
    this.#bytes += size + JOB_COST_BYTES;
    if (this.queue.size === 0) this.#breadth = 1;
    return new Promise((resolve, reject) => {
      const job: Job = {
        text,
        bytes: size + ENTRY_BYTES,
        serial: ++this.#serial,
        settings,
        tick: this.#tick,
        resolve,
        reject,
        attempt: 1,
        isSettled: false,
        worker: undefined,
        previous: undefined,
        next: undefined,
      };
      this.queue.add(job);
      if (signal) this.#signals.add(signal, job);
      this.#planSearch();
    });
  }

  /** A member has said that it has a worker. */
  onWorker(member: string): void {
    if (this.#workers.has(member) || !this.channel.living(member)) return;
    // Only a poll notices that a worker is gone, and an idle sender has none.
    for (const [name, worker] of this.#workers)
      if (worker.isIdle && !this.channel.living(name)) this.#workers.delete(name);
    const worker = new RemoteWorker(this, member, ++this.#sessions);
    this.#workers.set(member, worker);
    // A first poll replaces the old session, for whose results the worker's close() would wait.
    if (this.#givenUp.delete(member)) worker.askForSlots();
    this.#planSearch();
  }

  onLateReport(member: string, late: LateReport): void {
    if (late.boot === this.boot) this.#workers.get(member)?.onLateReport(late);
  }

  /** A member has died or left. */
  onGone(member: string): void {
    this.#workers.get(member)?.wake();
  }

  /** Each worker is asked for an equal share, so that a few jobs do not all go to the first that answers. */
  get share(): number {
    return Math.min(BATCH_MAX, Math.ceil(this.queue.size / this.#workers.size));
  }

  resolve(job: Job, result: unknown): void {
    if (this.#settle(job)) job.resolve(result);
  }

  reject(job: Job, error: Error): void {
    if (this.#settle(job)) job.reject(error);
  }

  onRefused(jobs: readonly Job[]): void {
    // From the last to the first, each finds its place at once.
    for (const job of jobs.toSorted((a, b) => b.serial - a.serial)) {
      job.worker = undefined;
      if (!job.isSettled) this.queue.add(job);
    }
    this.#planSearch();
  }

  onLost(member: string, jobs: readonly Job[], why: string): void {
    this.#workers.delete(member);
    for (const name of this.#givenUp) if (!this.channel.cluster.member(name)) this.#givenUp.delete(name);
    this.#givenUp.add(member);
    for (const job of jobs) {
      const { attempts } = job.settings;
      if (job.attempt++ < attempts) continue;
      const message = `the worker ${JSON.stringify(member)} ${why} during attempt ${attempts} of ${attempts}`;
      this.reject(job, this.channel.error('ERR_OUTCOME_UNKNOWN', `${message}; the job may have run`));
    }
    this.onRefused(jobs);
    // It may have a new worker, or become reachable again.
    this.#seek.greet(member);
  }

  onStopped(jobs: readonly Job[]): void {
    const error = this.channel.stopped();
    for (const job of [...jobs, ...this.queue.take(this.queue.size, Number.POSITIVE_INFINITY)]) this.reject(job, error);
  }

  /** Asks further workers for a slot. One job does not ask them all, since most would reserve a slot in vain. */
  #search(): void {
    if (this.queue.size === 0) return;
    if (this.#workers.size === 0) void this.#awaitWorker();
    else {
      const unasked: RemoteWorker[] = [];
      for (const worker of this.#workers.values()) if (!worker.isAsked) unasked.push(worker);
      const missing = this.queue.size * this.#breadth - (this.#workers.size - unasked.length);
      for (const worker of unasked.splice(0, missing)) {
        this.#workers.delete(worker.member);
        this.#workers.set(worker.member, worker);
        worker.askForSlots();
      }
      if (unasked.length > 0) void this.#widen();
    }
  }

  async #widen(): Promise<void> {
    if (this.#isWidening) return;
    this.#isWidening = true;
    const { first } = this.queue;
    const isRunning = await this.channel.sleeper.sleep(WIDEN_MS);
    this.#isWidening = false;
    if (!isRunning) return this.onStopped([]);
    if (first && this.queue.first === first) this.#breadth *= 2;
    this.#search();
  }

  async #awaitWorker(): Promise<void> {
    if (this.#isTicking) return;
    this.#isTicking = true;
    this.#lastWorkerTick = this.#tick;
    const sessions = this.#sessions;
    // A worker that has come and gone during a tick also starts the wait anew.
    while (this.queue.size > 0 && this.#sessions === sessions) {
      if (!(await this.channel.sleeper.sleep(TICK_MS))) this.onStopped([]);
      else if (this.#sessions === sessions) this.#onTick();
    }
    this.#isTicking = false;
    this.#search();
  }

  #onTick(): void {
    const lastTick = ++this.#tick - NO_WORKER_MS / TICK_MS;
    for (
      let job = this.queue.first;
      job && Math.max(job.tick, this.#lastWorkerTick) < lastTick;
      job = this.queue.first
    ) {
      this.queue.remove(job);
      const outcome = job.attempt > 1 ? 'the job may have run on an earlier one' : 'the job did not run';
      this.reject(job, this.channel.error('ERR_NO_WORKER', `there was no worker for ${NO_WORKER_MS} ms; ${outcome}`));
    }
  }

  #abort(job: Job, signal: AbortSignal): void {
    if (job.worker) job.worker.abort(job);
    else this.queue.remove(job);
    this.reject(job, this.#aborted(signal));
  }

  /** Returns false when the job has settled before. */
  #settle(job: Job): boolean {
    if (job.isSettled) return false;
    job.isSettled = true;
    this.#bytes -= job.bytes - ENTRY_BYTES + JOB_COST_BYTES;
    if (job.settings.signal) this.#signals.delete(job.settings.signal, job);
    return true;
  }

  #textOf(value: unknown): string {
    try {
      return toJson(value, 'job');
    } catch (error) {
      throw this.channel.error('ERR_ARGUMENT_INVALID', errorMessage(error));
    }
  }

  #aborted(signal: AbortSignal): Error {
    return this.channel.error('ERR_ABORTED', 'the job was aborted', { cause: signal.reason });
  }
}

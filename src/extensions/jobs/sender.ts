import { Buffer } from 'node:buffer';
import { errorMessage } from '../../core/util/error-message.ts';
import { toJson } from '../../core/util/json-text.ts';
import { RateCounter } from '../../core/util/rate-counter.ts';
import { WatchedSignals } from '../../core/util/watched-signals.ts';
import type { JobStats } from '../../index.ts';
import type { SubmitSettings } from './arguments.ts';
import { type Channel, hasEnded, stopped } from './channel.ts';
import { type Job, JobQueue } from './job-queue.ts';
import type { SenderPort } from './remote-worker.ts';
import { TICK_MS } from './timers.ts';
import { bootOf, ENTRY_BYTES, JOB_BYTES_MAX, withExtras } from './wire.ts';
import { WorkerPool } from './worker-pool.ts';

/** The memory for the unsettled jobs of one name, and what each counts beside its JSON, bytes. */
export const JOB_QUEUE_BYTES = 128 * 1024 * 1024;
export const JOB_COST_BYTES = 512;
/** What a job counts in addition for each of these: a signal of its own, callbacks, and interceptors, bytes. */
export const JOB_HOOK_BYTES = 1536;
/** How long a job waits while there is no worker at all, ms. */
export const NO_WORKER_MS = 10_000;
/** This many attempts may end in a shutdown without counting. The job itself may be what makes its workers shut down. */
export const UNCOUNTED_ATTEMPTS = 20;
/** Recent jobs are those of up to two such periods, ms. The alert for failing jobs looks back as far. */
const RECENT_MS = 150_000;

/** Keeps the jobs that this member has submitted until they settle. */
export class Sender implements SenderPort {
  readonly channel: Channel;
  readonly boot: string;
  readonly queue = new JobQueue();
  readonly soloQueue = new JobQueue();
  readonly pool: WorkerPool;
  /** Set whenever a job settles. */
  wasUsed = true;
  /** The number of jobs that have not settled. */
  unsettled = 0;
  /** Set by settled(). It waits for the jobs up to this serial, of which `count` have not settled. */
  #wait: { readonly serial: number; count: number; readonly resolve: () => void } | undefined;
  readonly #signals = new WatchedSignals<Job>((job, signal) => this.#abort(job, signal));
  readonly #counters = { finished: 0, failed: 0, repeated: 0 };
  readonly #recentFinished = new RateCounter(RECENT_MS);
  readonly #recentFailed = new RateCounter(RECENT_MS);
  /** The calls that are inside interceptors, which may wait before their jobs enter the queue. */
  #intercepted = 0;
  #bytes = 0;
  /** Ticks pass only while jobs wait and there is no worker. */
  #tick = 0;
  #lastWorkerTick = 0;
  #cancelTick: (() => void) | undefined;

  constructor(channel: Channel) {
    this.channel = channel;
    this.boot = bootOf(channel.cluster.self);
    this.pool = new WorkerPool(this);
  }

  get waiting(): number {
    return this.queue.size + this.soloQueue.size;
  }

  get isIdle(): boolean {
    return this.#bytes === 0 && this.#intercepted === 0 && this.pool.isIdle;
  }

  get stats(): Omit<JobStats, 'name' | 'running' | 'slots'> {
    const nowMs = this.channel.timers.clock.now();
    const oldestMs = Math.min(this.queue.first?.submittedMs ?? nowMs, this.soloQueue.first?.submittedMs ?? nowMs);
    const recent = { recentFinished: this.#recentFinished.count(nowMs), recentFailed: this.#recentFailed.count(nowMs) };
    return { waiting: this.waiting, oldestWaitingMs: Math.round(nowMs - oldestMs), ...this.#counters, ...recent };
  }

  /** Throws when the job is refused. */
  submit(value: unknown, settings: SubmitSettings): Promise<unknown> {
    const { cluster, name } = this.channel;
    const { clock, interceptors } = cluster.jobWorkers;
    const json = this.#valid(() => toJson(value, 'job'));
    const size = Buffer.byteLength(json);
    if (size > JOB_BYTES_MAX)
      throw this.channel.error('ERR_MESSAGE_TOO_LARGE', `job: expected at most ${JOB_BYTES_MAX} bytes, got ${size}`);
    if (interceptors.isEmpty) return clock.during(this.#enqueue(json, size, settings, undefined));
    const headers = { method: 'submit' };
    const call = { side: 'caller', name, key: settings.id ?? '', from: cluster.name, headers } as const;
    this.#intercepted++;
    const result = interceptors.around(call, () => this.#enqueue(json, size, settings, headers));
    return clock.during(result.finally(() => this.#intercepted--));
  }

  /** Resolves when the jobs that were submitted so far have settled. An earlier call then never resolves. */
  settled(): Promise<void> | undefined {
    if (this.unsettled === 0) return undefined;
    return new Promise((resolve) => {
      this.#wait = { serial: this.channel.serials.job, count: this.unsettled, resolve };
    });
  }

  resolve(job: Job, result: unknown): void {
    if (!this.#settle(job)) return;
    this.#counters.finished++;
    this.#recentFinished.add(this.channel.timers.clock.now());
    job.resolve(result);
  }

  reject(job: Job, error: Error): void {
    if (!this.#settle(job)) return;
    this.#counters.failed++;
    this.#recentFailed.add(this.channel.timers.clock.now());
    job.reject(error);
  }

  onRefused(jobs: readonly Job[]): void {
    for (const job of jobs) job.worker = undefined;
    for (const queue of [this.queue, this.soloQueue])
      queue.merge(jobs.filter((job) => !job.isSettled && this.#queueOf(job) === queue));
    this.pool.planSearch();
  }

  onLost(member: string, jobs: readonly Job[], why: string, isShutdown: boolean): void {
    for (const job of jobs) {
      const { attempts } = job.settings;
      if (!isShutdown || attempts === 1 || job.attempt - job.losses > UNCOUNTED_ATTEMPTS) job.losses++;
      if (job.losses === attempts) {
        const message = `the worker ${JSON.stringify(member)} ${why} during attempt ${job.attempt}, the last one`;
        this.reject(job, this.channel.error('ERR_OUTCOME_UNKNOWN', `${message}; the job may have run`));
      }
      if (!job.isSettled) this.#counters.repeated++;
      job.attempt++;
    }
    this.onRefused(jobs);
  }

  /** Starts or ends the wait for a first worker. */
  setHasWorker(hasWorker: boolean): void {
    if (hasWorker) {
      this.#cancelTick?.();
      this.#cancelTick = undefined;
    } else if (!this.#cancelTick && this.waiting > 0) {
      this.#lastWorkerTick = this.#tick;
      this.#cancelTick = this.channel.timers.after(TICK_MS, () => this.#onTick());
    }
  }

  stop(): void {
    const error = stopped(this.channel.name);
    const waiting = [this.queue, this.soloQueue].flatMap((queue) => queue.take(queue.size, Number.POSITIVE_INFINITY));
    for (const job of [...this.pool.stop(), ...waiting]) this.reject(job, error);
  }

  #enqueue(json: string, size: number, settings: SubmitSettings, headers?: Record<string, string>): Promise<unknown> {
    const { signal, id, onStart, onProgress } = settings;
    // An interceptor may have waited.
    if (headers && hasEnded(this.channel.cluster)) throw stopped(this.channel.name);
    if (signal?.aborted) throw this.#aborted(signal);
    const hasExtras = id !== undefined || onProgress !== undefined || headers !== undefined;
    const text = hasExtras
      ? this.#valid(() => withExtras(json, { id, hasProgress: onProgress && true, headers }))
      : json;
    const bytes = hasExtras ? Buffer.byteLength(text) : size;
    const hooks =
      Number(!!signal && !this.#signals.has(signal)) + Number(!!(onStart ?? onProgress)) + Number(!!headers);
    // One character outside ASCII can make V8 keep two bytes for each.
    const cost = (bytes > text.length ? 2 : 1) * text.length + JOB_COST_BYTES + hooks * JOB_HOOK_BYTES;
    if (this.#bytes + cost > JOB_QUEUE_BYTES)
      throw this.channel.error('ERR_SEND_QUEUE_FULL', `the queue is full, with ${this.waiting} waiting jobs`);
    this.#bytes += cost;
    this.unsettled++;
    return new Promise((resolve, reject) => {
      const job: Job = {
        text,
        bytes: bytes + ENTRY_BYTES,
        serial: ++this.channel.serials.job,
        settings,
        cost,
        submittedMs: this.channel.timers.clock.now(),
        tick: this.#tick,
        resolve,
        reject,
        attempt: 1,
        losses: 0,
        isSettled: false,
        worker: undefined,
        previous: undefined,
        next: undefined,
      };
      this.queue.add(job);
      if (signal) this.#signals.add(signal, job);
      this.pool.planSearch();
    });
  }

  /** A last attempt runs alone, because the earlier ones may have been lost to another job that kills its worker. */
  #queueOf({ losses, settings }: Job): JobQueue {
    return losses > 0 && losses === settings.attempts - 1 ? this.soloQueue : this.queue;
  }

  #onTick(): void {
    if (!this.channel.directory.isIncomplete) this.#tick++;
    const lastTick = this.#tick - NO_WORKER_MS / TICK_MS;
    for (const queue of [this.soloQueue, this.queue])
      for (let job = queue.first; job && Math.max(job.tick, this.#lastWorkerTick) < lastTick; job = queue.first) {
        queue.remove(job);
        const outcome = job.attempt > 1 ? 'the job may have run on an earlier one' : 'the job did not run';
        this.reject(job, this.channel.error('ERR_NO_WORKER', `there was no worker for ${NO_WORKER_MS} ms; ${outcome}`));
      }
    this.#cancelTick = this.waiting > 0 ? this.channel.timers.after(TICK_MS, () => this.#onTick()) : undefined;
  }

  #abort(job: Job, signal: AbortSignal): void {
    if (job.worker) job.worker.abort(job);
    else this.#queueOf(job).remove(job);
    this.reject(job, this.#aborted(signal));
    this.pool.planSearch();
  }

  /** Returns false when the job has settled before. */
  #settle(job: Job): boolean {
    if (job.isSettled) return false;
    job.isSettled = true;
    this.wasUsed = true;
    this.#bytes -= job.cost;
    this.unsettled--;
    if (this.#wait && job.serial <= this.#wait.serial && --this.#wait.count === 0) this.#wait.resolve();
    if (job.settings.signal) this.#signals.delete(job.settings.signal, job);
    return true;
  }

  #valid(encode: () => string): string {
    try {
      return encode();
    } catch (error) {
      throw this.channel.error('ERR_ARGUMENT_INVALID', errorMessage(error));
    }
  }

  #aborted(signal: AbortSignal): Error {
    return this.channel.error('ERR_ABORTED', 'the job was aborted', { cause: signal.reason });
  }
}

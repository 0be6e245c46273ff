import type { BackendName } from '../kernels/contract.ts';
import { workerOptions } from '../util/node-options.ts';
import type { OpenJob, OpenOutcome, PackJob } from '../wire/stream-job.ts';
import { openAnswer, type PoolInput, type PoolOutput, runJob } from './jobs.ts';
import { openPiscina } from './piscina.ts';
import { realPathOf, WORKER_FILE } from './worker-file.ts';

/**
 * Large jobs, such as a join or a full state exchange, are rare and short. So one thread is enough, and it exits after
 * IDLE_MS without a job.
 */
const THREADS = 1;
const IDLE_MS = 30_000;
/**
 * The largest job whose data is copied to the pool's thread, bytes. Copying lets the calling thread redo the job if the
 * pool's thread fails. Larger data would take too long to copy, so its buffers are transferred instead, and the job is
 * lost if the thread fails.
 */
const COPY_BYTES_MAX = 1024 * 1024;

/** The part of piscina's pool that we use. */
export interface Threads {
  run(input: PoolInput, transfer?: ArrayBuffer[]): Promise<unknown>;
  destroy(): Promise<void>;
}

/** Counters for tests and diagnostics. */
export interface PoolStats {
  /** Jobs done by the pool's thread. */
  done: number;
  /** Jobs that were done on the calling thread, because the pool could not do them. */
  inline: number;
}

/**
 * Runs jobs on a worker thread when they would block the event loop for too long. All clusters of a thread share one
 * pool. The worker starts with the first job, exits after 30 s without a job, and does not keep the process alive. If
 * the worker fails, the jobs run on the calling thread, which is slower.
 */
export class JobPool {
  readonly stats: PoolStats = { done: 0, inline: 0 };
  readonly #open: (workerFile: string) => Promise<Threads>;
  #threads: Promise<Threads> | undefined;
  #workerFile = WORKER_FILE;
  #users = 0;
  /**
   * True after the pool has failed. The cause will probably persist, so the pool is not tried again until every cluster
   * that uses it has called release().
   */
  #isBroken = false;

  constructor(open: (workerFile: string) => Promise<Threads> = openThreads) {
    this.#open = open;
  }

  /** A cluster starts to use the pool; it must call release() later. New threads start from `workerFile`. */
  acquire(workerFile = WORKER_FILE): void {
    this.#workerFile = workerFile;
    this.#users++;
  }

  /** A cluster has ended. The last one closes the pool. */
  async release(): Promise<void> {
    if (--this.#users > 0) return;
    const threads = this.#threads;
    this.#threads = undefined;
    this.#isBroken = false;
    await threads?.then((pool) => pool.destroy()).catch(() => undefined);
  }

  async open(backend: BackendName, job: OpenJob): Promise<OpenOutcome> {
    return openAnswer(backend, job) ?? ((await this.#run({ backend, job })) as OpenOutcome);
  }

  /** Wraps a message in a `compress` message. */
  async pack(backend: BackendName, job: PackJob): Promise<Uint8Array> {
    return ((await this.#run({ backend, job })) as { packed: Uint8Array }).packed;
  }

  async #run(input: PoolInput): Promise<PoolOutput> {
    if (!this.#isBroken && this.#users > 0) {
      try {
        this.#threads ??= this.#open(this.#workerFile);
        const output = (await (await this.#threads).run(input, largeBuffers(input))) as PoolOutput;
        this.stats.done++;
        return output;
      } catch (error) {
        this.#isBroken = true;
        if (partsOf(input).some(({ length }) => length === 0)) throw error;
      }
    }
    this.stats.inline++;
    return runJob(input);
  }
}

/** The pool of this thread. */
export const jobPool = new JobPool();

/** The data of a job. */
function partsOf({ job }: PoolInput): readonly Uint8Array[] {
  return job.kind === 'pack' ? [job.message] : (job.envelope?.parts ?? [job.data]);
}

/** Returns the buffers to transfer to the pool's thread. Empty for a small job, whose data is copied instead. */
function largeBuffers(input: PoolInput): ArrayBuffer[] {
  const buffers = partsOf(input).flatMap(({ buffer }) => (buffer instanceof ArrayBuffer ? [buffer] : []));
  return buffers.reduce((sum, { byteLength }) => sum + byteLength, 0) > COPY_BYTES_MAX ? buffers : [];
}

async function openThreads(workerFile: string): Promise<Threads> {
  // Check Node's permission model before creating the pool. If a thread cannot start, piscina leaves the job pending,
  // and rejects it with an unhandled error when the pool is closed.
  if (process.permission?.has('worker') === false) throw new Error('worker threads are not permitted');
  const options = { name: 'work', minThreads: 0, maxThreads: THREADS, idleTimeout: IDLE_MS };
  const pool = openPiscina(workerFile, {
    ...options,
    ...workerOptions(process.env),
    filename: realPathOf(workerFile),
  });
  // A thread that cannot start is reported here, and its jobs stay queued. Closing the pool rejects them.
  pool.on('error', () => void pool.destroy());
  return { run: (input, transferList = []) => pool.run(input, { transferList }), destroy: () => pool.destroy() };
}

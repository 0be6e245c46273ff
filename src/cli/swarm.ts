import { availableParallelism } from 'node:os';
import { fileURLToPath } from 'node:url';
import type { BackendName } from '../core/kernels/contract.ts';
import { openPiscina } from '../core/pool/piscina.ts';
import { WORKER_FILE } from '../core/pool/worker-file.ts';
import type { TrialReport } from '../lab/sim/trial/play.ts';

/** Input for a thread of the swarm. */
export interface SwarmInput<Subject = string> {
  readonly seed: number;
  /** What is tested. */
  readonly subject: Subject;
  readonly backend: BackendName | 'mixed' | undefined;
}

export interface SwarmOptions {
  readonly firstSeed: number;
  readonly seeds: number;
  readonly subject: string;
  /** The module whose default export runs a trial. */
  readonly worker: URL;
  readonly backend?: BackendName | 'mixed' | undefined;
  /** Default: one per processor. */
  readonly threads?: number;
  readonly signal?: AbortSignal;
  /** Called after each trial, in no special order. */
  readonly done: (report: TrialReport) => void;
}

/** The number of trials that are submitted to the pool at a time, per thread. */
const WAITING_PER_THREAD = 4;

/** Runs the trials of many seeds on all CPU cores. Rejects when it is aborted or when a thread fails. */
export async function runSwarm(options: SwarmOptions): Promise<void> {
  const { firstSeed, seeds, subject, worker, backend, signal, done } = options;
  const threads = Math.min(options.threads ?? availableParallelism(), seeds);
  const filename = fileURLToPath(worker);
  const pool = openPiscina(WORKER_FILE, { filename, minThreads: threads, maxThreads: threads });
  let next = 0;
  const runner = async (): Promise<void> => {
    for (let at = next++; at < seeds; at = next++) {
      signal?.throwIfAborted();
      const input: SwarmInput = { seed: firstSeed + at, subject, backend };
      done((await pool.run(input, signal ? { signal } : {})) as TrialReport);
    }
  };
  try {
    await Promise.all(Array.from({ length: threads * WAITING_PER_THREAD }, runner));
  } finally {
    await pool.destroy();
  }
}

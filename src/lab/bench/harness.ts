/**
 * Measures a case. It compares the two implementations of a kernel on the same work, in one process and in
 * turns, so that a busy machine affects both. It also proves that both did the same work. The absolute
 * numbers are not comparable with those of other machines.
 */
import { createHash } from 'node:crypto';
import { Bench } from 'tinybench';
import { type Backend, chooseBackend } from '../../core/kernels/backend.ts';
import type { BackendName } from '../../core/kernels/contract.ts';
import { hasNativeClass } from '../../core/kernels/native.ts';
import { medianRoundOf, quantile } from './quantile.ts';

export interface Timed {
  /** Called before each run. Its time does not count. */
  before?(): void;
  /** The measured work. One call performs the case's operation `operations` times. */
  run(): void;
}

/** One prepared implementation. */
export interface Subject extends Timed {
  /**
   * The result of the work: arenas, return values. After the same runs, all implementations must have the
   * same bytes.
   */
  output(): readonly Uint8Array[];
}

export interface BenchCase {
  readonly name: string;
  /**
   * Operations per run(). There should be so many that a run is long compared with the clock's resolution.
   */
  readonly operations: number;
  /** True for small and fast cases that run in the test suite. */
  readonly smoke?: boolean;
  setup(backend: Backend): Subject;
}

export interface BenchSuite {
  readonly name: string;
  readonly cases: readonly BenchCase[];
}

export interface Timing {
  /** The median time per operation over all rounds, ns. */
  readonly medianNs: number;
  readonly p99Ns: number;
  readonly samples: number;
}

export interface CaseResult {
  readonly suite: string;
  readonly name: string;
  readonly operations: number;
  readonly timings: Partial<Record<BackendName, Timing>>;
  /**
   * The speedup of C++. Each round gives one ratio of the TypeScript time to the C++ time. `median` is the median of
   * these ratios, and `low` and `high` are the second lowest and the second highest. With nine rounds, the true median
   * lies between them with 96 % confidence, whatever the distribution. Absent without C++.
   */
  readonly ratio?: { readonly median: number; readonly low: number; readonly high: number };
  /** The times per operation of the round that has the median ratio, ns. Absent without C++. */
  readonly medianRound?: Readonly<Record<BackendName, number>>;
  /** Hash of the output after the same runs. Equal for all implementations. */
  readonly hash: string;
}

export interface MeasureOptions {
  /** Time per implementation and round, ms. */
  readonly roundMs: number;
  readonly rounds: number;
}

export const MEASURE: MeasureOptions = { roundMs: 100, rounds: 9 };
/** The options for a smoke test, which are just enough to run every line once. The measured numbers have no meaning. */
export const SMOKE: MeasureOptions = { roundMs: 0, rounds: 1 };

const HASHED_RUNS = 3;

/** The available implementations: always TypeScript, and C++ when the addon exists. */
export function benchBackends(): Backend[] {
  return [...(hasNativeClass('PacketCodec') ? [chooseBackend('native')] : []), chooseBackend('js')];
}

/** Measures one case with all implementations. Throws when their outputs differ. */
export function measure(
  suite: string,
  test: BenchCase,
  options: MeasureOptions,
  backends: readonly Backend[] = benchBackends(),
): CaseResult {
  const hash = commonHash(test, backends);
  const subjects = backends.map((backend) => test.setup(backend));
  const samples = backends.map((): number[] => []);
  const roundMedians = backends.map((): number[] => []);
  // Round -1 is a warm-up, in which V8 compiles the code. Its time is not counted.
  for (let round = -1; round < options.rounds; round++) {
    // Reverse the order of the implementations in every other round, so that neither one always runs second.
    const turns = backends.map((_, i) => (round % 2 === 0 ? i : backends.length - 1 - i));
    for (const turn of turns) {
      const latencies = timeRound(subjects[turn] as Subject, test.operations, options.roundMs);
      if (round < 0) continue;
      for (const latency of latencies) samples[turn]?.push(latency);
      roundMedians[turn]?.push(quantile(latencies, 0.5));
    }
  }
  const timings: CaseResult['timings'] = Object.fromEntries(
    backends.map((backend, i) => [backend.name, timing(samples[i] as number[])]),
  );
  const [native, twin] = roundMedians;
  const result = { suite, name: test.name, operations: test.operations, timings, hash };
  if (!native || !twin) return result;
  const ratios = native.map((value, i) => (twin[i] as number) / value).sort((a, b) => a - b);
  const outer = ratios.length < 9 ? 0 : 1;
  const low = ratios[outer] as number;
  const high = ratios[ratios.length - 1 - outer] as number;
  const medianRound = medianRoundOf(native, twin);
  return { ...result, ratio: { median: medianRound.js / medianRound.native, low, high }, medianRound };
}

function commonHash(test: BenchCase, backends: readonly Backend[]): string {
  const hashes = backends.map((backend) => {
    const subject = test.setup(backend);
    for (let i = 0; i < HASHED_RUNS; i++) subject.run();
    const hash = createHash('sha256');
    for (const bytes of subject.output()) hash.update(bytes);
    return hash.digest('hex').slice(0, 16);
  });
  if (new Set(hashes).size > 1) throw new Error(`${test.name}: the engines' outputs differ (${hashes.join(', ')})`);
  return hashes[0] as string;
}

/** Nanoseconds per operation of each sample. */
export function timeRound(subject: Timed, operations: number, roundMs: number): number[] {
  const bench = new Bench({
    time: roundMs,
    iterations: 1,
    warmup: false,
    retainSamples: true,
    throws: true,
    timestampProvider: 'hrtimeNow',
  });
  bench.add('case', () => subject.run(), { async: false, beforeEach: () => subject.before?.() });
  const [task] = bench.runSync();
  const result = task?.result;
  if (result?.state !== 'completed') throw new Error(`benchmark ended as ${result?.state}`);
  return (result.latency.samples ?? []).map((ms) => (ms * 1e6) / operations);
}

export function timing(samples: readonly number[]): Timing {
  return { medianNs: quantile(samples, 0.5), p99Ns: quantile(samples, 0.99), samples: samples.length };
}

// `make search`: gives every kind of trial new seeds. It runs at the lowest priority in a copy of the last commit, so
// you can go on editing. Exits with 1 when a seed fails.
import { execFileSync } from 'node:child_process';
import { randomInt } from 'node:crypto';
import { mkdirSync, mkdtempSync, rmSync, symlinkSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { join, resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import { Command, Option } from 'commander';
import { Piscina } from 'piscina';
import { integer } from '../../src/cli/options.ts';
import type { TrialReport } from '../../src/lab/sim/trial/play.ts';
import type { TrialKind } from '../../test/trials/index.ts';
import { git } from '../helpers/git.ts';
import type * as Bundle from '../sim/bundle.ts';
import { KINDS, passedSeeds, recordFailure, recordPassed } from './record.ts';

/** A kind that lacks seeds for a release gets this many times the time of the others. */
const LACKING_WEIGHT = 8;
/** A kind drops out after this many failures, which probably have one cause. */
const FAILURES_MAX = 3;
/** A trial hangs if it takes this much CPU time, ms. Wall time says nothing at the lowest priority. */
const TRIAL_CPU_MS_MAX = 10 * 60_000;
const THREADS = availableParallelism();

const options = new Command('make search')
  .option('--minutes <count>', 'start trials for this long', integer(1, 100_000), 10)
  .option('--cpu-minutes <count>', 'start trials until they have taken this much CPU time instead', integer(1, 100_000))
  .addOption(new Option('--only <kinds...>', 'search only these kinds').choices(Object.keys(KINDS)))
  .option('--lacking', 'search a kind only until it has the seeds for a release')
  .option('--no-record', 'change no tracked file')
  .option('--counts', 'only print the recorded counts, and exit with 1 if a release needs more')
  .parse()
  .opts<{
    minutes: number;
    cpuMinutes?: number;
    only?: TrialKind[];
    lacking?: true;
    record: boolean;
    counts?: true;
  }>();

const [commit] = git('rev-parse', '--short', 'HEAD') as [string];
const tallies = (options.only ?? (Object.keys(KINDS) as TrialKind[])).map((kind) => ({
  kind,
  earlier: passedSeeds(kind, commit),
  passed: 0,
  failed: 0,
  weightedMs: 0,
}));
type Tally = (typeof tallies)[number];
const isLacking = ({ kind, earlier, passed }: Tally): boolean => earlier + passed < KINDS[kind].needed;
const isOpen = (tally: Tally): boolean => tally.failed < FAILURES_MAX && (!options.lacking || isLacking(tally));
const cpuMs = (): number => process.cpuUsage().user / 1000;

/** Returns the file with the trials of the commit. */
async function buildCopy(): Promise<string> {
  mkdirSync('out', { recursive: true });
  const copy = mkdtempSync(resolve('out/search-'));
  process.once('exit', () => rmSync(copy, { recursive: true, force: true }));
  execFileSync('tar', ['-x', '-C', copy], { input: execFileSync('git', ['archive', commit], { maxBuffer: 2 ** 30 }) });
  symlinkSync(resolve('node_modules'), join(copy, 'node_modules'));
  execFileSync('npm', ['run', '--silent', 'build:native'], { cwd: copy, stdio: 'inherit' });
  const { bundleTrials }: typeof Bundle = await import(pathToFileURL(join(copy, 'scripts/sim/bundle.ts')).href);
  return bundleTrials();
}

async function problemOf(pool: Piscina, subject: TrialKind, seed: number): Promise<string | undefined> {
  const hang = new AbortController();
  const limitMs = cpuMs() + THREADS * TRIAL_CPU_MS_MAX;
  const timer = setInterval(() => cpuMs() > limitMs && hang.abort(), 1000);
  try {
    return ((await pool.run({ subject, seed }, { signal: hang.signal })) as TrialReport).problem;
  } catch (error) {
    return hang.signal.aborted ? 'the trial hangs' : String(error);
  } finally {
    clearInterval(timer);
  }
}

async function tryNewSeed(pool: Piscina, tally: Tally): Promise<void> {
  const { kind } = tally;
  const [seed, beganMs] = [randomInt(2 ** 31), performance.now()];
  const problem = await problemOf(pool, kind, seed);
  tally.weightedMs += (performance.now() - beganMs) / (isLacking(tally) ? LACKING_WEIGHT : 1);
  tally[problem === undefined ? 'passed' : 'failed']++;
  if (problem === undefined) return;
  console.log(`FAILED: make sim SEED=${seed}${kind === 'membership' ? '' : ` ARGS=--${kind}`}\n  ${problem}`);
  if (options.record) recordFailure({ kind, seed, problem });
}

async function search(): Promise<void> {
  let isInterrupted = false;
  for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => (isInterrupted = true));
  const filename = await buildCopy();
  const pool = new Piscina({ filename, minThreads: THREADS, maxThreads: THREADS, execArgv: [] });
  const clock = options.cpuMinutes ? cpuMs : Date.now;
  const endMs = clock() + (options.cpuMinutes ?? options.minutes) * 60_000;
  const work = async (): Promise<void> => {
    while (clock() < endMs && !isInterrupted) {
      const [next] = tallies.filter(isOpen).sort((a, b) => a.weightedMs - b.weightedMs);
      if (!next) return;
      await tryNewSeed(pool, next);
    }
  };
  await Promise.all(Array.from({ length: THREADS }, work));
  await pool.destroy();
  if (options.record) for (const { kind, passed } of tallies) recordPassed(kind, commit, passed);
}

if (!options.counts) await search();
console.log(
  `| seeds at ${commit} | passed | failed | passed in all searches | a release needs |\n|---|--:|--:|--:|--:|`,
);
for (const { kind, earlier, passed, failed } of tallies)
  console.log(`| ${kind} | ${passed} | ${failed} | ${earlier + passed} | ${KINDS[kind].needed} |`);
if (tallies.some(options.counts ? isLacking : ({ failed }) => failed > 0)) process.exitCode = 1;

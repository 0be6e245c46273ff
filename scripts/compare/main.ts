// `make compare`: runs the same programs under the same faults on a release and on this tree, in the simulator, and
// lists what a program observes to be worse. No case states an expected value: the release is the oracle.
// Exits with 1 only for a loss or a wrong result.
import { fork } from 'node:child_process';
import { basename } from 'node:path';
import { parseArgs } from 'node:util';
import { buildBase, ROOT } from '../release/build.ts';
import { CASES } from './cases.ts';
import { isFault, type Runs, worseIn } from './costs.ts';
import type { Job } from './observe.ts';

const USAGE = `make compare [BASE=commit] ARGS="..."

  --short         only the cases that CI runs
  --only PATTERN  only the cases whose name matches
  --head COMMIT   that commit instead of this tree
  --seeds N       the number of seeds for each case (default 2)
  --shift N       other seeds for the second build. With one build on both sides, this shows the noise`;

function stop(problem: unknown): never {
  console.error(`${problem instanceof Error ? problem.message : problem}\n\n${USAGE}`);
  process.exit(2);
}

function readArguments() {
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: {
      short: { type: 'boolean' },
      only: { type: 'string', default: '' },
      head: { type: 'string' },
      seeds: { type: 'string', default: '2' },
      shift: { type: 'string', default: '0' },
    },
  });
  const [count, shift, only] = [Number(values.seeds), Number(values.shift), new RegExp(values.only)];
  if (![count - 1, shift].every((value) => Number.isInteger(value) && value >= 0))
    stop('--seeds, --shift: expected whole numbers, and at least one seed');
  const names = CASES.filter(({ name, isShort }) => only.test(name) && (isShort || !values.short)).map(
    (one) => one.name,
  );
  if (names.length === 0) stop(`--only: no case matches ${only}`);
  const seeds = Array.from({ length: count }, (_, i) => i + 1);
  const job = (build: string, by: number): Job => ({ build, names, seeds: seeds.map((seed) => seed + by) });
  return [job(buildBase(positionals[0]), 0), job(values.head ? buildBase(values.head) : ROOT, shift)] as const;
}

function observe(job: Job): Promise<Runs> {
  // A commit is built without the addon. A seed gives the same history with either backend.
  const env = job.build === ROOT ? process.env : { ...process.env, HEARSAY_BACKEND: 'js' };
  const execArgv = [...process.execArgv, '--expose-gc', '--no-warnings'];
  const child = fork(new URL('observe.ts', import.meta.url), { env, execArgv });
  process.once('exit', () => child.kill());
  child.send(job);
  return new Promise((resolve, reject) => {
    child.once('message', resolve).once('close', () => reject(new Error(`the cases did not finish on ${job.build}`)));
  });
}

let jobs: readonly [Job, Job];
try {
  jobs = readArguments();
} catch (error) {
  stop(error);
}
const [base, head] = jobs;
const differences = worseIn(...(await Promise.all([observe(base), observe(head)])));
const groups = new Map<string, string[]>();
for (const { observation, name, before, after } of differences) {
  const title = `${isFault(observation) ? 'FAULT' : 'cost '}  ${observation}`;
  groups.set(title, [...(groups.get(title) ?? []), `         ${name}: ${before} -> ${after}`]);
}
for (const title of [...groups.keys()].sort().reverse()) console.log([title, ...(groups.get(title) ?? [])].join('\n'));
const faults = differences.filter(({ observation }) => isFault(observation)).length;
console.log(
  `${faults} faults and ${differences.length - faults} higher costs against ${basename(base.build)}, in ${base.names.length} cases of ${base.seeds.length} seeds`,
);
process.exitCode = Number(faults > 0);

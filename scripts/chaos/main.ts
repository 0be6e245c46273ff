// `make chaos`: processes of the packaged build, each in a network namespace of its own, under faults.
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Command, InvalidArgumentError, Option } from 'commander';
import { integer } from '../../src/cli/options.ts';
import { ChaosRun } from '../../src/lab/sim/chaos/run.ts';
import { pack } from '../package/pack.ts';
import { BUGS } from '../sim/plant-bugs.mjs';
import { Lan } from './lan.ts';
import { whyNoNamespaces } from './namespace.ts';
import { NamespaceTestbed } from './namespace-testbed.ts';
import { makeProject, packWithBug, ROOT } from './project.ts';
import { randomScenario, type Scenario } from './scenario.ts';
import { ACTORS } from './scenarios/actors.ts';
import { ADDRESSES } from './scenarios/addresses.ts';
import { AGENTS } from './scenarios/agents.ts';
import { CHURN } from './scenarios/churn.ts';
import { DETECTOR, RACKS_APART } from './scenarios/detector.ts';
import { LOAD } from './scenarios/load.ts';
import { MISLEADING } from './scenarios/misleading.ts';
import { SHARD_CONTENTS } from './scenarios/shard-contents.ts';
import { SHARDS, SHORT_OUTAGES } from './scenarios/shards.ts';
import { TOPICS } from './scenarios/topics.ts';

interface Options {
  readonly only?: readonly Scenario[];
  readonly random?: number;
  readonly short?: true;
  readonly seed: number;
  readonly jobs: number;
  readonly package?: string;
  readonly plant?: string;
}

const FIXED: readonly Scenario[] = [
  ...CHURN,
  ...AGENTS,
  ...ADDRESSES,
  ...LOAD,
  ...DETECTOR,
  ...MISLEADING,
  ...SHARD_CONTENTS,
  ...SHARDS,
  ...ACTORS,
  ...TOPICS,
];
const NAMED = [...FIXED, RACKS_APART, SHORT_OUTAGES];
const RANDOM_DEFAULT = 2;
/** It runs alone for a minute, and the suite `postgres` has its main case. */
const NOT_SHORT = 'actors-standby';
/** Only ends a scenario that hangs, ms. */
const SCENARIO_MS_MAX = 15 * 60_000;
const HISTORIES = 'out/chaos';
/** The last events of a scenario that fails are printed, for logs that are kept without its history. */
const EVENTS_SHOWN = 12;

function scenariosNamed(list: string): Scenario[] {
  return list.split(',').map((name) => {
    const scenario = NAMED.find((fixed) => fixed.name === name);
    if (!scenario) throw new InvalidArgumentError(`Expected some of ${NAMED.map((fixed) => fixed.name).join(', ')}.`);
    return scenario;
  });
}

/** Plays one scenario on a network of its own, and prints the result. Returns true when it has passed. */
async function play(scenario: Scenario, project: string, seed: number, interrupt: AbortSignal): Promise<boolean> {
  const done = new AbortController();
  const signal = AbortSignal.any([done.signal, interrupt]);
  const testbed = new NamespaceTestbed(await Lan.create(scenario.lan), project, signal);
  const run = new ChaosRun(testbed, seed);
  const timer = setTimeout(() => done.abort(new Error(`still running after ${SCENARIO_MS_MAX} ms`)), SCENARIO_MS_MAX);
  const problem = await scenario.play(run, testbed, seed).then(
    () => undefined,
    (error: Error) => ((signal.reason as Error | undefined) ?? error).message,
  );
  clearTimeout(timer);
  done.abort();
  const seconds = `${(testbed.nowMs / 1000).toFixed(0)} s`.padStart(6);
  console.log(`${problem ? 'FAIL' : 'ok  '} ${scenario.name.padEnd(20)} ${seconds}  ${scenario.claim}`);
  if (run.repeatedRollCalls > 0)
    console.log(`     roll calls repeated, because a member got no CPU and was suspected: ${run.repeatedRollCalls}`);
  const file = join(HISTORIES, `${scenario.name}.jsonl`);
  mkdirSync(join(ROOT, HISTORIES), { recursive: true });
  writeFileSync(join(ROOT, file), run.history.map((entry) => `${JSON.stringify(entry)}\n`).join(''));
  if (problem) {
    const events = run.history.filter(({ type }) => type === 'event' || type === 'warning').slice(-EVENTS_SHOWN);
    const lines = [problem, ...events.map((entry) => JSON.stringify(entry)), `history: ${file}`];
    console.log(lines.map((line) => `     ${line}`).join('\n'));
  }
  return !problem;
}

async function main(options: Options): Promise<number> {
  const { only, random, short, seed, jobs } = options;
  const obstacle = whyNoNamespaces();
  if (obstacle) {
    console.error(`make chaos cannot run here: ${obstacle}.`);
    return 2;
  }
  const isDefault = only === undefined && random === undefined;
  const count = short ? 1 : isDefault ? RANDOM_DEFAULT : (random ?? 0);
  const drawn = Array.from({ length: count }, (_, i) => randomScenario(seed + i));
  const fixed = FIXED.filter(({ name }) => !short || name !== NOT_SHORT);
  const scenarios = [...drawn, ...(isDefault ? fixed : (only ?? []))];
  const interrupt = new AbortController();
  for (const name of ['SIGINT', 'SIGTERM']) process.once(name, () => interrupt.abort(new Error('interrupted')));
  const scratch = mkdtempSync(join(tmpdir(), 'hearsay-chaos-'));
  let passed = 0;
  try {
    const bug = BUGS.find(({ name }) => name === options.plant);
    const project = await makeProject(
      scratch,
      options.package ?? (bug ? packWithBug(scratch, bug) : pack(scratch).tarball),
    );
    const work = async (queue: Scenario[]): Promise<void> => {
      for (let next = queue.shift(); next && !interrupt.signal.aborted; next = queue.shift())
        if (await play(next, project, seed, interrupt.signal)) passed++;
    };
    const shared = scenarios.filter(({ isExclusive }) => !isExclusive);
    await Promise.all(Array.from({ length: jobs }, () => work(shared)));
    await work(scenarios.filter(({ isExclusive }) => isExclusive));
  } finally {
    rmSync(scratch, { recursive: true, force: true });
  }
  console.log(`${passed} of ${scenarios.length} scenarios passed`);
  return passed === scenarios.length ? 0 : 1;
}

const command = new Command('make chaos')
  .description(
    `Without --only and --random: all fixed scenarios but ${RACKS_APART.name}, and ${RANDOM_DEFAULT} random schedules.`,
  )
  .option('--only <names>', 'these fixed scenarios, separated by commas', scenariosNamed)
  .option('--random <count>', 'this many random schedules', integer(1, 10_000))
  .addOption(
    new Option('--short', `what CI runs: one random schedule, and no ${NOT_SHORT}`).conflicts(['only', 'random']),
  )
  .option('--seed <number>', 'the seed of the workloads, and of the first random schedule', integer(0, 2 ** 31), 1)
  .option('--jobs <count>', 'scenarios at a time', integer(1, 64), 5)
  .option('--package <file>', 'test this tarball instead of the checkout')
  .addOption(
    new Option('--plant <bug>', 'test the checkout with a bug of `make rig NAME=sim-bugs` put in')
      .choices(BUGS.map(({ name }) => name))
      .conflicts('package'),
  );
process.exitCode = await main(command.parse().opts());

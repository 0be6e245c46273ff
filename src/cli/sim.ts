import { createWriteStream } from 'node:fs';
import { finished } from 'node:stream/promises';
import { Command, Option } from 'commander';
import { describeTrial, type TrialOptions, type TrialReport } from '../lab/sim/index.ts';
import { EXIT_FAILED, EXIT_INTERRUPTED, integer, interruptSignal, outputFile } from './options.ts';
import { reportLoss, writeReport } from './output/delivery.ts';
import { seconds, Terminal } from './output/terminal.ts';
import { programOf, provenanceOf } from './provenance.ts';
import { runSwarm } from './swarm.ts';
import { TRIALS } from './swarm-worker.ts';

type BackendChoice = 'native' | 'js' | 'mixed';
type Trial = (seed: number, options: TrialOptions) => TrialReport | Promise<TrialReport>;

interface SimOptions {
  readonly seed: number;
  readonly backend?: BackendChoice;
  readonly trace?: string;
  readonly quiet?: boolean;
}

interface SwarmCommandOptions {
  readonly seeds: number;
  readonly from: number;
  readonly backend?: BackendChoice;
  readonly threads?: number;
  readonly json?: string;
  readonly quiet?: boolean;
}

const SEED_MAX = 2 ** 32 - 1;
/** Maximum number of failing seeds that are printed in detail. */
const PRINTED_MAX = 20;

/** The kinds of trial that a command offers. */
export interface TrialSet {
  readonly trials: Readonly<Record<string, Trial>>;
  /** The flags that select a kind, each with its description. Without one, the trial tests membership. */
  readonly flags: Readonly<Record<string, string>>;
  /** The module that runs them in the threads of a swarm. */
  readonly worker: URL;
}

export const SHIPPED: TrialSet = {
  trials: TRIALS,
  worker: new URL('../../dist/cli/swarm-worker.js', import.meta.url),
  flags: {
    maps: 'a replicated map under faults, instead of membership alone',
    zones: 'zones whose WAN links break, instead of a cluster in one place',
    cuts: 'a minority is cut off and returns, which must not harm the majority',
    chaos: 'up to 200 programs with default options that restart and are replaced',
  },
};

function trialCommand(name: string, { flags }: TrialSet): Command {
  const command = new Command(name);
  for (const [i, [flag, description]] of Object.entries(flags).entries())
    command.addOption(new Option(`--${flag}`, description).conflicts(Object.keys(flags).slice(0, i)));
  return command;
}

function subjectOf(options: object, { flags }: TrialSet): string {
  return Object.keys(flags).find((flag) => flag in options) ?? 'membership';
}

const backendOption = (): Option =>
  new Option(
    '--backend <name>',
    'native addon or JS fallback (default: what HEARSAY_BACKEND says, else native where built)',
  ).choices(['native', 'js', 'mixed']);

export function simCommand(set = SHIPPED): Command {
  return trialCommand('sim', set)
    .description('run one simulated cluster, all of it drawn from a seed, and check its invariants')
    .addHelpText(
      'after',
      `
Virtual time, real engines. The same seed does the same on every machine and on
either backend; the digest at the end is that of the trace.
Exit code 0: all invariants held; 1: one was violated; 2: wrong arguments.`,
    )
    .option('-s, --seed <number>', 'random seed', integer(0, SEED_MAX), 1)
    .addOption(backendOption())
    .option('--trace <file>', 'write every event of every node to this file ("-": standard output)', outputFile)
    .option('-q, --quiet', 'print nothing but errors')
    .action(async (options: SimOptions) => {
      process.exitCode = await runSim(options, set.trials[subjectOf(options, set)] as Trial);
    });
}

/** Runs one trial and prints it. Returns the exit code. */
async function runSim({ seed, backend, trace, quiet }: SimOptions, trial: Trial): Promise<number> {
  const terminal = new Terminal(quiet === true || trace === '-');
  const { bold, green, red } = terminal.color;
  const file = trace !== undefined && trace !== '-' ? createWriteStream(trace) : undefined;
  const written = file && finished(file).catch((error: unknown) => reportLoss(trace as string, error));
  const fromMs = performance.now();
  const report = await trial(seed, {
    ...(backend ? { backend } : {}),
    ...(trace === '-' ? { trace: (line) => void process.stdout.write(`${line}\n`) } : {}),
    ...(file ? { trace: (line) => void file.write(`${line}\n`) } : {}),
  });
  file?.end();
  await written;
  terminal.line(bold('hearsay sim'));
  for (const line of report.details ?? describeTrial(report.parameters)) terminal.line(`  ${line}`);
  terminal.line();
  terminal.line(
    `  ${seconds(report.virtualMs)} of virtual time in ${seconds(performance.now() - fromMs)}: ${report.steps} steps, ${report.packets} packets; trace ${report.digest}`,
  );
  if (report.boundMs > 0) {
    terminal.line(`  the healed core agreed after ${seconds(report.healMs)}, the bound is ${seconds(report.boundMs)}`);
  }
  terminal.line(`  ${report.problem === undefined ? green('all invariants held') : red(report.problem)}`);
  if (report.problem !== undefined && terminal.isUnseen) process.stderr.write(`hearsay: ${report.problem}\n`);
  return report.problem === undefined ? 0 : EXIT_FAILED;
}

export function swarmCommand(set = SHIPPED): Command {
  return trialCommand('sim-swarm', set)
    .description('run many simulated clusters, one per seed, on all CPU cores')
    .addHelpText(
      'after',
      `
A seed that fails is listed with the command that runs it again.
Exit code 0: no seed failed; 1: one did; 2: wrong arguments; 130: interrupted.`,
    )
    .option('-n, --seeds <number>', 'how many', integer(1, 10_000_000), 200)
    .option('--from <number>', 'the first seed', integer(0, SEED_MAX), 1)
    .addOption(backendOption())
    .option('--threads <number>', 'threads (default: one per CPU core)', integer(1, 256))
    .option('--json <file>', 'write the results to this file ("-": standard output)', outputFile)
    .option('-q, --quiet', 'print nothing but errors')
    .action(async (options: SwarmCommandOptions, command: Command) => {
      process.exitCode = await runSwarmCommand(options, command, set);
    });
}

/** Runs many trials and prints the result. Returns the exit code. */
async function runSwarmCommand(options: SwarmCommandOptions, command: Command, set: TrialSet): Promise<number> {
  const { seeds, from, backend, threads, json } = options;
  const subject = subjectOf(options, set);
  const terminal = new Terminal(options.quiet === true || json === '-');
  const { bold, dim, green, red } = terminal.color;
  const signal = interruptSignal();
  const failed: TrialReport[] = [];
  let count = 0;
  let virtualMs = 0;
  let steps = 0;
  let packets = 0;
  let slowest = 0;
  const fromMs = performance.now();
  terminal.line(`${bold('hearsay sim-swarm')}  ${seeds} seeds from ${from}`);
  const done = (report: TrialReport): void => {
    count++;
    virtualMs += report.virtualMs;
    steps += report.steps;
    packets += report.packets;
    if (report.boundMs > 0) slowest = Math.max(slowest, report.healMs / report.boundMs);
    if (report.problem !== undefined) {
      failed.push(report);
      if (failed.length <= PRINTED_MAX)
        terminal.line(`  ${red('✗')} seed ${report.parameters.seed}: ${report.problem}`);
    }
    const leftMs = ((performance.now() - fromMs) / count) * (seeds - count);
    terminal.live(
      `  ${terminal.bar(count / seeds, 40)} ${count}/${seeds}  ${failed.length} failed  ${seconds(leftMs)} left`,
    );
  };
  try {
    await runSwarm({
      firstSeed: from,
      seeds,
      subject,
      worker: set.worker,
      backend,
      ...(threads !== undefined ? { threads } : {}),
      signal,
      done,
    });
  } catch (error) {
    if (!signal.aborted) throw error;
  }
  const wallMs = performance.now() - fromMs;
  const interrupted = signal.aborted;
  if (interrupted) terminal.line('  interrupted');
  terminal.line(
    `  ${count} trials, ${seconds(virtualMs)} of virtual time, ${steps} steps, ${packets} packets in ${seconds(wallMs)} ${dim(`(${(count / (wallMs / 1000)).toFixed(1)} trials/s)`)}`,
  );
  terminal.line(`  slowest agreement: ${(100 * slowest).toFixed(0)} % of its bound`);
  const seedsFailed = failed.map(({ parameters }) => parameters.seed).sort((a, b) => a - b);
  if (seedsFailed.length === 0 && !interrupted) terminal.line(`  ${green('no seed failed')}`);
  const flags = `${subject === 'membership' ? '' : ` --${subject}`}${backend ? ` --backend ${backend}` : ''}`;
  for (const seed of seedsFailed.slice(0, PRINTED_MAX))
    terminal.line(`  run it again: ${programOf(command)} sim --seed ${seed}${flags}`);
  if (json !== undefined) {
    const problems = failed.map(({ parameters, problem }) => ({ seed: parameters.seed, problem }));
    const record = {
      command: 'sim-swarm',
      ...provenanceOf(command),
      subject,
      maps: subject === 'maps',
      from,
      seeds,
      done: count,
      interrupted,
      virtualMs,
      steps,
      packets,
      wallMs,
      slowest,
      problems,
    };
    writeReport(json, `${JSON.stringify(record, undefined, 2)}\n`);
  }
  if (interrupted) return EXIT_INTERRUPTED;
  if (seedsFailed.length > 0 && terminal.isUnseen)
    process.stderr.write(`hearsay: seeds ${seedsFailed.join(', ')} failed\n`);
  return seedsFailed.length === 0 ? 0 : EXIT_FAILED;
}

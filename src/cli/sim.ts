import { createWriteStream } from 'node:fs';
import { finished } from 'node:stream/promises';
import { Command, Option } from 'commander';
import { describeTrial, type TrialReport } from '../lab/sim/index.ts';
import { EXIT_FAILED, EXIT_INTERRUPTED, integer, interruptSignal, outputFile } from './options.ts';
import { reportLoss, writeReport } from './output/delivery.ts';
import { seconds, Terminal } from './output/terminal.ts';
import { provenanceOf } from './provenance.ts';
import { runSwarm, type TrialSubject } from './swarm.ts';
import { TRIALS } from './swarm-worker.ts';

type BackendChoice = 'native' | 'js' | 'mixed';

interface SimOptions extends SubjectFlags {
  readonly seed: number;
  readonly backend?: BackendChoice;
  readonly trace?: string;
  readonly quiet?: boolean;
}

interface SwarmCommandOptions extends SubjectFlags {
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

/** The flags that select a kind of trial, each with its description. Without one, the trial tests membership. */
const SUBJECTS = {
  maps: 'a replicated map under faults, instead of membership alone',
  soak: 'maps and the registry over a long time, through deploys, expiry and limits, against a reference model',
  zones: 'zones whose WAN links break, instead of a cluster in one place',
  cuts: 'a minority is cut off and returns, which must not harm the majority',
  changes: 'each kind of change is made once, and must reach every member soon, in about one packet',
  detector: 'proxies, firewalls, partial partitions and restarts, which must cause no false crash and no flapping',
  starved: 'some members share a host whose CPU is too slow for ten seconds, and must recover with little to spare',
  overload: 'all members share a CPU that is too slow for ten seconds, while up to half of them die',
  splits: 'members that share a slow CPU are split, evenly or not, and one dies during the healing',
  messages: 'programs that publish, broadcast and send, while one is slow, blocked or cut off',
  chaos: 'up to 200 programs with default options that restart and are replaced',
  shards: 'hosts of shards, whose contents are followed through faults',
  actors: 'durable actors that move money while hosts and their database fail',
} as const;
const FLAGS = Object.keys(SUBJECTS) as (keyof typeof SUBJECTS)[];

type SubjectFlags = { readonly [Flag in keyof typeof SUBJECTS]?: boolean };

function trialCommand(name: string): Command {
  const command = new Command(name);
  for (const [i, flag] of FLAGS.entries())
    command.addOption(new Option(`--${flag}`, SUBJECTS[flag]).conflicts(FLAGS.slice(0, i)));
  return command;
}

function subjectOf(flags: SubjectFlags): TrialSubject {
  return FLAGS.find((flag) => flags[flag]) ?? 'membership';
}

const backendOption = (): Option =>
  new Option(
    '--backend <name>',
    'native addon or JS fallback (default: what HEARSAY_BACKEND says, else native where built)',
  ).choices(['native', 'js', 'mixed']);

export function simCommand(): Command {
  return trialCommand('sim')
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
      process.exitCode = await runSim(options);
    });
}

/** Runs one trial and prints it. Returns the exit code. */
export async function runSim({ seed, backend, trace, quiet, ...which }: SimOptions): Promise<number> {
  const terminal = new Terminal(quiet === true || trace === '-');
  const { bold, green, red } = terminal.color;
  const file = trace !== undefined && trace !== '-' ? createWriteStream(trace) : undefined;
  const written = file && finished(file).catch((error: unknown) => reportLoss(trace as string, error));
  const fromMs = performance.now();
  const report = await TRIALS[subjectOf(which)](seed, {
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

export function swarmCommand(): Command {
  return trialCommand('sim-swarm')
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
      process.exitCode = await runSwarmCommand(options, command);
    });
}

/** Runs many trials and prints the result. Returns the exit code. */
async function runSwarmCommand(options: SwarmCommandOptions, command: Command): Promise<number> {
  const { seeds, from, backend, threads, json } = options;
  const subject = subjectOf(options);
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
    terminal.line(`  run it again: hearsay sim --seed ${seed}${flags}`);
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

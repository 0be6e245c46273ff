import { availableParallelism } from 'node:os';
import { Command, InvalidArgumentError, Option } from 'commander';
import { type Backend, chooseBackend } from '../core/kernels/backend.ts';
import { PROFILES, type ProfileName, validateConfig } from '../core/protocol/base/config.ts';
import { profileFor, TUNING, type TuningName, type TuningValues, tuningProblem } from '../core/protocol/base/tuning.ts';
import { ZONES_MAX } from '../core/protocol/table/scope.ts';
import { invalidArgument } from '../core/util/error-helpers.ts';
import { errorMessage } from '../core/util/error-message.ts';
import { HearsayError } from '../core/util/errors.ts';
import { parseDuration } from '../core/util/parse.ts';
import { htmlReport } from '../lab/loadtest/html.ts';
import {
  type BroadcastReport,
  type LoadTestReport,
  PASSED,
  problemOf,
  type Quantiles,
} from '../lab/loadtest/report.ts';
import { checkMemory, estimateBytes, runLoadTest, scenarioOf } from '../lab/loadtest/run.ts';
import { DECLARATIONS_MS, killing, SCENARIOS, type Scenario, withLoss } from '../lab/loadtest/scenarios.ts';
import { simulateLoadTest } from '../lab/loadtest/simulated.ts';
import { demoteBackgroundThreads } from './background-threads.ts';
import { containerLimits } from './container.ts';
import { LoadTestProgress } from './loadtest-progress.ts';
import { EXIT_FAILED, EXIT_INTERRUPTED, EXIT_USAGE, integer, interruptSignal, outputFile, ratio } from './options.ts';
import { writeReport } from './output/delivery.ts';
import { many, pad, padLeft, seconds, Terminal } from './output/terminal.ts';
import { provenanceOf } from './provenance.ts';

/** Reads `25` as seconds, and also `25s` or `2m`. */
function wholeSeconds(max: number): (text: string) => number {
  return (text) => {
    const ms = parseDuration(text);
    return integer(1, max)(ms === undefined ? text : `${ms / 1000}`);
  };
}

interface LoadTestCommandOptions {
  readonly nodes: number;
  readonly scenario: string;
  readonly kill?: string;
  readonly loss?: number;
  readonly duration: number;
  readonly settle: number;
  readonly rehearsal: boolean;
  readonly profile?: ProfileName;
  readonly tuning?: Partial<TuningValues>;
  readonly maxP99?: number;
  readonly start: 'acquainted' | 'join';
  readonly backend?: 'native' | 'js';
  readonly udp: 'auto' | 'dgram' | 'batched';
  readonly keys?: boolean;
  readonly zones?: number;
  readonly threads?: number;
  readonly seed: number;
  readonly simulate?: boolean;
  readonly json?: string;
  readonly html?: string;
  readonly quiet?: boolean;
}

export function loadTestCommand(): Command {
  return new Command('loadtest')
    .description('run thousands of real nodes on this machine, break some, and show when all others knew')
    .addHelpText(
      'after',
      `
Every node has its own engine and its own loopback address (on macOS: port), and
they talk through the kernel. Scenarios:
${SCENARIOS.map(({ name, what }) => `  ${name.padEnd(16)} ${what}`).join('\n')}
Exit code 0: the scenario went as planned; 1: a node that was alive and
reachable was declared dead, a killed one was not, the nodes disagree, or p99 is
above --max-p99; 2: wrong arguments, or too many nodes for this machine; 130:
interrupted.`,
    )
    .option('-n, --nodes <number>', 'nodes', integer(2, 100_000), 1000)
    .option('--scenario <name>', 'what happens', 'kill-1%')
    .addOption(
      new Option('--kill <number or share>', 'kill so many at once ("10", "2%"), instead of a scenario').conflicts(
        'scenario',
      ),
    )
    .addOption(
      new Option('--loss <share>', 'lose so many packets all the time ("1%"), alone or with --kill')
        .argParser(ratio(0.9))
        .conflicts('scenario'),
    )
    .option(
      '--duration <seconds>',
      'how long scenarios last; kills last until all others know, and 5 s more',
      wholeSeconds(3600),
      20,
    )
    .option('--settle <seconds>', 'idle time before the scenario starts', wholeSeconds(600), 5)
    .option('--no-rehearsal', 'skip the JIT warm-up, in which spare nodes fail')
    .addOption(
      new Option(
        '--profile <name>',
        'settings of all nodes (default: fast, or lan if --tuning sets the timing of SWIM)',
      ).choices(['fast', 'lan', 'wan', 'local']),
    )
    .option('--tuning <name=value,...>', 'protocol values, as in the option `tuning` of a Cluster', tuningPairs)
    .option(
      '--max-p99 <ms>',
      'exit with 1 if the p99 of the dead declarations or deliveries is higher',
      integer(1, DECLARATIONS_MS),
    )
    .addOption(
      new Option('--start <how>', 'whether nodes know each other from the start, or join through the first')
        .choices(['acquainted', 'join'])
        .default('acquainted'),
    )
    .addOption(
      new Option('--backend <name>', 'native addon or JS fallback (default: what HEARSAY_BACKEND says)').choices([
        'native',
        'js',
      ]),
    )
    .addOption(new Option('--udp <kind>', 'sockets').choices(['auto', 'batched', 'dgram']).default('auto'))
    .addOption(new Option('--keys', 'encrypt all traffic').conflicts('simulate'))
    .option('--zones <number>', 'divide the nodes among this many zones (default: no zones)', integer(1, ZONES_MAX))
    .option('--threads <number>', 'threads (default: one per CPU core)', integer(1, 64))
    .addOption(
      new Option(
        '--simulate',
        'run the same scenario in the simulator, in virtual time and on the network of a LAN',
      ).conflicts(['threads', 'udp']),
    )
    .option('-s, --seed <number>', 'random seed', integer(0, 2 ** 32 - 1), 1)
    .option('--json <file>', 'write the report to this file ("-": standard output)', outputFile)
    .option('--html <file>', 'write the report with plots to this file ("-": standard output)', outputFile)
    .option('-q, --quiet', 'print nothing but errors')
    .action(async (options: LoadTestCommandOptions, command: Command) => {
      if (options.json === '-' && options.html === '-') command.error('error: --json and --html cannot both be "-"');
      process.exitCode = await runLoadTestCommand(options, command);
    });
}

/** Runs a load test and prints the result. Returns the exit code. */
async function runLoadTestCommand(options: LoadTestCommandOptions, command: Command): Promise<number> {
  const terminal = new Terminal(options.quiet === true || options.json === '-' || options.html === '-');
  const { bold, dim, red, yellow } = terminal.color;
  const threads = Math.min(options.threads ?? availableParallelism(), options.nodes);
  const { zones = 0, tuning = {}, profile = profileFor(tuning) } = options;
  let scenario: Scenario;
  let backend: Backend;
  try {
    backend = chooseBackend(options.backend);
    scenario = chosen(options);
    checkTuning(profile, tuning);
    checkMemory(options.nodes, process.platform, zones > 0, containerLimits().freeBytes);
  } catch (error) {
    if (!(error instanceof HearsayError)) throw error;
    process.stderr.write(`hearsay: ${error.message}\n`);
    return EXIT_USAGE;
  }
  const signal = interruptSignal();
  terminal.line(
    `${bold('hearsay loadtest')}  ${options.nodes.toLocaleString('en-US')} nodes${zones > 0 ? ` in ${many(zones, 'zone')}` : ''}, profile ${profile}${options.keys ? ', encrypted' : ''}, ${options.simulate ? 'simulated' : `${threads} threads`}: ${scenario.what}`,
  );
  terminal.line(dim(`  backend ${backend.name === 'native' ? 'native' : `TypeScript: ${backend.reason}`}`));
  terminal.line(dim(`  about ${(estimateBytes(options.nodes, zones > 0) / 2 ** 30).toFixed(1)} GiB of memory`));
  const progress = new LoadTestProgress(terminal, options.nodes);
  let report: LoadTestReport;
  try {
    demoteBackgroundThreads(options.nodes);
    const run = options.simulate ? simulateLoadTest : runLoadTest;
    report = await run({
      nodes: options.nodes,
      threads,
      profile,
      tuning,
      backend: options.backend,
      udp: options.udp,
      keys: options.keys === true,
      zones,
      scenario,
      start: options.start,
      durationMs: options.duration * 1000,
      settleMs: options.settle * 1000,
      rehearse: options.rehearsal,
      seed: options.seed,
      signal,
      progress: (moment) => progress.show(moment),
    });
  } catch (error) {
    terminal.clearLive();
    if (signal.aborted) {
      terminal.line('  interrupted');
      return EXIT_INTERRUPTED;
    }
    process.stderr.write(`hearsay: ${errorMessage(error)}\n`);
    return EXIT_FAILED;
  }
  terminal.clearLive();
  print(terminal, report);
  for (const problem of report.overload) terminal.line(`  ${yellow('the machine, not the protocol:')} ${problem}`);
  if (report.differences) terminal.line(dim('\n  how these nodes differ from a Cluster'));
  for (const difference of report.differences ?? []) terminal.line(dim(`    ${difference}`));
  const sockets = report.packets === 'simulated' ? {} : { threads, udp: report.packets };
  const problem = problemOf(report, options.maxP99);
  const head = {
    ...provenanceOf(command, { nodes: options.nodes, backend: backend.name, ...sockets }),
    tuning,
    keys: options.keys === true,
    zones,
    settleMs: options.settle * 1000,
    rehearsal: options.rehearsal,
    maxP99: options.maxP99,
    problem,
  };
  if (options.html !== undefined) writeReport(options.html, htmlReport(report, head));
  if (options.json !== undefined)
    writeReport(options.json, `${JSON.stringify({ command: 'loadtest', ...head, ...report }, undefined, 1)}\n`);
  terminal.line(`  ${problem === undefined ? PASSED : red(problem)}`);
  if (problem === undefined) return 0;
  if (terminal.isUnseen) process.stderr.write(`hearsay: ${problem}\n`);
  return EXIT_FAILED;
}

function chosen({ kill, loss, scenario: name, nodes, maxP99 }: LoadTestCommandOptions): Scenario {
  const killed = kill === undefined ? undefined : killingOf(kill, nodes);
  const scenario = loss === undefined ? (killed ?? scenarioOf(name)) : withLoss(loss, killed);
  if (maxP99 === undefined || scenario.hasP99) return scenario;
  const names = SCENARIOS.filter(({ hasP99 }) => hasP99).map((one) => one.name);
  throw invalidArgument(
    `--max-p99: the scenario ${scenario.name} has no p99; expected --kill, or one of ${names.join(', ')}`,
  );
}

function killingOf(kill: string, nodes: number): Scenario {
  const match = /^(\d+|\d+(?:\.\d+)?(?=%))(%?)$/.exec(kill);
  const count = match ? Math.round(Number(match[1]) * (match[2] === '%' ? nodes / 100 : 1)) : 0;
  if (count < 1 || count >= nodes) {
    throw invalidArgument(
      `--kill: expected a whole number from 1 to ${nodes - 1}, or a share of that many as "2%", got ${kill}`,
    );
  }
  return killing(`kill-${kill}`, `${count === 1 ? '1 node is' : `${count} nodes are`} killed at once`, () => count);
}

/** One line for each entry of `times`. */
function printTimes(terminal: Terminal, head: string, times: Readonly<Record<string, Quantiles | undefined>>): void {
  const { bold, dim } = terminal.color;
  const names = ['p50', 'p90', 'p99', 'p99.9', 'longest'].map((name) => padLeft(name, 9));
  terminal.line(dim(`  ${pad(head, 30)}${names.join('')}`));
  for (const [what, quantiles] of Object.entries(times)) {
    if (quantiles === undefined) continue;
    const { p50, p90, p99, p999, max } = quantiles;
    const cells = [p50, p90, p99, p999, max].map((ms) => padLeft(Math.round(ms).toLocaleString('en-US'), 9));
    terminal.line(`  ${bold(pad(what, 30))}${cells.join('')}`);
  }
}

function printBroadcasts(terminal: Terminal, broadcasts: BroadcastReport): void {
  const { sent, expected, delivered, copies, arrivals, known } = broadcasts;
  printTimes(terminal, 'from the sending, ms', { 'every other node has it': arrivals, 'the sender knows it': known });
  const number = (value: number): string => value.toLocaleString('en-US');
  terminal.line(
    terminal.color.dim(
      `  ${number(delivered)} of ${number(expected)} deliveries of ${sent} broadcasts, with ${copies.toFixed(3)} packets for each`,
    ),
  );
  terminal.line();
}

function print(terminal: Terminal, report: LoadTestReport): void {
  const { dim, green, red } = terminal.color;
  const { first, every, perNode } = report;
  const number = (value: number): string =>
    value < 100 ? value.toFixed(1) : Math.round(value).toLocaleString('en-US');
  terminal.line();
  if (first && every) {
    printTimes(terminal, 'from the kill, ms', { 'first declaration': first, 'every live node': every });
    terminal.line(
      dim(
        `  ${report.verdicts.toLocaleString('en-US')} of ${report.verdictsExpected.toLocaleString('en-US')} dead declarations of ${report.killed} killed${report.verdicts < report.verdictsExpected ? '; times are of those that came' : ''}`,
      ),
    );
    terminal.line();
  }
  if (report.broadcasts) printBroadcasts(terminal, report.broadcasts);
  if (report.refutedMs !== undefined) terminal.line(`  all had the refutations    after ${seconds(report.refutedMs)}`);
  if (report.partition) {
    const after = (ms?: number): string => (ms === undefined ? red('not in time') : `after ${seconds(ms)}`);
    terminal.line(`  all detected the split     ${after(report.partition.detectMs)}`);
    terminal.line(`  all saw all again          ${after(report.partition.healMs)}`);
  }
  if (report.start === 'join') {
    const joined = report.joinMs === undefined ? red('not in time') : seconds(report.joinMs);
    terminal.line(`  all saw all after          ${joined}`);
  }
  terminal.line(
    `  live nodes declared dead   ${report.accused === 0 ? green('0') : red(String(report.accused))}; ${report.suspicions} suspicions of live nodes`,
  );
  terminal.line(
    `  per node and second        ${number(perNode.packets.mean)} packets, ${number(perNode.bytes.mean)} bytes (p99 ${number(perNode.packets.p99)}, ${number(perNode.bytes.p99)})`,
  );
  const { min, max } = report.seen;
  terminal.line(
    `  in the end                 each live node sees ${min === max ? min : `${min} to ${max}`} alive${report.areAllAgreed ? '' : `, of ${report.live}`}`,
  );
  if (report.packets === 'simulated') return;
  terminal.line(
    `  machine                    ${(100 * report.cpu).toFixed(0)} % of a core, ${(report.rssBytes / 2 ** 30).toFixed(2)} GiB; loops p99 ${report.loopDelay.p99.toFixed(0)} ms, timers ${report.lateness.mean.toFixed(1)} ms late, ${report.kernelDrops} packets dropped`,
  );
}

/** A parser for commander: `name=value`, separated by commas or given in several flags. */
function tuningPairs(text: string, earlier: Partial<TuningValues> = {}): Partial<TuningValues> {
  const entries = text.split(',').map((pair) => {
    const [, name = '', given = ''] = /^\s*(\w+)=(\S+)\s*$/.exec(pair) ?? [];
    if (name === '') throw new InvalidArgumentError('Expected name=value, as in "ringIntervalMs=500".');
    if (!Object.hasOwn(TUNING, name))
      throw new InvalidArgumentError(`Expected one of the names ${Object.keys(TUNING).join(', ')}.`);
    const value = given === 'true' || given === 'false' ? given === 'true' : Number(given);
    const expected = tuningProblem(name as TuningName, value);
    if (expected !== undefined) throw new InvalidArgumentError(`Expected ${expected} for ${name}.`);
    return [name, value];
  });
  return { ...earlier, ...Object.fromEntries(entries) };
}

/** Throws ERR_ARGUMENT_INVALID when the values contradict each other or the profile. */
function checkTuning(profile: ProfileName, tuning: Partial<TuningValues>): void {
  try {
    validateConfig(PROFILES[profile]({ ...tuning, name: 'n', address: { ip: Uint8Array.of(127, 0, 0, 1), port: 1 } }));
  } catch (error) {
    throw new HearsayError('ERR_ARGUMENT_INVALID', `--tuning with the profile ${profile}: ${errorMessage(error)}`);
  }
}

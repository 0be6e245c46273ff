import { availableParallelism } from 'node:os';
import { setTimeout as delay } from 'node:timers/promises';
import { Command, InvalidArgumentError } from 'commander';
import { type Backend, chooseBackend } from '../core/kernels/backend.ts';
import { errorMessage } from '../core/util/error-message.ts';
import { nanos, showRatio } from '../lab/bench/format.ts';
import { type CaseResult, measure } from '../lab/bench/harness.ts';
import { busyWarning, machineTime } from '../lab/bench/other-load.ts';
import { casesWith, SUITES } from '../lab/bench/suites.ts';
import { type LoadRound, loadRound } from '../lab/loadtest/compare.ts';
import { checkMemory } from '../lab/loadtest/run.ts';
import { benchPage, PROOF, summarize, summaryText } from './bench-summary.ts';
import { containerLimits } from './container.ts';
import { EXIT_FAILED, integer, outputFile } from './options.ts';
import { writeReport } from './output/delivery.ts';
import { complain, printJson, printLines, warn } from './output/output.ts';
import { cpuModel, hardware, provenanceOf } from './provenance.ts';

interface BenchFlags {
  readonly json?: boolean;
  readonly html?: string;
  readonly cases?: boolean;
  readonly roundMs: number;
  readonly nodes: number;
  readonly loadRounds: number;
}

/** Rounds per benchmark case. Nine give a 96 % confidence interval for the speed ratio of the two backends. */
const ROUNDS = 9;
const NUMBER_WIDTH = 13;
/** The filter that selects the load test alone. */
const LOAD_TEST = 'loadtest';
/** How long the machine is watched before the start, ms. */
const LOOK_MS = 500;

export function benchCommand(): Command {
  return new Command('bench')
    .description(
      'Compares the addon with TypeScript in about a minute: each kernel, and then a load test, in alternating rounds.\nExits with 1 when the results of the kernels differ.',
    )
    .argument('[filter]', 'only cases whose "suite/name" contains this text', knownFilter)
    .option('--cases', 'print each case, as with a filter or a pipe')
    .option('--json', 'print the results as JSON, and the progress on standard error')
    .option('--html <file>', 'draw the ratios and times in this file ("-": standard output)', outputFile)
    .option('--round-ms <ms>', `time per backend in each of ${ROUNDS} rounds`, integer(0, 1000), 15)
    .option('--nodes <number>', 'nodes of the load test', integer(10, 10_000), 1000)
    .option('--load-rounds <number>', 'runs of the load test per backend', integer(0, 100), 3)
    .addHelpText(
      'after',
      `\nSuites: ${suiteNames()}\n\nExamples:\n  hearsay bench --html bench.html\n  hearsay bench digest --json > digest.json`,
    )
    .action((filter: string | undefined, flags: BenchFlags, command: Command) => {
      if (flags.json && flags.html === '-') command.error('error: --json and --html - both need standard output');
      return run(filter ?? '', flags, command).catch((error: unknown) => {
        complain(errorMessage(error));
        process.exitCode = EXIT_FAILED;
      });
    });
}

function suiteNames(): string {
  return [...SUITES.map(({ name }) => name), LOAD_TEST].join(', ');
}

function knownFilter(filter: string): string {
  if (filter === LOAD_TEST || casesWith(filter).length > 0) return filter;
  throw new InvalidArgumentError(`No case has this text. The suites are ${suiteNames()}.`);
}

/** True when standard output carries a report, and the progress goes to standard error. */
function printsReport({ json, html }: BenchFlags): boolean {
  return json === true || html === '-';
}

async function run(filter: string, flags: BenchFlags, command: Command): Promise<void> {
  const chosen = chooseBackend();
  const hasNative = chosen.name === 'native';
  const environment = {
    cpu: cpuModel(),
    cores: availableParallelism(),
    platform: `${process.platform}-${process.arch}`,
    node: process.version,
    container: containerLimits(),
  };
  const where = `${hardware(environment.container)}, ${environment.platform}, Node ${environment.node}`;
  if (!hasNative && (filter === LOAD_TEST || flags.html !== undefined))
    throw new Error(`there is nothing to compare without the addon: ${chosen.reason}`);
  // Without a report file, nothing is left to do for a reader that has closed its pipe.
  if ((flags.html ?? '-') === '-') process.stdout.on('error', () => process.exit());
  if (!printsReport(flags)) printLines([`hearsay bench  ${where}`]);
  if (!hasNative) complain(`Only TypeScript is measured: ${chosen.reason}`, '');
  const began = machineTime();
  await delay(LOOK_MS);
  const early = busyWarning(began, machineTime());
  if (early) warn(early);

  const results = await measureKernels(filter, hasNative ? [chosen, chooseBackend('js')] : [chosen], flags);
  const warnings: string[] = [];
  const load = hasNative && ['', LOAD_TEST].includes(filter) ? await measureLoad(flags, warnings) : [];
  const busy = busyWarning(began, machineTime());
  if (busy) warnings.push(busy);
  const summary = summarize(results, load, flags.nodes);
  const { roundMs, nodes, loadRounds } = flags;
  const head = { ...provenanceOf(command, {}, where), filter, rounds: ROUNDS, roundMs, nodes, loadRounds };
  if (flags.json) printJson({ environment, ...head, reason: chosen.reason, results, load, summary, warnings });
  else if (hasNative && !printsReport(flags)) {
    const proof = results.length > 0 ? `${PROOF}\n` : '';
    process.stdout.write(`\n${summaryText(summary)}${proof}`);
  }
  for (const warning of warnings) warn(warning);
  if (flags.html !== undefined) writeReport(flags.html, benchPage({ ...head, results, load, warnings }));
}

async function measureKernels(filter: string, backends: readonly Backend[], flags: BenchFlags): Promise<CaseResult[]> {
  const cases = casesWith(filter);
  const hasNative = backends.length > 1;
  // Only a terminal gets the summary alone, because a script may read the cases.
  const showsCases = !printsReport(flags) && (flags.cases || !process.stdout.isTTY || filter !== '' || !hasNative);
  const nameWidth =
    Math.max(...cases.map(({ test }) => test.name.length)) + `  ${cases.length}/${cases.length} `.length;
  const row = (name: string, native: string, js: string, ratio: string): string =>
    `${name.padEnd(nameWidth)}${hasNative ? native.padStart(NUMBER_WIDTH) : ''}${js.padStart(NUMBER_WIDTH)}${hasNative ? `  ${ratio}` : ''}`;
  if (showsCases && cases.length > 0) printLines(['Median ns per operation.']);
  const results: CaseResult[] = [];
  for (const [i, { id, suite, test }] of cases.entries()) {
    const count = `${i + 1}/${cases.length}`;
    const isNewSuite = suite !== results.at(-1)?.suite;
    if (printsReport(flags)) complain(`${count} ${id}`, '');
    else if (isNewSuite && showsCases) printLines(['', row(suite, 'native', 'TypeScript', 'speedup (96 % interval)')]);
    else if (isNewSuite) complain(`kernels ${count}: ${suite}`, '  ');
    // A case blocks the event loop. Yield for one turn, so that the output can drain.
    await new Promise(setImmediate);
    const result = measure(suite, test, { roundMs: flags.roundMs, rounds: ROUNDS }, backends);
    results.push(result);
    const { native = 0, js = 0 } = result.medianRound ?? { js: result.timings.js?.medianNs };
    if (showsCases) printLines([row(`  ${count} ${test.name}`, nanos(native), nanos(js), showRatio(result))]);
  }
  return results;
}

/** A machine that cannot run the load test gets a warning, and still the results of the kernels. */
async function measureLoad({ nodes, loadRounds }: BenchFlags, warnings: string[]): Promise<LoadRound[]> {
  const rounds: LoadRound[] = [];
  try {
    // Only before the first round, because the process keeps much of its memory for the next. The free
    // memory is read again, because the kernels' cases have run since the start.
    if (loadRounds > 0) checkMemory(nodes, process.platform, false, containerLimits().freeBytes);
    for (let round = 1; round <= loadRounds; round++) {
      for (const backend of round % 2 === 1 ? (['native', 'js'] as const) : (['js', 'native'] as const)) {
        complain(`load test ${rounds.length + 1}/${2 * loadRounds}: ${backend}`, '  ');
        const result = await loadRound(backend, nodes, round);
        rounds.push(result);
        if (result.problem) warnings.push(`load test ${rounds.length}, ${backend}: ${result.problem}`);
      }
    }
    return rounds;
  } catch (error) {
    warnings.push(`the load test did not run: ${errorMessage(error)}`);
    return [];
  }
}

import { availableParallelism, cpus } from 'node:os';
import { Command, InvalidArgumentError } from 'commander';
import { nanos, showRatio } from '../bench/format.ts';
import { type CaseResult, measure, type Timing } from '../bench/harness.ts';
import { casesWith, SUITES } from '../bench/suites.ts';
import { chooseBackend } from '../kernels/backend.ts';
import { errorMessage } from '../util/error-message.ts';
import { EXIT_FAILED, integer } from './options.ts';
import { complain, printJson, printLines } from './output/output.ts';

interface BenchFlags {
  readonly json?: boolean;
  readonly roundMs: number;
}

/** Rounds per benchmark case. Nine give a 96 % confidence interval for the speed ratio of the two backends. */
const ROUNDS = 9;
const NUMBER_WIDTH = 13;

export function benchCommand(): Command {
  return new Command('bench')
    .description(
      'Measures the native kernels beside their TypeScript versions, in half a minute.\nExits with 1 when their results differ.',
    )
    .argument('[filter]', 'only cases whose "suite/name" contains this text', knownFilter)
    .option('--json', 'print the results as JSON, and the progress on standard error')
    .option('--round-ms <ms>', `time per backend in each of ${ROUNDS} rounds`, integer(0, 1000), 30)
    .addHelpText(
      'after',
      `\nSuites: ${suiteNames()}\n\nExamples:\n  hearsay bench\n  hearsay bench digest --json > digest.json`,
    )
    .action((filter: string | undefined, flags: BenchFlags) => run(filter ?? '', flags));
}

function suiteNames(): string {
  return SUITES.map(({ name }) => name).join(', ');
}

function knownFilter(filter: string): string {
  if (casesWith(filter).length > 0) return filter;
  throw new InvalidArgumentError(`No case has this text. The suites are ${suiteNames()}.`);
}

async function run(filter: string, { json, roundMs }: BenchFlags): Promise<void> {
  const chosen = chooseBackend();
  const hasNative = chosen.name === 'native';
  const backends = hasNative ? [chosen, chooseBackend('js')] : [chosen];
  const cases = casesWith(filter);
  const environment = {
    cpu: cpus()[0]?.model.trim() ?? 'unknown CPU',
    cores: availableParallelism(),
    platform: `${process.platform}-${process.arch}`,
    node: process.version,
  };
  const nameWidth =
    Math.max(...cases.map(({ test }) => test.name.length)) + `  ${cases.length}/${cases.length} `.length;
  const row = (name: string, native: string, js: string, ratio: string): string =>
    `${name.padEnd(nameWidth)}${hasNative ? native.padStart(NUMBER_WIDTH) : ''}${js.padStart(NUMBER_WIDTH)}${hasNative ? `  ${ratio}` : ''}`;
  const time = (timing: Timing | undefined): string => (timing ? nanos(timing.medianNs) : '');

  if (!json) {
    const { cpu, cores, platform, node } = environment;
    printLines([`hearsay bench  ${cpu}, ${cores} cores, ${platform}, Node ${node}`, 'Median ns per operation.']);
  }
  if (!hasNative) complain(`Only TypeScript is measured: ${chosen.reason}`, '');
  const results: CaseResult[] = [];
  for (const [i, { id, suite, test }] of cases.entries()) {
    const count = `${i + 1}/${cases.length}`;
    if (json) complain(`${count} ${id}`, '');
    else if (suite !== results.at(-1)?.suite)
      printLines(['', row(suite, 'native', 'TypeScript', 'speedup (96 % interval)')]);
    // A case blocks the event loop. Yield for one turn, so that the output can drain and a closed pipe can end the run.
    await new Promise(setImmediate);
    let result: CaseResult;
    try {
      result = measure(suite, test, { roundMs, rounds: ROUNDS }, backends);
    } catch (error) {
      complain(errorMessage(error));
      process.exitCode = EXIT_FAILED;
      return;
    }
    results.push(result);
    const { native, js } = result.timings;
    if (!json) printLines([row(`  ${count} ${test.name}`, time(native), time(js), showRatio(result))]);
  }
  if (json) printJson({ environment, backend: chosen.name, reason: chosen.reason, results });
  else if (hasNative) printLines(['', 'Both backends produced the same bytes in every case.']);
}

/**
 * `make bench NAME=papers`: published numbers beside ours.
 *
 *   scripts/run bench/papers/main.mjs [--only NAME] [--small] [--json FILE] [--write]
 *
 * --only NAME   one experiment (or the environment variable PAPER)
 * --small       few repetitions, as in the test suite; figures are rough
 * --json FILE   rows and series of all that ran
 * --write       put the data of the diagrams into docs/data
 */

import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { resolve } from 'node:path';
import { parseArgs } from 'node:util';
import pc from 'picocolors';
import { Piscina } from 'piscina';
import { methodLine } from '../../scripts/docs/markers.mjs';
import type { AnyExperiment, Report, Scale } from './experiment.ts';
import { EXPERIMENTS, experimentOf } from './experiments.ts';
import { isKnownMiss } from './known-misses.ts';

const { values } = parse();
const scale: Scale = values.small ? 'small' : 'full';
if (values.write && values.small) refuse('--write wants the full figures: drop --small');
if (values.only !== '' && !EXPERIMENTS.some(({ name }) => name === values.only)) {
  refuse(`expected one of ${EXPERIMENTS.map(({ name }) => name).join(', ')}, got ${JSON.stringify(values.only)}`);
}
const chosen = values.only === '' ? EXPERIMENTS : [experimentOf(values.only)];
const command = `make bench NAME=papers${values.only === '' ? '' : ` PAPER=${values.only}`}`;
const threads = availableParallelism();
const pool = new Piscina({
  filename: resolve('out/bench/papers-worker.mjs'),
  minThreads: threads,
  maxThreads: threads,
});
const stop = (): void => {
  process.stderr.write('\ninterrupted\n');
  process.exit(130);
};
process.once('SIGINT', stop);

const done: { readonly name: string; readonly title: string; readonly seconds: number; readonly report: Report }[] = [];
let misses = 0;
for (const experiment of chosen) done.push(await run(experiment));
await pool.destroy();
if (values.json !== undefined)
  writeFileSync(values.json, `${JSON.stringify({ where: methodLine(command), done }, null, 1)}\n`);
const total = done.reduce((sum, { report }) => sum + report.rows.length, 0);
process.stdout.write(`${total - misses} of ${total} rows pass\n`);
// The small form has too few runs for the tolerances.
for (const { name, report } of values.small ? [] : done) {
  for (const { what } of report.rows.filter((row) => !row.isPass && !isKnownMiss(name, row))) {
    process.stderr.write(`unexpected miss in ${name}: ${what}\n`);
    process.exitCode = 1;
  }
}

function parse() {
  try {
    return parseArgs({
      options: {
        only: { type: 'string', default: process.env['PAPER'] ?? '' },
        small: { type: 'boolean', default: false },
        json: { type: 'string' },
        write: { type: 'boolean', default: false },
      },
    });
  } catch (error) {
    return refuse((error as Error).message);
  }
}

function refuse(problem: string): never {
  process.stderr.write(`papers: ${problem}\n`);
  process.exit(2);
}

async function run(experiment: AnyExperiment): Promise<(typeof done)[number]> {
  const fromMs = performance.now();
  process.stdout.write(`${pc.bold(experiment.title)}  ${pc.dim(experiment.source)}\n`);
  const { name, title } = experiment;
  const jobs = experiment.jobs(scale);
  const results = await Promise.all(jobs.map((job) => pool.run({ name, job })));
  const report = experiment.report(results as never, scale);
  const seconds = Math.round((performance.now() - fromMs) / 100) / 10;
  process.stdout.write(pc.dim(`  Source: ${experiment.source}. ${experiment.method}\n`));
  for (const { what, published, measured, tolerance, note, isPass } of report.rows) {
    if (!isPass) misses++;
    const outcome = isPass ? pc.green('pass') : pc.red('miss');
    process.stdout.write(
      `  ${outcome}  ${what.padEnd(66)} ${measured.padStart(10)}  published ${published} (${tolerance})${isPass || !note ? '' : `: ${note}`}\n`,
    );
  }
  for (const line of report.lines ?? []) process.stdout.write(`  ${line}\n`);
  process.stdout.write(pc.dim(`  ${jobs.length} jobs in ${seconds} s\n\n`));
  if (values.write) {
    const where = methodLine(`make bench NAME=papers PAPER=${name}`);
    keep(name, { where, rows: report.rows, data: report.data });
  }
  return { name, title, seconds, report };
}

/**
 * Replaces the old results of this experiment. Each result has its own line, so that a diff shows which one
 * has changed.
 */
function keep(
  name: string,
  entry: { readonly where: string; readonly rows: Report['rows']; readonly data: unknown },
): void {
  mkdirSync('docs/data', { recursive: true });
  const path = 'docs/data/papers.json';
  const before = existsSync(path) ? (JSON.parse(readFileSync(path, 'utf8')) as Record<string, unknown>) : {};
  const after: Record<string, unknown> = { ...before, [name]: entry };
  const lines = EXPERIMENTS.filter((each) => after[each.name] !== undefined).map(
    (each) => `${JSON.stringify(each.name)}: ${JSON.stringify(after[each.name])}`,
  );
  writeFileSync(path, `{\n${lines.join(',\n')}\n}\n`);
}

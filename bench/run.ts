/**
 * `make bench`: runs every case in its own process, so that compiled code and garbage of one case do not
 * influence the next. First comes what a user's program gets (PROGRAMS), then the comparisons of
 * the engine with alternatives ("versus/..."), then the kernels one by one ("kernels/..."), with
 * the cases of `hearsay bench`.
 *
 *   scripts/run bench/main.mjs [--json FILE] [--write] [--filter TEXT]
 *
 * --json FILE    the results with the environment
 * --write        put the tables of PROGRAMS, "versus/maps" and "kernels" into the docs
 * --filter TEXT  only cases whose "suite/name" contains TEXT (or the environment variable BENCH)
 * --rounds N     rounds of PROGRAMS (default 5)
 * BENCH_SMOKE=1  the small cases only, once: shows that they run and agree; no numbers
 */

import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { type CaseResult, MEASURE, measure, SMOKE } from '../src/lab/bench/harness.ts';
import { casesWith } from '../src/lab/bench/suites.ts';
import { buildMemberlist } from './drivers/memberlist.ts';
import { buildPeers } from './drivers/peers.ts';
import { measureFailures } from './program/failures.ts';
import { writeFigures } from './program/figures.ts';
import { measureIdle } from './program/idle.ts';
import { measurePrograms } from './program/measure.ts';
import { environment, report, setting, summary } from './report.ts';
import { VERSUS } from './versus/cases.ts';
import { makeInputs, writeInputs } from './versus/inputs.ts';
import { measureVersus, type Programs, type VersusResult } from './versus/measure.ts';
import { mapsReport, versusReport } from './versus/report.ts';

const { values } = parseArgs({
  options: {
    json: { type: 'string' },
    write: { type: 'boolean', default: false },
    filter: { type: 'string', default: process.env['BENCH'] ?? '' },
    rounds: { type: 'string', default: '5' },
    case: { type: 'string' },
    programs: { type: 'string', default: '' },
  },
});
const smoke = process.env['BENCH_SMOKE'] === '1';
const cases = casesWith('').map((each) => ({ ...each, id: `kernels/${each.id}` }));

const INPUTS = 'out/bench/inputs';
const VERSUS_PREFIX = 'versus/';
/** By the name that selects them, which is also that of their table. */
const PROGRAMS = { program: measurePrograms, idle: measureIdle, failures: measureFailures };

if (values.case === undefined) await runAll();
else await runOne(values.case);

async function runOne(id: string): Promise<void> {
  const options = smoke ? SMOKE : MEASURE;
  const test = VERSUS.find((each) => VERSUS_PREFIX + each.id === id);
  const found = cases.find((each) => each.id === id);
  let result: CaseResult | VersusResult;
  if (test) result = await measureVersus(test, JSON.parse(values.programs) as Programs, options);
  else if (found) result = measure(found.suite, found.test, options);
  else throw new Error(`no case ${JSON.stringify(id)}`);
  process.stdout.write(JSON.stringify(result));
}

async function runAll(): Promise<void> {
  const versus = VERSUS.map(({ id }) => VERSUS_PREFIX + id).filter((id) => id.includes(values.filter) && !smoke);
  const chosen = cases.filter(({ id, test }) => id.includes(values.filter) && (!smoke || test.smoke === true));
  const programs = Object.entries(PROGRAMS).filter(
    ([name]) => name.includes(values.filter) && !smoke && process.platform === 'linux',
  );
  if (chosen.length + versus.length + programs.length === 0)
    throw new Error(`no case contains ${JSON.stringify(values.filter)}`);
  const where = environment(`make bench${values.filter === '' ? '' : ` BENCH=${values.filter}`}`);
  const figures: Record<string, string> = {};
  for (const [name, measure] of programs) figures[name] = await measure(Number(values.rounds));
  const compared = versus.length === 0 ? undefined : compare(versus);
  const results = chosen.map(({ id }) => {
    const result = inChild(id) as CaseResult;
    process.stderr.write(`${result.hash}  ${id}\n`);
    return result;
  });
  if (smoke) return;
  const head = setting(where, compared?.peers ?? []).join('\n');
  const comparison = versusReport(compared?.results ?? []);
  const tables = report(results);
  process.stdout.write(
    `\n${[head, ...Object.values(figures), ...(compared ? [comparison] : []), tables].join('\n\n')}`,
  );
  if (values.json !== undefined) {
    const content = { environment: where, peers: compared?.peers, versus: compared?.results, results };
    writeFileSync(values.json, `${JSON.stringify(content, null, 2)}\n`);
  }
  if (!values.write) return;
  // A part of the cases, or a run without the addon, must not replace the whole comparison.
  const kernels = results.filter(({ ratio }) => ratio).length === cases.length ? summary(results) : '';
  writeFigures({ ...figures, maps: mapsReport(compared?.results ?? []), kernels }, where.command);
}

/** Runs all comparisons. Reports programs that are not available and skips them. */
function compare(ids: readonly string[]): { peers: string[]; results: VersusResult[] } {
  writeInputs(makeInputs(), INPUTS);
  const memberlist = buildMemberlist();
  if (memberlist.binary === '') process.stderr.write(`SKIPPED the memberlist column: ${memberlist.version}\n`);
  const peers = buildPeers();
  if (peers.binary === '') process.stderr.write(`SKIPPED the columns of foca and chitchat: ${peers.version}\n`);
  const programs: Programs = { memberlist: memberlist.binary, peers: peers.binary, inputs: INPUTS };
  const results = ids.map((id) => {
    const result = inChild(id, '--programs', JSON.stringify(programs)) as VersusResult;
    process.stderr.write(`${result.view}  ${id}\n`);
    return result;
  });
  const versions = [memberlist, peers].filter(({ binary }) => binary !== '').map(({ version }) => version);
  return { peers: versions, results };
}

function inChild(id: string, ...args: string[]): unknown {
  const output = execFileSync(process.execPath, [process.argv[1] as string, '--case', id, ...args], {
    encoding: 'utf8',
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  return JSON.parse(output);
}

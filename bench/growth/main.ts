// What each feature costs at a usual size and at ten times that size. Exits with 1 when a row grows too much.
//
//   make bench NAME=growth [ARGS="--only maps"] [ARGS=--write]
import { execFileSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { pageOf } from '../../scripts/docs/figure-pages.ts';
import { methodLine, writeBetween } from '../../scripts/docs/markers.mjs';
import { show } from '../program/measure.ts';
import { sized } from '../size.ts';
import { AGENT } from './agent.ts';
import { LIBRARY } from './library.ts';
import { type Costs, stopAll, type Workload } from './workload.ts';

const FACTOR_MAX = 15;
/** A workload with a row above the limit runs up to this often. Noise only adds time, so the lowest costs count. */
const ROUNDS = 3;
const TIMEOUT_MS = 120_000;

type Pair = readonly [usual: Costs, large: Costs];

const { values } = parseArgs({
  options: { only: { type: 'string', default: '' }, write: { type: 'boolean' }, child: { type: 'string' } },
});
const workloads = [...LIBRARY, ...AGENT].map((one) => ({ ...one, count: sized(one.count, Math.ceil(one.count / 10)) }));
const own = workloads.find(({ name }) => name === values.child);
if (own) console.log(JSON.stringify(await measure(own)));
else report(workloads.filter(({ name }) => name.includes(values.only)));

async function measure({ count, isCold, run }: Workload): Promise<Pair> {
  const once = (size: number): Promise<Costs> => run(size).finally(stopAll);
  // Compiling would make the usual size look costly, and so hide growth.
  if (!isCold) await once(count);
  return [await once(count), await once(10 * count)];
}

function inChild({ name }: Workload): Pair {
  const args = [...process.execArgv, fileURLToPath(import.meta.url), '--child', name];
  return JSON.parse(execFileSync(process.execPath, args, { encoding: 'utf8', timeout: TIMEOUT_MS }));
}

function rowsOf(rounds: readonly Pair[]): { what: string; usualUs: number; factor: number }[] {
  return Object.keys(rounds[0]?.[0] ?? {}).map((what) => {
    const lowest = (size: 0 | 1): number => Math.min(...rounds.map((pair) => pair[size][what] as number));
    return { what, usualUs: lowest(0), factor: lowest(1) / lowest(0) };
  });
}

function report(chosen: readonly Workload[]): void {
  if (chosen.length === 0) throw new Error(`no workload contains ${JSON.stringify(values.only)}`);
  if (values.write && values.only) throw new Error('--write needs all workloads');
  const lines = ['| n | step | CPU time at n | factor at 10 n |', '|---|---|--:|--:|'];
  console.log(lines.join('\n'));
  const isMissed = ({ factor }: { factor: number }): boolean => !(factor <= FACTOR_MAX);
  for (const workload of chosen) {
    const rounds = [inChild(workload)];
    while (rounds.length < sized(ROUNDS, 1) && rowsOf(rounds).some(isMissed)) rounds.push(inChild(workload));
    for (const [i, row] of rowsOf(rounds).entries()) {
      const size = i === 0 ? `${workload.count.toLocaleString('en')} ${workload.name}` : '';
      const time = row.usualUs < 1000 ? show(row.usualUs, 'µs') : show(row.usualUs / 1000, 'ms');
      lines.push(
        `| ${size} | ${row.what} | ${time} | ${show(row.factor, 'x')}${isMissed(row) ? ', **too much**' : ''} |`,
      );
      console.log(lines.at(-1));
      if (isMissed(row)) process.exitCode = sized(1, 0);
    }
  }
  if (values.write) writeBetween(pageOf('growth'), 'growth', [...lines, '', methodLine('make bench NAME=growth')]);
}

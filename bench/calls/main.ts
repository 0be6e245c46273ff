// `make bench NAME=calls`: calls to another process over loopback, beside undici. --write puts the table into
// docs/performance.md.
import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { methodLine, writeBetween } from '../../scripts/docs/markers.mjs';
import { sized } from '../size.ts';
import { median } from '../statistics.ts';
import { CONTENDERS } from './contenders.ts';
import type { Load, Reading } from './process.ts';

const ROUNDS = sized(5, 1);
const ROUND_MS = sized(1500, 20);
const LOADS: Readonly<Record<string, Load>> = {
  '64 in flight, 100 B': { inFlight: 64, bytes: 100, ms: ROUND_MS },
  '64 in flight, 4 KiB': { inFlight: 64, bytes: 4096, ms: ROUND_MS },
  'one at a time, 100 B': { inFlight: 1, bytes: 100, ms: ROUND_MS },
};

interface Result {
  readonly perSecond: number;
  readonly cpuUs: number;
}

const children: ChildProcess[] = [];

async function start(...args: string[]): Promise<[ChildProcess, string]> {
  const child = fork(new URL('process.ts', import.meta.url), args);
  children.push(child);
  child.once('exit', (code) => code && process.exit(code));
  const [address] = await once(child, 'message');
  return [child, address];
}

async function read(child: ChildProcess, load?: Load): Promise<Reading> {
  child.send({ load });
  return (await once(child, 'message'))[0];
}

async function measure(server: ChildProcess, client: ChildProcess, load: Load): Promise<Result> {
  const [serverBefore, before] = [await read(server), await read(client)];
  const [after, serverAfter] = [await read(client, load), await read(server)];
  const calls = after.calls - before.calls;
  return {
    perSecond: (1000 * calls) / (after.atMs - before.atMs),
    cpuUs: (after.cpuUs - before.cpuUs + serverAfter.cpuUs - serverBefore.cpuUs) / calls,
  };
}

function cellOf(results: readonly Result[]): string {
  const medianOf = (key: keyof Result): number => median(results.map((one) => one[key]));
  return `${(100 * Math.round(medianOf('perSecond') / 100)).toLocaleString('en')}/s, ${medianOf('cpuUs').toFixed(0)} µs`;
}

const pairs = [];
for (const name of Object.keys(CONTENDERS)) {
  const [server, address] = await start(name);
  const [client] = await start(name, address);
  pairs.push({ name, server, client, cells: [] as string[], results: [] as Result[] });
}
for (const load of Object.values(LOADS)) {
  // The contenders take turns, so that noise hits all alike. Round 0 warms up.
  for (let round = 0; round <= ROUNDS; round++)
    for (const { server, client, results } of pairs) results.push(await measure(server, client, load));
  for (const { cells, results } of pairs) cells.push(cellOf(results.splice(0).slice(1)));
}
for (const child of children) child.disconnect();

const lines = [
  `| | ${Object.keys(LOADS).join(' | ')} |`,
  `|---|${'--:|'.repeat(Object.keys(LOADS).length)}`,
  ...pairs.map(({ name, cells }) => `| ${name} | ${cells.join(' | ')} |`),
  '',
  `Calls per second, and CPU time per call of both processes. Medians of ${ROUNDS} rounds. ${methodLine('make bench NAME=calls')}`,
];
console.log(lines.join('\n'));
if (process.argv.includes('--write')) writeBetween('docs/performance.md', 'calls', lines);

// `make map-speed`: a replicated map beside what a program would do without one, a Map in each process that Redis keeps
// current. Only hearsay encrypts. Linux only; it starts `redis-server`. Exits with 1 when a limit is missed.
import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { Command, Option } from 'commander';
import { methodLine, writeBetween } from '../../scripts/markers.mjs';
import { freePort } from '../../scripts/programs.mjs';
import { cpuUsOf } from '../cpu-time.ts';
import { children, startServer } from '../servers.ts';
import { sized } from '../size.ts';
import { quantile } from '../statistics.ts';
import type { Commands } from './speed-process.ts';

const KEYS = sized(100_000, 1000);
const WRITE_SECONDS = sized(3, 0.05);
const SETTLE_MS = sized(500, 10);
/** The highest ratios to Redis. `growth` compares hearsay with itself at a tenth of the keys. */
const LIMIT = { p50: 5, cpu: 2.5, fill: 1, replica: 2, getJson: 2, growth: 2 } as const;

interface Row {
  readonly title: string;
  readonly values: readonly number[];
  /** For each value, the highest ratio to that of Redis. */
  readonly limits?: readonly number[];
  /** The highest ratio of the second value to the first. */
  readonly growthMax?: number;
}
type Processes = [ChildProcess, ChildProcess, ChildProcess, ...ChildProcess[]];

const { only, build, write } = new Command('make map-speed')
  .addOption(new Option('--only <part>', 'run one part').choices(['steady', 'large', 'twelve']).conflicts('write'))
  .option('--build <folder>', 'measure the dist/ of another checkout', fileURLToPath(new URL('../..', import.meta.url)))
  .option('--write', 'put the result into docs/performance.md')
  .parse()
  .opts<{ only?: string; build: string; write?: boolean }>();
const shown = (value: number): string => value.toLocaleString('en', { maximumSignificantDigits: 2 });

async function ask<Name extends keyof Commands>(
  child: ChildProcess,
  ...command: [Name, ...Parameters<Commands[Name]>]
): Promise<Awaited<ReturnType<Commands[Name]>>> {
  child.send(command);
  return (await once(child, 'message'))[0][0];
}

/** The first `writers` processes write, and all others listen. Returns p50 and p99 in ms, and the CPU time in us. */
async function steady(
  all: Processes,
  writers: number,
  perSecond: number,
  bytes: number,
  seconds = WRITE_SECONDS,
): Promise<number[]> {
  const count = Math.ceil(seconds * perSecond);
  const expected = (i: number): number => count * (writers - Number(i < writers));
  const cpuUs = (): number => cpuUsOf([...children].map(({ pid }) => pid as number));
  for (const [i, child] of all.entries()) await ask(child, 'open', `${writers}-${perSecond}-${bytes}`, expected(i) > 0);
  await sleep(SETTLE_MS);
  const beforeUs = cpuUs();
  await Promise.all(all.slice(0, writers).map((child) => ask(child, 'write', perSecond, bytes, count)));
  const delays = (await Promise.all(all.map((child, i) => ask(child, 'delays', expected(i))))).flat();
  const usedUs = cpuUs() - beforeUs;
  return [quantile(delays, 0.5), quantile(delays, 0.99), usedUs / count / writers];
}

async function oneWriter(all: Processes): Promise<Row[]> {
  const rows: Row[] = [];
  const warmed = new Set<number>();
  for (const [perSecond, bytes] of [
    [20, 100],
    [1000, 100],
    [10_000, 100],
    [200, 4000],
  ] as const) {
    // V8 needs some thousand writes of a size to compile their path, as in any running service.
    if (!warmed.has(bytes)) await steady(all, 1, 2000, bytes, 2 * WRITE_SECONDS);
    warmed.add(bytes);
    // At 20 writes a second, the CPU time is a few ticks of the kernel's accounting.
    const values = (await steady(all, 1, perSecond, bytes)).slice(0, perSecond > 20 ? 3 : 2);
    const limits = [LIMIT.p50, Number.POSITIVE_INFINITY, LIMIT.cpu];
    rows.push({ title: `${shown(perSecond)} writes/s of ${shown(bytes)} B`, values, limits });
  }
  return rows;
}

async function allWrite(all: Processes): Promise<Row[]> {
  await steady(all, all.length, 150, 100, 3 * WRITE_SECONDS);
  return [{ title: `${all.length} processes, each 100 writes/s`, values: await steady(all, all.length, 100, 100) }];
}

async function filled([writer, reader, late]: Processes, keys: number) {
  const name = `${keys} keys`;
  for (const child of [writer, reader]) await ask(child, 'open', name, false);
  await sleep(SETTLE_MS);
  const fromMs = performance.now();
  await ask(writer, 'fill', keys);
  await ask(reader, 'complete', keys);
  const fillMs = performance.now() - fromMs;
  await sleep(SETTLE_MS);
  const openedMs = performance.now();
  await ask(late, 'open', name, false);
  await ask(late, 'complete', keys);
  return { fillMs, replicaMs: performance.now() - openedMs, ...(await ask(reader, 'reads', keys)) };
}

async function largeMap(all: Processes): Promise<Row[]> {
  const [small, large] = [await filled(all, KEYS / 10), await filled(all, KEYS)];
  const sizes = `${shown(KEYS / 10)} / ${shown(KEYS)} keys, µs`;
  return [
    { title: `${shown(KEYS)} writes arrive, ms`, values: [large.fillMs], limits: [LIMIT.fill] },
    { title: 'a new replica has them, ms', values: [large.replicaMs], limits: [LIMIT.replica] },
    {
      title: '`getJson()` / `has()` of 1,000 of them, µs',
      values: [large.getJson, large.has],
      limits: [LIMIT.getJson],
    },
    { title: `\`size\` at ${sizes}`, values: [small.size, large.size], growthMax: LIMIT.growth },
    { title: `ten keys by prefix at ${sizes}`, values: [small.prefix, large.prefix], growthMax: LIMIT.growth },
  ];
}

async function measure(contender: string, port: number): Promise<Row[]> {
  const all: ChildProcess[] = [];
  const rows: Row[] = [];
  for (const [name, count, part] of [
    ['steady', 3, oneWriter],
    ['large', 3, largeMap],
    ['twelve', sized(12, 3), allWrite],
  ] as const) {
    if (only && only !== name) continue;
    while (all.length < count) {
      const args = [contender, `${all.length}`, `127.0.0.1:${port}`, build];
      const child = fork(new URL('speed-process.ts', import.meta.url), args);
      children.add(child.once('exit', (code) => code && process.exit(code)));
      all.push(child);
      await once(child, 'message');
    }
    rows.push(...(await part(all as Processes)));
  }
  for (const child of all) {
    children.delete(child);
    child.disconnect();
  }
  return rows;
}

const port = await freePort();
const version = await startServer('redis-server', ['--bind', '127.0.0.1', '--port', `${port}`, '--save', ''], 'stdout');
const [ours, theirs] = [await measure('hearsay', await freePort()), await measure('redis', port)];
const lines = [`| | hearsay | Redis ${version}, ioredis | ratio |`, '|---|--:|--:|--:|'];
const missed: string[] = [];
for (const [row, { title, values, limits = [], growthMax }] of ours.entries()) {
  const others = (theirs[row] as Row).values;
  const ratios = growthMax ? [] : values.map((value, i) => value / (others[i] as number));
  lines.push(`| ${title} | ${[values, others, ratios].map((list) => list.map(shown).join(' / ')).join(' | ')} |`);
  const [first = 0, second = 0] = values;
  if (growthMax ? second > growthMax * first : ratios.some((ratio, i) => ratio > (limits[i] ?? ratio)))
    missed.push(title);
}
lines.push('', methodLine('make map-speed'));
console.log(`${lines.join('\n')}\nmissed: ${missed.join('; ') || 'nothing'}`);
if (write) writeBetween('docs/performance.md', 'map-speed', lines);
process.exit(sized(Math.min(1, missed.length), 0));

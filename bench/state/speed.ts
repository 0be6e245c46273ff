// `make bench NAME=map-speed`: a replicated map beside what a program would do without one, a Map in each process that Redis keeps
// current. Only hearsay encrypts. Linux only; it starts `redis-server`. Exits with 1 when a limit is missed.
import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { Command, Option } from 'commander';
import { methodLine } from '../../scripts/docs/markers.mjs';
import { freePort } from '../../scripts/helpers/programs.mjs';
import { cpuUsOf } from '../cpu-time.ts';
import { children, startServer } from '../servers.ts';
import { sized } from '../size.ts';
import { writeByRows } from '../split-table.ts';
import { median, quantile } from '../statistics.ts';
import type { Commands } from './speed-process.ts';

const KEYS = sized(100_000, 1000);
const WRITE_SECONDS = sized(2, 0.05);
const ROUNDS = sized(3, 1);
const SETTLE_MS = sized(500, 10);
/** The highest ratios to Redis. `growth` compares hearsay with itself at a tenth of the keys. */
const LIMIT = { p50: 5, cpu: 2.5, fill: 1, replica: 2, getJson: 2, growth: 2 } as const;
/** The same for p50, p99 and CPU time when all processes write. */
const ALL_WRITE_LIMITS = [6, Number.POSITIVE_INFINITY, 1.8];
const DELAYS = 'p50 / p99, ms';
const WITH_CPU = `${DELAYS} / CPU, µs`;

/** Something of hearsay, and the same of the baseline. */
type Pair<T> = readonly [ours: T, theirs: T];

interface Row {
  readonly title: string;
  readonly values: Pair<readonly number[]>;
  /** For each value, the highest ratio to that of Redis. */
  readonly limits?: readonly number[];
  /** The highest ratio of the second value to the first. */
  readonly growthMax?: number;
  /** Rows of local reads go to docs/internals/figures.md. */
  readonly isRead?: boolean;
}
type Processes = [ChildProcess, ChildProcess, ChildProcess, ...ChildProcess[]];

interface Contender {
  readonly name: string;
  readonly port: number;
  readonly servers: readonly ChildProcess[];
  readonly all: ChildProcess[];
}

/** The first `writers` processes write, and all others listen. */
interface Load {
  readonly writers: number;
  readonly perSecond: number;
  readonly bytes: number;
}

const { only, build, write } = new Command('make bench NAME=map-speed')
  .addOption(new Option('--only <part>', 'run one part').choices(['steady', 'large', 'twelve']).conflicts('write'))
  .option('--build <folder>', 'measure the dist/ of another checkout', fileURLToPath(new URL('../..', import.meta.url)))
  .option('--write', 'put the result into docs/performance.md and docs/internals/figures.md')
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

/** The contenders take turns, so that noise hits both alike. */
async function inTurn<T>(run: (contender: Contender) => Promise<T>): Promise<Pair<T>> {
  return [await run(contenders[0]), await run(contenders[1])];
}

/** Returns p50 and p99 in ms, and the CPU time in us. */
async function round(
  { all, servers }: Contender,
  { writers, perSecond, bytes }: Load,
  seconds: number,
): Promise<number[]> {
  const count = Math.ceil(seconds * perSecond);
  const expected = (i: number): number => count * (writers - Number(i < writers));
  const cpuUs = (): number => cpuUsOf([...all, ...servers].map(({ pid }) => pid as number));
  await sleep(SETTLE_MS);
  const beforeUs = cpuUs();
  await Promise.all(all.slice(0, writers).map((child) => ask(child, 'write', perSecond, bytes, count)));
  const delays = (await Promise.all(all.map((child, i) => ask(child, 'delays', expected(i))))).flat();
  const usedUs = cpuUs() - beforeUs;
  return [quantile(delays, 0.5), quantile(delays, 0.99), usedUs / count / writers];
}

/**
 * Opens the map for the next rounds. V8 needs some thousand writes to compile their path, as in any running service,
 * and discards much of that code when a further map is opened.
 */
async function warmUp(load: Load, seconds = 3 * WRITE_SECONDS): Promise<void> {
  await inTurn(async (contender) => {
    for (const [i, child] of contender.all.entries())
      await ask(child, 'open', `${load.writers}-${load.bytes}`, i > 0 || load.writers > 1);
    await round(contender, load, seconds);
  });
}

/** The medians of the first `length` figures of round(). */
async function steady(load: Load, length = 3): Promise<Pair<number[]>> {
  const rounds: Pair<number[]>[] = [];
  while (rounds.length < ROUNDS) rounds.push(await inTurn((contender) => round(contender, load, WRITE_SECONDS)));
  const medians = (side: 0 | 1): number[] =>
    Array.from({ length }, (_, i) => median(rounds.map((pair) => pair[side][i] as number)));
  return [medians(0), medians(1)];
}

async function oneWriter(): Promise<Row[]> {
  const rows: Row[] = [];
  for (const [bytes, ...rates] of [
    [100, 20, 1000, 10_000],
    [4000, 200],
  ] as const) {
    await warmUp({ writers: 1, perSecond: 2000, bytes });
    for (const perSecond of rates)
      rows.push({
        title: `${shown(perSecond)} writes/s of ${shown(bytes)} B: ${perSecond > 20 ? WITH_CPU : DELAYS}`,
        // At 20 writes a second, the CPU time is a few ticks of the kernel's accounting.
        values: await steady({ writers: 1, perSecond, bytes }, perSecond > 20 ? 3 : 2),
        limits: [LIMIT.p50, Number.POSITIVE_INFINITY, LIMIT.cpu],
      });
  }
  return rows;
}

async function allWrite(writers: number): Promise<Row[]> {
  const load = { writers, perSecond: 100, bytes: 100 };
  await warmUp(load, 15 * WRITE_SECONDS);
  return [
    {
      title: `${writers} processes, each 100 writes/s: ${WITH_CPU}`,
      values: await steady(load),
      limits: ALL_WRITE_LIMITS,
    },
  ];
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

async function largeMap(): Promise<Row[]> {
  const small = await inTurn(({ all }) => filled(all as Processes, KEYS / 10));
  const large = await inTurn(({ all }) => filled(all as Processes, KEYS));
  type Figure = keyof (typeof large)[0];
  const of = (...figures: Figure[]): Row['values'] => [
    figures.map((one) => large[0][one]),
    figures.map((one) => large[1][one]),
  ];
  const growthOf = (one: Figure): Row['values'] => [
    [small[0][one], large[0][one]],
    [small[1][one], large[1][one]],
  ];
  const sizes = `${shown(KEYS / 10)} / ${shown(KEYS)} keys, µs`;
  return [
    { title: `${shown(KEYS)} writes arrive, ms`, values: of('fillMs'), limits: [LIMIT.fill] },
    { title: 'a new replica has them, ms', values: of('replicaMs'), limits: [LIMIT.replica] },
    {
      title: `\`getJson()\` / \`has()\` of 1,000 of ${shown(KEYS)} keys, µs`,
      values: of('getJson', 'has'),
      limits: [LIMIT.getJson],
      isRead: true,
    },
    { title: `\`size\` at ${sizes}`, values: growthOf('size'), growthMax: LIMIT.growth, isRead: true },
    { title: `ten keys by prefix at ${sizes}`, values: growthOf('prefix'), growthMax: LIMIT.growth, isRead: true },
  ];
}

async function grow({ name, port, all }: Contender, count: number): Promise<void> {
  while (all.length < count) {
    const child = fork(new URL('speed-process.ts', import.meta.url), [
      name,
      `${all.length}`,
      `127.0.0.1:${port}`,
      build,
    ]);
    children.add(child.once('exit', (code) => code && process.exit(code)));
    all.push(child);
    await once(child, 'message');
  }
}

const port = await freePort();
const version = await startServer('redis-server', ['--bind', '127.0.0.1', '--port', `${port}`, '--save', ''], 'stdout');
const contenders: Pair<Contender> = [
  { name: 'hearsay', port: await freePort(), servers: [], all: [] },
  { name: 'redis', port, servers: [...children], all: [] },
];
const rows: Row[] = [];
for (const [name, count, part] of [
  ['steady', 3, oneWriter],
  ['large', 3, largeMap],
  ['twelve', sized(12, 3), allWrite],
] as const) {
  if (only && only !== name) continue;
  await inTurn((contender) => grow(contender, count));
  rows.push(...(await part(count)));
}

const lines = [`| | hearsay | Redis ${version}, ioredis | ratio |`, '|---|--:|--:|--:|'];
const missed: string[] = [];
for (const { title, values: pair, limits = [], growthMax } of rows) {
  const [values, others] = pair;
  const ratios = growthMax ? [] : values.map((value, i) => value / (others[i] as number));
  lines.push(`| ${title} | ${[values, others, ratios].map((list) => list.map(shown).join(' / ')).join(' | ')} |`);
  const [first = 0, second = 0] = values;
  if (growthMax ? second > growthMax * first : ratios.some((ratio, i) => ratio > (limits[i] ?? ratio)))
    missed.push(title);
}
lines.push(
  '',
  `Rows of writes are medians of ${ROUNDS} alternating rounds, after a warm-up. ${methodLine('make bench NAME=map-speed')}`,
);
console.log(`${lines.join('\n')}\nmissed: ${missed.join('; ') || 'nothing'}`);
if (write) writeByRows('map-speed', lines, (title) => rows.some((row) => row.title === title && row.isRead));
process.exit(sized(Math.min(1, missed.length), 0));

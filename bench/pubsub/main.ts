// `make bench NAME=pubsub`: topics beside Redis pub/sub and core NATS, over loopback. Linux only; it starts `redis-server` and
// `nats-server`. --write puts the table into docs/performance.md, and its broadcasts into docs/internals/figures.md.
//
//   [--processes 3,12] [--bytes 100,2000,16000] [--rounds 3] [--buses publish,Redis,NATS,broadcast,unacked] [--write]
import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { methodLine } from '../../scripts/docs/markers.mjs';
import { freePort } from '../../scripts/helpers/programs.mjs';
import { cpuUsOf } from '../cpu-time.ts';
import { children, startServer } from '../servers.ts';
import { sized } from '../size.ts';
import { writeByColumns } from '../split-table.ts';
import { median, quantile } from '../statistics.ts';
import type { Addresses } from './buses.ts';
import type { Load, Reading } from './process.ts';

/** The pause before a round, in which the previous contender's retransmissions and compilations end. */
const SETTLE_MS = sized(150, 10);
const ROUND_MS = sized(800, 50);
/** Rounds that do not count. V8 needs some thousand messages to compile their path, as in any running service. */
const WARM_UP_ROUNDS = sized(4, 1);
/** A round that has not ended after this time has lost a message, ms. */
const LIMIT_MS = 60_000;

interface Result {
  readonly perSecond: number;
  readonly cpuUs: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
}

const { values } = parseArgs({
  options: {
    processes: { type: 'string', default: '3,12' },
    bytes: { type: 'string', default: '100,2000,16000' },
    rounds: { type: 'string', default: '3' },
    buses: { type: 'string', default: 'publish,Redis,NATS,broadcast,unacked' },
    write: { type: 'boolean' },
  },
});

function numbersOf(name: 'processes' | 'bytes' | 'rounds', least: number): number[] {
  const list = values[name].split(',').map(Number);
  if (list.every((number) => Number.isInteger(number) && number >= least)) return list;
  throw new Error(`--${name}: expected whole numbers from ${least} up, got ${values[name]}`);
}

async function startProcess(index: number, count: number, addresses: Addresses): Promise<[ChildProcess, string]> {
  const child = fork(new URL('process.ts', import.meta.url), [`${index}`, `${count}`, JSON.stringify(addresses)]);
  children.add(child);
  child.once('exit', (code) => code && process.exit(code));
  return [child, (await once(child, 'message'))[0]];
}

async function run(publisher: ChildProcess, load: Load): Promise<Reading> {
  publisher.send(load);
  return (await once(publisher, 'message', { signal: AbortSignal.timeout(LIMIT_MS) }))[0];
}

function cpuUs(): number {
  return cpuUsOf([...children].map(({ pid }) => pid as number));
}

async function measure(all: readonly ChildProcess[], load: Load): Promise<Result> {
  await sleep(SETTLE_MS);
  const beforeUs = cpuUs();
  const readings = await Promise.all((load.kind === 'steady' ? all : all.slice(0, 1)).map((one) => run(one, load)));
  const messages = readings.reduce((sum, one) => sum + one.messages, 0);
  const latenciesMs = readings.flatMap((one) => one.latenciesMs).sort((a, b) => a - b);
  return {
    perSecond: (1000 * messages) / (readings[0] as Reading).tookMs,
    cpuUs: (cpuUs() - beforeUs) / messages,
    p50Ms: quantile(latenciesMs, 0.5),
    p99Ms: quantile(latenciesMs, 0.99),
  };
}

function cellOf(kind: Load['kind'], results: readonly Result[]): string {
  const text = (key: keyof Result): string =>
    median(results.map((one) => one[key])).toLocaleString('en', { maximumSignificantDigits: 3 });
  return `${kind === 'steady' ? `p50 ${text('p50Ms')}, p99 ${text('p99Ms')} ms` : `${text('perSecond')}/s`}, CPU ${text('cpuUs')} µs`;
}

const [rounds = 1] = numbersOf('rounds', 1);
const ports = { redisPort: await freePort(), natsPort: await freePort() };
const redisArgs = ['--bind', '127.0.0.1', '--port', `${ports.redisPort}`, '--save', ''];
const redis = await startServer('redis-server', redisArgs, 'stdout');
const nats = await startServer('nats-server', ['--addr', '127.0.0.1', '--port', `${ports.natsPort}`], 'stderr');
const titles: Record<string, string> = {
  publish: '`publish()`',
  Redis: `Redis ${redis}, ioredis`,
  NATS: `NATS ${nats}`,
  broadcast: '`broadcast()`',
  unacked: 'with `ack: false`',
};
const buses = values.buses.split(',');
if (!buses.every((bus) => bus in titles)) throw new Error(`--buses: expected some of ${Object.keys(titles)}`);
const loads: (readonly [title: string, kind: Load['kind'], bytes: number])[] = [
  ['echo', 'echo', 100],
  ['250 rooms', 'rooms', 100],
  ...numbersOf('bytes', 1).map((bytes) => [`${bytes.toLocaleString('en')} B`, 'all', bytes] as const),
  ['steady', 'steady', 100],
];
const rows: string[] = [];
for (const count of numbersOf('processes', 2)) {
  const [publisher, seed] = await startProcess(0, count, ports);
  const all = [publisher];
  while (all.length < count) all.push((await startProcess(all.length, count, { ...ports, seed }))[0]);
  for (const [title, kind, bytes] of loads) {
    const results = buses.map((): Result[] => []);
    // The contenders take turns, so that noise hits all alike.
    for (let round = 0; round < WARM_UP_ROUNDS + rounds; round++)
      for (const [i, bus] of buses.entries()) results[i]?.push(await measure(all, { bus, kind, bytes, ms: ROUND_MS }));
    for (const list of results) list.splice(0, WARM_UP_ROUNDS);
    rows.push(`| ${count} processes, ${title} | ${results.map((list) => cellOf(kind, list)).join(' | ')} |`);
  }
  for (const child of all) {
    children.delete(child);
    child.disconnect();
  }
}

const lines = [
  `| | ${buses.map((bus) => titles[bus]).join(' | ')} |`,
  `|---|${'--:|'.repeat(buses.length)}`,
  ...rows,
  '',
  `CPU time is per message, for all processes and the broker. Medians of ${rounds} rounds of ${ROUND_MS} ms, after ${WARM_UP_ROUNDS} rounds of warm-up, with ${SETTLE_MS} ms between rounds. ${methodLine('make bench NAME=pubsub')}`,
];
console.log(lines.join('\n'));
const columnsOf = (...wanted: string[]): number[] => buses.flatMap((bus, i) => (wanted.includes(bus) ? i + 1 : []));
if (values.write)
  writeByColumns('pubsub', lines, columnsOf('publish', 'Redis', 'NATS'), columnsOf('publish', 'broadcast', 'unacked'));
process.exit(0);

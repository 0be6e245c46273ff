// `make pubsub`: topics beside Redis pub/sub and core NATS, over loopback. Linux only; it starts `redis-server` and
// `nats-server`. --write puts the table into docs/performance.md.
//
//   [--processes 3,12] [--bytes 100,2000,16000] [--rounds 3] [--write]
import { type ChildProcess, fork, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createInterface } from 'node:readline';
import { parseArgs } from 'node:util';
import { methodLine, writeBetween } from '../../scripts/markers.mjs';
import { freePort } from '../../scripts/programs.mjs';
import { cpuUsOf } from '../cpu-time.ts';
import { median } from '../statistics.ts';
import type { Addresses } from './buses.ts';
import type { Load, Reading } from './process.ts';

const BUSES = ['hearsay', 'Redis', 'NATS'];
const ROUND_MS = 800;
/** Rounds that do not count. V8 needs some thousand messages to compile their path, as in any running service. */
const WARM_UP_ROUNDS = 4;
/** A round that has not ended after this time has lost a message, ms. */
const LIMIT_MS = 60_000;

interface Result {
  readonly perSecond: number;
  readonly cpuUs: number;
  readonly echoUs: number;
  /** TCP connections that were opened on this machine during the stream, and its messages. */
  readonly connections: number;
  readonly messages: number;
}

const { values } = parseArgs({
  options: {
    processes: { type: 'string', default: '3,12' },
    bytes: { type: 'string', default: '100,2000,16000' },
    rounds: { type: 'string', default: '3' },
    write: { type: 'boolean' },
  },
});
const children = new Set<ChildProcess>();
process.once('exit', () => {
  for (const child of children) child.kill();
});

function numbersOf(name: 'processes' | 'bytes' | 'rounds', least: number): number[] {
  const list = values[name].split(',').map(Number);
  if (list.every((number) => Number.isInteger(number) && number >= least)) return list;
  throw new Error(`--${name}: expected whole numbers from ${least} up, got ${values[name]}`);
}

/** Resolves with the server's version when it is ready. */
async function startServer(command: string, args: string[], output: 'stdout' | 'stderr'): Promise<string> {
  const server = spawn(command, args);
  await once(server, 'spawn').catch(() => Promise.reject(new Error(`cannot start ${command}; install that package`)));
  children.add(server);
  let version = '';
  for await (const line of createInterface(server[output])) {
    version ||= /version[=: ]+(\d+\.\d+\.\d+)/i.exec(line)?.[1] ?? '';
    if (/ready to accept|server is ready/i.test(line)) return version;
  }
  throw new Error(`${command} has ended`);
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

/** ActiveOpens of this network namespace. */
function connections(): number {
  return Number(/^Tcp: (?:-?\d+ ){4}(\d+)/m.exec(readFileSync('/proc/net/snmp', 'utf8'))?.[1]);
}

async function measure(publisher: ChildProcess, bus: string, bytes: number): Promise<Result> {
  const echo = await run(publisher, { bus, kind: 'echo', bytes, ms: ROUND_MS });
  const [cpuBefore, connectionsBefore] = [cpuUs(), connections()];
  const { messages, tookMs } = await run(publisher, { bus, kind: 'stream', bytes, ms: ROUND_MS });
  return {
    perSecond: (1000 * messages) / tookMs,
    cpuUs: (cpuUs() - cpuBefore) / messages,
    echoUs: (1000 * echo.tookMs) / echo.messages,
    connections: connections() - connectionsBefore,
    messages,
  };
}

function cellOf(results: readonly Result[]): string {
  const text = (key: keyof Result): string =>
    Number(median(results.map((one) => one[key])).toPrecision(3)).toLocaleString('en', { maximumFractionDigits: 1 });
  return `${text('perSecond')}/s, ${text('cpuUs')} µs; ${text('echoUs')} µs`;
}

const [rounds = 1] = numbersOf('rounds', 1);
const ports = { redisPort: await freePort(), natsPort: await freePort() };
const redisArgs = ['--bind', '127.0.0.1', '--port', `${ports.redisPort}`, '--save', ''];
const redis = await startServer('redis-server', redisArgs, 'stdout');
const nats = await startServer('nats-server', ['--addr', '127.0.0.1', '--port', `${ports.natsPort}`], 'stderr');
const rows: string[] = [];
const ours: Result[] = [];
for (const count of numbersOf('processes', 2)) {
  const [publisher, seed] = await startProcess(0, count, ports);
  const all = [publisher];
  while (all.length < count) all.push((await startProcess(all.length, count, { ...ports, seed }))[0]);
  for (const bytes of numbersOf('bytes', 1)) {
    const results = BUSES.map((): Result[] => []);
    // The contenders take turns, so that noise hits all alike.
    for (let round = 0; round < WARM_UP_ROUNDS + rounds; round++)
      for (const [i, bus] of BUSES.entries()) results[i]?.push(await measure(publisher, bus, bytes));
    for (const list of results) list.splice(0, WARM_UP_ROUNDS);
    ours.push(...(results[0] ?? []));
    rows.push(`| ${count} processes, ${bytes.toLocaleString('en')} B | ${results.map(cellOf).join(' | ')} |`);
  }
  for (const child of all) {
    children.delete(child);
    child.disconnect();
  }
}

const sum = (key: keyof Result): string => ours.reduce((total, one) => total + one[key], 0).toLocaleString('en');
const lines = [
  `| | hearsay, encrypted | Redis ${redis}, ioredis | NATS ${nats} |`,
  '|---|--:|--:|--:|',
  ...rows,
  '',
  `Each cell has three figures. The first two are measured in bursts: messages per second, and the CPU time per message, summed over all processes and the broker. The third is the round-trip time of a single message that one subscriber sends back. All are medians of ${rounds} rounds of ${ROUND_MS} ms, after ${WARM_UP_ROUNDS} rounds of warm-up. During hearsay's ${sum('messages')} messages, ${sum('connections')} TCP connections were opened. ${methodLine('make pubsub')}`,
];
console.log(lines.join('\n'));
if (values.write) writeBetween('docs/performance.md', 'pubsub', lines);
process.exit(0);

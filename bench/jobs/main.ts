// `make bench NAME=jobs`: hearsay/jobs beside requests to a queue group of NATS, over loopback. Linux only; it starts
// `nats-server`. This process is the sender. --write puts the table into the docs.
import assert from 'node:assert/strict';
import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { methodLine } from '../../scripts/docs/markers.mjs';
import { freePort } from '../../scripts/helpers/programs.mjs';
import { Prng } from '../../src/core/util/prng.ts';
import { cpuUsOf } from '../cpu-time.ts';
import { children, startServer } from '../servers.ts';
import { sized } from '../size.ts';
import { writeByRows } from '../split-table.ts';
import { median } from '../statistics.ts';
import { crowdRows } from './crowds.ts';
import { openQueues, type Queue } from './queues.ts';

const ROUNDS = sized(5, 1);
const SLOW_ROUNDS = sized(3, 1);
const ROUND_MS = sized(1500, 50);
const BACKLOG = sized(1500, 12);
const WAITING = sized([10_000, 100_000], [100, 1000]);
/** In the backlog, the last of the three workers takes this many times as long for a job. */
const SLOWNESS = 4;
const EMPTY = { ms: 0 };

const natsPort = await freePort();
const version = await startServer('nats-server', ['--addr', '127.0.0.1', '--port', `${natsPort}`], 'stderr');
const queues = await openQueues('sender', natsPort, []);
const both = (slots: number): Queue[] => [queues.hearsay(slots), queues.nats(slots)];
const count = (value: number): string => Number(value.toPrecision(3)).toLocaleString('en');
const cpuUs = (): number => cpuUsOf([process.pid, ...[...children].map(({ pid }) => pid as number)]);
let started = 0;

async function startWorker(slowness: number): Promise<ChildProcess> {
  const args = [`worker-${++started}`, `${natsPort}`, queues.address, `${slowness}`];
  const child = fork(new URL('worker.ts', import.meta.url), args);
  children.add(child);
  child.once('exit', (code) => (code ? process.exit(code) : children.delete(child)));
  await once(child, 'message');
  return child;
}

/** The contenders take turns, so that noise hits both alike. Returns the results of each. */
async function inTurns<T>(rounds: number, slots: number, measure: (queue: Queue) => Promise<T>): Promise<T[][]> {
  const results: T[][] = [[], []];
  for (let round = 0; round < rounds; round++)
    for (const [i, queue] of both(slots).entries()) results[i]?.push(await measure(queue));
  return results;
}

async function emptyRows(title: string, slots: number, inFlight: number, hasColdRow = false): Promise<string[]> {
  const results = await inTurns(1 + ROUNDS, slots, async (queue) => {
    const [beganMs, beganUs] = [performance.now(), cpuUs()];
    let done = 0;
    const loop = async (): Promise<void> => {
      for (; performance.now() - beganMs < ROUND_MS; done++) assert.equal(await queue.submit(EMPTY), 0);
    };
    await Promise.all(Array.from({ length: inFlight }, loop));
    return { rate: (1000 * done) / (performance.now() - beganMs), us: (cpuUs() - beganUs) / done };
  });
  const row = (label: string, from: number, to?: number): string => {
    const [ours = [], theirs = []] = results.map((all) => all.slice(from, to));
    const cells = [ours, theirs].map(
      (all) => `${count(median(all.map(({ rate }) => rate)))}/s, ${count(median(all.map(({ us }) => us)))} µs`,
    );
    const ratio = median(ours.map(({ rate }, i) => rate / (theirs[i]?.rate as number)));
    return `| empty jobs, ${label} | ${cells.join(' | ')} | ${ratio.toFixed(2)}x |`;
  };
  return [row(title, 1), ...(hasColdRow ? [row('the same in new processes', 0, 1)] : [])];
}

async function backlogRow(): Promise<string> {
  const prng = new Prng(1);
  const durations = [20, 20, 20, 20, 20, 20, 50, 50, 50, 200];
  const results = await inTurns(SLOW_ROUNDS, 4, async (queue) => {
    const backlog = Array.from({ length: BACKLOG }, (_, i) => ({ ms: durations[i % 10] as number, at: prng.unit() }));
    backlog.sort((a, b) => a.at - b.at);
    const idealMs = backlog.reduce((sum, { ms }) => sum + ms, 0) / (4 * (2 + 1 / SLOWNESS));
    const beganMs = performance.now();
    await Promise.all(backlog.map(({ ms }) => queue.submit({ ms })));
    return (performance.now() - beganMs) / idealMs;
  });
  const cells = results.map((ratios) => `${median(ratios).toFixed(2)}x`);
  return `| time for a backlog with one slow worker, against the ideal | ${cells.join(' | ')} | |`;
}

async function waitingRow(size: number): Promise<string> {
  const heap = (): number => {
    gc?.();
    return process.memoryUsage().heapUsed;
  };
  const queue = queues.hearsay(32);
  const [times, bytes]: [number[], number[]] = [[], []];
  for (let round = 0; round < ROUNDS; round++) {
    const before = heap();
    const beganMs = performance.now();
    const calls = Array.from({ length: size }, () => queue.submit(EMPTY));
    const submittedMs = performance.now();
    bytes.push(heap() - before);
    const resumedMs = performance.now();
    await Promise.all(calls.splice(0));
    times.push(performance.now() - resumedMs + submittedMs - beganMs);
  }
  const cell = `${count(median(times))} ms, ${count(median(bytes) / 1e6)} MB`;
  return `| time and heap for ${count(size)} waiting jobs | ${cell} | | |`;
}

/** Kills one of three workers while they run six jobs. The others have free slots. */
async function crashRow(workers: ChildProcess[]): Promise<string> {
  const results = await inTurns(SLOW_ROUNDS, 32, async (queue) => {
    const starts: { readonly worker: ChildProcess; readonly atMs: number }[] = [];
    const running = new Promise<void>((resolve) => {
      for (const worker of workers)
        worker.on('message', () => starts.push({ worker, atMs: performance.now() }) === 6 && resolve());
    });
    const calls = Promise.allSettled(Array.from({ length: 6 }, () => queue.submit({ ms: 1000 }, 2000)));
    await running;
    const victim = starts[0]?.worker as ChildProcess;
    const killedMs = performance.now();
    victim.kill('SIGKILL');
    const lost = (await calls).filter(({ status }) => status === 'rejected').length;
    for (const worker of workers) worker.removeAllListeners('message');
    workers[workers.indexOf(victim)] = await startWorker(1);
    const hit = starts.filter(({ worker }) => worker === victim).length;
    return { hit, lost, againMs: (starts.at(-1)?.atMs as number) - killedMs };
  });
  const cells = results.map((all) => {
    const sum = (key: 'hit' | 'lost'): number => all.reduce((total, one) => total + one[key], 0);
    if (sum('lost') > 0) return `${sum('lost')} of ${sum('hit')} lost`;
    return `within ${count(Math.max(...all.map(({ againMs }) => againMs)))} ms`;
  });
  return `| a killed worker's jobs start again | ${cells.join(' | ')} | |`;
}

const workers = [await startWorker(1), await startWorker(1), await startWorker(SLOWNESS)];
const rows = [
  ...(await emptyRows('64 in flight, 32 slots per worker', 32, 64, true)),
  ...(await emptyRows('64 in flight, 4 slots per worker', 4, 64)),
  ...(await emptyRows('64 in flight, 1 slot per worker', 1, 64)),
  ...(await emptyRows('one at a time', 1, 1)),
  await backlogRow(),
];
for (const size of WAITING) rows.push(await waitingRow(size));
workers.pop()?.disconnect();
rows.push(await crashRow([...workers, await startWorker(1)]));
rows.push(...(await crowdRows()));

const lines = [
  `| three workers | hearsay | queue group of NATS ${version} | ratio |`,
  '|---|--:|--:|--:|',
  ...rows,
  '',
  `Empty jobs show their rate, and their CPU time in all processes. Medians of ${ROUNDS} rounds, and of ${SLOW_ROUNDS} for the backlog; the slowest of ${SLOW_ROUNDS} kills. Only hearsay encrypts. ${methodLine('make bench NAME=jobs')}`,
];
console.log(lines.join('\n'));
if (process.argv.includes('--write'))
  writeByRows('jobs', lines, (title) => /^(time and heap|requests|CPU to start)|new processes/.test(title));
process.exit();

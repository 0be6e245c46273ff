// `make watchers`: what writes cost an agent whose blocking queries watch other keys, and how its DNS fares meanwhile.
// Exits with 1 when the agent takes more than a tenth of a core, or DNS's p99 is more than twice its idle value.
// The lookups cost more than the writes, so the CPU time is judged without them. The p99 is the median of three rounds.
import { type ChildProcess, execFileSync, fork, spawn } from 'node:child_process';
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { Agent, type IncomingMessage, request } from 'node:http';
import { loadavg, tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { Command } from 'commander';
import { decode, encode } from 'dns-packet';
import { freePort } from '../scripts/helpers/programs.mjs';
import { integer } from '../src/cli/options.ts';
import { cpuUsOf } from './cpu-time.ts';
import { median, quantile } from './statistics.ts';

const CLI = fileURLToPath(new URL('../dist/cli/main.js', import.meta.url));
const [FOLDERS, KEYS_PER_FOLDER, WRITES_PER_SECOND] = [2000, 10, 10];
const LOOKUP_PAUSE_MS = 5;
const FILLED_AT_ONCE = 100;
const ROUNDS = 3;
const WARM_UP_MS = 3000;
const [CORE_SHARE_MAX, P99_FACTOR_MAX] = [0.1, 2];

const { seconds, dataDir } = new Command('make watchers')
  .option('--seconds <count>', 'duration of each of the four phases', integer(1, 280), 30)
  .option('--data-dir', 'the agent saves its keys')
  .parse()
  .opts<{ seconds: number; dataDir?: true }>();

const folder = mkdtempSync(join(tmpdir(), 'hearsay-watchers-'));
const [gossip, http, dns] = [await freePort(), await freePort(), await freePort()];
const children: ChildProcess[] = [];
const connections = new Agent({ keepAlive: true });
const resolver = createSocket('udp4');
const question = encode({ type: 'query', questions: [{ name: 'web.service.hearsay', type: 'A' }] });

async function startAgent(name: string, ...flags: string[]): Promise<number> {
  const env = { ...process.env, RUNTIME_DIRECTORY: folder, XDG_STATE_HOME: folder };
  const child = spawn(process.execPath, [CLI, 'agent', '--name', name, ...flags], { env });
  children.push(child);
  const log: string[] = [];
  await new Promise<void>((resolve, reject) => {
    child.once('close', () => reject(new Error(`${name} did not start:\n${log.join('\n')}`)));
    createInterface({ input: child.stderr }).on('line', (line) => {
      log.push(line);
      if (line.includes(`${name} is ready`)) resolve();
    });
  });
  return child.pid as number;
}

/**
 * A process that stands for another host must not take the CPU from the measured agent or its DNS client. A nice value
 * is not enough: it applies to one thread, which may still finish its time slice.
 */
function yieldCpu(pid: number): void {
  execFileSync('chrt', ['--all-tasks', '--idle', '--pid', '0', `${pid}`]);
}

/** Resolves with the index of the answer. */
async function ask(method: string, path: string, body?: string): Promise<string> {
  const asking = request({ host: '127.0.0.1', port: http, method, path, agent: connections }).end(body);
  const [answer] = (await once(asking, 'response')) as [IncomingMessage];
  const text = (await answer.toArray()).join('');
  if (answer.statusCode !== 200) throw new Error(`${method} ${path}: ${answer.statusCode} ${text}`);
  return String(answer.headers['x-consul-index']);
}

async function inBatches(count: number, each: (i: number) => Promise<unknown>): Promise<void> {
  for (let from = 0; from < count; from += FILLED_AT_ONCE)
    await Promise.all(Array.from({ length: Math.min(FILLED_AT_ONCE, count - from) }, (_, i) => each(from + i)));
}

type Round = Readonly<Record<'share' | 'p50' | 'p99', number>>;

/** Looks the service up again and again. Returns the agent's share of a core, and the times of the lookups. */
async function measure(pid: number, ms: number): Promise<Round> {
  const [beganMs, beganUs, times] = [performance.now(), cpuUsOf([pid]), [] as number[]];
  while (performance.now() - beganMs < ms) {
    const answered = once(resolver, 'message', { signal: AbortSignal.timeout(10_000) });
    const sentMs = performance.now();
    resolver.send(question);
    const [answer] = await answered;
    times.push(performance.now() - sentMs);
    if (decode(answer).answers?.length !== 1) throw new Error('DNS has lost the service');
    await sleep(LOOKUP_PAUSE_MS);
  }
  const share = (cpuUsOf([pid]) - beganUs) / 1000 / (performance.now() - beganMs);
  return { share, p50: quantile(times, 0.5), p99: quantile(times, 0.99) };
}

/** The agent's share of a core while nobody looks anything up. */
async function measureAlone(pid: number, ms: number): Promise<number> {
  const [beganMs, beganUs] = [performance.now(), cpuUsOf([pid])];
  await sleep(ms);
  return (cpuUsOf([pid]) - beganUs) / 1000 / (performance.now() - beganMs);
}

async function measurePhase(pid: number): Promise<Round & { readonly alone: number }> {
  await measure(pid, WARM_UP_MS);
  const rounds: Round[] = [];
  while (rounds.length < ROUNDS) rounds.push(await measure(pid, (1000 * seconds) / ROUNDS));
  const medianOf = (field: keyof Round): number => median(rounds.map((round) => round[field]));
  const alone = await measureAlone(pid, 1000 * seconds);
  return { share: medianOf('share'), p50: medianOf('p50'), p99: medianOf('p99'), alone };
}

try {
  const places = ['--bind', `127.0.0.1:${gossip}`, '--http', `${http}`, '--dns', `127.0.0.1:${dns}`];
  const pid = await startAgent('measured', ...places, ...(dataDir ? ['--data-dir', join(folder, 'data')] : []));
  const replica = await startAgent(
    'replica',
    '--bind',
    '127.0.0.1:0',
    '--http',
    'off',
    '--join',
    `127.0.0.1:${gossip}`,
  );
  await ask('PUT', '/v1/agent/service/register', JSON.stringify({ Name: 'web', Port: 80 }));
  await inBatches(FOLDERS * KEYS_PER_FOLDER, (i) => ask('PUT', `/v1/kv/app-${i % FOLDERS}/${i}`, 'x'.repeat(100)));
  resolver.connect(dns, '127.0.0.1');
  await once(resolver, 'connect');
  yieldCpu(replica);
  const idle = await measurePhase(pid);

  const watchers: Promise<unknown>[] = [];
  let ended = 0;
  await inBatches(FOLDERS, async (i) => {
    const path = `/v1/kv/app-${i}/?recurse`;
    watchers[i] = ask('GET', `${path}&index=${await ask('GET', path)}&wait=10m`).finally(() => ended++);
    watchers[i].catch(() => undefined);
  });
  const writer = fork(new URL('kv-writer.ts', import.meta.url), [`${http}`, `${WRITES_PER_SECOND}`]);
  children.unshift(writer);
  await once(writer, 'message', { signal: AbortSignal.timeout(60_000) });
  yieldCpu(writer.pid as number);
  const loaded = await measurePhase(pid);
  if (writer.exitCode !== null) throw new Error('a write has failed');
  await Promise.all([ask('PUT', '/v1/kv/app-0/new', ''), watchers[0]]);
  if (ended !== 1) throw new Error(`${ended} blocking queries have ended, and only one had a change`);

  console.log(`${FOLDERS * KEYS_PER_FOLDER} keys on two agents; load average ${loadavg()[0]?.toFixed(1)}\n`);
  console.log('| | share of a core | with the lookups | DNS p50 | DNS p99 |\n|---|--:|--:|--:|--:|');
  const percent = (share: number): string => `${(100 * share).toFixed(1)} %`;
  const rows = { idle, [`${FOLDERS} blocking queries, ${WRITES_PER_SECOND} writes a second`]: loaded };
  for (const [name, { alone, share, p50, p99 }] of Object.entries(rows))
    console.log(`| ${name} | ${percent(alone)} | ${percent(share)} | ${p50.toFixed(2)} ms | ${p99.toFixed(2)} ms |`);
  if (loaded.alone > CORE_SHARE_MAX || loaded.p99 > P99_FACTOR_MAX * idle.p99) {
    console.log(`\nMISSED: at most ${100 * CORE_SHARE_MAX} % of a core, and ${P99_FACTOR_MAX} times the idle p99`);
    process.exitCode = 1;
  }
} finally {
  resolver.close();
  connections.destroy();
  await Promise.all(children.filter((child) => child.kill('SIGKILL')).map((child) => once(child, 'close')));
  rmSync(folder, { recursive: true });
}

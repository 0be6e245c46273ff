// `make rig NAME=kv-soak`: three real agents keep a KV store at its limit, under writes, deletions and restarts. Exits with 1
// when a confirmed change is lost, or an agent exits by itself.
import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { Command } from 'commander';
import { socketPath } from '../../src/agent/system/places.ts';
import { integer } from '../../src/cli/options.ts';
import { ROOT } from '../release/build.ts';
import { AgentProcess } from './agent-process.ts';

const NAMES = ['a', 'b', 'c'];
/** More than the store holds with values of this size, so that it stays full. */
const KEYS = 3000;
const VALUE_BYTES = 40_000;
const FILLED_AT_ONCE = 32;
const RESTART_MS = 20_000;

const { minutes } = new Command('make rig NAME=kv-soak')
  .option('--minutes <count>', 'duration after the store is full', integer(1, 1440), 10)
  .parse()
  .opts<{ minutes: number }>();

const folder = mkdtempSync(join(tmpdir(), 'hearsay-kv-'));
const running = new Map<string, { readonly agent: AgentProcess; readonly address: string }>();
const children = new Set<ChildProcessWithoutNullStreams>();
/** The first line of each key's value, by what the agents have confirmed. */
const confirmed = new Map<string, string>();
const counts = { written: 0, refused: 0, deleted: 0, restarts: 0, staleReads: 0 };
const problems: string[] = [];
const pick = <T>(items: readonly T[]): T => items[Math.floor(Math.random() * items.length)] as T;
const anyAgent = (): AgentProcess => pick([...running.values()]).agent;

async function start(name: string): Promise<void> {
  const seeds = [...running.values()].flatMap(({ address }) => ['--join', address]);
  const flags = ['--name', name, '--bind', '127.0.0.1:0', '--http', '0'];
  const args = [join(ROOT, 'dist/cli/main.js'), 'agent', ...flags, '--data-dir', join(folder, name)];
  const child = spawn(process.execPath, [...args, ...(seeds.length > 0 ? seeds : ['--alone'])], {
    env: { ...process.env, RUNTIME_DIRECTORY: folder },
  });
  const agent = new AgentProcess(child, socketPath(name, folder));
  children.add(child);
  child.stdout.resume();
  child.once('exit', (code) => {
    children.delete(child);
    if (running.get(name)?.agent === agent) problems.push(`${name} exited with ${code}: ${agent.log.slice(-500)}`);
  });
  // An agent opens its socket when it is ready, and answers for the store when it has restored and compared it.
  while ((await agent.request('GET', '/v1/kv/?keys')).status !== 200) {
    if (!children.has(child)) throw new Error(`${name} did not start: ${agent.log}`);
    await sleep(100);
  }
  const { Member } = JSON.parse((await agent.request('GET', '/v1/agent/self')).body);
  running.set(name, { agent, address: `${Member.Addr}:${Member.Port}` });
}

async function restart(name: string, signal: 'SIGTERM' | 'SIGKILL'): Promise<void> {
  const { agent } = running.get(name) as { agent: AgentProcess };
  running.delete(name);
  await agent.stop(signal);
  await start(name);
  counts.restarts++;
}

async function read(agent: AgentProcess, key: string): Promise<string | undefined> {
  const { status, body } = await agent.request('GET', `/v1/kv/${key}?raw`);
  return status === 404 ? undefined : body.split('\n', 1)[0];
}

/** Writes or deletes a key through any agent, and reads it through any. */
async function change(key: string, isDeletion: boolean): Promise<void> {
  const line = `${counts.written}`;
  const body = isDeletion ? undefined : `${line}\n`.padEnd(VALUE_BYTES * (0.5 + Math.random()), 'x');
  const answer = await anyAgent().request(isDeletion ? 'DELETE' : 'PUT', `/v1/kv/${key}`, body);
  if (answer.status === 200) {
    counts[isDeletion ? 'deleted' : 'written']++;
    if (isDeletion) confirmed.delete(key);
    else confirmed.set(key, line);
  } else if (!isDeletion && answer.body.includes('totalBytes')) counts.refused++;
  else problems.push(`${key}: ${answer.status} ${answer.body}`);
  if ((await read(anyAgent(), key)) !== confirmed.get(key)) counts.staleReads++;
}

try {
  for (const name of NAMES) await start(name);
  const keys = Array.from({ length: KEYS }, (_, i) => `k${i}`);
  for (let at = 0; at < KEYS && counts.refused === 0; at += FILLED_AT_ONCE)
    await Promise.all(keys.slice(at, at + FILLED_AT_ONCE).map((key) => change(key, false)));
  console.log(`the store is full with ${confirmed.size} keys`);
  for (const endMs = Date.now() + 60_000 * minutes; Date.now() < endMs && problems.length === 0; ) {
    for (const untilMs = Date.now() + RESTART_MS; Date.now() < untilMs; ) await change(pick(keys), Math.random() < 0.2);
    await restart(pick(NAMES), pick(['SIGTERM', 'SIGKILL']));
  }
  for (const [name, { agent }] of running) {
    for (const key of keys) {
      const found = await read(agent, key);
      if (found !== confirmed.get(key)) problems.push(`${name} has ${key} = ${found}, confirmed ${confirmed.get(key)}`);
    }
  }
  console.log(counts);
  console.log(
    problems.length === 0 ? 'no confirmed change was lost, and no agent exited' : problems.slice(0, 20).join('\n'),
  );
  process.exitCode = problems.length === 0 ? 0 : 1;
} finally {
  running.clear();
  await Promise.all(
    [...children].map((child) => new Promise((resolve) => child.once('exit', resolve).kill('SIGKILL'))),
  );
  rmSync(folder, { recursive: true, force: true });
}

// `make shards`: prints each promise of shards beside what happened. Exits with 1 when one was broken.
import { type ChildProcess, fork } from 'node:child_process';
import { on, once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { ledgerFile } from './ledger-file.ts';
import type { Request } from './member.ts';
import { playShards, type ShardTestbed } from './play.ts';

/** Only ends a step that hangs, ms. */
const STEP_MS_MAX = 120_000;

const processes = new Map<string, ChildProcess>();
const ports = new Map<string, number>();
let requests = 0;
const beganMs = performance.now();
const say = (text: string): void =>
  console.log(`${((performance.now() - beganMs) / 1000).toFixed(1).padStart(5)} s  ${text}`);

/** Without a request it waits for the first message. */
async function replyOf(name: string, request?: Request): Promise<unknown> {
  const child = processes.get(name) as ChildProcess;
  const id = request ? ++requests : 0;
  if (request) child.send({ ...request, id });
  for await (const [reply] of on(child, 'message', { signal: AbortSignal.timeout(STEP_MS_MAX) }))
    if (reply.id === id) return reply.result;
  return undefined;
}

const folder = mkdtempSync(join(tmpdir(), 'hearsay-shards-'));
const ledger = join(folder, 'ledger');
const unused = (): never => {
  throw new Error('make shards has no such fault');
};
const testbed: ShardTestbed = {
  ...ledgerFile(ledger),
  get wallMs() {
    return Date.now();
  },
  get nowMs() {
    return performance.now();
  },
  wait: sleep,
  pause: unused,
  block: unused,
  async start(name, seeds) {
    const args = [name, ledger, ...seeds.map((seed) => `127.0.0.1:${ports.get(seed)}`)];
    const execArgv = [...process.execArgv, '--no-warnings'];
    processes.set(name, fork(new URL('member.ts', import.meta.url), args, { execArgv }));
    ports.set(name, (await replyOf(name)) as number);
  },
  async stop(name, how) {
    const child = processes.get(name) as ChildProcess;
    child.kill(how === 'leave' ? 'SIGTERM' : 'SIGKILL');
    await once(child, 'exit');
  },
  async setNetwork({ isCut }) {
    const across = (name: string): number[] => [...ports].flatMap(([to, port]) => (isCut?.(name, to) ? [port] : []));
    await Promise.all([...processes.keys()].map((name) => replyOf(name, { cutPorts: across(name) })));
  },
  call: (name, call) => replyOf(name, { call }) as Promise<never>,
};

try {
  const findings = await playShards(testbed, say);
  console.log(`\n${''.padEnd(60)}promised  happened`);
  for (const { stage, what, limit, measured } of findings) {
    const outcome = measured <= limit ? 'kept  ' : 'BROKEN';
    const promised = limit > 0 ? `<= ${limit}` : '0';
    console.log(
      `${outcome}  ${stage.padEnd(17)}${what.padEnd(35)}${promised.padStart(8)}${String(measured).padStart(10)}`,
    );
    if (measured > limit) process.exitCode = 1;
  }
  console.log('\nA crashed or cut-off host loses what its shards held. docs/shards.md shows how a database keeps it.');
} finally {
  for (const child of processes.values()) child.kill('SIGKILL');
  rmSync(folder, { recursive: true, force: true });
}

// `make shards`: prints each promise of shards beside what happened. Exits with 1 when one was broken.
import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Request } from './member.ts';
import { CLIENT, type Fleet, playShards } from './play.ts';

/** Only ends a step that hangs, ms. */
const STEP_MS_MAX = 120_000;

const processes = new Map<string, ChildProcess>();
const ports = new Map<string, number>();
const beganMs = performance.now();
const say = (text: string): void =>
  console.log(`${((performance.now() - beganMs) / 1000).toFixed(1).padStart(5)} s  ${text}`);

async function replyOf(name: string, request?: Request): Promise<unknown> {
  const child = processes.get(name) as ChildProcess;
  if (request) child.send(request);
  const [{ result }] = await once(child, 'message', { signal: AbortSignal.timeout(STEP_MS_MAX) });
  return result;
}

const fleet: Fleet = {
  async start(name) {
    const seeds = name === CLIENT ? [] : [`127.0.0.1:${ports.get(CLIENT)}`];
    const execArgv = [...process.execArgv, '--no-warnings'];
    processes.set(name, fork(new URL('member.ts', import.meta.url), [name, ...seeds], { execArgv }));
    ports.set(name, (await replyOf(name)) as number);
  },
  async stop(name, how) {
    const child = processes.get(name) as ChildProcess;
    child.kill(how === 'leave' ? 'SIGTERM' : 'SIGKILL');
    await once(child, 'exit');
  },
  async isolate(names) {
    const across = (name: string): number[] =>
      [...ports].flatMap(([other, port]) => (names.includes(other) === names.includes(name) ? [] : [port]));
    await Promise.all([...processes.keys()].map((name) => replyOf(name, { cutPorts: across(name) })));
  },
  call: (name, method, argument) => replyOf(name, { call: [method, argument] }),
};

const folder = mkdtempSync(join(tmpdir(), 'hearsay-shards-'));
try {
  const findings = await playShards(fleet, { ledger: join(folder, 'ledger'), hasLargeState: false, say });
  console.log(`\n${''.padEnd(60)}promised  happened`);
  for (const { stage, what, limit, measured } of findings) {
    const verdict = measured <= limit ? 'kept  ' : 'BROKEN';
    const promised = limit > 0 ? `<= ${limit}` : '0';
    console.log(
      `${verdict}  ${stage.padEnd(17)}${what.padEnd(35)}${promised.padStart(8)}${String(measured).padStart(10)}`,
    );
    if (measured > limit) process.exitCode = 1;
  }
  console.log('\nA crashed or cut-off host loses its own counters. docs/shards.md shows how a database keeps them.');
} finally {
  for (const child of processes.values()) child.kill('SIGKILL');
  rmSync(folder, { recursive: true, force: true });
}

// Three processes with default options share one CPU core, and one of them makes thousands of calls at once.
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import { stopChild } from '../../helpers/children.ts';

const PROGRAM = fileURLToPath(new URL('member.mjs', import.meta.url));
const POLL = { timeout: 30_000, interval: 200 };
const members: ChildProcess[] = [];

async function ask(index: number, request: object = {}) {
  const member = members[index] as ChildProcess;
  member.send(request);
  return (await once(member, 'message'))[0];
}

describe.runIf(process.platform === 'linux')('a burst on one core causes no suspicion', { timeout: 120_000 }, () => {
  beforeAll(async () => {
    const core = /Cpus_allowed_list:\s*(\d+)/.exec(readFileSync('/proc/self/status', 'utf8'))?.[1] ?? '0';
    const seeds: string[] = [];
    for (const name of ['a', 'b', 'c']) {
      const args = ['-c', core, process.execPath, PROGRAM, name, ...seeds];
      const member = spawn('taskset', args, { stdio: ['ignore', 'inherit', 'inherit', 'ipc'] });
      members.push(member);
      seeds.push((await once(member, 'message'))[0]);
    }
    for (const i of [0, 1, 2]) await vi.waitUntil(async () => (await ask(i)).members === 3, POLL);
  });
  afterAll(() => Promise.all(members.map((member) => stopChild(member))));

  // Guarantee broadcast-8
  it.each([
    { kind: 'broadcast', count: 10_000, delivered: 20_000, arrives: 'messages' },
    { kind: 'reliable', count: 2000, delivered: 0, arrives: 'messages' },
    { kind: 'set', count: 10_000, delivered: 0, arrives: 'keys' },
    { kind: 'send', count: 10_000, delivered: 0, arrives: 'messages' },
    { kind: 'ping', count: 20_000, delivered: 0, arrives: undefined },
    // Datagrams may be lost.
    { kind: 'datagram', count: 10_000, delivered: 0, arrives: undefined },
  ])('$count concurrent calls: $kind', async ({ kind, count, delivered, arrives }) => {
    const before = await ask(1);
    expect(await ask(0, { kind, count })).toMatchObject({ rejected: 0, delivered });
    if (arrives) await expect.poll(async () => (await ask(1))[arrives] - before[arrives], POLL).toBe(count);
    for (const i of [0, 1, 2]) expect((await ask(i)).doubts).toEqual([]);
  });
});

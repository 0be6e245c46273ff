import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import type { Cluster } from 'hearsay';
import { expect, it, onTestFinished } from 'vitest';
import { nextEvent, startNode, untilMembers } from '../helpers/clusters.ts';
import { repoPath } from '../helpers/files.ts';
import { LONG } from '../helpers/long.ts';

const BLOCK_MS = 5000;
const REPEATS = 8;

/** Starts the member "busy" in a process that joins the watchers. `block` resolves when its program runs again. */
async function startBlocker(watchers: readonly Cluster[], ...args: string[]) {
  const accusations: string[] = [];
  for (const watcher of watchers) {
    for (const event of ['suspect', 'dead', 'leave'] as const)
      watcher.on(event, (member) => accusations.push(`${event} ${member.name}`));
  }
  const command = [repoPath('test/helpers/blocker.mjs'), watchers[0].self.address, ...args];
  const child = spawn(process.execPath, command, { stdio: ['pipe', 'pipe', 'inherit'] });
  const exited = once(child, 'exit');
  onTestFinished(async () => {
    child.stdin.end('exit\n');
    await exited;
  });
  const lines = createInterface({ input: child.stdout });
  await once(lines, 'line');
  await Promise.all(watchers.map((watcher) => untilMembers(watcher, ({ length }) => length === watchers.length + 1)));
  const block = (ms: number): Promise<unknown> => {
    child.stdin.write(`block ${ms}\n`);
    return once(lines, 'line');
  };
  return { accusations, block };
}

// Guarantee member-4
it('a node whose program blocks for 5 s is shown as stalled, then as recovered, and is never suspected', async () => {
  const watchers = [await startNode('w1'), await startNode('w2')] as const;
  await watchers[1].join([watchers[0].self.address]);
  const { accusations, block } = await startBlocker(watchers);

  const stalls = watchers.map((watcher) => nextEvent(watcher, 'stall', (member) => member.name === 'busy'));
  const resumes = watchers.map((watcher) => nextEvent(watcher, 'resume', (member) => member.name === 'busy'));
  const unblocked = block(BLOCK_MS);
  for (const member of await Promise.all(stalls)) expect(member).toMatchObject({ status: 'alive', stalled: true });
  // Its process still answers while its application does not run.
  expect(await watchers[0].ping('busy')).toBeGreaterThan(0);
  expect(watchers[0].member('busy')).toMatchObject({ status: 'alive', stalled: true });
  for (const member of await Promise.all(resumes)) expect(member).toMatchObject({ status: 'alive', stalled: false });
  await unblocked;
  expect(accusations).toEqual([]);
  expect(watchers[1].member('busy')?.status).toBe('alive');
});

it('a node of the fast profile whose program blocks for 1 s again and again is never suspected', LONG, async () => {
  const watchers = [
    await startNode('w1', { profile: 'fast' }),
    await startNode('w2', { profile: 'fast' }),
    await startNode('w3', { profile: 'fast' }),
  ] as const;
  for (const watcher of watchers.slice(1)) await watcher.join([watchers[0].self.address]);
  const { accusations, block } = await startBlocker(watchers, 'fast');
  for (let times = 0; times < REPEATS; times++) await block(1000);
  expect(accusations).toEqual([]);
  expect(watchers.map((watcher) => watcher.member('busy')?.status)).toEqual(['alive', 'alive', 'alive']);
});

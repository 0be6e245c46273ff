// Replicated maps on machines whose clock is wrong or has stopped for a while.
import { spawn } from 'node:child_process';
import type { ClusterMap } from 'hearsay';
import { expect, it, vi } from 'vitest';
import { startNode } from '../../../helpers/clusters.ts';
import { repoPath } from '../../../helpers/files.ts';
import { LONG } from '../../../helpers/long.ts';

const SCRIPT = repoPath('test/helpers/clocked.mjs');
const TIMEOUT_MS = 20_000;

/**
 * Runs a node with such clocks. It ends after it has read the host's value and the host has its value.
 * Returns what it has read.
 */
async function runClocked(name: string, host: string, clocks: { sleptMs?: number; aheadMs?: number }): Promise<string> {
  const { sleptMs = 0, aheadMs = 0 } = clocks;
  const child = spawn(process.execPath, [SCRIPT, name, host, `${sleptMs}`, `${aheadMs}`], {
    stdio: ['ignore', 'pipe', 'inherit'],
    timeout: TIMEOUT_MS,
    killSignal: 'SIGKILL',
  });
  let output = '';
  for await (const text of child.stdout) output += text;
  return output;
}

async function startHost(): Promise<{ readonly address: string; readonly map: ClusterMap }> {
  const cluster = await startNode('host');
  const map = cluster.map('m', { antiEntropyIntervalMs: 200 });
  map.set('host', 'good morning');
  return { address: cluster.self.address, map };
}

it('a replicated map works as before after its machine has slept for an hour', LONG, async () => {
  const { address, map } = await startHost();
  expect(await runClocked('slept', address, { sleptMs: 3_600_000 })).toBe('good morning');
  expect(map.has('slept')).toBe(true);
});

it('a node whose clock is outvoted warns once, and its writes are accepted', LONG, async () => {
  const { address, map } = await startHost();
  const second = await startNode('second', { seeds: [address] });
  await second.map('m').synced();
  await vi.waitUntil(() => map.peers.length === 1, TIMEOUT_MS);
  const output = await runClocked('ahead', address, { aheadMs: 300_000 });
  expect(output).toMatch(/^HEARSAY_CLOCK_SKEW: the clock of this machine is 300 s ahead of [^\n]+\ngood morning$/);
  expect(map.has('ahead')).toBe(true);
});

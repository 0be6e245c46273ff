// @module-tag long
// The hosts of a singleton lose machines. A frozen process is as silent as a dead machine.
import { expect, it, onTestFinished } from 'vitest';
import { startNode } from '../../helpers/clusters.ts';
import { runMember } from './member.ts';

const PATIENCE = { timeout: 100_000, interval: 200 };

it('a singleton outlives one machine after another, and only pruning ends a minority', {
  timeout: 300_000,
}, async () => {
  const options = { profile: 'fast', tuning: { gossipToTheDeadMs: 1000 } } as const;
  const operator = await startNode('operator', options);
  const start = async (name: string) => {
    const host = runMember(
      { ...options, name, seeds: [operator.self.address] },
      `await cluster.singleton('one', { gain() {}, answer: () => cluster.name }).ready(); log('ready');`,
    );
    onTestFinished(() => host.signal('SIGKILL'));
    await host.until('ready', PATIENCE.timeout);
    return host;
  };
  const owner = async () => `${Buffer.from(await operator.singleton('one').ask('', { timeoutMs: PATIENCE.timeout }))}`;
  /** An aborted prune() only checks its names. */
  const isRemembered = (name: string) =>
    operator.admin.prune({ names: [name], signal: AbortSignal.abort() }).then(
      () => true,
      () => false,
    );
  const hosts = [];
  for (let i = 0; i < 5; i++) hosts.push(await start(`h${i}`));

  for (const i of [4, 3]) {
    hosts[i].signal('SIGSTOP');
    await expect.poll(() => operator.member(`h${i}`), PATIENCE).toBeUndefined();
    await expect.poll(() => isRemembered(`h${i}`), PATIENCE).toBe(false);
  }
  hosts[0].signal('SIGSTOP');
  await expect.poll(() => operator.member('h0'), PATIENCE).toBeUndefined();
  expect(await owner()).toBe('h1');

  hosts.push(...(await Promise.all(['h5', 'h6', 'h7'].map(start))));
  await expect.poll(() => isRemembered('h0'), PATIENCE).toBe(false);
  for (const host of hosts.slice(5)) host.signal('SIGSTOP');
  await hosts[1].until('HEARSAY_NO_QUORUM', PATIENCE.timeout);
  await expect.poll(() => operator.members({ all: true }).length, PATIENCE).toBe(3);
  await (await start('h8')).until('HEARSAY_NO_QUORUM', PATIENCE.timeout);
  expect((await operator.singleton('one').status()).unavailable).toBe(1);
  expect(await operator.admin.prune()).toBe(3);
  expect(await owner()).toBe('h1');
});

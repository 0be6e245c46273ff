// An agent beside hosts of shards, seen in Chromium and with `hearsay shards`.
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { Cluster } from 'hearsay';
import { expect, test } from 'vitest';
import { accessibilityComplaints, openBrowser, openPage } from '../../../agent/dashboard/browser.ts';
import { freePort, runChild } from '../../helpers/children.ts';
import { bench } from '../../helpers/harness.ts';
import { AgentProcess } from '../agent-process.ts';

const { cleanup } = bench();
const PICTURES = 'out/interop/dashboard';

test('the dashboard and `hearsay shards` show who has what, what is moving and what is wrong', {
  timeout: 120_000,
}, async () => {
  const [gossip, http] = [await freePort(), await freePort()];
  let finishLose = (): void => {};
  const slowLose = new Promise<void>((resolve) => {
    finishLose = resolve;
  });
  const hosts: Cluster[] = [];
  for (const name of ['web-1', 'web-2', '<b>web-3']) {
    const host = await Cluster.start({ name, bind: '127.0.0.1:0', seeds: hosts.map(({ self }) => self.address) });
    cleanup.add(() => host.stop());
    hosts.push(host);
  }
  for (const host of hosts) {
    host.shards('carts', { gain: () => undefined, lose: () => slowLose });
    host.singleton('billing', { gain: () => undefined });
  }
  const [first] = hosts as [Cluster];
  const agent = await AgentProcess.start(
    'ops',
    '--bind',
    `127.0.0.1:${gossip}`,
    '--http',
    `${http}`,
    '--join',
    first.self.address,
  );
  cleanup.add(() => agent.stop());
  await Promise.all([first.shards('carts').settled(), first.singleton('billing').settled()]);
  const browser = await openBrowser();
  cleanup.add(() => browser.close());
  const { page, complaints } = await openPage(browser, `http://127.0.0.1:${http}/#shards`);
  await page.getByText('settled', { exact: true }).nth(1).waitFor();
  expect(await page.getByRole('link', { name: '<b>web-3' }).count()).toBe(2);

  const hearsay = (...args: string[]) =>
    runChild(
      'env',
      [`XDG_RUNTIME_DIR=${join(agent.socket, '../..')}`, process.execPath, 'dist/cli/main.js', ...args],
      30_000,
    );
  const { stdout, code } = await hearsay('shards');
  expect(code).toBe(0);
  const id = first.shards('carts').shardOf('user-17');
  const owner = (await first.shards('carts').status()).hosts.find(({ open }) => open.includes(id))?.name;
  expect((await hearsay('shards', 'carts', '--key', 'user-17')).stdout).toBe(`shard ${id} on ${owner}\n`);
  expect([(await hearsay('shards', 'none')).code, (await hearsay('shards', '--key', 'a')).code]).toEqual([1, 2]);
  expect(stdout).toMatch(/^billing: singleton, settled\n/);
  expect(stdout).toMatch(/\ncarts: 256 shards, settled\n {2}<b>web-3 +serving +\d+ open\n/);

  expect((await hearsay('drain', 'web-1', '--shards')).stdout).toMatch(/\d+ shards moving/);
  // The row of the singleton may say the same for a moment.
  await page.getByRole('row', { name: /web-1 draining \d{2,} .*to web-2/ }).waitFor();
  mkdirSync(PICTURES, { recursive: true });
  await page.screenshot({ path: `${PICTURES}/shards.png` });
  finishLose();
  await first.shards('carts').settled();

  const [, second, third] = hosts as [Cluster, Cluster, Cluster];
  const metrics = async () => (await fetch(`http://127.0.0.1:${http}/metrics`)).text();
  second.singleton('report', { quorum: 2, gain: () => undefined });
  await page.getByRole('heading', { name: /^report has no owner\./ }).waitFor();
  await page.waitForFunction(() => document.title.startsWith('report has no owner.'));
  expect(await hearsay('shards')).toMatchObject({ code: 1, stderr: 'hearsay: report has no owner\n' });
  expect(await metrics()).toContain('\nhearsay_shards_unavailable{name="report"} 1\n');
  third.singleton('report', { quorum: 2, gain: () => undefined });
  await page.getByRole('heading', { name: /^Healthy/ }).waitFor();

  const rooms = third.shards('rooms', { gain: () => undefined, lose: () => 'state' });
  await rooms.settled();
  await rooms.drain();
  await page.getByRole('heading', { name: /rooms has lost state/ }).waitFor();
  await page.getByText('<b>web-3 has discarded the state of 256 shards.').waitFor();
  expect(await hearsay('shards', 'rooms')).toMatchObject({ code: 1, stderr: expect.stringContaining('lost state') });
  expect(await metrics()).toContain('\nhearsay_shard_state_lost{name="rooms"} 1\n');
  expect(await accessibilityComplaints(page)).toEqual([]);
  await page.getByRole('link', { name: 'Events' }).click();
  await page.getByText('shards without an owner: report').waitFor();
  await page.getByText('discarded state: rooms, 256 shards').waitFor();
  await page.screenshot({ path: `${PICTURES}/shard-events.png` });
  expect([...(await accessibilityComplaints(page)), ...complaints]).toEqual([]);
});

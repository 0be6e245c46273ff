// An agent beside hosts of shards, seen in Chromium and with `hearsay shards`.
import { mkdirSync } from 'node:fs';
import { Cluster } from 'hearsay';
import { expect, test } from 'vitest';
import { accessibilityComplaints, openBrowser, openPage } from '../dashboard/browser.ts';
import { AgentProcess } from './agent-process.ts';
import { freePort, runChild } from './children.ts';
import { bench } from './harness.ts';

const { cleanup } = bench();
const PICTURES = 'out/interop/dashboard';

test('the dashboard and `hearsay shards` show who has what, and what is moving', { timeout: 120_000 }, async () => {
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

  const { stdout } = await runChild(
    process.execPath,
    ['dist/cli/main.js', 'shards', '--http-addr', `127.0.0.1:${http}`],
    30_000,
  );
  expect(stdout).toMatch(/^billing: singleton, settled\n/);
  expect(stdout).toMatch(/\ncarts: 256 shards, settled\n {2}<b>web-3 +serving +\d+ open\n/);

  const drained = first.shards('carts').drain();
  await page.getByRole('row', { name: /web-1 draining .* to web-2/ }).waitFor();
  mkdirSync(PICTURES, { recursive: true });
  await page.screenshot({ path: `${PICTURES}/shards.png` });
  finishLose();
  await drained;
  expect([...(await accessibilityComplaints(page)), ...complaints]).toEqual([]);
});

// The dashboard of real agents says no more than they know.
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Cluster } from 'hearsay';
import { expect, test } from 'vitest';
import { AgentClient } from '../../../../src/agent/client.ts';
import { openBrowser, openPage, SLOW_BROWSER } from '../../../agent/dashboard/browser.ts';
import { freePort } from '../../helpers/children.ts';
import { bench } from '../../helpers/harness.ts';
import { AgentProcess } from '../agent-process.ts';

const { cleanup } = bench();

async function startAgent(name, ...args) {
  const [gossip, http] = [`127.0.0.1:${await freePort()}`, await freePort()];
  const agent = await AgentProcess.start(name, '--bind', gossip, '--http', `${http}`, ...args);
  cleanup.add(() => agent.stop());
  return { gossip, url: `http://127.0.0.1:${http}/`, client: AgentClient.ofSocket(agent.socket) };
}

async function browse(url) {
  const browser = await openBrowser();
  cleanup.add(() => browser.close());
  return (await openPage(browser, url)).page;
}

test(
  'failed instances are listed, also by an agent that starts later, until they are pruned',
  SLOW_BROWSER,
  async () => {
    const first = await startAgent('ip-10-0-12-101');
    const programs = [];
    for (const name of ['db-1', 'web-1']) {
      const program = await Cluster.start({ name, bind: '127.0.0.1:0', seeds: [first.gossip] });
      cleanup.add(() => program.stop());
      await program.registry().register({ name: 'payment-gateway', port: 8080 + programs.push(program) });
    }
    await programs[0].registry().register({ name: 'postgres', port: 5432 });
    await expect
      .poll(() => first.client.json('GET', '/v1/hearsay/services'), { timeout: 60_000 })
      .toMatchObject([{ passing: 2 }, { passing: 1 }]);
    const page = await browse(first.url);
    await programs[0].stop();
    await page.getByRole('heading', { name: 'postgres has no passing instance.' }).waitFor();
    await page.getByRole('button', { name: 'payment-gateway not all pass' }).waitFor();

    const later = await startAgent('ip-10-0-12-102', '--join', first.gossip);
    const services = await later.client.json('GET', '/v1/hearsay/services');
    expect(services.at(-1)).toMatchObject({ name: 'postgres', isDown: true, problems: [{ member: 'db-1' }] });
    expect(await (await fetch(`${later.url}metrics`)).text()).toContain(
      'hearsay_service_up{service_name="postgres"} 0',
    );

    await page.goto(later.url);
    await page.getByRole('heading', { name: 'postgres has no passing instance.' }).waitFor();

    await page.goto(first.url);
    await first.client.text('POST', '/v1/hearsay/prune');
    await page.getByRole('link', { name: 'db-1' }).click();
    await page.getByText('was pruned after a failure').waitFor();
    await later.client.text('POST', '/v1/hearsay/prune');
    expect(await later.client.json('GET', '/v1/hearsay/services')).toMatchObject([{ instances: 1 }]);
  },
);

test('a long value shows its size and its lines, and a removed token ends the live view', SLOW_BROWSER, async () => {
  const folder = mkdtempSync(join(tmpdir(), 'hearsay-tokens-'));
  cleanup.add(() => rmSync(folder, { recursive: true }));
  const [file, old, next] = [join(folder, 'tokens'), 'a'.repeat(32), 'b'.repeat(32)];
  writeFileSync(file, old, { mode: 0o600 });
  const { url, client } = await startAgent('ip-10-0-12-101', '--http-tokens', file);
  const value = `${'a line of a config\n'.repeat(17)}ending`;
  await client.text('PUT', '/v1/kv/config', { body: value });
  const page = await browse(`${url}#data`);
  const enter = async (token) => {
    await page.getByLabel('Token').fill(token);
    await page.keyboard.press('Enter');
  };
  await enter(old);
  expect(await page.locator('pre').textContent()).toBe(`${value.slice(0, 200)}…`);
  expect(await page.locator('pre').evaluate((one) => one.offsetHeight)).toBeGreaterThan(11 * 16);
  await page.getByRole('button', { name: 'Show all 329 B' }).click();
  expect(await page.locator('pre', { hasText: 'ending' }).textContent()).toBe(value);

  // A view that requests nothing, so that only the WebSocket can notice.
  await page.locator('nav a', { hasText: 'events' }).click();
  writeFileSync(file, next);
  await client.text('PUT', '/v1/agent/reload');
  await page.getByText('This token is not valid').waitFor();
  expect(await page.locator('.source').textContent()).toContain('Not live');
  await enter(`“${next}”`);
  await page.getByText('A token cannot contain the character “').waitFor();
  await page.reload();
  await enter(next);
  await page.getByText('● Live').waitFor();
  await page.route('**/v1/hearsay/services', (route) => route.abort());
  await page.locator('nav a', { hasText: 'services' }).click();
  await page.getByText('Failed to fetch. Trying again').waitFor();
});

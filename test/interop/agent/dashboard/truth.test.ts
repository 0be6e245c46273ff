// The dashboard of real agents says no more than they know.
import { spawn } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Cluster } from 'hearsay';
import { expect, test } from 'vitest';
import { AgentClient } from '../../../../src/agent/client.ts';
import { openBrowser, openPage, SLOW_BROWSER } from '../../../agent/dashboard/browser.ts';
import { ROOT, readText } from '../../../helpers/files.ts';
import { testFolder } from '../../../helpers/folders.ts';
import { freePort, stopChild } from '../../helpers/children.ts';
import { bench } from '../../helpers/harness.ts';
import { AgentProcess } from '../agent-process.ts';

const PICTURES = 'out/interop/dashboard';
const { cleanup } = bench();

async function startAgent(name, ...args) {
  const [gossip, http] = [`127.0.0.1:${await freePort()}`, await freePort()];
  const agent = await AgentProcess.start(name, '--bind', gossip, '--http', `${http}`, ...args);
  cleanup.add(() => agent.stop());
  return { agent, gossip, http, url: `http://127.0.0.1:${http}/`, client: AgentClient.ofSocket(agent.socket) };
}

async function browse(url, look?) {
  const browser = await openBrowser();
  cleanup.add(() => browser.close());
  return (await openPage(browser, url, look)).page;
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

    await page.goto(`${later.url}#services`);
    await page.getByRole('heading', { name: 'postgres has no passing instance. 1 of 4 members has failed.' }).waitFor();
    await page.getByRole('link', { name: 'db-1' }).first().click();
    await page.getByText(/^Declared dead at [\d:]+, .* ago\. .* before ip-10-0-12-102 started/).waitFor();
    await page.screenshot({ path: `${PICTURES}/earlier-details.png` });
    await page.locator('nav a', { hasText: 'failures' }).click();
    await page.getByRole('heading', { name: /^Suspicions since ip-10-0-12-102 started at / }).waitFor();
    await page.getByRole('button', { name: /^db-1 .* ago$/ }).waitFor();
    await page.screenshot({ path: `${PICTURES}/earlier-failures.png` });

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
    await page.locator('#token:focus').waitFor();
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

test('the only agent shows its tags, and the search finds addresses and tags', SLOW_BROWSER, async () => {
  const first = await startAgent('first', '--tag', 'role=web');
  const page = await browse(first.url, { width: 1024 });
  await page.getByRole('link', { name: 'first' }).click();
  await page.getByRole('definition').getByText('web').waitFor();
  await page.screenshot({ path: `${PICTURES}/alone.png` });
  const second = await startAgent('second', '--tag', 'rack=r7', '--join', first.gossip);
  for (const [text, name] of [
    ['Role=web', 'first'],
    ['r7', 'second'],
    [first.gossip, 'first'],
    [second.gossip, 'second'],
  ]) {
    await page.getByRole('searchbox').fill(text);
    await expect.poll(() => page.locator('td a').allTextContents(), { timeout: 60_000 }).toEqual([name]);
  }
});

test('a member that has crashed and is back has one account, with its time', SLOW_BROWSER, async () => {
  const first = await startAgent('a');
  const others = await Promise.all(['b', 'c', 'd'].map((name) => startAgent(name, '--join', first.gossip)));
  const all = [first, ...others];
  const victim = others.pop();
  const page = await browse(first.url);
  await page.getByText('4 of 4 asked agree').or(page.getByText('3 of 3 asked agree')).waitFor();
  await victim.agent.stop('SIGKILL');
  const seen = ({ client }) => client.json('GET', '/v1/hearsay/suspicions');
  const survivors = all.slice(0, -1);
  for (const one of survivors)
    await expect.poll(() => seen(one), { timeout: 60_000 }).toMatchObject([{ outcome: 'failed' }]);
  await startAgent('d', '--join', first.gossip);
  // Usually one of them has only been told of the death.
  for (const { url } of survivors) {
    const account = async () => {
      const text = await page.getByText(/^Declared dead at [\d:]+, .* ago\. (?!.* reported d dead)/).textContent();
      return text.replace(/, .*? ago/, '');
    };
    await page.goto(`${url}#members/d`);
    const inDetails = await account();
    await page.getByRole('button', { name: 'See the timeline' }).click();
    await page.getByRole('heading', { name: 'Why was d declared dead?' }).waitFor();
    expect(await account()).toBe(inDetails);
  }
});

test("the page works with a token behind the manual's nginx, which ends TLS", SLOW_BROWSER, async () => {
  const [folder, port, token] = [testFolder(), await freePort(), 'c'.repeat(32)];
  writeFileSync(join(folder, 'tokens'), token, { mode: 0o600 });
  const { http, gossip } = await startAgent('first', '--behind-proxy', '--http-tokens', join(folder, 'tokens'));
  const location = /```nginx\n(.*?)```/s.exec(readText('docs/api.md'))[1].replace('7380', `${http}`);
  const pem = join(ROOT, 'test/agent/localhost.pem');
  const temporary = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map((kind) => `${kind}_temp_path ${kind};`);
  writeFileSync(
    join(folder, 'nginx.conf'),
    `daemon off; master_process off; pid nginx.pid; events {}
    http {
      access_log off; ${temporary.join(' ')}
      server { listen 127.0.0.1:${port} ssl; ssl_certificate ${pem}; ssl_certificate_key ${pem}; ${location} }
    }`,
  );
  const program = join(process.env['INTEROP_NGINX'], 'usr/sbin/nginx');
  const nginx = spawn(program, ['-p', folder, '-c', 'nginx.conf', '-e', 'stderr'], { stdio: 'inherit' });
  cleanup.add(() => stopChild(nginx));
  await expect
    .poll(() => fetch(`http://127.0.0.1:${port}`).then(({ status }) => status), { timeout: 60_000 })
    .toBe(400);

  const page = await browse(`https://localhost:${port}/hearsay/`, { width: 320 });
  await page.getByText('Enter one to see the cluster.').waitFor();
  await page.locator('#token:focus').waitFor();
  await page.screenshot({ path: `${PICTURES}/token.png` });
  await page.keyboard.type(`Bearer ${token}\n`);
  await page.getByRole('heading', { name: 'This member is alone.' }).waitFor();
  // Only the WebSocket brings this.
  await startAgent('second', '--tag', 'rack=r7', '--join', gossip);
  await page.getByRole('heading', { name: 'Healthy, and everybody agrees.' }).waitFor();
  await page.getByRole('searchbox').fill('rack=r7');
  await expect.poll(() => page.locator('td a').allTextContents(), { timeout: 60_000 }).toEqual(['second']);
  expect(await page.locator('.source').textContent()).toContain('● Live');
});

import { join } from 'node:path';
import type { Browser } from 'playwright-core';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { openBrowser, openPage, SLOW_BROWSER } from '../../../agent/dashboard/browser.ts';
import { AgentProcess } from '../agent-process.ts';

const uws = process.env['INTEROP_UWS'];

describe.each(uws ? ['node', 'uws'] : ['node'])('the dashboard of a real cluster, served by %s', (server) => {
  let browser: Browser;
  const agents: AgentProcess[] = [];

  beforeAll(async () => {
    browser = await openBrowser();
  });
  afterAll(async () => {
    await browser.close();
    await Promise.all(agents.map((agent) => agent.stop()));
  });

  /** What an agent says in its log after some words. */
  async function wordAfter(agent: AgentProcess, words: string): Promise<string> {
    const line = await agent.log.wait(words, (one) => one.includes(words), 10_000);
    return new RegExp(`${words}(\\S+)`).exec(line)?.[1] ?? '';
  }

  test('a member that is killed is seen to fail, and the page says why', SLOW_BROWSER, async () => {
    const environment = uws ? [`NODE_PATH=${join(uws, 'node_modules')}`] : [];
    const args = ['--bind', '127.0.0.1:0', '--http-server', server];
    const first = await AgentProcess.startWith(environment, 'first', ...args);
    agents.push(first);
    const url = await wordAfter(first, 'dashboard: ');
    const address = await wordAfter(first, 'address=');
    const { page, complaints } = await openPage(browser, url);
    await page.getByRole('heading', { name: 'This member is alone.' }).waitFor();

    for (const name of ['second', 'third'])
      agents.push(await AgentProcess.start(name, '--bind', '127.0.0.1:0', '--http', 'off', '--join', address));
    await page.getByRole('heading', { name: 'Healthy, and everybody agrees.' }).waitFor();
    const row = page.getByRole('row', { name: 'third' });
    await row.getByText('alive').waitFor();

    await agents[2]?.stop('SIGKILL');
    await row.getByText('failed').waitFor();
    await page.getByRole('heading', { name: '1 of 3 members has failed.' }).waitFor();
    await row.getByRole('link', { name: 'third' }).click();
    await page.getByRole('heading', { name: 'Why was it declared dead?' }).waitFor();
    await page.getByRole('button', { name: 'See the timeline' }).click();
    await page.getByRole('heading', { name: 'Why was third declared dead?' }).waitFor();
    await page.getByText('Declared dead', { exact: true }).waitFor();
    await page.getByText('refused', { exact: true }).waitFor();
    expect(await page.locator('#view').textContent()).not.toMatch(/to answer|probed it/);
    expect(complaints).toEqual([]);
  });
});

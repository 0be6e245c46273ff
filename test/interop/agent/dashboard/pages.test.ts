import { readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { Browser, Page } from 'playwright-core';
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest';
import { VIEWS } from '../../../../src/agent/dashboard/state/route.ts';
import {
  accessibilityComplaints,
  type Look,
  openBrowser,
  openPage,
  SLOW_BROWSER,
} from '../../../agent/dashboard/browser.ts';
import { SyntheticCluster } from '../../../agent/dashboard/synthetic/cluster.ts';
import { type SyntheticServer, serveSynthetic } from '../../../agent/dashboard/synthetic/server.ts';

const DASHBOARD = fileURLToPath(new URL('../../../../dist/dashboard', import.meta.url));
const SIZES = [1, 3, 300, 10_000];

describe('the dashboard in Chromium, with a synthetic cluster', SLOW_BROWSER, () => {
  let browser: Browser;
  const clusters = new Map<number, { readonly cluster: SyntheticCluster; readonly server: SyntheticServer }>();
  const pages: Page[] = [];
  let complaints: (readonly string[])[] = [];

  beforeAll(async () => {
    browser = await openBrowser();
    for (const size of SIZES) {
      const cluster = new SyntheticCluster(size, Date.now());
      clusters.set(size, { cluster, server: await serveSynthetic(cluster, DASHBOARD) });
    }
  });
  afterAll(async () => {
    await browser.close();
    for (const { server } of clusters.values()) await server.close();
  });
  afterEach(async () => {
    for (const page of pages.splice(0)) await page.close();
    const all = complaints.flat();
    complaints = [];
    expect(all).toEqual([]);
  });

  const serverOf = (size: number) => clusters.get(size) as { cluster: SyntheticCluster; server: SyntheticServer };
  async function open(size: number, hash: string, look?: Look): Promise<Page> {
    const { server } = serverOf(size);
    const opened = await openPage(browser, `${server.url}#${hash}`, look);
    pages.push(opened.page);
    complaints.push(opened.complaints);
    await opened.page.waitForSelector('#view');
    return opened.page;
  }

  test('all its files are at most 60 KB compressed', () => {
    const packed = readdirSync(DASHBOARD).filter((name) => name.endsWith('.gz'));
    expect(packed.length).toBeGreaterThan(2);
    expect(packed.reduce((sum, name) => sum + statSync(join(DASHBOARD, name)).size, 0)).toBeLessThanOrEqual(60_000);
  });

  /** Goes through all views of one page, because a new page takes longer than all of them. */
  async function onEachView(page: Page, look: (view: string) => Promise<void>): Promise<void> {
    for (const view of VIEWS) {
      await page.locator('nav a', { hasText: view }).click();
      await page.waitForFunction(() => !document.body.textContent?.includes('Reading'));
      await look(view);
    }
  }

  test.each((['light', 'dark'] as const).flatMap((scheme) => [3, 10_000].map((size) => [scheme, size] as const)))(
    'axe-core finds nothing on any view in the %s scheme with %i members',
    async (scheme, size) => {
      const page = await open(size, 'members', { scheme });
      await onEachView(page, async (view) => {
        expect(await accessibilityComplaints(page), view).toEqual([]);
      });
    },
  );

  test.each(SIZES)('no view is wider than a phone with %i members', async (size) => {
    const page = await open(size, 'members', { width: 360, height: 740, isPhone: true });
    await onEachView(page, async (view) => {
      expect(await page.evaluate(() => document.documentElement.scrollWidth), view).toBe(360);
    });
  });

  test('long names of members push nothing aside', async () => {
    const cluster = new SyntheticCluster(3, Date.now());
    for (const member of cluster.members)
      Object.assign(member, { name: `recommendations-7f9c6d8b5c-x2x4z.${member.name}.internal` });
    const server = await serveSynthetic(cluster, DASHBOARD);
    const { page } = await openPage(browser, server.url, { width: 1100 });
    const rightOf = (part: string) => page.locator(part).evaluate((one) => one.getBoundingClientRect().right);
    for (const view of ['members', 'spread']) {
      await page.locator('nav a', { hasText: view }).click();
      await page.locator('.few').waitFor();
      expect(await rightOf('.few')).toBeLessThanOrEqual(await rightOf('.view .cols > div'));
    }
    expect(await rightOf('nav a:last-child')).toBeLessThanOrEqual(await rightOf('nav'));
    await page.close();
    await server.close();
  });

  /** Pixels of the field that have the colour of failed members. */
  const redPixels = (page: Page): Promise<number> =>
    page.evaluate(() => {
      // Members that are not alive lie on the second canvas.
      const marks = document.querySelectorAll('canvas')[1] as HTMLCanvasElement;
      const { width, height } = marks;
      // The page's own canvas is not made for reading.
      const copy = new OffscreenCanvas(width, height).getContext('2d', { willReadFrequently: true });
      copy?.drawImage(marks, 0, 0);
      const data = copy?.getImageData(0, 0, width, height).data ?? [];
      let count = 0;
      for (let i = 0; i < data.length; i += 4) if (data[i] === 0xb0 && data[i + 1] === 0x1e) count++;
      return count;
    });
  const failed = (page: Page, count: number) =>
    page.locator('.counts button', { hasText: 'failed' }).getByText(`${count}`, { exact: true }).waitFor();

  test('the cell of a member that fails turns, and turns back when it is there again', async () => {
    const { cluster, server } = serverOf(300);
    const page = await open(300, 'members', { isStill: true });
    await failed(page, 1);
    const before = await redPixels(page);
    const id = cluster.members.findIndex(({ name }) => name === 'api-7.eu-west');
    cluster.flip([id], 'f', Date.now());
    server.tell();
    await failed(page, 2);
    expect(await redPixels(page)).toBe(2 * before);
    cluster.flip([id], 'a', Date.now());
    server.tell();
    await failed(page, 1);
    expect(await redPixels(page)).toBe(before);
  });

  test('a death that a repair brought is traced to its declarer, which is asked until it answers', async () => {
    const page = await open(300, 'members');
    const all = serverOf(300).cluster.suspicions(Date.now());
    const { id, name, startedAt } = all.find(({ outcome }) => outcome === 'failed');
    const heard = (by) => {
      const steps = [{ afterMs: 0, kind: 'failed', by, leftMs: 0 }];
      return { id, name, startedAt, longestMs: 0, shortestMs: 0, outcome: 'failed', steps };
    };
    const answers = { repairer: heard('watcher'), watcher: null };
    await page.route('**/suspicions', (route) => route.fulfill({ json: [heard('repairer')] }));
    await page.route('**/suspicions/*', (route) => {
      const at = new URL(route.request().url()).searchParams.get('at');
      return route.fulfill({ contentType: 'application/json', body: JSON.stringify(answers[at]) });
    });
    await page.getByRole('navigation').getByRole('link', { name: 'failures' }).click();
    await page.getByText('watcher does not answer, or has no record of the suspicion.').waitFor();
    expect(await page.locator('.why').textContent()).not.toMatch(/(repairer|watcher) declared|Declared dead by/);

    const steps = [{ afterMs: 0, kind: 'unanswered', by: 'watcher', leftMs: 140 }, ...heard('watcher').steps];
    answers.watcher = { ...heard('watcher'), hasCrashed: true, steps };
    await page.getByText(`The process of ${name} has crashed: watcher saw its connection close`).waitFor();
    expect(await page.getByText('This is what').allTextContents()).toEqual(['This is what watcher saw.']);
  });

  test('the keyboard leads through the views and to the members that are not alive', async () => {
    const page = await open(300, 'members');
    await page.locator('.cells').waitFor();
    await page.keyboard.press('n');
    const said = page.locator('.field [aria-live]');
    await said.getByText(/failed|left/).waitFor();
    const [first = ''] = ((await said.textContent()) ?? '').split(',');
    await page.keyboard.press('Enter');
    await page.getByRole('heading', { name: first }).waitFor();
    await page.keyboard.press('Escape');
    await page.getByRole('heading', { name: 'Worth a look' }).waitFor();
    for (const [i, view] of VIEWS.entries()) {
      await page.keyboard.press('1234567890-'[i]);
      await page.locator('nav a[aria-current]', { hasText: view }).waitFor();
    }
    await page.keyboard.press(String(VIEWS.indexOf('events') + 1));
    await page.getByRole('button', { name: 'Pause' }).waitFor();
    await page.keyboard.press('p');
    await page.getByRole('button', { name: 'Continue' }).waitFor();
    await page.keyboard.press('/');
    await page.keyboard.type('db-4.us-east');
    await expect.poll(() => page.locator('.stream li').count()).toBe(2);
  });

  test('the table has every member, although only the rows in the window are on the page', async () => {
    const page = await open(10_000, 'members');
    const last = serverOf(10_000).cluster.members.at(-1)?.name ?? '';
    await page.getByRole('button', { name: 'Table' }).click();
    expect(await page.locator('table').getAttribute('aria-rowcount')).toBe('10001');
    expect(await page.locator('tbody tr').count()).toBeLessThan(120);
    await page.evaluate(() => scrollTo(0, document.body.scrollHeight));
    await page.getByRole('link', { name: last, exact: true }).waitFor();
  });

  test('a search shows where a member is', async () => {
    const page = await open(10_000, 'members');
    await page.keyboard.press('/');
    await page.keyboard.type('db-100.eu-west');
    await page.getByRole('button', { name: 'Table' }).click();
    await expect.poll(() => page.locator('tbody tr').count()).toBe(1);
  });

  test('what is pressed does not move away while it is pressed', async () => {
    const { cluster, server } = serverOf(3);
    const page = await open(3, 'events');
    const first = page.locator('.stream a').first();
    await first.hover();
    // Changes are held for a second only, which a busy machine may need for this test.
    await page.clock.install({ time: 0 });
    await page.clock.pauseAt(3_600_000);
    await page.mouse.down();
    const count = await page.locator('.stream li').count();
    const name = (await first.textContent()) ?? '';
    const other = cluster.members.find((member) => member.name !== name)?.name ?? '';
    cluster.fail(other, Date.now());
    server.tell();
    // The page has got the change when the agent has the answer to a later question.
    await page.evaluate(() => fetch('v1/hearsay/maps').then((response) => response.text()));
    expect(await page.locator('.stream li').count()).toBe(count);
    await page.mouse.up();
    await page.clock.resume();
    await page.getByRole('heading', { name }).waitFor();
  });

  test('a rumor is seen to spread, and without motion it is complete at once', async () => {
    const page = await open(300, 'spread', { isStill: true });
    await page.getByRole('button', { name: 'Send a test rumor' }).click();
    await page.getByText(/^Everybody knew after/).waitFor();
    const moving = await open(300, 'spread');
    await moving.getByRole('button', { name: 'Send a test rumor' }).click();
    await moving.getByText(/^\d+ % know after/).waitFor();
    await moving.getByText(/^Everybody knew after/).waitFor();
  });

  test('a page that hears nothing says since when, and recovers', async () => {
    const cluster = new SyntheticCluster(3, Date.now());
    const server = await serveSynthetic(cluster, DASHBOARD);
    const { page } = await openPage(browser, server.url);
    pages.push(page);
    await page.getByText('Healthy, and everybody agrees.').waitFor();
    server.setBroken(true);
    await page.getByText(/^Last heard \d+ s ago\.$/).waitFor();
    await page.getByText('web-1.eu-west does not answer this page').waitFor();
    expect(await page.title()).toMatch(/^Last heard/);
    server.setBroken(false);
    await page.getByText('Healthy, and everybody agrees.').waitFor();
    await page.close();
    await server.close();
  });

  test('an agent that wants a token gets it from the reader', async () => {
    const cluster = new SyntheticCluster(3, Date.now());
    const server = await serveSynthetic(cluster, DASHBOARD, { token: 'secret' });
    const { page } = await openPage(browser, server.url);
    pages.push(page);
    await page.getByLabel('Token').fill('secret');
    await page.keyboard.press('Enter');
    await page.getByText('Healthy, and everybody agrees.').waitFor();
    await page.close();
    await server.close();
  });
});

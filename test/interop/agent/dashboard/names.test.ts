// Names as cloud hosts, Kubernetes and Java services have them, and what an operator does with a mouse and keys.
import { mkdirSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import type { Browser } from 'playwright-core';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { openBrowser, openPage, SLOW_BROWSER } from '../../../agent/dashboard/browser.ts';
import { SyntheticCluster } from '../../../agent/dashboard/synthetic/cluster.ts';
import { serveSynthetic } from '../../../agent/dashboard/synthetic/server.ts';

const DASHBOARD = fileURLToPath(new URL('../../../../dist/dashboard', import.meta.url));
const PICTURES = 'out/interop/dashboard';
const SERVICES = ['NotificationDispatcherService', 'payment_gateway_service'];
const TAGS = { 'app.kubernetes.io/name': 'checkout', 'app.kubernetes.io/version': '2027.1.4', started: '1799' };
const hostName = (i) => `ip-10-0-12-${101 + i}${i % 2 ? '.eu-west-1.compute.internal' : ''}`;

const topic = { topic: 'orders.eu-west-1.created', perSecond: 1200, subscribers: 12, sent: 12_345_678, gaps: 3 };
const warning = { code: 'HEARSAY_MESSAGES_DROPPED', count: 2, message: 'the program is too slow', agoMs: 5000 };
const PROGRAMS = {
  ...{ living: 3, jobReports: 2, silent: [hostName(3)], allTopics: topic, topics: [topic] },
  members: [1, 2].map((i) => ({
    name: hostName(i),
    version: '0.10.0',
    backend: 'native',
    warnings: i > 1 ? [warning] : [],
  })),
  jobs: [
    {
      name: 'invoices.render',
      waiting: 118_000,
      oldestWaitingMs: 420_000,
      running: 4,
      slots: 4,
      finished: 9,
      failed: 0,
      repeated: 0,
    },
  ],
};
const SHARDS = {
  ...{ name: 'shopping_carts', isSingleton: false, count: 2, isSettled: false, unavailable: 0 },
  hosts: [
    { name: hostName(1), state: 'draining', open: [0], moving: [{ id: 1, phase: 'offered', target: hostName(3) }] },
  ],
};

describe('the dashboard with real names', SLOW_BROWSER, () => {
  let browser: Browser;
  beforeAll(async () => {
    browser = await openBrowser();
    mkdirSync(PICTURES, { recursive: true });
  });
  afterAll(() => browser.close());

  async function open(size, hash, width = 1024) {
    const cluster = new SyntheticCluster(size, Date.now());
    for (const [i, member] of cluster.members.entries()) Object.assign(member, { name: hostName(i) });
    const server = await serveSynthetic(cluster, DASHBOARD);
    const { page, complaints } = await openPage(browser, `${server.url}#${hash}`, { width, height: 740 });
    onTestFinished(async () => {
      await page.close();
      await server.close();
      expect(complaints).toEqual([]);
    });
    await page.locator('.counts button').first().waitFor();
    const answer = (path, json) =>
      page.route(`**/v1/hearsay/${path}`, (route) =>
        route.fulfill({ json: json(new URL(route.request().url()).searchParams) }),
      );
    const show = (view) => page.locator('nav a', { hasText: view }).click();
    const fail = (id) => {
      cluster.flip([id], 'f', Date.now());
      server.tell();
    };
    return { cluster, server, page, answer, show, fail };
  }

  const instance = (service, more) => ({
    ...{ service, id: `${hostName(1)}/${service}:8080`, member: hostName(1), address: '10.0.12.102', port: 8080 },
    ...{ status: 'critical', since: 0, tags: [], ...more },
  });
  const serviceOf = (name, problems) => ({ name, isDown: false, instances: 3, passing: 1, zones: ['a'], problems });
  const suspicion = (id, agoMs, outcome) => ({
    ...{ id, name: hostName(id), startedAt: Date.now() - agoMs, longestMs: 9000, shortestMs: 3000, outcome },
    steps: [
      { afterMs: 0, kind: 'unanswered', by: hostName(3), leftMs: 9000 },
      { afterMs: 5000, kind: outcome, by: hostName(3), leftMs: 0 },
    ],
  });
  const entry = (key, text) => ({ key, text, bytes: text.length, by: hostName(1), at: Date.now() });

  /** The texts that are clipped, or that reach beyond the window. */
  const misfits = (page) =>
    page.evaluate(() =>
      [...document.querySelectorAll('main *, .source *, nav a')]
        .filter((one) => one.checkVisibility() && !one.closest('.hidden, .matrix-box, td > svg'))
        .filter(
          (one) =>
            one.getBoundingClientRect().right > innerWidth ||
            (getComputedStyle(one).overflowX === 'hidden' && one.scrollWidth > one.clientWidth),
        )
        .map((one) => one.textContent),
    );

  test.each([
    [320, 5],
    [390, 5],
    [390, 60],
    [1024, 5],
    [1024, 60],
  ])('no name is cut at %i px with %i members', async (width, size) => {
    const { cluster, page, answer, show } = await open(size, 'members', width);
    const look = async (name) => {
      await page.waitForFunction(() => !document.body.textContent.includes('Reading'));
      await page.screenshot({ path: `${PICTURES}/${width}-${size}-${name}.png`, fullPage: size === 5 });
      expect.soft(await misfits(page), name).toEqual([]);
    };
    const widthOf = async (locator) => (await locator.first().boundingBox()).width;
    await answer('member/*', () => ({ ...cluster.details(hostName(3), Date.now()), tags: TAGS }));
    await answer('services', () =>
      SERVICES.map((name) => serviceOf(name, [instance(name), instance(name, { id: 'b' })])),
    );
    await answer('suspicions', () => [suspicion(1, 60_000, 'failed')]);
    await answer('maps/*', () => ({ entries: [entry('config/checkout/db', 'x'.repeat(200))], isMore: false }));
    const tagged = instance(SERVICES[0], { tags: ['canary'] });
    await answer('services/*', () => ({ name: SERVICES[0], isDown: false, instances: [tagged] }));
    await answer('programs', () => PROGRAMS);
    await answer('shards', () => [SHARDS]);
    await look('members');
    if (size > 40) {
      await page.getByRole('button', { name: 'Table' }).click();
      await look('table');
      const heights = await page.locator('tr:has(td)').evaluateAll((rows) => rows.map((row) => row.offsetHeight));
      expect(new Set(heights).size).toBe(1);
    }

    await page.locator('td a').nth(4).click();
    await page.getByText('app.kubernetes.io/version').waitFor();
    await page.locator('aside h2:focus').waitFor();
    const { y } = await page.locator('aside h2').first().boundingBox();
    expect(y >= 0 && y < 540).toBe(true);
    await look('details');

    await show('services');
    await page.getByRole('button', { name: 'why?' }).first().click();
    expect(await widthOf(page.locator('pre'))).toBeGreaterThan(200);
    await look('services');
    await page.getByRole('link', { name: SERVICES[0] }).click();
    await page.getByText('canary').waitFor();
    await look('instances');
    await show('data');
    expect(await widthOf(page.getByText('config/checkout/db'))).toBeGreaterThan(120);
    await page.getByRole('link', { name: hostName(1) }).waitFor();
    await look('data');
    for (const view of ['failures', 'events', 'network', 'traffic', 'jobs', 'shards', 'programs']) {
      await show(view);
      await look(view);
    }
    const { height } = await page.getByRole('link', { name: hostName(1) }).boundingBox();
    expect(height).toBeLessThanOrEqual(40);
    await show('spread');
    await page.getByRole('button', { name: 'Send a test rumor' }).click();
    await page.locator('.curve').waitFor();
    await look('spread');
  });

  test('a press that never ends, as for a context menu, does not freeze the page', async () => {
    const { page, fail } = await open(5, 'members');
    await page.dispatchEvent('main', 'pointerdown', { button: 2 });
    fail(1);
    await page
      .getByRole('row', { name: hostName(1) })
      .getByText('failed')
      .waitFor();
  });

  test('Failures opens the record that was chosen, and no other', async () => {
    const { page, answer, show } = await open(5, 'members');
    const all = [suspicion(1, 60_000, 'failed'), suspicion(2, 60_100, 'failed'), suspicion(1, 600_000, 'answered')];
    await answer('suspicions', () => all);
    await show('failures');
    await page.locator('button.is-answered', { hasText: hostName(1) }).click();
    await page.getByText('It was never declared dead.').waitFor();
    await page.locator('button.is-failed', { hasText: hostName(2) }).click();
    for (const name of [hostName(1), hostName(2)]) {
      await page.getByRole('button', { name, exact: true }).click();
      await page.getByRole('heading', { name: `Why was ${name} declared dead?` }).waitFor();
    }
    await page.evaluate((name) => location.assign(`#failures/${name}`), hostName(4));
    await page.getByRole('heading', { name: `No suspicion of ${hostName(4)} ` }).waitFor();
    expect(await page.locator('.reason').count()).toBe(0);
  });

  test('a small cluster has a visible search and the keys of a large one', async () => {
    const { page, show, fail } = await open(5, 'members');
    const focused = () => page.evaluate(() => document.activeElement.textContent);
    const names = await page.locator('td a').allTextContents();
    await page.keyboard.press('ArrowDown');
    await page.keyboard.press('ArrowDown');
    expect(await focused()).toBe(names[1]);
    fail(4);
    await page.locator('a[data-state=f]', { hasText: hostName(4) }).waitFor();
    await page.keyboard.press('n');
    expect(await focused()).toBe(hostName(4));
    await page.keyboard.press('/');
    expect(await page.locator('.search:focus').count()).toBe(1);
    await show('traffic');
    await page.keyboard.press('/');
    await page.locator('.search:focus').fill('12-103');
    await show('members');
    await page.locator('.few').waitFor();
    expect(await page.getByRole('searchbox').inputValue()).toBe('12-103');
  });

  test('Spread does not wait for a member that has left, and details hide the internal tag', async () => {
    const { cluster, server, page, answer, show } = await open(5, 'spread');
    cluster.flip([2], 'l', Date.now());
    server.tell();
    await page.getByRole('link', { name: hostName(2) }).waitFor({ state: 'detached' });
    await answer('member/*', () => ({ ...cluster.details(hostName(0), Date.now()), tags: TAGS }));
    await show('members');
    await page.getByRole('link', { name: hostName(0) }).click();
    await page.getByText('app.kubernetes.io/name').waitFor();
    expect(await page.locator('dt').allTextContents()).not.toContain('started');
  });

  test('further pages of a map stay after a write', async () => {
    const { page, answer, show } = await open(5, 'members');
    let version = 1;
    await answer('maps', () => [{ name: 'm', keys: 2, bytes: 9, compared: 0, same: 0, lastChangeAt: version }]);
    await answer('maps/*', (query) => ({
      entries: [query.get('after') ? entry('b', `second ${version}`) : entry('a', 'first')],
      isMore: !query.get('after'),
    }));
    await show('data');
    await page.getByRole('button', { name: 'Show more' }).click();
    await page.getByText('second 1').waitFor();
    version++;
    await page.getByText('second 2').waitFor();
  });

  test('instances without a port differ, and one that recovers loses its error', async () => {
    const { page, answer } = await open(5, 'members');
    const [name] = SERVICES;
    const all = ['mail', 'push'].map((id) => instance(name, { id: `${hostName(1)}/${name}:0/${id}`, port: 0 }));
    await answer('services', () => [serviceOf(name, [])]);
    await answer('services/*', () => ({ name, isDown: false, instances: all }));
    await page.evaluate((item) => location.assign(`#services/${item}`), name);
    await page.getByRole('row', { name: '(push) fails' }).getByRole('button', { name: 'why?' }).click();
    await page.locator('pre').waitFor();
    all[1].status = 'passing';
    await page.getByText('(push) passes').waitFor();
    expect(await page.locator('pre').count()).toBe(0);
  });
});

// An agent beside programs with topics and actors, seen in Chromium and with the commands.
import { Cluster } from 'hearsay';
import { actors } from 'hearsay/actors';
import { expect, onTestFinished, test } from 'vitest';
import { accessibilityComplaints, openBrowser, openPage, SLOW_BROWSER } from '../../../agent/dashboard/browser.ts';
import { Machine } from '../../../cli/machine.ts';

const PICTURES = 'out/interop/dashboard';
const MARKUP = '<img src=x onerror=alert(1)>';
const quiet = { debug() {}, info() {}, warn() {}, error() {} };

test('an operator sees topics, failing calls, lost actors, backends and warnings', SLOW_BROWSER, async () => {
  // With `lan`, the start of a browser on a busy machine does not look like a failure.
  const common = { bind: '127.0.0.1:0', profile: 'lan', logger: quiet } as const;
  const a = await Cluster.start({ ...common, name: 'web-1' });
  const b = await Cluster.start({ ...common, name: 'web-2', backend: 'js', seeds: [a.self.address] });
  const machine = new Machine();
  const browser = await openBrowser();
  onTestFinished(() => Promise.all([a.stop(), b.stop(), machine.end(), browser.close()]));
  const methods = { add: (cart) => ++cart.count, fail: () => Promise.reject(new Error(MARKUP)) };
  const [carts] = [a, b].map((host) => actors(host, 'carts', { init: () => ({ count: 0 }), methods }));
  const agent = await machine.agent('ops', '--join', a.self.address, '--profile', 'lan');
  const [url] = /http:\/\/127[\d.:]+/.exec(agent.output);
  await carts.shards.settled();

  const follower = machine.start(['topics', '--follow', MARKUP]);
  await follower.until('following');
  await a.broadcast('red\u001b[31m\nline', { topic: MARKUP });
  await a.broadcast(Uint8Array.of(255, 0), { topic: MARKUP });
  await follower.until('web-1  (base64) /wA=');
  expect(follower.output).toMatch(/Z {2}web-1 {2}red.+\[31m.+line\n/);
  expect(follower.output).not.toContain('\u001b');
  await follower.stop();
  expect([await follower.ended(), (await machine.run(['topics', '--follow'])).code]).toEqual([0, 2]);

  b.subscribe('orders', () => {});
  let turn = 0;
  const work = setInterval(() => {
    const cart = carts.get(`user-${turn++ % 100}`);
    void Promise.allSettled([a.broadcast('x', { topic: 'orders' }), cart.add(), cart.fail()]);
  }, 50);
  onTestFinished(() => clearInterval(work));
  const { page, complaints } = await openPage(browser, `${url}/#programs`);
  await page.getByRole('heading', { name: /^carts fails 50 % of its calls/ }).waitFor();
  await page.getByRole('row', { name: /^orders [1-9][\d.]* 1 [\d,]+ 0$/ }).waitFor();
  await page.getByRole('cell', { name: MARKUP, exact: true }).waitFor();
  await page.getByRole('row', { name: /^web-2 \d\S+ js HEARSAY_.*<img/ }).waitFor();
  expect([await page.locator('img').count(), await accessibilityComplaints(page)]).toEqual([0, []]);
  await page.screenshot({ path: `${PICTURES}/programs.png` });
  expect((await machine.run(['topics'])).output).toMatch(/^orders +[1-9][\d.]* +1 +\d+ +0$/m);
  for (const args of [[], ['web-2']])
    expect((await machine.run(['programs', ...args])).output).toMatch(/^web-2 +\d\S+ +js +HEARSAY_/m);
  expect(await machine.run(['shards'])).toEqual({ code: 1, output: expect.stringMatching(/fails \d+ % of its calls/) });

  const phone = await openPage(browser, `${url}/#programs`, { width: 390, scheme: 'dark', isPhone: true });
  await phone.page.getByText('orders').waitFor();
  await phone.page.screenshot({ path: `${PICTURES}/programs-phone.png` });
  expect(await phone.page.evaluate(() => document.documentElement.scrollWidth)).toBe(390);
  await page.getByRole('link', { name: 'web-2' }).click();
  await page.getByText(/js backend/).waitFor();

  await b.stop();
  await page.getByRole('link', { name: 'Shards' }).click();
  await page.getByText(/web-2 has failed, and the actors of its \d+ shards are lost/).waitFor();
  await page.getByRole('heading', { name: /carts has lost state/ }).waitFor();
  await page.screenshot({ path: `${PICTURES}/actors.png` });
  expect(await (await fetch(`${url}/metrics`)).text()).toContain('\nhearsay_shard_state_lost{name="carts"} 1\n');

  clearInterval(work);
  await page.getByRole('link', { name: 'Members' }).click();
  await page.locator('h1 .warn', { hasText: 'Shards work again, but carts has lost state.' }).waitFor();
  await page.getByRole('button', { name: /^carts has lost state/ }).waitFor();

  a.map('flags').set('beta', 'on');
  await page.getByRole('link', { name: 'Data' }).click();
  await page
    .getByRole('row', { name: /^flags at other members/ })
    .getByRole('button')
    .click();
  await page.getByRole('row', { name: /^beta on/ }).waitFor();
  expect([...(await accessibilityComplaints(page)), ...complaints]).toEqual([]);
});

// An agent beside a sender and a worker of jobs, seen in Chromium and with `hearsay jobs`.
import { Cluster } from 'hearsay';
import { jobs } from 'hearsay/jobs';
import { expect, onTestFinished, test } from 'vitest';
import { accessibilityComplaints, openBrowser, openPage, SLOW_BROWSER } from '../../../agent/dashboard/browser.ts';
import { Machine } from '../../../cli/machine.ts';

const PICTURES = 'out/interop/dashboard';
const MARKUP = `<img src=x onerror=alert(1)>\u001b[31m${'W'.repeat(30)}`;

test('an operator sees jobs and slots, and is told when the figures lack a member', SLOW_BROWSER, async () => {
  // With `lan`, the start of a browser on a busy machine does not look like a failure.
  const common = { bind: '127.0.0.1:0', profile: 'lan' } as const;
  const sender = await Cluster.start({ ...common, name: 'gateway' });
  const worker = await Cluster.start({ ...common, name: 'worker', seeds: [sender.self.address] });
  const machine = new Machine();
  const browser = await openBrowser();
  onTestFinished(() => Promise.all([sender.stop(), worker.stop(), machine.end(), browser.close()]));
  const agent = await machine.agent('ops', '--join', sender.self.address, '--profile', 'lan');
  const [url] = /http:\/\/127[\d.:]+/.exec(agent.output);
  const { page, complaints } = await openPage(browser, `${url}/#jobs`, { width: 1024 });
  await page.getByText('No member reports jobs.').waitFor();
  expect(await machine.run(['jobs'])).toEqual({ code: 0, output: 'no member reports jobs\n' });

  const handlers = { finish: () => 1, fail: () => Promise.reject(new Error('no')), hang: () => new Promise(() => {}) };
  jobs(worker, 'invoices').work((kind) => handlers[kind](), { concurrency: 4 });
  jobs(worker, MARKUP).work(() => {});
  const submit = (kind: string, length: number) =>
    Promise.allSettled(Array.from({ length }, () => jobs(sender, 'invoices').submit(kind)));
  await Promise.all([submit('finish', 1200), submit('fail', 3)]);
  void submit('hang', 11);
  const shown = () => page.locator('#view').ariaSnapshot();
  await expect.poll(shown, { timeout: 60_000 }).toMatch(/row "invoices 7 [\d.]+ m?s 4 4 1,200 3 0"/);
  await page.getByRole('cell', { name: /^<img src=x/ }).waitFor();
  expect([await page.locator('img').count(), await page.getByText('may be missing').count()]).toEqual([0, 0]);
  await page.screenshot({ path: `${PICTURES}/jobs.png` });
  const { output } = await machine.run(['jobs']);
  expect(output).toMatch(/^name +waiting +oldest .*\ninvoices +7 +[\d.]+ s +4 +4 +1200 +3 +0\n<img.* 0 +- +0 +1 /);
  expect(output).not.toContain('\u001b');
  const json = await machine.run(['jobs', 'invoices', '--format', 'json']);
  expect(JSON.parse(json.output)).toMatchObject([{ name: 'invoices', waiting: 7, slots: 4 }]);
  expect((await machine.run(['jobs', 'mails'])).output).toBe('no member reports jobs named "mails"\n');

  jobs(worker, 'reports').work(handlers.fail);
  await jobs(sender, 'reports')
    .submit(1)
    .catch(() => undefined);
  await page.getByRole('heading', { name: 'reports fails 100 % of its jobs.' }).waitFor();
  await page.goto(`${url}/#members/worker`);
  await page.getByText('jobs: 4 running in 4 slots').waitFor();

  const mute = await Cluster.start({
    ...common,
    name: 'mute',
    tuning: { extensions: false },
    seeds: [sender.self.address],
  });
  onTestFinished(() => mute.stop());
  const missing = 'Jobs and slots may be missing: 3 of 4 members have reported all of theirs.';
  const phone = await openPage(browser, `${url}/#jobs`, { width: 390, scheme: 'dark', isPhone: true });
  await phone.page.getByText(missing).waitFor();
  await phone.page.screenshot({ path: `${PICTURES}/jobs-phone.png` });
  expect(await phone.page.evaluate(() => document.documentElement.scrollWidth)).toBe(390);
  expect((await machine.run(['jobs'])).output).toContain(missing);
  expect([...(await accessibilityComplaints(page)), ...complaints, ...phone.complaints]).toEqual([]);
});

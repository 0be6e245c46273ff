// An agent beside programs that register services, open maps and send messages, seen in Chromium.
import { mkdirSync } from 'node:fs';
import { Cluster } from 'hearsay';
import { expect, test } from 'vitest';
import { accessibilityComplaints, openBrowser, openPage } from '../../../agent/dashboard/browser.ts';
import { freePort } from '../../helpers/children.ts';
import { bench } from '../../helpers/harness.ts';
import { AgentProcess } from '../agent-process.ts';

const { cleanup } = bench();
const PICTURES = 'out/interop/dashboard';

test('the dashboard shows a service that is down, by its check and after a crash', async () => {
  const [gossip, http] = [await freePort(), await freePort()];
  const programs = [];
  for (const name of ['w-1', 'w-2', 'w-3', 'w-4']) {
    const seeds = programs.slice(0, 1).map(({ self }) => self.address);
    const program = await Cluster.start({ name, bind: '127.0.0.1:0', seeds });
    cleanup.add(() => program.stop());
    programs.push(program);
  }
  const [first, second, third] = programs;
  const mail = await third.registry().register({ name: 'mail', port: 2525 });
  for (const one of [first, second])
    await one.registry().register({ name: 'web', port: 8080 + programs.indexOf(one), tags: ['v2'] });
  first.map('carts').set('ada', '3 books');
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
  const browser = await openBrowser();
  cleanup.add(() => browser.close());
  const { page, complaints } = await openPage(browser, `http://127.0.0.1:${http}/`);
  mkdirSync(PICTURES, { recursive: true });
  const look = async (name) => {
    await page.screenshot({ path: `${PICTURES}/${name}.png` });
    expect(await accessibilityComplaints(page), name).toEqual([]);
  };
  const open = (view) => page.getByRole('navigation').getByRole('link', { name: view }).click();
  await page.getByRole('heading', { name: 'Healthy, and everybody agrees.' }).waitFor();

  mail.set('critical', 'the queue is full');
  await page.getByRole('heading', { name: 'mail has no passing instance.', exact: true }).waitFor();
  for (let i = 0; i < 600; i++) await first.send('ops', 'heartbeat');
  await look('members');
  await page.getByRole('button', { name: 'mail no passing instance' }).click();
  await page.getByRole('heading', { name: 'Instances of mail' }).waitFor();
  await page.getByRole('button', { name: 'why?' }).last().click();
  await page.getByText('the queue is full').waitFor();
  expect(await page.getByRole('columnheader', { name: 'Zones' }).count()).toBe(0);
  await look('services');
  await open('events');
  await page.getByText('check fails: mail:2525').waitFor();
  expect(await page.getByText('sent a message').count()).toBe(0);
  await look('events');

  await open('data');
  await page.getByRole('button', { name: 'carts' }).click();
  await page.getByText('3 books').waitFor();
  await look('data');

  mail.set('passing');
  await page.getByRole('heading', { name: /^Healthy/ }).waitFor();
  await third.stop();
  await page.getByRole('heading', { name: 'mail has no passing instance. 1 of 5 members has failed.' }).waitFor();
  expect(await page.getByText('4 of 4 asked').count()).toBe(0);
  await open('services');
  const row = page.getByRole('row', { name: 'mail is down' });
  await row.getByText('0 of 1').waitFor();
  await row.getByText('its member has failed').waitFor();
  await page.getByRole('link', { name: 'web', exact: true }).click();
  await page.getByRole('row', { name: /w-2 ?:8081 passes/ }).waitFor();
  await look('crashed');
  await open('failures');
  // On a busy machine the indirect probers of the crash may answer too late.
  await page.getByText(/The process of w-3 has crashed|probed w-3 repeatedly/).waitFor();
  await look('failures');
  await open('traffic');
  await page.locator('.chart').first().hover();
  await look('traffic');
  await open('members');
  await page.getByRole('row', { name: 'w-3' }).getByRole('cell', { name: '–' }).waitFor();
  await look('members-crashed');
  expect(complaints).toEqual([]);
}, 120_000);

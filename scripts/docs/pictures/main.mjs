// Makes the pictures of the dashboard for README and the documents, from a real cluster with a failure in it.
//
//   scripts/run scripts/docs/pictures/main.mjs [--members 60]
//
// Real members run in some processes on this machine. One process, a "rack" of six databases, is killed.
// Chromium (CHROMIUM names it, else /usr/bin/chromium) then takes the pictures in both schemes:
// docs/pictures/*.png. pngquant reduces them to a third, because they are in the package.
// Run it on an idle machine: members that are starved of CPU declare each other dead.
import { execFileSync, spawn } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { chromium } from 'playwright-core';
import { endAll, startProcess } from '../../helpers/process.mjs';

const { values } = parseArgs({ options: { members: { type: 'string', default: '60' } } });
const root = fileURLToPath(new URL('../../..', import.meta.url));
const folder = join(root, 'docs', 'pictures');
const ZONES = ['eu-north', 'eu-west', 'us-east'];
const SERVICES = ['api', 'api', 'cache', 'db', 'web', 'web', 'web', 'worker'];
const RACK = 6;
/** A large cluster needs time to meet, and a failure to be found. */
const PATIENCE_MS = 120_000;

/** Starts `hearsay agent`; answers its address and that of its dashboard, and how to end it. */
async function startAgent() {
  const runtime = mkdtempSync(join(tmpdir(), 'hearsay-pictures-'));
  const args = ['--alone', '--name', 'api-1.eu-north', '--zone', 'eu-north', '--tag', 'service=api'];
  const child = spawn(
    process.execPath,
    [join(root, 'dist/cli/main.js'), 'agent', ...args, '--bind', '127.0.0.1:0', '--log-format', 'text'],
    { env: { ...process.env, XDG_RUNTIME_DIR: runtime, XDG_STATE_HOME: runtime }, stdio: ['ignore', 'ignore', 'pipe'] },
  );
  const end = () => {
    child.kill('SIGKILL');
    rmSync(runtime, { recursive: true, force: true });
  };
  return new Promise((resolve, reject) => {
    let address = '';
    createInterface({ input: child.stderr }).on('line', (line) => {
      address ||= /ready\s+address=(\S+)/.exec(line)?.[1] ?? '';
      const url = /dashboard: (\S+)/.exec(line)?.[1];
      if (url) resolve({ address, url, end });
    });
    child.once('close', () => reject(new Error('the agent ended before it was ready')));
  });
}

function membersOf(count) {
  return Array.from({ length: count }, (_, i) => {
    const zone = ZONES[i % ZONES.length];
    const service = SERVICES[Math.floor(i / ZONES.length) % SERVICES.length];
    return { name: `${service}-${i + 2}.${zone}`, zone, service };
  });
}

const agent = await startAgent();
const browser = await chromium.launch({ executablePath: process.env.CHROMIUM ?? '/usr/bin/chromium' });
try {
  const url = new URL('member.mjs', import.meta.url);
  const members = membersOf(Number(values.members) - RACK - 1);
  const rack = Array.from({ length: RACK }, (_, i) => {
    return { name: `db-${i + 1001}.eu-north`, zone: 'eu-north', service: 'db' };
  });
  const third = Math.ceil(members.length / 3);
  const groups = [members.slice(0, third), members.slice(third, 2 * third), members.slice(2 * third), rack];
  const seeds = [agent.address];
  const processes = await Promise.all(groups.map((group) => startProcess(url, { members: group, seeds })));

  const counted = (page, count, state) =>
    page
      .locator('.counts button', { hasText: state })
      .getByText(String(count), { exact: true })
      .waitFor({ timeout: PATIENCE_MS })
      .catch(async (cause) => {
        const shown = await page.getByLabel('State of the cluster').textContent();
        throw new Error(`expected ${count} ${state}, and the dashboard shows:\n${shown}`, { cause });
      });
  const watch = await browser.newPage();
  await watch.goto(agent.url);
  await counted(watch, values.members, 'alive');
  await processes[3].kill();
  await counted(watch, RACK, 'failed');
  await counted(watch, 0, 'suspected');

  // The agent asks all but itself.
  const survivors = Number(values.members) - RACK - 1;
  mkdirSync(folder, { recursive: true });
  for (const scheme of ['light', 'dark']) {
    const page = await browser.newPage({
      viewport: { width: 1200, height: 680 },
      colorScheme: scheme,
    });
    for (const view of ['members', 'failures']) {
      await page.goto(`${agent.url}/#${view}`);
      await page.getByText(`${survivors} of ${survivors} asked agree`).waitFor({ timeout: PATIENCE_MS });
      await page.waitForFunction(() => !/Reading|Asking/.test(document.body.textContent ?? ''));
      const path = join(folder, `${view}-${scheme}.png`);
      await page.screenshot({ path });
      execFileSync('pngquant', ['--force', '--nofs', '--output', path, path]);
      console.log(`docs/pictures/${view}-${scheme}.png`);
    }
  }
} finally {
  await browser.close();
  await endAll();
  agent.end();
}

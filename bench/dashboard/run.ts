// How long the page takes to show all members, and how much of the browser's main thread a change takes.
//
// The members are invented and served from this process, so the time of an agent is not in it. First paint:
// from the request for the page until the frame after the field was drawn. A change sets the state of 1 % of
// the members; its cost is all that the main thread does until the frame that shows it is over: reading the
// message, drawing the cells and the lists, layout and paint. Processor time, so that other programs on the
// machine do not count.
import { setTimeout as pause } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import type { Browser, Page } from 'playwright-core';
import { methodLine } from '../../scripts/markers.mjs';
import { openBrowser } from '../../test/dashboard/browser.ts';
import { InventedCluster } from '../../test/dashboard/invented/cluster.ts';
import { type InventedServer, serveInvented } from '../../test/dashboard/invented/server.ts';

const { values } = parseArgs({
  options: {
    members: { type: 'string', default: '10000' },
    changes: { type: 'string', default: '30' },
    loads: { type: 'string', default: '7' },
  },
});
const members = Number(values.members);
const RINGS_MS = 1000;

interface Figures {
  readonly median: number;
  readonly most: number;
}

function figures(numbers: readonly number[]): Figures {
  const sorted = [...numbers].sort((a, b) => a - b);
  return { median: sorted[sorted.length >> 1] as number, most: sorted.at(-1) as number };
}

/** Runs in the page before its own script: notes when the first frame with a field is over. */
const NOTE_FIRST_PAINT = `
  const look = () => {
    const canvas = document.querySelector('.cells canvas');
    if (canvas && canvas.width > 400) requestAnimationFrame(() => { window.fieldAt = performance.now(); });
    else requestAnimationFrame(look);
  };
  requestAnimationFrame(look);`;

/** Resolves when the frame that shows other counts is over. */
const WATCH_COUNTS = `void (window.shown = new Promise((done) => {
  const observer = new MutationObserver(() => {
    observer.disconnect();
    requestAnimationFrame(() => setTimeout(done));
  });
  observer.observe(document.querySelector('.counts'), { subtree: true, characterData: true });
}))`;

async function open(browser: Browser, url: string): Promise<Page> {
  const page = await browser.newPage({ viewport: { width: 1440, height: 900 } });
  await page.addInitScript(NOTE_FIRST_PAINT);
  await page.goto(url);
  await page.waitForFunction(() => 'fieldAt' in window);
  return page;
}

async function measureLoads(browser: Browser, url: string): Promise<Figures> {
  const times: number[] = [];
  for (let i = 0; i < Number(values.loads); i++) {
    const page = await open(browser, url);
    times.push(await page.evaluate<number>('window.fieldAt'));
    await page.close();
  }
  return figures(times);
}

async function measureChanges(browser: Browser, server: InventedServer, cluster: InventedCluster): Promise<Figures> {
  const page = await open(browser, server.url);
  const session = await page.context().newCDPSession(page);
  await session.send('Performance.enable', { timeDomain: 'threadTicks' });
  const busyMs = async (): Promise<number> => {
    const { metrics } = await session.send('Performance.getMetrics');
    return 1000 * (metrics.find(({ name }) => name === 'TaskDuration')?.value ?? Number.NaN);
  };
  const costs: number[] = [];
  for (let i = 0; i < Number(values.changes); i++) {
    // One in a hundred fails, and comes back with the next change. Then it is the turn of others.
    const ids = Array.from({ length: members / 100 }, (_, k) => (k * 100 + (i >> 1) * 7) % members);
    // The rings of the change before would be counted too.
    await pause(RINGS_MS);
    const before = await busyMs();
    cluster.flip(ids, i % 2 === 0 ? 'f' : 'a', Date.now());
    await page.evaluate(WATCH_COUNTS);
    server.tell();
    await page.evaluate('window.shown');
    costs.push((await busyMs()) - before);
  }
  await page.close();
  return figures(costs);
}

const cluster = new InventedCluster(members, Date.now());
const server = await serveInvented(cluster, 'dist/dashboard');
const browser = await openBrowser();
const first = await measureLoads(browser, server.url);
const change = await measureChanges(browser, server, cluster);
await browser.close();
await server.close();

const ms = (value: number): string => value.toFixed(value < 10 ? 1 : 0);
const lines = [
  `| ${members.toLocaleString('en')} members | median | slowest | at most |`,
  '|---|---:|---:|---:|',
  `| first paint with all members, ms | ${ms(first.median)} | ${ms(first.most)} | 1,000 |`,
  `| main thread for a change of 1 % of them, ms | ${ms(change.median)} | ${ms(change.most)} | 16 |`,
  '',
  methodLine('node bench/dashboard/main.mjs'),
];
console.log(lines.join('\n'));

// The HTML reports of `hearsay loadtest` and `hearsay bench`, in Chromium.
import { pathToFileURL } from 'node:url';
import { expect, onTestFinished, test } from 'vitest';
import { accessibilityComplaints, openBrowser, openPage, SLOW_BROWSER } from '../../../agent/dashboard/browser.ts';
import { Machine } from '../../../cli/machine.ts';

const TUNING = 'fastSuspicionMs=3000,ringTimeoutMs=500,ringIntervalMs=500,pushPullIntervalMs=60000';

test.each([
  ['loadtest', `--nodes 60 --keys --zones 3 --kill 10% --loss 1% --settle 1 --max-p99 1 --tuning ${TUNING}`],
  ['bench', '--round-ms 0 --nodes 10 --load-rounds 1'],
])('the report of %s fits a phone and a desktop, with readable text', SLOW_BROWSER, async (command, flags) => {
  const machine = new Machine();
  const browser = await openBrowser();
  onTestFinished(() => Promise.all([machine.end(), browser.close()]));
  const file = machine.write('report.html', '');
  await machine.run([command, ...flags.split(' '), '--html', file], { HEARSAY_BACKEND: 'auto' });
  for (const width of [320, 390, 1024]) {
    const scheme = width === 390 ? 'dark' : 'light';
    const { page, complaints } = await openPage(browser, pathToFileURL(file).href, { width, scheme });
    await page.screenshot({ path: `out/interop/dashboard/${command}-${width}.png`, fullPage: true });
    expect(await page.locator('.good, .bad').first().textContent()).toMatch(
      command === 'bench' ? /^Passed: / : /^Failed: /,
    );
    expect(await page.locator('pre').textContent()).toContain(`hearsay ${command} `);
    expect(await page.evaluate(() => document.documentElement.scrollWidth)).toBe(width);
    const heights = await page
      .locator('svg:visible text, .name')
      .evaluateAll((all) => all.map((one) => one.getBoundingClientRect().height));
    // The labels of plots are not scaled down, and no name takes more than two lines.
    expect([Math.min(...heights) > 11, Math.max(...heights) < 50, heights.length > 10]).toEqual([true, true, true]);
    expect([...(await accessibilityComplaints(page)), ...complaints]).toEqual([]);
  }
});

import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { type Browser, chromium, type Page } from 'playwright-core';

const axe = readFileSync(createRequire(import.meta.url).resolve('axe-core/axe.min.js'), 'utf8');

/** Only ends a test that hangs. On a busy machine, a browser takes many times as long. */
export const SLOW_BROWSER = { timeout: 240_000 };

export interface Look {
  readonly width?: number;
  readonly height?: number;
  readonly scheme?: 'light' | 'dark';
  readonly isStill?: boolean;
  readonly isPhone?: boolean;
  /** Pixels of the picture for each one of the page. */
  readonly sharpness?: number;
}

/** Chromium of the system. Nothing is downloaded. */
export function openBrowser(): Promise<Browser> {
  return chromium.launch({ executablePath: process.env['INTEROP_CHROMIUM'] || '/usr/bin/chromium' });
}

/** A page, and everything that a reader must never cause: words in the console, requests to other hosts. */
export interface Opened {
  readonly page: Page;
  readonly complaints: readonly string[];
}

export async function openPage(browser: Browser, url: string, look: Look = {}): Promise<Opened> {
  const { width = 1440, height = 900, scheme = 'light', isStill = false, isPhone = false, sharpness = 1 } = look;
  const page = await browser.newPage({
    viewport: { width, height },
    colorScheme: scheme,
    reducedMotion: isStill ? 'reduce' : 'no-preference',
    hasTouch: isPhone,
    deviceScaleFactor: sharpness,
    ignoreHTTPSErrors: true,
  });
  page.setDefaultTimeout(SLOW_BROWSER.timeout / 2);
  const complaints: string[] = [];
  const { host } = new URL(url);
  page.on('console', (message) => complaints.push(`${message.type()}: ${message.text()}`));
  page.on('pageerror', (error) => complaints.push(`${error.stack}`));
  page.on('request', (request) => {
    if (new URL(request.url()).host !== host && !request.url().startsWith('data:')) complaints.push(request.url());
  });
  await page.goto(url);
  return { page, complaints };
}

/** What axe-core finds wrong for readers with a screen reader, a keyboard or weak eyes. */
export async function accessibilityComplaints(page: Page): Promise<readonly string[]> {
  await page.evaluate(axe);
  return page.evaluate(async () => {
    const { axe } = window as unknown as {
      axe: { run(): Promise<{ violations: { id: string; nodes: { html: string; failureSummary: string }[] }[] }> };
    };
    const { violations } = await axe.run();
    return violations.flatMap(({ id, nodes }) => nodes.map((node) => `${id}: ${node.html} ${node.failureSummary}`));
  });
}

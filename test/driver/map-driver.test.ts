import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { MapDriver } from '../../src/driver/map-driver.ts';
import type { Clock } from '../../src/util/clock.ts';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

/** A node with a map, whose list of members takes `readMs` to read. Returns a counter of the reads. */
function nodeWithMap(readMs: number): { driver: MapDriver; reads: () => number } {
  let reads = 0;
  const clock: Clock = {
    now: () => Date.now() + reads * readMs,
    wallMs: () => Date.now(),
    soon: (run) => void setTimeout(run, 0),
    after: (ms, run) => {
      const timer = setTimeout(run, ms);
      return () => clearTimeout(timer);
    },
    during: (promise) => promise,
  };
  const members = (): [] => {
    reads++;
    return [];
  };
  const driver = new MapDriver({ node: 'a', seed: 1, clock, members, announce: () => {}, send: () => {} });
  driver.open('work');
  return { driver, reads: () => reads };
}

function changeEachMs(driver: MapDriver, ms: number): void {
  for (let i = 0; i < ms; i++) {
    driver.onMembersChanged();
    vi.advanceTimersByTime(1);
  }
}

it('maps read a short list of members after each change', () => {
  const { driver, reads } = nodeWithMap(1);
  changeEachMs(driver, 100);
  expect(reads()).toBeGreaterThan(100);
});

it('maps pause after a slow read of the members, and then read the changes that came meanwhile', () => {
  const { driver, reads } = nodeWithMap(100);
  changeEachMs(driver, 800);
  expect(reads()).toBe(1);
  vi.advanceTimersByTime(200);
  expect(reads()).toBe(2);
});

it('the pause stays short when the whole process stood still during a read', () => {
  const { reads } = nodeWithMap(60_000);
  vi.advanceTimersByTime(3100);
  expect(reads()).toBe(2);
});

it('stopped maps leave no timer of a pause', () => {
  const { driver } = nodeWithMap(100);
  driver.stop();
  vi.advanceTimersByTime(1);
  expect(vi.getTimerCount()).toBe(0);
});

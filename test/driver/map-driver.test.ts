import { expect, it } from 'vitest';
import { MapDriver } from '../../src/driver/map-driver.ts';
import { TestClock } from '../agent/view/stubs.ts';

/** A node with a map, whose list of members takes `readMs` to read. Returns a counter of the reads. */
function nodeWithMap(readMs: number): { driver: MapDriver; clock: TestClock; reads: () => number } {
  let reads = 0;
  class SlowClock extends TestClock {
    override now(): number {
      return super.now() + reads * readMs;
    }
  }
  const clock = new SlowClock();
  const members = (): [] => {
    reads++;
    return [];
  };
  const driver = new MapDriver({ node: 'a', seed: 1, clock, members, announce: () => {}, send: () => {} });
  driver.open('work');
  return { driver, clock, reads: () => reads };
}

async function changeEachMs(driver: MapDriver, clock: TestClock, ms: number): Promise<void> {
  for (let i = 0; i < ms; i++) {
    driver.onMembersChanged();
    await clock.pass(1);
  }
}

it('maps read a short list of members after each change', async () => {
  const { driver, clock, reads } = nodeWithMap(1);
  await changeEachMs(driver, clock, 100);
  expect(reads()).toBeGreaterThan(100);
});

it('maps pause after a slow read of the members, and then read the changes that came meanwhile', async () => {
  const { driver, clock, reads } = nodeWithMap(100);
  await changeEachMs(driver, clock, 800);
  expect(reads()).toBe(1);
  await clock.pass(200);
  expect(reads()).toBe(2);
});

it('the pause stays short when the whole process stood still during a read', async () => {
  const { clock, reads } = nodeWithMap(60_000);
  await clock.pass(3100);
  expect(reads()).toBe(2);
});

it('stopped maps leave no timer of a pause', async () => {
  const { driver, clock } = nodeWithMap(100);
  driver.stop();
  await clock.pass(1);
  expect(clock.timers).toBe(0);
});

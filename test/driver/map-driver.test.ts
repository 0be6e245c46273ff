import { expect, it } from 'vitest';
import { MapDriver } from '../../src/driver/map-driver.ts';
import { TestClock } from '../agent/view/stubs.ts';

/** A node with a map, whose list of this many members is new at each read. Returns a counter of the reads. */
function nodeWithMap(count: number): { driver: MapDriver; clock: TestClock; reads: () => number } {
  let reads = 0;
  const clock = new TestClock();
  const member = { name: 'b', status: 0, replicates: false, unpacks: false, meta: new Uint8Array(0) };
  const members = () => {
    reads++;
    return new Array(count).fill(member);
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
  const { driver, clock, reads } = nodeWithMap(50);
  await changeEachMs(driver, clock, 100);
  expect(reads()).toBeGreaterThan(100);
});

it('maps pause after reading a long list of members, and then read the changes that came meanwhile', async () => {
  const { driver, clock, reads } = nodeWithMap(900);
  await changeEachMs(driver, clock, 800);
  expect(reads()).toBe(1);
  await clock.pass(200);
  expect(reads()).toBe(2);
});

it('the pause stays short however long the list is', async () => {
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

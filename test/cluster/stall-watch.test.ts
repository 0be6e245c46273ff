import { expect, it, vi } from 'vitest';
import { answerStallWatch, STALL_WATCH_BYTES, StallWatch } from '../../src/cluster/bridge/stall-watch.ts';
import { systemClock } from '../../src/cluster/bridge/system-clock.ts';

/** A watch with 1,000 ms, in virtual time. */
function setUp() {
  vi.useFakeTimers();
  const memory = new SharedArrayBuffer(STALL_WATCH_BYTES);
  const reports: boolean[] = [];
  const application = { isBlocked: false, pings: 0, answered: 0 };
  const answer = () => {
    while (application.answered < application.pings) {
      application.answered++;
      if (answerStallWatch(new Int32Array(memory))) watch.recovered();
    }
  };
  const ping = () => {
    application.pings++;
    if (!application.isBlocked) answer();
  };
  const watch = new StallWatch(memory, 1000, systemClock(true), ping, (isStalled) => reports.push(isStalled));
  const unblock = () => {
    application.isBlocked = false;
    answer();
  };
  return { watch, reports, application, unblock };
}

it('an application that answers is pinged once per stallAfterMs, until the watch stops', () => {
  const { watch, reports, application } = setUp();
  vi.advanceTimersByTime(9999);
  watch.stop();
  vi.advanceTimersByTime(9999);
  expect([application.pings, reports]).toEqual([10, []]);
});

it.each([1, 500, 999])(
  'a stall from %i ms on is reported once, after 1,250 to 2,250 ms, and so is its end',
  (fromMs) => {
    const { reports, application, unblock } = setUp();
    vi.advanceTimersByTime(fromMs);
    application.isBlocked = true;
    vi.advanceTimersByTime(1249);
    expect(reports).toEqual([]);
    vi.advanceTimersByTime(1001);
    expect(reports).toEqual([true]);
    vi.advanceTimersByTime(5000);
    unblock();
    vi.advanceTimersByTime(5000);
    expect(reports).toEqual([true, false]);
    application.isBlocked = true;
    vi.advanceTimersByTime(2250);
    expect(reports).toEqual([true, false, true]);
  },
);

it('a process that was stopped as a whole is not reported, because its application answers at once', () => {
  const { reports, application, unblock } = setUp();
  application.isBlocked = true;
  vi.advanceTimersByTime(1010);
  unblock();
  vi.advanceTimersByTime(5000);
  expect([reports, application.pings]).toEqual([[], 6]);
});

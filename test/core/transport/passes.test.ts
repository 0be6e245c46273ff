import { expect, it, vi } from 'vitest';
import { PASS_MS, Passes } from '../../../src/core/transport/packet-socket.ts';

/** Passes under a clock that moves only through `after`, which returns the length of the pass that begins then. */
function clocked() {
  let nowMs = 1000;
  vi.spyOn(performance, 'now').mockImplementation(() => nowMs);
  const passes = new Passes();
  const after = (ms: number): number => {
    nowMs += ms;
    return passes.begin() - nowMs;
  };
  return { passes, after };
}

it.each([
  [2, PASS_MS],
  [30, 30],
  [5000, 50],
])('a socket whose datagrams have waited for %i ms gets a pass of %i ms', (waitedMs, passMs) => {
  const { passes, after } = clocked();
  passes.interrupt();
  expect(after(waitedMs)).toBe(passMs);
});

it('a socket that has read all its datagrams gets the usual pass, however long ago that was', () => {
  const { passes, after } = clocked();
  expect(after(40)).toBe(PASS_MS);
  passes.interrupt();
  after(40);
  expect(after(40)).toBe(PASS_MS);
});

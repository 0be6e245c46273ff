import { expect, it } from 'vitest';
import { LossNotices } from '../../../src/features/layers/topics/loss-notices.ts';

/** A message to a member is given up at 0 ms. The member is listed as dead until `returnMs`, and acknowledges. */
function noticesAfter(returnMs, isSameProcess) {
  const lost = { name: 'a' };
  const returned = isSameProcess ? lost : { name: 'a' };
  const sent = [];
  let nowMs = 0;
  const notices = new LossNotices({
    find: () => (nowMs >= returnMs ? returned : undefined),
    random: () => 0,
    send: (to, [kind, serial]) => {
      sent.push(to);
      notices.receive(to, Uint8Array.of(kind + 1, serial));
    },
  });
  notices.add(nowMs, lost);
  while (notices.dueMs < Number.POSITIVE_INFINITY) {
    nowMs = notices.dueMs;
    notices.tick(nowMs);
  }
  return sent.length;
}

it.for([0, 2500, 14_000])('a member that is back after %i ms gets one notice', (returnMs) => {
  expect(noticesAfter(returnMs, true)).toBe(1);
});

it('a new process with the same name gets one only if it has replaced the old one at once', () => {
  expect([noticesAfter(50, false), noticesAfter(2500, false)]).toEqual([1, 0]);
});

it('a member that stays away is forgotten', () => {
  expect(noticesAfter(20_000, true)).toBe(0);
});

import { expect, test } from 'vitest';
import { RecentGaps } from '../../../src/agent/dashboard/state/gaps.ts';

test('gaps are highlighted for a minute after they grow, and not for those of a start', () => {
  const recent = new RecentGaps();
  const seen = (nowMs: number, orders: number) => [
    ...recent.among(
      [
        { topic: 'orders', gaps: orders },
        { topic: 'news', gaps: 2 },
      ],
      nowMs,
    ),
  ];
  expect([seen(0, 3), seen(2000, 3), seen(4000, 4), seen(63_000, 4), seen(65_000, 1)]).toEqual([
    [],
    [],
    ['orders'],
    ['orders'],
    [],
  ]);
});

import { expect, test } from 'vitest';
import { reportSuspicions, steadyEpoch } from '../../src/cluster/bridge/suspicion-report.ts';

test('a suspicion has the same start in each report, until the wall clock is set', () => {
  const record = { name: 'a', startMs: 500, longestMs: 0, shortestMs: 0, outcome: 'failed' as const, steps: [] };
  let epochMs = 0;
  const startedAt = (wallMs: number): number | undefined => {
    epochMs = steadyEpoch(epochMs, wallMs);
    return reportSuspicions([record], epochMs)[0]?.startedAt;
  };
  expect([1e12, 1e12 + 0.6, 1e12 - 1].map(startedAt)).toEqual([1e12 + 500, 1e12 + 500, 1e12 + 500]);
  expect(startedAt(1e12 + 60_000)).toBe(1e12 + 60_500);
});

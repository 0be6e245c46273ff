// The judgement of `make compare`.
import { expect, it } from 'vitest';
import { CASES } from '../../scripts/compare/cases.ts';
import { isFault, worseIn } from '../../scripts/compare/costs.ts';

const runs = (observation, values) => ({ one: values.map((value) => (value > 0 ? { [observation]: value } : {})) });

it.each([
  ['ms: leave()', [400, 500], [1100, 3000], true],
  ['ms: leave()', [400, 500], [1000, 3000], false],
  ['ms: leave()', [400, 3000], [3000, 3000], false],
  ['ms: leave()', [3000, 3000], [400, 400], false],
  ['order: message after leave', [0, 0], [1, 1], true],
  ['order: message after leave', [0, 0], [1, 0], false],
  ['missing: publish', [0, 0], [6, 30], true],
  ['warning: HEARSAY_SHUTDOWN', [1, 1], [1, 1], false],
])('%s from %j to %j counts as worse: %s', (observation, before, after, isWorse) => {
  const difference = { observation, name: 'one', before: Math.max(...before), after: Math.min(...after) };
  expect(worseIn(runs(observation, before), runs(observation, after))).toEqual(isWorse ? [difference] : []);
});

it('each case has its own name', () => {
  const names = CASES.map(({ name }) => name);
  expect(new Set(names).size).toBe(names.length);
});

it('only a loss or a wrong result is a fault', () => {
  const faults = ['missing: publish', 'twice: effect', 'unhandled: POOL_ENDED', 'never settles: leave()'];
  const costs = ['ms: leave()', 'MB: heap', 'warning: HEARSAY_SHUTDOWN', 'order: join after dead'];
  expect([...faults, ...costs].filter(isFault)).toEqual(faults);
});

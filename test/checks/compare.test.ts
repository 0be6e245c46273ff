// The judgement of `make compare`.
import { expect, it } from 'vitest';
import { ACCEPTED } from '../../scripts/compare/accepted.ts';
import { CASES } from '../../scripts/compare/cases.ts';
import { worseIn } from '../../scripts/compare/costs.ts';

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

it('each case has its own name, and each accepted difference names some', () => {
  const names = CASES.map(({ name }) => name);
  expect(new Set(names).size).toBe(names.length);
  expect(ACCEPTED.filter(({ cases }) => !names.some((name) => cases.test(name)))).toEqual([]);
});

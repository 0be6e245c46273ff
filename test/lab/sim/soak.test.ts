// @module-tag long
import { expect, it } from 'vitest';
import { SWEEP, sweep } from '../../helpers/sweep.ts';
import { Model } from '../../trials/soak/model.ts';
import { runSoakTrial } from '../../trials/soak-trial.ts';

const SEEDS = Array.from({ length: sweep(2, 12) }, (_, i) => i + 1);

it.each(SEEDS)('maps agree with their reference model in the soak, seed %d', SWEEP, async (seed) => {
  const { problem, virtualMs } = await runSoakTrial(seed);
  expect([problem, virtualMs >= 80_000]).toEqual([undefined, true]);
});

it('the reference model allows a version from when it is made until its successor is due', () => {
  const model = new Model();
  model.add('k', { value: 'a', by: 'n0', fromMs: 0, dueMs: 10 });
  model.add('k', { value: 'b', by: 'n0', fromMs: 20, dueMs: 30, expiresMs: 1000 });
  const kindOf = (value, nowMs, wallMs = 0) =>
    model.problemOf(new Map(value ? [['k', value]] : []), nowMs, wallMs)?.split(':')[0];
  expect([kindOf(undefined, 5), kindOf('a', 25), kindOf('b', 25), kindOf(undefined, 30, 1000)]).toEqual(Array(4));
  expect([kindOf(undefined, 10), kindOf('b', 15), kindOf('a', 30), kindOf('b', 30, 1000)]).toEqual([
    'missing',
    'stale',
    'stale',
    'present',
  ]);
});

it('a new registry whose first partner has died gets the instances from another member (seed 870)', async () => {
  expect((await runSoakTrial(870)).problem).toBeUndefined();
});

it.each([
  ['a map that is opened for the fourth time synchronizes at once', 60],
  ['a zone whose clock is ahead ends no value early when it returns', 71],
  ['a gap that all members have causes no full comparisons', 21],
])('%s (seed %d)', async (_, seed) => {
  expect((await runSoakTrial(seed)).problem).toBeUndefined();
});

// @module-tag long
// `make search` adds each seed that fails to failed-seeds.json.
import { expect, it } from 'vitest';
import { readText } from '../../helpers/files.ts';
import { SWEEP, sweep } from '../../helpers/sweep.ts';
import { TRIALS } from '../../trials/index.ts';

const failures = JSON.parse(readText('test/lab/sim/failed-seeds.json'));

it.each(sweep(failures.slice(-20), failures))('seed $seed of $kind passes', SWEEP, async ({ kind, seed }) => {
  expect((await TRIALS[kind](seed)).problem).toBeUndefined();
});

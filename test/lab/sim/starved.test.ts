import { expect, it } from 'vitest';
import { LONG } from '../../helpers/long.ts';
import { runStarvedTrial } from '../../trials/starved-trial.ts';

it('a third of the members recover on a host with six times their idle CPU', LONG, async () => {
  const setting = { members: 24, starved: 8, zones: 1, joiners: 1 };
  expect((await runStarvedTrial(1, { setting })).problem).toBeUndefined();
});

it('half of the members stay within their packet budget, although no poll gets a majority', LONG, async () => {
  expect((await runStarvedTrial(50)).problem).toBeUndefined();
});

// @module-tag long
import { expect, it } from 'vitest';
import { SWEEP, sweep } from '../../helpers/sweep.ts';
import { runMessageTrial } from '../../trials/message-trial.ts';
import { range } from './scene.ts';

// Guarantee topic-1
it.each(sweep([2, 19, 22, 262], range(100)))(
  'each message arrives once or leaves a gap, with seed %i',
  SWEEP,
  async (seed) => {
    expect((await runMessageTrial(seed)).problem).toBeUndefined();
  },
);

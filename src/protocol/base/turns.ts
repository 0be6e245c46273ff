import type { SlicedTask } from '../../util/sliced-task.ts';
import type { StreamAnswer } from './types.ts';

const NO_BYTES = new Uint8Array(0);

/**
 * Runs `work` for one turn, or to its end when the driver may not defer. `advance` is called with the time of each
 * later turn. After `work` has yielded, the content of shared kernels may have changed, and the current time is
 * Timers.nowMs.
 */
export function answerOf(
  work: SlicedTask<StreamAnswer>,
  mayDefer: boolean,
  advance: (nowMs: number) => void,
): StreamAnswer {
  let step = work.next();
  while (!step.done && !mayDefer) step = work.next();
  if (step.done) return step.value;
  const rest = (nowMs: number): StreamAnswer => {
    advance(nowMs);
    return answerOf(work, true, advance);
  };
  return { bytes: NO_BYTES, more: false, rest };
}

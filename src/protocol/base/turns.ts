import type { SlicedTask } from '../../util/sliced-task.ts';
import type { StreamAnswer } from './types.ts';

const NO_BYTES = new Uint8Array(0);

/**
 * Runs `work`, a generator that yields between turns of the event loop. With `mayDefer` it runs only until the next
 * yield, and the answer's `rest` resumes it. Otherwise it runs to its end. `advance` is called with the current time
 * before each resumption.
 *
 * After a yield, `work` must read the time from Timers.nowMs, and must expect that other code has changed the content
 * of the shared kernels.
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

import { expect, it } from 'vitest';
import { answerStallWatch, STALL_WATCH_BYTES, StallWatch } from '../../src/cluster/bridge/stall-watch.ts';

/** A watch with 1,000 ms, in virtual time. */
function setUp() {
  const memory = new SharedArrayBuffer(STALL_WATCH_BYTES);
  const shared = new Int32Array(memory);
  const timers: (() => void)[] = [];
  const reports: boolean[] = [];
  let questions = 0;
  const watch = new StallWatch(
    memory,
    1000,
    {
      after: (_, run) => {
        timers.push(run);
        return () => {};
      },
    },
    () => questions++,
    (isStalled) => reports.push(isStalled),
  );
  return {
    watch,
    timers,
    reports,
    questions: () => questions,
    /** The application answers. */
    answer: () => answerStallWatch(shared) && watch.recovered(),
  };
}

it('an application that answers is asked once in a while, and no timer is set for it', () => {
  const { watch, timers, reports, questions, answer } = setUp();
  for (let now = 0; now < 10_000; now += 100) {
    const before = questions();
    watch.look(now);
    if (questions() > before) answer();
  }
  expect(questions()).toBe(13);
  expect([timers, reports]).toEqual([[], []]);
});

it('an application that does not answer is reported once, and again when it answers', () => {
  const { watch, timers, reports, answer } = setUp();
  for (let now = 0; now < 1000; now += 250) watch.look(now);
  expect(timers).toHaveLength(0);
  watch.look(1000);
  expect(reports).toEqual([]);
  timers.shift()?.();
  expect(reports).toEqual([true]);
  watch.look(5000);
  expect(timers).toHaveLength(0);
  answer();
  expect(reports).toEqual([true, false]);
  // The next question is answered in time.
  watch.look(6000);
  answer();
  watch.look(7000);
  expect(reports).toEqual([true, false]);
});

it('a process that was stopped as a whole is not reported, because its application answers at once', () => {
  const { watch, timers, reports, answer } = setUp();
  watch.look(0);
  watch.look(60_000);
  answer();
  timers.shift()?.();
  expect(reports).toEqual([]);
  watch.look(60_500);
  answer();
  watch.look(62_000);
  expect(timers).toHaveLength(0);
});

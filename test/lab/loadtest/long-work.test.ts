import { expect, it } from 'vitest';
import { LongWork, SLICE_MS } from '../../../src/lab/loadtest/stopwatch.ts';

/** Two nodes work for so many turns of 1 ms. Returns who had each turn, with a space after each pass. */
function turnsOf(turns: number): string {
  let nowMs = 0;
  let log = '';
  const passes: (() => void)[] = [];
  const work = new LongWork(
    () => nowMs,
    (pass) => void passes.push(pass),
  );
  const turn = (name: string, left: number): void => {
    nowMs++;
    log += name;
    if (left > 1) work.soon(() => turn(name, left - 1));
  };
  for (const name of ['a', 'b']) work.soon(() => turn(name, turns));
  for (const pass of passes) {
    pass();
    log += ' ';
  }
  return log;
}

it('a node finishes its work before the next one begins, and the event loop continues in between', () => {
  expect(turnsOf(10)).toBe('aaaaaaaa aabbbbbb bbbb ');
});

it('a node that goes on working lets the next one run after its time slice', () => {
  const [a, b] = ['a', 'b'].map((name) => name.repeat(SLICE_MS));
  expect(turnsOf(2 * SLICE_MS).replaceAll(' ', '')).toBe(`${a}${b}${a}${b}`);
});

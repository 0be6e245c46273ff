import { expect, it } from 'vitest';
import { SharedRuns } from '../../src/cluster/bridge/shared-runs.ts';

function threads(words) {
  const memory = new SharedArrayBuffer(4 * words);
  return [new SharedRuns(memory), new SharedRuns(memory)];
}

it('an unread run is never overwritten, and a read one does not change', () => {
  const [engine, program] = threads(8);
  const [first, second] = [engine.write(Int32Array.of(1, 2)), engine.write(Int32Array.of(3, 4, 5))];
  const kept = program.read(first);
  expect(engine.write(Int32Array.of(6))).toBeUndefined();
  expect([...program.read(second)]).toEqual([3, 4, 5]);
  expect([...program.read(engine.write(Int32Array.of(7, 8, 9)))]).toEqual([7, 8, 9]);
  expect([...kept]).toEqual([1, 2]);
});

it('a run that is longer than the memory is left to postMessage()', () => {
  const [engine, program] = threads(8);
  expect(engine.write(new Int32Array(7))).toBeUndefined();
  expect(program.read(engine.write(new Int32Array(6)))).toHaveLength(6);
});

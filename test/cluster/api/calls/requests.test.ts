// @module-tag long
// ask() and keys.rotate() on real sockets, with the engine in its own thread.
import { expect, it } from 'vitest';
import { startNodes } from '../../../helpers/clusters.ts';

const OLD = Buffer.from('the old key 1234');
const NEXT = Buffer.from('the next key 123');

it('a program asks all members a question, and gives all of them a new key', async () => {
  const clusters = await startNodes(['a', 'b', 'c'], { keys: [OLD] });
  const [a] = clusters as [(typeof clusters)[0]];
  for (const cluster of clusters) cluster.answer(async ({ from }) => `${cluster.name} hears ${from}`);
  const { answers } = await a.ask(a.members(), 'x');
  expect([...answers.values()].map((data) => Buffer.from(data).toString()).sort()).toEqual([
    'a hears a',
    'b hears a',
    'c hears a',
  ]);
  expect(await a.keys.rotate(NEXT)).toEqual({ isComplete: true, missing: [] });
  for (const cluster of clusters) expect((await cluster.keys.list()).map((key) => Buffer.from(key))).toEqual([NEXT]);
  await a.send('b', 'with the new key', { reliable: true });
});

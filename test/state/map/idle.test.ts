import { expect, it } from 'vitest';
import { Replicator } from '../../../src/state/replicator.ts';

it('a map asks for a tick each second only while a value can expire', () => {
  let nowMs = 0;
  const clocks = { now: () => nowMs, wallMs: () => 1_700_000_000_000 + nowMs };
  const replicator = new Replicator({ node: 'a', ...clocks, seed: 1, wake: () => {} });
  const map = replicator.open('m');
  const ticksIn = (ms: number): number => {
    let ticks = 0;
    const endMs = nowMs + ms;
    for (; (replicator.dueMs as number) <= endMs; ticks++) {
      nowMs = Math.max(nowMs, replicator.dueMs as number);
      replicator.tick(nowMs);
      replicator.work(nowMs);
    }
    nowMs = endMs;
    return ticks;
  };
  const changes: string[] = [];
  map.onChange(({ type }) => changes.push(type));
  map.set('kept', '1');
  expect(ticksIn(60_000)).toBeLessThan(20);

  map.set('brief', '1', { ttlMs: 3000 });
  ticksIn(5000);
  expect(changes).toEqual(['set', 'set', 'expire']);
  ticksIn(300_000);
  expect(ticksIn(60_000)).toBeLessThan(20);
});

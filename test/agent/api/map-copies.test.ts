import { expect, test } from 'vitest';
import { keeperOf } from '../../../src/agent/api/map-replicas.ts';

test.each([9, 32])('a write to a map with %d holders waits for their confirmations, not for a timer', async (count) => {
  const peers = Array.from({ length: count }, (_, i) => `app${i}`);
  const asked: string[] = [];
  const exchange = async (peer: string) => {
    asked.push(peer);
    return { isComplete: true };
  };
  const map = { peers, exchange, get() {} };
  const cluster = { map: () => map, member() {}, standbyMaps: () => new Map([['flags', {}]]) };
  let isKept = false;
  void keeperOf(cluster)({ do: 'delete', map: 'flags', key: 'k' }).then(() => (isKept = true));
  for (let turn = 0; turn < 3; turn++) await new Promise(setImmediate);
  expect([asked, isKept]).toEqual([peers, true]);
});

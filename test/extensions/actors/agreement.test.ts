// Hosts that keep the state of one name in different places.
import { expect, test } from 'vitest';
import { memoryStore } from '../../../src/extensions/actors/index.ts';
import { startActors } from './world.ts';

const COUNTERS = { init: () => ({ n: 0 }), methods: { add: (state) => ++state.n } };
const KEYS = Array.from({ length: 100 }, (_, i) => `k${i}`);
const addAll = async (caller) => [...new Set(await Promise.all(KEYS.map((key) => caller.get(key).add())))];

// Guarantee actor-4
test.each([
  ['without a store', memoryStore, () => undefined, 'has no `store`, and an older host has one'],
  ['with another store', memoryStore, memoryStore, 'another database than that of an older host'],
  ['with a store', () => undefined, memoryStore, 'has a `store`, and an older host has none'],
])('the only host %s takes no shards, also when it has become the oldest', async (_, usual, odd, message) => {
  const { sim, caller, host, logs } = await startActors(1, { ...COUNTERS, count: undefined, store: usual() });
  expect(await addAll(caller)).toEqual([1]);
  await expect(host('odd', { store: odd() }).shards.ready()).rejects.toMatchObject({
    code: 'ERR_CONFIG_INVALID',
    message: expect.stringContaining(message),
  });
  await sim.runAsync(3000);
  expect(await addAll(caller)).toEqual([2]);

  await host('h1').shards.ready();
  await sim.cluster('h0').leave({ rejectOnLoss: true });
  await sim.runAsync(3000);
  expect(await addAll(caller)).toEqual([3]);
  const { hosts, isSettled } = await caller.shards.status();
  expect([isSettled, hosts.map(({ name, state, open }) => `${name} ${state} ${open.length}`)]).toEqual([
    true,
    ['h1 serving 256', 'odd mismatched 0'],
  ]);
  expect(logs.filter(({ shards }) => shards).map(({ code }) => code)).toEqual(['HEARSAY_SHARD_COUNT']);
  await sim.cluster('odd').leave({ rejectOnLoss: true });
});

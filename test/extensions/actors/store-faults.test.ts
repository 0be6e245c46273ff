// Hosts with default options whose store fails, or whose tokens another host has taken.
import { describe, expect, test } from 'vitest';
import { shardHealthMetrics } from '../../../src/agent/metrics/routes.ts';
import { problemsOf } from '../../../src/agent/view/shard-words.ts';
import { shardsText } from '../../../src/cli/operator/shards.ts';
import { memoryStore } from '../../../src/extensions/actors/index.ts';
import { COMMIT_CHARACTERS } from '../../../src/extensions/actors/stored-states.ts';
import { shardMetrics } from '../../../src/extensions/metrics/shards.ts';
import { LONG } from '../../helpers/long.ts';
import { startActors } from './world.ts';

const COUNTERS = { count: undefined, init: () => ({ n: 0 }), methods: { add: (state) => ++state.n } };
const keysTo = (length) => Array.from({ length }, (_, i) => `k${i}`);
const KEYS = keysTo(200);
const HOSTS = ['h0', 'h1', 'h2'];
const OPERATIONS = ['acquire', 'load', 'commit'];
const refuse = () => Promise.reject(new Error('connection refused'));
const hang = () => new Promise(() => {});

/** The distinct results and codes of one add() on each key. */
async function addAll(actors, keys = KEYS) {
  const results = await Promise.all(
    keys.map((key) =>
      actors
        .get(key)
        .add()
        .catch(({ code }) => code),
    ),
  );
  return [...new Set(results)];
}

/** `faults[host]` runs around the operations of that host. */
async function start(operations = [...OPERATIONS, 'identify']) {
  const database = memoryStore();
  const faults = {};
  const world = await startActors(0, COUNTERS);
  for (const name of HOSTS) {
    const through =
      (operation) =>
      (...args) =>
        (faults[name] ?? ((run) => run()))(() => database[operation](...args));
    world.host(name, { store: Object.fromEntries(operations.map((operation) => [operation, through(operation)])) });
  }
  await world.sim.runAsync(2000);
  await world.caller.shards.settled();
  expect(await addAll(world.caller)).toEqual([1]);
  const holdings = async () => (await world.caller.shards.status()).hosts.map(({ open }) => open.length);
  return { ...world, database, faults, holdings };
}

describe('no call fails after', () => {
  // Guarantee actor-6
  test.each([0, 30_000])('a partition with calls on both sides, %i ms after the shards have settled', async (ms) => {
    const { sim, caller, opened, holdings } = await start();
    const heal = sim.partition(['h2']);
    await sim.runAsync(5000);
    await addAll(caller);
    await addAll(opened.get('h2'));
    heal();
    await sim.untilAsync(() => sim.up.every(({ engine }) => engine.aliveCount === 4), 60_000);
    await opened.get('h2').shards.settled();
    expect(await holdings()).toHaveLength(3);
    await sim.runAsync(ms);
    expect((await addAll(caller)).filter((result) => typeof result === 'string')).toEqual([]);
  });

  test('a process that no host knows has taken all tokens', LONG, async () => {
    const { sim, caller, database } = await start();
    for (let shard = 0; shard < 256; shard++) await database.acquire('a', shard, 256);
    await sim.runAsync(1000);
    expect(await addAll(caller)).toEqual([2]);
  });
});

test.each([10, 30, 100])('the sides of a partition take turns at a store that needs %i ms', LONG, async (latencyMs) => {
  const { sim, caller, opened, faults } = await start();
  for (const name of HOSTS) faults[name] = (run) => sim.runAsync(latencyMs).then(run);
  sim.partition(['h2']);
  await sim.runAsync(5000);
  const sides = [caller, opened.get('h2')];
  const answered = [0, 0];
  for (let round = 0; round < 400; round++) {
    for (const [side, actors] of sides.entries())
      void addAll(actors, ['k0']).then(([result]) => (answered[side] += Number(typeof result === 'number')));
    await sim.runAsync(25);
  }
  expect(Math.min(...answered)).toBeGreaterThan(200);
});

describe.each([
  ['refuses connections', refuse, undefined],
  ['hangs', hang, undefined],
  ['has three operations and refuses connections', refuse, OPERATIONS],
])('a store that %s', (_, fault, operations) => {
  // Guarantee actor-7
  test('for one host: its shards move to the others, and return with the store', async () => {
    const { sim, caller, faults, holdings, logs, opened } = await start(operations);
    const before = await holdings();
    await sim.runAsync(1000);
    faults.h2 = fault;
    expect((await addAll(caller)).sort()).toEqual([2, 'ERR_STORE_FAILED']);
    await sim.runAsync(6000);
    expect((await holdings())[2]).toBe(0);
    expect((await addAll(caller)).sort()).toEqual([2, 3]);
    expect(problemsOf(await caller.shards.status())).toEqual(['a has a failing store on 1 host']);
    expect(new Set(logs.filter(({ shards }) => shards).map(({ code }) => code))).toEqual(
      new Set(['HEARSAY_STORE_FAILED']),
    );

    faults.h2 = undefined;
    await sim.runAsync(5000);
    await opened.get('h2').shards.ready();
    expect([await holdings(), problemsOf(await caller.shards.status())]).toEqual([before, []]);
    expect((await addAll(caller)).sort()).toEqual([3, 4]);
  });

  test('for all hosts: nothing moves, and all keys work 5 s after its return', LONG, async () => {
    const { sim, caller, faults } = await start(operations);
    const moves = () => Promise.all(HOSTS.map(async (name) => (await sim.cluster(name).stats()).shards[0].handedOver));
    const before = await moves();
    await sim.runAsync(1000);
    for (const name of HOSTS) faults[name] = fault;
    // Only one host notices it by a call.
    expect(await addAll(caller, ['k0'])).toEqual(['ERR_STORE_FAILED']);
    await sim.runAsync(20_000);
    expect(await addAll(caller)).toEqual(['ERR_STORE_FAILED']);
    expect(await moves()).toEqual(before);
    for (const name of HOSTS) faults[name] = undefined;
    await sim.runAsync(5000);
    expect(await addAll(caller)).toEqual([2]);
  });
});

test('operators see an outage in the metrics and in the status', LONG, async () => {
  const { sim, caller, faults } = await start();
  await sim.runAsync(1000);
  for (const name of HOSTS) faults[name] = refuse;
  await addAll(caller);
  await caller
    .get('k')
    .missing()
    .catch(() => {});
  await sim.runAsync(2000);
  const status = await caller.shards.status();
  const samples = (metrics, wanted) => metrics.find(({ name }) => name === wanted).samples;
  const [ofCaller, ofHost] = await Promise.all(
    ['c', 'h0'].map(async (name) => shardMetrics(await sim.cluster(name).stats())),
  );
  const errors = samples(ofCaller, 'hearsay_shard_call_errors_total');
  expect(errors).toContainEqual({ labels: { name: 'a', code: 'ERR_OUTCOME_UNKNOWN' }, value: 0 });
  expect(errors.filter(({ value }) => value > 0)).toEqual([
    { labels: { name: 'a', code: 'ERR_METHOD_UNKNOWN' }, value: 1 },
    { labels: { name: 'a', code: 'ERR_STORE_FAILED' }, value: 200 },
  ]);
  expect(
    [
      samples(ofCaller, 'hearsay_shard_calls_failed_total'),
      samples(ofHost, 'hearsay_shard_store_failing'),
      samples(shardHealthMetrics([status]), 'hearsay_shard_hosts_without_store'),
    ].map(([{ value }]) => value),
  ).toEqual([201, 1, 3]);
  expect(problemsOf(status)).toEqual(['a has a failing store on 3 hosts']);
  expect(shardsText(status)).toMatch(/^a: 256 shards, store fails\n.*h0 cannot use its store: connection refused/s);
});

test('a new host whose store never works is not ready, gets no shards, and shows the error', LONG, async () => {
  const { sim, caller, host, holdings } = await start();
  const around = () => Promise.reject(new Error('database "shop" does not exist'));
  const stop = new AbortController();
  const ready = host('h3', { store: memoryStore({ around }) }).shards.ready({ signal: stop.signal });
  await sim.runAsync(5000);
  stop.abort();
  await expect(ready).rejects.toMatchObject({ code: 'ERR_ABORTED' });
  expect([(await holdings())[3], await addAll(caller)]).toEqual([0, [2]]);
  expect(shardsText(await caller.shards.status())).toContain('h3 cannot use its store: database "shop" does not exist');
});

test('a burst of cold keys on a slow store is served at its full rate, and the rest does not run', LONG, async () => {
  // Ten connections, and 25 ms for each operation.
  const connections = Array.from({ length: 10 }, () => Promise.resolve());
  let [next, sleep] = [0, async () => {}];
  const around = (_, run) => {
    const i = next++ % connections.length;
    connections[i] = connections[i].then(() => sleep(25));
    return connections[i].then(run);
  };
  const { sim, caller } = await startActors(1, { ...COUNTERS, store: memoryStore({ around }) });
  sleep = (ms) => sim.runAsync(ms);
  const calls = keysTo(3000).map((key) =>
    caller
      .get(key)
      .add()
      .catch(({ message }) => message.replace(/.*?: /, '')),
  );
  const results = await Promise.all(calls);
  expect(new Set(results)).toEqual(
    new Set([1, 'the call did not run: the store failed: too many actors wait to be loaded']),
  );
  // A call takes a load and a commit, so 4 s have room for 800.
  expect(results.filter((result) => result === 1).length).toBeGreaterThan(800);
});

test('two copies that are offered to each other after a pause become one at once', async () => {
  const { sim, caller } = await startActors(2, { ...COUNTERS, count: 8, store: memoryStore() });
  await addAll(caller);
  sim.pause('h1', 3000);
  await sim.runAsync(3500);
  expect(await addAll(caller)).toEqual([2]);
  await sim.runAsync(500);
  const { isSettled, hosts } = await caller.shards.status();
  expect([isSettled, hosts.length, sim.nowMs < 6500]).toEqual([true, 2, true]);
});

test(
  'large states that change at once in one shard go in commits of a bounded size, and have known outcomes',
  LONG,
  async () => {
    const [database, sizes, stateLength] = [memoryStore(), [], 900_000];
    // 10 MB a second, so that all states together would take longer than `timeoutMs`.
    const commit = async (...args) => {
      sizes.push([...args[3].values()].reduce((sum, { json }) => sum + json.length, 0));
      await new Promise((resolve) => caller.shards.clock.after(sizes.at(-1) / 10_000, resolve));
      return database.commit(...args);
    };
    const init = () => ({ n: 0, text: 'x'.repeat(stateLength) });
    const { caller } = await startActors(1, { ...COUNTERS, count: 1, init, store: { ...database, commit } });
    expect(await addAll(caller, keysTo(60))).toEqual([1]);
    // These would take longer than their callers wait.
    expect(await addAll(caller, keysTo(120))).toEqual([2, 1, 'ERR_STORE_FAILED']);
    expect(Math.max(...sizes)).toBeLessThan(COMMIT_CHARACTERS + stateLength);
  },
);

// Alarms whose handlers run while their host crashes.
import { describe, expect, test } from 'vitest';
import { crashesOf, withCrashes } from '../../../src/extensions/actors/alarms/due-marks.ts';
import { actors, memoryStore } from '../../../src/extensions/actors/index.ts';
import { LONG } from '../../helpers/long.ts';
import { keysTo, METHODS, ownStore, startAlarms } from './alarm-world.ts';

const STORES = [
  ['memoryStore', memoryStore],
  ["a program's own store", ownStore],
];

/** Hosts under a supervisor. The handlers of the keys `poison...` end their process after `fuseMs`. */
async function supervised({ hosts = 1, workMs = 10, fuseMs = 1, downMs = 0, attemptsMax = 3, ...options }) {
  const { onRestart = () => {}, storeOf = memoryStore } = options;
  const seen = { crashes: 0, givenUp: [], healthy: new Set(), poison: [] };
  let isCrashing = '';
  async function alarm(_, { attempt }) {
    if (attempt > attemptsMax) return seen.givenUp.push(this.key);
    if (!this.key.startsWith('poison')) return seen.healthy.add(attempt) && sleep(workMs);
    seen.poison.push(attempt);
    const { crashes } = seen;
    const owner = await world.ownerOf(this.key);
    await sleep(fuseMs);
    if (crashes === seen.crashes) isCrashing = owner;
    return new Promise(() => {});
  }
  const world = await startAlarms(hosts, { alarm, store: storeOf() });
  const { sim, sleep } = world;
  const run = async (ms) => {
    for (const endMs = sim.nowMs + ms; ; ) {
      await sim.untilAsync(() => isCrashing !== '' || sim.nowMs >= endMs, 2 * ms);
      if (!isCrashing) return;
      seen.crashes++;
      sim.crash(isCrashing, { closeSockets: true });
      await sim.runAsync(downMs);
      world.host(isCrashing);
      onRestart();
      isCrashing = '';
    }
  };
  return { ...world, seen, alarm, run };
}

// Guarantee actor-10
test.each(STORES)(
  'a handler that ends its process counts as failed, and is retried with backoff (%s)',
  async (_, storeOf) => {
    const { seen, setAll, run } = await supervised({ attemptsMax: 99, storeOf });
    await setAll(['poison'], 100);
    await run(30_000);
    expect(seen.poison).toEqual([1, 2, 3, 4, 5]);
  },
);

async function expectOnlyPoisonGivenUp({ poisons = 1, crashesMax, attemptMax = 2, ms = 150_000, ...options }) {
  const { seen, caller, setAll, run } = await supervised(options);
  const keys = keysTo(100).toSpliced(50, 0, ...keysTo(poisons, 'poison'));
  await setAll(keys, 1000);
  await run(ms);
  expect(seen.givenUp.sort()).toEqual(keysTo(poisons, 'poison'));
  expect(Math.max(...seen.healthy)).toBeLessThanOrEqual(attemptMax);
  expect(await Promise.all(keys.map((key) => caller.get(key).isSet()))).not.toContain(true);
  expect(seen.crashes).toBeLessThanOrEqual(crashesMax);
}

// Guarantees actor-9, actor-10. Its first two crashes are among the others, and count as one of its three attempts.
test('100 alarms that are due with one that ends its process keep their attempts', () =>
  expectOnlyPoisonGivenUp({ crashesMax: 4, ms: 20_000 }));

test.each([
  { workMs: 2000, crashesMax: 6 },
  { workMs: 2000, fuseMs: 1000, downMs: 10_000, crashesMax: 7 },
  { workMs: 200, hosts: 3, crashesMax: 5 },
  { workMs: 200, poisons: 3, crashesMax: 12 },
])('only the alarms that end their process are given up: %j', LONG, expectOnlyPoisonGivenUp);

test.each([
  { workMs: 10, crashesMax: 4 },
  { workMs: 2000, crashesMax: 6 },
  { workMs: 2000, fuseMs: 1000, downMs: 10_000, crashesMax: 7 },
  { workMs: 200, hosts: 3, crashesMax: 5 },
  { workMs: 200, poisons: 3, crashesMax: 12 },
])("with a program's own store, only the alarms that end their process are given up: %j", LONG, (options) =>
  expectOnlyPoisonGivenUp({ ...options, storeOf: ownStore }),
);

const inSeconds = (round) => () => ownStore((ms) => 1000 * round(ms / 1000));

// Guarantee actor-9. Such a store keeps no count of crashes, so the other alarms see a second failure.
test.each([Math.ceil, Math.floor])(
  'a store of whole seconds contains an alarm that ends its process: %o',
  LONG,
  (round) => expectOnlyPoisonGivenUp({ workMs: 200, crashesMax: 5, attemptMax: 3, storeOf: inSeconds(round) }),
);

test('a whole second is no count of crashes, and no count is stored as one', () => {
  for (let dueAt = 32_000; dueAt < 64_000; dueAt += 1000) {
    const alarm = { at: 0, failures: 1, dueAt };
    expect(crashesOf(alarm)).toBeUndefined();
    for (let count = 0; count <= 8; count++) expect(crashesOf(withCrashes(alarm, count))).toBe(count);
    expect(withCrashes({ at: dueAt, failures: 0, dueAt }, 0).dueAt).toBe(dueAt);
  }
});

test('with a store of whole seconds, handlers that have thrown twice do not take turns', LONG, async () => {
  const begunMs = [];
  function alarm(_, { attempt }) {
    if (attempt < 3) throw new Error('down');
    begunMs.push(sim.nowMs);
    return sleep(3500);
  }
  const { sim, sleep, setAll } = await startAlarms(1, { alarm, store: inSeconds(Math.ceil)() });
  await setAll(keysTo(20), 0);
  await sim.untilAsync(() => begunMs.length === 20, 60_000);
  expect(begunMs.at(-1) - begunMs[0]).toBeLessThan(3000);
});

test('a handler that began alone is not blamed for a later one of other actors', LONG, async () => {
  const store = memoryStore();
  const open = () => actors(sim.cluster('h0'), 'other', { init: () => ({}), methods: METHODS, count: 1, store, alarm });
  const { sim, seen, alarm, setAll, run } = await supervised({ workMs: 3000, onRestart: open });
  await open().get('k').set(100);
  await setAll(['poison'], 600);
  await run(40_000);
  expect(seen.givenUp).toEqual(['poison']);
  expect(Math.max(...seen.healthy)).toBeLessThanOrEqual(2);
});

// Guarantee actor-9
test('slow handlers all run again within 3 s of a crash that none has caused', async () => {
  let runs = 0;
  const { sim, host, sleep, setAll } = await startAlarms(1, { alarm: () => ++runs && sleep(3000) });
  await setAll(keysTo(50), 0);
  await sim.runAsync(100);
  sim.crash('h0', { closeSockets: true });
  host('h0');
  await sim.runAsync(2900);
  expect(runs).toBe(100);
});

/** One host whose handlers take `workMs`, and the log of their beginnings. */
async function killable(workMs, store) {
  const runs = [];
  function alarm(_, { attempt }) {
    runs.push({ key: this.key, attempt, ms: world.sim.nowMs });
    return world.sleep(workMs);
  }
  const world = await startAlarms(1, { alarm, store });
  const killAfter = async (count) => {
    await world.sim.untilAsync(() => runs.length >= count, 600_000);
    world.sim.crash('h0', { closeSockets: true });
    world.host('h0');
    return world.sim.nowMs;
  };
  return { ...world, runs, killAfter };
}

describe.each(STORES)('with %s', (_, storeOf) => {
  // Guarantee actor-10
  test('100 handlers that a crash has cut short all see that they may have run before', async () => {
    const { sim, runs, setAll, killAfter } = await killable(2000, storeOf());
    await setAll(keysTo(100), 100);
    await killAfter(100);
    await sim.runAsync(6000);
    expect(runs.map(({ attempt }) => attempt)).toEqual([...Array(100).fill(1), ...Array(100).fill(2)]);
  });

  test('100 handlers of 3 s all begin within 10 s of a second crash that none has caused', LONG, async () => {
    const { sim, runs, setAll, killAfter } = await killable(3000, storeOf());
    await setAll(keysTo(100), 100);
    await killAfter(100);
    const killedMs = await killAfter(200);
    await sim.untilAsync(() => runs.length === 300, 600_000);
    expect(sim.nowMs - killedMs).toBeLessThan(10_000);
  });

  test('retries of handlers that have thrown twice are on time after a deploy', LONG, async () => {
    const begunMs = [];
    function alarm(_, { attempt }) {
      if (attempt < 3) throw new Error('down');
      begunMs.push(sim.nowMs);
      return sleep(3500);
    }
    const { sim, host, sleep, setAll } = await startAlarms(1, { alarm, store: storeOf() });
    await setAll(keysTo(20), 0);
    const setMs = sim.nowMs;
    await sim.runAsync(1500);
    await host('h1').shards.ready();
    await sim.cluster('h0').leave();
    await sim.untilAsync(() => begunMs.length === 20, 60_000);
    expect(begunMs.at(-1) - setMs).toBeLessThan(5500);
  });

  /** A host that finds this alarm in its store. `dueAt % 256` is `remainder`. */
  async function finding(failures, remainder) {
    const store = storeOf();
    const world = await killable(3000, store);
    const dueAt = 256 * Math.ceil((await world.caller.get('k').now()) / 256) + remainder;
    const shard = world.caller.shards.shardOf('k');
    const actor = { version: 1, json: '{}', alarm: { at: dueAt - 1200, failures, dueAt } };
    world.sim.crash('h0', { closeSockets: true });
    await store.commitActors('a', shard, await store.acquire('a', shard, 8), new Map([['k', actor]]));
    world.host('h0');
    return world;
  }

  // Guarantee release-2
  test('the jitter of a retry that 0.5.0 has stored is no count of crashes', async () => {
    const { sim, runs, killAfter } = await finding(1, 248);
    const killedMs = await killAfter(1);
    await sim.untilAsync(() => runs.length === 2, 600_000);
    expect(runs.map(({ attempt }) => attempt)).toEqual([2, 3]);
    expect(sim.nowMs - killedMs).toBeLessThan(3000);
  });

  // Guarantees actor-10, release-2
  test.each([31, 62, 248])('a handler that a crash of 0.6.0 has cut short sees attempt 2 (mark %i)', async (mark) => {
    const { sim, runs } = await finding(0, mark);
    await sim.runAsync(10_000);
    expect(runs.map(({ attempt }) => attempt)).toEqual([2]);
  });

  test(
    'an alarm that is set in the past begins with attempt 1 on the next host, whenever it was set',
    LONG,
    async () => {
      const { sim, host, caller, runs } = await killable(0, storeOf());
      await host('stuck', {
        alarmConcurrency: 1,
        timeoutMs: 60_000,
        alarm: () => new Promise(() => {}),
      }).shards.ready();
      await sim.cluster('h0').leave();
      for (const key of keysTo(300)) await Promise.all([caller.get(key).set(-5000), sim.runAsync(1)]);
      sim.crash('stuck', { closeSockets: true });
      host('h0');
      await sim.untilAsync(() => runs.length === 300, 60_000);
      expect(runs.filter(({ attempt }) => attempt > 1).map(({ key }) => key)).toEqual(['k0']);
    },
  );
});

test('handlers that have thrown twice do not take turns after one crash', LONG, async () => {
  const begunMs = [];
  function alarm(_, { attempt }) {
    if (attempt < 3) throw new Error('down');
    begunMs.push(sim.nowMs);
    return sleep(3900);
  }
  const { sim, host, sleep, setAll } = await startAlarms(1, { alarm });
  await setAll(keysTo(20), 0);
  await sim.untilAsync(() => begunMs.length === 20, 60_000);
  sim.crash('h0', { closeSockets: true });
  await sim.runAsync(6000);
  host('h0');
  await sim.runAsync(3000);
  expect(begunMs).toHaveLength(40);
});

// Guarantee actor-10
test('handlers whose results the store has not taken see that they may have run before', async () => {
  let isDown = false;
  const around = (operation, run) => (isDown && operation === 'commit' ? Promise.reject(new Error('down')) : run());
  const { sim, runs, setAll } = await killable(500, memoryStore({ around }));
  await setAll(keysTo(10), 100);
  await sim.untilAsync(() => runs.length === 10, 1000);
  isDown = true;
  await sim.runAsync(1000);
  isDown = false;
  await sim.runAsync(6000);
  expect(runs.slice(10).map(({ attempt }) => attempt)).toEqual(Array(10).fill(2));
});

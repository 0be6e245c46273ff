// Alarms whose handlers run while their host crashes.
import { expect, test } from 'vitest';
import { crashesOf, withCrashes } from '../../src/actors/alarms/crash-count.ts';
import { actors, memoryStore } from '../../src/actors/index.ts';
import { LONG } from '../helpers/long.ts';
import { keysTo, METHODS, startAlarms } from './alarm-world.ts';

/** Hosts under a supervisor. The handlers of the keys `poison...` end their process after `fuseMs`. */
async function supervised({ hosts = 1, workMs = 10, fuseMs = 1, downMs = 0, attemptsMax = 3, onRestart = () => {} }) {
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
  const world = await startAlarms(hosts, { alarm });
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
test('a handler that ends its process counts as failed, and is retried with backoff', async () => {
  const { seen, setAll, run } = await supervised({ attemptsMax: 99 });
  await setAll(['poison'], 100);
  await run(30_000);
  expect(seen.poison).toEqual([1, 2, 3, 4, 5]);
});

async function expectOnlyPoisonGivenUp({ poisons = 1, crashesMax, ms = 150_000, ...options }) {
  const { seen, caller, setAll, run } = await supervised(options);
  const keys = keysTo(100).toSpliced(50, 0, ...keysTo(poisons, 'poison'));
  await setAll(keys, 1000);
  await run(ms);
  expect([seen.givenUp.sort(), seen.healthy]).toEqual([keysTo(poisons, 'poison'), new Set([1])]);
  expect(await Promise.all(keys.map((key) => caller.get(key).isSet()))).not.toContain(true);
  expect(seen.crashes).toBeLessThanOrEqual(crashesMax);
}

// Guarantees actor-9, actor-10
test('100 alarms that are due with one that ends its process lose no attempt', () =>
  expectOnlyPoisonGivenUp({ crashesMax: 3, ms: 20_000 }));

test.each([
  { workMs: 2000, crashesMax: 6 },
  { workMs: 2000, fuseMs: 1000, downMs: 10_000, crashesMax: 6 },
  { workMs: 200, hosts: 3, crashesMax: 5 },
  { workMs: 200, poisons: 3, crashesMax: 12 },
])('only the alarms that end their process are given up: %j', LONG, expectOnlyPoisonGivenUp);

test('a handler that began alone is not blamed for a later one of other actors', LONG, async () => {
  const store = memoryStore();
  const open = () => actors(sim.cluster('h0'), 'other', { init: () => ({}), methods: METHODS, count: 1, store, alarm });
  const { sim, seen, alarm, setAll, run } = await supervised({ workMs: 3000, onRestart: open });
  await open().get('k').set(100);
  await setAll(['poison'], 600);
  await run(40_000);
  expect(seen).toMatchObject({ givenUp: ['poison'], healthy: new Set([1]) });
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

test('a due time holds each count of crashes, and never moves before its alarm', () => {
  const at = Date.UTC(2030, 0);
  for (let dueAt = at + 1; dueAt < at + 300; dueAt++) {
    const alarms = [0, 1, 2, 8, 9].map((crashes) => withCrashes({ at, failures: 0, dueAt }, crashes));
    expect(alarms.map(crashesOf)).toEqual([0, 1, 2, 8, 8]);
    expect(alarms.every((alarm) => alarm.dueAt >= dueAt - 1 && alarm.dueAt < dueAt + 256)).toBe(true);
    expect(crashesOf({ at: dueAt, failures: 0, dueAt })).toBe(0);
  }
});

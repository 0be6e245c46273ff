// Alarms that come in bursts, fail, and end their hosts.
import { expect, test } from 'vitest';
import { memoryStore } from '../../src/actors/index.ts';
import { LONG, LONG_SWEEP } from '../helpers/long.ts';
import { sweep } from '../helpers/sweep.ts';
import { startActors } from './world.ts';

const keysTo = (length, prefix = 'k') => Array.from({ length }, (_, i) => prefix + i);
const methods = {
  set(_, inMs) {
    this.setAlarm(this.now() + inMs);
  },
  isSet() {
    return this.getAlarm() !== undefined;
  },
};

async function start(hosts, options) {
  const world = await startActors(hosts, { init: () => ({}), methods, store: memoryStore(), ...options });
  const { caller } = world;
  return {
    ...world,
    sleep: (ms) => new Promise((resolve) => caller.shards.clock.after(ms, resolve)),
    setAll: (keys, inMs) => Promise.all(keys.map((key) => caller.get(key).set(inMs))),
  };
}

test.each([
  [undefined, 128],
  [3, 3],
])(
  'with alarmConcurrency %s, %i handlers of a burst run at once, and each once',
  LONG,
  async (alarmConcurrency, most) => {
    const seen = { running: 0, most: 0, runs: 0 };
    async function alarm() {
      seen.runs++;
      seen.most = Math.max(seen.most, ++seen.running);
      await sleep(50);
      seen.running--;
    }
    const { sim, sleep, setAll, host } = await start(1, { alarm, alarmConcurrency });
    await setAll(keysTo(300), 1000);
    await sim.runAsync(8000);
    expect(seen).toEqual({ running: 0, most, runs: 300 });
    expect(() => host('odd', { alarmConcurrency: 0 })).toThrow('alarmConcurrency: expected a whole number from 1');
  },
);

test('the actor of the next alarm loads ahead, and a slow load does not undo a call', async () => {
  const store = memoryStore();
  const loadActor = store.loadActor.bind(store);
  const [loads, runs] = [[], []];
  function alarm() {
    runs.push(this.key);
  }
  const { sim, sleep, setAll } = await start(1, { store, alarm, alarmConcurrency: 1, idleMs: 1000 });
  await setAll(keysTo(2), 3000);
  store.loadActor = async (name, key) => {
    const stored = await loadActor(name, key);
    if (loads.push(key) <= 2) await sleep(500);
    return stored;
  };
  await sim.runAsync(3200);
  expect(loads.toSorted()).toEqual(keysTo(2));
  await setAll(keysTo(2), 60_000);
  await sim.runAsync(2000);
  expect([runs.length, loads.length]).toEqual([1, 2]);
});

// Guarantee actor-9
test('the retries of handlers that hang leave room for other alarms', async () => {
  const lateMs = [];
  function alarm(_, { at }) {
    return this.key.startsWith('bad') ? new Promise(() => {}) : lateMs.push(this.now() - at);
  }
  const { sim, setAll } = await start(1, { alarm, alarmConcurrency: 4 });
  await setAll(keysTo(10, 'bad'), 0);
  for (const [i, key] of keysTo(10).entries()) await setAll([key], 20_000 + 1000 * i);
  await sim.runAsync(31_000);
  expect(lateMs).toEqual(Array(10).fill(expect.toSatisfy((ms) => ms <= 2)));
});

// Guarantee actor-10
test('a handler that ends its process counts as failed, and is retried with backoff', async () => {
  const attempts = [];
  const { sim, host, setAll } = await start(1, { alarm: (_, run) => new Promise(() => attempts.push(run.attempt)) });
  await setAll(['poison'], 100);
  for (let [ms, crashes] = [0, 0]; ms < 30_000; ms += 100) {
    await sim.runAsync(100);
    if (attempts.length === crashes) continue;
    crashes++;
    sim.crash('h0', { closeSockets: true });
    host('h0');
  }
  expect(attempts).toEqual([1, 2, 3, 4, 5]);
});

test('a handler of 3 s commits although both sides of a partition reach the database', LONG_SWEEP, async () => {
  let effects = 0;
  async function alarm() {
    await this.confirmed();
    effects++;
    await sleep(3000);
  }
  const { sim, caller, sleep, setAll, ownerOf } = await start(3, { alarm });
  await setAll(['k'], 10_000);
  sim.partition([await ownerOf('k')]);
  await sim.runAsync(sweep(60_000, 300_000));
  expect([effects <= 4, await caller.get('k').isSet()]).toEqual([true, false]);
});

test('a rollback to a host that cannot read the state uses up no attempts', LONG, async () => {
  const attempts = [];
  const { sim, host, setAll, logs } = await start(1, { version: 2, alarm: (_, { attempt }) => attempts.push(attempt) });
  await setAll(['k'], 5000);
  await host('old', { version: 1 }).shards.ready();
  await sim.cluster('h0').leave();
  await sim.runAsync(60_000);
  expect(logs.find(({ code }) => code === 'HEARSAY_ALARM_FAILED').message).toContain('its state has version 2');
  await host('new').shards.ready();
  await sim.cluster('old').leave();
  await sim.runAsync(30_000);
  expect(attempts).toEqual([1]);
});

test(
  'retries drift apart, so a burst gets through a service that takes a twentieth of it each second',
  LONG_SWEEP,
  async () => {
    const count = sweep(200, 2000);
    const taken = new Map();
    let served = 0;
    function alarm() {
      const second = Math.floor(this.now() / 1000);
      if (taken.get(second) === count / 20) throw new Error('too many requests');
      taken.set(second, (taken.get(second) ?? 0) + 1);
      served++;
    }
    const { sim, setAll } = await start(1, { alarm });
    await setAll(keysTo(count), 1000);
    await sim.runAsync(180_000);
    expect(served).toBe(count);
  },
);

// Guarantee actor-9
test('70 alarms that an interceptor rejects do not starve the 100 others of their shard', async () => {
  const ran = [];
  function alarm() {
    ran.push(this.key);
  }
  const { sim, caller, setAll } = await start(1, { alarm, count: 256 });
  const keys = keysTo(60_000).filter((key) => caller.shards.shardOf(key) === 0);
  const [rejected, healthy] = [keys.slice(0, 70), keys.slice(70, 170)];
  await setAll(rejected, 8000);
  await setAll(healthy, 9000);
  sim
    .cluster('h0')
    .interceptCalls(({ key }, next) => (rejected.includes(key) ? Promise.reject(new Error('no')) : next()));
  await sim.runAsync(10_000);
  expect([healthy.length, ran.sort()]).toEqual([100, healthy.sort()]);
});

test('interceptors see each failure of a handler, and cannot undo its success', async () => {
  const seen = [];
  function alarm(_, { attempt }) {
    if (attempt === 1) throw new Error('down');
  }
  const { sim, setAll } = await start(1, { alarm });
  await setAll(keysTo(11), 1000);
  sim.cluster('h0').interceptCalls(async ({ side, headers }, next) => {
    const outcome = await next().then(
      () => 'done',
      ({ message }) => message,
    );
    seen.push(`${side} ${headers.method} ${outcome}`);
    throw new Error('too late');
  });
  await sim.runAsync(20_000);
  expect(seen).toEqual([...Array(11).fill('owner alarm down'), ...Array(11).fill('owner alarm done')]);
});

test('a handler that ends on its signal runs again at once at the next owner', async () => {
  const attempts = [];
  function alarm(_, { attempt }) {
    if (attempts.push(attempt) === 1) return new Promise((resolve) => this.signal.addEventListener('abort', resolve));
  }
  const { sim, setAll, ownerOf } = await start(2, { alarm });
  await setAll(['k'], 0);
  await sim.untilAsync(() => attempts.length === 1, 1000);
  await sim.cluster(await ownerOf('k')).leave();
  await sim.runAsync(100);
  expect(attempts).toEqual([1, 1]);
});

// Alarms that come in bursts, and fail.
import { expect, test } from 'vitest';
import { memoryStore } from '../../../src/extensions/actors/index.ts';
import { LONG, LONG_SWEEP } from '../../helpers/long.ts';
import { sweep } from '../../helpers/sweep.ts';
import { keysTo, METHODS, startAlarms as start } from './alarm-world.ts';

test.each([
  [undefined, 300],
  [128, 128],
  [3, 3],
])(
  'with alarmConcurrency %s, %i handlers of a burst run at once, and each once',
  LONG,
  async (alarmConcurrency, most) => {
    const seen = { running: 0, most: 0, runs: 0 };
    async function alarm() {
      seen.runs++;
      seen.most = Math.max(seen.most, ++seen.running);
      await sleep(alarmConcurrency ? 50 : 500);
      seen.running--;
    }
    const { sim, sleep, setAll, host } = await start(1, { alarm, alarmConcurrency });
    await setAll(keysTo(300), 1000);
    await sim.runAsync(8000);
    expect(seen).toEqual({ running: 0, most, runs: 300 });
    expect(() => host('odd', { alarmConcurrency: 0 })).toThrow('alarmConcurrency: expected a whole number from 1');
  },
);

test.each([
  ['a store', 10],
  ['no store', undefined],
])('3,000 handlers that wait for 2 s all start before the first has ended, with %s', LONG, async (_, latencyMs) => {
  const lateMs = [];
  function alarm(_, { at }) {
    lateMs.push(this.now() - at);
    return sleep(2000);
  }
  const store =
    latencyMs && memoryStore({ around: (_, run) => (lateMs.length > 0 ? sleep(latencyMs).then(run) : run()) });
  const { sim, sleep, setAll } = await start(1, { alarm, store });
  await setAll(keysTo(3000), 1000);
  await sim.runAsync(6000);
  expect(lateMs).toHaveLength(3000);
  expect(Math.max(...lateMs)).toBeLessThan(500);
});

test.each([1, 3])('a burst of handlers that each make %i queries on the store fails no call', LONG, async (queries) => {
  let [freeAtMs, runs] = [0, 0];
  /** A queue that serves 200 queries per second. */
  const query = (ms) => {
    freeAtMs = Math.max(freeAtMs, sim.nowMs) + ms;
    return sleep(freeAtMs - sim.nowMs);
  };
  async function alarm() {
    runs++;
    for (let i = 0; i < queries; i++) await query(5);
  }
  const store = memoryStore({ around: (_, run) => (runs > 0 ? query(0).then(run) : run()) });
  const { sim, caller, sleep, setAll, logs } = await start(1, { alarm, store });
  await setAll(keysTo(1500), 1000);
  for (const key of keysTo(40, 'other'))
    await caller
      .get(key)
      .isSet()
      .then(() => sim.runAsync(1000));
  expect([runs, logs.filter(({ code }) => code !== 'HEARSAY_ALARM_OVERDUE')]).toEqual([1500, []]);
});

test.each([
  [1000, 11],
  [0, 10],
])(
  'a change that does not fit into a shard with %i free bytes is a failure, with backoff',
  LONG,
  async (free, last) => {
    const attempts = [];
    function alarm(state, { attempt }) {
      attempts.push(attempt);
      state.text = 'x'.repeat(2000);
    }
    const grow = (state, by) => {
      state.text = 'x'.repeat((state.text?.length ?? 0) + by);
    };
    const options = { alarm, store: undefined, count: 1, methods: { ...METHODS, grow } };
    const { sim, caller, setAll, logs } = await start(1, options);
    await setAll(['k'], 5000);
    for (const key of keysTo(16)) await caller.get(key).grow(1_040_000);
    for (let by = 2 ** 17; by >= 1; by /= 2)
      await caller
        .get('rest')
        .grow(by)
        .catch(() => undefined);
    await caller.get('rest').grow(-free);
    await sim.runAsync(600_000);
    expect(attempts.length).toBeLessThanOrEqual(10);
    await sim.untilAsync(() => attempts.length === 11, 600_000);
    expect(attempts).toEqual([1, 2, 3, 4, 5, 6, 7, 8, 9, 10, last]);
    expect(logs.at(-1)).toMatchObject({
      code: 'HEARSAY_ALARM_FAILED',
      message: expect.stringContaining('would exceed'),
    });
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
  expect(attempts).toEqual([1, 2]);
});

test.each([
  ['a store', memoryStore],
  ['no store', () => undefined],
])('a handler that five deploys interrupt stays at attempt 2, with %s', LONG, async (_, storeOf) => {
  const attempts = [];
  function alarm(_, { attempt }) {
    attempts.push(attempt);
    return new Promise((resolve) => this.signal.addEventListener('abort', resolve));
  }
  const { sim, host, setAll } = await start(1, { alarm, store: storeOf(), timeoutMs: 60_000 });
  await setAll(['k'], 0);
  for (let i = 1; i <= 5; i++) {
    await host(`h${i}`).shards.ready();
    await sim.cluster(`h${i - 1}`).leave();
    await sim.runAsync(3000);
  }
  expect([attempts.length >= 6, attempts[0], new Set(attempts.slice(1))]).toEqual([true, 1, new Set([2])]);
});

test('without a store, a handler that the loss of its quorum cuts short runs again with attempt 2', LONG, async () => {
  const attempts = [];
  const alarm = (_, { attempt }) => attempts.push(attempt) === 1 && new Promise(() => {});
  const { sim, setAll } = await start(3, { alarm, store: undefined, quorum: 2, timeoutMs: 60_000 });
  await setAll(['k'], 0);
  await sim.untilAsync(() => attempts.length === 1, 1000);
  const heals = ['h0', 'h1'].map((name) => sim.partition([name]));
  await sim.runAsync(8000);
  for (const heal of heals) heal();
  await sim.untilAsync(() => attempts.length === 2, 120_000);
  expect(attempts).toEqual([1, 2]);
});

test.each([
  [undefined, false],
  [1000, true],
])(
  'behind 600 handlers that queue at a service, with alarmConcurrency %s an alarm is on time: %s',
  LONG,
  async (alarmConcurrency, isOnTime) => {
    let [service, lateMs] = [Promise.resolve(), undefined];
    function alarm(_, { at }) {
      if (this.key === 'last') lateMs = this.now() - at;
      else service = service.then(() => sleep(5));
      return service;
    }
    const { sim, sleep, setAll } = await start(1, { alarm, alarmConcurrency });
    await Promise.all([setAll(keysTo(600), 1000), setAll(['last'], 1200)]);
    await sim.untilAsync(() => lateMs !== undefined, 60_000);
    expect(lateMs < 100).toBe(isOnTime);
  },
);

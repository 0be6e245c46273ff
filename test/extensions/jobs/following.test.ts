// What a program sees of its jobs: their start and progress, their ids, interceptors and counters.
import { AsyncLocalStorage } from 'node:async_hooks';
import { once } from 'node:events';
import { expect, test } from 'vitest';
import { JOB_BYTES_MAX } from '../../../src/extensions/jobs/wire.ts';
import { startWorld, upTo } from './world.ts';

test("the caller's id is the handler's in each attempt, and each start is reported at once", async () => {
  const { sim, runs, work, submit, outcomes } = startWorld(['s', 'a', 'b']);
  work('a');
  const starts = [];
  const call = submit('s', 'job', 3000, { id: 'order "17"', onStart: (start) => starts.push(start) });
  await sim.untilAsync(() => starts.length === 1, 200);
  work('b');
  sim.crash('a', { closeSockets: true });
  expect(await outcomes([call])).toEqual(['job']);
  expect(starts).toEqual([
    { member: 'a', attempt: 1 },
    { member: 'b', attempt: 2 },
  ]);
  expect(runs.map(({ id }) => id)).toEqual(['order "17"', 'order "17"']);
});

// Guarantee job-11
test('progress arrives at once and in order, after the start and before the result', async () => {
  const { sim, queue, delay, outcomes } = startWorld(['s', 'a']);
  const seen = [];
  queue('a').work(async (_, { progress }) => {
    progress({ step: 1 });
    await delay('a', 2000);
    for (const step of [2, 3]) progress({ step });
    void delay('a', 1).then(() => progress('too late'));
    return 'result';
  });
  const call = queue('s').submit(1, { onStart: () => seen.push('start'), onProgress: (value) => seen.push(value) });
  await sim.untilAsync(() => seen.length === 2, 200);
  seen.push(...(await outcomes([call])));
  await sim.runAsync(1000);
  expect(seen).toEqual(['start', { step: 1 }, { step: 2 }, { step: 3 }, 'result']);
});

// Guarantee job-11
test('a flood of progress is bounded, keeps its order, and ends with the last value', async () => {
  const { queue, outcomes } = startWorld(['s', 'a']);
  const flood = (_, { progress }) => {
    for (let i = 1; i <= 100_000; i++) progress(i);
  };
  queue('a').work(flood, { concurrency: 2 });
  const seen = [[], []];
  await outcomes(seen.map((values) => queue('s').submit(1, { onProgress: (value) => values.push(value) })));
  for (const values of seen) {
    expect(values.length).toBeLessThan(2000);
    expect(values).toEqual(values.toSorted((a, b) => a - b));
    expect(values.at(-1)).toBe(100_000);
  }
});

test('a progress value that cannot be sent is warned of, and its job goes on', async () => {
  const { queue, outcomes } = startWorld(['s', 'a']);
  const cycle = {};
  cycle.next = cycle;
  queue('a').work((_, { progress }) => {
    for (const value of [{ at: new Date() }, cycle, 1n, undefined, 'x'.repeat(JOB_BYTES_MAX), 'valid']) progress(value);
    return 'result';
  });
  const [warned, seen] = [once(process, 'warning'), []];
  const calls = [queue('s').submit(1, { onProgress: (value) => seen.push(value) }), queue('s').submit(1)];
  expect(await outcomes(calls)).toEqual(['result', 'result']);
  expect(seen).toEqual(['valid']);
  expect(await warned).toMatchObject([
    { code: 'HEARSAY_JOBS', message: expect.stringContaining('value.at: expected') },
  ]);
});

test('a callback that throws or rejects is warned of, and its job goes on', async () => {
  const { queue, outcomes } = startWorld(['s', 'a']);
  queue('a').work((_, { progress }) => progress(1) ?? 'result');
  const warned = once(process, 'warning');
  const onStart = () => {
    throw new Error('the socket is closed');
  };
  expect(await outcomes([queue('s').submit(1, { onStart, onProgress: async () => onStart() })])).toEqual(['result']);
  expect(await warned).toMatchObject([
    { message: expect.stringContaining('onStart has thrown: the socket is closed') },
  ]);
});

test('callbacks run in the async context of their submit(), and not after its abort', async () => {
  const { sim, queue, delay, outcomes } = startWorld(['s', 'a']);
  const [storage, controller, seen] = [new AsyncLocalStorage(), new AbortController(), []];
  const handler = async (_, { progress }) => {
    progress(1);
    await delay('a', 1000);
    progress(2);
  };
  queue('a').work(handler, { concurrency: 2 });
  const onProgress = (value) => seen.push(`${storage.getStore()} ${value}`);
  const calls = [undefined, controller.signal].map((signal, i) =>
    storage.run(`request-${i}`, () => queue('s').submit(1, { signal, onProgress })),
  );
  await sim.untilAsync(() => seen.length === 2, 500);
  controller.abort();
  await outcomes(calls);
  expect(seen).toEqual(['request-0 1', 'request-1 1', 'request-0 2']);
});

test('interceptors wrap submit() and the handler, pass headers, and can fail a job', async () => {
  const { sim, queue, outcomes } = startWorld(['s', 'a']);
  const [storage, calls] = [new AsyncLocalStorage(), []];
  sim.cluster('s').interceptCalls(async ({ key, headers }, next) => {
    if (key !== 'anonymous') headers.trace = key === 'wrong' ? 7 : `trace of ${key}`;
    await next();
  });
  sim.cluster('a').interceptCalls((call, next) => {
    calls.push(call);
    if (!call.headers.trace) throw new Error('who is this?');
    return storage.run(call.headers.trace, next);
  });
  queue('a').work(() => storage.getStore());
  const largest = 'x'.repeat(JOB_BYTES_MAX - 2);
  const submitted = ['first', 'anonymous', 'wrong'].map((id) => queue('s').submit(largest, { id }));
  expect(await outcomes(submitted)).toMatchObject([
    'trace of first',
    { message: 'who is this?' },
    { code: 'ERR_ARGUMENT_INVALID', message: expect.stringContaining('headers') },
  ]);
  const headers = { method: 'submit', trace: 'trace of first' };
  expect(calls[0]).toEqual({ side: 'owner', name: 'q', key: 'first', from: 's', headers });
});

test('headers that do not fit beside their job are left out', async () => {
  const { sim, queue, outcomes } = startWorld(['s', 'a']);
  const seen = [];
  sim.cluster('s').interceptCalls(({ headers }, next) => next(Object.assign(headers, { baggage: 'x'.repeat(8000) })));
  sim.cluster('a').interceptCalls(({ headers }, next) => next(seen.push(headers.baggage?.length)));
  queue('a').work((job) => job.length);
  expect(await outcomes([10, 60_000].map((length) => queue('s').submit('x'.repeat(length))))).toEqual([10, 60_000]);
  expect(seen).toEqual([8000, undefined]);
});

test('stats() counts each job at its sender, and at its worker while it runs', async () => {
  const { sim, work, submit, queue, outcomes, untilRuns } = startWorld(['s', 'a', 'b']);
  const statsOf = async (name: string) => (await sim.cluster(name).stats()).jobs;
  const none = { name: 'q', waiting: 0, oldestWaitingMs: 0, running: 0, slots: 0, finished: 0, failed: 0, repeated: 0 };
  expect(await statsOf('s')).toBeUndefined();
  work('a', 2);
  const calls = [...upTo(5).map((i) => submit('s', i, 3000)), queue('s').submit(null)];
  await untilRuns(2);
  await sim.runAsync(1000);
  expect(await statsOf('s')).toEqual([
    { ...none, waiting: 4, oldestWaitingMs: expect.closeTo(1100, -2.4), recentFinished: 0, recentFailed: 0 },
  ]);
  expect(await statsOf('a')).toEqual([{ ...none, running: 2, slots: 2 }]);
  work('b', 3);
  sim.crash('a', { closeSockets: true });
  await outcomes(calls);
  expect(await statsOf('s')).toEqual([
    { ...none, finished: 5, failed: 1, repeated: 2, recentFinished: 5, recentFailed: 1 },
  ]);
  expect(await statsOf('b')).toEqual([{ ...none, slots: 3 }]);
});

test("the cluster's clock follows virtual time", async () => {
  const { sim } = startWorld(['s']);
  const { clock } = sim.cluster('s');
  const beganMs = clock.now();
  await sim.untilAsync(new Promise((resolve) => clock.after(3000, resolve)), 4000);
  expect(clock.now() - beganMs).toBeCloseTo(3000);
});

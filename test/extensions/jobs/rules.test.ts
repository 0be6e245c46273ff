import { expect, test, vi } from 'vitest';
import { JOB_COST_BYTES, JOB_HOOK_BYTES, JOB_QUEUE_BYTES } from '../../../src/extensions/jobs/sender.ts';
import { readText } from '../../helpers/files.ts';
import { startWorld, upTo } from './world.ts';

// Guarantee job-1
test('a job runs on one worker, and no worker exceeds its concurrency', async () => {
  const { runs, work, submit, outcomes } = startWorld(['s', 't', 'a', 'b', 'c']);
  const slots = { a: 1, b: 2, c: 4 };
  work('a');
  work('b', 2);
  work('c', 4);
  expect(await outcomes(upTo(100).map((i) => submit(i % 2 ? 's' : 't', i, 10 + (i % 7))))).toEqual(upTo(100));
  expect(runs.map(({ key }) => key).sort((a, b) => a - b)).toEqual(upTo(100));
  expect(new Set(runs.map(({ id }) => id)).size).toBe(100);
  for (const [name, count] of Object.entries(slots))
    expect(Math.max(...runs.filter(({ worker }) => worker === name).map(({ running }) => running))).toBe(count);
});

// Guarantee job-2
test('jobs wait at their sender in their order, and waiting is no attempt', async () => {
  const { sim, runs, work, submit, outcomes, untilRuns } = startWorld(['s', 'a', 'b']);
  work('a');
  const calls = upTo(8).map((i) => submit('s', i, 3000, { attempts: 1 }));
  await untilRuns(5);
  // The worker has none of the waiting jobs, so its crash costs them no attempt.
  sim.crash('a', { closeSockets: true });
  work('b');
  expect((await outcomes(calls)).map((one) => one.code ?? one)).toEqual([0, 1, 2, 3, 'ERR_OUTCOME_UNKNOWN', 5, 6, 7]);
  expect(runs.map(({ key, attempt }) => [key, attempt])).toEqual(upTo(8).map((i) => [i, 1]));
});

// Guarantee job-2
test('a full queue rejects at once, keeps its jobs, and takes more when it has room', async () => {
  const { queue, outcomes } = startWorld(['s']);
  const [q, controller] = [queue('s'), new AbortController()];
  const job = 'x'.repeat(32 * 1024 - JOB_COST_BYTES - 2);
  // The others share one signal.
  const first = q.submit(job.slice(JOB_HOOK_BYTES));
  const others = upTo(JOB_QUEUE_BYTES / 32 / 1024 - 1).map(() => q.submit(job, { signal: controller.signal }));
  await expect(Promise.race([q.submit(1), 'waits'])).rejects.toMatchObject({ code: 'ERR_SEND_QUEUE_FULL' });
  controller.abort();
  expect(new Set((await outcomes(others)).map(({ code }) => code))).toEqual(new Set(['ERR_ABORTED']));
  q.work((text) => text.length);
  expect(await outcomes([first, q.submit('abc')])).toEqual([job.length - JOB_HOOK_BYTES, 3]);
});

// Guarantee job-3
test('no slot stays empty while a job waits', async () => {
  const workers = upTo(6).map((i) => `w${i}`);
  const { sim, work, submit, outcomes, untilRuns } = startWorld(['s', 't', ...workers]);
  for (const name of workers) work(name);
  await outcomes([submit('s', 'first')]);
  // Another sender fills all slots but one, which each single job has to find.
  const long = upTo(5).map((i) => submit('t', i, 5000));
  await untilRuns(6);
  for (const i of upTo(6)) {
    const beganMs = sim.nowMs;
    await outcomes([submit('s', i)]);
    expect(sim.nowMs - beganMs).toBeLessThan(25);
    await sim.runAsync(20);
  }
  await outcomes(long);
  const beganMs = sim.nowMs;
  await outcomes(upTo(60).map((i) => submit('s', i, 200)));
  expect(sim.nowMs - beganMs).toBeLessThan(10 * 200 * 1.05);
});

// Guarantee job-3
test.each([0, 30, 2500])('every sender gets its turn, with jobs of %i ms', async (ms) => {
  const { runs, work, submit, outcomes } = startWorld(['s', 't', 'u', 'a']);
  const senders = ['s', 't', 'u'];
  work('a');
  await outcomes(senders.map((name) => submit(name, name)));
  runs.length = 0;
  await outcomes(senders.flatMap((name) => upTo(name === 's' ? 16 : 4).map(() => submit(name, name, ms))));
  expect(runs.slice(0, 13).filter(({ key }) => key !== 's')).toHaveLength(8);
});

// Guarantee job-4
test('a job that runs for two minutes starts once', async () => {
  const { runs, work, submit, outcomes } = startWorld(['s', 'a', 'b']);
  work('a');
  work('b');
  expect(await outcomes([submit('s', 'long', 120_000)], 121_000)).toEqual(['long']);
  expect(runs).toHaveLength(1);
});

// Guarantee job-4
test('a job that blocks its thread for a minute starts once', async () => {
  const { sim, runs, work, submit, outcomes, untilRuns } = startWorld(['s', 'a', 'b']);
  work('a');
  const call = submit('s', 'long', 100);
  await untilRuns(1);
  work('b');
  sim.block('a', 60_000);
  // A simulated member does not announce its stall.
  const stalled = { ...sim.cluster('s').member('a'), stalled: true };
  const member = sim.cluster('s').member.bind(sim.cluster('s'));
  vi.spyOn(sim.cluster('s'), 'member').mockImplementation((name) => (name === 'a' ? stalled : member(name)));
  expect(await outcomes([call])).toEqual(['long']);
  expect(runs).toHaveLength(1);
});

// Guarantee job-4
test.each([
  ['is killed', 1000, (sim) => sim.crash('a', { closeSockets: true })],
  ['loses its machine', 2000, (sim) => sim.crash('a')],
  ['is paused', 2000, (sim) => sim.pause('a', 20_000)],
  ['is cut off', 2000, (sim) => sim.partition(['a'])],
  ['stops', 1000, (sim) => sim.cluster('a').stop()],
])('a job starts again with its id when its worker %s', async (_, withinMs, fault) => {
  const { sim, runs, work, submit, outcomes, untilRuns } = startWorld(['s', 'a', 'b']);
  work('a');
  const call = submit('s', 'job', 3000);
  await untilRuns(1);
  work('b');
  await sim.runAsync(500);
  const faultMs = sim.nowMs;
  fault(sim);
  expect(await outcomes([call])).toEqual(['job']);
  expect(runs).toMatchObject([
    { worker: 'a', attempt: 1 },
    { worker: 'b', attempt: 2, id: runs[0].id },
  ]);
  expect(runs[1].atMs - faultMs).toBeLessThan(withinMs);
});

// Guarantee job-5
test("a handler's error goes to the caller with its message and code, and is not retried", async () => {
  const { queue, outcomes } = startWorld(['s', 'a']);
  const thrown = [Object.assign(new RangeError('no such order'), { code: 'E_ORDER' }), 'a text', undefined];
  const handler = vi.fn((i) => {
    if (i === 1) return Promise.reject(thrown[i]);
    throw thrown[i];
  });
  queue('a').work(handler);
  const errors = await outcomes(upTo(3).map((i) => queue('s').submit(i)));
  expect(errors.map(({ message }) => message)).toEqual(['no such order', 'a text', 'undefined']);
  expect(errors[0]).toBeInstanceOf(Error);
  expect(errors[0]).toMatchObject({ name: 'RangeError', code: 'E_ORDER', member: 'a', stack: thrown[0].stack });
  expect(handler).toHaveBeenCalledTimes(3);
});

// Guarantee job-6
test('without any worker, each job waits for 10 s of its own', async () => {
  const { sim, work, submit, outcomes } = startWorld(['s', 'a']);
  const beganMs = sim.nowMs;
  const early = submit('s', 'early').catch((error) => error);
  await sim.runAsync(4000);
  const late = submit('s', 'late');
  expect(await early).toMatchObject({ code: 'ERR_NO_WORKER', message: expect.stringContaining('did not run') });
  expect(sim.nowMs - beganMs).toBeGreaterThanOrEqual(10_000);
  expect(sim.nowMs - beganMs).toBeLessThan(10_500);
  await sim.runAsync(3000);
  work('a');
  expect(await outcomes([late])).toEqual(['late']);
});

// Guarantee job-6
test('the wait begins when the last worker goes, so it covers a restart', async () => {
  const { sim, runs, work, submit, outcomes } = startWorld(['s', 'a']);
  work('a');
  const calls = [submit('s', 0, 12_000), submit('s', 1)];
  await sim.runAsync(11_000);
  sim.crash('a', { closeSockets: true });
  await sim.runAsync(9000);
  sim.restart('a');
  work('a');
  expect(await outcomes(calls)).toEqual([0, 1]);
  expect(runs.map(({ key, attempt }) => `${key}.${attempt}`)).toEqual(['0.1', '0.2', '1.1']);
});

// Guarantee job-7
test("a signal removes a waiting job, and aborts the handler's signal of a running one", async () => {
  const { sim, runs, work, submit, outcomes, untilRuns } = startWorld(['s', 'a']);
  work('a');
  const controller = new AbortController();
  const { signal } = controller;
  const calls = [submit('s', 'runs', 500, { signal }), submit('s', 'waits', 0, { signal }), submit('s', 'other')];
  await untilRuns(1);
  controller.abort('enough');
  const aborted = { code: 'ERR_ABORTED', cause: 'enough' };
  expect(await outcomes([calls[0], calls[1], submit('s', 'late', 0, { signal })], 1)).toMatchObject([
    aborted,
    aborted,
    aborted,
  ]);
  await sim.untilAsync(() => runs[0].signal.aborted, 20);
  await outcomes([calls[2]]);
  // The aborted job has kept its slot until its handler ended.
  expect(runs).toMatchObject([{ key: 'runs' }, { key: 'other', running: 1, signal: { aborted: false } }]);
});

// Guarantee job-7
test("the sender's death aborts no job, and its slots go to the others", async () => {
  const { sim, runs, work, submit, outcomes, untilRuns } = startWorld(['s', 't', 'a']);
  const worker = work('a');
  for (const i of upTo(3)) void submit('s', i, 3000);
  await untilRuns(1);
  sim.crash('s', { closeSockets: true });
  expect(await outcomes([submit('t', 'next')], 3100)).toEqual(['next']);
  expect(runs[0]).toMatchObject({ signal: { aborted: false }, endMs: expect.any(Number) });
  await sim.untilAsync(worker.close(), 100);
});

// Guarantee job-8
test('close() takes no further job, and resolves when its results have arrived', async () => {
  const { sim, runs, work, submit, outcomes, untilRuns } = startWorld(['s', 'a', 'b']);
  const worker = work('a', 2);
  const calls = [submit('s', 0, 300), submit('s', 1, 4000), submit('s', 2), submit('s', 3)];
  await untilRuns(2);
  await sim.untilAsync(Promise.all([worker.close(), worker.close()]), 4100);
  sim.crash('a');
  expect(await outcomes(calls.slice(0, 2), 1)).toEqual([0, 1]);
  work('b');
  await outcomes(calls);
  expect(runs.map(({ worker, attempt }) => worker + attempt)).toEqual(['a1', 'a1', 'b1', 'b1']);
});

// Guarantee job-8
test('a deploy with the worker in `close` repeats no job', async () => {
  const names = ['a', 'b'];
  const { sim, runs, work, submit, outcomes } = startWorld(['s', ...names]);
  const workers = names.map((name) => work(name, 2));
  const calls = upTo(40).map((i) => submit('s', i, i % 5 ? 40 : 6000, { attempts: 1 }));
  for (const [i, name] of names.entries()) {
    await sim.runAsync(700);
    await sim.cluster(name).shutdown({ close: [workers[i]] });
    sim.restart(name);
    work(name, 2);
  }
  expect(await outcomes(calls)).toEqual(upTo(40));
  expect(runs).toHaveLength(40);
});

// Guarantee job-9
test('nothing is stored, and the manual says so first', async () => {
  const { sim, runs, work, submit } = startWorld(['s', 'a']);
  void submit('s', 'lost');
  await sim.runAsync(500);
  sim.crash('s', { closeSockets: true });
  sim.restart('s');
  work('a');
  await sim.runAsync(2000);
  expect(await submit('s', 'new')).toBe('new');
  expect(runs.map(({ key }) => key)).toEqual(['new']);
  expect(readText('docs/jobs.md').split('```')[0]).toMatch(/Nothing is stored.*durable queue/s);
});

import { getEventListeners, once } from 'node:events';
import { expect, test } from 'vitest';
import { type JobContext, jobs } from '../../../src/extensions/jobs/index.ts';
import { JOB_BYTES_MAX } from '../../../src/extensions/jobs/wire.ts';
import { startWorld, upTo } from './world.ts';

const invalid = (text: string) =>
  expect.objectContaining({ code: 'ERR_ARGUMENT_INVALID', message: expect.stringContaining(text) });

test('a wrong argument is named at the call', async () => {
  const { sim, queue } = startWorld(['s']);
  const [q, handler] = [queue('s'), () => 1];
  expect(() => jobs(Promise.resolve(), 'q')).toThrow(invalid('await Cluster.start()'));
  for (const name of ['', 'x'.repeat(65), undefined])
    expect(() => jobs(sim.cluster('s'), name)).toThrow(invalid('name'));
  expect(() => q.work({})).toThrow(invalid('handler'));
  expect(() => q.work(handler, 4)).toThrow(invalid('options'));
  expect(() => q.work(handler, { concurency: 4 })).toThrow(invalid('concurrency'));
  for (const concurrency of [0, 1.5, Number.NaN, 'many', null])
    expect(() => q.work(handler, { concurrency })).toThrow(invalid('concurrency'));
  await expect(q.submit(1, { attempts: 0 })).rejects.toEqual(invalid('attempts'));
  await expect(q.submit(1, { signal: new AbortController() })).rejects.toEqual(invalid('signal'));
  await expect(q.submit(1, { timeoutMs: 5 })).rejects.toEqual(invalid('timeoutMs'));
  for (const id of ['', 17, null, '€'.repeat(86)]) await expect(q.submit(1, { id })).rejects.toEqual(invalid('id'));
  for (const field of ['onStart', 'onProgress'])
    await expect(q.submit(1, { [field]: 'log' })).rejects.toEqual(invalid(field));
  q.work(handler, { concurrency: '4' });
  expect(() => q.work(handler)).toThrow(invalid('has a worker already'));
  expect(await q.submit(null)).toBe(1);
});

test('a job that is no JSON is refused with the path of the value', async () => {
  const q = startWorld(['s']).queue('s');
  const cycle = { next: {} };
  cycle.next = cycle;
  for (const [job, text] of [
    [undefined, 'job: expected a JSON value, got undefined'],
    [{ at: new Date() }, 'job.at: expected a JSON value, got Date'],
    [[1n], 'job[0]: expected a JSON value, got bigint'],
    [cycle, 'circular'],
  ])
    await expect(q.submit(job)).rejects.toEqual(invalid(text));
});

test('the largest jobs and results pass, also under the longest name, and one byte more is refused', async () => {
  const { sim, outcomes } = startWorld(['s', 'a']);
  const [q, remote] = ['s', 'a'].map((name) => jobs(sim.cluster(name), '€'.repeat(64)));
  const largest = 'é'.repeat(JOB_BYTES_MAX / 2 - 1);
  remote.work((job) => (job === 'small' ? largest : job), { concurrency: 8 });
  const extras = { id: '€'.repeat(85), onProgress() {}, onStart() {} };
  const calls = upTo(12).map((i) => q.submit(i < 8 ? 'small' : largest, i % 2 ? extras : {}));
  expect((await outcomes(calls)).filter((result) => result === largest)).toHaveLength(12);
  await expect(q.submit(`${largest}x`)).rejects.toMatchObject({ code: 'ERR_MESSAGE_TOO_LARGE' });
});

test('a result that cannot be sent rejects its job alone', async () => {
  const { queue, outcomes } = startWorld(['s', 'a']);
  const hostile = {
    get field() {
      throw new Error('no access');
    },
  };
  const results = [{ ids: new Set() }, 'x'.repeat(JOB_BYTES_MAX), hostile, undefined, null];
  queue('a').work((i) => results[i], { concurrency: 5 });
  const failed = (text: string) => ({ code: 'ERR_ANSWER_FAILED', message: expect.stringContaining(text) });
  expect(await outcomes(upTo(5).map((i) => queue('s').submit(i)))).toMatchObject([
    failed('result.ids: expected a JSON value, got Set'),
    failed(`expected at most ${JOB_BYTES_MAX} bytes`),
    failed('no access'),
    undefined,
    null,
  ]);
});

test('a job is copied at the call, and jobs of different names have different ids', async () => {
  const { sim } = startWorld(['s']);
  const calls = upTo(12).map((i) => {
    const [q, job] = [jobs(sim.cluster('s'), `name-${i}`), { n: 1 }];
    q.work(({ n }, { id }) => `${n} ${id}`);
    const call = q.submit(job);
    job.n++;
    return call;
  });
  expect(new Set((await Promise.all(calls)).filter((text) => text.startsWith('1 '))).size).toBe(12);
  expect(sim.cluster('s').listenerCount('join')).toBe(1);
});

test("a copy of a handler's context has its signal", async () => {
  const { sim, queue, delay, outcomes } = startWorld(['s', 'a']);
  const controller = new AbortController();
  let copy: JobContext | undefined;
  queue('a').work((_, context) => {
    copy = { ...context };
    return delay('a', 100);
  });
  const call = queue('s').submit(1, { signal: controller.signal });
  await sim.untilAsync(() => copy !== undefined, 100);
  expect(copy).toEqual({
    id: expect.any(String),
    attempt: 1,
    signal: expect.any(AbortSignal),
    progress: expect.any(Function),
  });
  controller.abort();
  await outcomes([call]);
  await sim.untilAsync(() => copy.signal.aborted, 20);
});

test('many jobs share one listener of their signal, which goes with the last', async () => {
  const { work, submit, outcomes } = startWorld(['s', 'a']);
  work('a', 8);
  const { signal } = new AbortController();
  const calls = upTo(50).map((i) => submit('s', i, 0, { signal }));
  expect(getEventListeners(signal, 'abort')).toHaveLength(1);
  await outcomes(calls);
  expect(getEventListeners(signal, 'abort')).toHaveLength(0);
});

test('an invalid request is dropped whole and warned of', async () => {
  const { sim, runs, work, submit } = startWorld(['s', 'a']);
  work('a', 2);
  const warned = once(process, 'warning');
  const poll = { type: 'poll', boot: 'b', session: 1, turn: 1, want: 0, aborts: [], jobs: [[1, 1, { key: 'x' }]] };
  const changes = [{ jobs: [...poll.jobs, 7] }, { want: 1e9 }, { aborts: {} }, { turn: -1 }, { type: 'other' }];
  changes.push({ solo: 3 }, { jobs: [[1, 1, 0, { id: 7 }]] }, { jobs: [[1, 1, 0, { headers: { a: 1 } }]] });
  changes.push({ type: 'report' }, { type: 'report', report: { taken: 0, offer: 0, results: [7] } });
  for (const text of ['{', 'null', ...changes.map((change) => JSON.stringify({ ...poll, ...change }))]) {
    const { errors } = await sim.cluster('s').ask(['a'], text, { topic: 'hearsay.jobs.q' });
    expect(errors.get('a')).toContain('no request of hearsay/jobs');
  }
  expect(await warned).toMatchObject([{ code: 'HEARSAY_JOBS', message: expect.stringContaining('"s" (1 so far)') }]);
  expect(await submit('s', 'valid')).toBe('valid');
  expect(runs).toHaveLength(1);
});

test('a member that answers nonsense holds no job up', async () => {
  const { sim, work, submit } = startWorld(['s', 'a', 'odd']);
  const topic = 'hearsay.jobs.q';
  sim.cluster('odd').answer(() => '{"taken":0,"offer":1,"results":[7]}', { topic });
  const warned = once(process, 'warning');
  const call = submit('s', 'job');
  await sim.cluster('odd').ask(['s'], '{"type":"here"}', { topic });
  expect(await warned).toMatchObject([{ code: 'HEARSAY_JOBS' }]);
  work('a');
  expect(await sim.untilAsync(call, 100)).toBe('job');
});

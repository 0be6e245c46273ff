// When an attempt is aborted, when it counts, and when it runs alone.
import { once } from 'node:events';
import { expect, test, vi } from 'vitest';
import { jobs } from '../../../src/extensions/jobs/index.ts';
import { JobQueue } from '../../../src/extensions/jobs/job-queue.ts';
import { UNUSED_NAME_MS } from '../../../src/extensions/jobs/member-jobs.ts';
import { UNCOUNTED_ATTEMPTS } from '../../../src/extensions/jobs/sender.ts';
import { AWAY_MS } from '../../../src/extensions/jobs/wire.ts';
import { NEXT_SOLO_MS, SOLO_MS } from '../../../src/extensions/jobs/worker.ts';
import { LONG } from '../../helpers/long.ts';
import { startWorld, upTo } from './world.ts';

const because = (why: string) => ({ name: 'AbortError', message: expect.stringContaining(why) });

// Guarantee job-7
test.each(['pause', 'partition'])('after a %s, the attempt that was given up is aborted', async (fault) => {
  const { sim, runs, work, submit, outcomes, untilRuns } = startWorld(['s', 'a', 'b']);
  work('a');
  const call = submit('s', 'job', 60_000);
  await untilRuns(1);
  work('b');
  const heal = fault === 'pause' ? sim.pause('a', 3000) : sim.partition(['a']);
  await sim.runAsync(3000);
  if (fault === 'partition') heal();
  await sim.untilAsync(() => sim.cluster('s').member('a').status === 'alive', 30_000);
  await sim.untilAsync(() => runs[0].signal.aborted, 500);
  expect(runs[0].signal.reason).toMatchObject(because('its sender has given this worker up'));
  expect(await outcomes([call])).toEqual(['job']);
  expect(runs.map(({ signal }) => signal.aborted)).toEqual([true, false]);
});

// Guarantee job-7
test.each([
  ['has crashed', (sim) => sim.crash('a')],
  ['has stopped', (sim) => sim.cluster('a').stop()],
  ['has reached its deadline', (sim) => sim.cluster('a').leave()],
])('an attempt is aborted when its worker %s', async (why, end) => {
  const { sim, runs, work, submit, untilRuns } = startWorld(['s', 'a']);
  work('a');
  void submit('s', 'job', 60_000).catch(() => undefined);
  await untilRuns(1);
  await end(sim);
  expect(runs[0].signal.reason).toMatchObject(because(why));
});

// Guarantee job-8
test('a rolling deploy rejects no job that outlasts its deadline', LONG, async () => {
  const names = ['a', 'b', 'c', 'd'];
  const { sim, runs, work, submit, outcomes, untilRuns } = startWorld(['s', ...names]);
  for (const name of names) work(name, 24);
  const calls = upTo(48).map((i) => submit('s', i, 100_000));
  await untilRuns(48);
  for (const name of [...names, ...names]) {
    const cut = runs.filter(({ worker }) => worker === name);
    let wasAborted = false;
    const close = () => (wasAborted = cut.every(({ signal }) => signal.aborted));
    await sim.cluster(name).shutdown({ timeoutMs: 1000, close });
    expect(wasAborted).toBe(true);
    sim.restart(name);
    work(name, 24);
    await sim.runAsync(500);
  }
  expect(await outcomes(calls)).toEqual(upTo(48));
  expect(Math.max(...runs.map(({ attempt }) => attempt))).toBeGreaterThan(3);
});

// Guarantee job-8
test.each([
  [2, 'job'],
  [1, expect.objectContaining({ code: 'ERR_OUTCOME_UNKNOWN' })],
])('SIGKILL ends two shutdowns during a job with %i attempts', async (attempts, outcome) => {
  const { sim, work, submit, outcomes, untilRuns } = startWorld(['s', 'a', 'b', 'c']);
  const call = submit('s', 'job', 30_000, { attempts }).catch((error) => error);
  for (const [i, name] of ['a', 'b'].slice(0, attempts).entries()) {
    work(name);
    await untilRuns(i + 1);
    void sim.cluster(name).shutdown();
    await sim.runAsync(100);
    sim.crash(name, { closeSockets: true });
  }
  work('c');
  expect(await outcomes([call])).toEqual([outcome]);
});

test.each([
  ['returns', () => 'half of the work'],
  ['throws', (signal) => signal.throwIfAborted()],
])('a handler that %s when a shutdown aborts it does not settle its job', async (_, react) => {
  const { sim, queue, outcomes } = startWorld(['s', 'a', 'b']);
  const started = new Promise((resolve) =>
    queue('a').work(async (_job, { signal }) => {
      resolve();
      await new Promise((aborted) => signal.addEventListener('abort', aborted));
      return react(signal);
    }),
  );
  const call = queue('s').submit(1);
  await sim.untilAsync(started, 1000);
  queue('b').work(() => 'whole');
  await sim.cluster('a').shutdown({ timeoutMs: 100 });
  expect(await outcomes([call])).toEqual(['whole']);
});

test('a job that makes each of its workers shut down is rejected in the end', LONG, async () => {
  const { sim, queue, outcomes } = startWorld(['s', 'a']);
  let attempts = 0;
  const start = () =>
    queue('a').work(async () => {
      attempts++;
      void Promise.resolve().then(restart);
      await new Promise(() => undefined);
    });
  const restart = async () => {
    await sim.cluster('a').leave({ timeoutMs: 100 });
    sim.restart('a');
    start();
  };
  start();
  expect(await outcomes([queue('s').submit(1)])).toMatchObject([{ code: 'ERR_OUTCOME_UNKNOWN' }]);
  expect(attempts).toBe(UNCOUNTED_ATTEMPTS + 3);
});

/** Workers with eight slots, which restart after the job 'poison' has killed them. */
function startPoisoned(names: string[], killsAfterMs: number) {
  const world = startWorld(['s', 't', ...names]);
  const { sim, queue, delay } = world;
  const starts = [];
  const start = (name: string) => {
    const running = new Set();
    const handler = async ({ key, ms }, { attempt }) => {
      running.add(key);
      starts.push({ key, attempt, name, with: [...running] });
      if (key === 'poison') void delay('clock', killsAfterMs).then(() => restart(name));
      await delay(name, ms);
      running.delete(key);
      return key;
    };
    queue(name).work(handler, { concurrency: 8 });
  };
  const restart = async (name: string) => {
    sim.crash(name, { closeSockets: true });
    await delay('clock', 1000);
    sim.restart(name);
    start(name);
  };
  for (const name of names) start(name);
  return { ...world, starts };
}

// Guarantee job-10
test.each([200, 60_000])('a job that kills its workers takes no job of %i ms with it', LONG, async (ms) => {
  const { starts, submit, outcomes } = startPoisoned(['a'], ms / 4);
  const calls = [0, 1, 2, 'poison', 3, 4, 5, 6].map((key) => submit('s', key, ms));
  expect((await outcomes(calls, 600_000)).map((one) => one.code ?? one)).toEqual([
    0,
    1,
    2,
    'ERR_OUTCOME_UNKNOWN',
    3,
    4,
    5,
    6,
  ]);
  expect(starts.filter(({ attempt }) => attempt === 3).map((one) => one.with.length)).toEqual(upTo(8).map(() => 1));
});

// Guarantee job-10
test('a last attempt runs alone although other jobs never stop, and holds up only one worker', LONG, async () => {
  const { sim, runs, work, submit, outcomes, untilRuns } = startWorld(['s', 't', 'a', 'b', 'c']);
  work('a');
  const last = submit('s', 'last', 1000, { attempts: 2 });
  await untilRuns(1);
  for (const name of ['b', 'c']) work(name, 4);
  const others = upTo(100).map((i) => submit('t', i, 2000 + 37 * (i % 10)));
  await sim.runAsync(300);
  sim.crash('a', { closeSockets: true });
  expect(await outcomes([last], 5000)).toEqual(['last']);
  await outcomes(others);
  const solo = runs.findLast(({ key }) => key === 'last');
  const beside = runs.filter((run) => run !== solo && run.atMs < solo.endMs && run.endMs > solo.atMs);
  expect(beside.map(({ worker }) => worker)).not.toContain(solo.worker);
  expect(beside.length).toBeGreaterThanOrEqual(4);
  expect(runs.filter(({ worker, running }) => worker === solo.worker && running === 4).length).toBeGreaterThan(10);
});

test('a worker serves others again when the last attempt that it drains for is aborted', async () => {
  const { sim, runs, work, submit, outcomes, untilRuns } = startWorld(['s', 't', 'a', 'b']);
  const controller = new AbortController();
  work('b', 2);
  void submit('t', 'long', 600_000).catch(() => undefined);
  await untilRuns(1);
  const filler = submit('t', 'filler', 500);
  await untilRuns(2);
  work('a');
  const last = submit('s', 'last', 5000, { attempts: 2, signal: controller.signal }).catch(({ code }) => code);
  await untilRuns(3);
  sim.crash('a', { closeSockets: true });
  await outcomes([filler]);
  await sim.runAsync(2000);
  const next = submit('t', 'next');
  await sim.runAsync(2000);
  expect(runs).toHaveLength(3);
  controller.abort();
  expect(await outcomes([last, next], 100)).toEqual(['ERR_ABORTED', 'next']);
});

// Guarantee job-10
test.each(['s', 'b'])('a last attempt of %s runs alone at first, and can then await other jobs', async (sender) => {
  const { sim, queue, work, outcomes, untilRuns } = startWorld(['s', 't', 'a', 'b']);
  work('a');
  const call = queue(sender).submit({ key: 'outer', ms: 5000 }, { attempts: 2 });
  await untilRuns(1);
  const starts = {};
  const handler = ({ key }) => {
    starts[key] = sim.nowMs;
    return key === 'outer' ? queue('t').submit({ key: 'inner' }) : key;
  };
  queue('b').work(handler, { concurrency: 2 });
  sim.crash('a', { closeSockets: true });
  expect(await outcomes([call])).toEqual(['inner']);
  expect(starts.inner - starts.outer).toBeCloseTo(SOLO_MS, -3);
});

// Guarantee job-3
test.each([5000, 3_000_000])('last attempts of %i ms beside a long job hold no job up for long', LONG, async (ms) => {
  const { sim, runs, work, submit, outcomes, untilRuns } = startWorld(['s', 't', 'a', 'b']);
  work('a', 8);
  const lost = upTo(ms > NEXT_SOLO_MS ? 2 : 8).map((i) => submit('s', i, ms, { attempts: 2 }));
  await untilRuns(lost.length);
  work('b', 50);
  void submit('t', 'long', 6_000_000);
  await untilRuns(lost.length + 1);
  sim.crash('a', { closeSockets: true });
  for (const i of upTo(4)) {
    await sim.runAsync(1000);
    await outcomes([submit('t', `short ${i}`)], 2 * SOLO_MS + 1000);
  }
  await sim.untilAsync(
    () => runs.filter(({ attempt }) => attempt === 2).length === lost.length,
    NEXT_SOLO_MS + SOLO_MS,
  );
});

// Guarantee job-3
test.each(['bc', 'cb'])(
  'a last attempt does not wait for a worker that is full of long jobs (%s)',
  LONG,
  async (names) => {
    const { sim, runs, work, submit, untilRuns } = startWorld(['s', 't', 'a', 'b', 'c']);
    work('a');
    void submit('s', 'lost', 60_000, { attempts: 2 });
    await untilRuns(1);
    work(names[0], 2);
    for (const i of upTo(2)) void submit('t', `long ${i}`, 6_000_000);
    await untilRuns(3);
    // These overlap, so their worker is never idle.
    work(names[1], 2);
    for (const i of upTo(100)) void submit('t', i, i === 0 ? 1000 : 2000);
    await untilRuns(5);
    sim.crash('a', { closeSockets: true });
    await sim.untilAsync(() => runs.some(({ attempt }) => attempt === 2), 4 * SOLO_MS);
  },
);

// Guarantee job-4
test.each([
  ['pause', 40_000, 1],
  ['pause', 600_000, 1],
  ['block', 5200, 12],
])("a sender's own delay repeats no job: %s of %i ms, %i times", LONG, async (hold, ms, times) => {
  const { sim, runs, work, submit, outcomes, untilRuns } = startWorld(['s', 't', 'a']);
  work('a', 3);
  const calls = [submit('s', 0, 3000, { attempts: 1 }), submit('s', 1, 70_000, { attempts: 1 })];
  await untilRuns(2);
  for (const i of upTo(times)) {
    sim[hold]('s', ms);
    await sim.runAsync(i < times - 1 ? ms : ms - 1000);
  }
  // A new session makes the worker look for those that are over.
  expect(await outcomes([submit('t', 2), ...calls])).toEqual([2, 0, 1]);
  expect(runs).toHaveLength(3);
});

// Guarantee job-4
test('a sender gets its result although its timers fire long before it reads an answer', async () => {
  const { sim, delay, work, submit, outcomes } = startWorld(['s', 'a']);
  work('a');
  const ask = sim.cluster('s').ask.bind(sim.cluster('s'));
  vi.spyOn(sim.cluster('s'), 'ask').mockImplementation(async (silent, data, options) => {
    const outcome = await ask(silent, data, options);
    // The simulator has no phases of the event loop, so this is one turn in which the sender computes.
    await delay('s', 5200);
    return options.timeoutMs > 5200 ? outcome : { ...outcome, answers: new Map(), silent };
  });
  expect(await outcomes([submit('s', 'job', 0, { attempts: 1 })], 30_000)).toEqual(['job']);
});

test('the jobs of two lost workers return to the queue in linear time', () => {
  const queue = new JobQueue();
  let reads = 0;
  const jobOf = (serial: number) => ({
    bytes: 0,
    get serial() {
      reads++;
      return serial;
    },
  });
  for (const half of [0, 1]) queue.merge(upTo(2000).map((i) => jobOf(2 * i + half)));
  expect(reads).toBeLessThan(10 * 4000);
  expect(queue.take(4000, 0).map(({ serial }) => serial)).toEqual(upTo(4000));
});

// Guarantee job-7
test('a sender keeps an unused name for an hour, to abort the attempt of a worker that returns', LONG, async () => {
  const { sim, queue, work, submit, outcomes } = startWorld(['s', 'a', 'b']);
  const s = sim.cluster('s');
  const useNewNames = async (count: number) => {
    for (const _ of upTo(count)) {
      await sim.runAsync(UNUSED_NAME_MS);
      await jobs(s, `name-${sim.nowMs}`)
        .work(() => 1)
        .close();
    }
  };
  const signals = [];
  queue('a').work((_, { signal }) => signals.push(signal) && once(signal, 'abort'));
  const call = submit('s', 'job');
  await sim.untilAsync(() => signals.length === 1, 1000);
  const other = work('b');
  sim.pause('a', 4 * UNUSED_NAME_MS + 10_000);
  await outcomes([call]);
  await useNewNames(4);
  await sim.untilAsync(() => signals[0].aborted, 60_000);
  // This member restarts without a worker, so the sender never opens another session with it.
  await other.close();
  void submit('s', 'lost').catch(() => undefined);
  await sim.untilAsync(() => signals.length === 2, 1000);
  sim.crash('a', { closeSockets: true });
  sim.restart('a');
  await useNewNames(AWAY_MS / UNUSED_NAME_MS + 2);
  expect((await s.stats()).jobs).toBeUndefined();
});

// Guarantee job-10
test('a last attempt ages also while no other one waits', LONG, async () => {
  const { sim, runs, work, submit, outcomes, untilRuns } = startWorld(['s', 'a', 'b', 'c']);
  work('a');
  void submit('s', 'long', 10 * NEXT_SOLO_MS, { attempts: 2 });
  await untilRuns(1);
  work('b', 2);
  sim.crash('a', { closeSockets: true });
  await sim.runAsync(NEXT_SOLO_MS + 5000);
  const filler = submit('s', 'filler', 2000);
  await untilRuns(3);
  work('c');
  const short = submit('s', 'short', 3000, { attempts: 2 });
  await untilRuns(4);
  sim.crash('c', { closeSockets: true });
  expect(await outcomes([filler, short], 2 * SOLO_MS)).toEqual(['filler', 'short']);
  expect(runs.at(-1)).toMatchObject({ key: 'short', worker: 'b', attempt: 2 });
});

test('a closed worker leaves nothing of its name, here or at other members', async () => {
  const { sim } = startWorld(['s', 'a']);
  const [s, a] = [sim.cluster('s'), sim.cluster('a')];
  jobs(s, 'other');
  const worker = jobs(a, 'q').work(() => 1);
  await sim.runAsync(200);
  expect([...s.jobWorkers.state.directory.members('q')]).toEqual(['a']);
  await worker.close();
  await sim.runAsync(200);
  expect((await a.stats()).jobs).toBeUndefined();
  expect([...s.jobWorkers.state.directory.members('q')]).toEqual([]);
  expect((await s.ask(['a'], '', { topic: 'hearsay.jobs.q' })).unable).toEqual(['a']);
});

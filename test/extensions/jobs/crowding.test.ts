// Jobs and a program's own ask() calls share the member's limit of open requests.
import { expect, test, vi } from 'vitest';
import { HELD_POLLS_MAX } from '../../../src/extensions/jobs/held-polls.ts';
import { jobs } from '../../../src/extensions/jobs/index.ts';
import { LONG } from '../../helpers/long.ts';
import { startWorld, upTo } from './world.ts';

const silence = (silent) => ({ answers: new Map(), errors: new Map(), silent, unable: [] });

/** Returns the calls of a member's answer() handlers that have yet to finish. */
function watchRequests(cluster): Set<unknown> {
  const open = new Set();
  const answer = cluster.answer.bind(cluster);
  vi.spyOn(cluster, 'answer').mockImplementation((handler, options) =>
    answer((question) => {
      const result = handler(question);
      if (result instanceof Promise) {
        open.add(result);
        void result.then(() => open.delete(result));
      }
      return result;
    }, options),
  );
  return open;
}

test('running and waiting jobs of many names hold few requests', LONG, async () => {
  const { sim, delay, outcomes } = startWorld(['s', 't', 'a']);
  const open = ['s', 'a'].map((name) => watchRequests(sim.cluster(name)));
  const names = upTo(HELD_POLLS_MAX).map((i) => `name-${i}`);
  for (const name of names) jobs(sim.cluster('a'), name).work(() => delay('a', 2000));
  const calls = ['s', 't'].flatMap((sender) => names.map((name) => jobs(sim.cluster(sender), name).submit(1)));
  for (const _ of upTo(25)) {
    await sim.runAsync(130);
    expect(open[0].size).toBe(0);
    expect(open[1].size).toBeLessThanOrEqual(HELD_POLLS_MAX);
  }
  expect(await outcomes(calls, 1000)).toEqual(calls.map(() => undefined));
});

// Guarantee job-4
test.each([3000, 40_000])('a worker that refuses all requests keeps its job of %i ms', LONG, async (ms) => {
  const { sim, runs, work, submit, outcomes, untilRuns } = startWorld(['s', 'a', 'b']);
  work('a');
  const call = submit('s', 'job', ms);
  await untilRuns(1);
  work('b');
  const ask = sim.cluster('s').ask.bind(sim.cluster('s'));
  const refusal = { answers: new Map(), errors: new Map([['a', 'questions wait']]), silent: [], unable: [] };
  const refusing = vi
    .spyOn(sim.cluster('s'), 'ask')
    .mockImplementation(async (members, ...rest) => (members.includes('a') ? refusal : ask(members, ...rest)));
  await sim.runAsync(45_000);
  expect(refusing.mock.calls.filter(([members]) => members.includes('a')).length).toBeLessThan(45 * 3);
  refusing.mockRestore();
  expect(await outcomes([call], 1000)).toEqual(['job']);
  expect(runs).toHaveLength(1);
});

test('a short job needs no request of its worker', async () => {
  const { sim, work, submit, outcomes } = startWorld(['s', 'a']);
  work('a');
  await outcomes([submit('s', 'first')]);
  const ask = vi.spyOn(sim.cluster('a'), 'ask');
  for (const i of upTo(5)) await outcomes([submit('s', i, 5)]);
  expect(ask.mock.calls.filter(([members]) => members.includes('s'))).toEqual([]);
});

test('a sender that refuses all reports fetches them', async () => {
  const { sim, runs, work, submit, outcomes } = startWorld(['s', 'a']);
  work('a');
  await outcomes([submit('s', 'first')]);
  sim.cluster('s').answer(() => Promise.reject(new Error('questions wait')), { topic: 'hearsay.jobs.q' });
  expect(
    await outcomes(
      upTo(3).map((i) => submit('s', i, 300, { attempts: 1 })),
      17_000,
    ),
  ).toEqual(upTo(3));
  expect(runs).toHaveLength(4);
});

test('a report that is lost is sent again', async () => {
  const { sim, work, submit, outcomes } = startWorld(['s', 'a']);
  work('a');
  vi.spyOn(sim.cluster('a'), 'ask').mockImplementationOnce(async (members) => silence(members));
  expect(await outcomes([submit('s', 'job', 1000)], 1300)).toEqual(['job']);
});

test.each([1, 30])('twenty senders of %i jobs each and twenty busy workers need few requests', LONG, async (count) => {
  const [senders, workers] = ['s', 'w'].map((kind) => upTo(20).map((i) => kind + i));
  const { sim, runs, work, submit } = startWorld([...senders, ...workers]);
  for (const name of workers) work(name);
  const loop = async (name: string) => {
    for (;;) await submit(name, 0, 500 + ((runs.length * 37) % 900));
  };
  for (const name of senders) for (const _ of upTo(count)) void loop(name);
  await sim.runAsync(3000);
  const asks = [...senders, ...workers].map((name) => vi.spyOn(sim.cluster(name), 'ask'));
  runs.length = 0;
  await sim.runAsync(20_000);
  expect(runs.length).toBeGreaterThan(350);
  expect(asks.flatMap(({ mock }) => mock.calls).length / runs.length).toBeLessThanOrEqual(5);
});

test('an abort and a further job arrive although their nudges are lost', async () => {
  const { sim, runs, work, submit, outcomes, untilRuns } = startWorld(['s', 'a']);
  work('a', 2);
  const ask = sim.cluster('s').ask.bind(sim.cluster('s'));
  let nudges = 0;
  vi.spyOn(sim.cluster('s'), 'ask').mockImplementation(async (members, data, options) =>
    data.includes('"nudge"') && ++nudges % 3 ? silence(members) : ask(members, data, options),
  );
  const controller = new AbortController();
  const call = submit('s', 'long', 60_000, { signal: controller.signal });
  await untilRuns(1);
  await sim.runAsync(100);
  expect(await outcomes([submit('s', 'next')], 1100)).toEqual(['next']);
  await sim.runAsync(100);
  controller.abort();
  await outcomes([call]);
  await sim.untilAsync(() => runs[0].signal.aborted, 1100);
});

test('a sender that died long ago is offered no slot', async () => {
  const { sim, work, submit, outcomes, untilRuns } = startWorld(['s', 't', 'a']);
  work('a');
  const calls = [submit('t', 0, 4000)];
  await untilRuns(1);
  void submit('s', 'lost');
  await sim.runAsync(100);
  sim.crash('s');
  calls.push(submit('t', 1), submit('t', 2));
  expect(await outcomes(calls, 4000)).toEqual(upTo(3));
});

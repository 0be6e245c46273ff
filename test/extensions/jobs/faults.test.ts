import { expect, test, vi } from 'vitest';
import { LONG } from '../../helpers/long.ts';
import { startWorld, upTo } from './world.ts';

test('a job that ends its workers rejects after three attempts', async () => {
  const names = ['a', 'b', 'c', 'd'];
  const { sim, queue, delay, outcomes } = startWorld(['s', ...names]);
  const attempts = [];
  for (const name of names)
    queue(name).work(async (_, { attempt }) => {
      attempts.push(attempt);
      void delay('clock', 10).then(() => sim.crash(name, { closeSockets: true }));
      await delay(name, 100);
    });
  expect(await outcomes([queue('s').submit('poison')])).toMatchObject([{ code: 'ERR_OUTCOME_UNKNOWN' }]);
  expect(attempts).toEqual([1, 2, 3]);
});

test('a blocked worker gets no job while another has a free slot', async () => {
  const { sim, runs, work, submit, outcomes } = startWorld(['s', 'a', 'b']);
  work('a', 4);
  work('b');
  await outcomes(upTo(4).map((i) => submit('s', i)));
  await sim.runAsync(100);
  sim.block('a', 3000);
  for (const i of upTo(4)) {
    await outcomes([submit('s', i)], 25);
    await sim.runAsync(20);
  }
  await sim.runAsync(4000);
  expect(runs).toHaveLength(8);
});

test('a blocked sender keeps a slot for less than a second, and loses and repeats nothing', async () => {
  const { sim, runs, work, submit, outcomes, untilRuns } = startWorld(['s', 't', 'a']);
  work('a');
  const calls = upTo(3).map((i) => submit('s', i, 100, { attempts: 1 }));
  await untilRuns(1);
  sim.block('s', 8000);
  await sim.runAsync(200);
  calls.push(submit('t', 3, 10_000));
  await sim.untilAsync(() => runs.length === 2, 900);
  // The blocked sender uses its expired offer, and is refused.
  expect(await outcomes(calls)).toEqual(upTo(4));
  expect(runs.map(({ key }) => key)).toEqual([0, 3, 1, 2]);
});

test('a blocked sender spends no attempt on the offer of a worker that has left meanwhile', async () => {
  const { sim, work, submit, outcomes, untilRuns } = startWorld(['s', 't', 'a', 'b']);
  const worker = work('a');
  void submit('t', 'first', 300);
  await untilRuns(1);
  const call = submit('s', 'job', 0, { attempts: 1 });
  await sim.runAsync(100);
  sim.block('s', 6000);
  await sim.runAsync(300);
  await sim.cluster('a').shutdown({ close: worker });
  work('b');
  expect(await outcomes([call])).toEqual(['job']);
});

test('a sender that was paused and declared dead gets its results', async () => {
  const { sim, runs, work, submit, outcomes, untilRuns } = startWorld(['s', 'a', 'b']);
  work('a', 2);
  const calls = [submit('s', 0, 3000), submit('s', 1, 9000)];
  await untilRuns(2);
  sim.pause('s', 6000);
  await sim.untilAsync(() => sim.cluster('a').member('s').status === 'dead', 5000);
  expect(await outcomes(calls)).toEqual([0, 1]);
  expect(runs).toHaveLength(2);
});

test('close() does not wait for a sender that has been replaced by a new process', async () => {
  const { sim, work, submit, untilRuns } = startWorld(['s', 'a']);
  const worker = work('a');
  void submit('s', 'job', 2000);
  await untilRuns(1);
  sim.crash('s', { closeSockets: true });
  await sim.runAsync(500);
  sim.restart('s');
  await sim.runAsync(3000);
  expect(sim.cluster('a').member('s').status).toBe('alive');
  await sim.untilAsync(worker.close(), 100);
});

test('close() does not wait for a sender that has given its job to another worker', async () => {
  const { sim, work, submit, outcomes, untilRuns } = startWorld(['s', 'a', 'b']);
  const worker = work('a');
  const call = submit('s', 'job', 500);
  await untilRuns(1);
  work('b');
  sim.pause('a', 4000);
  expect(await outcomes([call])).toEqual(['job']);
  await sim.runAsync(6000);
  expect(sim.cluster('s').member('a').status).toBe('alive');
  await sim.untilAsync(worker.close(), 100);
});

test('lost answers repeat no job and lose no result', async () => {
  const { sim, runs, work, submit, outcomes } = startWorld(['s', 'a']);
  work('a', 3);
  const ask = sim.cluster('s').ask.bind(sim.cluster('s'));
  let count = 0;
  vi.spyOn(sim.cluster('s'), 'ask').mockImplementation(async (members, data, options) => {
    const outcome = await ask(members, data, options);
    return data.includes('"poll"') && count++ % 2 ? { ...outcome, answers: new Map(), silent: members } : outcome;
  });
  expect(await outcomes(upTo(20).map((i) => submit('s', i, i % 3 ? 0 : 70, { attempts: 1 })))).toEqual(upTo(20));
  expect(runs).toHaveLength(20);
});

test('a living worker that answers nothing is given up after 30 s, and used again later', LONG, async () => {
  const { sim, runs, work, submit, outcomes, untilRuns } = startWorld(['s', 'a', 'b']);
  work('a');
  const call = submit('s', 'job', 2000);
  await untilRuns(1);
  const other = work('b');
  const cuts = Object.entries({ s: 'a', a: 's' }).map(([from, to]) => {
    const ask = sim.cluster(from).ask.bind(sim.cluster(from));
    return vi.spyOn(sim.cluster(from), 'ask').mockImplementation(async (members, data, options) => {
      if (!members.includes(to)) return ask(members, data, options);
      await new Promise((resolve) => sim.node(from).link.clock.after(options.timeoutMs, resolve));
      return { answers: new Map(), errors: new Map(), silent: members, unable: [] };
    });
  });
  expect(await outcomes([call], 45_000)).toEqual(['job']);
  expect(runs[1]).toMatchObject({ worker: 'b', attempt: 2 });
  expect(runs[1].atMs - runs[0].atMs).toBeGreaterThan(30_000);
  await sim.runAsync(60_000);
  for (const cut of cuts) cut.mockRestore();
  await sim.untilAsync(other.close(), 100);
  expect(await outcomes([submit('s', 'later')])).toEqual(['later']);
});

test('the only worker counts as none while it answers nothing', LONG, async () => {
  const { sim, delay, work, submit, outcomes } = startWorld(['s', 'a']);
  work('a');
  const cut = vi.spyOn(sim.cluster('s'), 'ask').mockImplementation(async (silent, _, { timeoutMs }) => {
    await delay('s', timeoutMs);
    return { answers: new Map(), errors: new Map(), silent, unable: [] };
  });
  expect(await outcomes([submit('s', 'early')], 46_000)).toMatchObject([{ code: 'ERR_NO_WORKER' }]);
  cut.mockRestore();
  expect(await outcomes([submit('s', 'late')], 6000)).toEqual(['late']);
});

test('a worker that begins during a partition is found after it', LONG, async () => {
  const { sim, work, submit, outcomes } = startWorld(['s', 'a']);
  await outcomes([submit('s', 'none')]);
  const heal = sim.partition(['a']);
  await sim.runAsync(3000);
  work('a');
  await sim.runAsync(3000);
  heal();
  await sim.untilAsync(() => sim.isConverged(), 60_000);
  expect(await outcomes([submit('s', 'job')], 1000)).toEqual(['job']);
});

test('a worker that is blocked at the first job of a sender gets that job', async () => {
  const { sim, work, submit, outcomes } = startWorld(['s', 'a']);
  work('a');
  await sim.runAsync(100);
  sim.block('a', 20_000);
  expect(await outcomes([submit('s', 'early')], 21_000)).toEqual(['early']);
});

test.each([0, 1, 2, 3, 4, 5])('a worker is replaced %i ms into a burst, and no job notices', async (ms) => {
  const { sim, runs, work, submit, outcomes } = startWorld(['s', 'a']);
  const worker = work('a', 2);
  await outcomes([submit('s', 'first')]);
  const calls = upTo(30).map((i) => submit('s', i, 0, { attempts: 1 }));
  await sim.runAsync(ms);
  await sim.untilAsync(worker.close(), 100);
  work('a', 2);
  expect(await outcomes(calls, 1000)).toEqual(upTo(30));
  expect(runs.slice(1).map(({ key }) => key)).toEqual(upTo(30));
});

test.each([
  [2000, [1]],
  [20_000, [1, 2]],
])('leave() closes a worker, whose job of %i ms has the attempts %j', async (ms, attempts) => {
  const { sim, runs, work, submit, outcomes, untilRuns } = startWorld(['s', 'a', 'b']);
  work('a');
  const call = submit('s', 'job', ms);
  await untilRuns(1);
  work('b');
  await sim.untilAsync(sim.cluster('a').leave(), 5000);
  expect(await outcomes([call])).toEqual(['job']);
  expect(runs.map(({ attempt }) => attempt)).toEqual(attempts);
});

test.each(['stop', 'leave'])('after %s(), running, waiting and new jobs reject', async (end) => {
  const { sim, queue, work, submit, outcomes, untilRuns } = startWorld(['s', 't', 'a']);
  work('a');
  const q = queue('s');
  const calls = [submit('s', 0, 60_000), submit('s', 1)].map((call) => call.catch((error) => error));
  await untilRuns(1);
  await sim.cluster('s')[end]();
  const codes = (await outcomes([...calls, q.submit(2)], 1000)).map(({ code }) => code);
  expect(codes).toEqual(upTo(3).map(() => 'ERR_CLUSTER_STOPPED'));
  expect(() => q.work(() => 1)).toThrow(expect.objectContaining({ code: 'ERR_CLUSTER_STOPPED' }));
});

test('a job without a worker rejects when its member stops', async () => {
  const { sim, submit, outcomes } = startWorld(['s']);
  const call = submit('s', 0).catch((error) => error);
  await sim.runAsync(1000);
  await sim.cluster('s').stop();
  expect(await outcomes([call], 10)).toMatchObject([{ code: 'ERR_CLUSTER_STOPPED' }]);
});

test('idle senders and workers send nothing and set no timer, also beside a node without a Cluster', async () => {
  const { sim, work, submit, outcomes } = startWorld(['s', 'a', 'b', 'bare']);
  work('a');
  work('b');
  await outcomes(upTo(5).map((i) => submit('s', i, 50)));
  await sim.runAsync(1000);
  const asks = ['s', 'a', 'b'].map((name) => vi.spyOn(sim.cluster(name), 'ask'));
  await sim.runAsync(10_000);
  expect(asks.flatMap(({ mock }) => mock.calls)).toEqual([]);
});

test('more jobs run at once than ask() has open requests, and the member still answers', LONG, async () => {
  const { sim, runs, work, submit, outcomes, untilRuns } = startWorld(['s', 'a']);
  work('a', 3000);
  sim.cluster('a').answer(() => 'yes');
  const calls = upTo(3000).map((i) => submit('s', i, 2000));
  await untilRuns(3000);
  expect(runs.at(-1).running).toBe(3000);
  expect((await sim.cluster('s').ask(['a'], 'there?')).answers.size).toBe(1);
  expect(await outcomes(calls)).toEqual(upTo(3000));
});

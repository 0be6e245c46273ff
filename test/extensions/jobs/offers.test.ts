// Workers are announced as offers, so finding them takes no request.
import { EventEmitter, once } from 'node:events';
import { expect, test, vi } from 'vitest';
import { jobs } from '../../../src/extensions/jobs/index.ts';
import { UNUSED_NAME_MS } from '../../../src/extensions/jobs/member-jobs.ts';
import { LONG } from '../../helpers/long.ts';
import { startWorld, upTo } from './world.ts';

// Guarantee job-6
test('the workers of 300 names are found beside a blocked member, without a request to it', LONG, async () => {
  const { sim, outcomes } = startWorld(['s', 'a', 'blocked']);
  sim.cluster('blocked');
  sim.block('blocked', 14_000);
  const spies = ['s', 'a'].flatMap((name) => ['ask', 'ping'].map((method) => vi.spyOn(sim.cluster(name), method)));
  for (const i of upTo(300)) jobs(sim.cluster('a'), `name-${i}`).work(() => i);
  const calls = upTo(300).map((i) => jobs(sim.cluster('s'), `name-${i}`).submit(null));
  expect(await outcomes(calls, 3000)).toEqual(upTo(300));
  expect(spies.flatMap(({ mock }) => mock.calls.flatMap(([to]) => to))).not.toContain('blocked');
});

// Guarantee job-6
test('a worker is found while slow requests to several members are open', async () => {
  const { sim, work, submit, outcomes } = startWorld(['s', 'a', 'slow']);
  sim.cluster('slow').answer(() => new Promise(() => undefined));
  for (const name of ['s', 'a'])
    for (const _ of upTo(64)) void sim.cluster(name).ask(['slow', 'clock'], '', { timeoutMs: 60_000 });
  work('a');
  expect(await outcomes([submit('s', 'job')], 500)).toEqual(['job']);
});

// Guarantee job-6
test('a job waits for a blocked worker whose offers are in the map, which no other member has', LONG, async () => {
  const { sim, work, submit, outcomes } = startWorld(['s', 'a']);
  for (const i of upTo(100)) jobs(sim.cluster('a'), `name-${i}`).work(() => i);
  work('a');
  await sim.runAsync(1000);
  sim.block('a', 14_000);
  // A simulated member does not announce its stall.
  const members = sim.cluster('s').members();
  vi.spyOn(sim.cluster('s'), 'members').mockReturnValue(members.map((one) => ({ ...one, stalled: one.name === 'a' })));
  expect(await outcomes([submit('s', 'job')], 25_000)).toEqual(['job']);
});

test('the offers that an earlier process has left in the map are no workers', async () => {
  const { sim, work, submit, outcomes } = startWorld(['s', 'a']);
  for (const i of upTo(100)) jobs(sim.cluster('a'), `name-${i}`).work(() => i);
  work('a');
  await outcomes([submit('s', 'first')]);
  sim.crash('a', { closeSockets: true });
  sim.restart('a');
  expect(await outcomes([submit('s', 'second')], 16_000)).toMatchObject([{ code: 'ERR_NO_WORKER' }]);
  work('a');
  expect(await outcomes([submit('s', 'third')], 1000)).toEqual(['third']);
});

test('a sender releases the names that it no longer uses, and can use them again', LONG, async () => {
  const { sim, runs, work, submit, outcomes } = startWorld(['s', 'a']);
  const [s, a] = [sim.cluster('s'), sim.cluster('a')];
  work('a');
  await outcomes([submit('s', 'before')]);
  jobs(a, 'long').work(() => new Promise(() => undefined));
  void jobs(s, 'long').submit(1);
  jobs(a, 'held').work(() => 'held');
  const gate = new EventEmitter();
  const stopHolding = s.interceptCalls((_, next) => once(gate, 'open').then(next));
  const held = jobs(s, 'held').submit(1);
  stopHolding();
  for (const i of upTo(4)) {
    await sim.runAsync(UNUSED_NAME_MS);
    const worker = jobs(a, `order-${i}`).work(() => i);
    await outcomes([jobs(s, `order-${i}`).submit(1)]);
    await worker.close();
  }
  expect((await s.stats()).jobs.map(({ name }) => name)).toEqual(['long', 'held', 'order-2', 'order-3']);
  gate.emit('open');
  expect(await outcomes([held, submit('s', 'after')], 500)).toEqual(['held', 'after']);
  expect(runs[1].id).not.toBe(runs[0].id);
});

test('names with line breaks and escapes stay apart, and are no services', async () => {
  const { sim, outcomes } = startWorld(['s', 'a']);
  const names = ['a\nb', 'a%0Ab', 'web:80', '\n'.repeat(64), '80'];
  const registry = sim.cluster('s').registry();
  for (const name of names) jobs(sim.cluster('a'), name).work(() => name);
  await sim.cluster('a').registry().register({ name: 'db', port: 1 });
  expect(await outcomes(names.map((name) => jobs(sim.cluster('s'), name).submit(1)))).toEqual(names);
  expect(['db', ...names].map((name) => registry.listed(name).length)).toEqual([1, 0, 0, 0, 0, 0]);
});

// @module-tag long
// sim.stop(), with every kind of call open. The program runs against the built package, in a process of its own.
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { expect, test, vi } from 'vitest';
import { Simulation } from '../../../src/lab/sim/index.ts';
import { ROOT } from '../../helpers/files.ts';

const PROGRAM = `
  import { actors } from 'hearsay/actors';
  import { jobs } from 'hearsay/jobs';
  import { Simulation } from 'hearsay/sim';

  let ticks = 0;
  const sim = new Simulation({ tick: () => ticks++, tickMs: 100 });
  sim.addNodes(3);
  sim.joinAll();
  const [a, b, c] = ['n0', 'n1', 'n2'].map((name) => sim.cluster(name));
  const never = () => new Promise(() => {});
  const untilAborted = ({ signal }) => new Promise((_, reject) => signal.onabort = () => reject(signal.reason));
  jobs(b, 'work').work((_, context) => untilAborted(context));
  b.answer(never);
  b.shards('shards', { gain: () => ({}), answer: never });
  b.singleton('task', { gain: untilAborted });
  actors(b, 'actors', { init: () => ({}), timeoutMs: 600_000, methods: { wait() { return untilAborted(this); } } });
  b.subscribe('news', () => {});
  await sim.runAsync(3000);

  jobs(a, 'work').submit('runs');
  jobs(a, 'work').submit('waits');
  a.ask(['n1'], '?', { timeoutMs: 60_000 });
  a.shards('shards').ask('k', '', { timeoutMs: 0 });
  actors(a, 'actors').get('k', { timeoutMs: 0 }).wait();
  a.registry().ready('nobody');
  c.shutdown({ close: [c, never], timeoutMs: 600_000 });
  sim.untilAsync(() => false, 600_000);
  await sim.runAsync(1000);
  a.send('n1', 'x', { reliable: true });
  a.broadcast('x');
  a.publish('news', 'x', { confirm: true });
  a.flush();
  a.subscribe('other', () => {});
  a.subscribed();
  a.map('map').synced();
  a.setTags({ a: 'b' });
  a.stats();

  sim.stop();
  const ticksAtStop = ticks;
  for (const cluster of [a, b, c]) await cluster.leave();
  process.on('exit', () => console.log('ticks after stop:', ticks - ticksAtStop));
`;

test('a program that stops its simulation with calls open exits, without an error or a warning', async () => {
  const args = ['--input-type=module', '-e', PROGRAM];
  const result = await promisify(execFile)(process.execPath, args, { cwd: ROOT, timeout: 30_000 });
  expect({ ...result }).toEqual({ stdout: 'ticks after stop: 0\n', stderr: '' });
});

test('`await using` crashes nodes and leaves, and the simulation then refuses to go on', async () => {
  const sim = new Simulation();
  sim.addNode('a');
  const leaf = sim.addLeaf('leaf', ['a']);
  const onAbort = vi.fn();
  {
    await using used = sim;
    used.cluster('a').singleton('task', { gain: ({ signal }) => signal.addEventListener('abort', onAbort) });
    await used.runAsync(3000);
  }
  sim.stop();
  expect([sim.up, leaf.isUp, onAbort.mock.calls.length]).toEqual([[], false, 1]);
  const calls = [
    () => sim.addNode('b'),
    () => sim.addLeaf('c', ['a']),
    () => sim.restart('a'),
    () => sim.run(1),
    () => sim.runAsync(1),
    () => sim.until(() => true, 1),
    () => sim.untilAsync(() => true, 1),
  ];
  for (const call of calls) await expect(async () => call()).rejects.toMatchObject({ code: 'ERR_CLUSTER_STOPPED' });
});

test('a listener may stop the simulation', async () => {
  const sim = new Simulation();
  sim.addNodes(2);
  sim.joinAll();
  const stopped = new Promise((resolve) => sim.cluster('n1').on('message', () => resolve(sim.stop())));
  void sim.cluster('n0').send('n1', 'stop');
  await stopped;
  expect(sim.up).toEqual([]);
});

// The end of a member finishes all that the program was handed or has handed in, and waits for nothing else.
import { describe, expect, it, onTestFinished } from 'vitest';
import { silentLogger } from '../../../src/cluster/events/logger.ts';
import { jobs } from '../../../src/extensions/jobs/index.ts';
import { LONG } from '../../helpers/long.ts';
import { joined } from '../../helpers/simulations.ts';

function world() {
  const sim = joined(3, { seed: 1, profile: 'fast', history: 0 });
  onTestFinished(() => sim.stop());
  const warnings = [];
  sim.node('n0').logger = { ...silentLogger, warn: ({ code }, message) => code && warnings.push(message) };
  const [own, other, third] = ['n0', 'n1', 'n2'].map((name) => sim.cluster(name));
  const sleep = (ms) => new Promise((resolve) => third.clock.after(ms, resolve));
  /** Resolves with the time that the end takes, ms. */
  const timed = async (end) => {
    const beganMs = sim.nowMs;
    await sim.untilAsync(end(), 600_000);
    return sim.nowMs - beganMs;
  };
  return { sim, own, other, third, warnings, sleep, timed };
}

const each = async (items, run) => {
  for await (const item of items) await run(item);
};
const times = (count, run) => Array.from({ length: count }, (_, i) => run(i));
const send = ({ other }) => times(10, () => other.send('n0', ''));
const write = ({ other }) => times(10, (i) => other.map('m').set(`k${i}`, ''));
const submit = (options?) => (w, save) => {
  const isSaving = !options;
  jobs(w.other, 'q').work((_, { progress }) => (isSaving ? save() : progress(0)), { concurrency: 1 });
  return () => times(10, () => jobs(w.own, 'q').submit(0, options?.(save)));
};

/** Each prepares a program that calls `save` ten times, and returns what gives it that work. */
const KINDS = {
  'an async listener': (w, save) => w.own.on('message', async () => await save()) && send,
  'a listener that returns a promise': (w, save) => w.own.on('message', save) && send,
  'listeners for one event': (w, save) => times(10, () => w.own.once('update', save)) && (() => w.other.setMeta('x')),
  "a map's listener": (w, save) => w.own.map('m').on('change', save) && write,
  'a loop over events()': (w, save) => each(w.own.events(), ({ type }) => type === 'message' && save()) && send,
  'a loop over a map': (w, save) => each(w.own.map('m').subscribe(), save) && write,
  'a loop over watch()': (w, save) =>
    each(w.own.registry().watch('web'), ({ added }) => Promise.all(times(10 * added.length, save))) &&
    (() => w.other.registry().register({ name: 'web', port: 80 })),
  'its own jobs': submit(),
  'onStart of its jobs': submit((save) => ({ onStart: save })),
  'its own jobs on its own worker': (w, save) =>
    jobs(w.own, 'q').work(save, { concurrency: 1 }) && (() => times(10, () => jobs(w.own, 'q').submit(0))),
  'its calls of a shard': (w, save) => {
    w.other.singleton('s', { gain() {}, answer: save });
    return () => times(10, () => w.own.singleton('s').ask());
  },
};

// Guarantee shutdown-2
describe.each(['shutdown', 'leave'])('%s() finishes', (end) => {
  it.each(Object.keys(KINDS))('%s', end === 'leave' ? LONG : {}, async (kind) => {
    const w = world();
    let saved = 0;
    // A pool with one connection.
    let last = Promise.resolve();
    const begin = KINDS[kind](w, () => (last = last.then(() => w.sleep(200)).then(() => void saved++)));
    w.other.map('m');
    await w.sim.runAsync(2000);
    const failures = [];
    for (const call of [begin(w)].flat()) call?.catch((error) => failures.push(error));
    await w.sim.runAsync(100);
    expect(saved).toBe(0);
    await w.timed(() => w.own[end]());
    expect([saved, failures, w.warnings]).toEqual([10, [], []]);
  });
});

describe('a shutdown', () => {
  it('finishes the listeners of messages that arrive until the member has stopped', LONG, async () => {
    const { sim, own, other, sleep, timed } = world();
    let running = 0;
    own.on('message', async () => {
      running++;
      await sleep(50);
      running--;
    });
    const flood = async () => {
      for (; !own.isStopped; await sleep(1)) void other.send('n0', '');
    };
    void flood();
    await sim.runAsync(100);
    const seen = [];
    expect(await timed(() => own.shutdown({ close: () => seen.push(running) }))).toBeLessThan(2000);
    expect(seen).toEqual([0]);
  });

  it('does not wait for a loop that awaits it, or for an iterator that no loop reads', async () => {
    const { sim, own, other, warnings, sleep, timed } = world();
    own.events();
    void own.events().next();
    let saved = 0;
    void each(own.events(), () => sleep(100).then(() => saved++));
    const end = async () => {
      await sleep(10);
      await own.shutdown();
    };
    const loop = async () => {
      for await (const { type } of own.events()) if (type === 'message') await end();
    };
    await sim.runAsync(1000);
    saved = 0;
    send({ other });
    expect(await timed(loop)).toBeLessThan(2000);
    expect([saved >= 10, warnings]).toEqual([true, []]);
  });

  // Guarantee shutdown-3
  it('gives a listener and a loop that hang 10 s together, and names them', async () => {
    const { sim, own, other, warnings, timed } = world();
    const hang = () => new Promise(() => {});
    own.on('message', hang);
    void each(own.events(), hang);
    await other.send('n0', '');
    await sim.runAsync(100);
    expect(await timed(() => own.shutdown())).toBeLessThan(11_000);
    expect(warnings).toEqual([expect.stringMatching(/finished: the listener of "message", the loop over events\(\)$/)]);
  });

  it('names the jobs that `timeoutMs` cuts off', async () => {
    const { own, other, warnings, sleep, timed } = world();
    jobs(other, 'q').work(() => sleep(60_000));
    const outcomes = Promise.allSettled(times(3, () => jobs(own, 'q').submit(0)));
    expect(await timed(() => own.shutdown({ timeoutMs: 3000 }))).toBeLessThan(4000);
    expect(warnings).toEqual(['this node stops before its own jobs have finished: 3 of "q"']);
    expect((await outcomes).map(({ reason }) => reason.code)).toEqual(times(3, () => 'ERR_CLUSTER_STOPPED'));
  });

  it('ends although the program keeps submitting', async () => {
    const { own, sleep, timed } = world();
    jobs(own, 'q').work(() => sleep(100));
    const produce = async () => {
      for (;;) await jobs(own, 'q').submit(0);
    };
    produce().catch(() => {});
    await sleep(500);
    expect(await timed(() => own.shutdown())).toBeLessThan(12_000);
  });

  it("of two members ends although each has jobs for the other's worker", LONG, async () => {
    const { own, other, sleep, timed } = world();
    const pairs = [
      [own, 'x', 'y'],
      [other, 'y', 'x'],
    ];
    for (const [cluster, worked] of pairs) jobs(cluster, worked).work(() => sleep(1000), { concurrency: 1 });
    const calls = pairs.flatMap(([cluster, , name]) => times(5, () => jobs(cluster, name).submit(0)));
    const outcomes = Promise.allSettled(calls);
    await sleep(500);
    expect(await timed(() => Promise.all([own.shutdown(), other.shutdown()]))).toBeLessThan(15_000);
    expect(new Set((await outcomes).map(({ reason }) => reason?.code))).toEqual(new Set([undefined, 'ERR_NO_WORKER']));
  });
});

// The modules of docs/recipes.md that need no other package, as printed, against the built package.
import { memoryStore } from 'hearsay/actors';
import { expect, onTestFinished, test } from 'vitest';
import { LONG } from '../helpers/long.ts';
import { recipeLoader } from './recipe-loader.ts';
import { simulate } from './recipe-play.ts';

const load = recipeLoader();

test('presence follows connections, a partition and a crash', LONG, async () => {
  const { presence } = await load('presence.ts');
  const { sim, clusters } = simulate();
  const [a, b, c] = clusters.map((cluster) => presence(cluster));
  const until = (users: string, limitMs: number) => sim.until(() => [...a.online()].sort().join() === users, limitMs);
  b.connect('1', 'ada');
  b.connect('2', 'ada');
  c.connect('1', 'bob');
  until('ada,bob', 2000);
  b.disconnect('1');
  const heal = sim.partition(['n2']);
  until('ada', 3000);
  heal();
  until('ada,bob', 30_000);
  sim.crash('n1');
  until('bob', 3000);
});

test('a member knows the feature flags once it has opened them, and sees changes', async () => {
  const { featureFlags } = await load('flags.ts');
  const { sim, clusters } = simulate();
  const first = await featureFlags(clusters[0]);
  first.set('beta', true);
  await sim.runAsync(2000);
  const second = await featureFlags(clusters[1]);
  expect([second.isOn('beta'), second.isOn('other')]).toEqual([true, false]);
  clusters[1].map('flags').set('typed', 'on');
  expect(second.isOn('typed')).toBe(false);
  expect(() => clusters[1].map('flags').getJson('typed')).toThrow('map "flags": the value of "typed" is not JSON');
  second.set('beta', false);
  sim.until(() => !first.isOn('beta'), 2000);
});

test(
  'cron runs once per period through a pause, and learns how many runs a restart of all hosts has cost',
  LONG,
  async () => {
    const { cron } = await load('cron.ts');
    const { sim, clusters } = simulate();
    const store = memoryStore();
    const runs: { name: string; period: number; missed: number }[] = [];
    const start = ({ name }) =>
      cron(sim.cluster(name), store, 'report', 1000, (missed: number) =>
        runs.push({ name, period: Math.floor(sim.node(name).wallMs(sim.nowMs) / 1000), missed }),
      );
    await Promise.all(clusters.map(start));
    await sim.untilAsync(() => runs.length === 2, 20_000);
    // After the commit of that run, which would otherwise be repeated.
    await sim.runAsync(100);
    sim.pause(runs[1].name, 4000);
    await sim.untilAsync(() => runs.length === 8, 20_000);
    await sim.runAsync(100);
    for (const { name } of clusters) sim.crash(name);
    await sim.runAsync(5000);
    await start(sim.restart('n0'));
    await sim.untilAsync(() => runs.length === 10, 20_000);
    expect(runs[8]?.missed).toBeGreaterThanOrEqual(4);
    for (const [i, run] of runs.slice(1).entries()) expect(run.period - run.missed - 1).toBe(runs[i]?.period);
  },
);

test('cron runs a job again when its process is paused after confirmed()', LONG, async () => {
  const { cron } = await load('cron.ts');
  const { sim, clusters } = simulate();
  const store = memoryStore();
  const runs: { name: string; due: number }[] = [];
  const start = ({ name }) =>
    cron(sim.cluster(name), store, 'report', 10_000, async (missed: number) => {
      runs.push({ name, due: Math.floor(sim.node(name).wallMs(sim.nowMs) / 10_000) - missed });
      if (runs.length === 1) sim.pause(name, 8000);
    });
  await Promise.all(clusters.map(start));
  await sim.untilAsync(() => runs.length === 2, 30_000);
  expect(runs[1].name).not.toBe(runs[0].name);
  expect(runs[1].due).toBe(runs[0].due);
});

test('a hot reload stops the earlier member', LONG, async () => {
  const first = await load('member.ts');
  const second = await load('member.ts');
  onTestFinished(() => second.cluster.stop());
  expect([first.cluster.isStopped, second.cluster.isStopped]).toEqual([true, false]);
});

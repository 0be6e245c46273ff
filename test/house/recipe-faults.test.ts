// What docs/recipes.md says about each recipe under a deploy, kill -9, a pause and a dead machine, in the simulator.
// `make interop ARGS=adapters` has the HTTP, gRPC and Socket.IO sockets, which the simulator lacks, and OpenTelemetry.
import { memoryStore } from 'hearsay/actors';
import { Simulation } from 'hearsay/sim';
import { createAdapter } from 'hearsay/socket.io';
import { describe, expect, test, vi } from 'vitest';
import { readText } from '../helpers/files.ts';
import { LONG, LONG_SWEEP } from '../helpers/long.ts';
import { SWEEP, sweep } from '../helpers/sweep.ts';
import { recipeLoader } from './recipe-loader.ts';
import { FAULTS, PAUSE_MS, play, simulate } from './recipe-play.ts';

const load = recipeLoader();
const SEEDS = sweep([1], [1, 2, 3]);

const last = (times: number[]): number => Math.max(-Infinity, ...times);
const oldest = (running: Map<string, unknown>) => [...running.values()][0];
/** The time within which the others notice the fault, ms. */
const noticeMs = (fault: string): number => (fault === 'kill -9' ? 200 : 1000);

describe.each(FAULTS)('under %s', SWEEP, (fault) => {
  test.each(SEEDS)('callers stop picking an instance that does not serve (seed %i)', LONG, async (seed) => {
    const wrong = [];
    let picked = [];
    const running = await play(
      fault,
      { seed },
      async (cluster) => {
        await cluster.registry().register({ name: 'web', port: 80 });
        return cluster.registry();
      },
      (running, ms) => {
        picked = oldest(running).instances('web');
        if (picked.some(({ member }) => !running.has(member) && !member.startsWith('new-'))) wrong.push(ms);
      },
    );
    expect(last(wrong)).toBeLessThan(fault === 'a deploy' ? -1000 : noticeMs(fault));
    expect(picked.map(({ member }) => member).sort()).toEqual([...running.keys()].sort());
  });

  test.each(SEEDS)('Socket.IO servers get all events in order, or warn (seed %i)', LONG, async (seed) => {
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'setImmediate', 'performance'] });
    const servers = new Map();
    const running = await play(
      fault,
      { seed, tick: (ms) => vi.advanceTimersByTime(ms), tickMs: 10 },
      (cluster) => {
        const server = { sent: 0, received: new Map(), warnings: [] };
        const receive = ([from, number]) => server.received.set(from, [...(server.received.get(from) ?? []), number]);
        // A stand-in for Socket.IO's namespace.
        const namespace = { name: '/', server: { opts: {} }, _onServerSideEmit: receive };
        servers.set(cluster.name, server);
        return createAdapter(cluster, { logger: { warn: ({ code }) => server.warnings.push(code) } })(namespace);
      },
      (running) => {
        for (const [name, adapter] of running) adapter.serverSideEmit([name, servers.get(name).sent++]);
      },
    );
    for (const name of running.keys()) {
      const { received, warnings } = servers.get(name);
      const wasPaused = name === 'n0';
      expect(warnings).toEqual(wasPaused ? ['HEARSAY_SOCKET_IO'] : []);
      for (const from of [...running.keys()].filter((other) => other !== name)) {
        const numbers = received.get(from);
        expect(numbers).toEqual([...new Set(numbers)].sort((a, b) => a - b));
        expect(numbers.at(-1)).toBe(servers.get(from).sent - 1);
        expect(numbers.at(-1) - numbers[0] + 1 > numbers.length).toBe(wasPaused);
      }
    }
  });

  test.each(SEEDS)('only a cache that was paused keeps an invalidated key, briefly (seed %i)', LONG, async (seed) => {
    const { cache } = await load('cache.ts');
    const invalidated = [];
    const stale = [];
    const changed = new Set();
    let [count, slowestMs] = [0, 0];
    await play(
      fault,
      { seed },
      async (cluster, sim) => {
        const opened = await cache(cluster, 'cache', async (key) => changed.has(key), 600_000);
        for (let i = 0; i < 500; i++) await opened.get(`k${count + i}`);
        return { ...opened, sim };
      },
      (running, ms) => {
        for (const [name, { get }] of running)
          for (const key of invalidated) void get(key).then((isNew) => isNew || stale.push({ name, ms }));
        const { sim, invalidate } = [...running].findLast(([name]) => name !== 'n0')[1];
        const [key, beganMs] = [`k${count++}`, sim.nowMs];
        changed.add(key);
        void invalidate(key).then(() => {
          invalidated.push(key);
          slowestMs = Math.max(slowestMs, sim.nowMs - beganMs);
        });
      },
    );
    expect(invalidated).toHaveLength(count);
    expect(slowestMs).toBeLessThan(1500);
    expect(stale.filter(({ name, ms }) => name !== 'n0' || ms < PAUSE_MS || ms > PAUSE_MS + 1500)).toEqual([]);
  });

  test.each(SEEDS)('the rate limit allows more only for the keys of a failed process (seed %i)', LONG, async (seed) => {
    const { rateLimiter } = await load('limit.ts');
    const allowed = new Map(Array.from({ length: 12 }, (_, i) => [`k${i}`, 0]));
    // Two processes use the limit up together before the fault, and neither does so alone.
    const limit = 12;
    await play(
      fault,
      { seed },
      (cluster) => rateLimiter(cluster, 'api', limit, 600_000),
      (running) => {
        for (const take of [...running.values()].slice(-2))
          for (const key of allowed.keys())
            void take(key).then(({ isAllowed }) => isAllowed && allowed.set(key, allowed.get(key) + 1));
      },
    );
    const counts = [...allowed.values()];
    expect(Math.min(...counts)).toBe(limit);
    if (fault === 'a deploy') expect(Math.max(...counts)).toBe(limit);
    else expect(Math.max(...counts)).toBeGreaterThan(limit);
    expect(Math.max(...counts)).toBeLessThanOrEqual(2 * limit);
  });

  test.each(SEEDS)('the rate limit refuses no client within it, and waits briefly (seed %i)', LONG, async (seed) => {
    const { rateLimiter } = await load('limit.ts');
    const results = [];
    await play(
      fault,
      { seed },
      (cluster, sim) => ({ sim, take: rateLimiter(cluster, 'api', 1000, 600_000) }),
      (running) => {
        const { sim, take } = [...running].findLast(([name]) => name !== 'n0')[1];
        const { nowMs } = sim;
        for (let i = 0; i < 12; i++)
          results.push(take(`k${i}`).then(({ isAllowed }) => ({ isAllowed, ms: sim.nowMs - nowMs })));
      },
    );
    const all = await Promise.all(results);
    expect(all.filter(({ isAllowed }) => !isAllowed)).toEqual([]);
    expect(last(all.map(({ ms }) => ms))).toBeLessThan(2500);
  });

  test.each(SEEDS)('presence lists the users of the processes that run (seed %i)', LONG, async (seed) => {
    const { presence } = await load('presence.ts');
    const wrongSince = new Map();
    let longestMs = 0;
    await play(
      fault,
      { seed },
      (cluster) => {
        const users = presence(cluster);
        users.connect('1', cluster.name);
        return users;
      },
      (running, ms) => {
        for (const [name, users] of running) {
          const isRight = [...users.online()].sort().join() === [...running.keys()].sort().join();
          if (isRight) wrongSince.delete(name);
          else if (!wrongSince.has(name)) wrongSince.set(name, ms);
          longestMs = Math.max(longestMs, ms - (wrongSince.get(name) ?? ms));
        }
      },
    );
    expect(longestMs).toBeLessThan(fault === 'kill -9' ? 200 : 1500);
  });

  test.each(SEEDS)('every process ends up with all feature flags (seed %i)', LONG, async (seed) => {
    const { featureFlags } = await load('flags.ts');
    const written = [];
    const missing = [];
    await play(
      fault,
      { seed },
      (cluster) => featureFlags(cluster),
      (running, ms) => {
        const known = written.filter((flag) => flag.ms < ms - 1000);
        for (const [name, flags] of running) if (known.some(({ key }) => !flags.isOn(key))) missing.push({ name, ms });
        // The process that is about to fail writes too, except in its last 200 ms.
        if (ms >= -200 && ms < 0) return;
        written.push({ key: `f${written.length}`, ms });
        oldest(running).set(written.at(-1).key, true);
      },
    );
    expect(missing.filter(({ name, ms }) => name !== 'n0' || ms < PAUSE_MS || ms > PAUSE_MS + 1000)).toEqual([]);
  });

  test.each(SEEDS)('cron runs each period once, or reports it as missed (seed %i)', LONG, async (seed) => {
    const { cron } = await load('cron.ts');
    const store = memoryStore();
    const runs = [];
    await play(
      fault,
      { seed },
      (cluster, sim) =>
        cron(cluster, store, 'report', 1000, (missed: number) =>
          runs.push({ host: cluster.name, missed, at: sim.node(cluster.name).wallMs(sim.nowMs) }),
        ),
      () => {},
      () => runs.at(-1).host,
    );
    const periods = runs.map(({ at }) => Math.floor(at / 1000));
    const latestMs = last(runs.map(({ missed, at }) => missed * 1000 + (at % 1000)));
    expect(new Set(runs.map(({ host }) => host)).size).toBeGreaterThan(1);
    expect(runs.slice(1).map(({ missed }, i) => periods[i + 1] - missed - 1)).toEqual(periods.slice(0, -1));
    expect(latestMs).toBeLessThan(/pause|machine/.test(fault) ? 2500 : 500);
  });

  test.each(SEEDS)('a hot reload replaces its member, which joins the processes that run (seed %i)', async (seed) => {
    // The module as a function, so that it gets a simulated `Cluster` and a `globalThis` of its own.
    const [, source] = readText('docs/recipes.md').match(/\/\/ member\.ts\nimport .*?\n(.*?)```/s);
    const body = source.replace(/ as \{.*?\}/, '').replace('export ', '');
    const evaluate = new Function('Cluster', 'globalThis', `return (async () => {${body} return cluster; })()`);
    const kept = {};
    const members = [];
    let [sim, reloading] = [];
    const running = await play(
      fault,
      { seed },
      (_, simulation) => (sim = simulation),
      (running, ms) => {
        if (ms !== -1000 && ms !== 0) return;
        const start = async () => {
          const cluster = sim.cluster((members.length === 0 ? sim.addNode('dev') : sim.restart('dev')).name);
          await cluster.join([[...running.keys()].at(-1)]);
          return cluster;
        };
        reloading = evaluate({ start }, kept).then((cluster) => members.push(cluster));
      },
    );
    await reloading;
    expect(members.map(({ isStopped }) => isStopped)).toEqual([true, false]);
    const names = [...running.keys(), 'dev'].sort();
    for (const name of names) {
      const alive = sim
        .cluster(name)
        .members()
        .filter(({ status }) => status === 'alive');
      expect(alive.map((member) => member.name).sort()).toEqual(names);
    }
  });
});

describe('a deploy of cron', () => {
  async function deployer() {
    const { cron } = await load('cron.ts');
    const [sim, store] = [new Simulation({ history: 0 }), memoryStore()];
    sim.addNode('seed');
    const { clock } = sim.cluster('seed').shards('clock');
    const start = async (name, everyMs, job) => {
      await sim.cluster(sim.addNode(name).name).join(['seed']);
      await cron(sim.cluster(name), store, 'report', everyMs, job);
    };
    return { sim, start, sleep: (ms) => new Promise((resolve) => clock.after(ms, resolve)) };
  }

  test('changes the period from a day to a minute, whichever process runs the job', LONG_SWEEP, async () => {
    const { sim, start } = await deployer();
    const [job, minutes] = [vi.fn(), sweep(4, 30)];
    await start('old', 86_400_000, job);
    await start('new', 60_000, job);
    await sim.runAsync(minutes * 30_000);
    await sim.cluster('old').leave();
    await sim.runAsync(minutes * 30_000);
    expect(job).toHaveBeenCalledTimes(minutes);
  });

  test('does not run a job of 3 s beside its own rerun', async () => {
    const { sim, start, sleep } = await deployer();
    const steps = [];
    let host = '';
    for (const name of ['a', 'b'])
      await start(name, 60_000, async () => {
        host = name;
        steps.push('start');
        await sleep(3000);
        steps.push('end');
      });
    await sim.untilAsync(() => steps.length > 0, 61_000);
    await sim.cluster(host).leave();
    await sim.runAsync(20_000);
    expect(steps).toEqual(['start', 'end', 'start', 'end']);
  });
});

test('after a partition, neither side keeps a key that the other has invalidated', async () => {
  const { cache } = await load('cache.ts');
  const { sim, clusters } = simulate();
  let stored = 'old';
  const caches = await Promise.all(clusters.map((cluster) => cache(cluster, 'cache', async () => stored)));
  const read = () => Promise.all(caches.flatMap(({ get }) => [get('x'), get('y')]));
  await sim.runAsync(3000);
  let isCut = true;
  sim.rule(({ from, to }) => (isCut && (from === 'n2') !== (to === 'n2') ? 'drop' : undefined));
  await sim.runAsync(10_000);
  await read();
  stored = 'new';
  await Promise.all([caches[0].invalidate('x'), caches[2].invalidate('y')]);
  await sim.runAsync(10_000);
  expect(await caches[0].get('y')).toBe('old');
  isCut = false;
  await sim.runAsync(6000);
  expect(new Set(await read())).toEqual(new Set(['new']));
});

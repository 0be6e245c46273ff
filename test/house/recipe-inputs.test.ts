// @module-tag long
// The recipes under a flood, with long keys, and in races. `make interop` has those that need other packages.
import { Cluster } from 'hearsay';
import { memoryStore } from 'hearsay/actors';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { recipeLoader } from './recipe-loader.ts';
import { simulate } from './recipe-play.ts';

const load = recipeLoader();
const DAY_MS = 86_400_000;
const LONG_KEYS = ['k'.repeat(1100), `${'k'.repeat(1100)}2`, '€'.repeat(100_000), '', '__proto__', 'half \ud83d'];
const times = <T>(length: number, make: (i: number) => T): T[] => Array.from({ length }, (_, i) => make(i));

/** Three members with real sockets and clocks. With `lan`, a busy machine does not look like a failure. */
async function startMembers(): Promise<Cluster[]> {
  const clusters: Cluster[] = [];
  onTestFinished(async () => void (await Promise.all(clusters.map((cluster) => cluster.stop()))));
  for (const name of ['a', 'b', 'c']) {
    const seeds = clusters.map(({ self }) => self.address);
    clusters.push(await Cluster.start({ name, bind: '127.0.0.1:0', profile: 'lan', seeds }));
  }
  return clusters;
}

describe('the rate limit', () => {
  async function start(limit: number, windowMs: number) {
    const { rateLimiter } = await load('limit.ts');
    const { sim, clusters } = simulate();
    const limiters = clusters.map((cluster) => rateLimiter(cluster, 'api', limit, windowMs));
    await sim.runAsync(3000);
    /** Spreads the requests over the members, all at once, and counts those that are allowed. */
    const flood = async (key: string, requests: number, among = limiters): Promise<number> => {
      const results = await Promise.all(times(requests, (i) => among[i % among.length](key)));
      return results.filter(({ isAllowed }) => isAllowed).length;
    };
    const stats = () => Promise.all(clusters.map(async (cluster) => (await cluster.stats()).shards[0]));
    return { sim, clusters, rateLimiter, limiters, flood, stats };
  }

  test('allows 50 of 4,000 requests in flight in each window, and the actor sees 50 of each process', async () => {
    const { sim, flood, stats } = await start(50, 5000);
    expect([await flood('ada', 4000), await flood('ada', 4000)]).toEqual([50, 0]);
    expect((await stats()).map(({ calls }) => calls)).toEqual([50, 50, 50]);
    expect(await flood('bob', 1)).toBe(1);
    await sim.runAsync(5000);
    expect(await flood('ada', 4000)).toBe(50);
  });

  test.each([
    ['the rest of the limit', 5000, 61],
    ['each process its share', 20_000, 40],
  ])('allows %s while the owner is blocked for %i ms', async (_, blockMs, allowed) => {
    const { sim, clusters, limiters, flood, stats } = await start(62, 60_000);
    await flood('ada', 1);
    const owner = (await stats()).findIndex(({ actors }) => actors === 1);
    sim.block(clusters[owner].name, blockMs);
    expect(await flood('ada', 4000, limiters.toSpliced(owner, 1))).toBe(allowed);
  });

  test('never refuses a client that stays within the limit', async () => {
    const { sim, limiters } = await start(5, 1000);
    for (let i = 0; i < 200; i++) {
      expect((await limiters[i % 7 === 0 ? 1 : 0]('ada')).isAllowed).toBe(true);
      await sim.runAsync(201);
    }
  });

  test('limits each long key by itself', async () => {
    const { flood } = await start(4, 60_000);
    for (const key of LONG_KEYS) expect(await flood(key, 9)).toBe(4);
  });

  test('works beside a second limiter', async () => {
    const { sim, clusters, rateLimiter, flood } = await start(4, 60_000);
    const logins = clusters.map((cluster) => rateLimiter(cluster, 'logins', 2, 60_000));
    await sim.runAsync(3000);
    expect([await flood('ada', 9), await flood('ada', 9, logins)]).toEqual([4, 2]);
  });

  test('keeps a window of 30 days, tells each process when to retry, and then forgets the key', async () => {
    const { sim, clusters, limiters, flood, stats } = await start(1, 30 * DAY_MS);
    const skip = (ms: number): Promise<void> => {
      for (const { name } of clusters) sim.node(name).clockErrorMs += ms;
      return sim.runAsync(60_000);
    };
    expect(await limiters[0]('ada')).toEqual({ isAllowed: true, retryAfterSeconds: 30 * 86_400 });
    await skip(29 * DAY_MS - 60_000);
    const refusal = { isAllowed: false, retryAfterSeconds: 86_400 };
    expect([await limiters[1]('ada'), await limiters[1]('ada')]).toEqual([refusal, refusal]);
    await skip(DAY_MS);
    expect((await stats()).map(({ actors }) => actors)).toEqual([0, 0, 0]);
    expect(await flood('ada', 2, [limiters[2]])).toBe(1);
  });

  test('allows 50 of 40,000 requests on real members, with 4,000 in flight', async () => {
    const { rateLimiter } = await load('limit.ts');
    const clusters = await startMembers();
    const limiters = clusters.map((cluster) => rateLimiter(cluster, 'api', 50, 600_000));
    await Promise.all(clusters.map((cluster) => cluster.shards('api').settled()));
    let allowed = 0;
    const client = async (i: number): Promise<void> => {
      for (let request = 0; request < 10; request++) {
        if ((await limiters[i % 3]('ada')).isAllowed) allowed++;
        await new Promise(setImmediate);
      }
    };
    await Promise.all(times(4000, client));
    expect(allowed).toBe(50);
  });
});

describe('the cache', () => {
  async function start(loadValue: (key: string) => Promise<unknown>) {
    const { cache } = await load('cache.ts');
    const { sim, clusters } = simulate();
    const [a, b] = await Promise.all(clusters.map((cluster) => cache(cluster, 'users', loadValue)));
    return { sim, a, b };
  }

  test.each(['the same', 'another'])('drops a value that %s process invalidates during its load', async (which) => {
    const finishes: ((value: string) => void)[] = [];
    const { sim, a, b } = await start(() => new Promise((resolve) => finishes.push(resolve)));
    const early = a.get('ada');
    await (which === 'another' ? b : a).invalidate('ada');
    await sim.runAsync(100);
    const late = a.get('ada');
    finishes[1]('new');
    finishes[0]('old');
    expect([await early, await late, await a.get('ada')]).toEqual(['old', 'new', 'new']);
  });

  test('loads a key once for 4,000 readers, and again after a failure or its TTL', async () => {
    const loadValue = vi.fn(async () => 'Ada').mockRejectedValueOnce(new Error('no database'));
    const { sim, a } = await start(loadValue);
    await expect(a.get('ada')).rejects.toThrow('no database');
    expect(new Set(await Promise.all(times(4000, () => a.get('ada'))))).toEqual(new Set(['Ada']));
    expect(loadValue).toHaveBeenCalledTimes(2);
    await sim.runAsync(60_000);
    await a.get('ada');
    expect(loadValue).toHaveBeenCalledTimes(3);
  });

  test('keeps the newest 10,000 keys, and follows a flood of invalidations with long keys', async () => {
    let stored = 'old';
    const { sim, a, b } = await start(async () => stored);
    const keys = [...times(10_000 - LONG_KEYS.length, String), ...LONG_KEYS];
    await Promise.all(['oldest', ...keys].map(a.get));
    stored = 'new';
    expect([await a.get(keys[0]), await a.get('oldest')]).toEqual(['old', 'new']);
    await Promise.all(keys.map(b.invalidate));
    await sim.runAsync(1000);
    expect(new Set(await Promise.all(keys.toReversed().map(a.get)))).toEqual(new Set(['new']));
  });
});

describe('schedules', () => {
  test('without a database, each period runs at most once, and goes on after the first process', async () => {
    const { every } = await load('every.ts');
    const clusters = await startMembers();
    const runs: { name: string; period: number }[] = [];
    const yearly = vi.fn();
    for (const cluster of clusters) {
      every(cluster, 'report', 100, () => runs.push({ name: cluster.name, period: Math.floor(Date.now() / 100) }));
      every(cluster, 'yearly', 365 * DAY_MS, yearly);
    }
    for (const cluster of clusters) {
      await vi.waitUntil(() => runs.filter(({ name }) => name === cluster.name).length >= 3, 20_000);
      await cluster.leave();
    }
    expect(new Set(runs.map(({ period }) => period)).size).toBe(runs.length);
    expect(yearly).not.toHaveBeenCalled();
  });

  test('cron keeps 100 schedules with long names, and refuses a name that is too long', async () => {
    const { cron } = await load('cron.ts');
    const { sim, clusters } = simulate();
    const store = memoryStore();
    const tasks = times(100, () => vi.fn());
    const start = (cluster) => tasks.map((task, i) => cron(cluster, store, `${i}`.padEnd(128, 'x'), 20_000, task));
    await Promise.all(clusters.flatMap(start));
    await sim.runAsync(41_000 - sim.nowMs);
    expect(tasks.map(({ mock }) => mock.calls.length)).toEqual(tasks.map(() => 2));
    expect(() => cron(clusters[0], store, 'x'.repeat(1100), 1000, vi.fn())).toThrow('1 to 128');
  });
});

test('presence follows 20,000 connections and long user names, and refuses an id that is too long', async () => {
  const { presence } = await load('presence.ts');
  const { sim, clusters } = simulate();
  const [a, b] = clusters.map((cluster) => presence(cluster));
  const users = times(20_000, (i) => (i === 0 ? '€'.repeat(1100) : `user-${i}`));
  for (const [i, user] of users.entries()) b.connect(`${i}`, user);
  await sim.runAsync(5000);
  expect(a.online().size).toBe(users.length);
  for (let i = 1; i < users.length; i++) b.disconnect(`${i}`);
  await sim.runAsync(5000);
  expect([...a.online()]).toEqual([users[0]]);
  expect(() => b.connect('k'.repeat(1100), 'ada')).toThrow(/1,?024/);
});

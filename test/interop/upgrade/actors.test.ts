// Hosts of the last release beside this checkout's, on one database.
import { createRequire } from 'node:module';
import { Cluster } from 'hearsay';
import * as current from 'hearsay/actors';
import { expect, onTestFinished, test, vi } from 'vitest';
import { startPostgres } from '../../../scripts/helpers/postgres.ts';
import { HANG, runUntilKilled } from '../postgres/killed-host.ts';
import { released } from './last-release.ts';

const { Pool } = createRequire(`${process.env['INTEROP_POSTGRES']}/`)('pg');
const COUNTERS = { init: () => ({ n: 0 }), methods: { add: (state) => ++state.n }, timeoutMs: 30_000 };
const KEYS = Array.from({ length: 100 }, (_, i) => `é🙂${i}`);
const next = { Cluster, ...current };
const OPTIONS = { bind: '127.0.0.1:0', profile: 'lan', logger: { debug() {}, info() {}, warn() {}, error() {} } };

test.each(['with', 'without'])(
  'a rolling upgrade and its rollback %s a store fail no call, and an odd host is refused',
  { timeout: 300_000 },
  async (kind) => {
    const server = await startPostgres();
    const pool = new Pool({ connectionString: server.url }).on('error', () => {});
    const client = await released.Cluster.start({ name: 'client', ...OPTIONS });
    const clusters = [client];
    onTestFinished(async () => {
      await Promise.all(clusters.map((cluster) => cluster.stop()));
      await server.remove();
    });
    const start = async (release, hasStore = kind === 'with') => {
      const cluster = await release.Cluster.start({
        name: `h${clusters.length}`,
        seeds: [client.self.address],
        ...OPTIONS,
      });
      clusters.push(cluster);
      const store = hasStore ? release.postgresStore(pool) : undefined;
      await release.actors(cluster, 'counters', { ...COUNTERS, store }).shards.settled();
      return cluster;
    };
    const counters = released.actors(client, 'counters');
    let count = 0;
    const increment = async () => {
      const results = await Promise.all(KEYS.map((key) => counters.get(key, { timeoutMs: 60_000 }).add()));
      expect(new Set(results)).toEqual(new Set([++count]));
    };
    const hosts = [await start(released), await start(released)];
    await increment();
    await expect(start(next, kind !== 'with')).rejects.toMatchObject({ code: 'ERR_CONFIG_INVALID' });
    let isRolling = true;
    const roll = async () => {
      for (const release of [next, next, released, released]) {
        hosts.push(await start(release));
        await hosts.shift().leave({ rejectOnLoss: true });
      }
      isRolling = false;
    };
    const load = async () => {
      while (isRolling) await increment();
    };
    await Promise.all([roll(), load()]);
    await increment();
  },
);

test.each(['with', 'without'])(
  'alarms %s a store run once after hosts of the last release have had their shards',
  { timeout: 300_000 },
  async (kind) => {
    const server = await startPostgres();
    const pool = new Pool({ connectionString: server.url }).on('error', () => {});
    const clusters = [];
    onTestFinished(async () => {
      await Promise.all(clusters.map((cluster) => cluster.stop()));
      await server.remove();
    });
    /** Replaces the only host. */
    const deploy = async (release, options) => {
      const last = clusters.at(-1);
      const seeds = last ? [last.self.address] : [];
      clusters.push(await release.Cluster.start({ name: `h${clusters.length}`, seeds, ...OPTIONS }));
      const store = kind === 'with' ? release.postgresStore(pool) : undefined;
      const set = release.actors(clusters.at(-1), 'timers', { ...COUNTERS, count: 8, store, ...options });
      await set.shards.ready();
      await last?.leave({ rejectOnLoss: true });
      return (method) => Promise.all(KEYS.map((key) => set.get(key, { timeoutMs: 60_000 })[method]()));
    };
    const methods = {
      read: ({ n }) => n,
      set() {
        this.setAlarm(this.now());
      },
    };
    // Its handler fails, so the alarms stay due until the last host runs them.
    const failing = { methods, alarm: () => Promise.reject(new Error('not yet')) };
    const first = await deploy(next, failing);
    await first('set');
    await (await deploy(released, failing))('read');
    await (await deploy(released))('add');
    const last = await deploy(next, { methods, alarm: (state) => (state.n += 10) });
    await vi.waitFor(async () => expect(new Set(await last('read'))).toEqual(new Set([11])), { timeout: 120_000 });
  },
);

// Guarantees actor-10, release-2
test.each([
  ['upgrade', released, next],
  ['rollback', next, released],
])('handlers that a crash has cut short see attempt 2 after the %s', { timeout: 300_000 }, async (_, first, second) => {
  const server = await startPostgres();
  onTestFinished(() => server.remove());
  const pool = new Pool({ connectionString: server.url }).on('error', () => {});
  expect(await runUntilKilled(first, pool, { keys: 100, isNew: true, alarm: HANG })).toEqual([1]);
  expect(await runUntilKilled(second, pool, { keys: 100, alarm: HANG })).toEqual([2]);
});

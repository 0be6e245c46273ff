// Hosts of earlier releases beside this checkout's, on one database.
import { createRequire } from 'node:module';
import { pathToFileURL } from 'node:url';
import { Cluster } from 'hearsay';
import * as current from 'hearsay/actors';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { startPostgres } from '../../../scripts/helpers/postgres.ts';
import { patient } from '../../extensions/actors/store-contract.ts';
import { importRelease } from '../helpers/harness.ts';
import { HANG, runUntilKilled } from '../postgres/killed-host.ts';

const { Pool } = createRequire(`${process.env['INTEROP_POSTGRES']}/`)('pg');
const COUNTERS = { init: () => ({ n: 0 }), methods: { add: (state) => ++state.n }, timeoutMs: 30_000 };
const KEYS = Array.from({ length: 100 }, (_, i) => `é🙂${i}`);
const OPTIONS = { bind: '127.0.0.1:0', profile: 'lan', logger: { debug() {}, info() {}, warn() {}, error() {} } };

const actorsOf = async (variable) => ({
  ...(await importRelease(variable)),
  ...(await import(pathToFileURL(`${process.env[variable]}/dist/esm/actors.js`).href)),
});

test.each(['with', 'without'])(
  'a rolling upgrade and its rollback %s a store fail no call, and an odd host is refused',
  { timeout: 300_000 },
  async (kind) => {
    const released = await actorsOf('INTEROP_FIRST_ACTORS');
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
    const next = { Cluster, ...current };
    const latest = await actorsOf('INTEROP_LATEST');
    const hosts = [await start(released), await start(released)];
    await increment();
    await expect(start(next, kind !== 'with')).rejects.toMatchObject({ code: 'ERR_CONFIG_INVALID' });
    // The first release announces no storage. So until the odd host's exclusion has spread, its storage is the agreed one.
    const odd = clusters.at(-1);
    const recordAt = (cluster) =>
      [...cluster.map('hearsay.shards').of(odd.name).entries()].map(([key, value]) => [key, [...value]]);
    expect(recordAt(odd)).not.toEqual([]);
    for (const cluster of [client, ...hosts])
      await vi.waitFor(() => expect(recordAt(cluster)).toEqual(recordAt(odd)), { timeout: 60_000 });
    let isRolling = true;
    const roll = async () => {
      for (const release of [next, latest, next, released, released]) {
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
  'alarms %s a store run once after hosts of earlier releases have had their shards',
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
    const next = { Cluster, ...current };
    // Its handler fails, so the alarms stay due until the last host runs them.
    const failing = { methods, alarm: () => Promise.reject(new Error('not yet')) };
    const first = await deploy(next, failing);
    await first('set');
    await (await deploy(await actorsOf('INTEROP_LATEST'), failing))('read');
    for (const variable of ['INTEROP_FIRST_ACTORS', 'INTEROP_RELEASED'])
      await (await deploy(await actorsOf(variable)))('add');
    const last = await deploy(next, { methods, alarm: (state) => (state.n += 10) });
    await vi.waitFor(async () => expect(new Set(await last('read'))).toEqual(new Set([12])), { timeout: 120_000 });
  },
);

test('a rollback to 0.3.0 without a store says that idleMs deletes the alarms', { timeout: 300_000 }, async () => {
  const warn = vi.fn();
  const options = { ...COUNTERS, count: 1, idleMs: 600_000 };
  const ours = await Cluster.start({ ...OPTIONS, name: 'ours', logger: { ...OPTIONS.logger, warn } });
  onTestFinished(() => ours.stop());
  function set() {
    this.setAlarm(this.now() + 3_600_000);
  }
  const timers = current.actors(ours, 'timers', { ...options, methods: { set }, alarm() {} });
  await timers.get('k', { timeoutMs: 60_000 }).set();
  const released = await actorsOf('INTEROP_RELEASED');
  const theirs = await released.Cluster.start({ ...OPTIONS, name: 'theirs', seeds: [ours.self.address] });
  onTestFinished(() => theirs.stop());
  await released.actors(theirs, 'timers', options).shards.ready();
  await ours.leave();
  expect(warn).toHaveBeenCalledWith(
    expect.objectContaining({ code: 'HEARSAY_OLD_MEMBER', member: 'theirs' }),
    expect.stringContaining('deletes them after idleMs'),
  );
});

// Guarantee release-2
test('a store of 0.5.0 keeps working when its foreign key is removed, and does not add it again', {
  timeout: 300_000,
}, async () => {
  const server = await startPostgres();
  const pool = new Pool({ connectionString: server.url }).on('error', () => {});
  onTestFinished(() => server.remove());
  const earlier = await actorsOf('INTEROP_ROUTED');
  const [old, ours, restarted] = [earlier, current, earlier].map((release) => patient(release.postgresStore(pool)));
  const foreignKeys = [];
  let actor: object | undefined;
  for (const store of [old, ours, old, restarted, ours]) {
    const token = await store.acquire('a', 0, 1);
    expect(await store.loadActor('a', 'k')).toEqual(actor);
    actor = { version: 1, json: `[${token}]`, alarm: { at: 1, failures: token, dueAt: 3 } };
    await store.commitActors('a', 0, token, new Map([['k', actor]]));
    foreignKeys.push((await pool.query(`SELECT FROM pg_constraint WHERE contype = 'f'`)).rowCount);
  }
  expect(foreignKeys).toEqual([1, 0, 0, 0, 0]);
});

describe('on one database', { timeout: 300_000 }, () => {
  const next = { Cluster, ...current };
  async function newPool() {
    const server = await startPostgres();
    onTestFinished(() => server.remove());
    return new Pool({ connectionString: server.url }).on('error', () => {});
  }

  // Guarantees actor-10, release-2
  test.each(['INTEROP_MARKING', 'INTEROP_COUNTING', 'INTEROP_LATEST'])(
    'handlers that a crash of %s has cut short see attempt 2, and so do ours after a rollback',
    async (variable) => {
      const latest = await actorsOf(variable);
      for (const [first, second] of [
        [latest, next],
        [next, latest],
      ]) {
        const pool = await newPool();
        expect(await runUntilKilled(first, pool, { keys: 100, isNew: true, alarm: HANG })).toEqual([1]);
        expect(await runUntilKilled(second, pool, { keys: 100, alarm: HANG })).toEqual([2]);
      }
    },
  );

  // Guarantee release-2
  test('the retries that 0.5.0 has stored with jitter all run, with their next attempt', async () => {
    const pool = await newPool();
    // A crash of 0.5.0 leaves each alarm with one failure. The jitter of about 30 looks like a count of crashes.
    await runUntilKilled(await actorsOf('INTEROP_ROUTED'), pool, { keys: 1000, isNew: true, alarm: HANG });
    expect(await runUntilKilled(next, pool, { keys: 1000, alarm() {} })).toEqual([2]);
  });

  // Guarantee release-2
  test.each(['upgrade', 'rollback'])(
    'alarms with two crashes all run after the %s, beside the rows of 0.7.0',
    async (way) => {
      const releases = [await actorsOf('INTEROP_COUNTING'), next];
      const [first, second] = way === 'upgrade' ? releases : releases.toReversed();
      const pool = await newPool();
      const rows = async () =>
        (await pool.query(`SELECT * FROM hearsay_actor_states_v1 WHERE name LIKE 'hearsay.crashes:%' ORDER BY key`))
          .rows;
      for (const isNew of [true, false]) await runUntilKilled(first, pool, { keys: 20, isNew, alarm: HANG });
      const before = await rows();
      expect(before).toHaveLength(way === 'upgrade' ? 20 : 0);
      expect(await runUntilKilled(second, pool, { keys: 20, alarm() {} })).toEqual([2]);
      if (way === 'upgrade') expect(await rows()).toEqual(before);
    },
  );
});

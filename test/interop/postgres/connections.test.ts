// The connections of postgresStore(): through a pooler, to a slow database, and while commits hang.
import { postgresStore } from 'hearsay/actors';
import { beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import { startPgBouncer } from '../../../scripts/helpers/postgres.ts';
import { startProxy } from '../../../scripts/helpers/postgres-proxy.ts';
import { HAS_QUEUE } from '../../../src/extensions/actors/store.ts';
import { patient, storeContract } from '../../extensions/actors/store-contract.ts';
import { usePostgres } from './server.ts';

/** Only ends a hang, ms. */
const LONG_MS = 60_000;
vi.setConfig({ testTimeout: 2 * LONG_MS });
const range = (length) => Array.from({ length }, (_, i) => i);
const change = (key) => new Map([[key, { version: 1, json: `[${Math.random()}]` }]]);

const database = usePostgres();
const urls = {};
beforeAll(async () => {
  const bouncers = await Promise.all(
    ['transaction', 'session'].map(async (mode) => {
      const settings = [`pool_mode = ${mode}`, 'max_db_connections = 20'];
      const bouncer = await startPgBouncer(process.env['INTEROP_PGBOUNCER'], database.url, settings);
      urls[mode] = bouncer.url;
      return bouncer;
    }),
  );
  await database.poolOf().query('CREATE ROLE other; ALTER DEFAULT PRIVILEGES GRANT ALL ON TABLES TO other');
  await patient(postgresStore(database.poolOf())).acquire('first', 0, 1);
  return () => Promise.all(bouncers.map((bouncer) => bouncer.remove()));
});

describe('through PgBouncer', () => storeContract(() => patient(postgresStore(database.poolOf(urls.transaction)))));

// Guarantee actor-11
test.each([
  ['direct', 'directly', {}],
  ['transaction', "through PgBouncer's transaction pooling", {}],
  ['session', "through PgBouncer's session pooling", {}],
  ['hidden', 'with a role that cannot see their activity', { options: '-c role=other -c track_activities=off' }],
])('%s: commits that wait for a standby %s take half of each pool, also when given up', async (name, _, options) => {
  const admin = database.poolOf();
  const pools = range(3).map(() => database.poolOf(urls[name], options));
  const stores = pools.map(postgresStore);
  const commitAll = (shard, ms) =>
    Promise.all(stores.map((store, i) => store.commit(name + i, shard, 1, change(`k${shard}`), ms).catch(() => false)));
  const waitFor = async (names) => {
    await admin.query(`ALTER SYSTEM SET synchronous_standby_names = '${names}'`);
    await admin.query('SELECT pg_reload_conf()');
  };
  const waiting = async () => (await admin.query(`SELECT FROM pg_stat_activity WHERE wait_event = 'SyncRep'`)).rowCount;
  await Promise.all(
    stores.flatMap((store, i) => range(12).map((shard) => store.acquire(name + i, shard, 12, LONG_MS))),
  );
  await waitFor('away');
  onTestFinished(() => waitFor('').then(() => Promise.all(pools.map((pool) => pool.end()))));
  for (let i = 0; i < 8 || (await waiting()) < 12; i++) await commitAll(i % 12, 300);
  expect(await waiting()).toBe(12);
  await waitFor('');
  expect(await commitAll(0, LONG_MS)).toEqual([true, true, true]);
});

test('a database that answers in 600 ms works after its connections were reset twice', async () => {
  const proxy = await startProxy(database.url);
  onTestFinished(proxy.close);
  const pool = database.poolOf(proxy.url);
  const store = patient(postgresStore(pool));
  const names = range(4).map((i) => `slow${i}`);
  const acquireAll = () => Promise.all(names.map((name) => store.acquire(name, 0, 1)));
  await acquireAll();
  proxy.latencyMs = 600;
  const admin = database.poolOf();
  for (const key of ['first', 'second']) {
    const commits = Promise.allSettled(names.map((name) => store.commit(name, 0, 1, change(key))));
    const written = () => admin.query('SELECT FROM hearsay_actor_states_v1 WHERE key = $1', [`"${key}"`]);
    await vi.waitUntil(async () => (await written()).rowCount === names.length, { timeout: LONG_MS });
    proxy.reset();
    await commits;
  }
  expect(await acquireAll()).toEqual([2, 2, 2, 2]);
});

test('the store tells when queries wait for its pool', async () => {
  const pool = database.poolOf(undefined, { max: 2 });
  const hasQueue = postgresStore(pool)[HAS_QUEUE];
  const seen = [];
  for (const count of [2, 2, 3]) {
    const queries = range(count).map(() => pool.query('SELECT 1'));
    seen.push(hasQueue());
    await Promise.all(queries);
  }
  expect(seen).toEqual([false, false, true]);
});

test('requests for a connection do not pile up in a pool that the program has exhausted', async () => {
  const pool = database.poolOf(database.url, { max: 2 });
  const store = postgresStore(pool);
  await patient(store).load('first', 'k');
  const taken = await Promise.all([pool.connect(), pool.connect()]);
  for (const _ of range(20)) await expect(store.load('first', 'k', 60)).rejects.toMatchObject({ isUnchanged: true });
  expect(pool.waitingCount).toBeLessThanOrEqual(3);
  for (const client of taken) client.release();
  await vi.waitUntil(() => pool.idleCount === 2 && pool.waitingCount === 0, { timeout: LONG_MS });
  expect(await patient(store).load('first', 'k')).toBeUndefined();
});

test('a connection that fails in the moment in which it is lent does not end the process', async () => {
  const proxy = await startProxy(database.url);
  onTestFinished(proxy.close);
  const pool = database.poolOf(proxy.url);
  const unheard = [];
  // The server's farewell can arrive in the same chunk as the end of the login.
  pool.once('connect', (client) =>
    process.nextTick(() => {
      if (client.listenerCount('error') === 0) unheard.push('error');
      proxy.reset();
    }),
  );
  expect(await patient(postgresStore(pool)).load('first', 'k')).toBeUndefined();
  expect(unheard).toEqual([]);
});

test('numbers come back whole through a pool with `binary: true`', async () => {
  const store = patient(postgresStore(database.poolOf(undefined, { binary: true })));
  const actor = { version: 200, json: '["é"]', alarm: { at: 1_800_000_000_200, failures: 130, dueAt: 255 } };
  const keys = range(200).map((i) => `k${i}`);
  expect(await store.identify('binary', 2 ** 40 + 200)).toBe(2 ** 40 + 200);
  expect(await Promise.all(range(200).map((shard) => store.acquire('binary', shard, 200)))).toEqual(keys.map(() => 1));
  const commits = keys.map((key, shard) => store.commitActors('binary', shard, 1, new Map([[key, actor]])));
  expect(await Promise.all(commits)).not.toContain(false);
  expect(await Promise.all(keys.map((key) => store.loadActor('binary', key)))).toEqual(keys.map(() => actor));
});

test('the store uses the tables that the search path finds, and otherwise creates them in the current schema', async () => {
  const url = await database.create('schemas');
  const acquire = (path) =>
    patient(postgresStore(database.poolOf(url, { options: `-c search_path=${path}` }))).acquire('set', 0, 1);
  await database.poolOf(url).query('CREATE SCHEMA a; CREATE SCHEMA b');
  const tokens = [];
  for (const path of ['a,public', 'public', 'b,public', 'b']) tokens.push(await acquire(path));
  expect(tokens).toEqual([1, 1, 2, 1]);
});

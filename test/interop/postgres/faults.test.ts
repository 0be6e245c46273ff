// postgresStore() with unusual databases and clients, and with a database that fails.
import { once } from 'node:events';
import { createRequire } from 'node:module';
import { connect, createServer } from 'node:net';
import { Cluster } from 'hearsay';
import { actors, postgresStore } from 'hearsay/actors';
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import { type PostgresServer, startPostgres } from '../../../scripts/helpers/postgres.ts';
import { startProxy } from '../../../scripts/helpers/postgres-proxy.ts';
import { patient, storeContract } from '../../extensions/actors/store-contract.ts';
import { readText } from '../../helpers/files.ts';
import { FOREIGN_KEY } from './server.ts';

const require = createRequire(`${process.env['INTEROP_POSTGRES']}/`);
const { Pool } = require('pg');
/** Only ends a hang, ms. */
const LONG_MS = 60_000;
const COUNTERS = { init: () => ({ n: 0 }), methods: { add: (state) => ++state.n }, timeoutMs: LONG_MS };
const QUIET = { debug() {}, info() {}, warn() {}, error() {} };
const DOCUMENTED_TABLES = /```sql\n([^`]*)```/.exec(readText('docs/actors.md'))[1];
const range = (length) => Array.from({ length }, (_, i) => i);
const change = (key, json = '[1]', version = 1) => new Map([[key, { version, json }]]);

let server: PostgresServer;
let admin: InstanceType<typeof Pool>;
const pools = [];

function poolOf(database = 'postgres', options = {}) {
  const port = Number(new URL(server.url).port);
  pools.push(new Pool({ host: '127.0.0.1', port, user: 'test', database, ...options }).on('error', () => {}));
  return pools.at(-1);
}

async function counters(name, store) {
  const cluster = await Cluster.start({ bind: '127.0.0.1:0', logger: QUIET });
  onTestFinished(() => cluster.stop());
  const set = actors(cluster, name, { ...COUNTERS, store });
  await set.shards.ready();
  return (key) => set.get(`k${key}`, { timeoutMs: LONG_MS }).add();
}

beforeAll(async () => {
  server = await startPostgres();
  admin = poolOf();
  await admin.query(`CREATE DATABASE latin ENCODING 'LATIN1' TEMPLATE template0`);
  for (const name of 'serial pipelined texts granted analysed earlier ungranted tied late small large'.split(' '))
    await admin.query(`CREATE DATABASE ${name}`);
  await admin.query('ALTER DATABASE serial SET default_transaction_isolation = serializable');
  await admin.query('CREATE ROLE app LOGIN');
  await poolOf('granted').query(DOCUMENTED_TABLES);
  await poolOf('tied').query(DOCUMENTED_TABLES + FOREIGN_KEY);
});

afterAll(async () => {
  await Promise.all(pools.map((pool) => pool.end()));
  await server?.remove();
});

describe.each([
  ['a LATIN1 database', () => poolOf('latin')],
  ['SERIALIZABLE', () => poolOf('serial')],
  ['a pool with `pipeline: true`', () => poolOf('pipelined', { pipeline: true })],
  ['parsers that return text', () => poolOf('texts', { types: { getTypeParser: () => String } })],
  ['the documented tables, a role without CREATE and one connection', () => poolOf('granted', { user: 'app', max: 1 })],
  ['the foreign key of 0.5.0 and a role that cannot remove it', () => poolOf('tied', { user: 'app' })],
  ['PGlite', () => new (require('@electric-sql/pglite').PGlite)()],
])('%s', { timeout: 120_000 }, (_, open) => {
  let pool: InstanceType<typeof Pool>;
  beforeAll(async () => {
    pool = open();
    await pool.query('SELECT 1');
    return () => pool.close?.();
  });
  storeContract(() => patient(postgresStore(pool)));

  test('concurrent calls all succeed', async () => {
    const add = await counters('calls', postgresStore(pool));
    await Promise.all(range(64).map((i) => Promise.all(range(10).map((n) => add(10 * i + n).then(() => add(i % 8))))));
    expect(await Promise.all(range(8).map(add))).toEqual(Array(8).fill(82));
  });
});

describe('one statement for many shards', { timeout: 120_000 }, () => {
  /** A store with the tokens of 64 shards, and a row in each. */
  async function filled(name, pool) {
    const store = postgresStore(pool);
    const commit = (shard, changes = change(`k${shard}`), ms = LONG_MS) => store.commit(name, shard, 1, changes, ms);
    await Promise.all(range(64).map((shard) => store.acquire(name, shard, 64, LONG_MS).then(() => commit(shard))));
    return { store, commit };
  }

  test('64 commits take one statement, and a burst of 2,000 cold keys few', async () => {
    const query = vi.fn((...args) => admin.query(...args));
    const { store, commit } = await filled('together', { query });
    query.mockClear();
    await Promise.all(range(64).map((shard) => commit(shard)));
    expect(query).toHaveBeenCalledTimes(1);
    expect(new Set(await Promise.all(range(2000).map(await counters('cold', store))))).toEqual(new Set([1]));
    expect(query.mock.calls.length).toBeLessThan(500);
  });

  test('a value that the server refuses fails only its own commit, which is known to be rolled back', async () => {
    const { commit } = await filled('value', admin);
    const bad = commit(0, change('k0', '[1]', 2 ** 40)).catch((error) => error);
    expect(await Promise.all([commit(1), commit(2)])).toEqual([true, true]);
    expect(await bad).toMatchObject({ isUnchanged: true, cause: { code: '22003' } });
  });

  test('locked rows hold up only their own commits, and leave half of the pool free', async () => {
    const pool = poolOf();
    const { store, commit } = await filled('locked', pool);
    const blocker = await admin.connect();
    onTestFinished(() => blocker.release(true));
    await blocker.query(
      `BEGIN; SELECT FROM hearsay_actor_states_v1 WHERE name = 'locked' AND key ~ 'k1.\\"' FOR UPDATE`,
    );
    const isLocked = (shard) => shard >= 10 && shard < 20;
    const commits = range(64).map((shard) => commit(shard));
    expect(await Promise.all(commits.filter((_, shard) => !isLocked(shard)))).not.toContain(false);
    await expect(commit(10, undefined, 4000)).rejects.toMatchObject({ isUnchanged: true });
    expect(await store.acquire('locked', 10, 64, LONG_MS)).toBe(2);
    expect(pool.totalCount).toBeLessThanOrEqual(5);
    await blocker.query('ROLLBACK');
    expect(await Promise.all(commits)).toEqual(range(64).map((shard) => shard !== 10));
  });
});

test('a commit reads no other rows of a set that the statistics do not know', { timeout: 120_000 }, async () => {
  const pool = poolOf('analysed');
  const plans = [];
  let isExplained = false;
  const query = async (text, values) => {
    if (isExplained) plans.push(...(await pool.query(`EXPLAIN (ANALYZE, FORMAT JSON) ${text}`, values)).rows);
    return pool.query(text, values);
  };
  const store = patient(postgresStore({ query }));
  const actor = { version: 1, json: '[]', alarm: { at: 1, failures: 0, dueAt: 1 } };
  const fill = async (name) =>
    store.commitActors(name, 0, await store.acquire(name, 0, 1), new Map(range(10_000).map((i) => [`k${i}`, actor])));
  await fill('first');
  await pool.query('ANALYZE');
  await fill('second');
  isExplained = true;
  for (const commit of ['commit', 'commitActors']) {
    await store[commit]('second', 0, 1, change('k1'));
    await store[commit]('second', 0, 1, new Map([...change('k1'), [`k${commit.length}`, undefined]]));
  }
  await Promise.all([store.loadActor('second', 'k2'), store.nextAlarms('second', [0], 1, 3)]);
  const rows = [...JSON.stringify(plans).matchAll(/"(?:Actual Rows|Rows Removed by [\w ]+)":(\d+)/g)];
  expect([plans.length, Math.max(...rows.map(([, count]) => Number(count)))]).toEqual([6, 3]);
});

test('a poll of 900,000 alarms starts no JIT compiler, and reads only those that it returns', {
  timeout: 300_000,
}, async () => {
  const pool = poolOf('large');
  const query = vi.fn((...args) => pool.query(...args));
  const store = postgresStore({ query });
  await store.nextAlarms('a', [0], 0, 1, LONG_MS);
  await pool.query(`
    INSERT INTO hearsay_actor_alarms_v1
    SELECT 'a', int4send(i), to_json(i::text), i % 256, i, 0, i FROM generate_series(1, 900000) AS i; ANALYZE`);
  for (const [until, count] of [
    [0, 0],
    [900_000, 256 * 64],
  ]) {
    expect(await store.nextAlarms('a', range(256), until, 64, LONG_MS)).toHaveLength(count);
    const [text, values] = query.mock.lastCall;
    const [plan] = (await pool.query(`EXPLAIN (ANALYZE, FORMAT JSON) ${text}`, values)).rows[0]['QUERY PLAN'];
    // The default of jit_above_cost.
    expect(plan.Plan['Total Cost']).toBeLessThan(100_000);
    const [, rows] = /"Relation Name":"hearsay_actor_alarms_v1".*?"Actual Rows":(\d+)/.exec(JSON.stringify(plan));
    expect(Number(rows)).toBe(count / 256);
  }
});

test('the foreign key of 0.5.0 does not scan the states, although they were few at first', {
  timeout: 120_000,
}, async () => {
  const owner = poolOf('small');
  await owner.query(DOCUMENTED_TABLES + FOREIGN_KEY);
  const pool = poolOf('small', { user: 'app', max: 1, idleTimeoutMillis: 0 });
  const store = patient(postgresStore(pool));
  const actor = { version: 1, json: '[]', alarm: { at: 1, failures: 0, dueAt: 1 } };
  const token = await store.acquire('a', 0, 1);
  const fill = (count) => store.commitActors('a', 0, token, new Map(range(count).map((i) => [`k${i}`, actor])));
  await fill(1);
  await owner.query('ANALYZE');
  await fill(20);
  await pool.query('BEGIN');
  await fill(1000);
  const scans = await pool.query(`SELECT seq_scan FROM pg_stat_xact_user_tables WHERE relname LIKE '%states_v1'`);
  await pool.query('ROLLBACK');
  expect(Number(scans.rows[0].seq_scan)).toBeLessThan(100);
});

test('acquire() waits in one try for the commit of an owner that keeps committing', { timeout: 120_000 }, async () => {
  const old = patient(postgresStore(poolOf()));
  await old.commit('busy', 0, await old.acquire('busy', 0, 1), change('k'));
  await admin.query(`
    CREATE FUNCTION slow() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN PERFORM pg_sleep(0.4); RETURN NEW; END';
    CREATE TRIGGER slow BEFORE INSERT ON hearsay_actor_states_v1
    FOR EACH ROW WHEN (NEW.name = 'busy') EXECUTE FUNCTION slow()`);
  const committing = (async () => {
    while (await old.commit('busy', 0, 1, change('k')));
  })();
  const isCommitting = async () =>
    (await admin.query(`SELECT FROM pg_stat_activity WHERE wait_event = 'PgSleep'`)).rowCount;
  await vi.waitUntil(isCommitting, { timeout: LONG_MS });
  const query = vi.fn((...args) => admin.query(...args));
  expect(await patient(postgresStore({ query })).acquire('busy', 0, 1)).toBe(2);
  await committing;
  expect(query.mock.calls.filter(([text]) => text.includes('advanced'))).toHaveLength(1);
});

test('with the tables of 0.3.0 and no right to create one, only a host with alarms fails, and says why', {
  timeout: 120_000,
}, async () => {
  await patient(postgresStore(poolOf('earlier'))).acquire('owner', 0, 1);
  await poolOf('earlier').query(
    'GRANT ALL ON ALL TABLES IN SCHEMA public TO app; REVOKE CREATE ON SCHEMA public FROM public',
  );
  const store = postgresStore(poolOf('earlier', { user: 'app' }));
  await expect(store.nextAlarms('plain', [0], 0, 1, LONG_MS)).rejects.toThrow(
    'cannot create the table hearsay_actor_alarms_v1: permission denied',
  );
  expect(await (await counters('plain', store))(0)).toBe(1);
});

test('a host whose role lacks DELETE on the alarms is not ready, and names the grant', {
  timeout: 120_000,
}, async () => {
  const owner = poolOf('ungranted');
  await owner.query(`${DOCUMENTED_TABLES} REVOKE DELETE ON hearsay_actor_alarms_v1 FROM app`);
  const warnings = [];
  const logger = { ...QUIET, warn: (_, text) => warnings.push(text) };
  const cluster = await Cluster.start({ bind: '127.0.0.1:0', logger });
  onTestFinished(() => cluster.stop());
  const store = postgresStore(poolOf('ungranted', { user: 'app' }));
  const set = actors(cluster, 'a', { ...COUNTERS, count: 2, store, alarm() {} });
  const onReady = vi.fn();
  const ready = set.shards.ready().then(onReady);
  const grant = 'GRANT DELETE ON hearsay_actor_alarms_v1 TO app';
  await vi.waitUntil(() => warnings.some((text) => text.includes(grant)), { timeout: LONG_MS });
  expect([onReady.mock.calls, (await set.shards.status()).hosts[0].open]).toEqual([[], []]);
  await owner.query(grant);
  await ready;
  expect(await set.get('k', { timeoutMs: LONG_MS }).add()).toBe(1);
});

test('a host without alarms deletes an alarm whose table was created after its start', {
  timeout: 120_000,
}, async () => {
  const [plain, timed] = range(2).map(() => patient(postgresStore(poolOf('late'))));
  const remove = async () => plain.commit('a', 0, await plain.acquire('a', 0, 1), new Map([['k', undefined]]));
  const actor = { version: 1, json: '[]', alarm: { at: 1, failures: 2, dueAt: 3 } };
  await remove();
  await timed.commitActors(
    'a',
    0,
    await timed.acquire('a', 0, 1),
    new Map([
      ['kept', actor],
      ['k', actor],
    ]),
  );
  await remove();
  expect(await timed.nextAlarms('a', [0], 9, 9)).toEqual([{ key: 'kept', shard: 0, dueAt: 3 }]);
});

describe('standbys', { timeout: 120_000 }, () => {
  // Guarantee actor-11
  test.each(['load', 'commit'])('%s() drops the connections that lead to one after a switchover', async (operation) => {
    const direct = patient(postgresStore(admin));
    const token = await direct.acquire(operation, 0, 1);
    const standby = await server.addStandby();
    const proxy = await startProxy(standby.url);
    onTestFinished(() => standby.remove().then(proxy.close));
    await standby.sql('SELECT pg_wal_replay_pause()');
    await direct.commit(operation, 0, token, change('k', '["new"]'));
    const pool = poolOf('postgres', { port: Number(new URL(proxy.url).port) });
    await Promise.all(range(10).map(() => pool.query('SELECT 1')));
    proxy.target = server.url;
    const store = patient(postgresStore(pool));
    if (operation === 'load') expect(await store.load(operation, 'k')).toMatchObject({ json: '["new"]' });
    else expect(await store.commit(operation, 0, token, change('k'))).toBe(true);
  });
});

test('a locked table leaves no growing number of blocked server processes', { timeout: 120_000 }, async () => {
  const store = postgresStore(poolOf());
  const token = await store.acquire('table', 0, 1, LONG_MS);
  const blocker = await admin.connect();
  onTestFinished(() => blocker.release(true));
  await blocker.query('BEGIN; LOCK TABLE hearsay_actor_states_v1');
  for (const _ of range(6)) await expect(store.load('table', 'k', 300)).rejects.toThrow();
  const blocked = `SELECT FROM pg_stat_activity WHERE wait_event_type = 'Lock' AND query LIKE '%LATERAL%'`;
  expect((await admin.query(blocked)).rowCount).toBeLessThanOrEqual(1);
  await blocker.query('ROLLBACK');
  expect(await store.commit('table', 0, token, change('k'), LONG_MS)).toBe(true);
});

describe('dead connections', { timeout: 120_000 }, () => {
  /** A pool behind a proxy. After kill() its connections are silent, or reset when they are used. */
  async function proxied(max = 10, options = {}) {
    const links = new Set();
    const proxy = createServer((client) => {
      const upstream = connect(Number(new URL(server.url).port), '127.0.0.1');
      const link = { death: undefined };
      links.add(link);
      client.on('close', () => links.delete(link));
      client.on('data', (data) =>
        link.death === 'reset' ? client.resetAndDestroy() : link.death || upstream.write(data),
      );
      upstream.pipe(client);
      for (const socket of [client, upstream])
        socket.on('error', () => {}).on('close', () => [client, upstream].map((one) => one.destroy()));
    }).listen(0, '127.0.0.1');
    await once(proxy, 'listening');
    onTestFinished(() => void proxy.close());
    const pool = poolOf('postgres', { port: proxy.address().port, idleTimeoutMillis: 0, max, ...options });
    await Promise.all(range(max).map(() => pool.query('SELECT 1')));
    const kill = (death) => {
      for (const link of links) link.death = death;
    };
    return { pool, kill, links };
  }

  test('that hang are closed at the deadline, also that of the first query', async () => {
    const { pool, kill } = await proxied();
    const store = postgresStore(pool);
    kill('silent');
    await vi.waitUntil(() => store.acquire('silent', 0, 1, 300).catch(() => false), { timeout: LONG_MS });
    expect(pool.totalCount).toBeLessThanOrEqual(5);
    expect((await pool.query('SELECT 1 AS one')).rows).toEqual([{ one: 1 }]);
  });

  test('that hang are closed in a pool with `pipeline: true`, which goes on working', async () => {
    const { pool, kill, links } = await proxied(2, { pipeline: true });
    const store = postgresStore(pool);
    await store.acquire('pipeline', 0, 1, LONG_MS);
    for (const _ of range(3)) {
      kill('silent');
      await vi.waitUntil(() => store.acquire('pipeline', 0, 1, 300).catch(() => false), { timeout: LONG_MS });
    }
    await vi.waitFor(() => expect(links.size).toBe(pool.totalCount), { timeout: LONG_MS });
  });

  test('that are reset fail no call', async () => {
    const { pool, kill } = await proxied();
    const add = await counters('reset', postgresStore(pool));
    expect(await add(0)).toBe(1);
    kill('reset');
    expect([await add(0), await add(0)]).toEqual([2, 3]);
  });

  test('that are reset fail no load, however many the pool has', async () => {
    const { pool, kill } = await proxied(36);
    kill('reset');
    expect(await postgresStore(pool).load('reset', 'none', LONG_MS)).toBeUndefined();
  });

  test('a commit that finds no server is known not to be applied', async () => {
    const store = postgresStore(poolOf());
    const token = await store.acquire('down', 0, 1, LONG_MS);
    const pool = pools.at(-1);
    await server.crash();
    onTestFinished(() => server.start());
    await vi.waitUntil(() => pool.totalCount === 0, { timeout: LONG_MS });
    await expect(store.commit('down', 0, token, change('k'))).rejects.toMatchObject({ isUnchanged: true });
  });
});

// postgresStore() against a PostgreSQL server of its own, and actors on it in real processes under faults.
import { createRequire } from 'node:module';
import { fileURLToPath } from 'node:url';
import { Cluster, FaultyNetwork, FaultyTransport, NetTransport } from 'hearsay';
import { postgresStore } from 'hearsay/actors';
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import { type PostgresServer, startPostgres } from '../../../scripts/helpers/postgres.ts';
import { violations } from '../../extensions/actors/history.ts';
import { patient, storeContract } from '../../extensions/actors/store-contract.ts';
import { startChild, stopChild } from '../helpers/children.ts';

const { Pool } = createRequire(`${process.env['INTEROP_POSTGRES']}/`)('pg');
const LOADER = new URL('../../../scripts/typescript.mjs', import.meta.url).href;
const HOST = fileURLToPath(new URL('../helpers/actor-host.ts', import.meta.url));
const POLL = { timeout: 90_000, interval: 50 };
const KEYS = Array.from({ length: 8 }, (_, i) => `k${i}`);

let server: PostgresServer;
let pool: InstanceType<typeof Pool>;

beforeAll(async () => {
  server = await startPostgres();
  pool = new Pool({ connectionString: server.url }).on('error', () => {});
});

afterAll(async () => {
  await pool?.end();
  await server?.remove();
});

describe('postgresStore', { timeout: 120_000 }, () => {
  storeContract(() => patient(postgresStore(pool)));

  test('a commit waits for a running acquire(), and is then refused', async () => {
    const store = postgresStore(pool);
    const token = await store.acquire('lock', 0, 1);
    const client = await pool.connect();
    onTestFinished(() => client.release());
    await client.query('BEGIN');
    await postgresStore(client).acquire('lock', 0, 1);
    const commit = store.commit('lock', 0, token, new Map([['k', { version: 1, json: '[]' }]]), POLL.timeout);
    await vi.waitUntil(async () => (await pool.query('SELECT 1 FROM pg_locks WHERE NOT granted')).rowCount > 0, POLL);
    await client.query('COMMIT');
    expect([await commit, await store.load('lock', 'k')]).toEqual([false, undefined]);
  });
});

test("each key's history is linearizable under kill -9, a pause, a partition and a crash of the database", {
  timeout: 600_000,
}, async () => {
  const network = new FaultyNetwork(1);
  const sockets = new NetTransport({ bind: { ip: Uint8Array.of(127, 0, 0, 1), port: 0 } });
  await using seed = await Cluster.start({
    name: 'seed',
    thread: 'inline',
    transport: new FaultyTransport(sockets, network),
  });
  const operations = new Map();
  const hosts = new Map();
  let acknowledged = new Map();
  const start = (name) => {
    const child = startChild(
      process.execPath,
      ['--import', LOADER, HOST, name, seed.self.address, server.url],
      (line) => {
        // A killed process may leave half a line.
        if (!/^\{.*\}$/.test(line)) return;
        const operation = JSON.parse(line);
        operations.set(operation.id, operation);
        if (operation.position) acknowledged.set(name, (acknowledged.get(name) ?? new Set()).add(operation.key));
      },
    );
    hosts.set(name, child);
  };
  const killAll = () => Promise.all([...hosts.values()].map((child) => stopChild(child)));
  onTestFinished(killAll);
  /** Until each of these hosts has appended to every key once more. */
  const untilWorking = async (...names) => {
    acknowledged = new Map();
    await vi.waitUntil(() => names.every((name) => acknowledged.get(name)?.size === KEYS.length), POLL);
  };
  const untilDead = (name) => vi.waitUntil(() => seed.member(name)?.status === 'dead', POLL);
  const refusals = () => [...operations.values()].filter(({ isRefused }) => isRefused).length;

  for (const name of 'abc') start(name);
  await untilWorking(...'abc');

  await stopChild(hosts.get('a'));
  await untilWorking(...'bc');
  start('a');
  await untilWorking(...'abc');

  hosts.get('b').kill('SIGSTOP');
  await untilDead('b');
  await untilWorking(...'ac');
  hosts.get('b').kill('SIGCONT');
  await untilWorking(...'abc');

  // Both sides reach the database, and take the shards from each other.
  const { port } = seed.member('c');
  const heal = network.add(({ to }) => (to.port === port ? 'drop' : undefined));
  for (const { stdin } of hosts.values()) stdin.write(`${port}\n`);
  await untilDead('c');
  await untilWorking(...'abc');
  heal();
  for (const { stdin } of hosts.values()) stdin.write('heal\n');
  await untilWorking(...'abc');

  const refusedBefore = refusals();
  await server.crash();
  await vi.waitUntil(() => refusals() > refusedBefore + 50, POLL);
  await server.start();
  await untilWorking(...'abc');

  await killAll();
  for (const name of 'abc') start(name);
  await untilWorking(...'abc');
  await killAll();

  // This waits for the commits that the killed processes have left, or refuses them.
  const store = postgresStore(pool);
  for (let shard = 0; shard < 8; shard++) await store.acquire('lists', shard, 8);
  for (const key of KEYS) {
    const { ids } = JSON.parse((await store.load('lists', key)).json);
    expect(
      violations(
        [...operations.values()].filter((one) => one.key === key),
        ids,
      ),
      key,
    ).toEqual([]);
  }
});

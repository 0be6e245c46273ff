// Hosts of the first release with actors beside this checkout's, on one database.
import { createRequire } from 'node:module';
import { pathToFileURL } from 'node:url';
import { Cluster } from 'hearsay';
import * as current from 'hearsay/actors';
import { expect, onTestFinished, test } from 'vitest';
import { startPostgres } from '../../scripts/postgres.ts';
import { importRelease } from './harness.ts';

const { Pool } = createRequire(`${process.env['INTEROP_POSTGRES']}/`)('pg');
const COUNTERS = { init: () => ({ n: 0 }), methods: { add: (state) => ++state.n }, timeoutMs: 30_000 };
const KEYS = Array.from({ length: 100 }, (_, i) => `é🙂${i}`);
const OPTIONS = { bind: '127.0.0.1:0', profile: 'lan', logger: { debug() {}, info() {}, warn() {}, error() {} } };

test.each(['with', 'without'])(
  'a rolling upgrade and its rollback %s a store fail no call, and an odd host is refused',
  { timeout: 300_000 },
  async (kind) => {
    const released = {
      ...(await importRelease('INTEROP_FIRST_ACTORS')),
      ...(await import(pathToFileURL(`${process.env['INTEROP_FIRST_ACTORS']}/dist/esm/actors.js`).href)),
    };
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

// Alarms in postgresStore(): their crash counts, and hosts that differ.
import { Cluster } from 'hearsay';
import { actors, postgresStore } from 'hearsay/actors';
import { expect, onTestFinished, test, vi } from 'vitest';
import { patient } from '../../extensions/actors/store-contract.ts';
import { HANG, runUntilKilled } from './killed-host.ts';
import { usePostgres } from './server.ts';

/** Only ends a hang, ms. */
const LONG_MS = 60_000;
vi.setConfig({ testTimeout: 5 * LONG_MS });
const QUIET = { debug() {}, info() {}, warn() {}, error() {} };
const KEYS = Array.from({ length: 50 }, (_, i) => `k${i}`);
const methods = {
  set() {
    this.setAlarm(this.now() + 3_600_000);
  },
  isSet() {
    return this.getAlarm() !== undefined;
  },
  remove() {
    this.delete();
  },
  touch: (state) => ++state.n,
};

const database = usePostgres();

/** A new database with the tables of a host without alarms, and a role of its name that may only use those. */
async function withRole(name) {
  const url = await database.create(name);
  const owner = database.poolOf(url);
  await patient(postgresStore(owner)).load('a', 'k');
  await owner.query(`CREATE ROLE ${name}; GRANT ALL ON ALL TABLES IN SCHEMA public TO ${name}`);
  return { owner, limited: database.poolOf(url, { options: `-c role=${name}` }) };
}

test.each([
  ['one after the other', 'owner', false],
  ['in one commit', 'owner', true],
  ['with a role whose grants are older than the table of alarms', 'limited', false],
])(
  "actors that a host without a handler deletes and creates again lose a canary's alarms: %s",
  async (_, role, isAtOnce) => {
    const pools = await withRole(`canary_${role}_${isAtOnce}`);
    const start = async (name, pool, seed, alarm) => {
      const seeds = seed ? [seed.cluster.self.address] : [];
      const cluster = await Cluster.start({ name, seeds, bind: '127.0.0.1:0', logger: QUIET });
      onTestFinished(() => cluster.stop());
      const options = { init: () => ({ n: 0 }), methods, alarm, count: 8, timeoutMs: LONG_MS };
      const set = actors(cluster, 'a', { ...options, store: postgresStore(pool) });
      await set.shards.settled();
      const call = (method, keys) => Promise.all(keys.map((key) => set.get(key, { timeoutMs: LONG_MS })[method]()));
      return { cluster, call, shards: set.shards };
    };
    const plain = await start('plain', pools[role]);
    const canary = await start('canary', pools.owner, plain, () => {});
    const { open } = (await canary.shards.status()).hosts.find(({ name }) => name === 'canary');
    const keys = KEYS.filter((key) => open.includes(canary.shards.shardOf(key)));
    await canary.call('set', keys);
    await canary.cluster.leave();
    const removed = plain.call('remove', keys.slice(1));
    if (!isAtOnce) await removed;
    await Promise.all([removed, plain.call('touch', keys)]);
    const last = await start('last', pools.owner, plain, () => {});
    await plain.cluster.leave();
    expect(await last.call('isSet', keys)).toEqual([true, ...Array(keys.length - 1).fill(false)]);
  },
);

test('a trigger on the table of states keeps the list of keys while their alarms fail', async () => {
  const pool = database.poolOf(await database.create('triggered'));
  await patient(postgresStore(pool)).loadActor('a', 'k');
  await pool.query(`CREATE TABLE keys (key text PRIMARY KEY);
    CREATE FUNCTION list_key() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
      IF TG_OP = 'DELETE' THEN DELETE FROM keys WHERE key = OLD.key;
      ELSE INSERT INTO keys VALUES (NEW.key) ON CONFLICT DO NOTHING; END IF;
      RETURN NULL; END $$;
    CREATE TRIGGER listed AFTER INSERT OR DELETE ON hearsay_actor_states_v1 FOR EACH ROW EXECUTE FUNCTION list_key()`);
  const cluster = await Cluster.start({ bind: '127.0.0.1:0', logger: QUIET });
  onTestFinished(() => cluster.stop());
  const set = actors(cluster, 'a', {
    store: postgresStore(pool),
    count: 8,
    timeoutMs: LONG_MS,
    init: () => ({}),
    methods: {
      set() {
        this.setAlarm(this.now());
      },
    },
    alarm(_, { attempt }) {
      if (attempt === 1) throw new Error('once');
    },
  });
  await Promise.all(KEYS.map((key) => set.get(key, { timeoutMs: LONG_MS }).set()));
  const count = async (table) => (await pool.query(`SELECT FROM ${table}`)).rowCount;
  await vi.waitUntil(async () => (await count('hearsay_actor_alarms_v1')) === 0, { timeout: LONG_MS });
  expect(await count('keys')).toBe(KEYS.length);
});

// Guarantees actor-10, release-2
test('crashes are counted with the four tables and their grants alone, so backups and replicas need nothing new', async () => {
  const { owner, limited } = await withRole('counted');
  await patient(postgresStore(owner)).loadActor('a', 'k');
  await owner.query('GRANT ALL ON hearsay_actor_alarms_v1 TO counted');
  const run = (pool, options) => runUntilKilled({ Cluster, actors, postgresStore }, pool, { keys: 20, ...options });
  const attempts = [
    await run(owner, { alarm: HANG, isNew: true }),
    await run(limited, { alarm: HANG }),
    await run(limited, { alarm() {} }),
  ];
  expect(attempts).toEqual([[1], [2], [2]]);
  const objects = await owner.query(`
    SELECT relname AS name FROM pg_class WHERE relnamespace = 'public'::regnamespace AND relkind <> 'i'
    UNION SELECT proname FROM pg_proc WHERE pronamespace = 'public'::regnamespace
    UNION SELECT tgname FROM pg_trigger ORDER BY name`);
  const tables = ['alarms', 'sets', 'states', 'tokens'].map((table) => `hearsay_actor_${table}_v1`);
  expect(objects.rows.map(({ name }) => name)).toEqual(tables);
});

test("an operator's script that deletes and inserts the states keeps their alarms", async () => {
  const pool = database.poolOf(await database.create('rewritten'));
  const store = patient(postgresStore(pool));
  const actor = { version: 1, json: '[]', alarm: { at: 1, failures: 0, dueAt: 1 } };
  await store.commitActors('a', 0, await store.acquire('a', 0, 1), new Map([['k', actor]]));
  await pool.query(`CREATE TEMPORARY TABLE copy AS TABLE hearsay_actor_states_v1;
    DELETE FROM hearsay_actor_states_v1; INSERT INTO hearsay_actor_states_v1 TABLE copy`);
  expect(await store.loadActor('a', 'k')).toEqual(actor);
});

// postgresStore() with a user's trigger on the table of states.
import { postgresStore } from 'hearsay/actors';
import { expect, onTestFinished, test, vi } from 'vitest';
import { patient } from '../../extensions/actors/store-contract.ts';
import { FOREIGN_KEY, usePostgres } from './server.ts';

vi.setConfig({ testTimeout: 120_000 });
const ACTOR = { version: 1, json: '[]', alarm: { at: 1, failures: 0, dueAt: 1 } };
const database = usePostgres();

/** A database whose trigger runs `body`, and a store with two shards whose role does not own the tables. */
async function triggered(name, setUp, body) {
  const url = await database.create(name);
  const owner = database.poolOf(url);
  await patient(postgresStore(owner)).nextAlarms('a', [0], 0, 1);
  await owner.query(`${setUp};
    CREATE FUNCTION audit() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN ${body}; RETURN NEW; END $$;
    CREATE TRIGGER audit AFTER INSERT OR UPDATE ON hearsay_actor_states_v1 FOR EACH ROW EXECUTE FUNCTION audit();
    CREATE ROLE ${name}; GRANT ALL ON ALL TABLES IN SCHEMA public TO ${name}`);
  const store = patient(postgresStore(database.poolOf(url, { options: `-c role=${name}` })));
  await Promise.all([0, 1].map((shard) => store.acquire('a', shard, 2)));
  const commit = (shard, key, operation = 'commitActors') => store[operation]('a', shard, 1, new Map([[key, ACTOR]]));
  return { owner, commit };
}

test.each([
  ['untied', ''],
  ['tied', FOREIGN_KEY],
])('a trigger that reads a table without an index keeps its plan (%s alarms)', async (name, constraint) => {
  const explain = 'EXPLAIN SELECT FROM plain WHERE n = 1';
  const { owner, commit } = await triggered(
    name,
    `${constraint} CREATE TABLE plain (n integer); CREATE TABLE plans ("QUERY PLAN" text)`,
    `DECLARE plan text; BEGIN EXECUTE '${explain}' INTO plan; INSERT INTO plans VALUES (plan); END`,
  );
  const commits = Array.from({ length: 200 }, (_, i) => commit(0, `k${i}`, i % 2 ? 'commit' : 'commitActors'));
  expect(await Promise.all(commits)).not.toContain(false);
  expect((await owner.query('SELECT DISTINCT * FROM plans')).rows).toEqual([(await owner.query(explain)).rows[0]]);
});

test('a trigger that is blocked holds up only its own commit, and queues for its lock', async () => {
  const { owner, commit } = await triggered('blocked', '', `PERFORM pg_advisory_xact_lock(1) WHERE NEW.key = '"bad"'`);
  const blocker = await owner.connect();
  onTestFinished(() => blocker.release(true));
  await blocker.query('SELECT pg_advisory_lock(1)');
  const [bad, good] = [commit(0, 'bad'), commit(1, 'good')];
  expect(await good).toBe(true);
  // From here on the lock is never free, and a new waiter is 200 ms or more from its turn.
  let isInDemand = true;
  const demand = [0, 1, 2].map(async () => {
    while (isInDemand) await owner.query('SELECT pg_advisory_xact_lock(1), pg_sleep(0.1)');
  });
  const waiters = async () => (await owner.query('SELECT FROM pg_locks WHERE NOT granted')).rowCount;
  await vi.waitUntil(async () => (await waiters()) >= 3, { timeout: 60_000 });
  await blocker.query('SELECT pg_advisory_unlock(1)');
  expect(await bad.finally(() => (isInDemand = false))).toBe(true);
  await Promise.all(demand);
});

test("a trigger function's own lock timeout replaces the commit's", async () => {
  const record = `INSERT INTO seen VALUES (current_setting('lock_timeout'))`;
  const { owner, commit } = await triggered('own', 'CREATE TABLE seen (setting text)', record);
  await owner.query('ALTER FUNCTION audit SET lock_timeout = 0');
  expect(await commit(0, 'k')).toBe(true);
  expect((await owner.query('SELECT * FROM seen')).rows).toEqual([{ setting: '0' }]);
});

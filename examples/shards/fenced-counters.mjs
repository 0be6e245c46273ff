// Counters that are read from memory and written through to PostgreSQL. A fencing token keeps a former owner
// from writing, so no acknowledged increment is lost in a crash, a pause or a partition.
//
//   const pool = new pg.Pool();
//   await pool.query(SCHEMA);
//   const counters = fencedCounters(cluster, pool);
//   await counters.ask('page-views');
export const SCHEMA = `
  CREATE TABLE IF NOT EXISTS shards (id integer PRIMARY KEY, token bigint NOT NULL DEFAULT 1);
  CREATE TABLE IF NOT EXISTS counters (
    shard integer, key text, value integer NOT NULL, PRIMARY KEY (shard, key)
  )`;

const TAKE = `
  INSERT INTO shards (id) VALUES ($1)
  ON CONFLICT (id) DO UPDATE SET token = shards.token + 1
  RETURNING token`;

const LOAD = 'SELECT key, value FROM counters WHERE shard = $1';

// FOR SHARE makes TAKE wait for this write, so the next owner loads it. Calls run concurrently, so a lower
// value may arrive after a higher one.
const WRITE = `
  WITH fence AS (SELECT id FROM shards WHERE id = $1 AND token = $2 FOR SHARE)
  INSERT INTO counters (shard, key, value) SELECT id, $3, $4 FROM fence
  ON CONFLICT (shard, key) DO UPDATE SET value = GREATEST(counters.value, EXCLUDED.value)`;

/** Makes this member a host. `pool` is a Pool of the package `pg`. */
export function fencedCounters(cluster, pool) {
  return cluster.shards('counters', {
    count: 64,
    gain: async ({ id, abandon }) => {
      const [{ token }] = (await pool.query(TAKE, [id])).rows;
      const { rows } = await pool.query(LOAD, [id]);
      return { id, token, abandon, values: new Map(rows.map(({ key, value }) => [key, value])) };
    },
    answer: async ({ id, token, abandon, values }, { key }) => {
      const value = (values.get(key) ?? 0) + 1;
      values.set(key, value);
      try {
        const { rowCount } = await pool.query(WRITE, [id, token, key, value]);
        if (rowCount === 0) throw new Error(`shard ${id} has a newer owner`);
        return value;
      } catch (error) {
        // After any failed write, memory and database may differ.
        abandon();
        throw error;
      }
    },
  });
}

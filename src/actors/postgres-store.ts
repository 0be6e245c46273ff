import { invalidArgument } from '../util/error-helpers.ts';
import type { ActorStore, StoredState } from './store.ts';

/** The part of a `pg` Pool that the store uses. */
export interface PostgresPool {
  /** Runs one statement with parameters, or several without, each call in a transaction of its own. */
  query(text: string, values?: unknown[]): Promise<{ readonly rows: unknown[] }>;
}

/** A role without the right to create tables can use existing ones, so this runs before SCHEMA. */
const HAS_SCHEMA = `SELECT 1 WHERE to_regclass('hearsay_actor_states_v1') IS NOT NULL`;
/**
 * The advisory lock serializes hosts that start at once; IF NOT EXISTS alone would fail for all but one. Keys
 * and states are JSON in `text`: that escapes U+0000, and keeps the order of properties, unlike `jsonb`. The
 * primary key is a hash, because a key can exceed the size of an index entry.
 */
const SCHEMA = `
  SELECT pg_advisory_xact_lock(hashtext('hearsay_actors'));
  CREATE TABLE IF NOT EXISTS hearsay_actor_sets_v1 (name text PRIMARY KEY, count integer NOT NULL);
  CREATE TABLE IF NOT EXISTS hearsay_actor_tokens_v1 (
    name text, shard integer, token bigint NOT NULL, PRIMARY KEY (name, shard));
  CREATE TABLE IF NOT EXISTS hearsay_actor_states_v1 (
    name text, key_hash bytea, key text NOT NULL, version integer NOT NULL, state text NOT NULL,
    PRIMARY KEY (name, key_hash))`;
const RECORD_COUNT = 'INSERT INTO hearsay_actor_sets_v1 VALUES ($1, $2) ON CONFLICT DO NOTHING';
const READ_COUNT = 'SELECT count FROM hearsay_actor_sets_v1 WHERE name = $1';
const ACQUIRE = `
  INSERT INTO hearsay_actor_tokens_v1 AS tokens VALUES ($1, $2, 1)
  ON CONFLICT (name, shard) DO UPDATE SET token = tokens.token + 1 RETURNING token`;
const LOAD = `
  SELECT version, state AS json FROM hearsay_actor_states_v1
  WHERE name = $1 AND key_hash = sha256(convert_to($2, 'UTF8'))`;
const CHECK = 'SELECT 1 FROM hearsay_actor_tokens_v1 WHERE name = $1 AND shard = $2 AND token = $3';
/** FOR SHARE waits for a running acquire() and then tests the token again, and makes a later one wait. */
const COMMIT = `
  WITH fence AS (${CHECK} FOR SHARE),
  changes AS (
    SELECT sha256(convert_to(key, 'UTF8')) AS key_hash, key, version, state
    FROM fence, unnest($4::text[], $5::integer[], $6::text[]) AS given (key, version, state)),
  deleted AS (
    DELETE FROM hearsay_actor_states_v1
    WHERE name = $1 AND key_hash = ANY (ARRAY(SELECT key_hash FROM changes WHERE state IS NULL))),
  written AS (
    INSERT INTO hearsay_actor_states_v1 SELECT $1, * FROM changes WHERE state IS NOT NULL
    ON CONFLICT (name, key_hash) DO UPDATE SET version = excluded.version, state = excluded.state)
  SELECT 1 FROM fence`;

/**
 * Keeps actors in PostgreSQL 11 or newer, through the program's `pg` pool. It creates its three tables in the
 * current schema. The pool must reach the primary.
 */
export function postgresStore(pool: PostgresPool): ActorStore {
  if (typeof pool?.query !== 'function') throw invalidArgument('pool: expected a Pool of the package `pg`');
  const first = async <Row>(text: string, ...values: unknown[]): Promise<Row | undefined> =>
    (await pool.query(text, values)).rows[0] as Row | undefined;
  const recordCount = async (name: string, count: number): Promise<number | undefined> => {
    if (!(await first(HAS_SCHEMA))) await pool.query(SCHEMA);
    await first(RECORD_COUNT, name, count);
    return (await first<{ count: number }>(READ_COUNT, name))?.count;
  };
  /** The recorded count by name. A failed attempt is forgotten, so that the next acquire() repeats it. */
  const counts = new Map<string, Promise<number | undefined>>();
  return {
    async acquire(name, shard, count) {
      if (!counts.has(name)) counts.set(name, recordCount(name, count));
      const recorded = await counts.get(name)?.catch((error) => {
        counts.delete(name);
        throw error;
      });
      if (recorded !== count) throw new Error(`the store has ${name} with count ${recorded}, not ${count}`);
      return Number((await first<{ token: string }>(ACQUIRE, name, shard))?.token);
    },
    load: (name, key) => first<StoredState>(LOAD, name, JSON.stringify(key)),
    async commit(name, shard, token, changes) {
      if (changes.size === 0) return (await first(CHECK, name, shard, token)) !== undefined;
      const keys = Array.from(changes.keys(), (key) => JSON.stringify(key));
      const versions = Array.from(changes.values(), (state) => state?.version ?? null);
      const states = Array.from(changes.values(), (state) => state?.json ?? null);
      return (await first(COMMIT, name, shard, token, keys, versions, states)) !== undefined;
    },
  };
}

// The SQL of postgresStore(). No statement is named or spans a transaction, so all pass through a pooler.
import { Buffer } from 'node:buffer';
import type { Statement } from './batcher.ts';

/** A statement fails when it has waited 20 ms for a row, so that a locked row holds neither a batch nor a connection. */
const IMPATIENT = `(SELECT set_config('lock_timeout', '20', true)) IS NOT NULL`;

export interface Fence {
  readonly shard: number;
  readonly token: number;
}

/** A key's new row. `version` and `state` are null to delete it. */
export interface Change {
  readonly key: string;
  /** For the column `key`. */
  readonly keyJson: string;
  readonly version: number | null;
  readonly state: string | null;
}

/** The bytes of which `key_hash` is the SHA-256, in a form that any encoding of the database has. */
const hashed = (key: string): string => Buffer.from(JSON.stringify(key)).toString('base64');
const columnsOf = (fences: readonly Fence[]) => [fences.map(({ shard }) => shard), fences.map(({ token }) => token)];

/** A role without the right to create tables can use existing ones, so this runs before CREATE_TABLES. */
export const INSPECT: Statement<undefined> = {
  text: `SELECT to_regclass('hearsay_actor_states_v1')::text AS states, current_setting('server_encoding') AS encoding`,
  isIdempotent: true,
  values: () => [],
};

/**
 * The advisory lock serializes hosts that start at once; IF NOT EXISTS alone would fail for all but one. Keys
 * and states are JSON in `text`: that escapes U+0000, and keeps the order of properties, unlike `jsonb`. The
 * primary key is a hash, because a key can exceed the size of an index entry.
 */
export const CREATE_TABLES: Statement<undefined> = {
  text: `DO $$ BEGIN
    PERFORM pg_advisory_xact_lock(hashtext('hearsay_actors'));
    CREATE TABLE IF NOT EXISTS hearsay_actor_sets_v1 (name text PRIMARY KEY, count integer NOT NULL);
    CREATE TABLE IF NOT EXISTS hearsay_actor_tokens_v1 (
      name text, shard integer, token bigint NOT NULL, PRIMARY KEY (name, shard));
    CREATE TABLE IF NOT EXISTS hearsay_actor_states_v1 (
      name text, key_hash bytea, key text NOT NULL, version integer NOT NULL, state text NOT NULL,
      PRIMARY KEY (name, key_hash));
    END $$`,
  isIdempotent: true,
  values: () => [],
};

export const RECORD_COUNT: Statement<number> = {
  text: `INSERT INTO hearsay_actor_sets_v1 SELECT $1::text, $2::integer WHERE ${IMPATIENT} ON CONFLICT DO NOTHING`,
  isIdempotent: true,
  values: (name, [count]) => [name, count],
};

export const READ_COUNT: Statement<undefined> = {
  text: 'SELECT count FROM hearsay_actor_sets_v1 WHERE name = $1',
  isIdempotent: true,
  values: (name) => [name],
};

/** The identity is the token of shard -1, which needs no new table. It always writes, so a standby fails it. */
export const IDENTIFY: Statement<number> = {
  text: `
    INSERT INTO hearsay_actor_tokens_v1 AS tokens SELECT $1::text, -1, $2::bigint WHERE ${IMPATIENT}
    ON CONFLICT (name, shard) DO UPDATE SET token = tokens.token RETURNING token`,
  isIdempotent: true,
  values: (name, [proposal]) => [name, proposal],
};

export const READ_TOKEN: Statement<number> = {
  text: `
    SELECT i, token FROM unnest($2::integer[]) WITH ORDINALITY AS given (shard, i)
    JOIN hearsay_actor_tokens_v1 USING (shard) WHERE name = $1`,
  isIdempotent: true,
  values: (name, shards) => [name, shards],
};

/** Sets a token only if it is the next, so that a statement which arrives late cannot take it from a later owner. */
export const ADVANCE_TOKEN: Statement<Fence> = {
  text: `
    WITH given AS (SELECT * FROM unnest($2::integer[], $3::bigint[]) WITH ORDINALITY AS given (shard, token, i)),
    advanced AS (
      INSERT INTO hearsay_actor_tokens_v1 AS tokens
      SELECT $1::text, shard, token FROM given WHERE ${IMPATIENT} ORDER BY shard
      ON CONFLICT (name, shard) DO UPDATE SET token = excluded.token WHERE tokens.token = excluded.token - 1
      RETURNING shard, token)
    SELECT i FROM given JOIN advanced USING (shard, token)`,
  isIdempotent: true,
  values: (name, fences) => [name, ...columnsOf(fences)],
};

/** LIMIT keeps the planner from scanning the table, whatever its statistics say. */
export const LOAD: Statement<string> = {
  text: `
    SELECT i, version, state FROM unnest($2::text[]) WITH ORDINALITY AS given (hashed, i),
    LATERAL (
      SELECT version, state FROM hearsay_actor_states_v1
      WHERE name = $1 AND key_hash = sha256(decode(hashed, 'base64')) LIMIT 1) AS found`,
  isIdempotent: true,
  values: (name, keys) => [name, keys.map(hashed)],
};

/**
 * Each shard passes or fails its own fence. FOR SHARE waits for a running ADVANCE_TOKEN and then tests the token
 * again, and makes a later one wait.
 */
export const COMMIT: Statement<Fence & { readonly changes: readonly Change[] }> = {
  text: `
    WITH fence AS (
      SELECT i FROM hearsay_actor_tokens_v1 AS tokens
      JOIN unnest($2::integer[], $3::bigint[]) WITH ORDINALITY AS given (shard, token, i) USING (shard, token)
      WHERE name = $1 AND ${IMPATIENT} ORDER BY shard FOR SHARE OF tokens),
    changes AS (
      SELECT sha256(decode(hashed, 'base64')) AS key_hash, key, version, state
      FROM unnest($4::bigint[], $5::text[], $6::text[], $7::integer[], $8::text[])
        AS given (i, hashed, key, version, state)
      JOIN fence USING (i)),
    deleted AS (
      DELETE FROM hearsay_actor_states_v1
      WHERE name = $1 AND key_hash = ANY (ARRAY(SELECT key_hash FROM changes WHERE state IS NULL))),
    written AS (
      INSERT INTO hearsay_actor_states_v1 SELECT $1, * FROM changes WHERE state IS NOT NULL
      ON CONFLICT (name, key_hash) DO UPDATE SET version = excluded.version, state = excluded.state)
    SELECT i FROM fence`,
  isIdempotent: false,
  values(name, commits) {
    const all = commits.flatMap(({ changes }) => changes);
    return [
      name,
      ...columnsOf(commits),
      commits.flatMap(({ changes }, i) => changes.map(() => i + 1)),
      all.map(({ key }) => hashed(key)),
      all.map(({ keyJson }) => keyJson),
      all.map(({ version }) => version),
      all.map(({ state }) => state),
    ];
  },
  characters: ({ changes }) => changes.reduce((sum, { state }) => sum + (state?.length ?? 0), 0),
};

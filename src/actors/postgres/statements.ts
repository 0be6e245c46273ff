// The SQL of postgresStore(). It uses no named prepared statements and no multi-statement transactions, so it works
// through a connection pooler.
import { Buffer } from 'node:buffer';
import type { StoredAlarm } from '../store.ts';
import type { Statement } from './batcher.ts';

/** The lock timeout of a statement, ms. It is short so that one locked row does not hold up a batch or a connection. */
const LOCK_MS = 20;
const waitingAtMost = (ms: string): string => `(SELECT set_config('lock_timeout', ${ms}, true)) IS NOT NULL`;
const IMPATIENT = waitingAtMost(`'${LOCK_MS}'`);
/**
 * A condition that makes the checks of the alarms' foreign key use an index. A connection caches their plans, so a scan
 * that was chosen for a small table would be repeated for each row of a later burst.
 */
const BY_INDEX = `(SELECT set_config('enable_seqscan', 'off', true)) IS NOT NULL`;
/**
 * A condition that fails the statement on a read-only server. After a switchover, the pool may still hold connections
 * to a standby, whose rows are stale.
 */
const ON_PRIMARY = `(SELECT set_config('transaction_read_only', 'off', true)) IS NOT NULL`;

export interface Fence {
  readonly shard: number;
  readonly token: number;
}

/** A key's new row. `version` and `state` are null to delete it. */
export interface Change {
  readonly key: string;
  /** The key encoded as JSON, as the column `key` stores it. */
  readonly keyJson: string;
  readonly version: number | null;
  readonly state: string | null;
  readonly alarm: StoredAlarm | undefined;
}

type Commit = Fence & { readonly changes: readonly Change[] };

/**
 * Encodes a key as the input from which the database computes `key_hash` with SHA-256. The input is sent as base64,
 * because every database encoding can represent that.
 */
const hashed = (key: string): string => Buffer.from(JSON.stringify(key)).toString('base64');
/** The array literal of numbers or base64. These need no escapes, for which the driver would search each element. */
const literalOf = (values: readonly (number | string | null)[]): string => `{${JSON.stringify(values).slice(1, -1)}}`;
/** flatMap() would take several times as long. */
const flatten = <T>(lists: (readonly T[])[]): T[] => ([] as T[]).concat(...lists);
const columnsOf = (fences: readonly Fence[]) => [fences.map(({ shard }) => shard), fences.map(({ token }) => token)];

const ALARMS_CONSTRAINT = `SELECT conname FROM pg_constraint
      WHERE conrelid = to_regclass('hearsay_actor_alarms_v1') AND conname = 'hearsay_alarm_actor_v1'`;

/**
 * Finds out which tables exist, and the database's encoding. It runs before CREATE_TABLES, so that a role without the
 * right to create tables can still use existing ones.
 */
export const INSPECT: Statement<undefined> = {
  text: `
    SELECT to_regclass('hearsay_actor_states_v1')::text AS states, to_regclass('hearsay_actor_alarms_v1')::text AS alarms,
      current_setting('server_encoding') AS encoding,
      (${ALARMS_CONSTRAINT}) AS tied`,
  isIdempotent: true,
  values: () => [],
};

/**
 * Creates the tables. The advisory lock serializes hosts that start at the same time; with IF NOT EXISTS alone, all but
 * one would fail.
 *
 * Keys and states are stored as JSON in `text` columns. Keys need JSON because it escapes U+0000, which `text` cannot
 * hold. The type is not `jsonb`, because that would change the order of properties.
 *
 * The primary key uses a hash of the actor's key, because the key itself can exceed the size of an index entry.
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

/**
 * Creates the table of alarms, which only hosts with alarms need. Neither of its two indexes starts with `name`, on
 * purpose. If both did, both would match every query. The planner could then pick the wrong one for a new `name` that
 * its statistics do not cover yet.
 */
export const CREATE_ALARMS: Statement<undefined> = {
  text: `DO $$ BEGIN
    PERFORM pg_advisory_xact_lock(hashtext('hearsay_actors'));
    CREATE TABLE IF NOT EXISTS hearsay_actor_alarms_v1 (
      name text, key_hash bytea, key text NOT NULL, shard integer NOT NULL,
      at bigint NOT NULL, failures integer NOT NULL, due_at bigint NOT NULL,
      PRIMARY KEY (key_hash, name), UNIQUE (shard, name, due_at, key_hash));
    END $$`,
  isIdempotent: true,
  values: () => [],
};

/**
 * Makes the database delete an alarm with its actor. A host without alarms deletes only the actor, and the next actor
 * of that key would inherit the alarm. No row changes, so hosts of all releases can share the table.
 *
 * Hosts work without the constraint. If this one may not add it, or the tables are busy, a later start tries again.
 */
export const TIE_ALARMS: Statement<undefined> = {
  text: `DO $$ BEGIN
    SET LOCAL lock_timeout = 200;
    PERFORM pg_advisory_xact_lock(hashtext('hearsay_actors'));
    IF EXISTS (${ALARMS_CONSTRAINT}) THEN RETURN; END IF;
    LOCK hearsay_actor_states_v1 IN SHARE ROW EXCLUSIVE MODE;
    ALTER TABLE hearsay_actor_alarms_v1 ADD CONSTRAINT hearsay_alarm_actor_v1 FOREIGN KEY (name, key_hash)
      REFERENCES hearsay_actor_states_v1 ON DELETE CASCADE NOT VALID;
    EXCEPTION WHEN insufficient_privilege OR lock_not_available OR duplicate_object THEN RETURN;
    END $$`,
  isIdempotent: true,
  values: () => [],
};

const READ_WRITE = ['SELECT', 'INSERT', 'UPDATE', 'DELETE'];
/** The privileges that a host needs on each table. */
export const GRANTS = {
  sets: ['SELECT', 'INSERT'],
  tokens: ['SELECT', 'INSERT', 'UPDATE'],
  states: READ_WRITE,
  alarms: READ_WRITE,
};

/** Returns the GRANT statement that the role lacks for a table, if any. `name` is a key of GRANTS. */
export const MISSING_GRANT: Statement<undefined> = {
  text: `
    SELECT 'GRANT ' || string_agg(privilege, ', ') || ' ON ' || $1::text || ' TO ' || quote_ident(current_user) AS missing
    FROM unnest($2::text[]) AS privilege WHERE NOT CASE privilege
      WHEN 'DELETE' THEN has_table_privilege($1::text, privilege) ELSE has_any_column_privilege($1::text, privilege) END`,
  isIdempotent: true,
  isRead: true,
  values: (name) => [`hearsay_actor_${name}_v1`, GRANTS[name as keyof typeof GRANTS]],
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

/**
 * Returns the number that identifies this store, and saves the proposed one if there is none yet. To avoid an extra
 * table, it is kept as the fencing token of shard -1. The statement always writes, so it fails on a read-only standby.
 */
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
    JOIN hearsay_actor_tokens_v1 USING (shard) WHERE name = $1 AND ${ON_PRIMARY}`,
  isRead: true,
  isIdempotent: true,
  values: (name, shards) => [name, shards],
};

/**
 * Advances a shard's fencing token, but only if the new token is the stored one plus 1. So a delayed statement cannot
 * take the shard from a later owner.
 *
 * The statement waits for the row's lock for `patienceMs`, if that is longer than the usual LOCK_MS. An old owner that
 * keeps committing holds this lock almost all the time, so a short wait would keep failing.
 */
export const ADVANCE_TOKEN: Statement<Fence> = {
  text: `
    WITH given AS (SELECT * FROM unnest($2::integer[], $3::bigint[]) WITH ORDINALITY AS given (shard, token, i)),
    advanced AS (
      INSERT INTO hearsay_actor_tokens_v1 AS tokens
      SELECT $1::text, shard, token FROM given WHERE ${waitingAtMost('$4')} ORDER BY shard
      ON CONFLICT (name, shard) DO UPDATE SET token = excluded.token WHERE tokens.token = excluded.token - 1
      RETURNING shard, token)
    SELECT i FROM given JOIN advanced USING (shard, token)`,
  isIdempotent: true,
  values: (name, fences, patienceMs) => [name, ...columnsOf(fences), `${Math.ceil(Math.max(LOCK_MS, patienceMs))}`],
};

/** A subquery for the row of one key. LIMIT keeps the planner from scanning the table, whatever its statistics say. */
const rowOfKey = (columns: string, table: 'states' | 'alarms'): string => `LATERAL (
      SELECT ${columns} FROM hearsay_actor_${table}_v1
      WHERE name = $1 AND key_hash = sha256(decode(hashed, 'base64')) LIMIT 1) AS ${table}`;

const loadText = (columns = '', alarms = ''): string => `
    SELECT i, states.*${columns} FROM unnest($2::text[]) WITH ORDINALITY AS given (hashed, i)
    CROSS JOIN ${rowOfKey('version, state', 'states')} ${alarms} WHERE ${ON_PRIMARY}`;

export const LOAD: Statement<string> = {
  text: loadText(),
  isRead: true,
  isIdempotent: true,
  values: (name, keys) => [name, literalOf(keys.map(hashed))],
};

export const LOAD_ACTOR: Statement<string> = {
  ...LOAD,
  text: loadText(', alarms.*', `LEFT JOIN ${rowOfKey('at, failures, due_at', 'alarms')} ON true`),
};

/**
 * Reads the alarms that are due next. Each operation's alarms are aggregated into one row of JSON, because the batcher
 * hands each operation only one result row.
 */
export const NEXT_ALARMS: Statement<{
  readonly shards: readonly number[];
  readonly until: number;
  readonly limit: number;
}> = {
  text: `
    SELECT i, json_agg(json_build_array(key, shard, due_at))::text AS alarms
    FROM unnest($2::integer[], $3::integer[]) AS given (i, shard), LATERAL (
      SELECT key, due_at FROM hearsay_actor_alarms_v1 AS alarms
      WHERE alarms.shard = given.shard AND name = $1 AND due_at <= ($4::bigint[])[i]
      ORDER BY due_at LIMIT ($5::integer[])[i]) AS found
    WHERE ${ON_PRIMARY} GROUP BY i`,
  isRead: true,
  isIdempotent: true,
  values: (name, queries) => [
    name,
    queries.flatMap(({ shards }, i) => shards.map(() => i + 1)),
    queries.flatMap(({ shards }) => shards),
    queries.map(({ until }) => until),
    queries.map(({ limit }) => limit),
  ],
};

/**
 * The SQL of a commit. The fencing token is checked for each shard separately. FOR SHARE serializes the commit with
 * ADVANCE_TOKEN: if ADVANCE_TOKEN is running, the commit waits for it and then tests the token again. An ADVANCE_TOKEN
 * that starts later waits for the commit.
 *
 * The DELETE joins on the whole primary key instead of filtering by `name = $1`. With that filter, the planner would
 * read all rows of a name that its statistics do not cover yet.
 */
const commitText = (alarms = { arrays: '', columns: '', steps: '' }): string => `
    WITH fence AS (
      SELECT i, shard FROM hearsay_actor_tokens_v1 AS tokens
      JOIN unnest($2::integer[], $3::bigint[]) WITH ORDINALITY AS given (shard, token, i) USING (shard, token)
      WHERE name = $1 AND ${IMPATIENT} AND ${BY_INDEX} ORDER BY shard FOR SHARE OF tokens),
    changes AS (
      SELECT $1 AS name, sha256(decode(hashed, 'base64')) AS key_hash, *
      FROM unnest($4::bigint[], $5::text[], $6::text[], $7::integer[], $8::text[]${alarms.arrays})
        AS given (i, hashed, key, version, state${alarms.columns})
      JOIN fence USING (i)),
    deleted AS (
      DELETE FROM hearsay_actor_states_v1 AS states USING changes
      WHERE changes.state IS NULL AND (states.name, states.key_hash) = (changes.name, changes.key_hash)),
    written AS (
      INSERT INTO hearsay_actor_states_v1 AS states
      SELECT name, key_hash, key, version, state FROM changes WHERE state IS NOT NULL
      ON CONFLICT (name, key_hash) DO UPDATE SET version = excluded.version, state = excluded.state
      WHERE (states.version, states.state) <> (excluded.version, excluded.state))${alarms.steps}
    SELECT i FROM fence`;

export const COMMIT: Statement<Commit> = {
  text: commitText(),
  isIdempotent: false,
  values(name, commits) {
    const all = flatten(commits.map(({ changes }) => changes));
    return [
      name,
      ...columnsOf(commits),
      literalOf(flatten(commits.map(({ changes }, i) => changes.map(() => i + 1)))),
      literalOf(all.map(({ key }) => hashed(key))),
      all.map(({ keyJson }) => keyJson),
      literalOf(all.map(({ version }) => version)),
      all.map(({ state }) => state),
    ];
  },
  characters: ({ changes }) => changes.reduce((sum, { state }) => sum + (state?.length ?? 0), 0),
};

export const COMMIT_ACTORS: Statement<Commit> = {
  ...COMMIT,
  text: commitText({
    arrays: ', $9::bigint[], $10::integer[], $11::bigint[]',
    columns: ', at, failures, due_at',
    steps: `,
    alarms_deleted AS (
      DELETE FROM hearsay_actor_alarms_v1 AS alarms USING changes
      WHERE changes.at IS NULL AND (alarms.name, alarms.key_hash) = (changes.name, changes.key_hash)),
    alarms_written AS (
      INSERT INTO hearsay_actor_alarms_v1 AS alarms
      SELECT name, key_hash, key, shard, at, failures, due_at FROM changes WHERE at IS NOT NULL
      ON CONFLICT (key_hash, name) DO UPDATE SET at = excluded.at, failures = excluded.failures, due_at = excluded.due_at
      WHERE (alarms.at, alarms.failures, alarms.due_at) <> (excluded.at, excluded.failures, excluded.due_at))`,
  }),
  values(name, commits, patienceMs) {
    const all = flatten(commits.map(({ changes }) => changes));
    const columns = (['at', 'failures', 'dueAt'] as const).map((field) =>
      literalOf(all.map(({ alarm }) => alarm?.[field] ?? null)),
    );
    return [...COMMIT.values(name, commits, patienceMs), ...columns];
  },
};

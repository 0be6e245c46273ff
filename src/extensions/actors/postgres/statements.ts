// The SQL of postgresStore(). It uses no named prepared statements and no multi-statement transactions, so it works
// through a connection pooler. Numbers are returned as text, because `pg` with `binary: true` garbles integers.
import { Buffer } from 'node:buffer';
import type { StoredAlarm } from '../store.ts';
import type { Statement } from './batcher.ts';

const tagLock = (n: number): string => `pg_try_advisory_xact_lock_shared($${n}::bigint) IS NOT NULL`;
/** A condition that tags the statement with parameter `n` (see newTag()). */
const tagged = (n: number): string => `(SELECT ${tagLock(n)})`;
/**
 * The condition of each write. Parameter `n` is its tag, and the next one its lock timeout. The timeout covers triggers
 * too, or a trigger that is blocked for one actor would fail the whole batch.
 */
const guarded = (n: number): string =>
  `(SELECT set_config('lock_timeout', $${n + 1}, true) WHERE ${tagLock(n)}) IS NOT NULL`;
const guardValues = (tag: number, lockMs: number): unknown[] => [tag, `${lockMs}`];
/**
 * A condition that makes the checks of the alarms' foreign key use an index. A connection caches their plans, so a scan
 * that was chosen for a small table would be repeated for each row of a later burst. It does nothing if the tables have
 * triggers, whose plans it would change too.
 */
const BY_INDEX = `(
        SELECT CASE count(*) WHEN 0 THEN set_config('enable_seqscan', 'off', true) ELSE '' END FROM pg_trigger
        WHERE tgrelid IN ('hearsay_actor_states_v1'::regclass, 'hearsay_actor_alarms_v1'::regclass) AND NOT tgisinternal
      ) IS NOT NULL`;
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
  /** See deletesActor(). */
  readonly deletes: boolean;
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

export const RECORD_COUNT: Statement<number> = {
  text: `INSERT INTO hearsay_actor_sets_v1 SELECT $1::text, $2::integer WHERE ${guarded(3)} ON CONFLICT DO NOTHING`,
  isIdempotent: true,
  values: (name, [count], { tag, lockMs }) => [name, count, ...guardValues(tag, lockMs)],
};

export const READ_COUNT: Statement<undefined> = {
  text: 'SELECT count::text FROM hearsay_actor_sets_v1 WHERE name = $1',
  isIdempotent: true,
  values: (name) => [name],
};

/**
 * Returns the number that identifies this store, and saves the proposed one if there is none yet. To avoid an extra
 * table, it is kept as the fencing token of shard -1. The statement always writes, so it fails on a read-only standby.
 */
export const IDENTIFY: Statement<number> = {
  text: `
    INSERT INTO hearsay_actor_tokens_v1 AS tokens SELECT $1::text, -1, $2::bigint WHERE ${guarded(3)}
    ON CONFLICT (name, shard) DO UPDATE SET token = tokens.token RETURNING token::text`,
  isIdempotent: true,
  values: (name, [proposal], { tag, lockMs }) => [name, proposal, ...guardValues(tag, lockMs)],
};

export const READ_TOKEN: Statement<number> = {
  text: `
    SELECT i::text, token::text FROM unnest($2::integer[]) WITH ORDINALITY AS given (shard, i)
    JOIN hearsay_actor_tokens_v1 USING (shard) WHERE name = $1 AND ${ON_PRIMARY} AND ${tagged(3)}`,
  isRead: true,
  isIdempotent: true,
  values: (name, shards, { tag }) => [name, shards, tag],
};

/**
 * Advances a shard's fencing token, but only if the new token is the stored one plus 1. So a delayed statement cannot
 * take the shard from a later owner.
 *
 * The statement waits for the row's lock for `patienceMs`. An old owner that keeps committing holds this lock almost all
 * the time, so a short wait would keep failing.
 *
 * `alarms` says whether there is a table of alarms from which this role can delete. The old owner may have created it.
 */
export const ADVANCE_TOKEN: Statement<Fence> = {
  text: `
    WITH given AS (SELECT * FROM unnest($2::integer[], $3::bigint[]) WITH ORDINALITY AS given (shard, token, i)),
    advanced AS (
      INSERT INTO hearsay_actor_tokens_v1 AS tokens
      SELECT $1::text, shard, token FROM given WHERE ${guarded(4)} ORDER BY shard
      ON CONFLICT (name, shard) DO UPDATE SET token = excluded.token WHERE tokens.token = excluded.token - 1
      RETURNING shard, token)
    SELECT i::text, (has_table_privilege(alarms, 'DELETE') AND has_table_privilege(alarms, 'SELECT'))::text AS alarms
    FROM given JOIN advanced USING (shard, token), to_regclass('hearsay_actor_alarms_v1') AS alarms`,
  isIdempotent: true,
  values: (name, fences, { tag, patienceMs }) => [name, ...columnsOf(fences), ...guardValues(tag, patienceMs)],
};

/** A subquery for the row of one key. LIMIT keeps the planner from scanning the table, whatever its statistics say. */
const rowOfKey = (columns: string, table: 'states' | 'alarms'): string => `LATERAL (
      SELECT ${columns} FROM hearsay_actor_${table}_v1
      WHERE name = $1 AND key_hash = sha256(decode(hashed, 'base64')) LIMIT 1) AS ${table}`;

const loadText = (columns = '', alarms = ''): string => `
    SELECT i::text, states.*${columns} FROM unnest($2::text[]) WITH ORDINALITY AS given (hashed, i)
    CROSS JOIN ${rowOfKey('version::text, state', 'states')} ${alarms} WHERE ${ON_PRIMARY} AND ${tagged(3)}`;

export const LOAD: Statement<string> = {
  text: loadText(),
  isRead: true,
  isIdempotent: true,
  values: (name, keys, { tag }) => [name, literalOf(keys.map(hashed)), tag],
};

export const LOAD_ACTOR: Statement<string> = {
  ...LOAD,
  text: loadText(', alarms.*', `LEFT JOIN ${rowOfKey('at::text, failures::text, due_at::text', 'alarms')} ON true`),
};

/**
 * Reads the alarms that are due next. Each operation's alarms are aggregated into one row of JSON, because the batcher
 * hands each operation only one result row.
 *
 * The inner LIMIT is the largest of the operations' limits. The planner knows its value, so the estimated cost does not
 * grow with the table. A high estimate would start the JIT compiler, which takes ten times as long as the query.
 */
export const NEXT_ALARMS: Statement<{
  readonly shards: readonly number[];
  readonly until: number;
  readonly limit: number;
}> = {
  text: `
    SELECT i::text, json_agg(json_build_array(key, shard, due_at))::text AS alarms
    FROM unnest($2::integer[], $3::integer[]) AS given (i, shard), LATERAL (
      SELECT * FROM (
        SELECT key, due_at FROM hearsay_actor_alarms_v1 AS alarms
        WHERE alarms.shard = given.shard AND name = $1 AND due_at <= ($4::bigint[])[i]
        ORDER BY due_at LIMIT $6::integer) AS earliest
      ORDER BY due_at LIMIT ($5::integer[])[i]) AS found
    WHERE ${ON_PRIMARY} AND ${tagged(7)} GROUP BY i`,
  isRead: true,
  isIdempotent: true,
  values: (name, queries, { tag }) => [
    name,
    queries.flatMap(({ shards }, i) => shards.map(() => i + 1)),
    queries.flatMap(({ shards }) => shards),
    queries.map(({ until }) => until),
    queries.map(({ limit }) => limit),
    Math.max(...queries.map(({ limit }) => limit)),
    tag,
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
const commitText = ({ arrays = '', columns = '', steps = '', condition = '' }): string => `
    WITH fence AS (
      SELECT i, shard FROM hearsay_actor_tokens_v1 AS tokens
      JOIN unnest($2::integer[], $3::bigint[]) WITH ORDINALITY AS given (shard, token, i) USING (shard, token)
      WHERE name = $1 AND ${guarded(9)}${condition} ORDER BY shard FOR SHARE OF tokens),
    changes AS (
      SELECT $1 AS name, sha256(decode(hashed, 'base64')) AS key_hash, *
      FROM unnest($4::bigint[], $5::text[], $6::text[], $7::integer[], $8::text[]${arrays})
        AS given (i, hashed, key, version, state${columns})
      JOIN fence USING (i)),
    deleted AS (
      DELETE FROM hearsay_actor_states_v1 AS states USING changes
      WHERE changes.state IS NULL AND (states.name, states.key_hash) = (changes.name, changes.key_hash)),
    written AS (
      INSERT INTO hearsay_actor_states_v1 AS states
      SELECT name, key_hash, key, version, state FROM changes WHERE state IS NOT NULL
      ON CONFLICT (name, key_hash) DO UPDATE SET version = excluded.version, state = excluded.state
      WHERE (states.version, states.state) <> (excluded.version, excluded.state))${steps}
    SELECT i::text FROM fence`;

export const COMMIT: Statement<Commit> = {
  text: commitText({}),
  isIdempotent: false,
  values(name, commits, { tag, lockMs }) {
    const all = flatten(commits.map(({ changes }) => changes));
    return [
      name,
      ...columnsOf(commits),
      literalOf(flatten(commits.map(({ changes }, i) => changes.map(() => i + 1)))),
      literalOf(all.map(({ key }) => hashed(key))),
      all.map(({ keyJson }) => keyJson),
      literalOf(all.map(({ version }) => version)),
      all.map(({ state }) => state),
      ...guardValues(tag, lockMs),
    ];
  },
  characters: ({ changes }) => changes.reduce((sum, { state }) => sum + (state?.length ?? 0), 0),
};

const deletingAlarms = (condition: string): string => `,
    alarms_deleted AS (
      DELETE FROM hearsay_actor_alarms_v1 AS alarms USING changes
      WHERE ${condition} AND (alarms.name, alarms.key_hash) = (changes.name, changes.key_hash))`;

/** For a host without alarms. It deletes the alarm of a deleted actor, which the key's next actor would inherit. */
export const COMMIT_DELETIONS: Statement<Commit> = {
  ...COMMIT,
  text: commitText({ arrays: ', $11::boolean[]', columns: ', deletes', steps: deletingAlarms('changes.deletes') }),
  values: (name, commits, execution) => [
    ...COMMIT.values(name, commits, execution),
    literalOf(flatten(commits.map(({ changes }) => changes.map(({ deletes }) => Number(deletes))))),
  ],
};

const WITH_ALARMS = {
  arrays: ', $11::bigint[], $12::integer[], $13::bigint[]',
  columns: ', at, failures, due_at',
  steps: `${deletingAlarms('changes.at IS NULL')},
    alarms_written AS (
      INSERT INTO hearsay_actor_alarms_v1 AS alarms
      SELECT name, key_hash, key, shard, at, failures, due_at FROM changes WHERE at IS NOT NULL
      ON CONFLICT (key_hash, name) DO UPDATE SET at = excluded.at, failures = excluded.failures, due_at = excluded.due_at
      WHERE (alarms.at, alarms.failures, alarms.due_at) <> (excluded.at, excluded.failures, excluded.due_at))`,
};

export const COMMIT_ACTORS: Statement<Commit> = {
  ...COMMIT,
  text: commitText(WITH_ALARMS),
  values(name, commits, execution) {
    const all = flatten(commits.map(({ changes }) => changes));
    const columns = (['at', 'failures', 'dueAt'] as const).map((field) =>
      literalOf(all.map(({ alarm }) => alarm?.[field] ?? null)),
    );
    return [...COMMIT.values(name, commits, execution), ...columns];
  },
};

/** For tables whose foreign key this host could not remove (see UNTIE_ALARMS). */
export const COMMIT_TIED_ACTORS: Statement<Commit> = {
  ...COMMIT_ACTORS,
  text: commitText({ ...WITH_ALARMS, condition: ` AND ${BY_INDEX}` }),
};

// The SQL that inspects and creates the tables of postgresStore().
import type { Statement } from './batcher.ts';

const FOREIGN_KEY = `SELECT conname FROM pg_constraint
      WHERE conrelid = to_regclass('hearsay_actor_alarms_v1') AND conname = 'hearsay_alarm_actor_v1' AND contype = 'f'`;
/**
 * Serializes hosts that start at the same time; with IF NOT EXISTS alone, all but one would fail. A host that times out
 * tries again, so no server processes pile up behind one that hangs.
 */
const IN_TURN = `SET LOCAL lock_timeout = 200; PERFORM pg_advisory_xact_lock(hashtext('hearsay_actors'));`;

/**
 * Finds out which tables exist, and the database's encoding. It runs before CREATE_TABLES, so that a role without the
 * right to create tables can still use existing ones.
 */
export const INSPECT: Statement<undefined> = {
  text: `
    SELECT to_regclass('hearsay_actor_states_v1')::text AS states, to_regclass('hearsay_actor_alarms_v1')::text AS alarms,
      current_setting('server_encoding') AS encoding,
      (${FOREIGN_KEY}) AS tied`,
  isRead: true,
  isIdempotent: true,
  values: () => [],
};

/**
 * Creates the tables.
 *
 * Keys and states are stored as JSON in `text` columns. Keys need JSON because it escapes U+0000, which `text` cannot
 * hold. The type is not `jsonb`, because that would change the order of properties.
 *
 * The primary key uses a hash of the actor's key, because the key itself can exceed the size of an index entry.
 */
export const CREATE_TABLES: Statement<undefined> = {
  text: `DO $$ BEGIN
    ${IN_TURN}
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
 *
 * A role that may delete actors may also delete their alarms, or the next actor of a key would inherit one. Such a role
 * belongs to a host without a handler, which may be running since before this table.
 */
export const CREATE_ALARMS: Statement<undefined> = {
  text: `DO $$ DECLARE deleter regrole; BEGIN
    ${IN_TURN}
    CREATE TABLE hearsay_actor_alarms_v1 (
      name text, key_hash bytea, key text NOT NULL, shard integer NOT NULL,
      at bigint NOT NULL, failures integer NOT NULL, due_at bigint NOT NULL,
      PRIMARY KEY (key_hash, name), UNIQUE (shard, name, due_at, key_hash));
    FOR deleter IN
      SELECT grantee FROM pg_class, aclexplode(coalesce(relacl, acldefault('r', relowner)))
      WHERE oid = 'hearsay_actor_states_v1'::regclass AND privilege_type IN ('SELECT', 'DELETE') AND grantee <> 0
      GROUP BY grantee HAVING count(DISTINCT privilege_type) = 2
    LOOP
      EXECUTE format('GRANT SELECT, DELETE ON hearsay_actor_alarms_v1 TO %s', deleter);
    END LOOP;
    EXCEPTION WHEN duplicate_table THEN NULL;
    END $$`,
  isIdempotent: true,
  values: () => [],
};

/**
 * Removes the foreign key from alarms to states that release 0.5.0 adds. It keeps `pg_restore --clean` from replacing
 * the states with those of a dump that lacks it.
 *
 * A check that always holds takes its name. A dump of 0.5.0 drops the constraint by that name, and would fail without
 * it.
 *
 * Hosts work with the foreign key too. If this one may not remove it, or the tables are busy, a later start tries again.
 */
export const UNTIE_ALARMS: Statement<undefined> = {
  text: `DO $$ BEGIN
    IF NOT (SELECT pg_has_role(relowner, 'USAGE') FROM pg_class WHERE oid = 'hearsay_actor_alarms_v1'::regclass) THEN
      RETURN;
    END IF;
    ${IN_TURN}
    IF NOT EXISTS (${FOREIGN_KEY}) THEN RETURN; END IF;
    LOCK hearsay_actor_states_v1, hearsay_actor_alarms_v1;
    ALTER TABLE hearsay_actor_alarms_v1
      DROP CONSTRAINT hearsay_alarm_actor_v1, ADD CONSTRAINT hearsay_alarm_actor_v1 CHECK (true);
    EXCEPTION WHEN OTHERS THEN RAISE WARNING 'hearsay_alarm_actor_v1 remains a foreign key: %', SQLERRM;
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

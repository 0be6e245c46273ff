import { invalidArgument } from '../../../core/util/error-helpers.ts';
import { errorMessage } from '../../../core/util/error-message.ts';
import {
  type ActorStore,
  type AlarmStore,
  deletesActor,
  HAS_QUEUE,
  type PooledStore,
  TIMEOUT_MS,
  unchanged,
} from '../store.ts';
import { Batcher, type Due, dueIn, type Row, type Statement } from './batcher.ts';
import { hasQueue, type PostgresPool } from './pool.ts';
import { CREATE_ALARMS, CREATE_TABLES, type GRANTS, INSPECT, MISSING_GRANT, UNTIE_ALARMS } from './schema.ts';
import * as sql from './statements.ts';

type Table = keyof typeof GRANTS;

/**
 * Prepares the tables of one store. On a slow database that can take longer than one operation may, so the next
 * operation skips the steps that have succeeded.
 */
class Tables {
  /** Whether the database's encoding is UTF-8. It is known once the tables exist. */
  isUtf8: boolean | undefined;
  /** True if the alarms have a foreign key (see UNTIE_ALARMS). */
  isTied = false;
  canDeleteAlarms = false;
  readonly #batcher: Batcher;
  readonly #granted = new Set<Table>();
  #hasTriedUntying = false;

  constructor(batcher: Batcher) {
    this.#batcher = batcher;
  }

  isPrepared(needsAlarms: boolean): boolean {
    return this.isUtf8 !== undefined && (!needsAlarms || this.#granted.has('alarms'));
  }

  async prepare(due: Due, needsAlarms: boolean): Promise<void> {
    const run = (statement: Statement<undefined>): Promise<Row | undefined> =>
      this.#batcher.run(statement, '', undefined, due);
    let found = await run(INSPECT);
    if (found?.['tied'] && !this.#hasTriedUntying) {
      this.#hasTriedUntying = true;
      await run(UNTIE_ALARMS);
      found = await run(INSPECT);
    }
    if (!found?.['states']) await run(CREATE_TABLES);
    this.isUtf8 = found?.['encoding'] === 'UTF8';
    this.isTied = Boolean(found?.['tied']);
    if (!needsAlarms) return;
    if (!found?.['alarms'])
      await run(CREATE_ALARMS).catch((cause) => {
        throw new Error(`cannot create the table hearsay_actor_alarms_v1: ${errorMessage(cause)}`, { cause });
      });
    await this.checkGrants(due, 'alarms');
    this.canDeleteAlarms = true;
  }

  async checkGrants(due: Due, ...tables: Table[]): Promise<void> {
    const missingOf = async (table: Table): Promise<unknown> => {
      const missing = (await this.#batcher.run(MISSING_GRANT, table, undefined, due))?.['missing'];
      if (!missing) this.#granted.add(table);
      return missing;
    };
    const unchecked = tables.filter((table) => !this.#granted.has(table));
    const missing = (await Promise.all(unchecked.map(missingOf))).filter(Boolean);
    if (missing.length > 0) throw new Error(`the database role lacks privileges: ${missing.join('; ')}`);
  }
}

/**
 * Returns a store that keeps actors in PostgreSQL 11 or newer. The result is an AlarmStore, so it keeps alarms too. It
 * uses the tables that the `search_path` finds, and otherwise creates them in the current schema.
 *
 * `pool` is the program's `pg` pool, and must connect to the primary. The store uses at most half of its connections.
 */
export function postgresStore(pool: PostgresPool): ActorStore {
  if (typeof pool?.query !== 'function') throw invalidArgument('pool: expected a Pool of the package `pg`');
  const batcher = Batcher.of(pool);
  const tables = new Tables(batcher);
  const counts = new Map<string, number>();
  const begin = async (timeoutMs = TIMEOUT_MS, needsAlarms = false): Promise<Due> => {
    const due = dueIn(timeoutMs);
    if (!tables.isPrepared(needsAlarms))
      await tables.prepare(due, needsAlarms).catch((error) => Promise.reject(unchanged(errorMessage(error), error)));
    return due;
  };
  const tokenOf = async (name: string, shard: number, due: Due): Promise<number> =>
    Number((await batcher.run(sql.READ_TOKEN, name, shard, due))?.['token'] ?? 0);
  const textOf = (json: string): string => (tables.isUtf8 ? json : escaped(json));
  const loader =
    (withAlarms: boolean): AlarmStore['loadActor'] =>
    async (name, key, timeoutMs) => {
      const due = await begin(timeoutMs, withAlarms);
      const row = await batcher.run(withAlarms ? sql.LOAD_ACTOR : sql.LOAD, name, key, due);
      if (!row) return undefined;
      const { version, state, at = null, failures, due_at: dueAt } = row;
      const stored = { version: Number(version), json: tables.isUtf8 ? String(state) : unescaped(String(state)) };
      if (at === null) return stored;
      return { ...stored, alarm: { at: Number(at), failures: Number(failures), dueAt: Number(dueAt) } };
    };
  const commitOf = (changes: readonly sql.Change[], withAlarms: boolean): typeof sql.COMMIT => {
    if (withAlarms) return tables.isTied ? sql.COMMIT_TIED_ACTORS : sql.COMMIT_ACTORS;
    return tables.canDeleteAlarms && changes.some(({ deletes }) => deletes) ? sql.COMMIT_DELETIONS : sql.COMMIT;
  };
  const committer =
    (withAlarms: boolean): AlarmStore['commitActors'] =>
    async (name, shard, token, actors, timeoutMs) => {
      const due = await begin(timeoutMs, withAlarms);
      if (actors.size === 0) return token > 0 && (await tokenOf(name, shard, due)) === token;
      const changes = Array.from(actors, ([key, actor]) => ({
        key,
        keyJson: textOf(JSON.stringify(key)),
        version: actor?.version ?? null,
        state: actor ? textOf(actor.json) : null,
        alarm: actor?.alarm,
        deletes: deletesActor(actors, key),
      }));
      const row = await batcher.run(commitOf(changes, withAlarms), name, { shard, token, changes }, due);
      return row !== undefined;
    };
  const store: AlarmStore & PooledStore = {
    [HAS_QUEUE]: () => hasQueue(pool),
    async identify(name, proposal, timeoutMs) {
      return Number((await batcher.run(sql.IDENTIFY, name, proposal, await begin(timeoutMs)))?.['token']);
    },
    async acquire(name, shard, count, timeoutMs) {
      const due = await begin(timeoutMs);
      if (!counts.has(name)) {
        await tables.checkGrants(due, 'sets', 'tokens', 'states');
        await batcher.run(sql.RECORD_COUNT, name, count, due);
        counts.set(name, Number((await batcher.run(sql.READ_COUNT, name, undefined, due))?.['count']));
      }
      if (counts.get(name) !== count)
        throw new Error(`the store has ${name} with count ${counts.get(name)}, not ${count}`);
      // Each further round means that another host has acquired the shard meanwhile. The deadline ends the loop.
      for (;;) {
        const token = (await tokenOf(name, shard, due)) + 1;
        const row = await batcher.run(sql.ADVANCE_TOKEN, name, { shard, token }, due);
        if (!row) continue;
        tables.canDeleteAlarms = row['alarms'] === 'true';
        return token;
      }
    },
    load: loader(false),
    commit: committer(false),
    loadActor: loader(true),
    commitActors: committer(true),
    async nextAlarms(name, shards, until, limit, timeoutMs) {
      const row = await batcher.run(sql.NEXT_ALARMS, name, { shards, until, limit }, await begin(timeoutMs, true));
      const found: [string, number, number][] = row ? JSON.parse(String(row['alarms'])) : [];
      return found.map(([keyJson, shard, dueAt]) => ({ key: JSON.parse(keyJson), shard, dueAt }));
    },
  };
  return store;
}

/**
 * Escapes all non-ASCII characters in a JSON text, for a database whose encoding cannot hold every Unicode character.
 */
function escaped(json: string): string {
  const hex = (unit: string): string => unit.charCodeAt(0).toString(16).toUpperCase().padStart(4, '0');
  return json.replace(/[\u0080-\uffff]/g, (unit) => `\\u${hex(unit)}`);
}

/**
 * Undoes escaped(), but leaves the `\u` escapes that JSON.stringify() wrote. The two kinds can be told apart. escaped()
 * writes non-ASCII characters in upper-case hex. JSON.stringify() escapes only ASCII control characters and lone
 * surrogates, and writes lower-case hex.
 */
function unescaped(json: string): string {
  return json.replace(/\\\\|\\u(?!00[0-7])([0-9A-F]{4})/g, (whole, hex?: string) =>
    hex ? String.fromCharCode(Number.parseInt(hex, 16)) : whole,
  );
}

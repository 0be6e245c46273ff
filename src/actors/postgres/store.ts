import { invalidArgument } from '../../util/error-helpers.ts';
import { errorMessage } from '../../util/error-message.ts';
import { type ActorStore, TIMEOUT_MS, unchanged } from '../store.ts';
import { Batcher, type Due, dueIn } from './batcher.ts';
import type { PostgresPool } from './pool.ts';
import * as sql from './statements.ts';

/**
 * Keeps actors in PostgreSQL 11 or newer, through the program's `pg` pool, of which it uses at most half. It creates
 * its three tables in the current schema. The pool must reach the primary.
 */
export function postgresStore(pool: PostgresPool): ActorStore {
  if (typeof pool?.query !== 'function') throw invalidArgument('pool: expected a Pool of the package `pg`');
  const batcher = Batcher.of(pool);
  /** Known once the tables exist. */
  let isUtf8: boolean | undefined;
  const counts = new Map<string, number>();
  const prepare = async (due: Due): Promise<void> => {
    const found = await batcher.run(sql.INSPECT, '', undefined, due);
    if (!found?.['states']) await batcher.run(sql.CREATE_TABLES, '', undefined, due);
    isUtf8 = found?.['encoding'] === 'UTF8';
  };
  const begin = async (timeoutMs = TIMEOUT_MS): Promise<Due> => {
    const due = dueIn(timeoutMs);
    if (isUtf8 === undefined)
      await prepare(due).catch((error) => Promise.reject(unchanged(errorMessage(error), error)));
    return due;
  };
  const tokenOf = async (name: string, shard: number, due: Due): Promise<number> =>
    Number((await batcher.run(sql.READ_TOKEN, name, shard, due))?.['token'] ?? 0);
  const textOf = (json: string): string => (isUtf8 ? json : escaped(json));
  return {
    async identify(name, proposal, timeoutMs) {
      return Number((await batcher.run(sql.IDENTIFY, name, proposal, await begin(timeoutMs)))?.['token']);
    },
    async acquire(name, shard, count, timeoutMs) {
      const due = await begin(timeoutMs);
      if (!counts.has(name)) {
        await batcher.run(sql.RECORD_COUNT, name, count, due);
        counts.set(name, Number((await batcher.run(sql.READ_COUNT, name, undefined, due))?.['count']));
      }
      if (counts.get(name) !== count)
        throw new Error(`the store has ${name} with count ${counts.get(name)}, not ${count}`);
      for (;;) {
        const token = (await tokenOf(name, shard, due)) + 1;
        if (await batcher.run(sql.ADVANCE_TOKEN, name, { shard, token }, due)) return token;
      }
    },
    async load(name, key, timeoutMs) {
      const row = await batcher.run(sql.LOAD, name, key, await begin(timeoutMs));
      const json = String(row?.['state']);
      return row && { version: Number(row['version']), json: isUtf8 ? json : unescaped(json) };
    },
    async commit(name, shard, token, states, timeoutMs) {
      const due = await begin(timeoutMs);
      if (states.size === 0) return token > 0 && (await tokenOf(name, shard, due)) === token;
      const changes = Array.from(states, ([key, state]) => ({
        key,
        keyJson: textOf(JSON.stringify(key)),
        version: state?.version ?? null,
        state: state ? textOf(state.json) : null,
      }));
      return (await batcher.run(sql.COMMIT, name, { shard, token, changes }, due)) !== undefined;
    },
  };
}

/** The same JSON in ASCII, for a database whose encoding lacks characters. */
function escaped(json: string): string {
  const hex = (unit: string): string => unit.charCodeAt(0).toString(16).toUpperCase().padStart(4, '0');
  return json.replace(/[\u0080-\uffff]/g, (unit) => `\\u${hex(unit)}`);
}

/** JSON.stringify() escapes only control characters, and lone surrogates in lower case. Those stay. */
function unescaped(json: string): string {
  return json.replace(/\\\\|\\u(?!00[0-7])([0-9A-F]{4})/g, (whole, hex?: string) =>
    hex ? String.fromCharCode(Number.parseInt(hex, 16)) : whole,
  );
}

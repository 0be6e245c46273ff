import type { ActorStore, StoredState } from './store.ts';

/** The options of memoryStore(). */
export interface MemoryStoreOptions {
  /**
   * Injects faults. It runs around each operation, which takes effect at `run()`. So it can delay one, fail it
   * before `run()`, or lose its result by throwing afterwards.
   */
  readonly around?: (<T>(operation: keyof ActorStore, run: () => T) => T | PromiseLike<T>) | undefined;
}

interface Table {
  readonly count: number;
  readonly tokens: Map<number, number>;
  readonly states: Map<string, StoredState>;
}

/** A store in the memory of this process, for tests and for `hearsay/sim`. Give the same one to all hosts. */
export function memoryStore({ around = (_, run) => run() }: MemoryStoreOptions = {}): ActorStore {
  const tables = new Map<string, Table>();
  const identities = new Map<string, number>();
  return {
    identify: async (name, proposal) =>
      around('identify', () => {
        if (!identities.has(name)) identities.set(name, proposal);
        return identities.get(name) as number;
      }),
    acquire: async (name, shard, count) =>
      around('acquire', () => {
        const table = tables.get(name) ?? { count, tokens: new Map(), states: new Map() };
        if (table.count !== count) throw new Error(`the store has ${name} with count ${table.count}, not ${count}`);
        tables.set(name, table);
        const token = (table.tokens.get(shard) ?? 0) + 1;
        table.tokens.set(shard, token);
        return token;
      }),
    load: async (name, key) => around('load', () => tables.get(name)?.states.get(key)),
    commit: async (name, shard, token, changes) =>
      around('commit', () => {
        const table = tables.get(name);
        if (table?.tokens.get(shard) !== token) return false;
        for (const [key, state] of changes) {
          if (state) table.states.set(key, state);
          else table.states.delete(key);
        }
        return true;
      }),
  };
}

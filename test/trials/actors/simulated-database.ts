import type { Prng } from '../../../src/core/util/prng.ts';
import { memoryStore } from '../../../src/extensions/actors/memory-store.ts';
import { type AlarmStore, TIMEOUT_MS, unchanged } from '../../../src/extensions/actors/store.ts';
import { type Database, type DatabaseFault, LOCKED_KEY } from './run.ts';

/** How long a commit waits for a lock (the same as in postgresStore()), and how often it retries meanwhile, ms. */
const LOCK_WAIT_MS = 3000;
const LOCK_RETRY_MS = 250;

/** A memoryStore() behind a network with latency, and with the faults of a database server. */
export class SimulatedDatabase implements Database {
  /** The number of operations that hosts have begun. */
  operations = 0;
  readonly #store = memoryStore() as Required<AlarmStore>;
  readonly #faults = new Set<DatabaseFault>();
  readonly #prng: Prng;
  readonly #latencyMs: number;

  /** Each request and each response is delayed by a random time of up to `latencyMs`. */
  constructor(prng: Prng, latencyMs: number) {
    this.#prng = prng;
    this.#latencyMs = latencyMs;
  }

  async begin(fault: DatabaseFault): Promise<() => Promise<void>> {
    this.#faults.add(fault);
    return async () => void this.#faults.delete(fault);
  }

  /** Returns the store through which the process on `host` uses this database. Delays use that process's `sleep`. */
  storeOf(host: string, sleep: (ms: number) => Promise<void>): AlarmStore {
    const store = this.#store;
    const travel = async (): Promise<void> => {
      await sleep(this.#prng.below(this.#latencyMs + 1));
      const isLost = this.#has(
        ({ kind, hosts }) => kind === 'powerLoss' || (kind === 'databaseCut' && hosts.includes(host)),
      );
      if (!isLost) return;
      // Most operations hang, and some find their connection reset.
      await sleep(this.#prng.below(4) === 0 ? this.#prng.below(TIMEOUT_MS) : TIMEOUT_MS);
      throw new Error('the connection was lost');
    };
    const remote = async <T>(operation: () => Promise<T>): Promise<T> => {
      this.operations++;
      await travel();
      const result = await operation();
      await travel();
      return result;
    };
    const untilUnlocked = async (): Promise<void> => {
      for (let waitedMs = 0; this.#has(({ kind }) => kind === 'lock'); waitedMs += LOCK_RETRY_MS) {
        if (waitedMs >= LOCK_WAIT_MS) throw unchanged('the row is locked');
        await sleep(LOCK_RETRY_MS);
      }
    };
    return {
      identify: (...args) => remote(() => store.identify(...args)),
      acquire: (...args) => remote(() => store.acquire(...args)),
      load: (...args) => remote(() => store.load(...args)),
      loadActor: (...args) => remote(() => store.loadActor(...args)),
      commitActors: (...args) => remote(() => store.commitActors(...args)),
      nextAlarms: (...args) => remote(() => store.nextAlarms(...args)),
      async commit(name, shard, token, changes) {
        if (changes.has(LOCKED_KEY)) await untilUnlocked();
        return remote(() => store.commit(name, shard, token, changes));
      },
    };
  }

  #has(isWanted: (fault: DatabaseFault) => boolean): boolean {
    return [...this.#faults].some(isWanted);
  }
}

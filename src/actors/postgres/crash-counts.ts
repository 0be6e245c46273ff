import { BoundedMap } from '../../util/bounded-map.ts';
import { crashesOf, type StoredAlarm, withCrashes } from '../store.ts';
import type { Batcher, Due } from './batcher.ts';
import { type Change, LOAD_CRASHES } from './statements.ts';

/** The count of an alarm that has failed and has no row. So an alarm that succeeds in its first attempt needs none. */
const IMPLIED = 1;
/** A row that is forgotten beyond this number stays in the table, where it does no harm. */
export const CRASH_ROWS_MAX = 262_144;

/**
 * The rows of `hearsay_actor_crashes_v1`. Only the loads and commits of alarms that have failed touch that table. Hosts of
 * earlier releases do not maintain it, so a row is valid only while its alarm has the row's `due_at`.
 */
export class CrashCounts {
  readonly #batcher: Batcher;
  /** The actors that may have a row. */
  readonly #known = new BoundedMap<string, true>(CRASH_ROWS_MAX);

  constructor(batcher: Batcher) {
    this.#batcher = batcher;
  }

  /** Returns a loaded alarm with its count. */
  async load(name: string, key: string, alarm: StoredAlarm, due: Due): Promise<StoredAlarm> {
    const row = await this.#batcher.run(LOAD_CRASHES, name, key, due);
    if (row) this.#known.set(idOf(name, key), true);
    return withCrashes(alarm, row && Number(row['due_at']) === alarm.dueAt ? Number(row['crashes']) : IMPLIED);
  }

  /** True if these changes must write or delete a row. */
  areChangedBy(name: string, changes: readonly Change[]): boolean {
    const mayHaveRow = (key: string): boolean => this.#known.size > 0 && this.#known.has(idOf(name, key));
    return changes.some(({ key, crashes }) => crashes !== null || mayHaveRow(key));
  }

  onCommit(name: string, changes: readonly Change[]): void {
    for (const { key, crashes } of changes) {
      if (crashes === null) this.#known.delete(idOf(name, key));
      else this.#known.set(idOf(name, key), true);
    }
  }
}

/** The count to store for an alarm, or null for no row. */
export function crashColumn(alarm: StoredAlarm | undefined): number | null {
  const crashes = alarm?.failures ? crashesOf(alarm) : undefined;
  return crashes === undefined || crashes === IMPLIED ? null : crashes;
}

function idOf(name: string, key: string): string {
  return JSON.stringify([name, key]);
}

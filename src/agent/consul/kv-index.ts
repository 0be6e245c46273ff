import type { ClusterMap } from '../../index.ts';
import type { Clock } from '../../util/clock.ts';
import { entriesBelow, readEntry } from '../services/kv-store.ts';
import { SortedKeys } from './sorted-keys.ts';

/**
 * Maximum number of deletions and late writes that are remembered by key. When an older one is forgotten, it raises the
 * index of all prefixes instead.
 */
const MARKS_MAX = 1024;

/**
 * Gives a prefix the index that it has in Consul: the highest ModifyIndex below it. That alone would miss deletions,
 * and writes of other agents that arrive out of order, so both are recorded as marks.
 */
export class KvIndex {
  keys = new SortedKeys();
  readonly #clock: Pick<Clock, 'wallMs'>;
  readonly #marks = new Map<string, number>();
  /** Changes before this index are not tracked by key. */
  #floor = 0;
  /** The index of the latest change of any key. */
  #latest = 0;

  constructor(clock: Pick<Clock, 'wallMs'>) {
    this.#clock = clock;
  }

  /** Reads the initial state. From now on, changed() must be called for every change. */
  begin(map: ClusterMap): void {
    const entries = entriesBelow(map, '');
    const times = entries.map(({ modifiedAt }) => modifiedAt);
    this.keys = new SortedKeys(entries.map(({ key }) => key));
    this.#floor = this.#latest = times.reduce((a, b) => Math.max(a, b), this.#clock.wallMs());
  }

  /** The ModifyIndex for a write at this agent. */
  get next(): number {
    return Math.max(this.#clock.wallMs(), this.#latest + 1);
  }

  changed(map: ClusterMap, key: string): void {
    const entry = readEntry(map, key);
    const modifiedAt = entry?.modifiedAt ?? 0;
    this.keys.set(key, entry !== undefined);
    this.#marks.delete(key);
    if (modifiedAt > this.#latest) {
      this.#latest = modifiedAt;
      return;
    }
    this.#latest = this.next;
    this.#marks.set(key, this.#latest);
    for (const [oldest, index] of this.#marks) {
      if (this.#marks.size <= MARKS_MAX) break;
      this.#marks.delete(oldest);
      this.#floor = index;
    }
  }

  /** As in Consul, a prefix without keys has the index of the whole store. */
  of(prefix: string, modifyIndexes: readonly number[]): number {
    if (modifyIndexes.length === 0) return this.#latest;
    let index = modifyIndexes.reduce((a, b) => Math.max(a, b), this.#floor);
    for (const [key, mark] of this.#marks) if (key.startsWith(prefix)) index = Math.max(index, mark);
    return index;
  }
}

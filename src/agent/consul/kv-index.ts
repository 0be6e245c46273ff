import type { Clock } from '../../core/util/clock.ts';
import { partitionPoint } from '../../core/util/search.ts';
import type { ClusterMap } from '../../index.ts';
import { entriesBelow, readEntry } from '../services/kv-store.ts';

/**
 * Maximum number of marks, which record deletions and out-of-order writes by key (see KvIndex). When the oldest mark is
 * evicted, we no longer know which key it was about. So the index of every prefix is raised to at least that mark's
 * index, and no client misses the change.
 */
const MARKS_MAX = 1024;

/** A sorted set of keys. The keys with a given prefix are adjacent, so listing them needs no scan of all keys. */
export class SortedKeys {
  readonly #keys: string[];

  /** `sorted` must be in order. */
  constructor(sorted: string[] = []) {
    this.#keys = sorted;
  }

  set(key: string, isPresent: boolean): void {
    const at = this.#firstFrom(key);
    if (isPresent === (this.#keys[at] === key)) return;
    if (isPresent) this.#keys.splice(at, 0, key);
    else this.#keys.splice(at, 1);
  }

  below(prefix: string): string[] {
    const from = this.#firstFrom(prefix);
    let end = from;
    while (this.#keys[end]?.startsWith(prefix)) end++;
    return this.#keys.slice(from, end);
  }

  #firstFrom(key: string): number {
    return partitionPoint(this.#keys.length, (i) => (this.#keys[i] as string) < key);
  }
}

/**
 * Computes the index of a key prefix for blocking queries. As in Consul, it is the highest ModifyIndex of the keys with
 * that prefix.
 *
 * The index must grow with every change. But the highest ModifyIndex does not grow when a key is deleted, or when
 * another agent's write arrives out of order. So each such change is recorded as a mark, which pairs the key with a
 * new, higher index. The index of a prefix also takes the marks of its keys into account.
 */
export class KvIndex {
  keys = new SortedKeys();
  readonly #clock: Pick<Clock, 'wallMs'>;
  readonly #marks = new Map<string, number>();
  /** The minimum index of every prefix. It covers older changes, for which we do not know the affected key. */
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

  /**
   * Returns the index of a prefix, given the ModifyIndex of each of its keys. As in Consul, a prefix without keys has
   * the index of the whole store.
   */
  of(prefix: string, modifyIndexes: readonly number[]): number {
    if (modifyIndexes.length === 0) return this.#latest;
    let index = modifyIndexes.reduce((a, b) => Math.max(a, b), this.#floor);
    for (const [key, mark] of this.#marks) if (key.startsWith(prefix)) index = Math.max(index, mark);
    return index;
  }
}

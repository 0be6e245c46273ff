import { BoundedMap } from '../../util/bounded-map.ts';
import { latin1 } from '../../util/bytes.ts';
import type { StateEntry } from '../reconcile/port.ts';
import { compareStamps } from './clock.ts';
import type { Dormant } from './store-types.ts';

/**
 * Tombstones that all live members have seen. They are kept separately, by key (Demers et al. 1987, §2.3:
 * dormant death certificates).
 */
export class DormantTombstones {
  /** By key as latin1, oldest first. */
  readonly #byKey: BoundedMap<string, Dormant>;

  constructor(max: number) {
    this.#byKey = new BoundedMap(max);
  }

  get size(): number {
    return this.#byKey.size;
  }

  [Symbol.iterator](): IterableIterator<[key: string, dormant: Dormant]> {
    return this.#byKey.entries();
  }

  /** Adds a tombstone. When there are too many, the oldest one is deleted. */
  keep(key: string, dormant: Dormant): void {
    this.#byKey.set(key, dormant);
  }

  /** Deletes those that were added before this time. */
  forget(beforeMs: number): void {
    for (const [key, { keptMs }] of this.#byKey) {
      if (keptMs >= beforeMs) break;
      this.#byKey.delete(key);
    }
  }

  /** True when the tombstone of the entry's key is later than the entry. */
  ends({ key, writer, timeMs, counter }: StateEntry): boolean {
    const dormant = this.#byKey.size === 0 ? undefined : this.#byKey.get(latin1(key));
    if (dormant === undefined) return false;
    const order = compareStamps(dormant, { timeMs, counter });
    return order > 0 || (order === 0 && dormant.writer > writer);
  }

  /** Removes and returns the tombstone of this key. */
  remove(key: Uint8Array): Dormant | undefined {
    if (this.#byKey.size === 0) return undefined;
    const id = latin1(key);
    const dormant = this.#byKey.get(id);
    if (dormant) this.#byKey.delete(id);
    return dormant;
  }
}

import { assert } from '../../../core/util/assert.ts';
import { BoundedMap } from '../../../core/util/bounded-map.ts';
import { latin1 } from '../../../core/util/bytes.ts';
import type { RangeSum, StateEntry } from '../reconcile/port.ts';
import type { Capacity } from './capacity.ts';
import { compareStamps } from './clock.ts';
import { PurgedTombstones } from './purged-tombstones.ts';
import { expiryOf, isOwnerWriter, KEY_SPACE } from './record.ts';
import type { RecordTable } from './record-table.ts';
import type { Dormant, StoreStats } from './store-types.ts';

/** The share of the tombstones that is collected when they exceed their budget. */
const EVICTED_SHARE = 0.1;

interface TombstoneStore {
  readonly table: RecordTable;
  readonly capacity: Capacity;
  readonly stats: StoreStats;
  readonly wallMs: number;
}

/**
 * Tombstones that all live members have seen. They are kept separately, by key (Demers et al. 1987, §2.3:
 * dormant death certificates).
 */
class DormantTombstones {
  /** The tombstones of deletions, by key as latin1, oldest first. */
  readonly deleted: BoundedMap<string, Dormant>;
  /**
   * The tombstones of expired values. They are kept briefly and separately, so that they cannot evict those of
   * deletions.
   */
  readonly expired: BoundedMap<string, Dormant>;

  constructor(max: number) {
    this.deleted = new BoundedMap(max);
    this.expired = new BoundedMap(max);
  }

  get size(): number {
    return this.deleted.size + this.expired.size;
  }

  /** Adds a tombstone. When there are too many, the oldest one is deleted. */
  keep(key: string, dormant: Dormant, hasExpired = false): void {
    (hasExpired ? this.expired : this.deleted).set(key, dormant);
  }

  /** Deletes the tombstones that were added before these times. */
  forget(deletedMs: number, expiredMs: number): void {
    forgetBefore(this.deleted, deletedMs);
    forgetBefore(this.expired, expiredMs);
  }

  /** The latest tombstone of the entry's key, if it is later than the entry. */
  endOf({ key, writer, timeMs, counter }: StateEntry): Dormant | undefined {
    if (this.size === 0) return undefined;
    const id = latin1(key);
    const [deleted, expired] = [this.deleted.get(id), this.expired.get(id)];
    const dormant = expired && (!deleted || compareStamps(expired, deleted) > 0) ? expired : deleted;
    if (dormant === undefined) return undefined;
    const order = compareStamps(dormant, { timeMs, counter });
    return order > 0 || (order === 0 && dormant.writer > writer) ? dormant : undefined;
  }

  remove(key: Uint8Array): void {
    if (this.size === 0) return;
    const id = latin1(key);
    this.deleted.delete(id);
    this.expired.delete(id);
  }
}

function forgetBefore(tombstones: Map<string, Dormant>, beforeMs: number): void {
  for (const [key, { keptMs }] of tombstones) {
    if (keptMs >= beforeMs) break;
    tombstones.delete(key);
  }
}

/**
 * The tombstones of a map, and what remains of them once they are collected. An expired value counts as a tombstone.
 * TombstoneCollector decides when they are collected.
 */
export class Tombstones {
  readonly dormants: DormantTombstones;
  readonly purged = new PurgedTombstones();
  /**
   * Decides whether this node keeps a dormant copy (see DormantTombstones) when it collects this key's tombstone. Set
   * by TombstoneCollector.
   */
  isKeptHere: (key: Uint8Array) => boolean = () => false;
  readonly #store: TombstoneStore;
  readonly #ended: ReadonlyMap<number, number>;
  readonly #drop: (slot: number) => void;

  /** `ended` maps each tombstone's slot to its time of deletion or expiry. `drop` removes a record from the store. */
  constructor(
    store: TombstoneStore,
    ended: ReadonlyMap<number, number>,
    drop: (slot: number) => void,
    dormantMax: number,
  ) {
    this.#store = store;
    this.#ended = ended;
    this.#drop = drop;
    this.dormants = new DormantTombstones(dormantMax);
  }

  get size(): number {
    return this.#ended.size;
  }

  /** The checksum (count and sum of fingerprints) of all tombstones whose deletion or expiry is not after `untilMs`. */
  sum(untilMs: number): RangeSum {
    const sum = { count: 0, low: 0, high: 0 };
    for (const [slot, endMs] of this.#ended) if (endMs <= untilMs) this.#store.table.addTo(sum, slot);
    return sum;
  }

  /** True when a value has expired after `sinceMs`. */
  hasExpiredSince(sinceMs: number): boolean {
    for (const [slot, endMs] of this.#ended)
      if (endMs > sinceMs && expiryOf(this.#store.table.read(slot).value) > 0) return true;
    return false;
  }

  /** Collects all tombstones whose deletion or expiry is not later than `untilMs`. */
  collectUntil(untilMs: number): void {
    for (const [slot, endMs] of this.#ended) {
      if (endMs > untilMs) continue;
      this.collect(slot);
      this.#store.stats.tombstonesCollected++;
    }
  }

  /**
   * Enforces the tombstones' budget by collecting the oldest ones early. A member that has not received such a
   * tombstone yet still learns of the deletion, in a state exchange.
   */
  bound(): void {
    const { capacity, stats } = this.#store;
    if (!capacity.isOverfull) return;
    const keptMax = (1 - EVICTED_SHARE) * this.size;
    for (const slot of this.#ended.keys()) {
      if (this.size <= keptMax && !capacity.isOverfull) return;
      this.collect(slot);
      stats.tombstonesCollected++;
    }
  }

  collect(slot: number): void {
    assert(this.#ended.has(slot), 'a value is collected as a tombstone');
    const { table } = this.#store;
    const { key, writer, sequence, timeMs, counter, value } = table.read(slot);
    // Keep no dormant copy if the record has a single owner, because no other node could reissue its tombstone. Such
    // records are those in a node's own namespace, and a node's part of a counter.
    const isOwned = isOwnerWriter(writer) || key[0] === KEY_SPACE.counter;
    if (!isOwned && this.isKeptHere(key))
      this.dormants.keep(latin1(key), { timeMs, counter, writer, keptMs: this.#store.wallMs }, expiryOf(value) > 0);
    this.purged.note(table.position(slot), timeMs);
    this.#drop(slot);
    table.log.collect(writer, sequence);
  }

  /**
   * True when we have seen both this write and a deletion of its key. Call table.find() for the key first, because this
   * method reads the hash position that find() leaves behind.
   */
  isObsolete({ writer, sequence, timeMs }: StateEntry): boolean {
    const { table } = this.#store;
    return this.purged.has(table.hash.position, timeMs) && table.log.isCovered(writer, sequence);
  }
}

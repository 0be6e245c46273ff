import { assert } from '../../../core/util/assert.ts';
import { checkCapacity, exceededLimit, type MapLimits, type MapSize } from './limits.ts';
import { KEY_SPACE, type RecordKey } from './record.ts';

/**
 * For records from other members, a replica multiplies its limits by this factor. Each member checks its writes only
 * against its own replica, so concurrent writes can together exceed the limits. Refusing them here would lose writes
 * that have already succeeded for their programs.
 */
export const REPLICA_SHARE = 2;
/** Overwrites may grow a full map up to this multiple of `totalBytes`. This leaves room for concurrent overwrites. */
const OVERWRITE_SHARE = 1.5;
/**
 * Tombstones have a separate budget. It allows as many tombstones as the limit `records`, and this share of the limit
 * `totalBytes`.
 */
const TOMBSTONE_BYTES_SHARE = 0.25;
/**
 * The minimum budget for tombstones. It lets even a map with small limits keep a tombstone until all members have it.
 */
const TOMBSTONES_MIN = 10_000;
const TOMBSTONE_BYTES_MIN = 4 << 20;
/**
 * The maximum number of horizon records. Each member has one, in which it publishes the checksum of its tombstones
 * (replication/tombstone-collector.ts).
 */
const HORIZONS_MAX = 65_536;

/**
 * Counts a map's records against its limits. Only live values count towards them, so tombstones and other bookkeeping
 * records never take the room of values.
 */
export class Capacity {
  readonly #limits: MapLimits;
  /** The number of values in each node's own namespace, by the namespace's `groupId`. */
  readonly #owned = new Map<string, number>();
  values = 0;
  #valueBytes = 0;
  #tombstones = 0;
  #tombstoneBytes = 0;
  #horizons = 0;
  /** The number of records that outlive their writer: all except those in KEY_SPACE.own and KEY_SPACE.horizon. */
  sharedRecords = 0;
  /** How many of `sharedRecords` are values, as opposed to tombstones. */
  sharedValues = 0;

  constructor(limits: MapLimits) {
    this.#limits = limits;
  }

  /** The number of values and tombstones. */
  get records(): number {
    return this.values + this.#tombstones;
  }

  /**
   * Returns the fraction of each limit that is in use. `ownRecords` is a limit per namespace, so `owner` (a groupKey())
   * selects the namespace.
   */
  usedBy(owner: RecordKey): MapSize {
    const { records, ownRecords, totalBytes } = this.#limits;
    return {
      records: this.values / records,
      ownRecords: (this.#owned.get(owner.groupId) ?? 0) / ownRecords,
      totalBytes: this.#valueBytes / totalBytes,
    };
  }

  /** True when the tombstones exceed their budget, in number or in bytes, so that some must be collected early. */
  get isOverfull(): boolean {
    const { records, totalBytes } = this.#limits;
    const bytesMax = Math.max(TOMBSTONE_BYTES_MIN, TOMBSTONE_BYTES_SHARE * totalBytes);
    return this.#tombstones > Math.max(TOMBSTONES_MIN, records) || this.#tombstoneBytes > bytesMax;
  }

  /** Counts a record that was added (1) or removed (-1). `hasEnded`: it is a tombstone, or has expired. */
  count(by: 1 | -1, key: RecordKey, bytes: number, hasEnded: boolean): void {
    const isShared = key.space !== KEY_SPACE.own && key.space !== KEY_SPACE.horizon;
    if (isShared) this.sharedRecords += by;
    if (hasEnded) {
      this.#tombstones += by;
      this.#tombstoneBytes += by * bytes;
    } else if (key.space === KEY_SPACE.horizon) this.#horizons += by;
    else {
      this.values += by;
      this.#valueBytes += by * bytes;
      if (isShared) this.sharedValues += by;
      else this.#countOwned(by, key.groupId);
    }
    assert(this.#valueBytes >= 0 && this.#tombstoneBytes >= 0, 'a map has released more bytes than it holds');
  }

  /** Throws ERR_MAP_LIMIT unless this node may add a value. */
  checkAddition(key: RecordKey, bytes: number): void {
    checkCapacity(this.#limits, this.#sizeWith(key, bytes));
  }

  /** Throws ERR_MAP_LIMIT unless this node may replace a value by one that is `bytes` longer. */
  checkGrowth(bytes: number): void {
    const totalBytes = this.#valueBytes + bytes;
    if (bytes > 0 && totalBytes > OVERWRITE_SHARE * this.#limits.totalBytes)
      checkCapacity(this.#limits, { records: 0, ownRecords: 0, totalBytes });
  }

  /** The name of the limit that a new value from another member would exceed; undefined when there is room for it. */
  refusalOf(key: RecordKey, bytes: number): keyof MapSize | undefined {
    if (key.space === KEY_SPACE.horizon) return this.#horizons < HORIZONS_MAX ? undefined : 'records';
    return exceededLimit(this.#limits, this.#sizeWith(key, bytes), REPLICA_SHARE);
  }

  #sizeWith(key: RecordKey, bytes: number): MapSize {
    const ownRecords = key.space === KEY_SPACE.own ? (this.#owned.get(key.groupId) ?? 0) + 1 : 0;
    return { ownRecords, records: this.values + 1, totalBytes: this.#valueBytes + bytes };
  }

  #countOwned(by: number, owner: string): void {
    const count = (this.#owned.get(owner) ?? 0) + by;
    if (count > 0) this.#owned.set(owner, count);
    else this.#owned.delete(owner);
  }
}

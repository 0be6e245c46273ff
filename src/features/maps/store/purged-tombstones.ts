import type { ByteWriter } from '../../../core/util/byte-writer.ts';
import { mixBits } from '../../../core/util/hash.ts';
import type { MessageReader } from '../reconcile/codec.ts';

/** Keys are hashed into 2^PLACE_BITS buckets, which this file calls "places". */
const PLACE_BITS = 14;
const PLACES = 1 << PLACE_BITS;

/**
 * Remembers when keys were deleted, after their tombstones have been collected.
 *
 * If a member has a record that we have seen (our "coverage", reconcile/port.ts) but no longer hold, we conclude that
 * the record was deleted. We tell the member so only if this table confirms a deletion. Otherwise a malicious member
 * could report false coverage to us, and so make us tell others to delete live records.
 *
 * To keep the table small, all keys in one hash bucket share one time. That is precise enough for a second check.
 */
export class PurgedTombstones {
  #deletedMs = new Float64Array(0);
  /** The buckets that hold a deletion time. */
  readonly #places: number[] = [];

  /** Notes that a key was deleted at this time. `position` is its position in the hash index. */
  note(position: number, timeMs: number): void {
    if (this.#deletedMs.length === 0) this.#deletedMs = new Float64Array(PLACES);
    const place = position >>> (32 - PLACE_BITS);
    if (this.#deletedMs[place] === 0 && timeMs > 0) this.#places.push(place);
    this.#deletedMs[place] = Math.max(this.#deletedMs[place] as number, timeMs);
  }

  /** True when this key, or another one in the same bucket, was deleted at this time or later. */
  has(position: number, timeMs: number): boolean {
    return timeMs <= (this.#deletedMs[position >>> (32 - PLACE_BITS)] ?? Number.NEGATIVE_INFINITY);
  }

  /** A u32 that is equal for equal deletion histories. */
  get checksum(): number {
    let sum = 0;
    for (const [place, timeMs] of this) sum = mixBits(mixBits(sum ^ place) ^ timeMs);
    return sum >>> 0;
  }

  /** Yields each used bucket ("place") with its latest deletion time, in bucket order. */
  *[Symbol.iterator](): IterableIterator<[place: number, timeMs: number]> {
    const deletedMs = this.#deletedMs;
    for (const place of Uint16Array.from(this.#places).sort()) yield [place, deletedMs[place] as number];
  }

  /** Merges the deletion times from a snapshot or from another member. Bucket numbers out of range are ignored. */
  restore(purged: Iterable<readonly [place: number, timeMs: number]>): void {
    for (const [place, timeMs] of purged) if (place < PLACES) this.note(place << (32 - PLACE_BITS), timeMs);
  }
}

export function writePurged(out: ByteWriter, purged: Iterable<readonly [place: number, timeMs: number]>): void {
  const all = [...purged];
  out.varint(all.length);
  for (const [place, timeMs] of all) {
    out.varint(place);
    out.varint(timeMs);
  }
}

export function readPurged(input: MessageReader): [place: number, timeMs: number][] {
  const purged: [number, number][] = [];
  for (let left = input.count(2); left > 0 && input.refused === undefined; left--)
    purged.push([input.varint(), input.varint()]);
  return purged;
}

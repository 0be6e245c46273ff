import { mixBits } from '../../util/hash.ts';
import type { MessageReader, MessageWriter } from '../reconcile/codec.ts';

/** The number of buckets ("places") for keys, as a power of two. */
const PLACE_BITS = 14;
const PLACES = 1 << PLACE_BITS;

/**
 * Remembers the deletion times of keys whose tombstones have been collected. We tell a member that its record was
 * deleted only if this table confirms a deletion. Coverage alone (the writes that we have seen, reconcile/port.ts) is
 * not enough: by reporting false coverage to us, a malicious member could make us tell others to delete live records.
 *
 * To keep the table small, all keys in one hash bucket share one time. That is precise enough, because the table is
 * only a second check, for writes that this node covers.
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

  /** The places with their times. */
  *[Symbol.iterator](): IterableIterator<[place: number, timeMs: number]> {
    const deletedMs = this.#deletedMs;
    for (const place of Uint16Array.from(this.#places).sort()) yield [place, deletedMs[place] as number];
  }

  /** Adds the deletion history of a snapshot or of another member. Invalid places are ignored. */
  restore(purged: Iterable<readonly [place: number, timeMs: number]>): void {
    for (const [place, timeMs] of purged) if (place < PLACES) this.note(place << (32 - PLACE_BITS), timeMs);
  }
}

export function writePurged(out: MessageWriter, purged: Iterable<readonly [place: number, timeMs: number]>): void {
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

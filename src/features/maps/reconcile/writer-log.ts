import { partitionPoint } from '../../../core/util/search.ts';
import type { StateHash } from './hashes.ts';
import type { RangeSum, WriterLogView, WriterVersion } from './port.ts';
import { SequenceList } from './sequence-list.ts';

/**
 * Maximum number of runs in a writer's `ahead` list, which holds the sequence numbers that we have seen beyond a gap
 * (WriterVersion in port.ts). Further runs are forgotten, and recovered from the stored records when gaps have closed.
 */
const AHEAD_MAX = 256;

/**
 * Limits the number of writers, which a member could otherwise invent without bound. At the limit, cover() ignores
 * unknown writers. A new writer is then added only when we store one of its records.
 */
const WRITERS_MAX = 65_536;

/**
 * `isGappy` becomes true when the sequences that we have seen of one writer have this many gaps (runs in `ahead`). The
 * value is below AHEAD_MAX, and below the number of runs that a digest can list (RUNS_MAX in scuttlebutt.ts).
 */
export const GAPS_MAX = 200;

const NO_RUNS: number[] = [];

/** One writer's stored records, and which of its sequence numbers we have seen (see WriterVersion). */
class Writer extends SequenceList {
  readonly name: string;
  max = 0;
  gc = 0;
  ahead = NO_RUNS;
  /** Runs above this sequence were forgotten; 0 when none were. */
  forgottenAfter = 0;
  /**
   * The two signed 32-bit halves of the hash of this writer's version, as last added to WriterLog's `sum`. Both are 0
   * when the writer is not part of that sum.
   */
  low = 0;
  high = 0;
  /** The two signed 32-bit halves of the hash of `name`. Both are 0 until the hash is first needed. */
  nameLow = 0;
  nameHigh = 0;
  isDirty = false;

  constructor(name: string) {
    super();
    this.name = name;
  }

  get version(): WriterVersion {
    return { writer: this.name, max: this.max, gc: this.gc, ahead: this.ahead };
  }
}

/**
 * Indexes records by writer and sequence number, and tracks which sequence numbers of each writer the store has seen,
 * or "covers" (WriterVersion in port.ts). Rumors arrive in any order, so numbers beyond a gap are remembered as ranges
 * ("runs") until the gap is filled.
 *
 * This corresponds to max(map) in van Renesse et al. 2008, and to the max and gc versions in chitchat.
 */
export class WriterLog implements WriterLogView {
  readonly #sum: RangeSum = { count: 0, low: 0, high: 0 };
  /**
   * The writers whose version has changed since the sum was last read. They are hashed at the next read, so a million
   * writes of one writer cost only one hash.
   */
  readonly #dirty: Writer[] = [];
  readonly #hash: StateHash;
  readonly #writers = new Map<string, Writer>();
  readonly #gappy = new Set<string>();
  #lastName: string | undefined;
  #last: Writer | undefined;

  constructor(hash: StateHash) {
    this.#hash = hash;
  }

  get writers(): number {
    return this.#writers.size;
  }

  get sum(): RangeSum {
    for (const writer of this.#dirty) {
      this.#count(writer, -1);
      // A writer whose first write we have not seen is left out of the sum.
      const isEmpty = writer.max === 0;
      if (!isEmpty) this.#hashVersion(writer);
      writer.low = isEmpty ? 0 : this.#hash.low | 0;
      writer.high = isEmpty ? 0 : this.#hash.high | 0;
      this.#count(writer, 1);
      writer.isDirty = false;
    }
    this.#dirty.length = 0;
    return this.#sum;
  }

  get isGappy(): boolean {
    return this.#gappy.size > 0;
  }

  version(writer: string): WriterVersion | undefined {
    return this.#find(writer)?.version;
  }

  names(): IterableIterator<string> {
    return this.#writers.keys();
  }

  versions(): WriterVersion[] {
    const versions: WriterVersion[] = [];
    for (const writer of this.#writers.values()) versions.push(writer.version);
    return versions;
  }

  countAfter(writer: string, after: number): number {
    return this.#find(writer)?.countAfter(after) ?? 0;
  }

  visitAfter(writer: string, after: number, visit: (sequence: number, slot: number) => boolean): void {
    this.#find(writer)?.visitAfter(after, visit);
  }

  /** The slot of a write; -1 when the store does not have it. */
  slotOf(writer: string, sequence: number): number {
    return this.#find(writer)?.get(sequence) ?? -1;
  }

  /** Indexes a stored record, without marking it as seen (cover() does that). Returns the interned writer name. */
  add(name: string, sequence: number, slot: number): string {
    const writer = this.#writer(name);
    writer.set(sequence, slot);
    return writer.name;
  }

  /**
   * Removes a record that was deleted or replaced. Returns false unless this writer and sequence map to `slot`. The
   * slot is checked because two records can have the same writer and sequence: a member that is malicious or has lost
   * its state may reuse them.
   */
  remove(writer: string, sequence: number, slot: number): boolean {
    const list = this.#find(writer);
    return list?.get(sequence) === slot && list.delete(sequence);
  }

  /** True when this write, or one that replaces it, was accepted here. */
  isCovered(writer: string, sequence: number): boolean {
    const known = this.#find(writer);
    if (!known) return false;
    if (sequence <= known.max) return true;
    return sequence >= (known.ahead[runAt(known.ahead, sequence)] ?? Infinity);
  }

  /**
   * Marks the sequence numbers (from, to] of the writer `name` as seen. For a single write, call `cover(name, sequence
   * - 1, sequence)`.
   */
  cover(name: string, from: number, to: number): void {
    if (this.#writers.size >= WRITERS_MAX && !this.#writers.has(name)) return;
    const writer = this.#writer(name);
    if (to <= writer.max || to <= from) return;
    if (writer.ahead.length === 0 && from <= writer.max) {
      this.#become(writer, to);
      return;
    }
    if (writer.ahead === NO_RUNS) writer.ahead = [];
    const { ahead } = writer;
    // A full comparison brings the records in random order, so most of them lie beyond the runs that are kept.
    if (ahead.length === 2 * AHEAD_MAX && from > (ahead[2 * AHEAD_MAX - 1] as number)) {
      writer.forgottenAfter = Math.min(writer.forgottenAfter || from, from);
      return;
    }
    let first = from + 1;
    let last = to;
    // Insert the range [first, last] into the sorted ranges of `ahead`, merging it with those that it overlaps or
    // touches.
    const at = runAt(ahead, first - 1);
    let end = at;
    for (; end < ahead.length && (ahead[end] as number) <= last + 1; end += 2) {
      first = Math.min(first, ahead[end] as number);
      last = Math.max(last, ahead[end + 1] as number);
    }
    ahead.splice(at, end - at, first, last);
    let { max } = writer;
    while (ahead.length > 0 && (ahead[0] as number) <= max + 1) {
      max = Math.max(max, ahead[1] as number);
      ahead.splice(0, 2);
    }
    if (ahead.length > 2 * AHEAD_MAX) {
      ahead.length = 2 * AHEAD_MAX;
      const kept = ahead.at(-1) as number;
      writer.forgottenAfter = Math.min(writer.forgottenAfter || kept, kept);
    }
    if (ahead.length >= 2 * GAPS_MAX) this.#gappy.add(name);
    else this.#gappy.delete(name);
    if (max > writer.max) this.#become(writer, max);
    if (writer.forgottenAfter > 0 && ahead.length < 2 * GAPS_MAX) this.#recover(writer);
  }

  /** Once a writer is not gappy, exchanges trust its version, and would send all records of forgotten runs again. */
  #recover(writer: Writer): void {
    const after = Math.max(writer.max, writer.forgottenAfter);
    writer.forgottenAfter = 0;
    let [from, to] = [after, after];
    writer.visitAfter(after, (sequence) => {
      if (sequence > to + 1) {
        this.cover(writer.name, from, to);
        from = sequence - 1;
      }
      to = sequence;
      return writer.forgottenAfter === 0;
    });
    if (writer.forgottenAfter === 0) this.cover(writer.name, from, to);
    else writer.forgottenAfter = Math.min(writer.forgottenAfter, from);
  }

  /**
   * Notes that we have collected the tombstone that this writer wrote with the sequence `gc`. It marks that one write
   * as seen (covered). It also raises the writer's `gc` field, which says that any of its tombstones up to that
   * sequence may have been collected. That field never decreases.
   */
  collect(name: string, gc: number): void {
    this.cover(name, gc - 1, gc);
    const writer = this.#writer(name);
    writer.gc = Math.max(writer.gc, gc);
  }

  /**
   * Forgets a writer that has no stored records, including its coverage, so that all its writes count as unseen again.
   * Returns false when the writer is unknown or still has records.
   */
  forget(name: string): boolean {
    const writer = this.#writers.get(name);
    if (!writer || writer.length > 0) return false;
    this.#become(writer, 0);
    this.#writers.delete(name);
    this.#lastName = undefined;
    this.#gappy.delete(name);
    return true;
  }

  /** Caches the last writer: a record is looked up several times in a row, and a writer's records arrive together. */
  #find(name: string): Writer | undefined {
    if (name !== this.#lastName) {
      this.#lastName = name;
      this.#last = this.#writers.get(name);
    }
    return this.#last;
  }

  #writer(name: string): Writer {
    const known = this.#find(name);
    if (known) return known;
    const writer = new Writer(name);
    this.#writers.set(name, writer);
    this.#last = writer;
    return writer;
  }

  #become(writer: Writer, max: number): void {
    writer.max = max;
    if (writer.isDirty) return;
    writer.isDirty = true;
    this.#dirty.push(writer);
  }

  #hashVersion(writer: Writer): void {
    const hash = this.#hash;
    if (writer.nameLow === 0 && writer.nameHigh === 0) {
      hash.ofName(writer.name);
      writer.nameLow = hash.low | 0;
      writer.nameHigh = hash.high | 0;
    }
    hash.ofVersion(writer.nameLow, writer.nameHigh, writer.max);
  }

  #count({ low, high }: Writer, sign: 1 | -1): void {
    if (low === 0 && high === 0) return;
    const sum = this.#sum;
    const added = sum.low + sign * (low >>> 0);
    sum.count += sign;
    sum.high = (sum.high + sign * high + Math.floor(added / 4294967296)) >>> 0;
    sum.low = added >>> 0;
  }
}

/** Index of the first run that does not end before `sequence`. */
function runAt(ahead: readonly number[], sequence: number): number {
  return 2 * partitionPoint(ahead.length >>> 1, (i) => (ahead[2 * i + 1] as number) < sequence);
}

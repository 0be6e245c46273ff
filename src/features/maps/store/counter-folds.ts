import { ByteWriter } from '../../../core/util/byte-writer.ts';
import { bytesOf, latin1, textOf } from '../../../core/util/bytes.ts';
import { MessageReader } from '../reconcile/codec.ts';
import type { StateEntry } from '../reconcile/port.ts';
import { decodeValue, KEY_SPACE, parseKey, type RecordKey, recordKey } from './record.ts';
import { KIND } from './record-table.ts';
import type { OwnRecords } from './restamper.ts';

/**
 * A counter is folded (see CounterFolds) only when at least this many of its parts have not been written for the
 * retention time. A counter with fewer such parts keeps them all, so folding can never make its value inexact.
 */
export const FOLDED_MIN = 32;
/** Lower bound on how long a counter's per-process records (parts) are kept, ms. It overrides `retentionMs`. */
const KEPT_MS_MIN = 3_600_000;
const FOLD_SUFFIX = '.fold';

/** A counter's totals: `up` is the sum of its increments, and `down` the sum of its decrements. */
export interface Sums {
  readonly up: number;
  readonly down: number;
}

/** The sums of all parts of a counter that were last written up to `untilMs`. */
interface Fold extends Sums {
  readonly untilMs: number;
  /** How many times `untilMs` had to be moved back because the clocks went back. */
  readonly resets: number;
  /** The key of the record that stores this fold, as latin1. */
  readonly key: string;
}

/**
 * Bounds the number of records of counters. Each process adds to its own record, called a part. Parts that have not
 * been written for the retention time are replaced by one record with their sum, called a fold. A fold includes all
 * parts up to a certain time, so a later fold includes everything in an earlier one. Any member may therefore make a
 * fold, even during a partition: the latest fold wins everywhere, and all members end up dropping the same parts.
 */
export class CounterFolds {
  readonly #store: OwnRecords;
  /** How long the parts of a counter are kept before they may be folded, ms. */
  readonly keptMs: number;
  /** The fold that is in effect for each counter, by the counter's name as latin1. */
  readonly #folds = new Map<string, Fold>();
  /** The key of the record (part) that holds this process's increments, by the counter's name as latin1. */
  readonly #ownKeys = new Map<string, Uint8Array>();

  constructor(store: OwnRecords, retentionMs: number) {
    this.#store = store;
    this.keptMs = Math.max(KEPT_MS_MIN, retentionMs);
  }

  /**
   * Returns the key of the record (part) for our next increment of this counter. If our part has not been written for
   * half of `keptMs`, we start a new one, so that we never write to a part that another member may be folding.
   */
  ownKey(name: Uint8Array): Uint8Array {
    const store = this.#store;
    const { writer, sequence } = store.nextWrite(KEY_SPACE.counter);
    const known = this.#ownKeys.get(latin1(name));
    const slot = known ? store.table.find(known) : -1;
    if (known && slot >= 0 && store.table.timeMs(slot) > store.wallMs - this.keptMs / 2) return known;
    const key = recordKey(KEY_SPACE.counter, name, bytesOf(known ? `${writer}.${sequence.toString(36)}` : writer));
    this.#ownKeys.set(latin1(name), key);
    return key;
  }

  /** True when this record of a counter is already included in a compacted sum (a fold) of this replica. */
  contains(entry: StateEntry, { group, rest }: RecordKey): boolean {
    const fold = this.#folds.get(latin1(group));
    if (fold === undefined || entry.kind !== KIND.value) return false;
    const other = foldOf(entry, rest);
    if (other) return other.key !== fold.key && compareFolds(other, fold) < 0;
    return entry.timeMs <= fold.untilMs && this.#isPlausible(fold);
  }

  /**
   * Call this when a record of a counter was stored. If it is a fold, returns the slots of the records that the fold
   * makes redundant.
   */
  note(entry: StateEntry, { group, rest }: RecordKey): number[] {
    const fold = foldOf(entry, rest);
    if (fold === undefined) return [];
    this.#folds.set(latin1(group), fold);
    return this.#store.group(KEY_SPACE.counter, group).filter((slot) => {
      const held = this.#store.read(slot);
      return this.contains(held, parseKey(held.key) as RecordKey);
    });
  }

  /**
   * Folds each counter that has enough parts older than the retention time. `knownMs` is the time up to which we have
   * all writes.
   */
  fold(knownMs: number): void {
    const store = this.#store;
    for (const name of store.groupsOf(KEY_SPACE.counter)) {
      const before = this.#folds.get(latin1(name));
      const isReset = before !== undefined && !this.#isPlausible(before);
      const slots = store.group(KEY_SPACE.counter, name);
      if (slots.length < FOLDED_MIN && !isReset) continue;
      const untilMs = Math.max(0, knownMs - this.keptMs);
      let { up, down } = before ?? { up: 0, down: 0 };
      let count = 0;
      for (const slot of slots) {
        const { key, timeMs } = store.read(slot);
        const payload = store.valueAt(slot)?.payload;
        if (!payload || timeMs > untilMs || latin1(key) === before?.key) continue;
        const sums = readSums(payload);
        [up, down, count] = [up + sums.up, down + sums.down, count + 1];
      }
      if (count < FOLDED_MIN && !isReset) continue;
      const key = recordKey(KEY_SPACE.counter, name, bytesOf(store.nextWrite(KEY_SPACE.counter).writer + FOLD_SUFFIX));
      store.overwrite(key, writeSums({ up, down }, untilMs, (before?.resets ?? 0) + Number(isReset)));
    }
  }

  /**
   * False when the clocks have gone back so far that a new part could get a timestamp before the fold's `untilMs`. It
   * would then wrongly count as included in the fold.
   */
  #isPlausible({ untilMs }: Fold): boolean {
    return untilMs <= this.#store.wallMs - this.keptMs / 2;
  }
}

/** Extracts the writer's id from the key of a counter's record. `rest` is the key after the counter's name. */
export function writerOfPart(rest: Uint8Array): string {
  return textOf(rest).replace(/\.[0-9a-z]+$/, '');
}

/** Encodes the sums as the payload of a counter's record. For a fold, `more` is its `untilMs` and `resets`. */
export function writeSums({ up, down }: Sums, ...more: readonly number[]): Uint8Array {
  const out = new ByteWriter(32);
  for (const number of [up, down, ...more]) out.varint(Math.min(Number.MAX_SAFE_INTEGER, number));
  return out.toBytes();
}

/** Decodes the sums of a part. They are zero when the payload is invalid. */
export function readSums(payload: Uint8Array): Sums {
  const input = new MessageReader(payload);
  const sums = { up: input.varint(), down: input.varint() };
  return input.refused === undefined ? sums : { up: 0, down: 0 };
}

function foldOf({ key, kind, value }: StateEntry, rest: Uint8Array): Fold | undefined {
  const payload = kind === KIND.value && textOf(rest).endsWith(FOLD_SUFFIX) && decodeValue(value)?.payload;
  if (!payload) return undefined;
  const input = new MessageReader(payload);
  const [up, down, untilMs, resets] = [input.varint(), input.varint(), input.varint(), input.varint()];
  return input.isComplete() ? { up, down, untilMs, resets, key: latin1(key) } : undefined;
}

function compareFolds(a: Fold, b: Fold): number {
  return a.resets - b.resets || a.untilMs - b.untilMs || (a.key < b.key ? -1 : 1);
}

import type { ReconcileStore, StateEntry } from '../reconcile/port.ts';
import { compareStamps, type HybridClock, type Stamp } from './clock.ts';
import type { OwnWriters } from './own-writers.ts';
import { latestSeen } from './precedence.ts';
import {
  copyEntry,
  decodeValue,
  mayWrite,
  nodeOf,
  parseKey,
  type RecordKey,
  type RecordValue,
  type Space,
} from './record.ts';
import { KIND, type RecordTable } from './record-table.ts';

/**
 * How long we wait for a record's writer to correct its timestamp before we do so ourselves, ms. We may hold an
 * outdated version of the record, and giving that version a new timestamp would overwrite the latest one. The wait
 * gives the latest version time to reach us.
 */
const WRITER_FIRST_MS = 10_000;

/** The part of a MapStore that is needed by the components that rewrite this node's own records. */
export interface OwnRecords extends Pick<ReconcileStore, 'apply'> {
  readonly node: string;
  readonly wallMs: number;
  readonly clock: HybridClock;
  readonly table: RecordTable;
  all(): Iterable<number>;
  group(space: Space, group: Uint8Array): number[];
  groupsOf(space: Space): Uint8Array[];
  read(slot: number): StateEntry;
  valueAt(slot: number): RecordValue | undefined;
  nextWrite(space: Space): { readonly writer: string; readonly sequence: number };
  overwrite(key: Uint8Array, payload: Uint8Array): void;
  rewrite(slot: number, stamp?: Stamp): void;
}

/**
 * Keeps a node's writes from being lost when its time jumps. A record with a wrong timestamp would be refused by other
 * members, or would lose against older writes. So such a record is restamped: it is written again, with the time that
 * the original write should have had.
 *
 * A jump can be reported during any read of the clock. It is only noted at that point, and repair() handles it later.
 */
export class Restamper {
  readonly #store: OwnRecords;
  readonly #writers: OwnWriters;
  /**
   * Set while our time is unconfirmed: at the start, and after the machine's clock has jumped. For each of our writer
   * names, it holds the last sequence number used before that point. Later writes may have wrong stamps.
   */
  #trusted: ReadonlyMap<string, number> | undefined = new Map();
  /**
   * A jump of our time by `byMs`, which repair() has yet to handle.
   *
   * If a vote of the other members has shown that our time was behind, `trusted` is the value of `#trusted` at that
   * moment. Our writes with higher sequence numbers were stamped too early, and repair() moves them forward by `byMs`.
   */
  #pending: { readonly byMs: number; readonly trusted: ReadonlyMap<string, number> | undefined } | undefined;
  /**
   * True when a restored snapshot had records stamped in the future. Either those stamps or our time is wrong, so their
   * repair waits until the members have voted on the time (cluster-clock.ts).
   */
  #hasRestoredAhead = false;
  /**
   * The entries that defend() has deferred, by slot, the oldest first. They are kept because other members may not send
   * them again.
   */
  readonly #deferred = new Map<number, { readonly entry: StateEntry; readonly dueMs: number }>();

  constructor(store: OwnRecords, writers: OwnWriters) {
    this.#store = store;
    this.#writers = writers;
  }

  /** True while repair() or tick() has something left to do. */
  get hasWork(): boolean {
    return this.#pending !== undefined || this.#deferred.size > 0;
  }

  /** Call this when the machine's clock has jumped. */
  doubt(): void {
    this.#trusted = this.#writers.sequences();
  }

  /**
   * Call this when our time has jumped. `isVoted` is true when a vote of the other members has shown that it was wrong.
   */
  step(byMs: number, isVoted: boolean): void {
    const trusted = isVoted && byMs > 0 ? this.#trusted : undefined;
    this.#pending = { byMs: byMs + (this.#pending?.byMs ?? 0), trusted };
  }

  /**
   * Call this when the members' vote on the time (cluster-clock.ts) is over. `isConfirmed` is true when at least one
   * member has answered, so that our time can be trusted again.
   */
  settle(isConfirmed: boolean): void {
    if (isConfirmed) this.#trusted = undefined;
    if (this.#hasRestoredAhead) this.#pending ??= { byMs: 0, trusted: undefined };
    this.#hasRestoredAhead = false;
  }

  noteRestoredAhead(): void {
    if (this.#trusted === undefined) this.#pending ??= { byMs: 0, trusted: undefined };
    else this.#hasRestoredAhead = true;
  }

  /** Rewrites those of our records that have a wrong stamp. Stamps after `limitMs` are in the future. */
  repair(wallMs: number, limitMs: number): void {
    const store = this.#store;
    if (this.#pending === undefined && store.clock.timeMs <= limitMs) return;
    const { byMs = 0, trusted } = this.#pending ?? {};
    this.#pending = undefined;
    if (store.clock.timeMs > limitMs) store.clock.reset();
    const wrong: [slot: number, stamp: Stamp][] = [];
    for (const slot of store.all()) {
      const entry = store.read(slot);
      const { writer, timeMs, counter } = entry;
      const isOfThisBoot = this.#writers.has(writer);
      const isAhead = timeMs > limitMs;
      if (!isAhead) store.clock.observe(entry);
      const isDoubted = trusted && entry.sequence > (trusted.get(writer) ?? 0) && !isDerived(entry);
      const isBehind = isOfThisBoot && (isDoubted || (byMs > 0 && compareStamps(latestSeen(entry), entry) > 0));
      const isDue = isAhead ? isOfThisBoot || !this.#hasRestoredAhead : isBehind;
      if (isDue && this.isOurs(entry)) wrong.push([slot, { timeMs: Math.min(wallMs, timeMs + byMs), counter }]);
    }
    for (const [slot, stamp] of wrong) if (store.table.has(slot)) store.rewrite(slot, stamp);
  }

  /** True when we wrote this record, in this process or an earlier one, and may write it again. */
  isOurs(entry: StateEntry): boolean {
    return nodeOf(entry.writer) === this.#store.node && this.#mayRewrite(entry);
  }

  /**
   * Returns true when the stored record `held` must be kept, although the incoming `entry` has a later stamp. This
   * happens when `entry` was written first, and a clock jumped back before `held` was written.
   *
   * `held` then needs a new stamp. If it is ours, we restamp it at once. Otherwise we defer `entry`, and give the
   * writer of `held` WRITER_FIRST_MS to restamp it.
   */
  defend(nowMs: number, slot: number, held: StateEntry, entry: StateEntry): boolean {
    if (!this.#precedes(entry, held)) return false;
    const deferred = this.#deferred.get(slot) ?? { entry: copyEntry(entry), dueMs: nowMs + WRITER_FIRST_MS };
    if (!this.isOurs(held) && nowMs < deferred.dueMs) this.#deferred.set(slot, deferred);
    else if (this.#mayRewrite(held)) {
      this.#store.clock.observe(entry);
      this.#store.rewrite(slot);
    } else return false;
    return true;
  }

  /** Applies each deferred entry whose wait is over, unless the stored record's writer has restamped it meanwhile. */
  tick(nowMs: number): void {
    for (const [slot, { entry, dueMs }] of this.#deferred) {
      if (nowMs < dueMs) return;
      if (this.#store.table.find(entry.key) === slot) this.#store.apply(nowMs, [entry], []);
      this.#deferred.delete(slot);
    }
  }

  #precedes(entry: StateEntry, held: StateEntry): boolean {
    const seen = latestSeen(held);
    if (compareStamps(seen, held) <= 0 || compareStamps(seen, entry) < 0) return false;
    if (entry.writer === held.writer) return entry.sequence < held.sequence;
    if (this.#store.table.log.isCovered(entry.writer, entry.sequence)) return true;
    // Ignore `seen`, the latest stamp that the writer of `held` had seen, if it lies in the future. It then came from a
    // clock that was ahead, and says nothing about the order of later writes.
    return seen.timeMs <= this.#store.wallMs && compareStamps(latestSeen(entry), entry) === 0;
  }

  #mayRewrite({ key, kind }: StateEntry): boolean {
    const parsed = parseKey(key) as RecordKey;
    return mayWrite(parsed, this.#store.nextWrite(parsed.space).writer, kind === KIND.tombstone);
  }
}

/**
 * True for the tombstone of an expired value, and for a dormant tombstone that was reactivated. The stamp of either is
 * taken from an earlier write, and not from our clock.
 */
function isDerived({ kind, value }: StateEntry): boolean {
  return kind === KIND.tombstone && decodeValue(value)?.base.timeMs === 0;
}

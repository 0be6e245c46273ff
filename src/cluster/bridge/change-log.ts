import type { MemberTable } from '../../core/kernels/contract.ts';
import { nextCopy } from '../../core/kernels/js/row-copier.ts';
import { ROW_COPY } from '../../core/kernels/layout.ts';
import type { MemberLog } from '../../core/protocol/base/config.ts';
import { type GossipEvent, ROW_EVENTS, type RowEventName } from '../../core/protocol/base/types.ts';
import { bytesOfCopies, MemberRow } from '../members/member-row.ts';

/** Maximum number of changes in a run (see Changes). The program's thread decodes a run at once, in about a ms. */
export const RUN_CHANGES = 1024;
/**
 * The normal size of the buffer, in words: enough for one run (see Changes) of typical members. If the buffer has grown
 * beyond this, the excess is freed after use.
 */
const WORDS_KEPT = 64 * RUN_CHANGES;

/**
 * A run: consecutive events about members, stored as copies of their rows. In this form they cross to the program's
 * thread.
 */
export interface Changes {
  readonly type: 'changes';
  readonly count: number;
  readonly words: Int32Array;
}

export type RuntimeEvent = GossipEvent | Changes;

/** Records the engine's events about members as bytes, so that the engine's thread allocates no objects for them. */
export class ChangeLog implements MemberLog {
  #table!: MemberTable;
  #words = new Int32Array(WORDS_KEPT);
  #end = 0;
  /** The member slots of pending events, all of one type. A single kernel call will copy their rows. */
  readonly #noted = new Int32Array(256);
  #notedCount = 0;
  #notedType: RowEventName = 'join';
  /**
   * A run is a batch of consecutive member records for the program's thread (see Changes). The current one occupies
   * #words from #runAt up to #at. next() extends it as the engine reports events, and takeRun() removes it.
   */
  #runAt = 0;
  #at = 0;
  #count = 0;
  found: MemberRow | undefined;

  attach(table: MemberTable): void {
    this.#table = table;
  }

  append(type: RowEventName, slot: number): void {
    if (type !== this.#notedType || this.#notedCount === this.#noted.length) this.copy();
    this.#notedType = type;
    this.#noted[this.#notedCount++] = slot;
  }

  appendAll(type: RowEventName, slots: Int32Array): void {
    this.copy();
    this.#copy(type, slots);
  }

  copy(): void {
    if (this.#notedCount > 0) this.#copy(this.#notedType, this.#noted.subarray(0, this.#notedCount));
    this.#notedCount = 0;
  }

  #copy(type: RowEventName, slots: Int32Array): void {
    const end = this.#table.copyRows(ROW_EVENTS.indexOf(type), slots, this.#words, this.#end);
    if (end >= 0) {
      this.#end = end;
      return;
    }
    const words = new Int32Array(-2 * end);
    words.set(this.#words);
    this.#words = words;
    this.#copy(type, slots);
  }

  get isRunFull(): boolean {
    return this.#count >= RUN_CHANGES;
  }

  /** The event type of the next record that next() will add to the current batch. */
  get nextType(): RowEventName {
    return ROW_EVENTS[this.#words[this.#at + ROW_COPY.type] as number] as RowEventName;
  }

  /**
   * Adds up to `count` logged records to the current run, which is the next batch for the program's thread. Returns the
   * number added. With `isWanted`, it adds one record and stores its member in `found`.
   */
  next(count: number, isWanted: boolean): number {
    const words = this.#words;
    const most = Math.min(count, RUN_CHANGES - this.#count);
    let at = this.#at;
    let done = 0;
    let found: MemberRow | undefined;
    for (; done < most && found === undefined; done++) {
      const end = nextCopy(words, at);
      if (isWanted) {
        const copy = words.slice(at, end);
        found = new MemberRow(copy, bytesOfCopies(copy), 0);
      }
      at = end;
    }
    this.found = found;
    this.#at = at;
    this.#count += done;
    return done;
  }

  /**
   * Returns the records collected by next() as one batch, and starts a new batch. Returns undefined if there are none.
   */
  takeRun(): Changes | undefined {
    if (this.#count === 0) return undefined;
    const run = { type: 'changes', count: this.#count, words: this.#words.slice(this.#runAt, this.#at) } as const;
    if (this.#at === this.#end) {
      if (this.#words.length > WORDS_KEPT) this.#words = new Int32Array(WORDS_KEPT);
      this.#end = 0;
      this.#at = 0;
    }
    this.#runAt = this.#at;
    this.#count = 0;
    return run;
  }
}

/** Decodes a batch of packed member changes into plain event objects, which can be cloned. */
export function eventsOfRun({ words }: Changes): GossipEvent[] {
  const bytes = bytesOfCopies(words);
  const events: GossipEvent[] = [];
  for (let at = 0; at < words.length; at = nextCopy(words, at)) {
    const type = ROW_EVENTS[words[at + ROW_COPY.type] as number] as RowEventName;
    events.push({ type, member: new MemberRow(words, bytes, at).toInfo() });
  }
  return events;
}

import { bytesEqual } from '../../core/util/bytes.ts';
import type { MapChange } from './map-change.ts';

/** A key is busy beyond this many changes. Fewer may be the stages of one record, each of which a reader wants. */
export const CHANGES_PER_KEY = 4;

interface Entry {
  readonly id: string;
  readonly serial: number;
  change: MapChange;
  before: Entry | undefined;
  after: Entry | undefined;
}

/**
 * The changes that wait for a reader that is behind. A change that is skipped passes its `previous` to the next one of
 * its key. The others keep their order, so they still add up to the state.
 */
export class MergedChanges {
  size = 0;
  /** The bytes of the waiting keys and values. */
  bytes = 0;
  /** The number of changes that were skipped. */
  skipped = 0;
  /** The serial of the last change that was pushed. */
  serial = 0;
  #first: Entry | undefined;
  #last: Entry | undefined;
  readonly #byId = new Map<string, Entry[]>();
  /** The keys that may have a change to skip. */
  readonly #repeated = new Set<string>();

  /** The serial of the oldest change; Infinity without one. */
  get firstSerial(): number {
    return this.#first?.serial ?? Number.POSITIVE_INFINITY;
  }

  /**
   * When more than CHANGES_PER_KEY changes of one key wait, the second newest is merged into the new one. The older ones
   * keep their places in the queue. Otherwise a key that is written all the time would never reach the reader.
   */
  push(change: MapChange): void {
    const id = idOf(change);
    const entry: Entry = { id, serial: ++this.serial, change, before: this.#last, after: undefined };
    if (this.#last) this.#last.after = entry;
    this.#first ??= entry;
    this.#last = entry;
    this.size++;
    this.bytes += bytesIn(change);
    const entries = this.#byId.get(id) ?? [];
    this.#byId.set(id, entries);
    if (entries.push(entry) > 1) this.#repeated.add(id);
    while (entries.length > CHANGES_PER_KEY && this.#skip(entries, entries.length - 2));
  }

  shift(): MapChange | undefined {
    return this.#first && this.#remove(this.#first);
  }

  /** Skips one change that a later one has superseded. Returns false when there is none. */
  skipOne(): boolean {
    for (const id of this.#repeated) {
      const entries = this.#byId.get(id) as Entry[];
      for (let i = entries.length - 2; i >= 0; i--) if (this.#skip(entries, i)) return true;
      this.#repeated.delete(id);
    }
    return false;
  }

  /** Removes and returns the waiting changes of this change's key. */
  takeLike(change: MapChange): MapChange[] {
    return [...(this.#byId.get(idOf(change)) ?? [])].map((entry) => this.#remove(entry));
  }

  #skip(entries: readonly Entry[], index: number): boolean {
    const [entry, next] = [entries[index] as Entry, entries[index + 1] as Entry];
    const merged = merge(entry.change, next.change);
    if (!merged) return false;
    this.bytes += bytesIn(merged) - bytesIn(next.change);
    next.change = merged;
    this.#remove(entry);
    this.skipped++;
    return true;
  }

  #remove(entry: Entry): MapChange {
    const { id, change, before, after } = entry;
    if (before) before.after = after;
    else this.#first = after;
    if (after) after.before = before;
    else this.#last = before;
    this.size--;
    this.bytes -= bytesIn(change);
    const entries = this.#byId.get(id) as Entry[];
    entries.splice(entries.indexOf(entry), 1);
    if (entries.length < 2) this.#repeated.delete(id);
    if (entries.length === 0) this.#byId.delete(id);
    return change;
  }
}

/** One change with the effect of both; undefined when there is none. */
function merge(earlier: MapChange, later: MapChange): MapChange | undefined {
  // A creation and its deletion do not cancel out: the reader may have found the value with get() in between.
  if (!earlier.previous && !later.value) return undefined;
  if (later.space === 'set') return later;
  // The values of a register, and the parts of a counter, have the same key.
  const [from, to] = [earlier.value, later.previous];
  const follows = from && to ? bytesEqual(from, to) : from === to;
  return follows ? { ...later, previous: earlier.previous } : undefined;
}

/** Identifies what a change concerns. */
export function idOf({ space, key, owner = '', node, value, previous }: MapChange): string {
  const part = space === 'set' ? (value ?? previous)?.join() : space === 'counter' ? node : owner;
  return `${space} ${key.length} ${key}${part}`;
}

/**
 * The size of a change in a buffer. `previous` counts only for a deletion: otherwise it was counted already, as the
 * value of the key's earlier change.
 */
export function bytesIn({ key, value, previous }: MapChange): number {
  return key.length + ((value ?? previous)?.length ?? 0);
}

import { bytesEqual } from '../util/bytes.ts';
import { Fifo } from '../util/fifo.ts';
import type { MapChange } from './map-change.ts';

interface Entry {
  readonly id: string;
  /** undefined once takeWith() has removed it. */
  change: MapChange | undefined;
}

/**
 * The changes that wait for a reader that is behind. A change replaces the waiting one of its key, and takes over its
 * place and its `previous`. So a busy key cannot push itself or others back, and the changes still add up to the state.
 */
export class MergedChanges {
  /** The bytes of the waiting values. */
  bytes = 0;
  /** The number of entries that have left the queue. */
  position = 0;
  readonly #entries = new Fifo<Entry>();
  readonly #byId = new Map<string, Entry[]>();

  get size(): number {
    return this.#entries.size;
  }

  push(change: MapChange): void {
    const id = idOf(change);
    const entries = this.#byId.get(id) ?? [];
    const last = entries.at(-1);
    const merged = last?.change && merge(last.change, change, entries.length === 1);
    if (merged) {
      this.#put(last, merged);
      return;
    }
    const entry: Entry = { id, change: undefined };
    this.#put(entry, change);
    this.#entries.push(entry);
    this.#byId.set(id, entries);
    entries.push(entry);
  }

  shift(): MapChange | undefined {
    for (let entry = this.#entries.shift(); entry; entry = this.#entries.shift()) {
      this.position++;
      if (!entry.change) continue;
      const entries = this.#byId.get(entry.id) as Entry[];
      entries.shift();
      if (entries.length === 0) this.#byId.delete(entry.id);
      return this.#put(entry, undefined);
    }
    return undefined;
  }

  /** Lets a change skip the queue. Returns it after the waiting changes of its key, which it removes. */
  takeWith(change: MapChange): MapChange[] {
    const id = idOf(change);
    const earlier = this.#byId.get(id)?.map((entry) => this.#put(entry, undefined) as MapChange) ?? [];
    this.#byId.delete(id);
    const last = earlier.at(-1);
    const merged = last && merge(last, change, earlier.length === 1);
    return merged ? [...earlier.slice(0, -1), merged] : [...earlier, change];
  }

  /** Returns the entry's former change. */
  #put(entry: Entry, change: MapChange | undefined): MapChange | undefined {
    const former = entry.change;
    this.bytes += bytesIn(change) - bytesIn(former);
    entry.change = change;
    return former;
  }
}

/** One change with the effect of both; undefined when there is none. `isFirst`: no change of the key precedes them. */
function merge(earlier: MapChange, later: MapChange, isFirst: boolean): MapChange | undefined {
  // A creation and its deletion do not cancel out: the reader may have found the value with get() in between.
  const isShortLived = !earlier.previous && !later.value;
  if (later.space === 'set') return isShortLived && isFirst ? undefined : later;
  if (isShortLived) return undefined;
  // The values of a register, and the parts of a counter, have the same key.
  const [from, to] = [earlier.value, later.previous];
  const follows = from && to ? bytesEqual(from, to) : from === to;
  return follows ? { ...later, previous: earlier.previous } : undefined;
}

function idOf({ space, key, owner = '', node, value, previous }: MapChange): string {
  const part = space === 'set' ? (value ?? previous)?.join() : space === 'counter' ? node : owner;
  return `${space} ${key.length} ${key}${part}`;
}

function bytesIn(change: MapChange | undefined): number {
  return (change?.value ?? change?.previous)?.length ?? 0;
}

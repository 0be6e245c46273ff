import { ByteWriter } from '../../core/util/byte-writer.ts';
import { bytesOf, concatBytes, latin1, textOf } from '../../core/util/bytes.ts';
import { HearsayError } from '../../core/util/errors.ts';
import { MessageReader } from './reconcile/codec.ts';
import { readSums, writeSums } from './store/counter-folds.ts';
import { checkLength } from './store/limits.ts';
import type { MapStore } from './store/map-store.ts';
import {
  dotOf,
  elementKey,
  KEY_SPACE,
  parseElement,
  parseKey,
  type RecordKey,
  recordKey,
  tagOf,
} from './store/record.ts';

/**
 * Delta-state CRDTs (Shapiro et al. 2011; Almeida, Shoker, Baquero 2018), stored as last-writer-wins records.
 * Each record is written by only one writer, or only once. So two states are merged by taking the newer
 * version of each record, and the deltas are the records themselves. Rumors, anti-entropy, tombstones and
 * snapshots need no special code for them.
 */

const NO_BYTES = new Uint8Array(0);
/**
 * The maximum number of writers in the version vector of a register's value. The vector hides the values that this
 * value has overwritten. It is needed only until the tombstones of those values arrive, so old writers can be dropped
 * from it.
 */
const VECTOR_MAX = 16;

/** The base class of the CRDTs. It holds the map's store, the CRDT's name in it, and a check that the map is open. */
class Part {
  protected readonly store: MapStore;
  protected readonly name: Uint8Array;
  protected readonly assertOpen: () => void;

  /** @internal */
  constructor(store: MapStore, name: Uint8Array, assertOpen: () => void) {
    this.store = store;
    this.name = name;
    this.assertOpen = assertOpen;
  }
}

/**
 * A counter to which all nodes can add (PN-counter). Each process keeps its own sum of increments and sum of
 * decrements, and the counter's value is the total over all processes. The sums of former processes are compacted after
 * `retentionMs`.
 */
export class Counter extends Part {
  /** The sum of all additions that have reached this node. */
  get value(): number {
    let value = 0;
    for (const slot of this.store.values(KEY_SPACE.counter, this.name)) {
      const { up, down } = readSums(this.store.valueAt(slot)?.payload ?? NO_BYTES);
      value += up - down;
    }
    return value;
  }

  /** Adds an integer; a negative one subtracts. Throws ERR_ARGUMENT_INVALID and ERR_MAP_LIMIT. */
  add(amount = 1): void {
    this.assertOpen();
    if (!Number.isSafeInteger(amount)) {
      throw new HearsayError('ERR_ARGUMENT_INVALID', `amount: expected a whole number, got ${String(amount)}`);
    }
    const { store } = this;
    const key = store.folds.ownKey(this.name);
    const { up, down } = readSums(store.get(key)?.payload ?? NO_BYTES);
    store.write(key, writeSums({ up: up + Math.max(0, amount), down: down + Math.max(0, -amount) }));
  }
}

/**
 * A set of byte strings (OR-set). Each add() creates a unique tag, and a deletion removes only the tags that its node
 * has seen. So when an add() and a deletion of the same element are concurrent, the element stays.
 */
export class MapSet extends Part {
  /** Adds an element (bytes, or text as UTF-8). Throws ERR_MAP_LIMIT. */
  add(element: Uint8Array | string): void {
    this.assertOpen();
    const bytes = asBytes(element);
    checkLength('element', bytes.length, this.store.limits.keyBytes);
    const { writer, sequence } = this.store.nextWrite(KEY_SPACE.set);
    const key = recordKey(KEY_SPACE.set, this.name, elementKey(bytes, tagOf(writer, sequence)));
    // The new record replaces the element's earlier records (tags) that we have seen, since one keeps it in the set.
    this.store.write(key, NO_BYTES, 0, keysAt(this.store, this.#slotsOf(bytes)));
  }

  /** Deletes an element by removing the tags of it that this node has seen. Returns false when it is not in the set. */
  delete(element: Uint8Array | string): boolean {
    this.assertOpen();
    const seen = this.#slotsOf(asBytes(element));
    this.store.remove(keysAt(this.store, seen));
    return seen.length > 0;
  }

  /** True when the set contains the element. */
  has(element: Uint8Array | string): boolean {
    return this.#slotsOf(asBytes(element)).length > 0;
  }

  /** All elements, as copies. */
  values(): Uint8Array[] {
    const found = new Map<string, Uint8Array>();
    for (const slot of this.store.values(KEY_SPACE.set, this.name)) {
      const element = this.#elementAt(slot);
      if (element) found.set(latin1(element), element.slice());
    }
    return [...found.values()];
  }

  /** All elements as text, sorted. */
  texts(): string[] {
    return this.values().map(textOf).sort();
  }

  /** Number of elements. */
  get size(): number {
    return this.store.elements(this.name);
  }

  /** @internal Extracts the set element from the `rest` part of a record's key. */
  static elementIn(rest: Uint8Array): Uint8Array | undefined {
    return parseElement(rest)?.element;
  }

  #elementAt(slot: number): Uint8Array | undefined {
    if (!this.store.hasValueAt(slot)) return undefined;
    return parseElement((parseKey(this.store.table.read(slot).key) as RecordKey).rest)?.element;
  }

  #slotsOf(element: Uint8Array): number[] {
    return [...this.store.versions(KEY_SPACE.set, this.name, element)];
  }
}

/**
 * A register that keeps concurrent values, written by nodes that did not know of each other's write.
 *
 * It uses dotted version vectors (Preguiça et al. 2010). Each value has a dot, which is its writer and sequence number,
 * and a version vector, which says what its writer had seen. A value disappears when its dot is included in the vector
 * of another value.
 */
export class MultiRegister extends Part {
  /** Replaces all values that this node has seen. Throws ERR_MAP_LIMIT. */
  set(value: Uint8Array | string): void {
    this.assertOpen();
    const bytes = asBytes(value);
    const siblings = siblingsOf(this.store, this.name);
    const { writer, sequence } = this.store.nextWrite(KEY_SPACE.register);
    const vector = vectorAfter(siblings);
    // The vector and the value together must fit into `valueBytes`, so shorten the vector if necessary.
    while (vector.length > 0 && encodeSibling(vector, NO_BYTES).length + bytes.length > this.store.limits.valueBytes)
      vector.pop();
    const key = recordKey(KEY_SPACE.register, this.name, tagOf(writer, sequence));
    this.store.write(key, encodeSibling(vector, bytes), 0, this.#keysOf(siblings));
  }

  /** The present values: none, one, or several concurrent ones. Copies, always in the same order. */
  values(): Uint8Array[] {
    return visible(siblingsOf(this.store, this.name)).map(({ value }) => value.slice());
  }

  /** The values, decoded as UTF-8. */
  texts(): string[] {
    return this.values().map(textOf);
  }

  /** Deletes all values that this node has seen. Returns false when there are none. */
  delete(): boolean {
    this.assertOpen();
    const siblings = siblingsOf(this.store, this.name);
    this.store.remove(this.#keysOf(siblings));
    return siblings.length > 0;
  }

  #keysOf(siblings: readonly Sibling[]): Uint8Array[] {
    return keysAt(
      this.store,
      siblings.map(({ slot }) => slot),
    );
  }
}

interface Sibling {
  readonly slot: number;
  readonly dot: { readonly writer: string; readonly sequence: number };
  readonly vector: ReadonlyMap<string, number>;
  readonly value: Uint8Array;
}

function keysAt(store: MapStore, slots: readonly number[]): Uint8Array[] {
  return slots.map((slot) => store.read(slot).key.slice());
}

/** Returns all stored values of a register, in the same order on all nodes. Their bytes are views, not copies. */
function siblingsOf(store: MapStore, name: Uint8Array): Sibling[] {
  const found: Sibling[] = [];
  for (const slot of store.versions(KEY_SPACE.register, name)) {
    const payload = store.valueAt(slot)?.payload;
    const sibling = payload && decodeSibling(payload);
    if (sibling) found.push({ ...sibling, slot, dot: dotOf((parseKey(store.read(slot).key) as RecordKey).rest) });
  }
  return found.sort((a, b) =>
    a.dot.writer < b.dot.writer ? -1 : a.dot.writer > b.dot.writer ? 1 : a.dot.sequence - b.dot.sequence,
  );
}

/** Filters a register's stored values ("siblings") down to those that no other one has overwritten. */
function visible(siblings: readonly Sibling[]): Sibling[] {
  const seen = new Map<string, number>();
  for (const { vector } of siblings) {
    for (const [writer, sequence] of vector) seen.set(writer, Math.max(seen.get(writer) ?? 0, sequence));
  }
  return siblings.filter(({ dot }) => (seen.get(dot.writer) ?? 0) < dot.sequence);
}

/** The version vector of a value that replaces these siblings, the latest writers first. */
function vectorAfter(siblings: readonly Sibling[]): [writer: string, sequence: number][] {
  const vector = new Map<string, number>();
  const dots = siblings.map(({ dot }) => [dot.writer, dot.sequence] as const);
  for (const [writer, sequence] of [...dots, ...siblings.flatMap((sibling) => [...sibling.vector])])
    vector.set(writer, Math.max(vector.get(writer) ?? 0, sequence));
  return [...vector].slice(0, Math.max(VECTOR_MAX, siblings.length));
}

/**
 * Returns the values that a register has lost and gained through the change that the store has just made to one record.
 * The values are copies. `previous` is the record's payload before the change.
 */
export function registerChangeOf(
  store: MapStore,
  key: RecordKey,
  previous: Uint8Array | undefined,
): { readonly lost: Uint8Array[]; readonly gained: Uint8Array[] } {
  const dot = dotOf(key.rest);
  const now = siblingsOf(store, key.group);
  const others = now.filter((sibling) => sibling.dot.writer !== dot.writer || sibling.dot.sequence !== dot.sequence);
  const replaced = previous && decodeSibling(previous);
  const [before, after] = [visible(replaced ? [...others, { ...replaced, slot: -1, dot }] : others), visible(now)];
  const only = (these: Sibling[], those: Sibling[]): Uint8Array[] =>
    these.filter((sibling) => !those.includes(sibling)).map(({ value }) => value.slice());
  return { lost: only(before, after), gained: only(after, before) };
}

function encodeSibling(vector: readonly (readonly [string, number])[], value: Uint8Array): Uint8Array {
  const out = new ByteWriter(value.length + 16);
  out.varint(vector.length);
  for (const [writer, sequence] of vector) {
    const bytes = bytesOf(writer);
    out.varint(bytes.length);
    out.bytes(bytes);
    out.varint(sequence);
  }
  return concatBytes([out.toBytes(), value]);
}

function decodeSibling(payload: Uint8Array): Pick<Sibling, 'vector' | 'value'> | undefined {
  const input = new MessageReader(payload);
  const vector = new Map<string, number>();
  for (let left = input.count(2); left > 0 && input.refused === undefined; left--) {
    const writer = textOf(input.bytes(input.varint()));
    vector.set(writer, input.varint());
  }
  const value = input.bytes(input.left);
  return input.refused === undefined ? { vector, value } : undefined;
}

function asBytes(value: Uint8Array | string): Uint8Array {
  if (typeof value === 'string') return bytesOf(value);
  if (value instanceof Uint8Array) return value;
  throw new HearsayError('ERR_ARGUMENT_INVALID', `value: expected bytes or a text, got ${typeof value}`);
}

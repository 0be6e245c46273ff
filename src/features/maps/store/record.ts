import { ByteWriter } from '../../../core/util/byte-writer.ts';
import { bytesOf, concatBytes, textOf } from '../../../core/util/bytes.ts';
import { Slab } from '../../../core/util/slab.ts';
import { MessageReader } from '../reconcile/codec.ts';
import type { StateEntry } from '../reconcile/port.ts';
import { recurringLatin1, recurringText } from '../recurring-text.ts';
import type { Stamp } from './clock.ts';

/**
 * Keys and values of a map's records (docs/internals/wire.md §11). All parts of a map are last-writer-wins
 * records. They differ in who may write them:
 *
 *   01 key                                    a register that everybody writes
 *   02 length u16 LE, owner, key              a register in the namespace of a node, which alone writes it
 *   03 length u16 LE, name, writer            one writer's part of a counter: what it added and subtracted
 *   04 length u16 LE, name, element, tag      an element of a set, under a tag used once
 *   05 length u16 LE, name, tag               a value of a multi-value register, under a tag used once
 *   06 00 00, node                            how far a node has seen tombstones (tombstone-collector.ts)
 *
 * A tag is a dot: `writer@sequence`. A writer is `node#generation`, with `!` appended in the spaces 2 and 6. Numbers
 * are in base 36. The length of a set's element is written between the element and the tag.
 *
 * A writer may have several parts of one counter. The keys of all but its first end with `.sequence`. Old parts are
 * summed up in one record, called a fold (counter-folds.ts), whose key ends with `writer.fold`. A fold also holds the
 * time up to which it contains all parts, and the number of resets, which is how often that time had to go back. The
 * fold with the most resets wins, then the one with the latest time. It replaces all other folds and the parts that it
 * contains.
 */
export const KEY_SPACE = { shared: 1, own: 2, counter: 3, set: 4, register: 5, horizon: 6 } as const;
export type Space = (typeof KEY_SPACE)[keyof typeof KEY_SPACE];

const LENGTH_BYTES = 2;
const GROUP_AT = 1 + LENGTH_BYTES;
const EMPTY = new Uint8Array(0);

/**
 * A record's key, parsed into its space, its group and the rest. Nothing is copied: this object and the byte arrays
 * that it returns are views of the key's bytes.
 */
export class RecordKey {
  declare readonly space: Space;
  declare private readonly bytes: Uint8Array;
  declare private readonly restAt: number;

  constructor(bytes: Uint8Array, restAt: number) {
    this.space = bytes[0] as Space;
    this.bytes = bytes;
    this.restAt = restAt;
  }

  /** The key's group: the name of its owner, or of its counter, set or register. Empty for a shared key. */
  get group(): Uint8Array {
    return this.space === KEY_SPACE.shared ? EMPTY : this.bytes.subarray(GROUP_AT, this.restAt);
  }

  get groupText(): string {
    return this.space === KEY_SPACE.shared ? '' : recurringText(this.bytes, GROUP_AT, this.restAt);
  }

  /** A string that identifies this key's space and group, for use as a Map key. */
  get groupId(): string {
    return recurringLatin1(this.bytes, 0, this.restAt);
  }

  /** The part of the key that follows the group. */
  get rest(): Uint8Array {
    return this.bytes.subarray(this.restAt);
  }

  get hasRest(): boolean {
    return this.bytes.length > this.restAt;
  }
}

/**
 * The table copies keys and values, so they need no buffers of their own. Each map keeps its last key, and with it that
 * key's slab, which is therefore small.
 */
const [keys, values] = [new Slab(512), new Slab(8192)];

function allocate(slab: Slab, length: number): Uint8Array {
  return length <= slab.lengthMax ? slab.take(length) : new Uint8Array(length);
}

export function recordKey(space: Space, group: Uint8Array, rest: Uint8Array): Uint8Array {
  const restAt = space === KEY_SPACE.shared ? 1 : GROUP_AT + group.length;
  const key = allocate(keys, restAt + rest.length);
  key[0] = space;
  if (space !== KEY_SPACE.shared) {
    key[1] = group.length;
    key[2] = group.length >>> 8;
    key.set(group, GROUP_AT);
  }
  key.set(rest, restAt);
  return key;
}

/** Parses a record's key. Returns undefined when it is not a valid key of a map. */
export function parseKey(key: Uint8Array): RecordKey | undefined {
  const space = key[0] as Space;
  if (space === KEY_SPACE.shared) return new RecordKey(key, 1);
  if (space > KEY_SPACE.horizon || key.length < GROUP_AT) return undefined;
  const restAt = GROUP_AT + ((key[1] as number) | ((key[2] as number) << 8));
  return restAt > key.length ? undefined : new RecordKey(key, restAt);
}

/** Builds a key with only a space and a group, and an empty rest. It is the lowest key of that group. */
export function groupKey(space: Space, group: Uint8Array): RecordKey {
  const key = recordKey(space, group, EMPTY);
  return new RecordKey(key, key.length);
}

/**
 * Builds a node's writer name from the node's name and generation. `isOwn` appends `!`, for writes to the node's own
 * namespace. These writes have a separate writer name, so that the writer can be forgotten when the namespace is
 * removed.
 */
export function writerOf(node: string, generation: number, isOwn: boolean): string {
  return `${node}#${generation.toString(36)}${isOwn ? '!' : ''}`;
}

/** True for the name under which a node writes the records that end with it: its namespace and its horizon. */
export function isOwnerWriter(writer: string): boolean {
  return writer[writer.length - 1] === '!';
}

/** Caches the last call of nodeOf(), because each rule that checks a record calls it again. */
const last = { writer: '', node: '' };

/** Extracts the node's name from a writer name (`node#generation`). */
export function nodeOf(writer: string): string {
  if (writer !== last.writer) {
    last.writer = writer;
    last.node = writer.slice(0, Math.max(0, writer.lastIndexOf('#')));
  }
  return last.node;
}

/** Extracts the generation from a writer name (`node#generation`); NaN when it has none. */
export function generationOf(writer: string): number {
  return Number.parseInt(writer.slice(writer.lastIndexOf('#') + 1), 36);
}

/** Encodes the tag of a write, which is its dot (writer and sequence). */
export function tagOf(writer: string, sequence: number): Uint8Array {
  return bytesOf(`${writer}@${sequence.toString(36)}`);
}

/** Parses a tag (`writer@sequence`), which identifies one write. */
export function dotOf(tag: Uint8Array): { readonly writer: string; readonly sequence: number } {
  const text = textOf(tag);
  const at = text.lastIndexOf('@');
  const sequence = Number.parseInt(text.slice(at + 1), 36);
  return { writer: text.slice(0, Math.max(0, at)), sequence: Number.isSafeInteger(sequence) ? sequence : 0 };
}

/** Encodes the part of a set element's key that follows the set's name: element length (u16 LE), element, tag. */
export function elementKey(element: Uint8Array, tag: Uint8Array): Uint8Array {
  return concatBytes([Uint8Array.of(element.length & 255, element.length >>> 8), element, tag]);
}

export function parseElement(rest: Uint8Array): { readonly element: Uint8Array; readonly tag: Uint8Array } | undefined {
  if (rest.length < LENGTH_BYTES) return undefined;
  const end = LENGTH_BYTES + ((rest[0] as number) | ((rest[1] as number) << 8));
  if (end > rest.length) return undefined;
  return { element: rest.subarray(LENGTH_BYTES, end), tag: rest.subarray(end) };
}

/**
 * True when this writer may write this record. Only an owner may write its namespace and its horizon. Only a node may
 * write its own part of a counter. A record with a tag (in a set or register) may be written only by the writer that
 * the tag names, but everybody may delete it.
 */
export function mayWrite(key: RecordKey, writer: string, isTombstone: boolean): boolean {
  const isOwn = isOwnerWriter(writer);
  switch (key.space) {
    case KEY_SPACE.shared:
      return !isOwn && key.hasRest;
    case KEY_SPACE.own:
      return isOwn && key.hasRest && key.groupText === nodeOf(writer);
    case KEY_SPACE.horizon:
      return isOwn && textOf(key.rest) === nodeOf(writer);
    case KEY_SPACE.counter:
      // Compare only the nodes, not the whole writer names. A node that has a new writer name may have to rewrite the
      // part that it wrote under its old one.
      return !isOwn && nodeOf(textOf(key.rest)) === nodeOf(writer);
    default: {
      const tag = key.space === KEY_SPACE.set ? parseElement(key.rest)?.tag : key.rest;
      return !isOwn && tag !== undefined && (isTombstone || dotOf(tag).writer === writer);
    }
  }
}

/**
 * The flags in the first byte of a value. They say which fields follow: the expiry time (`expires`), and the stamp of
 * the version that the value replaced (`base`). A tombstone may have an expiry time too, because releases up to 0.3.0
 * turn an expired value into such a tombstone.
 */
const FLAG = { expires: 1, base: 2 } as const;

/** The parsed value of a record: head and payload. */
export interface RecordValue {
  /** When the value expires, ms since 1970; 0 = never. */
  readonly expiresMs: number;
  /** Stamp of the version that the writer replaced; 0, 0 = there was none. */
  readonly base: Stamp;
  readonly payload: Uint8Array;
}

/** The maximum size of a value's head (the flags, expiry time and `base` stamp before the payload), bytes. */
export const VALUE_HEAD_BYTES = 20;

const valueHead = new ByteWriter();

export function encodeValue({ expiresMs, base, payload }: RecordValue): Uint8Array {
  const hasBase = base.timeMs > 0;
  const out = valueHead;
  out.length = 0;
  out.u8((expiresMs > 0 ? FLAG.expires : 0) | (hasBase ? FLAG.base : 0));
  if (expiresMs > 0) out.varint(expiresMs);
  if (hasBase) {
    out.varint(base.timeMs);
    out.varint(base.counter);
  }
  const value = allocate(values, out.length + payload.length);
  value.set(out.written);
  value.set(payload, out.length);
  return value;
}

/** The payload of a valid value, as a view. */
export function payloadIn(value: Uint8Array): Uint8Array {
  const flags = value[0] as number;
  let at = 1;
  for (let varints = (flags & FLAG.expires ? 1 : 0) + (flags & FLAG.base ? 2 : 0); varints > 0; at++)
    if ((value[at] ?? 0) < 128) varints--;
  return value.subarray(at);
}

/** When a value expires, as in RecordValue.expiresMs; -1 when its head is invalid. Allocates nothing. */
export function expiryOf(value: Uint8Array): number {
  return headNumber(value, FLAG.expires);
}

/** Reads RecordValue.base.timeMs from an encoded value: the time of the version that the value replaced. */
export function baseTimeOf(value: Uint8Array): number {
  return headNumber(value, FLAG.base);
}

/**
 * Reads one time from the head of an encoded value: the expiry time for FLAG.expires, or `base.timeMs` for FLAG.base.
 * Returns 0 when the value does not have that flag, and -1 when the head is invalid.
 */
function headNumber(value: Uint8Array, flag: number): number {
  const flags = value[0];
  if (flags === undefined || (flags & ~(FLAG.expires | FLAG.base)) !== 0) return -1;
  let found = 0;
  let at = 1;
  // The head holds the expiry first, then the time and the counter of the base.
  const baseAt = flags & FLAG.expires ? 1 : 0;
  const wanted = (flags & flag) === 0 ? -1 : flag === FLAG.base ? baseAt : 0;
  for (let i = 0; i < baseAt + (flags & FLAG.base ? 2 : 0); i++) {
    let number = 0;
    for (let scale = 1, bytes = 0; ; scale *= 128) {
      const byte = value[at++];
      if (byte === undefined || ++bytes > 8) return -1;
      number += (byte & 127) * scale;
      if (byte < 128) break;
    }
    if (!Number.isSafeInteger(number)) return -1;
    if (i === wanted) found = number;
  }
  return found;
}

/** Decodes a record's value, or returns undefined if it is invalid. The payload is a view of `value`, not a copy. */
export function decodeValue(value: Uint8Array): RecordValue | undefined {
  const input = new MessageReader(value);
  const flags = input.u8();
  const expiresMs = flags & FLAG.expires ? input.varint() : 0;
  const base = flags & FLAG.base ? { timeMs: input.varint(), counter: input.varint() } : { timeMs: 0, counter: 0 };
  const payload = input.bytes(input.left);
  return input.refused === undefined && (flags & ~(FLAG.expires | FLAG.base)) === 0
    ? { expiresMs, base, payload }
    : undefined;
}

/** A copy that stays valid when the table changes. */
export function copyEntry(entry: StateEntry): StateEntry {
  return { ...entry, key: entry.key.slice(), value: entry.value.slice() };
}

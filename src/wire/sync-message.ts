import { DELTA_BLOCK_BYTES_MAX, DIGEST_CELL_BYTES } from '../kernels/layout.ts';
import { allocUnsafe, COPIED_BYTES_MAX } from '../util/bytes.ts';
import { atOnce, type SlicedTask } from '../util/sliced-task.ts';
import { MESSAGE, NAME_BYTES_MAX, REJECT } from './constants.ts';

/**
 * Delta push-pull on a stream (docs/internals/wire.md §9):
 *
 *   c9 | length u32 BE | version u8 | step u8 | parts u8 | key 16 | salt u32 | items varint | sum 8 |
 *   parts in the order of their bits
 */

/** In version 2 rows may contain the start of their member. An answer has the version of its question. */
export const SYNC_VERSION = { plain: 1, withStarts: 2 } as const;
export const SYNC_HEADER_BYTES = 5;
/** At most this many bytes follow the header. */
export const SYNC_BYTES_MAX = 20 * 1048576;
const HEAD_BYTES = 3 + 16 + 4;
const SUM_BYTES = 8;

/** Which parts a message has. */
export const SYNC_PART = {
  /** A sketch of the sender's table. */
  sketch: 1,
  /**
   * The lowest byte of each range sum of the sender's table. The receiver estimates from it how much differs.
   */
  ranges: 2,
  /** Blocks of rows that the receiver may lack. */
  rows: 4,
  /** Name halves of items that the sender lacks. */
  wants: 8,
  /** These are all rows of the sender. It wants every row that it does not have. No bytes. */
  wantsAll: 16,
  /** The state that the application adds (localState). */
  userState: 32,
  /** The sender closes now; no bytes. */
  last: 64,
} as const;

/** A decoded message. Its parts are views of the received bytes. */
export interface SyncMessage {
  readonly version: number;
  readonly step: number;
  readonly parts: number;
  /** SipHash key, four words. */
  readonly key: Uint32Array;
  readonly salt: number;
  readonly items: number;
  readonly sumLow: number;
  readonly sumHigh: number;
  readonly cells: number;
  readonly sketch: Uint8Array;
  readonly rangeBits: number;
  readonly ranges: Uint8Array;
  readonly blocks: readonly Uint8Array[];
  readonly wants: Uint32Array;
  readonly userState: Uint8Array;
}

const NO_BYTES = new Uint8Array(0);
/** The values of a message in the first version without any parts. */
export const EMPTY_PARTS = {
  version: SYNC_VERSION.plain,
  cells: 0,
  sketch: NO_BYTES,
  rangeBits: 0,
  ranges: NO_BYTES,
  blocks: [] as readonly Uint8Array[],
  wants: new Uint32Array(0),
  userState: NO_BYTES,
} as const;

/** Encodes a message. */
export function encodeSync(message: SyncMessage): Uint8Array {
  return atOnce(encodeSyncInTurns(message));
}

/** The same for a message that may be too long for one turn. */
export function* encodeSyncInTurns(message: SyncMessage): SlicedTask<Uint8Array> {
  const { parts, sketch, ranges, blocks, wants, userState } = message;
  const rowBytes = blocks.reduce((sum, block) => sum + block.length + 5, 0);
  const capacity =
    HEAD_BYTES + SUM_BYTES + 40 + sketch.length + ranges.length + rowBytes + 4 * wants.length + userState.length;
  const out = allocUnsafe(SYNC_HEADER_BYTES + capacity);
  const view = new DataView(out.buffer);
  let at = SYNC_HEADER_BYTES;
  const put = (bytes: Uint8Array): void => {
    out.set(bytes, at);
    at += bytes.length;
  };
  const varint = (value: number): void => {
    let rest = value >>> 0;
    for (; rest > 127; rest >>>= 7) out[at++] = (rest & 127) | 128;
    out[at++] = rest;
  };
  const word = (value: number): void => {
    view.setUint32(at, value, true);
    at += 4;
  };
  out[0] = MESSAGE.sync;
  out[at++] = message.version;
  out[at++] = message.step;
  out[at++] = parts;
  for (let i = 0; i < 4; i++) word(message.key[i] as number);
  word(message.salt);
  varint(message.items);
  word(message.sumLow);
  word(message.sumHigh);
  if ((parts & SYNC_PART.sketch) !== 0) {
    varint(message.cells);
    put(sketch);
  }
  if ((parts & SYNC_PART.ranges) !== 0) {
    out[at++] = message.rangeBits;
    put(ranges);
  }
  if ((parts & SYNC_PART.rows) !== 0) {
    varint(blocks.length);
    let pausedAt = 0;
    for (const block of blocks) {
      if (at - pausedAt > COPIED_BYTES_MAX) {
        pausedAt = at;
        yield;
      }
      varint(block.length);
      put(block);
    }
  }
  if ((parts & SYNC_PART.wants) !== 0) {
    varint(wants.length);
    for (const want of wants) word(want);
  }
  if ((parts & SYNC_PART.userState) !== 0) {
    varint(userState.length);
    put(userState);
  }
  view.setUint32(1, at - SYNC_HEADER_BYTES);
  return out.subarray(0, at);
}

/** Reads from a message and checks its bounds. After the first failure every read returns 0 or nothing. */
class Cursor {
  readonly bytes: Uint8Array;
  at: number;
  status: number = REJECT.none;

  constructor(bytes: Uint8Array, at: number) {
    this.bytes = bytes;
    this.at = at;
  }

  fail(code: number): void {
    if (this.status === REJECT.none) this.status = code;
  }

  read(length: number): Uint8Array {
    const at = this.#skip(length);
    return at < 0 || length === 0 ? NO_BYTES : this.bytes.subarray(at, at + length);
  }

  byte(): number {
    const at = this.#skip(1);
    return at < 0 ? 0 : (this.bytes[at] as number);
  }

  word(): number {
    const { bytes } = this;
    const at = this.#skip(4);
    if (at < 0) return 0;
    const high = ((bytes[at + 3] as number) << 24) | ((bytes[at + 2] as number) << 16);
    return (high | ((bytes[at + 1] as number) << 8) | (bytes[at] as number)) >>> 0;
  }

  /** Returns the offset of the next `length` bytes, -1 when there are not so many. */
  #skip(length: number): number {
    if (this.status !== REJECT.none || length > this.bytes.length - this.at) {
      this.fail(REJECT.truncated);
      return -1;
    }
    this.at += length;
    return this.at - length;
  }

  words(count: number): Uint32Array {
    const words = new Uint32Array(count);
    for (let i = 0; i < count; i++) words[i] = this.word();
    return words;
  }

  varint(): number {
    let value = 0;
    for (let shift = 0; shift < 35; shift += 7) {
      const byte = this.byte();
      if (shift === 28 && byte > 15) break;
      value |= (byte & 127) << shift;
      if (byte < 128) return value >>> 0;
    }
    this.fail(REJECT.malformed);
    return 0;
  }
}

/**
 * Decodes a complete message, type byte included, or returns -REJECT. Only `wants` and `key` are copied. A
 * message with more rows or wants than the reader can use is refused at once, before it costs anything.
 */
export function decodeSync(message: Uint8Array, rowsMax: number, wantsMax: number): SyncMessage | number {
  if (message[0] !== MESSAGE.sync) return -REJECT.unknownType;
  const cursor = new Cursor(message, SYNC_HEADER_BYTES);
  const version = cursor.byte();
  if (version !== SYNC_VERSION.plain && version !== SYNC_VERSION.withStarts) cursor.fail(REJECT.fieldInvalid);
  const step = cursor.byte();
  const parts = cursor.byte();
  const key = cursor.words(4);
  const salt = cursor.word();
  const items = cursor.varint();
  const sumLow = cursor.word();
  const sumHigh = cursor.word();
  const has = (part: number): boolean => (parts & part) !== 0;
  const cells = has(SYNC_PART.sketch) ? cursor.varint() : 0;
  const sketch = cursor.read(cells * DIGEST_CELL_BYTES);
  const rangeBits = has(SYNC_PART.ranges) ? cursor.byte() : 0;
  if (rangeBits > 16) cursor.fail(REJECT.fieldInvalid);
  const ranges = has(SYNC_PART.ranges) ? cursor.read(1 << Math.min(rangeBits, 16)) : NO_BYTES;
  const blocks: Uint8Array[] = [];
  const blockCount = has(SYNC_PART.rows) ? cursor.varint() : 0;
  for (let i = 0; i < blockCount && cursor.status === REJECT.none; i++) blocks.push(cursor.read(cursor.varint()));
  if (blocks.some((block) => block.length > DELTA_BLOCK_BYTES_MAX)) cursor.fail(REJECT.oversized);
  const rows = rowsIn(blocks);
  if (rows < 0) cursor.fail(-rows);
  const wantCount = has(SYNC_PART.wants) ? cursor.varint() : 0;
  if (rows > rowsMax || wantCount > wantsMax) cursor.fail(REJECT.oversized);
  const wantBytes = new Cursor(cursor.read(4 * wantCount), 0);
  const userState = has(SYNC_PART.userState) ? cursor.read(cursor.varint()) : NO_BYTES;
  if (cursor.status === REJECT.none && cursor.at !== message.length) cursor.fail(REJECT.malformed);
  if (step < 1 || step > 4) cursor.fail(REJECT.fieldInvalid);
  if (cursor.status !== REJECT.none) return -cursor.status;
  const wants = wantBytes.words(wantBytes.bytes.length >>> 2);
  return {
    version,
    step,
    parts,
    key,
    salt,
    items,
    sumLow,
    sumHigh,
    cells,
    sketch,
    rangeBits,
    ranges,
    blocks,
    wants,
    userState,
  };
}

/** The number of rows that these blocks announce, or -REJECT. */
export function rowsIn(blocks: readonly Uint8Array[]): number {
  let rows = 0;
  for (const block of blocks) {
    const needs = blockNeeds(block);
    if (typeof needs === 'number') return needs;
    rows += needs.rows;
  }
  return rows;
}

/**
 * Reads the head of a block of rows, so that its reader can allocate: the number of rows, and the bytes of
 * names and addresses. Or -REJECT.
 */
export function blockNeeds(block: Uint8Array): { readonly rows: number; readonly textBytes: number } | number {
  const cursor = new Cursor(block, 4);
  const rows = cursor.varint();
  const textBytes = cursor.varint();
  // A row needs at least one byte of the block, and names and addresses have a maximum length.
  if (rows > block.length || textBytes > rows * (NAME_BYTES_MAX + 16)) cursor.fail(REJECT.malformed);
  return cursor.status === REJECT.none ? { rows, textBytes } : -cursor.status;
}

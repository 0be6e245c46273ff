import { ByteReader } from '../util/byte-reader.ts';
import { allocUnsafe, COPIED_BYTES_MAX } from '../util/bytes.ts';
import type { SlicedTask } from '../util/sliced-task.ts';
import { DELTA_BLOCK_BYTES_MAX, DIGEST_CELL_BYTES, MESSAGE, NAME_BYTES_MAX, REJECT } from './constants.ts';

/**
 * Delta push-pull on a stream (docs/internals/wire.md §9):
 *
 *   c9 | length u32 BE | version u8 | step u8 | parts u8 | key 16 | salt u32 | items varint | sum 8 |
 *   parts in the order of their bits
 *
 *   sketch      cells varint | cells x 13 (state u32, name u32, check u32, count u8)
 *   ranges      bits u8 | 2^bits bytes
 *   rows        blocks varint | (length varint | block) x blocks
 *   wants       count varint | name half u32 x count
 *   user state  length varint | bytes
 *
 * The other parts are flags without bytes. Integers are little-endian, except for the length. Each member that is alive
 * or suspect is represented by a 64-bit item with two halves. The name half is the upper half of SipHash-2-4(key,
 * name). The state half is a hash that also covers profile, incarnation, status, capability flags and salt. Step 2
 * carries the acceptor's key.
 */

/**
 * The versions of the format. In version 2, rows may contain their member's start time, and in version 3 also its
 * offers. An answer has the version of its request.
 */
export const SYNC_VERSION = { plain: 1, withStarts: 2, withOffers: 3 } as const;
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
   * Checksums from which the receiver estimates how much the two member tables differ. The sender groups the members
   * into ranges by the hash of their names, and sums the members' hashes in each range. This part holds the lowest byte
   * of each sum.
   */
  ranges: 2,
  /** Blocks of rows that the receiver may lack. */
  rows: 4,
  /** Requests the rows that the sender lacks. Each is identified by the 32-bit hash of its member's name. */
  wants: 8,
  /**
   * A flag without bytes. The message contains all of the sender's rows, and the receiver should answer with every row
   * that is missing from them.
   */
  wantsAll: 16,
  /** The state that the application adds (localState). */
  userState: 32,
  /** A flag without bytes: the sender closes the stream now. */
  last: 64,
  /** A flag without bytes: the rows are a join list from another zone, which the receiver should spread in its own. */
  entry: 128,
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

/** Encodes a message. The generator pauses, so that a long message does not block the event loop. */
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

type Reader = ByteReader<'fieldInvalid' | 'oversized'>;

/** The varints of these messages are u32. */
function readVarint(input: Reader): number {
  return input.varint(0xffffffff, 5);
}

function readWords(input: Reader, count: number): Uint32Array {
  const words = new Uint32Array(count);
  for (let i = 0; i < count; i++) words[i] = input.u32();
  return words;
}

/**
 * Decodes a complete message, type byte included, or returns -REJECT. Only `wants` and `key` are copied. A
 * message with more rows or wants than the reader can use is refused at once, before it costs anything.
 */
export function decodeSync(message: Uint8Array, rowsMax: number, wantsMax: number): SyncMessage | number {
  if (message[0] !== MESSAGE.sync) return -REJECT.unknownType;
  const input: Reader = new ByteReader(message, SYNC_HEADER_BYTES);
  const version = input.u8();
  if (version < SYNC_VERSION.plain || version > SYNC_VERSION.withOffers) input.fail('fieldInvalid');
  const step = input.u8();
  const parts = input.u8();
  const key = readWords(input, 4);
  const salt = input.u32();
  const items = readVarint(input);
  const sumLow = input.u32();
  const sumHigh = input.u32();
  const has = (part: number): boolean => (parts & part) !== 0;
  const cells = has(SYNC_PART.sketch) ? readVarint(input) : 0;
  const sketch = input.bytes(cells * DIGEST_CELL_BYTES);
  const rangeBits = has(SYNC_PART.ranges) ? input.u8() : 0;
  if (rangeBits > 16) input.fail('fieldInvalid');
  const ranges = has(SYNC_PART.ranges) ? input.bytes(1 << Math.min(rangeBits, 16)) : NO_BYTES;
  const blocks: Uint8Array[] = [];
  const blockCount = has(SYNC_PART.rows) ? readVarint(input) : 0;
  for (let i = 0; i < blockCount && input.ok; i++) blocks.push(input.bytes(readVarint(input)));
  if (blocks.some((block) => block.length > DELTA_BLOCK_BYTES_MAX)) input.fail('oversized');
  const rows = rowsIn(blocks);
  if (rows < 0 && input.ok) return rows;
  const wantCount = has(SYNC_PART.wants) ? readVarint(input) : 0;
  if (rows > rowsMax || wantCount > wantsMax) input.fail('oversized');
  const wantBytes = input.bytes(4 * wantCount);
  const userState = has(SYNC_PART.userState) ? input.bytes(readVarint(input)) : NO_BYTES;
  if (input.isComplete() && (step < 1 || step > 4)) input.fail('fieldInvalid');
  if (input.refused !== undefined) return -REJECT[input.refused];
  const wants = readWords(new ByteReader(wantBytes), wantCount);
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

/** Sums the row counts in the headers of these blocks. Returns a negated REJECT code for an invalid header. */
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
 * Reads the head of a block of rows, so that its reader can allocate memory. Returns the number of rows and the bytes
 * of names and addresses, or -REJECT.
 */
export function blockNeeds(block: Uint8Array): { readonly rows: number; readonly textBytes: number } | number {
  const input: Reader = new ByteReader(block, 4);
  const rows = readVarint(input);
  const textBytes = readVarint(input);
  // A row needs at least one byte of the block, and names and addresses have a maximum length.
  if (rows > block.length || textBytes > rows * (NAME_BYTES_MAX + 16)) input.fail('malformed');
  return input.refused === undefined ? { rows, textBytes } : -REJECT[input.refused];
}

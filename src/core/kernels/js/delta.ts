import { HearsayError } from '../../util/errors.ts';
import { OFFERS_MARK, START_BYTES, STATUS } from '../../wire/constants.ts';
import { type DeltaSections, deltaSections } from '../arenas/delta.ts';
import { checkCount, WithSections } from '../arenas/header.ts';
import { metaAt, metaEnd, startOf } from '../arenas/profile.ts';
import { type Arena, type Delta, type MemberTable, type PacketCodec, PROFILE } from '../contract.ts';
import {
  DELTA_COLUMN as COLUMN,
  DELTA,
  DELTA_COLUMNS,
  DELTA_ENTRY,
  DELTA_FLAG as FLAG,
  ROW,
  TABLE,
} from '../layout.ts';
import { DeltaReader } from './delta-reader.ts';
import { Hash64 } from './hash64.ts';
import { murmur3 } from './interner.ts';
import { JsMemberTable } from './member-table.ts';
import { sameBytes } from './profile-draft.ts';

/** The length of the "abilities" at the start of a member's profile: its supported layers and protocol versions. */
const ABILITY_BYTES = PROFILE.port;
/**
 * The maximum number of buckets that a dictionary lookup probes. A string that is not found within them is written out
 * again, which makes the block larger but keeps the lookup time bounded.
 */
const PROBES_MAX = 8;
const CHECKSUM_BYTES = 4;

/**
 * The TypeScript twin of the delta. native/kernels/delta.hpp follows it byte for byte. A block is at most 64 KiB, and
 * is used whole or not at all:
 *
 *   checksum u32 (lower half of XXH3-64 of the rest) | rows varint | bytes of names and addresses varint |
 *   five column lengths | columns
 *
 * The five columns are:
 *
 *   1. flags (DELTA_FLAG);
 *   2. names, each as the length of the prefix shared with the previous name, then the remaining bytes;
 *   3. incarnations and capability flags;
 *   4. addresses and ports;
 *   5. strings. A row has up to two: one with its layers (u32) and versions, and one with its metadata. A string that
 *      is in the block's dictionary is written as its index plus one. Any other is written as 0, then the string.
 *
 * A row that is not alive has only a name, a status and an incarnation. In version 2 of the format, an alive row with
 * capability flags may set DELTA_FLAG.start, which means that its start time follows the capability flags. In
 * version 3, a start field with offers takes its place, after its length: u16 big-endian, marked with OFFERS_MARK.
 */
export class JsDelta extends WithSections<DeltaSections> implements Delta {
  readonly backend = 'js';
  arena!: Arena;
  u8!: Uint8Array;
  u32!: Uint32Array;
  #reader!: DeltaReader;
  readonly #hash = new Hash64();
  /** The number of bytes written to each column so far. */
  readonly #tops = new Uint32Array(DELTA_COLUMNS);
  readonly #savedTops = new Uint32Array(DELTA_COLUMNS);
  #dictionaryCount = 0;
  #rows = 0;
  #textBytes = 0;
  // The previous row's name and profile, as offsets into the interners. -1 means that there is none.
  #name = -1;
  #nameLength = 0;
  #profile = -1;
  #metaLength = 0;

  /** Throws ERR_ARENA_INVALID when createDeltaArena() has not made `arena`. */
  constructor(arena: Arena) {
    super();
    this.setArena(arena);
  }

  setArena(arena: Arena): void {
    Object.assign(this, deltaSections(arena));
    this.arena = arena;
    this.u8 = new Uint8Array(arena);
    this.u32 = new Uint32Array(arena, 0, arena.byteLength >>> 2);
    this.#reader = new DeltaReader(this.u32, this);
  }

  encode(table: MemberTable, first: number, count: number, budgetBytes: number): number {
    if (!(table instanceof JsMemberTable)) {
      throw new HearsayError('ERR_ARGUMENT_INVALID', `table: expected one of the backend "js", got "${table.backend}"`);
    }
    checkCount('first + count', first + count, 0, this.capacity);
    checkCount('budgetBytes', budgetBytes, 0, this.blockBytes);
    const { u32 } = this;
    this.#tops.fill(0);
    this.#dictionaryCount = 0;
    this.#rows = 0;
    this.#textBytes = 0;
    this.#name = -1;
    this.#nameLength = 0;
    this.#profile = -1;
    this.#metaLength = 0;
    const buckets = this.bucketsOffset >>> 2;
    u32.fill(0, buckets, buckets + 2 * this.dictionaryCapacity);
    const rowTop = Math.min(table.u32[TABLE.rowTop >>> 2] as number, table.capacity);
    const slots = this.slotsOffset >>> 2;
    let used = 0;
    for (; used < count; used++) {
      const slot = u32[slots + first + used] as number;
      if (slot >= rowTop) continue;
      const row = table.rowsOffset + slot * ROW.stride;
      if (table.u32[(row + ROW.nameId) >>> 2] === 0) continue;
      this.#savedTops.set(this.#tops);
      const dictionaryCount = this.#dictionaryCount;
      const textBytes = this.#textBytes;
      this.#row(table, row);
      this.#rows++;
      if (this.#blockLength() > budgetBytes) {
        this.#tops.set(this.#savedTops);
        this.#dictionaryCount = dictionaryCount;
        this.#textBytes = textBytes;
        this.#rows--;
        break;
      }
    }
    this.#finish();
    return used;
  }

  decode(codec: PacketCodec, from: number, length: number): number {
    checkCount('from + length', from + length, 0, codec.inboxBytes);
    return this.#reader.read(codec, from, length, this.#hash);
  }

  #row(table: JsMemberTable, row: number): void {
    const { names, profiles } = table;
    const status = table.u8[row + ROW.status] as number;
    const nameId = table.u32[(row + ROW.nameId) >>> 2] as number;
    this.#putName(names.u8, names.offsetOf(nameId), names.lengthOf(nameId));
    this.#putVarint(COLUMN.numbers, table.u32[(row + ROW.incarnation) >>> 2] as number);
    if (status !== STATUS.alive) {
      this.#putByte(COLUMN.flags, status & FLAG.status);
      return;
    }
    const ext = table.u32[(row + ROW.ext) >>> 2] as number;
    if (ext !== 0) this.#putVarint(COLUMN.numbers, ext);
    const profileId = table.u32[(row + ROW.profileId) >>> 2] as number;
    const profile = profiles.offsetOf(profileId);
    const bytes = profiles.u8;
    const known = this.#profile;
    const ipLength = bytes[profile + PROFILE.ipLength] as number;
    const length = profiles.lengthOf(profileId);
    const metaLength = metaEnd(bytes, profile, length) - metaAt(bytes, profile);
    let flags: number = ipLength === 16 ? FLAG.ip16 : 0;
    if (ext !== 0) flags |= FLAG.ext;
    if (ext !== 0 && (this.u32[DELTA.version >>> 2] as number) >= 2 && startOf(bytes, profile, length) !== 0) {
      flags |= FLAG.start;
      this.#putStartField(bytes, metaEnd(bytes, profile, length), profile + length);
    }

    const hasSameFamily = known >= 0 && bytes[known + PROFILE.ipLength] === ipLength;
    if (hasSameFamily && sameBytes(bytes, profile + PROFILE.ip, bytes, known + PROFILE.ip, ipLength)) {
      flags |= FLAG.sameIp;
    } else {
      let shared = 0;
      while (hasSameFamily && bytes[profile + PROFILE.ip + shared] === bytes[known + PROFILE.ip + shared]) shared++;
      this.#putByte(COLUMN.addresses, shared);
      this.#putBytes(COLUMN.addresses, bytes, profile + PROFILE.ip + shared, ipLength - shared);
    }
    if (known >= 0 && sameBytes(bytes, profile + PROFILE.port, bytes, known + PROFILE.port, 2)) flags |= FLAG.samePort;
    else this.#putBytes(COLUMN.addresses, bytes, profile + PROFILE.port, 2);
    this.#textBytes += ipLength;

    if (known >= 0 && sameBytes(bytes, profile, bytes, known, ABILITY_BYTES)) flags |= FLAG.sameAbilities;
    else this.#putString(bytes, profile, ABILITY_BYTES);
    const meta = profile + PROFILE.ip + ipLength;
    const knownMeta = known < 0 ? 0 : known + PROFILE.ip + (bytes[known + PROFILE.ipLength] as number);
    if (metaLength === this.#metaLength && sameBytes(bytes, meta, bytes, knownMeta, metaLength)) flags |= FLAG.sameMeta;
    else this.#putString(bytes, meta, metaLength);
    this.#putByte(COLUMN.flags, flags);
    this.#profile = profile;
    this.#metaLength = metaLength;
  }

  #putStartField(bytes: Uint8Array, at: number, end: number): void {
    if (end - at > START_BYTES && (this.u32[DELTA.version >>> 2] as number) >= 3) {
      this.#putByte(COLUMN.numbers, OFFERS_MARK | ((end - at) >>> 8));
      this.#putByte(COLUMN.numbers, end - at);
      this.#putBytes(COLUMN.numbers, bytes, at, end - at);
    } else {
      this.#putByte(COLUMN.numbers, (bytes[end - START_BYTES] as number) & ~OFFERS_MARK);
      this.#putBytes(COLUMN.numbers, bytes, end - START_BYTES + 1, START_BYTES - 1);
    }
  }

  /**
   * Writes a name: the number of bytes that it shares with the previous name, the number of remaining bytes, and those
   * bytes.
   */
  #putName(bytes: Uint8Array, at: number, length: number): void {
    const most = Math.min(length, this.#nameLength);
    let shared = 0;
    while (shared < most && bytes[at + shared] === bytes[this.#name + shared]) shared++;
    this.#putVarint(COLUMN.names, shared);
    this.#putVarint(COLUMN.names, length - shared);
    this.#putBytes(COLUMN.names, bytes, at + shared, length - shared);
    this.#name = at;
    this.#nameLength = length;
    this.#textBytes += length;
  }

  /**
   * Writes a string. For a string that is in the dictionary, it writes the dictionary index + 1. For any other string,
   * it writes 0, the length and the bytes.
   */
  #putString(bytes: Uint8Array, at: number, length: number): void {
    const { u8, u32 } = this;
    const { bucketsOffset, dictionaryCapacity, dictionaryOffset } = this;
    const column = this.#column(COLUMN.strings);
    const mask = 2 * dictionaryCapacity - 1;
    const start = murmur3(bytes, at, length, 0) & mask;
    let free = -1;
    for (let probe = 0; probe < PROBES_MAX; probe++) {
      const bucket = (bucketsOffset >>> 2) + ((start + probe) & mask);
      const number = u32[bucket] as number;
      if (number === 0) {
        free = bucket;
        break;
      }
      const entry = (dictionaryOffset + (number - 1) * DELTA_ENTRY.stride) >>> 2;
      if (u32[entry + 1] !== length || !sameBytes(u8, column + (u32[entry] as number), bytes, at, length)) continue;
      this.#putVarint(COLUMN.strings, number);
      return;
    }
    this.#putVarint(COLUMN.strings, 0);
    this.#putVarint(COLUMN.strings, length);
    if (this.#dictionaryCount < dictionaryCapacity) {
      const entry = (dictionaryOffset + this.#dictionaryCount * DELTA_ENTRY.stride) >>> 2;
      u32[entry] = this.#tops[COLUMN.strings] as number;
      u32[entry + 1] = length;
      this.#dictionaryCount++;
      if (free >= 0) u32[free] = this.#dictionaryCount;
    }
    this.#putBytes(COLUMN.strings, bytes, at, length);
  }

  #column(index: number): number {
    return this.columnsOffset + index * this.columnStride;
  }

  #putByte(column: number, value: number): void {
    const top = this.#tops[column] as number;
    this.u8[this.#column(column) + top] = value;
    this.#tops[column] = top + 1;
  }

  #putBytes(column: number, bytes: Uint8Array, at: number, length: number): void {
    const top = this.#tops[column] as number;
    const to = this.#column(column) + top;
    for (let i = 0; i < length; i++) this.u8[to + i] = bytes[at + i] as number;
    this.#tops[column] = top + length;
  }

  #putVarint(column: number, value: number): void {
    let rest = value >>> 0;
    for (; rest > 127; rest >>>= 7) this.#putByte(column, (rest & 127) | 128);
    this.#putByte(column, rest);
  }

  #blockLength(): number {
    let length = CHECKSUM_BYTES + varintBytes(this.#rows) + varintBytes(this.#textBytes);
    for (let i = 0; i < DELTA_COLUMNS; i++) {
      const top = this.#tops[i] as number;
      length += varintBytes(top) + top;
    }
    return length;
  }

  /** Writes the block's head and columns into `out`. If no row was encoded, it writes no block and the length is 0. */
  #finish(): void {
    const { u8, u32 } = this;
    const { outOffset } = this;
    u32[DELTA.dictionaryCount >>> 2] = this.#dictionaryCount;
    u32[DELTA.outLength >>> 2] = 0;
    if (this.#rows === 0) return;
    let to = outOffset + CHECKSUM_BYTES;
    const put = (value: number): void => {
      let rest = value;
      for (; rest > 127; rest >>>= 7) u8[to++] = (rest & 127) | 128;
      u8[to++] = rest;
    };
    put(this.#rows);
    put(this.#textBytes);
    for (let i = 0; i < DELTA_COLUMNS; i++) put(this.#tops[i] as number);
    for (let i = 0; i < DELTA_COLUMNS; i++) {
      const column = this.#column(i);
      u8.copyWithin(to, column, column + (this.#tops[i] as number));
      to += this.#tops[i] as number;
    }
    const body = outOffset + CHECKSUM_BYTES;
    this.#hash.xxh3(u8, body, to - body, 0, 0);
    for (let k = 0; k < CHECKSUM_BYTES; k++) u8[outOffset + k] = this.#hash.low >>> (8 * k);
    u32[DELTA.outLength >>> 2] = to - outOffset;
  }
}

function varintBytes(value: number): number {
  return value < 0x80 ? 1 : value < 0x4000 ? 2 : value < 0x200000 ? 3 : value < 0x10000000 ? 4 : 5;
}

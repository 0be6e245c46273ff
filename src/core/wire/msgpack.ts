import { REJECT } from './constants.ts';

export { MsgpackWriter } from './msgpack-writer.ts';

/**
 * The msgpack profile of memberlist (protocol §3): a lenient reader here, a strict writer in
 * msgpack-writer.ts. Both use bytes that the caller owns, and allocate nothing per value.
 *
 * Writing: strings and bytes use the raw family (`a0..bf`, `da`, `db`), because old peers refuse str8 and bin. Structs
 * are maps with keys in byte order. Unsigned integers take the shortest form, and signed fields above 127 the signed
 * form. "None" is nil. Only the three Source fields of pings are omitted when empty.
 *
 * Reading accepts any key order, unknown keys, a struct as a list in declaration order, any integer form that fits,
 * bytes as bin or a list of integers, and trailing bytes. The last duplicate wins, and missing or nil means zero or
 * empty.
 */

/** In which form a struct was written. */
export const STRUCT = { nil: 0, map: 1, list: 2 } as const;

const TWO_32 = 4294967296;

/**
 * Reads values from `bytes[pos, end)`. Nothing throws: the first unreadable value sets `status` (a REJECT
 * code). From then on every method returns zero or empty values and does not move.
 *
 *   truncated   a value continues after `end`
 *   malformed   a type that the field cannot hold, a number outside its range, or a byte that msgpack does
 *               not define
 */
export class MsgpackReader {
  bytes: Uint8Array;
  pos: number;
  end: number;
  /** 0, or the REJECT code of the first failure. */
  status: number = REJECT.none;

  /** After readText or readBytes: where the content starts and how many bytes it has. */
  start = 0;
  length = 0;
  /**
   * True when the content is `bytes[start, start + length)`. False only for a byte field that was written as
   * a list with elements of more than one byte (§3.2); copyBytes() and content() then unpack it.
   */
  packed = true;
  /** True when the value that readBytes() read last was nil. */
  wasNil = false;

  /** After openStruct: entries (map) or elements (list). */
  entries = 0;
  structKind: number = STRUCT.nil;

  constructor(bytes: Uint8Array = EMPTY, pos = 0, end = bytes.length) {
    this.bytes = bytes;
    this.pos = pos;
    this.end = end;
  }

  /** Resets the reader to new bytes. */
  reset(bytes: Uint8Array, pos = 0, end = bytes.length): this {
    this.bytes = bytes;
    this.pos = pos;
    this.end = end;
    this.status = REJECT.none;
    return this;
  }

  get ok(): boolean {
    return this.status === REJECT.none;
  }

  /** Sets the status, unless a failure was already recorded. */
  fail(status: number): void {
    if (this.status === REJECT.none) this.status = status;
  }

  /**
   * Reads the header of a struct: a map, a list (elements in declaration order) or nil (all fields zero).
   * Sets structKind and entries. Returns false on failure.
   */
  openStruct(): boolean {
    this.entries = 0;
    this.structKind = STRUCT.nil;
    const head = this.#head();
    if (head < 0) return false;
    if (head === 0xc0) return true;
    if (head >= 0x80 && head <= 0x9f) {
      this.structKind = head < 0x90 ? STRUCT.map : STRUCT.list;
      this.entries = head & 15;
      return true;
    }
    if (head >= 0xdc && head <= 0xdf) {
      this.structKind = head < 0xde ? STRUCT.list : STRUCT.map;
      this.entries = (head & 1) === 0 ? this.#big(2) : this.#big(4);
      return this.ok;
    }
    this.fail(REJECT.malformed);
    return false;
  }

  /**
   * Reads a string or map key and sets `start` and `length`. Accepts raw, str8 and bin; nil is the empty
   * string.
   */
  readText(): boolean {
    this.packed = true;
    this.length = 0;
    this.start = this.pos;
    const head = this.#head();
    if (head < 0) return false;
    if (head === 0xc0) return true;
    const length = this.#rawLength(head);
    if (length < 0) {
      this.fail(REJECT.malformed);
      return false;
    }
    return this.#content(length);
  }

  /**
   * Reads a byte field and sets `start` and `length`. Accepts what readText accepts, and a list of integers
   * 0..255. `wasNil` separates nil from empty; readers treat both alike (§3.2).
   */
  readBytes(): boolean {
    const head = this.pos < this.end ? (this.bytes[this.pos] as number) : -1;
    this.wasNil = head === 0xc0;
    if ((head >= 0x90 && head <= 0x9f) || head === 0xdc || head === 0xdd) return this.#byteList(head);
    return this.readText();
  }

  /** Copies the content of the last readBytes to `out` from `at`. The caller has checked that it fits. */
  copyBytes(out: Uint8Array, at: number): void {
    if (this.packed) {
      for (let i = 0; i < this.length; i++) out[at + i] = this.bytes[this.start + i] as number;
      return;
    }
    const { pos, status, length } = this;
    this.pos = this.start;
    for (let i = 0; i < length; i++) out[at + i] = this.readUint(255);
    this.pos = pos;
    this.status = status;
  }

  /** The content of the last readText or readBytes: a view, or a copy when `packed` is false. */
  content(): Uint8Array {
    if (this.packed) return this.bytes.subarray(this.start, this.start + this.length);
    const out = new Uint8Array(this.length);
    this.copyBytes(out, 0);
    return out;
  }

  /** True when the last text equals `key`. */
  textIs(key: Uint8Array): boolean {
    if (this.length !== key.length) return false;
    for (let i = 0; i < key.length; i++) if (this.bytes[this.start + i] !== key[i]) return false;
    return true;
  }

  /** An integer in any form, 0..max; nil is 0. `max` is at most 2^53 - 1. */
  readUint(max: number): number {
    return this.readInt(0, max);
  }

  /** An integer in any form within min..max (safe integers); nil is 0. */
  readInt(min: number, max: number): number {
    const head = this.#head();
    if (head < 0 || head === 0xc0) return 0;
    const value = this.#integer(head);
    if (this.status !== REJECT.none) return 0;
    if (value < min || value > max) {
      this.fail(REJECT.malformed);
      return 0;
    }
    return value;
  }

  /**
   * A Go `int`: any 64-bit signed integer. Above 2^53 the result is the nearest double, which is exact enough
   * to compare with a limit.
   */
  readMachineInt(): number {
    const isUint64 = this.bytes[this.pos] === 0xcf;
    const value = this.readInt(Number.NEGATIVE_INFINITY, Number.POSITIVE_INFINITY);
    // Refuse a uint64 of 2^63 or more. Test its top bit rather than `value`, because the valid 2^63 - 1 also rounds to
    // 2^63.
    if (this.ok && isUint64 && (this.bytes[this.pos - 8] as number) > 127) this.fail(REJECT.malformed);
    return this.ok ? value : 0;
  }

  /** true, false, nil (false), or the small integers 0 and 1. */
  readBool(): boolean {
    const head = this.#head();
    if (head === 0xc3 || head === 1) return true;
    if (head < 0 || head === 0xc2 || head === 0xc0 || head === 0) return false;
    this.fail(REJECT.malformed);
    return false;
  }

  /** A float of either width or an integer; nil is 0. */
  readFloat(): number {
    const head = this.#head();
    if (head < 0 || head === 0xc0) return 0;
    if (head !== 0xca && head !== 0xcb) return this.#integer(head);
    const width = head === 0xca ? 4 : 8;
    if (this.end - this.pos < width) {
      this.fail(REJECT.truncated);
      return 0;
    }
    const view = new DataView(this.bytes.buffer, this.bytes.byteOffset + this.pos, width);
    this.pos += width;
    return width === 4 ? view.getFloat32(0) : view.getFloat64(0);
  }

  /** Skips one value of any type and depth. */
  skip(): void {
    if (this.status === REJECT.none && this.skipSome(1) !== 0) this.fail(REJECT.truncated);
  }

  /**
   * Skips up to `pending` values, including the contents of containers. If the bytes end first, it returns how many
   * values are still missing, and leaves `pos` at the first incomplete one. To continue, call it again with more bytes
   * and the returned number. It does not recurse, so deep nesting does no harm. Sets the status on malformed input.
   */
  skipSome(pending: number): number {
    if (this.status !== REJECT.none) return pending;
    let left = pending;
    while (left > 0) {
      left = this.#skipShort(left);
      if (left === 0 || this.pos >= this.end) break;
      const head = this.bytes[this.pos] as number;
      const header = headerBytes(head);
      if (header === 0) {
        this.fail(REJECT.malformed);
        return left;
      }
      if (this.end - this.pos < header) return left;
      const payload = this.#payloadBytes(head);
      if (this.end - this.pos - header < payload) return left;
      const children = this.#children(head);
      this.pos += header + payload;
      left += children - 1;
    }
    return left;
  }

  /** A fast path that skips values whose first byte encodes their length. Nearly all values in a member list do. */
  #skipShort(pending: number): number {
    const { bytes, end } = this;
    let { pos } = this;
    let left = pending;
    for (; left > 0 && pos < end; left--) {
      const length = SHORT_BYTES[bytes[pos] as number] as number;
      if (length === 0 || pos + length > end) break;
      pos += length;
    }
    this.pos = pos;
    return left;
  }

  /** Next type byte, or -1 on failure. */
  #head(): number {
    if (this.status !== REJECT.none) return -1;
    if (this.pos >= this.end) {
      this.fail(REJECT.truncated);
      return -1;
    }
    return this.bytes[this.pos++] as number;
  }

  /** Big-endian unsigned integer of up to 4 bytes. */
  #big(width: number): number {
    if (this.end - this.pos < width) {
      this.fail(REJECT.truncated);
      return 0;
    }
    this.pos += width;
    return this.#peek(this.pos - width, width);
  }

  /** Length of a raw, str8 or bin after its type byte was read; -1 for other types. May set the status. */
  #rawLength(head: number): number {
    if (head >= 0xa0 && head <= 0xbf) return head & 31;
    if (head === 0xd9 || head === 0xc4) return this.#big(1);
    if (head === 0xda || head === 0xc5) return this.#big(2);
    if (head === 0xdb || head === 0xc6) return this.#big(4);
    return -1;
  }

  #content(length: number): boolean {
    if (this.status !== REJECT.none) return false;
    if (this.end - this.pos < length) {
      this.fail(REJECT.truncated);
      return false;
    }
    this.start = this.pos;
    this.length = length;
    this.pos += length;
    return true;
  }

  #byteList(head: number): boolean {
    this.packed = true;
    this.length = 0;
    this.pos++;
    const count = head <= 0x9f ? head & 15 : head === 0xdc ? this.#big(2) : this.#big(4);
    const start = this.pos;
    for (let i = 0; i < count && this.status === REJECT.none; i++) this.readUint(255);
    if (this.status !== REJECT.none) return false;
    this.start = start;
    this.length = count;
    // If each element is encoded as one byte and none is nil, the encoded bytes equal the content and need no
    // unpacking.
    this.packed = this.pos - start === count && !this.#holdsNil(start, count);
    return true;
  }

  #holdsNil(start: number, count: number): boolean {
    for (let i = start; i < start + count; i++) if (this.bytes[i] === 0xc0) return true;
    return false;
  }

  /** Value of an integer after its type byte was read. Sets the status when it is not an integer. */
  #integer(head: number): number {
    if (head <= 0x7f) return head;
    if (head >= 0xe0) return head - 256;
    switch (head) {
      case 0xcc:
        return this.#big(1);
      case 0xcd:
        return this.#big(2);
      case 0xce:
        return this.#big(4);
      case 0xcf:
        return this.#u64(false);
      case 0xd0:
        return (this.#big(1) << 24) >> 24;
      case 0xd1:
        return (this.#big(2) << 16) >> 16;
      case 0xd2:
        return this.#big(4) | 0;
      case 0xd3:
        return this.#u64(true);
      default:
        this.fail(REJECT.malformed);
        return 0;
    }
  }

  #u64(signed: boolean): number {
    if (this.end - this.pos < 8) {
      this.fail(REJECT.truncated);
      return 0;
    }
    const high = this.#big(4);
    const low = this.#big(4);
    return (signed ? high | 0 : high) * TWO_32 + low;
  }

  /** Bytes of the value after its header. The header is known to be complete. */
  #payloadBytes(head: number): number {
    if (head >= 0xa0 && head <= 0xbf) return head & 31;
    const at = this.pos + 1;
    switch (head) {
      case 0xc4:
      case 0xc7:
      case 0xd9:
        return this.bytes[at] as number;
      case 0xc5:
      case 0xc8:
      case 0xda:
        return this.#peek(at, 2);
      case 0xc6:
      case 0xc9:
      case 0xdb:
        return this.#peek(at, 4);
      default:
        return 0;
    }
  }

  /** Number of values in the container at `pos`. Its header is known to be complete. */
  #children(head: number): number {
    if (head >= 0x80 && head <= 0x8f) return 2 * (head & 15);
    if (head >= 0x90 && head <= 0x9f) return head & 15;
    const at = this.pos + 1;
    switch (head) {
      case 0xdc:
        return this.#peek(at, 2);
      case 0xdd:
        return this.#peek(at, 4);
      case 0xde:
        return 2 * this.#peek(at, 2);
      case 0xdf:
        return 2 * this.#peek(at, 4);
      default:
        return 0;
    }
  }

  #peek(at: number, width: number): number {
    let value = 0;
    for (let i = 0; i < width; i++) value = value * 256 + (this.bytes[at + i] as number);
    return value;
  }
}

/**
 * Length of the header for each type byte: the type byte, length, ext type and fixed-size payload. 0 for c1,
 * which is undefined.
 */
function headerBytes(head: number): number {
  if (head < 0xc0 || head >= 0xe0) return 1;
  return HEADER_BYTES[head - 0xc0] as number;
}

const HEADER_BYTES = new Uint8Array([
  // c0 nil, c1 undefined, c2 c3 bool, c4 c5 c6 bin, c7 c8 c9 ext, ca cb float, cc..cf uint
  1, 0, 1, 1, 2, 3, 5, 3, 4, 6, 5, 9, 2, 3, 5, 9,
  // d0..d3 int, d4..d8 fixext, d9 str8, da db raw, dc dd list, de df map
  2, 3, 5, 9, 3, 4, 6, 10, 18, 2, 3, 5, 3, 5, 3, 5,
]);

const EMPTY = new Uint8Array(0);

/** The encoded length of a number, a nil or a short text, indexed by its first byte. 0 for other values. */
const SHORT_BYTES = Uint8Array.from({ length: 256 }, (_, head) => {
  if (head >= 0xa0 && head <= 0xbf) return 1 + (head & 31);
  if (head >= 0xcc && head <= 0xcf) return 1 + (1 << (head - 0xcc));
  return head < 0x80 || head === 0xc0 ? 1 : 0;
});

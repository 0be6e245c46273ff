const EMPTY = new Uint8Array(0);

/**
 * Reads with bounds checks. After the first failure every read returns 0 or nothing, and `refused` contains
 * the reason. `Why` are the further reasons of its user.
 */
export class ByteReader<Why extends string = never> {
  declare readonly source: Uint8Array;
  declare at: number;
  declare refused: Why | 'malformed' | 'truncated' | undefined;

  constructor(source: Uint8Array, at = 0) {
    this.source = source;
    this.at = at;
    this.refused = undefined;
  }

  get left(): number {
    return this.refused === undefined ? this.source.length - this.at : 0;
  }

  fail(why: Why | 'malformed' | 'truncated'): void {
    this.refused ??= why;
  }

  byte(): number {
    return this.skip(1) ? (this.source[this.at - 1] as number) : 0;
  }

  /** u32, little-endian. */
  word(): number {
    const { at, source } = this;
    if (!this.skip(4)) return 0;
    const low = (source[at] as number) | ((source[at + 1] as number) << 8) | ((source[at + 2] as number) << 16);
    return (low | ((source[at + 3] as number) << 24)) >>> 0;
  }

  /** An unsigned integer, 7 bits per byte, the lowest first. Refuses values above `max`. */
  varint(max = Number.MAX_SAFE_INTEGER): number {
    for (let i = 0, value = 0, scale = 1; i < 8; i++, scale *= 128) {
      const byte = this.byte();
      value += (byte & 127) * scale;
      if (byte >= 128) continue;
      if (value <= max) return this.refused === undefined ? value : 0;
      break;
    }
    this.fail('malformed');
    return 0;
  }

  /** A varint whose lowest bit is the sign. */
  signed(): number {
    const value = this.varint();
    return value % 2 === 0 ? value / 2 : -(value + 1) / 2;
  }

  /** A view. */
  bytes(length: number): Uint8Array {
    return this.skip(length) ? this.source.subarray(this.at - length, this.at) : EMPTY;
  }

  /** Returns false when it has failed. */
  skip(length: number): boolean {
    if (this.refused !== undefined) return false;
    if (length > this.source.length - this.at) {
      this.refused = 'truncated';
      return false;
    }
    this.at += length;
    return true;
  }

  /**
   * A number of things that need at least `bytesEach` bytes each. It is refused when the message is too short
   * for them, so an unknown sender cannot cause a large allocation.
   */
  count(bytesEach: number): number {
    const count = this.varint();
    if (count * bytesEach <= this.left) return count;
    this.fail('truncated');
    return 0;
  }

  /** True when everything was read without a failure and nothing remains. */
  isWhole(): boolean {
    if (this.at !== this.source.length) this.fail('malformed');
    return this.refused === undefined;
  }
}

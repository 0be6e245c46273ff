import { assert } from '../util/assert.ts';
import { textOf } from '../util/bytes.ts';

/** Converts floats. A DataView per message would cost more than the message. */
const scratch = new DataView(new ArrayBuffer(8));

/**
 * Reads little-endian fields one after the other. A field that reaches past the end is 0 or empty and clears
 * `isWhole`, so a parser checks once, after its last field.
 */
export class ByteReader {
  isWhole = true;
  readonly #bytes: Uint8Array;
  #at: number;

  constructor(bytes: Uint8Array, at = 0) {
    this.#bytes = bytes;
    this.#at = Math.min(at, bytes.length);
  }

  /** Number of unread bytes. */
  get left(): number {
    return this.#bytes.length - this.#at;
  }

  get isAtEnd(): boolean {
    return this.left === 0;
  }

  u8(): number {
    return this.#integer(1);
  }

  u16(): number {
    return this.#integer(2);
  }

  u32(): number {
    return this.#integer(4);
  }

  f32(): number {
    scratch.setUint32(0, this.u32(), true);
    return scratch.getFloat32(0, true);
  }

  f64(): number {
    scratch.setUint32(0, this.u32(), true);
    scratch.setUint32(4, this.u32(), true);
    return this.isWhole ? scratch.getFloat64(0, true) : 0;
  }

  /** A view, not a copy. */
  bytes(length: number): Uint8Array {
    const at = this.#take(length);
    return at < 0 ? this.#bytes.subarray(0, 0) : this.#bytes.subarray(at, at + length);
  }

  /** UTF-8 behind its length, u16. */
  text(): string {
    return textOf(this.bytes(this.u16()));
  }

  rest(): Uint8Array {
    return this.bytes(this.left);
  }

  #integer(length: number): number {
    const at = this.#take(length);
    let value = 0;
    if (at >= 0) for (let i = 0; i < length; i++) value |= (this.#bytes[at + i] as number) << (8 * i);
    return value >>> 0;
  }

  /** The offset of the next field, -1 when it does not fit. */
  #take(length: number): number {
    const at = length <= this.left ? this.#at : -1;
    this.#at = Math.min(this.#at + length, this.#bytes.length);
    if (at < 0) this.isWhole = false;
    return at;
  }
}

/** Writes little-endian fields into a message whose length is known. */
export class ByteWriter {
  readonly #bytes: Uint8Array;
  #at = 0;

  constructor(length: number) {
    this.#bytes = new Uint8Array(length);
  }

  u8(value: number): this {
    this.#bytes[this.#at++] = value;
    return this;
  }

  u16(value: number): this {
    return this.u8(value).u8(value >>> 8);
  }

  u32(value: number): this {
    return this.u16(value).u16(value >>> 16);
  }

  f32(value: number): this {
    scratch.setFloat32(0, value, true);
    return this.u32(scratch.getUint32(0, true));
  }

  f64(value: number): this {
    scratch.setFloat64(0, value, true);
    return this.u32(scratch.getUint32(0, true)).u32(scratch.getUint32(4, true));
  }

  bytes(bytes: Uint8Array): this {
    this.#bytes.set(bytes, this.#at);
    this.#at += bytes.length;
    return this;
  }

  /** Bytes behind their length, u16: what ByteReader.text() reads. */
  text(utf8: Uint8Array): this {
    return this.u16(utf8.length).bytes(utf8);
  }

  finish(): Uint8Array {
    assert(this.#at === this.#bytes.length, 'the fields fill the message');
    return this.#bytes;
  }
}

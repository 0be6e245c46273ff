import { assert } from './assert.ts';
import { bytesOf } from './bytes.ts';

/** A shared DataView for converting floats. Creating one per message would cost more than the message. */
const scratch = new DataView(new ArrayBuffer(8));

/** Appends little-endian fields to a buffer that grows. */
export class ByteWriter {
  #bytes: Uint8Array;
  length = 0;

  /**
   * The default capacity fits most messages. V8 allocates a typed array of up to 64 bytes on its own heap, which is
   * much cheaper than a larger array.
   */
  constructor(capacity = 64) {
    this.#bytes = new Uint8Array(capacity);
  }

  u8(value: number): this {
    this.#capacity(1);
    this.#bytes[this.length++] = value;
    return this;
  }

  u16(value: number): this {
    this.#capacity(2);
    this.#bytes[this.length++] = value;
    this.#bytes[this.length++] = value >>> 8;
    return this;
  }

  u32(value: number): this {
    this.#capacity(4);
    const bytes = this.#bytes;
    const at = this.length;
    bytes[at] = value;
    bytes[at + 1] = value >>> 8;
    bytes[at + 2] = value >>> 16;
    bytes[at + 3] = value >>> 24;
    this.length = at + 4;
    return this;
  }

  f32(value: number): this {
    scratch.setFloat32(0, value, true);
    return this.u32(scratch.getUint32(0, true));
  }

  f64(value: number): this {
    scratch.setFloat64(0, value, true);
    return this.u32(scratch.getUint32(0, true)).u32(scratch.getUint32(4, true));
  }

  /** An unsigned integer below 2^53, 7 bits per byte, the lowest first. */
  varint(value: number): void {
    this.#capacity(8);
    let rest = value;
    for (; rest > 127; rest = Math.floor(rest / 128)) this.#bytes[this.length++] = (rest & 127) | 128;
    this.#bytes[this.length++] = rest;
  }

  /** Writes a signed integer as a zigzag varint, so that small values need few bytes whatever their sign. */
  signed(value: number): void {
    this.varint(value >= 0 ? 2 * value : -2 * value - 1);
  }

  bytes(bytes: Uint8Array): this {
    this.#capacity(bytes.length);
    this.#bytes.set(bytes, this.length);
    this.length += bytes.length;
    return this;
  }

  /** Writes bytes with a u16 length prefix, as ByteReader.text() reads them. */
  text(utf8: Uint8Array): this {
    return this.u16(utf8.length).bytes(utf8);
  }

  /** Writes a string as its UTF-8 length (a varint), followed by its UTF-8 bytes. */
  varintText(text: string): void {
    const start = this.length;
    this.varint(text.length);
    this.#capacity(text.length);
    let bits = 0;
    for (let i = 0; i < text.length; i++) {
      const code = text.charCodeAt(i);
      this.#bytes[this.length++] = code;
      bits |= code;
    }
    if (bits < 128) return;
    const bytes = bytesOf(text);
    this.length = start;
    this.varint(bytes.length);
    this.bytes(bytes);
  }

  /** The written bytes, as a view that is valid until more is written. */
  get written(): Uint8Array {
    return this.#bytes.subarray(0, this.length);
  }

  /** A copy of the written bytes. */
  toBytes(): Uint8Array {
    return this.#bytes.slice(0, this.length);
  }

  /** The written bytes without a copy, for a message whose length was passed as the capacity. */
  finish(): Uint8Array {
    assert(this.length === this.#bytes.length, 'the fields fill the message');
    return this.#bytes;
  }

  #capacity(more: number): void {
    if (this.length + more > this.#bytes.length) this.#grow(more);
  }

  #grow(more: number): void {
    const larger = new Uint8Array(Math.max(1024, 2 * this.#bytes.length, this.length + more));
    larger.set(this.#bytes);
    this.#bytes = larger;
  }
}

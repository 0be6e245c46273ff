import { bytesOf } from './bytes.ts';

/** Appends to a buffer that grows. It cannot fail. */
export class MessageWriter {
  #bytes: Uint8Array;
  length = 0;

  /**
   * The default capacity fits most messages. V8 allocates a typed array of up to 64 bytes on its own heap, which is
   * much cheaper than a larger array.
   */
  constructor(capacity = 64) {
    this.#bytes = new Uint8Array(capacity);
  }

  byte(value: number): void {
    this.#capacity(1);
    this.#bytes[this.length++] = value;
  }

  word(value: number): void {
    this.#capacity(4);
    for (let shift = 0; shift < 32; shift += 8) this.#bytes[this.length++] = value >>> shift;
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

  bytes(bytes: Uint8Array): void {
    this.#capacity(bytes.length);
    this.#bytes.set(bytes, this.length);
    this.length += bytes.length;
  }

  /** Writes a string as its UTF-8 length (a varint), followed by its UTF-8 bytes. */
  text(text: string): void {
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

  #capacity(more: number): void {
    if (this.length + more <= this.#bytes.length) return;
    const larger = new Uint8Array(Math.max(1024, 2 * this.#bytes.length, this.length + more));
    larger.set(this.#bytes);
    this.#bytes = larger;
  }
}

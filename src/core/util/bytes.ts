/**
 * This decoder keeps a leading byte order mark (U+FEFF), which is what `ignoreBOM` means. By default the mark would be
 * dropped, and two different byte strings would decode to the same text.
 */
const decoder = new TextDecoder('utf-8', { ignoreBOM: true });
const encoder = new TextEncoder();

/** Decodes UTF-8. Invalid bytes become U+FFFD: names on the wire need not be valid UTF-8. */
export function textOf(bytes: Uint8Array): string {
  if (bytes.length <= SHORT_BYTES) {
    const text = asciiOf(bytes);
    if (text !== undefined) return text;
  }
  // TextDecoder refuses views of shared memory, so those are copied first.
  return decoder.decode(bytes.buffer instanceof SharedArrayBuffer ? bytes.slice() : bytes);
}

/** Parses a value that a user has stored, possibly from a file with a byte order mark. Throws a SyntaxError. */
export function jsonIn(value: Uint8Array | string): unknown {
  const text = typeof value === 'string' ? value : textOf(value);
  return JSON.parse(text.charCodeAt(0) === 0xfeff ? text.slice(1) : text);
}

/**
 * Up to about this length, a plain loop converts ASCII faster than TextDecoder, TextEncoder and Buffer. That
 * matters because names are short and mostly ASCII.
 */
const SHORT_BYTES = 48;

/** The text of [start, end); undefined when it is not ASCII. */
export function asciiOf(bytes: Uint8Array, start = 0, end = bytes.length): string | undefined {
  let bits = 0;
  for (let i = start; i < end; i++) bits |= bytes[i] as number;
  return bits < 128 ? latin1(bytes, start, end) : undefined;
}

/** Encodes a text as UTF-8. */
export function bytesOf(text: string): Uint8Array {
  if (text.length > SHORT_BYTES) return encoder.encode(text);
  const bytes = new Uint8Array(text.length);
  for (let i = 0; i < bytes.length; i++) {
    const code = text.charCodeAt(i);
    if (code > 127) return encoder.encode(text);
    bytes[i] = code;
  }
  return bytes;
}

/** True for a string that UTF-8 can represent. bytesOf() would change half of a surrogate pair into U+FFFD. */
export function isWellFormed(text: unknown): text is string {
  return typeof text === 'string' && !/\p{Surrogate}/u.test(text);
}

/** Parses JSON from the network. Returns undefined when it is malformed. */
export function jsonOrNothing(json: Uint8Array | string): unknown {
  try {
    return JSON.parse(typeof json === 'string' ? json : textOf(json));
  } catch {
    return undefined;
  }
}

/** Converts each byte of [start, end) to one character. Use it for keys of a Map. */
export function latin1(bytes: Uint8Array, start = 0, end = bytes.length): string {
  if (end - start > SHORT_BYTES) return Buffer.from(bytes.subarray(start, end)).toString('latin1');
  // Collect the character codes, and convert them in one call. Appending single characters would build a V8 rope, which
  // V8 would have to flatten when the string is first used as a key.
  const codes = new Array<number>(Math.max(0, end - start));
  for (let i = 0; i < codes.length; i++) codes[i] = bytes[start + i] as number;
  return String.fromCharCode(...codes);
}

/** True when both hold the same bytes. For names and keys, the loop is several times as fast as Buffer.compare(). */
export function bytesEqual(a: Uint8Array, b: Uint8Array): boolean {
  if (a.length !== b.length) return false;
  for (let i = 0; i < a.length; i++) if (a[i] !== b[i]) return false;
  return true;
}

/** Negative when `a` sorts before `b`: byte by byte, and the shorter one first. */
export function compareBytes(a: Uint8Array, b: Uint8Array): number {
  return Buffer.compare(a, b);
}

export function totalLength(parts: readonly Uint8Array[]): number {
  let total = 0;
  for (const part of parts) total += part.length;
  return total;
}

/**
 * Concatenates the parts into `out`, or into a new array when `out` is not given. The result of Buffer.concat() would
 * need a second copy: it shares its memory with other Buffers, and its slice() does not copy.
 */
export function concatBytes(
  parts: readonly Uint8Array[],
  out: Uint8Array = new Uint8Array(totalLength(parts)),
): Uint8Array {
  let at = 0;
  for (const part of parts) {
    out.set(part, at);
    at += part.length;
  }
  return out;
}

export function toHex(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString('hex');
}

export function fromHex(hex: string): Uint8Array {
  return new Uint8Array(Buffer.from(hex, 'hex'));
}

/**
 * The engine's thread never copies more bytes than this at once, because writing to new memory takes up to 3 ms per
 * MiB.
 */
export const COPIED_BYTES_MAX = 2 * 1048576;

/**
 * Returns a part of a received message in a form that the caller may keep. A short part is copied, so that it does not
 * keep the whole message in memory. A long part is returned as it is. That is safe because it can only come from a
 * stream, whose buffer is never reused.
 */
export function keepable(part: Uint8Array): Uint8Array {
  return part.length > COPIED_BYTES_MAX ? part : part.slice();
}

/**
 * Allocates memory that the caller must fill before anybody reads it. A large buffer is not zeroed, because zeroing it
 * would block the engine's thread for as long as a copy would.
 */
export function allocUnsafe(length: number): Uint8Array<ArrayBuffer> {
  if (length <= COPIED_BYTES_MAX) return new Uint8Array(length);
  return new Uint8Array(Buffer.allocUnsafeSlow(length).buffer, 0, length);
}

/** The longest message that can share its buffer with others. */
export const SHARED_BYTES_MAX = 256 * 1024;

/**
 * Returns bytes that a program may keep, change and transfer. A message shares its buffer with the others of its batch,
 * and the engine may still forward it. A message too long for a batch or a link's record has a buffer of its own.
 */
export function ownBytes(bytes: Uint8Array, start = 0, end = bytes.length): Uint8Array {
  return end - start > SHARED_BYTES_MAX ? bytes.subarray(start, end) : bytes.slice(start, end);
}

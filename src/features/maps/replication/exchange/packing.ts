import { brotliCompressSync, brotliDecompressSync } from 'node:zlib';
import { MESSAGE_BYTES_MAX } from '../../reconcile/codec.ts';

/** First byte of a packed message. It differs from every strategy id (STRATEGY_ID). */
const PACKED = 0;
/** Only messages of at least this size are compressed. A shorter one is not worth the 50 us that compression takes. */
const PACKED_FROM_BYTES = 512;
/** Brotli's parameter ids. Reading them from node:zlib would load that module in programs without maps. */
const BROTLI_PARAM_QUALITY = 1;
const BROTLI_PARAM_LGWIN = 2;

/**
 * Brotli's quality 2 produces 30 % fewer bytes than LZW in the same time. Quality 4 takes twice as long, and saves only
 * another 2 %.
 */
const PARAMS = { [BROTLI_PARAM_QUALITY]: 2, [BROTLI_PARAM_LGWIN]: 18 };

/** Compresses a message of an exchange. Returns the message itself when that does not make it shorter. */
export function packMessage(message: Uint8Array): Uint8Array {
  if (message.length < PACKED_FROM_BYTES) return message;
  const packed = brotliCompressSync(message, { params: PARAMS, chunkSize: message.length });
  if (packed.length + 1 >= message.length) return message;
  const out = new Uint8Array(packed.length + 1);
  out[0] = PACKED;
  out.set(packed, 1);
  return out;
}

/**
 * Returns the message that was given to packMessage(), or undefined when it cannot be read or is too long.
 */
export function unpackMessage(bytes: Uint8Array): Uint8Array | undefined {
  if (bytes[0] !== PACKED) return bytes;
  try {
    const { buffer, byteOffset, length } = brotliDecompressSync(bytes.subarray(1), {
      maxOutputLength: MESSAGE_BYTES_MAX,
    });
    // Return a plain Uint8Array: slice() of a Buffer would share memory instead of copying.
    return new Uint8Array(buffer, byteOffset, length);
  } catch {
    return undefined;
  }
}

import {
  type CipherGCMTypes,
  createCipheriv,
  createDecipheriv,
  createHmac,
  createSecretKey,
  randomFillSync,
} from 'node:crypto';
import { assert } from '../util/assert.ts';
import { COPIED_BYTES_MAX, concatBytes, totalLength } from '../util/bytes.ts';
import type { Cipher } from '../util/cipher.ts';
import { inPieces, type SlicedTask } from '../util/sliced-task.ts';
import { REJECT } from './constants.ts';

/**
 * AES-GCM envelopes (protocol §6.4). The only file that knows node:crypto.
 *
 *   version u8 | nonce 12 B | ciphertext | tag 16 B
 *
 * Version 0 pads the plaintext to 16 bytes (PKCS#7, always at least one byte), version 1 does not.
 */
export const NONCE_BYTES = 12;
export const TAG_BYTES = 16;
const HEAD_BYTES = 1 + NONCE_BYTES;
const BLOCK_BYTES = 16;
/** Byte offset of the 64-bit counter in a nonce. The 32 bits before it are random and do not change. */
const COUNTER_AT = 4;
/** A nonce source draws a new start when its clock has moved by more than this since its last nonce, µs. */
const PAUSE_US = 10_000_000;

export type EncryptionVersion = 0 | 1;

/** HMAC-SHA256 of a text: 32 bytes. */
export function hmac(key: Uint8Array, text: string): Uint8Array {
  return createHmac('sha256', key).update(text).digest();
}

/** Fills `out` (12 bytes) with a nonce that never repeats under one key. */
export type NonceSource = (out: Uint8Array) => void;

/** The encryption version that a sender of this protocol version uses (§6.4). */
export function encryptionVersion(protocolVersion: number): EncryptionVersion {
  return protocolVersion === 1 ? 0 : 1;
}

/**
 * Bytes that a packet budget reserves for the envelope (§2). Also the shortest envelope that can be
 * decrypted.
 */
export function encryptionOverheadBytes(version: EncryptionVersion): number {
  return version === 0 ? 45 : 29;
}

/** Length of the envelope around n bytes of plaintext. */
export function encryptedBytes(version: EncryptionVersion, plainBytes: number): number {
  const padding = version === 0 ? BLOCK_BYTES - (plainBytes % BLOCK_BYTES) : 0;
  return HEAD_BYTES + plainBytes + padding + TAG_BYTES;
}

/**
 * Creates a nonce source that counts up from a random 96-bit start, which the operating system supplies. Each caller
 * gets its own random start, so engines, threads and processes do not have to coordinate.
 *
 * Two sources collide only when their ranges overlap. For N sources that each use L numbers the chance is
 * about N^2 L / 2^96. With a random nonce per message it would be M^2 / 2^97 for all M messages of the
 * cluster. One repeated nonce lets an observer forge messages under that key.
 *
 * `clock` returns the wall time in microseconds, and the counter is never behind it. This matters when a
 * virtual machine is restored from a snapshot: a plain counter would then repeat old values. A clock that
 * goes back does no harm, because the counter goes on.
 *
 * Clones of one snapshot share the start and the time, so the start is drawn anew after a pause or a jump of the clock.
 */
export function systemNonces(clock: () => number = () => 0): NonceSource {
  const state = new Uint8Array(NONCE_STATE.bytes);
  const view = new DataView(state.buffer);
  const nonce = new Uint8Array(NONCE_BYTES);
  const nonceView = new DataView(nonce.buffer);
  const drawStart = (): bigint => {
    // Clones may also share the state of the random generator. The moment of the draw tells them apart.
    nonce.set(hmac(randomFillSync(new Uint8Array(32)), `${clock()}`).subarray(0, NONCE_BYTES));
    state.set(nonce);
    return view.getBigUint64(COUNTER_AT);
  };
  let counterStart = drawStart();
  let lastUs = clock();
  const source: NonceSource = (out) => {
    const nowUs = Math.floor(clock());
    if (Math.abs(nowUs - lastUs) > PAUSE_US) counterStart = drawStart();
    lastUs = nowUs;
    const count = Math.max(view.getFloat64(NONCE_STATE.count, true) + 1, nowUs);
    view.setFloat64(NONCE_STATE.count, count, true);
    // If the sum exceeds 64 bits, setBigUint64() wraps it around.
    nonceView.setBigUint64(COUNTER_AT, counterStart + BigInt(count));
    out.set(nonce);
  };
  nonceStates.set(source, state);
  return source;
}

/**
 * The memory layout of a nonce source: the random start, then the count as a double. The addon (native/io/nonces.hpp)
 * takes its nonces from the same memory, so that both sides share one counter.
 */
const NONCE_STATE = { count: 16, bytes: 24 } as const;
const nonceStates = new WeakMap<NonceSource, Uint8Array>();

/** Returns the state (see NONCE_STATE) of a source from systemNonces(); undefined for any other source. */
export function nonceStateOf(source: NonceSource): Uint8Array | undefined {
  return nonceStates.get(source);
}

/**
 * Writes the envelope of `plain` to `out` from `at` and returns the end offset. There must be space for
 * encryptedBytes(). The nonce is sent in clear text; `aad` is authenticated but not sent.
 */
export function encryptInto(
  out: Uint8Array,
  at: number,
  key: Uint8Array,
  version: EncryptionVersion,
  nonces: NonceSource,
  plain: Uint8Array,
  aad: Uint8Array,
): number {
  const box = beginEnvelope(out, at, version, nonces, plain.length);
  box.set(plain, NONCE_BYTES);
  cipherOf(key).seal(box, aad);
  return at + 1 + box.length;
}

/** Like encryptInto() with version 1, for a message in pieces. */
export function encryptPiecesInto(
  out: Uint8Array,
  at: number,
  key: Uint8Array,
  nonces: NonceSource,
  pieces: readonly Uint8Array[],
  aad: Uint8Array,
): void {
  const box = beginEnvelope(out, at, 1, nonces, totalLength(pieces));
  concatBytes(pieces, box.subarray(NONCE_BYTES));
  cipherOf(key).seal(box, aad);
}

/** Like encryptInto(), for a message that may be too long for one turn. */
export function* encryptInTurns(
  ...[out, at, key, version, nonces, plain, aad]: Parameters<typeof encryptInto>
): SlicedTask<number> {
  if (plain.length <= COPIED_BYTES_MAX) return encryptInto(out, at, key, version, nonces, plain, aad);
  const box = beginEnvelope(out, at, version, nonces, plain.length);
  const cipher = createCipheriv(algorithm(key), key, box.subarray(0, NONCE_BYTES));
  if (aad.length > 0) cipher.setAAD(aad);
  yield* inPieces(plain, (piece, offset) => box.set(cipher.update(piece), NONCE_BYTES + offset));
  const padding = box.subarray(NONCE_BYTES + plain.length, -TAG_BYTES);
  padding.set(cipher.update(padding));
  cipher.final();
  box.set(cipher.getAuthTag(), box.length - TAG_BYTES);
  return at + 1 + box.length;
}

/** Writes an envelope's version, nonce and padding. Returns a view of the envelope after its version byte. */
function beginEnvelope(
  out: Uint8Array,
  at: number,
  version: EncryptionVersion,
  nonces: NonceSource,
  length: number,
): Uint8Array {
  const end = at + encryptedBytes(version, length);
  assert(end <= out.length, 'room for the encrypted message');
  out[at] = version;
  nonces(out.subarray(at + 1, at + HEAD_BYTES));
  if (version === 0) out.fill(BLOCK_BYTES - (length % BLOCK_BYTES), at + HEAD_BYTES + length, end - TAG_BYTES);
  return out.subarray(at + 1, end);
}

/**
 * Opens the envelope `bytes`, trying the keys in order. Returns the plaintext (a new array) or -REJECT:
 * notEncrypted when the version byte is unknown, decryptFailed for everything else. Never throws.
 */
export function decrypt(
  keys: readonly Uint8Array[],
  bytes: Uint8Array,
  aad: Uint8Array,
  allocate?: (length: number) => Uint8Array,
): Uint8Array | number {
  if (bytes.length === 0) return -REJECT.empty;
  const version = bytes[0] as number;
  if (version > 1) return -REJECT.notEncrypted;
  if (bytes.length < encryptionOverheadBytes(version as EncryptionVersion)) return -REJECT.decryptFailed;
  const box = bytes.subarray(1);
  const length = box.length - NONCE_BYTES - TAG_BYTES;
  const plain = allocate?.(length) ?? new Uint8Array(length);
  for (const key of keys) if (cipherOf(key).open(box, aad, plain)) return version === 0 ? withoutPadding(plain) : plain;
  return -REJECT.decryptFailed;
}

/**
 * Removes the padding. memberlist does not check it. Here, a padding that is longer than a block or than the message is
 * rejected, because only an attack or a bug can cause it.
 */
function withoutPadding(plain: Uint8Array): Uint8Array | number {
  const count = plain[plain.length - 1] ?? 0;
  if (count < 1 || count > BLOCK_BYTES || count > plain.length) return -REJECT.decryptFailed;
  return plain.subarray(0, plain.length - count);
}

function algorithm(key: Uint8Array): CipherGCMTypes {
  return key.length === 16 ? 'aes-128-gcm' : key.length === 24 ? 'aes-192-gcm' : 'aes-256-gcm';
}

/**
 * Caches the cipher of each key. Keys are compared by object identity, not by their bytes. That works because a keyring
 * keeps the same Uint8Array for a key for a long time.
 */
const ciphers = new WeakMap<Uint8Array, Cipher>();

export function cipherOf(key: Uint8Array): Cipher {
  if (!ciphers.has(key)) ciphers.set(key, nodeCipher(key));
  return ciphers.get(key) as Cipher;
}

/** Replaces the cipher of a key, and wipes the previous cipher. With undefined, the key falls back to nodeCipher(). */
export function setCipher(key: Uint8Array, cipher: Cipher | undefined): void {
  ciphers.get(key)?.wipe();
  if (cipher) ciphers.set(key, cipher);
  else ciphers.delete(key);
}

export function nodeCipher(key: Uint8Array): Cipher {
  const [name, secret] = [algorithm(key), createSecretKey(key)];
  return {
    seal(box, aad) {
      const cipher = createCipheriv(name, secret, box.subarray(0, NONCE_BYTES));
      if (aad.length > 0) cipher.setAAD(aad);
      box.set(cipher.update(box.subarray(NONCE_BYTES, -TAG_BYTES)), NONCE_BYTES);
      cipher.final();
      box.set(cipher.getAuthTag(), box.length - TAG_BYTES);
    },
    open(box, aad, plain) {
      const decipher = createDecipheriv(name, secret, box.subarray(0, NONCE_BYTES));
      if (aad.length > 0) decipher.setAAD(aad);
      decipher.setAuthTag(box.subarray(-TAG_BYTES));
      plain.set(decipher.update(box.subarray(NONCE_BYTES, -TAG_BYTES)));
      try {
        decipher.final();
        return true;
      } catch {
        // Node throws when the tag does not match.
        return false;
      }
    },
    wipe() {},
  };
}

/** False for a key of 24 bytes on Deno, which has no AES-192-GCM. */
export function hasCipherFor(key: Uint8Array): boolean {
  try {
    createCipheriv(algorithm(key), key, new Uint8Array(12));
    return true;
  } catch {
    return false;
  }
}

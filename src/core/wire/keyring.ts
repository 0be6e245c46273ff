import { bytesEqual, toHex } from '../util/bytes.ts';
import type { Cipher } from '../util/cipher.ts';
import { HearsayError } from '../util/errors.ts';
import { hasCipherFor, hmac, setCipher } from './crypto.ts';

/** Number of bytes in a fingerprint. */
export const FINGERPRINT_BYTES = 8;

/** A fingerprint identifies a key without revealing it: 16 hex digits. */
export function fingerprintOf(key: Uint8Array): string {
  return toHex(hmac(key, 'hearsay fingerprint').subarray(0, FINGERPRINT_BYTES));
}

/**
 * An ordered list of distinct keys (protocol §8). The key at position 0 is the primary: it encrypts
 * everything that is sent, and it is tried first when decrypting. Changes apply at once to packets and
 * streams. An empty ring means no encryption.
 */
export class Keyring {
  #keys: Uint8Array[] = [];
  #createCipher: ((key: Uint8Array) => Cipher) | undefined;
  readonly #listeners = new Set<() => void>();

  /**
   * Makes a ring from these keys, the primary first. Throws ERR_KEY_INVALID when there are keys but no
   * primary.
   */
  static create(keys: readonly Uint8Array[], primary: Uint8Array): Keyring {
    const ring = new Keyring();
    if (keys.length === 0 && primary.length === 0) return ring;
    if (primary.length === 0) {
      throw new HearsayError('ERR_KEY_INVALID', 'keyring: expected a primary key beside the other keys, got none');
    }
    for (const key of [primary, ...keys]) ring.add(key);
    return ring;
  }

  /** @internal Makes the ring's keys use the ciphers of a backend. */
  useCiphers(create: (key: Uint8Array) => Cipher): this {
    this.#createCipher = create;
    for (const key of this.#keys) setCipher(key, create(key));
    this.#announce();
    return this;
  }

  /** @internal A new ring of one key, with the same kind of cipher. */
  withOnly(key: Uint8Array): Keyring {
    const ring = Keyring.create([], key);
    return this.#createCipher ? ring.useCiphers(this.#createCipher) : ring;
  }

  /** @internal Calls the listener when the keys or their ciphers may have changed. Returns a function to remove it. */
  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** @internal Calls the listener with each key that is removed. Returns a function to remove the listener. */
  onRemoval(listener: (key: Uint8Array) => void): () => void {
    let before = this.#keys;
    return this.onChange(() => {
      const removed = before.filter((key) => !this.#keys.includes(key));
      before = this.#keys;
      for (const key of removed) listener(key);
    });
  }

  /** All keys, primary first. Do not change the bytes. */
  get keys(): readonly Uint8Array[] {
    return this.#keys;
  }

  get primary(): Uint8Array | undefined {
    return this.#keys[0];
  }

  get size(): number {
    return this.#keys.length;
  }

  /** Adds a key of 16, 24 or 32 bytes at the end. A known key keeps its place. Throws ERR_KEY_INVALID. */
  add(key: Uint8Array): void {
    if (key.length === 24 && !hasCipherFor(key))
      throw new HearsayError('ERR_KEY_INVALID', 'key: this runtime lacks AES-192, so use 16 or 32 bytes');
    if (key.length !== 16 && key.length !== 24 && key.length !== 32) {
      throw new HearsayError(
        'ERR_KEY_INVALID',
        `key: expected 16, 24 or 32 bytes (AES-128, -192, -256), got ${key.length}`,
      );
    }
    if (this.#indexOf(key) >= 0) return;
    const own = Uint8Array.from(key);
    setCipher(own, this.#createCipher?.(own));
    this.#keys = [...this.#keys, own];
    this.#announce();
  }

  /** The key with this fingerprint. */
  find(fingerprint: string): Uint8Array | undefined {
    return this.#keys.find((key) => fingerprintOf(key) === fingerprint);
  }

  /** Makes a known key the primary; the others keep their order. Throws ERR_KEY_NOT_FOUND. */
  use(key: Uint8Array): void {
    const index = this.#indexOf(key);
    if (index < 0) {
      throw new HearsayError(
        'ERR_KEY_NOT_FOUND',
        'key: expected one that is in the keyring; add it first, on all members',
      );
    }
    const chosen = this.#keys[index] as Uint8Array;
    this.#keys = [chosen, ...this.#keys.filter((_, i) => i !== index)];
    this.#announce();
  }

  /** Removes a key; an unknown one is ignored. Throws ERR_KEY_IN_USE for the primary. */
  remove(key: Uint8Array): void {
    const index = this.#indexOf(key);
    if (index === 0) {
      throw new HearsayError(
        'ERR_KEY_IN_USE',
        'key: the primary cannot be removed; make another key the primary first',
      );
    }
    if (index < 0) return;
    setCipher(this.#keys[index] as Uint8Array, undefined);
    this.#keys = this.#keys.filter((_, i) => i !== index);
    this.#announce();
  }

  #announce(): void {
    for (const listener of this.#listeners) listener();
  }

  #indexOf(key: Uint8Array): number {
    return this.#keys.findIndex((known) => bytesEqual(known, key));
  }
}

// Keys as programs give them. UTF-8 cannot represent half of a surrogate pair, so such keys would share their bytes.
import { bytesOf, isWellFormed } from '../../../core/util/bytes.ts';
import { invalidArgument } from '../../../core/util/error-helpers.ts';
import { checkLength } from './limits.ts';

/** Encodes a key that is to be written. */
export function keyBytesOf(field: string, key: string, bytesMax: number): Uint8Array {
  const bytes = soughtBytesOf(key, field);
  if (bytes.length === 0 && key !== '')
    throw invalidArgument(
      `${field}: expected well-formed text, got half of a surrogate pair in ${JSON.stringify(key)}`,
    );
  checkLength(field, bytes.length, bytesMax);
  return bytes;
}

/** Encodes a key that is looked up. One that cannot be written becomes the empty key, which has no value. */
export function soughtBytesOf(key: string, field = 'key'): Uint8Array {
  if (typeof key !== 'string')
    throw invalidArgument(`${field}: expected a text, got ${key === null ? key : typeof key}`);
  const bytes = bytesOf(key);
  return bytes.length === key.length || isWellFormed(key) ? bytes : new Uint8Array(0);
}

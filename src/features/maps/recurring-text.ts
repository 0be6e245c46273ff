import { latin1, textOf } from '../../core/util/bytes.ts';
import { HASH_START, hashBytes } from '../../core/util/hash.ts';

/** The size of the cache. It is two-way set-associative: each hash has two adjacent entries. */
const PLACES = 1 << 15;
/** Longer texts are not kept. */
const BYTES_MAX = 96;

let kept: string[] | undefined;

/**
 * latin1() with a cache, for recurring bytes such as the names in messages. It usually returns the same string object
 * as last time. That allocates nothing, and a Map finds the string without hashing or comparing it.
 */
export function recurringLatin1(bytes: Uint8Array, start: number, end: number): string {
  if (end - start > BYTES_MAX) return latin1(bytes, start, end);
  kept ??= new Array<string>(PLACES).fill('');
  // Deliberate collisions only cause cache misses, which cost as much as latin1().
  const hash = hashBytes(HASH_START | 0, bytes, start, end);
  const place = (hash ^ (hash >>> 15)) & (PLACES - 2);
  const newer = kept[place] as string;
  if (isTextOf(newer, bytes, start, end)) return newer;
  const older = kept[place + 1] as string;
  if (isTextOf(older, bytes, start, end)) return older;
  const text = latin1(bytes, start, end);
  kept[place + 1] = newer;
  kept[place] = text;
  return text;
}

/** Like asciiOf(), but reuses recurring strings. */
export function recurringAscii(bytes: Uint8Array, start: number, end: number): string | undefined {
  for (let at = start; at < end; at++) if ((bytes[at] as number) > 127) return undefined;
  return recurringLatin1(bytes, start, end);
}

/** Like textOf(), but reuses recurring ASCII strings. */
export function recurringText(bytes: Uint8Array, start: number, end: number): string {
  return recurringAscii(bytes, start, end) ?? textOf(bytes.subarray(start, end));
}

function isTextOf(text: string, bytes: Uint8Array, start: number, end: number): boolean {
  if (text.length !== end - start) return false;
  for (let at = start; at < end; at++) if (text.charCodeAt(at - start) !== bytes[at]) return false;
  return true;
}

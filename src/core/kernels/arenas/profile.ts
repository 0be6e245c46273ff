import { NAME_BYTES_MAX, OFFERS_MARK, OFFERS_TRAILER_BYTES, START_BIT, START_BYTES } from '../../wire/constants.ts';
import { PROFILE } from '../contract.ts';

// A profile is a member's packed address, versions, metadata and offers (layout: PROFILE). These functions read its
// parts that have no fixed offset. The profile lies at [at, at + length) of `u8`.

/** True when the profile ends with a start field, even if the start time is unknown. */
function hasStartField(u8: Uint8Array, at: number): boolean {
  return ((u8[at + PROFILE.layers + 1] as number) & (START_BIT >>> 8)) !== 0;
}

/** The length of the start field (see START_KEY and OFFERS_MARK) that ends at `end`. */
function startFieldLength(u8: Uint8Array, end: number): number {
  if (((u8[end - START_BYTES] as number) & OFFERS_MARK) === 0) return START_BYTES;
  const at = end - OFFERS_TRAILER_BYTES;
  return OFFERS_TRAILER_BYTES + (((u8[at] as number) << 8) | (u8[at + 1] as number));
}

/** True when [at, at + length) is a valid start field for a member whose name has `nameLength` bytes. */
export function isStartField(u8: Uint8Array, at: number, length: number, nameLength: number): boolean {
  if ((length !== START_BYTES && length <= OFFERS_TRAILER_BYTES) || at + length > u8.length) return false;
  const fits = nameLength + length - OFFERS_TRAILER_BYTES <= NAME_BYTES_MAX;
  return fits && startFieldLength(u8, at + length) === length && readStart(u8, at + length - START_BYTES) !== 0;
}

/** Offset of the first byte of the metadata. */
export function metaAt(u8: Uint8Array, at: number): number {
  return at + PROFILE.ip + (u8[at + PROFILE.ipLength] as number);
}

/** The offset after the metadata, which is where the start field and its offers begin. */
export function metaEnd(u8: Uint8Array, at: number, length: number): number {
  return at + length - (hasStartField(u8, at) ? startFieldLength(u8, at + length) : 0);
}

/** The length of the offers, which begin at metaEnd(). */
export function offersLength(u8: Uint8Array, at: number, length: number): number {
  return Math.max(0, at + length - metaEnd(u8, at, length) - OFFERS_TRAILER_BYTES);
}

/** When the member's process started, ms since 1970; 0 when that is unknown. */
export function startOf(u8: Uint8Array, at: number, length: number): number {
  return hasStartField(u8, at) ? readStart(u8, at + length - START_BYTES) : 0;
}

/** Reads a process's start time, ms since 1970: a big-endian integer of START_BYTES bytes, without OFFERS_MARK. */
export function readStart(u8: Uint8Array, at: number): number {
  let ms = (u8[at] as number) & ~OFFERS_MARK;
  for (let i = 1; i < START_BYTES; i++) ms = 256 * ms + (u8[at + i] as number);
  return ms;
}

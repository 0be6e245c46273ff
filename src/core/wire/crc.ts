/**
 * CRC-32 as in zlib and Ethernet: reflected polynomial edb88320, initial and final inversion (protocol §6.3).
 *
 * Most packets have 30 to 120 bytes. For those, this is two to three times as fast as a call of zlib.crc32(), which
 * wins from about 250 bytes.
 */

// The CRC is computed in blocks of eight bytes ("slicing by 8"). TABLE has eight rows of 256 entries. Row r holds what
// a byte contributes to the CRC when r more bytes follow it in its block. The eight look-ups of a block therefore do
// not wait for each other, which makes this twice as fast as a single row.
const SLICES = 8;
const TABLE = new Uint32Array(256 * SLICES);
for (let i = 0; i < 256; i++) {
  let word = i;
  for (let bit = 0; bit < 8; bit++) word = word & 1 ? (word >>> 1) ^ 0xedb88320 : word >>> 1;
  TABLE[i] = word;
}
for (let i = 256; i < TABLE.length; i++) {
  const before = TABLE[i - 256] as number;
  TABLE[i] = (before >>> 8) ^ (TABLE[before & 255] as number);
}

/** Checksum of `bytes[start, end)` as a u32. */
export function crc32(bytes: Uint8Array, start = 0, end = bytes.length): number {
  let crc = -1;
  let at = start;
  for (const last = end - SLICES; at <= last; at += SLICES) {
    crc =
      (TABLE[1792 + ((crc ^ (bytes[at] as number)) & 255)] as number) ^
      (TABLE[1536 + (((crc >>> 8) ^ (bytes[at + 1] as number)) & 255)] as number) ^
      (TABLE[1280 + (((crc >>> 16) ^ (bytes[at + 2] as number)) & 255)] as number) ^
      (TABLE[1024 + ((crc >>> 24) ^ (bytes[at + 3] as number))] as number) ^
      (TABLE[768 + (bytes[at + 4] as number)] as number) ^
      (TABLE[512 + (bytes[at + 5] as number)] as number) ^
      (TABLE[256 + (bytes[at + 6] as number)] as number) ^
      (TABLE[bytes[at + 7] as number] as number);
  }
  for (; at < end; at++) crc = (crc >>> 8) ^ (TABLE[(crc ^ (bytes[at] as number)) & 255] as number);
  return ~crc >>> 0;
}

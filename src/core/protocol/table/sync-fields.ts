// Helpers that read and write fields in the memory (arenas) of the Digest and Delta kernels.
import type { Delta, Digest } from '../../kernels/contract.ts';
import { DELTA, DIGEST, HEADER } from '../../kernels/layout.ts';

export function keyDigest({ u32 }: Digest, key: Uint32Array, salt: number): void {
  u32.set(key, DIGEST.key >>> 2);
  u32[DIGEST.salt >>> 2] = salt;
}

/** The number of hashed rows, and the sum of their hashes. */
export function digestSummary({ u32 }: Digest): { items: number; sumLow: number; sumHigh: number } {
  const sum = DIGEST.sum >>> 2;
  return { items: u32[HEADER.live >>> 2] as number, sumLow: u32[sum] as number, sumHigh: u32[sum + 1] as number };
}

/** Copies name hashes into the digest's input for match(), starting at index `at`. */
export function setNames({ u32, namesOffset }: Digest, names: Uint32Array, at: number): void {
  u32.set(names, (namesOffset >>> 2) + at);
}

/** A copy of the first `count` slots that match() has found. */
export function matchedSlots({ u32, slotsOffset }: Digest, count: number): Uint32Array {
  return u32.slice(slotsOffset >>> 2, (slotsOffset >>> 2) + count);
}

/** A copy of the name hashes that match() has not found. */
export function unmatchedNames({ u32, namesOffset }: Digest): Uint32Array {
  return u32.slice(namesOffset >>> 2, (namesOffset >>> 2) + (u32[DIGEST.unmatched >>> 2] as number));
}

/** Sets the input of Delta.encode(): the slots of the rows to encode, and the SYNC_VERSION. */
export function selectRows({ u32, slotsOffset }: Delta, slots: Uint32Array, version: number): void {
  u32.set(slots, slotsOffset >>> 2);
  u32[DELTA.version >>> 2] = version;
}

/** A copy of the block that encode() has written. */
export function encodedBlock({ u8, u32, outOffset }: Delta): Uint8Array {
  return u8.slice(outOffset, outOffset + (u32[DELTA.outLength >>> 2] as number));
}

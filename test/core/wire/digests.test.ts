import { describe, expect, it } from 'vitest';
import { CHECKSUMS_MAX, decodeDigests, encodeDigests } from '../../../src/core/wire/digests.ts';

const checksumsOf = (count) => new Map(Array.from({ length: count }, (_, i) => [i + 1, 100 + i]));

describe('the digests of a heartbeat', () => {
  it.for([0, 1, CHECKSUMS_MAX - 1])('carry isWatching beside %i checksums', (count) => {
    for (const isWatching of [true, false]) {
      const digests = { members: 7, checksums: checksumsOf(count), isWatching };
      expect(decodeDigests(encodeDigests(digests))).toEqual(digests);
    }
  });

  it('lose no checksum to isWatching', () => {
    const digests = { members: 7, checksums: checksumsOf(CHECKSUMS_MAX), isWatching: true };
    expect(decodeDigests(encodeDigests(digests))).toEqual({ ...digests, isWatching: false });
  });

  it('write isWatching as a checksum, which earlier releases can skip', () => {
    const encoded = encodeDigests({ members: 7, checksums: new Map(), isWatching: true });
    expect([...encoded]).toEqual([1, 0, 0, 0, 7, 0, 0, 0, 0, 0, 0, 0, 0]);
  });
});

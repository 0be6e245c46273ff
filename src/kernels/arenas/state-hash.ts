import { mixBits } from '../../util/hash.ts';
import { EXT } from '../../wire/constants.ts';

/**
 * What a living member adds to the digest of states. New metadata and restarts raise the incarnation. Of the capability
 * flags, only the bits that every member needs are included. native/kernels/state_hash.hpp has the same function.
 */
export function stateHash(position: number, incarnation: number, ext: number): number {
  return mixBits(position ^ mixBits(incarnation ^ ((ext & (EXT.stalled | EXT.state)) << 24)));
}

/** What a term of a digest adds to its second sum. The constant makes the two sums independent. */
export function secondHash(term: number): number {
  return mixBits(term ^ 0x9e3779b9);
}

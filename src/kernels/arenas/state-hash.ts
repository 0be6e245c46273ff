import { mixBits } from '../../util/hash.ts';
import { EXT } from '../../wire/constants.ts';

/**
 * What a living member adds to the digest of states. New metadata and restarts raise the incarnation. Of the extension
 * word, only the bits count that every member needs. native/kernels/state_hash.hpp has the same function.
 */
export function stateHash(position: number, incarnation: number, ext: number): number {
  return mixBits(position ^ mixBits(incarnation ^ ((ext & (EXT.stalled | EXT.state)) << 24)));
}

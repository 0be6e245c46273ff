import type { Prng } from '../../../core/util/prng.ts';

/**
 * Chooses the member for the next exchange. A uniform choice spreads updates fastest, but preferring near members
 * reduces long-distance traffic (Demers et al. 1987, §3). A member's chance is proportional to distance^-exponent.
 */
export interface PartnerChoice {
  /**
   * 0 = all members are equally likely. The authors recommend 1 to 2: above 2, far members are hardly ever
   * chosen.
   */
  readonly exponent: number;
  /**
   * Returns a candidate's distance, above 0. Any unit works (round-trip time in ms, hops), because only ratios matter.
   * A candidate with an invalid distance counts as one of the nearest.
   */
  readonly distance: (candidate: number) => number;
}

/** Index of a partner among `count` candidates, -1 when there are none. */
export function choosePartner(prng: Prng, count: number, choice?: PartnerChoice): number {
  if (count < 1) return -1;
  if (!choice || choice.exponent === 0) return Math.min(count - 1, Math.floor(prng.unit() * count));
  const weights = partnerWeights(count, choice);
  let left = prng.unit() * weights.reduce((total, weight) => total + weight, 0);
  for (let i = 0; i < count; i++) {
    left -= weights[i] as number;
    if (left < 0) return i;
  }
  return count - 1;
}

/** Weights of the candidates for the random choice. */
function partnerWeights(count: number, { exponent, distance }: PartnerChoice): number[] {
  const distances = Array.from({ length: count }, (_, i) => distance(i));
  const known = distances.filter((each) => each > 0);
  const nearest = known.reduce((least, each) => Math.min(least, each), known[0] ?? 1);
  const cleaned = distances.map((each) => (each > 0 ? each : nearest));
  // Divide by the nearest distance first, because a tiny distance raised to -exponent could overflow.
  return cleaned.map((each) => (each === nearest ? 1 : (each / nearest) ** -exponent));
}

/**
 * All formulas of the protocol, as pure functions of numbers. Logarithms that decide a count are calculated
 * with integer loops, because `Math.log10(1000)` is not 3 on every machine. If two machines disagreed about a
 * limit or a timeout, one seed would give two different runs.
 */

/** Smallest e with 10^e >= n; 0 for n <= 1. Exact. */
export function ceilLog10(n: number): number {
  let exponent = 0;
  for (let power = 1; power < n; power *= 10) exponent++;
  return exponent;
}

/** Smallest e with 2^e >= n; 0 for n <= 1. Exact. */
export function ceilLog2(n: number): number {
  let exponent = 0;
  for (let power = 1; power < n; power *= 2) exponent++;
  return exponent;
}

/** How many times a member sends one update in a table of n entries (protocol §10.3). */
export function retransmitLimit(mult: number, n: number): number {
  return mult * ceilLog10(n + 1);
}

/**
 * How many times a member sends one membership update or user broadcast, in a table of n entries. This is the larger of
 * memberlist's limit, retransmitLimit(), and ln n + 7.
 *
 * If each of n members transmits ln n + c times, all are reached with probability exp(-exp(-c)) (Kermarrec, Massoulié,
 * Ganesh 2003). With c = 7 and no packet loss, about one update in a thousand misses a member.
 *
 * With the lan profile, memberlist's limit is high enough from about a hundred members on. In smaller clusters,
 * memberlist leaves missed members to the next push/pull, which may come half a minute later.
 */
export function transmitLimit(mult: number, n: number): number {
  return Math.max(retransmitLimit(mult, n), Math.ceil(Math.log(Math.max(1, n)) + 7));
}

/** Caches the last result of nodeScale(), because a cluster's size seldom changes between two suspicions. */
const scaled = { n: 0, scale: 0 };

/** trunc(1000 x max(1, log10 n)), exact when log10 n is an integer. */
function nodeScale(n: number): number {
  if (n !== scaled.n) {
    scaled.scale = calculatedScale(n);
    scaled.n = n;
  }
  return scaled.scale;
}

function calculatedScale(n: number): number {
  if (n <= 10) return 1000;
  const exponent = ceilLog10(n);
  // Math.log10() may be slightly off for a power of ten, so use the exact exponent there. For any other n, 1000 x log10
  // n is not an integer, so a rounding error does not change the truncated value.
  return 10 ** exponent === n ? 1000 * exponent : Math.trunc(1000 * Math.log10(n));
}

/** Shortest duration of a suspicion in a table of n entries, ms, possibly with a fraction (protocol §12). */
export function suspicionTimeoutMs(mult: number, n: number, probeIntervalMs: number): number {
  return (mult * nodeScale(n) * probeIntervalMs) / 1000;
}

/**
 * How many confirmations reduce a suspicion to its shortest duration. 0 when the cluster is too small for
 * that many (protocol §12).
 */
export function confirmationsWanted(suspicionMult: number, n: number): number {
  const wanted = suspicionMult - 2;
  return n - 2 < wanted ? 0 : Math.max(0, wanted);
}

/**
 * Returns the remaining time of a suspicion that has run for `elapsedMs`. A negative result means that it is overdue.
 *
 * The total duration falls from `maxMs` to `minMs` as `confirmations` rises to `wanted` (>= 1). It falls
 * logarithmically, so the first confirmations have the largest effect (Lifeguard, LHA-Suspicion).
 */
export function remainingSuspicionMs(
  confirmations: number,
  wanted: number,
  elapsedMs: number,
  minMs: number,
  maxMs: number,
): number {
  const fraction = Math.log(confirmations + 1) / Math.log(wanted + 1);
  const seconds = maxMs / 1000 - fraction * (maxMs / 1000 - minMs / 1000);
  return Math.max(minMs, Math.floor(1000 * seconds)) - elapsedMs;
}

/** Up to this many entries the push/pull interval is not made longer. */
const PUSH_PULL_SCALE_THRESHOLD = 32;

/**
 * Time between two push/pulls in a table of n entries. It grows so that the cluster's total load stays
 * limited (protocol §14.2).
 */
export function pushPullScaleMs(intervalMs: number, n: number): number {
  if (n <= PUSH_PULL_SCALE_THRESHOLD) return intervalMs;
  return intervalMs * (ceilLog2(n) - ceilLog2(PUSH_PULL_SCALE_THRESHOLD) + 1);
}

/** Length of a protocol period for a node with this health score (see Awareness; Lifeguard, LHA-Probe). */
export function scaledProbeIntervalMs(probeIntervalMs: number, score: number): number {
  return probeIntervalMs * (score + 1);
}

/**
 * When an indirect prober gives up and sends a nack: early enough that the requester still counts it (Lifeguard §3.1).
 */
export function nackDelayMs(probeTimeoutMs: number): number {
  return Math.floor(probeTimeoutMs * 0.8);
}

/** After this many periods every live member has probed every other one (SWIM §2.1). */
export function worstDetectionPeriods(n: number): number {
  return 2 * n - 1;
}

/**
 * Number of rounds until push gossip with this fanout has reached nearly all of n members: log_{f+1} n + ln n
 * / f (Pittel, generalized).
 */
export function pushGossipRounds(n: number, fanout: number): number {
  return n <= 1 ? 0 : Math.log(n) / Math.log(fanout + 1) + Math.log(n) / fanout;
}

/**
 * The number of gossip ticks until all of n members have received an update and have stopped sending
 * it.
 */
export function updateTicks(mult: number, n: number, fanout: number): number {
  return Math.ceil(pushGossipRounds(n, fanout) + transmitLimit(mult, n) / fanout);
}

/** A cluster of up to this many members has no slice leaders. Each member sends its urgent updates directly to all. */
export const DIRECT_MEMBERS = 32;

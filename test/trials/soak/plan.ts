import type { Prng } from '../../../src/core/util/prng.ts';
import type { MapOptions } from '../../../src/features/maps/map-options.ts';

/**
 * A soak test shortens the intervals of its maps, so that an 80 s run covers many of each: 80 rounds of tombstone
 * collection, 13 owner TTLs, and 4 retention periods. (The default retention period for tombstones is a week.)
 */
export const COLLECTOR_MS = 1000;
export const OWNER_TTL_MS = 6000;
const RETENTION_MS = 20_000;
/** The limits of the maps, which are small enough for the workload to reach them. */
export const LIMITS = { records: 40, ownRecords: 6, valueBytes: 200 } as const;

/** The configuration and workload that are drawn from one random seed. */
export interface SoakPlan {
  readonly durationMs: number;
  readonly members: number;
  readonly zones: number;
  /** True when some members use the slower tuning profile `lan`, and so depend on gossip. */
  readonly hasSlowMembers: boolean;
  /** The most that a member's clock is ahead, ms. */
  readonly skewMs: number;
  /**
   * True when members open the second map and the registry at random times, and close the map again. Otherwise they
   * open both at their start.
   */
  readonly opensLate: boolean;
  /** Mean time between two changes of the members, ms. */
  readonly deployMs: number;
  readonly hasCrashes: boolean;
  readonly isLimited: boolean;
  /** TTLs of the `session-*` entries that the workload writes, each under a new key. Empty if it writes none. */
  readonly sessionTtlsMs: readonly number[];
  /** True when each replica has a listener that rewrites all its lease entries when the first of them expires. */
  readonly hasWritingListener: boolean;
  readonly hasRegistry: boolean;
  /** True when a deploy may replace several members, or all, at once. */
  readonly leavesTogether: boolean;
  /** True when zones are cut off for some seconds. */
  readonly losesZones: boolean;
  /** True when leaves read the maps. */
  readonly hasLeaves: boolean;
}

export function drawPlan(random: Prng): SoakPlan {
  const pick = <T>(...items: T[]): T => items[random.below(items.length)] as T;
  return {
    durationMs: random.below(20) === 0 ? 240_000 : 80_000,
    members: random.below(20) === 0 ? 7 : pick(1, 1, 2, 2, 3, 3, 4, 5),
    zones: pick(0, 0, 3),
    hasSlowMembers: pick(false, false, false, true),
    skewMs: pick(0, 0, 300, 8000),
    opensLate: pick(true, true, false),
    deployMs: pick(3000, 8000, 30_000),
    hasCrashes: pick(true, false),
    isLimited: pick(true, false, false),
    sessionTtlsMs: pick([], [300, 2000], [2000, 20_000]),
    hasWritingListener: pick(true, false, false),
    hasRegistry: pick(true, false),
    leavesTogether: pick(true, false),
    losesZones: pick(true, true, false),
    hasLeaves: pick(true, false),
  };
}

export function optionsOf({ isLimited }: SoakPlan): MapOptions {
  return {
    antiEntropyIntervalMs: 2000,
    certificateIntervalMs: COLLECTOR_MS,
    ownerTtlMs: OWNER_TTL_MS,
    retentionMs: RETENTION_MS,
    ...(isLimited && { limits: LIMITS }),
  };
}

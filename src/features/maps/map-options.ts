import { bytesOf } from '../../core/util/bytes.ts';
import { HearsayError } from '../../core/util/errors.ts';
import { BOOLEAN, choice, converted, MS, NUMBER, type Overrides } from '../../core/util/options.ts';
import { STRATEGY_NAMES, type StrategyName } from './reconcile/port.ts';
import type { ExchangeMode } from './replication/exchange/exchanges.ts';
import type { ReplicaOptions } from './replication/replica.ts';
import type { MapLimits } from './store/limits.ts';

/**
 * How a map is replicated. Limits, `secret`, `certificateIntervalMs` and `retentionMs` should be the same on
 * all nodes.
 */
export interface MapOptions {
  /** Bounds on keys, values and the whole map. A write beyond them throws ERR_MAP_LIMIT. */
  readonly limits?: Overrides<MapLimits> | undefined;
  /**
   * Interval between anti-entropy exchanges with a random member, ms. 0 = this node starts none. Default 10,000. After
   * an exchange that found differences the next one follows after about a second.
   */
  readonly antiEntropyIntervalMs?: number | undefined;
  /**
   * How two nodes find their differences. docs/internals/reconciliation.md says which strategy is best for
   * what. Default 'checksumFirst'.
   */
  readonly strategy?: StrategyName | undefined;
  /**
   * The direction in which records flow in the exchanges that this node opens. Default 'pushPull'. The other modes
   * exist only for comparisons with published results.
   */
  readonly mode?: ExchangeMode | undefined;
  /** How often new records are sent when they cannot be sent at once, as among many replicas, ms. Default 200. */
  readonly gossipIntervalMs?: number | undefined;
  /** The number of members to which new records are sent each time. Default 3. */
  readonly gossipFanout?: number | undefined;
  /** Maximum number of bytes of state in one packet. Default 1,200. */
  readonly packetBytes?: number | undefined;
  /** How long the records of a node are kept after it is gone, ms. Default 60,000. */
  readonly ownerTtlMs?: number | undefined;
  /**
   * How far the clock of another node may be ahead, ms. Records that are further ahead are refused. Default
   * 60,000.
   */
  readonly clockDriftMaxMs?: number | undefined;
  /** How often nodes compare their tombstones, ms. Default 30,000. */
  readonly certificateIntervalMs?: number | undefined;
  /**
   * After all members have seen a tombstone, most delete it, but this many keep a dormant copy in case a member returns
   * with the deleted value. Default 4.
   */
  readonly retentionSites?: number | undefined;
  /**
   * How long a dormant tombstone is kept (see `retentionSites`), ms. It is also the age at which a counter's
   * per-process records are merged into one. Default seven days.
   */
  readonly retentionMs?: number | undefined;
  /** Maximum number of dormant tombstones that a member keeps (see `retentionSites`). Default 100,000. */
  readonly retentionMax?: number | undefined;
  /**
   * Secret for the hashes of the map. Set it, to the same value on all nodes, if untrusted parties can choose keys.
   * Without a secret they could choose keys whose hashes collide, which makes the map slow.
   */
  readonly secret?: Uint8Array | string | undefined;
  /** If true, only members of the same zone share the map, so each zone has a separate map. Default false. */
  readonly isLocal?: boolean | undefined;
  /**
   * Makes exchanges prefer near members. `of` returns the distance of a member (for example its round trip). A member
   * is chosen with a probability proportional to distance^-exponent, where `exponent` is 1 to 2. Default: all members
   * are equally likely.
   */
  readonly distance?: { readonly exponent: number; readonly of: (member: string) => number } | undefined;
}

export interface ResolvedMapOptions extends ReplicaOptions {
  readonly driftMaxMs: number;
  readonly dormantMax: number;
  readonly secret: Uint8Array;
}

const NUMBERS = {
  antiEntropyIntervalMs: { fallback: 10_000, min: 0, max: 86_400_000 },
  gossipIntervalMs: { fallback: 200, min: 1, max: 60_000 },
  gossipFanout: { fallback: 3, min: 0, max: 100 },
  packetBytes: { fallback: 1200, min: 512, max: 60_000 },
  ownerTtlMs: { fallback: 60_000, min: 0, max: 31_536_000_000 },
  clockDriftMaxMs: { fallback: 60_000, min: 0, max: 31_536_000_000 },
  certificateIntervalMs: { fallback: 30_000, min: 100, max: 86_400_000 },
  retentionSites: { fallback: 4, min: 0, max: 1000 },
  retentionMs: { fallback: 7 * 86_400_000, min: 0, max: 31_536_000_000 },
  retentionMax: { fallback: 100_000, min: 1, max: 10_000_000 },
} as const;
const OTHERS = ['limits', 'strategy', 'mode', 'secret', 'distance', 'isLocal'];
const MODES: readonly ExchangeMode[] = ['pushPull', 'push', 'pull'];
const FORMS = {
  ...Object.fromEntries(Object.keys(NUMBERS).map((name) => [name, name.endsWith('Ms') ? MS : NUMBER])),
  strategy: choice(STRATEGY_NAMES),
  mode: choice(MODES),
  isLocal: BOOLEAN,
};

/** Throws ERR_ARGUMENT_INVALID, which lists every problem. */
export function resolveMapOptions(given: MapOptions): ResolvedMapOptions {
  const options = converted(given, FORMS);
  const problems: string[] = [];
  for (const name of Object.keys(options)) {
    if (!(name in NUMBERS) && !OTHERS.includes(name)) problems.push(`${name}: unknown option of a map`);
  }
  const number = (name: keyof typeof NUMBERS): number => {
    const { fallback, min, max } = NUMBERS[name];
    const value = options[name] ?? fallback;
    if (!Number.isInteger(value) || value < min || value > max)
      problems.push(`${name}: expected a whole number from ${min} to ${max}, got ${String(value)}`);
    return value;
  };
  const { strategy = 'checksumFirst', mode = 'pushPull', secret = '', distance, isLocal = false } = options;
  const strategyName = String(strategy) as StrategyName;
  if (!STRATEGY_NAMES.includes(strategyName))
    problems.push(`strategy: expected one of ${STRATEGY_NAMES.join(', ')}, got ${strategyName}`);
  if (!MODES.includes(mode)) problems.push(`mode: expected one of ${MODES.join(', ')}, got ${String(mode)}`);
  if (distance && (typeof distance.of !== 'function' || !(distance.exponent >= 0)))
    problems.push('distance: expected { exponent, of } with an exponent from 0 up and a function');
  if (typeof isLocal !== 'boolean') problems.push(`isLocal: expected true or false, got ${String(isLocal)}`);
  const intervalMs = number('certificateIntervalMs');
  const resolved: ResolvedMapOptions = {
    strategy: strategyName,
    mode,
    intervalMs: number('antiEntropyIntervalMs'),
    gossipMs: number('gossipIntervalMs'),
    fanout: number('gossipFanout'),
    packetBytes: number('packetBytes'),
    ownerTtlMs: number('ownerTtlMs'),
    driftMaxMs: number('clockDriftMaxMs'),
    dormantMax: number('retentionMax'),
    collector: {
      intervalMs,
      settleMs: Math.floor(intervalMs / 2),
      sites: number('retentionSites'),
      retentionMs: number('retentionMs'),
    },
    isLocal,
    secret: typeof secret === 'string' ? bytesOf(secret) : new Uint8Array(secret),
  };
  if (problems.length > 0) throw new HearsayError('ERR_ARGUMENT_INVALID', problems.join('; '));
  return distance
    ? { ...resolved, distance: { exponent: distance.exponent, of: distance.of.bind(distance) } }
    : resolved;
}

/** The version of a copy. Each claim begins a new generation, and each handoff adds one move. */
export type Epoch = readonly [generation: number, moves: number];

/** Maximum number of generations that a lineage remembers. A copy that is further behind counts as a conflict. */
export const LINEAGE_MAX = 16;

/** Where the state of a copy comes from. */
export interface Lineage {
  /** The generation in which it was created empty. */
  readonly origin: number;
  /**
   * A version vector, newest first. It has one entry for each generation in which the copy has answered a call: the
   * last epoch of that generation in which it answered one.
   */
  readonly answered: readonly Epoch[];
}

/** One of two copies of a shard that meet on a host. */
export interface Rival {
  readonly epoch: Epoch;
  readonly lineage: Lineage;
  readonly isDoubt: boolean;
}

export function compareEpochs(a: Epoch, b: Epoch): number {
  return a[0] - b[0] || a[1] - b[1];
}

/**
 * The lineage to assume for a copy from a host of protocol version 1. Such a host sends no lineage, so we assume that
 * its copy has answered calls.
 */
export function assumedLineage(epoch: Epoch): Lineage {
  return { origin: epoch[0], answered: [epoch] };
}

/** Returns the lineage with these epochs added to `answered`. */
export function extend({ origin, answered }: Lineage, epochs: readonly Epoch[]): Lineage {
  const all = [...answered, ...epochs].sort((a, b) => compareEpochs(b, a));
  return { origin, answered: all.filter(([generation], i) => generation !== all[i - 1]?.[0]).slice(0, LINEAGE_MAX) };
}

/** True when the effects of some call may be in both copies. */
export function overlap(a: Lineage, b: Lineage): boolean {
  return a.answered.some(([generation]) => b.answered.some(([other]) => other === generation));
}

/**
 * Chooses which of two copies of a shard survives. `isConflict` is true when each copy has answered calls that the
 * other has not.
 */
export function choose(own: Rival, offered: Rival, hasLease: boolean): { keepsOwn: boolean; isConflict: boolean } {
  const isOwnComplete = contains(own.lineage, offered.lineage);
  if (isOwnComplete !== contains(offered.lineage, own.lineage)) return { keepsOwn: isOwnComplete, isConflict: false };
  const isConflict = !isOwnComplete;
  // With leases, a copy in doubt loses a conflict: its lease ran out and a quorum replaced it, and the quorum's answers
  // must not be undone.
  const isReplaced = isConflict && hasLease && (own.isDoubt || offered.isDoubt);
  const order =
    (isReplaced ? 0 : offered.lineage.origin - own.lineage.origin) ||
    Number(offered.isDoubt) - Number(own.isDoubt) ||
    compareEpochs(own.epoch, offered.epoch);
  return { keepsOwn: order >= 0, isConflict };
}

/**
 * True when `original` is the older copy and has answered no call, while `other` has answered some. By their lineages,
 * `other` would then win without a conflict. But the original may hold state that changed outside `answer`, which would
 * be lost.
 */
export function isUncalledOriginal(original: Lineage, other: Lineage): boolean {
  return original.origin < other.origin && original.answered.length === 0 && other.answered.length > 0;
}

function contains(a: Lineage, b: Lineage): boolean {
  // A lineage with LINEAGE_MAX entries may have dropped older generations. So if `a` is full, an entry of `b` from
  // before the `oldest` generation in `a` counts as contained. The exception is the newest entry of `b` (i = 0), which
  // is always checked. If `a` contains that entry, it once contained the older ones too.
  const oldest = a.answered[LINEAGE_MAX - 1]?.[0] ?? 0;
  return b.answered.every(
    ([generation, moves], i) =>
      (i > 0 && generation < oldest) || a.answered.some((own) => own[0] === generation && own[1] >= moves),
  );
}

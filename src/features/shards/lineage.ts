/**
 * The version of a shard's copy. `generation` advances when a host claims the shard (creates or revives it), and
 * `moves` counts the handoffs between hosts since then.
 */
export type Epoch = readonly [generation: number, moves: number];

/** Maximum number of generations that a lineage remembers. A copy that is further behind counts as a conflict. */
export const LINEAGE_MAX = 16;

/** Where the state of a copy comes from. */
export interface Lineage {
  /** The generation (see Epoch) in which the shard's state was first created, empty. */
  readonly origin: number;
  /**
   * A version vector of the calls that the copy has answered, newest first. For each generation (see Epoch) with
   * answered calls, it holds the epoch of the last such call.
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
  // A copy is "in doubt" when another host may have replaced it. With leases, such a copy loses a conflict even if it
  // is older. Its lease ran out and a quorum replaced it, so the calls that the replacement answered must not be
  // undone.
  const isReplaced = isConflict && hasLease && (own.isDoubt || offered.isDoubt);
  const order =
    (isReplaced ? 0 : offered.lineage.origin - own.lineage.origin) ||
    Number(offered.isDoubt) - Number(own.isDoubt) ||
    compareEpochs(own.epoch, offered.epoch);
  return { keepsOwn: order >= 0, isConflict };
}

/**
 * True when `original` is the older copy and has answered no call, while `other` has answered some. choose() would let
 * `other` win without reporting a conflict. That could lose state which the original changed outside the `answer`
 * callback, because lineages record only calls.
 */
export function isUncalledOriginal(original: Lineage, other: Lineage): boolean {
  return original.origin < other.origin && original.answered.length === 0 && other.answered.length > 0;
}

function contains(a: Lineage, b: Lineage): boolean {
  // `a` must have every entry of `b`, except those that `a` may have dropped: a full lineage (LINEAGE_MAX entries)
  // forgets the generations before `oldest`. The newest entry of `b` (i = 0) is always required. If `a` has that entry,
  // it once had the older ones too.
  const oldest = a.answered[LINEAGE_MAX - 1]?.[0] ?? 0;
  return b.answered.every(
    ([generation, moves], i) =>
      (i > 0 && generation < oldest) || a.answered.some((own) => own[0] === generation && own[1] >= moves),
  );
}

/** How long the gaps of a topic stay highlighted after they have grown, ms. */
const RECENT_MS = 60_000;

/**
 * Tells which topics have gaps now. The counters begin with each program, and a member that joins while others publish
 * gets a gap without any fault. So their value alone is no reason for a warning.
 */
export class RecentGaps {
  #known = new Map<string, { readonly gaps: number; readonly grownMs: number }>();

  /** Takes the latest counters, and returns the topics whose gaps have grown lately. */
  among(topics: readonly { readonly topic: string; readonly gaps: number }[], nowMs: number): Set<string> {
    this.#known = new Map(
      topics.map(({ topic, gaps }) => {
        const before = this.#known.get(topic) ?? { gaps, grownMs: Number.NEGATIVE_INFINITY };
        return [topic, { gaps, grownMs: gaps > before.gaps ? nowMs : before.grownMs }];
      }),
    );
    return new Set([...this.#known].flatMap(([topic, { grownMs }]) => (nowMs - grownMs < RECENT_MS ? topic : [])));
  }
}

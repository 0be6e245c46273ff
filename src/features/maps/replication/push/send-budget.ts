/** The packets that a member's maps may add by sending ahead of their gossip interval. */
const EARLY_PACKETS_PER_SECOND = 1500;
/** The bucket holds the tokens of this much time, ms. */
const SAVED_MS = 20;

/**
 * A token bucket that all maps of a member share. While it has tokens, a write is sent at once. Otherwise writes wait,
 * for a gossip interval at most, and so travel in fuller packets.
 */
export class SendBudget {
  #emptyUntilMs = Number.NEGATIVE_INFINITY;

  /** From this time on there are tokens. */
  get dueMs(): number {
    return Math.ceil(this.#emptyUntilMs);
  }

  /** Takes tokens, even more than there are. */
  spend(nowMs: number, packets: number): void {
    this.#emptyUntilMs = Math.max(this.#emptyUntilMs, nowMs - SAVED_MS) + (1000 * packets) / EARLY_PACKETS_PER_SECOND;
  }
}

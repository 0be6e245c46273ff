import { STATUS } from '../../wire/constants.ts';
import { COUNTED_MS } from '../base/recent-count.ts';
import { LONG_AGO_MS } from '../base/timers.ts';
import type { Outbox } from '../packets/outbox.ts';
import { UpdateBatch } from '../packets/update-batch.ts';
import type { Context } from '../table/context.ts';

/** A catch-up resends at least the deaths that are younger than this, ms. */
const RECENT_MS = 20_000;

/**
 * Decides which deaths a CatchUp resends. These are the deaths of the last RECENT_MS, and all deaths of an ongoing mass
 * failure. Deaths belong to one mass failure when they are at most COUNTED_MS apart.
 *
 * RECENT_MS alone is not enough, because an overloaded cluster may need longer to declare a slice leader dead (see
 * SliceLeaders). The members of that slice would then learn of the first deaths only by a state exchange, and each of
 * them would have to check those deaths.
 */
export class RecentDeaths {
  #firstMs = LONG_AGO_MS;
  #lastMs = LONG_AGO_MS;

  note(nowMs: number): void {
    if (nowMs - this.#lastMs > COUNTED_MS) this.#firstMs = nowMs;
    this.#lastMs = nowMs;
  }

  /**
   * Returns the time from which deaths count as recent: RECENT_MS ago, or the start of a mass failure that is still
   * going on, whichever is earlier.
   */
  sinceMs(nowMs: number): number {
    return Math.min(nowMs - RECENT_MS, nowMs - this.#lastMs > COUNTED_MS ? nowMs : this.#firstMs - COUNTED_MS);
  }
}

/**
 * Resends the recent deaths to members that missed them because their slice leader was dead (protocol §24.4). Sending
 * thousands of deaths takes several turns.
 */
export class CatchUp {
  readonly #context: Context;
  readonly #outbox: Outbox;
  readonly #sinceMs: number;
  /** The next slot to look at. */
  #slot = 0;

  constructor(context: Context, outbox: Outbox, sinceMs: number) {
    this.#context = context;
    this.#outbox = outbox;
    this.#sinceMs = sinceMs;
  }

  /** Sends the next batch of recent deaths to these members. Returns true when no deaths remain to be sent. */
  send(receivers: readonly number[]): boolean {
    const { members, stats } = this.#context;
    const batch = new UpdateBatch();
    let slot = members.nextFast(this.#slot);
    for (; slot >= 0; slot = members.nextFast(slot + 1)) {
      if (!this.#isRecentDeath(slot)) continue;
      if (!batch.addMember(members, slot)) break;
    }
    this.#slot = slot;
    stats.urgentPackets += batch.send(this.#outbox, receivers);
    return slot < 0;
  }

  #isRecentDeath(slot: number): boolean {
    const { members, scope } = this.#context;
    if (members.status(slot) !== STATUS.dead || members.statusSinceMs(slot) < this.#sinceMs) return false;
    return members.isFastPeer(slot) && scope.has(slot);
  }
}

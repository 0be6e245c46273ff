import { STATUS } from '../../wire/constants.ts';
import type { Outbox } from '../packets/outbox.ts';
import { UpdateBatch } from '../packets/update-batch.ts';
import type { Context } from '../table/context.ts';

/** Deaths are repeated for so long, ms. */
const RECENT_MS = 20_000;

/**
 * Repeats the recent deaths to members that have missed them, because their leader was dead (protocol
 * §24.4). Thousands of deaths take several turns.
 */
export class CatchUp {
  readonly #context: Context;
  readonly #outbox: Outbox;
  /** The next slot to look at. */
  #slot = 0;

  constructor(context: Context, outbox: Outbox) {
    this.#context = context;
    this.#outbox = outbox;
  }

  /** Sends the next deaths to these members. Returns true when they were the last ones. */
  send(nowMs: number, receivers: readonly number[]): boolean {
    const { members, stats } = this.#context;
    const batch = new UpdateBatch();
    let slot = members.nextFast(this.#slot);
    for (; slot >= 0; slot = members.nextFast(slot + 1)) {
      if (!this.#isRecentDeath(nowMs, slot)) continue;
      if (!batch.addMember(members, slot)) break;
    }
    this.#slot = slot;
    stats.urgentPackets += batch.send(this.#outbox, receivers);
    return slot < 0;
  }

  #isRecentDeath(nowMs: number, slot: number): boolean {
    const { members, scope } = this.#context;
    if (members.status(slot) !== STATUS.dead || nowMs - members.statusSinceMs(slot) > RECENT_MS) return false;
    return members.isFastPeer(slot) && scope.has(slot);
  }
}

import { STATUS } from '../../wire/constants.ts';
import { encodeDead } from '../../wire/messages.ts';
import type { Outbox } from '../packets/outbox.ts';
import { UpdateBatch } from '../packets/update-batch.ts';
import type { Context } from '../table/context.ts';

/** Deaths are repeated for so long, ms. */
const RECENT_MS = 20_000;
/** Room for a message with two names of 512 bytes. All engines of a thread use it, each during one call. */
const message = new Uint8Array(1152);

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
    const { members, self, stats } = this.#context;
    const batch = new UpdateBatch();
    let slot = members.nextFast(this.#slot);
    for (; slot >= 0; slot = members.nextFast(slot + 1)) {
      if (!this.#isRecentDeath(nowMs, slot)) continue;
      const death = { incarnation: members.incarnation(slot), node: members.nameBytes(slot), from: self.name };
      if (!batch.add(message, 0, encodeDead(message, 0, death))) break;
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

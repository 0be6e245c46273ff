import type { Outbox } from '../packets/outbox.ts';
import type { Context } from '../table/context.ts';

/** The datagrams of one step. A receiver's share is not divided, so that it is merged in one turn. */
const STEP_PACKETS = 48;
/** A held batch is released at this size, because a receiver's share has to fit into its socket buffer. */
export const RELEASE_BYTES_MAX = 48 * 1024;

/**
 * Sends a large batch to a few members per step. The caller takes a step per timer, so the batch goes out at the pace
 * of a machine that is short of CPU.
 */
export class PacedRelease {
  readonly #context: Context;
  readonly #outbox: Outbox;
  /** The members that have yet to get their datagrams. The last ones come first. */
  readonly #shares: { readonly slot: number; readonly packets: readonly Uint8Array[] }[] = [];

  constructor(context: Context, outbox: Outbox) {
    this.#context = context;
    this.#outbox = outbox;
  }

  get isRunning(): boolean {
    return this.#shares.length > 0;
  }

  /** `packets` are datagrams from Outbox.encoded(). */
  add(packets: readonly Uint8Array[], slots: Iterable<number>): void {
    if (packets.length > 0) for (const slot of slots) this.#shares.push({ slot, packets });
  }

  step(): void {
    const { members, stats } = this.#context;
    let first = this.#shares.length;
    for (let left = STEP_PACKETS; left > 0 && first > 0; ) left -= this.#shares[--first]?.packets.length ?? 0;
    for (const { slot, packets } of this.#shares.splice(first)) {
      if (!members.isUsed(slot) || !members.hasAddress(slot)) continue;
      this.#outbox.sendEncoded(packets, slot);
      stats.urgentPackets += packets.length;
    }
  }
}

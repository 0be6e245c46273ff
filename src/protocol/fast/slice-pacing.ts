import { RecentCount } from '../base/recent-count.ts';
import { LONG_AGO_MS, OVERLOAD } from '../base/timers.ts';
import type { Outbox } from '../packets/outbox.ts';
import type { UpdateBatch } from '../packets/update-batch.ts';
import type { Context } from '../table/context.ts';

/** The minimum number of deaths that counts as a mass failure, however small the cluster is. */
export const MASS_DEATHS_MIN = 3;
/** A batch is complete when it has not grown for this long, ms. */
const QUIET_MS = 120;
/** A batch that keeps growing is released after this time, ms, or at this size. */
const HELD_MS_MAX = 10_000;
const HELD_BYTES_MAX = 48 * 1024;
/** The datagrams of one step of a release. A receiver's share is not divided, so that it is merged in one turn. */
const STEP_PACKETS = 48;

/**
 * Makes a mass failure one event for a slice, if its leader is short of CPU (protocol §24.6). Each packet to the slice
 * costs every member a turn, and the votes on further deaths would wait behind those turns. So the leader holds the
 * deaths while more arrive, as Rapid waits for a whole cut, and then releases them at the pace of its own timers.
 * Under overload, any other batch of several packets is released at that pace too.
 */
export class SlicePacing {
  readonly #context: Context;
  readonly #outbox: Outbox;
  readonly #deaths = new RecentCount();
  #deathMs = LONG_AGO_MS;
  /** Any other update ends the wait, because it must neither be delayed nor overtake a death. */
  #hasOthers = false;
  #heldMs: number | undefined;
  #packets: readonly Uint8Array[] = [];
  /** The members that have yet to get `#packets`. The last ones come first. */
  #receivers: number[] = [];

  constructor(context: Context, outbox: Outbox) {
    this.#context = context;
    this.#outbox = outbox;
  }

  onQueued(nowMs: number, isDeath: boolean): void {
    this.#hasOthers ||= !isDeath;
    if (!isDeath) return;
    this.#deaths.note(nowMs);
    this.#deathMs = nowMs;
  }

  /** Holds the batch, or releases a part. Returns the time until the next step, ms, or 0 if the caller may send. */
  step(nowMs: number, lateMs: number, batch: UpdateBatch, receivers: () => number[]): number {
    if (this.#receivers.length > 0) return this.#release();
    const mayWait = !this.#hasOthers && !batch.isEmpty && batch.bytes < HELD_BYTES_MAX;
    if (mayWait && lateMs >= OVERLOAD.lateMs && this.#deaths.isMany(nowMs, 0, MASS_DEATHS_MIN)) this.#heldMs ??= nowMs;
    const heldMs = this.#heldMs;
    const isGrowing = nowMs - this.#deathMs < QUIET_MS + Math.min(2 * lateMs, 500);
    if (mayWait && isGrowing && nowMs - (heldMs ?? LONG_AGO_MS) < HELD_MS_MAX) return QUIET_MS;
    this.#heldMs = undefined;
    this.#hasOthers = false;
    const isBusy = heldMs !== undefined || this.#context.timers.isOverloaded;
    if (!isBusy || batch.bytes <= this.#outbox.updateCapacity) return 0;
    this.#packets = batch.encode(this.#outbox);
    this.#receivers = receivers();
    return this.#release();
  }

  #release(): number {
    const { members, stats } = this.#context;
    const some = this.#receivers.splice(-Math.ceil(STEP_PACKETS / this.#packets.length));
    const known = some.filter((slot) => members.isUsed(slot) && members.hasAddress(slot));
    for (const slot of known) this.#outbox.sendEncoded(this.#packets, slot);
    stats.urgentPackets += known.length * this.#packets.length;
    if (this.#receivers.length === 0) this.#packets = [];
    return 1;
  }
}

import { RecentCount } from '../base/recent-count.ts';
import { LONG_AGO_MS, OVERLOAD } from '../base/timers.ts';
import type { Outbox } from '../packets/outbox.ts';
import type { UpdateBatch } from '../packets/update-batch.ts';
import type { Context } from '../table/context.ts';
import { encodeWithLists } from './death-lists.ts';
import { PacedRelease, RELEASE_BYTES_MAX } from './paced-release.ts';

/** The minimum number of deaths that counts as a mass failure, however small the cluster is. */
export const MASS_DEATHS_MIN = 3;
/** For a late leader, a batch is complete when it has not grown for this long, ms. */
const QUIET_MS = 120;
/** The shortest time between two checks of a held batch, ms. */
const RECHECK_MS = 20;
/** A batch that keeps growing is released after this time, ms. */
const HELD_MS_MAX = 10_000;

/**
 * Makes a mass failure one event for a slice, if its leader is short of CPU (protocol §24.6). Each packet to the slice
 * costs every member a turn, and the votes on further deaths would wait behind those turns. So the leader holds the
 * deaths while more arrive, as Rapid waits for a whole cut, and then releases them at the pace of its own timers.
 * Under overload, any other batch of several packets is released at that pace too.
 */
export class SlicePacing {
  readonly #context: Context;
  readonly #outbox: Outbox;
  readonly #release: PacedRelease;
  readonly #deaths = new RecentCount();
  #deathMs = LONG_AGO_MS;
  #lateTimerMs = LONG_AGO_MS;
  /** Any other update ends the wait, because it must neither be delayed nor overtake a death. */
  #hasOthers = false;
  #heldMs: number | undefined;

  constructor(context: Context, outbox: Outbox) {
    this.#context = context;
    this.#outbox = outbox;
    this.#release = new PacedRelease(context, outbox);
  }

  onQueued(nowMs: number, isDeath: boolean): void {
    this.#hasOthers ||= !isDeath;
    if (!isDeath) return;
    this.#deaths.note(nowMs);
    this.#deathMs = nowMs;
  }

  /** Holds the batch, or releases a part. Returns the time until the next step, ms, or 0 if the caller may send. */
  step(nowMs: number, lateMs: number, batch: UpdateBatch, receivers: () => number[]): number {
    // Until the batch is out, our neighbours lack it, and a repair would send it again.
    if (this.#heldMs !== undefined || this.#release.isRunning) this.#context.timers.noteLateness(OVERLOAD.lateMs);
    if (this.#release.isRunning) return this.#step();
    const mayWait = !this.#hasOthers && !batch.isEmpty && batch.bytes < RELEASE_BYTES_MAX;
    if (mayWait && lateMs >= OVERLOAD.lateMs && this.#deaths.isMany(nowMs, 0, MASS_DEATHS_MIN)) this.#heldMs ??= nowMs;
    const waitMs = mayWait ? this.#waitMs(nowMs, lateMs) : 0;
    if (waitMs > 0) return waitMs;
    const wasHeld = this.#heldMs !== undefined;
    this.#heldMs = undefined;
    this.#hasOthers = false;
    if (!wasHeld && !(this.#context.timers.isOverloaded && batch.bytes > this.#outbox.updateCapacity)) return 0;
    this.#release.add(encodeWithLists(batch, this.#outbox), receivers());
    return this.#step();
  }

  /**
   * How much longer a held batch waits, ms. Timers that are on time show that there is CPU to spare, which the release
   * should use, although deaths still arrive. But the longer the overload has lasted, the longer they must be on time.
   */
  #waitMs(nowMs: number, lateMs: number): number {
    const heldForMs = nowMs - (this.#heldMs ?? LONG_AGO_MS);
    const patienceMs = Math.min(QUIET_MS, Math.floor(heldForMs / 8));
    if (lateMs >= OVERLOAD.lateMs) this.#lateTimerMs = nowMs;
    const isWaiting =
      lateMs >= OVERLOAD.lateMs
        ? nowMs - this.#deathMs < QUIET_MS + Math.min(2 * lateMs, 500)
        : nowMs - Math.min(this.#deathMs, this.#lateTimerMs) < patienceMs;
    return heldForMs < HELD_MS_MAX && isWaiting ? Math.max(RECHECK_MS, patienceMs) : 0;
  }

  #step(): number {
    this.#release.step();
    return 1;
  }
}

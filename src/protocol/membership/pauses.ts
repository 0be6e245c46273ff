import { pauseLevelOf } from '../base/self.ts';
import { TIMER } from '../base/timers.ts';
import type { Context } from '../table/context.ts';

/**
 * When a timer fires this late, the whole process was paused, ms. The fast profile tolerates shorter
 * pauses anyway.
 */
const PAUSE_MS = 400;
/** How much longer a member may be silent, ms, by the level that it announces in two bits. */
const ALLOWANCES_MS = [0, 500, 1500, 6000] as const;
/** Reserve beyond the longest pause so far. */
const PAUSE_MARGIN = 1.25;
/** A pause is remembered for this long, ms. */
const REMEMBERED_MS = 3_600_000;

/**
 * Notes how long this process is paused at times, and announces it to the members that watch it (protocol
 * §24.7). Some processes stop for a second again and again: on virtual machines that are moved, in containers
 * that have used up their share of the processor, or during garbage collection. At the first such pause the
 * fast profile declares the process dead. Afterwards its watchers wait longer.
 */
export class Pauses {
  readonly #context: Context;
  #token = 0;

  constructor(context: Context) {
    this.#context = context;
  }

  /** Call this when a timer has fired this late. */
  note(nowMs: number, lateMs: number): void {
    if (lateMs < PAUSE_MS) return;
    const { config, kernels, self, timers } = this.#context;
    if (!self.isFast || config.sharesProcess) return;
    const found = ALLOWANCES_MS.findIndex((allowanceMs) => allowanceMs >= PAUSE_MARGIN * lateMs);
    const level = found < 0 ? ALLOWANCES_MS.length - 1 : found;
    if (level < self.pauseLevel) return;
    timers.cancel(this.#token);
    this.#token = timers.schedule(nowMs + REMEMBERED_MS, TIMER.pausesForgotten, 0);
    if (self.setPauseLevel(level)) kernels.table.setOwnExt(self.ext);
  }

  /** There was no such pause for an hour, so withdraw the announcement. */
  forget(): void {
    const { kernels, self } = this.#context;
    if (self.setPauseLevel(0)) kernels.table.setOwnExt(self.ext);
  }
}

/** How much longer than usual a member may take to refute, ms: for its announced pauses, and for distance. */
export function allowanceMs({ farthest, members }: Context, slot: number): number {
  return (ALLOWANCES_MS[pauseLevelOf(members.ext(slot))] ?? 0) + farthest.allowanceMs(slot);
}

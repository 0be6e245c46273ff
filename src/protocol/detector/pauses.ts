import { LONG_AGO_MS, TIMER } from '../base/timers.ts';
import type { Context } from '../table/context.ts';
import { PAUSE_MS, pauseKeptMs, pauseLevel } from './timing.ts';

/**
 * Announces how long this process is paused at times (protocol §24.7), as on a virtual machine that is moved, or in a
 * throttled container. At the first such pause it is declared dead. Afterwards its watchers wait longer.
 */
export class Pauses {
  readonly #context: Context;
  #token = 0;
  #lastMs = LONG_AGO_MS;
  #keptMs = 0;

  constructor(context: Context) {
    this.#context = context;
  }

  /** Call this when a timer has fired this late. */
  note(nowMs: number, lateMs: number): void {
    if (lateMs < PAUSE_MS) return;
    const { config, self, timers } = this.#context;
    const level = pauseLevel(lateMs);
    if (!self.isFast || config.sharesProcess || level < self.pauseLevel) return;
    // Several timers report the same pause.
    if (nowMs - lateMs > this.#lastMs) this.#keptMs = pauseKeptMs(nowMs - this.#lastMs);
    this.#lastMs = nowMs;
    timers.cancel(this.#token);
    this.#token = timers.schedule(nowMs + this.#keptMs, TIMER.pausesForgotten, 0);
    this.announce(level);
  }

  announce(level: number): void {
    const { kernels, self, timers } = this.#context;
    if (self.setPauseLevel(level)) kernels.table.setOwnExt(self.ext, timers.nowMs);
  }
}

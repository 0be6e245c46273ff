import type { Prng } from '../../util/prng.ts';

/**
 * The pace of a replica's routine exchanges. While neither the map nor its peers change, each interval is twice as long
 * as the last, up to `slowdownMax` times the configured one. So a node's idle work does not grow with its maps.
 */
export class Routine {
  /** When the next routine exchange is due. */
  dueMs = Number.POSITIVE_INFINITY;
  /** The factor by which the intervals are stretched now. */
  slowdown = 1;
  readonly #intervalMs: number;
  readonly #prng: Prng;
  #hasChanged = true;

  constructor(intervalMs: number, prng: Prng) {
    this.#intervalMs = intervalMs;
    this.#prng = prng;
  }

  /** Call this when an exchange with a random member begins. */
  restart(nowMs: number, slowdownMax: number): void {
    this.slowdown = this.#hasChanged ? 1 : Math.min(slowdownMax, 2 * this.slowdown);
    this.#hasChanged = false;
    this.dueMs = nowMs + this.#pauseMs();
  }

  /** Returns to the configured interval. */
  noteChange(nowMs: number): void {
    this.#hasChanged = true;
    if (this.slowdown === 1) return;
    this.slowdown = 1;
    this.dueMs = Math.min(this.dueMs, nowMs + this.#pauseMs());
  }

  /** A random time between 0.75 and 1.25 intervals, so that nodes do not act at the same moments. */
  #pauseMs(): number {
    return Math.floor(this.slowdown * this.#intervalMs * (0.75 + this.#prng.unit() / 2));
  }
}

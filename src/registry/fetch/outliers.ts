import { BoundedMap } from '../../util/bounded-map.ts';
import type { Call } from '../upstream.ts';

/**
 * The number of consecutive timeouts and 5xx responses that ejects an instance. Sporadic errors should not eject it.
 */
const STREAK_MAX = 5;
/**
 * Maximum number of instances whose consecutive failures are counted. A bound is needed because an instance that
 * disappears never has the successful call that would remove its entry.
 */
const STREAKS_MAX = 4096;

/** Outlier detection for instances that accept connections, but time out or answer with 5xx. */
export class Outliers {
  /** The length of each instance's streak of failures, by instance id, the least recent first. */
  readonly #streaks = new BoundedMap<string, number>(STREAKS_MAX);

  /** Ends a successful call, and resets the instance's count of consecutive failures. Returns the previous count. */
  succeeded(call: Call<unknown>): number {
    call.ok();
    return this.#take(call);
  }

  /**
   * Ends a call that went badly, and ejects the instance once its streak of failures reaches STREAK_MAX. The streak is
   * kept after an ejection, so one more failure ejects the instance again.
   */
  failed(call: Call<unknown>, count = 1): void {
    const streak = this.#take(call) + count;
    this.#streaks.set(call.instance.id, streak);
    if (streak >= STREAK_MAX) call.failed();
    else call.end();
  }

  #take({ instance: { id } }: Call<unknown>): number {
    const streak = this.#streaks.get(id) ?? 0;
    this.#streaks.delete(id);
    return streak;
  }
}

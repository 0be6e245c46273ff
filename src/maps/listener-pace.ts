import { fairSliceMs } from '../util/slice.ts';
import type { MapChanges } from './changes.ts';

/** Listeners are behind when they have kept messages waiting for this long, ms. The maps that took time share it. */
const BEHIND_MS = 500;

/**
 * Keeps slow listeners from delaying the messages of a node's maps. Normally a message's changes are delivered before
 * the next message is applied. Once a map's listeners are behind, messages are applied without them, and they get the
 * merged changes in slices of their own, until they have time to spare.
 */
export class ListenerPace {
  readonly #now: () => number;
  readonly #wake: () => void;
  /** The time that each map's listeners have taken since no message was waiting, ms. */
  readonly #spentMs = new Map<MapChanges, number>();
  /** The maps whose listeners are behind, in the order of their turns. */
  readonly #behind = new Set<MapChanges>();
  #servedMs = 0;

  constructor(now: () => number, wake: () => void) {
    this.#now = now;
    this.#wake = wake;
  }

  get hasWork(): boolean {
    return this.#behind.size > 0;
  }

  beforeMessage(nowMs: number, changes: MapChanges): void {
    const { size } = this.#spentMs;
    if (size === 0 || size * (this.#spentMs.get(changes) ?? 0) < BEHIND_MS) return;
    if (this.#behind.size === 0) this.#servedMs = nowMs;
    this.#behind.add(changes);
    changes.postpone();
    this.#wake();
  }

  afterMessage(changes: MapChanges): void {
    if (!changes.isDue) return;
    const beganMs = this.#now();
    changes.deliver();
    const tookMs = this.#now() - beganMs;
    if (tookMs > 0) this.#spentMs.set(changes, tookMs + (this.#spentMs.get(changes) ?? 0));
  }

  /** Call this when no further message waits. */
  noteCaughtUp(): void {
    if (this.#spentMs.size > 0) this.#spentMs.clear();
  }

  /** Delivers postponed changes for one slice. */
  work(nowMs: number): void {
    if (this.#behind.size === 0) return;
    const endMs = this.#now() + fairSliceMs(nowMs - this.#servedMs);
    for (const changes of this.#behind) {
      this.#behind.delete(changes);
      if (changes.releaseNext()) this.#behind.add(changes);
      changes.deliver();
      this.#servedMs = this.#now();
      if (this.#servedMs >= endMs) return;
    }
  }
}

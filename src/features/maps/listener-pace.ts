import { BoundedMap } from '../../core/util/bounded-map.ts';
import { Fifo } from '../../core/util/fifo.ts';
import { fairSliceMs } from '../../core/util/slice.ts';
import { type MapChanges, POSTPONED_MAX } from './changes.ts';
import { CHANGES_PER_KEY, idOf } from './merged-changes.ts';

/**
 * A map's listeners are behind when they have kept messages waiting for this long, ms. If the listeners of n maps have
 * done so, each map gets 1/n of this time.
 */
const BEHIND_MS = 500;
/** The most that waits for one map. Beyond it the oldest message is applied at once, so that all maps wait. */
export const BACKLOG_BYTES_MAX = 16 * 1024 * 1024;
/** The overhead that is counted for each message. */
const MESSAGE_COST_BYTES = 256;

type Apply = (message: Uint8Array) => void;

/** The messages of a map whose listeners are behind. */
class Backlog {
  readonly #changes: MapChanges;
  readonly #messages = new Fifo<readonly [Uint8Array, Apply]>();
  /** How often each of the latest keys has changed. */
  readonly #counts = new BoundedMap<string, number>(POSTPONED_MAX);
  #bytes = 0;
  #hasBusyKey = false;
  /** The time that the listeners have taken for messages with busy keys, ms. */
  busyMs = 0;

  constructor(changes: MapChanges) {
    this.#changes = changes;
    changes.onRemote = (change) => {
      const id = idOf(change);
      const count = (this.#counts.get(id) ?? 0) + 1;
      this.#counts.set(id, count);
      this.#hasBusyKey ||= count > CHANGES_PER_KEY;
    };
  }

  push(message: Uint8Array, apply: Apply): void {
    this.#messages.push([new Uint8Array(message), apply]);
    this.#bytes += message.length + MESSAGE_COST_BYTES;
    while (this.#bytes > BACKLOG_BYTES_MAX) {
      while (this.#changes.isFull) this.#changes.releaseNext();
      this.#applyNext();
      this.#changes.deliver();
    }
  }

  /** Gives the listeners one postponed change, or else the changes of one message. Returns false when none is left. */
  step(now: () => number): boolean {
    const changes = this.#changes;
    while (changes.isPostponing && !changes.isFull && this.#applyNext());
    this.#hasBusyKey = false;
    if (!changes.releaseNext() && !this.#applyNext()) return false;
    const beganMs = now();
    changes.deliver();
    if (this.#hasBusyKey) this.busyMs += now() - beganMs;
    return true;
  }

  #applyNext(): boolean {
    const next = this.#messages.shift();
    if (!next) return false;
    const [message, apply] = next;
    this.#bytes -= message.length + MESSAGE_COST_BYTES;
    apply(message);
    return true;
  }
}

/**
 * Keeps slow listeners from delaying a node's other maps. Normally a message is applied, and its changes are delivered,
 * as it arrives. Once a map's listeners are behind, its messages wait in a backlog, which is served in slices. The map
 * stays in step with its listeners, unless busy keys hold them up: only then does running ahead spare them any work.
 */
export class ListenerPace {
  readonly #now: () => number;
  readonly #wake: () => void;
  /** The time that each map's listeners have taken since no message was waiting, ms. */
  readonly #spentMs = new Map<MapChanges, number>();
  /** The maps whose listeners are behind, in the order of their turns. */
  readonly #behind = new Map<MapChanges, Backlog>();
  #servedMs = 0;

  constructor(now: () => number, wake: () => void) {
    this.#now = now;
    this.#wake = wake;
  }

  get hasWork(): boolean {
    return this.#behind.size > 0;
  }

  /** True when the next message of this map has to go to defer(). */
  isBehind(changes: MapChanges): boolean {
    const { size } = this.#spentMs;
    if (size > 0 && size * (this.#spentMs.get(changes) ?? 0) >= BEHIND_MS) return true;
    return this.#behind.size > 0 && this.#behind.has(changes);
  }

  /** Calls `apply` with a copy of the message when it is its turn. */
  defer(changes: MapChanges, message: Uint8Array, apply: Apply): void {
    if (this.#behind.size === 0) this.#servedMs = this.#now();
    const backlog = this.#behind.get(changes) ?? new Backlog(changes);
    this.#behind.set(changes, backlog);
    this.#wake();
    backlog.push(message, apply);
  }

  /** Delivers the changes of a message that was not deferred. */
  deliver(changes: MapChanges): void {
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

  /** Serves the backlogs for one slice. */
  work(nowMs: number): void {
    if (this.#behind.size === 0) return;
    const endMs = this.#now() + fairSliceMs(nowMs - this.#servedMs);
    for (const [changes, backlog] of this.#behind) {
      this.#behind.delete(changes);
      this.#behind.set(changes, backlog);
      if (this.#behind.size * backlog.busyMs >= BEHIND_MS) changes.postpone();
      if (!backlog.step(this.#now)) {
        this.#behind.delete(changes);
        changes.onRemote = undefined;
        changes.deliver();
      }
      this.#servedMs = this.#now();
      if (this.#servedMs >= endMs) return;
    }
  }
}

import type { MemberRef } from '../../protocol/layer.ts';
import { BoundedMap } from '../../util/bounded-map.ts';
import { AVOIDED_MAX } from './message.ts';

/** After a member has failed to answer, it is not chosen to forward messages for this long, ms. */
const AVOIDED_MS = 5000;
const POSITIONS_MAX = 1024;
/**
 * The grace period that a living member gets before it is reported as silent, ms. It is needed because garbage
 * collection or a CPU quota can delay an ack by much more than a few round trips.
 */
const GRACE_MS = 1000;

/**
 * The members that have not answered recently, identified by their position (interval.ts). They still get messages, but
 * are not chosen to forward them.
 */
export class Silence {
  /** For each silent member's position, the time until which it is not chosen to forward. Oldest entries come first. */
  readonly #untilMs = new BoundedMap<number, number>(POSITIONS_MAX);
  /** When a member was last reported as silent. */
  readonly #reportedMs = new WeakMap<MemberRef, number>();

  get isEmpty(): boolean {
    return this.#untilMs.size === 0;
  }

  begins(nowMs: number, position: number): void {
    this.#untilMs.set(position, nowMs + AVOIDED_MS);
  }

  noteReported(nowMs: number, member: MemberRef): void {
    this.#reportedMs.set(member, nowMs);
  }

  /**
   * Returns the time until which we wait for the ack to a message that was sent at `sentMs`. A member that was just
   * reported as silent gets no new grace period, so that a dead member delays a burst of messages only once.
   */
  graceUntilMs(member: MemberRef, sentMs: number): number {
    const hadGrace = sentMs - (this.#reportedMs.get(member) ?? Number.NEGATIVE_INFINITY) < GRACE_MS;
    return hadGrace ? sentMs : sentMs + GRACE_MS;
  }

  /** Ends a member's silence, because it has answered. */
  ends(position: number): void {
    this.#untilMs.delete(position);
  }

  has(nowMs: number, position: number): boolean {
    const untilMs = this.#untilMs.get(position);
    return untilMs !== undefined && nowMs < untilMs;
  }

  /** True when the member was once found silent, however long ago, and has not answered since. */
  lasts(position: number): boolean {
    return this.#untilMs.has(position);
  }

  /** The most recent silent positions for which `isMeant` returns true. */
  list(nowMs: number, isMeant: (position: number) => boolean): number[] {
    if (this.#untilMs.size === 0) return [];
    return [...this.#untilMs]
      .filter(([position, untilMs]) => nowMs < untilMs && isMeant(position))
      .slice(-AVOIDED_MAX)
      .map(([position]) => position);
  }
}

import { Overload } from '../protocol/overload.ts';

/**
 * After this many packets the timers are checked. The socket may contain more packets, but timers wait only a
 * limited number of times.
 */
const BEHIND_PACKETS = 256;
/**
 * So many packets are handled before timers, however long it takes. When the system lets other processes run
 * for some ms in between, a time limit alone would let timers fire while the acks for them wait in the
 * socket.
 */
export const PASS_PACKETS = 2 * BEHIND_PACKETS;
const DEFERRALS_MAX = 12;

/**
 * Decides when the timers of a shard wait for its packets. As in production, packets come first: an ack in
 * the socket is more important than the timer that reports its absence.
 */
export class Backlog {
  /** For all engines of the shard. It is also on when packets have been waiting for long. */
  readonly overload = new Overload();
  /** Packets since timers were last checked, and how often timers had to wait for more packets. */
  #received = 0;
  #deferrals = 0;
  /** The last time when no packet was waiting. */
  #caughtUpMs = 0;

  notePacket(): void {
    this.#received++;
  }

  /** Call this before timers fire. Returns true when they have to wait. */
  defersTimers(nowMs: number): boolean {
    const isBehind = this.#received >= BEHIND_PACKETS;
    this.#received = 0;
    this.overload.note(nowMs, nowMs - this.#caughtUpMs);
    if (!isBehind) this.#caughtUpMs = nowMs;
    if (isBehind && this.#deferrals++ < DEFERRALS_MAX) return true;
    this.#deferrals = 0;
    return false;
  }
}

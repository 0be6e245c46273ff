import type { Prng } from '../../util/prng.ts';
import { type ExchangeReport, NO_MAP } from './exchanges.ts';

/**
 * The number of members to compare a map with. One is not enough: that member may have just started and have no data
 * yet, or may be about to leave.
 */
export const MEMBERS = 3;
/** When an exchange makes no progress for this long, ms, another member is asked in parallel. */
export const STALLED_MS = 1000;
/** A member is asked again this long after an exchange has failed, ms. */
export const RETRY_MS = 200;

export interface ComparisonsPort {
  exchange(nowMs: number, peer: string, report: (report: ExchangeReport) => void): void;
  /** When the exchange with this member last made progress. */
  activeMs(peer: string): number;
}

/**
 * Runs full anti-entropy exchanges of a map with several members. It is used after the map is opened (InitialSync), and
 * before this member leaves (Handover).
 */
export class Comparisons {
  readonly complete = new Set<string>();
  /** Members that have answered that they do not have the map. */
  readonly #refused = new Set<string>();
  readonly #running = new Set<string>();
  readonly #failedMs = new Map<string, number>();
  readonly #prng: Prng;
  readonly #port: ComparisonsPort;

  constructor(prng: Prng, port: ComparisonsPort) {
    this.#prng = prng;
    this.#port = port;
  }

  hasAnswered(peer: string): boolean {
    return this.complete.has(peer) || this.#refused.has(peer);
  }

  isStalled(nowMs: number, peer: string): boolean {
    return this.#running.has(peer) && nowMs - this.#port.activeMs(peer) >= STALLED_MS;
  }

  /** Starts exchanges with random `peers` until `count` exchanges with them are running, not counting stalled ones. */
  ask(nowMs: number, peers: readonly string[], count: number): void {
    const isFree = (peer: string): boolean =>
      !this.#running.has(peer) && nowMs - (this.#failedMs.get(peer) ?? Number.NEGATIVE_INFINITY) >= RETRY_MS;
    const free = peers.filter(isFree);
    const running = peers.filter((peer) => this.#running.has(peer) && !this.isStalled(nowMs, peer)).length;
    for (let left = Math.min(free.length, count - running); left > 0; left--) {
      const [peer] = free.splice(this.#prng.below(free.length), 1) as [string];
      this.#running.add(peer);
      this.#port.exchange(nowMs, peer, ({ isComplete, needsFull, problem, durationMs }) => {
        this.#running.delete(peer);
        if (problem === NO_MAP) this.#refused.add(peer);
        if (!isComplete) this.#failedMs.set(peer, nowMs + durationMs);
        else if (!needsFull) this.complete.add(peer);
      });
    }
  }
}

import { backoffMs } from '../../../../core/util/backoff.ts';
import type { Prng } from '../../../../core/util/prng.ts';
import { NO_MAP } from '../../reconcile/port.ts';
import type { Reported } from './exchanges.ts';

/**
 * The number of members to compare a map with. One is not enough: that member may have just started and have no data
 * yet, or may be about to leave.
 */
export const MEMBERS = 3;
/** When an exchange makes no progress for this long, ms, another member is asked in parallel. */
export const STALLED_MS = 1000;
/** How often a wait for comparisons looks for stalled ones and for further members, ms. */
export const CHECK_MS = 200;
/** The pause before a member is asked again, after an exchange that has failed or has left the replicas different. */
const RETRY = { firstMs: 200, maxMs: 10_000 };

export interface ComparisonsPort {
  exchange(nowMs: number, peer: string, report: Reported): void;
  /** When the exchange with this member last made progress. */
  activeMs(peer: string): number;
}

/**
 * Runs full anti-entropy exchanges of a map with several members. It is used after the map is opened (InitialSync), and
 * before this member leaves (Handover).
 */
export class Comparisons {
  readonly complete = new Set<string>();
  /** Members that have answered that they are about to drop their replica. */
  readonly leaving = new Set<string>();
  /** Members that have answered that they do not have the map. */
  readonly #refused = new Set<string>();
  readonly #running = new Set<string>();
  readonly #retries = new Map<string, { readonly failures: number; readonly atMs: number }>();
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
      !this.#running.has(peer) && nowMs >= (this.#retries.get(peer)?.atMs ?? nowMs);
    const free = peers.filter(isFree);
    const running = peers.filter((peer) => this.#running.has(peer) && !this.isStalled(nowMs, peer)).length;
    for (let left = Math.min(free.length, count - running); left > 0; left--) {
      const [peer] = free.splice(this.#prng.below(free.length), 1) as [string];
      this.#running.add(peer);
      this.#port.exchange(nowMs, peer, ({ isComplete, needsFull, problem, durationMs }, isLeaving) => {
        this.#running.delete(peer);
        if (problem === NO_MAP) this.#refused.add(peer);
        if (isLeaving) this.leaving.add(peer);
        if (isComplete && !needsFull) this.complete.add(peer);
        else this.#retryLater(nowMs + durationMs, peer, isComplete);
      });
    }
  }

  #retryLater(nowMs: number, peer: string, isComplete: boolean): void {
    const failures = (this.#retries.get(peer)?.failures ?? 0) + 1;
    // A first exchange that only asks for a full comparison has not failed.
    const pauseMs = isComplete && failures === 1 ? 0 : backoffMs(RETRY, failures, this.#prng.unit());
    this.#retries.set(peer, { failures, atMs: nowMs + pauseMs });
  }
}

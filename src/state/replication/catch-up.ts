import type { Prng } from '../../util/prng.ts';
import type { ExchangeReport } from './exchanges.ts';

/** Number of members to compare with. One is not enough, because it may have started a moment ago too. */
const MEMBERS = 3;
/** When an exchange makes no progress for this long, ms, another member is asked beside it. */
const STALLED_MS = 1000;

export interface CatchUpPort {
  exchange(nowMs: number, peer: string, report: (report: ExchangeReport) => void): void;
  /** When the exchange with this member last made progress. */
  activeMs(peer: string): number;
  /** True while something else that belongs to an up-to-date copy is still awaited. */
  isWaiting(): boolean;
}

/** Compares a newly opened map with some members, so that a program knows when its copy is up to date. */
export class CatchUp {
  #compared = new Set<string>();
  readonly #asked = new Set<string>();
  readonly #waiting: ((compared: number) => void)[] = [];
  readonly #prng: Prng;
  readonly #port: CatchUpPort;

  constructor(prng: Prng, port: CatchUpPort) {
    this.#prng = prng;
    this.#port = port;
  }

  /**
   * Calls `done` when the map has been compared with three members, or with all when there are fewer. Its
   * argument is their number. advance() does the work.
   */
  wait(done: (compared: number) => void): void {
    this.#waiting.push(done);
  }

  /** Discards all comparisons, also the running ones: they were made with a wrong time. */
  reset(): void {
    this.#compared = new Set();
  }

  /**
   * Continues the work. `peers` are the live members that may share the map. Returns false when there was
   * nothing to do.
   */
  advance(nowMs: number, peers: readonly string[]): boolean {
    if (this.#waiting.length === 0) return false;
    const compared = this.#compared;
    const missing = peers.filter((peer) => !compared.has(peer));
    if (compared.size >= MEMBERS || missing.length === 0) {
      if (this.#port.isWaiting()) return false;
      for (const done of this.#waiting.splice(0)) done(Math.min(MEMBERS, compared.size));
      return true;
    }
    const free = missing.filter((peer) => !this.#asked.has(peer));
    const running = [...this.#asked].filter((peer) => nowMs - this.#port.activeMs(peer) < STALLED_MS).length;
    const count = Math.min(free.length, MEMBERS - compared.size - running);
    for (let i = 0; i < count; i++) {
      const [peer] = free.splice(this.#prng.below(free.length), 1) as [string];
      this.#asked.add(peer);
      this.#port.exchange(nowMs, peer, ({ isComplete, needsFull }) => {
        this.#asked.delete(peer);
        if (isComplete && !needsFull) compared.add(peer);
      });
    }
    return count > 0;
  }
}

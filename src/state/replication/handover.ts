import type { Prng } from '../../util/prng.ts';
import { Comparisons, type ComparisonsPort, MEMBERS, RETRY_MS, STALLED_MS } from './comparisons.ts';
import type { ReplicaPeers } from './replica-peers.ts';

/**
 * The time limit of a handover, ms. It applies even if the transfer makes progress, because the process is about to be
 * killed.
 */
const HANDOVER_MS_MAX = 30_000;

export interface HandoverRequest {
  /** The handover gives up when no record has been sent for this long, ms. */
  readonly idleMs: number;
  /** True when the cluster has another live member. Such a member might be about to announce the map. */
  hasCompany(): boolean;
  /** Called when the handover has ended. `isTaken` is true when another member has all records of this replica. */
  done(isTaken: boolean): void;
}

/**
 * Gives a map to other members before this one leaves. This member cannot know whether its replica is the last complete
 * one, because the others may have just started. So it compares the map with up to three members, which costs only a
 * few packets if they are up to date.
 */
export class Handover {
  /** When advance() is due, unless a message comes first. */
  dueMs = 0;
  readonly #request: HandoverRequest;
  readonly #peers: ReplicaPeers;
  readonly #comparisons: Comparisons;
  readonly #beganMs: number;
  #progressMs: number;
  #sent = 0;

  constructor(nowMs: number, request: HandoverRequest, peers: ReplicaPeers, prng: Prng, port: ComparisonsPort) {
    this.#request = request;
    this.#peers = peers;
    this.#comparisons = new Comparisons(prng, { ...port, exchange: confirmed(port.exchange) });
    this.#beganMs = nowMs;
    this.#progressMs = nowMs;
  }

  /**
   * Checks the progress, and starts further exchanges if needed. `sent` is the total number of records sent so far; an
   * increase counts as progress. Returns true when the handover has ended.
   */
  advance(nowMs: number, sent: number): boolean {
    if (sent !== this.#sent) this.#progressMs = nowMs;
    this.#sent = sent;
    const { complete } = this.#comparisons;
    const { nearest, names } = this.#peers;
    const wanted = MEMBERS - complete.size;
    const missing = (nearest.length >= MEMBERS ? nearest : names).filter((peer) => !complete.has(peer));
    const isTaken = complete.size > 0;
    const isOver = wanted <= 0 || (missing.length === 0 && (isTaken || !this.#request.hasCompany()));
    // Allow the full `idleMs` without progress only while no peer has a complete replica and some peer could still get
    // one. Otherwise give up after STALLED_MS at the latest.
    const idleMs = Math.min(this.#request.idleMs, isTaken || missing.length === 0 ? STALLED_MS : HANDOVER_MS_MAX);
    const endMs = Math.min(this.#progressMs + idleMs, this.#beganMs + HANDOVER_MS_MAX);
    if (isOver || nowMs >= endMs) {
      this.#request.done(isTaken);
      return true;
    }
    this.#comparisons.ask(nowMs, missing, wanted);
    this.dueMs = Math.min(endMs, nowMs + RETRY_MS);
    return false;
  }

  /** Cancels the handover when the map has been closed. It reports success, because there is nothing left to lose. */
  cancel(): void {
    this.#request.done(true);
  }
}

/**
 * Wraps `exchange` so that an exchange that has sent records is followed by a second one, as confirmation. The first is
 * complete for us once we have sent everything, but the peer may still be applying the records. If we left at that
 * point, the peer would conclude that the rest of the transfer was lost.
 */
function confirmed(exchange: ComparisonsPort['exchange']): ComparisonsPort['exchange'] {
  return (nowMs, peer, report) =>
    exchange(nowMs, peer, (first) => {
      if (first.isComplete && first.stats.entriesSent > 0) exchange(nowMs + first.durationMs, peer, report);
      else report(first);
    });
}

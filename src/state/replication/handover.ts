import type { Prng } from '../../util/prng.ts';
import { Comparisons, type ComparisonsPort, MEMBERS, RETRY_MS, STALLED_MS } from './comparisons.ts';
import type { ReplicaPeers } from './replica-peers.ts';

/** A transfer ends after this time, ms, even if it makes progress: the process is about to be killed. */
const HANDOVER_MS_MAX = 30_000;

export interface HandoverRequest {
  /** Gives up when no record has been sent for this long, ms. */
  readonly idleMs: number;
  /** False when the cluster has no other live member, which might be about to announce the map. */
  hasCompany(): boolean;
  /** `isTaken` is true when another member has all records of this replica. */
  done(isTaken: boolean): void;
}

/**
 * Gives a map to other members before this one leaves. It cannot know whether its copy is the last complete one: the
 * others may have just started. So it compares the map with up to three, which costs a few packets if they have it.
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

  /** `sent` counts the records that exchanges have sent. Returns true when the handover has ended. */
  advance(nowMs: number, sent: number): boolean {
    if (sent !== this.#sent) this.#progressMs = nowMs;
    this.#sent = sent;
    const { complete } = this.#comparisons;
    const { nearest, names } = this.#peers;
    const wanted = MEMBERS - complete.size;
    const missing = (nearest.length >= MEMBERS ? nearest : names).filter((peer) => !complete.has(peer));
    const isTaken = complete.size > 0;
    const isOver = wanted <= 0 || (missing.length === 0 && (isTaken || !this.#request.hasCompany()));
    // The full time is spent only on a member that has the map, and on which its survival depends.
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

  /** The map was closed, so there is nothing left to lose. */
  cancel(): void {
    this.#request.done(true);
  }
}

/**
 * Follows an exchange that has sent records with a second one. We may know that the first is complete before the other
 * side does, which would take our leave for the loss of the rest.
 */
function confirmed(exchange: ComparisonsPort['exchange']): ComparisonsPort['exchange'] {
  return (nowMs, peer, report) =>
    exchange(nowMs, peer, (first) => {
      if (first.isComplete && first.stats.entriesSent > 0) exchange(nowMs + first.durationMs, peer, report);
      else report(first);
    });
}

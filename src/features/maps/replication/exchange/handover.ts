import type { Prng } from '../../../../core/util/prng.ts';
import type { ReplicaPeers } from '../peers/replica-peers.ts';
import { CHECK_MS, Comparisons, type ComparisonsPort, MEMBERS, STALLED_MS } from './comparisons.ts';

/**
 * The time limit of a handover, ms. It applies even if the transfer makes progress, because the process is about to be
 * killed.
 */
export const HANDOVER_MS_MAX = 30_000;
/** The time without progress after which a handover gives up the members that it may not reach at all, ms. */
const IDLE_MS = 2500;
const SLOW_BYTES_PER_MS = 1000;

export interface HandoverRequest {
  /** True while a member might be about to announce the map. */
  mayGetSuccessor(): boolean;
  /** `leaving` has the members that are handing the map over too. */
  done(outcome: HandoverOutcome, leaving?: ReadonlySet<string>): void;
}

/**
 * `taken`: a member that keeps the map has all records of this replica. `last`: no member keeps the map. `failed`: some
 * member keeps it, but has not confirmed.
 */
export type HandoverOutcome = 'taken' | 'last' | 'failed';

/**
 * Gives a map to other members before this one closes it or leaves. This member cannot know whether its replica is the
 * last complete one, because the others may have just started. So it compares the map with up to three members, which
 * costs only a few packets if they are up to date. A member that is handing the map over itself does not count.
 */
export class Handover {
  /** When advance() is due, unless a message comes first. */
  dueMs = 0;
  readonly #request: HandoverRequest;
  readonly #peers: ReplicaPeers;
  readonly #comparisons: Comparisons;
  readonly #beganMs: number;
  #progressMs: number;
  #sent: number | undefined;

  constructor(nowMs: number, request: HandoverRequest, peers: ReplicaPeers, prng: Prng, port: ComparisonsPort) {
    this.#request = request;
    this.#peers = peers;
    this.#comparisons = new Comparisons(prng, { ...port, exchange: confirmed(port.exchange) });
    this.#beganMs = nowMs;
    this.#progressMs = nowMs;
  }

  /**
   * Checks the progress, and starts further exchanges if needed. `sent` is the total bytes of records sent so far; an
   * increase counts as progress. Returns true when the handover has ended.
   */
  advance(nowMs: number, sent: number): boolean {
    const newBytes = sent - (this.#sent ?? sent);
    if (newBytes > 0) {
      // What we have sent may still wait in the buffers of a slow link, so its delivery counts as progress too.
      const deliveredMs = Math.max(nowMs, this.#progressMs) + Math.floor(newBytes / SLOW_BYTES_PER_MS);
      this.#progressMs = Math.min(deliveredMs, nowMs + IDLE_MS);
    }
    this.#sent = sent;
    const { complete, leaving } = this.#comparisons;
    const staying = (peers: Iterable<string>): string[] => [...peers].filter((peer) => !leaving.has(peer));
    const nearest = staying(this.#peers.nearest);
    const wanted = MEMBERS - staying(complete).length;
    const candidates = nearest.length >= MEMBERS ? nearest : staying(this.#peers.names);
    const missing = candidates.filter((peer) => !complete.has(peer));
    const isTaken = wanted < MEMBERS;
    const isOver = wanted <= 0 || (missing.length === 0 && (isTaken || !this.#request.mayGetSuccessor()));
    // A successor may have started in a zone that still counts as lost, because its earlier members have crashed.
    const asked = missing.length > 0 || isOver ? missing : staying(this.#peers.newestCutOff(MEMBERS));
    // Until a peer has a complete replica, wait for as long as a holder lives. It may be computing, or behind a slow link.
    const idleMs = isTaken || asked.length === 0 ? STALLED_MS : missing.length > 0 ? HANDOVER_MS_MAX : IDLE_MS;
    const endMs = Math.min(this.#progressMs + idleMs, this.#beganMs + HANDOVER_MS_MAX);
    if (isOver || nowMs >= endMs) {
      this.#request.done(isTaken ? 'taken' : missing.length > 0 ? 'failed' : 'last', leaving);
      return true;
    }
    this.#comparisons.ask(nowMs, asked, wanted);
    this.dueMs = Math.min(endMs, nowMs + CHECK_MS);
    return false;
  }
}

/**
 * Wraps `exchange` so that an exchange that has sent records is followed by a second one, as confirmation. The first is
 * complete for us once we have sent everything, but the peer may still be applying the records. If we left at that
 * point, the peer would conclude that the rest of the transfer was lost.
 */
function confirmed(exchange: ComparisonsPort['exchange']): ComparisonsPort['exchange'] {
  return (nowMs, peer, report) =>
    exchange(nowMs, peer, (first, isLeaving) => {
      // A stale record may be one that we own, and that we have just overwritten in response.
      if (first.isComplete && first.stats.entriesSent + first.stats.entriesStale > 0)
        exchange(nowMs + first.durationMs, peer, report);
      else report(first, isLeaving);
    });
}

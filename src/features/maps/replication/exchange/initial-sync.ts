import type { Prng } from '../../../../core/util/prng.ts';
import type { ReplicaPeers } from '../peers/replica-peers.ts';
import { CHECK_MS, Comparisons, type ComparisonsPort, MEMBERS } from './comparisons.ts';

/**
 * A replica that has existed for this long, ms, is assumed to have found the other replicas. A new replica inherits the
 * age of an older one after it has been compared with it.
 */
const ESTABLISHED_MS = 10_000;
/**
 * Among more than ASKED_AT_ONCE replicas, those that were opened within this many ms of each other count as equally
 * new. Otherwise all members that open a map together would compare it with the same member.
 */
const TOGETHER_MS = 1000;
/** The number of members that are asked at once whether they have just opened the map. */
const ASKED_AT_ONCE = 32;

export interface InitialSyncPort extends ComparisonsPort {
  /** True while the sync must wait for something besides comparisons: a clock vote, or the deletion history. */
  isWaiting(): boolean;
  /** True while an exchange with this member runs, whoever has opened it. */
  isExchanging(peer: string): boolean;
  /** The age of this replica, ms. After a comparison with an older replica, it inherits that replica's age. */
  ageMs(nowMs: number): number;
  wallMs(): number;
}

/**
 * The callback of the initial sync. `lostWith` names a member that disappeared before it had sent us its whole copy.
 */
export type Synced = (compared: number, lostWith?: string) => void;

/** Compares a newly opened map with some members, so that a program knows when its copy is up to date. */
export class InitialSync {
  /** When advance() is due, unless a message comes first. */
  dueMs = Number.POSITIVE_INFINITY;
  /** True once an exchange with any member was complete. */
  hasFinishedAny = false;
  #comparisons: Comparisons;
  readonly #waiting: Synced[] = [];
  /**
   * The members that are still transferring their records to our new replica. Each maps to the oldest timestamp among
   * the records that it has sent so far.
   */
  readonly #unfinished = new Map<string, number>();
  readonly #peers: ReplicaPeers;
  readonly #prng: Prng;
  readonly #port: InitialSyncPort;

  constructor(peers: ReplicaPeers, prng: Prng, port: InitialSyncPort) {
    this.#peers = peers;
    this.#prng = prng;
    this.#port = port;
    this.#comparisons = new Comparisons(prng, port);
  }

  /**
   * Calls `done` when the map has been compared with three members, or with all when there are fewer. The argument of
   * `done` is the number of those members. advance() does the work.
   */
  wait(done: Synced): void {
    this.#waiting.push(done);
  }

  /** Forgets the callbacks of wait(). */
  cancel(): void {
    this.#waiting.length = 0;
    this.dueMs = Number.POSITIVE_INFINITY;
  }

  /** Discards all comparisons, also the running ones. */
  reset(): void {
    this.#comparisons = new Comparisons(this.#prng, this.#port);
  }

  /** Notes that an exchange with `peer` has delivered a shared (not node-owned) record with the timestamp `timeMs`. */
  noteReceived(nowMs: number, peer: string, timeMs: number): void {
    const oldestMs = this.#unfinished.get(peer);
    if (oldestMs !== undefined || this.#port.ageMs(nowMs) < ESTABLISHED_MS)
      this.#unfinished.set(peer, Math.min(oldestMs ?? timeMs, timeMs));
  }

  /**
   * Notes that an exchange is complete, whichever side opened it. Returns true when `peer` has sent records that were
   * written before our replica was created.
   */
  noteFinished(nowMs: number, peer: string): boolean {
    const isOlder = this.#isBefore(nowMs, this.#unfinished.get(peer));
    this.#unfinished.delete(peer);
    this.hasFinishedAny = true;
    return isOlder;
  }

  /** Notes that `peer` has sent its whole copy, although it has another secret, so that no comparison can confirm it. */
  noteUnconfirmed(peer: string): void {
    this.#unfinished.delete(peer);
  }

  /**
   * Returns the members to ask for the map although they have not announced it. The list is empty once we know of
   * MEMBERS replicas. With fewer replicas each one matters, and a member may have just opened the map, with its
   * announcement still in flight.
   */
  unheard(nowMs: number): string[] {
    if (this.#waiting.length === 0 || this.#peers.nearest.length >= MEMBERS) return [];
    const comparisons = this.#comparisons;
    if (comparisons.complete.size >= MEMBERS) return [];
    return this.#peers.others().filter((peer) => !comparisons.hasAnswered(peer) && !comparisons.isStalled(nowMs, peer));
  }

  /** Starts the comparisons that are still needed. When none are, it calls the waiting callbacks and returns true. */
  advance(nowMs: number): boolean {
    if (this.#waiting.length === 0) return false;
    const comparisons = this.#comparisons;
    const wanted = MEMBERS - comparisons.complete.size;
    const missing = wanted > 0 ? this.#peers.nearest.filter((peer) => !comparisons.complete.has(peer)) : [];
    const unheard = this.unheard(nowMs);
    comparisons.ask(nowMs, missing, wanted);
    comparisons.ask(nowMs, unheard, ASKED_AT_ONCE);
    this.dueMs = nowMs + CHECK_MS;
    if (missing.length + unheard.length > 0 || this.#port.isWaiting() || this.#askOldest(nowMs)) return false;
    const lostWith = this.#lostWith(nowMs);
    if (lostWith !== undefined && this.#port.isExchanging(lostWith)) return false;
    this.dueMs = Number.POSITIVE_INFINITY;
    for (const done of this.#waiting.splice(0)) done(Math.min(MEMBERS, comparisons.complete.size), lostWith);
    return true;
  }

  /** True once the map was compared with any member, and has had the time to find the others. */
  isEstablished(nowMs: number): boolean {
    return this.hasFinishedAny && this.#port.ageMs(nowMs) >= ESTABLISHED_MS;
  }

  /**
   * A cheaper test than wait(): true once the map was compared with one established replica, or with the oldest. It
   * starts the comparison with the oldest if necessary.
   */
  catchUp(nowMs: number): boolean {
    return this.hasFinishedAny && !this.#port.isWaiting() && !this.#askOldest(nowMs);
  }

  /**
   * Also compares with the oldest replica, because in a deploy all replicas compared so far may be as new as ours.
   * Returns true while we wait for the oldest replica.
   */
  #askOldest(nowMs: number): boolean {
    if (this.#port.ageMs(nowMs) >= ESTABLISHED_MS) return false;
    // Even a replica that is only just older than ours may have taken the map over from members that have left.
    const togetherMs = this.#peers.size > ASKED_AT_ONCE ? TOGETHER_MS : 0;
    const oldest = this.#peers
      .oldest()
      .find(
        ({ name, openedMs }) => !this.#comparisons.complete.has(name) && this.#isBefore(nowMs, openedMs + togetherMs),
      );
    if (!oldest) return false;
    this.#comparisons.ask(nowMs, [oldest.name], 1);
    return true;
  }

  /**
   * Returns a member that disappeared while it was sending us its records, so that we may lack some of them.
   *
   * The loss is ignored once we have fully compared with a replica that is older than all records from that member.
   * Such a replica is assumed to have had the missing records too.
   */
  #lostWith(nowMs: number): string | undefined {
    for (const [peer, oldestMs] of this.#unfinished) {
      if (this.#peers.has(peer)) continue;
      if (!this.hasFinishedAny || this.#isBefore(nowMs, oldestMs)) return peer;
      this.#unfinished.delete(peer);
    }
    return undefined;
  }

  /** True when `timeMs` is earlier than the creation of our replica and of every replica that it was compared with. */
  #isBefore(nowMs: number, timeMs: number | undefined): boolean {
    return timeMs !== undefined && timeMs < this.#port.wallMs() - this.#port.ageMs(nowMs);
  }
}

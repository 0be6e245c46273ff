import type { Prng } from '../../../../core/util/prng.ts';
import type { ReplicaPeers } from '../peers/replica-peers.ts';

/** A record of this age is no longer on its way from its writer, ms. */
const MISSED_MS = 1000;
/** The longest pause before each comparison, ms. Two that reach a member together would both bring it the records. */
const PAUSE_MS = 100;

/**
 * Passes on a download of records that this replica had missed, as in a partition, because others have probably missed
 * them too. It compares with the next member on the ring, which reaches everybody, and with a random one, which takes
 * log(n) steps. Unlike gossip, a comparison sends no record to a member that has it.
 */
export class MissedRecords {
  /** When take() is due. */
  dueMs = Number.POSITIVE_INFINITY;
  readonly #node: string;
  readonly #peers: ReplicaPeers;
  readonly #prng: Prng;
  #hasMissed = false;
  #partners: string[] = [];

  constructor(node: string, peers: ReplicaPeers, prng: Prng) {
    this.#node = node;
    this.#peers = peers;
    this.#prng = prng;
  }

  /** Notes a record that a download has brought. */
  noteRecord(ageMs: number): void {
    this.#hasMissed ||= ageMs >= MISSED_MS;
  }

  /** Notes that an exchange with `source` is complete. */
  noteCompared(nowMs: number, source: string): void {
    if (!this.#hasMissed) return;
    this.#hasMissed = false;
    const partners = new Set([...this.#peers.near.draw(this.#prng, 1), this.#peers.after(this.#node) ?? source]);
    partners.delete(source);
    this.#partners = [...partners];
    this.#plan(nowMs);
  }

  /** The member to compare with now, if any. */
  take(nowMs: number): string | undefined {
    if (nowMs < this.dueMs) return undefined;
    const partner = this.#partners.shift();
    this.#plan(nowMs);
    return partner !== undefined && this.#peers.has(partner) ? partner : undefined;
  }

  #plan(nowMs: number): void {
    this.dueMs = this.#partners.length > 0 ? nowMs + this.#prng.below(PAUSE_MS) : Number.POSITIVE_INFINITY;
  }
}

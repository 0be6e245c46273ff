import type { ReplicaPeers } from '../peers/replica-peers.ts';

/**
 * With at least this many writers within two gossip intervals, routing through a hub takes fewer packets than sending
 * directly.
 */
const BUSY_WRITERS = 12;
/** A record that the hub has not sent back after this many gossip intervals is sent directly. */
const OVERDUE_INTERVALS = 2;

/**
 * Reduces the number of packets in a small cluster in which many members write. Such a cluster does not forward records
 * through slice leaders (spreader.ts). Instead, each writer sends its records to every member, which takes n² packets
 * when all members write.
 *
 * So while many members write, they send their records to a single member, the hub, which forwards them to everybody in
 * full packets. The hub is the first member by name. A hub whose program is blocked cannot forward anything, so each
 * writer checks that its own records come back from the hub.
 */
export class HubRoute {
  readonly #node: string;
  readonly #peers: ReplicaPeers;
  readonly #gossipMs: number;
  /** The writers that we have heard from in the window that ends at #windowEndMs. */
  readonly #writers = new Set<string>();
  #writersBefore = 0;
  #windowEndMs = 0;
  #busyUntilMs = 0;
  /**
   * The slots of the records that we have sent to the hub, each with the time at which it is overdue, the earliest
   * first.
   */
  readonly #expected = new Map<number, number>();

  constructor(node: string, peers: ReplicaPeers, gossipMs: number) {
    this.#node = node;
    this.#peers = peers;
    this.#gossipMs = gossipMs;
  }

  /** The time at which takeOverdue() next has records to return. */
  get dueMs(): number {
    return this.#expected.values().next().value ?? Number.POSITIVE_INFINITY;
  }

  /** Until this time, so many members write that their records are batched. */
  get busyUntilMs(): number {
    return this.#busyUntilMs;
  }

  /** The number of other members that have written lately, up to BUSY_WRITERS. */
  writers(nowMs: number): number {
    return nowMs < this.#windowEndMs + this.#gossipMs ? Math.max(this.#writers.size, this.#writersBefore) : 0;
  }

  /** Notes that a new record of this writer has arrived. */
  noteWriter(nowMs: number, writer: string): void {
    if (nowMs >= this.#windowEndMs) {
      this.#writersBefore = nowMs < this.#windowEndMs + this.#gossipMs ? this.#writers.size : 0;
      this.#windowEndMs = nowMs + 2 * this.#gossipMs;
      this.#writers.clear();
    }
    if (this.#writers.size < BUSY_WRITERS) this.#writers.add(writer);
    else this.#busyUntilMs = nowMs + 2 * this.#gossipMs;
  }

  /** The hub to which our records go now; undefined when we send them to all members ourselves. */
  choose(nowMs: number): string | undefined {
    if (nowMs >= this.#busyUntilMs) return undefined;
    const hub = [this.#node, ...this.#peers.near.names].sort()[0];
    return hub === this.#node ? undefined : hub;
  }

  /** Notes that these records are being sent to the hub, and should come back from it. */
  expect(nowMs: number, slots: Iterable<number>): void {
    for (const slot of slots)
      if (!this.#expected.has(slot)) this.#expected.set(slot, nowMs + OVERDUE_INTERVALS * this.#gossipMs);
  }

  /** Notes that the record in this slot has come back from the hub, or was replaced. */
  confirm(slot: number): void {
    if (this.#expected.size > 0) this.#expected.delete(slot);
  }

  /**
   * Returns the slots of the records that the hub has not sent back in time. If there are any, we also stop using the
   * hub for the next records.
   */
  takeOverdue(nowMs: number): number[] {
    const slots: number[] = [];
    for (const [slot, dueMs] of this.#expected) {
      if (dueMs > nowMs) break;
      this.#expected.delete(slot);
      this.#busyUntilMs = 0;
      slots.push(slot);
    }
    return slots;
  }
}

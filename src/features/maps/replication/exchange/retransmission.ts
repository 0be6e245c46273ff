import { backoffMs } from '../../../../core/util/backoff.ts';
import { bytesEqual } from '../../../../core/util/bytes.ts';

/** The timeout for the answer to a message of an exchange. */
const TIMEOUT = { firstMs: 200, maxMs: 8000 };
/** Packets are numbered cyclically from 1 to this value. The number has three bits. */
const NUMBERS = 7;

/**
 * Makes the packets of one exchange reliable (docs/internals/wire.md §11). The side that waits for an answer repeats
 * its last packet, first after 200 ms and then with exponential backoff. If it has sent its turn over streams, it
 * repeats only a packet with the exchange's id and flags.
 *
 * The other side recognizes a repetition by the packet's number. Packets are numbered 1 to 7, cyclically. The number 0
 * is for the opening message and for messages on streams.
 *
 * A repetition for a finished exchange is answered with that exchange's last packet. A repetition for an unknown
 * exchange is answered with `busy`.
 */
export class Retransmission {
  /** The time at which poll() next has a packet to resend. */
  dueMs = Number.POSITIVE_INFINITY;
  #number = 0;
  #last: Uint8Array | undefined;
  #transmissions = 0;
  /** True while we send our turn's messages over streams, and no answer has come. */
  #isStreaming = false;
  /** The number of the other side's last packet, 0 = none; undefined before its first message. */
  #heard: number | undefined;
  /**
   * The other side's first message, kept if it has no packet number, so that a duplicate is recognized by its bytes.
   */
  #opening: Uint8Array | undefined;

  nextNumber(): number {
    this.#number = (this.#number % NUMBERS) + 1;
    return this.#number;
  }

  /** Notes that we have sent this packet, and wait for the answer. */
  sentPacket(nowMs: number, packet: Uint8Array): void {
    this.#isStreaming = false;
    this.#last = packet;
    this.#transmissions = 1;
    this.dueMs = nowMs + TIMEOUT.firstMs;
  }

  beginStreams(): void {
    this.#isStreaming = true;
  }

  /**
   * Call this once our messages have been delivered over streams. The peer's answer may come as a packet and get lost,
   * so this schedules `reminder`, a packet that asks the peer to repeat its answer.
   */
  sentStreams(nowMs: number, reminder: Uint8Array): void {
    if (this.#isStreaming) this.sentPacket(nowMs, reminder);
  }

  /** Returns the packet that is to be sent again now, if any. */
  poll(nowMs: number, random: () => number): Uint8Array | undefined {
    if (nowMs < this.dueMs) return undefined;
    this.dueMs = nowMs + backoffMs(TIMEOUT, ++this.#transmissions, random());
    return this.#last;
  }

  /** Notes a message of the other side. Returns false when it has arrived before. */
  accept(number: number, isRepeated: boolean, body: Uint8Array): boolean {
    const heard = this.#heard;
    // The sides take turns, so packets cannot overtake each other. Any number but the next belongs to a late duplicate.
    if (number > 0 && number !== ((heard ?? 0) % NUMBERS) + 1) return false;
    const isFirst = heard === undefined;
    if (number === 0 && !isFirst && (isRepeated || (this.#opening && bytesEqual(this.#opening, body)))) return false;
    if (number === 0 && isFirst) this.#opening = body;
    this.#heard = number > 0 ? number : (heard ?? 0);
    this.#isStreaming = false;
    this.dueMs = Number.POSITIVE_INFINITY;
    return true;
  }
}

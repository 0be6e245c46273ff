import { assert } from '../../../core/util/assert.ts';
import { PART_BYTES } from './part.ts';

/**
 * The window on a fast network, in unconfirmed packets. The acks for this many packets fit into Linux's default receive
 * buffer, and a receiver can process this many packets within one heartbeat interval.
 */
const PACKETS_MIN = 512;
/**
 * The window grows by this many packets per ms of network latency. The extra packets are in transit, so they do not
 * fill the receiver's buffer.
 */
const PACKETS_PER_MS = 16;
const PACKETS_MAX = 8192;
/**
 * A message counts against the window as one packet per member, but as at least this many. This limits a small cluster
 * to PACKETS_MIN / 8 = 64 messages in flight.
 */
const MESSAGE_PACKETS_MIN = 8;
/**
 * A request stops counting against the window after this time, ms. By then it has been delivered, and is only waiting
 * for the members' programs to answer.
 */
const REQUEST_MS = 500;

/** Removes a finished message from its window. `isClean` is true when no member failed to respond. */
export type Release = (nowMs: number, isClean: boolean) => void;

interface InFlight {
  readonly sinceMs: number;
  readonly packets: number;
}

/** Flow control for this member's messages that travel in packets. */
export class PacketWindow {
  readonly #open = new Set<InFlight>();
  /** The requests among the messages in flight, the oldest first. */
  readonly #requests = new Set<InFlight>();
  #packets = 0;
  /** The network latency, measured on the last message that was sent while no other was in flight. */
  #latencyMs = 0;

  /** Messages in flight. */
  get size(): number {
    return this.#open.size;
  }

  /** When the oldest request stops counting against the window (see REQUEST_MS); Infinity if there is none. */
  get dueMs(): number {
    const [oldest] = this.#requests;
    return (oldest?.sinceMs ?? Number.POSITIVE_INFINITY) + REQUEST_MS;
  }

  hasCapacity(nowMs: number): boolean {
    for (const one of this.#requests) {
      if (nowMs < one.sinceMs + REQUEST_MS) break;
      this.#remove(one);
    }
    return this.#packets < Math.min(PACKETS_MAX, PACKETS_MIN + PACKETS_PER_MS * this.#latencyMs);
  }

  /** Adds a message that was sent to `members` members to the window. Returns the function that removes it. */
  take(sinceMs: number, members: number, isRequest: boolean): Release {
    const one = { sinceMs, packets: Math.max(MESSAGE_PACKETS_MIN, members) };
    const isSample = this.#open.size === 0 && !isRequest;
    this.#open.add(one);
    if (isRequest) this.#requests.add(one);
    this.#packets += one.packets;
    return (nowMs, isClean) => {
      this.#remove(one);
      if (isSample && isClean) this.#latencyMs = nowMs - sinceMs;
    };
  }

  #remove(one: InFlight): void {
    this.#requests.delete(one);
    if (this.#open.delete(one)) this.#packets -= one.packets;
    assert(this.#open.size > 0 || this.#packets === 0, 'an empty window holds no packets');
  }
}

/** The initial and the maximum size of a StreamWindow, in message parts of PART_BYTES each. */
const PARTS_FIRST = 2;
export const PARTS_MAX = 8;
/**
 * A message counts as at least this many bytes against the window. Otherwise many short messages could open more
 * streams than a receiver accepts from one host.
 */
const MESSAGE_BYTES_MIN = 20 * 1024;
/** A StreamWindow grows when a message reaches all members within FAST_MS, and shrinks when it takes over SLOW_MS. */
const FAST_MS = 1500;
const SLOW_MS = 3000;
/**
 * The delay that an unresponsive member adds to a transfer even without congestion, ms. It is subtracted from the
 * measured time of such a transfer.
 */
export const SILENT_MS = 3500;

/**
 * Congestion control for this member's messages that travel on streams. It adapts the window to how long the messages
 * take to reach all members.
 *
 * Two rules outside this class also keep the load down. The ack timeout of these messages is twice the slowest recent
 * transfer (timeouts.ts). And data is not retransmitted while its stream is open or after that stream has completed.
 */
export class StreamWindow {
  limit = PARTS_FIRST * PART_BYTES;
  #bytes = 0;
  #shrunkMs = Number.NEGATIVE_INFINITY;

  hasCapacity(): boolean {
    return this.#bytes < this.limit;
  }

  take(sinceMs: number, length: number): Release {
    const bytes = Math.max(MESSAGE_BYTES_MIN, length);
    this.#bytes += bytes;
    return (nowMs, isClean) => {
      // Grow the window only if at least half of it was in use. Otherwise a fast transfer says nothing about the
      // network's capacity.
      const isUsed = 2 * this.#bytes >= this.limit;
      this.#bytes -= bytes;
      assert(this.#bytes >= 0, 'a message leaves its window once');
      const tookMs = nowMs - sinceMs - (isClean ? 0 : SILENT_MS);
      if (tookMs < FAST_MS && isUsed) this.limit = Math.min(PARTS_MAX * PART_BYTES, this.limit + bytes / 2);
      // Ignore messages that were sent before the window last shrank, because they say nothing about its present size.
      else if (tookMs > SLOW_MS && sinceMs >= this.#shrunkMs) {
        this.limit = Math.max(MESSAGE_BYTES_MIN, this.limit / 2);
        this.#shrunkMs = nowMs;
      }
    };
  }
}

import { PART_BYTES } from './part.ts';

/**
 * The window on a fast network, in unconfirmed packets. The acks for this many packets fit into Linux's default receive
 * buffer, and a receiver can process this many packets within one heartbeat interval.
 */
const PACKETS_MIN = 512;
/** Extra packets in the window per ms of network latency. They are on the wire, so they fill no queue. */
const PACKETS_PER_MS = 16;
const PACKETS_MAX = 8192;
/**
 * A message counts as one packet per member, but at least this many. So a small cluster has PACKETS_MIN / 8 = 64
 * messages in flight.
 */
const MESSAGE_PACKETS_MIN = 8;
/**
 * A request stops counting against the window after this time, ms. By then it has been delivered, and is only waiting
 * for the members' programs to answer.
 */
const REQUEST_MS = 500;

/** Removes a message from its window. `isClean`: no member was silent. */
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
  /** The latency of the last message that was sent into an empty window. */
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
  }
}

/** The initial and the maximum number of parts in flight. */
const PARTS_FIRST = 2;
export const PARTS_MAX = 8;
/**
 * A message counts as at least this many bytes against the window. Otherwise many short messages could open more
 * streams than a receiver accepts from one host.
 */
const MESSAGE_BYTES_MIN = 20 * 1024;
/** The window grows while parts reach all members faster than this, and shrinks when they are slower, ms. */
const FAST_MS = 1500;
const SLOW_MS = 3000;
/** The delay that a silent member adds to a part even on an idle link, ms. It is subtracted from the measured time. */
const SILENT_MS = 3500;

/**
 * Congestion control for this member's messages that travel on streams. It adapts the window to how long the messages
 * take to reach all members.
 *
 * Two rules outside this class also keep the load down. The ack timeout of these messages is twice the slowest recent
 * transfer (timeouts.ts). And data is not retransmitted while its stream is open or after that stream has completed.
 */
export class StreamWindow {
  #limit = PARTS_FIRST * PART_BYTES;
  #bytes = 0;
  #shrunkMs = Number.NEGATIVE_INFINITY;

  get limit(): number {
    return this.#limit;
  }

  hasCapacity(): boolean {
    return this.#bytes < this.#limit;
  }

  take(sinceMs: number, length: number): Release {
    const bytes = Math.max(MESSAGE_BYTES_MIN, length);
    this.#bytes += bytes;
    return (nowMs, isClean) => {
      // Grow the window only if at least half of it was in use. Otherwise a fast transfer says nothing about the
      // network's capacity.
      const isUsed = 2 * this.#bytes >= this.#limit;
      this.#bytes -= bytes;
      const tookMs = nowMs - sinceMs - (isClean ? 0 : SILENT_MS);
      if (tookMs < FAST_MS && isUsed) this.#limit = Math.min(PARTS_MAX * PART_BYTES, this.#limit + bytes / 2);
      // Ignore messages that were sent before the window last shrank, because they say nothing about its present size.
      else if (tookMs > SLOW_MS && sinceMs >= this.#shrunkMs) {
        this.#limit = Math.max(MESSAGE_BYTES_MIN, this.#limit / 2);
        this.#shrunkMs = nowMs;
      }
    };
  }
}

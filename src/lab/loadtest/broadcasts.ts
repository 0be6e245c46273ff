import type { GossipEvent } from '../../core/protocol/base/types.ts';
import type { Tally } from '../../features/layers/broadcast/combine.ts';
import { type BroadcastCounts, LATENCY_BUCKETS } from './types.ts';

/** The payload of broadcasts. It is incompressible, so that it appears unchanged in a packet and can be found there. */
const TEXT = Buffer.from(Uint8Array.from({ length: 1000 }, (_, i) => (i * i * 7919) >> 3));
/**
 * The last 16 bytes of a test broadcast's text. To recognize a packet that carries a broadcast, we search the whole
 * packet for these bytes, because it may also contain membership updates.
 */
const END = TEXT.subarray(-16);

/**
 * A message for a load test. It begins with the time at which it was sent, ms of the clock that all nodes
 * share.
 */
export function timedMessage(sentMs: number): Uint8Array {
  const message = Uint8Array.from(TEXT);
  new DataView(message.buffer).setFloat64(0, sentMs);
  return message;
}

/** Counts how long broadcasts take to reach the nodes, and how long their senders wait for the delivery report. */
export class Broadcasts {
  #counts = newCounts();
  /** The send time of each message that has no report yet, keyed by its sender and request. */
  readonly #sent = new Map<string, number>();

  sent(node: number, request: number, atMs: number): void {
    this.#sent.set(`${node} ${request}`, atMs);
  }

  countPacket({ buffer, byteOffset, length }: Uint8Array): void {
    if (length > TEXT.length && Buffer.from(buffer, byteOffset, length).includes(END)) this.#counts.copies++;
  }

  count(node: number, event: GossipEvent, atMs: number): void {
    if (event.type === 'message' && event.payload.length === TEXT.length) {
      const { buffer, byteOffset } = event.payload;
      add(this.#counts.arrivals, atMs - new DataView(buffer, byteOffset).getFloat64(0));
    } else if (event.type === 'done') {
      const key = `${node} ${event.request}`;
      const sentMs = this.#sent.get(key);
      if (sentMs === undefined) return;
      this.#sent.delete(key);
      add(this.#counts.reports, atMs - sentMs);
      if (event.ok) this.#counts.counted += (event.value as Tally).delivered;
    }
  }

  reset(): void {
    this.#counts = newCounts();
  }

  get counts(): BroadcastCounts {
    return this.#counts;
  }
}

function newCounts() {
  return {
    arrivals: new Uint32Array(LATENCY_BUCKETS),
    reports: new Uint32Array(LATENCY_BUCKETS),
    copies: 0,
    counted: 0,
  };
}

function add(histogram: Uint32Array, ms: number): void {
  const bucket = Math.min(LATENCY_BUCKETS - 1, Math.max(0, Math.round(ms)));
  histogram[bucket] = (histogram[bucket] as number) + 1;
}

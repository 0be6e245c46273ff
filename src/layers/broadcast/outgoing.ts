import { bytesOf } from '../../util/bytes.ts';
import { Fifo } from '../../util/fifo.ts';
import { COMBINE } from './combine.ts';
import { idOf } from './id.ts';
import { PACKET_BYTES_MAX, type Place, REPORT_MS, type TreeMessage } from './message.ts';
import { OrderedSender } from './order.ts';
import { encodePart, PART_BYTES, partCount } from './part.ts';
import type { Relay } from './relay.ts';
import { ASKED, encodeRequest, type TreeRequest } from './request.ts';
import type { Tally } from './tally.ts';
import { PacketWindow, type Release, StreamWindow } from './windows.ts';

/** Messages that start in one turn, so that the engine's timers and sockets get their time. */
const STARTS_PER_TURN = 16;

export type OwnMessage = Pick<TreeMessage, 'id' | 'data' | 'wantsReport'> & Partial<TreeMessage>;

export interface OutgoingPort {
  readonly nowMs: () => number;
  /** A random u32. */
  readonly random: () => number;
  /** Sends a message along its tree. */
  readonly begin: (message: OwnMessage) => Relay;
  /** So many bytes of a long message have reached the members. */
  readonly progress: (done: number, size: number) => void;
  /** All parts of a long message were sent. */
  readonly uploaded: (id: string, data: Uint8Array) => void;
}

/** A broadcast of this member's program. */
export interface Post {
  readonly data: Uint8Array;
  readonly wantsReport: boolean;
  readonly isOrdered: boolean;
  /** It has left the queue. */
  readonly started: () => void;
  readonly finished: (tally: Tally) => void;
}

/** Sends the next piece of a message. Returns true when it was the last one. */
type Job = () => boolean;

/**
 * Queues this member's own messages, and sends them as fast as the members confirm them. Messages in packets
 * and those on streams have separate windows, so a long message does not delay short ones.
 */
export class Outgoing {
  readonly #port: OutgoingPort;
  readonly #packetWindow = new PacketWindow();
  readonly #streamWindow = new StreamWindow();
  readonly #byPacket = new Fifo<Job>();
  readonly #byStream = new Fifo<Job>();
  /** Ordered messages. Only the first one is also in one of the two other queues. */
  readonly #ordered = new Fifo<Post>();
  readonly #places = new OrderedSender();
  /** Of the ids of our messages. */
  #bootId: number | undefined;
  #count = 0;
  /** When proceed() is due, if no report comes before. */
  dueMs = Number.POSITIVE_INFINITY;

  constructor(port: OutgoingPort) {
    this.#port = port;
  }

  /** Messages in packets that are not confirmed yet. */
  get inFlight(): number {
    return this.#packetWindow.size;
  }

  get hasWaiting(): boolean {
    return this.#byPacket.size + this.#byStream.size > 0;
  }

  send(post: Post): void {
    if (post.isOrdered) this.#ordered.push(post);
    if (!post.isOrdered || this.#ordered.size === 1) this.#enqueue(post);
  }

  ask(request: TreeRequest, timeoutMs: number, finished: (tally: Tally) => void): void {
    const data = encodeRequest(request);
    const timeMs = Math.min(timeoutMs, REPORT_MS);
    this.#byPacket.push(() => {
      // Requests have random ids, because digests describe the ids of messages as a range without gaps.
      const id = idOf(this.#port.random(), this.#port.random());
      this.#begin({ id, data, wantsReport: true, isRequest: true, timeMs }, finished);
      return true;
    });
  }

  /** Sends as much as the windows allow. */
  proceed(nowMs: number): void {
    for (let left = STARTS_PER_TURN; left > 0; left--) {
      const hasPacket = this.#byPacket.size > 0 && this.#packetWindow.hasCapacity(nowMs);
      const hasStream = this.#byStream.size > 0 && this.#streamWindow.hasCapacity();
      if (hasPacket && this.#byPacket.first?.()) this.#byPacket.shift();
      if (hasStream && this.#byStream.first?.()) this.#byStream.shift();
      if (hasPacket || hasStream) continue;
      this.dueMs = this.#byPacket.size > 0 ? this.#packetWindow.dueMs : Number.POSITIVE_INFINITY;
      return;
    }
    this.dueMs = nowMs + 1;
  }

  #enqueue(post: Post): void {
    const { data, wantsReport, finished } = post;
    if (data.length > PART_BYTES) {
      this.#byStream.push(this.#upload(post));
      return;
    }
    (data.length > PACKET_BYTES_MAX ? this.#byStream : this.#byPacket).push(() => {
      const place = this.#placeOf(post);
      this.#begin({ id: this.#nextId(), data, wantsReport, place }, finished);
      post.started();
      this.#admitNextAfter(post);
      return true;
    });
  }

  /** Sends a message in parts, then asks all members whether they have it. */
  #upload(post: Post): Job {
    const { data } = post;
    const total = partCount(data.length);
    let [firstCount, sent, done] = [0, 0, 0];
    let place: Place | undefined;
    const onPartDone = (): void => {
      this.#port.progress(Math.round((data.length * ++done) / total), data.length);
      if (done < total) return;
      const id = idOf(this.#bootId ?? 0, firstCount);
      this.#port.uploaded(id, data);
      this.ask(
        { kind: COMBINE.first, limit: 0, requestKind: ASKED.message, text: bytesOf(id) },
        REPORT_MS,
        post.finished,
      );
      // Receivers wait only some seconds for an earlier message, and an upload may take minutes.
      this.#admitNextAfter(post);
    };
    return () => {
      if (sent === 0) {
        firstCount = this.#count;
        place = this.#placeOf(post);
        post.started();
      }
      const part = encodePart(data, firstCount, sent++);
      this.#begin({ id: this.#nextId(), data: part, wantsReport: true, isPart: true, place }, onPartDone);
      return sent === total;
    };
  }

  #begin(message: OwnMessage, finished: (tally: Tally) => void): void {
    const nowMs = this.#port.nowMs();
    const relay = this.#port.begin(message);
    const { length } = message.data;
    const release: Release =
      length > PACKET_BYTES_MAX
        ? this.#streamWindow.take(nowMs, length)
        : this.#packetWindow.take(nowMs, relay.fanout, message.isRequest === true);
    relay.ask(0, (tally) => {
      release(this.#port.nowMs(), tally.silent === 0);
      finished(tally);
    });
  }

  #admitNextAfter({ isOrdered }: Post): void {
    if (!isOrdered) return;
    this.#ordered.shift();
    const next = this.#ordered.first;
    if (next) this.#enqueue(next);
  }

  #placeOf({ isOrdered }: Post): Place | undefined {
    return isOrdered ? this.#places.next(this.#port.nowMs(), this.#count) : undefined;
  }

  #nextId(): string {
    this.#bootId ??= this.#port.random();
    return idOf(this.#bootId, this.#count++);
  }
}

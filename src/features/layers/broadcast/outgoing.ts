import type { LayerView } from '../../../core/protocol/layer.ts';
import { assert } from '../../../core/util/assert.ts';
import { bytesOf } from '../../../core/util/bytes.ts';
import { Fifo } from '../../../core/util/fifo.ts';
import { BATCH_ENTRY_BYTES, countEntries, cutBatch } from '../../../core/wire/batch.ts';
import { ASKED, ASKED_PART, COMBINE, encodeRequest, type Tally, type TreeRequest } from './combine.ts';
import type { Forwarder, ForwarderParts } from './forwarder.ts';
import { idOf, type OwnMessage, PACKET_BYTES_MAX, type Place, REPORT_MS } from './message.ts';
import { OrderedSender } from './order.ts';
import { Parcel, type Post } from './parcel.ts';
import { encodePart, PART_BYTES, partCount } from './part.ts';
import { Stragglers } from './stragglers.ts';
import { STREAM_MIN_MS } from './timeouts.ts';
import { PacketWindow, type Release, StreamWindow } from './windows.ts';

/** Maximum number of messages started per turn, so that the engine's timers and sockets are not starved. */
const STARTS_PER_TURN = 16;
/**
 * A burst of up to this many short messages travels in packets. They pass long messages, need no TCP, and are on the
 * wire at once. Only a longer burst is cheaper on a stream.
 */
const BURST_IN_PACKETS_MAX = 64;
/** A packet waits for further messages for at most this long, ms, or for the ack timeout if that is longer. */
const HOLD_MS = 50;
/**
 * It also waits at most this many times our own event loop's lag. Late answers alone may mean jitter or a longer route,
 * where waiting would only add latency.
 */
const HOLD_PER_LAG = 16;
const QUEUES = ['packet', 'stream', 'ordered'] as const;

export interface OutgoingPort {
  readonly nowMs: () => number;
  /** See Host.lagMs. */
  readonly lagMs: () => number;
  /** A random u32. */
  readonly random: () => number;
  /** True when all recipients of our broadcasts support batched messages. */
  readonly mayBatch: () => boolean;
  /** Starts sending a message down the broadcast tree, or with `isDirect` to each member. */
  readonly begin: (message: OwnMessage, isDirect: boolean) => Forwarder;
  /** Reports that `done` of the `size` bytes of a long message have reached the members. */
  readonly progress: (done: number, size: number) => void;
  /** Called when the last part of a long message is sent. */
  readonly uploaded: (id: string, data: Uint8Array) => void;
}

/** Sends the next piece of a message each time that it is called. Returns true when that piece was the last one. */
type Job = () => boolean;

/** A packet is overdue after this many base round trips. */
const OVERDUE = 2;
/** The engine's clock counts whole ms, so a round trip may be this much longer than measured. */
const TICK_MS = 1;

interface Packet {
  readonly sentMs: number;
}

/** The largest cluster in which a sender serves every member itself. */
const DIRECT_MEMBERS_MAX = 32;
/** With this many packets in flight, the next takes the tree, which shares the work and brings fewer answers. */
const IN_FLIGHT_MAX = 4;

/**
 * Whether our next packet goes to every member without delegates, which saves their acks and a hop. The tree remains
 * for crossing to another zone only once, and for reaching a member that does not answer us.
 */
function maySendDirectly({ port, receivers }: ForwarderParts, inFlight: number): boolean {
  const { places } = port.view;
  if (places.size > DIRECT_MEMBERS_MAX || inFlight >= IN_FLIGHT_MAX || port.zones?.others().length) return false;
  for (let i = 0; i < places.size; i++) if (receivers.find(places.member(i))?.staysSilent) return false;
  return true;
}

/**
 * Tells from their delay whether our packets queue up at all receivers. A long route is no congestion. The first answer
 * to a packet counts, so that slow members delay no message to the others.
 */
class Congestion {
  readonly #view: Pick<LayerView, 'roundTripMs'>;
  /** The oldest first. */
  readonly #unanswered = new Set<Packet>();
  /** The last unfinished packet whose first answer was overdue. The other receivers get as much time again. */
  #late: { readonly packet: Packet; readonly untilMs: number } | undefined;
  /** The round trip without queues. */
  #baseMs = 0;

  constructor(view: Pick<LayerView, 'roundTripMs'>) {
    this.#view = view;
  }

  /** Until when the receivers count as congested, unless an answer ends that earlier. */
  untilMs(nowMs: number): number {
    const [oldest] = this.#unanswered;
    return oldest && this.#isOverdue(nowMs, oldest) ? Number.POSITIVE_INFINITY : (this.#late?.untilMs ?? 0);
  }

  /** Notes a packet. Call the result with the time of each answer, and without a time when the packet is finished. */
  watch(sentMs: number): (answeredMs?: number) => void {
    // Our packets delay the probes too, so the base may rise only while none is on its way.
    if (this.#unanswered.size === 0) this.#baseMs = this.#view.roundTripMs?.() ?? 0;
    const packet = { sentMs };
    this.#unanswered.add(packet);
    return (answeredMs) => {
      const isFirst = this.#unanswered.delete(packet);
      if (answeredMs === undefined && this.#late?.packet === packet) this.#late = undefined;
      if (answeredMs === undefined || !isFirst) return;
      this.#late = this.#isOverdue(answeredMs, packet) ? { packet, untilMs: 2 * answeredMs - sentMs } : undefined;
      this.#baseMs = Math.min(this.#baseMs, answeredMs - sentMs);
    };
  }

  #isOverdue(nowMs: number, { sentMs }: Packet): boolean {
    return nowMs - sentMs > OVERDUE * (this.#baseMs + TICK_MS);
  }
}

/**
 * Queues this member's own messages, and sends them as fast as the members confirm them. Messages in packets, those on
 * streams and those in parts have separate queues and flow-control windows (windows.ts), so a long message does not
 * delay shorter ones. Messages that wait for the same window leave as one batch.
 */
export class Outgoing {
  /** Exists while parts are in flight, or a member is too slow for their trees. */
  stragglers: Stragglers | undefined;
  readonly #parts: ForwarderParts;
  readonly #port: OutgoingPort;
  readonly #packetWindow = new PacketWindow();
  readonly #congestion: Congestion;
  readonly #streamWindow = new StreamWindow();
  readonly #partWindow = new StreamWindow();
  readonly #inParts = new Fifo<Job>();
  readonly #byPacket = new Fifo<Job>();
  readonly #byStream = new Fifo<Job>();
  /** The queue of ordered messages. To keep their order, only its head is ever in one of the other queues. */
  readonly #ordered = new Fifo<Parcel>();
  /** The newest parcel (batch of messages) in each queue. New messages are added to it while it has room. */
  readonly #last: Partial<Record<(typeof QUEUES)[number], Parcel | undefined>> = {};
  /**
   * The batches on streams whose messages have not been reported to the program as sent. A program may exit as soon as
   * its messages are reported as sent. A short message in a packet is on the wire by then, but a batch on a stream may
   * not be. So a batch is reported as sent only when it is acknowledged, or when its ack is overdue.
   */
  readonly #streaming = new Fifo<{ readonly parcel: Parcel; readonly untilMs: number }>();
  /** The parcel that was queued last in `#byPacket`. */
  #lastInPacket: Parcel | undefined;
  readonly #places = new OrderedSender();
  /** This process's boot id, which is the first half of the id of each of our broadcasts. */
  #bootId: number | undefined;
  #count = 0;
  /** The parcels that are neither acknowledged nor given up. */
  #unfinished = 0;
  #onSent: (() => void) | undefined;
  /** When proceed() must be called next, unless a delivery report arrives earlier. */
  dueMs = Number.POSITIVE_INFINITY;

  constructor(parts: ForwarderParts, port: OutgoingPort) {
    this.#parts = parts;
    this.#port = port;
    this.#congestion = new Congestion(parts.port.view);
  }

  /** The number of messages in packets that are not confirmed yet. */
  get inFlight(): number {
    return this.#packetWindow.size;
  }

  /**
   * Cuts a batch into the pieces that travel as one message each. On a stream a piece has up to half of the window,
   * which grows on a fast network. `count` is 0 for a piece that is a bare message.
   */
  cut(batch: Uint8Array): { data: Uint8Array; count: number }[] {
    const shortCount = countEntries(batch, (start, end) => end - start <= PACKET_BYTES_MAX);
    if (shortCount === 0 || shortCount > BURST_IN_PACKETS_MAX)
      return cutBatch(batch, Math.max(PART_BYTES, this.#streamWindow.limit / 2));
    return cutBatch(batch, PACKET_BYTES_MAX).map((piece) =>
      piece.count > 1 ? piece : { data: piece.data.subarray(BATCH_ENTRY_BYTES), count: 0 },
    );
  }

  whenSent(done: () => void): void {
    if (this.#unfinished === 0) done();
    else this.#onSent = done;
  }

  get hasWaiting(): boolean {
    return this.#byPacket.size + this.#byStream.size + this.#inParts.size > 0 || this.stragglers !== undefined;
  }

  send(post: Post): void {
    const queue = post.isOrdered ? 'ordered' : post.data.length > PACKET_BYTES_MAX ? 'stream' : 'packet';
    const last = this.#last[queue];
    if (last?.hasRoomFor(post) && this.#port.mayBatch()) {
      last.add(post);
      return;
    }
    const parcel = new Parcel(post, this.#port.nowMs());
    this.#last[queue] = parcel;
    this.#unfinished++;
    if (parcel.length <= PACKET_BYTES_MAX && this.#ordered.size < BURST_IN_PACKETS_MAX)
      parcel.bytesMax = PACKET_BYTES_MAX;
    if (post.isOrdered) this.#ordered.push(parcel);
    if (!post.isOrdered || this.#ordered.size === 1) this.#enqueue(parcel);
  }

  ask(request: TreeRequest, timeoutMs: number, finished: (tally: Tally) => void): void {
    const data = encodeRequest(request);
    const timeMs = Math.min(timeoutMs, REPORT_MS);
    this.#byPacket.push(() => {
      // Give a request a random id instead of the next counter value. Digests describe a sender's messages as a
      // contiguous range of ids and leave requests out, so a request must not use up an id in that range.
      const id = idOf(this.#port.random(), this.#port.random());
      this.#begin({ id, data, wantsReport: true, isRequest: true, timeMs }, finished);
      return true;
    });
  }

  /** Sends as much as the windows allow. The last turn holds nothing back for a later one. */
  proceed(nowMs: number, isLastTurn = false): void {
    this.#start(nowMs, isLastTurn);
    if (this.stragglers) this.#serve(nowMs, this.stragglers);
    for (let one = this.#streaming.first; one; one = this.#streaming.first) {
      if (!one.parcel.isStarted && nowMs < one.untilMs) break;
      one.parcel.started();
      this.#streaming.shift();
    }
    this.dueMs = Math.min(this.dueMs, this.#streaming.first?.untilMs ?? Number.POSITIVE_INFINITY);
  }

  #serve(nowMs: number, stragglers: Stragglers): void {
    const queued = this.#byPacket.size;
    stragglers.proceed(nowMs);
    this.dueMs = Math.min(this.dueMs, this.#byPacket.size > queued ? nowMs : stragglers.dueMs);
    if (stragglers.isIdle) this.stragglers = undefined;
  }

  #start(nowMs: number, isLastTurn: boolean): void {
    for (let left = STARTS_PER_TURN; left > 0 || isLastTurn; left--) {
      const heldUntilMs = isLastTurn ? 0 : this.#heldUntilMs(nowMs);
      const hasPacket = this.#byPacket.size > 0 && heldUntilMs <= nowMs && this.#packetWindow.hasCapacity(nowMs);
      const hasStream = this.#byStream.size > 0 && this.#streamWindow.hasCapacity();
      const hasPart = this.#inParts.size > 0 && this.#partWindow.hasCapacity();
      if (hasPacket && this.#byPacket.first?.()) this.#byPacket.shift();
      if (hasStream && this.#byStream.first?.()) this.#byStream.shift();
      if (hasPart && this.#inParts.first?.()) this.#inParts.shift();
      if (hasPacket || hasStream || hasPart) continue;
      if (heldUntilMs > nowMs) this.dueMs = heldUntilMs;
      else this.dueMs = this.#byPacket.size > 0 ? this.#packetWindow.dueMs : Number.POSITIVE_INFINITY;
      return;
    }
    this.dueMs = nowMs + 1;
  }

  /** While the receivers are congested, the last packet of the queue waits for later messages that can join it. */
  #heldUntilMs(nowMs: number): number {
    const parcel = this.#lastInPacket;
    const isOpen =
      this.#byPacket.size === 1 && parcel && parcel === this.#last[parcel.isOrdered ? 'ordered' : 'packet'];
    if (!isOpen) return 0;
    const untilMs = this.#congestion.untilMs(nowMs);
    if (untilMs <= nowMs || !this.#port.mayBatch()) return 0;
    const longestMs = Math.max(HOLD_MS, this.#parts.timeouts.packetMs(false));
    return Math.min(untilMs, parcel.openedMs + Math.min(longestMs, Math.floor(HOLD_PER_LAG * this.#port.lagMs())));
  }

  #enqueue(parcel: Parcel): void {
    if (!parcel.isBatch && parcel.length > PART_BYTES) {
      this.#inParts.push(this.#upload(parcel));
      return;
    }
    const isShort = parcel.length <= PACKET_BYTES_MAX;
    if (isShort) {
      parcel.bytesMax = PACKET_BYTES_MAX;
      this.#lastInPacket = parcel;
    }
    (isShort ? this.#byPacket : this.#byStream).push(() => {
      const { isBatch } = parcel;
      // A delegate may receive streams although it can open none, and only its report shows that.
      const wantsReport = parcel.wantsReport || !isShort;
      const place = this.#placeOf(parcel);
      this.#begin({ id: this.#nextId(), data: this.#finishParcel(parcel), wantsReport, isBatch, place }, (tally) =>
        this.#settle(parcel, tally),
      );
      if (isBatch && !isShort) this.#streaming.push({ parcel, untilMs: this.#port.nowMs() + STREAM_MIN_MS });
      else parcel.started();
      this.#admitNextAfter(parcel);
      return true;
    });
  }

  #settle(parcel: Parcel, tally: Tally): void {
    assert(this.#unfinished-- > 0, 'a parcel is settled once');
    parcel.finished(tally);
    if (this.#unfinished === 0) this.#onSent?.();
  }

  /** Closes a parcel to further posts, and returns its data. */
  #finishParcel(parcel: Parcel): Uint8Array {
    for (const queue of QUEUES) if (this.#last[queue] === parcel) this.#last[queue] = undefined;
    return parcel.encode();
  }

  /** Sends a message in parts, then asks all members whether they have it. */
  #upload(parcel: Parcel): Job {
    const data = this.#finishParcel(parcel);
    const total = partCount(data.length);
    let [firstCount, sent, done] = [0, 0, 0];
    let place: Place | undefined;
    const onPartDone = (): void => {
      this.#port.progress(Math.round((data.length * ++done) / total), data.length);
      if (done < total) return;
      const id = idOf(this.#bootId ?? 0, firstCount);
      this.#askWhoHas(id, REPORT_MS, (tally) => this.#settle(parcel, tally));
      // Admit the next ordered message only now: receivers wait only a few seconds for an earlier message, and an
      // upload may take minutes.
      this.#admitNextAfter(parcel);
    };
    return () => {
      if (sent === 0) {
        firstCount = this.#count;
        place = this.#placeOf(parcel);
        parcel.started();
      }
      const part = encodePart(data, firstCount, sent++);
      if (sent === total) this.#port.uploaded(idOf(this.#bootId ?? 0, firstCount), data);
      this.stragglers ??= this.#newStragglers();
      const message = { id: this.#nextId(), data: part, wantsReport: true, isPart: true, place };
      this.stragglers.send(message, { isFirst: sent === 1, isAwaited: parcel.wantsReport }, onPartDone);
      return sent === total;
    };
  }

  #newStragglers(): Stragglers {
    return new Stragglers(this.#parts, {
      nowMs: this.#port.nowMs,
      poll: (id, timeoutMs, finished) => this.#askWhoHas(id + ASKED_PART, timeoutMs, finished),
      sendOnTree: (part, done) => this.#begin(part, done),
    });
  }

  #askWhoHas(text: string, timeoutMs: number, finished: (tally: Tally) => void): void {
    this.ask({ kind: COMBINE.first, limit: 0, requestKind: ASKED.message, text: bytesOf(text) }, timeoutMs, finished);
  }

  /** Returns a function that takes the message out of its window before it is finished. */
  #begin(message: OwnMessage, finished: (tally: Tally) => void): () => void {
    const nowMs = this.#port.nowMs();
    const { length } = message.data;
    const isPlainPacket = length <= PACKET_BYTES_MAX && !message.isRequest && !message.isPart;
    const isDirect = isPlainPacket && maySendDirectly(this.#parts, this.inFlight);
    const forwarder = this.#port.begin(message, isDirect);
    let release: Release | undefined =
      length > PACKET_BYTES_MAX
        ? (message.isPart ? this.#partWindow : this.#streamWindow).take(nowMs, length)
        : this.#packetWindow.take(nowMs, isDirect ? 0 : forwarder.fanout, message.isRequest === true);
    const unwatch = isPlainPacket ? this.#congestion.watch(nowMs) : undefined;
    forwarder.onAnswer = () => unwatch?.(this.#port.nowMs());
    const free = (isClean = false): void => {
      unwatch?.();
      forwarder.onAnswer = undefined;
      release?.(this.#port.nowMs(), isClean);
      release = undefined;
      forwarder.onStragglers = undefined;
    };
    if (!message.isRequest && !message.isPart) forwarder.onStragglers = free;
    forwarder.ask(0, (tally) => {
      free(tally.silent === 0);
      finished(tally);
    });
    return free;
  }

  #admitNextAfter({ isOrdered }: Parcel): void {
    if (!isOrdered) return;
    this.#ordered.shift();
    const next = this.#ordered.first;
    if (next) this.#enqueue(next);
  }

  #placeOf({ isOrdered }: Parcel): Place | undefined {
    return isOrdered ? this.#places.next(this.#port.nowMs(), this.#count) : undefined;
  }

  #nextId(): string {
    this.#bootId ??= this.#port.random();
    return idOf(this.#bootId, this.#count++);
  }
}

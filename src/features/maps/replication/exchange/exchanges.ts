import { assert } from '../../../../core/util/assert.ts';
import { BoundedMap } from '../../../../core/util/bounded-map.ts';
import { ByteWriter } from '../../../../core/util/byte-writer.ts';
import { MessageReader } from '../../reconcile/codec.ts';
import {
  type Conversation,
  type ConversationStats,
  NO_MAP,
  type ReconcileStore,
  type Strategy,
  WINDOW_MAX,
} from '../../reconcile/port.ts';
import { CHECKSUM_FIRST, STRATEGIES } from '../../reconcile/strategies.ts';
import type { MapStore } from '../../store/map-store.ts';
import { DOWNLOAD_RECORDS, Download } from './download.ts';
import { packMessage, unpackMessage } from './packing.ts';
import { Retransmission } from './retransmission.ts';

/**
 * Maximum number of exchanges that other members may have open with one map. Further openers are told to retry later.
 */
const ACCEPTED_MAX = 8;
/** Approximate bytes of messages per stream. */
const BATCH_BYTES = 256 * 1024;
/** Maximum number of messages per stream, so that the receiver works on one batch while we build the next. */
const BATCH_MESSAGES = 16;
/** The timeout for an exchange without any activity, ms. */
const SILENCE_MS = 15_000;
/** The number of finished exchanges whose last packet is kept, so that it can be resent if it was lost. */
const FINISHED_MAX = 64;

/**
 * The flags in the first byte of a message's head. `last` means that the sender expects no answer. `over` means that
 * the exchange has ended, and is sent in case the other side still waits for an answer. Only the opener sets
 * `isOneWay`, and only the other side `isLeaving`, so they share a bit. An opening message always expects an answer, so
 * there the bit of `last` means `mayWait`: the other side may finish a download first.
 */
const FLAG = { fromOpener: 1, busy: 2, isOneWay: 4, isLeaving: 4, last: 8, mayWait: 8, over: 16 } as const;
/** The upper three bits of the flags byte hold the packet's sequence number (see retransmission.ts). */
const NUMBER_SHIFT = 5;
/** Maximum number of bytes in front of the message in a packet: id, flags and length. */
const PACKET_HEAD_BYTES = 9;

/** Direction of the records: 'pull' = to the node that started the exchange, 'push' = from it. */
export type ExchangeMode = 'pushPull' | 'push' | 'pull';

/** The result of an exchange with one member. */
export interface ExchangeReport {
  /** Name of the other member. */
  readonly peer: string;
  /** Name of the reconciliation strategy. */
  readonly strategy: string;
  /** True when this node opened the exchange. */
  readonly isOpener: boolean;
  /** True when the exchange was finished. Otherwise it was interrupted, and the received records are kept. */
  readonly isComplete: boolean;
  /** Why the exchange was interrupted; undefined when it completed. */
  readonly problem: string | undefined;
  /** The messages and records that were exchanged. */
  readonly stats: ConversationStats;
  /** The number of round trips, counted as the number of times that it was this node's turn to send. */
  readonly roundTrips: number;
  /** How long the exchange took, ms. */
  readonly durationMs: number;
  /** True when the strategy may have missed differences, so that a full comparison of all records must follow. */
  readonly needsFull: boolean;
}

/** Gets the result of an exchange. `isPeerLeaving` is true when the other member is about to drop its replica. */
export type Reported = (report: ExchangeReport, isPeerLeaving: boolean) => void;

interface Exchange {
  readonly peer: string;
  readonly id: number;
  readonly isOpener: boolean;
  readonly opening: Opening;
  readonly conversation: Conversation;
  readonly retransmission: Retransmission;
  readonly beganMs: number;
  /** True once the exchange has waited for a download. */
  hasWaited: boolean;
  /** The number of new records that it has brought. */
  applied: number;
  /** True when it brings the records that another download has brought since it began. */
  isOvertaken: boolean;
  touchedMs: number;
  turns: number;
  /** Received messages that are not handled yet. */
  readonly inbox: Uint8Array[];
  /** True while `conversation.next()` may still return further messages of our current reply. */
  isSending: boolean;
  /** `outbox` holds the messages that wait to be sent. `isStreamOpen` is true while a batch is being written. */
  outbox: Uint8Array[];
  isStreamOpen: boolean;
  /** `isLast` is true when our latest message ends the exchange, and `areTheyDone` when the peer's latest does. */
  isLast: boolean;
  areTheyDone: boolean;
  isPeerLeaving: boolean;
}

/** How to open an exchange. */
export interface Opening {
  readonly strategy: Strategy;
  readonly mode: ExchangeMode;
  readonly salt: number;
  readonly report?: Reported | undefined;
  /** True when the exchange may wait for a download of either side. A handover, for example, must not. */
  readonly mayWait?: boolean;
}

export interface ExchangeOptions {
  readonly store: Pick<MapStore, keyof ReconcileStore>;
  /** Maximum size in bytes of a message that is sent as a packet. */
  readonly packetBytes: number;
  /**
   * Sends a message. If `ticket` is not 0, further messages wait for this one, and the implementation must report the
   * result to Exchanges.sent() with that ticket. `isDense` is true when `body` is already compressed.
   */
  readonly send: (to: string, body: Uint8Array, isReliable: boolean, ticket: number, isDense: boolean) => void;
  /** Retransmits a packet, as BODY.repeated. */
  readonly repeat?: (to: string, body: Uint8Array) => void;
  /** Called for each record that an exchange sends. */
  readonly sending?: (slot: number, bytes: number) => void;
  readonly finished: (report: ExchangeReport, nowMs: number) => void;
  /** True when a comparison of versions has to do, because one side cannot have the map's secret. */
  readonly isKeyless?: (peer: string) => boolean;
  /** Chooses the member that races with a download from `source`, and how to open that exchange (see SourceRace). */
  readonly rivalOf?: (source: string, race: number) => [peer: string, opening: Opening] | undefined;
  readonly random: () => number;
}

/**
 * Runs the exchanges of one map with other members, by transporting the messages of a strategy (reconcile/port.ts). A
 * reply that fits into one packet is sent as a packet. Longer replies go over streams, one batch of messages at a time.
 * Each call of work() handles only one message, so a large state never blocks the event loop for long.
 */
export class Exchanges {
  /** True once this replica is being handed over. The members that open an exchange are told so. */
  isLeaving = false;
  readonly #options: ExchangeOptions;
  readonly #exchanges = new Map<string, Exchange>();
  readonly #tickets = new Map<number, Exchange>();
  readonly #ready: Exchange[] = [];
  /** The last packet of each finished exchange, by exchange key, the oldest first. */
  readonly #lastPackets = new BoundedMap<string, Uint8Array>(FINISHED_MAX);
  readonly #download = new Download<Exchange>({
    openRival: (nowMs, source, race) => {
      const rival = this.#options.rivalOf?.(source, race);
      return rival && this.#begin(nowMs, ...rival);
    },
    stop: (nowMs, loser) => (this.#download.isRival(loser) ? this.#drop(loser) : this.#interrupt(nowMs, loser)),
  });
  #lastTicket = 0;
  #accepted = 0;

  constructor(options: ExchangeOptions) {
    this.#options = options;
  }

  get isIdle(): boolean {
    return this.#exchanges.size === 0;
  }

  hasExchangeWith(peer: string): boolean {
    for (const exchange of this.#exchanges.values()) if (exchange.isOpener && exchange.peer === peer) return true;
    return false;
  }

  /** True while any exchange with this member runs, including one that the member has opened. */
  isExchanging(peer: string): boolean {
    return [...this.#exchanges.values()].some((exchange) => exchange.peer === peer);
  }

  get hasWork(): boolean {
    return this.#ready.length > 0;
  }

  /** When tick() is due for a retransmission, or for a stalled download. */
  get dueMs(): number {
    let { dueMs } = this.#download;
    for (const { retransmission } of this.#exchanges.values()) dueMs = Math.min(dueMs, retransmission.dueMs);
    return dueMs;
  }

  /** When an exchange that we have opened with this member last made progress. */
  activeMs(peer: string): number {
    let ms = Number.NEGATIVE_INFINITY;
    for (const exchange of this.#exchanges.values())
      if (exchange.isOpener && exchange.peer === peer)
        ms = Math.max(ms, exchange.touchedMs, this.#download.holds(exchange) ? this.#download.progressMs : ms);
    return ms;
  }

  /** Opens an exchange. */
  begin(nowMs: number, peer: string, opening: Opening): void {
    this.#begin(nowMs, peer, opening);
  }

  #begin(nowMs: number, peer: string, opening: Opening): Exchange {
    const exchange = this.#open(nowMs, peer, true, opening);
    const flags = (opening.mode === 'pull' ? FLAG.isOneWay : 0) | (opening.mayWait ? FLAG.mayWait : 0);
    this.#reply(nowMs, exchange, exchange.conversation.begin(nowMs), flags);
    return exchange;
  }

  /** Receives a message of an exchange. `isRepeated` marks a retransmission, sent because the sender got no answer. */
  receive(nowMs: number, peer: string, body: Uint8Array, isRepeated = false): void {
    const input = new MessageReader(body);
    const id = input.u32();
    const flags = input.u8();
    if (input.refused !== undefined) return;
    const isOpener = (flags & FLAG.fromOpener) === 0;
    const key = keyOf(peer, id, isOpener);
    const number = flags >>> NUMBER_SHIFT;
    const isOpening = !isOpener && number === 0 && input.left > 0 && !this.#lastPackets.has(key);
    const exchange = this.#exchanges.get(key) ?? (isOpening ? this.#accept(nowMs, peer, id, flags, body) : undefined);
    if (!exchange) {
      // A batch shows that the other side has missed our packet that stopped the exchange.
      if (!(isRepeated || body.length > this.#options.packetBytes) || isOpening) return;
      const gone = head(id, FLAG.busy | (isOpener ? FLAG.fromOpener : 0)).toBytes();
      this.#options.send(peer, this.#lastPackets.get(key) ?? gone, false, 0, false);
      return;
    }
    exchange.isPeerLeaving ||= isOpener && (flags & FLAG.isLeaving) !== 0;
    if (flags & FLAG.busy) {
      this.#end(nowMs, exchange, 'busy');
      return;
    }
    if (flags & FLAG.over) {
      if (exchange.inbox.length === 0) this.#end(nowMs, exchange, undefined);
      return;
    }
    if ((isRepeated && input.left === 0) || !exchange.retransmission.accept(number, isRepeated, body)) return;
    exchange.areTheyDone = exchange.turns > 0 && (flags & FLAG.last) !== 0;
    exchange.touchedMs = nowMs;
    this.#download.noteMessage(nowMs, exchange, body.length, exchange.inbox.length === 0);
    while (input.left > 0 && input.refused === undefined) exchange.inbox.push(input.bytes(input.varint()));
    if (input.refused !== undefined || exchange.inbox.length > WINDOW_MAX) {
      this.#end(nowMs, exchange, input.refused ?? 'more messages than may wait');
      return;
    }
    this.#ready.push(exchange);
  }

  /** Call this when a stream has been written, or writing has failed. */
  sent(nowMs: number, ticket: number, isWritten: boolean): void {
    const exchange = this.#tickets.get(ticket);
    this.#tickets.delete(ticket);
    if (!exchange || !this.#isOpen(exchange)) return;
    exchange.isStreamOpen = false;
    if (!isWritten) {
      this.#end(nowMs, exchange, 'the stream broke');
      return;
    }
    exchange.touchedMs = nowMs;
    if (exchange.isSending || exchange.outbox.length > 0) this.#ready.push(exchange);
    else if (exchange.isLast) this.#end(nowMs, exchange, undefined);
    else exchange.retransmission.sentStreams(nowMs, this.#head(exchange, 0).toBytes());
  }

  /** Advances the next ready exchange by one step. Returns true when more work is waiting. */
  work(nowMs: number): boolean {
    const exchange = this.#ready.shift();
    if (!exchange) return false;
    if (!this.#isOpen(exchange)) return this.#ready.length > 0;
    if (this.#mustWait(nowMs, exchange)) {
      exchange.hasWaited = true;
      this.#download.hold(exchange);
      return this.hasWork;
    }
    if (exchange.hasWaited && exchange.isOpener) this.#reopen(nowMs, exchange);
    else if (exchange.isSending) this.#fill(nowMs, exchange);
    else if (exchange.outbox.length > 0) this.#flush(exchange);
    else this.#handle(nowMs, exchange);
    if (exchange.inbox.length > 0 && !exchange.isSending) this.#ready.push(exchange);
    return this.#ready.length > 0;
  }

  /** Repeats unanswered packets. Ends exchanges without activity, and those with members that are gone. */
  tick(nowMs: number, isLive: (peer: string) => boolean): void {
    this.#download.tick(nowMs);
    this.#resume(nowMs);
    for (const exchange of [...this.#exchanges.values()]) {
      if (!isLive(exchange.peer)) this.#end(nowMs, exchange, 'the other side has gone');
      else if (nowMs - exchange.touchedMs > SILENCE_MS) this.#end(nowMs, exchange, 'no answer');
      else {
        const packet = exchange.retransmission.poll(nowMs, this.#options.random);
        if (packet) this.#options.repeat?.(exchange.peer, packet);
      }
    }
  }

  /** Call this when a member has answered that it does not have the map. */
  noteRefusal(nowMs: number, peer: string): void {
    for (const exchange of [...this.#exchanges.values()])
      if (exchange.peer === peer && exchange.isOpener) this.#end(nowMs, exchange, NO_MAP);
  }

  /** Ends all exchanges. */
  close(nowMs: number): void {
    for (const exchange of [...this.#exchanges.values()]) this.#end(nowMs, exchange, 'closed');
  }

  #accept(nowMs: number, peer: string, id: number, flags: number, body: Uint8Array): Exchange | undefined {
    // Skip the id and the flags (5 bytes), and read the first message. Its first byte is the id of the strategy.
    const input = new MessageReader(body);
    input.bytes(5);
    const first = input.bytes(input.varint());
    const strategy = STRATEGIES.find((each) => each.id === first[0]);
    if (!strategy) return undefined;
    if (this.#accepted >= ACCEPTED_MAX) {
      this.#options.send(peer, head(id, FLAG.busy).toBytes(), false, 0, false);
      return undefined;
    }
    const mode = flags & FLAG.isOneWay ? 'push' : 'pushPull';
    return this.#open(nowMs, peer, false, { strategy, mode, salt: id, mayWait: (flags & FLAG.mayWait) !== 0 });
  }

  #open(nowMs: number, peer: string, isOpener: boolean, opening: Opening): Exchange {
    const { strategy, mode, salt: id } = opening;
    const apply: ReconcileStore['apply'] = (atMs, entries, covers) => {
      const isDownload = exchange.applied + entries.length >= DOWNLOAD_RECORDS;
      const result = this.#options.store.apply(atMs, entries, covers, {
        nowMs: atMs,
        peer,
        by: 'exchange',
        isDownload,
      });
      exchange.applied += result.applied;
      exchange.isOvertaken = result.stale > 0 && result.applied === 0 && this.#download.completedMs > exchange.beganMs;
      if (result.applied > 0 && (isDownload || this.#download.current(atMs)))
        this.#download.noteProgress(atMs, exchange);
      return result;
    };
    const conversation = strategy.converse(viewOf(this.#options, mode === 'push' ? undefined : apply), { salt: id });
    const exchange: Exchange = {
      peer,
      id,
      isOpener,
      opening,
      conversation,
      retransmission: new Retransmission(),
      hasWaited: false,
      applied: 0,
      isOvertaken: false,
      beganMs: nowMs,
      touchedMs: nowMs,
      turns: 0,
      inbox: [],
      isSending: false,
      outbox: [],
      isStreamOpen: false,
      isLast: false,
      areTheyDone: false,
      isPeerLeaving: false,
    };
    this.#exchanges.set(keyOf(peer, id, isOpener), exchange);
    if (!isOpener) this.#accepted++;
    return exchange;
  }

  #isOpen(exchange: Exchange): boolean {
    return this.#exchanges.get(keyOf(exchange.peer, exchange.id, exchange.isOpener)) === exchange;
  }

  /** An exchange waits before it answers the other side's first message, because that answer asks for the records. */
  #mustWait(nowMs: number, exchange: Exchange): boolean {
    const download = this.#download.current(nowMs);
    if (!download || download === exchange || !isUnanswered(exchange) || exchange.areTheyDone) return false;
    if (this.#download.isRival(exchange)) return false;
    return exchange.inbox.length > 0 && (exchange.opening.mayWait || exchange.peer === download.peer);
  }

  #resume(nowMs: number): void {
    for (const exchange of this.#download.takeReleased(nowMs)) {
      exchange.touchedMs = nowMs;
      this.#ready.push(exchange);
    }
  }

  /** The answer that has waited says what the peer lacked then. It may have downloaded those records since. */
  #reopen(nowMs: number, exchange: Exchange): void {
    this.#drop(exchange);
    this.begin(nowMs, exchange.peer, { ...exchange.opening, salt: (exchange.id + 1) >>> 0 });
  }

  /** Stops a download whose records another one brings. One that must not wait goes on. */
  #interrupt(nowMs: number, exchange: Exchange): void {
    if (!exchange.opening.mayWait) return;
    if (exchange.isOpener) this.#reopen(nowMs, exchange);
    else this.#endWith(nowMs, exchange, this.#head(exchange, FLAG.busy).toBytes(), 'busy');
  }

  /** Ends an exchange that we have opened, without a report. */
  #drop(exchange: Exchange): void {
    this.#exchanges.delete(keyOf(exchange.peer, exchange.id, true));
    this.#download.noteEnd(exchange);
    this.#options.send(exchange.peer, this.#head(exchange, FLAG.busy).toBytes(), false, 0, false);
  }

  #handle(nowMs: number, exchange: Exchange): void {
    const next = exchange.inbox.shift();
    if (!next) return;
    const message = unpackMessage(next);
    if (!message) {
      this.#end(nowMs, exchange, 'refused: cannot be unpacked');
      return;
    }
    const isFirst = isUnanswered(exchange);
    const turn = exchange.conversation.receive(nowMs, message);
    if (turn.refused !== undefined) {
      this.#end(nowMs, exchange, `refused: ${turn.refused}`);
      return;
    }
    if (isFirst && (exchange.conversation.lacking ?? 0) >= DOWNLOAD_RECORDS)
      this.#download.noteProgress(nowMs, exchange);
    exchange.isLast = turn.isDone;
    if (turn.reply) this.#reply(nowMs, exchange, turn.reply, 0);
    else if (turn.isDone && exchange.areTheyDone) this.#end(nowMs, exchange, undefined);
    else if (turn.isDone) this.#endWith(nowMs, exchange, this.#head(exchange, FLAG.over).toBytes());
    else if (exchange.isOvertaken && exchange.inbox.length === 0) this.#interrupt(nowMs, exchange);
  }

  /**
   * Starts our reply with `message`. If that is the whole reply and fits into a packet, it is sent as one. Otherwise
   * the reply is queued for a stream.
   */
  #reply(nowMs: number, exchange: Exchange, message: Uint8Array, openingFlags: number): void {
    exchange.turns++;
    const second = exchange.conversation.next(nowMs);
    const { retransmission } = exchange;
    if (!second && message.length + PACKET_HEAD_BYTES <= this.#options.packetBytes) {
      const number = exchange.isOpener && exchange.turns === 1 ? 0 : retransmission.nextNumber();
      const flags = openingFlags | (exchange.isLast ? FLAG.last : 0);
      const out = this.#head(exchange, flags | (number << NUMBER_SHIFT));
      out.varint(message.length);
      out.bytes(message);
      const packet = out.toBytes();
      if (exchange.isLast) this.#endWith(nowMs, exchange, packet);
      else {
        retransmission.sentPacket(nowMs, packet);
        this.#options.send(exchange.peer, packet, false, 0, false);
      }
      return;
    }
    retransmission.beginStreams();
    this.#queue(exchange, message);
    if (second) this.#queue(exchange, second);
    exchange.isSending = second !== undefined;
    this.#ready.push(exchange);
  }

  /** Adds the next message of our reply to the outbox, or flushes the outbox if it already holds a full batch. */
  #fill(nowMs: number, exchange: Exchange): void {
    const waiting = exchange.outbox.reduce((sum, { length }) => sum + length, 0);
    if (waiting >= BATCH_BYTES || exchange.outbox.length >= BATCH_MESSAGES) {
      this.#flush(exchange);
      return;
    }
    const message = exchange.conversation.next(nowMs);
    if (message) this.#queue(exchange, message);
    else exchange.isSending = false;
    this.#ready.push(exchange);
  }

  #queue({ outbox }: Exchange, message: Uint8Array): void {
    outbox.push(packMessage(message));
  }

  #flush(exchange: Exchange): void {
    // The next batch is built only after the current one is written. So only one batch is in memory, however large the
    // state is.
    if (exchange.isStreamOpen) return;
    const out = this.#head(exchange, exchange.isLast && !exchange.isSending ? FLAG.last : 0);
    for (const message of exchange.outbox) {
      out.varint(message.length);
      out.bytes(message);
    }
    exchange.outbox = [];
    exchange.isStreamOpen = true;
    const ticket = ++this.#lastTicket;
    this.#tickets.set(ticket, exchange);
    this.#options.send(exchange.peer, out.toBytes(), true, ticket, true);
  }

  #head(exchange: Exchange, flags: number): ByteWriter {
    return head(exchange.id, flags | (exchange.isOpener ? FLAG.fromOpener : this.isLeaving ? FLAG.isLeaving : 0));
  }

  /** Sends the last packet of an exchange. The other side asks for it again if it is lost. */
  #endWith(nowMs: number, exchange: Exchange, packet: Uint8Array, problem?: string): void {
    this.#lastPackets.set(keyOf(exchange.peer, exchange.id, exchange.isOpener), packet);
    this.#options.send(exchange.peer, packet, false, 0, false);
    this.#end(nowMs, exchange, problem);
  }

  #end(nowMs: number, exchange: Exchange, problem: string | undefined): void {
    if (!this.#exchanges.delete(keyOf(exchange.peer, exchange.id, exchange.isOpener))) return;
    if (!exchange.isOpener) this.#accepted--;
    assert(this.#accepted >= 0, 'an exchange ends once');
    exchange.inbox.length = 0;
    if (problem === undefined && exchange.applied >= DOWNLOAD_RECORDS) this.#download.completedMs = nowMs;
    this.#download.noteEnd(exchange);
    this.#resume(nowMs);
    const isBestPossible = exchange.opening.strategy === CHECKSUM_FIRST && this.#options.isKeyless?.(exchange.peer);
    const report: ExchangeReport = {
      peer: exchange.peer,
      strategy: exchange.opening.strategy.name,
      isOpener: exchange.isOpener,
      isComplete: problem === undefined,
      problem,
      stats: { ...exchange.conversation.stats },
      roundTrips: exchange.turns,
      durationMs: nowMs - exchange.beganMs,
      needsFull: exchange.conversation.needsFull && !isBestPossible,
    };
    exchange.opening.report?.(report, exchange.isPeerLeaving);
    this.#options.finished(report, nowMs);
  }
}

function isUnanswered({ turns, isOpener }: Exchange): boolean {
  return turns === (isOpener ? 1 : 0);
}

/** The store as an exchange sees it, which reads records only to send them. Without `apply`, it accepts none. */
function viewOf({ store, sending }: ExchangeOptions, apply: ReconcileStore['apply'] | undefined): ReconcileStore {
  const { hash, index, log, recent } = store;
  return {
    hash,
    index,
    log,
    recent,
    read: (slot) => {
      const entry = store.read(slot);
      sending?.(slot, entry.value.length);
      return entry;
    },
    apply: apply ?? ((_, entries) => ({ applied: 0, stale: entries.length, refused: 0, obsolete: [] })),
    discard: (nowMs, write) => apply && store.discard(nowMs, write),
  };
}

function keyOf(peer: string, id: number, isOpener: boolean): string {
  return `${isOpener ? 'o' : 'a'}${id} ${peer}`;
}

function head(id: number, flags: number): ByteWriter {
  const out = new ByteWriter();
  out.u32(id);
  out.u8(flags);
  return out;
}

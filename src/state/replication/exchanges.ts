import { MessageReader, MessageWriter } from '../reconcile/codec.ts';
import {
  type Conversation,
  type ConversationStats,
  type ReconcileStore,
  type Strategy,
  WINDOW_MAX,
} from '../reconcile/port.ts';
import { STRATEGIES } from '../reconcile/strategies.ts';
import { packMessage, unpackMessage } from './packing.ts';
import { Retransmission } from './retransmission.ts';

/** Most conversations that others may have open with one map. Further ones are asked to try again later. */
const ACCEPTED_MAX = 8;
/** Approximate bytes of messages per stream. */
const BATCH_BYTES = 256 * 1024;
/** A conversation without any activity ends after this time, ms. */
const SILENCE_MS = 15_000;
/** Finished conversations whose last packet is kept, in case it was lost. */
const FINISHED_MAX = 64;

/**
 * First byte of a message's head. `last`: the sender expects no answer. `over`: the conversation has ended,
 * which is said in case the other side still waits for an answer.
 */
const FLAG = { fromOpener: 1, busy: 2, isOneWay: 4, last: 8, over: 16 } as const;
/** The upper three bits of that byte are the number of a packet. */
const NUMBER_SHIFT = 5;
/** Most bytes in front of the message in a packet: id, flags and length. */
const PACKET_HEAD_BYTES = 9;

/** Direction of the records: 'pull' = to the opener, 'push' = from it. */
export type ExchangeMode = 'pushPull' | 'push' | 'pull';

/** The result of an exchange with one member. */
export interface ExchangeReport {
  readonly peer: string;
  readonly strategy: string;
  readonly isOpener: boolean;
  /** True when the exchange was finished. Otherwise it was interrupted, and the received records are kept. */
  readonly isComplete: boolean;
  /** Why it was interrupted. */
  readonly problem: string | undefined;
  readonly stats: ConversationStats;
  /** Half the number of messages for which one side waited. */
  readonly roundTrips: number;
  readonly durationMs: number;
  /** True when the strategy may not have found every difference. */
  readonly needsFull: boolean;
}

interface Talk {
  readonly peer: string;
  readonly id: number;
  readonly isOpener: boolean;
  readonly strategy: Strategy;
  readonly conversation: Conversation;
  readonly retransmission: Retransmission;
  readonly beganMs: number;
  readonly report: ((report: ExchangeReport) => void) | undefined;
  touchedMs: number;
  turns: number;
  /** Received messages that are not handled yet. */
  readonly inbox: Uint8Array[];
  /** A reply was sent, and next() may return more. */
  isSending: boolean;
  /** Messages that are ready, and whether a stream is being written. */
  outbox: Uint8Array[];
  isStreamOpen: boolean;
  /** Whether our last message ends the conversation, from our side and from theirs. */
  isLast: boolean;
  areTheyDone: boolean;
}

export interface ExchangeOptions {
  readonly store: ReconcileStore;
  /** Most bytes of a message that is sent as a packet. */
  readonly packetBytes: number;
  /**
   * Sends a message. With `ticket` ≠ 0, call sent() afterwards, because more messages wait. `isDense`: it is
   * compressed already.
   */
  readonly send: (to: string, body: Uint8Array, isReliable: boolean, ticket: number, isDense: boolean) => void;
  /** Sends a packet again, in a form that older versions ignore. */
  readonly repeat?: (to: string, body: Uint8Array) => void;
  readonly finished: (report: ExchangeReport, nowMs: number) => void;
  /** True for a member that reads packed messages. */
  readonly doesUnpack: (peer: string) => boolean;
}

/**
 * Conversations of one map with other members. It sends the messages of a strategy (reconcile/port.ts) as
 * packets when a single one is enough, otherwise over streams, one batch at a time. Each call of work()
 * handles only one message, so a large state never blocks the event loop for long.
 */
export class Exchanges {
  readonly #options: ExchangeOptions;
  readonly #talks = new Map<string, Talk>();
  readonly #tickets = new Map<number, Talk>();
  readonly #ready: Talk[] = [];
  /** The last packet of finished conversations, by their keys. The oldest first. */
  readonly #lastPackets = new Map<string, Uint8Array>();
  #lastTicket = 0;
  #accepted = 0;

  constructor(options: ExchangeOptions) {
    this.#options = options;
  }

  isTalkingTo(peer: string): boolean {
    for (const talk of this.#talks.values()) if (talk.isOpener && talk.peer === peer) return true;
    return false;
  }

  /** When tick() is due for a retransmission. */
  get dueMs(): number {
    let dueMs = Number.POSITIVE_INFINITY;
    for (const { retransmission } of this.#talks.values()) dueMs = Math.min(dueMs, retransmission.dueMs);
    return dueMs;
  }

  /** When a conversation that we have opened with this member last made progress. */
  activeMs(peer: string): number {
    let ms = Number.NEGATIVE_INFINITY;
    for (const talk of this.#talks.values()) if (talk.isOpener && talk.peer === peer) ms = Math.max(ms, talk.touchedMs);
    return ms;
  }

  /** Opens a conversation. */
  begin(
    nowMs: number,
    peer: string,
    strategy: Strategy,
    mode: ExchangeMode,
    salt: number,
    report?: (report: ExchangeReport) => void,
  ): void {
    const store = mode === 'push' ? deaf(this.#options.store) : this.#options.store;
    const talk = this.#open(nowMs, peer, salt, true, strategy, strategy.converse(store, { salt }), report);
    this.#reply(nowMs, talk, talk.conversation.begin(nowMs), mode === 'pull');
  }

  /** Receives a message of a conversation. `isRepeated`: its sender has had no answer to it. */
  receive(nowMs: number, peer: string, body: Uint8Array, isRepeated = false): void {
    const input = new MessageReader(body);
    const id = input.word();
    const flags = input.byte();
    if (input.refused !== undefined) return;
    const isOpener = (flags & FLAG.fromOpener) === 0;
    const key = keyOf(peer, id, isOpener);
    const number = flags >>> NUMBER_SHIFT;
    const isOpening = !isOpener && number === 0 && input.left > 0 && !this.#lastPackets.has(key);
    const talk = this.#talks.get(key) ?? (isOpening ? this.#accept(nowMs, peer, id, flags, body) : undefined);
    if (!talk) {
      if (!isRepeated || isOpening) return;
      const gone = head(id, FLAG.busy | (isOpener ? FLAG.fromOpener : 0)).toBytes();
      this.#options.send(peer, this.#lastPackets.get(key) ?? gone, false, 0, false);
      return;
    }
    if (flags & FLAG.busy) {
      this.#end(nowMs, talk, 'busy');
      return;
    }
    if (flags & FLAG.over) {
      if (talk.inbox.length === 0) this.#end(nowMs, talk, undefined);
      return;
    }
    if ((isRepeated && input.left === 0) || !talk.retransmission.accept(number, isRepeated, body)) return;
    talk.areTheyDone = (flags & FLAG.last) !== 0;
    talk.touchedMs = nowMs;
    while (input.left > 0 && input.refused === undefined) talk.inbox.push(input.bytes(input.varint()));
    if (input.refused !== undefined || talk.inbox.length > WINDOW_MAX) {
      this.#end(nowMs, talk, input.refused ?? 'more messages than may wait');
      return;
    }
    this.#ready.push(talk);
  }

  /** A stream was written, or writing failed. */
  sent(nowMs: number, ticket: number, isWritten: boolean): void {
    const talk = this.#tickets.get(ticket);
    this.#tickets.delete(ticket);
    if (!talk || !this.#isOpen(talk)) return;
    talk.isStreamOpen = false;
    if (!isWritten) {
      this.#end(nowMs, talk, 'the stream broke');
      return;
    }
    talk.touchedMs = nowMs;
    if (talk.isSending || talk.outbox.length > 0) this.#ready.push(talk);
    else if (talk.isLast) this.#end(nowMs, talk, undefined);
    else talk.retransmission.sentStreams(nowMs, this.#head(talk, 0).toBytes());
  }

  /** Does a piece of work. Returns false when there is none. */
  work(nowMs: number): boolean {
    const talk = this.#ready.shift();
    if (!talk) return false;
    if (!this.#isOpen(talk)) return this.#ready.length > 0;
    if (talk.isSending) this.#fill(nowMs, talk);
    else if (talk.outbox.length > 0) this.#flush(talk);
    else this.#handle(nowMs, talk);
    if (talk.inbox.length > 0 && !talk.isSending) this.#ready.push(talk);
    return this.#ready.length > 0;
  }

  /**
   * Repeats unanswered packets. Ends conversations without activity, and those with members that are gone.
   */
  tick(nowMs: number, isLive: (peer: string) => boolean): void {
    for (const talk of [...this.#talks.values()]) {
      if (!isLive(talk.peer)) this.#end(nowMs, talk, 'the other side has gone');
      else if (nowMs - talk.touchedMs > SILENCE_MS) this.#end(nowMs, talk, 'no answer');
      else {
        const packet = talk.retransmission.poll(nowMs);
        if (packet) this.#options.repeat?.(talk.peer, packet);
      }
    }
  }

  /** Ends all. */
  close(nowMs: number): void {
    for (const talk of [...this.#talks.values()]) this.#end(nowMs, talk, 'closed');
  }

  #accept(nowMs: number, peer: string, id: number, flags: number, body: Uint8Array): Talk | undefined {
    // The first message comes after id, flags and its length. Its first byte names the strategy.
    const input = new MessageReader(body);
    input.bytes(5);
    const first = input.bytes(input.varint());
    const strategy = STRATEGIES.find((each) => each.id === first[0]);
    if (!strategy) return undefined;
    if (this.#accepted >= ACCEPTED_MAX) {
      this.#options.send(peer, head(id, FLAG.busy).toBytes(), false, 0, false);
      return undefined;
    }
    const store = flags & FLAG.isOneWay ? deaf(this.#options.store) : this.#options.store;
    return this.#open(nowMs, peer, id, false, strategy, strategy.converse(store, { salt: id }), undefined);
  }

  #open(
    nowMs: number,
    peer: string,
    id: number,
    isOpener: boolean,
    strategy: Strategy,
    conversation: Conversation,
    report: ((report: ExchangeReport) => void) | undefined,
  ): Talk {
    const talk: Talk = {
      peer,
      id,
      isOpener,
      strategy,
      conversation,
      retransmission: new Retransmission(),
      report,
      beganMs: nowMs,
      touchedMs: nowMs,
      turns: 0,
      inbox: [],
      isSending: false,
      outbox: [],
      isStreamOpen: false,
      isLast: false,
      areTheyDone: false,
    };
    this.#talks.set(keyOf(peer, id, isOpener), talk);
    if (!isOpener) this.#accepted++;
    return talk;
  }

  #isOpen(talk: Talk): boolean {
    return this.#talks.get(keyOf(talk.peer, talk.id, talk.isOpener)) === talk;
  }

  #handle(nowMs: number, talk: Talk): void {
    const next = talk.inbox.shift();
    if (!next) return;
    const message = unpackMessage(next);
    if (!message) {
      this.#end(nowMs, talk, 'refused: cannot be unpacked');
      return;
    }
    const turn = talk.conversation.receive(nowMs, message);
    if (turn.refused !== undefined) {
      this.#end(nowMs, talk, `refused: ${turn.refused}`);
      return;
    }
    talk.isLast = turn.isDone;
    if (turn.reply) this.#reply(nowMs, talk, turn.reply, false);
    else if (turn.isDone && talk.areTheyDone) this.#end(nowMs, talk, undefined);
    else if (turn.isDone) this.#endWith(nowMs, talk, this.#head(talk, FLAG.over).toBytes());
  }

  /** Sends the first message of a turn. A small message that is the only one goes as a packet. */
  #reply(nowMs: number, talk: Talk, message: Uint8Array, isOneWay: boolean): void {
    talk.turns++;
    const second = talk.conversation.next(nowMs);
    const { retransmission } = talk;
    if (!second && message.length + PACKET_HEAD_BYTES <= this.#options.packetBytes) {
      const number = talk.isOpener && talk.turns === 1 ? 0 : retransmission.nextNumber();
      const flags = (isOneWay ? FLAG.isOneWay : 0) | (talk.isLast ? FLAG.last : 0);
      const out = this.#head(talk, flags | (number << NUMBER_SHIFT));
      out.varint(message.length);
      out.bytes(message);
      const packet = out.toBytes();
      if (talk.isLast) this.#endWith(nowMs, talk, packet);
      else {
        retransmission.sentPacket(nowMs, packet);
        this.#options.send(talk.peer, packet, false, 0, false);
      }
      return;
    }
    retransmission.beginStreams();
    this.#queue(talk, message);
    if (second) this.#queue(talk, second);
    talk.isSending = second !== undefined;
    this.#ready.push(talk);
  }

  /** Asks for further messages of a turn until a batch is full. */
  #fill(nowMs: number, talk: Talk): void {
    const waiting = talk.outbox.reduce((sum, { length }) => sum + length, 0);
    if (waiting >= BATCH_BYTES) {
      this.#flush(talk);
      return;
    }
    const message = talk.conversation.next(nowMs);
    if (message) this.#queue(talk, message);
    else talk.isSending = false;
    this.#ready.push(talk);
  }

  #queue({ outbox, peer }: Talk, message: Uint8Array): void {
    outbox.push(this.#options.doesUnpack(peer) ? packMessage(message) : message);
  }

  #flush(talk: Talk): void {
    // The next batch is made after this one is written. So only one is in memory, however large the state is.
    if (talk.isStreamOpen) return;
    const out = this.#head(talk, talk.isLast && !talk.isSending ? FLAG.last : 0);
    for (const message of talk.outbox) {
      out.varint(message.length);
      out.bytes(message);
    }
    talk.outbox = [];
    talk.isStreamOpen = true;
    const ticket = ++this.#lastTicket;
    this.#tickets.set(ticket, talk);
    this.#options.send(talk.peer, out.toBytes(), true, ticket, this.#options.doesUnpack(talk.peer));
  }

  #head(talk: Talk, flags: number): MessageWriter {
    return head(talk.id, flags | (talk.isOpener ? FLAG.fromOpener : 0));
  }

  /** Sends the last packet of a conversation. The other side asks for it again if it is lost. */
  #endWith(nowMs: number, talk: Talk, packet: Uint8Array): void {
    if (this.#lastPackets.size >= FINISHED_MAX)
      this.#lastPackets.delete(this.#lastPackets.keys().next().value as string);
    this.#lastPackets.set(keyOf(talk.peer, talk.id, talk.isOpener), packet);
    this.#options.send(talk.peer, packet, false, 0, false);
    this.#end(nowMs, talk, undefined);
  }

  #end(nowMs: number, talk: Talk, problem: string | undefined): void {
    if (!this.#talks.delete(keyOf(talk.peer, talk.id, talk.isOpener))) return;
    if (!talk.isOpener) this.#accepted--;
    talk.inbox.length = 0;
    const report: ExchangeReport = {
      peer: talk.peer,
      strategy: talk.strategy.name,
      isOpener: talk.isOpener,
      isComplete: problem === undefined,
      problem,
      stats: { ...talk.conversation.stats },
      roundTrips: talk.turns,
      durationMs: nowMs - talk.beganMs,
      needsFull: talk.conversation.needsFull,
    };
    talk.report?.(report);
    this.#options.finished(report, nowMs);
  }
}

/** A store that sends its records but accepts none. */
function deaf(store: ReconcileStore): ReconcileStore {
  return {
    index: store.index,
    log: store.log,
    ...(store.recent ? { recent: store.recent } : {}),
    read: (slot) => store.read(slot),
    apply: (_nowMs, entries) => ({ applied: 0, stale: entries.length, refused: 0, obsolete: [] }),
    discard: () => undefined,
  };
}

function keyOf(peer: string, id: number, isOpener: boolean): string {
  return `${isOpener ? 'o' : 'a'}${id} ${peer}`;
}

function head(id: number, flags: number): MessageWriter {
  const out = new MessageWriter();
  out.word(id);
  out.byte(flags);
  return out;
}

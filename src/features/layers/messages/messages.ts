import { type BuiltInKind, type BuiltInPort, type FeatureReport, QUEUE_FULL } from '../../../core/protocol/built-in.ts';
import type { Layer, MemberRef } from '../../../core/protocol/layer.ts';
import { type AnyCommand, type Command, refuseCommand } from '../command.ts';
import { isFrame } from '../topics/frame.ts';
import { Answerer, REQUESTS_RESERVED } from './answers.ts';
import { ENVELOPE, type Envelope, encodeEnvelope, parseEnvelope } from './envelope.ts';
import { isFullyEncrypted, type KeyAccess, KeySteps } from './key-steps.ts';
import {
  ASKS_MAX,
  Asker,
  type AskRequest,
  type AskResult,
  PACKET_DATA_MAX,
  REQUEST_KIND,
  sharedPauseMs,
} from './requests.ts';
import { type Arrival, Senders } from './senders.ts';

const NO_DATA: Uint8Array = new Uint8Array(0);
/** A request with a timeout of 0. Nobody waits for its answer. */
const GREETING = Uint8Array.of(REQUEST_KIND.greeting, 0, 0, 0, 0);
/** How long we retransmit an unconfirmed notice that tells a member that it was declared dead, ms. */
const NOTICE_MS = 10_000;

interface SendOptions {
  readonly data?: Uint8Array;
  /**
   * The sender of the packet that we are answering. This reference holds its address, so the answer reaches it even if
   * it is no longer a member.
   */
  readonly by?: MemberRef;
  readonly isReliable?: boolean;
}

/**
 * Argument of the command `send`. With `hasTopic`, `to` must be this member, or a member that runs the layer `topics`.
 * Without it, `to` must be another member.
 */
export interface Unicast {
  readonly to: string;
  readonly data: Uint8Array;
  readonly hasTopic: boolean;
  readonly isReliable: boolean;
  /** Sends the same envelope in a datagram too. The receiver takes the one that arrives first. */
  readonly hasCopy: boolean;
}

/** Argument of the command `answer`. */
export interface AnswerRequest {
  readonly to: string;
  readonly id: number;
  readonly outcome: number;
  readonly data: Uint8Array;
}

export interface MessagesCommands {
  ask: { args: AskRequest; answer: AskResult };
  send: { args: Unicast; answer: string | undefined };
  /** Makes the member with this name ask for our clock. */
  greet: { args: string; answer: undefined };
  /** Like `written`, for a member's name. */
  contacted: { args: string; answer: undefined };
  declaredDead: { args: { readonly to: readonly string[]; readonly senders: number }; answer: AskResult };
  written: { args: MemberRef; answer: undefined };
  savesKeys: { args: boolean; answer: undefined };
  answer: { args: AnswerRequest; answer: undefined };
}

/**
 * Carries a program's messages to single members. There are two kinds: messages of send(), which this layer protects
 * against replay, and requests, which the receiver answers.
 */
export const messages: BuiltInKind<Layer, KeyAccess | undefined> = {
  id: 3,
  name: 'messages',
  limits: { bodyBytes: 20 * 1048576, perSecond: 100_000, answers: 64, takesStrangers: true },
  create: (port, access) => new Messages(port, access),
};

/** How long we wait for a member to ask for our clock, ms. */
const WAIT_MS = 1000;

/**
 * Remembers which members have asked for our clock. For replay protection (senders.ts), a member that gets its first
 * envelope from us asks for our clock, and holds the envelope until we have answered. If our program stopped its node
 * right after sending, we would never answer, and the envelope would be lost. So a send() over a stream does not
 * complete until the receiver has asked, or WAIT_MS has passed.
 */
class FirstContacts {
  readonly #known = new WeakSet<MemberRef>();
  #waiting: { readonly member: MemberRef; readonly endMs: number; readonly done: () => void }[] = [];
  dueMs: number | undefined;

  /** Calls `done` once the member has asked for our clock, or after WAIT_MS if it does not ask. */
  wait(nowMs: number, member: MemberRef, done: () => void): void {
    if (this.#known.has(member)) {
      done();
      return;
    }
    this.#waiting.push({ member, endMs: nowMs + WAIT_MS, done });
    this.dueMs ??= nowMs + WAIT_MS;
  }

  /** Call this when a member has asked for our clock. */
  onAsked(member: MemberRef): void {
    this.#known.add(member);
    const over = this.#waiting.filter((one) => one.member === member);
    if (over.length === 0) return;
    this.#waiting = this.#waiting.filter((one) => one.member !== member);
    for (const { done } of over) done();
  }

  tick(nowMs: number): void {
    for (const { member, endMs } of this.#waiting) if (nowMs >= endMs) this.onAsked(member);
    this.dueMs = this.#waiting[0]?.endMs;
  }
}

class Messages implements Layer {
  readonly #port: BuiltInPort;
  readonly #senders: Senders;
  readonly #asker: Asker;
  readonly #answerer: Answerer;
  readonly #keys: KeySteps;
  /**
   * Tells KeySteps which members have failed. This hook costs time on every member change, so it is defined only when
   * the node has encryption keys.
   */
  readonly memberChanged?: NonNullable<Layer['memberChanged']>;
  readonly #contacts = new FirstContacts();
  /** The parts that have timers. */
  readonly #parts: readonly { readonly dueMs: number | undefined; tick(nowMs: number): void }[];
  /** A random offset that is added to the engine's time to get the `sentMs` of our envelopes. */
  #clockMs: number | undefined;

  constructor(port: BuiltInPort, access: KeyAccess = {}) {
    this.#port = port;
    const keys = new KeySteps(access);
    this.#keys = keys;
    if (isFullyEncrypted(access))
      this.memberChanged = (nowMs, { name }, change) => keys.noteMember(nowMs, name, change);
    const randomId = (): number => this.#randomId();
    this.#senders = new Senders({
      randomId,
      askClock: (nowMs, { envelope, by }, id, isReliable) =>
        void this.#send(nowMs, ENVELOPE.clockRequest, envelope.from, id, { by, isReliable }),
      deliver: (nowMs, arrival, isNew) => this.#open(nowMs, arrival, isNew),
      refuse: () => port.refuse(),
    });
    this.#asker = new Asker(
      {
        randomId,
        members: port,
        send: (nowMs, to, id, data) => this.#send(nowMs, ENVELOPE.request, to, id, { data }),
      },
      ASKS_MAX + REQUESTS_RESERVED,
    );
    this.#answerer = new Answerer({
      emit: (from, id, requestKind, data) => this.#emit(from, id, requestKind, data),
      send: (nowMs, to, id, data) => void this.#send(nowMs, ENVELOPE.answer, to, id, { data }),
      keyStep: (nowMs, data) => keys.handleStep(nowMs, data),
      refuse: () => port.refuse(),
    });
    this.#parts = [this.#senders, this.#asker, this.#contacts];
  }

  get dueMs(): number | undefined {
    let dueMs: number | undefined;
    for (const part of this.#parts)
      if (part.dueMs !== undefined && part.dueMs < (dueMs ?? Number.POSITIVE_INFINITY)) dueMs = part.dueMs;
    return dueMs;
  }

  wrap(nowMs: number, { name }: MemberRef, payload: Uint8Array): Uint8Array {
    return encodeEnvelope(this.#envelope(nowMs, ENVELOPE.message, name, this.#randomId(), payload));
  }

  isForProgram([kind]: Uint8Array): boolean {
    return kind === ENVELOPE.message || kind === ENVELOPE.topicMessage;
  }

  written(nowMs: number, to: MemberRef, done: () => void): void {
    this.#contacts.wait(nowMs, to, done);
  }

  receive(nowMs: number, by: MemberRef, body: Uint8Array, isReliable: boolean): void {
    const envelope = parseEnvelope(body);
    if (envelope === undefined || envelope.to !== this.#port.self.name) this.#port.refuse();
    else if (envelope.kind === ENVELOPE.clockRequest) {
      this.#send(nowMs, ENVELOPE.clockAnswer, envelope.from, envelope.id, { by, isReliable });
      const asker = this.#port.find(envelope.from);
      if (asker) this.#contacts.onAsked(asker);
    } else if (envelope.kind === ENVELOPE.clockAnswer) this.#senders.onClockAnswer(nowMs, envelope);
    // An answer needs no replay check, because it must have the id of a request that we sent.
    else if (envelope.kind === ENVELOPE.answer) this.#asker.onAnswer(envelope.id, envelope.from, envelope.data);
    else this.#senders.receive(nowMs, { envelope, by, isReliable });
  }

  command(nowMs: number, ...call: AnyCommand): void {
    const [name, args, answer] = call as Command<MessagesCommands>;
    if (name === 'ask') this.#asker.ask(nowMs, args, answer);
    else if (name === 'send') this.#sendUnicast(nowMs, args, answer);
    else if (name === 'greet') {
      this.#send(nowMs, ENVELOPE.request, args, this.#randomId(), { data: GREETING });
      answer(undefined);
    } else if (name === 'contacted') {
      const member = this.#port.find(args);
      if (member) this.written(nowMs, member, () => answer(undefined));
      else answer(undefined);
    } else if (name === 'declaredDead') {
      const notice = {
        to: args.to,
        requestKind: REQUEST_KIND.declaredDead,
        data: NO_DATA,
        timeoutMs: NOTICE_MS,
        // Several members send this notice, and its receiver may still be slow.
        pauseMs: (attempts: number) => sharedPauseMs(args.senders, attempts),
      };
      this.#asker.ask(nowMs, notice, answer);
    } else if (name === 'written') this.written(nowMs, args, () => answer(undefined));
    else if (name === 'savesKeys') {
      this.#keys.isSavedByProgram = args === true;
      answer(undefined);
    } else if (name === 'answer') {
      const { to, id, outcome, data } = args;
      this.#answerer.answer(nowMs, to, id, outcome, data);
      answer(undefined);
    } else refuseCommand(name, answer);
  }

  membersChanged(nowMs: number): void {
    this.#asker.onMembersChanged(nowMs);
  }

  tick(nowMs: number): void {
    for (const part of this.#parts) if (part.dueMs !== undefined && nowMs >= part.dueMs) part.tick(nowMs);
  }

  /**
   * Handles an envelope that is recent enough. A duplicate (`isNew` is false) is refused unless it is a request,
   * because requests are retransmitted until they are answered.
   */
  #open(nowMs: number, { envelope, by, isReliable }: Arrival, isNew: boolean): void {
    if (envelope.kind === ENVELOPE.request) this.#answerer.request(nowMs, envelope, isNew);
    else {
      const from = by.name === envelope.from ? by : this.#port.find(envelope.from);
      if (!from || !isNew) this.#port.refuse();
      else if (envelope.kind === ENVELOPE.topicMessage) this.#deliverTopic(from.name, envelope.data, isReliable);
      else this.#port.deliver(from, envelope.data, isReliable);
    }
  }

  #deliverTopic(from: string, frame: Uint8Array, isReliable: boolean): void {
    if (isFrame(frame)) this.#port.report({ type: 'topic', via: isReliable ? 'stream' : 'packet' }, from, frame);
    else this.#port.refuse();
  }

  /** Sends a message of the program. `answer` gets the reason if that fails, and otherwise undefined. */
  #sendUnicast(
    nowMs: number,
    { to, data, hasTopic, isReliable, hasCopy }: Unicast,
    answer: (problem: string | undefined) => void,
  ): void {
    const member = this.#port.find(to);
    if (member === undefined) answer('it is no longer a member');
    else if (to === this.#port.self.name) {
      const isRefused = isReliable && this.#port.host.queue?.accepts(data.length) === false;
      if (!isRefused) this.#deliverTopic(to, data, isReliable);
      answer(isRefused ? QUEUE_FULL : undefined);
    } else {
      const done = (problem: string | undefined): void => {
        if (problem !== undefined || !isReliable) answer(problem);
        // Call our own written() through callLayer() rather than directly. The engine then passes it the current time,
        // and reschedules this layer's timer afterwards.
        else this.#port.callLayer('messages', 'written', member, () => answer(undefined));
      };
      const kind = hasTopic ? ENVELOPE.topicMessage : ENVELOPE.message;
      const envelope = encodeEnvelope(this.#envelope(nowMs, kind, to, this.#randomId(), data));
      if (hasCopy) this.#port.send(member, envelope);
      this.#port.send(member, envelope, { isReliable, isRefusable: true, done });
    }
  }

  /** Sends an envelope. Returns false when the receiver does not run this layer. */
  #send(
    nowMs: number,
    kind: number,
    to: string,
    id: number,
    { data = NO_DATA, by, isReliable = data.length > PACKET_DATA_MAX }: SendOptions,
  ): boolean {
    const envelope = this.#envelope(nowMs, kind, to, id, data);
    if (to === this.#port.self.name) {
      if (kind === ENVELOPE.request) this.#answerer.request(nowMs, envelope, true);
      else this.#asker.onAnswer(id, to, data);
      return true;
    }
    const member = by?.name === to ? by : this.#port.find(to);
    if (member === undefined) return true;
    this.#port.send(member, encodeEnvelope(envelope), { isReliable });
    return this.#port.has(member);
  }

  #envelope(nowMs: number, kind: number, to: string, id: number, data: Uint8Array): Envelope {
    this.#clockMs ??= Math.floor(this.#randomId() / 2);
    return { kind, id, sentMs: this.#clockMs + nowMs, to, from: this.#port.self.name, data };
  }

  #emit(from: string, id: number, requestKind: number, data: Uint8Array): boolean {
    const member = from === this.#port.self.name ? this.#port.self : this.#port.find(from);
    if (member)
      this.#port.report(
        featureOf(id, requestKind),
        from,
        requestKind === REQUEST_KIND.declaredDead ? NO_DATA : data.slice(),
      );
    return member !== undefined;
  }

  #randomId(): number {
    return Math.floor(this.#port.random() * 2 ** 21) * 2 ** 32 + Math.floor(this.#port.random() * 2 ** 32);
  }
}

function featureOf(id: number, requestKind: number): FeatureReport {
  if (requestKind === REQUEST_KIND.declaredDead) return { type: 'rejoined' };
  const hasTopic = requestKind === REQUEST_KIND.topic;
  return hasTopic || requestKind === REQUEST_KIND.program
    ? { type: 'question', id, hasTopic }
    : { type: 'request', id, requestKind };
}

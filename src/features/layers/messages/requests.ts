import type { LayerPort, MemberRef } from '../../../core/protocol/layer.ts';
import { backoffMs } from '../../../core/util/backoff.ts';
import { ByteWriter } from '../../../core/util/byte-writer.ts';

/**
 * The subject of a request. Requests about `keys` are handled on the engine's thread, and all others are passed to the
 * application's thread. `declaredDead` tells this member that the sender had declared it dead; the engine acknowledges
 * that notice itself.
 */
export const REQUEST_KIND = {
  program: 0,
  keys: 1,
  services: 2,
  declaredDead: 3,
  operator: 4,
  topic: 5,
  routing: 6,
  greeting: 7,
} as const;

/** How a member has answered. */
export const OUTCOME = {
  answer: 0,
  /** The request failed. The answer's data is the error message. */
  error: 1,
  /** The member does not answer such requests; the data is the reason. */
  unable: 2,
} as const;

/** Maximum size in bytes of a request's data, and of an answer's. */
export const REQUEST_BYTES_MAX = 65_536;
/** Maximum number of calls of ask() at the same time. */
export const ASKS_MAX = 64;
/** Requests are sent in steps with pauses between them. Each step has at most this many packets. */
export const REQUESTS_PER_STEP = 20;
export const STEP_MS = 10;
/** A request over a stream counts as this many packets. */
const STREAM_WEIGHT = 10;
/** Retransmission of an unanswered request. It backs off after more attempts than packet loss can explain. */
const REPEAT = { firstMs: 500, maxMs: 4000 };
const STEADY_ATTEMPTS = 20;
const steadyPauseMs = (attempts: number): number => backoffMs(REPEAT, attempts + 1 - STEADY_ATTEMPTS, 0);
/** The pause for a request that several members send. Together they retransmit no more often than a single sender. */
export const sharedPauseMs = (senders: number, attempts: number): number =>
  backoffMs({ ...REPEAT, firstMs: senders * REPEAT.firstMs }, attempts, 0);
/**
 * When members fail or leave, requests stop waiting for their answers after this delay, ms. The delay lets us handle
 * many member changes in one batch. It also leaves time for the answer of a member that leaves in response to the
 * request.
 */
const GONE_MS = 50;
/** The most request data that is sent in a packet, bytes. Longer data is sent over a stream. */
export const PACKET_DATA_MAX = 1024;

/** Argument of the command `ask`. */
export interface AskRequest {
  readonly to: readonly string[];
  readonly requestKind: number;
  readonly data: Uint8Array;
  readonly timeoutMs: number;
  /** The pause after this many unanswered attempts, ms. Default: steadyPauseMs(). */
  readonly pauseMs?: (attempts: number) => number;
}

/** Result of the command `ask`. */
export interface AskResult {
  readonly answers: readonly MemberAnswer[];
  /** Members that did not answer in time, or are dead or gone. */
  readonly silent: readonly string[];
}

export interface MemberAnswer {
  readonly name: string;
  readonly outcome: number;
  readonly data: Uint8Array;
}

interface Ask {
  readonly id: number;
  /** The encoded request. */
  readonly data: Uint8Array;
  /**
   * The members that have not answered yet, by name. The value identifies the process that we asked, so that a restart
   * is noticed. It is undefined while the member is not in our table.
   */
  readonly waiting: Map<string, MemberRef | undefined>;
  readonly silent: string[];
  readonly answers: MemberAnswer[];
  readonly timeoutMs: number;
  readonly pauseMs: (attempts: number) => number;
  /** The deadline for answers. It is set only after the last request was sent. */
  endMs: number;
  readonly done: (result: AskResult) => void;
}

interface OpenRequest {
  readonly ask: Ask;
  readonly to: string;
  readonly dueMs: number;
  readonly attempts?: number;
}

export interface AskerPort {
  randomId(): number;
  readonly members: Pick<LayerPort, 'find' | 'isGone'>;
  /** Returns false when the member does not run this layer, and so accepts no requests. */
  send(nowMs: number, to: string, id: number, data: Uint8Array): boolean;
}

/** Sends the layers' requests a few at a time, repeats them until answered, and collects the answers. */
export class Asker {
  readonly #port: AskerPort;
  readonly #asksMax: number;
  readonly #asks = new Map<number, Ask>();
  /** Requests that are not sent yet. */
  #fresh: OpenRequest[] = [];
  #next = 0;
  /** Sent requests that will be repeated, in the order of dueMs. */
  #repeats: OpenRequest[] = [];
  /** When to check whether any member that we wait for has failed, left or restarted. */
  #goneDueMs: number | undefined;
  dueMs: number | undefined;

  constructor(port: AskerPort, asksMax = ASKS_MAX) {
    this.#asksMax = asksMax;
    this.#port = port;
  }

  /**
   * Sends a request to the members in `to`, and later calls `done` with their answers. It never throws: when too many
   * calls are running, `done` gets an Error.
   */
  ask(
    nowMs: number,
    { to, requestKind, data, timeoutMs, pauseMs = steadyPauseMs }: AskRequest,
    done: (result: AskResult | Error) => void,
  ): void {
    if (this.#asks.size >= this.#asksMax) {
      done(new Error(`${this.#asksMax} calls of ask() are under way; wait for one of them`));
      return;
    }
    const id = this.#port.randomId();
    const request = new ByteWriter(5 + data.length).u8(requestKind).u32(timeoutMs).bytes(data).finish();
    const waiting = new Map<string, MemberRef | undefined>(to.map((name) => [name, undefined]));
    const endMs = Number.POSITIVE_INFINITY;
    const ask: Ask = { id, data: request, waiting, silent: [], answers: [], timeoutMs, pauseMs, endMs, done };
    this.#asks.set(id, ask);
    this.#dropGone(ask);
    for (const name of waiting.keys()) this.#fresh.push({ ask, to: name, dueMs: nowMs });
    if (waiting.size > 0) this.tick(nowMs);
  }

  /** Call this when members have changed. It makes us stop waiting for the answers of members that are now gone. */
  onMembersChanged(nowMs: number): void {
    if (this.#asks.size === 0) return;
    this.#goneDueMs ??= nowMs + GONE_MS;
    this.dueMs = Math.min(this.dueMs ?? this.#goneDueMs, this.#goneDueMs);
  }

  /** Stops waiting for members that are dead, have left or were restarted. */
  #dropGone(ask: Ask): void {
    const { members } = this.#port;
    for (const [name, asked] of ask.waiting) {
      const member = members.find(name);
      if (asked === undefined ? members.isGone(name) : member !== asked) {
        ask.waiting.delete(name);
        ask.silent.push(name);
      } else ask.waiting.set(name, member);
    }
    if (ask.waiting.size === 0) this.#finish(ask);
  }

  /** Handles a member's answer. */
  onAnswer(id: number, name: string, data: Uint8Array): void {
    const ask = this.#asks.get(id);
    if (ask?.waiting.delete(name) !== true) return;
    ask.answers.push({ name, outcome: data[0] ?? OUTCOME.error, data: data.slice(1) });
    if (ask.waiting.size === 0) this.#finish(ask);
  }

  /** Sends the requests of one step, and ends calls that have taken too long. */
  tick(nowMs: number): void {
    if (this.#goneDueMs !== undefined && nowMs >= this.#goneDueMs) {
      this.#goneDueMs = undefined;
      for (const ask of [...this.#asks.values()]) this.#dropGone(ask);
    }
    let left = REQUESTS_PER_STEP;
    while (left > 0 && this.#next < this.#fresh.length) {
      const request = this.#fresh[this.#next++] as OpenRequest;
      left -= this.#send(nowMs, request);
      if (this.#fresh[this.#next]?.ask !== request.ask) request.ask.endMs = nowMs + request.ask.timeoutMs;
    }
    if (this.#next === this.#fresh.length) {
      this.#fresh = [];
      this.#next = 0;
    }
    let sent = 0;
    for (; left > 0 && (this.#repeats[sent]?.dueMs ?? Number.POSITIVE_INFINITY) <= nowMs; sent++)
      left -= this.#send(nowMs, this.#repeats[sent] as OpenRequest);
    if (sent > 0) this.#repeats.splice(0, sent);
    for (const ask of [...this.#asks.values()]) if (nowMs >= ask.endMs) this.#finish(ask);
    this.#plan(nowMs);
  }

  /** Sends a request if it has no answer yet. Returns how much it counts towards REQUESTS_PER_STEP, in packets. */
  #send(nowMs: number, { ask, to, attempts = 0 }: OpenRequest): number {
    if (!ask.waiting.has(to) || !this.#asks.has(ask.id)) return 0;
    if (!this.#port.send(nowMs, to, ask.id, ask.data)) {
      this.onAnswer(ask.id, to, Uint8Array.of(OUTCOME.unable));
      return 0;
    }
    const dueMs = nowMs + ask.pauseMs(attempts + 1);
    const at = this.#repeats.findLastIndex((other) => other.dueMs <= dueMs) + 1;
    this.#repeats.splice(at, 0, { ask, to, dueMs, attempts: attempts + 1 });
    return ask.data.length > PACKET_DATA_MAX ? STREAM_WEIGHT : 1;
  }

  #finish(ask: Ask): void {
    this.#asks.delete(ask.id);
    ask.done({ answers: ask.answers, silent: [...ask.silent, ...ask.waiting.keys()] });
  }

  #plan(nowMs: number): void {
    if (this.#asks.size === 0) {
      this.#repeats = [];
      this.#goneDueMs = undefined;
      this.dueMs = undefined;
      return;
    }
    let dueMs = this.#fresh.length > 0 ? nowMs : (this.#repeats[0]?.dueMs ?? Number.POSITIVE_INFINITY);
    for (const { endMs } of this.#asks.values()) dueMs = Math.min(dueMs, endMs);
    this.dueMs = Math.max(Math.min(dueMs, this.#goneDueMs ?? dueMs), nowMs + STEP_MS);
  }
}

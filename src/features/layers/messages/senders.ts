import type { MemberRef } from '../../../core/protocol/layer.ts';
import type { Envelope } from './envelope.ts';

/** The maximum age of an envelope, ms. Older envelopes are refused. */
export const ENVELOPE_AGE_MAX_MS = 60_000;
/** If an envelope's time is more than this many ms in the future, we ask the sender for its clock again. */
const AHEAD_MAX_MS = 1000;
/** How long we hold an envelope while we wait for its sender to report its clock, ms (see Senders). */
export const HELD_MS = 10_000;
export const HELD_ENVELOPES_MAX = 4096;
export const HELD_BYTES_MAX = 64 * 1024 * 1024;
/** The retransmission interval of the request for a sender's clock, ms. */
const ASK_INTERVAL_MS = 200;
/** The number of attempts by packet before the request for the clock is sent over a stream. */
const PACKETS = 3;
/** Maximum number of senders whose clocks are remembered. A forgotten sender is asked again. */
const SENDERS_MAX = 131_072;

/** An envelope as it arrived. */
export interface Arrival {
  readonly envelope: Envelope;
  /** The member that has the envelope's source address. */
  readonly by: MemberRef;
  readonly isReliable: boolean;
}

interface Held extends Arrival {
  readonly sinceMs: number;
}

interface Sender {
  /** The difference between our clock and the sender's. undefined until the sender has reported its clock. */
  offsetMs: number | undefined;
  /** Envelopes that are held back until the sender has reported its clock. */
  held: Held[];
  /** The random id of our request for the sender's clock. The answer must echo it. */
  requestId: number;
  tries: number;
  askedMs: number;
}

export interface SendersPort {
  /** Returns a random integer below 2^53. */
  randomId(): number;
  /** Asks the sender of an envelope for its clock. */
  askClock(nowMs: number, arrival: Arrival, requestId: number, isReliable: boolean): void;
  /** Delivers an envelope that is recent enough. `isNew` is true when it has arrived for the first time. */
  deliver(nowMs: number, arrival: Arrival, isNew: boolean): void;
  refuse(): void;
}

/** Minimum time for which an envelope's id is remembered, ms. It may be forgotten sooner if a set is full. */
const KEPT_MS = 90_000;
/** Maximum number of ids in each of the two sets of EnvelopeIds. */
export const ENVELOPE_IDS_MAX = 131_072;

/**
 * Remembers the ids of received envelopes. The ids are kept in two sets, a current and an older one. When a new set is
 * started, the older one is dropped as a whole.
 */
class EnvelopeIds {
  #current = new Set<number>();
  #previous = new Set<number>();
  #beganMs = 0;
  /**
   * We remember the ids of all envelopes since this time. An older envelope cannot be checked, and may be a replay.
   *
   * The initial value 0 is the start of this process on the engine's clock. Envelopes from before that were meant for a
   * previous process of this node.
   */
  sinceMs = 0;

  /** Returns false when the envelope has arrived before. */
  add(nowMs: number, id: number): boolean {
    if (nowMs - this.#beganMs >= KEPT_MS || this.#current.size >= ENVELOPE_IDS_MAX) {
      this.sinceMs = this.#beganMs;
      this.#beganMs = nowMs;
      this.#previous = this.#current;
      this.#current = new Set();
    }
    if (this.#current.has(id)) return false;
    // Add the id even if `#previous` has it, so that a request is remembered for as long as it is retransmitted.
    this.#current.add(id);
    return !this.#previous.has(id);
  }
}

/**
 * Replay protection for envelopes. An envelope is accepted if it was sent within the last minute and its id has not
 * arrived before.
 *
 * Clocks of machines are often wrong, and they may be set back. So an envelope's timestamp comes from a separate clock,
 * which starts at a random number whenever the sender's process starts. The receiver asks the sender for that clock's
 * value when the first envelope arrives, and whenever an envelope seems too old or seems to come from the future. It
 * holds the envelope until the sender has answered. So a restart of either side loses no envelopes, and envelopes from
 * or to a previous process are refused. The clock answer cannot be replayed either, because it must carry the random id
 * of the receiver's request.
 */
export class Senders {
  readonly #port: SendersPort;
  readonly #ids = new EnvelopeIds();
  readonly #senders = new Map<string, Sender>();
  /** Senders with waiting envelopes. */
  readonly #waiting = new Map<string, Sender>();
  #heldEnvelopes = 0;
  #heldBytes = 0;
  dueMs: number | undefined;

  constructor(port: SendersPort) {
    this.#port = port;
  }

  receive(nowMs: number, arrival: Arrival): void {
    const { from } = arrival.envelope;
    const sender = this.#senders.get(from);
    if (sender && this.#isRecent(nowMs, sender, arrival.envelope)) this.#deliver(nowMs, arrival);
    else this.#hold(nowMs, sender ?? this.#add(from), { ...arrival, sinceMs: nowMs });
  }

  /** Handles a sender's answer to the request for its clock. */
  onClockAnswer(nowMs: number, { id, from, sentMs }: Envelope): void {
    const sender = this.#waiting.get(from);
    if (sender === undefined || sender.requestId !== id) return;
    sender.offsetMs = nowMs - sentMs;
    for (const held of this.#release(from, sender)) {
      if (this.#isRecent(nowMs, sender, held.envelope)) this.#deliver(nowMs, held);
      else this.#port.refuse();
    }
  }

  /** Resends unanswered clock requests, and drops envelopes that have been held for HELD_MS. */
  tick(nowMs: number): void {
    this.dueMs = undefined;
    for (const [name, sender] of this.#waiting) {
      if (nowMs - (sender.held[0] as Held).sinceMs < HELD_MS) {
        if (nowMs - sender.askedMs >= ASK_INTERVAL_MS) this.#ask(nowMs, sender);
        continue;
      }
      for (const _ of this.#release(name, sender)) this.#port.refuse();
      if (sender.offsetMs === undefined) this.#senders.delete(name);
    }
    if (this.#waiting.size > 0) this.dueMs = nowMs + ASK_INTERVAL_MS;
  }

  #deliver(nowMs: number, arrival: Arrival): void {
    this.#port.deliver(nowMs, arrival, this.#ids.add(nowMs, arrival.envelope.id));
  }

  #isRecent(nowMs: number, sender: Sender, envelope: Envelope): boolean {
    if (sender.offsetMs === undefined) return false;
    const sentMs = envelope.sentMs + sender.offsetMs;
    if (sentMs > nowMs + AHEAD_MAX_MS || sentMs < Math.max(nowMs - ENVELOPE_AGE_MAX_MS, this.#ids.sinceMs))
      return false;
    // If the envelope seems to have arrived before it was sent, `offsetMs` is wrong, so correct it. That offset comes
    // from the sender's answer to our clock request. Either that answer was in transit for longer than this envelope,
    // or one of the two clocks runs slightly fast.
    if (sentMs > nowMs) sender.offsetMs -= sentMs - nowMs;
    return true;
  }

  #add(name: string): Sender {
    if (this.#senders.size >= SENDERS_MAX) {
      for (const [other, { held }] of this.#senders) {
        if (held.length > 0) continue;
        this.#senders.delete(other);
        break;
      }
    }
    const sender = { offsetMs: undefined, held: [], requestId: 0, tries: 0, askedMs: 0 };
    this.#senders.set(name, sender);
    return sender;
  }

  #hold(nowMs: number, sender: Sender, held: Held): void {
    const { from, data } = held.envelope;
    if (this.#heldEnvelopes >= HELD_ENVELOPES_MAX || this.#heldBytes + data.length > HELD_BYTES_MAX) {
      this.#port.refuse();
      if (sender.offsetMs === undefined && sender.held.length === 0) this.#senders.delete(from);
      return;
    }
    this.#heldEnvelopes++;
    this.#heldBytes += data.length;
    sender.held.push(held);
    if (sender.held.length > 1) {
      // We have already asked for the sender's clock. Ask again only if this envelope came from a different process
      // (`by`) than the previous one. The process that we asked may then have been replaced, and would never answer.
      if (sender.held.at(-2)?.by !== held.by) this.#ask(nowMs, sender);
      return;
    }
    this.#waiting.set(from, sender);
    sender.requestId = this.#port.randomId();
    sender.tries = 0;
    this.#ask(nowMs, sender);
    this.dueMs ??= nowMs + ASK_INTERVAL_MS;
  }

  #ask(nowMs: number, sender: Sender): void {
    sender.askedMs = nowMs;
    this.#port.askClock(nowMs, sender.held.at(-1) as Held, sender.requestId, sender.tries++ >= PACKETS);
  }

  #release(name: string, sender: Sender): readonly Held[] {
    const { held } = sender;
    sender.held = [];
    this.#waiting.delete(name);
    this.#heldEnvelopes -= held.length;
    for (const { envelope } of held) this.#heldBytes -= envelope.data.length;
    return held;
  }
}

import type { Layer, LayerKind, LayerPort, MemberRef } from '../../../core/protocol/layer.ts';
import { ByteReader } from '../../../core/util/byte-reader.ts';
import { ByteWriter } from '../../../core/util/byte-writer.ts';
import type { AnyCommand, Command } from '../command.ts';

/** Maximum number of running averagings that this node has started itself. */
export const AVERAGINGS_MAX = 16;
/**
 * A node takes part in at most this many averagings that other members have started. Each averaging costs every member
 * some packets per cycle, so one member must not be able to start many.
 */
export const JOINED_MAX = 2;
/** After this many cycles the error is below 0.1 % for 10,000 members. */
const CYCLES = 40;

interface Averaging {
  readonly id: Uint8Array;
  value: number;
  cycles: number;
  /** Receives the result. It is set only if this node, and not another member, has started the averaging. */
  readonly answer: ((result: number | Error) => void) | undefined;
}

export interface AveragingCommands {
  estimate: { args: { readonly cycles?: number | undefined } | undefined; answer: number };
}

/**
 * The messages of averaging (docs/internals/wire.md §10); an exchange consists of two:
 *
 *   kind u8 | id (8 bytes) | cycles left u8 | value f64 LE
 */
interface Average {
  readonly kind: number;
  /** Eight random bytes that identify one averaging. */
  readonly id: Uint8Array;
  /**
   * Number of exchanges that the sender will still start. It lets a member that joins the averaging later finish at the
   * same time as the others.
   */
  readonly cycles: number;
  /**
   * In a push: the sender's value, 0 to 1. In an answer: by how much the receiver must reduce its value, -0.5
   * to 0.5. In a refusal: 0.
   */
  readonly value: number;
}

/**
 * The kinds of message. A member answers a push with `refusal` when it already takes part in too many other averagings.
 */
export const AVERAGE_KIND = { push: 0, answer: 1, refusal: 2 } as const;
/** After 60 cycles all members agree to the last digit, however many there are. */
export const CYCLES_MAX = 60;
/** Maximum number of cycles that a program may request. Cycles beyond CYCLES_MAX add no accuracy, and are skipped. */
const CYCLES_ASKED_MAX = 255;
export const AVERAGE_ID_BYTES = 8;
const AVERAGE_BYTES = 1 + AVERAGE_ID_BYTES + 1 + 8;

export function encodeAverage({ kind, id, cycles, value }: Average): Uint8Array {
  return new ByteWriter(AVERAGE_BYTES).u8(kind).bytes(id).u8(cycles).f64(value).finish();
}

/** Returns undefined when the message is invalid. */
export function parseAverage(data: Uint8Array): Average | undefined {
  if (data.length !== AVERAGE_BYTES) return undefined;
  const input = new ByteReader(data);
  const [kind, id, cycles, value] = [input.u8(), input.bytes(AVERAGE_ID_BYTES), input.u8(), input.f64()];
  const isInRange = kind === AVERAGE_KIND.push ? value >= 0 && value <= 1 : value >= -0.5 && value <= 0.5;
  if (kind > AVERAGE_KIND.refusal || cycles > CYCLES_MAX || !isInRange) return undefined;
  return { kind, id, cycles, value };
}

/** Counts the members that have this layer: `estimate` with `{ cycles }` returns their number. */
export const averaging: LayerKind<undefined> = {
  id: 0,
  name: 'averaging',
  // The rate limit per member is high, because in a cluster of two all exchanges are with the same member.
  limits: { bodyBytes: AVERAGE_BYTES, perSecond: 1000, answers: 1 },
  create: (port) => new Averagings(port),
};

/**
 * Push-pull averaging estimates the size of the cluster without counting (Jelasity, Montresor, Babaoglu 2005, COUNT).
 * The member that asks starts with the value 1, all others with 0. In each cycle (a gossip interval) every member
 * chooses a random other one, and both continue with the mean of their values. So the sum stays 1, and each cycle
 * multiplies the variance by 1/(2 sqrt e) = 0.303. In the end all members have the value 1 / size.
 *
 * Exchanges may overlap without changing the sum. The answer to a push holds the amount by which the receiver's value
 * rose, and the sender subtracts that amount from whatever value it has by then. A lost push does no harm. A lost
 * answer makes the sum wrong by this amount, so packet loss makes the estimate less exact (`make bench NAME=papers PAPER=estimate`
 * measures it).
 */
class Averagings implements Layer {
  readonly #port: LayerPort;
  readonly #running = new Map<string, Averaging>();
  dueMs: number | undefined;

  constructor(port: LayerPort) {
    this.#port = port;
  }

  command(nowMs: number, ...call: AnyCommand): void {
    const [, args, answer] = call as Command<AveragingCommands>;
    const { cycles = CYCLES } = args ?? {};
    if (!Number.isInteger(cycles) || cycles < 1 || cycles > CYCLES_ASKED_MAX) {
      answer(new Error(`cycles: expected a whole number from 1 to ${CYCLES_ASKED_MAX}, got ${String(cycles)}`));
      return;
    }
    if (this.#count((one) => one.answer !== undefined) >= AVERAGINGS_MAX) {
      answer(new Error(`${AVERAGINGS_MAX} averagings are under way`));
      return;
    }
    const id = Uint8Array.from({ length: AVERAGE_ID_BYTES }, () => Math.floor(256 * this.#port.random()));
    this.#running.set(keyOf(id), { id, value: 1, cycles: Math.min(cycles, CYCLES_MAX), answer });
    this.#plan(nowMs);
  }

  /** One cycle of all running averagings. */
  tick(nowMs: number): void {
    this.dueMs = undefined;
    for (const [key, one] of this.#running) {
      if (one.cycles > 0) {
        one.cycles--;
        this.#push(one);
        continue;
      }
      this.#running.delete(key);
      one.answer?.(1 / one.value);
    }
    this.#plan(nowMs);
  }

  /** Handles a message of another member. */
  receive(nowMs: number, from: MemberRef, body: Uint8Array): void {
    const message = parseAverage(body);
    if (message === undefined) {
      this.#port.refuse();
      return;
    }
    const key = keyOf(message.id);
    if (message.kind !== AVERAGE_KIND.push) {
      this.#answered(key, message);
      return;
    }
    const one = this.#running.get(key) ?? this.#join(nowMs, key, message, from);
    if (one === undefined) return;
    const rise = (message.value - one.value) / 2;
    one.value += rise;
    this.#send(from, { kind: AVERAGE_KIND.answer, id: one.id, cycles: one.cycles, value: rise });
  }

  #answered(key: string, { kind, value }: Average): void {
    const one = this.#running.get(key);
    if (one === undefined) return;
    if (kind === AVERAGE_KIND.answer) one.value -= value;
    else if (one.answer !== undefined) {
      // A member has refused to take part in our averaging. The estimate would be too low, so fail instead.
      this.#running.delete(key);
      one.answer(new Error('other members are averaging already; try again in a minute'));
    }
  }

  /** Takes part in an averaging of another member, unless there are too many. */
  #join(nowMs: number, key: string, { id, cycles }: Average, from: MemberRef): Averaging | undefined {
    if (this.#count((one) => one.answer === undefined) >= JOINED_MAX) {
      // We are at the limit, so give up the averaging with the highest id: either the new one (`key`) or one that we
      // have joined (`last`). All members apply this rule, so the averagings with the lowest ids keep all their members
      // and succeed.
      const joined = [...this.#running].filter(([, one]) => one.answer === undefined).map(([other]) => other);
      const last = joined.sort().at(-1) as string;
      if (last < key) {
        this.#port.refuse();
        this.#send(from, { kind: AVERAGE_KIND.refusal, id, cycles: 0, value: 0 });
        return undefined;
      }
      this.#running.delete(last);
    }
    const one = { id, value: 0, cycles, answer: undefined };
    this.#running.set(key, one);
    this.#plan(nowMs);
    return one;
  }

  #count(is: (one: Averaging) => boolean): number {
    let count = 0;
    for (const one of this.#running.values()) if (is(one)) count++;
    return count;
  }

  #push({ id, cycles, value }: Averaging): void {
    const [to] = this.#port.sample(1);
    // Rounding can move a value slightly out of its range.
    const sent = Math.min(1, Math.max(0, value));
    if (to) this.#send(to, { kind: AVERAGE_KIND.push, id, cycles, value: sent });
  }

  #send(to: MemberRef, message: Average): void {
    this.#port.send(to, encodeAverage(message));
  }

  #plan(nowMs: number): void {
    if (this.#running.size > 0) this.dueMs ??= nowMs + this.#port.gossipIntervalMs;
  }
}

function keyOf(id: Uint8Array): string {
  return String.fromCharCode(...id);
}

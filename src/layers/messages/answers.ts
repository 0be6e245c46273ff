import { bytesOf, concatBytes } from '../../util/bytes.ts';
import { ByteReader } from '../../wire/binary.ts';
import type { Envelope } from './envelope.ts';
import { ABOUT, OUTCOME, QUESTION_BYTES_MAX } from './questions.ts';

/** Most questions of others that are remembered: open ones, and those that were answered a moment ago. */
export const QUESTIONS_OPEN_MAX = 1024;

/** A question for the program. */
interface Open {
  readonly from: string;
  readonly id: number;
  /** After this time nobody waits for the answer. */
  readonly endMs: number;
  /** False while we do not know the asking member, which has just joined. */
  isEmitted: boolean;
  /** The encoded answer. It is sent again when the question is repeated. */
  answer: Uint8Array | undefined;
}

export interface AnswererPort {
  /** Passes a question to the application's thread. Returns false when `from` is no living member. */
  emit(from: string, id: number, about: number, data: Uint8Array): boolean;
  send(nowMs: number, to: string, id: number, answer: Uint8Array): void;
  /** Does a step of a key change and returns the answer; undefined when the program gives it. */
  keyStep(nowMs: number, data: Uint8Array): Uint8Array | undefined;
  refuse(): void;
}

/** Answers the questions of other members. Each question is answered once, however often it arrives. */
export class Answerer {
  readonly #port: AnswererPort;
  readonly #open = new Map<string, Open>();

  constructor(port: AnswererPort) {
    this.#port = port;
  }

  /** `isNew`: this envelope has arrived for the first time. */
  question(nowMs: number, { id, from, data }: Envelope, isNew: boolean): void {
    const key = `${id} ${from}`;
    const known = this.#open.get(key);
    if (known !== undefined) {
      if (known.answer) this.#port.send(nowMs, from, id, known.answer);
      else if (!known.isEmitted && data.length >= 5) this.#emit(nowMs, known, data);
      return;
    }
    if (!isNew || data.length < 5 || data.length > 5 + QUESTION_BYTES_MAX) {
      this.#port.refuse();
      return;
    }
    this.#forget(nowMs);
    if (this.#open.size >= QUESTIONS_OPEN_MAX) {
      const text = bytesOf(`${QUESTIONS_OPEN_MAX} questions wait for this member's program already`);
      this.#port.send(nowMs, from, id, outcomeOf(OUTCOME.error, text));
      return;
    }
    const timeoutMs = new ByteReader(data, 1).u32();
    const open: Open = { from, id, endMs: nowMs + timeoutMs, isEmitted: false, answer: undefined };
    this.#open.set(key, open);
    const answer = data[0] === ABOUT.keys ? this.#port.keyStep(nowMs, data.subarray(5)) : undefined;
    if (answer) this.#answer(nowMs, open, answer);
    else this.#emit(nowMs, open, data);
  }

  #emit(nowMs: number, open: Open, question: Uint8Array): void {
    const about = question[0] as number;
    open.isEmitted = this.#port.emit(open.from, open.id, about, question.subarray(5));
    if (open.isEmitted && about === ABOUT.declaredDead) this.#answer(nowMs, open, Uint8Array.of(OUTCOME.answer));
  }

  /** The program has answered. */
  answer(nowMs: number, from: string, id: number, outcome: number, data: Uint8Array): void {
    const open = this.#open.get(`${id} ${from}`);
    if (open !== undefined && open.answer === undefined) this.#answer(nowMs, open, outcomeOf(outcome, data));
  }

  #answer(nowMs: number, open: Open, answer: Uint8Array): void {
    open.answer = answer;
    this.#port.send(nowMs, open.from, open.id, answer);
  }

  #forget(nowMs: number): void {
    if (this.#open.size < QUESTIONS_OPEN_MAX / 2) return;
    for (const [key, { endMs }] of this.#open) if (nowMs >= endMs) this.#open.delete(key);
  }
}

/** Encodes an answer: its outcome and its data. */
export function outcomeOf(outcome: number, data: Uint8Array): Uint8Array {
  return concatBytes([Uint8Array.of(outcome), data]);
}

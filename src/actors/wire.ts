// The data of an actor's call and of its answer, both JSON (docs/internals/wire.md, "Actors").
import { ERROR_CODES, type ErrorCode } from '../util/errors.ts';
import { toJson } from './json.ts';

/** Most bytes of a state, of a call and of a result, as JSON. The last two are the limits of a shard's call. */
export const ACTOR_BYTES_MAX = 1024 * 1024;

/** A running method that waits for a call: its actor, and an id of that run. */
export type Frame = readonly [name: string, key: string, run: string];

export interface Request {
  readonly method: string;
  readonly args: readonly unknown[];
  /** The caller waits this long, ms; 0 = no limit. */
  readonly timeoutMs: number;
  /** The methods that wait for this call, the outermost first. */
  readonly chain: readonly Frame[];
}

/** An outcome that hearsay reports, unlike an exception of the program, which travels as that of `answer`. */
export class Refusal {
  readonly code: ErrorCode;
  readonly message: string;

  constructor(code: ErrorCode, message: string) {
    this.code = code;
    this.message = message;
  }
}

/** `[method, args, timeoutMs, chain]`. Throws a TypeError for arguments that are not JSON. */
export function encodeRequest({ method, args, timeoutMs, chain }: Request): string {
  const list = args.map((value, i) => toJson(value, `arguments[${i}]`)).join();
  return `[${toJson(method, 'method')},[${list}],${timeoutMs},${chain.length === 0 ? '[]' : JSON.stringify(chain)}]`;
}

/** Throws for data that is no request, such as that of a plain ask(). */
export function decodeRequest(text: string): Request {
  const fields: unknown = JSON.parse(text);
  const [method, args, timeoutMs, chain] = Array.isArray(fields) ? fields : [];
  if (typeof method !== 'string' || !Array.isArray(args) || typeof timeoutMs !== 'number' || !chain?.every?.(isFrame))
    throw new TypeError('expected a call of an actor');
  return { method, args, timeoutMs, chain };
}

function isFrame(frame: unknown): boolean {
  return Array.isArray(frame) && frame.length === 3 && frame.every((text) => typeof text === 'string');
}

/** `[]` or `[value]`. Throws a TypeError for a result that is not JSON. */
export function encodeResult(result: unknown): string {
  return result === undefined ? '[]' : `[${toJson(result, 'result')}]`;
}

/** `{ code, message }`. */
export function encodeRefusal(refusal: Refusal): string {
  return JSON.stringify(refusal);
}

/** A list with the result, or a Refusal. */
export function decodeAnswer(text: string): readonly unknown[] | Refusal {
  let answer: { code?: ErrorCode; message?: unknown } | undefined;
  try {
    answer = JSON.parse(text);
  } catch {
    answer = undefined;
  }
  if (Array.isArray(answer)) return answer;
  if (answer?.code && ERROR_CODES.includes(answer.code)) return new Refusal(answer.code, String(answer.message));
  return new Refusal('ERR_OUTCOME_UNKNOWN', 'the owner has not answered as an actor does; the call may have run');
}

// The data of an actor's call and of its answer, both JSON (docs/internals/wire.md, "Actors").
import { ERROR_CODES, type ErrorCode } from '../../core/util/errors.ts';
import { toJson } from '../../core/util/json-text.ts';
import { CallRefused } from './call-refused.ts';

/**
 * Maximum size of an actor's state, of a call and of a result, in bytes of JSON. Calls and results travel as calls to a
 * shard, which have this same limit.
 */
export const ACTOR_BYTES_MAX = 1024 * 1024;
/** Error messages quote at most this many characters of an actor's key. */
const KEY_CHARACTERS = 100;

/**
 * One entry of a call chain: a method that is waiting for a nested call. `name` and `key` identify its actor, and `run`
 * is the cluster-wide unique id of this invocation.
 */
export type Frame = readonly [name: string, key: string, run: string];

export interface Request {
  readonly method: string;
  readonly args: readonly unknown[];
  /** The caller waits this long, ms; 0 = no limit. */
  readonly timeoutMs: number;
  /** The methods that wait for this call, the outermost first. */
  readonly chain: readonly Frame[];
}

/** The request that runs an alarm's handler. It is recognized by object identity, so no other member can send it. */
export const ALARM: Request = { method: 'alarm', args: [], timeoutMs: 0, chain: [] };

/**
 * A failure of a call that hearsay itself reports. An exception in the program's code does not become a Refusal: the
 * shard's `answer` callback throws it instead.
 */
export class Refusal {
  readonly code: ErrorCode;
  readonly message: string;

  constructor(code: ErrorCode, message: string) {
    this.code = code;
    this.message = message;
  }
}

/** The refusal of a call whose shard has closed before the call began. The caller tries the next owner. */
export const MOVED = new Refusal('ERR_SHARD_UNAVAILABLE', 'the call did not run: its shard has moved');

export function describeCall(method: string, key: string): string {
  return `${method}() of ${JSON.stringify(key.slice(0, KEY_CHARACTERS))}`;
}

export function describeRequest(key: string, text: string): string {
  try {
    return describeCall(decodeRequest(text).method, key);
  } catch {
    return 'answer';
  }
}

/**
 * Encodes a request as the JSON array `[method, args, timeoutMs, chain]`. Throws a TypeError for arguments that are not
 * JSON.
 */
export function encodeRequest({ method, args, timeoutMs, chain }: Request): string {
  const list = args.map((value, i) => toJson(value, `arguments[${i}]`)).join();
  return `[${toJson(method, 'method')},[${list}],${timeoutMs},${chain.length === 0 ? '[]' : JSON.stringify(chain)}]`;
}

/** Parses a request. Throws when the data is not an actor request, for example the data of a plain ask() of shards. */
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

/** Encodes a result as `[value]`, or as `[]` if it is undefined. Throws a TypeError for a result that is not JSON. */
export function encodeResult(result: unknown): string {
  return result === undefined ? '[]' : `[${toJson(result, 'result')}]`;
}

/** Encodes a Refusal as the JSON object `{ code, message }`. */
export function encodeRefusal(refusal: Refusal): string {
  return JSON.stringify(refusal);
}

/**
 * Encodes a CallRefused as `{ code, message, fields }`. The code is ERR_ANSWER_FAILED. Throws if the fields are not JSON.
 */
export function encodeCallRefused({ message, fields = {} }: CallRefused): string {
  return `{"code":"ERR_ANSWER_FAILED","message":${toJson(message, 'message')},"fields":${toJson(fields, 'fields')}}`;
}

/** Decodes an answer into `[]`, `[result]` or a Refusal. Rethrows a CallRefused that the remote method has thrown. */
export function decodeAnswer(text: string): readonly unknown[] | Refusal {
  let answer: { code?: ErrorCode; message?: unknown; fields?: CallRefused['fields'] } | undefined;
  try {
    answer = JSON.parse(text);
  } catch {
    answer = undefined;
  }
  if (Array.isArray(answer)) return answer;
  if (answer?.fields !== undefined) throw new CallRefused(String(answer.message), answer.fields);
  if (answer?.code && ERROR_CODES.includes(answer.code)) return new Refusal(answer.code, String(answer.message));
  return new Refusal('ERR_OUTCOME_UNKNOWN', 'the owner has not answered as an actor does; the call may have run');
}

// An exception on its way to the caller, as JSON: `{ message, name, code, stack, fields, cause, errors }`. `cause` and
// the items of `errors` have the same form. Only `message` is required.
import { bytesOf } from '../../core/util/bytes.ts';
import { fieldsOf, TEXT_CHARACTERS, textOfThrown } from '../../core/util/thrown-value.ts';
import { type Fields, jsonOf } from './messages.ts';

/** Maximum size of an encoded exception. A job's result, which is the smallest answer, has room for 63 KiB. */
const THROWN_BYTES_MAX = 60 * 1024;
/** Maximum number of characters of a stack: about a hundred frames, and fewer for a nested error. */
const STACK_CHARACTERS = { outermost: 8000, nested: 2000 };
/** Maximum number of nested errors, in `cause` and `errors` at all levels. */
const NESTED_MAX = 32;
/** What an error takes apart from its parts: brackets, and the keys `fields`, `cause` and `errors`. */
const FRAME_BYTES = 40;
/** The properties that never travel as fields. Neither does one that every error inherits, such as `__proto__`. */
const RESERVED = ['code', 'stack'];

/**
 * An exception that was thrown on another member: the `cause` of ERR_ANSWER_FAILED, or the rejection of a job. It also
 * has the exception's `cause`, `errors` and own fields (docs/errors.md).
 */
export interface RemoteError extends Error {
  /** The `code` of the exception, if that was a string or a number. */
  readonly code?: string | number;
  /** Name of the member on which the exception was thrown. */
  readonly member: string;
}

/** What is left for the rest of an exception. */
interface Budget {
  bytes: number;
  nested: number;
}

/** Never throws, and leaves out what does not fit into THROWN_BYTES_MAX. */
export function encodeThrown(thrown: unknown): string {
  return JSON.stringify(encode(thrown, { bytes: THROWN_BYTES_MAX, nested: NESTED_MAX }, []));
}

function encode(thrown: unknown, left: Budget, outer: readonly unknown[]): Fields | undefined {
  const fits = (entry: readonly [string, unknown], bytesMax = left.bytes): boolean => {
    const { length } = bytesOf(JSON.stringify(entry));
    if (length <= bytesMax) left.bytes -= length;
    return length <= bytesMax;
  };
  const message = textOfThrown(thrown);
  if (!fits(['message', message], left.bytes - FRAME_BYTES)) return undefined;
  left.bytes -= FRAME_BYTES;
  const encoded: Record<string, unknown> = { message };
  const encodeNested = (error: unknown): Fields | undefined =>
    error !== thrown && !outer.includes(error) && left.nested-- > 0
      ? encode(error, left, [...outer, thrown])
      : undefined;
  const stackCharacters = outer.length > 0 ? STACK_CHARACTERS.nested : STACK_CHARACTERS.outermost;
  for (const key of ['name', 'code', 'stack']) {
    const value = unlessThrown(() => Object(thrown)[key]);
    const kept =
      typeof value === 'string' ? value.slice(0, key === 'stack' ? stackCharacters : TEXT_CHARACTERS) : value;
    if ((typeof kept === 'string' || (key === 'code' && typeof kept === 'number')) && fits([key, kept]))
      encoded[key] = kept;
  }
  if (typeof thrown !== 'object' || thrown === null || ArrayBuffer.isView(thrown)) return encoded;
  // A `cause` or `errors` that holds no error travels as a field. Fields leave half of the room to nested errors.
  const keys = new Set(['cause', 'errors', ...(unlessThrown(() => Object.keys(thrown).filter(isField)) ?? [])]);
  const keptBytes = left.bytes / 2;
  const fields = fieldsOf(thrown, keptBytes, [...keys]).filter((field) => fits(field, left.bytes - keptBytes));
  if (fields.length > 0) encoded['fields'] = Object.fromEntries(fields);
  unlessThrown(() => {
    const { cause } = thrown as Error;
    if (isError(cause)) encoded['cause'] = encodeNested(cause);
  });
  unlessThrown(() => {
    const { errors } = thrown as AggregateError;
    const first = Array.isArray(errors) ? errors.slice(0, NESTED_MAX) : [];
    if (first.some(isError)) encoded['errors'] = first.flatMap((error) => encodeNested(error) ?? []);
  });
  return encoded;
}

/** A thrown value may have getters that throw, or be a proxy. */
function unlessThrown<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch {
    return undefined;
  }
}

/** Also true for an error of another realm, as under Jest. */
function isError(value: unknown): boolean {
  return value instanceof Error || Object.prototype.toString.call(value) === '[object Error]';
}

function isField(key: string): boolean {
  return !RESERVED.includes(key) && !(key in Error.prototype);
}

export function decodeThrown(json: Uint8Array, member: string): RemoteError {
  return remoteError(jsonOf(json) ?? {}, member);
}

/**
 * Rebuilds an exception that was thrown at the owner. If the owner sent no stack, the error gets no stack frames,
 * because the local ones would mislead.
 */
export function remoteError(encoded: Fields, member: string): RemoteError {
  return define(decode(encoded, { nested: NESTED_MAX }), 'member', member) as RemoteError;
}

function decode({ message, name, code, stack, fields, cause, errors }: Fields, left: { nested: number }): Error {
  const error = new Error(typeof message === 'string' ? message : '');
  if (typeof name === 'string') error.name = name;
  error.stack = typeof stack === 'string' ? stack : String(error);
  const decodeNested = (one: unknown): Error[] => (one && left.nested-- > 0 ? [decode(one as Fields, left)] : []);
  if (typeof code === 'string' || typeof code === 'number') define(error, 'code', code);
  if (typeof fields === 'object')
    for (const [key, value] of Object.entries(fields ?? {})) if (isField(key)) define(error, key, value);
  for (const one of decodeNested(cause)) define(error, 'cause', one);
  if (Array.isArray(errors)) define(error, 'errors', errors.flatMap(decodeNested));
  return error;
}

/** Objects are not enumerable, so that a program does not pass them on by logging or serializing the error. */
function define(error: Error, key: string, value: unknown): Error {
  return Object.defineProperty(error, key, {
    value,
    enumerable: Object(value) !== value,
    writable: true,
    configurable: true,
  });
}

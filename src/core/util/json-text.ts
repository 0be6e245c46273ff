import { invalidArgument } from './error-helpers.ts';
import { errorMessage } from './error-message.ts';
import { type ErrorCode, HearsayError } from './errors.ts';

/** The maximum nesting depth of toJson(). Deeper values are refused, which also catches circular references. */
const DEPTH_MAX = 100;
/** No limit of hearsay lets longer JSON through. With shared references, a small value can have far more. */
const CHARACTERS_MAX = 2 ** 24;
/** The most that JSON writes for a scalar other than a string, with its comma, and for a character of a string. */
const SCALAR_CHARACTERS = 26;
const ESCAPE_CHARACTERS = 6;
/** Maximum number of characters of a path in an error. */
const PATH_CHARACTERS = 200;

/**
 * Matches a string that needs no escaping in JSON. This test is several times faster than JSON.stringify() in Node 20.
 */
const PLAIN_TEXT = /^[ !#-[\]-\ud7ff]*$/;

const FIX = 'Convert it first to an array, a plain object, a string or null';

interface Convertible {
  toJSON(key: string): unknown;
  getTime?(): number;
}

interface Problem {
  path: string;
  readonly found: string;
}

const TOO_LONG: Problem = { path: '', found: 'too much' };

/**
 * Like JSON.stringify(), but throws a TypeError if a value would not survive the round trip through JSON. The error
 * names the value's path. Properties that are undefined are allowed and left out, because they still read as undefined
 * after parsing.
 */
export function toJson(value: unknown, root: string): string {
  if (typeof value === 'string' && PLAIN_TEXT.test(value)) return `"${value}"`;
  if (Number.isFinite(value)) return String(value);
  const problem = problemOf(value, true);
  if (!problem) return JSON.stringify(value);
  throw problem === TOO_LONG ? new RangeError(tooLong(root)) : new TypeError(describe(root, problem));
}

/**
 * Like JSON.stringify(), but throws ERR_ARGUMENT_INVALID where that would lose data, as with a Map or NaN. Unlike
 * toJson(), it lets a value change its type: toJSON() is used, and an instance of a class becomes its fields.
 */
export function jsonText(value: unknown, root = 'value', sizeCode: ErrorCode = 'ERR_ARGUMENT_INVALID'): string {
  let problem: Problem | undefined;
  try {
    problem = problemOf(value, false);
    const text = problem ? undefined : JSON.stringify(value);
    if (text !== undefined) return text;
  } catch (cause) {
    // A circular reference, a BigInt, or more levels than the stack holds.
    throw new HearsayError('ERR_ARGUMENT_INVALID', `${root}: expected a JSON value: ${errorMessage(cause)}`, { cause });
  }
  if (problem === TOO_LONG) throw new HearsayError(sizeCode, tooLong(root));
  throw invalidArgument(`${describe(root, problem ?? { path: '', found: typeof value })}. ${FIX}`);
}

function tooLong(root: string): string {
  return `${root}: its JSON has more than ${CHARACTERS_MAX} characters`;
}

/** How many more characters problemIn() may find, if each scalar is as long as it can be. */
let room = 0;

/** Finds what keeps a value from being written, before the memory for its JSON is spent. */
function problemOf(value: unknown, isExact: boolean): Problem | undefined {
  room = CHARACTERS_MAX;
  const problem = problemIn(value, 0, isExact);
  if (room >= 0) return problem;
  if (isTooLong(value)) return TOO_LONG;
  room = Number.POSITIVE_INFINITY;
  return problemIn(value, 0, isExact);
}

/** Counts while JSON is written, and leaves out all that follows the limit. It may count too little, never too much. */
function isTooLong(value: unknown): boolean {
  let length = -1;
  JSON.stringify(value, function count(this: unknown, key: string, item: unknown): unknown {
    if (length > CHARACTERS_MAX) return undefined;
    if (Array.isArray(this)) length++;
    else if (item !== undefined) length += key.length + 1;
    if (isScalar(item)) length += JSON.stringify(item).length;
    // Only the length counts, so the text stays short.
    return isScalar(item) ? 0 : item;
  });
  return length > CHARACTERS_MAX;
}

function describe(root: string, { path, found }: Problem): string {
  return `${root}${path.slice(0, PATH_CHARACTERS)}: expected a JSON value, got ${found}`;
}

function isScalar(value: unknown): value is string | boolean | null {
  return typeof value === 'string' || Number.isFinite(value) || typeof value === 'boolean' || value === null;
}

/** Like isScalar(), and takes the value's share of `room`. The loops ask this first, to spare a recursive call. */
function takesScalar(value: unknown): value is string | boolean | null {
  room -= SCALAR_CHARACTERS + (typeof value === 'string' ? ESCAPE_CHARACTERS * value.length : 0);
  return isScalar(value);
}

/**
 * With `isExact`, the value has to come back from JSON as it is. Otherwise it only has to keep its data. `name` is the
 * value's key in its parent, or null for a result of toJSON(), which JSON does not convert a second time.
 */
function problemIn(
  value: unknown,
  depth: number,
  isExact: boolean,
  name: string | number | null = '',
): Problem | undefined {
  if (takesScalar(value)) return undefined;
  if (room < 0) return TOO_LONG;
  if (typeof value === 'number') return { path: '', found: String(value) };
  if (typeof value !== 'object') return isExact ? { path: '', found: typeof value } : undefined;
  if (isExact && depth === DEPTH_MAX) return { path: '', found: `a circular reference, or over ${DEPTH_MAX} levels` };
  if (!isExact && typeof (value as Partial<Convertible>).toJSON === 'function' && name !== null)
    return problemInConverted(value as Convertible, depth, name);
  if (Array.isArray(value)) {
    for (let i = 0; i < value.length; i++) {
      const problem = takesScalar(value[i]) ? undefined : problemIn(value[i], depth + 1, isExact, i);
      if (problem) return { ...problem, path: `[${i}]${problem.path}` };
    }
    return undefined;
  }
  // The comparison is only a shortcut: Object.prototype is a different object inside a test runner's own realm.
  const prototype = Object.getPrototypeOf(value);
  const isInstance = prototype !== Object.prototype && prototype !== null && Object.getPrototypeOf(prototype) !== null;
  // A member's `meta` is bytes, and programs store members and parts of them. JSON writes the bytes by their indexes.
  if (isInstance && !isExact && name === 'meta' && value instanceof Uint8Array) return undefined;
  if (isInstance && (isExact || hidesData(value)))
    return { path: '', found: prototype.constructor?.name || 'an instance of a class' };
  for (const key in value) {
    if (isInstance && !Object.hasOwn(value, key)) continue;
    const item = (value as Record<string, unknown>)[key];
    room -= ESCAPE_CHARACTERS * key.length;
    const problem = item === undefined || takesScalar(item) ? undefined : problemIn(item, depth + 1, isExact, key);
    if (problem) return { ...problem, path: `.${key}${problem.path}` };
  }
  return undefined;
}

function problemInConverted(value: Convertible, depth: number, name: string | number): Problem | undefined {
  // A date and a Buffer are costly to convert, and their results are known.
  if (typeof value.getTime === 'function')
    return Number.isNaN(value.getTime()) ? { path: '', found: String(value) } : undefined;
  if (value instanceof Uint8Array) {
    room -= '255,'.length * value.length;
    return undefined;
  }
  return problemIn(value.toJSON(String(name)), depth, false, null);
}

/** True for a built-in object whose data is not in its fields: a Map, a typed array, an Error or a Promise. */
function hidesData(instance: object): boolean {
  const tag = Object.prototype.toString.call(instance).slice('[object '.length, -1);
  if (tag === 'Object' || tag === 'String' || tag === 'Boolean') return false;
  if (tag === 'Number') return !Number.isFinite(Number(instance));
  return tag === 'Error' || Symbol.iterator in instance || Object.keys(instance).length === 0;
}

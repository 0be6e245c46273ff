import { HearsayError } from './errors.ts';

/** The maximum nesting depth of toJson(). Deeper values are refused, which also catches circular references. */
const DEPTH_MAX = 100;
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

/**
 * Like JSON.stringify(), but throws a TypeError if a value would not survive the round trip through JSON. The error
 * names the value's path. Properties that are undefined are allowed and left out, because they still read as undefined
 * after parsing.
 */
export function toJson(value: unknown, root: string): string {
  if (typeof value === 'string' && PLAIN_TEXT.test(value)) return `"${value}"`;
  if (Number.isFinite(value)) return String(value);
  const problem = problemIn(value, 0, true);
  if (!problem) return JSON.stringify(value);
  throw new TypeError(describe(root, problem));
}

/**
 * Like JSON.stringify(), but throws ERR_ARGUMENT_INVALID where that would lose data, as with a Map or NaN. Unlike
 * toJson(), it lets a value change its type: toJSON() is used, and an instance of a class becomes its fields.
 */
export function jsonText(value: unknown, root = 'value'): string {
  // This comes first, because it throws for a circular reference.
  const text = JSON.stringify(value);
  const problem = text === undefined ? { path: '', found: typeof value } : problemIn(value, 0, false);
  if (problem) throw new HearsayError('ERR_ARGUMENT_INVALID', `${describe(root, problem)}. ${FIX}`);
  return text;
}

function describe(root: string, { path, found }: Problem): string {
  return `${root}${path.slice(0, PATH_CHARACTERS)}: expected a JSON value, got ${found}`;
}

/** The loops below ask this first, which is cheaper than a recursive call. */
function isScalar(value: unknown): value is string | boolean | null {
  return typeof value === 'string' || Number.isFinite(value) || typeof value === 'boolean' || value === null;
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
  if (isScalar(value)) return undefined;
  if (typeof value === 'number') return { path: '', found: String(value) };
  if (typeof value !== 'object') return isExact ? { path: '', found: typeof value } : undefined;
  if (isExact && depth === DEPTH_MAX) return { path: '', found: `a circular reference, or over ${DEPTH_MAX} levels` };
  if (!isExact && typeof (value as Partial<Convertible>).toJSON === 'function' && name !== null)
    return problemInConverted(value as Convertible, depth, name);
  if (Array.isArray(value)) {
    for (let i = 0; i < value.length; i++) {
      const problem = isScalar(value[i]) ? undefined : problemIn(value[i], depth + 1, isExact, i);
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
    const problem = item === undefined || isScalar(item) ? undefined : problemIn(item, depth + 1, isExact, key);
    if (problem) return { ...problem, path: `.${key}${problem.path}` };
  }
  return undefined;
}

function problemInConverted(value: Convertible, depth: number, name: string | number): Problem | undefined {
  // A date and a Buffer are costly to convert, and their results are known.
  if (typeof value.getTime === 'function')
    return Number.isNaN(value.getTime()) ? { path: '', found: String(value) } : undefined;
  if (value instanceof Uint8Array) return undefined;
  return problemIn(value.toJSON(String(name)), depth, false, null);
}

/** True for a built-in object whose data is not in its fields: a Map, a typed array, an Error or a Promise. */
function hidesData(instance: object): boolean {
  const tag = Object.prototype.toString.call(instance).slice('[object '.length, -1);
  if (tag === 'Object' || tag === 'String' || tag === 'Boolean') return false;
  if (tag === 'Number') return !Number.isFinite(Number(instance));
  return tag === 'Error' || Symbol.iterator in instance || Object.keys(instance).length === 0;
}

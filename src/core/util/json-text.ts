import { HearsayError } from './errors.ts';

/** The maximum nesting depth of toJson(). Deeper values are refused, which also catches circular references. */
const DEPTH_MAX = 100;
/** Maximum number of characters of a path in an error. */
const PATH_CHARACTERS = 200;

/**
 * Matches a string that needs no escaping in JSON. This test is several times faster than JSON.stringify() in Node 20.
 */
const PLAIN_TEXT = /^[ !#-[\]-\ud7ff]*$/;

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
  if (problem) throw new HearsayError('ERR_ARGUMENT_INVALID', describe(root, problem));
  return text;
}

function describe(root: string, { path, found }: Problem): string {
  return `${root}${path.slice(0, PATH_CHARACTERS)}: expected a JSON value, got ${found}`;
}

/** The loops below ask this first, which is cheaper than a recursive call. */
function isScalar(value: unknown): value is string | boolean | null {
  return typeof value === 'string' || Number.isFinite(value) || typeof value === 'boolean' || value === null;
}

/** With `isExact`, the value has to come back from JSON as it is. Otherwise it only has to keep its data. */
function problemIn(value: unknown, depth: number, isExact: boolean): Problem | undefined {
  if (isScalar(value)) return undefined;
  if (typeof value === 'number') return { path: '', found: String(value) };
  if (typeof value !== 'object') return isExact ? { path: '', found: typeof value } : undefined;
  if (isExact && depth === DEPTH_MAX) return { path: '', found: `a circular reference, or over ${DEPTH_MAX} levels` };
  if (!isExact && typeof (value as { toJSON?: unknown }).toJSON === 'function') return undefined;
  if (Array.isArray(value)) {
    for (let i = 0; i < value.length; i++) {
      const problem = isScalar(value[i]) ? undefined : problemIn(value[i], depth + 1, isExact);
      if (problem) return { ...problem, path: `[${i}]${problem.path}` };
    }
    return undefined;
  }
  // The comparison is only a shortcut: Object.prototype is a different object inside a test runner's own realm.
  const prototype = Object.getPrototypeOf(value);
  const isInstance = prototype !== Object.prototype && prototype !== null && Object.getPrototypeOf(prototype) !== null;
  if (isInstance && (isExact || hidesData(value)))
    return { path: '', found: prototype.constructor?.name || 'an instance of a class' };
  for (const key in value) {
    if (isInstance && !Object.hasOwn(value, key)) continue;
    const item = (value as Record<string, unknown>)[key];
    const problem = item === undefined || isScalar(item) ? undefined : problemIn(item, depth + 1, isExact);
    if (problem) return { ...problem, path: `.${key}${problem.path}` };
  }
  return undefined;
}

/** True for a built-in object whose data is not in its fields: a Map, a typed array, an Error or a Promise. */
function hidesData(instance: object): boolean {
  const tag = Object.prototype.toString.call(instance).slice('[object '.length, -1);
  if (tag === 'Object' || tag === 'String' || tag === 'Boolean') return false;
  if (tag === 'Number') return !Number.isFinite(Number(instance));
  return tag === 'Error' || Symbol.iterator in instance || Object.keys(instance).length === 0;
}

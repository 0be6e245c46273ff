// What of a thrown value may be shown or sent to another member. Errors of HTTP clients and database drivers refer to
// their requests, options and connections, and so to credentials.

/** Maximum number of characters of an exception's message, name and code. */
export const TEXT_CHARACTERS = 1000;
const FIELDS_MAX = 64;
const DEPTH_MAX = 8;
const SECRET_NAME =
  /passw|passphrase|secret|token|credential|cookie|authorization|^(auth|pass|pwd)$|(api|private).?key/i;
/** These are secrets only in the query of a URL. */
const SECRET_IN_QUERY = /^[?&](key|sig|.*signature)$/i;
/** A parameter of a URL or a connection string, with its separator. */
const PARAMETER = /(^|[?&;\s])([\w.[\]-]+)=[^?&;\s]+/g;
const URL_LOGIN = /\/\/[^\s/]*@/g;
const NO_TEXT = '[object Object]';
const REDACTED = '[redacted]';

/** Returns the message of any thrown value, cut to TEXT_CHARACTERS. This function itself never throws. */
export function textOfThrown(thrown: unknown): string {
  try {
    const { message } = Object(thrown);
    if (typeof message === 'string') return message.slice(0, TEXT_CHARACTERS);
    const text = Object(thrown).toString ? String(thrown) : NO_TEXT;
    if (typeof thrown !== 'object' || !text.includes(NO_TEXT)) return text.slice(0, TEXT_CHARACTERS);
    // A message ends up in logs and responses, so it gets no nested objects.
    const scalars = fieldsOf(thrown as object, TEXT_CHARACTERS).filter(([, value]) => Object(value) !== value);
    return JSON.stringify(Object.fromEntries(scalars)).slice(0, TEXT_CHARACTERS);
  } catch {
    return 'an error that has no text';
  }
}

/** Copies those of the `keys` whose values are plain data, with at most about `characters` of JSON in each. */
export function fieldsOf(from: object, characters: number, keys = Object.keys(from)): [string, unknown][] {
  return keys.slice(0, FIELDS_MAX).flatMap((key): [string, unknown][] => {
    try {
      const value = copyOf(key, Reflect.get(from, key), { characters }, 0);
      return value === undefined ? [] : [[key, value]];
    } catch {
      return [];
    }
  });
}

/** Throws if any part is not plain data. That drops a whole `config` or `request`, which holds functions or sockets. */
function copyOf(key: string, value: unknown, left: { characters: number }, depth: number): unknown {
  left.characters -= key.length + 1 + (typeof value === 'string' ? value.length : 0);
  if (left.characters < 0 || depth > DEPTH_MAX) throw new RangeError('too large');
  if (SECRET_NAME.test(key) && (typeof value === 'string' || Object(value) === value)) return REDACTED;
  if (typeof value === 'string') return withoutSecrets(value);
  if (typeof value === 'bigint') return String(value);
  if (typeof value === 'function' || typeof value === 'symbol') throw new TypeError('not data');
  if (typeof value !== 'object' || value === null) return value;
  if (Array.isArray(value)) return Array.from(value, (item) => copyOf('', item, left, depth + 1));
  if ('getTime' in value && 'toJSON' in value) return String((value as { toJSON(): unknown }).toJSON());
  // Object.prototype is another object inside a test runner's own realm, so count the prototypes.
  if (Object.getPrototypeOf(Object.getPrototypeOf(value) ?? Object.prototype)) throw new TypeError('not data');
  return Object.fromEntries(Object.entries(value).map(([name, item]) => [name, copyOf(name, item, left, depth + 1)]));
}

function withoutSecrets(text: string): string {
  return text
    .replace(URL_LOGIN, `//${REDACTED}@`)
    .replace(PARAMETER, (all, separator: string, name: string) =>
      SECRET_NAME.test(name) || SECRET_IN_QUERY.test(separator + name) ? `${separator}${name}=${REDACTED}` : all,
    );
}

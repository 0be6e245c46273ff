import { isUint8Array } from 'node:util/types';
import { parseIp } from '../../core/util/address.ts';
import { isWellFormed } from '../../core/util/bytes.ts';
import { describeText } from '../../core/util/printable.ts';
import { encodeTags, type Tags } from '../../core/wire/tags.ts';
import { LOG_LEVELS } from '../events/logger.ts';
import { isSource } from '../seeds/prefixes.ts';
import { describe, invalidValue } from './describe.ts';
import { parseHostPort } from './resolve.ts';

/** Common checks of options and arguments. Each describes a problem as "field: expected ..., got ...". */

const KEY_BYTES = [16, 24, 32];
const KEY_FORMS = '16, 24 or 32 bytes, or their base64';

const WELL_FORMED = 'a name and a value without half of a surrogate pair';
const DATA_FORMS = 'a Uint8Array or text';

/** True for an object with named fields. */
export function isRecord(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === 'object' && value !== null && !Array.isArray(value) && !isUint8Array(value);
}

/**
 * True when the value has those parts of an AbortSignal that we use. `instanceof` would not do, because test runners
 * and polyfills have their own AbortSignal class.
 */
export function isAbortSignal(value: unknown): value is AbortSignal {
  return (
    isRecord(value) &&
    typeof value['aborted'] === 'boolean' &&
    hasMethods(value, ['addEventListener', 'removeEventListener'])
  );
}

export function hasMethods(value: unknown, names: readonly string[]): boolean {
  return typeof value === 'object' && value !== null && missingMethods(value, names).length === 0;
}

export function missingMethods(value: object, names: readonly string[]): string[] {
  return names.filter((name) => typeof (value as Record<string, unknown>)[name] !== 'function');
}

/** The problems of the option `logger`. */
export function loggerProblems(logger: unknown): string[] {
  if (logger === undefined) return [];
  const expected = `an object with some of the methods ${LOG_LEVELS.join(', ')}`;
  if (typeof logger !== 'object' || logger === null) return [invalidValue('logger', logger, expected)];
  const missing = missingMethods(logger, LOG_LEVELS);
  if (missing.length === LOG_LEVELS.length && missingMethods(logger, ['log']).length > 0)
    return [`logger: expected ${expected}, got one without any`];
  return missing.flatMap((level) => {
    const given: unknown = Reflect.get(logger, level);
    return given === undefined ? [] : invalidValue(`logger.${level}`, given, 'a function');
  });
}

/**
 * Returns the problems of a list of seeds. `isAllowed` can accept a seed that is not an address by returning true. If
 * it throws, the error's message is reported as that seed's problem.
 */
export function seedProblems(seeds: unknown, isAllowed = (_seed: string) => false): string[] {
  if (!Array.isArray(seeds)) return [invalidValue('seeds', seeds, 'an array of "host:port"')];
  return seeds.flatMap((seed: unknown, i) => {
    const field = `seeds[${i}]`;
    if (typeof seed !== 'string') return [invalidValue(field, seed, '"host:port"')];
    try {
      if (isAllowed(seed)) return [];
      // Refuse seed sources such as `exec=`: the address may be untrusted input, which must not run a command.
      if (isSource(seed)) return [invalidValue(field, seed, '"host:port" (a prefix works only in the option `seeds`)')];
      if (parseHostPort(seed, 1, field).port === 0) return [invalidValue(field, seed, 'a port from 1 to 65535')];
    } catch (error) {
      return [(error as Error).message];
    }
    return [];
  });
}

/** Checks that a message's data is a string or bytes. Returns the error text, or undefined when it is valid. */
export function dataProblem(field: string, data: unknown): string | undefined {
  if (typeof data === 'string' || isUint8Array(data)) return undefined;
  const advice = isRecord(data) || Array.isArray(data) ? '; use JSON.stringify for objects' : '';
  return `${invalidValue(field, data, DATA_FORMS)}${advice}`;
}

/** Encodes tags as metadata, or returns the problem. */
export function parseTags(tags: unknown): Uint8Array | string {
  if (!isRecord(tags)) return invalidValue('tags', tags, "an object of texts such as { role: 'web' }");
  const wrong = Object.entries(tags).filter((pair) => !pair.every(isWellFormed));
  if (wrong.length === 0) return encodeTags(tags as Tags);
  return wrong
    .map(([name, value]) =>
      invalidValue(
        `tags.${describeText(name).slice(1, -1)}`,
        value,
        typeof value === 'string' ? WELL_FORMED : 'a text',
      ),
    )
    .join('; ');
}

/** Returns the bytes of an encryption key, or an error text if the key is invalid. That text never contains the key. */
export function parseKey(key: unknown): Uint8Array | string {
  if (isUint8Array(key))
    return isKeyLength(key) ? new Uint8Array(key) : `expected ${KEY_FORMS}, got ${key.length} bytes`;
  if (typeof key !== 'string') return `expected ${KEY_FORMS}, got ${describe(key)}`;
  const text = key.trim();
  // Refuse a key in hex: it is also valid base64, but would decode to different bytes.
  if ([32, 48, 64].includes(text.length) && /^[0-9a-f]+$/i.test(text)) {
    return `expected ${KEY_FORMS}, got ${text.length} hex characters; pass Buffer.from(hex, 'hex')`;
  }
  const decoded = Buffer.from(text, 'base64');
  // Validate the text here, because Node.js ignores invalid characters. Both base64 alphabets are accepted, with or
  // without padding.
  const urlSafe = text
    .replace(/={1,2}$/, '')
    .replaceAll('+', '-')
    .replaceAll('/', '_');
  if (decoded.toString('base64url') !== urlSafe) return `expected ${KEY_FORMS}, got a text that is not base64`;
  return isKeyLength(decoded)
    ? new Uint8Array(decoded)
    : `expected ${KEY_FORMS}, got base64 of ${decoded.length} bytes`;
}

function isKeyLength(key: Uint8Array): boolean {
  return KEY_BYTES.includes(key.length);
}

/** True for 0.0.0.0 and ::, which mean "all our addresses". Nobody can connect to them. */
export function isWildcard(ip: Uint8Array): boolean {
  return ip.every((byte) => byte === 0);
}

/** True for a host without a port: an IP or a name. */
export function isHost(text: string): boolean {
  return parseIp(text) !== undefined || /^(?!\d+$)[^:/\s]+$/.test(text);
}

/** True for a DNS name. A mistyped IP does not count as a name, although getaddrinfo() reads "10.1" as an address. */
export function isHostName(text: string): boolean {
  return /^[\w.-]+$/.test(text) && !/^[\d.]+$/.test(text);
}

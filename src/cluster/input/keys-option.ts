import { parseList } from '../../core/util/parse.ts';
import { parseKey } from './checks.ts';
import { describe } from './describe.ts';

/** The value of `keys` and of HEARSAY_KEYS that opens a network without encryption. */
export const NO_KEYS = 'none';

export interface KeysOption {
  readonly keys: readonly Uint8Array[];
  /** True when there is neither a key nor 'none'. */
  readonly isLoopbackOnly: boolean;
  readonly problems: readonly string[];
}

/** Reads the option `keys` of a member or leaf. If it is absent or an empty list, HEARSAY_KEYS takes its place. */
export function readKeysOption(given: unknown): KeysOption {
  const isGiven = Array.isArray(given) ? given.length > 0 : given !== undefined;
  const [field, list] = isGiven ? ['keys', given] : ['HEARSAY_KEYS', parseList(process.env['HEARSAY_KEYS'] ?? '')];
  if (!Array.isArray(list)) {
    // Do not quote a string here, because an encryption key must not appear in a log.
    const got = typeof list === 'string' ? 'a text' : describe(list);
    return { keys: [], isLoopbackOnly: false, problems: [`keys: expected an array of keys, got ${got}`] };
  }
  const parsed = list.length === 1 && list[0] === NO_KEYS ? [] : list.map(parseKey);
  return {
    keys: parsed.filter((key) => typeof key !== 'string'),
    isLoopbackOnly: list.length === 0,
    problems: parsed.flatMap((key, i) => (typeof key === 'string' ? [`${field}[${i}]: ${key}`] : [])),
  };
}

import { isRecord, parseKey } from '../../cluster/input/checks.ts';
import { describe } from '../../cluster/input/describe.ts';
import { NO_KEYS } from '../../cluster/input/keys-option.ts';
import { parseAddressParts } from '../../core/util/address.ts';
import {
  formatDuration,
  parseBoolean,
  parseChoice,
  parseDuration,
  parseList,
  parseNumber,
  parsePairs,
  parseText,
} from '../../core/util/parse.ts';
import { joinedObject } from '../input/syntax.ts';
import type { Warn } from '../input/text.ts';

/** Where a value was written. */
export interface Place {
  readonly source: 'flag' | 'variable' | 'file';
  readonly warn: Warn;
}

/** The type of a setting's value. The same `read` parses the text of a flag or variable and the value of a file. */
export interface Kind<T> {
  /** Describes the valid values, for error messages and documentation. Example: `a time such as "30s"`. */
  readonly expected: string;
  /** The allowed values, if there is a fixed set of them. */
  readonly choices?: readonly T[];
  /** Parses and validates a value. Throws a SettingRefusal when it is invalid. */
  read(value: unknown, place: Place): T;
  /** Formats the value as people write it, where its JSON would be less readable. */
  toText?(value: T): string;
  /** Combines the values of several files, or of a repeated flag. If this method is absent, the last value wins. */
  merge?(first: T, second: T): T;
}

/** Why a value is invalid for its kind. `message` never contains the value, which may be a secret. */
export class SettingRefusal extends Error {
  /** Like `message`, but including the invalid value. */
  readonly detailed: string;
  /** The invalid value, if it is a text. */
  readonly value: string | undefined;

  constructor(message: string, ...value: [] | [unknown]) {
    super(message);
    this.value = typeof value[0] === 'string' ? value[0] : undefined;
    this.detailed = value.length === 0 ? message : `${message}, got ${describe(value[0])}`;
  }
}

/** Builds a Kind from a parser that returns undefined for an invalid value. */
function simple<T>(expected: string, parse: (value: unknown, place: Place) => T | undefined): Kind<T> {
  return {
    expected,
    read: (given, place) => {
      const value = parse(given, place);
      if (value === undefined) throw new SettingRefusal(`expected ${expected}`, given);
      return value;
    },
  };
}

export function text(expected = 'a text', pattern = /./s): Kind<string> {
  return simple(expected, (given) => {
    const value = typeof given === 'boolean' ? undefined : parseText(given);
    return value !== undefined && pattern.test(value) ? value : undefined;
  });
}

/** Builds a Kind for strings. A string is valid unless `parse` throws; the result of `parse` is ignored. */
export function parsed(expected: string, parse: (text: string) => unknown): Kind<string> {
  return simple(expected, (given) => {
    if (typeof given !== 'string') return undefined;
    try {
      parse(given.trim());
      return given.trim();
    } catch {
      return undefined;
    }
  });
}

/** One of a fixed list of words. `synonyms` maps other programs' words, in lower case, to these choices. */
export function choice<const T extends string>(
  choices: readonly T[],
  synonyms: Readonly<Record<string, NoInfer<T>>> = {},
): Kind<T> {
  const expected = choices.map((name) => JSON.stringify(name)).join(' or ');
  const parse = (given: unknown) =>
    parseChoice(given, choices) ?? synonyms[parseChoice(given, Object.keys(synonyms)) ?? ''];
  return { ...simple(expected, parse), choices };
}

/** A boolean setting. On the command line, its flag needs no value. */
export const SWITCH: Kind<boolean> = simple('true or false', parseBoolean);

/** The longest allowed duration, which is the limit of setTimeout(). */
const TIME_MS_MAX = 2 ** 31 - 1;

/** A duration in ms. In a file, a number without a unit counts as ms, with a warning. */
export function time(minMs = 0): Kind<number> {
  const expected = `a duration with a unit, such as "30s" or "1m30s"${minMs > 0 ? `, at least ${minMs} ms` : ''}`;
  const parse = (given: unknown, { source, warn }: Place): number | undefined => {
    const bare = source === 'file' ? parseNumber(given) : undefined;
    const ms = bare ?? parseDuration(given);
    if (ms === undefined || ms < minMs || ms > TIME_MS_MAX) return undefined;
    if (bare) warn(withoutUnit(bare, 'ms'));
    return Math.round(ms);
  };
  return { ...simple(expected, parse), toText: formatDuration };
}

/** The warning about a duration in a file that has no unit. */
export function withoutUnit(count: number, unit: string): string {
  return `${count} has no unit and counts as ${count} ${unit}; write one, as in "${count}s"`;
}

/** An address to listen on. With `needsPort`, the address must have a port, and cannot be set to off. */
export function listenAddress(needsPort = false): Kind<string> {
  const expected = `"host:port", ":port"${needsPort ? ' or "port"' : ', "port" or "off"'} with a port up to 65535`;
  return simple(expected, (given) => {
    if (!needsPort && (given === false || parseChoice(given, ['off', 'false']))) return 'off';
    const parts = parseAddressParts(given);
    return parts && (parts.port !== undefined || !needsPort) ? String(given).trim() : undefined;
  });
}

/** A list of strings, each of the kind `item`. `split` divides a string that contains several items. */
export function list(
  item: Kind<string> = text(),
  split: (text: string, place: Place) => readonly string[] = parseList,
): Kind<readonly string[]> {
  return {
    expected: `a list, each ${item.expected}`,
    read: (given, place) =>
      [given]
        .flat()
        .flatMap((one): readonly unknown[] => {
          const parts = typeof one === 'string' ? split(one, place) : [];
          // Pass an empty text on as an item, so that the item's kind refuses it. If it became an empty list instead,
          // it would silently turn off encryption or a filter.
          return parts.length > 0 ? parts : [one];
        })
        .map((one) => item.read(one, place)),
    merge: (first, second) => [...first, ...second],
  };
}

type Pairs = Readonly<Record<string, string>>;

/** Name-value pairs of strings. */
export const PAIRS: Kind<Pairs> = {
  ...simple('name=value pairs, such as role=web', (written) => {
    const given = joinedObject(written);
    const pairs = typeof given === 'string' ? parsePairs(given) : isRecord(given) ? Object.entries(given) : undefined;
    const texts = pairs?.map(([name, value]) => [name, parseText(value)] as const);
    const [wrong, value] = pairs?.find((_, i) => texts?.[i]?.[1] === undefined) ?? [];
    if (wrong !== undefined) throw new SettingRefusal(`expected a text for ${JSON.stringify(wrong)}`, value);
    const isWrong = typeof given === 'string' && texts?.some(([name]) => name === '');
    return texts && !isWrong ? (Object.fromEntries(texts) as Pairs) : undefined;
  }),
  merge: (first, second) => ({ ...first, ...second }),
};

/** An encryption key of the cluster, normalized to standard base64, or the word for an open network. */
export const KEY: Kind<string> = {
  expected: '16, 24 or 32 bytes in base64 (hearsay keygen makes one)',
  read: (given) => {
    if (given === NO_KEYS) return given;
    const bytes = parseKey(given);
    if (typeof bytes === 'string') throw new SettingRefusal(`${bytes}; hearsay keygen makes one`);
    return Buffer.from(bytes).toString('base64');
  },
};

type Values = Readonly<Record<string, number | boolean>>;

/** A Kind for an object of numbers, which can be set only in a file. The Cluster converts and checks the numbers. */
export const VALUES: Kind<Values> = {
  ...simple('an object of numbers', (given) => (isRecord(given) ? (given as Values) : undefined)),
  merge: (first, second) => ({ ...first, ...second }),
};

// Options of the library often come from variables and files, so they may be text: '8080', 'true', '1m30s', 'a,b'. A
// "form" is a converter for one option: it converts the text if it can parse it. The caller then validates the result.
import { invalidArgument } from './error-helpers.ts';
import { unknownKeys } from './misspelling.ts';
import { parseBoolean, parseChoice, parseDuration, parseList, parseNumber, parsePairs } from './parse.ts';

type Form = (value: unknown) => unknown;

/** A text converter (Form) for each option of T. */
export type Forms<T> = { readonly [K in keyof T]-?: Form };

/** Like Partial, but a property may also be given as undefined, which means its default. */
export type Overrides<T> = { [K in keyof T]?: T[K] | undefined };

/** Options after their defaults were filled in. */
export type Resolved<T> = { [K in keyof T]-?: Exclude<T[K], undefined> };

export const AS_IS: Form = (value) => value;
export const NUMBER = fromText(parseNumber);
export const BOOLEAN = fromText(parseBoolean);
/** The form for options whose name ends with `Ms`. The name gives the unit, so a bare number is accepted. */
export const MS = fromText((text) => parseNumber(text) ?? parseDuration(text));
/**
 * The form for lists. Empty text is not converted to an empty list, and so fails validation. Otherwise encryption would
 * be turned off if the variable that holds the list of keys were empty by mistake.
 */
export const LIST = fromText((text) => (parseList(text).length > 0 ? parseList(text) : undefined));
export const PAIRS = fromText((text) => {
  const pairs = parsePairs(text);
  return pairs.length > 0 && pairs.every(([, value]) => value !== undefined) ? Object.fromEntries(pairs) : undefined;
});

export function choice(choices: readonly string[]): Form {
  return fromText((text) => parseChoice(text, choices));
}

export function nested(forms: Readonly<Record<string, Form>>): Form {
  return (value) => converted(value, forms);
}

/** Applies each option's converter from `forms`. Returns a copy, or `options` itself when no value has changed. */
export function converted<T>(options: T, forms: Readonly<Record<string, Form>>): T {
  if (typeof options !== 'object') return options;
  let result: T = options;
  for (const key in options) {
    const given = options[key];
    const value = Object.hasOwn(forms, key) ? forms[key]?.(given) : given;
    if (!Object.is(value, given)) result = { ...result, [key]: value };
  }
  return result;
}

/** Like converted(), but throws ERR_ARGUMENT_INVALID for an unknown option that has a value. */
export function readOptions<T>(method: string, options: T, forms: Readonly<Record<string, Form>>): T {
  if (options === undefined) return options;
  if (typeof options !== 'object' || options === null) throw refusal(method, 'options: expected an object', forms);
  for (const key in options)
    if (!Object.hasOwn(forms, key) && Object.hasOwn(options, key) && options[key] !== undefined)
      throw refusal(method, unknownKeys('', defined(options), Object.keys(forms)).join('; '), forms);
  return converted(options, forms);
}

/** The options that have a value, for spreading over defaults. */
export function defined<T extends object>(options: T | undefined): Partial<Resolved<T>> {
  return Object.fromEntries(Object.entries(options ?? {}).filter(([, value]) => value !== undefined)) as never;
}

/** Maps each of these option names to AS_IS, the converter that leaves a value unchanged. */
export function asIs(names: readonly string[]): Record<string, Form> {
  return Object.fromEntries(names.map((name) => [name, AS_IS]));
}

function fromText(parse: (text: string) => unknown): Form {
  return (value) => (typeof value === 'string' ? (parse(value) ?? value) : value);
}

function refusal(method: string, problem: string, forms: object): Error {
  const known = Object.keys(forms);
  return invalidArgument(`${problem}${known.length > 8 ? ` (in ${method})` : ` (${method} has ${known.join(', ')})`}`);
}

import { ByteReader } from '../../../core/util/byte-reader.ts';
import { ByteWriter } from '../../../core/util/byte-writer.ts';
import { bytesOf, latin1, textOf } from '../../../core/util/bytes.ts';

/** The ways in which the answers of many members are combined into one. */
export const COMBINE = {
  /** How many members have given each answer. */
  count: 0,
  /** The sum, the smallest and the largest of numbers. */
  sum: 1,
  /** The largest numbers, and who has given them. */
  top: 2,
  /** The first answers to arrive that are not empty. */
  first: 3,
} as const;

interface Combination {
  /** A value of COMBINE. */
  readonly kind: number;
  /** Maximum number of answers that are kept, for `top` and `first`. */
  readonly limit: number;
}

/** One of several answers that were combined. */
export interface Answer {
  /** The number of members that gave this answer. Always 1, except with `count`. */
  readonly members: number;
  /** The names of some of those members. */
  readonly names: readonly string[];
  readonly data: Uint8Array;
}

export const LIMIT_MAX = 100;
/** The maximum number of distinct answers that a `count` keeps. */
const ANSWERS_MAX = 64;
const ANSWER_NAMES_MAX = 8;
/** The maximum size of a combined answer, bytes. Answers that do not fit are dropped from the end. */
export const COMBINED_BYTES_MAX = 60_000;
const NUMBERS = 3;
const HEAD_BYTES = 9;

/** Converts one member's answer to an aggregate. undefined when a number is required and the answer is not one. */
export function combinedOf({ kind }: Combination, name: string, data: Uint8Array): Uint8Array | undefined {
  if (kind === COMBINE.first && data.length === 0) return new Uint8Array(0);
  if (kind === COMBINE.count || kind === COMBINE.first) return encodeAnswers([{ members: 1, names: [name], data }]);
  const text = textOf(data).trim();
  const value = text === '' ? Number.NaN : Number(text);
  if (!Number.isFinite(value)) return undefined;
  if (kind === COMBINE.sum) return new Uint8Array(Float64Array.of(value, value, value).buffer);
  return encodeAnswers([{ members: 1, names: [name], data: bytesOf(String(value)) }]);
}

/** Merges two combined answers. Malformed bytes count as no answer. */
export function combine(combination: Combination, a: Uint8Array, b: Uint8Array): Uint8Array {
  if (a.length === 0 || b.length === 0) return a.length === 0 ? b : a;
  const { kind, limit } = combination;
  if (kind === COMBINE.sum) {
    const [first, second] = [numbersOf(a), numbersOf(b)];
    if (first === undefined || second === undefined) return first ? a : b;
    const [sum, least, most] = first;
    const both = [sum + second[0], Math.min(least, second[1]), Math.max(most, second[2])];
    return new Uint8Array(Float64Array.from(both).buffer);
  }
  const answers = [...answersOf(a), ...answersOf(b)];
  if (kind === COMBINE.count) return encodeAnswers(counted(answers).slice(0, ANSWERS_MAX));
  if (kind === COMBINE.top) answers.sort((one, other) => numberOf(other) - numberOf(one));
  return encodeAnswers(answers.slice(0, Math.min(limit, LIMIT_MAX)));
}

/**
 * True when this combined answer could have come from the given number of members. Without the check, a member that
 * combines answers could claim any number of answers.
 */
export function isPlausible({ kind }: Combination, combined: Uint8Array, members: number): boolean {
  if (combined.length === 0) return true;
  if (kind === COMBINE.sum) return numbersOf(combined) !== undefined;
  const answers = answersOf(combined);
  const isNumeric = kind !== COMBINE.top || answers.every((one) => Number.isFinite(numberOf(one)));
  return isNumeric && answers.reduce((sum, one) => sum + one.members, 0) <= members;
}

/**
 * Decodes a combined numeric answer into its sum, its smallest and its largest number. Returns undefined unless the
 * bytes hold three finite numbers.
 */
export function numbersOf(bytes: Uint8Array): readonly [number, number, number] | undefined {
  if (bytes.length !== 8 * NUMBERS) return undefined;
  const [sum = 0, least = 0, most = 0] = new Float64Array(bytes.slice().buffer);
  return Number.isFinite(sum + least + most) ? [sum, least, most] : undefined;
}

export function numberOf({ data }: Answer): number {
  return Number(textOf(data));
}

/**
 * Decodes a list of answers, and stops at the first malformed one. Each answer has this form:
 *
 *   members u32 | number of names u8 | length of the data u32 | data | for each name: length u16 | name
 */
export function answersOf(bytes: Uint8Array): Answer[] {
  const input = new ByteReader(bytes);
  const answers: Answer[] = [];
  while (input.left > 0) {
    const [members, count] = [input.u32(), input.u8()];
    const data = input.bytes(input.u32());
    const names: string[] = [];
    while (names.length < count && input.left >= 2) names.push(input.text());
    if (input.ok) answers.push({ members, names, data });
  }
  return answers;
}

/** Merges equal answers, and sorts the most frequent first. */
function counted(answers: readonly Answer[]): Answer[] {
  const byText = new Map<string, Answer>();
  for (const answer of answers) {
    const key = latin1(answer.data);
    const known = byText.get(key);
    const members = answer.members + (known?.members ?? 0);
    const names = [...(known?.names ?? []), ...answer.names].slice(0, ANSWER_NAMES_MAX);
    byText.set(key, { members, names, data: answer.data });
  }
  return [...byText.values()].sort((a, b) => b.members - a.members);
}

function encodeAnswers(answers: readonly Answer[]): Uint8Array {
  const fitting: { readonly answer: Answer; readonly names: readonly Uint8Array[] }[] = [];
  let length = 0;
  for (const answer of answers) {
    const names = answer.names.map(bytesOf);
    const bytes = names.reduce((sum, name) => sum + 2 + name.length, HEAD_BYTES + answer.data.length);
    if (length + bytes > COMBINED_BYTES_MAX) break;
    length += bytes;
    fitting.push({ answer, names });
  }
  const out = new ByteWriter(length);
  for (const { answer, names } of fitting) {
    out.u32(answer.members).u8(names.length).u32(answer.data.length).bytes(answer.data);
    for (const name of names) out.text(name);
  }
  return out.finish();
}

/**
 * The kinds of request that travel over the tree. `program` is for the program's handler, `members` asks for a digest
 * of the member list, and `message` asks whether all parts of a long message have arrived. The engine's thread answers
 * the last two.
 */
export const ASKED = { program: 0, members: 1, message: 2 } as const;
/** After the id in a request of the kind `message`, this asks whether the part with that id has arrived. */
export const ASKED_PART = '?';

/** A request that is broadcast over the tree. Encoded as: kind (COMBINE) u8 | limit u16 | requestKind u8 | text. */
export interface TreeRequest extends Combination {
  /** A value of ASKED. */
  readonly requestKind: number;
  readonly text: Uint8Array;
}

const HEADER_BYTES = 4;

export function encodeRequest({ kind, limit, requestKind, text }: TreeRequest): Uint8Array {
  return new ByteWriter(HEADER_BYTES + text.length).u8(kind).u16(limit).u8(requestKind).bytes(text).finish();
}

export function parseRequest(data: Uint8Array): TreeRequest | undefined {
  const input = new ByteReader(data);
  const request = { kind: input.u8(), limit: input.u16(), requestKind: input.u8(), text: input.rest() };
  return input.ok ? request : undefined;
}

/** The maximum number of names of silent members in a tally. */
export const NAMES_MAX = 16;
export const NO_NAMES: readonly string[] = [];
export const NO_ANSWER: Uint8Array = new Uint8Array(0);

/** How many members have a message, or have answered a request. */
export interface Tally {
  readonly delivered: number;
  /** Number of members that lack support for acks or, in the case of a request, have no answer to give. */
  readonly unconfirmed: number;
  readonly silent: number;
  /** Names of some of the silent members. */
  readonly names: readonly string[];
  /** What the members have answered, combined; empty when nothing was asked. */
  readonly answer: Uint8Array;
}

/** Gives all tallies one shape, because a second one makes V8 compile the path of a report again. */
function tallyOf(delivered: number, unconfirmed: number, silent: number, names = NO_NAMES, answer = NO_ANSWER): Tally {
  return { delivered, unconfirmed, silent, names, answer };
}

export const NOBODY: Tally = tallyOf(0, 0, 0);
export const UNCONFIRMED: Tally = tallyOf(0, 1, 0);
export const DELIVERED: Tally = tallyOf(1, 0, 0);

/** Creates a tally of `count` silent members. `names` may name only some of them. */
export function silentTally(count: number, ...names: readonly string[]): Tally {
  return tallyOf(0, 0, count, names);
}

export function membersOf({ delivered, unconfirmed, silent }: Tally): number {
  return delivered + unconfirmed + silent;
}

export function sumOf(a: Tally, b: Tally, combination: Combination | undefined): Tally {
  return tallyOf(
    a.delivered + b.delivered,
    a.unconfirmed + b.unconfirmed,
    a.silent + b.silent,
    b.names.length === 0 ? a.names : a.names.concat(b.names).slice(0, NAMES_MAX),
    combination === undefined ? NO_ANSWER : combine(combination, a.answer, b.answer),
  );
}

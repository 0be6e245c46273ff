import { bytesOf, isWellFormed } from '../../core/util/bytes.ts';
import { invalidArgument } from '../../core/util/error-helpers.ts';
import { HearsayError } from '../../core/util/errors.ts';
import { unknownKeys } from '../../core/util/misspelling.ts';
import { isIntegerWithin } from '../../core/util/numbers.ts';
import { AS_IS, converted, type Forms, NUMBER } from '../../core/util/options.ts';
import { META_BYTES_MAX } from '../../core/wire/constants.ts';
import { encodeFrame, TOPIC_BYTES_MAX } from '../../features/layers/topics/frame.ts';
import type { Member } from '../members/member.ts';
import { dataProblem, isAbortSignal, isRecord, parseKey, parseTags, seedProblems } from './checks.ts';
import { invalidValue } from './describe.ts';

/**
 * Checks the arguments of a cluster's methods. Each function throws ERR_ARGUMENT_INVALID, which names the
 * argument.
 */

const MS_MAX = 2 ** 31 - 1;

/** Validates a message or metadata, and returns it as bytes. */
export function dataArgument(field: string, data: unknown): Uint8Array {
  const problem = dataProblem(field, data);
  if (problem !== undefined) throw invalidArgument(problem);
  return typeof data === 'string' ? bytesOf(data) : (data as Uint8Array);
}

export function topicArgument(topic: unknown): string {
  // Most topics are ASCII, and need no encoding for this check.
  if (typeof topic === 'string' && topic.length <= TOPIC_BYTES_MAX && isAscii(topic)) return topic;
  const isText = isWellFormed(topic) && topic !== '';
  if (isText && bytesOf(topic).length <= TOPIC_BYTES_MAX) return topic;
  throw invalidArgument(invalidValue('topic', topic, `a text of 1 to ${TOPIC_BYTES_MAX} bytes`));
}

/** False for ''. This runs for each message, and a regular expression takes several times as long. */
function isAscii(text: string): boolean {
  for (let i = 0; i < text.length; i++) if (text.charCodeAt(i) > 127) return false;
  return text !== '';
}

const NO_BYTES = new Uint8Array(0);
/** Most messages of a burst have the same topic. */
let lastHead: { readonly topic: unknown; readonly bytes: Uint8Array } = { topic: undefined, bytes: NO_BYTES };

/** What precedes the data of a message with this topic; nothing without a topic. Do not change the bytes. */
export function topicHeadArgument(topic: unknown): Uint8Array {
  if (topic !== lastHead.topic) lastHead = { topic, bytes: framedArgument('data', NO_BYTES, topic) };
  return lastHead.bytes;
}

/** The bytes of a message or request, preceded by its topic if it has one. */
export function framedArgument(field: string, data: unknown, topic: unknown): Uint8Array {
  const bytes = dataArgument(field, data);
  return topic === undefined ? bytes : encodeFrame(topicArgument(topic), bytes);
}

/** Encodes tags as metadata. Throws ERR_META_TOO_LARGE. */
export function tagsArgument(tags: unknown): Uint8Array {
  const meta = parseTags(tags);
  if (typeof meta === 'string') throw invalidArgument(meta);
  if (meta.length <= META_BYTES_MAX) return meta;
  throw new HearsayError(
    'ERR_META_TOO_LARGE',
    `tags: expected at most ${META_BYTES_MAX} bytes with their names, got ${meta.length}`,
  );
}

/** Returns the name or address of a target, which may be a Member, a name or an "ip:port". */
export function targetArgument(field: string, target: unknown): string {
  const name = isRecord(target) ? target['name'] : target;
  if (!isWellFormed(name) || name === '')
    throw invalidArgument(invalidValue(field, target, 'a member, its name or its "ip:port"'));
  return name;
}

/** Validates a list of targets, and returns the name or address of each (see targetArgument()). */
export function targetsArgument(field: string, targets: unknown): string[] {
  if (!Array.isArray(targets)) throw invalidArgument(invalidValue(field, targets, 'an array of members or names'));
  return targets.map((target, i) => targetArgument(`${field}[${i}]`, target));
}

export function functionArgument<T>(field: string, value: T): T {
  if (value === undefined || typeof value === 'function') return value;
  throw invalidArgument(invalidValue(field, value, 'a function, or undefined'));
}

/** Validates a list of seeds, which must not be empty, and returns a copy. */
export function seedsArgument(seeds: unknown): readonly string[] {
  const problems = seedProblems(seeds);
  if (Array.isArray(seeds) && seeds.length === 0)
    problems.push(invalidValue('seeds', seeds, 'at least one "host:port"'));
  if (problems.length > 0) throw invalidArgument(problems.join('; '));
  return [...(seeds as string[])];
}

/** Validates a duration in whole ms. Returns `fallback` when the value is undefined. */
export function msArgument(field: string, value: unknown, fallback: number): number {
  if (value === undefined) return fallback;
  if (isIntegerWithin(value, 0, MS_MAX)) return value;
  throw invalidArgument(invalidValue(field, value, `a whole number of ms from 0 to ${MS_MAX}`));
}

export function booleanArgument(field: string, value: unknown, fallback: boolean): boolean {
  if (value === undefined || typeof value === 'boolean') return value ?? fallback;
  throw invalidArgument(invalidValue(field, value, 'true or false'));
}

export function signalArgument(field: string, signal: unknown): AbortSignal | undefined {
  if (signal === undefined || isAbortSignal(signal)) return signal;
  throw invalidArgument(invalidValue(field, signal, 'an AbortSignal'));
}

/** Validates the options of events(). */
export function eventsArguments(options: unknown): {
  readonly signal: AbortSignal | undefined;
  readonly capacity: number;
} {
  const { signal, capacity = Number.MAX_SAFE_INTEGER } = optionsArgument(options, { signal: AS_IS, capacity: NUMBER });
  if (!isIntegerWithin(capacity, 1, Number.MAX_SAFE_INTEGER)) {
    throw invalidArgument(`capacity: expected a whole number from 1 up, got ${String(capacity)}`);
  }
  return { signal: signalArgument('signal', signal), capacity };
}

/** Checks the last argument of a method: an object with these keys and no others. */
export function optionsArgument<K extends string>(
  options: unknown,
  forms: Forms<Record<K, unknown>>,
): Readonly<Partial<Record<K, unknown>>> {
  if (!isRecord(options))
    throw invalidArgument(invalidValue('options', options, `an object with ${Object.keys(forms).join(', ')}`));
  // This runs for each message, so valid options cost no allocation.
  for (const key in options)
    if (!Object.hasOwn(forms, key) && Object.hasOwn(options, key))
      throw invalidArgument(unknownKeys('', options, Object.keys(forms)).join('; '));
  return converted(options, forms) as Readonly<Partial<Record<K, unknown>>>;
}

/** The bytes of an encryption key. Throws ERR_KEY_INVALID. */
export function keyArgument(key: unknown): Uint8Array {
  const parsed = parseKey(key);
  if (typeof parsed === 'string') throw new HearsayError('ERR_KEY_INVALID', `key: ${parsed}`);
  return parsed;
}

interface Members {
  member(name: string): Member | undefined;
  members(options: { readonly all: boolean }): readonly Member[];
}

/** The name of a member that is given as an object, a name or an address. */
export function nameArgument(cluster: Members, field: string, member: Member | string): string {
  const target = targetArgument(field, member);
  const found = cluster.member(target) ?? cluster.members({ all: true }).find(({ address }) => address === target);
  return found?.name ?? target;
}

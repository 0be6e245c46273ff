import { invalidArgument } from '../../../core/util/error-helpers.ts';
import { isIntegerWithin } from '../../../core/util/numbers.ts';
import { AS_IS, MS, NUMBER } from '../../../core/util/options.ts';
import {
  ASKED,
  answersOf,
  COMBINE,
  LIMIT_MAX,
  numberOf,
  numbersOf,
  type Tally,
} from '../../../features/layers/broadcast/combine.ts';
import type { TreeAskRequest } from '../../../features/layers/broadcast/index.ts';
import { framedArgument, msArgument, optionsArgument } from '../../input/arguments.ts';
import { invalidValue } from '../../input/describe.ts';
import type { TopicOptions } from '../topics/topics.ts';

const TIMEOUT_MS = 5000;
const LIMIT_DEFAULT = 10;

/** How the answers of all members become one. @useDeclaredType */
export type Combine = keyof typeof COMBINE;

/** Options of an `ask()` to all members, whose answers are aggregated. */
export interface CombineOptions<C extends Combine = Combine> extends TopicOptions {
  /**
   * How the answers are combined. `count` counts how many members have given each answer. `sum` adds numeric answers.
   * `top` keeps the largest numbers. `first` keeps the first answers that are not empty.
   */
  readonly combine: C;
  /** Maximum number of answers of `top` and `first`, up to 100. Default 10. */
  readonly limit?: number | undefined;
  /** How long members have to answer, ms. Default 5000, at most 8000. */
  readonly timeoutMs?: number | undefined;
}

/** How many members did and did not answer an `ask()` to all members. */
export interface Turnout {
  /** Members whose answer is in the result. */
  readonly answered: number;
  /** Members that did not answer in time. */
  readonly silent: number;
  /** Members that accept no requests, or whose answer could not be used. */
  readonly unable: number;
  /** Names of silent members, at most 16. */
  readonly silentNames: readonly string[];
}

/** The result type of an `ask()` to all members, for each value of the option `combine`. */
export interface Combined {
  /** The distinct answers, the most frequent first. At most 64 are listed, each with the names of up to 8 members. */
  readonly count: Turnout & {
    readonly answers: readonly {
      readonly data: Uint8Array;
      readonly members: number;
      readonly names: readonly string[];
    }[];
  };
  /** The sum, minimum and maximum of the numbers. */
  readonly sum: Turnout & { readonly sum: number; readonly least: number; readonly most: number };
  /** The largest numbers, with their members. */
  readonly top: Turnout & { readonly top: readonly { readonly name: string; readonly value: number }[] };
  /** The first answers that are not empty, by member name. */
  readonly first: Turnout & { readonly answers: ReadonlyMap<string, Uint8Array> };
}

/** Validates the options of an `ask()` to all members, and builds its request. Throws ERR_ARGUMENT_INVALID. */
export function combineArguments(request: unknown, options: CombineOptions): TreeAskRequest {
  const {
    combine,
    limit = LIMIT_DEFAULT,
    timeoutMs,
    topic,
  } = optionsArgument(options, { combine: AS_IS, limit: NUMBER, timeoutMs: MS, topic: AS_IS });
  const text = framedArgument('question', request, topic);
  const kind = Object.hasOwn(COMBINE, combine as string) ? COMBINE[combine as Combine] : undefined;
  if (kind === undefined) throw invalidArgument(invalidValue('combine', combine, Object.keys(COMBINE).join(', ')));
  if (!isIntegerWithin(limit, 1, LIMIT_MAX))
    throw invalidArgument(invalidValue('limit', limit, `a whole number from 1 to ${LIMIT_MAX}`));
  return { kind, limit, requestKind: ASKED.program, text, timeoutMs: msArgument('timeoutMs', timeoutMs, TIMEOUT_MS) };
}

export function combinedAnswer<C extends Combine>(combine: C, tally: Tally): Combined[C] {
  const { delivered, silent, unconfirmed, names, answer } = tally;
  const turnout = { answered: delivered, silent, unable: unconfirmed, silentNames: [...names] };
  const read: { readonly [K in Combine]: () => Combined[K] } = {
    count: () => ({ ...turnout, answers: answersOf(answer).map((one) => ({ ...one, data: one.data.slice() })) }),
    sum: () => {
      const [sum, least, most] = numbersOf(answer) ?? [0, Number.NaN, Number.NaN];
      return { ...turnout, sum, least, most };
    },
    top: () => ({
      ...turnout,
      top: answersOf(answer).map((one) => ({ name: one.names[0] ?? '', value: numberOf(one) })),
    }),
    first: () => ({
      ...turnout,
      answers: new Map(answersOf(answer).map(({ names: [name = ''], data }) => [name, data.slice()])),
    }),
  };
  return read[combine]();
}

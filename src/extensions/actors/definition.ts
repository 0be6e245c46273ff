import { invalidArgument } from '../../core/util/error-helpers.ts';
import { unknownKeys } from '../../core/util/misspelling.ts';
import { isIntegerWithin } from '../../core/util/numbers.ts';
import { AS_IS, converted, MS, NUMBER } from '../../core/util/options.ts';
import { type ActorStore, keepsAlarms, TIMEOUT_MS } from './store.ts';
import type { ActorsOptions, AlarmContext } from './types.ts';

const MAILBOX = 1024;
const COUNT = 256;
const STORED_IDLE_MS = 300_000;
const INT32_MAX = 2 ** 31 - 1;
/** Names that a method cannot have, because `await` and JSON.stringify() look for them on a stub. */
export const RESERVED_METHODS: readonly string[] = ['then', 'toJSON'];

const FORMS = {
  ...{ init: AS_IS, methods: AS_IS, alarm: AS_IS, store: AS_IS, migrate: AS_IS, onLoss: AS_IS },
  ...{ version: NUMBER, mailbox: NUMBER, count: NUMBER, quorum: NUMBER, alarmConcurrency: NUMBER },
  ...{ idleMs: MS, timeoutMs: MS, takeoverMs: MS, minUptimeMs: MS },
};

export type Method = (this: AlarmContext, state: unknown, ...args: unknown[]) => unknown;

/**
 * The validated options of a host. The options that are only passed on to cluster.shards() are validated there instead.
 */
export interface Definition {
  readonly name: string;
  readonly init: (key: string) => unknown;
  readonly methods: ReadonlyMap<string, Method>;
  readonly alarm: Method | undefined;
  /** The reason why these actors cannot have alarms, if there is one. */
  readonly alarmProblem: string | undefined;
  readonly alarmConcurrency: number | undefined;
  readonly store: ActorStore | undefined;
  readonly version: number;
  readonly migrate: ((state: unknown, version: number) => unknown) | undefined;
  readonly onLoss: ((key: string, state: unknown) => unknown) | undefined;
  readonly idleMs: number;
  readonly timeoutMs: number;
  readonly mailbox: number;
  readonly placement: { count: number; quorum?: number; takeoverMs?: number; minUptimeMs?: number };
}

/** Throws ERR_ARGUMENT_INVALID, which lists every problem. */
export function definitionOf(name: string, given: ActorsOptions<unknown, unknown>): Definition {
  if (typeof given !== 'object' || given === null)
    throw invalidArgument('actors: expected options with `init` and `methods`');
  const { init, alarm, store, migrate, onLoss, ...options } = converted(given, FORMS);
  const { version = 1, mailbox = MAILBOX, timeoutMs = TIMEOUT_MS, idleMs = store ? STORED_IDLE_MS : 0 } = options;
  const { count = COUNT, quorum, minUptimeMs, takeoverMs } = options;
  const { alarmConcurrency } = options;
  const methods = new Map(Object.entries(Object(options.methods)) as [string, Method][]);
  const problems = unknownKeys('', { ...given }, Object.keys(FORMS));
  const expect = (isValid: boolean, field: string, expected: string): void => {
    if (!isValid) problems.push(`${field}: expected ${expected}`);
  };
  expect(typeof init === 'function', 'init', 'a function');
  expect(methods.size > 0, 'methods', 'an object with functions as its own properties');
  for (const [field, method] of methods) {
    expect(typeof method === 'function', `methods.${field}`, 'a function');
    expect(!RESERVED_METHODS.includes(field), `methods.${field}`, 'another name, because JavaScript calls this one');
  }
  for (const [field, callback] of Object.entries({ alarm, migrate, onLoss }))
    expect(callback === undefined || typeof callback === 'function', field, 'a function');
  const isStore = [store?.acquire, store?.load, store?.commit].every((operation) => typeof operation === 'function');
  expect(store === undefined || isStore, 'store', 'a store, such as postgresStore(pool)');
  for (const [field, value] of Object.entries({ version, mailbox, timeoutMs, alarmConcurrency }))
    expect(value === undefined || isIntegerWithin(value, 1, INT32_MAX), field, `a whole number from 1 to ${INT32_MAX}`);
  expect(isIntegerWithin(idleMs, 0, INT32_MAX), 'idleMs', `a whole number from 0 to ${INT32_MAX}`);
  if (problems.length > 0) throw invalidArgument(`actors: ${problems.join('; ')}`);
  const placement = { count, quorum, takeoverMs, minUptimeMs } as Definition['placement'];
  const alarms = { alarm: alarm as Method | undefined, alarmProblem: alarmProblemOf(alarm, store), alarmConcurrency };
  return { name, init, methods, ...alarms, store, version, migrate, onLoss, idleMs, timeoutMs, mailbox, placement };
}

function alarmProblemOf(handler: unknown, store: ActorStore | undefined): string | undefined {
  if (!handler) return 'alarms need the option `alarm`, their handler';
  if (store && !keepsAlarms(store)) return 'alarms need a store with loadActor(), commitActors() and nextAlarms()';
  return undefined;
}

/** hearsay/actors: an object for each key, with typed methods and state that can survive a crash. */

import type { ShardCallOptions, Shards } from '../index.ts';
import { ACTOR_HOOKS } from '../util/actor-hooks.ts';
import { BoundedMap } from '../util/bounded-map.ts';
import { invalidArgument } from '../util/error-helpers.ts';
import { errorMessage } from '../util/error-message.ts';
import { HearsayError } from '../util/errors.ts';
import { unknownKeys } from '../util/misspelling.ts';
import { converted, MS } from '../util/options.ts';
import { currentChain, outputGate } from './chain.ts';
import { definitionOf, RESERVED_METHODS } from './definition.ts';
import { type ActorsCluster, hostActors } from './host.ts';
import type { ActorCallOptions, ActorStub, ActorsOptions } from './types.ts';
import { decodeAnswer, encodeRequest, Refusal } from './wire.ts';

export { type MemoryStoreOptions, memoryStore } from './memory-store.ts';
export { type PostgresPool, postgresStore } from './postgres-store.ts';
export type { ActorStore, StateChanges, StoredState } from './store.ts';
export type { ActorCallOptions, ActorContext, ActorMethods, ActorStub, ActorsOptions } from './types.ts';

/** Above the limit of a method and that of a commit together, so the caller hears which one has hung. */
const CALL_TIMEOUT_MS = 10_000;

/** The actors of one name. */
export interface Actors<Methods> {
  /** The shards that hold them, for `ready()`, `settled()`, `status()` and `drain()`. */
  readonly shards: Shards;
  /** The stub of an actor. Any string of up to 1,024 characters is a key. It makes no call by itself. */
  get(key: string, options?: ActorCallOptions): ActorStub<Methods>;
}

/**
 * Hosts the actors of a name, and calls them (docs/actors.md). Throws ERR_ARGUMENT_INVALID.
 *
 * ```ts
 * const carts = actors(cluster, 'carts', {
 *   init: () => ({ items: [] as string[] }),
 *   methods: { add: (cart, item: string) => cart.items.push(item) },
 * });
 * const count = await carts.get('user-17').add('apple');
 * ```
 */
export function actors<State extends object, Methods>(
  cluster: ActorsCluster,
  name: string,
  options: ActorsOptions<State, Methods>,
): Actors<Methods>;
/** Only calls them: `actors<typeof methods>(cluster, 'carts')`. */
export function actors<Methods>(cluster: ActorsCluster, name: string): Actors<Methods>;
export function actors(cluster: ActorsCluster, name: string, options?: unknown): Actors<unknown> {
  if (typeof cluster?.shards !== 'function') throw invalidArgument('cluster: expected a started Cluster');
  const shards =
    options === undefined
      ? cluster.shards(name)
      : hostActors(cluster, definitionOf(name, options as ActorsOptions<unknown, unknown>));
  return { shards, get: (key, given) => new Proxy({ shards, key, limits: limitsOf(given) }, STUB) };
}

interface Limits {
  readonly timeoutMs: number;
  readonly signal?: AbortSignal | undefined;
}

interface Target {
  readonly shards: Shards;
  readonly key: string;
  readonly limits: Limits;
}

const STUB: ProxyHandler<Target> = {
  get: (target, method) =>
    typeof method === 'string' && !RESERVED_METHODS.includes(method)
      ? (...args: unknown[]) => call(target, method, args)
      : undefined,
};

const DEFAULT_LIMITS: Limits = { timeoutMs: CALL_TIMEOUT_MS };
/** By method. ask() checks frozen options only once. */
const defaultOptions = new BoundedMap<string, ShardCallOptions>(1024);

function limitsOf(options: ActorCallOptions | undefined): Limits {
  if (options === undefined) return DEFAULT_LIMITS;
  if (typeof options !== 'object' || options === null) throw invalidArgument('options: expected an object');
  const problems = unknownKeys('', { ...options }, ['timeoutMs', 'signal']);
  if (problems.length > 0) throw invalidArgument(problems.join('; '));
  const { timeoutMs = CALL_TIMEOUT_MS, signal } = converted(options, { timeoutMs: MS });
  return { timeoutMs, signal };
}

function askOptions(limits: Limits, method: string): ShardCallOptions {
  const known = limits === DEFAULT_LIMITS && defaultOptions.get(method);
  if (known) return known;
  const options = { ...limits, headers: Object.freeze({ method }), [ACTOR_HOOKS]: true };
  if (limits === DEFAULT_LIMITS) defaultOptions.set(method, Object.freeze(options));
  return options;
}

function call({ shards, key, limits }: Target, method: string, args: unknown[]): Promise<unknown> {
  // Optional parameters at the end may be passed as undefined.
  while (args.length > 0 && args.at(-1) === undefined) args.pop();
  let request: string;
  try {
    request = encodeRequest({ method, args, timeoutMs: limits.timeoutMs, chain: currentChain() });
  } catch (error) {
    return Promise.reject(invalidArgument(`${shards.name}.${method}(): the call did not run: ${errorMessage(error)}`));
  }
  const options = askOptions(limits, method);
  const asking =
    outputGate()?.then(
      () => shards.ask(key, request, options),
      (reason) => shards.ask(key, request, { ...options, signal: AbortSignal.abort(reason) }),
    ) ?? shards.ask(key, request, options);
  return asking.then((text: unknown) => {
    const answer = decodeAnswer(text as string);
    if (answer instanceof Refusal) throw new HearsayError(answer.code, `${shards.name}.${method}(): ${answer.message}`);
    return answer[0];
  });
}

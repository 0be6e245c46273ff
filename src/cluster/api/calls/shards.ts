import { ACTOR_HOOKS, type CallHooks } from '../../../core/util/actor-hooks.ts';
import { bytesOf } from '../../../core/util/bytes.ts';
import type { Clock } from '../../../core/util/clock.ts';
import { whenAborted } from '../../../core/util/deadline.ts';
import { invalidArgument } from '../../../core/util/error-helpers.ts';
import { HearsayError } from '../../../core/util/errors.ts';
import { AS_IS, MS } from '../../../core/util/options.ts';
import type { CallSettings } from '../../../features/shards/caller.ts';
import type { Group } from '../../../features/shards/group.ts';
import { shardOfKey } from '../../../features/shards/hosts.ts';
import {
  areHeaders,
  CALL_HEADERS_BYTES_MAX,
  KEY_LENGTH_MAX,
  SHARD_CALL_BYTES_MAX,
  temporaryBytesOf,
} from '../../../features/shards/messages.ts';
import { surveyStatus } from '../../../features/shards/status.ts';
import type { CallHeaders, Drained, ShardsStatus } from '../../../features/shards/types.ts';
import { Wait } from '../../../features/shards/wait.ts';
import { stopped } from '../../bridge/abort.ts';
import { dataArgument, msArgument, optionsArgument, signalArgument } from '../../input/arguments.ts';
import { invalidValue } from '../../input/describe.ts';

export const SHARD_COUNT_DEFAULT = 256;
const CALL_TIMEOUT_MS = 5000;
const CALL_FORMS = { timeoutMs: MS, signal: AS_IS, headers: AS_IS };
const DEFAULT_SETTINGS: CallSettings = {
  timeoutMs: CALL_TIMEOUT_MS,
  signal: undefined,
  headers: undefined,
  hooks: undefined,
};
const frozenSettings = new WeakMap<object, CallSettings>();

/** Options of a call to a shard or a singleton. */
export interface ShardCallOptions {
  /** How long to look for the owner and to wait for its answer, ms; 0 = no limit. Default 5000. */
  readonly timeoutMs?: number | undefined;
  /** Stops waiting: with ERR_ABORTED if the call did not run, and otherwise with ERR_OUTCOME_UNKNOWN. */
  readonly signal?: AbortSignal | undefined;
  /** Metadata for `answer` and the owner's interceptors. The headers may be left out if the owner has just joined. */
  readonly headers?: CallHeaders | undefined;
}

/** Timers that follow virtual time in the simulator. */
export type ShardClock = Pick<Clock, 'now' | 'after'>;

/** What shards and singletons have in common. */
abstract class Owned {
  /** The name that it was opened with. */
  readonly name: string;
  /** The node's clock. Use it in your callbacks instead of real timers, so that they also work in the simulator. */
  readonly clock: ShardClock;
  protected readonly group: Group;

  /** @internal */
  constructor(group: Group) {
    this.name = group.context.name;
    this.clock = group.context.clock;
    this.group = group;
  }

  /**
   * Resolves when all hosts agree on the list of hosts, and each shard is open only on the host that should own it. Do
   * not use it as a readiness check: it waits for the quorum, so it would block a deploy that starts hosts one by one.
   * Use ready() for that. Rejects with ERR_ABORTED or ERR_CLUSTER_STOPPED, and with ERR_CONFIG_INVALID on a host whose
   * `count` or `store` differs from that of the oldest host.
   */
  settled(options: { readonly signal?: AbortSignal | undefined } = {}): Promise<void> {
    return this.#until('settled', options);
  }

  /**
   * The readiness check of a host. Resolves when the other hosts know this one and it has opened its shards. With fewer
   * hosts than the quorum it resolves without shards, so that the next host can start. It warns after 10 s, and rejects
   * with the same errors as settled().
   */
  ready(options: { readonly signal?: AbortSignal | undefined } = {}): Promise<void> {
    return this.#until('ready', options);
  }

  async #until(goal: 'settled' | 'ready', options: unknown): Promise<void> {
    const signal = signalArgument('signal', optionsArgument(options, { signal: AS_IS }).signal);
    const reached = new Promise<void>((resolve, reject) => {
      const wait = new Wait(this.group, goal);
      const abort = (): void => {
        const message = `${this.name}: ${goal}() was aborted${wait.obstacle ? ` while it waited for ${wait.obstacle}` : ''}`;
        reject(new HearsayError('ERR_ABORTED', message, { cause: signal?.reason }));
      };
      if (signal?.aborted) return abort();
      const forget = signal && whenAborted(signal, abort);
      void wait.run(signal).then(resolve, reject).then(forget);
    });
    return this.group.context.clock.during(reached);
  }

  /**
   * Hands this host's shards to other hosts, and takes none afterwards. The member can still make calls.
   * cluster.leave() does this first.
   *
   * Shards that have not moved are dropped when no other host is left, or after `timeoutMs` (0 = no limit). Without
   * `timeoutMs`, they are dropped once no shard has moved for 30 s.
   */
  async drain(options: { readonly timeoutMs?: number | undefined } = {}): Promise<Drained> {
    const given = optionsArgument(options, { timeoutMs: MS }).timeoutMs;
    const timeoutMs = given === undefined ? undefined : msArgument('timeoutMs', given, 0);
    const { context, host } = running(this.group);
    return host ? context.clock.during(host.drain(timeoutMs)) : { handedOver: 0, dropped: 0 };
  }

  /** Asks all hosts which shards they have and which are moving. */
  async status(): Promise<ShardsStatus> {
    const { context } = running(this.group);
    return context.clock.during(surveyStatus(context));
  }
}

/**
 * State that is keyed by user, room or device, and lives on one process at a time (docs/shards.md).
 *
 * ```js
 * const carts = cluster.shards('carts', { gain: () => new Map(), answer: (shard, { key }) => shard.get(key) });
 * const reply = await carts.ask('user-17');
 * ```
 */
export class Shards extends Owned {
  readonly #count: number;

  /** @internal Created by Cluster.shards(). */
  constructor(group: Group, count: number) {
    super(group);
    this.#count = count;
  }

  /**
   * Calls `answer` at the owner of a key, with at most 1 MiB. The call runs at most once. Rejects with
   * ERR_SHARD_UNAVAILABLE (it did not run), ERR_OUTCOME_UNKNOWN (it may have run) or ERR_ANSWER_FAILED,
   * whose `cause` is the owner's exception.
   */
  ask(key: string, data: Uint8Array | string = '', options?: ShardCallOptions): Promise<Uint8Array> {
    return ask(this.group, key, data, options) as Promise<Uint8Array>;
  }

  /** The id of a key's shard. It is computed with the hosts' shard `count`, or with our own until a host is known. */
  shardOf(key: string): number {
    return shardOfKey(keyArgument(key), this.group.context.hosts.view.count ?? this.#count);
  }
}

/** One shard that lives on the oldest host (docs/shards.md). Created by Cluster.singleton(). */
export class Singleton extends Owned {
  /** Calls `answer` at the owner. It rejects as Shards.ask() does. */
  ask(data: Uint8Array | string = '', options?: ShardCallOptions): Promise<Uint8Array> {
    return ask(this.group, '', data, options) as Promise<Uint8Array>;
  }
}

/** Implements Shards.ask() and Singleton.ask(). It is not async, because that would cost two more promises per call. */
function ask(group: Group, key: unknown, data: unknown, options: unknown): Promise<unknown> {
  try {
    const settings = options === undefined ? DEFAULT_SETTINGS : settingsArgument(options);
    const bytes = typeof data === 'string' ? temporaryBytesOf(data) : dataArgument('data', data);
    if (bytes.length > SHARD_CALL_BYTES_MAX)
      throw new HearsayError(
        'ERR_MESSAGE_TOO_LARGE',
        `data: expected at most ${SHARD_CALL_BYTES_MAX} bytes, got ${bytes.length}`,
      );
    const { caller, context } = running(group);
    const { clock, name, port } = context;
    if (port.interceptors.isEmpty) return clock.during(caller.ask(keyArgument(key), bytes, settings));
    const own = { ...(options as ShardCallOptions | undefined)?.headers };
    const call = { side: 'caller', name, key: keyArgument(key), from: port.node, headers: own } as const;
    // Copy the data, because an interceptor may wait before next(), and the program may reuse its buffer meanwhile.
    const copy = new Uint8Array(bytes);
    const send = (): Promise<unknown> =>
      running(group).caller.ask(call.key, copy, { ...settings, headers: headersArgument(own) });
    return clock.during(port.interceptors.around(call, send));
  } catch (error) {
    return Promise.reject(error);
  }
}

/** Checks and encodes the options of a call. For a frozen options object, the result is cached. */
function settingsArgument(options: unknown): CallSettings {
  const known = frozenSettings.get(options as object);
  if (known) return known;
  const given = optionsArgument(options, CALL_FORMS);
  const settings = {
    timeoutMs: msArgument('timeoutMs', given.timeoutMs, CALL_TIMEOUT_MS),
    signal: signalArgument('signal', given.signal),
    headers: headersArgument(given.headers),
    hooks: (given as { readonly [ACTOR_HOOKS]?: CallHooks })[ACTOR_HOOKS],
  };
  if (Object.isFrozen(options) && Object.isFrozen(given.headers)) frozenSettings.set(options as object, settings);
  return settings;
}

function headersArgument(headers: unknown): Uint8Array | undefined {
  if (headers === undefined) return undefined;
  if (!areHeaders(headers)) throw invalidArgument(invalidValue('headers', headers, 'an object of strings'));
  const json = bytesOf(JSON.stringify(headers));
  if (json.length <= CALL_HEADERS_BYTES_MAX) return json.length > 2 ? json : undefined;
  const problem = `headers: expected at most ${CALL_HEADERS_BYTES_MAX} bytes as JSON, got ${json.length}`;
  throw new HearsayError('ERR_MESSAGE_TOO_LARGE', problem);
}

function keyArgument(key: unknown): string {
  if (typeof key === 'string' && key.length <= KEY_LENGTH_MAX) return key;
  throw invalidArgument(invalidValue('key', key, `a text of at most ${KEY_LENGTH_MAX} characters`));
}

function running(group: Group): Group {
  if (group.context.isStopped) throw stopped();
  return group;
}

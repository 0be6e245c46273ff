import type { Clock } from '../../../core/util/clock.ts';
import { invalidArgument } from '../../../core/util/error-helpers.ts';
import { HearsayError } from '../../../core/util/errors.ts';
import { isIntegerWithin } from '../../../core/util/numbers.ts';
import { AS_IS, BOOLEAN, LIST, MS, NUMBER } from '../../../core/util/options.ts';
import { callLayer, type LayerCaller } from '../../../features/layers/call.ts';
import { PLACE_NUMBERS } from '../../../features/layers/coordinates/coordinates.ts';
import { type Coordinate, DIMENSIONS } from '../../../features/layers/coordinates/vivaldi.ts';
import type { AgedUpdate, Agreement } from '../../../features/layers/reports/reports.ts';
import type { ShardsStatus } from '../../../features/shards/types.ts';
import { type Bridge, layerCallerOf } from '../../bridge/bridge.ts';
import type { SuspicionReport } from '../../bridge/suspicion-report.ts';
import {
  booleanArgument,
  functionArgument,
  msArgument,
  optionsArgument,
  signalArgument,
  targetArgument,
  targetsArgument,
} from '../../input/arguments.ts';
import { describe, invalidValue } from '../../input/describe.ts';
import type { Member } from '../../members/member.ts';
import { roundTripsByName } from '../calls/nearest.ts';
import type { Requests } from '../calls/requests.ts';
import {
  answerOperator,
  type FailureReporter,
  isSuspicionReport,
  type OperatorPort,
  type OperatorRequest,
  type OperatorShards,
} from './operator-requests.ts';
import { isProgramReport, type ProgramReport } from './program-report.ts';

export { type Coordinate, distance } from '../../../features/layers/coordinates/vivaldi.ts';
export type { Agreement } from '../../../features/layers/reports/reports.ts';

const ASK_DEFAULT = 64;
const TIMEOUT_MS = 2000;
/**
 * Number of members that are pruned in one step. The next step follows after the updates about these members have been
 * sent.
 */
const PRUNED_PER_STEP = 32;
const PRUNE_PAUSE_MS = 100;
/**
 * After each step, pruning pauses until the gossip queue is short again, but at most this many times. The limit is
 * needed because other updates may keep the queue full forever.
 */
const PRUNE_PAUSES_MAX = 50;

/** An update that this node has received. */
export interface News {
  /** `broadcast`: sent by a program. `rumor`: a test rumor, which programs do not receive. */
  readonly kind: 'joined' | 'updated' | 'failed' | 'left' | 'broadcast' | 'rumor';
  /** The member that the update is about, or the member that sent it. */
  readonly about: string;
  /** The id of a broadcast or a rumor, which is the same at all members. It is '' for all other updates. */
  readonly id: string;
  /** When this node received it, ms since 1970. */
  readonly heardAt: number;
}

/** How an update has spread. */
export interface Spread {
  /**
   * When each member received the update, by name, in ms after the first member did. The entries begin with that first
   * member.
   */
  readonly arrivals: ReadonlyMap<string, number>;
  /** Members that answered, but have not received the update or have forgotten it. */
  readonly unaware: readonly string[];
  /** Members that did not answer. */
  readonly silent: readonly string[];
}

/** The result of `admin.reachability()`: which members answered our pings, and which did not. */
export interface Reachability {
  /** The round trips of the members that answered, by name, in ms. */
  readonly answered: ReadonlyMap<string, number>;
  /** Living members that did not answer five pings. */
  readonly missing: readonly string[];
}

/** Options of the diagnostics in `cluster.admin` that ask other members. */
export interface AskOptions {
  /** How many random members to ask. */
  readonly ask?: number | undefined;
  /** How long to wait for answers, in ms. Default 2000. */
  readonly timeoutMs?: number | undefined;
}

/** Options of `admin.drain()`. */
export interface DrainOptions {
  /** Only the instances of this service. Default: all. */
  readonly service?: string | undefined;
  /** Put the instances back into rotation. */
  readonly undo?: boolean | undefined;
}

/** Options of `admin.prune()`. */
export interface PruneOptions {
  /** Only these members. Default: all that have failed. */
  readonly names?: readonly (Member | string)[] | undefined;
  /** Only members that failed at least this long ago, in ms. Default 0. */
  readonly olderThanMs?: number | undefined;
  /** Stops the work. Members that were already pruned stay so. */
  readonly signal?: AbortSignal | undefined;
  /** Called as members are pruned. */
  readonly onProgress?: ((progress: { readonly done: number; readonly total: number }) => void) | undefined;
}

const KINDS = {
  join: 'joined',
  update: 'updated',
  dead: 'failed',
  leave: 'left',
  broadcast: 'broadcast',
  rumor: 'rumor',
} as const;
const KINDS_BACK = Object.fromEntries(Object.entries(KINDS).map(([kind, name]) => [name, kind as AgedUpdate['kind']]));

type Overview = OperatorShards & { overview(): Promise<ShardsStatus[]> };

/**
 * Diagnostic requests for operators. Most are answered on the engine's thread of the member that is asked, so they work
 * even when its program is busy. The exceptions are suspicionAt(), programs(), mapNames(), drain(), drainShards()
 * and prune(), which need that member's application thread.
 */
export class ClusterAdmin {
  readonly #call: Bridge['call'];
  readonly #layers: LayerCaller;
  readonly #clock: () => Clock;
  readonly #requests: Requests;
  readonly #shards: Overview;
  readonly #port: OperatorPort;
  /** @internal Set by an agent, to answer failedInstancesAt(). */
  failedInstances: FailureReporter | undefined;
  /** @internal Set by an agent, for its answer to programs(). */
  unsavedFiles: (() => number) | undefined;

  /** @internal */
  constructor(call: Bridge['call'], clock: () => Clock, requests: Requests, port: OperatorPort, shards: Overview) {
    this.#shards = shards;
    this.#port = port;
    this.#call = call;
    this.#layers = layerCallerOf(call);
    this.#clock = clock;
    this.#requests = requests;
    requests.operator = (request) => answerOperator(port, shards, this, request);
  }

  /**
   * Checks whether all members have the same member list. Asks random members that run hearsay (64, unless `ask` is
   * given), and compares their lists. With `ask: 'all'` all members answer at once, over the tree that carries
   * broadcasts.
   */
  async agreement(
    options: Omit<AskOptions, 'ask'> & { readonly ask?: number | 'all' | undefined } = {},
  ): Promise<Agreement> {
    const { ask, ...others } = options;
    const isForAll = ask === 'all';
    const request = askArguments(isForAll ? others : (options as AskOptions), ASK_DEFAULT);
    return await callLayer(this.#layers, isForAll ? 'broadcast' : 'reports', 'agreement', request);
  }

  /**
   * The last 64 changes of members and the last 64 broadcasts that this node has received, the latest first.
   */
  async news(): Promise<News[]> {
    return (await callLayer(this.#layers, 'reports', 'news')).map((update) => this.#dated(update));
  }

  /** Sends a test rumor through the cluster. Programs do not receive it. spread() reports which members have it. */
  async rumor(): Promise<News> {
    return this.#dated(await callLayer(this.#layers, 'reports', 'rumor'));
  }

  /**
   * Reports when each member received an update. `update` is a value that news() or rumor() has returned. Queries all
   * members that run hearsay, or `ask` random ones. The members' clocks need not agree, because each member reports how
   * long ago it received the update.
   */
  async spread(update: News, options: AskOptions = {}): Promise<Spread> {
    const kind = KINDS_BACK[update?.kind];
    if (kind === undefined) throw invalidArgument(invalidValue('news', update, 'what news() or rumor() gave'));
    const { about, id, heardAt } = update;
    const aged = { kind, about, id, agoMs: Math.max(0, this.#clock().wallMs() - heardAt) };
    const request = { ...askArguments(options, undefined), news: aged };
    const { names, afterMs, unaware, silent } = await callLayer(this.#layers, 'reports', 'spread', request);
    return { arrivals: new Map(roundTripsByName({ names, rttMs: afterMs })), unaware, silent };
  }

  /**
   * Returns this node's reports on the suspicions of the last hour, which show why members were declared dead. There
   * are at most 128, the latest first.
   */
  suspicions(): Promise<readonly SuspicionReport[]> {
    return this.#call('suspicions');
  }

  /**
   * Asks `member` for its report on the latest suspicion of `suspect`. Resolves with undefined when `member` remembers
   * no such suspicion or does not answer.
   *
   * If the report's only step is `failed`, then `member` only heard of the failure from another member. The step's `by`
   * names that other member, so ask it next.
   */
  async suspicionAt(member: Member | string, suspect: Member | string): Promise<SuspicionReport | undefined> {
    const name = targetArgument('suspect', suspect);
    const [report] = (await this.#ask([targetArgument('member', member)], { what: 'suspicion', name })).values();
    return isSuspicionReport(report) && report.name === name ? report : undefined;
  }

  /** All shards and singletons of the cluster: which host has what, and what is moving. */
  shards(): Promise<ShardsStatus[]> {
    return this.#shards.overview();
  }

  /**
   * Asks members for their version, backend, warnings, topics, calls and jobs. The result lacks the members that do not
   * answer, or whose version has no such report.
   */
  async programs(members: readonly (Member | string)[]): Promise<ReadonlyMap<string, ProgramReport>> {
    const answers = await this.#ask(targetsArgument('members', members), { what: 'program' });
    return new Map([...answers].filter((entry): entry is [string, ProgramReport] => isProgramReport(entry[1])));
  }

  /** The names of the replicated maps that these members have open, in order. */
  async mapNames(members: readonly (Member | string)[]): Promise<string[]> {
    const answers = await this.#ask(targetsArgument('members', members), { what: 'maps' });
    return [...new Set([...answers.values()].flat().filter((name) => typeof name === 'string'))].sort();
  }

  /** @internal Asks agents for the failed members and instances that they list. The answers are not validated. */
  async failedInstancesAt(agents: readonly string[], pruned: readonly string[], timeoutMs: number): Promise<unknown[]> {
    return [...(await this.#requests.askOperator(agents, { what: 'failedInstances', pruned }, timeoutMs)).values()];
  }

  /**
   * Takes the service instances of a member out of rotation, or with `undo` puts them back. They stay drained until a
   * call with `undo`, or until their process restarts. Returns the number of instances. Rejects with ERR_TIMEOUT when
   * the member does not answer, and with ERR_LAYER_UNKNOWN when it cannot do this.
   */
  async drain(member: Member | string, options: DrainOptions = {}): Promise<number> {
    const name = targetArgument('member', member);
    const { service, undo } = optionsArgument(options, { service: AS_IS, undo: BOOLEAN });
    if (service !== undefined && typeof service !== 'string')
      throw invalidArgument(invalidValue('service', service, 'a name'));
    return this.#drain(name, { what: 'drain', service, undo: booleanArgument('undo', undo, false) });
  }

  /**
   * Makes a member hand over its shards and singletons, and accept no new ones until it restarts. Resolves with the
   * number that will move, without waiting for the handoffs. Rejects as drain() does, and with ERR_ARGUMENT_INVALID if
   * the member is the last host of a set of shards or of a singleton.
   */
  async drainShards(member: Member | string): Promise<number> {
    return this.#drain(targetArgument('member', member), { what: 'drainShards' });
  }

  async #drain(name: string, request: OperatorRequest): Promise<number> {
    const answers = await this.#ask([name], request);
    const count = answers.get(name);
    if (typeof count === 'string')
      throw invalidArgument(`drain: ${describe(name)} is the last host of ${describe(count)}; start another first`);
    if (isIntegerWithin(count, 0, Number.MAX_SAFE_INTEGER)) return count;
    if (!answers.has(name)) throw new HearsayError('ERR_TIMEOUT', `drain: ${describe(name)} does not answer`);
    throw new HearsayError(
      'ERR_LAYER_UNKNOWN',
      `drain: ${describe(name)} is not a member, or its version cannot drain`,
    );
  }

  #ask(to: readonly string[], request: OperatorRequest): Promise<Map<string, unknown>> {
    return this.#clock().during(this.#requests.askOperator(to, request, TIMEOUT_MS));
  }

  /**
   * Pings the node of this name at this "ip:port", which need not be a member. A node of another name does not answer.
   * Resolves with the round trip in ms, or rejects with ERR_TIMEOUT.
   */
  async pingAt(name: string, address: string): Promise<number> {
    return this.#call('ping', targetArgument('name', name), String(address));
  }

  /** Pings all living members, also those of memberlist and Serf: 2,000 per second, each up to five times. */
  async reachability(): Promise<Reachability> {
    const { trips, missing } = await this.#call('callRoll');
    return { answered: new Map(roundTripsByName(trips)), missing };
  }

  /**
   * Returns the estimated round trips from this node, by name, in ms. There are estimates for the members that this
   * node has probed or that answered reachability(). Sends nothing.
   */
  async roundTrips(): Promise<ReadonlyMap<string, number>> {
    return new Map(roundTripsByName(await callLayer(this.#layers, 'coordinates', 'distances')));
  }

  /**
   * Network coordinates of this node and of the members whose round trip is known, by name. The distance
   * between two coordinates is the round trip between these members, also when this node is neither of them.
   */
  async coordinates(): Promise<ReadonlyMap<string, Coordinate>> {
    const { names, numbers } = await callLayer(this.#layers, 'coordinates', 'places');
    const at = (i: number): Coordinate => {
      const own = numbers.subarray(i * PLACE_NUMBERS, (i + 1) * PLACE_NUMBERS);
      const [error = 0, height = 0, adjustment = 0] = own.subarray(DIMENSIONS);
      return { vec: [...own.subarray(0, DIMENSIONS)], error, height, adjustment };
    };
    return new Map(names.map((name, i) => [name, at(i)]));
  }

  /**
   * Prunes failed members: all members then see them as left, and no longer try to reach them. Members are pruned in
   * small steps, so that pruning thousands causes no burst of gossip. If such a member is still alive, it comes back by
   * itself. The hosts of singletons stop counting them, also those that failed longer ago than members remember.
   * Returns how many were pruned. Rejects with ERR_ARGUMENT_INVALID when one of `names` has not failed.
   */
  async prune(options: PruneOptions = {}): Promise<number> {
    const { names, olderThanMs, signal, onProgress } = optionsArgument(options, {
      names: LIST,
      olderThanMs: MS,
      signal: AS_IS,
      onProgress: AS_IS,
    });
    const wanted = names === undefined ? undefined : new Set(targetsArgument('names', names));
    const aborter = signalArgument('signal', signal);
    const report = functionArgument('onProgress', onProgress as PruneOptions['onProgress']);
    const ageMs = msArgument('olderThanMs', olderThanMs, 0);
    const silentHosts = await this.#silentHosts(ageMs);
    const listed = new Set(await this.#call('failed', ageMs));
    const failed = new Set([...listed, ...[...silentHosts.values()].flat()]);
    const chosen = [...failed].filter((name) => wanted?.has(name) !== false);
    const others = [...(wanted ?? [])].filter((name) => !failed.has(name));
    if (others.length > 0)
      throw invalidArgument(`names: expected members that have failed, got also ${others.join(', ')}`);
    let pruned = 0;
    for (let done = 0; done < chosen.length && !aborter?.aborted; ) {
      const step = chosen.slice(done, done + PRUNED_PER_STEP);
      const counting = [...silentHosts].flatMap(([host, silent]) =>
        step.some((one) => silent.includes(one)) ? host : [],
      );
      pruned += (await this.#call('giveUp', step)) + step.filter((name) => !listed.has(name)).length;
      if (counting.length > 0) await this.#ask(counting, { what: 'pruneHosts', names: step });
      done += step.length;
      report?.({ done, total: chosen.length });
      if (done < chosen.length) await this.#untilUpdatesAreSent(aborter);
    }
    return pruned;
  }

  /** For each host of a singleton, the silent hosts that it still counts. */
  async #silentHosts(olderThanMs: number): Promise<Map<string, string[]>> {
    const hosts = this.#port.possibleHosts();
    const answers = hosts.length > 0 ? await this.#ask(hosts, { what: 'silentHosts', olderThanMs }) : [];
    const namesIn = (answer: unknown): string[] => [answer].flat().filter((name) => typeof name === 'string');
    return new Map([...answers].map(([host, answer]) => [host, namesIn(answer)]));
  }

  async #untilUpdatesAreSent(signal: AbortSignal | undefined): Promise<void> {
    const clock = this.#clock();
    for (let i = 0; i < PRUNE_PAUSES_MAX && !signal?.aborted; i++) {
      await clock.during(new Promise<void>((resolve) => clock.after(PRUNE_PAUSE_MS, resolve)));
      if ((await this.#call('stats')).queued.news < PRUNED_PER_STEP) return;
    }
  }

  #dated({ kind, about, id, agoMs }: AgedUpdate): News {
    return { kind: KINDS[kind], about, id, heardAt: this.#clock().wallMs() - agoMs };
  }
}

function askArguments(
  options: AskOptions,
  fallback: number | undefined,
): { ask: number | undefined; timeoutMs: number } {
  const { ask = fallback, timeoutMs } = optionsArgument(options, { ask: NUMBER, timeoutMs: MS });
  if (ask !== undefined && !isIntegerWithin(ask, 1, Number.MAX_SAFE_INTEGER))
    throw invalidArgument(invalidValue('ask', ask, 'a whole number from 1 up'));
  return { ask, timeoutMs: msArgument('timeoutMs', timeoutMs, TIMEOUT_MS) };
}

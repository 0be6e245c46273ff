import { AsyncLocalStorage } from 'node:async_hooks';
import type { Handler } from '../../../core/calls/request.ts';
import type { Clock } from '../../../core/util/clock.ts';
import { invalidArgument } from '../../../core/util/error-helpers.ts';
import { HearsayError, type WarningCode } from '../../../core/util/errors.ts';
import { isIntegerWithin } from '../../../core/util/numbers.ts';
import { AS_IS, MS, NUMBER } from '../../../core/util/options.ts';
import type { MapOptions } from '../../../features/maps/map-options.ts';
import { absentHandler } from '../../../features/shards/absent.ts';
import type { Callbacks } from '../../../features/shards/copies.ts';
import type { Deposit } from '../../../features/shards/deposits.ts';
import type { Group } from '../../../features/shards/group.ts';
import type { Groups } from '../../../features/shards/groups.ts';
import { TAKEOVER_MS_MAX } from '../../../features/shards/host-list.ts';
import { SHARD_COUNT_MAX, SINGLETON } from '../../../features/shards/hosts.ts';
import { Interceptors } from '../../../features/shards/interceptors.ts';
import { NAME_PATTERN, SHARD_NAMES_MAX } from '../../../features/shards/names.ts';
import { type AnswerScope, Nesting } from '../../../features/shards/nesting.ts';
import type { HostMap } from '../../../features/shards/port.ts';
import type { ShardHost } from '../../../features/shards/shard-host.ts';
import { STATEFUL_TAKEOVER_MS, TAKEOVER_MS_DEFAULT } from '../../../features/shards/takeover.ts';
import type { CallInterceptor, ShardStats, ShardsStatus } from '../../../features/shards/types.ts';
import { stopped } from '../../bridge/abort.ts';
import { functionArgument, msArgument, optionsArgument } from '../../input/arguments.ts';
import { invalidValue } from '../../input/describe.ts';
import { isLiving, type Member } from '../../members/member.ts';
import type { ClusterMap } from '../maps/map.ts';
import { zoneNameOf } from '../operations/zone-name.ts';
import type { MemberCalls } from './member-calls.ts';
import { SHARD_COUNT_DEFAULT, Shards, Singleton } from './shards.ts';

/** Name of the map in which hosts announce themselves. */
const HOSTS_MAP = 'hearsay.shards';
/**
 * The options of HOSTS_MAP. The limits are low because its records are small. Anti-entropy runs often, because a member
 * that has missed a record tries the wrong host first on its calls. That lasts until the next anti-entropy exchange
 * delivers the record.
 */
const MAP_OPTIONS: MapOptions = {
  gossipIntervalMs: 100,
  antiEntropyIntervalMs: 5000,
  limits: { keyBytes: 128, valueBytes: 512, ownRecords: 2 * SHARD_NAMES_MAX },
};
const SINGLETON_FORMS = {
  quorum: NUMBER,
  takeoverMs: MS,
  minUptimeMs: MS,
  gain: AS_IS,
  answer: AS_IS,
  lose: AS_IS,
  merge: AS_IS,
  onLoss: AS_IS,
};
const QUORUM_MAX = 10_000;

/** The parts of a Cluster that shards use. */
export interface ShardsCluster {
  readonly name: string;
  readonly isStopped: boolean;
  member(name: string): Member | undefined;
  map(name: string, options?: MapOptions): ClusterMap;
  mapNames(): string[];
}

type Warn = (code: WarningCode, fields: object, message: string) => void;

/** Manages the shards and singletons of a Cluster. Their machinery is created only when the first one is opened. */
export class ClusterShards {
  /** Registers a handover that a fatal signal has to wait for. Undefined in a simulation, which has no process. */
  beforeSignal: ((handover: () => Promise<unknown>) => () => void) | undefined;
  readonly interceptors = new Interceptors();
  readonly #cluster: ShardsCluster;
  readonly #links: MemberCalls;
  readonly #clock: Clock;
  #warn: Warn;
  readonly #groupsClass: () => typeof Groups;
  readonly #opened = new Map<string, Shards | Singleton>();
  readonly #lostZones = new Set<string | undefined>();
  /**
   * The value of #statesLost when drain() began. assertNoLoss() compares with it to find what the drain has discarded.
   */
  #lostBeforeDrain: number | undefined;
  #groups: Groups | undefined;
  /** The hosts whose state is only in memory. */
  readonly #stateful: ShardHost[] = [];
  #forgetSignal: (() => void) | undefined;

  constructor(cluster: ShardsCluster, links: MemberCalls, clock: Clock, warn: Warn, groupsClass: () => typeof Groups) {
    this.#groupsClass = groupsClass;
    this.#cluster = cluster;
    this.#links = links;
    this.#clock = clock;
    this.#warn = warn;
  }

  /** The statistics of each set of shards or singleton; undefined until the first one is opened. */
  get stats(): ShardStats[] | undefined {
    return this.#groups?.all.size ? [...this.#groups.all.values()].map(({ stats }) => stats) : undefined;
  }

  shards(name: string, options: unknown): Shards {
    const { count = SHARD_COUNT_DEFAULT, ...others } = optionsArgument(options, { count: NUMBER, ...SINGLETON_FORMS });
    if (!isIntegerWithin(count, 1, SHARD_COUNT_MAX))
      throw invalidArgument(invalidValue('count', count, `a whole number from 1 to ${SHARD_COUNT_MAX}`));
    return this.#open(name, count, others) as Shards;
  }

  singleton(name: string, options: unknown): Singleton {
    return this.#open(name, SINGLETON, optionsArgument(options, SINGLETON_FORMS)) as Singleton;
  }

  intercept(interceptor: CallInterceptor): () => void {
    if (typeof interceptor !== 'function')
      throw invalidArgument(invalidValue('interceptor', interceptor, 'a function'));
    return this.interceptors.add(interceptor);
  }

  async overview(): Promise<ShardsStatus[]> {
    return this.#clock.during(this.#all().overview());
  }

  handler(service: number): Handler | undefined {
    return this.#groups ? this.#groups.handler(service) : absentHandler(service, this.#bootId);
  }

  onMemberChange(member: { readonly name: string }): void {
    this.#groups?.onMemberChange(member.name);
  }

  onZoneChange(zone: string, isLost: boolean): void {
    if (isLost) this.#lostZones.add(zone);
    else this.#lostZones.delete(zone);
    this.#groups?.onZoneChange();
  }

  /** Resolves when this member's open calls have ended. Returns undefined without any. */
  callsEnded(): Promise<unknown> | undefined {
    const ends = this.#openGroups.flatMap(({ caller }) => caller.ends());
    return ends.length > 0 ? Promise.all(ends) : undefined;
  }

  /** Drains everything that this member hosts. Returns undefined when it hosts nothing. */
  drain(): Promise<unknown> | undefined {
    return this.#onHosts((host) => host.drain(undefined));
  }

  /** Like drain(), but the shards that no other host can take keep serving until drain(). */
  handOver(): Promise<unknown> | undefined {
    return this.#onHosts((host) => host.handOver());
  }

  #onHosts(drain: (host: ShardHost) => Promise<unknown>): Promise<unknown> | undefined {
    if (this.#cluster.isStopped) return undefined;
    this.#lostBeforeDrain ??= this.#statesLost;
    const drains = this.#openGroups.flatMap(({ host }) => (host ? drain(host) : []));
    return drains.length > 0 ? this.#clock.during(Promise.all(drains)) : undefined;
  }

  /**
   * Starts a drain that an operator has requested. The process keeps running, so the drain has no deadline. Returns the
   * number of shards that will move. If this member is the last host of a set of shards, it drains nothing and returns
   * the name of that set.
   */
  startDrain(): number | string {
    const last = this.#openGroups.find(({ host }) => host?.isLast);
    if (last) return last.context.name;
    const hosts = this.#openGroups.flatMap(({ host }) => host ?? []);
    for (const host of hosts) void host.drain(0);
    return hosts.reduce((sum, { copies }) => sum + copies.size, 0);
  }

  /** The silent hosts that this member's singletons still count, each with the length of its silence, ms. */
  silentHosts(): [name: string, ms: number][] {
    return this.#openGroups.flatMap(({ host }) => host?.majority?.silent ?? []);
  }

  prune(names: readonly string[]): void {
    for (const { host } of this.#openGroups) host?.majority?.prune(names);
  }

  /** Throws ERR_STATE_LOST when drain() has discarded state. */
  assertNoLoss(): void {
    const count = this.#statesLost - (this.#lostBeforeDrain ?? this.#statesLost);
    if (count > 0)
      throw new HearsayError('ERR_STATE_LOST', `this node has left, and discarded the state of ${count} of its shards`);
  }

  /** The process exits. Returns the state that the engine has to pass to other hosts. */
  exit(isCrash: boolean, canSend: boolean): Deposit[] {
    return this.#cluster.isStopped ? [] : this.#openGroups.flatMap(({ host }) => host?.exit(isCrash, canSend) ?? []);
  }

  stop(): void {
    // The default quorum of a singleton counts a host until it announces its end.
    for (const { host } of this.#openGroups) if (host?.majority) void host.drain(undefined);
    this.#forgetSignal?.();
    this.#groups?.stop();
  }

  /** A simulated process has crashed. Callbacks that fail on their aborted signals cause no warning. */
  abortAll(): void {
    this.#warn = () => {};
    for (const { host } of this.#openGroups) host?.copies.abortAll();
  }

  get #openGroups(): Group[] {
    return [...(this.#groups?.all.values() ?? [])];
  }

  get #statesLost(): number {
    return this.#openGroups.reduce((sum, { context }) => sum + context.counters.statesLost, 0);
  }

  get #bootId(): number {
    return this.#cluster.member(this.#cluster.name)?.startedAt ?? 0;
  }

  #open(name: unknown, count: number, options: Readonly<Record<string, unknown>>): Shards | Singleton {
    const { quorum, takeoverMs: takeover, minUptimeMs: minUptime, ...callbacks } = options;
    const { gain, answer, lose, merge, onLoss } = callbacks;
    const takeoverMs = msArgument('takeoverMs', takeover, lose ? STATEFUL_TAKEOVER_MS : TAKEOVER_MS_DEFAULT);
    const minUptimeMs = msArgument('minUptimeMs', minUptime, 0);
    if (takeoverMs > TAKEOVER_MS_MAX)
      throw invalidArgument(invalidValue('takeoverMs', takeoverMs, `at most ${TAKEOVER_MS_MAX} ms`));
    if (typeof name !== 'string' || !NAME_PATTERN.test(name))
      throw invalidArgument(invalidValue('name', name, '1 to 128 letters, digits or characters of "_.:/-"'));
    if (quorum !== undefined && !isIntegerWithin(quorum, 1, QUORUM_MAX))
      throw invalidArgument(invalidValue('quorum', quorum, `a whole number from 1 to ${QUORUM_MAX}`));
    for (const [field, callback] of Object.entries(callbacks)) functionArgument(field, callback);
    if (!lose && (merge || onLoss))
      throw invalidArgument('lose: expected a function, because `merge` and `onLoss` get what it returns');
    if (!gain && (answer || lose))
      throw invalidArgument('gain: expected a function, because only a host has `answer` or `lose`');
    const known = this.#opened.get(name);
    if (known && known instanceof Singleton !== (count === SINGLETON))
      throw invalidArgument(
        `name: ${JSON.stringify(name)} is open already as ${count === SINGLETON ? 'shards' : 'a singleton'}`,
      );
    if (!known && this.#opened.size >= SHARD_NAMES_MAX)
      throw invalidArgument(`name: ${SHARD_NAMES_MAX} names are open already`);
    const group = this.#all().open(name);
    if (gain && group.host) throw invalidArgument(`gain: this member is a host of ${JSON.stringify(name)} already`);
    if (gain) {
      const isStateless = count === SINGLETON && !lose;
      const isCounted = isStateless && quorum === undefined;
      const host = group.becomeHost({
        count,
        quorum: isCounted ? 'half' : (quorum ?? 1),
        takeoverMs,
        minUptimeMs,
        callbacks: { ...callbacks, isTask: isStateless && !answer } as Callbacks,
      });
      if (lose) this.#stateful.push(host);
      if (lose || isCounted) this.#forgetSignal ??= this.beforeSignal?.(() => this.#handOverState());
    }
    const opened = known ?? (count === SINGLETON ? new Singleton(group) : new Shards(group, count));
    this.#opened.set(name, opened);
    return opened;
  }

  async #handOverState(): Promise<void> {
    if (this.#stateful.length === 0) return;
    await Promise.all(this.#stateful.map((one) => one.drain(undefined)));
    // Close the links gracefully, so that the callers learn which of their calls have not run, and can repeat them.
    await this.#links.goodbye(0);
  }

  #isInLostZone(member: Member): boolean {
    return this.#lostZones.size > 0 && this.#lostZones.has(zoneNameOf(member));
  }

  #all(): Groups {
    const cluster = this.#cluster;
    if (cluster.isStopped) throw stopped();
    this.#groups ??= new (this.#groupsClass())({
      node: cluster.name,
      bootId: this.#bootId,
      clock: this.#clock,
      map: hostMapOf(cluster.map(HOSTS_MAP, cluster.mapNames().includes(HOSTS_MAP) ? undefined : MAP_OPTIONS)),
      calls: this.#links.calls,
      renewLeases: (request) => this.#links.renewLeases(request),
      interceptors: this.interceptors,
      nesting: new Nesting(new AsyncLocalStorage<AnswerScope>()),
      member: (name) => {
        const member = cluster.member(name);
        if (!member || !isLiving(member) || this.#isInLostZone(member)) return undefined;
        return { isSuspect: member.status === 'suspect', bootId: member.startedAt };
      },
      absence: (name) => {
        const member = cluster.member(name);
        if (member?.status === 'left' || member?.failure === 'crashed') return 'ended';
        return member && isLiving(member) && this.#isInLostZone(member) ? 'zoneLost' : 'silent';
      },
      hasEnded: (name) => this.#links.hasEnded(name),
      warn: (...warning) => this.#warn(...warning),
    });
    return this.#groups;
  }
}

function hostMapOf(map: ClusterMap): HostMap {
  return {
    peers: () => map.peers,
    compare: (member) =>
      map.exchange(member).then(
        ({ isComplete, needsFull }) => isComplete && !needsFull,
        () => false,
      ),
    synced: () => map.synced().catch(() => undefined),
    write: (name, record) => map.own.setJson(name, record),
    read: (member, name) => map.of(member).get(name),
    *entries() {
      for (const member of map.owners())
        for (const [name, record] of map.of(member).entries()) yield [member, name, record];
    },
    onRecord: (listener) =>
      map.on('change', ({ owner, key, value }) => {
        if (owner !== undefined && value !== undefined) listener(owner, key, value);
      }),
  };
}

import { invalidArgument } from '../../core/util/error-helpers.ts';
import { HearsayError } from '../../core/util/errors.ts';
import type { Latency } from '../../core/util/latency.ts';
import { AS_IS, BOOLEAN, converted, LIST, MS, NUMBER, nested, readOptions } from '../../core/util/options.ts';
import { STATUS } from '../../core/wire/constants.ts';
import { CallSignals } from './call-signals.ts';
import { differences } from './changes.ts';
import type { Check } from './check.ts';
import { Directory, type RegistryMember } from './directory.ts';
import { Distances } from './distances.ts';
import type { Fetch } from './fetch/global-fetch.ts';
import { ServiceFetch } from './fetch/service-fetch.ts';
import type { MemberHealth } from './health.ts';
import { HostNames } from './host-names.ts';
import { type Lookup, makeLookup } from './lookup.ts';
import { MassLossGuard, type MassLossOptions } from './mass-loss.ts';
import type { InstanceFilter, RegistryPort, ZonedPort } from './port.ts';
import { checkName, INSTANCES_MAX, type ServiceRecord } from './record.ts';
import { type Announcement, Registration, type ServiceOptions, toAnnounced, toRecord } from './registration.ts';
import { RemoteZones } from './remote-zones.ts';
import { Stalls } from './stalls.ts';
import type { Instance, InstanceChange, Services, ServicesOf } from './types.ts';
import { checkSpillBelow, type InstanceSource, Upstream, type UpstreamOptions } from './upstream.ts';

/** Options of `cluster.registry()`. */
export interface RegistryOptions {
  /**
   * Settings for when many members seem to fail at once, which may mean that this node's own network has failed
   * (docs/edge-cases.md). false turns this detection off.
   */
  readonly massLoss?: MassLossOptions | false | undefined;
  /** The `spillBelow` of fetch() and `lookup`, and the default for upstream(). Default 0, which turns it off. */
  readonly spillBelow?: number | undefined;
}

const FILTER = { tag: AS_IS, near: BOOLEAN };
const MASS_LOSS = { share: NUMBER, withinMs: MS, keepMs: MS };
const SERVICE = {
  port: NUMBER,
  tags: LIST,
  weight: NUMBER,
  check: nested({ tcp: NUMBER, everyMs: MS, timeoutMs: MS }),
};

/**
 * Service discovery without a server (docs/services.md): every member announces its services, and every
 * member knows all of them.
 *
 * ```js
 * const registry = cluster.registry();
 * const web = await registry.register({ name: 'web', port: 8080 });
 * registry.instances('web');                       // from memory, without instances of crashed members
 * await registry.ready('web');                     // waits for an instance
 * ```
 */
export class Registry<S extends ServicesOf<S> = Services> {
  readonly #host: ZonedPort;
  /** Made when an upstream first needs it. */
  #remoteZones: RemoteZones | undefined;
  readonly #directory: Directory;
  readonly #distances: Distances;
  readonly #guard: MassLossGuard | undefined;
  readonly #signals: CallSignals;
  readonly #stalls: Stalls;
  readonly #spillBelow: number;
  readonly #own = new Map<string, Registration>();
  /** Callbacks that wait for a change, by service. */
  readonly #waiting = new Map<string, Set<() => void>>();
  readonly #dirty = new Set<string>();
  readonly #followers = new Set<(name: string) => void>();
  readonly #fetcher: ServiceFetch;
  #isReviewDue = false;
  #isEnded = false;

  /** @internal Created by Cluster.registry(). */
  constructor(host: RegistryPort, options: RegistryOptions = {}) {
    const forms = { massLoss: BOOLEAN, spillBelow: NUMBER };
    const { massLoss = {}, spillBelow = 0 } = readOptions('registry()', options, forms);
    this.#spillBelow = checkSpillBelow(spillBelow);
    this.#host = {
      ...host,
      remoteMembers: () => {
        this.#remoteZones ??= new RemoteZones(host);
        return this.#remoteZones.names;
      },
    };
    this.#directory = new Directory((name) => this.#touched(name), host.zoneOf, host.afterWork);
    this.#signals = new CallSignals(this.#directory);
    this.#stalls = new Stalls(host.clock, (member) => this.#directory.setStalled(member));
    this.#distances = new Distances(host);
    const isPortDraining = (instance: Instance<unknown>): boolean => this.#directory.isPortDraining(instance);
    this.#fetcher = new ServiceFetch(this.#hostNames('two-choices'), isPortDraining);
    this.lookup = makeLookup(this.#hostNames('round-robin'));
    this.#guard = massLoss ? this.#makeGuard(massLoss) : undefined;
    for (const member of host.members()) this.onMemberChange(member);
    host.offers.follow((owner, key, value) => this.#directory.write(owner, key, value));
  }

  /** Names of the services with at least one instance. */
  get names(): string[] {
    return this.#directory.names;
  }

  /** Like names, but also services of which no instance accepts calls. For troubleshooting. */
  get allNames(): string[] {
    return this.#directory.allNames;
  }

  /** The instances of this process. */
  get own(): readonly Registration[] {
    return [...this.#own.values()];
  }

  /**
   * Announces an instance of a service that this process runs. Resolves after its first check, if it has one.
   * Throws ERR_ARGUMENT_INVALID, which names the field.
   */
  async register<N extends keyof S & string>(service: ServiceOptions<N, S[N]>): Promise<Registration> {
    const read = converted(service, SERVICE);
    return this.#start(toRecord(read, this.#host.clock.wallMs()), read.check);
  }

  /**
   * @internal For the agent: announces a service of another program, whose health the agent judges. Throws
   * ERR_ARGUMENT_INVALID.
   */
  async announce(announcement: Announcement, status: 'passing' | 'warning' | 'critical'): Promise<Registration> {
    return this.#start(toAnnounced(announcement, this.#host.clock.wallMs()), undefined, status);
  }

  async #start(
    record: ServiceRecord,
    check: Check | undefined,
    status: Parameters<Registration['set']>[0] = 'passing',
  ): Promise<Registration> {
    this.#assertRunning();
    const registration: Registration = new Registration(record, check, this.#host, {
      forget: () => this.#own.delete(registration.key),
      isPortShared: () => this.#isPortShared(registration),
    });
    registration.set(status);
    if (this.#own.has(registration.key))
      throw invalidArgument(`register: this node runs ${registration.key} already; close() that instance first`);
    if (this.#own.size >= INSTANCES_MAX)
      throw invalidArgument(`register: a member may have ${INSTANCES_MAX} instances; start another member for more`);
    this.#own.set(registration.key, registration);
    try {
      await registration.start();
    } catch (error) {
      this.#own.delete(registration.key);
      registration.end();
      throw error;
    }
    return registration;
  }

  /**
   * The instances that accept calls, as this node knows them now. Reads memory and returns the same array
   * until something changes (except with `near`).
   */
  instances<N extends keyof S & string>(name: N, options: InstanceFilter = {}): readonly Instance<S[N]>[] {
    return this.#select(name, readOptions('instances()', options, FILTER));
  }

  #select<N extends keyof S & string>(name: N, { tag, near }: InstanceFilter): readonly Instance<S[N]>[] {
    const all = this.#directory.list(name, tag) as readonly Instance<S[N]>[];
    return near ? this.#nearestFirst(all) : all;
  }

  /**
   * All instances of live members, also those that are draining or whose check fails. For troubleshooting.
   */
  all<N extends keyof S & string>(name: N, options: Pick<InstanceFilter, 'near'> = {}): readonly Instance<S[N]>[] {
    const { near } = readOptions('all()', options, { near: BOOLEAN });
    const all = this.#directory.all(name) as Instance<S[N]>[];
    return near ? this.#nearestFirst(all) : all;
  }

  /**
   * @internal For the agent: all instances of a service, whatever their health, as the input of choose(). Returns the
   * same array until something changes.
   */
  listed(name: string): readonly Instance[] {
    return this.#directory.listed(name);
  }

  /** @internal For the agent: the part that a member has in the health of its instances. */
  memberHealth(member: string): MemberHealth | 'gone' {
    return this.#directory.memberHealth(member);
  }

  /**
   * Asks the member that runs an instance for its problem: the reason from its program, and why its last
   * check failed. Resolves with '' when there is none. Rejects with ERR_TIMEOUT when the member does not
   * answer.
   */
  async explain({ member, id }: Pick<Instance, 'member' | 'id'>): Promise<string> {
    if (typeof member !== 'string' || typeof id !== 'string')
      throw invalidArgument(
        'instance: expected one that instances() or all() gave, as in explain(registry.all("web")[0])',
      );
    return this.#host.explain(member, id.slice(member.length + 1));
  }

  /**
   * @internal For the agent: calls `listener` with the name of a service whenever an instance of it, or
   * the member of one, may have changed. Call the returned function to stop.
   */
  follow(listener: (name: string) => void): () => void {
    this.#followers.add(listener);
    return () => void this.#followers.delete(listener);
  }

  /**
   * Resolves with the instances as soon as there are enough, by default one. Rejects with ERR_ABORTED and
   * ERR_CLUSTER_STOPPED.
   */
  async ready<N extends keyof S & string>(
    name: N,
    options: InstanceFilter & { readonly atLeast?: number | undefined; readonly signal?: AbortSignal | undefined } = {},
  ): Promise<readonly Instance<S[N]>[]> {
    const forms = { ...FILTER, atLeast: NUMBER, signal: AS_IS };
    const { atLeast = 1, signal, ...filter } = readOptions('ready()', options, forms);
    checkName(name);
    if (!Number.isInteger(atLeast) || atLeast < 1)
      throw invalidArgument(`atLeast: expected a whole number from 1 up, got ${String(atLeast)}`);
    for (;;) {
      const found = this.#select(name, filter);
      if (found.length >= atLeast) return found;
      if (await this.#change(name, signal)) continue;
      this.#assertRunning();
      throw new HearsayError(
        'ERR_ABORTED',
        `ready: the wait for ${atLeast} of ${JSON.stringify(name)} was aborted; there are ${found.length}, and the cluster knows ${this.names.join(', ') || 'no service'}`,
        { cause: signal?.reason },
      );
    }
  }

  /**
   * Iterates over the changes of a service's instances. The first change lists the present instances. Changes that
   * happen while the program is busy are combined, and an unchanged list is never reported. The iteration ends when the
   * cluster stops or `signal` aborts.
   */
  watch<N extends keyof S & string>(
    name: N,
    options: InstanceFilter & { readonly signal?: AbortSignal | undefined } = {},
  ): AsyncGenerator<InstanceChange<S[N]>, void, undefined> {
    const { signal, ...filter } = readOptions('watch()', options, { ...FILTER, signal: AS_IS });
    const changes = this.#watch(name, filter, signal);
    return this.#host.followLoops?.(changes, `watch() of service ${JSON.stringify(name)}`) ?? changes;
  }

  async *#watch<N extends keyof S & string>(
    name: N,
    filter: InstanceFilter,
    signal: AbortSignal | undefined,
  ): AsyncGenerator<InstanceChange<S[N]>, void, undefined> {
    checkName(name);
    let seen: ReadonlyMap<string, Instance<S[N]>> = new Map();
    while (!signal?.aborted && !this.#isEnded) {
      const change = differences(seen, this.#select(name, filter));
      if (change) {
        seen = new Map(change.all.map((instance) => [instance.id, instance]));
        yield change;
      } else await this.#change(name, signal);
    }
  }

  /** Returns a load balancer for a service. It chooses an instance for each call, and avoids those that failed. */
  upstream<N extends keyof S & string>(name: N, options: UpstreamOptions = {}): Upstream<S[N]> {
    const { tag } = options;
    const all = () => this.#directory.listed(name) as readonly Instance<S[N]>[];
    const isWanted = tag === undefined ? undefined : ({ tags }: Instance<unknown>) => tags.includes(tag);
    return this.#upstream(name, options, { all, isWanted });
  }

  #upstream<M>(name: string, options: UpstreamOptions, source: InstanceSource<M>): Upstream<M> {
    const shared = { distances: this.#distances, signals: this.#signals, spillBelow: this.#spillBelow };
    return new Upstream(checkName(name), options, this.#host, source, shared);
  }

  /**
   * fetch() for services: `await registry.fetch('http://web.service.hearsay/users')`. It balances, avoids
   * instances that have failed, and retries on another instance when that is safe (docs/recipes.md). Other
   * hosts go to the global fetch(). It is bound, so it can be passed to any client that takes a `fetch`.
   */
  readonly fetch: Fetch = (input, init) => this.#fetcher.fetch(input, init);

  /** @internal For Cluster.stats(). */
  get fetchLatency(): Record<string, Latency> | undefined {
    return this.#fetcher.latency;
  }

  /**
   * A `lookup` for the DNS interceptor of undici. It picks instances round-robin, and does not learn of failed calls.
   * An answer is valid for 250 ms, and has addresses of one family. Prefer fetch().
   */
  readonly lookup: Lookup;

  /** @internal For the cluster: answers another member's explain() with the problem text of one of our instances. */
  explainOwn(key: string): string {
    return this.#own.get(key)?.problem ?? 'this member does not run it any more';
  }

  /** @internal For the cluster: a member is new or has changed. */
  onMemberChange(member: RegistryMember): void {
    const { name, status } = member;
    this.#remoteZones?.onMemberChange(member);
    if (!this.#isEnded) this.#stalls.note(name, member.stalled && status <= STATUS.suspect);
    if (status === STATUS.alive || status === STATUS.suspect) {
      this.#directory.setMember(member);
      this.#guard?.noteLive(name, status === STATUS.suspect);
    } else if (status === STATUS.left) {
      this.#guard?.noteLeft(name);
      // Unlike #drop(), this does not abort the running calls to the member, because it may still finish them.
      this.#directory.removeMember(name);
    } else if (this.#guard) this.#guard.noteDead(member);
    else this.#drop(name);
  }

  /** @internal For the cluster: a zone cannot be reached, or can be reached again. */
  onZoneChange(zone: string, isLost: boolean): void {
    this.#directory.setZone(zone, isLost);
  }

  /** @internal For the cluster: it has stopped. */
  end(): void {
    this.#isEnded = true;
    this.#guard?.stop();
    this.#stalls.stop();
    for (const registration of this.#own.values()) registration.end();
    for (const waiting of this.#waiting.values()) for (const wake of [...waiting]) wake();
  }

  #hostNames(pick: NonNullable<UpstreamOptions['pick']>): HostNames {
    return new HostNames(this.#directory, (name, tag, source) =>
      this.#upstream(name, { pick, ...(tag && { tag }) }, source),
    );
  }

  /** Whether another member has an instance at the address of one of ours, as workers of node:cluster do. */
  #isPortShared({ name, key, port }: Registration): boolean {
    const { node } = this.#host;
    const all = this.#directory.all(name).filter((instance) => instance.port === port);
    const own = all.find(({ id }) => id === `${node}/${key}`);
    return all.some(({ member, host }) => member !== node && host === own?.host);
  }

  #makeGuard(options: MassLossOptions): MassLossGuard {
    const host = this.#host;
    return new MassLossGuard(readOptions('massLoss', options, MASS_LOSS), {
      ...host,
      servicesOf: (member) => this.#directory.servicesOf(member),
      keep: (member) => this.#directory.setMember(member),
      drop: (member) => this.#drop(member),
      began: (lost, keepMs) =>
        host.warn(
          'HEARSAY_MASS_LOSS',
          { lost, keepMs },
          `${lost} members disappeared within seconds, so the network of ${JSON.stringify(host.node)} may have a fault. Their instances stay in rotation for ${keepMs / 1000} s, marked isStale`,
        ),
    });
  }

  #drop(member: string): void {
    this.#directory.removeMember(member);
    this.#signals.review(member);
  }

  /** Reviews the calls into lost zones, once for all changes that happen together. */
  #reviewLostCalls(): void {
    if (this.#isReviewDue) return;
    this.#isReviewDue = true;
    this.#host.clock.soon(() => {
      this.#isReviewDue = false;
      this.#signals.reviewLost();
    });
  }

  #nearestFirst<T extends Pick<Instance, 'member'>>(all: readonly T[]): T[] {
    const to = this.#distances.reader();
    return [...all].sort((a, b) => to(a.member) - to(b.member));
  }

  /** Wakes everybody who waits for this service, once for all changes that happen together. */
  #touched(name: string): void {
    for (const follower of this.#followers) follower(name);
    if (this.#directory.hasLostZones) this.#reviewLostCalls();
    if (!this.#waiting.has(name)) return;
    if (this.#dirty.size === 0)
      this.#host.clock.soon(() => {
        const names = [...this.#dirty];
        this.#dirty.clear();
        for (const dirty of names) for (const wake of [...(this.#waiting.get(dirty) ?? [])]) wake();
      });
    this.#dirty.add(name);
  }

  /**
   * Resolves with true when a service has changed, and with false when `signal` aborts or the cluster stops.
   */
  #change(name: string, signal: AbortSignal | undefined): Promise<boolean> {
    if (signal?.aborted || this.#isEnded) return Promise.resolve(false);
    return this.#host.clock.during(
      new Promise((resolve) => {
        const waiting = this.#waiting.get(name) ?? new Set();
        const wake = (): void => {
          waiting.delete(wake);
          if (waiting.size === 0) this.#waiting.delete(name);
          signal?.removeEventListener('abort', wake);
          resolve(!signal?.aborted && !this.#isEnded);
        };
        this.#waiting.set(name, waiting.add(wake));
        signal?.addEventListener('abort', wake, { once: true });
      }),
    );
  }

  #assertRunning(): void {
    if (this.#isEnded)
      throw new HearsayError('ERR_CLUSTER_STOPPED', 'the cluster of this registry was stopped; start a new one');
  }
}

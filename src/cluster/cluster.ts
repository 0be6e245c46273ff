import { EventEmitter } from 'node:events';
import { type InspectOptions, inspect } from 'node:util';
import type { Clock, Timers } from '../core/util/clock.ts';
import { whenAborted } from '../core/util/deadline.ts';
import type { EventBuffer } from '../core/util/event-buffer.ts';
import { jsonText } from '../core/util/json-text.ts';
import { AS_IS, BOOLEAN, NUMBER, readOptions } from '../core/util/options.ts';
import { Places } from '../core/util/places.ts';
import { STATUS } from '../core/wire/constants.ts';
import type { Tags } from '../core/wire/tags.ts';
import { callLayer } from '../features/layers/call.ts';
import type { MapOptions } from '../features/maps/map-options.ts';
import type { Registry, RegistryOptions } from '../features/registry/registry.ts';
import type { Services, ServicesOf } from '../features/registry/types.ts';
import type { CallInterceptor, FencedOptions, ShardsOptions } from '../features/shards/types.ts';
import type { Combine, Combined, CombineOptions } from './api/calls/combined.ts';
import type { JobWorkers } from './api/calls/job-workers.ts';
import { distancesTo, type NearestOptions, nearestArguments, roundTripOf } from './api/calls/nearest.ts';
import { chooseOwners, type OwnersOptions } from './api/calls/owners.ts';
import type { Answers, QuestionHandler } from './api/calls/requests.ts';
import type { ShardClock, Shards, Singleton } from './api/calls/shards.ts';
import type { ClusterMap } from './api/maps/map.ts';
import type { MapRequest } from './api/maps/map-requests.ts';
import type { ClusterMaps } from './api/maps/maps.ts';
import type { ClusterOffers } from './api/maps/offers-port.ts';
import { ignoreLoss } from './api/messages/send-queue.ts';
import type { ClusterAdmin } from './api/operations/admin.ts';
import type { ClusterKeys } from './api/operations/keys.ts';
import { warnOfMissingAddon } from './api/operations/missing-addon.ts';
import {
  keepZone,
  metaArgument,
  type OldestOptions,
  oldestOf,
  type ZoneInfo,
  zonesOf,
} from './api/operations/zones.ts';
import type { ClusterWork } from './api/shutdown/cluster-work.ts';
import { watchServers } from './api/shutdown/entry.ts';
import { lateCall } from './api/shutdown/late-calls.ts';
import { type EndingNode, leave, shutDown } from './api/shutdown/shutdown.ts';
import { LEAVE_MS, leaveArguments, type ShutdownOptions, shutdownArguments } from './api/shutdown/shutdown-options.ts';
import {
  type FlushOptions,
  flushSignal,
  type JsonListener,
  type PublishOptions,
  type SubscriptionOptions,
  type TopicListener,
  type TopicOptions,
} from './api/topics/topics.ts';
import { aborted, type LeaveOptions, stopped } from './bridge/abort.ts';
import { ATTACH, type Attachment, CRASH, MEET } from './bridge/attachment.ts';
import type { RuntimeHello } from './bridge/bridge.ts';
import { type BroadcastOptions, broadcastOptions, type Delivery } from './bridge/delivery.ts';
import type { ClusterStats } from './bridge/stats.ts';
import { systemClock } from './bridge/system-clock.ts';
import type { ClusterEvent, ClusterEventMap } from './events/events.ts';
import { logStart } from './events/log-lines.ts';
import { type Logger, type PartialLogger, readableLogger, silentLogger } from './events/logger.ts';
import { processEnd } from './exit/process-end.ts';
import {
  booleanArgument,
  dataArgument,
  framedArgument,
  nameArgument,
  optionsArgument,
  seedsArgument,
  tagsArgument,
  targetArgument,
  topicHeadArgument,
} from './input/arguments.ts';
import { assertStarted } from './input/mistakes.ts';
import { type ResolvedOptions, resolveOptions } from './input/resolve-options.ts';
import { Leaf } from './leaf/leaf.ts';
import { isLeaf, type LeafOptions } from './leaf/options.ts';
import { type Member, MemberSnapshot, toMember } from './members/member.ts';
import { handleOf, type MemberHandle } from './members/member-reader.ts';
import { OwnMeta } from './members/own-meta.ts';
import type { ClusterOptions, ClusterSettings } from './options.ts';
import { ClusterParts } from './parts.ts';
import type { Seeds } from './seeds/lookup.ts';
import { noteStart } from './start/repeated-start.ts';
import { startRuntime, withFreeName } from './start/start-runtime.ts';

/** More pings at once would crowd the failure detector's packets out of the sockets. */
export const PING_CALLS_MAX = 128;

/** How long leave() and setMeta() wait until their update is sent, ms. */
const BROADCAST_TIMEOUT_MS = 5000;

/**
 * A node's membership in a gossip cluster.
 *
 * ```js
 * const cluster = await Cluster.start({ name: 'web-1', bind: '10.0.0.7:7946', seeds: ['10.0.0.1:7946'] });
 * cluster.on('join', (member) => console.log(member.name, 'joined'));
 * cluster.on('dead', (member) => console.log(member.name, 'failed'));
 * for (const member of cluster.members()) console.log(member.name, member.address, member.status);
 * await cluster.leave();
 * ```
 *
 * The engine runs in a thread of its own (see `thread`), so a busy application does not look dead to the
 * others, and `members()` reads the member table from shared memory without asking that thread.
 */
export class Cluster extends EventEmitter<ClusterEventMap> implements AsyncDisposable {
  readonly #parts: ClusterParts;
  #snapshot: MemberSnapshot;
  readonly #ownMeta = new OwnMeta();
  readonly #beforeLeave = new Set<() => void>();
  #pings: Places | undefined;
  #leaving: Promise<void> | undefined;
  #shutdown: Promise<void> | undefined;

  private constructor(settings: ClusterSettings, logger: Logger, clock: Clock, lastingClock: Timers = clock) {
    super();
    assertStarted('Cluster', clock);
    this.#snapshot = new MemberSnapshot(settings.name);
    this.#parts = new ClusterParts(this, settings, logger, clock, lastingClock);
    this.admin = this.#parts.admin;
    this.keys = this.#parts.keys;
  }

  /** @internal Creates a Cluster around an engine that the simulator (hearsay/sim) drives. */
  static [ATTACH](attachment: Attachment): Cluster {
    const { settings, clock, lastingClock, openBridge, openMaps, largeParts, logger = silentLogger } = attachment;
    const cluster = new Cluster(settings, logger, clock, lastingClock);
    const parts = cluster.#parts;
    parts.features = { ...largeParts, openMaps };
    parts.bridge = openBridge(parts.sink());
    parts.release();
    return cluster;
  }

  /** @internal Called by the simulator when it crashes this node's process. Aborts the signals of shards and jobs. */
  [CRASH](): void {
    this.#parts.shards.abortAll();
    this.#parts.workers.abort('its worker has crashed');
    this.#parts.sendQueue.abandon();
    this.#parts.allTopics().abandon();
    // Tests call leave() to clean up, and it must not wait for work that never ends.
    this.#leaving = Promise.resolve();
  }

  /** @internal Called by the simulator when another node gets its Cluster, and so may subscribe. */
  [MEET](name: string): void {
    const member = this.#parts.pubSub && this.#parts.requireBridge().member(name);
    if (member && member.status <= STATUS.suspect) this.#parts.allTopics().onMemberChange(member);
  }

  /** Starts a leaf: a node without a list of members (docs/leaves.md). */
  static async start(options: LeafOptions<Seeds, PartialLogger> & { readonly role: 'leaf' }): Promise<Leaf>;
  /**
   * Binds, starts the engine and tries to join through the seeds.
   *
   * Resolves when one seed has answered, or when all have failed: the node is then a cluster of one that
   * others can join, and it keeps trying its seeds. (With `requireJoin: true` it rejects with ERR_JOIN_FAILED
   * instead.) Listeners that are added right after start() also get the events of the first join.
   *
   * Rejects with ERR_NAME_CONFLICT when a live member has this name, and with ERR_JOIN_FAILED when no seed accepts the
   * node and most have other keys. Also rejects with ERR_CONFIG_INVALID, ERR_BIND_FAILED, ERR_BACKEND_UNAVAILABLE or
   * ERR_ABORTED.
   */
  static async start(options?: ClusterOptions<Seeds, PartialLogger>): Promise<Cluster>;
  static async start(
    options: ClusterOptions<Seeds, PartialLogger> | LeafOptions<Seeds, PartialLogger> = {},
  ): Promise<Cluster | Leaf> {
    if (isLeaf(options)) return Leaf.start(options);
    return withFreeName(resolveOptions(options), (resolved) => Cluster.#start(resolved));
  }

  static async #start(resolved: ResolvedOptions): Promise<Cluster> {
    const { settings, signal, logger } = resolved;
    if (signal?.aborted) throw aborted(signal);
    const cluster = new Cluster(settings, readableLogger(logger), systemClock(settings.unref));
    const parts = cluster.#parts;
    const loading = import('./api/large-parts.ts');
    loading.catch(() => undefined);
    parts.bridge = await startRuntime(resolved, parts.sink(), parts.lookups, signal);
    parts.watchExit();
    const { MapPort, ...largeParts } = await loading.catch((error: unknown) =>
      cluster.stop().then(() => Promise.reject(error)),
    );
    const openMaps = () =>
      new MapPort(parts.requireBridge(), Math.floor(Math.random() * 2 ** 32), parts.clock, parts.warn);
    parts.features = { ...largeParts, openMaps };
    cluster.#snapshot = new MemberSnapshot(cluster.name, () => cluster.#parts.bridge?.afterWork?.());
    if (signal?.aborted) {
      await cluster.stop();
      throw aborted(signal);
    }
    if (signal) parts.forgetSignal = whenAborted(signal, () => void cluster.stop());
    if (parts.logger !== silentLogger)
      logStart(parts.logger, parts.settings, parts.requireBridge().hello, cluster.self.address);
    noteStart(cluster, settings, parts.warn);
    warnOfMissingAddon(cluster.backend, parts.warn);
    parts.clock.soon(() => parts.release());
    return cluster;
  }

  /** The name of this node. */
  get name(): string {
    return this.#parts.bridge?.hello.name ?? this.#parts.settings.name;
  }

  /** This node as a member. It shows the result of setTags() and setMeta() at once. */
  get self(): Member {
    const self = this.member(this.name);
    if (!self) throw stopped();
    return self;
  }

  /** Whether the native addon or the JS fallback runs, and why. */
  get backend(): RuntimeHello['backend'] {
    return this.#parts.requireBridge().hello.backend;
  }

  /** The node's clock. Use it instead of real timers in code that also runs in the simulator. */
  get clock(): ShardClock {
    return this.#parts.clock;
  }

  /** True once the cluster was stopped or has left, or its thread has failed. */
  get isStopped(): boolean {
    return this.#parts.stopping !== undefined;
  }

  /** False from the moment that shutdown(), leave() or stop() begins. Answer a load balancer's readiness probe with it. */
  get isReady(): boolean {
    return !(this.#shutdown ?? this.#leaving ?? this.#parts.stopping);
  }

  /**
   * False while this node reaches the others, but they do not reach it at its advertised address (the warning
   * HEARSAY_UNREACHABLE). Use it in a readiness check.
   */
  get isReachable(): boolean {
    return this.#parts.dispatch.isReachable;
  }

  /**
   * The members that are alive or suspect, as this node sees them now, this node included (`isSelf`). With
   * `{ all: true }` also the dead and left ones that it remembers. Cheap: it reads shared memory.
   */
  members(options: { readonly all?: boolean | undefined } = {}): readonly Member[] {
    return this.#ownMeta.shownIn(this.#snapshot.of(this.#parts.requireBridge().members(), options));
  }

  /**
   * Lets other threads read the members (MemberReader). Throws ERR_ARGUMENT_INVALID with `thread: 'inline'`,
   * because the members are then not in shared memory.
   */
  get memberHandle(): MemberHandle {
    return handleOf(this.name, this.#parts.requireBridge().arenas);
  }

  /** One member by name, whatever its status; undefined when this node does not know it. */
  member(name: string): Member | undefined {
    const info = typeof name === 'string' ? this.#parts.requireBridge().member(name) : undefined;
    return info && this.#ownMeta.shown(toMember(info, this.name));
  }

  /**
   * Joins through more members. Each seed is a "host:port". Resolves with how many addresses answered. Rejects with
   * ERR_JOIN_FAILED when none did, and with ERR_ARGUMENT_INVALID unless `seeds` is a non-empty list of addresses.
   */
  async join(seeds: readonly string[]): Promise<number> {
    const answered = await this.#parts.call('join', seedsArgument(seeds));
    this.#parts.maps?.onJoined();
    this.#parts.offers?.readMembers();
    return answered;
  }

  /**
   * Sends bytes to a member's program, as a 'message' event. `to` is a member, its name, or an "ip:port".
   *
   * To another living hearsay member, a stream carries up to 20 MiB, and the message arrives once. The call resolves
   * when that member has the message, or cannot be reached. To any other receiver, the default is a datagram.
   *
   * With `reliable: true`, it always uses a stream, and rejects with ERR_STREAM_FAILED when that fails. With `reliable:
   * false`, it is one datagram: it can get lost, and holds at most 65,501 bytes minus the overhead of names, label and
   * encryption. Above about 1,400 bytes it is fragmented, and is lost if any fragment is.
   *
   * With `keys`, messages between hearsay members are protected against replay. This does not protect messages to and
   * from memberlist members, or to an "ip:port" that is no member's (SECURITY.md).
   */
  send(
    to: Member | string,
    data: Uint8Array | string,
    options: { readonly reliable?: boolean | undefined; readonly topic?: string | undefined } = {},
  ): Promise<void> {
    return this.#unlessLate('send()', this.#checkAndSend(to, data, options));
  }

  async #checkAndSend(to: Member | string, data: Uint8Array | string, options: object): Promise<void> {
    const { reliable, topic } = optionsArgument(options, { reliable: BOOLEAN, topic: AS_IS });
    const target = targetArgument('to', to);
    const isReliable = booleanArgument('reliable', reliable, false);
    const [bytes, hasTopic] = [framedArgument('data', data, topic), topic !== undefined];
    const member = reliable === undefined ? this.#linkedMember(target, hasTopic) : undefined;
    if (member === undefined) await this.#parts.send(target, bytes, isReliable, hasTopic);
    else await this.#parts.sendRouter.send(member, bytes, hasTopic, true).catch(ignoreLoss);
    if (typeof topic === 'string') this.#parts.allTopics().counters.sent(topic);
  }

  /** The name of the receiver of send(), if that is another living hearsay member. A topic needs a name as target. */
  #linkedMember(target: string, hasTopic: boolean): string | undefined {
    const isAddress = !hasTopic && target.includes(':') && !this.member(target);
    const name = isAddress ? this.members().find((one) => one.address === target)?.name : target;
    const { calls, settings } = this.#parts;
    if (name === undefined || name === this.name || settings.tuning.extensions === false) return undefined;
    return calls.mayReach(name) ? name : undefined;
  }

  /**
   * Calls `listener` with each message that publish(), send() or broadcast() sent with this `topic`. Such messages
   * cause no 'message' events. Returns a function that ends the subscription.
   */
  subscribe(topic: string, listener: TopicListener, options?: SubscriptionOptions): () => void {
    return this.#parts.allTopics().subscriptions.add(topic, listener, options);
  }

  /** Like subscribe(), with `data` parsed as JSON. A message that is not JSON is skipped, counted and warned of. */
  subscribeJson<T = unknown>(topic: string, listener: JsonListener<T>, options?: SubscriptionOptions): () => void {
    return this.#parts.allTopics().subscriptions.add(topic, listener, options, 'json');
  }

  /**
   * Resolves when every reachable publisher knows the subscriptions made so far. From then on, each message that is
   * published for them arrives, or causes a gap. It waits at most two seconds for a member.
   */
  async subscribed(): Promise<void> {
    if (this.#parts.stopping) throw stopped();
    await this.#parts.allTopics().subscriber.subscribed();
  }

  /**
   * Sends up to 16 MiB to the subscribers of a topic, and to no other member (docs/topics.md). They get it at most once
   * and in this member's order, or they get a gap. The promise is for backpressure, unless `confirm` is set.
   */
  publish(topic: string, data: Uint8Array | string, options?: PublishOptions): Promise<void> {
    // An async function would create a promise for each message.
    try {
      if (this.#parts.stopping && !this.#parts.pubSub?.closed) throw stopped();
      const sent = this.#parts.allTopics().publish(topic, data, options);
      // Asking first spares each message the allocation of a closure's context.
      return this.isReady ? sent : this.#unlessLate('publish()', sent);
    } catch (error) {
      return this.#unlessLate('publish()', Promise.reject(error));
    }
  }

  /** Like publish(), with the value as JSON, for subscribeJson(). Rejects what JSON would lose, such as a Set or NaN. */
  publishJson(topic: string, value: unknown, options?: PublishOptions): Promise<void> {
    try {
      return this.publish(topic, jsonText(value, 'value', 'ERR_MESSAGE_TOO_LARGE'), options);
    } catch (error) {
      return this.#unlessLate('publish()', Promise.reject(error));
    }
  }

  /**
   * Resolves when the subscribers' processes have all that this member has published so far. Rejects with
   * ERR_MESSAGES_LOST when some may lack a message since the previous flush(), and with ERR_ABORTED. Both errors name
   * them in `members`.
   */
  async flush(options: FlushOptions = {}): Promise<void> {
    const signal = flushSignal(options);
    if (this.#parts.stopping) throw stopped();
    await this.#parts.allTopics().flush(signal);
  }

  /**
   * Sends a request of at most 64 KiB to each of `members`, and collects one answer from each member. For example:
   * `await cluster.ask(cluster.members(), 'version')`. Requests go out at 2,000 per second, and `timeoutMs` (default
   * 5000) starts when the last one is sent. Lost packets are retransmitted, but the other program sees each request
   * once. A member that is or becomes dead is not waited for, and counts as silent.
   */
  ask(
    members: readonly (Member | string)[],
    data: Uint8Array | string,
    options?: { readonly timeoutMs?: number | undefined; readonly topic?: string | undefined },
  ): Promise<Answers>;
  /** Asks all members at once. The answers are aggregated on the way back (scatter-gather). */
  ask<C extends Combine>(request: Uint8Array | string, options: CombineOptions<C>): Promise<Combined[C]>;
  async ask(...args: readonly unknown[]): Promise<Answers | Combined[Combine]> {
    return this.#parts.requests.askAny(args);
  }

  /**
   * Sets the handler that answers ask(): `cluster.answer(async ({ from, data }) => version)`. Pass undefined to remove
   * it. Each `topic` has its own handler. If the handler throws, the asker gets the error. At most 1,024 requests wait.
   */
  answer(handler: QuestionHandler | undefined, options: TopicOptions = {}): void {
    this.#parts.requests.setHandler(handler, options);
  }

  /**
   * Sends up to 16 MiB to all members. Each gets them once, as a 'message' event with `via: 'broadcast'`. Once all
   * members have answered, resolves with the number of members that have the message.
   */
  broadcast(data: Uint8Array | string, options: BroadcastOptions = {}): Promise<Delivery> {
    // An async function would create two more promises for each message.
    try {
      const [mode, topic] = broadcastOptions(options);
      if (this.#parts.stopping) throw stopped();
      const delivery = this.#parts.sendQueue.broadcast(topicHeadArgument(topic), dataArgument('data', data), mode);
      if (typeof topic === 'string') this.#parts.allTopics().counters.sent(topic);
      return this.#unlessLate('broadcast()', delivery);
    } catch (error) {
      return this.#unlessLate('broadcast()', Promise.reject(error));
    }
  }

  /** Replaces this node's metadata (at most 512 bytes). Resolves with false when the update took too long. */
  setMeta(meta: Uint8Array | string): Promise<boolean> {
    return this.#unlessLate(
      'setMeta()',
      this.#setMeta(() => metaArgument(meta, this.self)),
    );
  }

  /** Replaces all tags of this node. They travel in its metadata, so this replaces what setMeta() set. */
  setTags(tags: Tags): Promise<boolean> {
    return this.#unlessLate(
      'setTags()',
      this.#setMeta(() => tagsArgument(keepZone(tags, this.self))),
    );
  }

  async #setMeta(read: () => Uint8Array): Promise<boolean> {
    const meta = read();
    if (this.isStopped) throw stopped();
    return this.#ownMeta.during(meta, this.#parts.call('setMeta', meta, BROADCAST_TIMEOUT_MS));
  }

  /**
   * Probes a member once and resolves with the round-trip time, ms. Takes a member, its name, or its
   * "ip:port". Rejects with ERR_TIMEOUT or ERR_MEMBER_UNKNOWN.
   */
  async ping(member: Member | string): Promise<number> {
    const name = nameArgument(this, 'member', member);
    this.#pings ??= new Places(this.#parts.clock, PING_CALLS_MAX);
    return this.#pings.run(() => this.#parts.call('ping', name));
  }

  /**
   * Estimated round trip between any two members, ms. Sends nothing: it uses the coordinates that acks carry. Returns
   * undefined until this node has probed both, or when one runs neither hearsay nor Serf. For a member of another zone,
   * it uses the distance to that zone.
   */
  async rtt(a: Member | string, b: Member | string = this.name): Promise<number | undefined> {
    return roundTripOf(this, nameArgument(this, 'a', a), nameArgument(this, 'b', b));
  }

  /** The `count` living members with the shortest rtt() to this node. Members of unknown distance come last. */
  async nearest(count: number, options: NearestOptions = {}): Promise<Member[]> {
    const choose = nearestArguments(count, options);
    return choose(this.members(), await distancesTo(this.members(), this));
  }

  /**
   * Estimates the number of members by gossip averaging (Jelasity et al. 2005), without counting the member table. It
   * runs for `cycles` gossip intervals (default 40, at most 60), by default 8 s with the lan profile. In each cycle,
   * each member exchanges one small packet each way. Without loss, the error at 10,000 members is below 0.1 %. Only
   * hearsay members take part. Rejects with ERR_LAYER_FAILED when too many estimates are running.
   */
  async estimate(options: { readonly cycles?: number | undefined } = {}): Promise<number> {
    const { cycles } = readOptions('estimate()', options, { cycles: NUMBER });
    return await callLayer(this.#parts.layers, 'averaging', 'estimate', { cycles });
  }

  /**
   * Calls command() of a layer (docs/layers.md) and resolves with its answer. Arguments and answer are plain
   * data. Rejects with ERR_LAYER_UNKNOWN, or with ERR_LAYER_FAILED when the answer is an Error.
   */
  async callLayer(layer: string, command: string, args?: unknown): Promise<unknown> {
    return this.#parts.call('layer', layer, command, args);
  }

  /**
   * Opens a replicated map, or returns the open one: see ClusterMap and docs/maps.md. All members
   * that open a map of this name share it. `options` only count the first time. Throws ERR_ARGUMENT_INVALID,
   * and ERR_MAP_UNAVAILABLE when this node has `extensions` off.
   */
  map(name: string, options?: MapOptions): ClusterMap {
    return this.#parts.allMaps().open(name, options);
  }

  /** @internal Runs the request of a leaf or an operator at a member that holds the map. */
  async requestMap(request: MapRequest, value: Uint8Array = new Uint8Array(0)): Promise<Uint8Array> {
    return this.#parts.clock.during(this.#parts.allMaps().request(request, value));
  }

  /** @internal The replicas that an agent keeps of the maps of programs. */
  standbyMaps(): ClusterMaps['standbys'] {
    return this.#parts.allMaps().standbys;
  }

  /** @internal The offers of all members, which are the registry's instances and the workers of jobs. */
  offers(): ClusterOffers {
    return this.#parts.allOffers();
  }

  /**
   * The services of the cluster, see Registry. `options` only count the first time. A type can declare the
   * services: `registry<{ web: { build: string } }>()`. Throws ERR_MAP_UNAVAILABLE when `extensions` is off.
   */
  registry<S extends ServicesOf<S> = Services>(options?: RegistryOptions): Registry<S> {
    return this.#parts.openRegistry(options) as unknown as Registry<S>;
  }

  /**
   * Shards: state that is keyed by user, room or device, and lives on one member at a time (docs/shards.md).
   * A member that passes `gain` is a host. Without it, it only calls. Throws ERR_ARGUMENT_INVALID.
   */
  shards<S>(name: string, options: ShardsOptions<S> = {}): Shards {
    return this.#parts.shards.shards(name, options);
  }

  /** One shard that lives on the oldest host: a task or an object that exists once in the cluster. */
  singleton<S>(name: string, options: FencedOptions<S> = {}): Singleton {
    return this.#parts.shards.singleton(name, options);
  }

  /** Wraps each job and each call of shards and actors, at both ends. Returns a function to remove it. */
  interceptCalls(interceptor: CallInterceptor): () => void {
    return this.#parts.shards.intercept(interceptor);
  }

  /**
   * The living members that are responsible for a key: the same on every node that sees the same members. A
   * hint, not a lock: while members come and go, two may believe that they own a key (docs/services.md).
   */
  owners(key: string, options: OwnersOptions = {}): readonly Member[] {
    return chooseOwners(this, this.#parts.leavers, key, options);
  }

  /**
   * The living member that has run for the longest time, the same on every node that sees the same members: the
   * simplest way to have one leader. A hint, not a lock. It changes only when that member leaves or is declared dead.
   * Age is `startedAt`; members without one count as young, and on a tie the name that sorts first wins.
   */
  oldest(options: OldestOptions = {}): Member | undefined {
    return oldestOf(this.members({ all: true }), options);
  }

  /** The zones of the cluster: their members, and whether they can be reached (docs/datacenters.md). */
  zones(): Promise<ZoneInfo[]> {
    return zonesOf(this.members({ all: true }), () => callLayer(this.#parts.layers, 'zones', 'lines'));
  }

  /** Names of the replicated maps that are open on this node. */
  mapNames(): string[] {
    return this.#parts.maps?.names ?? [];
  }

  /** Counters, health and queue lengths; see ClusterStats. After the node has stopped, returns the final values. */
  stats(): Promise<ClusterStats> {
    return this.#parts.lastStats ?? this.#parts.withOwnStats(this.#parts.call('stats'));
  }

  /** Diagnostics for operators: whether members agree and answer, why one was declared dead, how updates spread. */
  readonly admin: ClusterAdmin;

  /** Manages this node's encryption keys. Its rotate() changes the keys of all members. */
  readonly keys: ClusterKeys;

  /**
   * Returns the events as an async iterator, except 'rejoined', 'progress', 'error' and 'handle' (use on() for those).
   * It buffers up to 64 MiB, and at most `capacity` events if that is given. Beyond that, the oldest events are
   * dropped and counted in `dropped`. It ends when the cluster stops, the engine's thread is lost, or `signal` aborts.
   */
  events(
    options: { readonly signal?: AbortSignal | undefined; readonly capacity?: number | undefined } = {},
  ): EventBuffer<ClusterEvent> {
    const { dispatch, clock, warn, running } = this.#parts;
    const buffer = dispatch.streams.open(options, this.isStopped, clock, warn);
    return running.loops.follow(buffer, 'events()', () => buffer.size);
  }

  /**
   * Leaves on purpose: the others see 'leave' instead of 'dead'. Finishes its listeners, loops and jobs, drains its shards,
   * waits until the update is sent (or the timeout), then stops. `await using` does the same. A second call waits for
   * the first.
   */
  async leave(options: LeaveOptions = {}): Promise<void> {
    const { timeoutMs, lingerMs, rejectOnLoss } = leaveArguments(options);
    await this.#parts.running.awaitEnd(this.#leave(timeoutMs, lingerMs));
    if (rejectOnLoss) this.#parts.shards.assertNoLoss();
  }

  /**
   * @internal Lets an extension send what it still holds when this member leaves. Returns a function that undoes it.
   */
  beforeLeave(send: () => void): () => void {
    this.#beforeLeave.add(send);
    return () => void this.#beforeLeave.delete(send);
  }

  /** @internal */
  get jobWorkers(): JobWorkers {
    return this.#parts.workers;
  }

  #leave(timeoutMs: number, lingerMs: number, work?: ClusterWork): Promise<void> {
    if (this.#parts.stopping) return Promise.all([this.#parts.stopping, this.#leaving]).then(() => undefined);
    for (const send of this.#beforeLeave) send();
    this.#beginEnd();
    this.#leaving ??= leave(this.#ending, timeoutMs, lingerMs, work);
    return this.#leaving;
  }

  /**
   * The graceful end of a process, for SIGTERM: drains this node and the program's servers, leaves, and then closes
   * the rest (docs/shutdown.md). A second call waits for the first.
   */
  async shutdown(options: ShutdownOptions = {}): Promise<void> {
    this.#shutdown ??= shutDown(this.#ending, shutdownArguments(options, this));
    this.#beginEnd();
    await this.#parts.running.awaitEnd(this.#shutdown);
  }

  /**
   * Calls shutdown() and then exits the process, on SIGTERM, on SIGINT, and when a `node:cluster` worker is
   * disconnected. A further SIGINT exits at once. If shutdown() rejects, the error is printed, and the exit code is 1
   * unless closing has only timed out. The process waits for all its members that have made this call. Returns a
   * function that undoes it. Throws ERR_ARGUMENT_INVALID, also in a worker thread, which gets no signals.
   */
  shutdownOnSignals(options: ShutdownOptions = {}): () => void {
    watchServers(shutdownArguments(options, this).closables);
    return processEnd().onSignals(this, () => this.shutdown(options));
  }

  /**
   * Sends the waiting messages and writes of maps, and stops without announcing a leave, so the other members must
   * detect the failure. Safe to call twice.
   */
  stop(): Promise<void> {
    return this.#parts.stop();
  }

  /** Calls leave(), at the end of a block with `await using`. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.leave();
  }

  /** @internal What console.log() shows. */
  [inspect.custom](depth: number, options: InspectOptions): string {
    if (depth < 0) return `[Cluster ${this.name}]`;
    if (!this.#parts.bridge) return `Cluster ${inspect({ name: this.name }, options)}`;
    const members = { alive: 0, suspect: 0, dead: 0, left: 0 };
    for (const { status } of this.members({ all: true })) members[status]++;
    const state = this.isStopped ? 'stopped' : 'running';
    return `Cluster ${inspect({ name: this.name, address: this.self.address, backend: this.backend.name, members, state }, options)}`;
  }

  #beginEnd(): void {
    this.#parts.listeners.beginEnd(this.#parts.warnOfFailure);
  }

  /** Once the end of this node has begun, a call that fails unawaited is a warning. */
  #unlessLate<T>(name: string, call: Promise<T>): Promise<T> {
    return this.isReady ? call : lateCall(call, (error) => this.#parts.warnOfFailure(name, error));
  }

  get #ending(): EndingNode {
    const parts = this.#parts;
    return {
      ...parts.layers,
      cluster: this,
      clock: parts.clock,
      lastingClock: parts.lastingClock,
      shards: parts.shards,
      pubSub: parts.allTopics(),
      leavers: parts.leavers,
      running: parts.running,
      workers: parts.workers,
      calls: parts.calls,
      sendRouter: parts.sendRouter,
      instances: () => parts.registry?.own ?? [],
      maps: () => parts.maps,
      isStopped: () => this.isStopped,
      announceLeave: (timeoutMs) => parts.call('leave', timeoutMs),
      leave: (work) => this.#leave(LEAVE_MS, 0, work),
      stop: () => this.stop(),
      warn: parts.warn,
    };
  }
}

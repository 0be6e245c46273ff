import { SERVICE } from '../core/calls/request.ts';
import type { GossipEvent, MemberInfo } from '../core/protocol/base/types.ts';
import type { Clock, Timers } from '../core/util/clock.ts';
import { STATUS } from '../core/wire/constants.ts';
import { callLayer } from '../features/layers/call.ts';
import type { Registry, RegistryOptions } from '../features/registry/registry.ts';
import { NOTICE } from '../features/topics/wire.ts';
import { ClusterShards, type ShardsCluster } from './api/calls/cluster-shards.ts';
import { JobWorkers } from './api/calls/job-workers.ts';
import { LeafRequestHandler, type RequestTarget } from './api/calls/leaf-request-handler.ts';
import { Leavers } from './api/calls/leavers.ts';
import { MemberCalls } from './api/calls/member-calls.ts';
import { Requests } from './api/calls/requests.ts';
import type { MapPort } from './api/maps/map-port.ts';
import { ClusterMaps, checkMaps } from './api/maps/maps.ts';
import type { ClusterOffers } from './api/maps/offers-port.ts';
import { SendQueue } from './api/messages/send-queue.ts';
import { SendRouter } from './api/messages/send-router.ts';
import { ClusterAdmin } from './api/operations/admin.ts';
import { ClusterKeys } from './api/operations/keys.ts';
import { WarningLog } from './api/operations/warning-log.ts';
import { failureWarner } from './api/shutdown/late-calls.ts';
import { ListenerCalls } from './api/topics/listener-calls.ts';
import { type Missed, type Published, PubSub } from './api/topics/pubsub.ts';
import { calledFromHere, stopped } from './bridge/abort.ts';
import type { Attachment } from './bridge/attachment.ts';
import {
  type Bridge,
  layerCallerOf,
  type RuntimeCommandName,
  type RuntimeCommands,
  type RuntimeSink,
} from './bridge/bridge.ts';
import { LANE, laneOf, senderOf } from './bridge/event-rules.ts';
import { type ClusterStats, withOwnStats } from './bridge/stats.ts';
import { Dispatch, type Emitter, perMessage, type TopicBatch } from './events/dispatch.ts';
import { EventBatcher } from './events/event-batcher.ts';
import { LinkLane } from './events/link-lane.ts';
import { type Logger, type Warn, warn } from './events/logger.ts';
import { processEnd } from './exit/process-end.ts';
import type { ClusterSettings } from './options.ts';

/** The lanes of the messages that arrive on links. They follow those of the engine's events. */
const LINK_LANE = LANE.program + 1;
const PUBLISH_LANE = LINK_LANE + 1;

type Queued = GossipEvent | TopicBatch | Published | Missed;

interface Follower {
  onMemberChange(member: MemberInfo): void;
  onZoneChange?(zone: string, isLost: boolean): void;
}

/** What the parts call of their Cluster. */
type Owner = Emitter &
  RequestTarget &
  ShardsCluster & {
    ping(member: string): Promise<number>;
    stats(): Promise<ClusterStats>;
    stop(): Promise<void>;
  };

/**
 * Creates the parts of a Cluster, connects them to each other and to the engine, and stops them. Topics, maps and the
 * registry are created at their first use.
 */
export class ClusterParts {
  readonly settings: ClusterSettings;
  readonly logger: Logger;
  readonly clock: Clock;
  /** Timers that outlive the node. */
  readonly lastingClock: Timers;
  /** This and `features` are set before a program gets the cluster. */
  bridge: Bridge | undefined;
  features!: Attachment['largeParts'] & Pick<Attachment, 'openMaps'>;
  /** Removes the listener from the `signal` of the options. */
  forgetSignal: () => void = () => {};
  stopping: Promise<void> | undefined;
  /** The statistics, requested just before the node stops, so that stats() keeps working afterwards. */
  lastStats: Promise<ClusterStats> | undefined;
  pubSub: PubSub | undefined;
  maps: ClusterMaps | undefined;
  offers: ClusterOffers | undefined;
  registry: Registry | undefined;
  /** Cancels the lookups of seeds. */
  readonly lookups = new AbortController();
  readonly warn: Warn = (code, fields, message) => {
    this.#warnings.add(code, message, this.clock.now());
    warn(this.logger, code, { cluster: this.#cluster.name, ...fields }, message);
  };
  readonly warnOfFailure = failureWarner((message) => this.warn('HEARSAY_SHUTDOWN', {}, message));
  readonly layers = layerCallerOf((name, ...args) => this.call(name, ...args));
  readonly listeners = new ListenerCalls();
  readonly running = this.listeners.running;
  readonly workers: JobWorkers;
  readonly calls: MemberCalls;
  readonly shards: ClusterShards;
  readonly requests: Requests;
  readonly leavers: Leavers;
  readonly sendQueue: SendQueue;
  readonly sendRouter: SendRouter;
  readonly admin: ClusterAdmin;
  readonly keys: ClusterKeys;
  readonly dispatch: Dispatch;
  readonly #cluster: Owner;
  readonly #warnings = new WarningLog();
  #mapPort: MapPort | undefined;
  #forgetExit: (() => void) | undefined;
  /** The unreachable zones, for maps that are opened later. */
  readonly #lostZones = new Set<string>();
  readonly #leafRequests: LeafRequestHandler;
  /** Holds events back until start() has returned, so that listeners get those of the first join. */
  readonly #slices: EventBatcher<Queued>;
  readonly #sent: LinkLane<Queued>;
  readonly #published: LinkLane<Queued>;

  constructor(cluster: Owner, settings: ClusterSettings, logger: Logger, clock: Clock, lastingClock: Timers) {
    this.#cluster = cluster;
    this.settings = settings;
    this.logger = logger;
    this.clock = clock;
    this.lastingClock = lastingClock;
    this.#leafRequests = new LeafRequestHandler(cluster, () => this.allTopics().feeds);
    this.calls = new MemberCalls({
      clock,
      bridge: () => this.requireBridge(),
      member: (name) => cluster.member(name),
      handler: (service) => {
        if (service === SERVICE.mapPushes) return this.#mapPort?.pushLinks?.handler;
        return service === SERVICE.requests ? this.requests.handler : this.shards.handler(service);
      },
      events: (events, taken) => this.#sent.queue(events, taken),
      acceptTopics: (id, member) => this.allTopics().subscriber.accept(id, member),
      warn: (fields, message) => this.warn('HEARSAY_LINK_FAULT', fields, message),
    });
    this.shards = new ClusterShards(cluster, this.calls, clock, this.warn, () => this.features.Groups);
    this.workers = new JobWorkers(clock, this.shards.interceptors, this.warn, this.running);
    this.requests = new Requests(this.layers, this.calls, clock, this.running);
    this.leavers = new Leavers({
      clock,
      member: (name) => cluster.member(name),
      notifyAll: () => this.allTopics().notify(this.allTopics().members(), Uint8Array.of(NOTICE.leaving)),
      afterPublished: (run) => this.#slices.defer([], run, PUBLISH_LANE),
    });
    this.requests.onRouting = (from, notice) => {
      if (notice[0] === NOTICE.leaving) this.leavers.onNotice(from);
      return this.allTopics().onNotice(from, notice);
    };
    const call: Bridge['call'] = (name, ...args) => this.call(name, ...args);
    const mayBatch = settings.tuning.extensions !== false;
    this.sendQueue = new SendQueue({ call, barrier: (run) => this.requireBridge().barrier(run) }, clock, mayBatch);
    this.sendRouter = new SendRouter({
      links: this.calls,
      queue: this.sendQueue,
      clock,
      isSelf: (name) => name === this.requireBridge().hello.name,
      greet: (name) => {
        // A member accepts our datagrams only after it has asked for our clock. An inline engine cannot answer that
        // while the process exits, so its last datagrams would be dropped. A greeting makes the member ask now.
        if (this.bridge?.isInline) callLayer(this.layers, 'messages', 'greet', name).catch(() => undefined);
      },
    });
    const operator = {
      stats: () => cluster.stats(),
      mapNames: () => cluster.mapNames(),
      possibleHosts: () =>
        this.requireBridge()
          .members()
          .flatMap(({ name, status, replicates }) => (replicates && status <= STATUS.suspect ? name : [])),
      instances: () => this.registry?.own ?? [],
    };
    this.admin = new ClusterAdmin(call, () => clock, this.requests, operator, this.shards);
    this.keys = new ClusterKeys(call, this.requests);
    this.dispatch = new Dispatch(cluster, this.listeners, logger, () => clock.now(), {
      subscriptions: () => this.allTopics().subscriptions,
      warn: this.warn,
      member: (member) => {
        // A death opens the topics, so that a later first publish() knows that this member misses its messages.
        if (member.status === STATUS.dead && !this.stopping) this.allTopics();
        for (const follower of this.#followers) follower?.onMemberChange(member);
      },
      gone: (member) => {
        this.#sent.onGone(member);
        this.#published.onGone(member);
      },
      revised: (member) => {
        this.maps?.onMemberChange(member);
        this.offers?.onMemberChange(member);
      },
      zone: (zone, isLost) => {
        this.#lostZones[isLost ? 'add' : 'delete'](zone);
        for (const follower of this.#followers) follower?.onZoneChange?.(zone, isLost);
      },
      maps: (...event) => this.#mapPort?.receive(...event),
      leaves: (id, body) => void this.#leafRequests.answer(id, body),
      request: (...request) => void this.requests.receive(...request),
    });
    this.#slices = new EventBatcher(
      (event, lane) => {
        const { held } = this.dispatch;
        if (!held.isEmpty && lane >= LANE.program) held.beforeMessage(senderOf(event), lane);
        if (lane === LANE.program || lane === LINK_LANE) this.leavers.applyNotices();
        if (event.type === 'published') this.allTopics().deliverNext(event);
        else if (event.type === 'missed') this.allTopics().deliverGap(event);
        else this.dispatch.deliver(event);
      },
      true,
      clock,
      { lane: LANE.control, caughtUp: () => this.#mapPort?.driver.noteCaughtUp() },
    );
    this.#sent = new LinkLane<Queued>(LINK_LANE, this.#slices, this.dispatch.held);
    this.#published = new LinkLane<Queued>(PUBLISH_LANE, this.#slices, this.dispatch.held);
  }

  /** The parts that follow the members, in the order in which they are told. Those that are not open are undefined. */
  get #followers(): readonly (Follower | undefined)[] {
    const { maps, sendRouter, calls, leavers, pubSub, shards, offers, registry } = this;
    return [maps, sendRouter, calls, leavers, pubSub, shards, offers, registry];
  }

  allTopics(): PubSub {
    this.pubSub ??= new PubSub({
      bridge: this.requireBridge(),
      clock: this.clock,
      calls: this.calls,
      hasExtensions: this.settings.tuning.extensions !== false,
      queueBytes: this.settings.publishQueueBytes,
      warn: this.warn,
      listeners: this.listeners,
      queue: (events, taken, later) => this.#published.queue(events, taken, later),
      holdEvents: (member) => this.#published.hold(member),
      delivered: () => this.#slices.caughtUp(),
    });
    return this.pubSub;
  }

  allMaps(): ClusterMaps {
    this.requireBridge();
    if (this.stopping) throw stopped();
    checkMaps(this.settings);
    this.#mapPort ??= this.features.openMaps().useLinks({
      clock: this.clock,
      links: this.calls,
      deliver: (from, payload, taken) =>
        this.#slices.defer(
          [{ type: 'mapMessage', layer: 'maps', from, payload }],
          taken,
          LANE.control,
          this.calls.afterTask,
        ),
    });
    this.maps ??= new ClusterMaps(this.#mapPort.driver, this.clock, this.warn, this.listeners, this.#lostZones);
    return this.maps;
  }

  allOffers(): ClusterOffers {
    if (this.stopping) throw stopped();
    checkMaps(this.settings);
    this.offers ??= this.features.openOffers(this.#cluster, this.requireBridge(), this.clock);
    return this.offers;
  }

  /** `options` only count the first time. */
  openRegistry(options: RegistryOptions | undefined): Registry {
    this.registry ??= this.features.openRegistry(
      this.#cluster,
      this.requireBridge(),
      this.clock,
      this.settings,
      this.warn,
      this.requests,
      this.running.loops,
      this.allOffers(),
      options,
    );
    return this.registry;
  }

  send(target: string, bytes: Uint8Array, isReliable: boolean, hasTopic: boolean): Promise<unknown> {
    if (isReliable) return this.sendRouter.send(target, bytes, hasTopic, false);
    return this.sendQueue.send(target, bytes, false, hasTopic);
  }

  /** Makes the exit of the process send what stop() would send, and the state of shards. */
  watchExit(): void {
    this.shards.beforeSignal = (handover) => processEnd().beforeSignal(handover);
    this.#forgetExit = processEnd().atExit((isCrash) => {
      const deposits = this.shards.exit(isCrash, !this.bridge?.isInline);
      const unrouted = this.pubSub?.unrouted() ?? [];
      this.#sendLast();
      return this.bridge?.exiting?.(unrouted, deposits);
    });
  }

  /** Passes the waiting messages and writes of maps to the engine. */
  #sendLast(): void {
    this.#mapPort?.sendLast();
    this.sendRouter.sendLast();
    this.sendQueue.flush();
  }

  stop(): Promise<void> {
    this.stopping ??= this.#stop();
    return this.stopping;
  }

  async #stop(): Promise<void> {
    const bridge = this.bridge;
    if (!bridge) return;
    this.forgetSignal();
    this.shards.stop();
    this.workers.stop();
    this.listeners.beginEnd(this.warnOfFailure);
    const unrouted = this.pubSub?.unrouted() ?? [];
    this.pubSub?.stop();
    this.#sendLast();
    this.calls.stop();
    this.#mapPort?.pushLinks?.stop();
    this.offers?.end();
    this.maps?.stop();
    this.registry?.end();
    this.lastStats = this.withOwnStats(bridge.call('stats'));
    this.lastStats.catch(() => undefined);
    await bridge.call('stop', unrouted).catch(() => undefined);
    this.lookups.abort();
    this.#forgetExit?.();
    await bridge.close();
    await this.#slices.finish();
    this.dispatch.held.flush();
    this.dispatch.streams.close();
    this.logger.info({ cluster: this.#cluster.name }, 'cluster stopped');
  }

  /** Starts delivering the calls and events that were held back during startup. */
  release(): void {
    this.calls.release();
    this.#slices.release();
  }

  withOwnStats(ofRuntime: Promise<ClusterStats>): Promise<ClusterStats> {
    const own = { links: this.calls.stats, shards: this.shards.stats, fetchLatency: this.registry?.fetchLatency };
    const [topics, warnings] = [this.pubSub?.subscriptions.stats, this.#warnings.stats(this.clock.now())];
    const notJson = this.pubSub?.subscriptions.notJson;
    const { stats: jobs, names: jobNames } = this.workers.state ?? {};
    return withOwnStats(ofRuntime, { ...own, topics, notJson, jobs, jobNames, warnings, maps: this.maps?.usage });
  }

  async call<K extends RuntimeCommandName>(
    name: K,
    ...args: RuntimeCommands[K]['args']
  ): Promise<RuntimeCommands[K]['answer']> {
    if (this.stopping) throw stopped();
    try {
      return await this.requireBridge().call(name, ...args);
    } catch (error) {
      throw calledFromHere(error);
    }
  }

  requireBridge(): Bridge {
    if (!this.bridge) throw stopped();
    return this.bridge;
  }

  sink(): RuntimeSink {
    return {
      events: (events, taken) => {
        const lane = laneOf(events);
        this.#slices.push(lane === LANE.state ? events : perMessage(events), taken, lane);
      },
      peerLinks: (events) => this.calls.receive(events),
      log: (level, fields, message, code) => {
        if (code) this.warn(code, fields, message);
        else this.logger[level]({ cluster: this.#cluster.name, ...fields }, message);
      },
      error: (error) => {
        // Stop before emitting the error, so that listeners see a stopped cluster and the event iterators end.
        void this.#cluster.stop();
        this.logger.error({ cluster: this.#cluster.name, err: error }, error.message);
        this.#cluster.emit('error', error);
      },
      arenas: (arenas) => this.listeners.emit(this.#cluster, 'handle', { name: this.#cluster.name, arenas }),
    };
  }
}

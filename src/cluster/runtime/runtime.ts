import { performance } from 'node:perf_hooks';
import type { LinkCommand } from '../../core/calls/link-port.ts';
import type { Handover } from '../../core/driver/links/handed-links.ts';
import { NodeDriver } from '../../core/driver/node-driver.ts';
import { Rejoiner } from '../../core/driver/rejoiner.ts';
import type { JoinOutcome, Seeds, SeedWatch } from '../../core/driver/seed-watch.ts';
import { STREAM_BYTES_MAX } from '../../core/driver/stream-budget.ts';
import type { NodeWorld } from '../../core/driver/world.ts';
import { chooseBackend } from '../../core/kernels/backend.ts';
import type { EngineKernels } from '../../core/kernels/contract.ts';
import { HEADER } from '../../core/kernels/layout.ts';
import { preparePiscina } from '../../core/pool/piscina.ts';
import { workerFileProblem } from '../../core/pool/worker-file.ts';
import { type EngineConfig, validateConfig } from '../../core/protocol/base/config.ts';
import { envelopeOptionsOf } from '../../core/protocol/base/derived.ts';
import type { MemberInfo } from '../../core/protocol/base/types.ts';
import { GossipEngine } from '../../core/protocol/engine.ts';
import type { HeartbeatOffload } from '../../core/transport/heartbeat-offload.ts';
import { HeartbeatTable, ONE_ROW } from '../../core/transport/heartbeat-table.ts';
import type { NetTransport } from '../../core/transport/net-transport.ts';
import type { StreamConnection, Transport, TransportHandlers } from '../../core/transport/transport.ts';
import { type Address, formatAddress } from '../../core/util/address.ts';
import { Backoff } from '../../core/util/backoff.ts';
import { TIMER_MS_MAX } from '../../core/util/clock.ts';
import { HearsayError } from '../../core/util/errors.ts';
import { Prng } from '../../core/util/prng.ts';
import { addonEnvelope } from '../../core/wire/addon-envelope.ts';
import { Keyring } from '../../core/wire/keyring.ts';
import type { MapCommand } from '../../features/layers/maps.ts';
import { stopped } from '../bridge/abort.ts';
import type { RuntimeCommandName, RuntimeCommands, RuntimeHello, RuntimeSink } from '../bridge/bridge.ts';
import { ChangeLog, type RuntimeEvent } from '../bridge/change-log.ts';
import { StallWatch } from '../bridge/stall-watch.ts';
import { systemClock } from '../bridge/system-clock.ts';
import { advertisedAddress, isSelf, withAdvertisedIp, withName } from '../input/advertise.ts';
import { findSeeds, withoutStrangers } from '../input/find-seeds.ts';
import { loadLayers } from '../input/layer-modules.ts';
import { arenasOf, type SharedArenas, SharedTableReader } from '../members/shared-table.ts';
import type { RuntimeHooks, RuntimeSettings } from '../options.ts';
import { isSource } from '../seeds/prefixes.ts';
import { acquireKernels } from './acquire-kernels.ts';
import type { CommandRunner } from './command-runner.ts';
import { RuntimeCore } from './core.ts';
import { engineConfig } from './engine-config.ts';
import { runMapCommands } from './map-commands.ts';
import { nameTaken } from './namesake.ts';
import { openTransport } from './open-transport.ts';
import { OperatorWarnings } from './operator-warnings.ts';
import { PoolJobs } from './pool-jobs.ts';
import { REFUSED, SerfPool } from './serf-pool.ts';
import { assertKeysAccepted, joinFailed } from './targets.ts';

/** Pause between two join attempts, which are repeated until `joinTimeoutMs` has passed. */
const JOIN_RETRY = { firstMs: 100, maxMs: 1000 };
const SEEN_POLL_MS = 250;
/** How long start() waits for a younger process of its name to end, ms. */
const NAMESAKE_WAIT_MS = 10_000;

/**
 * The largest `stallAfterMs` with which links (persistent connections to other members) are handed to the program's
 * thread, ms. With a larger value they stay on the engine's thread.
 *
 * The reason is that a blocked program writes no keepalives on its links. A peer tolerates that silence only once this
 * node has announced the stall, which takes `stallAfterMs`. If that took longer than this limit, the peer could time
 * out first.
 */
const HANDOVER_STALL_MS_MAX = 2000;

/**
 * Starts a RuntimeCore on the machine's clock and sockets. It runs in a worker thread or inline.
 */
export class NodeRuntime {
  readonly #settings: RuntimeSettings;
  readonly #hooks: RuntimeHooks;
  readonly #shared: boolean;
  readonly #sink: RuntimeSink<RuntimeEvent>;
  readonly #keyring: Keyring;
  readonly #startedMs = performance.now();
  #engine!: GossipEngine;
  #driver!: NodeDriver;
  /** Created together with the engine. */
  #core: RuntimeCore | undefined;
  #kernels!: EngineKernels;
  #transport!: Transport;
  readonly #jobs = new PoolJobs();
  readonly #streamBytesMax: number;
  #hello: RuntimeHello | undefined;
  #timer: NodeJS.Timeout | undefined;
  #stallWatch: StallWatch | undefined;
  #rejoiner: Rejoiner | undefined;
  #pool: SerfPool | undefined;
  #arenas: SharedArenas | undefined;
  #members: SharedTableReader | undefined;
  #operatorWarnings!: OperatorWarnings;
  #stopped = false;
  /** The error that ended this node. */
  #failure: HearsayError | undefined;
  #isBound = false;
  #isBatched = false;
  #closing: Promise<void> | undefined;

  /**
   * `shared`: keep the member table in shared memory, for readers on other threads. `streamBytesMax` limits
   * the memory for unfinished messages of all streams that others opened.
   */
  constructor(
    settings: RuntimeSettings,
    hooks: RuntimeHooks,
    shared: boolean,
    sink: RuntimeSink<RuntimeEvent>,
    streamBytesMax = STREAM_BYTES_MAX,
  ) {
    this.#streamBytesMax = streamBytesMax;
    this.#settings = settings;
    this.#hooks = hooks;
    this.#shared = shared;
    this.#sink = sink;
    this.#keyring = Keyring.create(settings.keys, settings.keys[0] ?? new Uint8Array(0));
  }

  /** Binds, starts the engine, and waits until a seed has answered or all have failed. */
  async start(requireJoin: boolean): Promise<RuntimeHello> {
    const handlers: TransportHandlers = {
      packet: (from, bytes) => this.#receive(from, bytes),
      openedPacket: (from, bytes, content) => this.#driver.addPacket(from, bytes, content),
      turn: () => this.#driver.handlePackets(),
      stream: (connection) => this.#driver.accept(connection),
      isMember: (ip) => this.#engine.isMemberHost(this.#now(), ip),
      error: (error) => this.#fail(transportFailed(error)),
      fault: (error) => this.#operatorWarnings.noteFault(error),
      unreachable: (to) => this.#driver.unreachable(to),
    };
    if (!preparePiscina(this.#settings.workerFile)) {
      const why = workerFileProblem(this.#settings.workerFile) ?? 'the worker file of hearsay cannot be loaded';
      this.#sink.log('warn', {}, `large messages are compressed and read on this thread: ${why}`);
    }
    const layers = await loadLayers(this.#settings.layers);
    const given = await withAdvertisedIp(this.#settings);
    // Packets can arrive as soon as the transport is open, and they need the engine. So do not await anything between
    // this call and the creation of the engine.
    const { transport, packets, bound, routed } = await openTransport(given, this.#hooks, handlers);
    this.#transport = transport;
    this.#isBound = true;
    this.#isBatched = packets === 'batched';
    try {
      this.#assertRunning();
      const self = advertisedAddress(given.advertise, bound, routed);
      const settings = withName(given, self);
      this.#operatorWarnings = new OperatorWarnings(this.#sink, settings, self);
      const resolve = (seeds: readonly string[]) =>
        findSeeds(seeds, (address) => isSelf(address, bound, self), self.port, this.#hooks.lookUp);
      const config = engineConfig(settings, this.#engineHooks(), self, this.#keyring, layers);
      validateConfig(config);
      const { kernels, backend } = acquireKernels(settings, this.#shared, bound.port, config.membersMax);
      this.#kernels = kernels;
      const changes = this.#shared ? new ChangeLog() : undefined;
      changes?.attach(kernels.table);
      this.#keyring.useCiphers(chooseBackend(backend.name).createCipher);
      this.#jobs.start(backend.name, this.#settings.workerFile);
      this.#engine = new GossipEngine(
        { ...config, isInline: !this.#shared, memberLog: changes, heartbeats: this.#keepHeartbeats(config) },
        kernels,
      );
      this.#members = SharedTableReader.of(kernels);
      this.#driver = new NodeDriver(this.#engine, this.#world(), this.#streamBytesMax);
      this.#driver.watchesForCrashes = true;
      this.#pool = settings.serfPool ? this.#makePool(settings) : undefined;
      this.#rejoiner = this.#makeRejoiner(settings, (seed, done) => void resolve([seed]).then(done));
      this.#core = new RuntimeCore({
        driver: this.#driver,
        rejoiner: this.#rejoiner,
        warnings: this.#operatorWarnings,
        sink: this.#sink,
        pool: this.#pool,
        clock: systemClock(false),
        changes,
        backend: backend.name,
        packets,
        resolve,
        transportStats: () => transport.stats,
        handOver: (link, connection) => backend.name === 'native' && this.#handOver(link, connection),
        stop: () => this.stop(),
        fail: (error) => this.#fail(error),
      });
      this.#driver.turn((now) => this.#engine.start(now));
      const { seeds } = this.#rejoiner;
      const first = seeds && (await this.#firstJoin(settings, seeds, this.#core.commands, requireJoin));
      this.#assertRunning();
      this.#hello = { name: settings.name, backend, packets, joined: first?.joined ?? 0 };
      this.#operatorWarnings.begin();
      return this.#hello;
    } catch (error) {
      await this.stop();
      throw error;
    }
  }

  /** Closes everything. May be called during start(), which then rejects, and may be called twice. */
  async stop(): Promise<void> {
    if (!this.#stopped) {
      this.#stopped = true;
      clearTimeout(this.#timer);
      this.#stallWatch?.stop();
      this.#rejoiner?.stop();
      this.#pool?.stop();
      this.#core?.stop();
      this.#driver?.stop();
    }
    // If the transport is still binding, start() closes it afterwards.
    if (!this.#isBound) return;
    this.#closing ??= this.#close();
    await this.#closing;
  }

  async #close(): Promise<void> {
    await this.#transport.close();
    await this.#jobs.close();
  }

  /** From now on, announces stalls of the application's thread to the other members. `ask` pings that thread. */
  watchApplication(memory: SharedArrayBuffer, ask: () => void): StallWatch | undefined {
    const { stallAfterMs } = this.#settings;
    if (stallAfterMs === 0) return undefined;
    const report = (isStalled: boolean) => this.#driver.turn((now) => this.#engine.setStalled(now, isStalled));
    this.#stallWatch = new StallWatch(memory, stallAfterMs, systemClock(true, false), ask, report);
    return this.#stallWatch;
  }

  /** The arenas that readers on other threads need. */
  arenas(): SharedArenas {
    return arenasOf(this.#kernels);
  }

  /** All rows, with dead and left members. Returns the same array until something changes. */
  members(): readonly MemberInfo[] {
    return (this.#members as SharedTableReader).read();
  }

  member(name: string): MemberInfo | undefined {
    return this.#members?.find(name);
  }

  /** See ThreadHeartbeats. A transport of the program has no part in that. */
  sendOverdueHeartbeats(): void {
    if (!this.#stopped && !this.#hooks.transport) this.#transport.flush();
  }

  /** Runs a command of the Cluster object. */
  async call<K extends RuntimeCommandName>(
    name: K,
    ...args: RuntimeCommands[K]['args']
  ): Promise<RuntimeCommands[K]['answer']> {
    this.#assertRunning();
    return (this.#core as RuntimeCore).commands.call(name, ...args);
  }

  drivePeerLinks(commands: readonly LinkCommand[]): void {
    this.#driver.links?.run(commands);
  }

  driveMaps(commands: readonly MapCommand[]): void {
    if (!this.#stopped) runMapCommands(this.#driver, commands);
  }

  #handOver(link: Handover, connection: StreamConnection): boolean {
    const { stallAfterMs } = this.#settings;
    const announcesStalls = stallAfterMs > 0 && stallAfterMs <= HANDOVER_STALL_MS_MAX;
    const fd = announcesStalls && this.#sink.handOver ? connection.detach?.() : undefined;
    if (fd !== undefined) this.#sink.handOver?.(link, fd);
    return fd !== undefined;
  }

  #assertRunning(): void {
    if (this.#failure) throw this.#failure;
    if (this.#stopped) throw stopped();
  }

  /** Ends the node. A running start() rejects with the same error. */
  #fail(error: HearsayError): void {
    if (this.#stopped) return;
    this.#failure = error;
    void this.stop();
    if (this.#hello) this.#sink.error(this.#failure);
  }

  /** Integer ms of a clock that never goes back. */
  #now(): number {
    return Math.floor(performance.now() - this.#startedMs);
  }

  /**
   * Collects the datagrams of a turn, so that one kernel call can handle them all.
   *
   * An inline engine (`#shared` is false) can do that only with the batched socket. Inline engines share one codec, so
   * each must handle its datagrams before another engine receives any. The batched socket guarantees that, because it
   * delivers its whole batch before another socket runs. With any other socket, an inline engine handles each datagram
   * at once.
   */
  #receive(from: Address, bytes: Uint8Array): void {
    this.#driver.addPacket(from, bytes);
    if (!this.#shared && !this.#isBatched) this.#driver.handlePackets();
  }

  /**
   * Sets up the socket to handle heartbeats without the engine, and returns the HeartbeatOffload with which the engine
   * controls that. Returns undefined when the program has supplied its own transport. NodeDriver then polls a heartbeat
   * table of its own instead.
   */
  #keepHeartbeats(config: EngineConfig): HeartbeatOffload | undefined {
    if (this.#hooks.transport) return undefined;
    const heartbeatTable = new HeartbeatTable(ONE_ROW);
    heartbeatTable.setClock(performance.now() - this.#startedMs);
    const alarm = (): void => this.#driver.onAlarm(heartbeatTable);
    const fastPath = {
      table: this.#kernels.table,
      followSeal: addonEnvelope(envelopeOptionsOf(config, this.#kernels)),
    };
    (this.#transport as NetTransport).keepHeartbeats(
      { board: heartbeatTable, now: () => this.#now(), alarm },
      fastPath,
    );
    return heartbeatTable.keeper(0);
  }

  #world(): NodeWorld {
    const { unref } = this.#settings;
    return {
      ...systemClock(unref, !this.#shared),
      now: () => performance.now() - this.#startedMs,
      jobs: this.#jobs,
      leaseOffload: (this.#transport as Partial<NetTransport>).leaseOffload,
      send: (to, bytes) => this.#transport.send(to, bytes),
      flush: () => this.#transport.flush(),
      connect: (to, timeoutMs, done) =>
        void this.#transport
          .connect(to, timeoutMs)
          .catch((error: Error) => this.#operatorWarnings.noteStreamError(error))
          .then(done),
      onEvent: (event) => this.#core?.onEvent(event),
      onLinkFault: (fields, message) => this.#sink.log('warn', fields, message, 'HEARSAY_LINK_FAULT'),
      wakeAt: (dueMs) => {
        clearTimeout(this.#timer);
        // The timer may fire a fraction of a ms before the engine's clock, which is rounded to whole ms, reaches
        // `dueMs`. That is harmless: the engine then requests another wake-up.
        const inMs = Math.min(TIMER_MS_MAX, Math.max(0, dueMs - this.#now()));
        this.#timer = setTimeout(() => this.#driver.wake(dueMs), inMs);
        if (unref) this.#timer.unref();
      },
      onTurnEnd: () => {
        this.#publishArenas();
        this.#core?.onTurnEnd();
      },
    };
  }

  /** Returns the engine's hooks. In a Serf pool, the user state of a push/pull carries Serf's state. */
  #engineHooks(): RuntimeHooks {
    if (!this.#settings.serfPool) return this.#hooks;
    return {
      ...this.#hooks,
      localState: () => (this.#pool as SerfPool).localState(),
      mergeRemoteState: (state) => this.#pool?.mergeRemoteState(state),
    };
  }

  #makePool({ rngSeed }: RuntimeSettings): SerfPool {
    return new SerfPool(
      {
        engine: this.#engine,
        clock: systemClock(false),
        turn: (step) => this.#driver.turn(step),
        prng: new Prng(rngSeed),
      },
      () => this.#operatorWarnings.noteRefused(),
    );
  }

  #makeRejoiner({ rejoinIntervalMs, rngSeed, seeds, unref }: RuntimeSettings, resolve: Seeds['resolve']): Rejoiner {
    return new Rejoiner(
      {
        engine: this.#engine,
        clock: systemClock(unref),
        turn: (step) => this.#driver.turn(step),
        prng: new Prng(rngSeed),
        intervalMs: rejoinIntervalMs,
      },
      seeds.length > 0
        ? {
            names: seeds,
            hasLookups: seeds.some(isSource),
            resolve,
            report: (outcome) => this.#operatorWarnings.noteSeeds(outcome),
          }
        : undefined,
    );
  }

  #publishArenas(): void {
    if (!this.#shared) return;
    const arenaEpoch = this.#kernels.table.u32[HEADER.arenaEpoch / 4] as number;
    if (this.#arenas?.home === arenaEpoch) return;
    const isFirst = this.#arenas === undefined;
    this.#arenas = this.arenas();
    if (!isFirst) this.#sink.arenas(this.#arenas);
  }

  async #firstJoin(
    settings: RuntimeSettings,
    watch: SeedWatch,
    commands: CommandRunner,
    requireJoin: boolean,
  ): Promise<JoinOutcome> {
    const { name, seeds } = settings;
    const untilMs = this.#now() + settings.joinTimeoutMs;
    const [first, answered] = await new Promise<[JoinOutcome, readonly Address[]]>((resolve) =>
      watch.start((...result) => resolve(result)),
    );
    this.#assertRunning();
    const isWaiting = first.joined === 0 && !first.onlySelf;
    const outcome = isWaiting && (await this.#joinUntil(untilMs, seeds, commands)) ? { ...first, joined: 1 } : first;
    const { joined, problems, onlySelf } = outcome;
    const { nameConflict } = this.#operatorWarnings;
    // If that is the default name (the host name), Cluster.start() tries again with a longer one.
    const canRename = settings.naming === 'host' && !this.#hooks.transport;
    if (nameConflict && (canRename || !(await this.#outliveNamesake()))) throw nameTaken(name, nameConflict);
    if (joined === 0) assertKeysAccepted(await withoutStrangers(problems, seeds));
    if (await this.#pool?.isRefused()) {
      if (requireJoin) throw new HearsayError('ERR_JOIN_FAILED', REFUSED);
      return { ...outcome, joined: 0 };
    }
    const isSeedGone = answered.length === 1 && formatAddress(answered[0] as Address) === nameConflict;
    if (requireJoin && joined > 0 && !isSeedGone && !(await commands.untilSeen(answered))) {
      this.#assertRunning();
      throw new HearsayError(
        'ERR_JOIN_FAILED',
        `the seeds ${seeds.join(', ')} answered, but none of them lists this node as a member; check their allowedCidrs, filters and membersMax`,
      );
    }
    if (requireJoin && joined === 0 && !onlySelf) throw joinFailed(seeds, problems);
    return outcome;
  }

  /** Waits for the verdict between this process and a younger one of its name. Resolves with true if that one ends. */
  async #outliveNamesake(): Promise<boolean> {
    const untilMs = this.#now() + NAMESAKE_WAIT_MS;
    while (this.#core?.hasYoungerNamesake) {
      await new Promise((resolve) => setTimeout(resolve, SEEN_POLL_MS));
      this.#assertRunning();
      const claim = this.#driver.turn((now) => this.#engine.claimName(now));
      if (claim === 'ours') return true;
      if (claim === 'taken' && this.#now() >= untilMs) break;
    }
    return false;
  }

  /**
   * Keeps joining through the seeds until another member lists this node as alive. Resolves with false if that has not
   * happened by `untilMs`.
   */
  async #joinUntil(untilMs: number, seeds: readonly string[], commands: CommandRunner): Promise<boolean> {
    const backoff = new Backoff(JOIN_RETRY, Math.random);
    let retryMs = 0;
    const end = (): void => {
      retryMs = Math.min(this.#now() + backoff.next(), untilMs - SEEN_POLL_MS);
    };
    while (this.#now() < untilMs) {
      // Poll `isSeen` instead of awaiting the join. The join ends only when its slowest seed has answered or failed,
      // and a faster seed may have accepted us long before.
      if (this.#now() >= retryMs) {
        retryMs = Number.POSITIVE_INFINITY;
        commands.call('join', seeds).then(end, end);
      }
      await new Promise((resolve) => setTimeout(resolve, SEEN_POLL_MS));
      this.#assertRunning();
      if (this.#engine.isSeen) return true;
    }
    return false;
  }
}

function transportFailed(cause: Error): HearsayError {
  const text = `the node has stopped because its transport failed: ${cause.message}; start a new cluster`;
  return new HearsayError('ERR_TRANSPORT_FAILED', text, { cause });
}

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { systemClock } from '../cluster/bridge/system-clock.ts';
import { NO_KEYS } from '../cluster/input/keys-option.ts';
import { needsKey } from '../cluster/input/loopback-only.ts';
import { whenAborted } from '../core/util/deadline.ts';
import { invalidConfig } from '../core/util/error-helpers.ts';
import { Cluster, type ClusterOptions, type Delivery, HearsayError } from '../index.ts';
import { routesOf } from './api/routes.ts';
import type { AgentContext, MetricSource } from './context.ts';
import { listen, refuseTaken } from './http/listen.ts';
import type { HttpServer } from './http/port.ts';
import { type AgentLogbook, openLog } from './log.ts';
import { Programs } from './programs.ts';
import { firstContact } from './seeds/first-contact.ts';
import { type FirstMembers, findFirstMembers } from './seeds/first-members.ts';
import { FormerMembers, MEMBERS_FILE } from './seeds/former-members.ts';
import { Catalog } from './services/catalog.ts';
import { KvStore } from './services/kv-store.ts';
import { LocalServices } from './services/local-services.ts';
import { joinWithNewKeys, keepKeys } from './settings/key-file.ts';
import { LiveSettings } from './settings/live-settings.ts';
import { clusterOptions, httpOptions, readKeys, readTokens } from './settings/options.ts';
import type { ReadSettings } from './settings/read.ts';
import { ShardHealth } from './shard-health.ts';
import { claimDataFolder, type DataFolder } from './system/data-folder.ts';
import { objectionTo, tieToKeys } from './system/folder-cluster.ts';
import { Operations } from './system/operations.ts';
import { answers, checkSocketPath, makeRuntimeFolder, publish, removeStale, socketPath } from './system/places.ts';
import { SavedFiles } from './system/saved-files.ts';
import { View } from './view/view.ts';

/**
 * How long the agent keeps answering probes after it has announced its leave, ms. Otherwise a member that hears of the
 * leave late would suspect the agent first.
 */
const LINGER_MS = 300;
/** Of the total time that a leave may take, this much is reserved for closing sockets, ms. */
const CLOSE_MS = 500;

export interface AgentSetup {
  readonly version: string;
  readonly settings: ReadSettings;
  /** Reads the settings again from their original sources. */
  readonly readAgain: () => ReadSettings;
  /** True for a member of `--dev`, which has no data folder. */
  readonly isDev?: boolean;
}

/** A member of the cluster with everything that operators need around it. */
export class Agent implements AgentContext {
  readonly cluster: Cluster;
  readonly catalog: Catalog;
  readonly shards: ShardHealth;
  readonly programs: Programs;
  readonly services: LocalServices;
  readonly kv: KvStore;
  readonly files: SavedFiles;
  readonly log: AgentLogbook;
  readonly version: string;
  readonly startedAt = Date.now();
  /** Resolves when the agent has left and everything is closed. Rejects when its cluster has failed. */
  readonly ended: Promise<void>;
  state: AgentContext['state'] = 'joining';
  readonly metricSources: MetricSource[] = [];
  readonly #settings: LiveSettings;
  readonly #operations: Operations;
  readonly #first: FirstMembers;
  readonly #former: FormerMembers;
  #server: HttpServer | undefined;
  #view: View | undefined;
  #folder: DataFolder | undefined;
  /** Path of the unix socket. */
  #socket: string | undefined;
  #leaving: Promise<void> | undefined;
  #end: () => void = () => undefined;
  /** Called when all seeds have been tried once. */
  #onSearched: () => void = () => undefined;

  private constructor(
    cluster: Cluster,
    log: AgentLogbook,
    { version, settings, readAgain }: AgentSetup,
    first: FirstMembers,
  ) {
    this.#first = first;
    this.cluster = cluster;
    const searched = new Promise<void>((resolve) => {
      this.#onSearched = resolve;
    });
    this.catalog = new Catalog(
      cluster,
      isTransient(settings.values) ? searched : firstContact(cluster, systemClock(true), searched),
    );
    this.programs = new Programs(cluster, systemClock(true));
    this.shards = new ShardHealth(cluster, systemClock(true));
    this.services = new LocalServices(cluster, log, systemClock(true));
    this.kv = new KvStore(cluster);
    this.files = new SavedFiles(log);
    cluster.admin.unsavedFiles = () => this.files.problems.length;
    this.log = log;
    this.version = version;
    this.#settings = new LiveSettings(settings, readAgain, log);
    this.#former = new FormerMembers(
      cluster,
      settings.values.join?.join(' ') ?? (settings.values.alone ? 'alone' : ''),
    );
    this.#operations = new Operations(this, settings.values, this.#former);
    this.ended = new Promise((resolve, reject) => {
      this.#end = resolve;
      cluster.on('error', reject);
    });
    // Prevent an unhandled rejection. The code that runs the agent awaits `ended` and handles the error there.
    this.ended.catch(() => undefined);
  }

  get server(): AgentContext['server'] {
    return this.#server;
  }

  get settings(): AgentContext['settings'] {
    return this.#settings.shown;
  }

  /** Rejects with ERR_ABORTED when `cancel` aborts before the agent is ready. */
  static async start(setup: AgentSetup, cancel?: AbortSignal): Promise<Agent> {
    const { values, warnings } = setup.settings;
    const log = openLog(values);
    for (const warning of warnings) log.warn({}, warning);
    // Check the settings first, so that a mistake is reported before others learn of this member.
    await unlessAborted(cancel, refuseTaken(httpOptions(values).addresses));
    if (values.name !== undefined) await refuseTwin(values.name);
    const first = await unlessAborted(cancel, findFirstMembers(values));
    const options = clusterOptions(values, first.seeds, log.ofCluster());
    const start = (chosen: ClusterOptions): Promise<Cluster> => startCluster(chosen, cancel);
    const cluster = (await joinWithNewKeys(values, options, start, log)) ?? (await start(options));
    const agent = new Agent(cluster, log, setup, first);
    try {
      const objection = (path: string) => unlessAborted(cancel, objectionTo(path, values, cluster));
      const folder = setup.isDev ? undefined : await claimDataFolder(values, cluster.name, objection, log);
      agent.#folder = folder;
      const { keysFile } = values;
      if (folder) await agent.#loadMembers(folder.path);
      const onKeys = folder?.isDefault ? await tieToKeys(folder.path, values, agent) : undefined;
      if (keysFile !== undefined)
        await keepKeys(keysFile, existsSync(keysFile) ? readKeys(values) : [], values.keys ?? [], agent, onKeys);
      agent.#former.keep(folder?.isDefault ?? false);
      await agent.#operations.restore(values, folder?.path);
      await unlessAborted(cancel, agent.#listen(httpOptions(values, undefined, cluster.self.host)));
      await unlessAborted(cancel, agent.#operations.start(values));
    } catch (error) {
      await agent.leave();
      throw error;
    }
    agent.state = 'ready';
    agent.#onSearched();
    agent.#operations.ready();
    return agent;
  }

  async #listen(http: ReturnType<typeof httpOptions>): Promise<void> {
    const { values } = this.#settings;
    const socket = await this.#prepareSocket();
    const clock = systemClock(true);
    const view = new View(this, clock);
    this.#view = view;
    this.shards.watch();
    this.#server = await listen({
      ...http,
      ...(socket === undefined ? {} : { socket }),
      routes: routesOf(this, view, clock),
      channels: [view],
      onFault: (err, request) => this.log.error({ err, request }, 'a request failed'),
    });
    view.publishOn(this.#server);
    if (socket === undefined) return;
    publish(socket, Number.parseInt(values.socketMode, 8));
    this.#socket = socket;
  }

  /** Throws when the agent has lost its key since a run with other machines, because it would stay alone unnoticed. */
  async #loadMembers(folder: string): Promise<void> {
    const { values } = this.#settings;
    const { keys = [], keysFile } = values;
    const path = join(folder, MEMBERS_FILE);
    const remote = await this.#former.load(folder, this.files, !isTransient(values));
    if (remote !== undefined && keys.length === 0 && keysFile === undefined)
      throw invalidConfig(`${needsKey(`the last run knew a member at ${remote}`)}. To forget it, delete ${path}`);
  }

  /**
   * Prepares the folder for the unix socket, and returns the socket's path. Returns undefined when the socket cannot be
   * created there, as on a read-only file system.
   */
  async #prepareSocket(): Promise<string | undefined> {
    const { name } = this.cluster;
    const socket = socketPath(name);
    try {
      checkSocketPath(socket);
      makeRuntimeFolder();
      await removeStale(socket);
    } catch (err) {
      this.log.warn(
        { err },
        'there is no unix socket, so commands can only read. XDG_RUNTIME_DIR names a folder for it',
      );
      return undefined;
    }
    await refuseTwin(name);
    return socket;
  }

  /** Logs the first lines: the agent's name, its addresses, and whether it has found other members. */
  welcome(): void {
    const { cluster, log } = this;
    const { through } = this.#first;
    const { kind, reason, addresses } = this.#server as HttpServer;
    const { address } = cluster.self;
    const { keys = [], keysFile } = this.#settings.values;
    const profile = this.settings['profile']?.value;
    const encrypted = keysFile !== undefined || keys.some((key) => key !== NO_KEYS);
    log.info({ address, profile, encrypted }, `${cluster.name} is ready`);
    const forConsul = addresses.find((one) => one.endsWith(':8500'));
    if (forConsul) log.info({}, `programs that were written for Consul find this agent at ${forConsul}`);
    else if (this.#settings.values.consulCompat)
      log.warn(
        {},
        'programs that look for Consul at port 8500 do not find this agent: the port is taken, or http is "off"',
      );
    const page = addresses.find((one) => one.startsWith('http'));
    log.info({ server: kind, reason }, page ? `dashboard: ${page}` : 'there is no dashboard, because http is "off"');
    // If the join was refused, do not report it as a success. The member count cannot show a refusal, because the
    // members of a Serf pool that refuses this agent still appear in the agent's member list.
    if (log.recent('warn').some(({ code }) => code === 'HEARSAY_JOIN_REFUSED')) return;
    const others = cluster.members().length - 1;
    const found = `${others} other ${others === 1 ? 'member' : 'members'}`;
    if (others > 0) log.info({}, through ? `joined ${found} through ${through}` : `${found} run here too`);
    else if (through) log.warn({}, `alone: nobody answered at ${through}. The agent keeps trying`);
    else {
      const command = `hearsay agent --join ${address.replace(/:7946$/, '')}`;
      const reach = keys.length === 0 && !encrypted ? '. To span machines, give all members a key in HEARSAY_KEYS' : '';
      log.info({}, `alone: start another member with \`${command}\`${reach}`);
      // Without --bind, the agent tries port 7946 first. If it ended up on another port, another process holds 7946.
      if (!address.endsWith(':7946') && this.#settings.values.bind === undefined)
        log.info({}, 'port 7946 belongs to another process: to join that one, `hearsay agent --join 127.0.0.1`');
    }
  }

  async reload(): Promise<readonly string[]> {
    try {
      const changed = await this.#operations.reloading(() => this.#reload());
      this.log.info({ changed: changed.join(', ') || 'nothing' }, 'settings reloaded');
      return changed;
    } catch (error) {
      // Log the error as well as throwing it, because whoever reloads with SIGHUP sees only the log.
      this.log.error({}, `the settings stay as they are. ${(error as Error).message}`);
      throw error;
    }
  }

  async #reload(): Promise<readonly string[]> {
    const changed = this.#settings.reload();
    const { values } = this.#settings;
    this.log.level = values.logLevel;
    // Read the token and certificate files again. Their contents may have changed even if their paths have not.
    if (this.#server?.replaceTokens(readTokens(values))) this.#view?.disconnect();
    const hasNewCertificate = this.#server?.renewCertificate() ?? false;
    await this.#operations.reload(values);
    if (changed.includes('tags')) await this.cluster.setTags(values.tags ?? {});
    return hasNewCertificate ? [...changed, 'httpCertificate'] : changed;
  }

  async broadcast(data: Uint8Array): Promise<Delivery> {
    const delivery = await this.cluster.broadcast(data);
    this.#operations.broadcast(data);
    return delivery;
  }

  leave({ isForGood = false } = {}): Promise<void> {
    if (isForGood) this.#former.forget();
    this.#leaving ??= this.#leave();
    return this.#leaving;
  }

  async #leave(): Promise<void> {
    this.state = 'leaving';
    this.#operations.leaving();
    this.services.close();
    const { leaveTimeout } = this.#settings.values;
    const endsAt = Date.now() + leaveTimeout;
    const timeoutMs = Math.max(1, leaveTimeout - LINGER_MS - CLOSE_MS);
    await this.cluster.leave({ timeoutMs, lingerMs: LINGER_MS });
    await this.#server?.close(CLOSE_MS);
    // Remove the unix socket's file, because uWebSockets.js does not delete it on close.
    if (this.#socket) await removeStale(this.#socket);
    await this.#operations.close(Math.max(CLOSE_MS, endsAt - Date.now()));
    await this.#folder?.unlock();
    this.#end();
  }
}

/**
 * True when the agent binds to port 0. It then gets a new address at each start, so it does not rejoin the members of
 * its last run.
 */
function isTransient({ bind }: ReadSettings['values']): boolean {
  return bind?.endsWith(':0') ?? false;
}

/** Stops waiting for a step that depends on others, such as a name server. getaddrinfo() cannot be cancelled. */
function unlessAborted<T>(cancel: AbortSignal | undefined, step: Promise<T>): Promise<T> {
  return new Promise((resolve, reject) => {
    const abort = (): void => reject(new HearsayError('ERR_ABORTED', 'the start was cancelled'));
    void step.then(resolve, reject).finally(whenAborted(cancel, abort));
    if (cancel?.aborted) abort();
  });
}

/**
 * Starts the cluster. `cancel` aborts only the start. It is not passed on as the Cluster's signal, because a later
 * abort would then stop the cluster without a leave.
 */
async function startCluster(options: ClusterOptions, cancel = new AbortController().signal): Promise<Cluster> {
  const starting = new AbortController();
  if (cancel.aborted) starting.abort();
  const forget = whenAborted(cancel, () => starting.abort());
  try {
    return await Cluster.start({ ...options, signal: starting.signal });
  } finally {
    forget();
  }
}

/**
 * Throws when an agent of this name is already running. Two agents with the same name would look like one member that
 * flaps between two addresses.
 */
async function refuseTwin(name: string): Promise<void> {
  if (!(await answers(socketPath(name)))) return;
  throw new HearsayError(
    'ERR_NAME_CONFLICT',
    `an agent named ${name} runs on this machine already; use another --name`,
  );
}

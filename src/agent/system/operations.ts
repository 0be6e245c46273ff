import { parseSource, type Source } from '../../cluster/seeds/sources.ts';
import { HearsayError } from '../../index.ts';
import { healthRoutes } from '../api/health.ts';
import type { AgentContext } from '../context.ts';
import { startDns } from '../dns/dns.ts';
import type { DnsServer } from '../dns/server.ts';
import { parseHandler } from '../handlers/handler.ts';
import { Handlers } from '../handlers/handlers.ts';
import { listen } from '../http/listen.ts';
import type { HttpServer } from '../http/port.ts';
import { metricsRoutes } from '../metrics/routes.ts';
import { MemberFinder } from '../seeds/member-finder.ts';
import { ServiceSources } from '../services/sources.ts';
import { addressesOf } from '../settings/options.ts';
import type { Settings } from '../settings/table.ts';
import { Systemd } from './systemd.ts';

/** How long a new agent waits to learn which members are agents, ms. */
const PEERS_MS = 1000;

/**
 * Connects the agent with the machine that it runs on: handler scripts, systemd, monitoring, and the sources of
 * members.
 */
export class Operations {
  readonly #agent: AgentContext;
  readonly #systemd: Systemd;
  readonly #handlers: Handlers;
  readonly #finder: MemberFinder;
  readonly #services: ServiceSources;
  #monitoring: HttpServer | undefined;
  #dns: DnsServer | undefined;

  constructor(agent: AgentContext, settings: Settings, former: Source) {
    const { join = [], handlers = [] } = settings;
    this.#agent = agent;
    this.#services = new ServiceSources(agent);
    this.#systemd = new Systemd(agent.log);
    this.#handlers = new Handlers(agent.cluster, agent.log, handlers.map(parseHandler));
    this.#finder = new MemberFinder(agent.cluster, agent.log, [
      ...join.flatMap((way) => parseSource(way) ?? []),
      former,
    ]);
    agent.metricSources.push(() => this.#handlers.metrics());
  }

  /** Loads what the last run has saved. It must finish before any request is served. */
  async restore(settings: Settings, folder: string | undefined): Promise<void> {
    const { catalog, files } = this.#agent;
    if (folder !== undefined) await catalog.earlier.keepIn(folder, files);
    await this.#services.start(settings, folder);
  }

  /** Resolves after the first search for members. The agent is then ready, even if it has found nobody. */
  async start(settings: Settings): Promise<void> {
    if (settings.metrics !== undefined) await this.#listen(settings.metrics);
    this.#agent.catalog.recalling = this.#watchServices();
    this.#dns = await startDns(this.#agent, settings);
    await this.#finder.start();
  }

  /** Opens the registry now rather than on first use, so that the agent sees each instance before it crashes. */
  async #watchServices(): Promise<void> {
    const { catalog, kv } = this.#agent;
    // Every agent holds the KV store, so the peers of its map are the other agents.
    const agents = async (): Promise<readonly string[]> => {
      const map = await kv.open();
      if (map.peers.length === 0) await map.synced({ signal: AbortSignal.timeout(PEERS_MS) }).catch(() => undefined);
      return map.peers;
    };
    await catalog.open().catch(() => undefined);
    await catalog.earlier.ask(agents);
    catalog.recalling = undefined;
  }

  ready(): void {
    this.#systemd.ready(this.#agent);
  }

  /** Passes a broadcast to the event handlers. */
  broadcast(data: Uint8Array): void {
    this.#handlers.broadcast(data);
  }

  /** Tells systemd of a reload. It waits for both messages, also when the settings are invalid. */
  reloading<T>(reload: () => Promise<T>): Promise<T> {
    this.#systemd.reloading();
    return reload().finally(() => this.#systemd.reloaded());
  }

  async reload(settings: Settings): Promise<void> {
    this.#handlers.replace((settings.handlers ?? []).map(parseHandler));
    await this.#services
      .apply(settings)
      .catch((err: unknown) => this.#agent.log.error({ err }, 'services of the settings'));
  }

  /** Called when the agent begins to leave the cluster. */
  leaving(): void {
    this.#systemd.stopping();
    this.#finder.stop();
    void this.#dns?.close();
  }

  /** Called when the agent has left. The handler scripts that its leave has triggered get `deadlineMs` to finish. */
  async close(deadlineMs: number): Promise<void> {
    await Promise.all([
      this.#agent.files.close(),
      this.#handlers.close(deadlineMs),
      this.#monitoring?.close(deadlineMs),
    ]);
    this.#systemd.stop();
  }

  /**
   * Starts a second HTTP server for metrics and health checks. It needs no token, because Prometheus and orchestrators
   * connect from other machines without one. So it serves only data that reveals nothing about individual members.
   */
  async #listen(address: string): Promise<void> {
    const routes = [...healthRoutes(this.#agent), ...metricsRoutes(this.#agent, true)];
    const options = {
      // Load balancers check health with HTTP/1.0, which uWebSockets.js refuses.
      server: 'node' as const,
      addresses: addressesOf(address, this.#agent.cluster.self.host),
      routes: routes.map((route) => ({ ...route, access: 'open' as const })),
      onFault: (err: unknown, request: string) => this.#agent.log.error({ err, request }, 'a request failed'),
    };
    this.#monitoring = await listen(options).catch((error: HearsayError) => {
      throw new HearsayError(error.code, error.message.replace(/^http:/, 'metrics:'), { cause: error });
    });
    this.#agent.log.info({ addresses: this.#monitoring.addresses }, 'metrics and health, without authentication');
  }
}

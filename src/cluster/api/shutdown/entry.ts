import type { EventEmitter } from 'node:events';
import { Server } from 'node:net';
import { assert } from '../../../core/util/assert.ts';
import { hasMethods } from '../../input/checks.ts';
import { type DrainLimits, PARTING_MS } from './budget.ts';
import { listeningServers, socketBelow, type WebSocketLike } from './internals.ts';
import { type DrainOptions, isHttp, ServerConnections } from './server-connections.ts';
import type { Closable } from './shutdown-options.ts';
import { describeConnections, endStreams, keepSweeping, type Stream, webSocketStream } from './streams.ts';
import { Traffic, watchInput } from './traffic.ts';

/** A `wrapper` is any other object that has a server, such as an application of NestJS. `plain` has no server. */
type Kind = 'plain' | 'ws' | 'server' | 'fastify' | 'socket.io' | 'wrapper';

/** Where Fastify, Socket.IO and NestJS have their servers. */
interface Framework {
  readonly server?: unknown;
  readonly httpServer?: unknown;
  getHttpServer?(): unknown;
  addresses?(): unknown[];
}

export interface DrainPort extends Pick<DrainOptions, 'onOnlyStreams'> {
  /** False while a later server still accepts requests. */
  readonly isLastServer: boolean;
  warn(what: string): void;
  /** Ends the listeners, jobs and shards. Never rejects. */
  finishWork(): Promise<void>;
  hasShards(): boolean;
}

/** A server of the package `ws`. It waits for its clients when it closes, and does not tell them. */
interface WebSocketServer extends EventEmitter {
  readonly clients: ReadonlySet<WebSocketLike>;
}

const NEVER_SILENT = { silentMs: 0, isUnanswered: false, askedAgoMs: 0 };
const watched = new WeakMap<WebSocketServer, WebSocketClients>();

function isWebSocketServer(closable: object): closable is WebSocketServer {
  return 'handleUpgrade' in closable && 'clients' in closable && closable.clients instanceof Set;
}

/** Ends the clients of such a server, as ServerConnections does. */
export class WebSocketClients {
  readonly #server: WebSocketServer;
  readonly #traffic = new Map<WebSocketLike, Traffic>();
  readonly #ended = new WeakSet<WebSocketLike>();

  static of(server: WebSocketServer): WebSocketClients {
    return watched.get(server) ?? new WebSocketClients(server);
  }

  private constructor(server: WebSocketServer) {
    watched.set(server, this);
    this.#server = server;
    server.prependListener('connection', (client: WebSocketLike) => {
      const socket = socketBelow(client);
      if (socket) watchInput(socket);
    });
  }

  /** Resolves when `closed` does, which the last client's end brings about. */
  async drain(options: DrainOptions, closed: Promise<void>): Promise<void> {
    const sweep = (elapsedMs: number, pauseMs: number): void => {
      for (const traffic of this.#traffic.values()) traffic.sweep(pauseMs);
      options.onOnlyStreams(pauseMs);
      const cut = endStreams(this.#streams(), options.limits, elapsedMs);
      if (cut.length > 0) options.onCut(cut);
    };
    await closed.finally(keepSweeping(() => this.#server.clients.size, sweep));
  }

  cut(): { readonly count: number; readonly names: readonly string[] } {
    const streams = this.#streams();
    for (const stream of streams) stream.end();
    return { count: streams.length, names: streams.map(({ name }) => name) };
  }

  #streams(): Stream[] {
    return [...this.#server.clients].flatMap((client) => {
      if (this.#ended.has(client)) return [];
      const socket = socketBelow(client);
      if (socket && !this.#traffic.has(client)) this.#traffic.set(client, new Traffic(socket));
      const stream = webSocketStream(this.#traffic.get(client) ?? NEVER_SILENT, socket, client);
      return { ...stream, end: () => this.#ended.add(client) && stream.end() };
    });
  }
}

/** One entry of the option `close`. From its creation on, the connections of its server are watched. */
export class Entry {
  readonly name: string;
  readonly closable: Closable;
  readonly isWorker: boolean;
  readonly kind: Kind;
  readonly #servers: ServerConnections[];
  readonly #clients: WebSocketClients | undefined;
  #stage: 'serving' | 'draining' | 'closing' = 'serving';
  /** The result of the entry's own close(), which may begin during drain(). */
  #closed: Promise<void> | undefined;

  constructor(closable: Closable, index: number, isWorker: boolean) {
    const { connections, clients } = watch(closable);
    this.name = `close[${index}]`;
    this.closable = closable;
    this.isWorker = isWorker;
    this.kind = kindOf(closable, connections?.server);
    this.#servers = connections ? [connections] : [];
    this.#clients = clients;
  }

  get isServer(): boolean {
    return this.kind !== 'plain';
  }

  /** Stops accepting, and resolves when the connections have ended. Whatever else the entry closes waits for close(). */
  async drain(limits: DrainLimits, port: DrainPort): Promise<void> {
    assert(this.isServer && this.#stage === 'serving', 'a server is drained once');
    this.#stage = 'draining';
    let isDue = false;
    const options: DrainOptions = {
      limits,
      onCut: (names) => port.warn(`cuts off ${describeConnections(names.length, names)}`),
      onOnlyStreams: port.onOnlyStreams,
      onSweep: (elapsedMs, isCalm) => {
        if (isDue || !this.#isCloseDue(elapsedMs, isCalm, limits, port)) return;
        isDue = true;
        // A wrapper may end its pools at once. The other kinds wait for their server's 'close', which is held back.
        void (this.kind === 'wrapper' ? port.finishWork().then(() => this.#beginClose()) : this.#beginClose());
      },
    };
    if (this.#clients) return this.#clients.drain(options, this.#beginClose());
    const [{ server }] = this.#servers as [ServerConnections];
    const addresses = server.listening ? ((this.closable as Framework).addresses?.().length ?? 0) : 0;
    this.#servers.push(...serversOnPortOf(server).map(ServerConnections.of));
    if (addresses > this.#servers.length)
      port.warn('cuts off the connections on its further addresses; give it one `host`');
    const drained = this.#servers.map((one) => one.drain(options));
    // With another protocol than HTTP, only the entry knows how its connections end.
    if (!isHttp(server)) void this.#beginClose();
    await Promise.all(drained);
  }

  close(): Promise<void> {
    assert(this.#stage === (this.isServer ? 'draining' : 'serving'), 'an entry is closed once, after its drain');
    this.#stage = 'closing';
    for (const server of this.#servers) server.release();
    return this.#beginClose().then(() => this.#closed);
  }

  /** Ends all connections now, and describes them. */
  cut(): string {
    const cuts = [...this.#servers, ...(this.#clients ? [this.#clients] : [])].map((one) => one.cut());
    const names = cuts.flatMap((one) => one.names);
    const count = cuts.reduce((sum, one) => sum + one.count, 0);
    return describeConnections(count, names);
  }

  /** Whether the entry's close() must begin although connections remain, because it may have to end them itself. */
  #isCloseDue(elapsedMs: number, isCalm: boolean, limits: DrainLimits, port: DrainPort): boolean {
    // Fastify's `preClose` hooks answer long polls, so its close() cannot wait for the requests.
    if (this.kind === 'server' || this.kind === 'fastify') return isCalm;
    // A wrapper's pools may still be in use: by a later server, or by event streams, which have all of `timeoutMs`.
    const awaitsStreams = !port.isLastServer || limits.eventStreamMs === Number.POSITIVE_INFINITY;
    if (this.kind === 'wrapper' && awaitsStreams && !this.#servers.some((one) => one.hasResponses)) return false;
    // Requests that are still running this late may be long polls.
    if (this.#servers.some((one) => one.hasRequests))
      return elapsedMs >= limits.requestMs && (elapsedMs >= limits.shardsMs || !port.hasShards());
    return this.kind === 'socket.io' ? isCalm : elapsedMs >= limits.webSocketMs - PARTING_MS;
  }

  /** Calls the entry's own close(), once. It never rejects: close() above reports the failure. */
  #beginClose(): Promise<void> {
    this.#closed ??= callClose(this.closable);
    return this.#closed.catch(() => undefined);
  }
}

function serverOf(closable: Closable): Server | undefined {
  if (typeof closable === 'function') return undefined;
  const framework = closable as Framework;
  const candidates = [closable, framework.server, framework.httpServer, framework.getHttpServer?.()];
  return candidates.find((one) => one instanceof Server);
}

function kindOf(closable: Closable, server: Server | undefined): Kind {
  if (isWebSocketServer(closable)) return 'ws';
  if (!server) return 'plain';
  if (closable instanceof Server) return 'server';
  if (hasMethods(closable, ['addHook'])) return 'fastify';
  return hasMethods(closable, ['serverSideEmit']) ? 'socket.io' : 'wrapper';
}

/** Where `localhost` has two addresses, Fastify has a second HTTP server with the same port. */
function serversOnPortOf(server: Server): Server[] {
  const portOf = (one: Server): unknown => (one.address() as { readonly port?: number } | null)?.port;
  const port = portOf(server);
  if (port === undefined) return [];
  return listeningServers().filter((one) => one !== server && isHttp(one) && portOf(one) === port);
}

async function callClose(closable: Closable): Promise<void> {
  if (typeof closable === 'function') return void (await closable());
  // NestJS would take a callback for the name of a signal.
  if (hasMethods(closable, ['enableShutdownHooks'])) return void (await (closable.close as () => unknown)());
  await new Promise<void>((resolve, reject) => {
    // Accept a server that is already closed: Socket.IO closes its HTTP server too, and a program may list both.
    const done = (error?: NodeJS.ErrnoException): void =>
      error && error.code !== 'ERR_SERVER_NOT_RUNNING' ? reject(error) : resolve();
    const result = closable.close(done);
    if (result instanceof Promise || !mayCallBack(closable.close))
      Promise.resolve(result).then(() => resolve(), reject);
  });
}

/** `length` counts neither a rest parameter nor one with a default, so only the source can rule a callback out. */
function mayCallBack(close: (done: () => void) => unknown): boolean {
  const source = String(close);
  return (
    close.length > 0 || close.name.startsWith('bound ') || !/^[^(]*\(\s*\)/.test(source) || /\barguments\b/.test(source)
  );
}

/** Begins to watch the connections of the entries' servers, so that a later drain knows those that are open by then. */
export function watchServers(closables: readonly Closable[]): void {
  for (const closable of closables) watch(closable);
}

/** The watchers of an entry's server. They are created at the first call. */
function watch(closable: Closable): {
  readonly connections: ServerConnections | undefined;
  readonly clients: WebSocketClients | undefined;
} {
  const server = serverOf(closable);
  return {
    connections: server && ServerConnections.of(server),
    clients: isWebSocketServer(closable) ? WebSocketClients.of(closable) : undefined,
  };
}

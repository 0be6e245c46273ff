import { Server } from 'node:net';
import { hasMethods } from '../../input/checks.ts';
import { listeningServers } from './internals.ts';
import { type DrainOptions, ServerConnections } from './server-connections.ts';
import type { Closable } from './shutdown-options.ts';
import { describeConnections, type StreamLimits } from './streams.ts';
import { isWebSocketServer, WebSocketClients } from './websocket-clients.ts';

type WithClose = Exclude<Closable, () => unknown>;

/** Where Fastify, Socket.IO and NestJS have their servers. */
interface Framework {
  readonly server?: unknown;
  readonly httpServer?: unknown;
  getHttpServer?(): unknown;
  addresses?(): unknown[];
}

export interface DrainPort {
  warn(what: string): void;
  onOnlyStreams(): void;
  /** Ends what must end before the entry's close() begins. */
  finishWork(): Promise<void>;
}

const watchedServers = new WeakMap<Server, ServerConnections>();
const watchedClients = new WeakMap<object, WebSocketClients>();

/** One entry of the option `close`. From its creation on, the connections of its server are watched. */
export class Entry {
  readonly name: string;
  readonly #closable: Closable;
  readonly #servers: ServerConnections[];
  readonly #clients: WebSocketClients | undefined;
  #closed: Promise<void> | undefined;

  constructor(closable: Closable, index: number) {
    this.name = `close[${index}]`;
    this.#closable = closable;
    const framework = closable as Framework;
    const candidates = [closable, framework.server, framework.httpServer, framework.getHttpServer?.()];
    const server = candidates.find((one) => one instanceof Server);
    this.#servers = server && typeof closable !== 'function' ? [connectionsOf(server)] : [];
    if (!isWebSocketServer(closable)) return;
    this.#clients = watchedClients.get(closable) ?? new WebSocketClients(closable);
    watchedClients.set(closable, this.#clients);
  }

  get isServer(): boolean {
    return this.#servers.length > 0 || this.#clients !== undefined;
  }

  /** Whether it has a server, and its close() may also end other things. */
  get isFramework(): boolean {
    return this.#servers.length > 0 && !(this.#closable instanceof Server);
  }

  /** Stops accepting, and resolves when the connections have ended. Whatever else the entry closes waits for close(). */
  async drain(limits: StreamLimits, port: DrainPort): Promise<void> {
    const closable = this.#closable;
    const { warn } = port;
    // Fastify and Socket.IO end their long-lived connections in close(), and all else after their server has closed.
    const closesServerFirst =
      !this.isFramework || hasMethods(closable, ['addHook']) || hasMethods(closable, ['serverSideEmit']);
    let isOverdue = false;
    const options: DrainOptions = {
      ...limits,
      onCut: (names) => warn(`cuts off ${describeConnections(names.length, names)}`),
      onCalm: () => closesServerFirst && void this.#begin(),
      onOnlyStreams: port.onOnlyStreams,
      // What remains may be long polls, which only the entry can answer.
      onOverdue: () => {
        if (!isOverdue && !this.#closed) void Promise.allSettled([port.finishWork()]).then(() => this.#begin());
        isOverdue = true;
      },
    };
    if (this.#clients) return this.#clients.drain(options, this.#begin());
    const [{ server, isHttp }] = this.#servers as [ServerConnections];
    const addresses = server.listening ? ((closable as Framework).addresses?.().length ?? 0) : 0;
    this.#servers.push(...twinsOf(server).map(connectionsOf));
    if (addresses > this.#servers.length) warn('cuts off the connections on its further addresses; give it one `host`');
    const drained = this.#servers.map((one) => one.drain(options));
    // Of another protocol, only the entry knows how its connections end.
    if (!isHttp) void this.#begin();
    await Promise.all(drained);
  }

  close(): Promise<void> {
    for (const server of this.#servers) server.release();
    this.#closed ??= close(this.#closable);
    return this.#closed;
  }

  /** Ends all connections now, and describes them. */
  cut(): string {
    const cuts = [...this.#servers, ...(this.#clients ? [this.#clients] : [])].map((one) => one.cut());
    const count = cuts.reduce((sum, { count }) => sum + count, 0);
    return describeConnections(
      count,
      cuts.flatMap(({ names }) => names),
    );
  }

  /** Calls the entry's close() during drain(). Its failure is reported by close(). */
  #begin(): Promise<void> {
    this.#closed ??= close(this.#closable);
    return this.#closed.catch(() => undefined);
  }
}

function connectionsOf(server: Server): ServerConnections {
  const connections = watchedServers.get(server) ?? new ServerConnections(server);
  watchedServers.set(server, connections);
  return connections;
}

/** Where `localhost` has two addresses, Fastify has a second server with the same port and the same handler. */
function twinsOf(server: Server): Server[] {
  const portOf = (one: Server): unknown => (one.address() as { readonly port?: number } | null)?.port;
  const port = portOf(server);
  if (port === undefined) return [];
  return listeningServers().filter((one) => one !== server && portOf(one) === port && isTwin(one, server));
}

function isTwin(one: Server, other: Server): boolean {
  return one.listeners('request').some((listener) => other.listeners('request').includes(listener));
}

async function close(closable: Closable): Promise<void> {
  if (typeof closable === 'function') await closable();
  // NestJS would take a callback for the name of a signal.
  else if (hasMethods(closable, ['enableShutdownHooks'])) await (closable.close as () => unknown)();
  else await callClose(closable);
}

function callClose(closable: WithClose): Promise<void> {
  return new Promise((resolve, reject) => {
    // Accept a server that is already closed: Socket.IO closes its HTTP server too, and a program may list both.
    const done = (error?: NodeJS.ErrnoException): void =>
      error && error.code !== 'ERR_SERVER_NOT_RUNNING' ? reject(error) : resolve();
    const result = closable.close(done);
    if (result instanceof Promise || !mayCallBack(closable.close))
      Promise.resolve(result).then(() => resolve(), reject);
  });
}

/** `length` counts neither a rest parameter nor one with a default, so only the source can rule a callback out. */
function mayCallBack(close: WithClose['close']): boolean {
  const source = String(close);
  return (
    close.length > 0 || close.name.startsWith('bound ') || !/^[^(]*\(\s*\)/.test(source) || /\barguments\b/.test(source)
  );
}

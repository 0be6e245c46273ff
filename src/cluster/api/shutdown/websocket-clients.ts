import type { EventEmitter } from 'node:events';
import { socketBelow, type WebSocketLike } from './internals.ts';
import type { DrainOptions } from './server-connections.ts';
import { endStreams, keepSweeping, type Stream, webSocketStream } from './streams.ts';
import { Traffic, watchInput } from './traffic.ts';

/** A server of the package `ws`. It waits for its clients when it closes, and does not tell them. */
export interface WebSocketServer extends EventEmitter {
  readonly clients: ReadonlySet<WebSocketLike>;
}

const NEVER_SILENT = { silentMs: 0, isUnanswered: false, askedAgoMs: 0 };
const watched = new WeakMap<WebSocketServer, WebSocketClients>();

export function isWebSocketServer(closable: object): closable is WebSocketServer {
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

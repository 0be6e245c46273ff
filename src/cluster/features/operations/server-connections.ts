import type { Server as HttpServer, IncomingMessage, ServerResponse } from 'node:http';
import type { Http2Session } from 'node:http2';
import type { Server, Socket } from 'node:net';

const SWEEP_MS = 25;
/**
 * A connection without a request is closed when it has been quiet for this many sweeps. Closing it at once would lose a
 * request that is on its way, whereas the answer to that request can say `Connection: close`.
 */
const QUIET_SWEEPS = 10;
/** The time for the closing handshake of a WebSocket, ms. */
const HANDSHAKE_MS = 1000;
const GOING_AWAY = 1001;
const REQUESTS_NAMED = 5;

/** What node:http keeps on its sockets. `parser` is null after an upgrade. */
interface HttpSocket extends Socket {
  readonly server?: Server;
  readonly parser?: { duration?(): number } | null;
  readonly _httpMessage?: (ServerResponse & { readonly _header?: string | null }) | null;
}

interface Activity {
  bytes: number;
  quietSweeps: number;
}

/** Ends the connections of a server, each as soon as that loses no request. Until then, a request costs nothing. */
export class ServerConnections {
  readonly #server: Server & Partial<Pick<HttpServer, 'closeIdleConnections' | 'closeAllConnections'>>;
  readonly #isHttp: boolean;
  /** With TLS, a connection is here twice: as its TCP socket, and as the socket above that. */
  readonly #sockets = new Map<HttpSocket, Activity>();
  readonly #sessions = new Set<Http2Session>();
  #sweeper: NodeJS.Timeout | undefined;

  constructor(server: Server) {
    this.#server = server;
    this.#isHttp = 'setTimeout' in server;
    server.on('connection', this.#add).on('secureConnection', this.#add).on('session', this.#addSession);
    // Node has no public list of the connections that are open already.
    const handles = (process as { _getActiveHandles?(): HttpSocket[] })._getActiveHandles?.() ?? [];
    for (const handle of handles) if (handle.server === server) this.#add(handle);
  }

  /**
   * Calls `close`, and ends the connections until it has finished. A framework refuses requests once it closes, so
   * unless the server `isBare`, busy connections first get the time for a last request.
   */
  async drain(close: () => Promise<void>, isBare: boolean, leftMs: number): Promise<void> {
    if (!this.#isHttp) return close();
    const server = this.#server;
    // A listener for 'request' would switch an HTTP/2 server to its compatibility API.
    if (server.listenerCount('request') > 0) server.prependListener('request', this.#onRequest);
    server.prependListener('stream', ({ session }) => session && this.#addSession(session));
    for (const { _httpMessage } of this.#sockets.keys()) if (_httpMessage) endKeepAlive(_httpMessage);
    if (!isBare && leftMs > 0 && this.#sockets.size > 0)
      await new Promise((resolve) => setTimeout(resolve, Math.min(QUIET_SWEEPS * SWEEP_MS, leftMs / 2)));

    // Node's close() calls this method at once (see QUIET_SWEEPS).
    const { closeIdleConnections } = server;
    if (closeIdleConnections) server.closeIdleConnections = () => {};
    let sweeps = 0;
    this.#sweeper = setInterval(() => {
      // This reaches the TLS connections that were open before we watched.
      if (this.#sweep() && ++sweeps > QUIET_SWEEPS) closeIdleConnections?.call(server);
    }, SWEEP_MS).unref();
    try {
      await close();
    } finally {
      clearInterval(this.#sweeper);
      server.off('request', this.#onRequest);
      if (closeIdleConnections) server.closeIdleConnections = closeIdleConnections;
    }
  }

  /** Ends all connections now, and describes them. */
  cut(): string {
    clearInterval(this.#sweeper);
    const sockets = [...this.#sockets.keys()];
    const responses = sockets.flatMap(({ _httpMessage }) => _httpMessage ?? []);
    // An event stream is complete after any event. The client of another response must see that it is not.
    for (const response of responses)
      if (/^content-type: *text\/event-stream/im.test(response._header ?? '')) response.on('error', () => {}).end();
    for (const socket of sockets) if (socket.parser === null) this.#endUpgraded(socket);
    for (const session of this.#sessions) session.destroy();
    setImmediate(() => {
      for (const socket of sockets) socket.destroy();
      this.#server.closeAllConnections?.();
    });
    const count = sockets.filter((socket) => !('encrypted' in socket)).length;
    // A query may hold a secret.
    const named = responses.slice(0, REQUESTS_NAMED).map(({ req }) => `${req.method} ${req.url?.split('?')[0]}`);
    return `${count} open connection${count === 1 ? '' : 's'}${named.length > 0 ? `: ${named.join(', ')}` : ''}`;
  }

  /** Returns true when no request runs or is expected on the sockets that we know. */
  #sweep(): boolean {
    for (const session of this.#sessions) session.close();
    let isCalm = true;
    for (const [socket, activity] of this.#sockets) {
      const { _httpMessage, parser, bytesRead } = socket;
      if (!parser && bytesRead > 0) continue;
      const isBusy = _httpMessage || bytesRead > activity.bytes || (bytesRead > 0 && parser?.duration?.());
      activity.bytes = bytesRead;
      activity.quietSweeps = isBusy ? 0 : activity.quietSweeps + 1;
      if (activity.quietSweeps >= QUIET_SWEEPS) socket.destroySoon();
      else isCalm = false;
    }
    // Running requests may still have written to WebSockets.
    if (isCalm) for (const socket of this.#sockets.keys()) if (socket.parser === null) this.#endUpgraded(socket);
    return isCalm;
  }

  #endUpgraded(socket: Socket): void {
    this.#sockets.delete(socket);
    // The package `ws` marks its sockets. On any other, we cannot know where a frame ends.
    const mark = Object.getOwnPropertySymbols(socket).find(({ description }) => description === 'websocket');
    if (mark) closeWebSocket(Reflect.get(socket, mark));
    else socket.on('error', () => {}).end();
    setTimeout(() => socket.destroy(), HANDSHAKE_MS).unref();
  }

  readonly #onRequest = (request: IncomingMessage, response: ServerResponse): void => {
    if (request.httpVersionMajor > 1) return;
    this.#add(request.socket);
    endKeepAlive(response);
  };

  readonly #add = (socket: Socket): void => {
    if (this.#sockets.has(socket)) return;
    this.#sockets.set(socket, { bytes: 0, quietSweeps: 0 });
    socket.once('close', () => this.#sockets.delete(socket));
  };

  readonly #addSession = (session: Http2Session): void => {
    if (this.#sessions.has(session)) return;
    this.#sessions.add(session);
    session.once('close', () => this.#sessions.delete(session));
  };
}

export function closeWebSocket(webSocket: { close?(code: number): void } | undefined): void {
  webSocket?.close?.(GOING_AWAY);
}

function endKeepAlive(response: ServerResponse): void {
  if (!response.headersSent) response.shouldKeepAlive = false;
}

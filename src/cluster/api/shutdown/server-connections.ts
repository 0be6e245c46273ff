import type { Server as HttpServer, IncomingMessage, ServerResponse } from 'node:http';
import type { Http2Session, IncomingHttpHeaders, ServerHttp2Stream } from 'node:http2';
import { Server, type Socket } from 'node:net';
import { type DrainLimits, SILENCE_MS } from './budget.ts';
import { hasSuccessor, protocolOf, responseOf, socketsOf } from './internals.ts';
import {
  endStreams,
  http2Stream,
  keepSweeping,
  nameOf,
  responseStream,
  type Stream,
  webSocketStream,
} from './streams.ts';
import { Traffic, watchUpgrade } from './traffic.ts';

/**
 * A connection without a request is closed after this silence, ms. Closing it at once would lose a request that is on
 * its way, whereas the answer to that request can say `Connection: close`.
 */
const IDLE_MS = 250;

const watched = new WeakMap<Server, ServerConnections>();

export const isHttp = (server: Server): boolean => 'setTimeout' in server;

export interface DrainOptions {
  readonly limits: DrainLimits;
  /** Gets the names of streams that were ended while in use. */
  onCut(names: readonly string[]): void;
  /** `isCalm`: no connection is about to send a request or awaits a WebSocket's answer, or SILENCE_MS have passed. */
  onSweep(elapsedMs: number, isCalm: boolean): void;
  /** Called in each sweep in which only streams remain, with the time since the last one. */
  onOnlyStreams(pauseMs: number): void;
}

/** The connections of a server, by what they do now. */
interface Census {
  readonly traffic: Set<Traffic>;
  readonly idle: Socket[];
  /** Sockets of HTTP/2, and TCP sockets below TLS. Their requests are counted at the layer above. */
  readonly opaque: Socket[];
  readonly responses: ServerResponse[];
  readonly streams: Stream[];
  http2Requests: number;
}

/**
 * Stops a server from accepting connections, but holds back its 'close' event, and with it the callback of its close(),
 * until release(). Programs and frameworks end their pools on these.
 */
class HeldClose {
  readonly #server: Server;
  #isHeld = true;
  #wasClosed = false;

  /** `onDrained` is called when the last connection has ended. */
  constructor(server: Server & { closeIdleConnections?(): void }, onDrained: () => void) {
    this.#server = server;
    const { close, closeIdleConnections, emit } = server;
    Server.prototype.close.call(server);
    server.emit = (event: string, ...args: unknown[]): boolean => {
      if (event !== 'close' || !this.#isHeld) return Reflect.apply(emit, server, [event, ...args]);
      onDrained();
      return true;
    };
    // Disable closeIdleConnections() meanwhile. It would drop a request that is on its way, and the end of a response
    // that a slow client has not read.
    if (closeIdleConnections)
      server.closeIdleConnections = () => (this.#isHeld ? undefined : closeIdleConnections.call(server));
    // The first caller has not closed this server before, so it gets no ERR_SERVER_NOT_RUNNING.
    server.close = (done) => {
      this.#wasClosed = true;
      server.close = close;
      return server.close(() => done?.());
    };
  }

  release(): void {
    // A closed server emits its event again with each close().
    if (this.#isHeld && this.#wasClosed) Server.prototype.close.call(this.#server);
    this.#isHeld = false;
  }
}

/** Ends the connections of a server, each as soon as that loses no work. Until then, HTTP/1 requests cost nothing. */
export class ServerConnections {
  readonly server: Server & Partial<Pick<HttpServer, 'closeIdleConnections' | 'closeAllConnections'>>;
  /** Whether requests run during the drain. It is assumed until the first sweep. */
  hasRequests = false;
  /** The same, without the event streams. */
  hasResponses = false;
  /** With TLS, a connection is here twice: as its TCP socket, and as the socket above that. */
  readonly #sockets = new Set<Socket>();
  readonly #sessions = new Set<Http2Session>();
  readonly #http2Streams = new Map<ServerHttp2Stream, IncomingHttpHeaders>();
  readonly #traffic = new WeakMap<Socket, Traffic>();
  readonly #ended = new WeakSet<Socket>();
  #held: HeldClose | undefined;
  #drained: Promise<void> | undefined;
  #onClosed: (() => void) | undefined;
  #endSweeps: (() => void) | undefined;

  static of(server: Server): ServerConnections {
    return watched.get(server) ?? new ServerConnections(server);
  }

  private constructor(server: Server) {
    watched.set(server, this);
    this.server = server;
    server.on('connection', this.#add).on('secureConnection', this.#add);
    server.on('session', this.#addSession).prependListener('stream', this.#addStream);
    for (const socket of socketsOf(server)) this.#add(socket);
  }

  /** Stops accepting, and resolves when all connections have ended or were cut. The server closes after release(). */
  drain(options: DrainOptions): Promise<void> {
    this.#drained ??= this.#drain(options);
    return this.#drained;
  }

  release(): void {
    this.#held?.release();
  }

  /** Ends all connections now. Returns their number, and the names of their requests. */
  cut(): { readonly count: number; readonly names: readonly string[] } {
    const sockets = [...this.#sockets];
    const { responses, streams } = this.#census();
    for (const stream of streams) stream.end();
    for (const session of this.#sessions) session.close();
    // The ends of the streams go out first. The client of another response must see that it is not complete.
    setImmediate(() => {
      for (const session of this.#sessions) session.destroy();
      for (const socket of sockets) socket.destroy();
      this.server.closeAllConnections?.();
    });
    this.#endSweeps?.();
    const names = [...streams.map(({ name }) => name), ...responses.map(({ req }) => nameOf(req))];
    return { count: sockets.filter((socket) => !('encrypted' in socket)).length, names };
  }

  async #drain(options: DrainOptions): Promise<void> {
    const { server } = this;
    const closeIdle = server.closeIdleConnections?.bind(server);
    let isDrained = !server.listening;
    if (isDrained && !this.#hasSockets) return;
    if (isHttp(server)) {
      // A listener for 'request' would switch an HTTP/2 server to its compatibility API.
      if (server.listenerCount('request') > 0) server.prependListener('request', this.#onRequest);
      for (const socket of this.#sockets) {
        const response = responseOf(socket);
        if (response) endKeepAlive(response);
      }
      this.hasRequests = true;
      this.hasResponses = true;
      const count = (): number => this.#sockets.size + this.#http2Streams.size;
      this.#endSweeps = keepSweeping(count, (...times) => this.#sweep(options, ...times, closeIdle));
    }
    await new Promise<void>((resolve) => {
      this.#onClosed = () => isDrained && !this.#hasSockets && resolve();
      if (isDrained) return;
      this.#held = new HeldClose(server, () => {
        isDrained = true;
        this.#onClosed?.();
      });
    });
    this.#endSweeps?.();
    this.hasRequests = false;
    this.hasResponses = false;
    server.off('request', this.#onRequest);
  }

  /** Forgets the sockets that were passed to a child process, which never emit 'close'. */
  get #hasSockets(): boolean {
    for (const socket of this.#sockets)
      if (socket.pending) this.#sockets.delete(socket);
      else return true;
    return false;
  }

  #sweep(options: DrainOptions, elapsedMs: number, pauseMs: number, closeIdle: (() => void) | undefined): void {
    for (const session of this.#sessions) session.close();
    const { traffic, idle, opaque, responses, streams, http2Requests } = this.#census();
    for (const one of traffic) one.sweep(pauseMs);
    // Silence is counted in sweeps, which a busy event loop makes rare. So near the deadline, it is no longer awaited:
    // the connections whose streams have just been ended would otherwise still be open then.
    const isLate = elapsedMs >= options.limits.requestMs + IDLE_MS;
    const isSilent = (socket: Socket): boolean => isLate || this.#trafficOf(socket).silentMs >= IDLE_MS;
    for (const socket of idle.filter(isSilent)) if (socket.bytesRead === 0 || !closeIdle) socket.destroySoon();
    // Leave the other idle connections to closeIdleConnections(), since only Node knows whether a request has begun on
    // one. Wait while a response is being sent, because Node counts its connection as idle from end() on.
    const isSending =
      responses.some(({ writableEnded }) => writableEnded) || idle.some((one) => one.writableLength > 0);
    if (elapsedMs >= IDLE_MS && idle.every(isSilent) && opaque.every(isSilent) && !isSending) closeIdle?.();

    const isAwaited = ({ traffic }: Stream): boolean => traffic.isUnanswered && traffic.silentMs < SILENCE_MS;
    this.hasResponses = responses.length + http2Requests > 0;
    this.hasRequests = this.hasResponses || streams.some(({ isAnswer }) => isAnswer);
    options.onSweep(elapsedMs, elapsedMs >= SILENCE_MS || (idle.length === 0 && !streams.some(isAwaited)));
    // Running requests may still write to the streams.
    if (this.hasResponses) return;
    if (streams.length > 0) options.onOnlyStreams(pauseMs);
    const cut = endStreams(streams, options.limits, elapsedMs);
    if (cut.length > 0) options.onCut(cut);
  }

  #census(): Census {
    const census: Census = { traffic: new Set(), idle: [], opaque: [], responses: [], streams: [], http2Requests: 0 };
    for (const socket of this.#sockets) {
      const [protocol, response] = [protocolOf(socket), responseOf(socket)];
      if (socket.pending || this.#ended.has(socket)) continue;
      const traffic = this.#trafficOf(socket);
      census.traffic.add(traffic);
      if (protocol === 'other' && socket.bytesRead > 0) {
        census.opaque.push(socket);
        continue;
      }
      const stream =
        protocol === 'upgraded' ? webSocketStream(traffic, socket) : response && responseStream(traffic, response);
      if (stream) census.streams.push(response ? stream : this.#endedOnce(stream, socket));
      else if (response) census.responses.push(response);
      else census.idle.push(socket);
    }
    for (const [body, headers] of this.#http2Streams) {
      const socket = body.session?.socket;
      if (!socket) continue;
      const traffic = this.#trafficOf(socket);
      census.traffic.add(traffic);
      const stream = http2Stream(traffic, body, headers);
      if (stream) census.streams.push(stream);
      else census.http2Requests++;
    }
    return census;
  }

  #endedOnce(stream: Stream, socket: Socket): Stream {
    return { ...stream, end: () => this.#ended.add(socket) && stream.end() };
  }

  #trafficOf(socket: Socket): Traffic {
    const traffic = this.#traffic.get(socket) ?? new Traffic(socket);
    this.#traffic.set(socket, traffic);
    return traffic;
  }

  readonly #onRequest = (request: IncomingMessage, response: ServerResponse): void => {
    if (request.httpVersionMajor > 1) return;
    this.#add(request.socket);
    endKeepAlive(response);
  };

  readonly #add = (socket: Socket): void => {
    if (this.#sockets.has(socket) || socket.destroyed) return;
    this.#sockets.add(socket);
    if (isHttp(this.server)) watchUpgrade(socket);
    socket.once('close', () => {
      this.#sockets.delete(socket);
      this.#onClosed?.();
    });
  };

  readonly #addSession = (session: Http2Session): void => {
    if (this.#sessions.has(session)) return;
    this.#sessions.add(session);
    session.once('close', () => this.#sessions.delete(session));
  };

  readonly #addStream = (stream: ServerHttp2Stream, headers: IncomingHttpHeaders): void => {
    if (stream.session) this.#addSession(stream.session);
    this.#http2Streams.set(stream, headers);
    stream.once('close', () => this.#http2Streams.delete(stream));
  };
}

/** Makes a response say `Connection: close`, whatever headers the program gives it, unless a pipelined one follows. */
function endKeepAlive(response: ServerResponse): void {
  if (response.headersSent) return;
  const { writeHead } = response;
  response.writeHead = (...args: unknown[]) => {
    if (!response.headersSent && !hasSuccessor(response.req)) {
      const at = args.findIndex((one) => typeof one === 'object' && one !== null);
      // After a setHeader(), Node reads a list of headers differently.
      if (at < 0) response.setHeader('Connection', 'close');
      else args[at] = withClose(args[at] as object);
    }
    return Reflect.apply(writeHead, response, args);
  };
}

/** Takes an object, a list of pairs, or a flat list of names and values. */
function withClose(headers: object): object {
  const isKept = (name: unknown): boolean => String(name).toLowerCase() !== 'connection';
  if (!Array.isArray(headers))
    return { ...Object.fromEntries(Object.entries(headers).filter(([name]) => isKept(name))), Connection: 'close' };
  if (Array.isArray(headers[0])) return [...headers.filter(([name]) => isKept(name)), ['Connection', 'close']];
  return [...headers.filter((_, i) => isKept(headers[i - (i % 2)])), 'Connection', 'close'];
}

import { readFileSync } from 'node:fs';
import {
  createServer,
  IncomingMessage,
  type RequestListener,
  type Server,
  type ServerOptions,
  type ServerResponse,
} from 'node:http';
import { createServer as createTlsServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import type { Duplex } from 'node:stream';
import { type WebSocket, WebSocketServer } from 'ws';
import { HttpCaller } from './caller.ts';
import { type Dispatcher, hasBody, refusal, tooLarge } from './dispatcher.ts';
import { type RequestHead, VIEWER_PROTOCOL } from './gate.ts';
import { HEADER_BYTES, VIEWER_IDLE_S, VIEWER_MESSAGE_BYTES } from './limits.ts';
import { outgoing, pump } from './outgoing.ts';
import { HttpError, type HttpResponse, type Viewer } from './port.ts';
import type { Certificate, Endpoint, ServerFace } from './server-face.ts';

const EMPTY = new Uint8Array(0);
/** The listen backlog. It is large because a thousand viewers may reconnect at once when their agent restarts. */
const BACKLOG = 4096;

/**
 * A request that counts as an upgrade only if it asks for a WebSocket. Node passes any other offer to the 'upgrade'
 * listener too, such as the `h2c` of Java's client, and RFC 9110, 7.8 lets a server ignore those.
 */
class Message extends IncomingMessage {
  declare isOffer: boolean;

  get upgrade(): boolean {
    return this.isOffer && (this.method === 'CONNECT' || /^websocket$/i.test(this.headers.upgrade ?? ''));
  }

  set upgrade(isOffer: boolean) {
    this.isOffer = isOffer;
  }
}

/** The HTTP server built on `node:http` and `ws`, which works wherever Node runs. */
export class NodeServer implements ServerFace {
  readonly kind = 'node';
  readonly #dispatcher: Dispatcher;
  readonly #servers: Server[] = [];
  /** For each TLS server, a function that reloads its certificate from the files. */
  readonly #renewals: (() => void)[] = [];
  /** The WebSocket clients (viewers) by URL path. Each WebSocket maps to its underlying socket. */
  readonly #viewers = new Map<string, Map<WebSocket, Duplex>>();
  readonly #sockets = new WebSocketServer({
    noServer: true,
    clientTracking: false,
    perMessageDeflate: false,
    maxPayload: VIEWER_MESSAGE_BYTES,
    handleProtocols: (protocols) => protocols.has(VIEWER_PROTOCOL) && VIEWER_PROTOCOL,
  });
  readonly #heartbeat = setInterval(() => this.#dropSilent(), (VIEWER_IDLE_S * 1000) / 2).unref();
  /**
   * Pipelined requests, by connection. A client may send thousands at once, so each starts only after the client has
   * read the previous answer.
   */
  readonly #queues = new WeakMap<object, (() => void)[]>();
  /** Viewers that have not answered the last ping. */
  readonly #silent = new WeakSet<WebSocket>();

  constructor(dispatcher: Dispatcher) {
    this.#dispatcher = dispatcher;
  }

  async listen(endpoint: Endpoint): Promise<number> {
    const { limits } = this.#dispatcher;
    const isLocalSocket = 'path' in endpoint;
    const options = {
      IncomingMessage: Message as typeof IncomingMessage,
      maxHeaderSize: HEADER_BYTES,
      headersTimeout: limits.requestMs,
      requestTimeout: limits.requestMs,
      // Check for timed-out requests only rarely, because each check wakes the process even when nobody is connected.
      connectionsCheckingInterval: limits.requestMs / 2,
      keepAliveTimeout: 10_000,
    };
    const answer: RequestListener = (request, response) => {
      const begin = (): void => void this.#answer(headOf(request, isLocalSocket), request, response);
      const queue = this.#queues.get(request.socket);
      if (queue) queue.push(begin);
      else begin();
    };
    const tls = 'path' in endpoint ? undefined : endpoint.tls;
    const server = tls ? this.#createTls(tls, options, answer) : createServer(options, answer);
    server.maxConnections = limits.connections;
    server.on('upgrade', (request, socket, rest) =>
      this.#upgrade(headOf(request, isLocalSocket), request, socket, rest),
    );
    // Keep the listener, so that a later error does not end the agent. It is a failed accept(), which the server
    // survives.
    await new Promise<void>((resolve, reject) => {
      server.on('error', reject).listen({ ...endpoint, backlog: BACKLOG }, resolve);
    });
    this.#servers.push(server);
    return isLocalSocket ? 0 : (server.address() as AddressInfo).port;
  }

  #createTls({ certFile, keyFile }: Certificate, options: ServerOptions, answer: RequestListener): Server {
    const read = (): object => ({ cert: readFileSync(certFile), key: readFileSync(keyFile) });
    const server = createTlsServer({ ...options, ...read() }, answer);
    this.#renewals.push(() => server.setSecureContext(read()));
    return server;
  }

  renewCertificate(): void {
    for (const renew of this.#renewals) renew();
  }

  publish(path: string, text: string): void {
    const viewers = this.#viewers.get(path);
    if (!viewers?.size) return;
    // Encode the frame once and write it to each socket directly. A thousand viewers then get it in half the time that
    // ws needs.
    const frame = textFrame(text);
    for (const [viewer, socket] of viewers) if (this.#isWritable(viewer)) socket.write(frame);
  }

  viewers(path: string): number {
    return this.#viewers.get(path)?.size ?? 0;
  }

  async close(deadlineMs: number): Promise<void> {
    clearInterval(this.#heartbeat);
    for (const viewers of this.#viewers.values())
      for (const viewer of viewers.keys()) viewer.close(1001, 'the agent ends');
    const late = setTimeout(() => {
      for (const viewers of this.#viewers.values()) for (const viewer of viewers.keys()) viewer.terminate();
      for (const server of this.#servers) server.closeAllConnections();
    }, deadlineMs);
    await Promise.all(this.#servers.map((server) => new Promise((resolve) => server.close(resolve))));
    clearTimeout(late);
  }

  async #answer(head: RequestHead, request: IncomingMessage, response: ServerResponse): Promise<void> {
    const caller = new HttpCaller();
    let end: () => void = () => undefined;
    const { socket } = request;
    const queue = this.#queues.get(socket) ?? [];
    this.#queues.set(socket, queue);
    response.on('close', () => {
      end();
      if (!response.writableFinished) caller.leave();
      const next = queue.shift();
      // Start the next pipelined request only if the socket is still open. Node emits 'close' only for the current
      // response, so a request that started on a closed socket would never be cleaned up.
      if (next && !socket.destroyed) next();
      else this.#queues.delete(socket);
    });
    try {
      const exchange = this.#dispatcher.begin(head, () => response.destroy());
      end = exchange.end;
      const body = hasBody(head) ? await this.#bodyOf(request) : EMPTY;
      // Use then() instead of await. Thousands of requests may wait for an answer, and each suspended async call would
      // keep its local variables in memory.
      void exchange.run(body, caller).then((answer) => this.#write(response, answer, caller));
    } catch (error) {
      // Any error other than an HttpError means that the client has disconnected, so there is nobody to answer.
      if (!(error instanceof HttpError)) return void response.destroy();
      await this.#write(response, refusal(error), caller);
      // The rest of the body must be drained before the next request. The usual request timeout applies.
      request.resume();
    }
  }

  async #bodyOf(request: IncomingMessage): Promise<Uint8Array> {
    const { bodyBytes } = this.#dispatcher.limits;
    const pieces: Uint8Array[] = [];
    let length = 0;
    for await (const piece of request.iterator({ destroyOnReturn: false })) {
      length += (piece as Uint8Array).length;
      if (length > bodyBytes) throw tooLarge(bodyBytes);
      pieces.push(piece as Uint8Array);
    }
    return pieces.length === 1 ? (pieces[0] as Uint8Array) : Buffer.concat(pieces, length);
  }

  async #write(response: ServerResponse, answer: HttpResponse, caller: HttpCaller): Promise<void> {
    if (caller.hasGone) return;
    const { status, headers, body } = outgoing(answer);
    const { stallMs } = this.#dispatcher.limits;
    if (body instanceof Uint8Array) {
      response.writeHead(status, status === 304 ? headers : { ...headers, 'content-length': body.length });
      response.setTimeout(stallMs, () => response.destroy());
      response.end(body);
      return;
    }
    response.writeHead(status, headers);
    response.flushHeaders();
    await pump(body, (piece) => writeAndDrain(response, piece, stallMs), caller.signal);
    response.end();
  }

  #upgrade(head: RequestHead, request: IncomingMessage, socket: Duplex, rest: Buffer): void {
    socket.on('error', () => socket.destroy());
    try {
      const { channel, query, end } = this.#dispatcher.admit(head);
      socket.once('close', end);
      this.#sockets.handleUpgrade(request, socket, rest, (client) => {
        const viewers = this.#viewers.get(channel.path) ?? new Map();
        this.#viewers.set(channel.path, viewers.set(client, socket));
        const viewer: Viewer = {
          send: (text) => {
            const isWritable = this.#isWritable(client);
            if (isWritable) client.send(text);
            return isWritable;
          },
          close: (code, reason) => client.close(code, reason),
        };
        client.on('error', () => client.terminate());
        client.on('pong', () => this.#silent.delete(client));
        client.on('message', (data: Buffer) => channel.message?.(viewer, data.toString()));
        client.on('close', () => {
          viewers.delete(client);
          channel.closed?.(viewer);
        });
        channel.opened(viewer, query);
      });
    } catch (error) {
      if (error instanceof HttpError) socket.end(rawAnswer(refusal(error)));
      else socket.destroy();
    }
  }

  #isWritable(client: WebSocket): boolean {
    return client.readyState === client.OPEN && client.bufferedAmount <= this.#dispatcher.limits.viewerBytes;
  }

  #dropSilent(): void {
    for (const viewers of this.#viewers.values()) {
      for (const viewer of viewers.keys()) {
        if (this.#silent.has(viewer)) viewer.terminate();
        else viewer.ping();
        this.#silent.add(viewer);
      }
    }
  }
}

function headOf({ method = '', url = '', headers, socket }: IncomingMessage, isLocalSocket: boolean): RequestHead {
  return {
    method,
    target: url,
    headers: headers as Record<string, string>,
    isLocalSocket,
    remote: socket.remoteAddress ?? '',
  };
}

/** Encodes a text message as a single WebSocket frame (RFC 6455, 5.2). */
function textFrame(text: string): Buffer {
  const length = Buffer.byteLength(text);
  const head = length < 126 ? 2 : length < 65_536 ? 4 : 10;
  const frame = Buffer.allocUnsafe(head + length);
  frame[0] = 0x81;
  frame[1] = head === 2 ? length : head === 4 ? 126 : 127;
  if (head === 4) frame.writeUInt16BE(length, 2);
  if (head === 10) frame.writeBigUInt64BE(BigInt(length), 2);
  frame.write(text, head);
  return frame;
}

/** Writes a chunk, and waits for 'drain' if the buffer is full. Destroys the response if that exceeds `stallMs`. */
function writeAndDrain(response: ServerResponse, piece: string | Uint8Array, stallMs: number): Promise<void> {
  if (response.write(piece)) return Promise.resolve();
  return new Promise((resolve) => {
    const finish = (): void => {
      clearTimeout(timer);
      response.off('drain', finish).off('close', finish);
      resolve();
    };
    const timer = setTimeout(() => response.destroy(), stallMs);
    response.once('drain', finish).once('close', finish);
  });
}

/** Serializes an HTTP response, for a raw socket that Node has handed over together with its request. */
function rawAnswer(answer: HttpResponse): string {
  const { status, headers, body } = outgoing(answer);
  const lines = Object.entries({ ...headers, 'content-length': (body as Uint8Array).length, connection: 'close' });
  return `HTTP/1.1 ${status} Refused\r\n${lines.map(([name, value]) => `${name}: ${value}\r\n`).join('')}\r\n${Buffer.from(body as Uint8Array)}`;
}

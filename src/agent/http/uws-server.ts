import { once } from 'node:events';
import { STATUS_CODES } from 'node:http';
import { type AddressInfo, createServer } from 'node:net';
import { HttpCaller } from './caller.ts';
import { type Admission, type Dispatcher, hasBody, refusal, tooLarge, tooSlow } from './dispatcher.ts';
import type { RequestHead } from './gate.ts';
import { VIEWER_IDLE_S, VIEWER_MESSAGE_BYTES } from './limits.ts';
import type { Uws, UwsApp, UwsRequest, UwsResponse, UwsSocket } from './load-uws.ts';
import { outgoing, pump } from './outgoing.ts';
import { type Channel, HttpError, type HttpResponse, type Viewer } from './port.ts';
import type { Endpoint, ServerFace } from './server-face.ts';

/**
 * Bodies up to this size are copied into the socket at once. Larger ones are written only as fast as the client reads.
 */
const COPY_BYTES = 64 << 10;

/**
 * The user data of a viewer's WebSocket. It has only one property, because uWebSockets.js copies all properties of the
 * user data onto the socket object, where they could hide the socket's methods.
 */
interface ViewerData {
  readonly seat: { readonly admission: Admission; viewer?: Viewer };
}

/**
 * The HTTP server built on uWebSockets.js. That library aborts the process when a response is deferred without an abort
 * handler, or is written after the client has disconnected. Each request's Client guards against both.
 */
export class UwsServer implements ServerFace {
  readonly kind = 'uws';
  readonly #uws: Uws;
  readonly #dispatcher: Dispatcher;
  readonly #apps: UwsApp[] = [];
  readonly #listening: object[] = [];
  /** The listening sockets that use TLS, by endpoint. */
  readonly #secure = new Map<Endpoint, object>();
  readonly #viewers = new Map<string, Set<UwsSocket<ViewerData>>>();
  readonly #clients = new Set<Client>();
  #onIdle: () => void = () => undefined;

  constructor(uws: Uws, dispatcher: Dispatcher) {
    this.#uws = uws;
    this.#dispatcher = dispatcher;
  }

  async listen(endpoint: Endpoint): Promise<number> {
    if ('path' in endpoint || !endpoint.tls) {
      const socket = this.#open(endpoint);
      this.#listening.push(socket);
      return 'path' in endpoint ? 0 : this.#uws.us_socket_local_port(socket);
    }
    // For port 0, find a free port first and bind to it explicitly. renewCertificate() has to bind the same port again,
    // and uWebSockets.js does not allow the reuse of a port that the system has chosen.
    const port = endpoint.port || (await freePort(endpoint.host));
    const fixed = { ...endpoint, port };
    this.#secure.set(fixed, this.#open(fixed));
    return port;
  }

  /**
   * A uWebSockets.js app cannot change its certificate, so this starts a new app on the same port. Open connections
   * stay with the old app.
   */
  renewCertificate(): void {
    for (const [endpoint, socket] of this.#secure) {
      this.#uws.us_listen_socket_close(socket);
      this.#secure.set(endpoint, this.#open(endpoint));
    }
  }

  #open(endpoint: Endpoint): object {
    const isLocalSocket = 'path' in endpoint;
    const app = this.#app(endpoint);
    const counter = countConnections(app, this.#dispatcher.limits.connections);
    for (const channel of this.#dispatcher.channels.values()) this.#serveChannel(app, channel, isLocalSocket, counter);
    app.any('/*', (response, request) => this.#answer(headOf(response, request, isLocalSocket), response));
    let socket: object | false = false;
    const onListen = (result: object | false): void => {
      socket = result;
    };
    if (isLocalSocket) app.listen_unix(onListen, endpoint.path);
    else app.listen(endpoint.host, endpoint.port, this.#uws.LIBUS_LISTEN_EXCLUSIVE_PORT, onListen);
    if (!socket) {
      app.close();
      // uWebSockets.js does not say why listening has failed. Nearly always the reason is that the port is taken.
      throw Object.assign(new Error('the address is taken'), { code: 'EADDRINUSE' });
    }
    this.#apps.push(app);
    return socket;
  }

  publish(path: string, text: string): void {
    if (this.viewers(path) === 0) return;
    const bytes = Buffer.from(text);
    for (const app of this.#apps) app.publish(path, bytes, false);
  }

  viewers(path: string): number {
    return this.#viewers.get(path)?.size ?? 0;
  }

  async close(deadlineMs: number): Promise<void> {
    // splice(0) empties `#listening`, because closing a socket twice would crash the process.
    for (const socket of [...this.#listening.splice(0), ...this.#secure.values()])
      this.#uws.us_listen_socket_close(socket);
    this.#secure.clear();
    for (const viewers of this.#viewers.values()) for (const viewer of viewers) viewer.end(1001, 'the agent ends');
    if (this.#clients.size > 0) {
      await new Promise<void>((resolve) => {
        const late = setTimeout(resolve, deadlineMs);
        this.#onIdle = () => {
          clearTimeout(late);
          resolve();
        };
      });
    }
    for (const app of this.#apps.splice(0)) app.close();
  }

  #app(endpoint: Endpoint): UwsApp {
    if ('path' in endpoint || !endpoint.tls) return this.#uws.App();
    const { certFile, keyFile } = endpoint.tls;
    return this.#uws.SSLApp({ cert_file_name: certFile, key_file_name: keyFile });
  }

  #serveChannel(app: UwsApp, channel: Channel, isLocalSocket: boolean, counter: Counter): void {
    const viewers = this.#viewers.get(channel.path) ?? new Set();
    this.#viewers.set(channel.path, viewers);
    app.ws(channel.path, {
      maxPayloadLength: VIEWER_MESSAGE_BYTES,
      maxBackpressure: this.#dispatcher.limits.viewerBytes,
      idleTimeout: VIEWER_IDLE_S,
      upgrade: (response, request, context) => {
        const head = headOf(response, request, isLocalSocket);
        try {
          const admission = this.#dispatcher.admit(head);
          const data: ViewerData = { seat: { admission } };
          const { 'sec-websocket-key': key = '', 'sec-websocket-extensions': extensions = '' } = head.headers;
          counter.upgrade(() => response.upgrade(data, key, admission.protocol, extensions, context));
        } catch (error) {
          if (!(error instanceof HttpError)) throw error;
          new Client(response, head, 0).write(refusal(error));
        }
      },
      open: (socket: UwsSocket<ViewerData>) => {
        viewers.add(socket);
        socket.subscribe(channel.path);
        const { viewerBytes } = this.#dispatcher.limits;
        const { seat } = socket.getUserData();
        seat.viewer = {
          send: (text) =>
            viewers.has(socket) && socket.getBufferedAmount() <= viewerBytes && socket.send(text, false) !== 2,
          close: (code, reason) => {
            if (viewers.has(socket)) socket.end(code, reason);
          },
        };
        channel.opened(seat.viewer, seat.admission.query);
      },
      message: (socket: UwsSocket<ViewerData>, message) => {
        const { viewer } = socket.getUserData().seat;
        if (viewer) channel.message?.(viewer, Buffer.from(message).toString());
      },
      close: (socket: UwsSocket<ViewerData>) => {
        const { viewer, admission } = socket.getUserData().seat;
        viewers.delete(socket);
        counter.viewerClosed();
        admission.end();
        if (viewer) channel.closed?.(viewer);
      },
    });
  }

  #answer(head: RequestHead, response: UwsResponse): void {
    const { limits } = this.#dispatcher;
    const client = new Client(response, head, limits.stallMs);
    try {
      const { run, end } = this.#dispatcher.begin(head, () => response.close());
      this.#clients.add(client);
      client.onEnd(() => {
        end();
        this.#clients.delete(client);
        if (this.#clients.size === 0) this.#onIdle();
      });
      client.onBody(limits.bodyBytes, limits.requestMs, (body) => {
        if (body instanceof HttpError) client.write(refusal(body));
        else void run(body, client.caller).then((answer) => client.write(answer));
      });
    } catch (error) {
      if (!(error instanceof HttpError)) throw error;
      client.write(refusal(error));
    }
  }
}

/** Wraps one request, and tracks whether uWebSockets.js still allows access to its response. */
class Client {
  readonly caller = new HttpCaller();
  readonly #response: UwsResponse;
  readonly #isHead: boolean;
  readonly #hasBody: boolean;
  readonly #stallMs: number;
  #isOver = false;
  #end: () => void = () => undefined;
  #stall: NodeJS.Timeout | undefined;
  #onWritable: () => void = () => undefined;

  constructor(response: UwsResponse, head: RequestHead, stallMs: number) {
    this.#response = response;
    this.#isHead = head.method === 'HEAD';
    this.#hasBody = hasBody(head);
    this.#stallMs = stallMs;
    response.onAborted(() => {
      this.#finish();
      this.caller.leave();
    });
  }

  /** Calls `end` once, when the answer has been handed over or the client has gone. */
  onEnd(end: () => void): void {
    this.#end = end;
  }

  /**
   * Reads the request body and calls `take` once: with the body, or with an HttpError if it exceeds `maxBytes` or
   * `maxMs`. `take` is not called if the client disconnects first.
   */
  onBody(maxBytes: number, maxMs: number, take: (body: Uint8Array | HttpError) => void): void {
    const pieces: Uint8Array[] = [];
    let length = 0;
    let isTaken = false;
    const finish = (body: Uint8Array | HttpError): void => {
      clearTimeout(late);
      if (isTaken || this.#isOver) return;
      isTaken = true;
      take(body);
    };
    const late = this.#hasBody ? setTimeout(() => finish(tooSlow(maxMs)), maxMs) : undefined;
    this.#response.onData((piece, isLast) => {
      if (isTaken) return;
      length += piece.byteLength;
      if (length > maxBytes) return finish(tooLarge(maxBytes));
      // The chunk's buffer is detached after this callback, so copy it.
      if (piece.byteLength > 0) pieces.push(new Uint8Array(piece.slice(0)));
      if (isLast) finish(pieces.length === 1 ? (pieces[0] as Uint8Array) : Buffer.concat(pieces, length));
    });
  }

  write(answer: HttpResponse): void {
    if (this.#isOver) return;
    const { status, headers, body } = outgoing(answer);
    this.#response.cork(() => {
      this.#response.writeStatus(`${status} ${STATUS_CODES[status] ?? ''}`);
      for (const [name, value] of Object.entries(headers)) this.#response.writeHeader(name, value);
      if (!(body instanceof Uint8Array)) void this.#stream(body);
      else if (status === 304) this.#endWith(() => this.#response.endWithoutBody());
      else if (this.#isHead) this.#endWith(() => this.#response.endWithoutBody(body.length));
      else if (body.length <= COPY_BYTES) this.#endWith(() => this.#response.end(body));
      else this.#writeLarge(body);
    });
  }

  #writeLarge(body: Uint8Array): void {
    const send = (offset: number): boolean => {
      const [isWritten, isDone] = this.#response.tryEnd(body.subarray(offset), body.length);
      if (isDone) this.#finish();
      else this.#awaitWritable();
      return isWritten;
    };
    this.#response.onWritable(send);
    send(0);
  }

  async #stream(body: AsyncIterable<string | Uint8Array>): Promise<void> {
    this.#response.onWritable(() => {
      // With this handler, uWebSockets.js sends what it has buffered only when the response is written to or corked.
      this.#response.cork(() => undefined);
      this.#onWritable();
      return true;
    });
    // Each writable event lets one part in, so the parts must be small, or the buffer would outgrow a slow client.
    const write = async (piece: string | Uint8Array): Promise<void> => {
      const bytes = typeof piece === 'string' ? Buffer.from(piece) : piece;
      for (let at = 0; at < bytes.length && !this.#isOver; at += COPY_BYTES)
        await this.#writePart(bytes.subarray(at, at + COPY_BYTES));
    };
    await pump(body, write, this.caller.signal);
    if (!this.#isOver) this.#response.cork(() => this.#endWith(() => this.#response.end()));
  }

  /** Resolves when the client has read enough for the next part. */
  #writePart(part: Uint8Array): Promise<void> {
    let isWritable = true;
    this.#response.cork(() => {
      isWritable = this.#response.write(part);
    });
    if (isWritable) return Promise.resolve();
    this.#awaitWritable();
    return new Promise((resolve) => {
      this.#onWritable = () => {
        clearTimeout(this.#stall);
        resolve();
      };
    });
  }

  /** Restarts the timer that disconnects the client if it reads nothing for `#stallMs`. */
  #awaitWritable(): void {
    clearTimeout(this.#stall);
    this.#stall = setTimeout(() => this.#response.close(), this.#stallMs);
  }

  #endWith(end: () => void): void {
    end();
    this.#finish();
  }

  /** From now on the response must not be touched. */
  #finish(): void {
    if (this.#isOver) return;
    this.#isOver = true;
    clearTimeout(this.#stall);
    this.#onWritable();
    this.#end();
  }
}

async function freePort(host: string): Promise<number> {
  const trial = createServer().listen(0, host);
  await once(trial, 'listening');
  const { port } = trial.address() as AddressInfo;
  await new Promise((resolve) => trial.close(resolve));
  return port;
}

interface Counter {
  /** Calls `run`, which upgrades a connection to a WebSocket. The connection then counts as a viewer, not a request. */
  upgrade(run: () => void): void;
  viewerClosed(): void;
}

/** Refuses connections beyond `max`. */
function countConnections(app: UwsApp, max: number): Counter {
  let requests = 0;
  let viewers = 0;
  const onChange = (response: UwsResponse, change: number): void => {
    requests += change;
    if (change > 0 && requests + viewers > max) response.close();
  };
  app.filter(onChange);
  return {
    upgrade: (run) => {
      const before = requests;
      run();
      viewers++;
      // The upgraded connection no longer counts as a request. Some versions of uWebSockets.js call onChange() during
      // run(), which has then decremented `requests` already. For the other versions, decrement it here.
      if (requests === before) requests--;
    },
    viewerClosed: () => {
      viewers--;
    },
  };
}

function headOf(response: UwsResponse, request: UwsRequest, isLocalSocket: boolean): RequestHead {
  const query = request.getQuery();
  const headers: Record<string, string> = {};
  request.forEach((name, value) => {
    // As in Node, the first value wins for headers that may occur only once.
    if (!(name in headers)) headers[name] = value;
    else if (!ONCE.has(name)) headers[name] += `, ${value}`;
  });
  return {
    method: request.getMethod().toUpperCase(),
    target: query === undefined ? request.getUrl() : `${request.getUrl()}?${query}`,
    headers,
    isLocalSocket,
    remote: Buffer.from(response.getRemoteAddressAsText()).toString(),
  };
}

const ONCE: ReadonlySet<string> = new Set(['host', 'authorization', 'content-length', 'content-type', 'user-agent']);

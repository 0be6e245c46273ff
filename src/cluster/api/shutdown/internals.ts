// Everything private to Node or `ws` that a shutdown reads. Each function says what happens without it, and
// a row of the table in test/cluster/shutdown fails when it changes.
import type { IncomingMessage, ServerResponse } from 'node:http';
import { Server, Socket } from 'node:net';

export interface WebSocketLike {
  close(code: number): void;
}

interface HttpSocket extends Socket {
  readonly server?: unknown;
  readonly parser?: { readonly incoming?: IncomingMessage | null } | null;
  readonly _httpMessage?: ServerResponse | null;
}

function activeHandles(): unknown[] {
  return (process as { _getActiveHandles?(): unknown[] })._getActiveHandles?.() ?? [];
}

/** The connections that are open already. Without them, Node ends those that are idle, and the deadline the others. */
export function socketsOf(server: Server): Socket[] {
  return activeHandles().filter((one): one is Socket => one instanceof Socket && (one as HttpSocket).server === server);
}

/** Without them, a warning says that the connections on Fastify's further addresses are cut off. */
export function listeningServers(): Server[] {
  return activeHandles().filter((one): one is Server => one instanceof Server && one.listening);
}

/**
 * `other` is HTTP/2, or the TCP socket below TLS. Node ends such a connection when it is idle, and the deadline
 * otherwise.
 */
export function protocolOf(socket: HttpSocket): 'http' | 'upgraded' | 'other' {
  if (socket.parser === null) return 'upgraded';
  return socket.parser ? 'http' : 'other';
}

/** Without it, a running response does not say `Connection: close`, and an event stream lasts until the deadline. */
export function responseOf(socket: HttpSocket): ServerResponse | undefined {
  return socket._httpMessage ?? undefined;
}

/** Whether the client has pipelined a later request. Without it, that client has to repeat the later ones. */
export function hasSuccessor(request: IncomingMessage): boolean {
  return ((request.socket as HttpSocket).parser?.incoming ?? request) !== request;
}

/** getHeader() misses the headers of writeHead(). Without them, such an event stream lasts until the deadline. */
export function sentHeadOf(response: ServerResponse & { readonly _header?: string | null }): string {
  return response._header ?? '';
}

/** Without it, the client sees the end of the connection instead of a close frame. */
export function webSocketOf(socket: Socket): WebSocketLike | undefined {
  const mark = Object.getOwnPropertySymbols(socket).find(({ description }) => description === 'websocket');
  const webSocket = mark && Reflect.get(socket, mark);
  return typeof webSocket?.close === 'function' ? webSocket : undefined;
}

/** Without it, the WebSocket stays open until the deadline. */
export function socketBelow(webSocket: WebSocketLike & { readonly _socket?: unknown }): Socket | undefined {
  return webSocket._socket instanceof Socket ? webSocket._socket : undefined;
}

import { createRequire } from 'node:module';

/**
 * The part of uWebSockets.js that we use. Its types are declared here, because the package is not installed when
 * hearsay is compiled.
 */
export interface Uws {
  App(): UwsApp;
  SSLApp(options: { key_file_name: string; cert_file_name: string }): UwsApp;
  us_listen_socket_close(socket: object): void;
  us_socket_local_port(socket: object): number;
  readonly LIBUS_LISTEN_EXCLUSIVE_PORT: number;
}

export interface UwsApp {
  any(pattern: string, handler: (response: UwsResponse, request: UwsRequest) => void): UwsApp;
  ws(pattern: string, behavior: UwsBehavior): UwsApp;
  /** Called for each connection: with 1 when it opens, and with -1 when it closes or becomes a WebSocket. */
  filter(callback: (response: UwsResponse, change: number) => void): UwsApp;
  listen(host: string, port: number, options: number, callback: (socket: object | false) => void): UwsApp;
  listen_unix(callback: (socket: object | false) => void, path: string): UwsApp;
  publish(topic: string, message: Uint8Array, isBinary: boolean): boolean;
  close(): UwsApp;
}

/** A request of uWebSockets.js. It is valid only during the callback that receives it. */
export interface UwsRequest {
  getMethod(): string;
  getUrl(): string;
  getQuery(): string | undefined;
  forEach(callback: (name: string, value: string) => void): void;
}

/** A response of uWebSockets.js. It is valid until it is ended or aborted. */
export interface UwsResponse {
  writeStatus(status: string): UwsResponse;
  writeHeader(name: string, value: string): UwsResponse;
  write(piece: string | Uint8Array): boolean;
  end(body?: Uint8Array, closeConnection?: boolean): UwsResponse;
  endWithoutBody(length?: number): UwsResponse;
  tryEnd(rest: Uint8Array, total: number): [isWritten: boolean, isDone: boolean];
  close(): UwsResponse;
  cork(callback: () => void): UwsResponse;
  onWritable(handler: (offset: number) => boolean): UwsResponse;
  onAborted(handler: () => void): UwsResponse;
  onData(handler: (piece: ArrayBuffer, isLast: boolean) => void): UwsResponse;
  getRemoteAddressAsText(): ArrayBuffer;
  upgrade<Data>(data: Data, key: string, protocol: string, extensions: string, context: object): void;
}

export interface UwsSocket<Data> {
  getUserData(): Data;
  getBufferedAmount(): number;
  send(message: string, isBinary: boolean): number;
  subscribe(topic: string): boolean;
  end(code: number, reason: string): void;
  close(): void;
}

export interface UwsBehavior {
  readonly maxPayloadLength: number;
  readonly maxBackpressure: number;
  readonly idleTimeout: number;
  upgrade(response: UwsResponse, request: UwsRequest, context: object): void;
  open(socket: UwsSocket<never>): void;
  message(socket: UwsSocket<never>, message: ArrayBuffer): void;
  close(socket: UwsSocket<never>): void;
}

/**
 * Loads uWebSockets.js, or returns the reason why it cannot be loaded. It is an optional peer dependency, because it
 * has 90 MB of binaries and is not on npm under its own name. `from` is the file from which it is resolved.
 */
export function loadUws(from: string = import.meta.url): Uws | string {
  try {
    return createRequire(from)('uWebSockets.js') as Uws;
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    if (code === 'MODULE_NOT_FOUND' && message.includes("'uWebSockets.js'")) return 'uWebSockets.js is not installed';
    // Extract the cause from Node's message. It is the last line before the "Require stack:" section.
    const cause = message.split('\nRequire stack:')[0]?.trim().split('\n').at(-1);
    return `uWebSockets.js does not load on Node.js ${process.versions.node}: ${cause}`;
  }
}

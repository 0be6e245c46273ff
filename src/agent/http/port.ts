/**
 * The interface between the agent and its HTTP server. Routes depend only on this file, so the same routes run on
 * uWebSockets.js and on `node:http`.
 */

import type { HttpCaller } from './caller.ts';

/** A request. All values are copies: a handler may keep them. */
export interface HttpRequest {
  readonly method: string;
  /** The URL's path, without the query string, and not percent-decoded. */
  readonly path: string;
  /** The named parts of the route's path, decoded: `/v1/agent/join/:address` gives `params.address`. */
  readonly params: Readonly<Record<string, string>>;
  readonly query: URLSearchParams;
  /** Names in lower case. */
  readonly headers: Readonly<Record<string, string>>;
  readonly body: Uint8Array;
  /** Where the request came from: the agent's unix socket, this machine, or another one. */
  readonly from: 'socket' | 'loopback' | 'network';
  /** Signals when the client has disconnected. */
  readonly caller: HttpCaller;
}

export interface HttpResponse {
  readonly status: number;
  readonly headers?: Readonly<Record<string, string>>;
  /** An iterable body is streamed as fast as the client reads, until it ends or the client disconnects. */
  readonly body?: string | Uint8Array | AsyncIterable<string | Uint8Array>;
}

export type HttpMethod = 'GET' | 'PUT' | 'POST' | 'DELETE';

/** One HTTP endpoint of the agent. The OpenAPI document is generated from the routes. */
export interface Route {
  readonly method: HttpMethod;
  /**
   * The path pattern, such as `/v1/agent/join/:address`. A segment that begins with a colon is a parameter that matches
   * any text. If it is the last segment, it matches the rest of the path. A final parameter with a star, as in
   * `/v1/kv/*key`, also matches an empty rest.
   */
  readonly path: string;
  /**
   * Who may call the route. Clients of the unix socket may call all routes. For TCP clients:
   *
   * - 'open': everybody, without a token. It is meant for health checks.
   * - 'read': clients with a token, and this machine while the agent has no tokens.
   * - 'write': this machine with a token, and other machines with a token if remote writes are allowed.
   * - 'local': like 'write', but this machine needs no token while the agent has none.
   */
  readonly access: 'open' | 'read' | 'local' | 'write';
  /** What it does, in one sentence. */
  readonly summary: string;
  /** A one-sentence description of each query parameter, by name. */
  readonly query?: Readonly<Record<string, string>>;
  /** True when the route serves a file for browsers. The OpenAPI document leaves such routes out. */
  readonly isPage?: boolean;
  /** A thrown HttpError becomes the answer. Any other exception is a bug, and gives 500. */
  handle(request: HttpRequest): HttpResponse | Promise<HttpResponse>;
}

/** One connected viewer (WebSocket). */
export interface Viewer {
  /** Sends text to this viewer alone. Returns false, and sends nothing, when the viewer reads too slowly. */
  send(text: string): boolean;
  close(code: number, reason: string): void;
}

/** The viewers that connect to one path. All of them get what publish() sends. */
export interface Channel {
  readonly path: string;
  opened(viewer: Viewer, query: URLSearchParams): void;
  closed?(viewer: Viewer): void;
  message?(viewer: Viewer, text: string): void;
}

export interface HttpServer {
  /** Which server is in use: 'uws' or 'node'. `reason` says why. */
  readonly kind: 'uws' | 'node';
  readonly reason: string;
  /** The addresses on which the server listens, such as `http://127.0.0.1:7380` or `unix:/run/hearsay/agent.sock`. */
  readonly addresses: readonly string[];
  /**
   * Sends one text to all viewers of a path. Viewers that read too slowly miss it. The text is encoded only once for
   * all viewers.
   */
  publish(path: string, text: string): void;
  /** How many viewers a path has. */
  viewers(path: string): number;
  /** Replaces the valid tokens, and cuts the open reads that lose their access. Returns true if a viewer may have too. */
  replaceTokens(tokens: readonly string[]): boolean;
  /**
   * Reloads the certificate if its files have changed, and returns true if so. Throws when the new certificate is
   * unusable.
   */
  renewCertificate(): boolean;
  /** Stops accepting requests, and gives the running ones until the deadline to finish. */
  close(deadlineMs: number): Promise<void>;
}

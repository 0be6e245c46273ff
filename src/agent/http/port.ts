/**
 * The interface between the agent and its HTTP server. Routes depend only on this file, so the same routes run on
 * uWebSockets.js and on `node:http`.
 */

import { describe } from '../../cluster/input/describe.ts';
import { parseBoolean, parseChoice, parseDuration } from '../../core/util/parse.ts';
import { decodeText } from '../input/text.ts';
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

/** An error that refuses a request. Its message becomes the response's body, and says what to do. */
export class HttpError extends Error {
  readonly status: number;
  readonly headers: Readonly<Record<string, string>>;

  constructor(status: number, message: string, headers: Readonly<Record<string, string>> = {}) {
    super(message);
    this.name = 'HttpError';
    this.status = status;
    this.headers = headers;
  }
}

export function json(value: unknown, headers: Readonly<Record<string, string>> = {}): HttpResponse {
  return { status: 200, headers: { 'content-type': 'application/json', ...headers }, body: JSON.stringify(value) };
}

export function text(body: string, status = 200, headers: Readonly<Record<string, string>> = {}): HttpResponse {
  return { status, headers: { 'content-type': 'text/plain; charset=utf-8', ...headers }, body: `${body}\n` };
}

/** Streams one JSON value per line, each as soon as it is available. */
export function jsonLines(items: AsyncIterable<unknown>): HttpResponse {
  return { status: 200, headers: { 'content-type': 'application/x-ndjson' }, body: lines(items) };
}

async function* lines(items: AsyncIterable<unknown>): AsyncGenerator<string> {
  for await (const item of items) yield `${JSON.stringify(item)}\n`;
}

/** Runs a route. If the route throws synchronously, the returned promise rejects. */
export function answerOf(route: Route, request: HttpRequest): Promise<HttpResponse> {
  try {
    return Promise.resolve(route.handle(request));
  } catch (error) {
    return Promise.reject(error);
  }
}

/**
 * Reads a boolean query parameter such as `?passing`. It counts as true when it is present, unless its value means
 * false.
 */
export function isOn(query: URLSearchParams, name: string): boolean {
  return query.has(name) && parseBoolean(query.get(name)) !== false;
}

/** The value of a parameter; undefined when it is absent or empty. Throws an HttpError when it is wrong. */
export function parameter<T>(
  query: URLSearchParams,
  name: string,
  expected: string,
  parse: (text: string) => T | undefined,
): T | undefined {
  const text = query.get(name);
  if (!text) return undefined;
  const value = parse(text);
  if (value === undefined) throw new HttpError(400, `${name}: expected ${expected}, got ${describe(text)}`);
  return value;
}

/** Reads a query parameter that is a duration, in ms. */
export function durationOf(query: URLSearchParams, name: string): number | undefined {
  return parameter(query, name, 'a duration with a unit, such as 30s', parseDuration);
}

export function choiceOf<T extends string>(query: URLSearchParams, name: string, all: readonly T[]): T | undefined {
  return parameter(query, name, `one of ${all.join(', ')}`, (text) => parseChoice(text, all));
}

/**
 * The body of a request as JSON. An error's message quotes nothing of the body, because it may hold an encryption key.
 */
export function bodyOf({ body }: Pick<HttpRequest, 'body'>): unknown {
  try {
    return JSON.parse(decodeText('body', body).text);
  } catch (error) {
    const place = /at position \d+/.exec((error as Error).message)?.[0];
    throw new HttpError(400, `The body is not JSON${place === undefined ? '' : `: there is a mistake ${place}`}.`);
  }
}

/** `gzip;q=0` refuses it. */
export function acceptsGzip({ headers }: Pick<HttpRequest, 'headers'>): boolean {
  return /\bgzip\b(?! *; *q=0(\.0*)? *(,|$))/i.test(headers['accept-encoding'] ?? '');
}

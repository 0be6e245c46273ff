import type { HttpCaller } from './caller.ts';
import { type HttpGate, type RequestHead, VIEWER_PROTOCOL } from './gate.ts';
import { HEADER_BYTES, type HttpLimits } from './limits.ts';
import {
  answerOf,
  type Channel,
  HttpError,
  type HttpMethod,
  type HttpRequest,
  type HttpResponse,
  type Route,
  text,
} from './port.ts';

/** A request that has been routed and authorized, and whose body may not have been read yet. */
export interface Exchange {
  /** Runs the route. Never rejects. */
  run(body: Uint8Array, caller: HttpCaller): Promise<HttpResponse>;
  /** Call this once, when the answer was sent or the client has disconnected. */
  end(): void;
}

/** The permission for a viewer (a WebSocket client) to connect. */
export interface Admission {
  readonly channel: Channel;
  readonly query: URLSearchParams;
  /** The WebSocket subprotocol to accept; '' when the viewer named none. */
  readonly protocol: string;
  /** Call this once, when the viewer has disconnected. */
  end(): void;
}

export interface DispatcherSetup {
  readonly routes: readonly Route[];
  readonly channels: readonly Channel[];
  readonly gate: HttpGate;
  readonly limits: HttpLimits;
  /** Called for unexpected errors in routes. */
  readonly onFault: (error: unknown, request: string) => void;
}

/** A route, and the named parts of the path that led to it. */
interface Match {
  readonly route: Route;
  readonly params: Readonly<Record<string, string>>;
}

interface Entry {
  readonly route: Route;
  readonly parts: readonly string[];
}

/** The table of routes. */
export class Router {
  /** The routes, by the number of segments in their paths. Routes with fewer parameters come first. */
  readonly #entries = new Map<number, Entry[]>();
  /**
   * The routes whose last parameter takes the rest of the path. They are tried when no route with the same number of
   * segments matches.
   */
  readonly #open: Entry[] = [];
  readonly #paths: readonly string[];

  constructor(routes: readonly Route[]) {
    for (const route of routes) {
      const parts = route.path.split('/');
      const isOpen = parts.at(-1)?.startsWith('*') ?? false;
      const entries = isOpen ? this.#open : (this.#entries.get(parts.length) ?? []);
      if (entries.some((entry) => entry.route.path === route.path && entry.route.method === route.method))
        throw new Error(`two routes for ${route.method} ${route.path}`);
      entries.push({ route, parts });
      entries.sort((a, b) => named(a.parts) - named(b.parts));
      if (!isOpen) this.#entries.set(parts.length, entries);
    }
    // A final parameter may span several segments, because Consul's clients do not escape the slashes in an id.
    this.#open.push(...[...this.#entries.values()].flat().filter(({ parts }) => parts.at(-1)?.startsWith(':')));
    this.#paths = [...new Set(routes.map(({ path }) => path))];
  }

  /** Throws an HttpError with status 404 or 405 when there is no such route. */
  find(method: string, path: string): Match {
    const given = path.split('/');
    const fitting = (this.#entries.get(given.length) ?? []).filter(({ parts }) =>
      parts.every((part, i) => fits(part, given[i])),
    );
    if (fitting.length === 0) {
      const beginsLike = ({ parts }: Entry): boolean => parts.every((part, i) => fits(part, given[i]));
      fitting.push(...this.#open.filter((entry) => given.length >= entry.parts.length && beginsLike(entry)));
    }
    if (fitting.length === 0) throw new HttpError(404, `There is no ${path}.${this.#advice(path)}`);
    // HEAD is GET without the body.
    const wanted = method === 'HEAD' ? 'GET' : method;
    const found = fitting.find(({ route }) => route.method === wanted);
    if (!found) throw wrongMethod(method, path, [...new Set(fitting.map(({ route }) => route.method))]);
    return { route: found.route, params: paramsOf(found.parts, given) };
  }

  /** Returns the hint for an unknown path. It suggests the known path that shares the longest prefix with it. */
  #advice(path: string): string {
    let [best, length] = ['', '/v1/'.length];
    for (const candidate of this.#paths) {
      let same = 0;
      while (same < candidate.length && candidate[same] === path[same]) same++;
      if (same > length) [best, length] = [candidate, same];
    }
    return `${best ? ` Did you mean ${best}?` : ''} GET /v1/openapi.json describes all paths.`;
  }
}

function fits(part: string, given: string | undefined): boolean {
  return part[0] === '*' || (part[0] === ':' ? given !== '' : part === given);
}

function named(parts: readonly string[]): number {
  return parts.filter((part) => part.startsWith(':')).length;
}

function wrongMethod(method: string, path: string, allowed: readonly HttpMethod[]): HttpError {
  const advice = `${path} takes ${allowed.join(' and ')}, not ${method}. With curl: -X ${allowed[0]}`;
  return new HttpError(405, advice, { allow: allowed.join(', ') });
}

function paramsOf(parts: readonly string[], given: readonly string[]): Readonly<Record<string, string>> {
  const params: Record<string, string> = {};
  for (const [i, part] of parts.entries()) {
    if (!/^[:*]/.test(part)) continue;
    const text = i === parts.length - 1 ? given.slice(i).join('/') : (given[i] as string);
    try {
      params[part.slice(1)] = decodeURIComponent(text);
    } catch {
      throw new HttpError(400, `The path has a % that is not followed by two hexadecimal digits: ${text}`);
    }
  }
  return params;
}

/** The request handling that both servers share: authorization, routing and the response. */
export class Dispatcher {
  readonly limits: HttpLimits;
  readonly channels: ReadonlyMap<string, Channel>;
  readonly #router: Router;
  readonly #gate: HttpGate;
  readonly #onFault: DispatcherSetup['onFault'];
  /** The number of open requests and viewers, by client address. Clients on this machine are not counted. */
  readonly #busy = new Map<string, number>();
  /** The open GET requests that needed authorization, such as streams: the function that cuts each, and its token. */
  readonly #readers = new Map<() => void, string | undefined>();

  constructor({ routes, channels, gate, limits, onFault }: DispatcherSetup) {
    this.limits = limits;
    this.channels = new Map(channels.map((channel) => [channel.path, channel]));
    this.#router = new Router(routes);
    this.#gate = gate;
    this.#onFault = onFault;
  }

  /**
   * Routes and authorizes a request before its body is read. Throws an HttpError when the request is refused. `cut`
   * closes its connection.
   */
  begin(head: RequestHead, cut: () => void): Exchange {
    const { path, query } = split(head);
    if (this.channels.has(path)) {
      throw new HttpError(426, `${path} is a WebSocket: connect to it, as a browser does.`, { upgrade: 'websocket' });
    }
    const { route, params } = this.#router.find(head.method, path);
    const from = this.#gate.originOf(head);
    this.#gate.check(head, from, route.access);
    if (Number(head.headers['content-length'] ?? 0) > this.limits.bodyBytes) throw tooLarge(this.limits.bodyBytes);
    const release = this.#occupy(from, this.#gate.clientOf(head));
    const { method, headers } = head;
    if (method === 'GET' && route.access !== 'open' && from !== 'socket')
      this.#readers.set(cut, this.#gate.tokenOf(head));
    return {
      run: (body, caller) =>
        this.#run(route, { method, path, params, query: new URLSearchParams(query), headers, body, from, caller }),
      end: () => {
        this.#readers.delete(cut);
        release();
      },
    };
  }

  /** Cuts the streams and blocking queries whose token is no longer valid. Writes finish, since one may be the reload. */
  cutUnauthorized(): void {
    for (const [cut, token] of this.#readers) if (!this.#gate.stillAllows(token)) cut();
  }

  /** Decides whether a request may upgrade to a WebSocket. */
  admit(head: RequestHead): Admission {
    const { path, query } = split(head);
    const channel = this.channels.get(path);
    if (!channel) {
      throw new HttpError(
        404,
        `${path} is not a WebSocket. There is ${[...this.channels.keys()].join(', ') || 'none'}.`,
      );
    }
    const from = this.#gate.originOf(head);
    this.#gate.check(head, from, 'read');
    const protocols = head.headers['sec-websocket-protocol']?.split(/ *, */) ?? [];
    return {
      channel,
      query: new URLSearchParams(query),
      protocol: protocols.includes(VIEWER_PROTOCOL) ? VIEWER_PROTOCOL : '',
      end: this.#occupy(from, this.#gate.clientOf(head)),
    };
  }

  /**
   * Runs a route, and turns its errors into responses. It uses then() instead of `await`, because thousands of requests
   * may wait here, and each suspended async function would keep its request in memory.
   */
  #run(route: Route, request: HttpRequest): Promise<HttpResponse> {
    const { method, path } = request;
    return answerOf(route, request).then(
      (answer) => {
        // For a streaming answer, HEAD gets only the headers.
        const isStream = typeof answer.body === 'object' && !(answer.body instanceof Uint8Array);
        return method === 'HEAD' && isStream ? { ...answer, body: '' } : answer;
      },
      (error) => {
        if (error instanceof HttpError) return refusal(error);
        this.#onFault(error, `${method} ${path}`);
        return text('The agent failed to answer this. Its log says why.', 500);
      },
    );
  }

  #occupy(from: HttpRequest['from'], remote: string): () => void {
    if (from !== 'network') return () => undefined;
    const count = this.#busy.get(remote) ?? 0;
    if (count >= this.limits.perAddress) {
      const advice = `${remote} has ${count} requests in flight, and may not have more. Wait for one of them to end.`;
      throw new HttpError(429, advice, { 'retry-after': '1' });
    }
    this.#busy.set(remote, count + 1);
    return () => {
      const left = (this.#busy.get(remote) ?? 1) - 1;
      if (left > 0) this.#busy.set(remote, left);
      else this.#busy.delete(remote);
    };
  }
}

/** True when the request has a body. Most requests have none, and the server can then skip reading it. */
export function hasBody({ headers }: RequestHead): boolean {
  return 'transfer-encoding' in headers || Number(headers['content-length'] ?? 0) > 0;
}

export function refusal({ status, message, headers }: HttpError): HttpResponse {
  return text(message, status, headers);
}

export function tooLarge(bytes: number): HttpError {
  return new HttpError(413, `The body of a request may have ${bytes} bytes at most.`);
}

export function tooSlow(ms: number): HttpError {
  return new HttpError(408, `A request has to arrive within ${ms / 1000} s.`);
}

/**
 * Splits the request's target into path and query, and checks the size of the head. `node:http` checks that size
 * itself, but uWebSockets.js accepts whatever fits into one read from the socket.
 */
function split({ target, headers }: RequestHead): { path: string; query: string } {
  let bytes = target.length;
  for (const [name, value] of Object.entries(headers)) bytes += name.length + value.length;
  if (bytes > HEADER_BYTES) throw new HttpError(431, `Path and headers may have ${HEADER_BYTES} bytes at most.`);
  const end = target.indexOf('?');
  return end < 0 ? { path: target, query: '' } : { path: target.slice(0, end), query: target.slice(end + 1) };
}

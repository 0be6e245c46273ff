import { createHash, timingSafeEqual } from 'node:crypto';
import { isLoopback, parseIp } from '../../core/util/address.ts';
import { NO_TOKENS } from '../view/messages.ts';
import { HttpError, type HttpRequest, type Route } from './port.ts';

/** The access rules. All authorization logic is in this file. */
export interface Access {
  /** The valid tokens. Two can be valid at once, so that clients can change from the old token to the new one. */
  readonly tokens?: readonly string[] | undefined;
  /** Names of this machine that a browser may use beside `localhost` and IP addresses. */
  readonly hostNames?: readonly string[] | undefined;
  /** A proxy on this machine forwards requests, so no TCP request counts as local. */
  readonly isBehindProxy?: boolean | undefined;
  /** True when clients on other machines may also write, if they have a token. */
  readonly allowsRemoteWrite?: boolean | undefined;
}

/** What is known of a request before its body. */
export interface RequestHead {
  readonly method: string;
  /** Path and query as they were sent. */
  readonly target: string;
  /** The headers, with their names in lower case. */
  readonly headers: Readonly<Record<string, string>>;
  /** True when the request came over the agent's unix socket. */
  readonly isLocalSocket: boolean;
  /** IP address of the client. '' when it is not known, as for a client that has gone. */
  readonly remote: string;
}

/**
 * The WebSocket subprotocol of viewers. A browser cannot set headers on a WebSocket, so it requests this subprotocol
 * and a second one that carries the token.
 */
export const VIEWER_PROTOCOL = 'hearsay';
const TOKEN_PROTOCOL = 'token.';

/**
 * Headers that a proxy adds. A request with one of them may come from anywhere, even if the proxy runs on this machine.
 */
const PROXY_HEADERS = ['forwarded', 'x-forwarded-for', 'x-real-ip', 'via'] as const;

const SEND_TOKEN = 'Send one in the header "Authorization: Bearer TOKEN".';
const USE_SOCKET =
  "Over the agent's unix socket no token is needed: the commands of hearsay use it, and curl does with --unix-socket.";

/**
 * Authorizes requests. There are three ways to be authorized: by using the unix socket, whose file mode says who may
 * open it; by sending a token; or, if the agent has no tokens, by connecting from this machine.
 *
 * The last is the weakest, because any web page in a local browser also connects from this machine. So two more rules
 * apply to it. The Host header must name this machine, which defeats DNS rebinding. And cross-origin requests,
 * including WebSockets, are refused.
 */
export class HttpGate {
  readonly #access: Access;
  #tokens: readonly Uint8Array[] = [];

  constructor(access: Access = {}) {
    this.#access = access;
    this.replaceTokens(access.tokens ?? []);
  }

  /** Replaces the set of valid tokens. Returns true when a client may have lost its access by that. */
  replaceTokens(tokens: readonly string[]): boolean {
    const before = this.#tokens;
    this.#tokens = tokens.map(digest);
    if (before.length === 0) return tokens.length > 0;
    return before.some((old) => !this.#tokens.some((known) => timingSafeEqual(known, old)));
  }

  originOf({ isLocalSocket, remote, headers }: RequestHead): HttpRequest['from'] {
    if (isLocalSocket) return 'socket';
    if (this.#access.isBehindProxy || PROXY_HEADERS.some((name) => name in headers)) return 'network';
    const ip = parseIp(remote);
    return ip && isLoopback(ip) ? 'loopback' : 'network';
  }

  /**
   * Returns the client's address, for the limits per address. Behind a proxy, it is the last entry of X-Forwarded-For,
   * which the proxy has appended. The earlier entries come from the client and may be forged.
   */
  clientOf({ remote, headers }: RequestHead): string {
    if (!this.#access.isBehindProxy) return remote;
    return headers['x-forwarded-for']?.split(',').at(-1)?.trim() || remote;
  }

  /** Throws an HttpError when the request is not authorized. */
  check(head: RequestHead, from: HttpRequest['from'], access: Route['access']): void {
    if (access === 'open' || from === 'socket') return;
    const token = this.tokenOf(head);
    if (token === undefined) this.#checkWithoutToken(head, from, access);
    else if (!this.#isValid(token)) throw unauthorized(`This token is not valid. ${this.#whereTokensAre()}`);
    else if (access !== 'read' && from === 'network' && !this.#access.allowsRemoteWrite) {
      throw new HttpError(
        403,
        'Remote clients have read-only access. To allow writes, start the agent with --allow-remote-write.',
      );
    }
  }

  /**
   * If the agent has no tokens, the client's is ignored. As in Consul without ACLs, a token left in a client's settings
   * then does no harm and grants nothing.
   */
  tokenOf(head: RequestHead): string | undefined {
    if (this.#tokens.length === 0) return undefined;
    // One of them may be meant for a proxy on the way.
    const sent = tokensIn(head);
    return sent.find((token) => this.#isValid(token)) ?? sent[0];
  }

  /** Whether a request that was authorized earlier, with this result of tokenOf(), may go on. */
  stillAllows(token: string | undefined): boolean {
    return token === undefined ? this.#tokens.length === 0 : this.#isValid(token);
  }

  #checkWithoutToken({ headers }: RequestHead, from: HttpRequest['from'], access: Route['access']): void {
    if (from === 'network') {
      const isProxied = PROXY_HEADERS.some((name) => name in headers);
      const why = isProxied ? 'A request that comes through a proxy' : 'A request from another machine';
      throw unauthorized(`${why} needs a token. ${this.#whereTokensAre()}`);
    }
    if (this.#tokens.length > 0)
      throw unauthorized(`A request over TCP needs a token. ${this.#whereTokensAre()} ${USE_SOCKET}`);
    if (access === 'write') {
      throw unauthorized(`Writing over TCP needs a token. ${this.#whereTokensAre()} ${USE_SOCKET}`);
    }
    // HTTP/1.0 needs no Host header, and a browser always sends one.
    const { host = 'localhost' } = headers;
    if (!this.#isOwnHost(host)) {
      const name = hostName(host);
      throw new HttpError(
        421,
        `This agent does not know itself as ${JSON.stringify(name)}. Use localhost, send a token, or start the agent with --http-name ${name}`,
      );
    }
    const { origin } = headers;
    if (origin !== undefined && !isSameHost(origin, host)) {
      throw new HttpError(403, `The page ${origin} may not read from this agent: only the agent's own pages may.`);
    }
  }

  #whereTokensAre(): string {
    return this.#tokens.length > 0
      ? `${SEND_TOKEN} The agent reads its tokens from the file of --http-tokens.`
      : NO_TOKENS;
  }

  /** Compares in constant time. */
  #isValid(token: string): boolean {
    const given = digest(token);
    let isValid = false;
    for (const known of this.#tokens) isValid = timingSafeEqual(known, given) || isValid;
    return isValid;
  }

  #isOwnHost(host: string): boolean {
    const name = hostName(host);
    if (name === 'localhost' || name.endsWith('.localhost')) return true;
    // DNS rebinding needs a host name, so an IP address is safe.
    if (parseIp(name)) return true;
    return this.#access.hostNames?.some((known) => known.toLowerCase() === name) ?? false;
  }
}

function digest(token: string): Uint8Array {
  return createHash('sha256').update(token).digest();
}

/** Returns the tokens in the three places that Consul reads, and among the protocols of a WebSocket. */
function tokensIn({ headers, target }: RequestHead): string[] {
  const protocols = headers['sec-websocket-protocol']?.split(/ *, */) ?? [];
  const carrier = protocols.find((protocol) => protocol.startsWith(TOKEN_PROTOCOL));
  return [
    /^Bearer +(\S+) *$/i.exec(headers['authorization'] ?? '')?.[1],
    headers['x-consul-token'],
    new URLSearchParams(/\?.*/.exec(target)?.[0]).get('token'),
    carrier && Buffer.from(carrier.slice(TOKEN_PROTOCOL.length), 'base64url').toString(),
  ].filter((token): token is string => Boolean(token));
}

function unauthorized(message: string): HttpError {
  return new HttpError(401, message, { 'www-authenticate': 'Bearer realm="hearsay"' });
}

/**
 * Strips the port and the brackets from a Host header: `localhost:7380` gives `localhost`, and `[::1]:7380` gives
 * `::1`.
 */
function hostName(host: string): string {
  return host
    .replace(/:\d*$/, '')
    .replace(/^\[(.*)\]$/, '$1')
    .toLowerCase();
}

/** Whether the Origin header names the same host and port as the Host header. */
function isSameHost(origin: string, host: string): boolean {
  return URL.canParse(origin) && new URL(origin).host === host.toLowerCase();
}

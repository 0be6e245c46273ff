import { request as httpRequest, type IncomingMessage, type RequestOptions } from 'node:http';
import { dirname } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { checkIdentity } from '../cluster/seeds/tls-identity.ts';
import { formatHostPort, parseAddressParts } from '../core/util/address.ts';
import { findAgents, HTTP_PORT, socketPath as socketOf } from './system/places.ts';

/** How long an agent may take to begin its answer, ms. */
const ANSWER_MS = 15_000;

/** No agent answers. The message says what to do. */
export class AgentUnreachable extends Error {
  /** The exit code of the command that needed the agent. */
  readonly exitCode = 3;
}

/** The agent has answered with an error. */
export class AgentRefused extends Error {
  readonly exitCode = 1;
  readonly status: number;

  constructor(status: number, message: string) {
    super(message);
    this.status = status;
  }
}

/** Which agent to connect to. */
export interface AgentChoice {
  /** Name of an agent of this machine. */
  readonly agent?: string | undefined;
  /** `http://10.0.0.1:7380`, `10.0.0.1:7380`, `unix:/run/hearsay/web-1.sock`. */
  readonly address?: string | undefined;
  readonly token?: string | undefined;
}

export interface AskOptions {
  readonly query?: Readonly<Record<string, string | undefined>>;
  readonly body?: string | Uint8Array;
  readonly signal?: AbortSignal | undefined;
  /** How long the agent may take to begin its answer, ms; 0 = no limit. */
  readonly answerMs?: number;
}

/** Asks an agent over HTTP, as any program can. */
export class AgentClient {
  /** The agent's address, as shown in error messages. */
  readonly at: string;
  readonly #where: RequestOptions;
  readonly #token: string | undefined;

  private constructor(at: string, where: RequestOptions, token?: string) {
    this.at = at;
    this.#where = where;
    this.#token = token;
  }

  static ofSocket(socketPath: string): AgentClient {
    return new AgentClient(socketPath, { socketPath });
  }

  /** Finds the agent that the flags name, or by default the first one on this machine. */
  static async find({ agent, address, token }: AgentChoice): Promise<AgentClient> {
    if (address !== undefined) return AgentClient.#ofAddress(address, token);
    const agents = await findAgents();
    const found =
      agent === undefined
        ? agents[0]
        : agents.find(
            ({ name, socket }) => [name, socket].includes(agent) || socket === socketOf(agent, dirname(socket)),
          );
    if (found) return AgentClient.ofSocket(found.socket);
    if (agent === undefined || agents.length === 0) {
      throw new AgentUnreachable(
        'no agent runs on this machine. Start one with `hearsay agent`, or name one with --http-addr',
      );
    }
    const others = agents.map(({ name }) => name).join(', ');
    throw new AgentUnreachable(`no agent named ${JSON.stringify(agent)} runs on this machine. There is: ${others}`);
  }

  static async #ofAddress(address: string, token: string | undefined): Promise<AgentClient> {
    if (/^unix:/i.test(address)) return AgentClient.ofSocket(address.replace(/^unix:(\/\/(?=\/))?/i, ''));
    const text = urlOf(address);
    if (!URL.canParse(text)) {
      throw new AgentUnreachable(`${JSON.stringify(address)} is not an agent address; expected one like 10.0.0.1:7380`);
    }
    const { protocol, hostname, port } = new URL(text);
    const host = hostname.replace(/^\[(.*)\]$/, '$1');
    return new AgentClient(text, { protocol, host, ...(port === '' ? {} : { port }) }, token);
  }

  /** The answer as JSON. */
  async json<T>(method: string, path: string, options: AskOptions = {}): Promise<T> {
    return JSON.parse(await this.text(method, path, options)) as T;
  }

  async text(method: string, path: string, options: AskOptions = {}): Promise<string> {
    return (await this.bytes(method, path, options)).toString();
  }

  async bytes(method: string, path: string, options: AskOptions = {}): Promise<Buffer> {
    return buffer(await this.#ask(method, path, options));
  }

  /** Reads a streaming answer line by line. Ends when the agent ends it, or when the signal aborts. */
  async *lines(method: string, path: string, options: AskOptions = {}): AsyncGenerator<string, void> {
    let rest = '';
    try {
      const response = await this.#ask(method, path, options);
      response.setEncoding('utf8');
      for await (const chunk of response) {
        const lines = (rest + (chunk as string)).split('\n');
        rest = lines.pop() as string;
        yield* lines;
      }
    } catch (error) {
      if (options.signal?.aborted) return;
      // The agent ended in the middle of a line.
      const hasGone = (error as NodeJS.ErrnoException).code === 'ECONNRESET';
      throw hasGone ? new AgentUnreachable(`the agent at ${this.at} has gone`) : error;
    }
    if (rest !== '') yield rest;
  }

  /**
   * Yields the current answer, and then a new one after each change, by means of Consul's blocking queries. Ends when
   * the signal aborts.
   */
  async *changes<T>(
    path: string,
    { query, signal }: Pick<AskOptions, 'query' | 'signal'> = {},
  ): AsyncGenerator<T, void> {
    let index: string | undefined;
    while (!signal?.aborted) {
      try {
        const response = await this.#ask('GET', path, { query: { ...query, index }, signal, answerMs: 0 });
        const answer = JSON.parse((await buffer(response)).toString()) as T;
        const next = response.headers['x-consul-index'] as string | undefined;
        if (next !== index) yield answer;
        index = next;
      } catch (error) {
        if (!signal?.aborted) throw error;
      }
    }
  }

  async #ask(method: string, path: string, options: AskOptions): Promise<IncomingMessage> {
    const response = await this.#send(method, path, options);
    const { statusCode = 0 } = response;
    if (statusCode < 400) return response;
    throw new AgentRefused(
      statusCode,
      (await buffer(response)).toString().trim() || `the agent answered ${statusCode}`,
    );
  }

  async #send(
    method: string,
    path: string,
    { query = {}, body, signal, answerMs = ANSWER_MS }: AskOptions,
  ): Promise<IncomingMessage> {
    const given = Object.entries(query).filter((pair): pair is [string, string] => pair[1] !== undefined);
    const search = given.length > 0 ? `?${new URLSearchParams(given)}` : '';
    const isTls = this.#where.protocol === 'https:';
    // TLS is rarely needed, and slow to load.
    const request = isTls ? (await import('node:https')).request : httpRequest;
    return new Promise((resolve, reject) => {
      const headers = {
        ...(this.#token === undefined ? {} : { authorization: `Bearer ${this.#token}` }),
        // Node does not send Content-Length for the body of a DELETE.
        ...(body === undefined ? {} : { 'content-length': Buffer.byteLength(body) }),
      };
      const options = { ...this.#where, method, path: `${path}${search}`, headers, signal };
      const sent = request({ ...options, ...(isTls && { checkServerIdentity: checkIdentity }) }, (response) => {
        sent.setTimeout(0);
        resolve(response);
      });
      sent.setTimeout(answerMs, () => sent.destroy(new Error(`no answer within ${answerMs / 1000} s`)));
      sent.on('error', (error: NodeJS.ErrnoException) => {
        reject(signal?.aborted ? error : this.#unreachable(error));
      });
      sent.end(body);
    });
  }

  #unreachable({ code, message }: NodeJS.ErrnoException): AgentUnreachable {
    const why =
      code === 'ECONNREFUSED' || code === 'ENOENT'
        ? 'nobody listens there'
        : code === 'EACCES'
          ? 'this user may not open it'
          : message;
    return new AgentUnreachable(`no agent answers at ${this.at}: ${why}`);
  }
}

/**
 * Converts an agent's address to a URL. In an address without a scheme, the host defaults to 127.0.0.1 and the port to
 * HTTP_PORT, as for --http.
 */
export function urlOf(address: string): string {
  if (/^https?:\/\//i.test(address)) return address;
  const parts = parseAddressParts(address);
  return `http://${parts ? formatHostPort(parts.host || '127.0.0.1', parts.port ?? HTTP_PORT) : address}`;
}

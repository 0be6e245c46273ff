import { type IncomingMessage, request } from 'node:http';
import { request as tlsRequest } from 'node:https';
import { connect, type Socket } from 'node:net';
import { connect as connectTls } from 'node:tls';
import { WebSocket } from 'ws';
import type { HttpServer } from '../../../src/agent/http/port.ts';

export interface Reply {
  readonly status: number;
  readonly headers: IncomingMessage['headers'];
  readonly text: string;
}

export interface Question {
  readonly method?: string;
  readonly headers?: Record<string, string>;
  readonly body?: string | Uint8Array;
  /** Over the unix socket instead of TCP. */
  readonly isLocal?: boolean;
}

/** The servers of the tests have certificates that nobody trusts. */
const TLS = { rejectUnauthorized: false };

function tcpAddress({ addresses }: HttpServer): URL {
  return new URL(addresses.find((address) => address.startsWith('http')) as string);
}

export function socketOf({ addresses }: HttpServer): string {
  return (addresses.find((address) => address.startsWith('unix:')) as string).slice('unix:'.length);
}

/** Asks the server something, on a connection of its own. */
export async function ask(server: HttpServer, path: string, question: Question = {}): Promise<Reply> {
  const response = await open(server, path, question);
  let text = '';
  for await (const piece of response.setEncoding('utf8')) text += piece;
  return { status: response.statusCode as number, headers: response.headers, text };
}

/** The same, with the body still to come. */
export function open(server: HttpServer, path: string, question: Question = {}): Promise<IncomingMessage> {
  const { method = 'GET', headers = {}, body, isLocal } = question;
  const { protocol, hostname, port } = tcpAddress(server);
  const where = isLocal ? { socketPath: socketOf(server) } : { ...TLS, host: hostname, port };
  const send = protocol === 'https:' && !isLocal ? tlsRequest : request;
  return new Promise((resolve, reject) => {
    send({ ...where, method, path, headers, agent: false }, resolve)
      .on('error', reject)
      .end(body);
  });
}

/** A connection that can say what no client says. */
export class RawClient {
  readonly socket: Socket;
  #received = '';
  #wake: () => void = () => undefined;

  private constructor(socket: Socket) {
    this.socket = socket;
    socket.on('data', (piece) => {
      this.#received += piece;
      this.#wake();
    });
    socket.on('error', () => undefined);
    socket.on('close', () => this.#wake());
  }

  static async connect(server: HttpServer): Promise<RawClient> {
    const { protocol, hostname, port } = tcpAddress(server);
    const isTls = protocol === 'https:';
    const client = new RawClient(isTls ? connectTls(Number(port), hostname, TLS) : connect(Number(port), hostname));
    // A server that has no place may close it before it is ready.
    await new Promise((resolve) => {
      client.socket.once(isTls ? 'secureConnect' : 'connect', resolve).once('close', resolve);
    });
    return client;
  }

  send(text: string): void {
    this.socket.write(text);
  }

  /** Resolves with what came until this text was in it, or until the server closed the connection. */
  async until(text: string): Promise<string> {
    while (!this.#received.includes(text) && !this.socket.destroyed) {
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
    }
    return this.#received;
  }

  /** Resolves with all that came when the server has closed the connection. */
  untilClosed(): Promise<string> {
    return this.until('\0never');
  }
}

/** A viewer: what it got so far, and a way to wait for more. */
export class TestViewer {
  readonly socket: WebSocket;
  readonly texts: string[] = [];
  closed: { code: number; reason: string } | undefined;
  #wake: () => void = () => undefined;

  private constructor(socket: WebSocket) {
    this.socket = socket;
    socket.on('message', (data) => {
      this.texts.push(String(data));
      this.#wake();
    });
    socket.on('close', (code, reason) => {
      this.closed = { code, reason: String(reason) };
      this.#wake();
    });
  }

  /** Rejects with the answer's status when the server refuses. */
  static connect(
    server: HttpServer,
    path: string,
    headers: Record<string, string> = {},
    protocols: string[] = [],
  ): Promise<TestViewer> {
    const { protocol, host } = tcpAddress(server);
    const socket = new WebSocket(`${protocol.replace('http', 'ws')}//${host}${path}`, protocols, { ...TLS, headers });
    const viewer = new TestViewer(socket);
    return new Promise((resolve, reject) => {
      socket.once('open', () => resolve(viewer));
      socket.once('error', reject);
      socket.once('unexpected-response', (_, response) => {
        socket.terminate();
        reject(new Error(`refused with ${response.statusCode}`));
      });
    });
  }

  async until(isDone: () => boolean): Promise<void> {
    while (!isDone()) {
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
    }
  }
}

/** Something that a test waits for, or lets others wait for. */
export class Signal<T> {
  readonly promise: Promise<T>;
  resolve: (value: T) => void = () => undefined;

  constructor() {
    this.promise = new Promise((resolve) => {
      this.resolve = resolve;
    });
  }
}

import type { RemoteInfo, Socket as UdpSocket } from 'node:dgram';
import { lookup } from 'node:dns/promises';
import { once } from 'node:events';
import { createServer, type Server, type Socket } from 'node:net';
import { formatHostPort } from '../../core/util/address.ts';
import { HearsayError } from '../../core/util/errors.ts';
import { DATAGRAM_BYTES, QUERY_BYTES_MAX } from './format.ts';
import { DNS_LIMITS } from './limits.ts';
import { UdpSockets } from './udp-sockets.ts';

/** Builds the answer to a query packet. Returns undefined when the packet must get no answer. */
export type Answer = (packet: Uint8Array, isStream: boolean, bytesMax?: number) => Buffer | undefined;

export interface DnsServerOptions {
  /** An IP, or a name such as localhost. */
  readonly host: string;
  /** The port to listen on; 0 = any free port. */
  readonly port: number;
  readonly answer: Answer;
  /** Called for programming errors and system errors. */
  readonly onFault: (error: unknown) => void;
}

/** The size of the length prefix that precedes each DNS message over TCP. */
const LENGTH_BYTES = 2;
/**
 * Number of attempts to bind with port 0. The system chooses the TCP port first, and another process may hold the same
 * port for UDP.
 */
const ATTEMPTS = 10;

const SECOND_MS = 1000;

/** Rate limit for UDP answers: the bytes that each address may still get in this second. */
export class DnsBudget {
  readonly #spent = new Map<string, number>();
  readonly #ownHost: string;
  #endsMs = 0;

  /** `ownHost`: the IP at which the server listens. */
  constructor(ownHost: string) {
    this.#ownHost = ownHost;
  }

  /** The longest answer that this address may get now. */
  bytesAllowed(host: string, nowMs: number): number {
    if (this.#isLocal(host)) return DATAGRAM_BYTES;
    if (nowMs >= this.#endsMs) {
      this.#spent.clear();
      this.#endsMs = nowMs + SECOND_MS;
    }
    const spent = this.#spent.get(host);
    if (spent === undefined && this.#spent.size >= DNS_LIMITS.addresses) return 0;
    // Allow a full-size answer or none. A client that got a shortened answer would conclude that the omitted instances
    // are gone.
    return (spent ?? 0) + DNS_LIMITS.remoteAnswerBytes <= DNS_LIMITS.bytesPerSecond ? DNS_LIMITS.remoteAnswerBytes : 0;
  }

  spend(host: string, bytes: number): void {
    const spent = this.#spent.get(host);
    if (this.#isLocal(host) || (spent === undefined && this.#spent.size >= DNS_LIMITS.addresses)) return;
    this.#spent.set(host, (spent ?? 0) + bytes);
  }

  /** An answer to these addresses never leaves the machine, so a spoofed source address harms nobody else. */
  #isLocal(host: string): boolean {
    return host === this.#ownHost || /^(::ffff:)?127\.|^::1$/.test(host);
  }
}

/** The sockets of the DNS server: UDP and TCP on the same port. */
export class DnsServer {
  /** The IP address that the server listens on. */
  readonly host: string;
  readonly port: number;
  readonly #udp: UdpSockets;
  readonly #tcp: Server;
  readonly #connections = new Set<Socket>();
  readonly #budget: DnsBudget;
  readonly #options: DnsServerOptions;

  private constructor(options: DnsServerOptions, host: string, tcp: Server, port: number) {
    this.#options = options;
    this.host = host;
    this.port = port;
    this.#budget = new DnsBudget(host);
    this.#udp = new UdpSockets(host, port, {
      onPacket: (...given) => this.#answerPacket(...given),
      onFault: options.onFault,
    });
    this.#tcp = tcp;
    tcp.on('error', options.onFault);
    tcp.on('connection', (connection) => this.#serve(connection));
    tcp.maxConnections = DNS_LIMITS.connections;
  }

  /** Rejects with ERR_BIND_FAILED. */
  static async listen(options: DnsServerOptions): Promise<DnsServer> {
    const { port } = options;
    const host = await lookup(options.host).then(
      ({ address }) => address,
      () => options.host,
    );
    for (let attempt = 1; ; attempt++) {
      const tcp = createServer();
      let server: DnsServer | undefined;
      try {
        tcp.listen(port, host);
        await once(tcp, 'listening');
        server = new DnsServer(options, host, tcp, (tcp.address() as { readonly port: number }).port);
        await server.#udp.open();
        return server;
      } catch (cause) {
        await server?.close();
        if (port === 0 && attempt < ATTEMPTS) continue;
        const message = `dns: cannot listen on ${formatHostPort(host, port)}: ${(cause as Error).message}`;
        throw new HearsayError('ERR_BIND_FAILED', message, { cause });
      }
    }
  }

  async close(): Promise<void> {
    this.#udp.close();
    this.#tcp.close();
    for (const connection of this.#connections) connection.destroy();
    await once(this.#tcp, 'close');
  }

  #answerPacket(packet: Buffer, { address, port }: RemoteInfo, udp: UdpSocket): void {
    // An answer cannot be sent to port 0.
    if (port === 0) return;
    const answer = this.#answer(packet, false, this.#budget.bytesAllowed(address, performance.now()));
    if (!answer) return;
    this.#budget.spend(address, answer.length);
    if (udp.getSendQueueSize() > DNS_LIMITS.unsentBytes) return;
    udp.send(answer, port, address, ignoreLoss);
  }

  #answer(packet: Uint8Array, isStream: boolean, bytesMax?: number): Buffer | undefined {
    try {
      return this.#options.answer(packet, isStream, bytesMax);
    } catch (error) {
      this.#options.onFault(error);
      return undefined;
    }
  }

  #serve(connection: Socket): void {
    this.#connections.add(connection);
    // The socket's own timeout would restart with each byte (RFC 7766, section 6.2.3).
    const idle = setTimeout(() => connection.destroy(), DNS_LIMITS.idleMs);
    connection.once('close', () => {
      clearTimeout(idle);
      this.#connections.delete(connection);
    });
    connection.on('error', () => connection.destroy());
    let received: Buffer = Buffer.alloc(0);
    const answerAll = (): void => {
      while (received.length >= LENGTH_BYTES) {
        const end = LENGTH_BYTES + received.readUInt16BE(0);
        if (received.length < end && end <= QUERY_BYTES_MAX) break;
        const answer = this.#answer(received.subarray(LENGTH_BYTES, end), true);
        received = received.subarray(end);
        if (!answer) {
          connection.destroy();
          return;
        }
        idle.refresh();
        const length = Buffer.alloc(LENGTH_BYTES);
        length.writeUInt16BE(answer.length);
        // Backpressure: stop reading from a client that does not read its answers.
        if (!connection.write(Buffer.concat([length, answer]))) {
          connection.pause();
          return;
        }
      }
      connection.resume();
    };
    connection.on('drain', answerAll);
    connection.on('data', (chunk: Buffer) => {
      received = received.length > 0 ? Buffer.concat([received, chunk]) : chunk;
      answerAll();
    });
  }
}

/** Ignores a failed send, because the client will ask again. */
function ignoreLoss(): void {}

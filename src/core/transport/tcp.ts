import { createServer, connect as netConnect, type Server, type Socket } from 'node:net';
import type { Readable } from 'node:stream';
import { type Address, formatAddress, formatIp, parseIp, plainIp, socketHost } from '../util/address.ts';
import { errorMessage } from '../util/error-message.ts';
import { HearsayError } from '../util/errors.ts';
import { duplicateDescriptor } from './native.ts';
import { bindError } from './packet-socket.ts';
import { release } from './release.ts';
import { STREAMS_ACCEPTED_MAX, StreamSlots } from './stream-slots.ts';
import type { StreamConnection, TransportHandlers, TransportStats } from './transport.ts';

/**
 * Maximum number of unsent bytes of one stream. Above this the other side is not reading, and the stream is
 * destroyed.
 */
const STREAM_UNSENT_BYTES_MAX = 64 * 1024 * 1024;

export interface TcpOptions {
  /** A stream on which no byte moves for this long fails with ERR_STREAM_TIMEOUT. Default 10,000. */
  readonly idleTimeoutMs?: number | undefined;
  /** Maximum number of streams that others can have open to us. Default STREAMS_ACCEPTED_MAX. */
  readonly streamsAcceptedMax?: number | undefined;
  /**
   * Maximum number of streams that one host may have open to us. A host is an IPv4 address, or all addresses that share
   * 64 bits of IPv6. Default STREAMS_PER_HOST_MAX, without a limit for loopback addresses, because whole clusters run
   * on one machine. A number given here applies to loopback addresses too.
   */
  readonly streamsPerHostMax?: number | undefined;
}

export type TcpStats = Pick<TransportStats, 'streamsOpened' | 'streamsAccepted' | 'streamsRefused'>;

export type TcpHandlers = Pick<TransportHandlers, 'stream' | 'isMember' | 'fault'>;

const IDLE_TIMEOUT_MS = 10_000;
/** The TCP keepalive delay, ms. A NAT forgets an idle connection after a minute or more, and notifies neither side. */
const KEEPALIVE_MS = 30_000;

/**
 * The time budget for reading streams in one pass of the event loop, ms. After it, timers and datagrams get their turn.
 */
export const READ_MS = 5;

/**
 * Limits how long all streams of an endpoint are read in one pass of the event loop. Node reads every socket
 * that has data before it runs a timer. So a hundred streams that send at the same moment could stop the
 * engine, although each of their messages is within its limits.
 *
 * When the time of a pass is used up, streams wait in a queue. TCP holds their senders back meanwhile.
 */
export class ReadPace {
  readonly #waiting: Readable[] = [];
  /** The stream that is being resumed from `#waiting` right now. Its next chunk bypasses the queue. */
  #called: Readable | undefined;
  #spentMs = 0;
  #isPlanned = false;

  /** Passes the data of a stream to `handler`, in its order. */
  read(stream: Readable, handler: (chunk: Buffer) => void): void {
    stream.on('data', (chunk: Buffer) => {
      this.#plan();
      if (stream !== this.#called && (this.#spentMs >= READ_MS || this.#waiting.length > 0)) {
        // Put the chunk back into the stream instead of holding it here. The stream then cannot report its end before
        // the chunk has been handled.
        stream.pause().unshift(chunk);
        this.#waiting.push(stream);
        return;
      }
      const beganMs = performance.now();
      handler(chunk);
      this.#spentMs += performance.now() - beganMs;
    });
  }

  #plan(): void {
    if (this.#isPlanned) return;
    this.#isPlanned = true;
    setImmediate(() => this.#beginPass());
  }

  #beginPass(): void {
    this.#isPlanned = false;
    this.#spentMs = 0;
    while (this.#waiting.length > 0 && this.#spentMs < READ_MS) {
      const stream = this.#waiting.shift() as Readable;
      this.#called = stream;
      stream.read();
      this.#called = undefined;
      stream.resume();
    }
  }
}

/**
 * Listens for streams and opens them. Half-open streams work: a side that has finished sending can still
 * read.
 */
export class TcpEndpoint {
  readonly stats: TcpStats = { streamsOpened: 0, streamsAccepted: 0, streamsRefused: 0 };
  readonly #handlers: TcpHandlers;
  readonly #idleTimeoutMs: number;
  readonly #slots: StreamSlots;
  readonly #server: Server;
  readonly #pace = new ReadPace();
  readonly #open = new Set<NetStream>();
  #closing: Promise<void> | undefined;
  #unrefed = false;

  constructor(handlers: TcpHandlers, options: TcpOptions = {}) {
    this.#handlers = handlers;
    this.#idleTimeoutMs = options.idleTimeoutMs ?? IDLE_TIMEOUT_MS;
    this.#slots = new StreamSlots(
      options.streamsAcceptedMax ?? STREAMS_ACCEPTED_MAX,
      options.streamsPerHostMax,
      handlers.isMember?.bind(handlers),
    );
    this.#server = createServer({ allowHalfOpen: true, noDelay: true }, (socket) => this.#accept(socket));
  }

  /** Binds the port. Rejects with ERR_BIND_FAILED. */
  listen(bind: Address): Promise<Address> {
    return new Promise((resolve, reject) => {
      const fail = (error: Error): void => reject(bindError('TCP', formatAddress(bind), error));
      this.#server.once('error', fail);
      this.#server.listen({ host: formatIp(bind.ip), port: bind.port, exclusive: true }, () => {
        this.#server.off('error', fail);
        this.#server.on('error', (error) => {
          // An error such as too many open files. The server continues to listen.
          if (this.#closing === undefined) this.#handlers.fault?.(error);
        });
        const bound = this.#server.address();
        resolve({ ip: bind.ip, port: bound !== null && typeof bound === 'object' ? bound.port : bind.port });
      });
    });
  }

  /** Rejects with ERR_STREAM_FAILED or ERR_STREAM_TIMEOUT. */
  connect(to: Address, timeoutMs: number, from?: Uint8Array): Promise<StreamConnection> {
    return new Promise((resolve, reject) => {
      if (this.#closing !== undefined) {
        reject(new HearsayError('ERR_STREAM_FAILED', 'the transport is closed'));
        return;
      }
      const failed = (cause: unknown): HearsayError =>
        new HearsayError('ERR_STREAM_FAILED', `cannot open a stream to ${formatAddress(to)}: ${errorMessage(cause)}`, {
          cause,
        });
      let socket: Socket;
      try {
        socket = netConnect({
          host: socketHost(to.ip),
          port: to.port,
          allowHalfOpen: true,
          noDelay: true,
          ...(from === undefined ? {} : { localAddress: formatIp(from) }),
        });
      } catch (error) {
        reject(failed(error));
        return;
      }
      const stream = new NetStream(socket, to, this.#idleTimeoutMs, this.#pace);
      this.#track(stream, socket);
      const timer = setTimeout(() => {
        reject(new HearsayError('ERR_STREAM_TIMEOUT', `no stream to ${formatAddress(to)} within ${timeoutMs} ms`));
        stream.destroy();
      }, timeoutMs);
      // If the socket closes after it has connected, this reject() has no effect. The stream then reports the error
      // itself.
      socket.once('close', () => {
        clearTimeout(timer);
        reject(failed(stream.error ?? new Error('closed')));
      });
      socket.once('connect', () => {
        clearTimeout(timer);
        this.stats.streamsOpened++;
        resolve(stream);
      });
    });
  }

  ref(): void {
    this.#unrefed = false;
    this.#server.ref();
    for (const stream of this.#open) stream.setRef(true);
  }

  unref(): void {
    this.#unrefed = true;
    this.#server.unref();
    for (const stream of this.#open) stream.setRef(false);
  }

  /** Stops listening and destroys all open streams. */
  close(): Promise<void> {
    this.#closing ??= new Promise((resolve) => {
      for (const stream of this.#open) stream.destroy();
      // The callback also runs, with an error, when the server was not listening.
      this.#server.close(() => resolve());
    });
    return this.#closing;
  }

  #accept(socket: Socket): void {
    socket.on('error', ignore);
    const remote = parseIp(socket.remoteAddress ?? '');
    const ip = remote && plainIp(remote);
    if (ip === undefined) {
      // The other side is gone already.
      socket.destroy();
      return;
    }
    const refuse = (): void => {
      this.stats.streamsRefused++;
      // Reset the connection instead of ending it, so that the other side knows at once that it was refused.
      socket.resetAndDestroy();
    };
    const occupant = {
      get isSilent(): boolean {
        return socket.bytesRead === 0;
      },
      destroy: refuse,
    };
    const leave = this.#closing === undefined ? this.#slots.open(ip, occupant) : undefined;
    if (leave === undefined) {
      refuse();
      return;
    }
    this.stats.streamsAccepted++;
    socket.once('close', leave);
    const stream = new NetStream(socket, { ip, port: socket.remotePort ?? 0 }, this.#idleTimeoutMs, this.#pace);
    stream.releaseSlot = leave;
    this.#track(stream, socket);
    this.#handlers.stream(stream);
  }

  #track(stream: NetStream, socket: Socket): void {
    this.#open.add(stream);
    if (this.#unrefed) stream.setRef(false);
    socket.once('close', () => this.#open.delete(stream));
  }
}

/**
 * A StreamConnection over a socket. Reading starts when onData() is called. Until then, TCP flow control holds the
 * other side back.
 */
class NetStream implements StreamConnection {
  readonly remote: Address;
  error: Error | undefined;
  /** Releases the stream's slot in StreamSlots. Only an accepted stream has a slot. */
  releaseSlot: (() => void) | undefined;
  readonly #socket: Socket;
  readonly #pace: ReadPace;
  #ended = false;
  #isPersistent = false;
  #onEnd: ((error: Error | undefined) => void) | undefined;

  constructor(socket: Socket, remote: Address, idleTimeoutMs: number, pace: ReadPace) {
    this.#socket = socket;
    this.#pace = pace;
    this.remote = remote;
    socket.on('error', (error) => {
      this.error ??= error;
    });
    socket.on('end', () => this.#finish());
    socket.on('close', () => {
      if (!this.#ended) this.error ??= new HearsayError('ERR_STREAM_FAILED', 'the stream was closed');
      this.#finish();
    });
    socket.setTimeout(idleTimeoutMs, () => {
      const text = `no byte from or to ${formatAddress(remote)} within ${idleTimeoutMs} ms`;
      this.error ??= new HearsayError('ERR_STREAM_TIMEOUT', text);
      socket.destroy();
    });
  }

  get isFlushed(): boolean {
    return this.#socket.writableLength === 0;
  }

  get localIp(): Uint8Array | undefined {
    return this.local?.ip;
  }

  get local(): Address | undefined {
    const ip = parseIp(this.#socket.localAddress ?? '');
    return ip && { ip: plainIp(ip), port: this.#socket.localPort ?? 0 };
  }

  onData(handler: (chunk: Uint8Array) => void): void {
    // Pass a plain Uint8Array, not a Buffer. A handler may call slice() to keep a copy of the bytes, and a Buffer's
    // slice() does not copy.
    this.#pace.read(this.#socket, (chunk) => {
      handler(new Uint8Array(chunk.buffer, chunk.byteOffset, chunk.length));
      if (this.#isPersistent) release(chunk);
    });
  }

  onEnd(handler: (error: Error | undefined) => void): void {
    if (!this.#ended) {
      this.#onEnd = handler;
      // A socket emits 'end' only after its data has been consumed, so resume it if it has no 'data' listener.
      if (this.#socket.listenerCount('data') === 0) this.#socket.resume();
      return;
    }
    queueMicrotask(() => handler(this.error));
  }

  write(bytes: Uint8Array, sent?: () => void): void {
    const socket = this.#socket;
    if (socket.destroyed || socket.writableEnded) return;
    if (socket.writableLength + bytes.length > STREAM_UNSENT_BYTES_MAX) {
      this.error ??= new HearsayError('ERR_STREAM_FAILED', `${formatAddress(this.remote)} does not read`);
      socket.destroy();
      return;
    }
    socket.write(bytes, (error) => {
      if (!error) sent?.();
    });
  }

  persist(): void {
    this.#isPersistent = true;
    this.#socket.setTimeout(0);
    this.#socket.setKeepAlive(true, KEEPALIVE_MS);
    this.releaseSlot?.();
  }

  detach(): number | undefined {
    const socket = this.#socket as Socket & { readonly _handle?: { readonly fd?: number } | null };
    // Do not detach while bytes wait in either direction, because they would be lost or overtaken.
    if (!this.isFlushed || socket.readableLength > 0 || socket.destroyed) return undefined;
    const fd = duplicateDescriptor(socket._handle?.fd ?? -1);
    // Use destroy(), because end() would shut the connection down for the duplicated descriptor too.
    if (fd !== undefined) socket.destroy();
    return fd;
  }

  end(): void {
    this.#socket.end();
  }

  destroy(): void {
    this.#socket.destroy();
  }

  setRef(on: boolean): void {
    if (on) this.#socket.ref();
    else this.#socket.unref();
  }

  #finish(): void {
    if (this.#ended) return;
    this.#ended = true;
    this.#onEnd?.(this.error);
  }
}

function ignore(): void {}

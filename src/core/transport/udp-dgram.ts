import { createSocket, type RemoteInfo, type Socket } from 'node:dgram';
import { type Address, formatAddress, formatIp, plainIp } from '../util/address.ts';
import { type HostCache, peerAddresses, peerHosts } from './address-cache.ts';
import {
  BROKEN_CODES,
  bindError,
  DATAGRAM_BYTES_MAX,
  newPacketStats,
  type PacketHandlers,
  type PacketSocket,
  Passes,
  SEND_QUEUE_BYTES_MAX,
  SOCKET_BUFFER_BYTES,
  TURN_BYTES,
  UNREACHABLE_CODES,
} from './packet-socket.ts';
import { procDrops } from './proc-drops.ts';

interface Waiting {
  readonly from: Address;
  readonly bytes: Uint8Array;
}

/** UDP through node:dgram. Runs everywhere, with one native call and one system call per datagram. */
export class DgramSocket implements PacketSocket {
  readonly kind = 'dgram';
  readonly stats = newPacketStats();
  readonly #passes = new Passes();
  readonly #bind: Address;
  readonly #handlers: PacketHandlers;
  readonly #hosts: HostCache;
  #socket: Socket;
  /** Received datagrams that are not delivered yet. */
  readonly #waiting: Waiting[] = [];
  #waitingBytes = 0;
  /**
   * The number of datagrams that were dropped because #waiting was full. That queue acts as an extension of the
   * socket's receive buffer, so they are reported as overflows of that buffer.
   */
  #overflowed = 0;
  #address: Address | undefined;
  #closing: Promise<void> | undefined;
  #closed = false;
  #isUnrefed = false;

  constructor(bind: Address, handlers: PacketHandlers) {
    this.#bind = bind;
    this.#handlers = handlers;
    this.#hosts = bind.ip.length === 16 ? peerHosts.v6 : peerHosts.v4;
    this.#socket = this.#create();
  }

  #create(): Socket {
    const isV6 = this.#bind.ip.length === 16;
    return createSocket({
      type: isV6 ? 'udp6' : 'udp4',
      // Hosts are always IP addresses, so skip the lookup. The default one would queue a resolver call for each
      // datagram.
      lookup: (host, _options, callback) => callback(null, host, isV6 ? 6 : 4),
    });
  }

  open(): Promise<Address> {
    // After a failed receive call, this runs again for the port that it had.
    const { ip, port } = this.#address ?? this.#bind;
    return new Promise((resolve, reject) => {
      const fail = (error: Error): void => {
        this.#closing = Promise.resolve();
        this.#closed = true;
        this.#socket.close();
        reject(bindError('UDP', formatAddress(this.#bind), error));
      };
      this.#socket.once('error', fail);
      // Without `exclusive` a worker of node:cluster would share the socket with the other workers, and get
      // only some of the packets.
      this.#socket.bind({ address: formatIp(ip), port, exclusive: true }, () => {
        this.#socket.off('error', fail);
        this.#socket.on('error', (error: NodeJS.ErrnoException) => this.#handleError(error));
        this.#socket.on('message', (bytes, info) => this.#handleMessage(bytes, info));
        growBuffer((bytes) => this.#socket.setRecvBufferSize(bytes));
        growBuffer((bytes) => this.#socket.setSendBufferSize(bytes));
        this.#address = { ip, port: this.#socket.address().port };
        resolve(this.#address);
      });
    });
  }

  send(to: Address, bytes: Uint8Array): void {
    if (this.#closing !== undefined) return;
    const knownForm = plainIp(to.ip).length === 4 || (to.ip.length === 16 && this.#bind.ip.length === 16);
    // Deno has no getSendQueueSize().
    const queuedBytes = this.#socket.getSendQueueSize?.() ?? 0;
    if (!knownForm || bytes.length > DATAGRAM_BYTES_MAX || queuedBytes + bytes.length > SEND_QUEUE_BYTES_MAX) {
      this.stats.packetsDropped++;
      return;
    }
    try {
      // Copy the datagram, because the system may send it after the caller has reused the memory.
      const copy = Buffer.from(bytes);
      this.#socket.send(copy, 0, copy.length, to.port, this.#hosts.host(to.ip), (error) => {
        if (error === null || error === undefined) {
          this.stats.packetsSent++;
          this.stats.bytesSent += copy.length;
        } else this.#handleSendError(to, error as NodeJS.ErrnoException);
      });
    } catch {
      // send() throws for port 0, or for an address of another family.
      this.stats.packetsDropped++;
    }
  }

  flush(): void {}

  kernelDrops(): number {
    return this.#address === undefined || this.#closing !== undefined ? 0 : procDrops(this.#address) + this.#overflowed;
  }

  ref(): void {
    this.#isUnrefed = false;
    if (!this.#closed) this.#socket.ref();
  }

  unref(): void {
    this.#isUnrefed = true;
    if (!this.#closed) this.#socket.unref();
  }

  close(): Promise<void> {
    this.#closing ??= new Promise((resolve) => {
      this.#socket.close(() => {
        this.#closed = true;
        resolve();
      });
    });
    return this.#closing;
  }

  #handleMessage(bytes: Uint8Array, info: RemoteInfo): void {
    if (this.#closing !== undefined) return;
    const from = peerAddresses.fromText(info.address, info.port);
    if (from === undefined) return;
    if (this.#waitingBytes + bytes.length > SOCKET_BUFFER_BYTES) {
      this.#overflowed++;
      return;
    }
    this.#waitingBytes += bytes.length;
    // Deliver with setImmediate(), so that libuv first reads the pending datagrams of all sockets.
    if (this.#waiting.push({ from, bytes }) === 1) setImmediate(() => this.#deliver());
  }

  /**
   * Delivers the queued datagrams in groups of about TURN_BYTES, and calls turn() after each group. When the pass is over it
   * yields to the event loop, and continues later.
   */
  #deliver(): void {
    const endMs = this.#passes.begin();
    let done = 0;
    do {
      for (let turnBytes = 0; turnBytes < TURN_BYTES && done < this.#waiting.length; ) {
        if (this.#closing !== undefined) return;
        const { from, bytes } = this.#waiting[done++] as Waiting;
        turnBytes += bytes.length;
        this.stats.packetsReceived++;
        this.stats.bytesReceived += bytes.length;
        // Pass a plain Uint8Array, not a Buffer. A handler may call slice() to keep a copy of the bytes, and a Buffer's
        // slice() does not copy.
        this.#handlers.packet(from, new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.length), undefined);
      }
      if (this.#closing === undefined) this.#handlers.turn();
    } while (done < this.#waiting.length && performance.now() < endMs);
    for (const { bytes } of this.#waiting.splice(0, done)) this.#waitingBytes -= bytes.length;
    if (this.#waiting.length === 0) return;
    this.#passes.interrupt();
    setImmediate(() => this.#deliver());
  }

  #handleSendError(to: Address, error: NodeJS.ErrnoException): void {
    this.stats.packetsDropped++;
    if (this.#closing === undefined && UNREACHABLE_CODES.has(error.code ?? '')) this.#handlers.unreachable?.(to);
  }

  #handleError(error: NodeJS.ErrnoException): void {
    // Windows reports an ICMP "port unreachable" as a failed receive call. The socket still works.
    if (this.#closing !== undefined || UNREACHABLE_CODES.has(error.code ?? '')) return;
    if (BROKEN_CODES.has(error.code ?? '')) {
      this.#handlers.error(error);
      return;
    }
    // On Windows, libuv stops reading from the socket after any other error.
    this.#socket.close();
    this.#socket = this.#create();
    if (this.#isUnrefed) this.#socket.unref();
    this.open().catch((failure: Error) => this.#handlers.error(failure));
    this.#handlers.fault?.(error);
  }
}

function growBuffer(set: (bytes: number) => void): void {
  for (let bytes = SOCKET_BUFFER_BYTES; bytes >= 65536; bytes >>= 1) {
    try {
      set(bytes);
      return;
    } catch {
      // The system has refused this buffer size. The next iteration tries half of it.
    }
  }
}

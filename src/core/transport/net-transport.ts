import type { MemberTable } from '../kernels/contract.ts';
import type { Address } from '../util/address.ts';
import { HearsayError } from '../util/errors.ts';
import { AS_IS, choice, type Forms, MS, NUMBER, readOptions } from '../util/options.ts';
import { type Heartbeats, pollByTimer } from './heartbeat-timer.ts';
import type { LeaseOffload } from './lease-offload.ts';
import { type NativeUdpConstructor, nativeUdp } from './native.ts';
import { newPacketStats, type PacketHandlers, type PacketSocket, type PacketStats } from './packet-socket.ts';
import { TcpEndpoint, type TcpOptions } from './tcp.ts';
import type { StreamConnection, Transport, TransportHandlers, TransportStats } from './transport.ts';
import { BatchedSocket, type FollowSeal } from './udp-batched.ts';
import { DgramSocket } from './udp-dgram.ts';

/** The interval between two searches for overdue heartbeats, ms. It is well below a heartbeat's grace period. */
const SEARCH_MS = 10;
/** A table is read at least this often, because its member may have changed the schedule, ms. */
const READ_MS_MAX = 250;

type Sender = Pick<PacketSocket, 'send' | 'flush'>;

interface Member {
  readonly heartbeats: Heartbeats;
  /** When to look at its table again, by the thread's clock. */
  dueMs: number;
}

/**
 * Keeps heartbeats punctual when many inline members share a thread. An update wakes all of them in one iteration of the
 * event loop, in which no timer fires. If their heartbeats waited for its end, all their neighbours would start probes,
 * and make the next iteration longer still. A blocked thread runs no turns, so it still falls silent.
 */
export class ThreadHeartbeats {
  readonly #members = new Map<Sender, Member>();
  readonly #now: () => number;
  #searchMs = 0;

  constructor(now: () => number) {
    this.#now = now;
  }

  add(socket: Sender, heartbeats: Heartbeats): void {
    this.#members.set(socket, { heartbeats, dueMs: 0 });
  }

  delete(socket: Sender): void {
    this.#members.delete(socket);
  }

  /** Call this after each turn of any member, and after other long work for one. */
  sendOverdue(): void {
    if (this.#members.size < 2) return;
    const nowMs = this.#now();
    if (nowMs < this.#searchMs) return;
    this.#searchMs = nowMs + SEARCH_MS;
    this.#members.forEach((member, socket) => {
      if (nowMs < member.dueMs) return;
      const tableMs = member.heartbeats.now();
      const nextMs = member.heartbeats.board.sendDue(tableMs, (_, to, packet) => {
        socket.send(to, packet);
        socket.flush();
      });
      member.dueMs = nowMs + Math.min(nextMs - tableMs, READ_MS_MAX);
    });
  }
}

const threadHeartbeats = new ThreadHeartbeats(() => performance.now());

/**
 * With port 0, we bind a free TCP port, and then try the same number for UDP. If that number is taken, we start over,
 * for at most this many attempts.
 */
const PORT_ATTEMPTS = 10;

/** Options of a NetTransport. */
export interface NetTransportOptions extends TcpOptions {
  /** Address to bind; port 0 chooses a free port. The IP has 4 or 16 bytes. */
  readonly bind: Address;
  /**
   * 'auto' (default) uses the batched socket when it is available. 'batched' throws ERR_BACKEND_UNAVAILABLE
   * when it is not.
   */
  readonly udp?: 'auto' | 'dgram' | 'batched' | undefined;
  /**
   * The socket class of the addon. An explicit undefined means that there is none. If the option is absent, the class
   * is looked up in the addon.
   */
  readonly native?: NativeUdpConstructor | undefined;
}

const OPTIONS: Forms<NetTransportOptions> = {
  bind: AS_IS,
  udp: choice(['auto', 'dgram', 'batched']),
  native: AS_IS,
  idleTimeoutMs: MS,
  streamsAcceptedMax: NUMBER,
  streamsPerHostMax: NUMBER,
};

/** UDP for packets and TCP for streams, on one port. */
export class NetTransport implements Transport {
  /** The UDP socket that is in use. */
  readonly udp: 'dgram' | 'batched';
  readonly #options: NetTransportOptions;
  readonly #native: NativeUdpConstructor | undefined;
  #packets: PacketSocket | undefined;
  #streams: TcpEndpoint | undefined;
  #address: Address | undefined;
  #unrefed = false;
  /** The heartbeat table, if a JavaScript timer has to drive it. That is the case only with node:dgram. */
  #heartbeats: Heartbeats | undefined;
  #stopHeartbeats: (() => void) | undefined;
  #closing: Promise<void> | undefined;
  readonly #noPackets: PacketStats = newPacketStats();

  /** Checks the options. No socket is bound yet. */
  constructor(given: NetTransportOptions) {
    const options = readOptions('NetTransport', given, OPTIONS);
    this.#options = options;
    this.#native = options.udp === 'dgram' ? undefined : 'native' in options ? options.native : nativeUdp();
    if (options.udp === 'batched' && this.#native === undefined) {
      throw new HearsayError(
        'ERR_BACKEND_UNAVAILABLE',
        "udp: 'batched' needs Node.js on Linux, the addon, and a HEARSAY_BACKEND other than js; use 'auto' or 'dgram'",
      );
    }
    this.udp = this.#native === undefined ? 'dgram' : 'batched';
  }

  /** The bound address. Throws before start() has resolved. */
  get address(): Address {
    if (this.#address === undefined)
      throw new HearsayError('ERR_ARGUMENT_INVALID', 'address: the transport has not started');
    return this.#address;
  }

  get stats(): TransportStats {
    const packets = this.#packets?.stats ?? this.#noPackets;
    const streams = this.#streams?.stats ?? { streamsOpened: 0, streamsAccepted: 0, streamsRefused: 0 };
    return { ...packets, packetsOverflowed: this.#packets?.kernelDrops() ?? 0, ...streams };
  }

  async start(handlers: TransportHandlers): Promise<Address> {
    const wanted = this.#options.bind;
    for (let attempt = 1; ; attempt++) {
      let isBound = false;
      const streams = new TcpEndpoint(
        {
          // No handler may be called before start() resolves. So refuse streams that arrive before the UDP socket is
          // bound, as if we were not running yet.
          stream: (connection) => (isBound ? handlers.stream(connection) : connection.destroy()),
          fault: (error) => handlers.fault?.(error),
          ...(handlers.isMember && { isMember: (ip) => isBound && handlers.isMember?.(ip) === true }),
        },
        this.#options,
      );
      const bound = await streams.listen(wanted);
      const packets = this.#newPacketSocket(bound, handlers);
      try {
        this.#address = await packets.open();
        isBound = true;
      } catch (error) {
        await streams.close();
        if (wanted.port !== 0 || attempt >= PORT_ATTEMPTS) throw error;
        continue;
      }
      this.#streams = streams;
      this.#packets = packets;
      if (this.#unrefed) this.unref();
      return this.#address;
    }
  }

  /** @internal */
  get leaseOffload(): LeaseOffload | undefined {
    return this.#packets instanceof BatchedSocket ? this.#packets.leaseOffload : undefined;
  }

  send(to: Address, bytes: Uint8Array): void {
    this.#packets?.send(to, bytes);
  }

  /**
   * From now on sends and consumes the heartbeats of this heartbeat table, which has one row. The addon's socket also
   * handles common datagrams on the fast path. Call this after start().
   * @internal
   */
  keepHeartbeats(
    heartbeats: Heartbeats,
    fastPath?: { readonly table: MemberTable; readonly followSeal: FollowSeal },
  ): void {
    if (this.#packets && !this.#closing) threadHeartbeats.add(this.#packets, heartbeats);
    if (this.#packets instanceof BatchedSocket) {
      this.#packets.keepHeartbeats(heartbeats);
      if (fastPath) this.#packets.useFastPath(0, fastPath.table, fastPath.followSeal);
      return;
    }
    this.#heartbeats = heartbeats;
    this.#stopHeartbeats = pollByTimer(heartbeats, (_, to, packet) => this.send(to, packet));
  }

  flush(): void {
    this.#packets?.flush();
    threadHeartbeats.sendOverdue();
  }

  connect(to: Address, timeoutMs: number): Promise<StreamConnection> {
    if (this.#streams === undefined) {
      return Promise.reject(new HearsayError('ERR_STREAM_FAILED', 'the transport has not started'));
    }
    return this.#streams.connect(to, timeoutMs);
  }

  /** Allows the process to end while the sockets are open. */
  unref(): void {
    this.#unrefed = true;
    this.#packets?.unref();
    this.#streams?.unref();
  }

  /** Undoes unref(): the sockets keep the process alive again. */
  ref(): void {
    this.#unrefed = false;
    this.#packets?.ref();
    this.#streams?.ref();
  }

  close(): Promise<void> {
    this.#stopHeartbeats?.();
    if (this.#packets) threadHeartbeats.delete(this.#packets);
    this.#closing ??= Promise.all([this.#packets?.close(), this.#streams?.close()]).then(() => undefined);
    return this.#closing;
  }

  #newPacketSocket(bind: Address, handlers: TransportHandlers): PacketSocket {
    const forward: PacketHandlers = {
      packet: (from, bytes, _, content) => {
        if (this.#heartbeats?.board.take(0, this.#heartbeats.now(), from, bytes)) return;
        if (content && handlers.openedPacket) handlers.openedPacket(from, bytes, content);
        else handlers.packet(from, bytes);
      },
      turn: () => handlers.turn(),
      error: (error) => handlers.error(error),
      fault: (error) => handlers.fault?.(error),
      unreachable: (to) => handlers.unreachable?.(to),
    };
    return this.#native === undefined ? new DgramSocket(bind, forward) : new BatchedSocket(bind, forward, this.#native);
  }
}

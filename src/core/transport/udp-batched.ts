import type { MemberTable } from '../kernels/contract.ts';
import { lend } from '../kernels/native.ts';
import { type Address, formatAddress } from '../util/address.ts';
import { peerAddresses, v4Word } from './address-cache.ts';
import type { Heartbeats } from './heartbeat-timer.ts';
import type { LeaseOffload } from './lease-offload.ts';
import type { NativeUdpConstructor, NativeUdpSocket } from './native.ts';
import {
  bindError,
  DATAGRAM_BYTES_MAX,
  newPacketStats,
  type PacketHandlers,
  type PacketSocket,
  type PacketStats,
  Passes,
  SOCKET_BUFFER_BYTES,
  TURN_BYTES,
} from './packet-socket.ts';
import { BATCH_PACKETS, DESCRIPTOR, DESCRIPTOR_FLAG, DESCRIPTORS_BYTES, SLOT_BYTES } from './udp-layout.ts';

const EVENT = { readable: 1, writable: 2, refusals: 8, closed: 16, broken: 32, alarm: 64, updates: 128 } as const;
/** Initial size for data in the send buffer. It grows when a batch needs more. */
const SEND_BYTES_MIN = 16 * 1024;

/**
 * Memory for one batch of received datagrams: 4 MiB of address space, of which only touched pages use memory. Each
 * datagram has a slot that fits the largest possible one, but most datagrams touch only one page of it.
 */
class PacketRing {
  readonly bytes = new Uint8Array(DESCRIPTORS_BYTES + BATCH_PACKETS * SLOT_BYTES);
  readonly view = new DataView(this.bytes.buffer);
}

/**
 * The receive ring that all sockets of this thread use, one at a time. A socket that has to pause in the middle of a
 * batch keeps the ring for itself, and the next socket allocates a new one.
 */
let threadRing: PacketRing | undefined;
/** The destination address of the current packet. */
const localIp = new Uint8Array(4);

/** Subscribes to the encryption keys: calls `use` now and at each change. Returns a function that unsubscribes. */
export type FollowSeal = (use: NativeUdpSocket['useSeal']) => (() => void) | undefined;

/**
 * UDP through the addon: up to 64 datagrams per native call and system call, in both directions. Linux only.
 */
export class BatchedSocket implements PacketSocket {
  readonly kind = 'batched';
  readonly #stats = newPacketStats();
  readonly #passes = new Passes();
  readonly #bind: Address;
  readonly #handlers: PacketHandlers;
  readonly #native: NativeUdpConstructor;
  readonly #bufferBytes: number;
  readonly #passPackets: number;
  #socket: NativeUdpSocket | undefined;
  #heartbeats: Heartbeats | undefined;
  #hasEnvelope = false;
  #stopFollowingKeys: (() => void) | undefined;
  #isAlarmPlanned = false;
  #ring: PacketRing | undefined;
  /** Number of datagrams in the ring, and how many of them were delivered. */
  #received = 0;
  #delivered = 0;
  /** Datagrams that wait for flush(): first the descriptors, then the bytes. */
  #out: Uint8Array;
  #outView: DataView;
  #outCount = 0;
  #outTop = DESCRIPTORS_BYTES;
  /** True when the system's buffer is full. The event loop will report when sending is possible again. */
  #blocked = false;
  #closing: Promise<void> | undefined;
  #resolveClosed: (() => void) | undefined;

  /**
   * A socket that serves many nodes needs larger system buffers, which `bufferBytes` sets. `passPackets` is the minimum
   * number of waiting datagrams that the socket delivers before it lets timers run.
   */
  constructor(
    bind: Address,
    handlers: PacketHandlers,
    native: NativeUdpConstructor,
    { bufferBytes = SOCKET_BUFFER_BYTES, passPackets = 0 } = {},
  ) {
    this.#bind = bind;
    this.#bufferBytes = bufferBytes;
    this.#passPackets = passPackets;
    this.#handlers = handlers;
    this.#native = native;
    // Not in initializers, for which V8 would compile constants, and discard that code when the buffer first grows.
    this.#out = new Uint8Array(DESCRIPTORS_BYTES + SEND_BYTES_MIN);
    this.#outView = new DataView(this.#out.buffer);
  }

  open(): Promise<Address> {
    const { ip, port } = this.#bind;
    try {
      const socket = new this.#native(ip, port, this.#bufferBytes, (bits) => this.#handleEvents(bits));
      this.#socket = socket;
      return Promise.resolve({ ip, port: socket.port() });
    } catch (error) {
      this.#closing = Promise.resolve();
      return Promise.reject(bindError('UDP', formatAddress(this.#bind), error));
    }
  }

  get stats(): PacketStats {
    this.#heartbeats?.board.moveCounters(this.#stats);
    return this.#stats;
  }

  /** True while the rest of a batch waits for the next delivery pass. The socket is not read meanwhile. */
  get hasUndelivered(): boolean {
    return this.#delivered < this.#received;
  }

  /** Available after useFastPath(). */
  get leaseOffload(): LeaseOffload | undefined {
    return this.#hasEnvelope ? this.#socket : undefined;
  }

  /** From now on the addon runs this heartbeat table. Call this after open(). */
  keepHeartbeats(heartbeats: Heartbeats): void {
    const heartbeatTable = heartbeats.board;
    const { rows, packetBytes, firstIp } = heartbeatTable.shape;
    this.#heartbeats = heartbeats;
    this.#socket?.keepHeartbeats(lend(heartbeatTable.memory.buffer as ArrayBuffer), rows, packetBytes, firstIp);
    heartbeatTable.onEarlier = () => this.#socket?.planHeartbeats();
  }

  /**
   * Turns on the fast path for this row of the heartbeat table: the addon then applies common datagrams directly to the
   * member table. Does nothing unless the member table is native. Call this after keepHeartbeats(). All rows must have
   * the same label and keys, which `followSeal` supplies.
   */
  useFastPath(row: number, { handle }: MemberTable, followSeal: FollowSeal): void {
    if (handle === undefined) return;
    this.#socket?.useTable(row, handle);
    if (this.#hasEnvelope) return;
    this.#hasEnvelope = true;
    this.#socket?.keepProbes(lend((this.#heartbeats as Heartbeats).board.shareProbes().buffer as ArrayBuffer));
    this.#stopFollowingKeys = followSeal((cipher, header, label, nonces) => {
      lend(nonces.buffer as ArrayBuffer);
      this.#socket?.useSeal(cipher, header, label, nonces);
    });
  }

  send(to: Address, bytes: Uint8Array, sourceIp?: Uint8Array): void {
    if (this.#closing !== undefined || this.#socket === undefined) return;
    if (bytes.length > DATAGRAM_BYTES_MAX || to.port < 1 || to.port > 65535) {
      this.#stats.packetsDropped++;
      return;
    }
    if (this.#outCount === BATCH_PACKETS) {
      this.flush();
      if (this.#outCount === BATCH_PACKETS) {
        this.#stats.packetsDropped++;
        return;
      }
    }
    if (this.#outTop + bytes.length > this.#out.length) this.#growOut(this.#outTop + bytes.length);
    const at = this.#outCount * DESCRIPTOR.stride;
    const view = this.#outView;
    view.setUint32(at + DESCRIPTOR.offset, this.#outTop, true);
    view.setUint32(at + DESCRIPTOR.length, bytes.length, true);
    view.setUint16(at + DESCRIPTOR.peerPort, to.port, true);
    view.setUint8(at + DESCRIPTOR.peerIpLength, to.ip.length);
    // Write an IPv4 address as one word, because set() is slower for four bytes.
    if (to.ip.length === 4) view.setInt32(at + DESCRIPTOR.peerIp, v4Word(to.ip, 0));
    else this.#out.set(to.ip, at + DESCRIPTOR.peerIp);
    view.setInt32(at + DESCRIPTOR.localIp, sourceIp?.length === 4 ? v4Word(sourceIp, 0) : 0);
    this.#out.set(bytes, this.#outTop);
    this.#outTop += bytes.length;
    this.#outCount++;
  }

  flush(): void {
    const socket = this.#socket;
    if (this.#outCount === 0 || this.#blocked || socket === undefined || this.#closing !== undefined) return;
    const answer = socket.send(this.#out, this.#outCount);
    const taken = answer % 65536;
    const failed = Math.floor(answer / 65536);
    this.#stats.packetsSent += taken - failed;
    this.#stats.packetsDropped += failed;
    for (let i = 0; i < taken; i++) {
      const at = i * DESCRIPTOR.stride;
      if (failed === 0 || this.#outView.getInt32(at + DESCRIPTOR.result, true) === 0) {
        this.#stats.bytesSent += this.#outView.getUint32(at + DESCRIPTOR.length, true);
      }
    }
    const refused = failed === 0 ? [] : this.#refusedReceivers(taken);
    this.#keepRest(taken);
    if (this.#outCount > 0) {
      this.#blocked = true;
      socket.watch(1);
    }
    // Call the handlers last, when the send buffer is consistent again, because a handler may send more datagrams.
    for (const to of refused) this.#handlers.unreachable?.(to);
  }

  kernelDrops(): number {
    return this.#socket?.kernelDrops() ?? 0;
  }

  ref(): void {
    this.#socket?.ref();
  }

  unref(): void {
    this.#socket?.unref();
  }

  close(): Promise<void> {
    if (this.#closing !== undefined) return this.#closing;
    this.flush();
    this.#stopFollowingKeys?.();
    const socket = this.#socket;
    this.#closing =
      socket === undefined
        ? Promise.resolve()
        : new Promise((resolve) => {
            this.#resolveClosed = resolve;
            // Keep the process alive until the socket has reported that it is closed.
            socket.ref();
            socket.close();
          });
    return this.#closing;
  }

  #handleEvents(bits: number): void {
    if ((bits & EVENT.closed) !== 0) {
      this.#socket = undefined;
      this.#resolveClosed?.();
      return;
    }
    if (this.#closing !== undefined) return;
    if ((bits & EVENT.broken) !== 0) {
      this.#handlers.error(new Error('the UDP socket cannot be polled any more'));
      return;
    }
    if ((bits & EVENT.alarm) !== 0) this.#planAlarm();
    if ((bits & EVENT.updates) !== 0) this.#handlers.turn();
    if ((bits & EVENT.refusals) !== 0) this.#drainRefusals();
    if ((bits & EVENT.writable) !== 0 && this.#blocked) {
      this.#blocked = false;
      this.flush();
      if (!this.#blocked) this.#socket?.watch(0);
    }
    // Do not read while the rest of a batch waits for the next delivery pass.
    if ((bits & EVENT.readable) !== 0 && !this.hasUndelivered) this.#drain(true);
  }

  /**
   * Schedules the heartbeat table's alarm outside libuv's timer phase. In Node 20, libuv stays in that phase as long as
   * any timer is due, and reads no sockets meanwhile. Under overload, another timer is always due by the time a turn of
   * the engine ends. So an alarm that ran as a timer would keep all sockets from being read.
   */
  #planAlarm(): void {
    if (this.#isAlarmPlanned) return;
    this.#isAlarmPlanned = true;
    setImmediate(() => {
      this.#isAlarmPlanned = false;
      if (this.#closing === undefined) this.#heartbeats?.alarm();
    });
  }

  /**
   * Delivers the received datagrams in turns. It stops when none are left, or when the pass is over and at least
   * `passPackets` were delivered. `isPolled` is true when the event loop has just reported the socket.
   */
  #drain(isPolled: boolean): void {
    const endMs = this.#passes.begin();
    let left = this.#passPackets;
    while (this.#closing === undefined) {
      if (this.#delivered === this.#received && !this.#receive()) return;
      left -= this.#deliverTurn();
      if (this.#closing !== undefined) return;
      this.#handlers.turn();
      const isBatchDone = this.#delivered === this.#received;
      if (isBatchDone && this.#received < BATCH_PACKETS) return;
      if (left > 0 || performance.now() < endMs) continue;
      // The time for this pass is over. The event loop will report datagrams that are still in the socket, but not
      // those that we have already read into the ring. So schedule the delivery of those ourselves.
      this.#passes.interrupt();
      if (!isBatchDone) this.#keepRing(isPolled);
      return;
    }
  }

  #keepRing(isPolled: boolean): void {
    if (threadRing === this.#ring) threadRing = undefined;
    const next = (): void => {
      if (this.hasUndelivered) this.#drain(false);
    };
    // Timers must run between two passes. When we are in the poll phase (`isPolled`), an immediate would run before the
    // next timers. So in that case, wait for a second immediate.
    setImmediate(isPolled ? () => setImmediate(next) : next);
  }

  /** Receives the next batch. Returns false when there is none. */
  #receive(): boolean {
    threadRing ??= this.#ring ?? new PacketRing();
    this.#ring = threadRing;
    const count = (this.#socket as NativeUdpSocket).receive(this.#ring.bytes);
    this.#delivered = 0;
    this.#received = Math.max(0, count);
    if (count < 0) this.#handlers.error(new Error(`receiving failed: errno ${-count}`));
    return count > 0;
  }

  /** Delivers the datagrams of one turn, and returns their number. */
  #deliverTurn(): number {
    const first = this.#delivered;
    const ring = this.#ring as PacketRing;
    for (let bytes = 0; bytes < TURN_BYTES && this.#delivered < this.#received && this.#closing === undefined; ) {
      bytes += this.#deliver(ring, this.#delivered++ * DESCRIPTOR.stride);
    }
    return this.#delivered - first;
  }

  /** Delivers one datagram and returns its length. */
  #deliver({ bytes, view }: PacketRing, at: number): number {
    const flags = view.getUint8(at + DESCRIPTOR.flags);
    if ((flags & DESCRIPTOR_FLAG.updates) !== 0) this.#handlers.updates?.(localIpAt(bytes, at, flags));
    if ((flags & DESCRIPTOR_FLAG.taken) !== 0) return 0;
    const offset = view.getUint32(at + DESCRIPTOR.offset, true);
    const length = view.getUint32(at + DESCRIPTOR.length, true);
    this.#stats.packetsReceived++;
    this.#stats.bytesReceived += length;
    const from = peerAt(bytes, view, at);
    if (from === undefined) return length;
    const end = offset + length;
    const isOpened = (flags & DESCRIPTOR_FLAG.opened) !== 0;
    const content = isOpened ? bytes.subarray(end, end + view.getUint32(at + DESCRIPTOR.result, true)) : undefined;
    this.#handlers.packet(from, bytes.subarray(offset, end), localIpAt(bytes, at, flags), content);
    return length;
  }

  #drainRefusals(): void {
    threadRing ??= new PacketRing();
    const { bytes, view } = threadRing;
    const count = (this.#socket as NativeUdpSocket).errors(bytes);
    const refused: Address[] = [];
    for (let i = 0; i < count; i++) {
      const to = peerAt(bytes, view, i * DESCRIPTOR.stride);
      if (to !== undefined) refused.push(to);
    }
    for (const to of refused) this.#handlers.unreachable?.(to);
  }

  #refusedReceivers(taken: number): Address[] {
    const refused: Address[] = [];
    for (let i = 0; i < taken; i++) {
      const at = i * DESCRIPTOR.stride;
      const failed = this.#outView.getInt32(at + DESCRIPTOR.result, true) < 0;
      const byReceiver = (this.#outView.getUint8(at + DESCRIPTOR.flags) & DESCRIPTOR_FLAG.unreachable) !== 0;
      const to = failed && byReceiver ? peerAt(this.#out, this.#outView, at) : undefined;
      if (to !== undefined) refused.push(to);
    }
    return refused;
  }

  /** Moves the descriptors and bytes of the datagrams that the system did not take to the front of the send buffer. */
  #keepRest(taken: number): void {
    const rest = this.#outCount - taken;
    this.#outCount = rest;
    if (rest === 0) {
      this.#outTop = DESCRIPTORS_BYTES;
      return;
    }
    this.#out.copyWithin(0, taken * DESCRIPTOR.stride, (taken + rest) * DESCRIPTOR.stride);
    const shift = this.#outView.getUint32(DESCRIPTOR.offset, true) - DESCRIPTORS_BYTES;
    this.#out.copyWithin(DESCRIPTORS_BYTES, DESCRIPTORS_BYTES + shift, this.#outTop);
    this.#outTop -= shift;
    for (let i = 0; i < rest; i++) {
      const at = i * DESCRIPTOR.stride + DESCRIPTOR.offset;
      this.#outView.setUint32(at, this.#outView.getUint32(at, true) - shift, true);
    }
  }

  #growOut(needed: number): void {
    // Growth is bounded: `needed` is at most one batch of the largest datagrams, about 4 MiB, and doubling can at most
    // double that.
    let length = this.#out.length;
    while (length < needed) length *= 2;
    const bigger = new Uint8Array(length);
    bigger.set(this.#out.subarray(0, this.#outTop));
    this.#out = bigger;
    this.#outView = new DataView(bigger.buffer);
  }
}

function localIpAt(memory: Uint8Array, at: number, flags: number): Uint8Array | undefined {
  if ((flags & DESCRIPTOR_FLAG.localKnown) === 0) return undefined;
  for (let i = 0; i < 4; i++) localIp[i] = memory[at + DESCRIPTOR.localIp + i] as number;
  return localIp;
}

/** The peer address in a descriptor. */
function peerAt(memory: Uint8Array, view: DataView, at: number): Address | undefined {
  const port = view.getUint16(at + DESCRIPTOR.peerPort, true);
  return view.getUint8(at + DESCRIPTOR.peerIpLength) === 4
    ? peerAddresses.fromV4(memory, at + DESCRIPTOR.peerIp, port)
    : peerAddresses.fromV6(memory, at + DESCRIPTOR.peerIp, port);
}

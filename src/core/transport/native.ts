import { hasNativeClass, loadNative, nativeClass } from '../kernels/native.ts';
import type { LeaseOffload } from './lease-offload.ts';
import { IS_NODE } from './runtime.ts';

/** The batched UDP socket of the addon, as native/binding/udp.hpp exports it. */
export interface NativeUdpSocket extends LeaseOffload {
  port(): number;
  /** Receives a batch into the ring (udp-layout.ts). Returns the count, or -errno. */
  receive(ring: Uint8Array): number;
  /**
   * Sends `count` datagrams. Returns `failed * 65536 + taken`. `taken` is the number of datagrams that were processed,
   * and `failed` is how many of those could not be sent. The rest must be sent again later.
   */
  send(memory: Uint8Array, count: number): number;
  /** Reads failed sends from the socket's error queue into the ring, one descriptor each. Returns the count. */
  errors(ring: Uint8Array): number;
  /** Pass 1 to have the socket also report when it becomes writable, and 0 to stop that. */
  watch(writable: number): number;
  /** Runs the heartbeat table in this memory (heartbeat-layout.ts). Call it only once. */
  keepHeartbeats(memory: Uint8Array, rows: number, packetBytes: number, firstIp: number): void;
  /** Lets the fast path handle indirect pings, in this memory (indirect-probes.ts). Call it once, after keepHeartbeats(). */
  keepProbes(memory: Uint8Array): void;
  /** Reschedules the heartbeat table's timer. Call this when the table's `wakeMs` or its clock has changed. */
  planHeartbeats(): void;
  /**
   * Turns on the fast path for this row of the heartbeat table: receive() then applies common datagrams to the member
   * table itself, without the engine (protocol §24.12). `table` is the addon's handle of that member table.
   */
  useTable(row: number, table: object): void;
  /**
   * Tells the socket how to decrypt and encrypt the datagrams that it handles itself (the fast path). A null `cipher`
   * means no encryption. Any other `cipher` must come from the addon, or the fast path is turned off. The socket
   * answers pings only if `nonces` holds the state of a nonce generator.
   */
  useSeal(cipher: object | null, header: Uint8Array, label: Uint8Array, nonces: Uint8Array): void;
  ref(): void;
  unref(): void;
  kernelDrops(): number;
  close(): void;
}

export type NativeUdpConstructor = new (
  ip: Uint8Array,
  port: number,
  bufferBytes: number,
  onEvents: (bits: number) => void,
) => NativeUdpSocket;

/**
 * The class of the batched socket. undefined when the addon is missing, the system is not Linux, or
 * HEARSAY_BACKEND is `js`. Bun and Deno load the addon, but do not have the libuv function that this socket
 * needs (uv_poll_init).
 */
export function nativeUdp(): NativeUdpConstructor | undefined {
  if (!IS_NODE || process.env['HEARSAY_BACKEND'] === 'js' || !hasNativeClass('UdpSocket')) return undefined;
  return nativeClass<NativeUdpSocket, ConstructorParameters<NativeUdpConstructor>>('UdpSocket');
}

/**
 * Duplicates a socket's descriptor. undefined when nativeUdp() is undefined, or the process has no descriptors left.
 */
export function duplicateDescriptor(fd: number): number | undefined {
  const duplicate = nativeUdp() && (loadNative().addon?.['duplicateDescriptor'] as (fd: number) => number);
  const copy = duplicate?.(fd) ?? -1;
  return copy < 0 ? undefined : copy;
}

import type { Address } from '../util/address.ts';
import { HearsayError } from '../util/errors.ts';
import { fairSliceMs } from '../util/slice.ts';
import type { Traffic } from './heartbeat-offload.ts';
import type { TransportHandlers, TransportStats } from './transport.ts';

export interface PacketHandlers extends Pick<TransportHandlers, 'turn' | 'error' | 'fault' | 'unreachable'> {
  /**
   * A datagram has arrived. `bytes` and `localIp` are only valid during the call; `from` may be kept.
   * `localIp` is the IPv4 address to which it was sent. It is known only for batched sockets bound to
   * 0.0.0.0. `content` is the datagram without label and encryption, if the socket has decrypted it.
   */
  packet(from: Address, bytes: Uint8Array, localIp: Uint8Array | undefined, content?: Uint8Array): void;
  /**
   * The addon has applied a datagram to the member table itself (the fast path). The engine at `localIp` now has to
   * process the resulting changes.
   */
  updates?(localIp: Uint8Array | undefined): void;
}

/** `packetsDropped` counts what the system refused: buffers full, address of another family, or refused by the receiver. */
export type PacketStats = Pick<TransportStats, keyof Traffic | 'packetsDropped'>;

/** One UDP socket. Nothing here throws once open() has resolved. */
export interface PacketSocket {
  readonly kind: 'dgram' | 'batched';
  readonly stats: PacketStats;
  /** Binds the socket. Rejects with ERR_BIND_FAILED. */
  open(): Promise<Address>;
  /**
   * Sends a datagram, possibly delayed until the next flush(). `bytes` is copied. `sourceIp` selects the sender address
   * (IPv4, only for batched sockets bound to 0.0.0.0).
   */
  send(to: Address, bytes: Uint8Array, sourceIp?: Uint8Array): void;
  flush(): void;
  /** Datagrams that the system dropped because our receive buffer was full; 0 when this is unknown. */
  kernelDrops(): number;
  /** Sets whether the open socket keeps the process alive (by default it does). */
  ref(): void;
  unref(): void;
  /** Closes the socket. No handler is called after the promise has resolved. Safe to call twice. */
  close(): Promise<void>;
}

/** Requested size of both socket buffers. It is halved until the system accepts it, as in memberlist. */
export const SOCKET_BUFFER_BYTES = 2 * 1024 * 1024;
/**
 * The limit on the bytes that a socket queues while the system's send buffer is full. Further datagrams are dropped.
 */
export const SEND_QUEUE_BYTES_MAX = 4 * 1024 * 1024;
/**
 * Datagrams are delivered in groups of about this many bytes, one group per turn of the engine. A group is large enough
 * to hold a whole batch of small datagrams. It is also small enough to keep the turn short, whatever the datagrams
 * contain (docs/internals/limits.md).
 */
export const TURN_BYTES = 8 * 1024;
/**
 * The time for which a socket may deliver groups of datagrams back to back (a pass), ms. It then yields to the event
 * loop, so that timers and streams can run.
 */
export const PASS_MS = 10;

/**
 * Limits how long a socket delivers datagrams in one pass of the event loop. If datagrams were left over, the next pass
 * grows with the time that the rest of the loop has taken. Otherwise a slice leader that shares its thread with many
 * inline members would fall ever further behind, and miss its pings.
 */
export class Passes {
  #interruptedMs: number | undefined;

  /** Returns when the pass that begins now has to end. */
  begin(): number {
    const nowMs = performance.now();
    const waitedMs = nowMs - (this.#interruptedMs ?? nowMs);
    this.#interruptedMs = undefined;
    return nowMs + Math.max(PASS_MS, fairSliceMs(waitedMs));
  }

  interrupt(): void {
    this.#interruptedMs = performance.now();
  }
}
/** Largest payload of a UDP datagram over IPv4. */
export const DATAGRAM_BYTES_MAX = 65507;

/** System errors that are about the receiver, not about our socket. */
export const UNREACHABLE_CODES: ReadonlySet<string> = new Set([
  'ECONNREFUSED',
  'ECONNRESET',
  'EHOSTUNREACH',
  'EHOSTDOWN',
  'ENETUNREACH',
]);

/** System errors that mean that the socket is broken. Any other error of a receive call is temporary. */
export const BROKEN_CODES: ReadonlySet<string> = new Set(['EBADF', 'ENOTSOCK', 'EFAULT', 'EINVAL']);

export function newPacketStats(): PacketStats {
  return { packetsSent: 0, bytesSent: 0, packetsReceived: 0, bytesReceived: 0, packetsDropped: 0 };
}

const BIND_ADVICE: Readonly<Record<string, string>> = {
  EADDRINUSE: "another process has this port. Choose another one, or let `bind: ':0'` take any that is free",
  EADDRNOTAVAIL:
    'this machine does not have that address. `bind` takes one of its own, `advertise` the one that others use',
  EACCES: 'the process has no permission for this port. Choose one above 1023',
};

export function bindError(what: string, address: string, cause: unknown): HearsayError {
  const { code, message = String(cause) } = cause as NodeJS.ErrnoException;
  const reason = BIND_ADVICE[code ?? ''] ?? message;
  return new HearsayError('ERR_BIND_FAILED', `cannot listen on ${address} (${what}, ${code}): ${reason}`, { cause });
}

import type { LeaseOffload } from '../../core/transport/lease-offload.ts';
import type { NetTransport } from '../../core/transport/net-transport.ts';
import type { StreamConnection, Transport, TransportHandlers, TransportStats } from '../../core/transport/transport.ts';
import { type Address, formatAddress, isLoopback } from '../../core/util/address.ts';
import { invalidConfig } from '../../core/util/error-helpers.ts';
import { HearsayError } from '../../core/util/errors.ts';
import { needsKey } from '../input/loopback-only.ts';

/**
 * Keeps the transport of a member without a key on loopback. Heartbeats and leases that the addon sends do not pass
 * through here. They go only to members, and the engine admits none with another address.
 */
export class LoopbackTransport implements Transport {
  readonly #inner: Transport & Partial<NetTransport>;
  #handlers: TransportHandlers | undefined;

  constructor(inner: Transport) {
    this.#inner = inner;
  }

  get stats(): TransportStats {
    return this.#inner.stats;
  }

  get leaseOffload(): LeaseOffload | undefined {
    return this.#inner.leaseOffload;
  }

  async start(handlers: TransportHandlers): Promise<Address> {
    this.#handlers = handlers;
    const bound = await this.#inner.start(handlers);
    if (isLoopback(bound.ip)) return bound;
    // Closing begins in this turn, because the handlers have no engine yet.
    await this.#inner.close();
    throw invalidConfig(needsKey(`transport: it listens on ${formatAddress(bound)}`));
  }

  send(to: Address, bytes: Uint8Array): void {
    if (isLoopback(to.ip)) this.#inner.send(to, bytes);
    else this.#handlers?.fault?.(refusal(to));
  }

  connect(to: Address, timeoutMs: number): Promise<StreamConnection> {
    return isLoopback(to.ip) ? this.#inner.connect(to, timeoutMs) : Promise.reject(refusal(to));
  }

  keepHeartbeats(...args: Parameters<NetTransport['keepHeartbeats']>): void {
    this.#inner.keepHeartbeats?.(...args);
  }

  flush(): void {
    this.#inner.flush();
  }

  close(): Promise<void> {
    return this.#inner.close();
  }
}

function refusal(to: Address): HearsayError {
  return new HearsayError('ERR_STREAM_FAILED', needsKey(`${formatAddress(to)} is not a loopback address`));
}

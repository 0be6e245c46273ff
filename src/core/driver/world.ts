import type { PacketCodec } from '../kernels/contract.ts';
import type { GossipEvent } from '../protocol/base/types.ts';
import type { LeaseOffload } from '../transport/lease-offload.ts';
import type { StreamConnection } from '../transport/stream-connection.ts';
import type { Address } from '../util/address.ts';
import type { Clock } from '../util/clock.ts';
import { type Coders, type OpenJob, type OpenOutcome, open, type PackJob, pack } from '../wire/stream-job.ts';

/**
 * Decodes (`open`) and compresses messages that are too large to handle in one turn of the engine's thread. `done` is
 * called in a later turn.
 */
export interface StreamJobs {
  open(job: OpenJob, done: (outcome: OpenOutcome) => void): void;
  pack(job: PackJob, done: (packed: Uint8Array | Error) => void): void;
}

/**
 * Everything that the driver of a node needs from outside. Production provides the machine's clock and
 * sockets. In the load test thousands of nodes share sockets. The simulator provides virtual time and a
 * simulated network.
 */
export interface NodeWorld extends Pick<Clock, 'now' | 'soon' | 'after'> {
  /** @internal */
  readonly leaseOffload?: LeaseOffload | undefined;
  readonly jobs: StreamJobs;
  /** Sends a datagram. The bytes are only valid during the call. */
  send(to: Address, bytes: Uint8Array): void;
  /** Called when all datagrams of this turn have been passed to send(), so that they can be sent as a batch. */
  flush(): void;
  /** Opens a stream. `done` is called once, in a later turn. */
  connect(to: Address, timeoutMs: number, done: (outcome: StreamConnection | Error) => void): void;
  /** Called when the engine reports an event. */
  onEvent(event: GossipEvent): void;
  /** A link of the engine was closed because the other side has broken the protocol. */
  onLinkFault?(fields: object, message: string): void;
  /** Calls NodeDriver.wake(dueMs) when the clock says `dueMs`. Each call of wakeAt() replaces the previous one. */
  wakeAt(dueMs: number): void;
  /** Called at the end of each turn of the engine, after the driver has carried out all of the engine's requests. */
  onTurnEnd(): void;
}

/** Runs the jobs on this thread. Use it in a process that has so many nodes that a worker pool would not help. */
export function localJobs(clock: Pick<Clock, 'soon'>, codec: PacketCodec): StreamJobs {
  const coders: Coders = {
    compress: (source, out) => codec.compress(source, out),
    decompress: (source, out) => codec.decompress(source, out),
  };
  return {
    open: (job, done) => clock.soon(() => done(open(job, coders))),
    pack: (job, done) => clock.soon(() => done(pack(job, coders))),
  };
}

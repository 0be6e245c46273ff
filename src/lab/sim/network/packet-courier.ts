import type { NodeDriver } from '../../../core/driver/node-driver.ts';
import type { Address } from '../../../core/util/address.ts';
import type { SimNode } from '../node/sim-node.ts';
import { packetCostUs } from '../time/shared-cpu.ts';
import type { Processor, Step, Timeline } from '../time/timeline.ts';
import type { Network } from './network.ts';

/** A node or a leaf. */
export type Station = Pick<SimNode, 'name' | 'address' | 'traffic' | 'isUp' | 'life' | 'pausedUntilMs' | 'stepMs'> & {
  readonly cpu?: Processor | undefined;
  readonly socket?: { readonly packetsMax: number; unread: number } | undefined;
  readonly driver: Pick<NodeDriver, 'addPacket' | 'handlePackets'>;
};

/** Maximum number of buffers that are kept per length. */
const KEPT_PER_LENGTH = 1024;
/** Longer buffers are left to the garbage collector. */
const LENGTH_MAX = 2048;
/** Maximum memory that is kept. */
const BYTES_MAX = 32 * 1048576;

/**
 * Reuses the buffers of packets. A simulated minute of thousands of nodes has millions of packets, most of
 * them with a few different lengths. With a new ArrayBuffer for each, garbage collection would take more time
 * than the engines.
 */
class PacketPool {
  readonly #free: (Uint8Array[] | undefined)[] = [];
  #keptBytes = 0;

  /** A copy of `bytes`. */
  copy(bytes: Uint8Array): Uint8Array {
    const kept = this.#free[bytes.length]?.pop();
    if (kept === undefined) return bytes.slice();
    this.#keptBytes -= kept.length;
    kept.set(bytes);
    return kept;
  }

  /** Returns a copy to the pool. Nobody may use it any more. */
  release(bytes: Uint8Array): void {
    const { length } = bytes;
    if (length > LENGTH_MAX || this.#keptBytes + length > BYTES_MAX) return;
    let free = this.#free[length];
    if (free === undefined) {
      free = [];
      this.#free[length] = free;
    }
    if (free.length >= KEPT_PER_LENGTH) return;
    free.push(bytes);
    this.#keptBytes += length;
  }
}

/** A packet on its way to a node. The objects are reused, because a run has millions of packets. */
class Arrival implements Step {
  // The sender sets these fields.
  declare node: Station;
  declare from: Address;
  declare bytes: Uint8Array;
  life = 0;
  readonly #arrived: (arrival: Arrival) => void;
  readonly #free: (arrival: Arrival) => void;

  /** Exactly one of the two callbacks is called: `arrived` when the packet is delivered, or else `free`. */
  constructor(arrived: (arrival: Arrival) => void, free: (arrival: Arrival) => void) {
    this.#arrived = arrived;
    this.#free = free;
  }

  run(): void {
    this.#arrived(this);
  }

  drop(): void {
    this.#free(this);
  }
}

/** All simulations of a thread share this pool, because a search for bugs runs many short ones in a row. */
const pool = new PacketPool();

/** Sends packets between nodes through the simulated network. */
export class PacketCourier {
  readonly #timeline: Timeline;
  readonly #network: Network;
  /** Objects that can be reused. */
  readonly #idle: Arrival[] = [];

  constructor(timeline: Timeline, network: Network) {
    this.#timeline = timeline;
    this.#network = network;
  }

  send(from: Station, to: Station, bytes: Uint8Array): void {
    const delayMs = this.#network.route(from.name, to.name, 'packet', bytes.length, this.#timeline.nowMs);
    if (delayMs < 0) return;
    const { secondMs } = this.#network;
    this.#arrive(delayMs, from, to, bytes);
    if (secondMs >= 0) this.#arrive(secondMs, from, to, bytes);
  }

  #arrive(inMs: number, from: Station, to: Station, bytes: Uint8Array): void {
    if (to.socket && to.socket.unread >= to.socket.packetsMax) return;
    if (to.socket) to.socket.unread++;
    const arrival =
      this.#idle.pop() ??
      new Arrival(
        (arrived) => this.#handle(arrived),
        (lost) => this.#free(lost),
      );
    arrival.node = to;
    arrival.life = to.life;
    arrival.from = from.address;
    arrival.bytes = pool.copy(bytes);
    this.#timeline.in(inMs, arrival);
  }

  #handle(arrival: Arrival): void {
    const { node } = arrival;
    // When a process was paused, all waiting packets arrive at once and are handled together, as in
    // production.
    for (let next: Arrival | undefined = arrival; next !== undefined; next = this.#timeline.also(next, isArrival)) {
      node.traffic.packetsReceived++;
      node.traffic.bytesReceived += next.bytes.length;
      node.cpu?.charge(packetCostUs(next.bytes));
      node.driver.addPacket(next.from, next.bytes);
      this.#free(next);
    }
    node.driver.handlePackets();
  }

  #free(arrival: Arrival): void {
    if (arrival.node.socket) arrival.node.socket.unread--;
    pool.release(arrival.bytes);
    this.#idle.push(arrival);
  }
}

function isArrival(step: Step): step is Arrival {
  return step instanceof Arrival;
}

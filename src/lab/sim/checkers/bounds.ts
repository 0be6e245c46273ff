import { HEADER, QUEUE, QUEUE_ENTRY, TABLE } from '../../../core/kernels/layout.ts';
import { transmitLimit } from '../../../core/protocol/base/math.ts';
import type { SimNode } from '../node/sim-node.ts';
import type { Checker, Simulation } from '../simulation.ts';

/** Largest datagram of IPv4. */
const DATAGRAM_BYTES_MAX = 65_507;

/**
 * Checks that nothing exceeds its limit. After each run, it checks at every node that the broadcast queue and the
 * member table are within their capacities and have correct counters. The queue must hold at most one update per
 * member, and none that has reached the transmit limit (protocol §10.3). Every packet must fit into a UDP datagram.
 */
export class BoundsChecker implements Checker {
  readonly name = 'bounds';
  /** The largest number of members that any node has known, including spoofed ones. */
  #members = 0;

  packet(node: SimNode, bytes: Uint8Array, nowMs: number): void {
    // Check against the largest datagram, because a single long message may exceed the usual packet size.
    if (bytes.length === 0 || bytes.length > DATAGRAM_BYTES_MAX) {
      throw new Error(`${this.name}: at ${nowMs} ms ${node.name} sent a packet of ${bytes.length} bytes`);
    }
  }

  afterRun(simulation: Simulation): void {
    const known = simulation.up.map(({ engine }) => engine.memberCount);
    this.#members = Math.max(this.#members, simulation.nodes.size, ...known);
    for (const node of simulation.up) {
      this.#queue(node, this.#members);
      this.#table(node);
    }
  }

  #queue(node: SimNode, members: number): void {
    const { queue } = node.kernels;
    const { u8, u32 } = queue;
    const live = u32[HEADER.live >>> 2] as number;
    const lanes = (u32[QUEUE.laneCount0 >>> 2] as number) + (u32[QUEUE.laneCount1 >>> 2] as number);
    if (live > queue.capacity || live !== lanes) {
      this.#fail(node, `the queue holds ${live} of ${queue.capacity}, its lanes say ${lanes}`);
    }
    const limit = transmitLimit(node.engine.config.retransmitMult, members);
    const keys = new Set<number>();
    const top = u32[QUEUE.entryTop >>> 2] as number;
    for (let entry = 0; entry < top; entry++) {
      const at = queue.entriesOffset + entry * QUEUE_ENTRY.stride;
      if (u8[at + QUEUE_ENTRY.state] === 0) continue;
      const transmits = u32[(at + QUEUE_ENTRY.transmits) >>> 2] as number;
      // An entry that has reached its limit must have left the queue.
      if (transmits >= limit)
        this.#fail(node, `an update was sent ${transmits} times and is still queued; the limit is ${limit}`);
      const key = u32[(at + QUEUE_ENTRY.key) >>> 2] as number;
      if (key !== 0 && keys.has(key)) this.#fail(node, `two updates about one member are queued`);
      keys.add(key);
    }
  }

  #table(node: SimNode): void {
    const { table } = node.kernels;
    const rows = table.u32[HEADER.live >>> 2] as number;
    const counted = [TABLE.aliveCount, TABLE.suspectCount, TABLE.deadCount, TABLE.leftCount].reduce(
      (sum, offset) => sum + (table.u32[offset >>> 2] as number),
      0,
    );
    if (rows > table.capacity || rows > node.engine.config.membersMax || rows !== counted) {
      this.#fail(node, `the table holds ${rows} rows of ${table.capacity}, its counters say ${counted}`);
    }
  }

  #fail(node: SimNode, what: string): never {
    throw new Error(`${this.name}: at ${node.name} ${what}`);
  }
}

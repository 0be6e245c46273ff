import { localJobs, type NodeWorld, type StreamJobs } from '../../../core/driver/world.ts';
import type { PacketCodec } from '../../../core/kernels/contract.ts';
import type { GossipEvent } from '../../../core/protocol/base/types.ts';
import type { LeaseOffload } from '../../../core/transport/lease-offload.ts';
import type { Address } from '../../../core/util/address.ts';
import { STATUS } from '../../../core/wire/constants.ts';
import type { Network } from '../network/network.ts';
import type { Step, Timeline } from '../time/timeline.ts';
import type { SimNode } from './sim-node.ts';

/** Duration of one pass of a node's event loop, ms. */
const PASS_MS = 0.1;

/** What all nodes of a simulation share. */
export interface Outside extends LeaseNetwork {
  send(from: SimNode, to: Address, bytes: Uint8Array): void;
  connect(from: SimNode, to: Address, timeoutMs: number, done: Parameters<NodeWorld['connect']>[2]): void;
  onEvent(node: SimNode, event: GossipEvent): void;
  onTurnEnd(node: SimNode): void;
}

/** The sizes of a sequence number and of a confirmation, bytes. */
const SEQ_NO_BYTES = 5;
const ACK_BYTES = 13;

interface LeaseNetwork {
  readonly timeline: Timeline;
  readonly network: Network;
  nodeAt(address: Address): SimNode | undefined;
}

interface Target {
  readonly to: Address;
  readonly bytes: number;
  readonly cell: BigInt64Array;
}

/** Stands in for native/io/lease_pings.hpp. Its pings cross the simulated network, and reach no engine. */
class SimLeaseOffload implements LeaseOffload {
  readonly #node: SimNode;
  readonly #outside: LeaseNetwork;
  #targets: Target[] = [];
  /** Only a confirmation of the latest round counts. */
  #round = 0;
  #cancel: (() => void) | undefined;

  constructor(node: SimNode, outside: LeaseNetwork) {
    this.#node = node;
    this.#outside = outside;
  }

  addLeasePing(ip: Uint8Array, port: number, start: Uint8Array, { buffer }: Uint8Array): void {
    const cell = new BigInt64Array(buffer);
    this.#targets.push({ to: { ip, port }, bytes: start.length + SEQ_NO_BYTES, cell });
  }

  startLeasePings(firstMs: number, everyMs: number, offsetMs: number): void {
    const { timeline } = this.#outside;
    const now = (): number => this.#node.clockMs(timeline.nowMs);
    this.#cancel = timeline.timer(Math.max(0, firstMs - now()), this.#node, () => {
      this.#round++;
      for (const target of this.#targets) this.#ping(target, now() + offsetMs);
      this.startLeasePings(now() + everyMs, everyMs, offsetMs);
    });
  }

  stopLeasePings(): void {
    this.#cancel?.();
    this.#round++;
    this.#targets = [];
  }

  #ping({ to, bytes, cell }: Target, sentMs: number): void {
    const [node, other, round] = [this.#node, this.#outside.nodeAt(to), this.#round];
    if (!other) return;
    this.#send(node, other, bytes, () => {
      if (!other.hasLeaseOffload || other.engine.statusOf(node.name) !== STATUS.alive) return;
      this.#send(other, node, ACK_BYTES, () => {
        if (round === this.#round) cell[0] = BigInt(Math.floor(sentMs));
      });
    });
  }

  #send(from: SimNode, to: SimNode, bytes: number, arrive: () => void): void {
    const { network, timeline } = this.#outside;
    const delayMs = network.route(from.name, to.name, 'packet', bytes, timeline.nowMs);
    if (delayMs >= 0) timeline.at(delayMs, to, arrive);
  }
}

/** A step that wakes a node up. It is a class because a closure for each of the many wake-ups would cost more. */
class WakeUp implements Step {
  readonly node: SimNode;
  readonly life: number;
  readonly #dueMs: number;

  constructor(node: SimNode, dueMs: number) {
    this.node = node;
    this.life = node.life;
    this.#dueMs = dueMs;
  }

  run(): void {
    // Skip an outdated wake-up, of which there are many. The driver would skip it too, but checking here is cheaper,
    // because the node object is already in the processor's cache.
    if (this.node.dueMs === this.#dueMs) this.node.driver.wake(this.#dueMs);
  }
}

/**
 * The outside world as the driver of one simulated process sees it. This is a class instead of an object of closures,
 * because separate closures for 10,000 nodes would not fit into the processor's cache.
 */
export class SimWorld implements NodeWorld {
  readonly #node: SimNode;
  readonly #outside: Outside;
  readonly #codec: PacketCodec;

  constructor(node: SimNode, outside: Outside, codec: PacketCodec) {
    this.#node = node;
    this.#outside = outside;
    this.#codec = codec;
  }

  get jobs(): StreamJobs {
    return localJobs(this, this.#codec);
  }

  get leaseOffload(): SimLeaseOffload | undefined {
    return this.#node.hasLeaseOffload ? new SimLeaseOffload(this.#node, this.#outside) : undefined;
  }

  now(): number {
    return this.#node.clockMs(this.#outside.timeline.nowMs);
  }

  soon(run: () => void): void {
    this.#outside.timeline.at(PASS_MS, this.#node, run);
  }

  after(ms: number, run: () => void): () => void {
    return this.#outside.timeline.timer(ms, this.#node, run);
  }

  send(to: Address, bytes: Uint8Array): void {
    this.#outside.send(this.#node, to, bytes);
  }

  flush(): void {}

  connect(to: Address, timeoutMs: number, done: Parameters<NodeWorld['connect']>[2]): void {
    this.#outside.connect(this.#node, to, timeoutMs, done);
  }

  onEvent(event: GossipEvent): void {
    this.#outside.onEvent(this.#node, event);
  }

  wakeAt(dueMs: number): void {
    const node = this.#node;
    const { timeline } = this.#outside;
    node.dueMs = dueMs;
    timeline.in(Math.max(0, node.simMs(dueMs) - timeline.nowMs), new WakeUp(node, dueMs));
  }

  onTurnEnd(): void {
    this.#outside.onTurnEnd(this.#node);
  }
}

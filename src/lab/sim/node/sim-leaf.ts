import type { Address } from '../../../core/util/address.ts';
import { textOf } from '../../../core/util/bytes.ts';
import { Prng } from '../../../core/util/prng.ts';
import { PacketEnvelope } from '../../../core/wire/packet.ts';
import { LeafEngine, type LeafEvent } from '../../../features/leaf/engine.ts';
import type { PacketCourier, Station } from '../network/packet-courier.ts';
import type { Timeline } from '../time/timeline.ts';

/** Addresses of leaves are 11.x.y.z:7946. */
const NETWORK = 11;
const PORT = 7946;

/**
 * The packet codec of all leaves. Simulated leaves have no encryption keys, so they can share it, which keeps a hundred
 * thousand of them small.
 */
const PLAIN = new PacketEnvelope({
  keyring: undefined,
  label: new Uint8Array(0),
  protocolVersion: 2,
  verifyIncoming: true,
  verifyOutgoing: true,
  compression: false,
  skipInboundLabelCheck: false,
  nonces: () => {},
});

export interface LeafOutside {
  readonly timeline: Timeline;
  send(from: SimLeaf, to: Address, bytes: Uint8Array): void;
}

/** A simulated leaf. Its driver is much smaller than that of a node, because a leaf has no streams. */
export class SimLeaf {
  /** Name of the leaf. */
  readonly name: string;
  /** Its address in the simulated network. */
  readonly address: Address;
  /** The leaf's protocol engine. */
  readonly engine: LeafEngine;
  /** @internal */
  readonly driver: Station['driver'] = this;
  /** @internal */
  readonly node = this;
  /** What the network counts for it. */
  readonly traffic = {} as Station['traffic'];
  /** False after it has crashed. */
  isUp = true;
  /** Always 0: a simulated leaf does not restart. */
  readonly life = 0;
  /** Always 0: a simulated leaf is never paused. */
  readonly pausedUntilMs = 0;
  /** Always 0: its clock is never stepped. */
  readonly stepMs = 0;
  /** Texts of the messages that it received, in order. Replace `onEvent` to keep less. */
  readonly messages: string[] = [];
  /** Gets each event of the engine. The default adds the text of each message to `messages`. */
  onEvent = (event: LeafEvent): void => {
    if (event.type === 'message') this.messages.push(textOf(event.payload));
  };
  readonly #outside: LeafOutside;
  #dueMs = Number.POSITIVE_INFINITY;

  /** @internal */
  constructor(name: string, address: Address, seeds: readonly Address[], random: Prng, outside: LeafOutside) {
    this.name = name;
    this.address = address;
    this.#outside = outside;
    this.engine = new LeafEngine(name, seeds, PLAIN, {
      random: () => random.unit(),
      send: (to, bytes) => outside.send(this, to, bytes),
      emit: (event) => this.onEvent(event),
    });
  }

  get #nowMs(): number {
    return Math.floor(this.#outside.timeline.nowMs);
  }

  /** Calls the engine now: `leaf.act((engine, now) => engine.broadcast(now, ...))`. */
  act<T>(step: (engine: LeafEngine, nowMs: number) => T): T {
    const result = step(this.engine, this.#nowMs);
    this.#plan();
    return result;
  }

  /** Ends the leaf without notifying anybody. */
  crash(): void {
    this.isUp = false;
  }

  /** @internal For the network. */
  addPacket(from: Address, bytes: Uint8Array): void {
    this.engine.receive(this.#nowMs, from, bytes);
  }

  /** @internal For the network. */
  handlePackets(): void {
    this.#plan();
  }

  /**
   * @internal Runs when a timer fires. The timer may be outdated, because scheduling an earlier one does not cancel it.
   */
  run(): void {
    if (this.#nowMs < this.#dueMs) return;
    this.#dueMs = Number.POSITIVE_INFINITY;
    this.engine.tick(this.#nowMs);
    this.#plan();
  }

  #plan(): void {
    const dueMs = Math.ceil(this.engine.dueMs);
    if (dueMs >= this.#dueMs || !Number.isFinite(dueMs)) return;
    this.#dueMs = dueMs;
    const { timeline } = this.#outside;
    timeline.in(Math.max(0, dueMs - timeline.nowMs), this);
  }
}

/** The leaves of a simulation. */
export class SimLeaves {
  readonly #seed: number;
  readonly #outside: LeafOutside;
  readonly #leaves: SimLeaf[] = [];
  readonly #byName = new Map<string, SimLeaf>();

  constructor(
    seed: number,
    timeline: Timeline,
    packets: PacketCourier,
    nodeAt: (address: Address) => Station | undefined,
  ) {
    this.#seed = seed;
    this.#outside = {
      timeline,
      send: (from, to, bytes) => {
        const node = nodeAt(to) ?? this.at(to);
        if (node) packets.send(from, node, bytes);
      },
    };
  }

  add(name: string, seeds: readonly Address[]): SimLeaf {
    const index = this.#leaves.length;
    const ip = Uint8Array.of(NETWORK, index >> 16, (index >> 8) & 255, index & 255);
    const random = new Prng(this.#seed ^ Math.imul(index + 1, 0x9e3779b1));
    const leaf = new SimLeaf(name, { ip, port: PORT }, seeds, random, this.#outside);
    this.#leaves.push(leaf);
    this.#byName.set(name, leaf);
    leaf.act(() => undefined);
    return leaf;
  }

  crashAll(): void {
    for (const leaf of this.#leaves) leaf.crash();
  }

  find(name: string): SimLeaf | undefined {
    return this.#byName.get(name);
  }

  at({ ip, port }: Address): SimLeaf | undefined {
    if (ip.length !== 4 || ip[0] !== NETWORK || port !== PORT) return undefined;
    return this.#leaves[((ip[1] as number) << 16) | ((ip[2] as number) << 8) | (ip[3] as number)];
  }
}

import { Prng } from '../../../core/util/prng.ts';
import { sharedState } from '../../../core/util/shared-state.ts';

/** One-way delay of a packet, ms. */
export type LatencyModel =
  /** The same delay for all packets. */
  | { readonly kind: 'fixed'; readonly ms: number }
  /** A minimum plus an exponential tail. Typical values: 0.2 + 0.3 for a quiet LAN, 20 + 10 for a WAN. */
  | { readonly kind: 'exponential'; readonly floorMs: number; readonly meanTailMs: number }
  /** A delay drawn at random from this list, which holds half of each measured round trip. */
  | { readonly kind: 'measured'; readonly ms: readonly number[] };

/** Latency models for a LAN and a WAN. */
export const LATENCY = {
  lan: { kind: 'exponential', floorMs: 0.2, meanTailMs: 0.3 },
  wan: { kind: 'exponential', floorMs: 20, meanTailMs: 10 },
} as const satisfies Record<string, LatencyModel>;

/** The properties of a simulated network. */
export interface NetworkOptions {
  /** Default LATENCY.lan. */
  readonly latency: LatencyModel;
  /** Share of lost packets, 0 to 1. Streams repair losses themselves. Default 0. */
  readonly loss: number;
  /** Share of packets that arrive twice. Default 0. */
  readonly duplication: number;
  /** Share of packets that are delayed so much that others overtake them. Default 0. */
  readonly reordering: number;
  /** Longest possible packet, bytes. Longer ones are lost, as with "don't fragment". Default 65507. */
  readonly mtuBytes: number;
  /** Share of streams that break during a message. Default 0. */
  readonly brokenStreams: number;
  /** Sending speed of a node, bytes per ms. Packets wait for earlier ones. 0 = unlimited, the default. */
  readonly bandwidth: number;
  /** With `bandwidth`: most bytes that can wait at a node. Further packets are lost. Default 262,144. */
  readonly queueBytes: number;
}

/** The default network: a LAN without faults. */
export const NETWORK_DEFAULTS: NetworkOptions = {
  latency: LATENCY.lan,
  loss: 0,
  duplication: 0,
  reordering: 0,
  mtuBytes: 65507,
  brokenStreams: 0,
  bandwidth: 0,
  queueBytes: 262_144,
};

/** IP and UDP headers, which also need bandwidth. */
const HEADER_BYTES = 28;

/** A packet or a new stream that is about to be sent. */
export interface Hop {
  /** Name of the sending node. */
  readonly from: string;
  /** Name of the receiving node. */
  readonly to: string;
  /** A datagram, or a stream. */
  readonly kind: 'packet' | 'stream';
  /** Its size in bytes. */
  readonly lengthBytes: number;
  /** The virtual time, ms. */
  readonly nowMs: number;
}

/** What happens to a packet or stream: it is sent normally, is lost, or arrives after `delayMs`. */
export type Verdict = 'pass' | 'drop' | { readonly delayMs: number };

/**
 * Returns a decision, or undefined to ask the next rule. Use only `random` for random choices, so that a run can be
 * repeated.
 */
export type Rule = (hop: Hop, random: Prng) => Verdict | undefined;

/** The rules that partition() has made. */
const CUTS = sharedState('cuts', () => new WeakSet<Rule>());

/** Reordered packets take up to this many times the usual delay. */
const REORDER_FACTOR = 10;

/**
 * The network between simulated nodes. Rules are asked in the order in which they were added, and the first
 * answer counts.
 */
export class Network {
  /** Latency, loss and the other properties of the network. They can be changed during a run. */
  options: NetworkOptions;
  /** @internal Set by route(): the delay of the packet's duplicate, ms, or -1 when there is none. */
  secondMs = -1;
  readonly #rules = new Set<Rule>();
  /** For each node, the time at which it will have finished sending its queued data, ms. */
  readonly #freeMs = new Map<string, number>();
  readonly #random: Prng;

  /** @internal */
  constructor(options: NetworkOptions, seed: number) {
    this.options = options;
    this.#random = new Prng(seed);
  }

  /** Adds a rule. Call the returned function to remove it. */
  add(rule: Rule): () => void {
    this.#rules.add(rule);
    return () => {
      this.#rules.delete(rule);
    };
  }

  /** @internal True while a partition() separates the two nodes. */
  isCut(from: string, to: string, nowMs: number): boolean {
    const hop: Hop = { from, to, kind: 'stream', lengthBytes: 0, nowMs };
    return [...this.#rules].some((rule) => CUTS.has(rule) && rule(hop, this.#random) === 'drop');
  }

  /** Removes all rules. The options stay. */
  clear(): void {
    this.#rules.clear();
  }

  /**
   * Returns the delay until a packet or stream arrives, ms, or -1 when it is lost. It also sets the field `secondMs` to
   * the delay of the packet's duplicate, or to -1 when there is none.
   *
   * Every call draws the same number of random values, whatever the network's rules say. So a rule does not change the
   * random choices for later packets.
   * @internal
   */
  route(from: string, to: string, kind: Hop['kind'], lengthBytes: number, nowMs: number): number {
    const { loss, duplication, reordering, mtuBytes } = this.options;
    const random = this.#random;
    const isPacket = kind === 'packet';
    const isLost = random.unit() < loss && isPacket;
    const isDouble = random.unit() < duplication && isPacket;
    const isLate = random.unit() < reordering && isPacket;
    let delayMs = this.#latencyMs(random.unit());
    const second = random.unit();
    if (isLate) delayMs += this.#latencyMs(second) * REORDER_FACTOR;
    this.secondMs = -1;
    if (this.options.bandwidth > 0) {
      const waitMs = this.#queue(from, lengthBytes + HEADER_BYTES, nowMs, isPacket);
      if (waitMs < 0) return -1;
      delayMs += waitMs;
    }
    if (this.#rules.size > 0) {
      const hop: Hop = { from, to, kind, lengthBytes, nowMs };
      for (const rule of this.#rules) {
        const verdict = rule(hop, random);
        if (verdict === undefined) continue;
        if (verdict === 'drop') return -1;
        return verdict === 'pass' ? delayMs : verdict.delayMs;
      }
    }
    if (isLost || (isPacket && lengthBytes > mtuBytes)) return -1;
    if (isDouble) this.secondMs = delayMs + this.#latencyMs(second);
    return delayMs;
  }

  /**
   * The time until a node has sent `bytes`, including the wait for its earlier data, ms. Returns -1 when the node's
   * queue is full and `mayDrop` is set. Packets may be dropped, whereas streams wait for room.
   */
  #queue(from: string, bytes: number, nowMs: number, mayDrop: boolean): number {
    const { bandwidth, queueBytes } = this.options;
    const startMs = Math.max(nowMs, this.#freeMs.get(from) ?? 0);
    if (mayDrop && (startMs - nowMs) * bandwidth > queueBytes) return -1;
    const endMs = startMs + bytes / bandwidth;
    this.#freeMs.set(from, endMs);
    return endMs - nowMs;
  }

  /**
   * Decides whether a new stream will break. Returns 0 if it breaks during the opener's message, 1 if it breaks during
   * the answer, and -1 if it does not break.
   * @internal
   */
  brokenSide(): 0 | 1 | -1 {
    const side = this.#random.unit() < 0.5 ? 0 : 1;
    return this.#random.unit() < this.options.brokenStreams ? side : -1;
  }

  /** Samples the latency model. `unit` is a uniform random number from 0 to 1. */
  #latencyMs(unit: number): number {
    const { latency } = this.options;
    switch (latency.kind) {
      case 'fixed':
        return latency.ms;
      case 'exponential':
        return latency.floorMs - latency.meanTailMs * Math.log(1 - unit);
      case 'measured':
        return latency.ms[Math.floor(unit * latency.ms.length)] ?? 0;
    }
  }
}

// Rules

/** Blocks packets and streams between the two sides, in both directions. */
export function partition(left: Iterable<string>, right: Iterable<string>): Rule {
  const a = new Set(left);
  const b = new Set(right);
  const rule: Rule = ({ from, to }) => ((a.has(from) && b.has(to)) || (b.has(from) && a.has(to)) ? 'drop' : undefined);
  CUTS.add(rule);
  return rule;
}

/** Blocks everything from `from` to `to`. The other direction works. */
export function oneWay(from: Iterable<string>, to: Iterable<string>): Rule {
  const senders = new Set(from);
  const receivers = new Set(to);
  return (hop) => (senders.has(hop.from) && receivers.has(hop.to) ? 'drop' : undefined);
}

/** Loses this share of the packets to and from these nodes, in addition to the network's own loss. */
export function lossAt(nodes: Iterable<string>, ratio: number): Rule {
  const affected = new Set(nodes);
  return ({ from, to, kind }, random) =>
    kind === 'packet' && (affected.has(from) || affected.has(to)) && random.unit() < ratio ? 'drop' : undefined;
}

/**
 * Alternately blocks all traffic to these nodes for `offMs`, and lets it pass for `onMs`. Their outgoing traffic is not
 * affected. This is the one-way flip-flop fault of the Rapid paper.
 */
export function flipFlop(nodes: Iterable<string>, offMs: number, onMs: number): Rule {
  const affected = new Set(nodes);
  return ({ to, nowMs }) => (affected.has(to) && nowMs % (offMs + onMs) < offMs ? 'drop' : undefined);
}

/** Gives all packets and streams to and from these nodes a delay of `delayMs`. */
export function slow(nodes: Iterable<string>, delayMs: number): Rule {
  const affected = new Set(nodes);
  return ({ from, to }) => (affected.has(from) || affected.has(to) ? { delayMs } : undefined);
}

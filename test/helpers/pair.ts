import { NodeDriver } from '../../src/core/driver/node-driver.ts';
import { localJobs, type NodeWorld } from '../../src/core/driver/world.ts';
import { type Backend, chooseBackend } from '../../src/core/kernels/backend.ts';
import type { BackendName, EngineKernels } from '../../src/core/kernels/contract.ts';
import { TABLE } from '../../src/core/kernels/layout.ts';
import { type EngineConfig, type EngineOptions, lan } from '../../src/core/protocol/base/config.ts';
import type { GossipEvent, MemberInfo } from '../../src/core/protocol/base/types.ts';
import { GossipEngine } from '../../src/core/protocol/engine.ts';
import type { StreamConnection } from '../../src/core/transport/stream-connection.ts';
import { type Address, formatAddress } from '../../src/core/util/address.ts';
import { bytesOf, toHex } from '../../src/core/util/bytes.ts';
import { Prng } from '../../src/core/util/prng.ts';
import { OWN_LAYERS } from '../../src/features/layers/index.ts';
import { EventHeap } from '../../src/lab/sim/time/event-heap.ts';

/**
 * What happens to a packet or stream: undefined or 'pass' = it arrives, 'drop' = it is lost, or an additional
 * delay in ms.
 */
export type Verdict = 'pass' | 'drop' | number | undefined;
export type LinkRule = (hop: { from: string; to: string; via: 'packet' | 'stream'; nowMs: number }) => Verdict;

export interface GroupOptions {
  readonly backend?: BackendName;
  /** One-way delay, ms. Default 1. */
  readonly latencyMs?: number;
  /** Share of lost packets. Streams lose nothing. Default 0. */
  readonly loss?: number;
  /** Seed of the network. Nodes have their own. */
  readonly seed?: number;
  readonly preset?: (options: EngineOptions) => EngineConfig;
  /** Record a line for each packet. */
  readonly trace?: boolean;
  readonly startMs?: number;
}

/** Most steps at the same virtual time. With more, engines are probably triggering each other for ever. */
const STEPS_AT_ONE_TIME_MAX = 100_000;

/** Receives everything that happens in a Group, in order. */
export interface Observer {
  /** A packet was sent, or a message on a stream. `to` is undefined when nobody has that address. */
  sent(hop: {
    from: TestNode;
    to: TestNode | undefined;
    via: 'packet' | 'stream';
    bytes: Uint8Array;
    isLost: boolean;
  }): void;
  event(node: TestNode, event: GossipEvent): void;
}

export class TestNode {
  readonly name: string;
  readonly address: Address;
  readonly engine: GossipEngine;
  readonly driver: NodeDriver;
  readonly kernels: EngineKernels;
  readonly events: GossipEvent[] = [];
  /** False after a crash. Then the node neither sends nor receives anything. */
  isUp = true;
  /** Until this time, everything that arrives has to wait, as for a stopped process. */
  pausedUntilMs = 0;

  constructor(
    name: string,
    address: Address,
    engine: GossipEngine,
    kernels: EngineKernels,
    world: (node: TestNode) => NodeWorld,
  ) {
    this.name = name;
    this.address = address;
    this.engine = engine;
    this.kernels = kernels;
    this.driver = new NodeDriver(engine, world(this));
  }

  /** Status of a member as this node sees it; undefined when it does not know the member. */
  status(name: string): MemberInfo['status'] | undefined {
    return this.engine.member(name)?.status;
  }

  /** The events about members so far: "join b". */
  story(): string[] {
    return this.events.flatMap((event) =>
      'member' in event && event.type !== 'probe' ? [`${event.type} ${event.member.name}`] : [],
    );
  }

  done(request: number): { ok: boolean; detail: string } | undefined {
    const found = this.events.find((event) => event.type === 'done' && event.request === request);
    return found?.type === 'done' ? { ok: found.ok, detail: found.detail } : undefined;
  }

  messages(): { from: string; text: string; via: string }[] {
    return this.events.flatMap((event) =>
      event.type === 'message'
        ? [{ from: event.from, text: Buffer.from(event.payload).toString(), via: event.via }]
        : [],
    );
  }
}

/** One side of a stream. Its bytes arrive completely and in order, or not at all. */
class TestStream implements StreamConnection {
  readonly remote: Address;
  readonly #carry: (bytes: Uint8Array | undefined) => void;
  #isEnded = false;
  #onData: (chunk: Uint8Array) => void = () => {};
  #onEnd: (error: Error | undefined) => void = () => {};

  constructor(remote: Address, carry: (bytes: Uint8Array | undefined) => void) {
    this.remote = remote;
    this.#carry = carry;
  }
  onData(handler: (chunk: Uint8Array) => void): void {
    this.#onData = handler;
  }
  onEnd(handler: (error: Error | undefined) => void): void {
    this.#onEnd = handler;
  }
  write(bytes: Uint8Array, sent?: () => void): void {
    if (this.#isEnded) return;
    this.#carry(bytes);
    sent?.();
  }
  end(): void {
    if (this.#isEnded) return;
    this.#isEnded = true;
    this.#carry(undefined);
  }
  destroy(): void {
    this.end();
  }
  take(bytes: Uint8Array | undefined): void {
    if (bytes) this.#onData(bytes);
    else this.#onEnd(undefined);
  }
}

interface Step {
  readonly atMs: number;
  readonly node: TestNode | undefined;
  readonly run: () => void;
}

/**
 * Several engines in virtual time. It delivers their messages, calls them when they are due, and lets time
 * jump to the next event. The same calls with the same seeds always do the same.
 */
export class Group {
  nowMs: number;
  latencyMs: number;
  loss: number;
  readonly nodes = new Map<string, TestNode>();
  readonly trace: string[] = [];
  readonly backend: Backend;
  /** Asked in order. The first answer counts. */
  readonly rules: LinkRule[] = [];
  packetsSent = 0;
  /** Length of every message on a stream, in order. */
  readonly streamSizes: number[] = [];
  /** Called with the same messages. */
  onStream: ((bytes: Uint8Array) => void) | undefined;
  observer: Observer | undefined;
  readonly #options: GroupOptions;
  readonly #prng: Prng;
  readonly #byAddress = new Map<string, TestNode>();
  readonly #heap = new EventHeap<Step>();
  #shared: Pick<EngineKernels, 'codec' | 'stateCodec' | 'names' | 'profiles' | 'sync'> | undefined;

  constructor(options: GroupOptions = {}) {
    this.#options = options;
    this.nowMs = options.startMs ?? 0;
    this.latencyMs = options.latencyMs ?? 1;
    this.loss = options.loss ?? 0;
    this.#prng = new Prng(options.seed ?? 1);
    this.backend = chooseBackend(options.backend ?? 'js');
  }

  /** Creates and starts a node. */
  add(name: string, options: Partial<EngineConfig> = {}): TestNode {
    const index = this.nodes.size;
    const address = options.address ?? { ip: Uint8Array.of(10, 0, index >> 8, (index & 255) + 1), port: 7946 };
    const config = (this.#options.preset ?? lan)({ rngSeed: index + 1, layers: OWN_LAYERS, ...options, name, address });
    const kernels = this.backend.createEngineKernels({ rngSeed: config.rngSeed, ...this.#shared });
    const { codec, stateCodec, names, profiles, sync } = kernels;
    this.#shared ??= { codec, stateCodec, names, profiles, sync };
    const engine = new GossipEngine(config, kernels);
    const node = new TestNode(name, address, engine, kernels, (made) => this.#worldOf(made));
    this.nodes.set(name, node);
    this.#byAddress.set(formatAddress(address), node);
    node.driver.turn((nowMs) => engine.start(nowMs));
    return node;
  }

  /** Creates `count` nodes with the names n0, n1, ... */
  addMany(count: number, options: Partial<EngineConfig> = {}): TestNode[] {
    return Array.from({ length: count }, (_, i) => this.add(`n${i}`, options));
  }

  /** From now on, everything that is sent to this address arrives at this node. */
  forward(address: Address, node: TestNode): void {
    this.#byAddress.set(formatAddress(address), node);
  }

  node(name: string): TestNode {
    const found = this.nodes.get(name);
    if (!found) throw new Error(`no node ${name}`);
    return found;
  }

  /** Calls the engine of a node now, and delivers what it sends. */
  act<T>(node: TestNode, step: (engine: GossipEngine, nowMs: number) => T): T {
    return node.driver.turn((nowMs) => step(node.engine, nowMs));
  }

  /** Lets all nodes join through the first one, and lets time pass until they know each other. */
  joinAll(limitMs = 60_000): number {
    const [first, ...others] = [...this.nodes.values()];
    for (const node of others) this.act(node, (engine, now) => engine.join(now, [(first as TestNode).address]));
    return this.until(() => this.isConverged(), limitMs);
  }

  /** True when every running node sees exactly the running nodes as alive. */
  isConverged(): boolean {
    const up = [...this.nodes.values()].filter((node) => node.isUp);
    // Check the count first, because this is fast and the function is called often.
    if (!up.every((node) => node.kernels.table.u32[TABLE.aliveCount >>> 2] === up.length)) return false;
    return up.every((node) =>
      node.engine.members().every(({ name, status }) => status !== 0 || this.nodes.get(name)?.isUp),
    );
  }

  crash(name: string): void {
    this.node(name).isUp = false;
  }

  /** Stops a process for a while. Everything that arrives has to wait. */
  pause(name: string, ms: number): void {
    this.node(name).pausedUntilMs = this.nowMs + ms;
  }

  /** Blocks everything between the two sides until the returned function is called. */
  partition(left: readonly string[], right: readonly string[]): () => void {
    const rule: LinkRule = ({ from, to }) =>
      (left.includes(from) && right.includes(to)) || (right.includes(from) && left.includes(to)) ? 'drop' : undefined;
    return this.rule(rule);
  }

  /** Adds a rule before the others. Call the returned function to remove it. */
  rule(rule: LinkRule): () => void {
    this.rules.unshift(rule);
    return () => {
      this.rules.splice(this.rules.indexOf(rule), 1);
    };
  }

  /** Lets `ms` of virtual time pass. */
  run(ms: number): void {
    this.#drive(this.nowMs + ms, () => false);
  }

  /** Lets time pass until `condition` is true. Returns the time that this took. Throws after `limitMs`. */
  until(condition: () => boolean, limitMs: number): number {
    const startMs = this.nowMs;
    if (condition()) return 0;
    if (!this.#drive(startMs + limitMs, condition)) throw new Error(`the condition did not hold within ${limitMs} ms`);
    return this.nowMs - startMs;
  }

  /** Delivers a packet that no engine has made. */
  inject(from: Address, to: TestNode, bytes: Uint8Array): void {
    to.driver.addPacket(from, bytes);
    to.driver.handlePackets();
  }

  /** Does what a node asks for, after a test has called its engine directly. */
  drain(node: TestNode): void {
    node.driver.drain();
  }

  #worldOf(node: TestNode): NodeWorld {
    const clock: Pick<NodeWorld, 'now' | 'soon' | 'after'> = {
      now: () => this.nowMs,
      soon: (run) => this.#at(this.nowMs, node, run),
      after: (ms, run) => {
        let isWanted = true;
        this.#at(this.nowMs + ms, node, () => {
          if (isWanted) run();
        });
        return () => {
          isWanted = false;
        };
      },
    };
    return {
      ...clock,
      jobs: localJobs(clock, node.kernels.codec),
      send: (to, bytes) => {
        if (node.isUp) this.#send(node, to, bytes.slice());
      },
      flush: () => {},
      connect: (to, timeoutMs, done) => this.#connect(node, to, timeoutMs, done),
      onEvent: (event) => {
        node.events.push(event);
        this.observer?.event(node, event);
      },
      wakeAt: (dueMs) => this.#at(Math.max(dueMs, this.nowMs), node, () => node.driver.wake(dueMs)),
      onTurnEnd: () => {},
    };
  }

  #send(from: TestNode, to: Address, bytes: Uint8Array): void {
    this.packetsSent++;
    if (this.#options.trace) this.trace.push(`${this.nowMs} ${from.name}>${formatAddress(to)} ${toHex(bytes)}`);
    const target = this.#byAddress.get(formatAddress(to));
    const delay = target && this.#delay(from, target, 'packet');
    this.observer?.sent({ from, to: target, via: 'packet', bytes, isLost: delay === undefined });
    if (!target || delay === undefined) return;
    this.#at(this.nowMs + delay, target, () => {
      this.inject(from.address, target, bytes);
    });
  }

  #connect(from: TestNode, to: Address, timeoutMs: number, done: (outcome: StreamConnection | Error) => void): void {
    const target = this.#byAddress.get(formatAddress(to));
    const delay = target && this.#delay(from, target, 'stream');
    if (!target || delay === undefined) {
      this.#at(this.nowMs + timeoutMs, from, () => done(new Error('timed out')));
      return;
    }
    const ours = new TestStream(to, (bytes) => this.#carry(from, target, bytes, theirs));
    const theirs = new TestStream({ ip: from.address.ip, port: 40000 }, (bytes) =>
      this.#carry(target, from, bytes, ours),
    );
    this.#at(this.nowMs + delay, from, () => {
      if (!target.isUp) {
        done(new Error('connection refused'));
        return;
      }
      this.#at(this.nowMs, target, () => target.driver.accept(theirs));
      done(ours);
    });
  }

  /** Delivers bytes, or the end (undefined), to the other side of a stream. */
  #carry(from: TestNode, to: TestNode, bytes: Uint8Array | undefined, other: TestStream): void {
    if (bytes) {
      if (this.#options.trace)
        this.trace.push(`${this.nowMs} ${from.name}=>${formatAddress(to.address)} ${toHex(bytes)}`);
      this.streamSizes.push(bytes.length);
      this.onStream?.(bytes);
    }
    const delay = this.#delay(from, to, 'stream');
    if (bytes) this.observer?.sent({ from, to, via: 'stream', bytes, isLost: delay === undefined });
    if (delay !== undefined) this.#at(this.nowMs + delay, to, () => other.take(bytes));
  }

  /** Delay of a packet; undefined when it is lost. Always draws a random number, whatever the rules say. */
  #delay(from: TestNode, to: TestNode, via: 'packet' | 'stream'): number | undefined {
    const isLost = via === 'packet' && this.#prng.unit() < this.loss;
    for (const rule of this.rules) {
      const verdict = rule({ from: from.name, to: to.name, via, nowMs: this.nowMs });
      if (verdict === 'drop') return undefined;
      if (verdict === 'pass') break;
      if (verdict !== undefined) return this.latencyMs + verdict;
    }
    return isLost ? undefined : this.latencyMs;
  }

  #drive(endMs: number, condition: () => boolean): boolean {
    let steps = 0;
    for (let step = this.#heap.next; step !== undefined && step.atMs <= endMs; step = this.#heap.next) {
      this.#heap.pop();
      steps = step.atMs > this.nowMs ? 0 : steps + 1;
      if (steps > STEPS_AT_ONE_TIME_MAX) throw new Error(`${steps} steps without time going on at ${this.nowMs} ms`);
      this.nowMs = Math.max(this.nowMs, step.atMs);
      const { node } = step;
      if (node && !node.isUp) continue;
      if (node && node.pausedUntilMs > this.nowMs) {
        this.#at(node.pausedUntilMs, node, step.run);
        continue;
      }
      step.run();
      if (condition()) return true;
    }
    this.nowMs = Math.max(this.nowMs, endMs);
    return false;
  }

  #at(atMs: number, node: TestNode | undefined, run: () => void): void {
    this.#heap.push(atMs, { atMs, node, run });
  }
}

/** Two nodes, a and b, that know each other. */
export function pair(
  options: GroupOptions = {},
  config: Partial<EngineConfig> = {},
): { group: Group; a: TestNode; b: TestNode } {
  const group = new Group(options);
  const a = group.add('a', config);
  const b = group.add('b', config);
  group.joinAll();
  return { group, a, b };
}

/** One node, a, that knows nobody. */
export function single(config: Partial<EngineConfig> = {}, options: GroupOptions = {}): { group: Group; a: TestNode } {
  const group = new Group(options);
  return { group, a: group.add('a', config) };
}

/** The nodes n0, n1, ..., which have joined through n0. */
export function formed(count: number, config: Partial<EngineConfig> = {}, options: GroupOptions = {}) {
  const group = new Group(options);
  const nodes = group.addMany(count, config);
  group.joinAll();
  return { group, nodes };
}

/** UTF-8 bytes. */
export const text = bytesOf;

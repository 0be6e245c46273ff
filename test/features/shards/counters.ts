// A simulated cluster whose shards hold lists of numbered calls, with the checks that all tests of shards
// share.
import type { Shards, Singleton } from '../../../src/cluster/api/calls/shards.ts';
import { textOf } from '../../../src/core/util/bytes.ts';
import { shardOfKey } from '../../../src/features/shards/hosts.ts';
import type { ShardsOptions } from '../../../src/features/shards/types.ts';
import { Simulation, type SimulationOptions } from '../../../src/lab/sim/simulation.ts';

export interface Shard {
  readonly id: number;
  /** The numbers of the calls that it has run, under all its owners. */
  readonly calls: number[];
}

export interface WorldOptions extends SimulationOptions {
  readonly count?: number;
  readonly quorum?: number;
  readonly isSingleton?: boolean;
  /** Duration of each `answer` and `lose`, virtual ms. */
  readonly answerMs?: number;
  readonly loseMs?: number;
}

type Callbacks = Required<Pick<ShardsOptions<Shard>, 'gain' | 'answer' | 'lose'>>;

export class World {
  readonly sim: Simulation;
  readonly count: number;
  /** The shard of each acknowledged call, by its number. */
  readonly acknowledged = new Map<number, number>();
  readonly failures: { readonly call: number; readonly code: string }[] = [];
  readonly ranTwice: number[] = [];
  readonly twoOwners: string[] = [];
  /** Each `gain`, in order. */
  readonly gains: { readonly id: number; readonly host: string; readonly hasState: boolean; readonly atMs: number }[] =
    [];
  readonly ran = new Set<number>();
  slowestMs = 0;
  readonly #options: WorldOptions;
  /** The hosts between `gain` and the end of `lose`, by shard. */
  readonly #owners = new Map<number, Map<string, Shard>>();
  readonly #handles = new Map<string, Shards | Singleton>();
  readonly #loops: Promise<void>[] = [];
  #isLoaded = false;
  #lastCall = 0;

  constructor(options: WorldOptions = {}) {
    const { count = 32, quorum: _, isSingleton, answerMs: __, loseMs: ___, ...ofSimulation } = options;
    this.#options = options;
    this.count = isSingleton ? 1 : count;
    this.sim = new Simulation({ profile: 'fast', history: 0, ...ofSimulation });
  }

  /** Starts hosts `h0`, `h1`, ... and a caller `c`, and waits until the shards have settled. */
  static async start(hosts: number, options: WorldOptions = {}, change?: Parameters<World['host']>[1]): Promise<World> {
    const world = new World(options);
    const names = Array.from({ length: hosts }, (_, i) => `h${i}`);
    world.sim.addNode('c');
    for (const name of names) world.sim.addNode(name, { seeds: ['c'] });
    world.sim.joinAll();
    for (const name of names) world.host(name, change);
    await world.settled();
    return world;
  }

  /** Starts a process, or starts it again, and makes it a host at once. */
  join(name: string, change?: Parameters<World['host']>[1]): void {
    if (this.sim.nodes.has(name)) this.sim.restart(name);
    else this.sim.addNode(name, { seeds: ['c'] });
    this.host(name, change);
  }

  /** `change` may replace options and callbacks. */
  host(name: string, change: (usual: Callbacks) => ShardsOptions<Shard> = () => ({})): void {
    const { quorum = 1, isSingleton, answerMs, loseMs } = this.#options;
    const usual: Callbacks = {
      gain: ({ id, state }) => {
        const shard = { id, calls: state ? JSON.parse(textOf(state)) : [] };
        const owners = this.#owners.get(id) ?? new Map();
        if (owners.size > 0) this.twoOwners.push(`${id}: ${name} and ${[...owners.keys()]} at ${this.sim.nowMs}`);
        this.#owners.set(id, owners.set(name, shard));
        this.gains.push({ id, host: name, hasState: state !== undefined, atMs: this.sim.nowMs });
        return shard;
      },
      answer: async (shard, { data }) => {
        const call = Number(textOf(data));
        if (this.ran.has(call)) this.ranTwice.push(call);
        this.ran.add(call);
        if (answerMs) await this.sim.runAsync(answerMs);
        shard.calls.push(call);
        return name;
      },
      lose: async (shard) => {
        if (loseMs) await this.sim.runAsync(loseMs);
        this.release(name, shard.id);
        return JSON.stringify(shard.calls);
      },
    };
    const cluster = this.sim.cluster(name);
    // A short `takeoverMs` lets the faults of these tests lead to takeovers.
    const options = { quorum, takeoverMs: 1000, ...usual, ...change(usual) };
    this.#handles.set(
      name,
      isSingleton ? cluster.singleton('w', options) : cluster.shards('w', { count: this.count, ...options }),
    );
  }

  release(host: string, id: number): void {
    this.#owners.get(id)?.delete(host);
  }

  handle(name = 'c'): Shards {
    const cluster = () => this.sim.cluster(name);
    const handle =
      this.#handles.get(name) ?? (this.#options.isSingleton ? cluster().singleton('w') : cluster().shards('w'));
    this.#handles.set(name, handle);
    return handle as Shards;
  }

  /** Resolves with the name of the host that answered. */
  async ask(key: string, from = 'c', timeoutMs = 5000): Promise<string> {
    const call = ++this.#lastCall;
    const handle = this.handle(from);
    const beganMs = this.sim.nowMs;
    try {
      const answer = await (this.#options.isSingleton
        ? (handle as unknown as Singleton).ask(String(call), { timeoutMs })
        : handle.ask(key, String(call), { timeoutMs }));
      this.acknowledged.set(call, this.#options.isSingleton ? 0 : handle.shardOf(key));
      this.slowestMs = Math.max(this.slowestMs, this.sim.nowMs - beganMs);
      return textOf(answer);
    } catch (error) {
      this.failures.push({ call, code: (error as { code: string }).code });
      throw error;
    }
  }

  /** Calls each shard once, and resolves with the hosts that answered. */
  callAll(from = 'c'): Promise<string[]> {
    return Promise.all(Array.from({ length: this.count }, (_, id) => this.ask(this.keyOf(id), from, 60_000)));
  }

  /** Resolves with the time until each shard has an owner, ms. */
  async untilOwned(): Promise<number> {
    const beganMs = this.sim.nowMs;
    while (this.owners().includes('') && this.sim.nowMs - beganMs < 60_000) await this.sim.runAsync(20);
    return this.sim.nowMs - beganMs;
  }

  /** A key of this shard. */
  keyOf(id: number): string {
    for (let i = 0; ; i++) if (shardOfKey(`k${i}`, this.count) === id) return `k${i}`;
  }

  /** Each of `loops` clients on a member makes a call, pauses, and makes the next. */
  load(from = 'c', loops = 4, pauseMs = 20): void {
    this.#isLoaded = true;
    const run = async (): Promise<void> => {
      while (this.#isLoaded) {
        await this.ask(`k${this.#lastCall % 997}`, from).catch(() => undefined);
        await this.sim.runAsync(pauseMs);
      }
    };
    for (let i = 0; i < loops; i++) this.#loops.push(run());
  }

  async unload(): Promise<void> {
    this.#isLoaded = false;
    await Promise.all(this.#loops.splice(0));
  }

  async settled(at = 'c', limitMs = 30_000): Promise<void> {
    const abort = new AbortController();
    await this.sim.untilAsync(this.handle(at).settled({ signal: abort.signal }), limitMs).finally(() => abort.abort());
  }

  crash(name: string, closeSockets = false): void {
    this.sim.crash(name, { closeSockets });
    for (const owners of this.#owners.values()) owners.delete(name);
  }

  leave(name: string): Promise<void> {
    return this.sim.cluster(name).leave();
  }

  async rollingRestart(names: readonly string[]): Promise<void> {
    for (const name of names) {
      await this.leave(name);
      await this.sim.runAsync(100);
      this.join(name);
      await this.settled(name);
    }
  }

  /** The owner of each shard; '' for none. */
  owners(): string[] {
    return Array.from({ length: this.count }, (_, id) => [...(this.#owners.get(id)?.keys() ?? [])].join('+'));
  }

  shardsOf(...hosts: string[]): number[] {
    return this.owners().flatMap((owner, id) => (hosts.includes(owner) ? [id] : []));
  }

  /** What has gone wrong. Calls to the shards in `excused` may be lost. */
  verdict(excused: readonly number[] = []): {
    lost: number[];
    ranTwice: number[];
    twoOwners: string[];
    ranUnavailable: number[];
  } {
    const kept = new Set(
      [...this.#owners.values()].flatMap((owners) => [...owners.values()].flatMap(({ calls }) => calls)),
    );
    return {
      lost: [...this.acknowledged].flatMap(([call, id]) => (kept.has(call) || excused.includes(id) ? [] : [call])),
      ranTwice: this.ranTwice,
      twoOwners: this.twoOwners,
      ranUnavailable: this.failures.flatMap(({ call, code }) =>
        code === 'ERR_SHARD_UNAVAILABLE' && this.ran.has(call) ? [call] : [],
      ),
    };
  }
}

export const FLAWLESS = { lost: [], ranTwice: [], twoOwners: [], ranUnavailable: [] };

import { bytesOf, concatBytes, latin1 } from '../../../core/util/bytes.ts';
import { asIs, readOptions } from '../../../core/util/options.ts';
import { Prng } from '../../../core/util/prng.ts';
import type { MapOptions } from '../../../features/maps/map-options.ts';
import type { ReplicatedMap } from '../../../features/maps/replicated-map.ts';
import type { MapStore } from '../../../features/maps/store/map-store.ts';
import { encodeValue, KEY_SPACE, nodeOf, recordKey, type Space } from '../../../features/maps/store/record.ts';
import { KIND } from '../../../features/maps/store/record-table.ts';
import { RecordChecker } from '../checkers/records.ts';
import { LATENCY, lossAt } from '../network/network.ts';
import type { Simulation } from '../simulation.ts';
import { type Playable, play, type TrialOptions, type TrialReport } from './play.ts';

/** Options of runMapTrial(). */
export interface MapTrialOptions extends TrialOptions {
  /** Makes node n0 forge state about the other nodes' writes. Default: true for every third seed. */
  readonly hasLiar?: boolean | undefined;
}

const MAP = 'trial';
const NODES_MIN = 3;
const NODES_MAX = 8;
/** The length of the first phase, in which nodes write while faults are injected, and of each step in it, ms. */
const SAFETY_MS = 90_000;
const STEP_MS = 500;
const TTL_MS_MAX = 61_000;
const KEYS = 12;
const ELEMENTS = 4;
/**
 * The time limit for all replicas to converge after the faults end, ms. It covers both the repair of the member lists
 * and the anti-entropy exchanges that follow.
 */
const HEAL_BOUND_MS = 240_000;

/** The trial's parameters, drawn at random from the seed. The individual faults are drawn later. */
interface MapParameters {
  readonly nodes: number;
  readonly options: MapOptions;
  readonly loss: number;
  readonly writes: number;
  readonly faults: number;
}

/**
 * A forged claim says that all members have seen the victim's writes up to some sequence number. That number exceeds
 * the victim's last real one by one of these amounts.
 */
const BEYOND = [1, 3, 20, 1000, 2 ** 40];

/**
 * Makes one member's map forge state about the writes of `victim`. It either claims that all members have seen writes
 * that the victim never made, or invents a write in the victim's name. Normal replication then spreads the forgery.
 */
function injectLie(store: MapStore, victim: string, keys: readonly string[], prng: Prng): string | undefined {
  const pick = <T>(list: readonly T[]): T | undefined => list[prng.below(Math.max(1, list.length))];
  const version = pick([...store.log.versions()].filter(({ writer }) => nodeOf(writer) === victim));
  const key = pick(keys);
  if (version === undefined || key === undefined) return undefined;
  const { writer, max } = version;
  const next = max + 1 + prng.below(5);
  const forge = (space: Space, group: string, rest: string): string => {
    const name = recordKey(space, bytesOf(group), bytesOf(rest));
    const value = encodeValue({ expiresMs: 0, base: { timeMs: 0, counter: 0 }, payload: bytesOf('forged') });
    const timeMs = Math.max(store.wallMs, store.clock.timeMs);
    store.apply(0, [{ key: name, writer, sequence: next, timeMs, counter: 0, kind: KIND.value, value }], []);
    return `${writer} wrote ${JSON.stringify(latin1(name))} as ${next}`;
  };
  if (prng.below(2) === 0) {
    const to = max + (pick(BEYOND) as number);
    store.table.log.cover(writer, 0, to);
    return `all have seen ${writer} up to ${to}`;
  }
  if (writer.endsWith('!')) return forge(KEY_SPACE.own, victim, key);
  return prng.below(2) === 0 ? forge(KEY_SPACE.counter, 'hits', writer) : forge(KEY_SPACE.shared, '', `forged ${key}`);
}

function draw(prng: Prng): MapParameters {
  const pick = <T>(list: readonly T[]): T => list[prng.below(list.length)] as T;
  return {
    nodes: NODES_MIN + prng.below(NODES_MAX - NODES_MIN + 1),
    options: {
      antiEntropyIntervalMs: pick([1000, 3000, 10_000]),
      certificateIntervalMs: pick([2000, 5000, 15_000]),
      ownerTtlMs: pick([5000, 20_000, 60_000]),
      gossipFanout: pick([0, 2, 3]),
      strategy: pick(['checksumFirst', 'checksumFirst', 'checksumFirst', 'range', 'merkle']),
      // Retention sites are the nodes that keep a dormant copy of a tombstone after it is collected. With few sites, a
      // deleted value can reappear: a node returns with an old write that nobody else has seen, and meets no site for
      // that key. This is a known limit of the method.
      retentionSites: pick([4, NODES_MAX]),
      packetBytes: pick([512, 1200]),
    },
    loss: pick([0, 0, 0.02, 0.1]),
    writes: pick([1, 2, 6]),
    faults: prng.below(9),
  };
}

/**
 * One run of a replicated map with parameters from a seed. First, nodes write while they are cut off, paused,
 * killed and restarted, with or without an older snapshot. Then the network works again, and all replicas
 * must become equal and contain every write of the surviving nodes. Finally the tombstones must disappear,
 * and nothing may come back.
 */
export function runMapTrial(seed: number, options: MapTrialOptions = {}): TrialReport {
  readOptions('runMapTrial()', options, asIs(['backend', 'trace', 'hasLiar']));
  const prng = new Prng(seed ^ 0x6d_61_70_73);
  const parameters = draw(prng);
  const { nodes, loss } = parameters;
  // Forgeries use their own random numbers, so that trials without them stay the same.
  const lies = (options.hasLiar ?? seed % 3 === 0) ? new Prng(seed ^ 0x6c_69_61_72) : undefined;
  const { trial, outcome } = play(
    { seed, history: 0, rejoinIntervalMs: 3000, network: { latency: LATENCY.lan, loss } },
    options,
    (simulation) => new MapTrial(simulation, parameters, prng, lies, options.trace),
  );
  return {
    parameters: {
      seed,
      nodes,
      profile: 'lan',
      tuning: {},
      lanNodes: [],
      clockRates: [],
      network: { loss },
      faults: [],
    },
    details: trial.story,
    boundMs: HEAL_BOUND_MS,
    ...outcome,
  };
}

class MapTrial implements Playable {
  /** An exchange of equal replicas has two messages. */
  readonly idle = { messages: 3 };
  healMs = 0;
  /** A human-readable log of the trial: its random parameters, then its events. */
  readonly story: string[] = [];
  readonly #simulation: Simulation;
  readonly #parameters: MapParameters;
  readonly #prng: Prng;
  readonly #checker: RecordChecker;
  readonly #snapshots = new Map<string, Uint8Array>();
  readonly #lies: Prng | undefined;
  readonly #trace: ((line: string) => void) | undefined;

  constructor(
    simulation: Simulation,
    parameters: MapParameters,
    prng: Prng,
    lies: Prng | undefined,
    trace: ((line: string) => void) | undefined,
  ) {
    this.#simulation = simulation;
    this.#parameters = parameters;
    this.#prng = prng;
    this.#lies = lies;
    this.#trace = trace;
    this.#checker = new RecordChecker(() =>
      Math.max(...[...simulation.nodes.values()].map((node) => node.wallMs(simulation.nowMs))),
    );
    this.story.push(JSON.stringify(parameters));
  }

  endState(): string[] {
    return this.#simulation.up.map(({ name }) => this.map(name).digest);
  }

  map(name: string): ReplicatedMap {
    return this.#simulation.map(name, MAP, this.#parameters.options);
  }

  run(): void {
    const simulation = this.#simulation;
    const prng = this.#prng;
    for (let i = 0; i < this.#parameters.nodes; i++) {
      simulation.addNode(`n${i}`, { clockRate: prng.below(2) === 0 ? 1 : 0.99 + 0.02 * prng.unit() });
      this.#open(`n${i}`);
    }
    simulation.joinAll();
    this.#safety();
    const expiredMs = simulation.nowMs + TTL_MS_MAX;
    this.#heal();
    this.#rest();
    // The map is not idle while values expire: clocks differ, so each expiry makes the replicas differ for a moment.
    simulation.run(Math.max(0, expiredMs - simulation.nowMs));
  }

  /** Opens the map in a new process of a node. */
  #open(name: string): void {
    this.#checker.watch(this.#simulation.node(name), this.map(name));
  }

  #safety(): void {
    const simulation = this.#simulation;
    const startMs = simulation.nowMs;
    const plan = Array.from({ length: this.#parameters.faults }, () => ({
      atMs: startMs + this.#prng.below(SAFETY_MS),
      lastsMs: this.#prng.below(SAFETY_MS),
      kind: this.#prng.below(6),
    })).sort((a, b) => a.atMs - b.atMs);
    const ends: { readonly atMs: number; readonly act: () => void }[] = [];
    while (simulation.nowMs < startMs + SAFETY_MS) {
      while (plan[0] && plan[0].atMs <= simulation.nowMs) {
        const { lastsMs, kind } = plan.shift() as (typeof plan)[number];
        const end = this.#fault(kind);
        if (end) ends.push({ atMs: simulation.nowMs + lastsMs, act: end });
      }
      for (const end of ends.filter(({ atMs }) => atMs <= simulation.nowMs)) {
        ends.splice(ends.indexOf(end), 1);
        end.act();
      }
      for (let i = 0; i < this.#parameters.writes; i++) this.#write();
      this.#lie();
      simulation.run(STEP_MS);
    }
    for (const { act } of ends) act();
  }

  #note(line: string): void {
    this.story.push(`${(this.#simulation.nowMs / 1000).toFixed(1)} s: ${line}`);
    this.#trace?.(line);
  }

  /** Starts a fault. Returns the function that ends it. */
  #fault(kind: number): (() => void) | undefined {
    const simulation = this.#simulation;
    const prng = this.#prng;
    const { up } = simulation;
    const victim = up[prng.below(Math.max(1, up.length))]?.name;
    if (victim === undefined) return undefined;
    if (kind <= 1) {
      const side = [...simulation.nodes.keys()].filter(() => prng.below(2) === 0);
      this.#note(`partition ${side.join(' ')}`);
      return simulation.partition(side);
    }
    if (kind <= 3) {
      // At least one node must survive, so that there is something to check.
      if (up.length < 2) return undefined;
      const hasSnapshot = this.#snapshots.has(victim) && prng.below(2) === 0;
      this.#note(`crash ${victim}, ${hasSnapshot ? 'an older snapshot is left' : 'nothing is left'}`);
      simulation.crash(victim);
      return () => {
        this.#note(`restart ${victim}`);
        const node = simulation.restart(victim);
        this.#open(victim);
        const snapshot = hasSnapshot ? this.#snapshots.get(victim) : undefined;
        if (snapshot) this.map(victim).restore(snapshot);
        // Join through all other nodes. If each node had a single seed, two nodes that restart at the same time might
        // find only each other.
        const others = simulation.up.filter(({ name }) => name !== victim).map(({ address }) => address);
        simulation.act(node.name, (engine, now) => engine.join(now, others));
      };
    }
    if (kind === 4) {
      const ms = 1000 + prng.below(20_000);
      this.#note(`pause ${victim} for ${ms} ms`);
      simulation.pause(victim, ms);
      return undefined;
    }
    this.#note(`half of all packets of ${victim} are lost`);
    return simulation.rule(lossAt([victim], 0.5));
  }

  #write(): void {
    const { up, nowMs } = this.#simulation;
    const prng = this.#prng;
    const node = up[prng.below(up.length)];
    if (!node || node.pausedUntilMs > nowMs) return;
    const map = this.map(node.name);
    const key = `k${prng.below(KEYS)}`;
    const value = new Uint8Array(prng.below(20) === 0 ? 3000 : prng.below(40));
    prng.fill(value);
    switch (prng.below(12)) {
      case 0:
      case 1:
      case 2:
        map.set(key, value);
        break;
      case 3:
      case 4:
        map.delete(key);
        break;
      case 5:
        map.set(key, value, { ttlMs: 1000 + prng.below(TTL_MS_MAX - 1000) });
        break;
      case 6:
        map.own.set(key, value);
        break;
      case 7:
        map.own.delete(key);
        break;
      case 8:
        map.counter('hits').add(prng.below(7) - 3);
        break;
      case 9:
        map.orSet('set').add(`e${prng.below(ELEMENTS)}`);
        break;
      case 10:
        map.orSet('set').delete(`e${prng.below(ELEMENTS)}`);
        break;
      default:
        map.register('register').set(value);
    }
    if (prng.below(40) === 0) this.#snapshots.set(node.name, concatBytes([...map.snapshot()]));
  }

  #lie(): void {
    const liar = this.#simulation.node('n0');
    const victims = this.#simulation.up.filter((node) => node !== liar);
    const victim = victims[this.#lies?.below(Math.max(1, victims.length)) ?? 0];
    if (!this.#lies || !victim || !liar.isUp || liar.pausedUntilMs > this.#simulation.nowMs) return;
    const keys = Array.from({ length: KEYS }, (_, i) => `k${i}`);
    const lie = injectLie(this.map(liar.name).store, victim.name, keys, this.#lies);
    if (lie !== undefined) this.#note(`n0 lies: ${lie}`);
  }

  /** The network works again. All running nodes must get the same content. */
  #heal(): void {
    const simulation = this.#simulation;
    simulation.network.clear();
    simulation.network.options = { ...simulation.network.options, loss: 0 };
    const startMs = simulation.nowMs;
    // Groups of nodes that have forgotten each other find each other again through their seeds.
    const [first, ...others] = simulation.up;
    if (first) for (const { name } of others) simulation.act(name, (engine, now) => engine.join(now, [first.address]));
    while (!this.#isSame()) {
      if (simulation.nowMs - startMs > HEAL_BOUND_MS) {
        const states = simulation.up.map(
          ({ name, engine }) => `${name} ${this.map(name).digest} ${engine.memberCount}`,
        );
        throw new Error(`agreement: replicas differ ${HEAL_BOUND_MS} ms after healing (${states.join(', ')})`);
      }
      simulation.run(STEP_MS);
    }
    this.healMs = simulation.nowMs - startMs;
    this.#verify();
  }

  /** The last phase, without writes: checks that all tombstones are collected, and that no deleted value reappears. */
  #rest(): void {
    const simulation = this.#simulation;
    const { certificateIntervalMs = 0 } = this.#parameters.options;
    const endMs = simulation.nowMs + 10 * certificateIntervalMs + 60_000;
    while (simulation.nowMs < endMs) {
      simulation.run(STEP_MS);
      if (this.#isSame() && simulation.up.every(({ name }) => this.map(name).stats.tombstones === 0)) {
        this.#verify();
        return;
      }
    }
    const left = simulation.up.map(({ name }) => `${name} ${this.map(name).stats.tombstones}`);
    throw new Error(`certificates: tombstones that everybody has are still there (${left.join(', ')})`);
  }

  #isSame(): boolean {
    const digests = new Set(this.#simulation.up.map(({ name }) => this.map(name).digest));
    return digests.size <= 1 && this.#simulation.isConverged();
  }

  #verify(): void {
    const simulation = this.#simulation;
    const [first, ...others] = simulation.up;
    if (!first) return;
    const lines = this.map(first.name).dump();
    for (const { name } of others) {
      const theirs = this.map(name).dump();
      const at = lines.findIndex((line, i) => line !== theirs[i]);
      if (at >= 0 || lines.length !== theirs.length)
        throw new Error(`sums: ${first.name} and ${name} have one sum and are not the same`);
    }
    const isUp = (name: string): boolean => simulation.nodes.get(name)?.isUp === true;
    for (const node of simulation.up)
      this.#checker.verify(node, this.map(node.name), isUp, node.wallMs(simulation.nowMs));
  }
}

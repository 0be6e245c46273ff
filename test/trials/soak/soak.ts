import type { ClusterMap } from '../../../src/cluster/api/maps/map.ts';
import type { Cluster } from '../../../src/cluster/cluster.ts';
import type { Prng } from '../../../src/core/util/prng.ts';
import type { SimNode } from '../../../src/lab/sim/node/sim-node.ts';
import type { Simulation } from '../../../src/lab/sim/simulation.ts';
import { LeafReader } from './leaf-reader.ts';
import { Model, type Version } from './model.ts';
import { COLLECTOR_MS, OWNER_TTL_MS, optionsOf, type SoakPlan } from './plan.ts';
import { Mirror, readCells } from './reader.ts';
import { KEYS, type SoakClock, SoakWorkload, type Writer } from './workload.ts';

const STEP_MS = 250;
/** A write must have reached all members after this time, ms. */
const DELIVERY_MS = 1000;
/** The longer delivery limit, ms. It applies if writes spread by gossip, or while a stopped member counts as alive. */
const SLOW_DELIVERY_MS = 6000;
/** After a value or an owner has expired, its 'expire' event must come within this time, ms. */
const EXPIRY_MS = 2500;
/** The maximum lifetime of a tombstone, ms, not counting clock skew. */
const TOMBSTONE_MS = 45 * COLLECTOR_MS;
/** The longest time that a member may wait for anything, ms. */
const WAIT_MS = 30_000;
/** How long a zone is cut off, ms. That is longer than OWNER_TTL_MS, and the others need 4 s to notice it. */
const OUTAGE_MS = 8000;
/** The names of the maps. Every member opens the first one. */
const MAPS = ['common', 'rare'] as const;
const LAN = { ringIntervalMs: 0, urgentNews: false };

interface Replica extends Writer {
  readonly mirror: Mirror;
  /** When the map was synced, as read on a wall clock that is ahead by the maximum skew. */
  readonly syncedMs: number;
}

interface Member {
  readonly node: SimNode;
  readonly cluster: Cluster;
  readonly isSlow: boolean;
  readonly zone: string | undefined;
  /** `opened` holds all maps that the member has opened, by name. `replicas` holds those that have also synced. */
  readonly opened: Map<string, ClusterMap>;
  readonly replicas: Map<string, Replica>;
  /** When the member opened the registry and registered its service. */
  registryMs?: number;
  /** True when the member is about to stop, and makes no more writes. */
  isEnding: boolean;
}

/** A member that has stopped or crashed, but that at least one other member still lists as living. */
interface Ending {
  readonly name: string;
  /**
   * The expected removals of this member's records. Each is a Version (model.ts) with a time limit in ms, by which all
   * readers must see the removal. The limit counts from when no member lists this member any more.
   */
  readonly versions: readonly (readonly [Version, number])[];
}

/** Programs that use maps and the registry through the public API, checked against a Model at every step. */
export class Soak {
  readonly story: string[] = [];
  readonly #simulation: Simulation;
  readonly #plan: SoakPlan;
  readonly #random: Prng;
  readonly #clock: SoakClock;
  readonly #workloads: ReadonlyMap<string, SoakWorkload>;
  readonly #services = new Model();
  readonly #members = new Set<Member>();
  #endings: Ending[] = [];
  #started = 0;
  /** While a zone is lost: when the zones must have caught up with each other again. */
  #healedMs = 0;
  /** The leaf that reads now, and the members that it knew at its start. */
  #reader: { readonly reader: LeafReader; readonly seeds: readonly Member[] } | undefined;
  #leaves = 0;
  #failure: unknown;

  constructor(simulation: Simulation, plan: SoakPlan, random: Prng) {
    this.#simulation = simulation;
    this.#plan = plan;
    this.#random = random;
    this.#clock = {
      nowMs: () => simulation.nowMs,
      dueMs: () => Math.max(this.#healedMs, simulation.nowMs + this.#deliveryMs),
    };
    this.#workloads = new Map(MAPS.map((name) => [name, new SoakWorkload(plan, random, this.#clock)]));
  }

  /** Rejects when an invariant is violated. */
  async run(): Promise<void> {
    const { members, durationMs, deployMs } = this.#plan;
    for (let i = 0; i < members; i++) await this.#start();
    while (this.#simulation.nowMs < durationMs) {
      await this.#pass(Math.min(this.#random.below(2 * deployMs), durationMs - this.#simulation.nowMs));
      if (this.#plan.losesZones && this.#random.below(4) === 0) await this.#loseZone();
      await this.#changeMembers();
    }
    await this.#pass(this.#deliveryMs);
    for (const member of this.#members) member.isEnding = true;
    this.#reader?.reader.leaf.crash();
  }

  get #deliveryMs(): number {
    const isSlow = this.#endings.length > 0 || [...this.#members].some((member) => member.isSlow);
    return isSlow ? SLOW_DELIVERY_MS : DELIVERY_MS;
  }

  #pick<T>(items: Iterable<T>): T | undefined {
    const all = [...items];
    return all[this.#random.below(Math.max(1, all.length))];
  }

  #note(line: string): void {
    this.story.push(`${(this.#simulation.nowMs / 1000).toFixed(2)} s: ${line}`);
  }

  // Members

  /** Resolves when the member is ready as production.md defines it: it has joined, and waits for no map. */
  async #start(): Promise<Member> {
    const { zones, hasSlowMembers, skewMs, opensLate, hasRegistry } = this.#plan;
    const random = this.#random;
    const name = `pod-${this.#started++}`;
    const isSlow = hasSlowMembers && this.#simulation.nowMs < this.#plan.durationMs / 2 && random.below(2) === 0;
    const zone = zones > 0 ? `z${random.below(zones)}` : undefined;
    const node = this.#simulation.addNode(name, { zone, tuning: isSlow ? LAN : {} });
    node.clockErrorMs = random.below(3) === 0 ? skewMs : 0;
    this.#note(`${name} starts: ${JSON.stringify({ zone, isSlow, aheadMs: node.clockErrorMs })}`);
    const cluster = this.#simulation.cluster(name);
    const seed = this.#pick(this.#members);
    const member: Member = { node, cluster, isSlow, zone, opened: new Map(), replicas: new Map(), isEnding: false };
    for (const [event, status] of [
      ['leave', 'left'],
      ['dead', 'dead'],
    ] as const) {
      cluster.on(event, (other) => {
        if (other.status !== status)
          this.#failure ??= new Error(`events: ${event} of a member that is ${other.status}`);
      });
    }
    if (seed) await this.#await(cluster.join([seed.node.name]));
    this.#members.add(member);
    for (const map of opensLate ? MAPS.slice(0, 1) : MAPS) this.#open(member, map);
    if (hasRegistry && !opensLate) this.#register(member);
    return member;
  }

  /** Changes the membership: either a deploy replaces some members, or a member crashes and a new one starts. */
  async #changeMembers(): Promise<void> {
    const old = this.#pick(this.#members) as Member;
    const isCrash = this.#plan.hasCrashes && this.#random.below(3) === 0 && this.#isDispensable(old, MAPS);
    if (isCrash) {
      old.isEnding = true;
      // Let the member's writes spread first, because a write is not durable until it has reached another member.
      await this.#pass(this.#deliveryMs);
      this.#note(`${old.node.name} crashes`);
      this.#end(old);
      this.#simulation.crash(old.node.name, { closeSockets: this.#random.below(2) === 0 });
      await this.#start();
      return;
    }
    const isTogether = this.#plan.leavesTogether && this.#random.below(2) === 0;
    const leaving = [...this.#members].filter((member) => member === old || (isTogether && this.#random.below(4) > 0));
    const successor = await this.#start();
    for (const name of leaving.flatMap(({ opened }) => [...opened.keys()]))
      if (!successor.opened.has(name)) this.#open(successor, name);
    for (const member of leaving) {
      this.#note(`${member.node.name} leaves`);
      member.isEnding = true;
      this.#end(member);
    }
    await this.#await(Promise.all(leaving.map(({ cluster }) => cluster.leave())));
    while (this.#members.size < this.#plan.members) await this.#start();
  }

  /** Cuts a zone off while both sides write. A map that only the other side has must not keep synced() waiting. */
  async #loseZone(): Promise<void> {
    const simulation = this.#simulation;
    const inside = this.#pick(this.#members) as Member;
    const outside = [...this.#members].find(({ zone }) => zone !== inside.zone);
    if (!outside || this.#endings.length > 0) return;
    const far = outside.cluster.map('far');
    this.#healedMs = simulation.nowMs + SLOW_DELIVERY_MS + OUTAGE_MS + SLOW_DELIVERY_MS;
    // The earlier writes have earlier deadlines.
    await this.#pass(SLOW_DELIVERY_MS);
    this.#note(`${inside.zone} is cut off`);
    const names = [...this.#members].filter(({ zone }) => zone === inside.zone).map(({ node }) => node.name);
    const heal = simulation.partition(names);
    const near = inside.cluster.map('far');
    await Promise.all([simulation.untilAsync(near.synced(), OUTAGE_MS), this.#pass(OUTAGE_MS)]);
    heal();
    await this.#pass(SLOW_DELIVERY_MS);
    for (const map of [near, far]) map.close();
  }

  get #isOutage(): boolean {
    return this.#simulation.nowMs < this.#healedMs;
  }

  /** True when losing this member loses no data: each of the named maps that it has open is also synced elsewhere. */
  #isDispensable(member: Member, names: readonly string[]): boolean {
    const others = [...this.#members].filter((other) => other !== member && !other.isEnding);
    return names.every((name) => !member.opened.has(name) || others.some(({ replicas }) => replicas.has(name)));
  }

  #end(member: Member): void {
    const { name } = member.node;
    const { nowMs } = this.#simulation;
    this.#members.delete(member);
    this.#reader?.reader.excuse();
    const versions: [Version, number][] = [];
    const end = (model: Model, prefix: string, keptMs: number, lateMs: number): void => {
      for (const id of model.ids(prefix)) {
        const version = { value: undefined, by: name, fromMs: nowMs + keptMs, dueMs: Number.POSITIVE_INFINITY };
        model.add(id, version);
        versions.push([version, keptMs + lateMs]);
      }
    };
    for (const { model } of this.#workloads.values()) end(model, `own/${name}/`, OWNER_TTL_MS, EXPIRY_MS);
    end(this.#services, `${name}/`, 0, STEP_MS);
    this.#endings.push({ name, versions });
  }

  #noteEndings(): void {
    const isListed = (name: string): boolean =>
      this.#simulation.up.some(({ cluster }) => cluster?.members().some((other) => other.name === name));
    this.#endings = this.#endings.filter(({ name, versions }) => {
      if (isListed(name)) return true;
      for (const [version, afterMs] of versions) version.dueMs = this.#simulation.nowMs + afterMs;
      return false;
    });
  }

  // Programs

  #open(member: Member, name: string): void {
    const { node, cluster, opened, replicas } = member;
    const map = cluster.map(name, optionsOf(this.#plan));
    const mirror = new Mirror(map, this.#fail);
    const isOpen = (): boolean => opened.get(name) === map && this.#members.has(member);
    opened.set(name, map);
    this.#note(`${node.name} opens ${name}`);
    const synced = (): void => {
      if (!isOpen()) return;
      const wallMs = (): number => node.wallMs(this.#simulation.nowMs);
      const syncedMs = wallMs() - node.clockErrorMs + this.#plan.skewMs;
      const replica = { name: node.name, map, mirror, wallMs, syncedMs };
      replicas.set(name, replica);
      if (this.#plan.hasWritingListener)
        this.#workloads.get(name)?.keepLeases(replica, () => isOpen() && replicas.has(name) && !member.isEnding);
    };
    map
      .synced()
      .then(synced, (error: unknown) => isOpen() && this.#fail(error))
      .catch(this.#fail);
  }

  /** A member deletes what it owns in a map, and closes the map in the same turn. */
  #close(member: Member, name: string): void {
    const replica = member.replicas.get(name);
    if (!replica || !this.#isDispensable(member, [name])) return;
    this.#workloads.get(name)?.deleteJobs(replica);
    this.#note(`${member.node.name} closes ${name}`);
    member.opened.get(name)?.close();
    member.opened.delete(name);
    member.replicas.delete(name);
    if (this.#random.below(4) === 0) this.#open(member, name);
  }

  #register(member: Member): void {
    const { nowMs } = this.#simulation;
    const { name } = member.node;
    member.registryMs = nowMs;
    this.#note(`${name} registers`);
    member.cluster.registry({ massLoss: false }).register({ name: 'web', port: 80 }).catch(this.#fail);
    this.#services.add(`${name}/web:80`, { value: 'listed', by: name, fromMs: nowMs, dueMs: this.#clock.dueMs() });
  }

  #act(): void {
    const member = this.#pick([...this.#members].filter(({ isEnding }) => !isEnding));
    if (!member) return;
    for (const [name, replica] of member.replicas) this.#workloads.get(name)?.step(replica);
    if (this.#plan.hasLeaves) this.#readByLeaf();
    if (this.#isOutage) return;
    if (!this.#plan.opensLate || this.#random.below(10) > 0 || this.#members.size !== this.#plan.members) return;
    if (this.#plan.hasRegistry && member.registryMs === undefined) this.#register(member);
    else if (member.opened.has('rare')) this.#close(member, 'rare');
    else this.#open(member, 'rare');
  }

  /** Leaves come and go. One whose seeds have all ended is replaced, because simulated seeds are fixed addresses. */
  #readByLeaf(): void {
    const members = [...this.#members];
    if (!this.#reader?.seeds.some((seed) => this.#members.has(seed)) || this.#random.below(60) === 0) {
      this.#reader?.reader.leaf.crash();
      const names = members.map(({ node }) => node.name);
      const leaf = this.#simulation.addLeaf(`leaf-${this.#leaves++}`, names);
      this.#reader = { reader: new LeafReader(leaf), seeds: members };
    }
    const { reader } = this.#reader;
    const name = this.#pick(MAPS) as string;
    if (!reader.isReading && members.some(({ replicas }) => replicas.has(name)))
      reader
        .read(name, `k${this.#random.below(KEYS)}`, (this.#workloads.get(name) as SoakWorkload).model)
        .catch(this.#fail);
    reader.observe(this.#simulation.nowMs);
    if (this.#isOutage || this.#endings.length > 0) reader.excuse();
  }

  // Time

  readonly #fail = (error: unknown): void => {
    this.#failure ??= error;
  };

  async #pass(ms: number): Promise<void> {
    for (const endMs = this.#simulation.nowMs + ms; this.#simulation.nowMs < endMs; ) {
      this.#act();
      await this.#simulation.runAsync(STEP_MS);
      this.#check();
    }
  }

  async #await(promise: Promise<unknown>): Promise<void> {
    await this.#simulation.untilAsync(promise, WAIT_MS);
    this.#noteEndings();
  }

  #check(): void {
    if (this.#failure) throw this.#failure;
    const { nowMs } = this.#simulation;
    this.#noteEndings();
    const member = this.#pick(this.#members) as Member;
    const wallMs = member.node.wallMs(nowMs);
    const slowestMs = wallMs - member.node.clockErrorMs;
    const complain = (problem: string | undefined, where: string): void => {
      if (problem !== undefined) throw new Error(`${problem}, in ${where} of ${member.node.name} at ${nowMs} ms`);
    };
    for (const [name, { map, mirror, syncedMs }] of member.replicas) {
      const workload = this.#workloads.get(name) as SoakWorkload;
      const cells = readCells(map);
      workload.model.prune(nowMs, slowestMs);
      complain(workload.model.problemOf(cells, nowMs, wallMs, syncedMs), name);
      complain(mirror.problemOf(cells, nowMs, EXPIRY_MS), name);
      complain(this.#growthOf(map, workload), name);
    }
    const unasked = MAPS.find((name) => !member.opened.has(name) && member.cluster.mapNames().includes(name));
    complain(unasked && `leaf: a read has opened ${unasked}`, 'the maps');
    if (this.#isOutage || nowMs - (member.registryMs ?? nowMs) <= SLOW_DELIVERY_MS) return;
    const instances = member.cluster.registry().all('web');
    this.#services.prune(nowMs, slowestMs);
    complain(
      this.#services.problemOf(new Map(instances.map(({ id }) => [id, 'listed'])), nowMs, wallMs),
      'the registry',
    );
  }

  #growthOf({ stats }: ClusterMap, workload: SoakWorkload): string | undefined {
    const { records, tombstones } = stats;
    const tombstonesMax = workload.tombstonesMax(TOMBSTONE_MS + 2 * this.#plan.skewMs);
    if (tombstones > tombstonesMax) return `growth: ${tombstones} tombstones, expected at most ${tombstonesMax}`;
    // `members + 8` allows for one extra record per current or recent member: the checksum of its tombstones.
    const recordsMax = workload.valuesMax + tombstonesMax + this.#plan.members + 8;
    return records > recordsMax ? `growth: ${records} records, expected at most ${recordsMax}` : undefined;
  }
}

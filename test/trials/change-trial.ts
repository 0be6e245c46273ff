import type { Cluster } from '../../src/cluster/cluster.ts';
import { asIs, defined, type Overrides, readOptions } from '../../src/core/util/options.ts';
import { Prng } from '../../src/core/util/prng.ts';
import { MESSAGE } from '../../src/core/wire/constants.ts';
import { CRC_HEADER_BYTES } from '../../src/core/wire/packet.ts';
import type { Simulation } from '../../src/lab/sim/simulation.ts';
import { checkIdleAsync, relayMessages } from '../../src/lab/sim/trial/idle.ts';
import { stage, type TrialOptions, type TrialReport } from '../../src/lab/sim/trial/play.ts';

/** A cluster with default options, in which every member has a registry. */
export interface ChangeSetting {
  readonly members: number;
  /** The number of zones; 0 = the cluster has no zones. */
  readonly zones: number;
  /** Share of lost packets. */
  readonly loss: number;
  /** One member receives no packet while a change spreads. */
  readonly hasGap: boolean;
}

/** What a change has cost. */
export interface ChangeCost {
  readonly kind: string;
  /** The packets per member, beyond the idle traffic. */
  readonly packets: number;
  /** The time until every member had the change, ms. */
  readonly ms: number;
}

export interface ChangeReport extends TrialReport {
  readonly costs: readonly ChangeCost[];
  /** The time from the opening of all registries until the traffic was back at its idle level, ms. */
  readonly settleMs: number;
  /** The packets that an idle member sends per second. */
  readonly idlePackets: number;
}

interface Change {
  /**
   * `updates` is the number of updates that the change causes. `lastsMs` is the time until the last of them is made.
   */
  readonly updates: number;
  readonly lastsMs: number;
  readonly hasPoll?: boolean;
  make(): unknown;
  hasArrived(cluster: Cluster): boolean;
}

/** The most packets that one update may cost per member, without and with packet loss. */
const PACKETS_MAX = { plain: 2, lossy: 3 } as const;
/**
 * A fixed allowance of packets per update and zone, on top of PACKETS_MAX. `updates` allows for the gossip of the
 * member that made the update, and for the duplicate that a zone's second relay forwards. `probes` allows for extra
 * probes.
 */
const ORIGIN_PACKETS = { updates: 50, probes: 30 } as const;
/**
 * The packets of a majority poll, in which an accuser checks that it can reach most members before it declares a death.
 * It asks up to 64 members, at four packets each.
 */
const POLL_PACKETS = 256;
/**
 * The time within which all members must have an update, ms, plus any delay between zones. `repaired` applies to runs
 * in which packets are lost.
 */
const ARRIVAL_MS = { plain: 250, repaired: 1000 } as const;
const SETTLE_MS = 15_000;
/** An idle member sends `mean` packets per second, and in some seconds up to `variation` more. */
const IDLE_PACKETS = { mean: 5.1, variation: 3 } as const;
/** The length of each traffic measurement, ms. It is the period with which an idle member's probes repeat. */
const WINDOW_MS = 16_000;
const STEP_MS = 10;
const GAP_MS = 150;
const PAUSE_MS = 1000;
const ZONE_DELAY_MS = 30;
/** The index of the first member that only observes. The members before it make the changes. */
const FIRST_BYSTANDER = 8;

const PROBES: readonly unknown[] = [MESSAGE.ping, MESSAGE.indirectPing, MESSAGE.ack, MESSAGE.nack];

/** True for a heartbeat or a probe message that carries no piggybacked update. */
const isBareProbe = (packet: Uint8Array): boolean =>
  PROBES.includes(packet[packet[0] === MESSAGE.hasCrc ? CRC_HEADER_BYTES : 0]);

function draw(seed: number): ChangeSetting {
  const random = new Prng(seed ^ 0x63_68_61_6e);
  const pick = <T>(...values: T[]): T => values[random.below(values.length)] as T;
  const members = pick(12, 35, 60) + random.below(20);
  const [loss, hasGap] = pick<[number, boolean]>([0, false], [0, true], [0.02, false]);
  return { members, zones: members < 35 ? 0 : pick(0, 0, 3), loss, hasGap };
}

/**
 * One run that makes each kind of change once. It checks that every member gets each change soon. It also bounds the
 * packets of an update: PACKETS_MAX for each member, plus ORIGIN_PACKETS, which dominate in a small cluster. `setting`
 * overrides the values that are drawn from the seed.
 */
export async function runChangeTrial(
  seed: number,
  options: TrialOptions & { readonly setting?: Overrides<ChangeSetting> | undefined } = {},
): Promise<ChangeReport> {
  readOptions('runChangeTrial()', options, asIs(['backend', 'trace', 'setting']));
  const setting = { ...draw(seed), ...defined(options.setting) };
  const { simulation, outcomeOf } = stage({ seed, history: 0 }, options);
  const trial = new ChangeTrial(simulation, setting, `m${seed}-`);
  const error: unknown = await trial
    .run()
    .then(() => checkIdleAsync(simulation, { messages: 1 + relayMessages(setting.zones) }))
    .catch((thrown: unknown) => thrown);
  const { costs, idlePackets, settleMs } = trial;
  const { members: nodes, loss } = setting;
  return {
    parameters: {
      seed,
      nodes,
      profile: 'fast',
      tuning: {},
      lanNodes: [],
      clockRates: [],
      network: { loss },
      faults: [],
    },
    details: [
      `seed ${seed}: ${JSON.stringify(setting)}`,
      ...costs.map(({ kind, packets, ms }) => `${kind}: ${packets.toFixed(1)} packets per member, ${ms} ms`),
    ],
    boundMs: SETTLE_MS,
    costs,
    idlePackets,
    settleMs,
    ...outcomeOf(error, settleMs),
  };
}

class ChangeTrial {
  readonly costs: ChangeCost[] = [];
  settleMs = 0;
  idlePackets = 0;
  readonly #simulation: Simulation;
  readonly #setting: ChangeSetting;
  /**
   * The prefix of all member names. Hashes of the names determine the members' order on the heartbeat ring, and the
   * groups through which updates are forwarded (protocol/fast/slice-leaders.ts). So another prefix tests another
   * layout.
   */
  readonly #prefix: string;
  /** The member that receives nothing, and until when. */
  #gap = { name: '', untilMs: 0 };
  /** The number of packets so far, not counting heartbeats and probe messages without updates (isBareProbe()). */
  #others = 0;
  /** How fast `#others` grows in the idle cluster, per member and second. */
  #idleOthers = 0;
  readonly #problems: string[] = [];

  constructor(simulation: Simulation, setting: ChangeSetting, prefix: string) {
    this.#simulation = simulation;
    this.#setting = setting;
    this.#prefix = prefix;
  }

  async run(): Promise<void> {
    const simulation = this.#simulation;
    const { members, loss } = this.#setting;
    const zoneOf = (name: string): string | undefined => this.#zoneOf(Number(name.slice(this.#prefix.length)));
    simulation.rule(({ from, to, kind, nowMs }, random) => {
      if (kind === 'packet' && to === this.#gap.name && nowMs < this.#gap.untilMs) return 'drop';
      if (this.#setting.zones === 0 || zoneOf(from) === zoneOf(to)) return undefined;
      return kind === 'packet' && random.unit() < simulation.network.options.loss ? 'drop' : { delayMs: ZONE_DELAY_MS };
    });
    simulation.check({
      name: 'packets',
      packet: (_, bytes) => {
        if (!isBareProbe(bytes)) this.#others++;
      },
    });
    for (let i = 0; i < members; i++) simulation.addNode(this.#name(i), { zone: this.#zoneOf(i) });
    simulation.acquaint();
    simulation.run(3000);
    await this.#openRegistries();
    simulation.network.options = { ...simulation.network.options, loss };
    // A member probes more often once it has had a late ack, so the idle traffic rises for some seconds.
    if (loss > 0) {
      await simulation.runAsync(WINDOW_MS);
      await this.#measureIdle();
    }
    const bystanders = Array.from({ length: members - FIRST_BYSTANDER }, (_, i) => this.#cluster(FIRST_BYSTANDER + i));
    for (const [kind, change] of Object.entries(this.#changes())) await this.#measure(kind, change, bystanders);
    if (this.#problems.length > 0) throw new Error(`cost: ${this.#problems.join('; ')}`);
  }

  async #openRegistries(): Promise<void> {
    const { members } = this.#setting;
    for (let i = 0; i < members; i++) this.#cluster(i).registry();
    const rates: number[] = [];
    while (rates.length * 1000 <= SETTLE_MS) rates.push(await this.#rateIn(1000));
    await this.#measureIdle();
    this.settleMs = 1000 * (1 + rates.findLastIndex((rate) => rate > this.idlePackets + IDLE_PACKETS.variation));
    if (this.settleMs > SETTLE_MS) this.#problems.push(`the registries settled after ${this.settleMs} ms`);
    // Check the idle rate only without zones, because the members that link zones send additional heartbeats.
    if (this.#setting.zones === 0 && this.idlePackets > IDLE_PACKETS.mean)
      this.#problems.push(`an idle member sends ${this.idlePackets.toFixed(1)} packets per second`);
  }

  #changes(): Record<string, Change> {
    const simulation = this.#simulation;
    const { members } = this.#setting;
    const once = (make: Change['make'], hasArrived: Change['hasArrived']): Change => ({
      updates: 1,
      lastsMs: 0,
      make,
      hasArrived,
    });
    const member = (cluster: Cluster, index: number) => cluster.member(this.#name(index));
    const offer = (index: number): Promise<unknown> =>
      this.#cluster(index).registry().register({ name: 'web', port: 80 });
    const offers = (cluster: Cluster, index: number): boolean =>
      cluster.registry().instances('web')[0]?.member === this.#name(index);
    const join = (index: number): Promise<unknown> => {
      simulation.addNode(this.#name(index), { zone: this.#zoneOf(index) });
      return this.#cluster(index).join([this.#name(0)]);
    };
    return {
      join: once(
        () => join(members),
        (cluster) => member(cluster, members) !== undefined,
      ),
      tags: once(
        () => this.#cluster(1).setTags({ v: '2' }),
        (cluster) => member(cluster, 1)?.tags['v'] === '2',
      ),
      stall: once(
        () => simulation.act(this.#name(7), (engine, nowMs) => engine.setStalled(nowMs, true)),
        (cluster) => member(cluster, 7)?.stalled === true,
      ),
      registration: once(
        () => offer(2),
        (cluster) => offers(cluster, 2),
      ),
      'death and refutation': {
        updates: 2,
        lastsMs: PAUSE_MS,
        hasPoll: true,
        make: () => simulation.pause(this.#name(3), PAUSE_MS),
        hasArrived: (cluster) => (member(cluster, 3)?.incarnation ?? 0) > 1,
      },
      leave: once(
        () => this.#cluster(4).leave(),
        (cluster) => member(cluster, 4)?.status !== 'alive',
      ),
      replacement: {
        // There are four updates: a leave, a join, the announcement of maps, and a registration. They count as three,
        // because some of them share a packet.
        updates: 3,
        lastsMs: 1000,
        make: () => Promise.all([this.#cluster(2).leave(), join(members + 1).then(() => offer(members + 1))]),
        hasArrived: (cluster) => offers(cluster, members + 1),
      },
    };
  }

  async #measure(kind: string, change: Change, bystanders: readonly Cluster[]): Promise<void> {
    const simulation = this.#simulation;
    const { hasGap, loss, members, zones } = this.#setting;
    const { nowMs: fromMs, packetsSent } = simulation;
    const others = this.#others;
    const victim = bystanders[this.costs.length % bystanders.length] as Cluster;
    if (hasGap) this.#gap = { name: victim.name, untilMs: fromMs + GAP_MS };
    Promise.resolve(change.make()).catch((error: unknown) => this.#problems.push(`${kind}: ${String(error)}`));
    // If the gap hits a slice leader, its whole slice loses the update and has to repair it. Several members that still
    // wait after the gap show this, unless the change itself or a WAN link delays them.
    const showsLeaderGap = hasGap && change.lastsMs === 0 && zones === 0;
    let isLossy = loss > 0;
    for (let waiting = bystanders; waiting.length > 0 && simulation.nowMs < fromMs + WINDOW_MS - STEP_MS; ) {
      await simulation.runAsync(STEP_MS);
      waiting = waiting.filter((cluster) => !change.hasArrived(cluster));
      isLossy ||= showsLeaderGap && simulation.nowMs >= this.#gap.untilMs && waiting.length > 1;
    }
    const ms = Math.round(simulation.nowMs - fromMs);
    await simulation.runAsync(fromMs + WINDOW_MS - simulation.nowMs);
    const beyond = (sent: number, idleRate: number): number =>
      (sent - idleRate * simulation.up.length * (WINDOW_MS / 1000)) / members;
    const packets = beyond(simulation.packetsSent - packetsSent, this.idlePackets);
    this.costs.push({ kind, packets, ms });

    const zonesMs = zones > 0 ? ARRIVAL_MS.plain + 4 * ZONE_DELAY_MS : 0;
    const limitMs = change.lastsMs + zonesMs + (hasGap || loss > 0 ? ARRIVAL_MS.repaired : ARRIVAL_MS.plain);
    if (ms > limitMs) this.#problems.push(`${kind} took ${ms} ms, limit ${limitMs}`);
    // With packet loss, probes are left out of both the cost and its limit. Lost packets cause extra probes that have
    // nothing to do with the change, and their random variation would be larger than the cost that we measure.
    const countsProbes = loss === 0 && !hasGap;
    const counted = countsProbes ? packets : beyond(this.#others - others, this.#idleOthers);
    const fixed = (ORIGIN_PACKETS.updates + (countsProbes ? ORIGIN_PACKETS.probes : 0)) * Math.max(1, zones);
    const limit =
      change.updates * ((isLossy ? PACKETS_MAX.lossy : PACKETS_MAX.plain) + fixed / members) +
      (countsProbes && change.hasPoll ? POLL_PACKETS / members : 0);
    if (counted > limit)
      this.#problems.push(`${kind} took ${counted.toFixed(1)} packets each, limit ${limit.toFixed(1)}`);
  }

  async #measureIdle(): Promise<void> {
    const before = this.#others;
    this.idlePackets = await this.#rateIn(WINDOW_MS);
    this.#idleOthers = (this.#others - before) / this.#setting.members / (WINDOW_MS / 1000);
  }

  /** Runs the simulation for `ms`, and returns the packets sent per member and second. */
  async #rateIn(ms: number): Promise<number> {
    const simulation = this.#simulation;
    const before = simulation.packetsSent;
    await simulation.runAsync(ms);
    return (simulation.packetsSent - before) / simulation.up.length / (ms / 1000);
  }

  #name(index: number): string {
    return this.#prefix + index;
  }

  #zoneOf(index: number): string | undefined {
    return this.#setting.zones > 0 ? `z${index % this.#setting.zones}` : undefined;
  }

  #cluster(index: number): Cluster {
    return this.#simulation.cluster(this.#name(index));
  }
}

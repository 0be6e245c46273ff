import { defined, type Overrides } from '../../src/core/util/options.ts';
import { Prng } from '../../src/core/util/prng.ts';
import { coordinates } from '../../src/features/layers/coordinates/coordinates.ts';
import type { Simulation } from '../../src/lab/sim/simulation.ts';
import { stage, type TrialOptions, type TrialReport } from '../../src/lab/sim/trial/play.ts';
import { PacketsToDoubted } from './doubted.ts';

const SETTLE_MS = 22_000;
const IDLE_MS = 8000;
/** For this long, the host has only a tenth of the CPU that its idle members need. */
const STARVED_MS = 10_000;
/** Then every member lists every instance again within this time, and none is declared dead any more. */
const RECOVERY_MS = 20_000;
/** Linux's default receive buffer holds about this many short datagrams. */
const SOCKET_PACKETS = 256;
/** Afterwards the traffic is at most this multiple of the idle one. */
const CALM_FACTOR = 1.6;

export interface StarvedSetting {
  readonly members: number;
  /** The number of members on the slow host. */
  readonly starved: number;
  readonly zones: number;
  /** The number of members that join while the host is starved. */
  readonly joiners: number;
  /** The host's CPU afterwards, as a multiple of what its idle members need. */
  readonly headroom: number;
}

function drawSetting(seed: number): StarvedSetting {
  const random = new Prng(seed ^ 0x73_74_61_72);
  const pick = <T>(...values: T[]): T => values[random.below(values.length)] as T;
  const members = 12 + random.below(pick(12, 30, 60));
  const starved = Math.max(1, Math.floor(members * pick(0, 1 / 10, 1 / 3, 1 / 2)));
  return { members, starved, zones: pick(1, 3), joiners: random.below(3), headroom: 6 };
}

/**
 * One run in which some members share a host whose CPU is too slow for a while, and the others have plenty. Each member
 * has a service. Nobody fails. `setting` overrides the values that are drawn from the seed.
 */
export async function runStarvedTrial(
  seed: number,
  options: TrialOptions & { readonly setting?: Overrides<StarvedSetting> | undefined } = {},
): Promise<TrialReport> {
  const setting = { ...drawSetting(seed), ...defined(options.setting) };
  const { simulation, outcomeOf } = stage({ seed, history: 0, layers: [{ kind: coordinates }] }, options);
  const trial = new StarvedTrial(simulation, setting);
  const error: unknown = await trial.run().catch((thrown: unknown) => thrown);
  for (const { name } of simulation.up) simulation.crash(name);
  const nodes = setting.members;
  return {
    parameters: { seed, nodes, profile: 'fast', tuning: {}, lanNodes: [], clockRates: [], network: {}, faults: [] },
    details: [
      `seed ${seed}: ${JSON.stringify(setting)}`,
      `at most ${trial.packets?.peak} packets per second to a slow member`,
    ],
    boundMs: RECOVERY_MS,
    ...outcomeOf(error, trial.healMs),
  };
}

class StarvedTrial {
  healMs = 0;
  packets: PacketsToDoubted | undefined;
  readonly #simulation: Simulation;
  readonly #setting: StarvedSetting;
  #lastDeathMs = 0;

  constructor(simulation: Simulation, setting: StarvedSetting) {
    this.#simulation = simulation;
    this.#setting = setting;
  }

  async run(): Promise<void> {
    const simulation = this.#simulation;
    const { members, starved, joiners, headroom } = this.#setting;
    const slow = Array.from({ length: starved }, () => this.#addNode());
    const cpu = simulation.shareCpu(1);
    while (simulation.nodes.size < members) this.#addNode();
    simulation.acquaint();
    simulation.check({
      name: 'innocents',
      event: ({ name }, event, nowMs) => {
        if (event.type !== 'dead') return;
        this.#lastDeathMs = nowMs;
        if (!slow.includes(name) && !slow.includes(event.member.name))
          throw new Error(`innocents: ${name} reports ${event.member.name} as dead, and both are healthy`);
      },
    });
    for (const { name } of simulation.up) this.#register(name);
    await simulation.runAsync(SETTLE_MS);
    const { usedMs } = cpu;
    const idlePackets = await this.#packetsOfIdleTime();
    const idleCores = (cpu.usedMs - usedMs) / IDLE_MS;

    this.packets = new PacketsToDoubted(simulation, slow);
    cpu.cores = idleCores / 10;
    for (let i = 0; i <= joiners; i++) {
      await simulation.runAsync(STARVED_MS / (joiners + 1));
      if (i < joiners) this.#register(this.#addNode([`n${members - 1}`]));
    }
    cpu.cores = headroom * idleCores;
    this.packets.areSilent = false;
    const endMs = simulation.nowMs;
    while (simulation.nowMs < endMs + RECOVERY_MS) {
      if (!this.#isRight()) this.healMs = simulation.nowMs + 1000 - endMs;
      await simulation.runAsync(1000);
    }
    if (!this.#isRight()) throw new Error(`agreement: none within ${RECOVERY_MS} ms after the overload`);
    const packets = await this.#packetsOfIdleTime();
    if (this.#lastDeathMs > endMs + RECOVERY_MS || !this.#isRight())
      throw new Error('agreement: it was lost again after the overload');
    if (packets > CALM_FACTOR * idlePackets)
      throw new Error(`calm: ${(packets / idlePackets).toFixed(1)} times the idle traffic`);
    this.packets.check();
  }

  #addNode(seeds: readonly string[] = []): string {
    const { size } = this.#simulation.nodes;
    const { zones } = this.#setting;
    const node = this.#simulation.addNode(`n${size}`, { seeds, zone: zones > 1 ? `z${size % zones}` : undefined });
    node.socket = { packetsMax: SOCKET_PACKETS, unread: 0 };
    return node.name;
  }

  #register(name: string): void {
    void this.#simulation.cluster(name).registry().register({ name: 'web', port: 8000 });
  }

  #isRight(): boolean {
    const simulation = this.#simulation;
    const listed = (name: string): number =>
      simulation
        .cluster(name)
        .registry()
        .instances('web')
        .filter(({ isStale }) => !isStale).length;
    return simulation.isConverged() && simulation.up.every(({ name }) => listed(name) === simulation.nodes.size);
  }

  /** The packets per member in the next IDLE_MS. */
  async #packetsOfIdleTime(): Promise<number> {
    const simulation = this.#simulation;
    const { packetsSent } = simulation;
    await simulation.runAsync(IDLE_MS);
    return (simulation.packetsSent - packetsSent) / simulation.nodes.size;
  }
}

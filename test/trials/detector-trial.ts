import { asIs, defined, type Overrides, readOptions } from '../../src/core/util/options.ts';
import { Prng } from '../../src/core/util/prng.ts';
import type { Simulation } from '../../src/lab/sim/simulation.ts';
import { play, type TrialOptions, type TrialReport } from '../../src/lab/sim/trial/play.ts';
import { DeclarationChecker } from './declarations.ts';
import { rejectAt, stopProxy } from './middleboxes.ts';

/** Members 0 to 2 are the seeds, and are never stopped. */
const SEEDS = 3;
const PARTITION_MS = 30_000;
const HEAL_MS = 60_000;
/**
 * The quiet time around each fault, ms. It lets delayed suspect and dead messages arrive, and lets flap damping expire.
 * Flap damping makes suspicions last longer after many members have returned (protocol §24.3).
 */
const CALM_MS = 11_000;

/**
 * For each kind of partition, a function that says whether packets from member number `from` to member number `to` are
 * dropped. `last` is the highest member number.
 */
const PARTITIONS = {
  /** Of three racks, two do not reach each other. */
  racks: (from, to) => (from % 3) + (to % 3) === 3,
  /** Of three racks, rack 1 cannot send to rack 2, but the reverse direction works. */
  'racks-one-way': (from, to) => from % 3 === 1 && to % 3 === 2,
  /** One member reaches only two others. */
  few: (from, to, last) => Math.max(from, to) === last && Math.min(from, to) > 1,
  /** One member reaches all, and only two reach it. */
  'few-one-way': (from, to, last) => to === last && from > 1,
  /** A third of the members can receive from the others, but cannot send to them. */
  'one-way': (from, to) => from % 3 === 2 && to % 3 !== 2,
} satisfies Record<string, (from: number, to: number, last: number) => boolean>;

const FAULTS = ['proxy', 'firewall', 'restarts', 'scale-down', ...(Object.keys(PARTITIONS) as Partition[])] as const;
type Partition = keyof typeof PARTITIONS;

export interface DetectorSetting {
  readonly members: number;
  readonly faults: readonly (typeof FAULTS)[number][];
  /** The share of datagrams that arrive twice. */
  readonly duplication: number;
  /** True when processes end as after `kill -9`, and false when their machines die. */
  readonly closeSockets: boolean;
}

function drawSetting(seed: number): DetectorSetting {
  const random = new Prng(seed ^ 0x64_65_74_65);
  const pick = <T>(...values: T[]): T => values[random.below(values.length)] as T;
  const members = 6 + random.below(pick(7, 7, 35));
  const faults = [pick(...FAULTS), pick(...FAULTS)];
  return {
    // The fault 'restarts' tests what happens when an accusation against a member's old process arrives late. That
    // needs a cluster large enough to forward updates through slice leaders (protocol/fast/slice-leaders.ts).
    members: faults.includes('restarts') ? 40 : members,
    faults,
    duplication: pick(0, 0, 0.3),
    closeSockets: pick(false, true),
  };
}

/**
 * One run with faults that can mislead a failure detector, checked by the DeclarationChecker. `setting` overrides the
 * values that are drawn from the seed.
 */
export function runDetectorTrial(
  seed: number,
  options: TrialOptions & { readonly setting?: Overrides<DetectorSetting> | undefined } = {},
): TrialReport {
  readOptions('runDetectorTrial()', options, asIs(['backend', 'trace', 'setting']));
  const setting = { ...drawSetting(seed), ...defined(options.setting) };
  const network = { duplication: setting.duplication };
  const { outcome } = play(
    { seed, network, history: 0 },
    options,
    (simulation) => new DetectorTrial(simulation, setting, new Prng(seed)),
  );
  const nodes = setting.members;
  return {
    parameters: { seed, nodes, profile: 'fast', tuning: {}, lanNodes: [], clockRates: [], network, faults: [] },
    details: [`seed ${seed}: ${JSON.stringify(setting)}`],
    boundMs: HEAL_MS,
    ...outcome,
  };
}

class DetectorTrial {
  readonly idle = { messages: 1 };
  healMs = 0;
  readonly #simulation: Simulation;
  readonly #setting: DetectorSetting;
  readonly #random: Prng;
  readonly #checker: DeclarationChecker;

  constructor(simulation: Simulation, setting: DetectorSetting, random: Prng) {
    this.#checker = new DeclarationChecker(simulation);
    this.#simulation = simulation.check(this.#checker);
    this.#setting = setting;
    this.#random = random;
  }

  run(): void {
    const simulation = this.#simulation;
    const names = Array.from({ length: this.#setting.members }, (_, i) => `m${i}`);
    for (const name of names) simulation.addNode(name, { seeds: names.slice(0, SEEDS) });
    simulation.node(names.at(-1) as string).isProxied = true;
    simulation.joinAll();
    for (const fault of this.#setting.faults) {
      simulation.run(CALM_MS + this.#random.below(1000));
      this.#checker.allow(0);
      const pods = names.slice(SEEDS);
      if (fault === 'proxy' || fault === 'firewall') this.#refuse(fault, pods.at(fault === 'proxy' ? -1 : 0) as string);
      else if (fault === 'restarts') for (let i = 0; i < 16; i += 4) this.#restart(pods.slice(i, i + 4), 0);
      else if (fault === 'scale-down') this.#restart(pods.slice(0, 12), 700);
      else this.#partition(fault);
      const startMs = simulation.nowMs;
      while (!simulation.isConverged()) {
        if (simulation.nowMs - startMs > HEAL_MS)
          throw new Error(`agreement: none within ${HEAL_MS} ms after ${fault}`);
        simulation.run(100);
      }
      this.healMs = Math.max(this.healMs, simulation.nowMs - startMs);
    }
    simulation.run(CALM_MS);
  }

  #refuse(by: 'proxy' | 'firewall', name: string): void {
    const simulation = this.#simulation;
    const isShort = this.#random.below(2) === 0;
    this.#checker.allow(isShort ? 0 : 1);
    const end = (by === 'proxy' ? stopProxy : rejectAt)(simulation.network, simulation.node(name));
    simulation.run(isShort ? 200 : 5000);
    end();
    simulation.run(1000);
  }

  /** Ends processes `gapMs` apart, and starts them again under their names at new addresses. */
  #restart(names: readonly string[], gapMs: number): void {
    const simulation = this.#simulation;
    for (const name of names) {
      simulation.crash(name, { closeSockets: this.#setting.closeSockets });
      simulation.run(gapMs);
    }
    simulation.run(2000);
    for (const name of names) simulation.restart(name, { elsewhere: true });
    simulation.run(3000);
  }

  #partition(shape: Partition): void {
    const simulation = this.#simulation;
    const isCut = PARTITIONS[shape];
    const last = this.#setting.members - 1;
    this.#checker.allow(1);
    const lift = simulation.rule(({ from, to }) => (isCut(+from.slice(1), +to.slice(1), last) ? 'drop' : undefined));
    simulation.run(PARTITION_MS);
    lift();
    this.#checker.allow(1);
  }
}

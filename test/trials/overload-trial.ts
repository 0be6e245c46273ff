import type { EngineStats } from '../../src/core/protocol/base/stats.ts';
import { asIs, defined, type Overrides, readOptions } from '../../src/core/util/options.ts';
import { Prng } from '../../src/core/util/prng.ts';
import { STATUS } from '../../src/core/wire/constants.ts';
import type { Simulation } from '../../src/lab/sim/simulation.ts';
import type { CpuBudget } from '../../src/lab/sim/time/shared-cpu.ts';
import { play, type TrialOptions, type TrialReport } from '../../src/lab/sim/trial/play.ts';

/** The CPU budget per member before and after the overload, as a multiple of CORES_PER_MEMBER. */
const HEADROOM = 10;
/** The fraction of a core that each member gets when 10,000 members run on two cores. */
const CORES_PER_MEMBER = 2 / 10_000;
const SETTLE_MS = 12_000;
const IDLE_MS = 4000;
/** The cluster must agree and be idle this soon after it has got its CPU back. */
const RECOVERY_MS = 10_000;
/**
 * A cluster counts as idle up to this many packets per member and second. That covers four heartbeats, one ping and its
 * ack per period, and some pings to dead members. Members ping less often after a quiet while, but this limit does not
 * assume that.
 */
const IDLE_PACKETS_MAX = 8;

/** The counters that tell what the packets of a run were sent for. */
const CAUSES = [
  'probesSent',
  'ringProbesSent',
  'relaysAsked',
  'urgentPackets',
  'gossipPackets',
  'accusationsChecked',
  'suspicionsStarted',
  'refutations',
  'repairs',
  'pushPullsStarted',
  'rejoinPings',
] as const satisfies readonly (keyof EngineStats)[];

export interface OverloadSetting {
  readonly members: number;
  /** `killed` is the share of the members that crash silently. They do so `killedAtMs` after the overload begins. */
  readonly killed: number;
  readonly killedAtMs: number;
  /** The CPU during the overload, as a share of what the idle cluster needs. */
  readonly cpuShare: number;
  readonly overloadMs: number;
}

function drawSetting(seed: number): OverloadSetting {
  const random = new Prng(seed ^ 0x6f_76_65_72);
  const pick = <T>(...values: T[]): T => values[random.below(values.length)] as T;
  return {
    members: 10 + random.below(pick(20, 60, 140)),
    killed: pick(0, 0.1, 0.5, random.unit() / 2),
    killedAtMs: pick(0, random.below(10_000)),
    cpuShare: 0.1,
    overloadMs: 10_000,
  };
}

/**
 * One run in which all members share a CPU that is too slow for a while, and up to half of them die. `setting`
 * overrides the values that are drawn from the seed. The report's details count what the members have sent.
 */
export function runOverloadTrial(
  seed: number,
  options: TrialOptions & { readonly setting?: Overrides<OverloadSetting> | undefined } = {},
): TrialReport {
  readOptions('runOverloadTrial()', options, asIs(['backend', 'trace', 'setting']));
  const setting = { ...drawSetting(seed), ...defined(options.setting) };
  const { trial, outcome } = play(
    { seed, history: 0 },
    options,
    (simulation) => new OverloadTrial(simulation, setting),
  );
  const nodes = setting.members;
  return {
    parameters: { seed, nodes, profile: 'fast', tuning: {}, lanNodes: [], clockRates: [], network: {}, faults: [] },
    details: [`seed ${seed}: ${JSON.stringify(setting)}`, ...trial.phases],
    boundMs: RECOVERY_MS,
    ...outcome,
  };
}

class OverloadTrial {
  healMs = 0;
  /** A line for each phase. */
  readonly phases: string[] = [];
  readonly #simulation: Simulation;
  readonly #setting: OverloadSetting;
  readonly #cpu: CpuBudget;

  constructor(simulation: Simulation, setting: OverloadSetting) {
    this.#simulation = simulation;
    this.#setting = setting;
    simulation.addNodes(setting.members);
    simulation.acquaint();
    this.#cpu = simulation.shareCpu(HEADROOM * CORES_PER_MEMBER * setting.members);
  }

  run(): void {
    const simulation = this.#simulation;
    const { members, killed, killedAtMs, cpuShare, overloadMs } = this.#setting;
    const { cores } = this.#cpu;
    simulation.run(SETTLE_MS);
    const idle = this.#measure('idle', () => simulation.run(IDLE_MS));
    this.#cpu.cores = cpuShare * idle.cores;
    this.#measure('overload', () => {
      simulation.run(killedAtMs);
      for (const { name } of simulation.up.slice(members - Math.floor(killed * members))) simulation.crash(name);
      simulation.run(overloadMs - killedAtMs);
    });
    this.#cpu.cores = cores;
    const endMs = simulation.nowMs;
    this.#measure('recovery', () => {
      for (let leftMs = RECOVERY_MS; leftMs > 0; leftMs -= 100) {
        if (!simulation.isConverged()) this.healMs = simulation.nowMs + 100 - endMs;
        simulation.run(100);
      }
    });
    if (!simulation.isConverged()) throw new Error(`agreement: none within ${RECOVERY_MS} ms after the overload`);
    const { packets } = this.#measure('afterwards', () => simulation.run(IDLE_MS));
    if (!simulation.isConverged()) throw new Error('agreement: it was lost again after the overload');
    if (simulation.up.some(({ engine }) => engine.members().some(({ status }) => status === STATUS.suspect)))
      throw new Error('agreement: a suspicion has outlasted the overload');
    if (packets > IDLE_PACKETS_MAX)
      throw new Error(
        `calm: ${packets.toFixed(1)} packets per member and second, expected at most ${IDLE_PACKETS_MAX}`,
      );
  }

  /** Returns the cores that a phase has used, and its packets per member and second. */
  #measure(name: string, phase: () => void): { readonly cores: number; readonly packets: number } {
    const simulation = this.#simulation;
    const count = (): number[] =>
      CAUSES.map((cause) => [...simulation.nodes.values()].reduce((sum, { engine }) => sum + engine.stats[cause], 0));
    const [before, { nowMs, packetsSent }, { usedMs }] = [count(), simulation, this.#cpu];
    phase();
    const ms = simulation.nowMs - nowMs;
    const packets = (1000 * (simulation.packetsSent - packetsSent)) / ms / simulation.up.length;
    const causes = count().flatMap((sum, i) => (sum === before[i] ? [] : `${CAUSES[i]} ${sum - (before[i] ?? 0)}`));
    this.phases.push(`${name}: ${packets.toFixed(1)} packets per member and second; ${causes.join(', ')}`);
    return { cores: (this.#cpu.usedMs - usedMs) / ms, packets };
  }
}

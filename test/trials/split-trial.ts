import type { ProtocolEvent } from '../../src/core/protocol/base/types.ts';
import { PAUSE_ALLOWANCES_MS } from '../../src/core/protocol/detector/timing.ts';
import { JournalEntry, journalEnd } from '../../src/core/protocol/table/journal.ts';
import { asIs, defined, type Overrides, readOptions } from '../../src/core/util/options.ts';
import { Prng } from '../../src/core/util/prng.ts';
import { EVIDENCE } from '../../src/core/wire/constants.ts';
import { partition } from '../../src/lab/sim/network/network.ts';
import type { SimNode } from '../../src/lab/sim/node/sim-node.ts';
import type { Checker, Simulation } from '../../src/lab/sim/simulation.ts';
import type { CpuBudget } from '../../src/lab/sim/time/shared-cpu.ts';
import { play, type TrialOptions, type TrialReport } from '../../src/lab/sim/trial/play.ts';

/** The shared CPU for each member, which is about five times its idle load. */
const CORES_PER_MEMBER = 1 / 1000;
const SETTLE_MS = 3000;
const SPLIT_MS = 20_000;
/** A backlog lasts this long, and the members have this share of their CPU meanwhile. */
const BACKLOG = { ms: 15_000, cpuShare: 0.1 };
/**
 * All must agree this soon after the network has healed, also on the real death. The victim may have announced pauses,
 * and each member has to merge a refutation of every other. After a backlog, all members have announced the longest
 * pauses, and a check of the death waits for those once more.
 */
const healMsMax = ({ members, queuedMs }: SplitSetting): number =>
  15_000 + 25 * members + (queuedMs > 0 ? Math.max(...PAUSE_ALLOWANCES_MS) : 0);

export interface SplitSetting {
  readonly members: number;
  /** The share of the members on the smaller side. */
  readonly share: number;
  /** One member fails silently, this long after the network has healed. */
  readonly killedAtMs: number;
  /**
   * If above 0, the healing causes a backlog: timers are late, and packets wait in the sockets for longer and longer, up
   * to this time. The real death and the time limit then count from the end of the backlog.
   */
  readonly queuedMs: number;
}

function drawSetting(seed: number): SplitSetting {
  const random = new Prng(seed ^ 0x73_70_6c_74);
  return {
    members: 2 * (20 + random.below(random.below(4) === 0 ? 180 : 60)),
    share: random.below(2) === 0 ? 0.5 : 0.1 + 0.4 * random.unit(),
    killedAtMs: random.below(3000),
    queuedMs: random.below(2) * random.below(10_000),
  };
}

/**
 * One run in which members that share a slow CPU are split, and one dies during the healing. No live member may be
 * declared dead by its own side, and at most one side may confirm deaths. `setting` overrides the values
 * that are drawn from the seed.
 */
export function runSplitTrial(
  seed: number,
  options: TrialOptions & { readonly setting?: Overrides<SplitSetting> | undefined } = {},
): TrialReport {
  readOptions('runSplitTrial()', options, asIs(['backend', 'trace', 'setting']));
  const setting = { ...drawSetting(seed), ...defined(options.setting) };
  const { outcome } = play({ seed, history: 0 }, options, (simulation) => new SplitTrial(simulation, setting, seed));
  const nodes = setting.members;
  return {
    parameters: { seed, nodes, profile: 'fast', tuning: {}, lanNodes: [], clockRates: [], network: {}, faults: [] },
    details: [`seed ${seed}: ${JSON.stringify(setting)}`],
    boundMs: healMsMax(setting),
    ...outcome,
  };
}

class SplitTrial implements Checker {
  readonly name = 'split';
  readonly idle = { messages: 1 };
  healMs = 0;
  readonly #simulation: Simulation;
  readonly #setting: SplitSetting;
  readonly #smallSide: ReadonlySet<string>;
  readonly #victim: string;
  /** The sides that have confirmed a death during the split. True stands for the smaller one. */
  readonly #confirming = new Set<boolean>();

  constructor(simulation: Simulation, setting: SplitSetting, seed: number) {
    this.#simulation = simulation;
    this.#setting = setting;
    const names = simulation.addNodes(setting.members).map(({ name }) => name);
    this.#smallSide = new Set(names.slice(0, Math.floor(setting.share * names.length)));
    this.#victim = names[new Prng(seed).below(names.length)] as string;
    simulation.acquaint();
    simulation.check(this);
  }

  event({ name, kernels }: SimNode, event: ProtocolEvent, nowMs: number): void {
    if (event.type !== 'dead' || !this.#simulation.node(event.member.name).isUp) return;
    const side = this.#smallSide.has(name);
    if (side === this.#smallSide.has(event.member.name))
      throw new Error(`split: at ${Math.round(nowMs)} ms ${name} declared ${event.member.name} of its own side dead`);
    const { evidence } = new JournalEntry().of(kernels.table, journalEnd(kernels.table) - 1);
    if ((evidence & EVIDENCE.confirmed) !== 0) this.#confirming.add(side);
  }

  run(): void {
    const simulation = this.#simulation;
    const { members, killedAtMs, queuedMs } = this.#setting;
    simulation.run(SETTLE_MS);
    const cpu = simulation.shareCpu(CORES_PER_MEMBER * members);
    const others = [...simulation.nodes.keys()].filter((name) => !this.#smallSide.has(name));
    const heal = simulation.rule(partition([...this.#smallSide], others));
    simulation.run(SPLIT_MS);
    if (this.#confirming.size > 1) throw new Error('split: both sides have confirmed deaths');
    heal();
    if (queuedMs > 0) this.#runBacklog(cpu, queuedMs);
    simulation.run(killedAtMs);
    simulation.crash(this.#victim, { closeSockets: false });
    for (this.healMs = killedAtMs; !simulation.isConverged(); this.healMs += 100) {
      if (this.healMs >= healMsMax(this.#setting))
        throw new Error(`agreement: none within ${this.healMs} ms after the split`);
      simulation.run(100);
    }
  }

  /** It begins when the first accusations cross the healed cut. The queues grow, and drain again in their order. */
  #runBacklog(cpu: CpuBudget, queuedMs: number): void {
    const simulation = this.#simulation;
    const { cores } = cpu;
    const checks = (): number => simulation.up.reduce((sum, { engine }) => sum + engine.stats.accusationsChecked, 0);
    for (let [before, leftMs] = [checks(), SETTLE_MS]; checks() === before && leftMs > 0; leftMs -= 10)
      simulation.run(10);
    const startMs = simulation.nowMs;
    cpu.cores = BACKLOG.cpuShare * cores;
    const drain = simulation.rule(({ kind, nowMs }) => {
      const delayMs = Math.min(queuedMs, 2 * (nowMs - startMs), startMs + BACKLOG.ms - nowMs);
      return kind === 'packet' && delayMs > 0 ? { delayMs } : undefined;
    });
    simulation.run(BACKLOG.ms);
    drain();
    cpu.cores = cores;
  }
}

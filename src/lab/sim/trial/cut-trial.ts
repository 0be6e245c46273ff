import { SEED_WATCHERS } from '../../../core/driver/seed-watch.ts';
import { asIs, defined, type Overrides, readOptions } from '../../../core/util/options.ts';
import { Prng } from '../../../core/util/prng.ts';
import { STATUS } from '../../../core/wire/constants.ts';
import { MajorityChecker } from '../checkers/deaths.ts';
import type { SimNode } from '../node/sim-node.ts';
import type { Simulation } from '../simulation.ts';
import { checkIdleAsync, relayMessages } from './idle.ts';
import { stage, type TrialOptions, type TrialReport } from './play.ts';

/** A minority is cut off from a cluster with default options, and returns. */
export interface Cut {
  /** Size of the cluster. */
  readonly members: number;
  /** The profile of all members. */
  readonly profile: 'fast' | 'lan';
  /** The share of the members that is cut off. At least one member is always cut off. */
  readonly share: number;
  /** Duration of each cut, ms. */
  readonly cutMs: number;
  /** The number of cuts. The network works for up to two seconds in between. */
  readonly times: number;
  /** The number of zones; 0 = none. The cut does not follow zone boundaries. */
  readonly zones: number;
  /** The members have the option `seeds`. */
  readonly hasSeeds: boolean;
  /** Each member registers an instance. */
  readonly hasServices: boolean;
  /** A member of either side fails, shortly before or after the network is back. */
  readonly hasDeath: boolean;
}

/**
 * Time limits until all running members see each other again, ms. `short` applies after a cut of up to a minute, and
 * `long` after a longer one.
 */
const HEAL_MS = { short: 5000, long: 15_000 } as const;
/**
 * The extra time allowed for all members to detect a member that really failed (`hasDeath`), ms. For the `lan` profile,
 * it is the longest suspicion timeout.
 */
const DEATH_MS = { fast: 3000, lan: 90_000 } as const;
/** How long the trial keeps running after the cluster has healed, to catch delayed effects of the cut, ms. */
const AFTERMATH_MS = { fast: 5000, lan: 30_000 } as const;
const ZONE_DELAY_MS = 30;
const LOOK_MS = 100;
const SEEDS = 2;
const SERVICE = 'web';

export function drawCut(seed: number): Cut {
  const random = new Prng(seed ^ 0x63_75_74_73);
  const pick = <T>(...values: T[]): T => values[random.below(values.length)] as T;
  const members = 3 + random.below(pick(3, 10, 10, 30, 30, 100));
  const cutMs = Math.round(1000 * pick(3, 10, 60, 60, 600) ** random.unit());
  return {
    members,
    profile: pick('fast', 'fast', 'lan'),
    share: pick(0, 1 / 10, 1 / 3),
    cutMs,
    times: cutMs < 20_000 ? pick(1, 1, 2, 5) : 1,
    zones: members < 6 ? 0 : pick(0, 0, 2, 3),
    hasSeeds: pick(false, true),
    hasServices: members <= 12,
    hasDeath: members > 6 && pick(false, true),
  };
}

/**
 * One run in which a minority is cut off. The majority must be unaffected: none of its members may declare another of
 * its members dead, or drop that member's instances. After the cut, all members must soon see each other again. `cut`
 * overrides the values that are drawn from the seed.
 */
export async function runCutTrial(
  seed: number,
  options: TrialOptions & { readonly cut?: Overrides<Cut> | undefined } = {},
): Promise<TrialReport> {
  readOptions('runCutTrial()', options, asIs(['backend', 'trace', 'cut']));
  const cut = { ...drawCut(seed), ...defined(options.cut) };
  const { members: nodes, profile } = cut;
  const { simulation, outcomeOf } = stage({ seed, profile, history: 0 }, options);
  const trial = new CutTrial(simulation, cut, new Prng(seed));
  const error: unknown = await trial
    .run()
    .then(() => checkIdleAsync(simulation, { messages: 1 + relayMessages(cut.zones) + trial.seedMessages }))
    .catch((thrown: unknown) => thrown);
  trial.end.abort();
  return {
    parameters: { seed, nodes, profile, tuning: {}, lanNodes: [], clockRates: [], network: {}, faults: [] },
    details: [`seed ${seed}: ${JSON.stringify(cut)}`],
    boundMs: trial.boundMs,
    ...outcomeOf(error, trial.healMs),
  };
}

class CutTrial {
  healMs = 0;
  /** The refused connections to a dead seed, as messages per member and second. They go on while it is missing. */
  seedMessages = 0;
  readonly boundMs: number;
  /** Aborts the trial's registry watches, which would otherwise keep virtual time running. */
  readonly end = new AbortController();
  readonly #simulation: Simulation;
  readonly #cut: Cut;
  readonly #random: Prng;
  readonly #checker = new MajorityChecker();
  #cutOff = new Set<string>();
  #dropped: string | undefined;

  constructor(simulation: Simulation, cut: Cut, random: Prng) {
    this.#simulation = simulation.check(this.#checker);
    this.#cut = cut;
    this.#random = random;
    this.boundMs = cut.cutMs <= 60_000 ? HEAL_MS.short : HEAL_MS.long;
  }

  async run(): Promise<void> {
    const simulation = this.#simulation;
    const random = this.#random;
    const { share, cutMs, times, profile, hasDeath } = this.#cut;
    const { faulty } = this.#checker;
    const names = await this.#form();
    const anybody = (): string => names[random.below(names.length)] as string;
    while (faulty.size < Math.max(1, Math.floor(share * names.length))) faulty.add(anybody());
    const minority = new Set(faulty);
    const victim = hasDeath ? anybody() : undefined;
    const deathMs = random.below(2000) - 1000;
    const kill = (): void => {
      if (victim === undefined) return;
      faulty.add(victim);
      if (this.#cut.hasSeeds && names.indexOf(victim) < SEEDS)
        this.seedMessages = (2 * SEED_WATCHERS) / (names.length - 1);
      simulation.crash(victim, { closeSockets: random.below(2) === 0 });
    };
    for (let left = times; left > 0; left--) {
      await simulation.runAsync(random.below(2000));
      this.#cutOff = minority;
      const earlyMs = left === 1 ? Math.min(cutMs, Math.max(0, -deathMs)) : 0;
      await simulation.runAsync(cutMs - earlyMs);
      if (earlyMs > 0) kill();
      await simulation.runAsync(earlyMs);
      this.#cutOff = new Set();
    }
    const healedMs = simulation.nowMs;
    await simulation.runAsync(Math.max(0, deathMs));
    if (deathMs >= 0) kill();
    const listsVictim = ({ engine }: SimNode): boolean =>
      victim !== undefined && (engine.member(victim)?.status ?? STATUS.dead) <= STATUS.suspect;
    await this.#until(healedMs + this.boundMs, 'all running members see each other', (node, up) => {
      const [alive, suspect] = node.engine.countByStatus();
      return alive + suspect - Number(listsVictim(node)) === up;
    });
    this.healMs = simulation.nowMs - healedMs;
    await this.#until(
      simulation.nowMs + DEATH_MS[profile],
      `all know that ${victim} is dead`,
      (node) => !listsVictim(node),
    );
    await simulation.runAsync(AFTERMATH_MS[profile]);
    if (this.#dropped) throw new Error(this.#dropped);
    if (!simulation.isConverged()) throw new Error('agreement: all agreed, and then no more');
  }

  /** Starts the members, and returns their names. */
  async #form(): Promise<string[]> {
    const simulation = this.#simulation;
    const { members, zones, hasSeeds, hasServices } = this.#cut;
    const prefix = `m${this.#random.below(1000)}-`;
    const names = Array.from({ length: members }, (_, i) => prefix + i);
    const zoneOf = (name: string): number => Number(name.slice(prefix.length)) % zones;
    simulation.rule(({ from, to }) => {
      if (this.#cutOff.has(from) !== this.#cutOff.has(to)) return 'drop';
      return zones > 0 && zoneOf(from) !== zoneOf(to) ? { delayMs: ZONE_DELAY_MS } : undefined;
    });
    for (const name of names)
      simulation.addNode(name, {
        ...(hasSeeds && { seeds: names.slice(0, SEEDS) }),
        ...(zones > 0 && { zone: `z${zoneOf(name)}` }),
      });
    simulation.joinAll();
    if (hasServices)
      for (const name of names) await simulation.cluster(name).registry().register({ name: SERVICE, port: 80 });
    await simulation.runAsync(3000 + this.#random.below(8000));
    if (hasServices) for (const name of names) void this.#watchInstances(name);
    return names;
  }

  async #watchInstances(name: string): Promise<void> {
    const { faulty } = this.#checker;
    for await (const { removed } of this.#simulation
      .cluster(name)
      .registry()
      .watch(SERVICE, { signal: AbortSignal.any([this.end.signal]) })) {
      const healthy = removed.find(({ member }) => !faulty.has(member));
      if (healthy && !faulty.has(name))
        this.#dropped ??= `majority: at ${this.#simulation.nowMs} ms ${name} dropped the instance ${healthy.id}`;
    }
  }

  async #until(endMs: number, what: string, holds: (node: SimNode, up: number) => boolean): Promise<void> {
    const simulation = this.#simulation;
    const { up } = simulation;
    for (;;) {
      const behind = up.find((node) => !holds(node, up.length));
      if (behind === undefined) return;
      if (simulation.nowMs >= endMs)
        throw new Error(`agreement: expected by ${Math.round(endMs)} ms that ${what}; ${behind.name} does not`);
      await simulation.runAsync(Math.min(LOOK_MS, endMs - simulation.nowMs));
    }
  }
}

import { asIs, readOptions } from '../../../core/util/options.ts';
import { Prng } from '../../../core/util/prng.ts';
import { ChaosRun, MERGE_MS, REPAIR_MS } from '../chaos/run.ts';
import { describeSchedule, drawSchedule, playSchedule, type Scale } from '../chaos/schedule.ts';
import { SimulatedTestbed } from '../chaos/simulated-testbed.ts';
import { checkIdleAsync } from './idle.ts';
import { stage, type TrialOptions, type TrialReport } from './play.ts';

const MINUTE_MS = 60_000;

/**
 * The sizes and durations of trials. A trial's cost is about its member count times its duration, so large or long ones
 * are rare. `per` is the frequency of a scale, per 1,000 seeds.
 */
const SCALES = [
  { per: 950, members: [4, 8], minutes: [1, 2], gapMs: 3000, operationMs: 1000 },
  { per: 40, members: [40, 60], minutes: [1, 1], gapMs: 3000, operationMs: 1000 },
  { per: 3, members: [61, 200], minutes: [1, 1], gapMs: 3000, operationMs: 1000 },
  { per: 6, members: [4, 8], minutes: [60, 180], gapMs: 30_000, operationMs: 10_000 },
  { per: 1, members: [40, 40], minutes: [60, 120], gapMs: 30_000, operationMs: 10_000 },
] as const;

/** The size and the length of the trial of a seed. */
export function randomChaosScale(seed: number): Scale {
  const random = new Prng(seed ^ 0x63_68_61_6f);
  const between = ([min, max]: readonly [number, number]): number => min + random.below(max - min + 1);
  let roll = random.below(1000);
  const { members, minutes, gapMs, operationMs } =
    SCALES.find(({ per }) => {
      roll -= per;
      return roll < 0;
    }) ?? SCALES[0];
  return { members: between(members), faultsMs: between(minutes) * MINUTE_MS, gapMs, operationMs };
}

/**
 * One run of 4 to 200 programs with default options, under the faults, the workload and the checker of
 * `make chaos`. Processes restart and are replaced under new names while they use maps, the registry, ask()
 * and broadcasts.
 */
export async function runChaosTrial(seed: number, options: TrialOptions = {}): Promise<TrialReport> {
  readOptions('runChaosTrial()', options, asIs(['backend', 'trace']));
  const scale = randomChaosScale(seed);
  const steps = drawSchedule(seed, scale);
  const { simulation, outcomeOf } = stage({ seed, history: 0, shareKernels: false }, options);
  const run = new ChaosRun(new SimulatedTestbed(simulation), seed);
  const error: unknown = await playSchedule(run, steps, scale)
    .then(() => checkIdleAsync(simulation, { messages: 1 }))
    .catch((thrown: unknown) => thrown);
  const nodes = scale.members;
  return {
    parameters: { seed, nodes, profile: 'fast', tuning: {}, lanNodes: [], clockRates: [], network: {}, faults: [] },
    details: [`seed ${seed}: ${nodes} programs with default options`, describeSchedule(steps)],
    boundMs: MERGE_MS + REPAIR_MS,
    ...outcomeOf(error, run.slowestAgreementMs),
  };
}

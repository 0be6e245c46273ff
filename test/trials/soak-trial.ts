import { Prng } from '../../src/core/util/prng.ts';
import { checkIdleAsync, relayMessages } from '../../src/lab/sim/trial/idle.ts';
import { stage, type TrialOptions, type TrialReport } from '../../src/lab/sim/trial/play.ts';
import { drawPlan } from './soak/plan.ts';
import { Soak } from './soak/soak.ts';

/** Runs a long, ordinary workload on maps and the registry, without packet loss. The seed determines the workload. */
export async function runSoakTrial(seed: number, options: TrialOptions = {}): Promise<TrialReport> {
  const random = new Prng(seed ^ 0x73_6f_61_6b);
  const plan = drawPlan(random);
  const { simulation, outcomeOf } = stage({ seed, history: 0, shareKernels: false }, options);
  const soak = new Soak(simulation, plan, random);
  const error: unknown = await soak
    .run()
    .then(() => checkIdleAsync(simulation, { messages: 3 + relayMessages(plan.zones) }))
    .catch((thrown: unknown) => thrown);
  for (const { name } of simulation.up) simulation.crash(name);
  const nodes = plan.members;
  return {
    parameters: { seed, nodes, profile: 'fast', tuning: {}, lanNodes: [], clockRates: [], network: {}, faults: [] },
    details: [`seed ${seed}: ${JSON.stringify(plan)}`, ...soak.story],
    boundMs: 0,
    ...outcomeOf(error, 0),
  };
}

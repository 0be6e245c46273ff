import { runChaosTrial } from '../lab/sim/trial/chaos-trial.ts';
import { runCutTrial } from '../lab/sim/trial/cut-trial.ts';
import { runMapTrial } from '../lab/sim/trial/map-trial.ts';
import type { TrialReport } from '../lab/sim/trial/play.ts';
import { runTrial } from '../lab/sim/trial/trial.ts';
import { runZoneTrial } from '../lab/sim/trial/zone-trial.ts';
import type { SwarmInput } from './swarm.ts';

/** For each subject that can be tested, the function that runs one simulated trial. */
export const TRIALS = {
  membership: runTrial,
  maps: runMapTrial,
  zones: runZoneTrial,
  chaos: runChaosTrial,
  cuts: runCutTrial,
} as const;

/** Runs one trial in a thread of the swarm. */
export default function work({
  seed,
  subject,
  backend,
}: SwarmInput<keyof typeof TRIALS>): TrialReport | Promise<TrialReport> {
  return TRIALS[subject](seed, backend ? { backend } : {});
}

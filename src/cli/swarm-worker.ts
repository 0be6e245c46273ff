import { runActorTrial } from '../sim/trial/actor-trial.ts';
import { runChangeTrial } from '../sim/trial/change-trial.ts';
import { runChaosTrial } from '../sim/trial/chaos-trial.ts';
import { runCutTrial } from '../sim/trial/cut-trial.ts';
import { runDetectorTrial } from '../sim/trial/detector-trial.ts';
import { runMapTrial } from '../sim/trial/map-trial.ts';
import { runMessageTrial } from '../sim/trial/message-trial.ts';
import { runOverloadTrial } from '../sim/trial/overload-trial.ts';
import type { TrialReport } from '../sim/trial/play.ts';
import { runShardTrial } from '../sim/trial/shard-trial.ts';
import { runSoakTrial } from '../sim/trial/soak-trial.ts';
import { runSplitTrial } from '../sim/trial/split-trial.ts';
import { runStarvedTrial } from '../sim/trial/starved-trial.ts';
import { runTrial } from '../sim/trial/trial.ts';
import { runZoneTrial } from '../sim/trial/zone-trial.ts';
import type { SwarmInput } from './swarm.ts';

/** For each subject that can be tested, the function that runs one simulated trial. */
export const TRIALS = {
  membership: runTrial,
  maps: runMapTrial,
  soak: runSoakTrial,
  zones: runZoneTrial,
  chaos: runChaosTrial,
  cuts: runCutTrial,
  changes: runChangeTrial,
  detector: runDetectorTrial,
  starved: runStarvedTrial,
  overload: runOverloadTrial,
  splits: runSplitTrial,
  messages: runMessageTrial,
  shards: runShardTrial,
  actors: runActorTrial,
} as const;

/** Runs one trial in a thread of the swarm. */
export default function work({ seed, subject, backend }: SwarmInput): TrialReport | Promise<TrialReport> {
  return TRIALS[subject](seed, backend ? { backend } : {});
}

// All kinds of trial: those of the package, and those that only hearsay's developers run.
import type { SwarmInput } from '../../src/cli/swarm.ts';
import { TRIALS as SHIPPED } from '../../src/cli/swarm-worker.ts';
import { runActorTrial } from '../../src/lab/sim/trial/actor-trial.ts';
import { runChangeTrial } from '../../src/lab/sim/trial/change-trial.ts';
import { runDetectorTrial } from '../../src/lab/sim/trial/detector-trial.ts';
import { runMessageTrial } from '../../src/lab/sim/trial/message-trial.ts';
import { runOverloadTrial } from '../../src/lab/sim/trial/overload-trial.ts';
import type { TrialReport } from '../../src/lab/sim/trial/play.ts';
import { runShardTrial } from '../../src/lab/sim/trial/shard-trial.ts';
import { runSoakTrial } from '../../src/lab/sim/trial/soak-trial.ts';
import { runSplitTrial } from '../../src/lab/sim/trial/split-trial.ts';
import { runStarvedTrial } from '../../src/lab/sim/trial/starved-trial.ts';

export const TRIALS = {
  ...SHIPPED,
  soak: runSoakTrial,
  changes: runChangeTrial,
  detector: runDetectorTrial,
  starved: runStarvedTrial,
  overload: runOverloadTrial,
  splits: runSplitTrial,
  messages: runMessageTrial,
  shards: runShardTrial,
  actors: runActorTrial,
} as const;

export type TrialKind = keyof typeof TRIALS;

/** Runs one trial in a thread of a swarm or a search. */
export default function work({ seed, subject, backend }: SwarmInput<TrialKind>): TrialReport | Promise<TrialReport> {
  return TRIALS[subject](seed, backend ? { backend } : {});
}

// All kinds of trial: those of the package, and those that only hearsay's developers run.
import type { SwarmInput } from '../../src/cli/swarm.ts';
import { TRIALS as SHIPPED } from '../../src/cli/swarm-worker.ts';
import type { TrialReport } from '../../src/lab/sim/trial/play.ts';
import { runActorTrial } from './actor-trial.ts';
import { runChangeTrial } from './change-trial.ts';
import { runDetectorTrial } from './detector-trial.ts';
import { runMessageTrial } from './message-trial.ts';
import { runOverloadTrial } from './overload-trial.ts';
import { runShardTrial } from './shard-trial.ts';
import { runSoakTrial } from './soak-trial.ts';
import { runSplitTrial } from './split-trial.ts';
import { runStarvedTrial } from './starved-trial.ts';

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

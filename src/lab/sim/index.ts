/** hearsay/sim: thousands of real engines in virtual time, from one seed. */

export { coordinates } from '../../features/layers/coordinates/coordinates.ts';
export { BoundsChecker } from './checkers/bounds.ts';
export { CalmChecker } from './checkers/calm.ts';
export { FalsePositiveChecker, MajorityChecker, TombstoneChecker } from './checkers/deaths.ts';
export { IncarnationChecker, OwnershipChecker } from './checkers/incarnations.ts';
export { RecordChecker } from './checkers/records.ts';
export { SuspicionChecker } from './checkers/suspicions.ts';
export {
  flipFlop,
  type Hop,
  LATENCY,
  type LatencyModel,
  lossAt,
  NETWORK_DEFAULTS,
  type Network,
  type NetworkOptions,
  oneWay,
  partition,
  type Rule,
  slow,
  type Verdict,
} from './network/network.ts';
export type { SimLeaf } from './node/sim-leaf.ts';
export type { SimNode } from './node/sim-node.ts';
export type { NodeOptions, SimulationOptions } from './options.ts';
export { type Checker, Simulation } from './simulation.ts';
export type { CpuBudget } from './time/shared-cpu.ts';
export { runChaosTrial } from './trial/chaos-trial.ts';
export { type Cut, runCutTrial } from './trial/cut-trial.ts';
export { type MapTrialOptions, runMapTrial } from './trial/map-trial.ts';
export { describeTrial, drawTrial, type Fault, type FaultKind, type TrialParameters } from './trial/parameters.ts';
export type { TrialOptions, TrialReport } from './trial/play.ts';
export { runTrial } from './trial/trial.ts';
export { runZoneTrial } from './trial/zone-trial.ts';

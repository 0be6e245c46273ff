import type { BackendName } from '../../../core/kernels/contract.ts';
import { HASH_START, hash32, hashBytes } from '../../../core/util/hash.ts';
import type { SimulationOptions } from '../options.ts';
import { Simulation } from '../simulation.ts';
import { checkIdle, type IdleBudget } from './idle.ts';
import type { TrialParameters } from './parameters.ts';

/** A scenario that can be run on a simulated cluster. */
export interface Playable {
  /** Throws when a guarantee is broken. */
  run(): void;
  /** Virtual time until the healed cluster agreed, ms. */
  readonly healMs: number;
  /** The traffic to which the cluster must return. Absent in a trial that has a stricter check of its own. */
  readonly idle?: IdleBudget;
  /** The final state, which goes into the digest in addition to the trace. */
  endState?(): Iterable<string>;
}

type Outcome = Pick<TrialReport, 'problem' | 'healMs' | 'virtualMs' | 'steps' | 'packets' | 'digest'> & {
  readonly packetDigest: number;
};

/**
 * Creates the simulation for a trial. After the run, call the returned `outcomeOf` to build the trial's result, with
 * `error` undefined if the trial passed.
 */
export function stage(
  setup: SimulationOptions,
  { backend, trace }: TrialOptions,
): {
  readonly simulation: Simulation;
  readonly outcomeOf: (error: unknown, healMs: number, endState?: Iterable<string>) => Outcome;
} {
  let digest = HASH_START;
  let packetDigest = HASH_START;
  const simulation = new Simulation({
    ...setup,
    ...(backend ? { backend } : {}),
    trace: (line) => {
      digest = hash32(digest, line);
      trace?.(line);
    },
  });
  simulation.check({
    name: 'digest',
    packet: (_, bytes) => {
      packetDigest = hashBytes(packetDigest, bytes);
    },
  });
  const outcomeOf = (error: unknown, healMs: number, endState: Iterable<string> = []): Outcome => {
    for (const state of endState) digest = hash32(digest, state);
    return {
      problem: error instanceof Error ? error.message : error?.toString(),
      healMs,
      virtualMs: simulation.nowMs,
      steps: simulation.steps,
      packets: simulation.packetsSent,
      digest: (digest >>> 0).toString(16).padStart(8, '0'),
      packetDigest,
    };
  };
  return { simulation, outcomeOf };
}

/** Runs one trial in a cluster of its own, and reports how it ended. */
export function play<Trial extends Playable>(
  setup: SimulationOptions,
  options: TrialOptions,
  create: (simulation: Simulation) => Trial,
): { readonly trial: Trial; readonly outcome: Outcome } {
  const { simulation, outcomeOf } = stage(setup, options);
  const trial = create(simulation);
  let error: unknown;
  try {
    trial.run();
    if (trial.idle) checkIdle(simulation, trial.idle);
  } catch (thrown) {
    error = thrown;
  }
  return { trial, outcome: outcomeOf(error, trial.healMs, trial.endState?.()) };
}

/** Options of a trial. */
export interface TrialOptions {
  /** Which kernels to use. Default: HEARSAY_BACKEND. */
  readonly backend?: BackendName | 'mixed' | undefined;
  /** Called with every line of the trace. */
  readonly trace?: ((line: string) => void) | undefined;
}

/** The result of a trial. */
export interface TrialReport {
  /** The trial's parameters, which were chosen at random from the seed. */
  readonly parameters: TrialParameters;
  /** Further randomly chosen parameters, as human-readable text. */
  readonly details?: readonly string[];
  /** What went wrong; undefined when nothing did. */
  readonly problem: string | undefined;
  /** The virtual time that the healed cluster needed to agree, ms. 0 when the trial ended before that. */
  readonly healMs: number;
  /** The limit for `healMs`. */
  readonly boundMs: number;
  /** Virtual duration of the trial, ms. */
  readonly virtualMs: number;
  /** Steps that the simulator ran. */
  readonly steps: number;
  /** Packets that the nodes sent. */
  readonly packets: number;
  /** Hash of the whole trace. Equal runs have equal hashes. */
  readonly digest: string;
  /**
   * @internal Hash of all packets. It may differ between a run with the backend 'mixed' and a run with one backend,
   * because the byte counts that zones report may differ.
   */
  readonly packetDigest: number;
}

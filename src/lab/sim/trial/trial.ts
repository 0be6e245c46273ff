import { TABLE } from '../../../core/kernels/layout.ts';
import type { EngineConfig } from '../../../core/protocol/base/config.ts';
import {
  pushGossipRounds,
  pushPullScaleMs,
  scaledProbeIntervalMs,
  suspicionTimeoutMs,
  worstDetectionPeriods,
} from '../../../core/protocol/base/math.ts';
import { tuningOf } from '../../../core/protocol/base/tuning.ts';
import { sameEndpoint } from '../../../core/util/address.ts';
import { bytesEqual } from '../../../core/util/bytes.ts';
import type { HearsayError } from '../../../core/util/errors.ts';
import { asIs, readOptions } from '../../../core/util/options.ts';
import { STATUS } from '../../../core/wire/constants.ts';
import { BoundsChecker } from '../checkers/bounds.ts';
import { BroadcastChecker } from '../checkers/broadcasts.ts';
import { CalmChecker } from '../checkers/calm.ts';
import { TombstoneChecker } from '../checkers/deaths.ts';
import { IncarnationChecker, OwnershipChecker } from '../checkers/incarnations.ts';
import { SuspicionChecker } from '../checkers/suspicions.ts';
import type { SimNode } from '../node/sim-node.ts';
import type { Simulation } from '../simulation.ts';
import { momentsOf } from './faults.ts';
import { drawTrial, SAFETY_PERIODS, type TrialParameters } from './parameters.ts';
import { type Playable, play, type TrialOptions, type TrialReport } from './play.ts';

/** The checkers check everything this often, in periods. */
const LOOK_PERIODS = 1;
/** The rejoin interval, in periods. */
const REJOIN_PERIODS = 10;
/** Time until all updates have been sent and the health scores are low again, in periods. */
const SETTLE_PERIODS = 20;
const CALM_PERIODS = 12;
/** Length of the last phase, which has only packet loss, in periods. */
const DRIZZLE_PERIODS = 15;
const DRIZZLE_LOSS = 0.05;

/**
 * One run of a small cluster with parameters from a seed. First the cluster forms. For 30 protocol periods the
 * faults happen, and no guarantee may be broken. Then the network works again, and all running nodes must
 * agree within a time limit. After that nothing may happen any more. Finally some packets are lost, and the
 * consequences must not exceed what the formulas predict.
 */
export function runTrial(seed: number, options: TrialOptions = {}): TrialReport {
  readOptions('runTrial()', options, asIs(['backend', 'trace']));
  const parameters = drawTrial(seed);
  const { profile, tuning, network } = parameters;
  const { trial, outcome } = play(
    {
      seed,
      profile,
      tuning,
      network,
      history: 0,
      rejoinIntervalMs: REJOIN_PERIODS * tuningOf(profile).probeIntervalMs,
    },
    options,
    (simulation) => new Trial(simulation, parameters),
  );
  return { parameters, boundMs: trial.boundMs, ...outcome };
}

class Trial implements Playable {
  healMs = 0;
  boundMs = 0;
  readonly #simulation: Simulation;
  readonly #parameters: TrialParameters;
  readonly #hasLies: boolean;
  readonly #tombstones = new TombstoneChecker();
  readonly #calm = new CalmChecker();
  readonly #broadcasts = new BroadcastChecker();
  readonly #suspicions = new SuspicionChecker();

  constructor(simulation: Simulation, parameters: TrialParameters) {
    this.#simulation = simulation;
    this.#parameters = parameters;
    simulation.check(new BoundsChecker(), this.#tombstones, this.#calm, this.#suspicions, this.#broadcasts);
    this.#hasLies = parameters.faults.some(({ kind }) => kind === 'lies' || kind === 'liar');
    // Skip these checkers when updates are forged, because forgeries contain incarnations that no member ever had.
    if (!this.#hasLies) simulation.check(IncarnationChecker.of(simulation), new OwnershipChecker());
  }

  run(): void {
    const { nodes, clockRates, lanNodes } = this.#parameters;
    const simulation = this.#simulation;
    const { ringIntervalMs, urgentNews } = tuningOf('lan');
    // All nodes are seeds, because any node may be the only one left on its side of a partition.
    const seeds = Array.from({ length: nodes }, (_, i) => `n${i}`);
    for (let i = 0; i < nodes; i++) {
      const tuning = lanNodes.includes(`n${i}`) ? { ringIntervalMs, urgentNews } : {};
      simulation.addNode(`n${i}`, { clockRate: clockRates[i] ?? 1, tuning, seeds });
    }
    const { config } = simulation.node('n0').engine;
    const periodMs = config.probeIntervalMs;
    try {
      simulation.joinAll(liveBoundMs(config, nodes));
    } catch (error) {
      if ((error as Partial<HearsayError>).code !== 'ERR_TIMEOUT') throw error;
      throw new Error(`agreement: not all members joined: ${(error as Error).message}`);
    }
    this.#safety(periodMs);
    this.#liveness(config, periodMs);
    this.#rest(periodMs);
    this.#drizzle(periodMs);
  }

  #safety(periodMs: number): void {
    const simulation = this.#simulation;
    const startMs = simulation.nowMs;
    const endMs = startMs + SAFETY_PERIODS * periodMs;
    // Sort the start and end actions of all faults by time. An action after the end of this phase is moved to `endMs`.
    const moments = this.#parameters.faults
      .flatMap((fault) => momentsOf(simulation, fault, periodMs))
      .map(({ atMs, act }) => ({ atMs: Math.min(startMs + atMs, endMs), act }))
      .sort((a, b) => a.atMs - b.atMs);
    for (const { atMs, act } of moments) {
      this.#runTo(atMs, periodMs);
      act();
      // Run the checkers now, without advancing time. If the fault has overfilled a queue, that is visible only until
      // the node sends its next packet.
      simulation.run(0);
    }
    this.#runTo(endMs, periodMs);
  }

  /** Lets time pass. The checkers check everything at regular times. */
  #runTo(endMs: number, periodMs: number): void {
    const simulation = this.#simulation;
    while (simulation.nowMs < endMs) simulation.run(Math.min(LOOK_PERIODS * periodMs, endMs - simulation.nowMs));
  }

  /** The network works, and nobody fails any more. All running nodes must agree in the end. */
  #liveness(config: EngineConfig, periodMs: number): void {
    const simulation = this.#simulation;
    const { network } = simulation;
    network.clear();
    network.options = { ...network.options, loss: 0, duplication: 0, reordering: 0, brokenStreams: 0, bandwidth: 0 };
    const startMs = simulation.nowMs;
    const pausedMs = Math.max(0, ...simulation.up.map(({ pausedUntilMs }) => pausedUntilMs - startMs));
    // Spoofed members count too: the more members there are, the longer suspicions last.
    const known = simulation.up.map(({ engine }) => engine.members().length);
    this.boundMs = pausedMs + liveBoundMs(config, Math.max(simulation.nodes.size, ...known));
    const agree = (): boolean =>
      simulation.isConverged() && !simulation.up.some(hasSuspect) && (!this.#hasLies || isTrueEverywhere(simulation));
    while (!agree()) {
      if (simulation.nowMs - startMs >= this.boundMs) {
        const missing = simulation.up.map(({ name, engine }) => `${name} sees ${aliveNames(engine).length}`);
        throw new Error(
          `agreement: ${simulation.up.length} nodes did not agree within ${Math.round(this.boundMs)} ms (${missing.join(', ')})`,
        );
      }
      simulation.run(Math.min(periodMs / 4, startMs + this.boundMs - simulation.nowMs));
    }
    this.healMs = simulation.nowMs - startMs;
    this.#tombstones.bury([...simulation.nodes.values()].filter((node) => !node.isUp).map(({ name }) => name));
  }

  #rest(periodMs: number): void {
    const simulation = this.#simulation;
    // A member refutes a forged update by raising its incarnation, possibly very far. Other nodes catch up with that
    // incarnation in steps of at most LEAP_MAX, one per exchange, and gossip each step. So wait until all have caught
    // up, because the cluster is not quiet before then.
    const untilMs = simulation.nowMs + this.boundMs;
    while (this.#hasLies && simulation.nowMs < untilMs && isIncarnationAhead(simulation)) simulation.run(periodMs);
    for (let i = 0; i < SETTLE_PERIODS; i++) simulation.run(periodMs);
    this.#calm.begin(simulation);
    for (let i = 0; i < CALM_PERIODS; i++) simulation.run(periodMs);
    this.#calm.end(simulation, periodMs / Math.max(...this.#parameters.clockRates));
    if (!simulation.isConverged()) throw new Error('agreement: all agreed, and then no more');
    this.#broadcasts.reachAll(simulation);
  }

  /** Some packets are lost, and nothing else is wrong. */
  #drizzle(periodMs: number): void {
    const simulation = this.#simulation;
    const { network } = simulation;
    network.options = { ...network.options, loss: DRIZZLE_LOSS };
    this.#suspicions.begin(simulation);
    for (let i = 0; i < DRIZZLE_PERIODS; i++) simulation.run(periodMs);
    this.#suspicions.end(simulation, DRIZZLE_LOSS);
  }
}

/**
 * Time limit until all nodes of a working network agree, ms. It adds up the worst case of each step of the recovery.
 * The Lifeguard health scores fall, by one per answered probe. Nodes reconnect to the members that they miss. Every
 * node probes every dead member. The longest suspicion times out, and the update spreads. Finally, two push/pulls
 * repair what gossip has missed.
 */
function liveBoundMs(config: EngineConfig, n: number): number {
  const periodMs = config.probeIntervalMs;
  const scores = config.awarenessMaxMultiplier;
  let calmingMs = 0;
  for (let score = 1; score < scores; score++) calmingMs += scaledProbeIntervalMs(periodMs, score);
  const suspicionMs = config.suspicionMaxTimeoutMult * suspicionTimeoutMs(config.suspicionMult, n, periodMs);
  const spreadMs = pushGossipRounds(n, config.gossipNodes) * config.gossipIntervalMs;
  return (
    calmingMs +
    REJOIN_PERIODS * periodMs +
    config.tcpTimeoutMs +
    (worstDetectionPeriods(n) + 1) * periodMs +
    suspicionMs +
    spreadMs +
    2 * pushPullScaleMs(config.pushPullIntervalMs, n)
  );
}

type Engine = Simulation['up'][number]['engine'];

function hasSuspect({ kernels }: SimNode): boolean {
  return kernels.table.u32[TABLE.suspectCount >>> 2] !== 0;
}

/** True when all nodes know about each member exactly what the member says about itself. */
function isTrueEverywhere({ up }: Simulation): boolean {
  return up.every(({ name, address, engine }) =>
    up.every((node) => {
      const member = node.member(name);
      if (member === undefined || !sameEndpoint(member.address, address)) return false;
      if (member.stalled !== engine.self.stalled) return false;
      // Accept a lower incarnation: each exchange raises a known incarnation by at most LEAP_MAX, so a node that is far
      // behind needs several exchanges to catch up (protocol §9.8).
      return member.incarnation <= engine.self.incarnation && bytesEqual(member.meta, engine.self.meta);
    }),
  );
}

function aliveNames(engine: Engine): string[] {
  return engine.members().flatMap(({ name, status }) => (status === STATUS.alive ? [name] : []));
}

/** True when a running member's incarnation is ahead of what another one knows. */
function isIncarnationAhead({ up }: Simulation): boolean {
  return up.some(({ name, engine }) => {
    const own = engine.member(name)?.incarnation ?? 0;
    return up.some((other) => own > (other.engine.member(name)?.incarnation ?? own));
  });
}

import { Prng } from '../../src/core/util/prng.ts';
import { actors, CallRefused } from '../../src/extensions/actors/index.ts';
import { checkIdleAsync } from '../../src/lab/sim/trial/idle.ts';
import { stage, type TrialOptions, type TrialReport } from '../../src/lab/sim/trial/play.ts';
import type { ActorEntry, ActorSetup } from './actors/ledger.ts';
import { ActorProgram } from './actors/program.ts';
import { type ActorFault, ActorRun } from './actors/run.ts';
import { SimulatedDatabase } from './actors/simulated-database.ts';
import { leaseMessages } from './leases.ts';
import { describeFault, SHARDS_SETTLE_MS } from './shards/hosts.ts';
import { SimulatedHostTestbed } from './shards/simulated-testbed.ts';

/** At most HOSTS_MAX hosts run at the same time. QUORUM is a majority of that number. */
const HOSTS_MAX = 5;
const QUORUM = 3;
const EPISODES = 2;
/**
 * The minimum duration of a network cut, ms. Real TCP would survive a shorter cut by retransmitting. Simulated streams
 * never retransmit, so they would lose calls that a real cluster would not.
 */
const CUT_MIN_MS = 1000;
const DISTURBANCES = ['cut', 'pause', 'block', 'databaseCut', 'powerLoss', 'lock'] as const;
const STALLED_STARTS = ['pausedStart', 'blockedStart'] as const;

interface Plan {
  readonly setup: ActorSetup;
  readonly latencyMs: number;
  readonly hosts: readonly string[];
  readonly episodes: readonly (readonly ActorFault[])[];
}

/** Draws the plan of a trial. Most episodes have only one fault, so that some keys stay unaffected. */
function drawPlan(seed: number, random: Prng): Plan {
  const pick = <T>(items: readonly T[]): T => items[random.below(items.length)] as T;
  const isDefault = seed % 4 === 1;
  const quorum = isDefault ? 1 : pick([1, QUORUM]);
  const options = isDefault ? {} : { count: pick([4, 24]), quorum, idleMs: pick([0, 500]) };
  // Keep one host more than the quorum, so that the quorum survives the loss of one host.
  const least = quorum + 1;
  let started = 0;
  const hosts = Array.from({ length: least + random.below(2) }, () => `h${started++}`);
  let running = hosts;
  const disturbance = (kind: (typeof DISTURBANCES)[number]): ActorFault => ({
    kind,
    hosts: kind === 'powerLoss' || kind === 'lock' ? [] : [pick(running)],
    atMs: 500 + random.below(1000),
    ms: (kind === 'cut' ? CUT_MIN_MS : 200) + random.below(pick([3000, 12_000])),
  });
  const change = (): ActorFault => {
    const kind = pick([
      'restart',
      ...(running.length < HOSTS_MAX ? (['join'] as const) : []),
      ...(running.length > least ? (['leave', 'kill', 'kill'] as const) : []),
    ] as const);
    const host = kind === 'join' ? `h${started++}` : pick(running);
    if (kind !== 'restart') running = kind === 'join' ? [...running, host] : running.filter((name) => name !== host);
    return { kind, hosts: [host], atMs: 500 + random.below(3000) };
  };
  const start = (): ActorFault => {
    const kind = pick(['restartAll', ...(running.length < HOSTS_MAX ? STALLED_STARTS : [])] as const);
    const struck = kind === 'restartAll' ? running : [`h${started++}`];
    running = [...new Set([...running, ...struck])];
    return { kind, hosts: struck, atMs: 500 + random.below(1000), ms: 200 + random.below(6000) };
  };
  const drawEpisode = (): ActorFault[] => {
    const roll = random.below(10);
    if (roll === 0) return [change()];
    if (roll > 7) return [start()];
    const first = disturbance(pick(DISTURBANCES));
    if (roll > 2) return [first];
    return [first, roll === 1 ? change() : disturbance(pick(DISTURBANCES.filter((kind) => kind !== first.kind)))];
  };
  const setup = { options, payMs: pick([100, 400, 1500]) + random.below(50) };
  return { setup, latencyMs: pick([0, 20]), hosts, episodes: Array.from({ length: EPISODES }, drawEpisode) };
}

/**
 * Durable actors that move money and set alarms under faults. Seeds 1, 5, 9 and so on have default options.
 *
 * Wallets pay shops while hosts and their database fail. The sum of money must not change, and keys that a fault did
 * not touch must keep working. The cluster has 5 s to recover from a fault. After that, every host must be ready, and
 * calls that began after the fault must no longer fail. No alarm may be lost, run early, change the state twice, or be
 * delayed by an alarm that fails.
 *
 * For a killed host, the 5 s normally count from the kill. If the host was paused earlier, the others tolerate a longer
 * silence from it (its pause allowance). The 5 s then count from when all have seen its death, or from the end of that
 * allowance if that comes first.
 */
export async function runActorTrial(seed: number, options: TrialOptions = {}): Promise<TrialReport> {
  const random = new Prng(seed ^ 0x61_63_74_6f);
  const { setup, latencyMs, hosts, episodes } = drawPlan(seed, random);
  const { simulation, outcomeOf } = stage({ seed, history: 0, shareKernels: false }, options);
  const database = new SimulatedDatabase(random, latencyMs);
  const testbed = new SimulatedHostTestbed<ActorProgram, ActorEntry>(simulation, (cluster, port) => {
    const store = database.storeOf(cluster.name, port.sleep);
    return new ActorProgram(cluster, setup, { ...port, store, actors, CallRefused });
  });
  const run = new ActorRun(testbed, database);
  // Each host polls for alarms every 2 s. The rest is for the two alarms that always fail.
  const queries = { most: 1, count: () => database.operations };
  const error: unknown = await run
    .play(hosts, episodes)
    .then(() => checkIdleAsync(simulation, { messages: 1 + leaseMessages(setup.options.quorum), queries }))
    .catch((thrown: unknown) => thrown);
  for (const { name } of simulation.up) simulation.crash(name);
  const nodes = hosts.length;
  return {
    parameters: { seed, nodes, profile: 'fast', tuning: {}, lanNodes: [], clockRates: [], network: {}, faults: [] },
    details: [
      `seed ${seed}: ${nodes} hosts, up to ${latencyMs} ms to the database, ${JSON.stringify(setup)}`,
      ...episodes.map((faults) => faults.map(describeFault).join(', ')),
    ],
    boundMs: SHARDS_SETTLE_MS,
    ...outcomeOf(error, run.hosts.slowestSettleMs),
  };
}

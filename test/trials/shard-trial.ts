import { Prng } from '../../src/core/util/prng.ts';
import { checkIdleAsync, relayMessages } from '../../src/lab/sim/trial/idle.ts';
import { stage, type TrialOptions, type TrialReport } from '../../src/lab/sim/trial/play.ts';
import { leaseMessages } from './leases.ts';
import { describeFault, type HostFault, SHARDS_SETTLE_MS } from './shards/hosts.ts';
import type { LedgerEntry, ShardSetup } from './shards/ledger.ts';
import { ShardProgram } from './shards/program.ts';
import { ShardRun } from './shards/run.ts';
import { SimulatedHostTestbed } from './shards/simulated-testbed.ts';

/** The maximum number of hosts that run at once. QUORUM is a majority of that number. */
const HOSTS_MAX = 5;
const QUORUM = 3;
const EPISODES = 2;

interface Plan {
  readonly setup: ShardSetup;
  readonly hosts: readonly string[];
  readonly zones: number;
  readonly episodes: readonly (readonly HostFault[])[];
}

/** Draws the plan. Each episode has one or two disturbances, and usually also a change of hosts at the same time. */
function drawPlan(seed: number): Plan {
  const random = new Prng(seed ^ 0x73_68_61_72);
  const pick = <T>(items: readonly T[]): T => items[random.below(items.length)] as T;
  const isDefault = seed % 4 === 1;
  const quorum = isDefault ? 1 : pick([1, QUORUM]);
  const zones = isDefault ? 0 : pick([0, 0, 0, 2, 3]);
  const setup: ShardSetup = {
    options: isDefault ? {} : { count: pick([1, 8, 24]), quorum, takeoverMs: pick([0, 1000, 1000, 4000]) },
    hasMerge: !isDefault && pick([true, false]),
    callbackMs: isDefault ? 0 : pick([0, 50, 2000]),
    writeMs: pick([200, 600, 3000]) + random.below(100),
  };
  let started = 0;
  const newHosts = (count: number): string[] => Array.from({ length: count }, () => `h${started++}`);
  const hosts = newHosts(quorum + random.below(3));
  let running = hosts;
  const drawEpisode = (): HostFault[] => {
    const [first, second] = [pick(running), pick(running)];
    const side = zones
      ? running.filter((name) => zoneOf(name, zones) === zoneOf(first, zones))
      : [first, pick(running)];
    const kind = pick(['cut', 'cut', 'pause', 'block'] as const);
    const [atMs, ms] = [random.below(500), 500 + random.below(pick([3000, 8000]))];
    const faults: HostFault[] = [{ kind, hosts: kind === 'cut' ? side : [first], atMs, ms }];
    if (random.below(3) === 0)
      faults.push({ kind: kind === 'block' ? 'pause' : 'block', hosts: [second], atMs: random.below(ms), ms });
    const change = pick([
      undefined,
      ...(running.length < HOSTS_MAX ? (['join', 'join'] as const) : []),
      ...(running.length > quorum ? (['leave', 'kill'] as const) : []),
      ...(running.length > 1 ? (['restart'] as const) : []),
    ]);
    if (!change) return faults;
    const changed = change === 'join' ? newHosts(1 + random.below(HOSTS_MAX - running.length)) : [pick(running)];
    if (change === 'join') running = [...running, ...changed];
    else if (change !== 'restart') running = running.filter((name) => !changed.includes(name));
    // Sometimes change the hosts just before the disturbance, so that it interrupts the handoffs.
    const changeMs = pick([Math.max(0, atMs - random.below(pick([10, 400]))), random.below(atMs + ms + 1500)]);
    return [...faults, { kind: change, hosts: changed, atMs: changeMs }];
  };
  return { setup, hosts, zones, episodes: Array.from({ length: EPISODES }, drawEpisode) };
}

function zoneOf(host: string, zones: number): string | undefined {
  return zones > 0 ? `z${Number(host.slice(1)) % zones}` : undefined;
}

/** Runs one to five shard hosts, and injects faults. Seeds 1, 5, 9 and so on use the default shard options. */
export async function runShardTrial(seed: number, options: TrialOptions = {}): Promise<TrialReport> {
  const { setup, hosts, zones, episodes } = drawPlan(seed);
  const { simulation, outcomeOf } = stage({ seed, history: 0, shareKernels: false }, options);
  const testbed = new SimulatedHostTestbed<ShardProgram, LedgerEntry>(
    simulation,
    (cluster, port) => new ShardProgram(cluster, setup, port),
    (name) => zoneOf(name, zones),
  );
  const run = new ShardRun(testbed, setup);
  const error: unknown = await run
    .play(hosts, episodes)
    .then(() =>
      checkIdleAsync(simulation, { messages: 1 + leaseMessages(setup.options.quorum) + relayMessages(zones) }),
    )
    .catch((thrown: unknown) => thrown);
  for (const { name } of simulation.up) simulation.crash(name);
  const nodes = hosts.length;
  return {
    parameters: { seed, nodes, profile: 'fast', tuning: {}, lanNodes: [], clockRates: [], network: {}, faults: [] },
    details: [
      `seed ${seed}: ${nodes} hosts, ${zones} zones, ${JSON.stringify(setup)}`,
      ...episodes.map((faults) => faults.map(describeFault).join(', ')),
    ],
    boundMs: SHARDS_SETTLE_MS,
    ...outcomeOf(error, run.hosts.slowestSettleMs),
  };
}

import type { Cluster } from '../../../src/cluster/cluster.ts';
import { silentLogger } from '../../../src/cluster/events/logger.ts';
import type { NetworkFaults } from '../../../src/lab/sim/chaos/testbed.ts';
import type { Simulation } from '../../../src/lab/sim/simulation.ts';
import { type HostTestbed, type ProgramPort, type ResultOf, SHARDS_SETTLE_MS } from './hosts.ts';

/** Runs hosts in a simulation. */
export class SimulatedHostTestbed<Program, Entry> implements HostTestbed<Program, Entry> {
  readonly #simulation: Simulation;
  readonly #create: (cluster: Cluster, port: ProgramPort<Entry>) => Program;
  readonly #zoneOf: (name: string) => string | undefined;
  readonly #programs = new Map<string, Program>();
  readonly #ledger: Entry[] = [];

  constructor(
    simulation: Simulation,
    create: (cluster: Cluster, port: ProgramPort<Entry>) => Program,
    zoneOf: (name: string) => string | undefined = () => undefined,
  ) {
    this.#simulation = simulation;
    this.#create = create;
    this.#zoneOf = zoneOf;
  }

  get nowMs(): number {
    return this.#simulation.nowMs;
  }

  get wallMs(): number {
    return this.#simulation.up[0]?.wallMs(this.nowMs) ?? 0;
  }

  wait(ms: number): Promise<void> {
    return this.#simulation.runAsync(ms);
  }

  async start(name: string, seeds: readonly string[]): Promise<void> {
    const simulation = this.#simulation;
    const zone = this.#zoneOf(name);
    const isKnown = simulation.nodes.has(name);
    const node = isKnown ? simulation.restart(name) : simulation.addNode(name, { seeds, ...(zone && { zone }) });
    // Suppress warnings, which are expected here. `silentLogger` itself would not do that: it is the default logger,
    // and a cluster that finds the default writes its warnings to standard error. A copy is not recognized as the
    // default.
    node.logger = { ...silentLogger };
    // Every third host lacks the addon, so that leases are renewed in both ways.
    if (!isKnown) node.hasLeaseOffload = simulation.nodes.size % 3 !== 0;
    const cluster = simulation.cluster(name);
    // Join explicitly, because a restarted node knows only the seeds of its first start, which may be gone.
    if (isKnown && seeds.length > 0) while (!(await cluster.join(seeds).catch(() => 0))) await this.wait(500);
    if (seeds.length > 0) await simulation.untilAsync(() => node.engine.aliveCount > 1, SHARDS_SETTLE_MS);
    const sleep = (ms: number) => new Promise<void>((resolve) => node.link?.clock.after(ms, resolve));
    this.#programs.set(name, this.#create(cluster, { record: (entry) => this.record(entry), sleep }));
  }

  async stop(name: string, how: 'leave' | 'kill'): Promise<void> {
    if (how === 'leave') await this.#simulation.cluster(name).leave();
    // About half of the crashes close the host's sockets, so the other hosts notice them at once. The rest are silent.
    else this.#simulation.crash(name, { closeSockets: this.#ledger.length % 2 === 0 });
  }

  pause(name: string, ms: number): void {
    this.#simulation.pause(name, ms);
  }

  block(name: string, ms: number): void {
    this.#simulation.block(name, ms);
  }

  async setNetwork({ isCut }: NetworkFaults): Promise<void> {
    this.#simulation.network.clear();
    if (isCut) this.#simulation.rule(({ from, to }) => (isCut(from, to) ? 'drop' : undefined));
  }

  async call<Method extends keyof Program>(name: string, method: Method): Promise<ResultOf<Program, Method>> {
    const program = this.#programs.get(name) as Record<Method, () => unknown>;
    return (await program[method]()) as ResultOf<Program, Method>;
  }

  record(entry: Entry): void {
    this.#ledger.push(entry);
  }

  ledger(): readonly Entry[] {
    return this.#ledger;
  }
}

import { setImmediate as breath } from 'node:timers/promises';
import { Prng } from '../../core/util/prng.ts';
import { lossAt, partition } from '../sim/network/network.ts';
import type { SimNode } from '../sim/node/sim-node.ts';
import { Simulation } from '../sim/simulation.ts';
import { indexOfName, nameOf, zoneOfNode } from './addresses.ts';
import { Broadcasts, timedMessage } from './broadcasts.ts';
import { suspectFalsely } from './false-suspicion.ts';
import { Faults } from './faults.ts';
import { KilledNodes } from './killed-nodes.ts';
import { type LoadTestReport, processFacts, reportOf, viewOf } from './report.ts';
import type { LoadTestOptions } from './run.ts';
import { JOIN_MS, type Stage } from './scenarios.ts';
import { Tally } from './tally.ts';
import type { Fault, PartitionTimes, Sample } from './types.ts';
import { haveOneDigest, viewOfTable, viewSizes } from './view.ts';

/**
 * Virtual time advances in steps of this length, ms. A scenario that waits for a condition tests it after each step, so
 * it waits at most this much too long.
 */
const STEP_MS = 50;
const SAMPLE_MS = 1000;
/** The number of members through which a restarted node joins. The load test on real sockets uses the same number. */
const PEERS = 3;

/**
 * Runs the scenarios of the load test in virtual time, with the same engine. The simulated network has the latency of a
 * LAN (one way: 0.2 ms, with a tail of 0.3 ms), and no processor is ever busy. So a comparison with the run on real
 * sockets shows the influence of the machine.
 */
export async function simulateLoadTest(options: LoadTestOptions): Promise<LoadTestReport> {
  return new SimulatedFleet(options).run();
}

class SimulatedFleet implements Stage {
  readonly nodes: number;
  partition: PartitionTimes | undefined;
  readonly #options: LoadTestOptions;
  readonly #simulation: Simulation;
  readonly #tally: Tally;
  readonly #broadcasts = new Broadcasts();
  #broadcastsSent = 0;
  readonly #prng: Prng;
  readonly #faults = new Faults();
  #undo: (() => void) | undefined;
  readonly #killedNodes: KilledNodes;
  #joinMs: number | undefined;
  #refutedMs: number | undefined;
  #phase = 'starting';
  #sampledMs = 0;
  #packetsThen = 0;
  readonly #trace: [number, number, number, number, number][] = [];
  readonly #before = new Map<string, { readonly packets: number; readonly bytes: number }>();

  constructor(options: LoadTestOptions) {
    this.#options = options;
    this.nodes = options.nodes;
    this.#tally = new Tally(options.nodes);
    this.#prng = new Prng(options.seed);
    this.#killedNodes = new KilledNodes(options.nodes, this.#prng);
    const { seed, profile, tuning, backend, rejoinIntervalMs } = options;
    this.#simulation = new Simulation({
      seed,
      profile,
      tuning,
      history: 0,
      ...(backend ? { backend } : {}),
      ...(rejoinIntervalMs === undefined ? {} : { rejoinIntervalMs }),
    });
    this.#simulation.check({
      name: 'tally',
      event: (node, event, nowMs) => {
        this.#tally.count(indexOfName(node.name), event, nowMs);
        this.#broadcasts.count(indexOfName(node.name), event, nowMs);
      },
      packet: (_, bytes) => this.#broadcasts.countPacket(bytes),
    });
  }

  async run(): Promise<LoadTestReport> {
    const { scenario, durationMs, settleMs, start, profile, seed } = this.#options;
    const began = process.cpuUsage();
    this.#addNodes();
    if (!scenario.startsAlone) {
      this.#phase = 'meeting';
      if (start === 'join') await this.joinAll(JOIN_MS);
      else this.#simulation.acquaint();
      await this.wait(settleMs);
    }
    this.#phase = scenario.name;
    this.#tally.reset();
    this.#broadcasts.reset();
    for (const { name, engine } of this.#simulation.up)
      this.#before.set(name, { packets: engine.stats.packetsSent, bytes: engine.stats.bytesSent });
    const fromMs = this.#simulation.nowMs;
    await scenario.run(this, durationMs);
    this.#observe();
    const measuredMs = this.#simulation.nowMs - fromMs;
    return reportOf([this.#sample()], {
      nodes: this.nodes,
      shards: 1,
      profile,
      scenario: scenario.name,
      packets: 'simulated',
      start: scenario.startsAlone ? 'join' : start,
      seed,
      durationMs,
      live: this.#killedNodes.live,
      joinMs: this.#joinMs,
      refutedMs: this.#refutedMs,
      partition: this.partition,
      killed: this.#killedNodes.killed,
      broadcastsSent: this.#broadcastsSent,
      verdictsExpected: this.#killedNodes.expected,
      trace: this.#trace,
      measuredFromMs: fromMs,
      ...processFacts(began, measuredMs),
    });
  }

  get nowMs(): number {
    return this.#simulation.nowMs;
  }

  async joinAll(limitMs: number): Promise<void> {
    const [first, ...others] = this.#simulation.up as [SimNode, ...SimNode[]];
    const fromMs = this.#simulation.nowMs;
    for (const { name } of others) this.#simulation.act(name, (engine, nowMs) => engine.join(nowMs, [first.address]));
    if (await this.untilViews(limitMs)) this.#joinMs = this.#simulation.nowMs - fromMs;
  }

  kill(indices: readonly number[], areDeclarationsExpected = true): void {
    for (const index of indices) {
      this.#tally.killed(index, this.#simulation.nowMs);
      this.#simulation.crash(nameOf(index));
    }
    this.#killedNodes.kill(indices, areDeclarationsExpected);
  }

  restart(indices: readonly number[]): void {
    this.#killedNodes.restart(indices);
    for (const index of indices) {
      this.#tally.restarted(index, this.#incarnationOf(index));
      this.#before.delete(nameOf(index));
      this.#simulation.restart(nameOf(index));
      const peers = Array.from({ length: PEERS }, () => this.#simulation.node(nameOf(this.#prng.below(this.nodes))));
      this.#simulation.act(nameOf(index), (engine, nowMs) =>
        engine.join(
          nowMs,
          peers.map(({ address }) => address),
        ),
      );
    }
  }

  pause(indices: readonly number[], ms: number): void {
    for (const index of indices) this.#simulation.pause(nameOf(index), ms);
  }

  async suspect(indices: readonly number[], limitMs: number): Promise<void> {
    const fromMs = this.#simulation.nowMs;
    for (const index of indices) this.#simulation.act(nameOf(index), suspectFalsely);
    await this.#drive(limitMs, () => haveOneDigest([this.#viewSizes]));
    this.#refutedMs = this.#simulation.nowMs - fromMs;
  }

  fault(fault: Fault | undefined): void {
    this.#undo?.();
    this.#undo = undefined;
    this.#faults.set(fault);
    this.#tally.expect(fault, (index) => this.#incarnationOf(index));
    if (fault === undefined) return;
    const names = Array.from({ length: this.nodes }, (_, index) => nameOf(index));
    if (fault.kind === 'loss') this.#undo = this.#simulation.rule(lossAt(names, fault.ratio));
    else if (fault.kind === 'partition')
      this.#undo = this.#simulation.rule(partition(names.slice(0, fault.border), names.slice(fault.border)));
    else {
      const fromMs = this.#simulation.nowMs;
      this.#undo = this.#simulation.rule(({ from, to, nowMs }, random) =>
        this.#faults.isLost(nowMs - fromMs, indexOfName(from), indexOfName(to), random) ? 'drop' : undefined,
      );
    }
  }

  broadcast(): void {
    const [node = 0] = this.pick(1);
    const { nowMs } = this.#simulation;
    const request = this.#simulation.act(nameOf(node), (engine, now) =>
      engine.commandLayer(now, 'broadcast', 'send', { data: timedMessage(nowMs), wantsReport: true }),
    );
    this.#broadcastsSent++;
    this.#broadcasts.sent(node, request, nowMs);
  }

  pick(count: number): number[] {
    return this.#killedNodes.pick(count);
  }

  async wait(ms: number): Promise<void> {
    await this.#drive(ms, () => false);
  }

  untilViewsShrink(limitMs: number, sum: number): Promise<boolean> {
    return this.#drive(limitMs, () => this.#viewSizes.sum <= sum);
  }

  async untilDeclared(limitMs: number): Promise<void> {
    await this.#drive(limitMs, () => this.#tally.declarationCount >= this.#killedNodes.expected);
  }

  untilViews(limitMs: number): Promise<boolean> {
    const { live } = this.#killedNodes;
    return this.#drive(limitMs, () => {
      const { min, max } = viewOf([{ view: this.#viewSizes }]);
      return min === live && max === live;
    });
  }

  #incarnationOf(index: number): number | undefined {
    return this.#simulation.node(nameOf(0)).engine.member(nameOf(index))?.incarnation;
  }

  #addNodes(): void {
    const { zones = 0 } = this.#options;
    if (zones === 0) this.#simulation.addNodes(this.nodes);
    else for (let i = 0; i < this.nodes; i++) this.#simulation.addNode(nameOf(i), { zone: zoneOfNode(i, zones) });
  }

  get #viewSizes(): Sample['view'] {
    return viewSizes(this.#simulation.up.map(({ kernels }) => viewOfTable(kernels)));
  }

  async #drive(limitMs: number, isDone: () => boolean): Promise<boolean> {
    const untilMs = this.#simulation.nowMs + limitMs;
    while (this.#simulation.nowMs < untilMs) {
      if (isDone()) return true;
      this.#simulation.run(Math.min(STEP_MS, untilMs - this.#simulation.nowMs));
      if (this.#simulation.nowMs - this.#sampledMs < SAMPLE_MS) continue;
      this.#observe();
      await breath();
      this.#options.signal.throwIfAborted();
    }
    return isDone();
  }

  #observe(): void {
    const { nowMs, packetsSent } = this.#simulation;
    const view = viewOf([{ view: this.#viewSizes }]);
    const packetsPerSecond = Math.round(
      (1000 * (packetsSent - this.#packetsThen)) / Math.max(1, nowMs - this.#sampledMs),
    );
    this.#sampledMs = nowMs;
    this.#packetsThen = packetsSent;
    this.#trace.push([nowMs, view.min, view.mean, view.max, packetsPerSecond]);
    const { declarationCount, falsePositives } = this.#tally;
    this.#options.progress({
      phase: this.#phase,
      isMeasured: this.#phase === this.#options.scenario.name,
      ms: nowMs,
      view,
      live: this.#killedNodes.live,
      packetsPerSecond,
      verdicts: declarationCount,
      verdictsExpected: this.#killedNodes.expected,
      falsePositives,
    });
  }

  #sample(): Sample {
    const { up } = this.#simulation;
    const packets = new Float64Array(up.length);
    const bytes = new Float64Array(up.length);
    for (const [i, { name, engine }] of up.entries()) {
      packets[i] = engine.stats.packetsSent - (this.#before.get(name)?.packets ?? 0);
      bytes[i] = engine.stats.bytesSent - (this.#before.get(name)?.bytes ?? 0);
    }
    const none = { p50: 0, p99: 0, max: 0 };
    return {
      ...this.#tally.counts,
      view: this.#viewSizes,
      packetsSent: this.#simulation.packetsSent,
      kernelDrops: 0,
      sendDrops: 0,
      perNode: { packets, bytes },
      broadcasts: this.#broadcasts.counts,
      loopDelay: none,
      lateness: { mean: 0, max: 0 },
    };
  }
}

import { freemem, totalmem } from 'node:os';
import { performance } from 'node:perf_hooks';
import { setTimeout as delay } from 'node:timers/promises';
import { setFlagsFromString } from 'node:v8';
import { Worker } from 'node:worker_threads';
import { invalidArgument } from '../../core/util/error-helpers.ts';
import { workerOptions } from '../../core/util/node-options.ts';
import { Prng } from '../../core/util/prng.ts';
import { KilledNodes } from './killed-nodes.ts';
import type { ToThread } from './load-thread.ts';
import { hasOneLoopbackAddress } from './loopback.ts';
import { differencesOf, LATE_MS_MAX, type LoadTestReport, processFacts, reportOf, viewOf } from './report.ts';
import { JOIN_MS, SCENARIOS, type Scenario, type Stage } from './scenarios.ts';
import { progressMemory } from './thread-progress.ts';
import type { Fault, FromThread, PartitionTimes, Sample, SharedOptions, ThreadInput } from './types.ts';
import { haveOneDigest } from './view.ts';

export interface LoadTestOptions extends SharedOptions {
  readonly scenario: Scenario;
  /** 'acquainted': all nodes know each other from the start. 'join': all join through the first node. */
  readonly start: 'acquainted' | 'join';
  readonly durationMs: number;
  readonly settleMs: number;
  /**
   * Let some spare nodes fail before the measurement, so that V8 has compiled the code that handles failures. Default
   * no.
   */
  readonly rehearse?: boolean;
  /** Encrypt all traffic. Default no. */
  readonly keys?: boolean;
  /** The number of zones. Default 0: the nodes have none. */
  readonly zones?: number;
  /** Default 30,000, as in a Cluster. */
  readonly rejoinIntervalMs?: number;
  readonly signal: AbortSignal;
  readonly progress: (moment: Progress) => void;
}

/** Reported about once a second. */
export interface Progress {
  readonly phase: string;
  /** What the test waits for before its scenario, to follow the words "waiting for". */
  readonly awaited?: string | undefined;
  /** False before the scenario has begun. */
  readonly isMeasured: boolean;
  readonly ms: number;
  readonly view: { readonly min: number; readonly mean: number; readonly max: number };
  readonly live: number;
  readonly packetsPerSecond: number;
  readonly verdicts: number;
  readonly verdictsExpected: number;
  readonly falsePositives: number;
}

/**
 * Memory per row of a member table, measured with 10,000 nodes. It includes the row's index entries and its share of
 * the table's overhead.
 */
const BYTES_PER_ROW = 52;
const ZONE_BYTES_PER_ROW = 7;
const BYTES_PER_NODE = 40_000;
/**
 * What a run with a few nodes adds to the process. It fits into a container that is smaller than the estimate's
 * reserve.
 */
const SMALLEST_RUN_BYTES = 32 * 2 ** 20;
const SAMPLE_MS = 1000;
const RESET_MS = 250;
/** V8 makes a semi-space a third of this. */
const YOUNG_MB = 96;
/**
 * Maximum number of concurrent joins per thread. More joins would only wait: each needs CPU time on the joining node's
 * thread, and most also need an answer from the single seed node.
 */
const JOINS_AT_ONCE = 32;
/** The share of the memory that counts as available on macOS. */
const DARWIN_SHARE = 0.75;
/** The rehearsal (see #rehearse()) kills extra nodes, called spares, in this many rounds. */
const REHEARSAL_ROUNDS = 3;
/** More spares per round would compile no further code, and only cost every node more work. */
const SPARES_MAX = 8;
/**
 * Each rehearsal round kills one spare node per this many regular nodes, rounded down. A cluster below this size
 * deliberately gets no spares: confirming a death takes a majority, and dead spares would make that harder to reach.
 */
const NODES_PER_SPARE = 150;
const REHEARSAL_MS_MAX = 30_000;
/** The longest wait for overloaded threads to catch up, so that their timers fire on time again, ms. */
const BACKLOG_MS_MAX = 60_000;

/**
 * Lets the threads that start next begin with the heap that they will need. V8 would otherwise grow it in small steps,
 * and collect all of it at each. `resourceLimits` has no initial sizes.
 */
function sizeHeaps(nodesPerThread: number): void {
  if (nodesPerThread * BYTES_PER_NODE > YOUNG_MB * 2 ** 20) setFlagsFromString(`--min-semi-space-size=${YOUNG_MB / 3}`);
  setFlagsFromString(`--initial-old-space-size=${Math.ceil(64 + (nodesPerThread * BYTES_PER_NODE * 1.5) / 2 ** 20)}`);
}

function bytesPerRow(hasZones: boolean): number {
  return BYTES_PER_ROW + (hasZones ? ZONE_BYTES_PER_ROW : 0);
}

function bytesOfNodes(nodes: number, hasZones: boolean): number {
  return nodes * nodes * bytesPerRow(hasZones) + nodes * BYTES_PER_NODE;
}

/** Approximate memory for this many nodes, bytes. */
export function estimateBytes(nodes: number, hasZones = false): number {
  return bytesOfNodes(nodes, hasZones) + 150 * 2 ** 20;
}

export function scenarioOf(name: string): Scenario {
  const found = SCENARIOS.find((scenario) => scenario.name === name);
  if (!found) {
    throw invalidArgument(
      `scenario: expected one of ${SCENARIOS.map((scenario) => scenario.name).join(', ')}, got ${JSON.stringify(name)}`,
    );
  }
  return found;
}

/**
 * Throws ERR_ARGUMENT_INVALID with the estimate when this machine does not have enough memory. `containerBytes` is what
 * is free below the limit of a container.
 */
export function checkMemory(
  nodes: number,
  platform = process.platform,
  hasZones = false,
  containerBytes = Number.POSITIVE_INFINITY,
): void {
  // On macOS, use a share of the total memory. That system keeps hardly any page free, and does not report the pages
  // that it could reclaim.
  const machineBytes = platform === 'darwin' ? DARWIN_SHARE * totalmem() : freemem();
  const needed = estimateBytes(nodes, hasZones);
  if (needed <= machineBytes && bytesOfNodes(nodes, hasZones) + SMALLEST_RUN_BYTES <= containerBytes) return;
  const available = Math.min(machineBytes, containerBytes);
  const gib = (bytes: number): string => (bytes / 2 ** 30).toFixed(1);
  const place = containerBytes < machineBytes ? 'in this container' : 'here';
  const fits = Math.floor(Math.sqrt(Math.max(0, available - 200 * 2 ** 20) / (bytesPerRow(hasZones) + 4)));
  throw invalidArgument(
    `nodes: ${nodes} take about ${gib(needed)} GiB, and ${gib(available)} GiB are free ${place}${fits > 0 ? `; about ${fits} would fit` : ''}`,
  );
}

export async function runLoadTest(options: LoadTestOptions): Promise<LoadTestReport> {
  const fleet = new LoadFleet(options);
  try {
    return await fleet.run();
  } finally {
    await fleet.stop();
  }
}

class LoadFleet implements Stage {
  readonly nodes: number;
  partition: PartitionTimes | undefined;
  readonly #options: LoadTestOptions;
  readonly #workers: Worker[] = [];
  readonly #killedNodes: KilledNodes;
  /** The number of spare nodes killed in each warm-up round (see #rehearse()). Spares have the highest indexes. */
  readonly #spares: number;
  #joinMs: number | undefined;
  #refutedMs: number | undefined;
  readonly #trace: [number, number, number, number, number][] = [];
  readonly #asked = new Map<
    number,
    { left: number; readonly samples: Sample[]; readonly done: (samples: Sample[]) => void }
  >();
  #lastId = 0;
  #waiting = 0;
  #onReady: () => void = () => undefined;
  #onFailed: (error: Error) => void = () => undefined;
  #failed: Error | undefined;
  #packets: 'dgram' | 'batched' = 'batched';
  #originMs = performance.now();
  #phase = 'starting';
  #awaited: string | undefined;
  #restarts = 0;
  #broadcasts = 0;
  #lastPackets = 0;
  #lastLookMs = 0;
  #cpu = process.cpuUsage();

  constructor(options: LoadTestOptions) {
    this.#options = options;
    this.nodes = options.nodes;
    const { nodes, rehearse, scenario } = options;
    this.#spares =
      rehearse && !scenario.rehearse && !scenario.startsAlone
        ? Math.min(SPARES_MAX, Math.floor(nodes / NODES_PER_SPARE))
        : 0;
    this.#killedNodes = new KilledNodes(nodes + REHEARSAL_ROUNDS * this.#spares, new Prng(options.seed));
  }

  async run(): Promise<LoadTestReport> {
    const { scenario, durationMs } = this.#options;
    await this.#start();
    if (!scenario.startsAlone) await this.#meet();
    this.#phase = scenario.name;
    this.#resetCounters();
    this.#cpu = process.cpuUsage();
    const measuredFromMs = performance.now();
    // Resetting the counters pauses the nodes, so give them time to catch up.
    await this.wait(RESET_MS);
    await scenario.run(this, durationMs);
    const samples = await this.#sample(true);
    const measuredMs = performance.now() - measuredFromMs;
    const { nodes, threads, profile, seed } = this.#options;
    const report = reportOf(samples, {
      nodes,
      shards: threads,
      profile,
      scenario: scenario.name,
      packets: this.#packets,
      start: scenario.startsAlone ? 'join' : this.#options.start,
      seed,
      durationMs,
      live: this.#killedNodes.live,
      joinMs: this.#joinMs,
      refutedMs: this.#refutedMs,
      partition: this.partition,
      killed: this.#killedNodes.killed,
      broadcastsSent: this.#broadcasts,
      verdictsExpected: this.#killedNodes.expected,
      trace: this.#trace,
      measuredFromMs: Math.round(measuredFromMs - this.#originMs),
      ...processFacts(this.#cpu, measuredMs),
    });
    return { ...report, differences: differencesOf(report, this.#rehearses, Boolean(this.#options.zones)) };
  }

  get #rehearses(): boolean {
    const { rehearse = false, scenario } = this.#options;
    return rehearse && !scenario.startsAlone && (scenario.rehearse !== undefined || this.#spares > 0);
  }

  get nowMs(): number {
    return performance.now();
  }

  async joinAll(limitMs: number): Promise<void> {
    const fromMs = performance.now();
    this.#sendAll('join', [0], JOINS_AT_ONCE);
    if (await this.untilViews(limitMs)) this.#joinMs = performance.now() - fromMs;
  }

  kill(indices: readonly number[], areDeclarationsExpected = true): void {
    this.#killedNodes.kill(indices, areDeclarationsExpected);
    this.#sendAll('kill', indices, performance.timeOrigin + performance.now());
  }

  restart(indices: readonly number[]): void {
    this.#killedNodes.restart(indices);
    this.#sendAll('restart', indices, ++this.#restarts);
  }

  pause(indices: readonly number[], ms: number): void {
    this.#sendAll('pause', indices, ms);
  }

  async suspect(indices: readonly number[], limitMs: number): Promise<void> {
    const fromMs = performance.now();
    this.#sendAll('suspect', indices);
    await this.#until(limitMs, (samples) => haveOneDigest(samples.map(({ view }) => view)));
    this.#refutedMs = performance.now() - fromMs;
  }

  fault(fault: Fault | undefined): void {
    this.#sendAll('setFault', fault);
  }

  broadcast(): void {
    const [node = 0] = this.pick(1);
    this.#broadcasts++;
    this.#sendAll('broadcast', node);
  }

  pick(count: number): number[] {
    return this.#killedNodes.pick(count);
  }

  async wait(ms: number): Promise<void> {
    const untilMs = performance.now() + ms;
    for (let left = ms; left > 0; left = untilMs - performance.now()) {
      await delay(Math.min(SAMPLE_MS, left), undefined, { signal: this.#options.signal });
      await this.#observe();
    }
  }

  untilViewsShrink(limitMs: number, sum: number): Promise<boolean> {
    return this.#until(limitMs, (samples) => samples.reduce((all, { view }) => all + view.sum, 0) <= sum);
  }

  async untilDeclared(limitMs: number): Promise<void> {
    await this.#until(
      limitMs,
      (samples) =>
        samples.reduce((sum, { declarationCount }) => sum + declarationCount, 0) >= this.#killedNodes.expected,
    );
  }

  /** Waits until every node counts exactly as many members as are live. Returns false if `limitMs` passes first. */
  async untilViews(limitMs: number): Promise<boolean> {
    const { live } = this.#killedNodes;
    return this.#until(limitMs, (samples) =>
      samples.every(({ view }) => view.nodes === 0 || (view.min === live && view.max === live)),
    );
  }

  /** Makes all nodes know each other, then waits until they are quiet. */
  async #meet(): Promise<void> {
    const { settleMs, start } = this.#options;
    if (start === 'join') {
      this.#phase = 'joining';
      await this.joinAll(JOIN_MS);
    } else {
      this.#phase = 'preloading members';
      this.#awaited = 'every node to get the member list';
      // Take a sample now only to show the user this phase, which may be long. Then remove it from `#trace`, which
      // should begin after the members are preloaded.
      await this.#observe();
      this.#trace.length = 0;
      const fromMs = performance.now();
      await this.#sendAllAndWait('preloadMembers');
      this.#sendAll('go');
      this.#joinMs = performance.now() - fromMs;
    }
    if (this.#rehearses) await this.#rehearse();
    this.#phase = 'settling';
    this.#awaited = 'the nodes to become idle';
    await this.wait(settleMs);
    await this.#untilOnTime();
    this.#awaited = undefined;
  }

  /**
   * Warms up the JIT compiler by running the measured failure with a few nodes first. V8 compiles the code that handles
   * a failure only when it first runs. Here thousands of nodes share a few threads, so all of them would wait for that
   * compilation, which would distort the result.
   */
  async #rehearse(): Promise<void> {
    this.#phase = 'warming up';
    this.#awaited = 'a trial run that lets V8 compile the code';
    const { scenario } = this.#options;
    if (scenario.rehearse) await scenario.rehearse(this);
    else for (let i = 0; i < REHEARSAL_ROUNDS; i++) await this.#killSpares(this.nodes + i * this.#spares);
    this.#broadcasts = 0;
    this.#killedNodes.reset();
    this.#trace.length = 0;
  }

  async #killSpares(first: number): Promise<void> {
    await this.#untilOnTime();
    this.kill(Array.from({ length: this.#spares }, (_, i) => first + i));
    await this.untilViews(REHEARSAL_MS_MAX);
  }

  /**
   * Waits until timers fire on time again. On a slow machine the backlog of one phase would otherwise be added to the
   * next.
   */
  async #untilOnTime(): Promise<void> {
    await this.#until(BACKLOG_MS_MAX, (samples) => {
      this.#resetCounters();
      // A thread that is too busy to fire any timer reports no lateness, but it still lists the killed spares.
      const { live } = this.#killedNodes;
      return samples.every(({ lateness, view }) => lateness.mean <= LATE_MS_MAX && view.max <= live);
    });
  }

  #resetCounters(): void {
    this.#sendAll('reset');
    this.#lastPackets = 0;
  }

  async stop(): Promise<void> {
    this.#sendAll('stop');
    await Promise.all(this.#workers.map((worker) => worker.terminate()));
  }

  async #until(limitMs: number, isDone: (samples: readonly Sample[]) => boolean): Promise<boolean> {
    const untilMs = performance.now() + limitMs;
    while (performance.now() < untilMs) {
      await delay(Math.min(SAMPLE_MS, 250), undefined, { signal: this.#options.signal });
      if (isDone(await this.#observe())) return true;
    }
    return false;
  }

  async #start(): Promise<void> {
    const { threads, profile, tuning, backend, udp, seed, zones = 0 } = this.#options;
    const nodes = this.#killedNodes.live;
    const hasOneAddress = await hasOneLoopbackAddress();
    const key = this.#options.keys ? crypto.getRandomValues(new Uint8Array(32)) : undefined;
    const ports: number[] = [];
    const progress = progressMemory(threads);
    const startedMs = Date.now();
    this.#waiting = threads;
    sizeHeaps(nodes / threads);
    const bound = this.#ready();
    for (let index = 0; index < threads; index++) {
      const rejoinIntervalMs = this.#options.rejoinIntervalMs ?? 30_000;
      const input: ThreadInput = {
        index,
        threads,
        nodes,
        zones,
        profile,
        tuning,
        backend,
        udp,
        key,
        seed,
        startedMs,
        rejoinIntervalMs,
        hasOneAddress,
        progress,
      };
      const worker = new Worker(new URL('../../../dist/cli/loadtest-worker.js', import.meta.url), {
        ...workerOptions(process.env),
        workerData: input,
        // The member tables are outside the JavaScript heap, and most other objects are short-lived. With a larger
        // young generation, more of those objects die before the garbage collector has to copy them.
        resourceLimits: { maxOldGenerationSizeMb: 4096, maxYoungGenerationSizeMb: YOUNG_MB },
      });
      worker.on('message', (message: FromThread) => {
        if (message.kind === 'bound') {
          for (const [i, port] of message.ports.entries()) ports[index + i * threads] = port;
          this.#packets = message.packets;
          this.#countReady();
        } else this.#hear(message);
      });
      worker.on('error', (error) => this.#fail(error));
      this.#workers.push(worker);
    }
    await bound;
    await this.#sendAllAndWait('start', ports);
  }

  #hear(message: FromThread): void {
    if (message.kind === 'ready') this.#countReady();
    else if (message.kind === 'failed') this.#fail(new Error(message.message));
    else if (message.kind === 'sample') {
      const asked = this.#asked.get(message.id);
      if (!asked) return;
      asked.samples.push(message.sample);
      if (--asked.left > 0) return;
      this.#asked.delete(message.id);
      asked.done(asked.samples);
    }
  }

  #fail(error: Error): void {
    this.#failed = error;
    this.#onFailed(error);
  }

  #countReady(): void {
    if (--this.#waiting === 0) this.#onReady();
  }

  #ready(): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#onReady = resolve;
      this.#onFailed = reject;
    });
  }

  #sendAll(...message: ToThread): void {
    for (const worker of this.#workers) worker.postMessage(message);
  }

  /** Sends a message to all threads and waits until each has handled it. */
  async #sendAllAndWait(...message: ToThread): Promise<void> {
    this.#waiting = this.#workers.length;
    const ready = this.#ready();
    this.#sendAll(...message);
    await ready;
  }

  #sample(isFull: boolean): Promise<Sample[]> {
    if (this.#failed) return Promise.reject(this.#failed);
    const id = ++this.#lastId;
    return new Promise((resolve, reject) => {
      this.#onFailed = reject;
      this.#asked.set(id, { left: this.#workers.length, samples: [], done: resolve });
      this.#sendAll('sample', id, isFull);
    });
  }

  async #observe(): Promise<Sample[]> {
    const samples = await this.#sample(false);
    const nowMs = performance.now();
    const ms = nowMs - this.#originMs;
    const view = viewOf(samples);
    const packets = samples.reduce((sum, { packetsSent }) => sum + packetsSent, 0);
    const seconds = Math.max(0.001, (nowMs - this.#lastLookMs) / 1000);
    const packetsPerSecond = Math.max(0, packets - this.#lastPackets) / seconds;
    this.#lastPackets = packets;
    this.#lastLookMs = nowMs;
    this.#trace.push([Math.round(ms), view.min, view.mean, view.max, Math.round(packetsPerSecond)]);
    this.#options.progress({
      phase: this.#phase,
      awaited: this.#awaited,
      isMeasured: this.#phase === this.#options.scenario.name,
      ms,
      view,
      live: this.#killedNodes.live,
      packetsPerSecond,
      verdicts: samples.reduce((sum, { declarationCount }) => sum + declarationCount, 0),
      verdictsExpected: this.#killedNodes.expected,
      falsePositives: samples.reduce((sum, { falsePositives }) => sum + falsePositives, 0),
    });
    return samples;
  }
}

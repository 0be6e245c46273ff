import type { ProfileName } from '../../core/protocol/base/config.ts';
import { type BroadcastCounts, LATENCY_BUCKETS, type PartitionTimes, type Sample } from './types.ts';

export interface Quantiles {
  readonly p50: number;
  readonly p90: number;
  readonly p99: number;
  readonly p999: number;
  readonly max: number;
}

export interface LoadTestReport {
  readonly nodes: number;
  readonly shards: number;
  readonly profile: ProfileName;
  readonly scenario: string;
  readonly packets: 'dgram' | 'batched' | 'simulated';
  readonly start: string;
  readonly seed: number;
  /** The requested duration. A scenario that kills nodes ends when all live nodes have declared them dead. */
  readonly durationMs: number;
  /** Time until every node saw every other one, ms; undefined when this did not happen in time. */
  readonly joinMs: number | undefined;
  /** Time until every node had the refutations of false suspicions, ms; undefined in other scenarios. */
  readonly refutedMs?: number | undefined;
  /** undefined in a scenario without a partition. */
  readonly partition?: PartitionTimes | undefined;
  readonly killed: number;
  /** The time from the kill until the first dead declaration, ms. There is one sample per killed node. */
  readonly first: Quantiles | undefined;
  /** The time from the kill until each dead declaration, ms. There is one sample per live observer and killed node. */
  readonly every: Quantiles | undefined;
  /** How many dead declarations were expected, and how many were made. */
  readonly verdictsExpected: number;
  readonly verdicts: number;
  /** Number of dead declarations over time, for the plot: [ms, number up to this time]. */
  readonly curve: readonly (readonly [number, number])[];
  /** undefined when no node has sent a broadcast. */
  readonly broadcasts: BroadcastReport | undefined;
  readonly falsePositives: number;
  readonly accused: number;
  readonly suspicions: number;
  readonly refutations: number;
  /**
   * One entry per second. Its five numbers are the time in ms; the minimum, mean and maximum number of members that a
   * live node sees; and the packets per second.
   */
  readonly trace: readonly (readonly [number, number, number, number, number])[];
  /**
   * Number of live nodes at the end, how many members they see, and whether all see exactly the live nodes.
   */
  readonly live: number;
  readonly seen: { readonly min: number; readonly mean: number; readonly max: number };
  readonly areAllAgreed: boolean;
  /** Packets and bytes per node and second during the measured part. */
  readonly perNode: { readonly packets: Spread; readonly bytes: Spread };
  readonly kernelDrops: number;
  readonly sendDrops: number;
  readonly loopDelay: { readonly p50: number; readonly p99: number; readonly max: number };
  /** Sentences that describe how the test's nodes differ from a real Cluster. Absent in a simulation. */
  readonly differences?: readonly string[];
  readonly lateness: { readonly mean: number; readonly max: number };
  /** The CPU usage of the process, where 1 is one fully used core. */
  readonly cpu: number;
  /** The part of `cpu` that was spent in the operating system's kernel, mostly on sockets. */
  readonly cpuKernel: number;
  readonly rssBytes: number;
  readonly measuredMs: number;
  /** When the measured part began, on the clock of `trace`, ms. */
  readonly measuredFromMs: number;
  /**
   * Reasons why the figures show the limits of the machine and not of the protocol. Empty when there are
   * none.
   */
  readonly overload: readonly string[];
}

/** Delivery statistics of the broadcasts that the nodes sent during the test. */
export interface BroadcastReport {
  readonly sent: number;
  /**
   * Numbers of deliveries: those expected, those that happened, and those that the senders' delivery reports counted.
   */
  readonly expected: number;
  readonly delivered: number;
  readonly counted: number;
  /** The number of packets that carried the message, per delivery. */
  readonly copies: number;
  /** The time from sending a broadcast until each of its deliveries, ms. */
  readonly arrivals: Quantiles | undefined;
  /** The time from sending a broadcast until its sender got the delivery report, ms. */
  readonly known: Quantiles | undefined;
}

export interface Spread {
  readonly mean: number;
  readonly p99: number;
  readonly max: number;
}

/** When timers are later than this, ms, the figures depend mostly on the machine, not on the protocol. */
export const LATE_MS_MAX = 25;
const DROPS_MAX = 0.001;

/** The fields of a report that do not come from the worker threads' samples. */
export type Facts = Pick<
  LoadTestReport,
  | 'nodes'
  | 'shards'
  | 'profile'
  | 'scenario'
  | 'packets'
  | 'start'
  | 'seed'
  | 'durationMs'
  | 'live'
  | 'joinMs'
  | 'refutedMs'
  | 'partition'
  | 'killed'
  | 'verdictsExpected'
  | 'trace'
  | 'cpu'
  | 'cpuKernel'
  | 'rssBytes'
  | 'measuredMs'
  | 'measuredFromMs'
> & { readonly broadcastsSent: number };

/** Resources that the process has used since `before`. */
export function processFacts(
  before: NodeJS.CpuUsage,
  measuredMs: number,
): Pick<Facts, 'cpu' | 'cpuKernel' | 'rssBytes' | 'measuredMs'> {
  const { user, system } = process.cpuUsage(before);
  return {
    cpu: (user + system) / 1000 / measuredMs,
    cpuKernel: system / 1000 / measuredMs,
    rssBytes: process.memoryUsage.rss(),
    measuredMs,
  };
}

/** Makes the report from the full samples of the threads. */
export function reportOf(samples: readonly Sample[], { broadcastsSent, ...facts }: Facts): LoadTestReport {
  const total = (pick: (sample: Sample) => number): number => samples.reduce((sum, each) => sum + pick(each), 0);
  const most = (pick: (sample: Sample) => number): number => Math.max(...samples.map(pick));
  const histogram = joined(samples, ({ declarations }) => declarations);
  const firsts = new Map<number, number>();
  for (const sample of samples)
    for (const [node, ms] of sample.firsts)
      firsts.set(node, Math.min(ms, firsts.get(node) ?? Number.POSITIVE_INFINITY));
  const seconds = facts.measuredMs / 1000;
  const packets = samples
    .flatMap(({ perNode }) => (perNode ? [...perNode.packets] : []))
    .map((count) => count / seconds);
  const bytes = samples.flatMap(({ perNode }) => (perNode ? [...perNode.bytes] : [])).map((count) => count / seconds);
  const kernelDrops = total(({ kernelDrops }) => kernelDrops);
  const sent = total(({ packetsSent }) => packetsSent);
  const loopDelay = {
    p50: most(({ loopDelay }) => loopDelay.p50),
    p99: most(({ loopDelay }) => loopDelay.p99),
    max: most(({ loopDelay }) => loopDelay.max),
  };
  const lateness = { mean: most(({ lateness }) => lateness.mean), max: most(({ lateness }) => lateness.max) };
  const overload: string[] = [];
  if (kernelDrops > DROPS_MAX * sent)
    overload.push(
      `the system dropped ${kernelDrops} packets (${((100 * kernelDrops) / Math.max(1, sent)).toFixed(2)} %) because nobody fetched them in time`,
    );
  if (lateness.mean > LATE_MS_MAX) overload.push(`timers fired ${lateness.mean.toFixed(0)} ms late on the average`);
  const seen = viewOf(samples);
  return {
    ...facts,
    seen,
    areAllAgreed: seen.min === facts.live && seen.max === facts.live,
    first: quantilesOf(histogramOf(firsts.values())),
    every: quantilesOf(histogram),
    verdicts: total(({ declarationCount }) => declarationCount),
    curve: curveOf(histogram),
    broadcasts: broadcastsSent === 0 ? undefined : broadcastsOf(samples, broadcastsSent, facts.live),
    falsePositives: total(({ falsePositives }) => falsePositives),
    accused: new Set(samples.flatMap(({ accused }) => accused)).size,
    suspicions: total(({ suspicions }) => suspicions),
    refutations: total(({ refutations }) => refutations),
    perNode: { packets: spreadOf(packets), bytes: spreadOf(bytes) },
    kernelDrops,
    sendDrops: total(({ sendDrops }) => sendDrops),
    loopDelay,
    lateness,
    overload,
  };
}

function broadcastsOf(samples: readonly Sample[], sent: number, live: number): BroadcastReport {
  const total = (pick: (counts: BroadcastCounts) => number): number =>
    samples.reduce((sum, { broadcasts }) => sum + (broadcasts ? pick(broadcasts) : 0), 0);
  const arrivals = joined(samples, ({ broadcasts }) => broadcasts?.arrivals);
  const delivered = arrivals.reduce((sum, count) => sum + count, 0);
  return {
    sent,
    expected: sent * (live - 1),
    delivered,
    counted: total(({ counted }) => counted),
    copies: total(({ copies }) => copies) / Math.max(1, delivered),
    arrivals: quantilesOf(arrivals),
    known: quantilesOf(joined(samples, ({ broadcasts }) => broadcasts?.reports)),
  };
}

/** What a run without a problem has shown. */
export const PASSED = 'Passed: no live node was declared dead, nothing is missing, and all see the same members.';

/** Describes in a sentence what went wrong; undefined when nothing did. */
export function problemOf(report: LoadTestReport, p99MsMax = Number.POSITIVE_INFINITY): string | undefined {
  const { accused, broadcasts, joinMs, start, verdicts, verdictsExpected } = report;
  if (accused > 0) return `${accused === 1 ? '1 live node was' : `${accused} live nodes were`} declared dead`;
  if (verdicts < verdictsExpected)
    return `${(verdictsExpected - verdicts).toLocaleString('en-US')} dead declarations are missing`;
  if (broadcasts && broadcasts.delivered !== broadcasts.expected)
    return `${broadcasts.delivered.toLocaleString('en-US')} deliveries of broadcasts, not ${broadcasts.expected.toLocaleString('en-US')}`;
  if (joinMs === undefined && start === 'join') return 'not all nodes saw all others in time';
  if (!report.areAllAgreed) return 'in the end, not all nodes see exactly the live ones';
  const p99 = (broadcasts?.arrivals ?? report.every)?.p99 ?? 0;
  return p99 > p99MsMax ? `p99 is ${p99} ms, above the limit of ${p99MsMax} ms` : undefined;
}

/** The minimum, mean and maximum number of members that a node sees, over the nodes of all threads. */
export function viewOf(samples: readonly Pick<Sample, 'view'>[]): {
  readonly min: number;
  readonly mean: number;
  readonly max: number;
} {
  const nodes = samples.reduce((sum, { view }) => sum + view.nodes, 0);
  return {
    min: Math.min(...samples.filter(({ view }) => view.nodes > 0).map(({ view }) => view.min)),
    mean: samples.reduce((sum, { view }) => sum + view.sum, 0) / Math.max(1, nodes),
    max: Math.max(...samples.map(({ view }) => view.max)),
  };
}

/** The sum of the histograms of all threads. */
function joined(samples: readonly Sample[], pick: (sample: Sample) => Uint32Array | undefined): Float64Array {
  const sum = new Float64Array(LATENCY_BUCKETS);
  for (const sample of samples)
    for (const [ms, count] of pick(sample)?.entries() ?? []) sum[ms] = (sum[ms] as number) + count;
  return sum;
}

function histogramOf(values: Iterable<number>): Float64Array {
  const histogram = new Float64Array(LATENCY_BUCKETS);
  for (const value of values) {
    const bucket = Math.min(LATENCY_BUCKETS - 1, Math.max(0, Math.round(value)));
    histogram[bucket] = (histogram[bucket] as number) + 1;
  }
  return histogram;
}

function quantilesOf(histogram: Float64Array): Quantiles | undefined {
  const total = histogram.reduce((sum, count) => sum + count, 0);
  if (total === 0) return undefined;
  const at = (share: number): number => {
    let left = share * total;
    for (let ms = 0; ms < histogram.length; ms++) {
      left -= histogram[ms] as number;
      if (left <= 0) return ms;
    }
    return histogram.length - 1;
  };
  return {
    p50: at(0.5),
    p90: at(0.9),
    p99: at(0.99),
    p999: at(0.999),
    max: histogram.findLastIndex((count) => count > 0),
  };
}

function curveOf(histogram: Float64Array): [number, number][] {
  const curve: [number, number][] = [];
  const last = histogram.findLastIndex((count) => count > 0);
  if (last < 0) return curve;
  const step = Math.max(1, Math.ceil(last / 400));
  let sum = 0;
  for (let ms = 0; ms <= last; ms++) {
    sum += histogram[ms] as number;
    if (ms % step === 0 || ms === last) curve.push([ms, sum]);
  }
  return curve;
}

function spreadOf(values: readonly number[]): Spread {
  const sorted = Float64Array.from(values).sort();
  return {
    mean: sorted.reduce((sum, value) => sum + value, 0) / Math.max(1, sorted.length),
    p99: sorted[Math.min(sorted.length - 1, Math.floor(0.99 * sorted.length))] ?? 0,
    max: sorted.at(-1) ?? 0,
  };
}

/** Lists how the nodes of a load test on real sockets differ from a real Cluster. See docs/internals/loadtest.md. */
export function differencesOf(
  run: Pick<LoadTestReport, 'packets' | 'start'>,
  wasRehearsed: boolean,
  hasZones = false,
): string[] {
  const isBatched = run.packets === 'batched';
  return [
    'threads: nodes share them, with codec, names and TCP listener; there is no application thread',
    isBatched && 'sockets: one UDP socket per thread',
    'layers: only broadcast',
    hasZones && 'zones: their layer runs too, and the links between them have no latency',
    'crashes: no connection shows the end of a process, so every failure is silent',
    'pauses: not announced',
    'rejoining: failed members are sought once per interval, not sooner after a failure, and a return is not announced',
    'scheduling: timers that other nodes wait for run first; timers wait while any socket has older packets',
    process.platform === 'linux' && 'V8: on an idle machine, the command gives its helper threads the lowest priority',
    'compression: off',
    'digests: all nodes start with the same hash key',
    run.start === 'acquainted' && 'start: all nodes know each other without a join',
    wasRehearsed && 'warm-up: the JIT compiler has seen a rehearsal',
  ].filter((line) => line !== false);
}

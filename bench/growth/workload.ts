import { setTimeout as pause } from 'node:timers/promises';
import { Cluster } from 'hearsay';

/** The cost of each step, µs, by its description. */
export type Costs = Record<string, number>;

export interface Workload {
  /** What there are `count` of. */
  readonly name: string;
  /** The usual size. */
  readonly count: number;
  /** True when a warm-up is of no use: the work is done by a new process, or the run mostly waits. */
  readonly isCold?: boolean;
  run(count: number): Promise<Costs>;
}

const clusters: Cluster[] = [];

/** Starts a member on loopback, which joins those that run. */
export async function start(): Promise<Cluster> {
  const seeds = clusters.slice(0, 1).map(({ self }) => self.address);
  const cluster = await Cluster.start({ name: `n${clusters.length}`, bind: '127.0.0.1:0', seeds });
  clusters.push(cluster);
  await until(() => clusters.every((one) => one.members().length === clusters.length));
  return cluster;
}

export async function stopAll(): Promise<void> {
  await Promise.all(clusters.splice(0).map((cluster) => cluster.stop()));
}

/** CPU time of all members, µs. */
export async function cpuUs(step: () => unknown, times = 1): Promise<number> {
  const before = process.cpuUsage();
  for (let i = 0; i < times; i++) await step();
  const { user, system } = process.cpuUsage(before);
  return (user + system) / times;
}

/** The CPU time of a synchronous call, µs. */
export async function callUs(call: (i: number) => unknown, times = 20_000): Promise<number> {
  return (await cpuUs(() => range(times).map(call))) / times;
}

export function range(count: number): number[] {
  return Array.from({ length: count }, (_, i) => i);
}

/** Makes `count` calls at once. */
export function atOnce(count: number, call: (i: number) => unknown): Promise<unknown> {
  return Promise.all(range(count).map(call));
}

export async function until(holds: () => boolean | Promise<boolean>): Promise<void> {
  while (!(await holds())) await pause(20);
}

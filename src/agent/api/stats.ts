import { availableParallelism, release } from 'node:os';
import type { ClusterStats } from '../../index.ts';
import type { AgentContext } from '../context.ts';
import { placeOf } from './zones.ts';

/**
 * How many leaves are attached to this member (docs/leaves.md). Returns 0 when hearsay's protocol extensions are off.
 */
export async function countLeaves(cluster: AgentContext['cluster']): Promise<number> {
  return Number(await cluster.callLayer('leaves', 'count').catch(() => 0));
}

/** What `hearsay info` shows: string values by section and name, as in Consul and Serf. */
export type AgentStats = Readonly<Record<string, Readonly<Record<string, string>>>>;

/** The cluster's statistics, in which the members that failed before the agent started count too. */
export async function clusterStatsOf({ cluster, catalog }: AgentContext): Promise<ClusterStats> {
  const stats = await cluster.stats();
  return { ...stats, members: { ...stats.members, dead: stats.members.dead + catalog.failed.earlier.length } };
}

export async function statsOf(agent: AgentContext): Promise<AgentStats> {
  const { cluster, version, startedAt, state, server } = agent;
  const { members, health, queued, backend, packets, checksum, engine } = await clusterStatsOf(agent);
  const zones = await cluster.zones();
  const texts = (values: Readonly<Record<string, unknown>>): Record<string, string> =>
    Object.fromEntries(Object.entries(values).map(([name, value]) => [name, String(value)]));
  return {
    agent: texts({
      name: cluster.name,
      address: cluster.self.address,
      state,
      version,
      started: new Date(startedAt).toISOString(),
    }),
    members: texts({
      alive: members.alive,
      suspected: members.suspect,
      failed: members.dead,
      left: members.left,
      leaves_here: await countLeaves(cluster),
      checksum: checksum.toString(16),
    }),
    ...(zones.some(({ isOwn }) => isOwn) && {
      zones: Object.fromEntries(zones.map((zone) => [zone.name, placeOf(zone).join(', ')])),
    }),
    protocol: texts({
      health: `${health} of 7 (0 is best)`,
      news_waiting: queued.news,
      broadcasts_waiting: queued.broadcasts,
      probes: engine.probesSent,
      probes_failed: engine.probesFailed,
      suspicions: engine.suspicionsStarted,
      refutations: engine.refutations,
    }),
    ...(server && { http: { server: server.kind === 'uws' ? 'uWebSockets.js' : 'node:http', reason: server.reason } }),
    runtime: texts({
      node: process.version,
      system: `${process.platform} ${release()} ${process.arch}`,
      processors: availableParallelism(),
      memory: `${Math.round(process.memoryUsage.rss() / 2 ** 20)} MiB`,
      kernels: backend,
      packets,
    }),
  };
}

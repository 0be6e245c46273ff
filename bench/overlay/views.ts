import {
  linksOf,
  PartialCluster,
  type PartialNode,
  type PartialOptions,
} from '../../scripts/overlay/partial-cluster.ts';
import { mean } from '../papers/experiment.ts';

/** What a message costs. */
export interface Cost {
  /** Share of the living members that got it. */
  readonly reached: number;
  readonly payloads: number;
  readonly control: number;
  readonly hops: number;
  /** When the last member got it, ms. */
  readonly lastMs: number;
}

/** A cycle of the papers on HyParView and Plumtree, ms. All members join in less than half of one. */
export const CYCLE_MS = 100_000;
/** A step in this simulation, ms. Timers are measured in these. */
const HOP_MS = 0.01;
/** Members from which paths are measured. */
const SOURCES = 200;

/** What HyParView's authors used for 10,000 members. */
const VIEW = {
  active: 5,
  passive: 30,
  steps: 6,
  passiveSteps: 3,
  shuffleActive: 3,
  shufflePassive: 4,
  shuffleMs: CYCLE_MS,
  shuffleMsMax: CYCLE_MS,
  heartbeatMs: Number.POSITIVE_INFINITY,
  answerMs: 1000,
};

/**
 * Members join one after the other, each through a random earlier one. Then some cycles pass. As in the
 * papers, a member notices when it sends something to a dead one.
 */
export function stabilized(
  nodes: number,
  cycles: number,
  seed: number,
  options: Partial<PartialOptions> = {},
): PartialCluster {
  const cluster = new PartialCluster({ seed, view: VIEW, delayMs: () => HOP_MS, hasConnections: true, ...options });
  for (let i = 0; i < nodes; i++) {
    const contact = cluster.nodes[cluster.random.below(Math.max(1, i))];
    cluster.add(...(contact ? [contact] : []));
    cluster.quiet();
    // Members limit how many neighbours they replace in a second.
    cluster.run(2000 / (i + 1));
  }
  cluster.run(cycles * CYCLE_MS);
  return cluster;
}

/** A random living member. */
export function anyOf(cluster: PartialCluster): PartialNode {
  const { up } = cluster;
  return up[cluster.random.below(up.length)] as PartialNode;
}

/** Sends a message and waits until it has arrived everywhere. */
export function costOf(cluster: PartialCluster, from: PartialNode, waitMs: number): Cost {
  const { sent } = cluster;
  sent.clear();
  let [reached, hops, lastMs] = [1, 0, 0];
  const sentMs = cluster.nowMs;
  const id = cluster.broadcast(from);
  cluster.heard = (_, heard, hop) => {
    if (heard !== id) return;
    reached++;
    hops = Math.max(hops, hop);
    lastMs = cluster.nowMs - sentMs;
  };
  cluster.run(waitMs);
  const count = (kind: string): number => sent.get(kind) ?? 0;
  return {
    reached: reached / cluster.up.length,
    payloads: count('payload'),
    control: count('have') + count('graft') + count('prune'),
    hops,
    lastMs,
  };
}

/** The mean share of a member's pairs of neighbours that are neighbours, and the mean shortest path. */
export function graphOf({ nodes }: PartialCluster): { readonly clustering: number; readonly path: number } {
  const links = linksOf(nodes);
  const shares = links.map((list) => {
    let joined = 0;
    for (const a of list) for (const b of list) if (a < b && links[a]?.includes(b)) joined++;
    return list.length < 2 ? 0 : joined / ((list.length * (list.length - 1)) / 2);
  });
  const step = Math.max(1, Math.floor(links.length / SOURCES));
  let [sum, paths] = [0, 0];
  for (let source = 0; source < links.length; source += step) {
    const hops = new Int16Array(links.length).fill(-1);
    hops[source] = 0;
    const queue = [source];
    for (const at of queue)
      for (const next of links[at] as number[])
        if (hops[next] === -1) {
          hops[next] = (hops[at] as number) + 1;
          sum += hops[next] as number;
          paths++;
          queue.push(next);
        }
  }
  return { clustering: mean(shares), path: sum / paths };
}

import { groupsOf, linksOf, type PartialCluster, type PartialNode } from '../../scripts/overlay/partial-cluster.ts';
import { graphOf, stabilized } from '../overlay/views.ts';
import { around, atMost, type Experiment, mean, near, type Row, show } from './experiment.ts';
import { predicted } from './survival.ts';

interface Job {
  readonly nodes: number;
  readonly cycles: number;
  /** Share of the members that die at once. */
  readonly dead: number;
  readonly messages: number;
}

interface Result extends Job {
  readonly groups: number;
  readonly neighbours: number;
  readonly clustering: number;
  readonly path: number;
  readonly hops: number;
  /** Share of the survivors that get a message, mean. */
  readonly reached: number;
}

const SEED = 1;
/** By the share of dead members: survivors without a message. The first is read from a figure. */
const LOST = new Map([
  [0.5, { percent: 0, limit: 2 }],
  [0.95, { percent: 10, limit: 10 }],
]);
const SHARES = [0.1, 0.3, 0.5, 0.7, 0.8, 0.9, 0.95];

export const hyparview: Experiment<Job, Result> = {
  name: 'hyparview',
  title: 'HyParView: partial views',
  source: 'Leitão, Pereira, Rodrigues 2007 (HyParView), table 1, figures 1 and 2',
  method:
    "The layer's own state machine, 10,000 members with 5 neighbours and 30 other members in their views, which join through random members; 50 cycles pass. For the rows with dead members there are 3,000, and 20 cycles. Messages go to all neighbours of all that get them. All the dead die at once. Their neighbours notice it, because connections break, and turn to others; then 20 messages leave before any cycle passes. With 50 % dead the published value is read from a figure; with 95 % the paper says that at least 90 % of the survivors get a message. For blind gossip see [survival](#survival-with-10-to-70--of-the-nodes-dead).",
  jobs: (scale) =>
    scale === 'full'
      ? [
          { nodes: 10_000, cycles: 50, dead: 0, messages: 20 },
          ...SHARES.map((dead) => ({ nodes: 3000, cycles: 20, dead, messages: 20 })),
        ]
      : [0, 0.5].map((dead) => ({ nodes: 500, cycles: 10, dead, messages: 5 })),
  work(job) {
    const cluster = stabilized(job.nodes, job.cycles, SEED);
    const links = linksOf(cluster.nodes);
    const graph = job.dead === 0 ? graphOf(cluster) : { clustering: 0, path: 0 };
    const groups = groupsOf(cluster).length;
    cluster.kill(job.dead);
    cluster.breakConnections();
    cluster.quiet();
    const floods = Array.from({ length: job.messages }, () => flood(cluster));
    return {
      ...job,
      ...graph,
      groups,
      neighbours: mean(links.map((list) => list.length)),
      hops: mean(floods.map(({ hops }) => hops)),
      reached: mean(floods.map(({ reached }) => reached)),
    };
  },
  report(results, scale) {
    const isFull = scale === 'full';
    const [whole, ...others] = results as [Result, ...Result[]];
    const rows: Row[] = [
      around('groups of members', whole.groups, 1, 0),
      near('neighbours, mean', whole.neighbours, 4.998, 0.03),
    ];
    if (isFull) {
      rows.push(
        atMost('clustering', whole.clustering, 0.00092, 0.00092),
        near('shortest path, mean', whole.path, 6.385, 0.05),
        atMost('hops to the last member', whole.hops, 9, 9),
      );
    }
    for (const { dead, reached } of others) {
      const published = LOST.get(dead);
      if (!published) continue;
      const what = `${show(100 * dead)} % dead: survivors that a message does not reach`;
      rows.push(atMost(what, 100 * (1 - reached), published.percent, published.limit, { unit: '%' }));
    }
    return {
      rows,
      data: results,
      lines: [
        '| dead | survivors that a message reaches | blind gossip, fanout 4 (formula) |',
        '|---:|---:|---:|',
        ...others.map(
          ({ dead, reached }) =>
            `| ${show(100 * dead)} % | ${show(100 * reached)} % | ${show(Number((100 * predicted(dead)).toFixed(2)))} % |`,
        ),
      ],
    };
  },
};

/** Sends a message over all links, without a tree. */
function flood(cluster: PartialCluster): { readonly reached: number; readonly hops: number } {
  const { up, nodes } = cluster;
  const hops = new Map<PartialNode, number>();
  const queue = [up[cluster.random.below(up.length)] as PartialNode];
  hops.set(queue[0] as PartialNode, 0);
  for (const node of queue) {
    for (const neighbour of node.member.view.neighbours) {
      const to = nodes[Number(neighbour.name.slice(1))] as PartialNode;
      if (!to.isUp || hops.has(to)) continue;
      hops.set(to, (hops.get(node) as number) + 1);
      queue.push(to);
    }
  }
  return { reached: queue.length / up.length, hops: hops.get(queue.at(-1) as PartialNode) as number };
}

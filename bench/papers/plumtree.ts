import type { PartialNode } from '../../scripts/overlay/partial-cluster.ts';
import { anyOf, type Cost, CYCLE_MS, costOf, stabilized } from '../overlay/views.ts';
import { around, atMost, type Experiment, mean, type Row, show } from './experiment.ts';

interface Job {
  readonly kind: 'one sender' | 'changing senders' | 'half of the members die';
  readonly nodes: number;
  /** Messages that build the tree, and those that are measured. */
  readonly warmUp: number;
  readonly messages: number;
}

interface Result {
  readonly job: Job;
  readonly first: readonly Cost[];
  readonly measured: readonly Cost[];
}

const SEED = 1;
/** In this time even lost messages arrive, ms. */
const MESSAGE_MS = 2000;
const REPAIR_MS = 20_000;

export const plumtree: Experiment<Job, Result> = {
  name: 'plumtree',
  title: 'Plumtree: epidemic broadcast trees',
  source: 'Leitão, Pereira, Rodrigues 2007 (Plumtree), table 1, figures 3 to 6, with the optimization',
  method:
    "The layer's own state machine on HyParView's views of 10,000 members, with 5 neighbours each. One message at a time; the views stand still meanwhile. A path takes the place of another one when it is three hops shorter (in the paper seven with changing senders). The means are of 5 messages when one sender has sent 5 before, and of 10 when 40 members have sent one before. RMR: payloads for each member that got the message, minus 1. For the last row half of the members die at once. The first message finds its way by announcements only; the next one comes after one cycle of the views.",
  jobs: (scale) => {
    const nodes = scale === 'full' ? 10_000 : 300;
    return [
      { kind: 'one sender', nodes, warmUp: 5, messages: 5 },
      { kind: 'changing senders', nodes, warmUp: scale === 'full' ? 40 : 10, messages: 10 },
      { kind: 'half of the members die', nodes, warmUp: 5, messages: 0 },
    ];
  },
  work(job) {
    const { kind, nodes, warmUp, messages } = job;
    const cluster = stabilized(nodes, 5, SEED, { tree: { announceMs: 0, shorterBy: 3 } });
    cluster.isStill = true;
    const [fixed] = cluster.nodes as [PartialNode];
    const send = (): Cost => costOf(cluster, kind === 'changing senders' ? anyOf(cluster) : fixed, MESSAGE_MS);
    const first = Array.from({ length: warmUp }, send);
    if (kind !== 'half of the members die') return { job, first, measured: Array.from({ length: messages }, send) };
    cluster.kill(0.5);
    const before = costOf(cluster, anyOf(cluster), REPAIR_MS);
    cluster.isStill = false;
    cluster.breakConnections();
    cluster.run(CYCLE_MS);
    return { job, first, measured: [before, costOf(cluster, anyOf(cluster), REPAIR_MS)] };
  },
  report(results, scale) {
    const isFull = scale === 'full';
    const rows: Row[] = [];
    const [one, changing, killed] = results as [Result, Result, Result];
    for (const [{ job, measured }, control, hops, by] of [
      [one, 29_989, 8.3, 1.7],
      [changing, 38_976, 17, 3],
    ] as const) {
      const of = (value: (cost: Cost) => number): number => mean(measured.map(value));
      const extra = of(({ payloads }) => payloads / (job.nodes - 1) - 1);
      rows.push(
        around(`${job.kind}: members that a message reaches`, 100 * of(({ reached }) => reached), 100, 0, {
          unit: '%',
        }),
        around(`${job.kind}: RMR`, extra, 0, isFull ? 0.01 : 0.05),
      );
      if (!isFull) continue;
      rows.push(
        atMost(
          `${job.kind}: control messages`,
          of((cost) => cost.control),
          control,
          1.05 * control,
        ),
        around(
          `${job.kind}: last hop`,
          of((cost) => cost.hops),
          hops,
          by,
        ),
      );
    }
    const [before, after] = killed.measured as [Cost, Cost];
    rows.push(
      around(
        'half of the members die: survivors that the first message reaches',
        100 * before.reached,
        95.2,
        isFull ? 1 : 6,
        {
          unit: '%',
        },
      ),
      around('half of the members die: the same after one cycle', 100 * after.reached, 100, 0, { unit: '%' }),
    );
    return {
      rows,
      data: results.map(({ job, first, measured }) => ({ ...job, first: first.slice(0, 5), last: measured.at(-1) })),
      lines: [
        'RMR of the first messages, while the tree arises:',
        '',
        '| message | 1 | 2 | 3 | 4 | 5 |',
        '|---|---:|---:|---:|---:|---:|',
        ...[one, changing].map(({ job, first }) => {
          const extras = first.slice(0, 5).map(({ payloads }) => show(payloads / (job.nodes - 1) - 1));
          return `| ${job.kind} | ${extras.join(' | ')} |`;
        }),
      ],
    };
  },
};

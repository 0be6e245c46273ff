// @module-tag long
// Runs the experiments with small numbers, so that they keep working. `make bench NAME=papers` runs them in full size.
import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { demers } from '../../../bench/papers/demers.ts';
import { around, atMost, type Experiment, near, runHere } from '../../../bench/papers/experiment.ts';
import { EXPERIMENTS, experimentOf } from '../../../bench/papers/experiments.ts';
import { isKnownMiss } from '../../../bench/papers/known-misses.ts';
import { lifeguard } from '../../../bench/papers/lifeguard.ts';
import { spread } from '../../../bench/papers/rounds.ts';
import { swim } from '../../../bench/papers/swim.ts';
import { quantile } from '../../../bench/statistics.ts';
import { SWEEP, sweep } from '../../helpers/sweep.ts';

/** These take seconds. test/core/protocol and test/features/layers test the same protocols. */
const LONG = ['swim', 'phi', 'hyparview', 'plumtree'];

describe('papers', () => {
  // Lifeguard's shares need the full size. It has its own test below.
  it.each(EXPERIMENTS.filter(({ name }) => name !== 'lifeguard' && sweep(!LONG.includes(name), true)))(
    'the experiment gives the expected figures: $title',
    SWEEP,
    (experiment) => {
      const { rows } = runHere(experiment, 'small');
      expect(rows.filter(({ isPass }) => !isPass)).toEqual([]);
    },
  );

  it('each part of Lifeguard removes false positives, and all together remove most', SWEEP, () => {
    // Only the interval runs count false positives.
    const intervals = lifeguard.jobs('small').filter(({ kind }) => kind === 'interval');
    const jobs = sweep(
      intervals.map((job) => ({ ...job, nodes: 16, slow: 4 })),
      lifeguard.jobs('small'),
    );
    const { counts } = lifeguard.report(jobs.map(lifeguard.work), 'small').data as {
      counts: Record<string, { fp: number }>;
    };
    const count = (config: string): number => counts[config]?.fp ?? Number.NaN;
    expect(count('LHA-Probe')).toBeLessThan(count('SWIM'));
    expect(count('LHA-Suspicion')).toBeLessThan(count('SWIM'));
    expect(count('Lifeguard')).toBeLessThan(0.2 * count('SWIM'));
  });

  it('an experiment gives the same figures twice', SWEEP, () => {
    for (const experiment of sweep([demers, swim], [demers, swim, lifeguard]) as unknown as Experiment<
      unknown,
      unknown
    >[]) {
      // The last job is the cheapest.
      const job = experiment.jobs('small').at(sweep(-1, 0));
      expect(experiment.work(job)).toEqual(experiment.work(job));
    }
  });

  it('push gossip with a connection limit of 1 and endless hunting is a permutation', () => {
    const free = { sites: 200, direction: 'push', stop: { rule: 'counter', k: 4, feedback: true } } as const;
    const residue = (epidemic: Parameters<typeof spread>[0]): number =>
      Array.from({ length: 50 }, (_, i) => spread(epidemic, i + 1).residue).reduce((sum, each) => sum + each, 0);
    expect(residue({ ...free, connectionLimit: 1, hunt: 1000 })).toBeLessThan(0.5 * residue(free));
  });

  it('each experiment has a name of its own and a place in the documentation', () => {
    const document = readFileSync('docs/internals/papers.md', 'utf8');
    for (const { name, title } of EXPERIMENTS) {
      expect(experimentOf(name).title).toBe(title);
      expect(document).toContain(`| \`${name}\` | ${title} |`);
    }
    expect(() => experimentOf('nothing')).toThrow('there are: demers');
  });

  it('a known miss is excused only up to its listed value', () => {
    const rows = [59, 50, 130].map((value) => near('Lifeguard: bytes, % of SWIM', value, 98, 0.15, { unit: '%' }));
    expect(rows.map((row) => isKnownMiss('lifeguard', row))).toEqual([true, false, false]);
  });

  it('the rows of an experiment say which figures are within their tolerance', () => {
    const rows = [
      near('a', 95, 100, 0.05),
      near('b', 94, 100, 0.05, { note: 'because' }),
      around('c', 3, 2, 0.5, { unit: 's' }),
      atMost('d', 3, 2, 3),
    ];
    expect(rows.map(({ isPass }) => isPass)).toEqual([true, false, false, true]);
    expect(quantile([5, 1, 3], 0.5)).toBe(3);
  });
});

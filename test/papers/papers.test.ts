// @module-tag slow
// Runs the experiments with small numbers, so that they keep working. `make papers` runs them in full size.
import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { averaging } from '../../bench/papers/averaging.ts';
import { certificates } from '../../bench/papers/certificates.ts';
import { convergence } from '../../bench/papers/convergence.ts';
import { coordinates } from '../../bench/papers/coordinates.ts';
import { demers } from '../../bench/papers/demers.ts';
import { estimate } from '../../bench/papers/estimate.ts';
import { around, atMost, type Experiment, near, runHere } from '../../bench/papers/experiment.ts';
import { EXPERIMENTS, experimentOf } from '../../bench/papers/experiments.ts';
import { hyparview } from '../../bench/papers/hyparview.ts';
import { lifeguard } from '../../bench/papers/lifeguard.ts';
import { phi } from '../../bench/papers/phi.ts';
import { plumtree } from '../../bench/papers/plumtree.ts';
import { spread } from '../../bench/papers/rounds.ts';
import { survival } from '../../bench/papers/survival.ts';
import { suspicion } from '../../bench/papers/suspicion.ts';
import { swim } from '../../bench/papers/swim.ts';
import { quantile } from '../../bench/statistics.ts';

function misses<Job, Result>(experiment: Experiment<Job, Result>): string[] {
  return runHere(experiment, 'small')
    .rows.filter(({ isPass }) => !isPass)
    .map(({ what, measured, published }) => `${what}: ${measured}, published ${published}`);
}

describe('papers', () => {
  it("the experiment on Demers' tables 1 to 3 gives the published figures", () => expect(misses(demers)).toEqual([]));
  it("the experiment on Demers' death certificates gives the published figures", () =>
    expect(misses(certificates)).toEqual([]));
  it("the experiment on Jelasity's averaging gives the published figures", () => expect(misses(averaging)).toEqual([]));
  it("the experiment on Jelasity's network size gives the published figures with the real engine", () =>
    expect(misses(estimate)).toEqual([]));
  it("the experiment on Vivaldi's coordinate error gives the published figures", () =>
    expect(misses(coordinates)).toEqual([]));
  it("the experiment on SWIM's detection, load, completeness and false alarms gives the published figures", () =>
    expect(misses(swim)).toEqual([]));
  it("the experiment on Lifeguard's timer gives the published figures", () => expect(misses(suspicion)).toEqual([]));
  it('the experiment on convergence gives the expected figures', () => expect(misses(convergence)).toEqual([]));
  it('the experiment on phi accrual gives the expected figures', () => expect(misses(phi)).toEqual([]));
  it('the experiment on survival gives the expected figures', () => expect(misses(survival)).toEqual([]));

  it('the experiment on HyParView gives the published figures', () => expect(misses(hyparview)).toEqual([]));
  it('the experiment on Plumtree gives the published figures', () => expect(misses(plumtree)).toEqual([]));

  it('each part of Lifeguard removes false positives, and all together remove most', () => {
    const { counts } = runHere(lifeguard, 'small').data as { counts: Record<string, { fp: number }> };
    const count = (config: string): number => counts[config]?.fp ?? Number.NaN;
    expect(count('LHA-Probe')).toBeLessThan(count('SWIM'));
    expect(count('LHA-Suspicion')).toBeLessThan(count('SWIM'));
    expect(count('Lifeguard')).toBeLessThan(0.2 * count('SWIM'));
  });

  it('an experiment gives the same figures twice', () => {
    for (const experiment of [demers, swim, lifeguard] as unknown as Experiment<unknown, unknown>[]) {
      const [job] = experiment.jobs('small');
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

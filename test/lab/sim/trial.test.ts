// @module-tag long
// Trials: small clusters drawn from a seed. The swarm runs thousands of them. This test runs some, and checks
// that trials do what they promise.
import { spawnSync } from 'node:child_process';
import { describe, expect, it } from 'vitest';
import { BUGS, firstSeed, withBug } from '../../../scripts/sim/plant-bugs.mjs';
import { hasNativeClass } from '../../../src/core/kernels/native.ts';
import { describeTrial, drawTrial, runTrial, type TrialReport } from '../../../src/lab/sim/index.ts';
import { FAULT_KINDS } from '../../../src/lab/sim/trial/parameters.ts';
import { readText } from '../../helpers/files.ts';
import { SWEEP, seedsTo, sweep } from '../../helpers/sweep.ts';

const hasNative = hasNativeClass('MemberTable');

const reports = new Map<number, TrialReport>();
/** The report of a trial on the default backend. It runs once for all tests. */
function reportOf(seed: number): TrialReport {
  const report = reports.get(seed) ?? runTrial(seed);
  reports.set(seed, report);
  return report;
}

describe('a trial', () => {
  it.each([...seedsTo(sweep(2, 40)), 191, 1281])(
    'a cluster with random faults keeps all its promises (seed %i)',
    SWEEP,
    (seed) => {
      const { problem, healMs, boundMs, parameters } = reportOf(seed);
      expect(problem, describeTrial(parameters).join('\n')).toBeUndefined();
      expect(healMs).toBeLessThanOrEqual(boundMs);
    },
  );

  it('a trial with the same seed has the same log twice, line by line', SWEEP, () => {
    const run = (): string[] => {
      const lines: string[] = [];
      runTrial(sweep(1, 3), { backend: 'js', trace: (line) => lines.push(line) });
      return lines;
    };
    const first = run();
    expect(first.length).toBeGreaterThan(50);
    expect(run()).toEqual(first);
  });

  it('a trial with the same seed has the same log in another process', () => {
    const { stdout } = spawnSync(process.execPath, ['dist/cli/main.js', 'sim', '--seed', '1'], { encoding: 'utf8' });
    expect(stdout).toContain(reportOf(1).digest);
  });

  it.runIf(hasNative)('the packets are the same on native kernels, TypeScript kernels and a mix of both', SWEEP, () => {
    for (const seed of seedsTo(sweep(2, 12))) {
      const { digest, packets } = reportOf(seed);
      for (const backend of ['js', 'mixed'] as const) {
        expect(runTrial(seed, { backend }), `seed ${seed}, ${backend}`).toMatchObject({ digest, packets });
      }
    }
  });

  it('trials draw every kind of fault and 3 to 20 nodes, all from the seed', () => {
    const drawn = Array.from({ length: 300 }, (_, i) => drawTrial(i));
    expect(new Set(drawn.flatMap(({ faults }) => faults.map(({ kind }) => kind)))).toEqual(
      new Set([...FAULT_KINDS, 'liar']),
    );
    expect(Math.min(...drawn.map(({ nodes }) => nodes))).toBe(3);
    expect(Math.max(...drawn.map(({ nodes }) => nodes))).toBe(20);
    expect(drawTrial(17)).toEqual(drawn[17]);
  });
});

describe('planted bugs', () => {
  // The rarest kind needs about 50 seeds to appear.
  const SEEDS = 80;
  const page = readText('test/lab/sim/planted-bugs.md');
  // The short form has one bug for a plain trial and one for a trial of cuts.
  const FEW = ['weak-refutation', 'believed-accusations'];
  const bugs = sweep(
    BUGS.filter(({ name }) => FEW.includes(name)),
    BUGS,
  );
  it.each(bugs)('trials find the planted bug $name: $what', SWEEP, async (bug) => {
    const documented = page.split('\n').find((line) => line.startsWith(`| ${bug.what} |`));
    expect(await firstSeed(bug, SEEDS, Number(documented?.split('|')[3]) || 1)).toMatchObject({
      seed: expect.any(Number),
      problem: expect.stringContaining(':'),
    });
  });

  it('every planted bug still fits its source file', () => {
    expect(BUGS.map(({ name }) => name)).toEqual(expect.arrayContaining(FEW));
    for (const bug of BUGS) {
      const text = readText(bug.file);
      expect(withBug(text, bug), bug.name).not.toBe(text);
    }
  });
});

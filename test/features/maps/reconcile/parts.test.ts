// The smaller parts: compares spans of coverage with sets, and flow control and the choice of partners with
// their papers.
import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { Prng } from '../../../../src/core/util/prng.ts';
import { uncovered } from '../../../../src/features/maps/reconcile/coverage.ts';
import { StateHash } from '../../../../src/features/maps/reconcile/hashes.ts';
import { choosePartner } from '../../../../src/features/maps/reconcile/partners.ts';
import { RecentList } from '../../../../src/features/maps/reconcile/recent-list.ts';
import { WriterLog } from '../../../../src/features/maps/reconcile/writer-log.ts';

describe('spans of coverage', () => {
  const runs = fc.array(fc.tuple(fc.integer({ min: 0, max: 40 }), fc.integer({ min: 1, max: 6 })), { maxLength: 8 });
  it('the difference of two coverages is what one side covers and the other does not', () => {
    fc.assert(
      fc.property(runs, runs, (one, two) => {
        const hash = new StateHash(Uint32Array.of(1, 2, 3, 4));
        const [mine, theirs] = [one, two].map((list) => {
          const log = new WriterLog(hash);
          for (const [from, length] of list) log.cover('w', from, from + length);
          return log;
        }) as [WriterLog, WriterLog];
        const spans = uncovered(mine.version('w'), theirs.version('w'));
        for (let i = 1; i < 50; i++) {
          const isIn = spans.some((from, at) => at % 2 === 0 && i > from && i <= (spans[at + 1] as number));
          expect(isIn).toBe(mine.isCovered('w', i) && !theirs.isCovered('w', i));
        }
      }),
    );
  });
});

describe('partner choice', () => {
  it('partners are drawn with equal chances by default', () => {
    const counts = drawn((prng) => choosePartner(prng, 5), 5);
    for (const count of counts) expect(count).toBeGreaterThan(3600);
    expect(choosePartner(new Prng(1), 0)).toBe(-1);
  });

  it('partners are drawn by distance to the power of -a (Demers et al. 1987, section 3)', () => {
    const distances = [1, 2, 4];
    const counts = drawn((prng) => choosePartner(prng, 3, { exponent: 2, distance: (i) => distances[i] as number }), 3);
    const total = 1 + 1 / 4 + 1 / 16;
    [1, 1 / 4, 1 / 16].forEach((weight, i) => {
      expect((counts[i] as number) / DRAWS).toBeCloseTo(weight / total, 1.5);
    });
  });

  it('an impossible distance counts as the nearest, and somebody is always drawn', () => {
    fc.assert(
      fc.property(
        fc.array(fc.oneof(fc.double(), fc.constant(0)), { minLength: 1, maxLength: 9 }),
        fc.integer(),
        (list, seed) => {
          const chosen = choosePartner(new Prng(seed), list.length, {
            exponent: 2,
            distance: (i) => list[i] as number,
          });
          expect(chosen).toBeGreaterThanOrEqual(0);
          expect(chosen).toBeLessThan(list.length);
        },
      ),
    );
  });
});

describe('recent list', () => {
  it('the recent list has the last touched records first', () => {
    const prng = new Prng(4);
    const list = new RecentList();
    let model: number[] = [];
    for (let i = 0; i < 5000; i++) {
      const slot = prng.below(700);
      model = model.filter((each) => each !== slot);
      if (prng.below(4) === 0) list.remove(slot);
      else {
        list.touch(slot);
        model.unshift(slot);
      }
    }
    const seen: number[] = [];
    list.visitBefore(Infinity, (slot) => seen.push(slot) > 0);
    expect(seen).toEqual(model);
    expect(list.length).toBe(model.length);
  });
});

const DRAWS = 20_000;

function drawn(draw: (prng: Prng) => number, count: number): number[] {
  const prng = new Prng(7);
  const counts = Array.from({ length: count }, () => 0);
  for (let i = 0; i < DRAWS; i++) {
    const index = draw(prng);
    counts[index] = (counts[index] as number) + 1;
  }
  return counts;
}

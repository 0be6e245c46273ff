// @module-tag long
import { expect, it } from 'vitest';
import { Simulation } from '../../../../src/lab/sim/index.ts';

it('all members name the same owners of a key, and only the keys of a crashed member move', () => {
  const sim = new Simulation({ seed: 1, profile: 'fast' });
  sim.addNodes(6, 'cache', { tags: { role: 'cache' } });
  sim.addNodes(2, 'web', { tags: { role: 'web' } });
  sim.joinAll();
  const keys = Array.from({ length: 200 }, (_, i) => `user-${i}`);
  const ownersAt = (node: string): string[][] =>
    keys.map((key) =>
      sim
        .cluster(node)
        .owners(key, { tag: { role: 'cache' }, copies: 2 })
        .map(({ name }) => name),
    );
  const before = ownersAt('web0');
  expect(ownersAt('cache3')).toEqual(before);
  expect(new Set(before.flat()).size).toBe(6);
  sim.crash('cache0');
  sim.run(2000);
  const after = ownersAt('web0');
  for (const [i, [first, second]] of before.entries()) {
    const [now, next] = after[i] as [string, string];
    if (first === 'cache0') expect(now).toBe(second);
    else expect(now).toBe(first);
    if (first !== 'cache0' && second !== 'cache0') expect(next).toBe(second);
  }
  expect(() => sim.cluster('web0').owners('k', { copies: 0 })).toThrow(/copies: expected a whole number/);
});

// @module-tag slow
// The build rewrites constants (scripts/constants.mjs). Most other tests run the sources.
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { expect, test } from 'vitest';
import { Simulation } from '../../src/sim/index.ts';

function history(Kind: typeof Simulation): string[] {
  const lines: string[] = [];
  const sim = new Kind({ seed: 2, backend: 'js', network: { loss: 0.05 }, trace: (line) => lines.push(line) });
  sim.addNodes(40);
  sim.joinAll();
  sim.crash('n7');
  sim.run(70_000);
  return [...lines, `${sim.steps} steps`];
}

test('one seed gives the same history in the bundle and in the sources', () => {
  const bundle = createRequire(import.meta.url)('hearsay/sim');
  expect(history(bundle.Simulation)).toEqual(history(Simulation));
});

test("constants are constant in the engine's thread", () => {
  const text = readFileSync(new URL('../../dist/cjs/worker.cjs', import.meta.url), 'utf8');
  expect(text.includes('\nconst TIMER = ')).toBe(true);
  expect(text.includes('slot * ROW.stride')).toBe(false);
});

// `make sim-mixed BASE=<commit>`: runs trials in which a third of the processes have the engine and the maps of that
// commit. Which ones changes with each restart, as in a rolling upgrade. Exits with 1 when a seed fails.
import { join } from 'node:path';
import type { Plugin } from 'esbuild';
import { ROOT } from '../release/build.ts';
import { kindsOf, loadTrials, readSweep } from './trials.ts';

const sweep = readSweep();

/** Replaces a module of the simulator by one that chooses between its two versions, `Ours` and `Theirs`. */
function choosing(file: string, name: string, body: string): Plugin {
  const from = (tree: string): string => JSON.stringify(join(tree, 'src/sim/node', file));
  const contents = `
    import { ${name} as Ours } from ${from(ROOT)};
    import { ${name} as Theirs } from ${from(sweep.base)};
    const isOld = (node) => (node.address.ip[3] + node.life) % 3 === 0;
    export class ${name} { ${body} }`;
  return {
    name: file,
    setup(plugin) {
      plugin.onResolve({ filter: new RegExp(`^\\./node/${file}$`) }, () => ({ path: file, namespace: file }));
      plugin.onLoad({ filter: /./, namespace: file }, () => ({ contents, resolveDir: ROOT }));
    },
  };
}

const trials = await loadTrials(ROOT, [
  choosing(
    'engine-maker.ts',
    'EngineMaker',
    `constructor(seed, ...args) { this.both = [new Ours(seed, ...args), new Theirs(~seed, ...args)]; }
     expect(count) { for (const maker of this.both) maker.expect(count); }
     make(node, ...args) { return this.both[Number(isOld(node))].make(node, ...args); }`,
  ),
  choosing(
    'sim-maps.ts',
    'SimMaps',
    'constructor(node, ...args) { return new (isOld(node) ? Theirs : Ours)(node, ...args); }',
  ),
]);
// Older members need gossip, which exceeds the limits of `changes`.
for (const kind of kindsOf(trials, sweep).filter((each) => each !== 'changes')) {
  let failed = 0;
  for (const seed of sweep.seeds) {
    const { problem } = await trials[kind](seed);
    if (problem === undefined) continue;
    failed++;
    console.log(`${kind}, seed ${seed}: ${problem}`);
  }
  console.log(`${kind}: ${failed} of ${sweep.seeds.length} seeds fail`);
  if (failed > 0) process.exitCode = 1;
}

// `make sim-mixed BASE=<commit>`: runs trials in which a third of the processes have the engine, the driver, the maps
// and the Cluster of that commit. Which ones changes with each restart, as in a rolling upgrade. Exits with 1 when a seed fails.
import { existsSync } from 'node:fs';
import { join, sep } from 'node:path';
import type { Plugin } from 'esbuild';
import { LAST_RELEASE, ROOT } from '../release/build.ts';
import type * as MassStart from './mass-start.ts';
import type * as Offers from './offers.ts';
import { kindsOf, loadModule, loadTrials, readSweep } from './trials.ts';

const sweep = readSweep();
const SIMULATOR = ['src/lab/sim', 'test/trials'].map((folder) => join(ROOT, folder) + sep);

/** For the simulator, replaces a module of src/ by one that chooses between its two versions, `Ours` and `Theirs`. */
function choosing(file: string, name: string, body: string, form: 'class' | 'function' = 'class'): Plugin {
  const from = (tree: string): string => JSON.stringify(join(tree, 'src', file));
  const contents = `
    import { ${name} as Ours } from ${from(ROOT)};
    import { ${name} as Theirs } from ${from(sweep.base)};
    export * from ${from(ROOT)};
    export ${form === 'class' ? `class ${name} { ${body} }` : `const ${name} = ${body};`}`;
  return {
    name,
    setup(plugin) {
      plugin.onResolve({ filter: /^\./ }, ({ importer, resolveDir, path }) =>
        SIMULATOR.some((folder) => importer.startsWith(folder)) && join(resolveDir, path) === join(ROOT, 'src', file)
          ? { path: file, namespace: name }
          : undefined,
      );
      plugin.onLoad({ filter: /./, namespace: name }, () => ({ contents, resolveDir: ROOT }));
    },
  };
}

const plugins = [
  choosing(
    'lab/sim/node/engine-maker.ts',
    'EngineMaker',
    `constructor(seed, ...args) { this.both = [new Ours(seed, ...args), new Theirs(~seed, ...args)]; }
     expect(count) { for (const maker of this.both) maker.expect(count); }
     make(node, ...args) {
       const isOld = (node.address.ip[3] + node.life) % 3 === 0;
       const made = this.both[Number(isOld)].make(node, ...args);
       made.engine.isOld = made.kernels.isOld = isOld;
       return made;
     }`,
  ),
  choosing(
    'core/driver/node-driver.ts',
    'NodeDriver',
    'constructor(engine, ...args) { return new (engine.isOld ? Theirs : Ours)(engine, ...args); }',
  ),
  choosing(
    'cluster/members/shared-table.ts',
    'SharedTableReader',
    'static of(kernels) { return (kernels.isOld ? Theirs : Ours).of(kernels); }',
  ),
  choosing(
    'lab/sim/node/sim-bridge.ts',
    'openCluster',
    `(node, ...args) => {
       const cluster = (node.engine.isOld ? Theirs : Ours)(node, ...args);
       cluster[Symbol.for('hearsay.crash')] ??= () => {};
       cluster.isOld = node.engine.isOld;
       const { link, rejoiner } = node;
       // The bridge of a release without a RuntimeCore leaves the rejoiner to the simulation.
       if (!link.onTurnEnd) {
         const onEvent = link.onEvent.bind(link);
         link.onTurnEnd = () => {};
         link.onEvent = (event) => event.type === 'revised' || (onEvent(event), rejoiner.onEvent(event));
       }
       return cluster;
     }`,
    'function',
  ),
  choosing(
    'lab/sim/node/sim-maps.ts',
    'SimMaps',
    'constructor(node, ...args) { return new (node.engine.isOld ? Theirs : Ours)(node, ...args); }',
  ),
  // Actors use the internals of their own release's Cluster.
  ...(existsSync(join(sweep.base, 'src/extensions/actors'))
    ? [
        choosing(
          'extensions/actors/index.ts',
          'actors',
          '(cluster, ...args) => (cluster.isOld ? Theirs : Ours)(cluster, ...args)',
          'function',
        ),
      ]
    : []),
];
const { runMassStartTrial } = await loadModule<typeof MassStart>(join(ROOT, 'scripts/sim/mass-start.ts'), plugins);
const { runOffersTrial } = await loadModule<typeof Offers>(join(ROOT, 'scripts/sim/offers.ts'), plugins);
const trials = { ...(await loadTrials(ROOT, plugins)), starts: runMassStartTrial, offers: runOffersTrial };
// Older members need gossip, which exceeds the limits of `changes`. Those before the last release flap in the partial
// partitions of `detector`. They also lack what `messages` and `starved` check. `overload` and `splits` preload the
// tables, which needs kernels of one release. `starts` is known to hold only with the last release.
const UNMIXED = ['changes', 'detector', 'messages', 'overload', 'splits', 'starts', 'starved'];
const isMixed = (kind: string): boolean =>
  !UNMIXED.includes(kind) || (['detector', 'starts'].includes(kind) && sweep.base.includes(LAST_RELEASE));
for (const kind of kindsOf(trials, sweep).filter(isMixed)) {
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

// @module-tag long
// The build rewrites constants (scripts/build/constants.mjs). Most other tests run the sources.
import { spawnSync } from 'node:child_process';
import { createRequire } from 'node:module';
import { expect, test } from 'vitest';
import { Simulation } from '../../src/lab/sim/index.ts';
import { readText } from '../helpers/files.ts';
import { SWEEP, sweep } from '../helpers/sweep.ts';

function history(Kind: typeof Simulation): string[] {
  const lines: string[] = [];
  const sim = new Kind({ seed: 2, backend: 'js', network: { loss: 0.05 }, trace: (line) => lines.push(line) });
  sim.addNodes(sweep(12, 40));
  sim.joinAll();
  sim.crash('n7');
  sim.run(70_000);
  return [...lines, `${sim.steps} steps`];
}

test('one seed gives the same history in the bundle and in the sources', SWEEP, () => {
  const bundle = createRequire(import.meta.url)('hearsay/sim');
  expect(history(bundle.Simulation)).toEqual(history(Simulation));
});

test("constants are constant in the engine's thread", () => {
  const text = readText('dist/cjs/worker.cjs');
  expect(/\bconst\s+TIMER\s*=/.test(text)).toBe(true);
  expect(/slot\s*\*\s*ROW\.\s*stride/.test(text)).toBe(false);
});

/** The classes that a program's own thread has loaded from the package after these statements. */
function loadedClasses(statements: string): string[] {
  const program = `import { Cluster } from 'hearsay'; ${statements}
    const session = new (await import('node:inspector')).Session();
    session.connect();
    session.on('Debugger.scriptParsed', ({ params }) => console.log(params.url));
    session.post('Debugger.enable');`;
  const { status, stdout } = spawnSync(process.execPath, ['--input-type=module', '-e', program], {
    cwd: new URL('../..', import.meta.url),
    encoding: 'utf8',
  });
  expect(status).toBe(0);
  const files = new Set(stdout.match(/dist\/esm\/[\w-]+\.js/g));
  const code = [...files].map((file) => readText(file)).join('');
  return ['GossipEngine', 'LeafEngine', 'MapStore'].filter((name) => code.includes(`const ${name} = class`));
}

test('the import loads neither an engine nor the maps, and a member only what runs on its thread', () => {
  const member = (thread: string): string =>
    `await (await Cluster.start({ bind: '127.0.0.1:0', thread: '${thread}' })).stop();`;
  expect(loadedClasses('')).toEqual([]);
  expect(loadedClasses(member('worker'))).toEqual(['MapStore']);
  expect(loadedClasses(member('inline'))).toEqual(['GossipEngine', 'MapStore']);
});

// @module-tag long
import { execFile, execFileSync } from 'node:child_process';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join, posix } from 'node:path';
import { promisify } from 'node:util';
import { transformSync } from 'esbuild';
import { beforeAll, describe, expect, test } from 'vitest';
import { type Packed, pack } from '../../scripts/package/pack.ts';
import { loadNative } from '../../src/core/kernels/native.ts';
import { readText } from '../helpers/files.ts';
import { suiteFolder } from '../helpers/folders.ts';

const scratch = suiteFolder();
const app = join(scratch, 'app');
/** The files that npm packed, and what an empty project contains after it has installed them. */
let packed: Packed;
let manifestAfterPacking: unknown;
/**
 * What npm printed when it installed the tarball. It announces each script in a line that starts with `> `.
 */
let installOutput: string;
const manifest = JSON.parse(readText('package.json')) as {
  name: string;
  version: string;
  scripts: Record<string, string>;
};

/** npm without the network and with an empty cache. */
function npm(cwd: string, ...args: string[]): string {
  return execFileSync('npm', [...args, '--offline', '--no-audit', '--no-fund', `--cache=${join(scratch, 'cache')}`], {
    cwd,
    encoding: 'utf8',
    stdio: ['ignore', 'pipe', 'pipe'],
  });
}

const node = (...args: string[]): string => execFileSync(process.execPath, args, { cwd: app, encoding: 'utf8' }).trim();

beforeAll(() => {
  packed = pack(scratch, (copy, run) => {
    const result = run();
    manifestAfterPacking = JSON.parse(readFileSync(join(copy, 'package.json'), 'utf8'));
    return result;
  });
  mkdirSync(app);
  writeFileSync(join(app, 'package.json'), '{ "name": "app", "version": "1.0.0" }');
  installOutput = npm(app, 'install', '--foreground-scripts', packed.tarball);
});

describe('the npm package', () => {
  const paths = (): string[] => packed.files.map(({ path }) => path);

  test('the npm package has all needed files and no others', () => {
    for (const needed of [
      'LICENSE',
      'README.md',
      'CHANGELOG.md',
      'package.json',
      'dist/esm/index.js',
      'dist/esm/types/index.d.ts',
      'dist/cjs/index.cjs',
      'dist/cjs/types/index.d.cts',
      'dist/cjs/worker.cjs',
      'dist/THIRD-PARTY-LICENSES.txt',
      'dist/cli/main.js',
      'examples/gossip-protocol.ts',
    ]) {
      expect(paths()).toContain(needed);
    }
    const odd = paths().filter((path) =>
      /^(native|test|bench|scripts|node_modules|out|build|\.ci)\/|\.(tgz|built|map|mmd)$|tsconfig/.test(path),
    );
    expect(odd).toEqual([]);
  });

  // With a lock file npm runs node-gyp in every package that has a binding.gyp, whatever `gypfile` says.
  test('the npm package has no binding.gyp, so `npm ci` compiles nothing', () => {
    expect(paths().filter((path) => /(^|\/)(binding\.gyp|CMakeLists\.txt)$/.test(path))).toEqual([]);
  });

  test("every link in the package's documents leads to a file of the package", () => {
    const files = new Set(paths());
    const isThere = (target: string): boolean =>
      files.has(target) || [...files].some((f) => f.startsWith(`${target}/`));
    const broken = paths()
      .filter((path) => path.endsWith('.md'))
      .flatMap((path) =>
        [...readText(path).matchAll(/(?:\]\(|\bsrc(?:set)?=")(?![a-z]+:|#)([^)"#\s]+)/g)]
          .map(([, link = '']) => posix.join(posix.dirname(path), link))
          .filter((target) => !isThere(target))
          .map((target) => `${path}: ${target}`),
      );
    expect(broken).toEqual([]);
  });

  test('the npm package has the addon for this platform if there is one', () => {
    const addons = paths().filter((path) => path.startsWith(`prebuilds/${process.platform}-${process.arch}`));
    expect(addons.length > 0).toBe(loadNative().addon !== undefined);
  });

  test('installing the npm package runs no script', () => {
    // npm runs `prepare` only for an installation from git, which needs it to build the package.
    for (const name of ['preinstall', 'install', 'postinstall']) expect(manifest.scripts).not.toHaveProperty(name);
    expect(manifest.scripts).toHaveProperty('prepare');
    expect(readFileSync(join(app, 'node_modules/hearsay/package.json'), 'utf8')).not.toContain('"prepare"');
    expect(manifestAfterPacking).toEqual(manifest);
    expect(installOutput).toContain('added 1 package');
    expect(installOutput).not.toMatch(/^> /m);
    expect(readText('package.json')).toContain('"gypfile": false');
  });

  test('import and require give the same names', () => {
    writeFileSync(
      join(app, 'both.mjs'),
      `import * as esm from 'hearsay';
      import * as leaf from 'hearsay/leaf';
      import * as metrics from 'hearsay/prometheus';
      import { createRequire } from 'node:module';
      const require = createRequire(import.meta.url);
      const cjs = require('hearsay');
      const names = (module) => Object.keys(module).sort().join();
      console.log(names(esm) === names(cjs), typeof esm.Cluster.start, typeof cjs.Cluster.start);
      console.log(names(leaf) === names(require('hearsay/leaf')), typeof leaf.Leaf.start);
      console.log(names(metrics) === names(require('hearsay/prometheus')), typeof metrics.metricsText);`,
    );
    expect(node('both.mjs')).toBe('true function function\ntrue function\ntrue function');
  });

  test('instanceof works between hearsay and hearsay/sim, with import and with require', () => {
    writeFileSync(
      join(app, 'classes.mjs'),
      `import * as esm from 'hearsay';
      import * as esmSim from 'hearsay/sim';
      import { createRequire } from 'node:module';
      const require = createRequire(import.meta.url);
      for (const [main, { Simulation }] of [[esm, esmSim], [require('hearsay'), require('hearsay/sim')]]) {
        const sim = new Simulation();
        sim.addNode('a');
        const error = await sim.cluster('a').join(['nowhere']).catch((reason) => reason);
        console.log(sim.cluster('a') instanceof main.Cluster, error instanceof main.HearsayError);
      }`,
    );
    expect(node('classes.mjs')).toBe('true true\ntrue true');
  });

  test.each(['import', 'require'])('a node that is started with %s runs its own thread and finds the addon', (way) => {
    const script = join(app, way === 'import' ? 'start.mjs' : 'start.cjs');
    const head = way === 'import' ? `import { Cluster } from 'hearsay';` : `const { Cluster } = require('hearsay');`;
    writeFileSync(
      script,
      `${head}
      (async () => {
        const cluster = await Cluster.start({ name: 'packed', bind: '127.0.0.1:0', backend: 'auto' });
        console.log(cluster.members().length, cluster.backend.name);
        await cluster.leave();
      })();`,
    );
    expect(node(script)).toBe(`1 ${loadNative().addon ? 'native' : 'js'}`);
  });

  test.each(['import', 'require'])('jobs work with %s, on a real member and in a simulation', (way) => {
    const script = join(app, way === 'import' ? 'jobs.mjs' : 'jobs.cjs');
    const load = way === 'import' ? 'await import' : 'require';
    writeFileSync(
      script,
      `(async () => {
        const { Cluster, HearsayError } = ${load}('hearsay');
        const { jobs } = ${load}('hearsay/jobs');
        const { Simulation } = ${load}('hearsay/sim');
        const cluster = await Cluster.start({ bind: '127.0.0.1:0' });
        const worker = jobs(cluster, 'squares').work((n) => n * n);
        console.log(await jobs(cluster, 'squares').submit(7));
        await cluster.shutdown({ close: worker });
        const sim = new Simulation();
        sim.addNodes(3);
        sim.joinAll();
        jobs(sim.cluster('n0'), 'squares').work((n) => n * n);
        const error = await jobs(sim.cluster('n1'), 'other').submit(1).catch((reason) => reason);
        console.log(await jobs(sim.cluster('n1'), 'squares').submit(8), error instanceof HearsayError, error.code);
      })();`,
    );
    expect(node(script)).toBe('49\n64 true ERR_NO_WORKER');
  });

  // These mostly wait for timeouts.
  test.concurrent.each([
    ['gossip-protocol', /carol heard from alice: the kettle is on/],
    ['membership-manager', /dead {5}chloe/],
    ['question', /^8 members answered\n7 run 1\.5: [\s\S]*the busiest: worker-7 with 70, worker-6 with 60$/m],
    ['anti-entropy', /repaired {3}alice: apples=4 plums=9 +bob: apples=4 plums=9\n/],
  ])('the example %s runs from the installed package', async (name, expected) => {
    const source = readFileSync(join(app, 'node_modules/hearsay/examples', `${name}.ts`), 'utf8');
    // Node 20 does not run TypeScript.
    writeFileSync(join(app, `${name}.mjs`), transformSync(source, { loader: 'ts' }).code);
    const { stdout } = await promisify(execFile)(process.execPath, [`${name}.mjs`], { cwd: app });
    expect(stdout).toMatch(expected);
  });

  test('the example of a simulated service passes from the installed package', () => {
    const example = 'node_modules/hearsay/examples/simulated-service/node.test.mjs';
    expect(node('--test-reporter=tap', example)).toMatch(/^# pass 1$/m);
  });

  test('the hearsay command runs from node_modules/.bin', () => {
    const bin = join(app, 'node_modules', '.bin', process.platform === 'win32' ? 'hearsay.cmd' : 'hearsay');
    expect(execFileSync(bin, ['--version'], { encoding: 'utf8' }).trim()).toBe(manifest.version);
  });
});

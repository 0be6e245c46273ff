import { execFile } from 'node:child_process';
import { copyFileSync, cpSync, mkdirSync, mkdtempSync, readdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { afterAll, describe, expect, test } from 'vitest';
import { complaintsOf } from '../../../house/compile.ts';

const root = fileURLToPath(new URL('../../../..', import.meta.url));
/** Where scripts/interop/main.mjs has installed test/interop/package/tools/package.json. */
const tools = process.env['INTEROP_TOOLS'] as string;
const scratch = mkdtempSync(join(tmpdir(), 'hearsay-tools-'));
afterAll(() => rmSync(scratch, { recursive: true, force: true }));

const SUCCESS = /^2 members, 500000 bytes from b, (native|js): /;
/** A program and its arguments. */
type Command = readonly [program: string, ...args: string[]];
const run = promisify(execFile);
const bin = (name: string): string => join(tools, 'node_modules', '.bin', name);

/** What a program wrote, whether it succeeded or not. */
async function output([program, ...args]: Command, env: NodeJS.ProcessEnv = {}): Promise<string> {
  const options = { cwd: tools, env: { ...process.env, ...env } };
  const { stdout, stderr } = await run(program, args, options).catch((error) => error as Record<string, string>);
  return `${stdout}${stderr}`.trim();
}

/** A project with the application and an empty node_modules. */
function makeProject(name: string): string {
  const project = join(scratch, name);
  mkdirSync(join(project, 'node_modules'), { recursive: true });
  writeFileSync(join(project, 'package.json'), '{ "type": "module", "dependencies": { "hearsay": "*" } }');
  copyFileSync(join(root, 'test/interop/package/tools/app.mjs'), join(project, 'app.mjs'));
  return project;
}

/**
 * Bundles the application in a project that has hearsay, and then removes hearsay. Returns the folder with
 * the bundle.
 */
async function bundle(name: string, bundler: (from: string, to: string) => Command): Promise<string> {
  const project = makeProject(`${name} project`);
  const installed = join(project, 'node_modules', 'hearsay');
  for (const part of ['package.json', 'dist']) cpSync(join(root, part), join(installed, part), { recursive: true });
  const to = join(scratch, name);
  const [program, ...args] = bundler(join(project, 'app.mjs'), to);
  await run(program, args, { cwd: tools });
  rmSync(project, { recursive: true });
  return to;
}

/** webpack without its command, which is a package of its own. */
const WEBPACK = `
  const [entry, path] = process.argv.slice(1);
  require('webpack')({ entry, output: { path, filename: 'app.cjs' }, target: 'node20', mode: 'none' }, (error, stats) => {
    if (error || stats.hasErrors() || stats.hasWarnings()) throw error ?? new Error(stats.toString());
  });`;

describe('an application that a bundler put into one file', () => {
  test.each([
    ['esbuild', 'esm'],
    ['esbuild', 'cjs'],
    ['rollup', 'esm'],
    ['rollup', 'cjs'],
  ])(
    'runs with a copy of the worker file, and says so without one (%s, %s)',
    async (bundler, format) => {
      const file = format === 'esm' ? 'app.mjs' : 'app.cjs';
      const folder = await bundle(`${bundler} ${format}`, (from, to) =>
        bundler === 'esbuild'
          ? [bin(bundler), from, '--bundle', '--platform=node', `--format=${format}`, `--outfile=${join(to, file)}`]
          : [bin(bundler), from, '-p', 'node-resolve', '--format', format, '-o', join(to, file)],
      );
      const start: Command = [process.execPath, join(folder, file)];
      expect(await output(start)).toMatch(/^ERR_WORKER_FILE_MISSING: .*mark hearsay as external, or copy the file/);

      const workerFile = join(folder, 'hearsay-worker.cjs');
      copyFileSync(join(root, 'dist', 'cjs', 'worker.cjs'), workerFile);
      expect(await output(start, { WORKER_FILE: workerFile })).toMatch(SUCCESS);
    },
    120_000,
  );

  test('runs when esbuild has its own conditions, and so ignores "module"', async () => {
    const flags = ['--bundle', '--platform=node', '--format=esm', '--conditions=source'];
    const folder = await bundle('conditions', (from, to) => [
      bin('esbuild'),
      from,
      ...flags,
      `--outfile=${to}/app.mjs`,
    ]);
    expect(await output([process.execPath, join(folder, 'app.mjs')], { THREAD: 'inline' })).toMatch(SUCCESS);
  }, 120_000);

  test.each<[name: string, bundler: (from: string, to: string) => Command]>([
    ['webpack', (from, to) => [process.execPath, '-e', WEBPACK, from, to]],
    ['ncc', (from, to) => [bin('ncc'), 'build', from, '-o', to]],
  ])(
    'runs as it is, since %s copies the worker file by itself',
    async (name, bundler) => {
      const folder = await bundle(name, bundler);
      const app = readdirSync(folder).find((file) => /^(app|index)\.[cm]?js$/.test(file)) as string;
      expect(await output([process.execPath, join(folder, app)])).toMatch(SUCCESS);
    },
    120_000,
  );
});

/** Copies the files that an application uses, as Next.js does for `output: 'standalone'`. */
const TRACE = `
  const [tracer, entry, to] = process.argv.slice(1);
  const base = path.dirname(entry);
  require(tracer).nodeFileTrace([entry], { base }).then(({ fileList }) => {
    for (const file of fileList) fs.cpSync(path.join(base, file), path.join(to, file));
  });`;

test.each(['@vercel/nft', 'nft-of-next-14'])(
  'an application runs from the files that %s finds',
  async (tracer) => {
    const folder = await bundle(tracer, (from, to) => [process.execPath, '-e', TRACE, tracer, from, to]);
    for (const THREAD of ['worker', 'inline'])
      expect(await output([process.execPath, join(folder, 'app.mjs')], { THREAD })).toMatch(SUCCESS);
  },
  120_000,
);

test('in a test of Jest, hearsay throws the class Error of that test', async () => {
  const project = makeProject('jest');
  symlinkSync(root, join(project, 'node_modules', 'hearsay'), 'junction');
  writeFileSync(
    join(project, 'errors.test.js'),
    `import { parseAddress } from 'hearsay';
    test('errors', () => expect(() => parseAddress('nonsense')).toThrow(Error));`,
  );
  const config = JSON.stringify({ rootDir: project, transform: {} });
  const jest: Command = [process.execPath, '--experimental-vm-modules', bin('jest'), '--config', config];
  expect(await output(jest)).toMatch(/Tests: +1 passed/);
}, 120_000);

describe('another runtime', () => {
  test.each([
    ['bun', 'worker'],
    ['bun', 'inline'],
    ['deno', 'worker'],
    ['deno', 'inline'],
  ])('%s runs two nodes, with thread: %s', async (runtime, thread) => {
    const project = makeProject(`${runtime} ${thread}`);
    symlinkSync(root, join(project, 'node_modules', 'hearsay'), 'junction');
    const args = runtime === 'deno' ? ['run', '--allow-all'] : ['run'];
    expect(await output([bin(runtime), ...args, join(project, 'app.mjs')], { THREAD: thread })).toMatch(SUCCESS);
  });
});

// Many programs are still compiled with version 5. Version 7 has neither this moduleResolution nor this
// target.
test('a program compiles with TypeScript 5, module commonjs, moduleResolution node10 and target es5', () => {
  const settings = { module: 'commonjs', moduleResolution: 'node10', target: 'es5' };
  expect(complaintsOf('typescript-5', settings, 'ts')).toBe('');
}, 180_000);

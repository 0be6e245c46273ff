// The packed package, installed from a registry on loopback by each package manager, as users do it. The
// package has no dependencies, so nothing else is asked for.
import { execFile } from 'node:child_process';
import { chmodSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { pack } from '../../../scripts/package/pack.ts';
import { installCommand, newProject, readmeCommand } from './managers.ts';
import { type Registry, startRegistry } from './registry.ts';

const root = fileURLToPath(new URL('../../..', import.meta.url));
/** Where scripts/interop/main.mjs has installed test/interop/package/tools/package.json. */
const tools = process.env['INTEROP_TOOLS'] as string;
const scratch = mkdtempSync(join(tmpdir(), 'hearsay-installs-'));
const noCompilers = join(scratch, 'no-compilers');
const run = promisify(execFile);
/** Only ends an installation that hangs: CI runs this suite at a low priority, beside others. */
const HANG_MS = 600_000;

/** Twenty lines that a new user might write; `HEAD` makes them an ES module or CommonJS. */
const APPLICATION = `
async function main() {
  const options = { bind: '127.0.0.1:0', profile: 'local' };
  const a = await Cluster.start({ ...options, name: 'a' });
  const b = await Cluster.start({ ...options, name: 'b', seeds: [a.self.address], requireJoin: true });
  while (a.members().length < 2) await new Promise((resolve) => a.once('join', resolve));
  console.log(a.members().length, b.members().length, a.backend.name);
  await b.leave();
  await a.leave();
}
main();
`;
const HEADS = { 'app.mjs': `import { Cluster } from 'hearsay';`, 'app.cjs': `const { Cluster } = require('hearsay');` };

let registry: Registry;
let tarball: string;
const rows: string[] = [];

beforeAll(async () => {
  ({ tarball } = pack(scratch));
  registry = await startRegistry(tarball, JSON.parse(readFileSync(join(root, 'package.json'), 'utf8')));
  // These stand before the real compilers in PATH, and fail. So an installation that needs a compiler fails.
  mkdirSync(noCompilers);
  for (const name of [
    'cc',
    'gcc',
    'g++',
    'c++',
    'clang',
    'clang++',
    'make',
    'cmake',
    'python',
    'python3',
    'node-gyp',
  ]) {
    writeFileSync(join(noCompilers, name), `#!/bin/sh\necho "warning: ${name} was called"; exit 1\n`);
    chmodSync(join(noCompilers, name), 0o755);
  }
});

afterAll(() => {
  registry?.close();
  if (rows.length > 0) {
    const packed = `The packed file has ${(statSync(tarball).size / 1e6).toFixed(2)} MB and no dependencies.`;
    const head = ['| installed by | Node | seconds | installed, MB |', '| --- | --- | ---: | ---: |'];
    console.log([packed, '', ...head, ...rows].join('\n'));
  }
  rmSync(scratch, { recursive: true, force: true });
});

function bytesBelow(folder: string): number {
  const files = readdirSync(folder, { withFileTypes: true, recursive: true }).filter((entry) => entry.isFile());
  return files.reduce((sum, entry) => sum + statSync(join(entry.parentPath, entry.name)).size, 0);
}

const npm = ['npm'];
const yarn = [process.execPath, join(tools, 'node_modules/yarn/bin/yarn.js')];
const berry = [process.execPath, join(tools, 'node_modules/@yarnpkg/cli-dist/bin/yarn.js')];
const pnpm = [process.execPath, join(tools, 'node_modules/pnpm/bin/pnpm.cjs')];

describe('the package from a registry installs without a warning or a compiler, and two nodes meet', () => {
  const lockAndCi = [
    [...npm, 'install', 'hearsay', '--package-lock-only'],
    [...npm, 'ci'],
  ];
  test.each<[title: string, commands: string[][], options?: { compiler?: boolean; node?: number }]>([
    ['npm install', [[...npm, 'install', 'hearsay']]],
    ['npm install, no compiler', [[...npm, 'install', 'hearsay']], { compiler: false }],
    ['npm ci', lockAndCi],
    ['npm ci, no compiler', lockAndCi, { compiler: false }],
    ['npm ci --ignore-scripts', [...lockAndCi.slice(0, 1), [...npm, 'ci', '--ignore-scripts']]],
    ['npm ci, newer Node', lockAndCi, { node: 24 }],
    ['yarn 1, no compiler', [[...yarn, 'add', 'hearsay']], { compiler: false }],
    ['yarn 4, no compiler', [[...berry, 'add', 'hearsay']], { compiler: false }],
    ['pnpm, no compiler', [[...pnpm, 'add', 'hearsay']], { compiler: false }],
  ])(
    '%s',
    async (title, commands, { compiler = true, node } = {}) => {
      const project = mkdtempSync(join(scratch, 'app-'));
      const manifest = { name: 'app', version: '1.0.0', private: true, license: 'MIT' };
      writeFileSync(join(project, 'package.json'), JSON.stringify(manifest));
      writeFileSync(join(project, 'yarn.lock'), '');
      const path = [...(compiler ? [] : [noCompilers]), ...(node ? [await otherNode(node)] : []), process.env['PATH']];
      const env = {
        PATH: path.join(delimiter),
        HOME: project,
        no_proxy: '127.0.0.1',
        npm_config_registry: registry.url,
        npm_config_cache: join(project, '.cache'),
        npm_config_update_notifier: 'false',
        YARN_CACHE_FOLDER: join(project, '.cache'),
        YARN_NPM_REGISTRY_SERVER: registry.url,
        YARN_UNSAFE_HTTP_WHITELIST: '127.0.0.1',
        YARN_NODE_LINKER: 'node-modules',
        YARN_ENABLE_TELEMETRY: '0',
      };
      const began = performance.now();
      for (const [program = '', ...args] of commands) {
        const { stdout, stderr } = await run(program, args, { cwd: project, env });
        expect(`${stdout}${stderr}`).not.toMatch(/warn|deprecated|gyp/i);
      }
      const seconds = (performance.now() - began) / 1000;

      for (const [file, head] of Object.entries(HEADS)) {
        writeFileSync(join(project, file), `${head}${APPLICATION}`);
        const { stdout, stderr } = await run('node', [file], { cwd: project, env });
        expect({ file, stdout, stderr }).toEqual({ file, stdout: '2 2 native\n', stderr: '' });
      }
      const { stdout: version } = await run('node', ['-v'], { env });
      const size = bytesBelow(join(project, 'node_modules', 'hearsay', '/')) / 1e6;
      rows.push(`| ${title} | ${version.trim()} | ${seconds.toFixed(1)} | ${size.toFixed(1)} |`);
    },
    HANG_MS,
  );
});

// These build the last commit, and need the real registry for the tools that do so.
test.each([
  ['npm 12', 'tarball', 'native', []],
  ['npm 12', 'git', 'native', []],
  ['pnpm 12', 'git', 'native', []],
  ['npm 10', 'git', 'js', [noCompilers]],
] as const)(
  "%s, %s: the README's commands give the library and the CLI, on the %s kernels",
  async (manager, from, backend, before) => {
    const { folder, sh } = newProject(scratch, manager, before);
    const clone = join(folder, '../clone');
    await sh(`git clone -q ${root} ${clone}`);
    if (from === 'tarball') await sh(readmeCommand(/^\(cd .*npm pack/, clone));
    await sh(installCommand(manager, from, clone));
    for (const [file, head] of Object.entries(HEADS)) {
      writeFileSync(join(folder, file), `${head}${APPLICATION}`);
      const stderr =
        backend === 'js' ? expect.stringMatching(/^.*HEARSAY_NATIVE_MISSING.*\n.*--trace-warnings.*\n$/) : '';
      expect(await sh(`node ${file}`)).toEqual({ stdout: `2 2 ${backend}\n`, stderr });
    }
    expect((await sh('node_modules/.bin/hearsay sim --seed 1')).stdout).toContain('all invariants held');
  },
  HANG_MS,
);

/** The folder of another Node, which npm fetches into its cache. */
async function otherNode(major: number): Promise<string> {
  const { stdout } = await run('npx', ['-y', '-p', `node@${major}`, '--', 'node', '-p', 'process.execPath']);
  return dirname(stdout.trim());
}

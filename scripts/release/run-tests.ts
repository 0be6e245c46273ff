// `make rig NAME=test-released ARGS=<files>`: runs tests of the working tree on a release. They run in a copy of that release,
// so `hearsay`, `src/`, the addon and the command line are all its own, in child processes too.
import { execFileSync, spawnSync } from 'node:child_process';
import { cpSync, existsSync, mkdirSync, rmSync, symlinkSync } from 'node:fs';
import { basename, join } from 'node:path';
import { buildBase, ROOT } from './build.ts';

/** The tests, and the tools that they import. */
const OURS = ['test', 'scripts', 'bench', 'vitest.config.ts'];
const COPY = { recursive: true, verbatimSymlinks: true, preserveTimestamps: true };

const [base, ...args] = process.argv.slice(2);
if (args.length === 0) {
  console.error('ARGS: expected test files or folders, as in ARGS="test/features/maps/sync.test.ts -t words"');
  process.exit(2);
}
const build = buildBase(base);
const folder = join(ROOT, 'out', 'tested', basename(build));
const installed = join(folder, 'out', 'interop');
if (!existsSync(installed)) {
  rmSync(folder, { recursive: true, force: true });
  cpSync(build, folder, COPY);
  execFileSync('npm', ['run', '--silent', 'build:native'], { cwd: folder, stdio: 'inherit' });
  mkdirSync(join(folder, 'out'), { recursive: true });
  for (const shared of ['commits', 'interop']) {
    mkdirSync(join(ROOT, 'out', shared), { recursive: true });
    symlinkSync(join(ROOT, 'out', shared), join(folder, 'out', shared), 'junction');
  }
}
for (const path of OURS) {
  rmSync(join(folder, path), { recursive: true, force: true });
  cpSync(join(ROOT, path), join(folder, path), COPY);
}

console.log(`Testing ${basename(build)}`);
const runner = args.some((arg) => arg.startsWith('test/interop/'))
  ? ['scripts/interop/main.mjs', '--no-build']
  : ['node_modules/vitest/vitest.mjs', 'run'];
process.exitCode = spawnSync('scripts/run', [...runner, ...args], { cwd: folder, stdio: 'inherit' }).status ?? 1;

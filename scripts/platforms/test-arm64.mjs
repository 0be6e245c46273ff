// Runs the contract tests of the kernels with the prebuilt arm64 addon, in a real arm64 Node that this x64
// machine emulates.
//
//   scripts/run scripts/platforms/test-arm64.mjs
//
// It works on Debian and similar systems.
import { execFileSync, spawnSync } from 'node:child_process';
import { copyFileSync, cpSync, mkdirSync, readdirSync, rmSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

const root = fileURLToPath(new URL('../..', import.meta.url));
const out = join(root, 'out', 'arm64');

function run(cwd, command, ...args) {
  const done = spawnSync(command, args, { cwd, stdio: 'inherit' });
  if (done.status === 0) return;
  console.error(
    `arm64: ${command} ${args.slice(0, 3).join(' ')} failed: ${done.error?.message ?? `exit ${done.status}`}`,
  );
  process.exit(1);
}

run(root, process.execPath, 'scripts/package/prebuilds.mjs', 'linux-arm64-glibc');
const node = JSON.parse(execFileSync('scripts/run', ['scripts/platforms/arm64-system.ts'], { cwd: root }));

// A copy of the sources with only this addon, so that the loader must use it.
const copy = join(out, 'copy');
rmSync(copy, { recursive: true, force: true });
for (const part of ['package.json', 'src', 'test/core/kernels', 'test/helpers', 'test/vectors', 'test/anywhere'])
  cpSync(join(root, part), join(copy, part), { recursive: true });
symlinkSync(join(root, 'node_modules'), join(copy, 'node_modules'));
mkdirSync(join(copy, 'prebuilds'));
copyFileSync(join(root, 'out/prebuilds/linux-arm64-glibc.node'), join(copy, 'prebuilds/linux-arm64-glibc.node'));

const contracts = readdirSync(join(copy, 'test/core/kernels'))
  .filter((name) => /^(abi|.*\.contract|interner|member-table|packet-codec)\.test\.ts$/.test(name))
  .map((name) => join('test/core/kernels', name));
// Without the addon, the tests would silently run only the TypeScript version.
const mustLoad =
  "import('./src/core/kernels/backend.ts').then(({ chooseBackend }) => console.log(chooseBackend('native').reason))";
run(copy, ...node, '-e', mustLoad);
run(copy, ...node, 'test/anywhere/run.mjs', ...contracts);

// Builds the addon for all platforms on one Linux machine, into out/prebuilds. `npm pack` takes it from
// there.
//
//   scripts/run scripts/package/prebuilds.mjs [name...]                names as in PLATFORMS below; default all
//   scripts/run scripts/package/prebuilds.mjs --stage | --unstage     before and after packing: fills and removes prebuilds/
//
// The compiler is clang from the Python package `ziglang`, which has the headers and libraries of every
// platform. The package `lief` reads the result: scripts/package/check-prebuild.py refuses a file that needs more
// than its platform has. Both are installed below out/, and nothing else on the machine changes.
import { execFile, spawnSync } from 'node:child_process';
import { copyFileSync, existsSync, mkdirSync, readFileSync, renameSync, rmSync, statSync, utimesSync } from 'node:fs';
import { createRequire } from 'node:module';
import { availableParallelism } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { newestChange } from '../helpers/newest.mjs';

const root = fileURLToPath(new URL('../..', import.meta.url));
const require = createRequire(import.meta.url);
const run = promisify(execFile);

// Deno lacks some functions of libuv, so they are bound at their first call.
const ELF = ['-Wl,--gc-sections', '-Wl,-z,lazy'];
const MACH_O = ['-Wl,-dead_strip', '-Wl,-undefined,dynamic_lookup'];
/**
 * The loader's names for the platforms (src/core/kernels/native.ts), and the compiler's names with the oldest
 * supported system.
 */
const PLATFORMS = {
  'linux-x64-glibc': { target: 'x86_64-linux-gnu.2.17', link: ELF },
  'linux-arm64-glibc': { target: 'aarch64-linux-gnu.2.17', link: ELF },
  'linux-x64-musl': { target: 'x86_64-linux-musl', link: ELF },
  'linux-arm64-musl': { target: 'aarch64-linux-musl', link: ELF },
  'darwin-x64': { target: 'x86_64-macos.11.0', link: MACH_O },
  'darwin-arm64': { target: 'aarch64-macos.11.0', link: MACH_O },
  'win32-x64': { target: 'x86_64-windows-gnu', link: [] },
};
const SOURCES = [
  'native/addon.cpp',
  'native/runtime.cpp',
  'native/flags.txt',
  'native/binding',
  'native/kernels',
  'native/io',
];
const TOOLS = { ziglang: '0.17.1', lief: '1.0.0' };

const OUT = join(root, 'out', 'prebuilds');
const prebuiltFile = (name) => join(OUT, `${name}.node`);

const newest = newestChange(...SOURCES.map((path) => join(root, path)));
/** True when the file exists and no source is newer. */
const isFresh = (name) => existsSync(prebuiltFile(name)) && statSync(prebuiltFile(name)).mtimeMs >= newest;

const args = process.argv.slice(2);
if (args.includes('--unstage')) rmSync(join(root, 'prebuilds'), { recursive: true, force: true });
else if (args.includes('--stage')) stage();
else await buildAll(args.length > 0 ? args : Object.keys(PLATFORMS));

/** Installs the Python packages below out/. Returns their folder. */
function installTools() {
  const tools = join(OUT, `tools-${Object.values(TOOLS).join('-')}`);
  if (existsSync(tools)) return tools;
  const packages = Object.entries(TOOLS).map(([name, version]) => `${name}==${version}`);
  const pip = ['-m', 'pip', 'install', '--quiet', '--disable-pip-version-check', '--root-user-action=ignore'];
  const done = spawnSync('python3', [...pip, '--no-deps', '--no-compile', '--target', `${tools}.part`, ...packages], {
    stdio: 'inherit',
  });
  if (done.status !== 0) {
    console.error(
      'prebuilds: the cross compiler could not be installed; python3 with pip and a package registry are needed',
    );
    process.exit(1);
  }
  renameSync(`${tools}.part`, tools);
  return tools;
}

async function build(name, tools) {
  const { target, link } = PLATFORMS[name];
  const began = new Date();
  const work = join(OUT, 'work', name);
  mkdirSync(work, { recursive: true });
  const env = { ...process.env, ZIG_GLOBAL_CACHE_DIR: join(OUT, 'cache'), ZIG_LOCAL_CACHE_DIR: join(OUT, 'cache') };
  const zig = (...args) => run(join(tools, 'ziglang', 'zig'), args, { cwd: root, env, maxBuffer: 64 << 20 });

  const headers = [require('node-api-headers').include_dir, dirname(require.resolve('node-addon-api/napi.h'))];
  const options = [
    ...readFileSync(join(root, 'native/flags.txt'), 'utf8').trim().split('\n'),
    ...headers.flatMap((path) => ['-isystem', resolve(path)]),
    // Export only the entry points, not even our own `operator new`, and remove unused functions.
    ...['-g0', '-fPIC', '-fvisibility-global-new-delete=force-hidden', '-ffunction-sections', '-fdata-sections'],
    '-DBUILDING_NODE_EXTENSION',
    '-Werror',
    '-Wno-sign-compare', // musl's CMSG_NXTHDR
  ];
  const objects = ['addon', 'runtime'].map((source) => join(work, `${source}.o`));
  for (const [i, source] of ['native/addon.cpp', 'native/runtime.cpp'].entries())
    await zig('c++', '-target', target, ...options, '-c', source, '-o', objects[i]);

  const libraries = [];
  if (name.startsWith('win32')) {
    const library = join(work, 'node.lib');
    const definitions = require('node-api-headers').def_paths.node_api_def;
    await zig('dlltool', '-m', 'i386:x86-64', '-d', definitions, '-D', 'node.exe', '-l', library);
    libraries.push(library);
  }
  const result = join(work, `${name}.node`);
  await zig('cc', '-target', target, '-O3', '-shared', '-s', ...link, ...objects, ...libraries, '-o', result);
  const checked = await run('python3', [join(root, 'scripts/package/check-prebuild.py'), name, result], {
    env: { ...process.env, PYTHONPATH: tools },
  });
  utimesSync(result, began, began); // A source that was saved during the build must count as newer than the result.
  renameSync(result, prebuiltFile(name));
  console.log(`${name.padEnd(18)} ${((Date.now() - began) / 1000).toFixed(0).padStart(4)} s  ${checked.stdout.trim()}`);
}

async function buildAll(names) {
  const unknown = names.filter((name) => !(name in PLATFORMS));
  if (unknown.length > 0) {
    console.error(`prebuilds: unknown platform ${unknown.join(', ')}; there are ${Object.keys(PLATFORMS).join(', ')}`);
    process.exit(2);
  }
  const stale = names.filter((name) => !isFresh(name));
  if (stale.length === 0) return;
  const tools = installTools();
  // One worker per processor. Each takes the next platform when it has finished one.
  const workers = Array.from({ length: availableParallelism() }, async () => {
    for (let name = stale.shift(); name; name = stale.shift()) await build(name, tools);
  });
  await Promise.all(workers).catch((error) => {
    console.error(`prebuilds: ${(error.stderr || error.message).split('\n').slice(0, 20).join('\n')}`);
    process.exit(1);
  });
}

/**
 * Fills prebuilds/ for the package: all prebuilt files that are up to date, or else the file that was built
 * for this machine.
 */
function stage() {
  mkdirSync(join(root, 'prebuilds'), { recursive: true });
  for (const name of Object.keys(PLATFORMS).filter(isFresh))
    copyFileSync(prebuiltFile(name), join(root, 'prebuilds', `${name}.node`));
  const libc = process.report.getReport().header.glibcVersionRuntime ? '-glibc' : '-musl';
  const here = `${process.platform}-${process.arch}${process.platform === 'linux' ? libc : ''}`;
  const local = ['out/cmake', 'build'].map((folder) => join(root, folder, 'Release/hearsay.node')).find(existsSync);
  if (local && !isFresh(here)) copyFileSync(local, join(root, 'prebuilds', `${here}.node`));
}

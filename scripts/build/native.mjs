// Builds the addon with cmake-js, or with node-gyp when cmake is missing. Without a compiler nothing is
// built, and the TypeScript version is used.
//
//   scripts/run scripts/build/native.mjs [--force] [--with cmake|gyp] [--verbose] [--strict]
//
// With --strict, which the project's checks pass, an error or a warning about native/ fails the command.
//
// Each tool has its own folder (out/cmake, build), and nothing is downloaded. Nothing is rebuilt unless a
// source is newer than the result. The addon uses only Node-API, so one file works with every version of
// Node.
import { spawnSync } from 'node:child_process';
import { existsSync, rmSync, statSync, utimesSync } from 'node:fs';
import { createRequire } from 'node:module';
import { dirname, join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { newestChange } from '../helpers/newest.mjs';

const root = fileURLToPath(new URL('../..', import.meta.url));
const require = createRequire(import.meta.url);
const args = process.argv.slice(2);
const verbose = args.includes('--verbose');
const strict = args.includes('--strict');
const only = args.includes('--with') ? args[args.indexOf('--with') + 1] : undefined;

const RESULTS = {
  cmake: join(root, 'out', 'cmake', 'Release', 'hearsay.node'),
  // node-gyp always builds into build/, so cmake-js uses another folder.
  gyp: join(root, 'build', 'Release', 'hearsay.node'),
};

/** native/runtime.cpp is only for prebuilt files. */
const SOURCES = [
  'native/addon.cpp',
  'native/flags.txt',
  'native/binding',
  'native/kernels',
  'native/io',
  'CMakeLists.txt',
  'binding.gyp',
];

const isFresh = (file, newest) => existsSync(file) && statSync(file).mtimeMs >= newest;

function run(command, commandArgs) {
  const done = spawnSync(command, commandArgs, { cwd: root, encoding: 'utf8', stdio: verbose ? 'inherit' : 'pipe' });
  return { ok: done.status === 0, output: `${done.stdout ?? ''}${done.stderr ?? ''}${done.error?.message ?? ''}` };
}

/** The lines in which the tools complain. */
function diagnostics(output) {
  const pattern = /: (fatal )?(error|warning)( C\d+)?: |undefined reference|CMake Error/;
  return output.split('\n').filter((line) => pattern.test(line));
}

const isAboutSources = (line) => /native[\\/]/.test(line);

function cmake() {
  if (!run('cmake', ['--version']).ok) return { ok: false, output: '' };
  const bin = require.resolve('cmake-js/bin/cmake-js');
  // The environment may set CMAKE_GENERATOR. Both Make and Ninja work.
  return run(process.execPath, [bin, 'compile', '--out', join(root, 'out', 'cmake'), '--log-level', 'info']);
}

function gyp() {
  const bin = require.resolve('node-gyp/bin/node-gyp.js');
  // Use the headers of this Node installation. Without --nodedir, node-gyp would download them.
  const prefix = resolve(dirname(process.execPath), '..');
  const nodedir = existsSync(join(prefix, 'include/node/node_api.h')) ? [`--nodedir=${prefix}`] : [];
  return run(process.execPath, [bin, 'rebuild', ...nodedir]);
}

const newest = newestChange(...SOURCES.map((path) => join(root, path)));
if (!args.includes('--force') && !only) {
  const fresh = Object.values(RESULTS).find((file) => isFresh(file, newest));
  if (fresh) process.exit(0);
}

const failures = [];
for (const [name, build] of Object.entries({ cmake, gyp })) {
  if (only && only !== name) continue;
  const began = new Date();
  const started = performance.now();
  const result = build();
  if (result.ok && existsSync(RESULTS[name])) {
    const warnings = diagnostics(result.output).filter(isAboutSources);
    if (warnings.length > 0) console.error(warnings.slice(0, 20).join('\n'));
    if (warnings.length > 0 && strict) {
      rmSync(dirname(dirname(RESULTS[name])), { recursive: true }); // Or the next run would find nothing to compile.
      process.exit(1);
    }
    utimesSync(RESULTS[name], began, began); // A source that was saved during the build must count as newer than the result.
    for (const [other, file] of Object.entries(RESULTS))
      if (other !== name && !isFresh(file, newest)) rmSync(file, { force: true });
    console.log(`native: built with ${name} in ${((performance.now() - started) / 1000).toFixed(1)} s`);
    process.exit(0);
  }
  failures.push({ name, ...result });
}

// An error in the sources must not look like a missing compiler, so the tools' complaints are printed.
let broken = false;
for (const { name, output } of failures) {
  const said = diagnostics(output);
  if (said.length > 0) console.error(`native: ${name} failed:\n${said.slice(0, 20).join('\n')}`);
  broken ||= said.some(isAboutSources);
}
for (const file of Object.values(RESULTS)) if (!isFresh(file, newest)) rmSync(file, { force: true });
console.warn(
  'native: warning: the addon could not be built, so the slower TypeScript implementation is used. It needs a C++20 compiler with cmake, or with make and python3.',
);
process.exit(process.env.HEARSAY_BACKEND === 'native' || (broken && strict) ? 1 : 0);

// `make rig NAME=sanitizers`: runs the tests of the addon with a build under AddressSanitizer and UndefinedBehaviorSanitizer.
// Unlike the fuzz targets, they cover the bindings and the sockets. Linux with g++. Arguments select other tests,
// and --build only compiles.
//
// The loader has fixed paths, so the tests run in a copy of the project that has the instrumented addon.
import { execFileSync, spawnSync } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { newestChange } from '../helpers/newest.mjs';

const COPIED = [
  ...['dist', 'native', 'scripts', 'src', 'test'],
  ...['package.json', 'tsconfig.json', 'vitest.config.ts'],
];
const TESTS = [
  ...['fast-merge', 'cipher', 'map-records.twin', 'interner.test', 'member-table.test', 'packet-codec.test'],
  ...['broadcast-queue.contract', 'delta.contract', 'digest.contract', 'native/receivers', 'cluster/handover'],
  ...['agent/systemd', 'native/icmp', 'native/lifecycle'],
  ...['heartbeats', 'receive-fast-path', 'net-transport', 'packet-sockets', 'udp-teardown'].map(
    (name) => `transport/${name}`,
  ),
];
const CXX = process.env['CXX'] || 'g++';
const SANITIZED = [
  '-O1',
  '-Werror',
  '-g1',
  '-fsanitize=address,undefined',
  '-fno-sanitize-recover=all',
  '-fno-omit-frame-pointer',
];
const ADDON = 'out/sanitizers/hearsay.node';

if (newestChange(ADDON) < newestChange('native', 'scripts/checks/sanitizers.ts', 'package-lock.json')) {
  mkdirSync(join(ADDON, '..'), { recursive: true });
  const flags = readFileSync('native/flags.txt', 'utf8').trim().split('\n');
  const includes = ['node-addon-api', 'node-api-headers/include'].flatMap((path) => [
    '-isystem',
    `node_modules/${path}`,
  ]);
  execFileSync(CXX, [...flags, ...SANITIZED, ...includes, '-fPIC', '-shared', 'native/addon.cpp', '-o', ADDON], {
    stdio: 'inherit',
  });
}
if (process.argv.includes('--build')) process.exit(0);

const copy = mkdtempSync(join(tmpdir(), 'hearsay-sanitizers-'));
process.once('exit', () => rmSync(copy, { recursive: true, force: true }));
for (const path of COPIED) cpSync(path, join(copy, path), { recursive: true, preserveTimestamps: true });
symlinkSync(resolve('node_modules'), join(copy, 'node_modules'));

cpSync(ADDON, join(copy, 'out/cmake/Release/hearsay.node'));

// Reports go to files, because a test may expect a child process to fail, or may not read its output.
const reports = join(copy, 'reports');
mkdirSync(reports);
const tests = process.argv.length > 2 ? process.argv.slice(2) : TESTS;
const { status } = spawnSync(
  process.execPath,
  ['node_modules/vitest/vitest.mjs', 'run', '--reporter=minimal', ...tests],
  {
    cwd: copy,
    stdio: 'inherit',
    env: {
      ...process.env,
      HEARSAY_BACKEND: 'native',
      // Node is not instrumented, so the runtime has to be loaded before it. Node frees little when it exits.
      LD_PRELOAD: execFileSync(CXX, ['-print-file-name=libasan.so'], { encoding: 'utf8' }).trim(),
      ASAN_OPTIONS: `detect_leaks=0:log_path=${reports}/address`,
      UBSAN_OPTIONS: `print_stacktrace=1:log_path=${reports}/undefined`,
    },
  },
);
const found = readdirSync(reports);
for (const name of found) console.error(readFileSync(join(reports, name), 'utf8'));
console.log(`sanitizers: ${found.length} reports`);
process.exitCode = status === 0 && found.length === 0 ? 0 : 1;

// Checks the sources without running them: types, lint and format, for TypeScript and C++. Biome
// checks every file but the exceptions in biome.json. Types are checked in the source, and not in tests.
//
//   scripts/run scripts/checks/lint.mjs [--fix] [FILE...]      with files, only what they can have broken
//
// There is no separate lint for C++: the addon is built with -Wall -Wextra, and CI fails on a warning
// (scripts/build/native.mjs).
import { existsSync, readdirSync } from 'node:fs';
import { createRequire } from 'node:module';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { runNode } from '../helpers/run.mjs';

const root = fileURLToPath(new URL('../..', import.meta.url));
const require = createRequire(import.meta.url);
const fix = process.argv.includes('--fix');

const changed = process.argv.slice(2).filter((argument) => argument !== '--fix');
const isWhole = changed.length === 0 || changed.some((file) => /^(biome|package|tsconfig).*\.json$/.test(file));
const touches = (pattern) => isWhole || changed.some((file) => pattern.test(file));

const bin = (pkg, path) => join(dirname(require.resolve(`${pkg}/package.json`)), path);

function nativeSources(dir = 'native') {
  return readdirSync(join(root, dir), { withFileTypes: true, recursive: true })
    .filter((entry) => entry.isFile() && /\.(cpp|hpp)$/.test(entry.name))
    .map((entry) => join(entry.parentPath ?? entry.path, entry.name));
}

/** Runs one tool. Resolves with its output and whether it succeeded. */
async function run(title, args) {
  const { code, output } = await runNode(args);
  return { title, ok: code === 0, output };
}

/**
 * The clang-format package has binaries for few platforms. On others this check is skipped, and the output
 * says so.
 */
async function clangFormat() {
  const command = bin('clang-format', 'index.js');
  const works = await run('', [command, '--version']);
  if (!works.ok) return { title: 'clang-format', ok: true, output: 'skipped: no binary for this platform\n' };
  const mode = fix ? ['-i'] : ['--dry-run', '-Werror'];
  return run('clang-format', [command, ...mode, ...nativeSources()]);
}

/** Checks the types of a project. What did not change since the last time is not checked again. */
function types(title, project) {
  const known = join(root, 'out/types', `${title.replace(/\W+/g, '-')}.tsbuildinfo`);
  const args = [bin('typescript', 'bin/tsc'), '--noEmit', '-p', project, '--incremental', '--tsBuildInfoFile', known];
  return () => run(title, args);
}

const biome = bin('@biomejs/biome', 'bin/biome');
const linted = isWhole ? ['.'] : changed.filter((file) => existsSync(join(root, file)));
const lint = [...(fix ? ['check', '--write'] : ['ci', '--error-on-warnings']), '--colors=off'];
const typeChecks = [
  // The project of the tools includes src/.
  touches(/^(bench|examples|scripts)\/|^vitest/)
    ? types('types of src, bench, examples and scripts', 'tsconfig.tools.json')
    : touches(/^src\//) && types('types of src', '.'),
  touches(/^src\/agent\//) && types('types of the dashboard', 'src/agent/dashboard'),
];
const jobs = [
  ...(fix ? [] : typeChecks),
  linted.length > 0 && (() => run('biome', [biome, ...lint, '--no-errors-on-unmatched', ...linted])),
  touches(/^native\/|^\.clang-format/) && clangFormat,
].filter(Boolean);

let failed = 0;
for (const result of await Promise.all(jobs.map((job) => job()))) {
  if (!result.ok) failed++;
  console.log(
    `${result.ok ? 'ok  ' : 'FAIL'} ${result.title}${result.output.startsWith('skipped') ? ` (${result.output.trim()})` : ''}`,
  );
  if (!result.ok) console.log(result.output.trimEnd());
}
process.exit(failed === 0 ? 0 : 1);

// `make quick`: what a change most likely breaks. Types, lint and format; beside them the tests in virtual time, and
// those of the folders that you changed. A long test, or a file with `@module-tag slow` in its head, runs only when
// its file was changed, or the source file or folder that it is named after.
import { spawnSync } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import { basename, dirname } from 'node:path';
import { fileURLToPath } from 'node:url';
import { runNode } from './run.mjs';
import { PURE_FOLDERS } from './test-folders.ts';

const root = fileURLToPath(new URL('..', import.meta.url));

function git(...args) {
  return spawnSync('git', args, { cwd: root, encoding: 'utf8' }).stdout.split('\n').filter(Boolean);
}

/** Files that differ from the main branch, committed or not. */
function changedFiles() {
  const main = git('rev-parse', '--symbolic-full-name', '--verify', '--quiet', 'origin/main')[0] ?? 'main';
  const [base = 'HEAD'] = git('merge-base', 'HEAD', main);
  return [...git('diff', '--name-only', base), ...git('ls-files', '--others', '--exclude-standard')];
}

function testFiles(folder) {
  return readdirSync(`${root}test/${folder}`, { recursive: true })
    .filter((name) => name.endsWith('.test.ts'))
    .map((name) => `test/${folder}/${name.replaceAll('\\', '/')}`);
}

/** What a source file and its tests are named after. */
function subject(file) {
  return basename(file).replace(/\..*/, '');
}

/** The slow tests of a source folder that are not named after it. */
const TESTS_OF = new Map([['detector', ['busy-ring', 'fast', 'misleading']]]);

async function test() {
  const changed = changedFiles();
  const folders = new Set(changed.flatMap((file) => /^(?:src|test)\/([^/]+)\//.exec(file)?.[1] ?? []));
  const present = readdirSync(`${root}test`, { withFileTypes: true }).filter((entry) => entry.isDirectory());
  const others = present.map(({ name }) => name).filter((name) => folders.has(name) && !PURE_FOLDERS.includes(name));
  // The others use hearsay as programs do: from dist/.
  const built = others.length > 0 ? await runNode(['scripts/build.mjs']) : { code: 0 };
  if (built.code !== 0) return built;

  const names = new Set(changed.flatMap((file) => [subject(file), basename(dirname(file))]));
  for (const [folder, tests] of TESTS_OF) if (names.has(folder)) for (const name of tests) names.add(name);
  const files = [...PURE_FOLDERS, ...others.filter((name) => name !== 'interop')].flatMap(testFiles);
  const isNamed = (file) => names.has(subject(file)) || names.has(subject(file).split('-')[0]);
  const isSlow = (file) => /^\/\/ @module-tag slow$/m.test(readFileSync(`${root}${file}`, 'utf8'));
  const named = files.filter(isNamed);
  const rest = files.filter((file) => !isNamed(file) && !isSlow(file));
  const first = named.length > 0 ? await vitest(...named) : { code: 0, output: '' };
  if (first.code !== 0) return first;
  const second = await vitest('--tags-filter=!long', ...rest);
  return { code: second.code, output: first.output + second.output };
}

function vitest(...args) {
  return runNode(['node_modules/vitest/vitest.mjs', 'run', '--reporter=minimal', ...args]);
}

const began = Date.now();
const jobs = await Promise.all([runNode(['scripts/check.mjs']), test()]);
for (const { output } of jobs) process.stdout.write(output);
console.log(`quick: ${((Date.now() - began) / 1000).toFixed(1)} s`);
process.exitCode = jobs.some(({ code }) => code !== 0) ? 1 : 0;

import { execFileSync } from 'node:child_process';
import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { buildSync } from 'esbuild';
import { beforeEach, expect, it } from 'vitest';
import { engineFile, WORKER_FILE } from '../../src/core/pool/worker-file.ts';
import { suiteFolder } from '../helpers/folders.ts';
import { LONG } from '../helpers/long.ts';

const folder = suiteFolder();
const file = join(folder, 'worker.cjs');
const cache = `${file}.cache`;
const source = (word) => `(async () => console.log((await import('node:path')).basename(__filename), '${word}'))();`;
buildSync({
  entryPoints: ['src/cluster/code-cache/cached-commonjs.ts'],
  outfile: join(folder, 'tool.cjs'),
  bundle: true,
  platform: 'node',
});

function call(name, ...flags) {
  const script = `const result = require('./tool.cjs').${name}(process.argv[1]); console.log(String(result.call ? result() : result))`;
  return execFileSync(process.execPath, [...flags, '-e', script, file], { cwd: folder, encoding: 'utf8' });
}

beforeEach(() => {
  writeFileSync(file, source('old'));
  call('runAndRecord');
});

it('a bundle runs from its code cache, and can import modules', () => {
  expect(call('runWithCodeCache')).toBe('true\nworker.cjs old\n');
});

it('a patch of the same length wins over the code cache', () => {
  writeFileSync(file, source('new'));
  expect(call('runWithCodeCache')).toBe('false\nworker.cjs new\n');
});

it('a bundle runs from its source with other flags of V8', LONG, () => {
  expect(call('runWithCodeCache', '--no-opt')).toBe('false\nworker.cjs old\n');
});

it.each([
  ['missing', () => rmSync(cache)],
  ['empty', () => writeFileSync(cache, '')],
  ['damaged', () => writeFileSync(cache, readFileSync(cache).fill(7, 100, 110))],
])('a bundle runs from its source when the code cache is %s', (_, spoil) => {
  spoil();
  expect(call('runWithCodeCache')).toBe('false\nworker.cjs old\n');
});

it('the engine starts with the code cache in the package, and without it from a copy of the worker file', () => {
  expect(engineFile(WORKER_FILE).href).toMatch(/\/dist\/cjs\/worker-cached\.cjs$/);
  expect(engineFile(pathToFileURL(file).href).href).toBe(pathToFileURL(file).href);
});

it('the build has recorded a code cache', () => {
  expect(existsSync(new URL(`${WORKER_FILE}.cache`))).toBe(true);
});

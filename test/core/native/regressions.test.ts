// @module-tag long
// Runs fuzz targets of the kernels for a second, after the inputs that once found a bug
// (native/test/regressions). The long run is `make rig NAME=fuzz-native`.
import { spawnSync } from 'node:child_process';
import { existsSync, readdirSync } from 'node:fs';
import { beforeAll, describe, expect, test } from 'vitest';
import { runNode } from '../../../scripts/helpers/run.mjs';
import { KERNEL_ID } from '../../../src/core/kernels/layout.ts';
import { ROOT } from '../../helpers/files.ts';
import { SWEEP, sweep } from '../../helpers/sweep.ts';

const sources = `${ROOT}native/test`;
const targets = readdirSync(sources).flatMap((file) => /^fuzz_(.*)\.cpp$/.exec(file)?.[1] ?? []);
const hasCompiler = ['clang++', process.env['CXX'] ?? 'g++'].some(
  (name) => spawnSync(name, ['--version']).status === 0,
);

async function fuzz(names: readonly string[]): Promise<string> {
  const args = ['--engine', 'quick', '--seconds', '1', '--only', names.join(',')];
  return (await runNode(['scripts/fuzz/native.mjs', ...args])).output;
}

/** Each target takes seconds to compile with sanitizers. */
const fuzzed = sweep(['packet_codec'], targets);

describe.runIf(hasCompiler)('fuzz targets of the kernels', () => {
  let outputs: readonly string[] = [];

  // About 2 s per target, and 5 s more for the compiler if a source has changed. More than two at a time
  // would only wait for each other.
  beforeAll(async () => {
    const half = Math.ceil(fuzzed.length / 2);
    outputs = await Promise.all(
      [fuzzed.slice(0, half), fuzzed.slice(half)].filter(({ length }) => length > 0).map(fuzz),
    );
  }, 3_600_000);

  test.each(fuzzed)('fuzz target %s finds neither an old fault nor a new one', SWEEP, (name) => {
    const folder = `${sources}/regressions/${name}`;
    const known = existsSync(folder) ? readdirSync(folder).length : 0;
    const line = new RegExp(`^${name} +[\\d,]+ executions, ${known} regressions, nothing found$`, 'm');
    expect(outputs.join('\n')).toMatch(line);
  });

  test('every kernel has a fuzz target, and so have the parts that read bytes from others', () => {
    const kernels = Object.keys(KERNEL_ID).map((name) =>
      name.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`),
    );
    expect(targets).toEqual(expect.arrayContaining([...kernels, 'lzw', 'hash64']));
  });
});

// What `make quick` looks at.
import { existsSync } from 'node:fs';
import { git } from '../helpers/git.ts';

/** The folders of test/ for files that have no folder of their own name there. */
const TESTED_IN: readonly (readonly [RegExp, string])[] = [
  [/^native\/(kernels|binding)\/|^src\/core\/util\//, 'core/kernels'],
  [/^native\/io\//, 'core/transport'],
  [/^src\/features\/leaf\//, 'features/layers'],
  [/^src\/core\/protocol\//, 'core/scenarios'],
  [/^src\/index\.ts$|^Makefile$|^scripts\/release\//, 'released'],
  [/^scripts\/(checks|search)\//, 'checks'],
  [/^test\/trials\//, 'lab/sim'],
  [/^bench\//, 'lab/bench'],
  [/\.md$|^docs\/|^examples\//, 'house'],
];

/** The files that differ from the commit BASE. Without BASE, the uncommitted ones, or else those of the last commit. */
export function changedFiles(base = process.env['BASE'] || 'HEAD'): string[] {
  const files = [...git('diff', '--name-only', base, '--'), ...git('ls-files', '--others', '--exclude-standard')];
  return files.length > 0 ? files : git('show', '--name-only', '--format=');
}

/** A changed test file stands for itself, and any other file for the tests of its folder. */
export function testsOf(files: readonly string[]): string[] {
  const tests = files.flatMap((file) => {
    if (file.endsWith('.test.ts')) return file;
    const namesake = /^(?:src|test)\/((?:(?:core|features|extensions|lab)\/)?[^/]+)\//.exec(file)?.slice(1) ?? [];
    const others = TESTED_IN.filter(([pattern]) => pattern.test(file)).map(([, folder]) => folder);
    return [...namesake, ...others].map((folder) => `test/${folder}/`);
  });
  return [...new Set(tests)].filter(
    (path) => existsSync(path) && !/^test\/(interop|helpers|trials|vectors)\//.test(path),
  );
}

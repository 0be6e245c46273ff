// Whether an earlier result of a check still holds.

import { spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync, readFileSync } from 'node:fs';
import { pageOf } from '../docs/figure-pages.ts';
import { git } from '../helpers/git.ts';
import type { Check } from './schedule.ts';

/** A hash of all that the result depends on. Undefined for a check that always runs. */
export function fingerprintOf({ command, inputs }: Check): string | undefined {
  if (!inputs) return undefined;
  const hash = createHash('sha256').update(`${process.version} ${process.env['HEARSAY_BACKEND']} ${command}`);
  const files = git('ls-files', '--cached', '--others', '--exclude-standard', '--', ...inputs);
  for (const file of files.filter(existsSync).sort()) hash.update(file).update(readFileSync(file));
  return hash.digest('hex');
}

/** True if its table names a commit since which its inputs are unchanged. */
export function hasCurrentTable({ table = '', inputs = [] }: Check): boolean {
  const [, text = ''] = readFileSync(pageOf(table), 'utf8').split(`<!-- ${table}:`);
  const commit = /Commit (\S+),/.exec(text)?.[1];
  return commit !== undefined && spawnSync('git', ['diff', '--quiet', commit, '--', ...inputs]).status === 0;
}

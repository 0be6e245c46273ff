// Builds a commit from the git history below out/, without the addon.
import { execFileSync, spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

export const ROOT = fileURLToPath(new URL('../..', import.meta.url));
export const LAST_RELEASE = '97fb6611';

function lockedPackages(root: string): string[] {
  const { packages } = JSON.parse(readFileSync(join(root, 'package-lock.json'), 'utf8'));
  return Object.keys(packages).flatMap((path) => (path === '' ? [] : `${path}@${packages[path].version}`));
}

/** Returns the folder of the build; undefined when the history does not have the commit. */
export function buildCommit(commit: string): string | undefined {
  const folder = join(ROOT, 'out', 'commits', commit);
  const done = join(folder, '.built');
  if (existsSync(done)) return folder;
  const archive = spawnSync('git', ['archive', commit], { cwd: ROOT, maxBuffer: 2 ** 30 });
  if (archive.status !== 0) return undefined;
  rmSync(folder, { recursive: true, force: true });
  mkdirSync(folder, { recursive: true });
  execFileSync('tar', ['-x', '-C', folder], { input: archive.stdout });
  // Standard output is for the caller's results.
  const run = (command: string, ...args: string[]): unknown =>
    execFileSync(command, args, { cwd: folder, stdio: ['ignore', 2, 2] });
  const ours = new Set(lockedPackages(ROOT));
  if (lockedPackages(folder).every((one) => ours.has(one)))
    symlinkSync(join(ROOT, 'node_modules'), join(folder, 'node_modules'), 'junction');
  else run('npm', 'ci', '--ignore-scripts', '--no-audit', '--no-fund', '--loglevel=error');
  run('npm', 'run', '--silent', 'build');
  writeFileSync(done, '');
  return folder;
}

/** Builds the commit that `BASE` names in a make target, by default the last release. Exits with 2 when it is none. */
export function buildBase(name: string | undefined): string {
  const args = ['rev-parse', '--verify', '--short=8', '--end-of-options', `${name || LAST_RELEASE}^{commit}`];
  const { status, stdout } = spawnSync('git', args, { cwd: ROOT, encoding: 'utf8' });
  const folder = status === 0 ? buildCommit(stdout.trim()) : undefined;
  if (folder !== undefined) return folder;
  console.error(`BASE: expected a commit in this history, got ${JSON.stringify(name || LAST_RELEASE)}`);
  process.exit(2);
}

import { execFileSync } from 'node:child_process';

/** Runs git in the working directory, and returns the lines that it prints. */
export function git(...args: readonly string[]): string[] {
  return execFileSync('git', ['-c', 'core.quotePath=false', ...args], { encoding: 'utf8', stdio: 'pipe' })
    .split('\n')
    .filter(Boolean);
}

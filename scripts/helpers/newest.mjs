import { existsSync, readdirSync, statSync } from 'node:fs';

/** Time of the newest change of a file at or below these paths, ms; 0 when nothing exists. */
export function newestChange(...paths) {
  let newest = 0;
  for (const path of paths.filter(existsSync)) {
    const stat = statSync(path);
    const below = stat.isDirectory()
      ? newestChange(...readdirSync(path).map((name) => `${path}/${name}`))
      : stat.mtimeMs;
    newest = Math.max(newest, below);
  }
  return newest;
}

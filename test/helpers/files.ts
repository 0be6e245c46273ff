import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

/** The root of the repository, with a trailing separator. */
export const ROOT = fileURLToPath(new URL('../..', import.meta.url));

/** The absolute form of a path that is relative to the repository. */
export const repoPath = (path: string): string => join(ROOT, path);

export const readText = (path: string): string => readFileSync(repoPath(path), 'utf8');

/** The `hearsay` command, which `make test` builds first. */
export const CLI = repoPath('dist/cli/main.js');

/** Reads one file of test/vectors. The caller declares its type. */
export const vectors = <T>(name: string): T => JSON.parse(readText(`test/vectors/${name}.json`));

/** The flags with which a child process of Node can load TypeScript. */
export const TYPESCRIPT = ['--import', new URL('../../scripts/typescript.mjs', import.meta.url).href];

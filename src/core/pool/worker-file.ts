import { existsSync, realpathSync } from 'node:fs';
import { fileURLToPath } from 'node:url';

/**
 * URL of the file from which hearsay's threads start, unless the option `workerFile` names another one. It is the empty
 * string when the URL is unknown. That happens after a bundler has turned the application into CommonJS, where
 * `import.meta` is empty.
 */
export const WORKER_FILE: string = findWorkerFile();

function findWorkerFile(): string {
  try {
    // Webpack and ncc recognize this expression: they copy the file and put its new URL here.
    const { href } = new URL('../../../dist/cjs/worker.cjs', import.meta.url);
    // For a page of Next.js, that is the path under which a browser would get the file.
    return href.startsWith('file:') ? href : '';
  } catch {
    return '';
  }
}

/**
 * Resolves the symbolic links in a file's path. Otherwise, under --preserve-symlinks, a thread that reaches the worker
 * file by two paths would load and run it twice.
 */
export function realPathOf(file: string): string {
  return realpathSync(fileURLToPath(file));
}

/** The problem and the advice when the worker file is missing; undefined when it exists. */
export function workerFileProblem(workerFile: string): string | undefined {
  const path = workerFile === '' ? undefined : fileURLToPath(workerFile);
  if (path !== undefined && existsSync(path)) return undefined;
  return (
    `the worker file of hearsay is ${path === undefined ? 'not known' : `not at ${path}`}. If this application was bundled, mark ` +
    "hearsay as external, or copy the file that require.resolve('hearsay/worker') names beside the bundle and pass its path as " +
    "the option workerFile. In Next.js, set serverExternalPackages: ['hearsay']"
  );
}

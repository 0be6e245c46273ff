import { fileURLToPath, pathToFileURL } from 'node:url';
import { build } from 'esbuild';
import { keptConstants } from '../scripts/build/constants.mjs';

const root = fileURLToPath(new URL('..', import.meta.url));

/**
 * Bundles a TypeScript program of bench/ into one file with inlined constants, as in the package, and returns
 * the path. The code is told that it is in src/core/kernels/. Otherwise it would not find the addon, and would
 * measure only TypeScript.
 */
export async function bundle(entry, name) {
  const outfile = `${root}out/bench/${name}.mjs`;
  await build({
    entryPoints: [`${root}bench/${entry}`],
    outfile,
    bundle: true,
    packages: 'external',
    format: 'esm',
    platform: 'node',
    target: 'node20',
    // This file finds the root from its own path.
    external: [`${root}scripts/docs/markers.mjs`],
    define: { 'import.meta.url': JSON.stringify(pathToFileURL(`${root}src/core/kernels/${name}.js`).href) },
    // As in the published package.
    plugins: [keptConstants()],
    logLevel: 'warning',
  });
  return outfile;
}

import { fileURLToPath } from 'node:url';
import { build } from 'esbuild';
import { keptConstants } from '../build/constants.mjs';

const root = new URL('../../', import.meta.url);

/** All kinds of trial in one file, for the threads of a swarm or a search. */
export const BUNDLE = new URL('out/trials/all.mjs', root);

/** With its constants inlined as in the package, a trial takes about a quarter less CPU time than from the sources. */
export async function bundleTrials(): Promise<string> {
  const outfile = fileURLToPath(BUNDLE);
  await build({
    entryPoints: [fileURLToPath(new URL('test/trials/index.ts', root))],
    outfile,
    bundle: true,
    platform: 'node',
    format: 'esm',
    // The addon is found from there.
    define: { 'import.meta.url': JSON.stringify(new URL('src/core/kernels/native.ts', root).href) },
    plugins: [keptConstants()],
    logLevel: 'error',
  });
  return outfile;
}

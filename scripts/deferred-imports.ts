// The library defers its large parts with import(): the engine, which usually runs on another thread, the
// maps and the leaf's engine. Only the ES module is split there.
import { mkdirSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import type { Plugin } from 'esbuild';

/**
 * For a bundle in one file. esbuild would wrap each deferred module in a function, which turns its constants
 * into variables (scripts/constants.mjs).
 */
export function withStaticImports(source: string): string {
  const imports: string[] = [];
  const text = source.replace(/\bimport\(('\.[^']+')\)/g, (_, path: string) => {
    const name = `deferred${imports.length}`;
    imports.push(`import * as ${name} from ${path};`);
    return `Promise.resolve(${name})`;
  });
  return [text, ...imports].join('\n');
}

/**
 * Writes the entry of the export condition "module", which only bundlers use. It imports the deferred parts
 * at once, so an application can still be bundled into one file.
 */
export const entryForBundlers: Plugin = {
  name: 'entry for bundlers',
  setup(plugin) {
    plugin.onEnd(({ metafile }) => {
      const deferred = Object.values(metafile?.outputs ?? {})
        .flatMap(({ imports }) => imports)
        .filter(({ kind, external }) => kind === 'dynamic-import' && !external)
        .map(({ path }) => `import './${basename(path)}';\n`);
      const folder = join(plugin.initialOptions.outdir as string, 'esm');
      mkdirSync(folder, { recursive: true });
      writeFileSync(join(folder, 'for-bundlers.js'), `export * from './index.js';\n${deferred.join('')}`);
    });
  },
};

// The library defers its large parts with import(): the engine, which usually runs on another thread, the
// maps and the leaf's engine. Only the ES module is split there.
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Plugin } from 'esbuild';

/**
 * For a bundle in one file. esbuild would wrap each deferred module in a function, which turns its constants
 * into variables (scripts/build/constants.mjs).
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
 * Moves the import() calls of a split bundle into the module `#deferred`. For the condition "module", which
 * only bundlers use, package.json names a version with static imports. So an application can still be bundled
 * into one file.
 */
export const deferredModule: Plugin = {
  name: 'deferred module',
  setup(plugin) {
    plugin.onEnd(({ outputFiles = [] }) => {
      const loaders: string[] = [];
      for (const file of outputFiles) {
        const first = loaders.length;
        const text = file.text.replace(/\bimport\("(\.[^"]+)"\)/g, (_, path: string) => {
          loaders.push(`const load${loaders.length} = () => import('${path}');\n`);
          return `deferred.load${loaders.length - 1}()`;
        });
        if (loaders.length > first) file.contents = Buffer.from(`import * as deferred from "#deferred";\n${text}`);
      }
      const folder = join(plugin.initialOptions.outdir as string, 'esm');
      mkdirSync(folder, { recursive: true });
      const text = `${loaders.join('')}export { ${loaders.map((_, index) => `load${index}`).join(', ')} };\n`;
      writeFileSync(join(folder, 'deferred.js'), text);
      writeFileSync(join(folder, 'deferred-static.js'), withStaticImports(text));
    });
  },
};

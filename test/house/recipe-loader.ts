import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll } from 'vitest';
import { ROOT, readText, repoPath } from '../helpers/files.ts';

/**
 * Returns a function that evaluates a module of docs/recipes.md anew, against the built package. A member that the
 * module starts stays out of every other cluster on this machine.
 */
export function recipeLoader() {
  const page = readText('docs/recipes.md') + readText('test/house/recipe-variants.md');
  // Inside the repository, where `hearsay` resolves to dist/.
  mkdirSync(repoPath('out'), { recursive: true });
  const folder = mkdtempSync(join(ROOT, 'out', 'recipes-'));
  afterAll(() => rmSync(folder, { recursive: true }));
  let loads = 0;
  return (name: string) => {
    const code = page.split(`\`\`\`ts\n// ${name}\n`)[1]?.split('```')[0] ?? '';
    const file = join(folder, `${loads++}-${name}`);
    writeFileSync(file, code.replace("seeds: ['127.0.0.1']", "bind: '127.0.0.1:0'"));
    return import(file);
  };
}

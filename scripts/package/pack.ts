// Packs a copy of the checkout, because `npm pack` rewrites package.json and prebuilds/ under whatever else runs there.
import { execFileSync } from 'node:child_process';
import { cpSync, existsSync, mkdtempSync, readdirSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { ROOT } from '../release/build.ts';

const NOT_COPIED = ['.git', 'node_modules', 'out'];

export interface Packed {
  readonly tarball: string;
  readonly files: readonly { readonly path: string; readonly size: number }[];
}

/** Leaves the tarball in `destination`. `inCopy` gets the folder of the copy, and calls `run` to pack it. */
export function pack(destination: string, inCopy = (_copy: string, run: () => Packed): Packed => run()): Packed {
  const copy = mkdtempSync(join(tmpdir(), 'hearsay-pack-'));
  const list = (folder: string): string[] =>
    existsSync(join(ROOT, folder)) ? readdirSync(join(ROOT, folder)).map((name) => join(folder, name)) : [];
  const addons = ['out/cmake/Release', 'out/prebuilds'].flatMap(list).filter((path) => path.endsWith('.node'));
  try {
    // With their timestamps, so that the builds count as fresh.
    for (const path of [...list('.').filter((name) => !NOT_COPIED.includes(name)), ...addons])
      cpSync(join(ROOT, path), join(copy, path), { recursive: true, preserveTimestamps: true });
    symlinkSync(join(ROOT, 'node_modules'), join(copy, 'node_modules'));
    return inCopy(copy, () => {
      const args = ['pack', '--json', '--offline', '--loglevel=error', `--pack-destination=${destination}`];
      const output = execFileSync('npm', args, { cwd: copy, encoding: 'utf8', stdio: 'pipe' });
      // Lifecycle scripts print before the JSON.
      const [{ filename, files }] = JSON.parse(output.slice(output.indexOf('[\n')));
      return { tarball: join(destination, filename), files };
    });
  } finally {
    rmSync(copy, { recursive: true, force: true });
  }
}

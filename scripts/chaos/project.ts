import { execFileSync } from 'node:child_process';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { build } from 'esbuild';
import { pack } from '../package/pack.ts';
import { type Bug, withBug } from '../sim/plant-bugs.mjs';

export const ROOT = fileURLToPath(new URL('../..', import.meta.url));

function npm(cwd: string, ...args: string[]): string {
  return execFileSync('npm', [...args, '--loglevel=error'], { cwd, encoding: 'utf8' });
}

/** Packs the checkout with this bug in it, and returns the path of the tarball. */
export function packWithBug(scratch: string, bug: Bug): string {
  return pack(scratch, (copy, run) => {
    writeFileSync(join(copy, bug.file), withBug(readFileSync(join(ROOT, bug.file), 'utf8'), bug));
    return run();
  }).tarball;
}

/** Makes a project that has installed the tarball and has the member's program. Returns its folder. */
export async function makeProject(scratch: string, tarball: string): Promise<string> {
  const project = join(scratch, 'project');
  mkdirSync(project);
  writeFileSync(join(project, 'package.json'), JSON.stringify({ name: 'chaos', private: true }));
  npm(project, 'install', '--offline', '--no-audit', '--no-fund', resolve(tarball));
  await build({
    entryPoints: ['member.ts', 'clock.ts'].map((file) => fileURLToPath(new URL(file, import.meta.url))),
    outdir: project,
    outExtension: { '.js': '.mjs' },
    bundle: true,
    external: ['hearsay', 'hearsay/actors'],
    platform: 'node',
    format: 'esm',
    logLevel: 'error',
  });
  return project;
}

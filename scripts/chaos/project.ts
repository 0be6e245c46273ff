import { execFileSync } from 'node:child_process';
import { cpSync, existsSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { build } from 'esbuild';
import { type Bug, withBug } from '../plant-bugs.mjs';

export const ROOT = fileURLToPath(new URL('../..', import.meta.url));

function npm(cwd: string, ...args: string[]): string {
  return execFileSync('npm', [...args, '--loglevel=error'], { cwd, encoding: 'utf8' });
}

/** Packs the checkout at `root` into `scratch`, and returns the path of the tarball. */
export function pack(scratch: string, root: string = ROOT): string {
  const output = npm(root, 'pack', `--pack-destination=${scratch}`);
  return join(scratch, output.trim().split('\n').at(-1) as string);
}

/** Packs a copy of the checkout that has this bug. */
export function packWithBug(scratch: string, bug: Bug): string {
  const copy = join(scratch, 'planted');
  const tracked = execFileSync('git', ['ls-files', '-z'], { cwd: ROOT, encoding: 'utf8' }).split('\0');
  for (const path of [...tracked, 'out/cmake/Release/hearsay.node'])
    if (path !== '' && existsSync(join(ROOT, path)))
      cpSync(join(ROOT, path), join(copy, path), { preserveTimestamps: true });
  symlinkSync(join(ROOT, 'node_modules'), join(copy, 'node_modules'));
  writeFileSync(join(copy, bug.file), withBug(readFileSync(join(ROOT, bug.file), 'utf8'), bug));
  return pack(scratch, copy);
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

// Loads the simulator's trials from the sources of the working tree or of a commit.
import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { parseArgs } from 'node:util';
import { build, type Plugin } from 'esbuild';
import type { TRIALS } from '../../test/trials/index.ts';
import { LAST_RELEASE, ROOT } from '../release/build.ts';

type Trials = typeof TRIALS;

export interface Sweep {
  /** The folder with the sources of the commit that was named, or else of the last release. */
  readonly base: string;
  readonly seeds: readonly number[];
  readonly kinds: readonly string[] | undefined;
}

/** Reads `[COMMIT] [--seeds 200] [--from 1] [--only kind,kind]`. Exits with 2 when that is wrong. */
export function readSweep(): Sweep {
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: {
      seeds: { type: 'string', default: '200' },
      from: { type: 'string', default: '1' },
      only: { type: 'string' },
    },
  });
  const [count, from] = [Number(values.seeds), Number(values.from)];
  if (![count, from].every((value) => Number.isInteger(value) && value > 0))
    stop('--seeds, --from: expected whole numbers from 1');
  const seeds = Array.from({ length: count }, (_, i) => from + i);
  return { base: sourcesOf(positionals[0] || LAST_RELEASE), seeds, kinds: values.only?.split(',') };
}

/** The selected kinds. */
export function kindsOf<Kind extends string>(trials: Record<Kind, unknown>, { kinds }: Sweep): Kind[] {
  const all = Object.keys(trials) as Kind[];
  const unknown = kinds?.find((kind) => !(kind in trials));
  if (unknown !== undefined) stop(`--only: expected some of ${all.join(', ')}, got ${unknown}`);
  return all.filter((kind) => kinds?.includes(kind) ?? true);
}

export async function loadTrials(tree: string, plugins: Plugin[] = []): Promise<Trials> {
  // A commit without test/trials has all kinds in its package.
  const file = ['test/trials/index.ts', 'src/cli/swarm-worker.ts'].map((path) => join(tree, path)).find(existsSync);
  return (await loadModule<{ TRIALS: Trials }>(file as string, plugins)).TRIALS;
}

/** The trials must run with the backend `js`, because the addon belongs to one commit. */
export async function loadModule<Module>(file: string, plugins: Plugin[]): Promise<Module> {
  const folder = mkdtempSync(join(tmpdir(), 'hearsay-trials-'));
  process.env['HEARSAY_BACKEND'] = 'js';
  try {
    const outfile = join(folder, 'trials.mjs');
    const entryPoints = [file];
    await build({ entryPoints, outfile, plugins, bundle: true, platform: 'node', format: 'esm', logLevel: 'error' });
    return (await import(pathToFileURL(outfile).href)) as Module;
  } finally {
    rmSync(folder, { recursive: true });
  }
}

function sourcesOf(name: string): string {
  const git = (...args: string[]): Buffer =>
    execFileSync('git', args, { cwd: ROOT, maxBuffer: 2 ** 30, stdio: 'pipe' });
  let commit: string;
  try {
    commit = git('rev-parse', '--verify', '--end-of-options', `${name}^{commit}`).toString().trim();
  } catch {
    stop(`BASE: expected a commit, got ${JSON.stringify(name)}`);
  }
  const folder = join(ROOT, 'out', 'sources', commit);
  if (!existsSync(folder)) {
    mkdirSync(folder, { recursive: true });
    execFileSync('tar', ['-x', '-C', folder], { input: git('archive', commit, 'src', 'test', 'package.json') });
  }
  return folder;
}

function stop(message: string): never {
  console.error(message);
  process.exit(2);
}

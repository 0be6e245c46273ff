// @module-tag slow
// The code in the documents for users compiles against the published types. `make interop` compiles and runs
// docs/recipes.md, which needs other packages.
import { spawnSync } from 'node:child_process';
import {
  copyFileSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, expect, test } from 'vitest';

const root = fileURLToPath(new URL('../..', import.meta.url));
const project = mkdtempSync(join(tmpdir(), 'hearsay-snippets-'));
afterAll(() => rmSync(project, { recursive: true }));

/** What a fragment may use without declaring it. */
const CONTEXT = `
declare const Cluster: typeof import('hearsay').Cluster;
declare const cluster: import('hearsay').Cluster;
declare const registry: import('hearsay').Registry;
declare const phone: import('hearsay').Leaf;
declare const map: import('hearsay').ClusterMap;
declare const seeds: string[];
declare const file: string;
declare const next: string;
declare function startJobs(): void;
declare function runJob(signal: AbortSignal): Promise<void>;
declare const server: import('node:http').Server;
`;

/** Examples that snippets import from their own folder. */
const IMPORTED = ['layer/least-busy.js', 'simulated-service/shard-router.mjs'];

/** The blocks of JavaScript and TypeScript, named by document and line. Settings files are not code. */
function snippetsOf(document: string): [file: string, code: string][] {
  const text = readFileSync(join(root, document), 'utf8');
  return [...text.matchAll(/```(js|ts)\n(?!\/\/ \S+\.json)(.*?)```/gs)].map(({ 1: language, 2: code = '', index }) => [
    `${document.replace(/\W/g, '-')}-${text.slice(0, index).split('\n').length}.m${language}`,
    code,
  ]);
}

test('every snippet of the README and the manual compiles under strict', () => {
  const pages = readdirSync(join(root, 'docs')).filter((name) => name.endsWith('.md') && name !== 'recipes.md');
  const snippets = ['README.md', ...pages.map((name) => `docs/${name}`)].flatMap(snippetsOf);
  expect(snippets.length).toBeGreaterThan(40);
  mkdirSync(join(project, 'node_modules', '@types'), { recursive: true });
  symlinkSync(root, join(project, 'node_modules', 'hearsay'), 'junction');
  symlinkSync(join(root, 'node_modules/@types/node'), join(project, 'node_modules/@types/node'), 'junction');
  for (const [file, code] of [...snippets, ['context.d.ts', CONTEXT]]) writeFileSync(join(project, file), code);
  writeFileSync(join(project, 'package.json'), '{ "type": "module" }');
  for (const path of IMPORTED) copyFileSync(join(root, 'examples', path), join(project, basename(path)));
  // JavaScript has no annotations, so a parameter may be implicitly untyped.
  const strictness = { strict: true, noImplicitAny: false, allowJs: true, checkJs: true };
  const compilerOptions = {
    ...strictness,
    module: 'nodenext',
    target: 'esnext',
    noEmit: true,
    types: ['node'],
    skipLibCheck: true,
  };
  writeFileSync(join(project, 'tsconfig.json'), JSON.stringify({ compilerOptions }));
  const { stdout, status } = spawnSync(process.execPath, [join(root, 'node_modules/typescript/bin/tsc')], {
    cwd: project,
    encoding: 'utf8',
  });
  expect({ stdout, status }).toEqual({ stdout: '', status: 0 });
});

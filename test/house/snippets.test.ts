// @module-tag long
// The code in the documents for users compiles against the published types, and runs. The recipes run in
// recipes.test.ts, and in `make interop` where they need other packages, as does the tutorial.
import { readdirSync } from 'node:fs';
import { basename } from 'node:path';
import { transformSync } from 'esbuild';
import { expect, onTestFinished, test } from 'vitest';
import { Folder, freePort } from '../../scripts/helpers/programs.mjs';
import { readExamples } from '../../scripts/reference/examples.ts';
import { CLI, readText, repoPath } from '../helpers/files.ts';
import { compile } from './compile.ts';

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
declare const server: import('node:http').Server;
`;

/** Examples that snippets import from their own folder. */
const IMPORTED = ['layer/least-busy.js', 'simulated-service/shard-router.mjs'];

/** The blocks of JavaScript and TypeScript, named by document and line. Settings files are not code. */
function snippetsOf(document: string): [file: string, code: string][] {
  const text = readText(document);
  return [...text.matchAll(/```(js|ts)\n(?!\/\/ \S+\.json)(.*?)```/gs)].map(({ 1: language, 2: code = '', index }) => [
    `${document.replace(/\W/g, '-')}-${text.slice(0, index).split('\n').length}.m${language}`,
    code,
  ]);
}

const PAGES = readdirSync(repoPath('docs'))
  .filter((name) => name.endsWith('.md') && !['recipes.md', 'tutorial.md'].includes(name))
  .map((name) => `docs/${name}`);

const SIMULATION = "import { Simulation } from 'hearsay/sim'; const sim = new Simulation(); sim.addNodes(3);";
const ACTORS = "import { actors, memoryStore, postgresStore } from 'hearsay/actors';";
const JOBS = "import { jobs } from 'hearsay/jobs'; const squares = jobs(cluster, 'squares');";

/** What the reference's examples of a class take for granted, beyond CONTEXT. */
const PRELUDES: Record<string, string> = {
  Registration: "const registration = await registry.register({ name: 'api', port: 8080 });",
  Shards: "const shards = cluster.shards('carts', { gain: () => ({}), answer: () => 'ok' });",
  Singleton: "const singleton = cluster.singleton('ids', { gain: () => ({}), answer: () => 'ok' });",
  Actors: `${ACTORS} const carts = actors(cluster, 'carts', { init: () => ({}), methods: { add: (_, item = '') => item } });`,
  Jobs: JOBS,
  JobWorker: `${JOBS} const worker = squares.work(() => 1);`,
  ActorContext: ACTORS,
  AlarmContext: ACTORS,
  Simulation: SIMULATION,
  functions: `${ACTORS}
    import { metricsText } from 'hearsay/prometheus';
    import { createAdapter } from 'hearsay/socket.io';
    const pool = { query: async () => ({ rows: [] }) };`,
};

/** The examples of the reference: one program for the methods of each class, and one for each doc comment's. */
function referenceSnippets(): [file: string, code: string][] {
  const examples = readExamples();
  const programs = new Map(examples.map(({ owner }) => [`reference-${owner}.mjs`, PRELUDES[owner] ?? '']));
  for (const { owner, code } of examples) {
    const file = `reference-${owner}.mjs`;
    programs.set(file, `${programs.get(file)}\n{\n${code}}`);
  }
  const inComments = readdirSync(repoPath('docs/reference'))
    .flatMap((name) => snippetsOf(`docs/reference/${name}`))
    // The other blocks of TypeScript are signatures.
    .filter(([file, code]) => (file.endsWith('.mts') ? code.startsWith('import ') : true))
    .filter(([, code]) => !examples.some((example) => example.code === code));
  return [...programs, ...inComments];
}

/** Their snippets run in test/cluster/transcripts.test.ts, and below. */
const RUN_APART = ['docs/warnings.md', 'docs/dns.md'];

test('every snippet of the README, the manual and the reference compiles under strict', () => {
  const recipes = ['docs/recipes.md', 'test/house/recipe-variants.md']
    .flatMap(snippetsOf)
    .filter(([, code]) => !/ from '(?!hearsay|node:)/.test(code));
  const snippets = [...['README.md', ...PAGES].flatMap(snippetsOf), ...recipes, ...referenceSnippets()];
  expect(snippets.length).toBeGreaterThan(40);
  const imported = IMPORTED.map((path) => [basename(path), readText(`examples/${path}`)]);
  const files = Object.fromEntries([...snippets, ...imported, ['context.d.ts', CONTEXT]]);
  // JavaScript has no annotations, so a parameter may be implicitly untyped.
  const javaScript = { noImplicitAny: false, allowJs: true, checkJs: true };
  const options = { ...javaScript, module: 'nodenext', target: 'esnext', skipLibCheck: true };
  expect(compile('typescript', options, { ...files, 'package.json': '{ "type": "module" }' })).toBe('');
});

function newFolder(): Folder {
  const folder = new Folder();
  onTestFinished(() => folder.end());
  return folder;
}

test('every snippet of the manual and the reference runs', async () => {
  const folder = newFolder();
  const copy = (path: string, name = basename(path)) => folder.write(name, readText(path));
  folder.write('package.json', '{ "type": "module" }');
  copy('test/house/snippet-world.mjs');
  copy('dist/cjs/worker.cjs', 'hearsay-worker.cjs');
  for (const path of IMPORTED) copy(`examples/${path}`);
  const files = PAGES.filter((page) => !RUN_APART.includes(page))
    .flatMap(snippetsOf)
    .concat(referenceSnippets())
    // test/lab/sim/examples.test.ts runs those that are tests themselves.
    .filter(([, code]) => !code.includes("'node:test'"))
    .map(([file, code]) => {
      folder.write(`${file}.mjs`, transformSync(code, { loader: 'ts', target: 'node20' }).code);
      return `${file}.mjs`;
    });
  expect(files.length).toBeGreaterThan(30);
  // Snippets mostly wait, so two processes share them.
  const run = async (share: string[]) => {
    const program = folder.node(['snippet-world.mjs', ...share]);
    await program.ended();
    expect(program.output.match(/(?<=^ran ).*/gm), program.output).toEqual(share);
  };
  await Promise.all([0, 1].map((half) => run(files.filter((_, i) => i % 2 === half))));
});

test('the snippet of docs/dns.md gets the port of a service from an agent', async () => {
  const folder = newFolder();
  const dns = `127.0.0.1:${await freePort()}`;
  folder.write('web.json', '{ "service": { "name": "web", "port": 8080 } }');
  const addresses = ['--bind', '127.0.0.1:0', '--http', '127.0.0.1:0', '--dns', dns];
  await folder.node([CLI, 'agent', ...addresses, '--config', 'web.json']).until(dns);
  folder.write('resolver.cjs', `require('node:dns').setServers(['${dns}']);`);
  folder.write('ask.mjs', `${snippetsOf('docs/dns.md')[0]?.[1]}console.log(port);`);
  const program = folder.node(['--require', './resolver.cjs', 'ask.mjs']);
  await program.ended();
  expect(program.output).toBe('8080\n');
});

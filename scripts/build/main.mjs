// Builds dist/, which is published on npm: one file per entry point, made by esbuild, and the declarations.
//
//   scripts/run scripts/build/main.mjs [--force]
//
// Every bundle is two folders below the package, so from each of them `import.meta.url` leads to the other files of
// the package with the same relative path.
import { spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, statSync, utimesSync, writeFileSync } from 'node:fs';
import { isBuiltin } from 'node:module';
import { dirname, join, relative } from 'node:path';
import { fileURLToPath } from 'node:url';
import { build } from 'esbuild';
import { newestChange } from '../helpers/newest.mjs';
import { keptConstants } from './constants.mjs';
import { buildDashboard } from './dashboard.mjs';
import { deferredModule, withStaticImports } from './deferred-imports.ts';
import { withoutInternalMembers } from './internal-members.ts';
import { lazyBuiltins } from './lazy-builtins.ts';

const root = fileURLToPath(new URL('../..', import.meta.url));
const dist = join(root, 'dist');
/** The `outDir` of tsconfig.json. */
const declarations = join(root, 'out/declarations');
const stamp = join(dist, '.built');
const { name } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'));

const inputs = ['src', 'scripts/build', 'package.json', 'tsconfig.json'];
const fresh = existsSync(stamp) && inputs.every((path) => newestChange(join(root, path)) <= statSync(stamp).mtimeMs);
if (fresh && !process.argv.includes('--force')) process.exit(0);

const began = new Date();
const tsc = spawnSync(process.execPath, [join(root, 'node_modules/typescript/bin/tsc'), '-p', '.'], {
  cwd: root,
  stdio: 'inherit',
});
if (tsc.status !== 0) process.exit(tsc.status ?? 1);

const esm = { format: 'esm' };
const cjs = {
  format: 'cjs',
  outExtension: { '.js': '.cjs' },
  define: { 'import.meta.url': 'fileUrl' },
  banner: { js: "const fileUrl = require('node:url').pathToFileURL(__filename).href;" },
};
/**
 * Piscina starts its threads from the file worker.js beside its own, and has no option for another. A bundled program
 * copies dist/cjs/worker.cjs alone and under any name (docs/production.md), so the threads must start from that file.
 */
const piscinaInOneFile = {
  name: 'piscina in one file',
  setup(plugin) {
    plugin.onLoad({ filter: /[\\/]piscina[\\/]dist[\\/]index\.js$/ }, ({ path }) => {
      const text = readFileSync(path, 'utf8');
      const contents = text.replace("(0, node_path_1.resolve)(__dirname, 'worker.js')", '__filename');
      if (contents !== text) return { contents, loader: 'js' };
      throw new Error(
        `${path} names the file of its threads in another way than before; change scripts/build/main.mjs`,
      );
    });
  },
};
/**
 * commander and ws are CommonJS and use `require`, which an ES module does not have. So the Node modules that
 * they require are imported for them. The result of `require` is passed on as the default export, which only
 * CommonJS can do unchanged.
 */
const importedBuiltins = {
  name: 'imported builtins',
  setup(plugin) {
    plugin.onResolve({ filter: /./ }, ({ kind, namespace, path }) => {
      if (kind !== 'require-call' || !isBuiltin(path)) return undefined;
      return { path, namespace: namespace === 'required' ? 'imported' : 'required' };
    });
    plugin.onLoad({ filter: /./, namespace: 'required' }, ({ path }) => ({
      contents: `module.exports = require('${path}').default;`,
    }));
    plugin.onLoad({ filter: /./, namespace: 'imported' }, ({ path }) => ({
      contents: `export { default } from '${path}';`,
    }));
  },
};
/**
 * hearsay/sim gives programs a Cluster, and throws errors that they check with `instanceof`. Both classes
 * must be the same as in hearsay, so its bundle imports them from there. The agent uses hearsay like any
 * other program.
 */
const sharedClasses = {
  name: 'shared classes',
  setup(plugin) {
    const shared = ['index', 'cluster/cluster', 'core/util/errors'].map((module) => join(root, `src/${module}.ts`));
    plugin.onResolve({ filter: /\/(index|cluster|errors)\.ts$/ }, ({ path, resolveDir }) =>
      shared.includes(join(resolveDir, path)) ? { path: name, external: true } : undefined,
    );
  },
};
/** The adapter has to extend the class of the program's own Socket.IO. */
const socketIo = { plugins: [sharedClasses], external: ['socket.io-adapter'] };
/**
 * The commands and CommonJS have their own copies of the engine. `isCompact` removes their whitespace, and keeps all
 * names. The library keeps its lines, because a crash prints the source line.
 */
const bundles = [
  {
    ...esm,
    entryPoints: { 'esm/index': 'src/index.ts' },
    splitting: true,
    chunkNames: 'esm/part-[hash]',
    plugins: [lazyBuiltins, deferredModule],
  },
  {
    ...esm,
    entryPoints: {
      'esm/sim': 'src/lab/sim/index.ts',
      'cli/main': 'src/cli/main.ts',
      'agent/run': 'src/agent/run.ts',
      'cli/loadtest-worker': 'src/lab/loadtest/worker.ts',
      'cli/swarm-worker': 'src/cli/swarm-worker.ts',
    },
    splitting: true,
    chunkNames: 'esm/shared-[hash]',
    // The main file of this package loads its other files in a way that no bundler understands.
    alias: { 'jsonc-parser': 'jsonc-parser/lib/esm/main.js' },
    plugins: [importedBuiltins, sharedClasses],
    isCompact: true,
  },
  {
    ...cjs,
    entryPoints: { 'cjs/index': 'src/index.ts', 'cjs/sim': 'src/lab/sim/index.ts' },
    // esbuild can split only ES modules, so the files become CommonJS when they are compacted.
    ...esm,
    splitting: true,
    chunkNames: 'cjs/library',
    isCompact: true,
    compactFormat: 'cjs',
    plugins: [lazyBuiltins],
    rewrite: withStaticImports,
  },
  { ...esm, entryPoints: { 'esm/prometheus': 'src/extensions/metrics/index.ts' } },
  { ...cjs, entryPoints: { 'cjs/prometheus': 'src/extensions/metrics/index.ts' } },
  { ...esm, entryPoints: { 'esm/leaf': 'src/cluster/leaf/index.ts' }, rewrite: withStaticImports },
  { ...cjs, entryPoints: { 'cjs/leaf': 'src/cluster/leaf/index.ts' }, rewrite: withStaticImports, isCompact: true },
  { ...esm, entryPoints: { 'esm/actors': 'src/extensions/actors/index.ts' }, plugins: [sharedClasses] },
  {
    ...cjs,
    entryPoints: { 'cjs/actors': 'src/extensions/actors/index.ts' },
    plugins: [sharedClasses],
    isCompact: true,
  },
  { ...esm, entryPoints: { 'esm/jobs': 'src/extensions/jobs/index.ts' }, plugins: [sharedClasses] },
  { ...cjs, entryPoints: { 'cjs/jobs': 'src/extensions/jobs/index.ts' }, plugins: [sharedClasses], isCompact: true },
  { ...esm, ...socketIo, entryPoints: { 'esm/socket.io': 'src/extensions/socket-io/index.ts' } },
  { ...cjs, ...socketIo, entryPoints: { 'cjs/socket.io': 'src/extensions/socket-io/index.ts' } },
  // Piscina loads this package when a thread should have a lower priority. Our threads have the normal one.
  {
    ...cjs,
    entryPoints: { 'cjs/worker': 'scripts/build/worker.mjs' },
    plugins: [piscinaInOneFile, lazyBuiltins],
    external: ['@napi-rs/nice'],
    isCompact: true,
  },
];
const common = { absWorkingDir: root, outdir: dist, bundle: true, platform: 'node', target: 'node20.17' };
const built = await Promise.all(
  bundles.map(({ plugins = [], rewrite, isCompact, compactFormat, ...bundle }) =>
    build({
      ...common,
      ...bundle,
      plugins: [...plugins, keptConstants(rewrite, isCompact, compactFormat)],
      metafile: true,
      logLevel: 'warning',
    }),
  ),
);

writeFileSync(
  join(dist, 'THIRD-PARTY-LICENSES.txt'),
  licences(
    [...built, await buildDashboard(root, join(dist, 'dashboard'))].flatMap(({ metafile }) =>
      Object.keys(metafile.inputs),
    ),
  ),
);
writeTypes([
  'index.d.ts',
  'lab/sim/index.d.ts',
  'extensions/metrics/index.d.ts',
  'cluster/leaf/index.d.ts',
  'extensions/socket-io/index.d.ts',
  'extensions/actors/index.d.ts',
  'extensions/jobs/index.d.ts',
]);

// A file that this build has not written belongs to a removed module. (Remove them only now, because programs
// may be running from dist/.)
for (const entry of readdirSync(dist, { withFileTypes: true, recursive: true })) {
  const path = join(entry.parentPath, entry.name);
  if (entry.isFile() && statSync(path).mtimeMs < began.getTime() - 1) rmSync(path);
}
writeFileSync(stamp, '');
utimesSync(stamp, began, began); // A source that was saved during the build must count as newer than the result.
console.log(`dist: built in ${((Date.now() - began.getTime()) / 1000).toFixed(1)} s`);

/** The licences of all packages that are part of a bundle. */
function licences(files) {
  const names = files.flatMap((file) => /node_modules\/((?:@[^/]+\/)?[^/]+)/.exec(file)?.[1] ?? []);
  const texts = [...new Set(names)].sort().map((name) => {
    const folder = join(root, 'node_modules', name);
    const { version, license } = JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8'));
    const file = readdirSync(folder).find((entry) => /^licen[cs]e/i.test(entry));
    if (!file) throw new Error(`${name} is bundled and has no licence file`);
    return `${name} ${version} (${license})\n\n${readFileSync(join(folder, file), 'utf8').trim()}\n`;
  });
  return `Files in this folder contain parts of these packages.\n\n${texts.join(`\n${'-'.repeat(80)}\n\n`)}`;
}

/**
 * Copies the declarations as CommonJS, because TypeScript does not let CommonJS programs use the types of an ES
 * module. The ES entry points re-export them. `#private` becomes a normal private property, because programs
 * that are compiled to ES5 cannot read it. Its name is that of the class, so that a subclass can have one too.
 */
function writeTypes(entries) {
  const wanted = new Set(entries);
  for (const file of wanted) {
    const text = withoutInternalMembers(readFileSync(join(declarations, file), 'utf8')).replace(
      /(\bclass (\w+)[^\n]*\n\s*)#private;/g,
      "$1private '#private of $2';",
    );
    const address = /((?:from|import)\s*\(?\s*['"])(\.[^'"]*)\.ts(['"])/g;
    for (const [, , target] of text.matchAll(address)) {
      wanted.add(relative(declarations, join(declarations, dirname(file), `${target}.d.ts`)).replaceAll('\\', '/'));
    }
    // A project made by `tsc --init` loads no types by itself.
    const head = entries.includes(file) ? '/// <reference types="node" />\n' : '';
    write(join(dist, 'cjs/types', file.replace(/\.d\.ts$/, '.d.cts')), head + text.replace(address, '$1$2.cjs$3'));
  }
  for (const file of entries) {
    const up = '../'.repeat(file.split('/').length + 1);
    write(join(dist, 'esm/types', file), `export * from '${up}cjs/types/${file.replace(/\.d\.ts$/, '.cjs')}';\n`);
  }
}

function write(path, text) {
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, text);
}

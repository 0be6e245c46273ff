// `make reference`: writes docs/reference from the published types. With --check it fails when that is
// outdated.
import { execFileSync, spawnSync } from 'node:child_process';
import { copyFileSync, cpSync, existsSync, mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';

const TOOLS = resolve('out/reference');
const PAGES = join(TOOLS, 'pages');
/** The names of the pages, and the declarations of their entry points. */
const ENTRIES = {
  hearsay: 'index',
  sim: 'sim/index',
  leaf: 'cluster/leaf/index',
  prometheus: 'metrics/index',
  actors: 'actors/index',
  'socket.io': 'socket-io/index',
};

mkdirSync(TOOLS, { recursive: true });
copyFileSync('scripts/reference/package.json', join(TOOLS, 'package.json'));
if (!existsSync(join(TOOLS, 'node_modules/typedoc')))
  execFileSync('npm', ['install', '--no-audit', '--no-fund', '--loglevel=error'], { cwd: TOOLS, stdio: 'inherit' });

const entryPoints = Object.entries(ENTRIES).map(([name, types]) => {
  const file = join(TOOLS, `${name}.ts`);
  writeFileSync(file, `export * from '../../dist/esm/types/${types}.js';\n`);
  return file;
});
const compilerOptions = {
  module: 'esnext',
  moduleResolution: 'bundler',
  target: 'esnext',
  skipLibCheck: true,
  strict: true,
  types: ['node'],
};
writeFileSync(join(TOOLS, 'tsconfig.json'), JSON.stringify({ compilerOptions, files: entryPoints }));
const tables = [
  'parameters',
  'interfaceProperties',
  'classProperties',
  'typeAliasProperties',
  'typeDeclaration',
  'propertyMembers',
  'index',
];
const options = {
  name: 'API reference',
  entryPoints,
  out: PAGES,
  plugin: ['typedoc-plugin-markdown'],
  router: 'module',
  readme: 'none',
  logLevel: 'Error',
  disableSources: true,
  excludeInternal: true,
  excludePrivate: true,
  // What Node's own classes contribute.
  externalPattern: ['**/node_modules/**'],
  excludeExternals: true,
  hidePageHeader: true,
  hideBreadcrumbs: true,
  expandObjects: true,
  useCodeBlocks: true,
  // TypeDoc numbers some anchors differently from GitHub: `ClusterMap` collides with `Cluster.map`.
  useHTMLAnchors: true,
  ...Object.fromEntries(tables.map((table) => [`${table}Format`, 'table'])),
  tableColumnSettings: { hideModifiers: true, hideInherited: true, hideOverrides: true },
};
writeFileSync(join(TOOLS, 'typedoc.json'), JSON.stringify(options));
execFileSync(process.execPath, ['node_modules/typedoc/bin/typedoc'], { cwd: TOOLS, stdio: 'inherit' });

if (!process.argv.includes('--check')) {
  rmSync('docs/reference', { recursive: true, force: true });
  cpSync(PAGES, 'docs/reference', { recursive: true });
} else if (spawnSync('diff', ['-rq', PAGES, 'docs/reference'], { stdio: 'inherit' }).status !== 0) {
  console.error('docs/reference is outdated: run `make reference`');
  process.exitCode = 1;
}

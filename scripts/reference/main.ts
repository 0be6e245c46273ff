// `make reference`: writes docs/reference from the published types. It fails on an entry without a
// description, and with --check also when the pages are outdated.
import { execFileSync, spawnSync } from 'node:child_process';
import { copyFileSync, cpSync, existsSync, mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import { bareEntries, tuningDescriptions } from './descriptions.ts';

const TOOLS = resolve('out/reference');
const PAGES = join(TOOLS, 'pages');
/** The name of each page, with the declarations of its entry point and its description. */
const ENTRIES = {
  hearsay: ['index', '`hearsay`: membership, messages, services, shards and replicated maps.'],
  sim: ['sim/index', '`hearsay/sim`: clusters in virtual time, for tests.'],
  leaf: ['cluster/leaf/index', '`hearsay/leaf`: a client without a member list.'],
  prometheus: ['metrics/index', "`hearsay/prometheus`: a node's metrics in the Prometheus text format."],
  actors: ['actors/index', '`hearsay/actors`: typed objects per key, in memory or in a database.'],
  'socket.io': ['socket-io/index', '`hearsay/socket.io`: an adapter for Socket.IO servers in several processes.'],
};

mkdirSync(TOOLS, { recursive: true });
copyFileSync('scripts/reference/package.json', join(TOOLS, 'package.json'));
if (!existsSync(join(TOOLS, 'node_modules/typedoc')))
  execFileSync('npm', ['install', '--no-audit', '--no-fund', '--loglevel=error'], { cwd: TOOLS, stdio: 'inherit' });

const entryPoints = Object.entries(ENTRIES).map(([name, [types, description]]) => {
  const file = join(TOOLS, `${name}.ts`);
  writeFileSync(file, `/**\n * ${description}\n * @module\n */\nexport * from '../../dist/esm/types/${types}.js';\n`);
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
  tsconfig: join(TOOLS, 'tsconfig.json'),
  out: PAGES,
  plugin: ['typedoc-plugin-markdown'],
  router: 'module',
  readme: 'none',
  logLevel: 'Error',
  disableSources: true,
  excludeInternal: true,
  excludePrivate: true,
  excludeProtected: true,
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
const { Application, Comment } = await import(pathToFileURL(join(TOOLS, 'node_modules/typedoc/dist/index.js')).href);
const app = await Application.bootstrapWithPlugins(options);
const project = await app.convert();
if (!project) process.exit(1);
const tuning = tuningDescriptions();
for (const entry of bareEntries(project)) {
  const text = entry.parent?.name === 'EngineConfig' && tuning.get(entry.name);
  if (text) entry.comment = new Comment([{ kind: 'text', text }]);
  else app.logger.error(`${entry.getFullName()} has no description: add a doc comment, or @internal`);
}
await app.generateOutputs(project);
if (app.logger.hasErrors()) process.exit(1);

if (!process.argv.includes('--check')) {
  rmSync('docs/reference', { recursive: true, force: true });
  cpSync(PAGES, 'docs/reference', { recursive: true });
} else if (spawnSync('diff', ['-rq', PAGES, 'docs/reference'], { stdio: 'inherit' }).status !== 0) {
  console.error('docs/reference is outdated: run `make reference`');
  process.exitCode = 1;
}

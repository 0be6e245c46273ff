// Which exports go on which page of the reference.
import { readFileSync } from 'node:fs';
import { SUPPORTING } from './named-types.ts';

export interface Page {
  readonly name: string;
  /** The entry point below src/, without extension. Empty for the page of types that none exports. */
  readonly entry: string;
  readonly description: string;
  /** Selects exports by their source file, and the first match wins. Without it the page has the whole entry point. */
  readonly files?: RegExp;
}

const main = (name: string, files: RegExp, about: string): Page => ({
  name,
  entry: 'index',
  files,
  description: `\`hearsay\`: ${about}.`,
});

export const PAGES: readonly Page[] = [
  main('cluster', /\/cluster\.ts/, 'the class `Cluster`'),
  main('options', /cluster\/options|seeds\/|base\/(config|types)|logger|abort|shutdown/, 'options and tuning'),
  main('members', /\/members\/|\/events\/|nearest|owners|zones|tags|event-buffer/, 'members, events and zones'),
  main('messages', /delivery|combined|requests|topics\.ts/, 'broadcasts, requests and topics'),
  main('services', /^\.\/features\/registry\//, 'service discovery'),
  main('shards', /shards|alarm/, 'shards and singletons'),
  main('maps', /(features|api)\/maps\//, 'replicated maps'),
  main(
    'admin',
    /admin|key|stats|suspicion|calls\/|latency|program-report|topic-counters|warning-log/,
    'diagnostics, statistics and keys',
  ),
  main('layers', /protocol\/layer/, 'protocol plugins'),
  main('transport', /^\.\/core\/transport\/|address/, 'transports, addresses and fault injection'),
  main('errors', /util\/errors/, 'errors and their codes'),
  {
    name: 'leaf',
    entry: 'index',
    files: /\/leaf\//,
    description:
      '`hearsay`: a client without a member list. `hearsay/leaf` exports `Leaf`, most of its types, and `HearsayError`.',
  },
  {
    name: 'trials',
    entry: 'lab/sim/index',
    files: /trial|chaos|check/,
    description: '`hearsay/sim`: randomized trials and the checkers of invariants.',
  },
  {
    name: 'sim',
    entry: 'lab/sim/index',
    files: /./,
    description: '`hearsay/sim`: clusters in virtual time, for tests.',
  },
  {
    name: 'prometheus',
    entry: 'extensions/metrics/index',
    description: "`hearsay/prometheus`: a node's metrics in the Prometheus text format.",
  },
  {
    name: 'actors',
    entry: 'extensions/actors/index',
    description: '`hearsay/actors`: typed objects per key, in memory or in a database.',
  },
  {
    name: 'jobs',
    entry: 'extensions/jobs/index',
    description: '`hearsay/jobs`: a job runs on one of several workers.',
  },
  {
    name: 'socket.io',
    entry: 'extensions/socket-io/index',
    description: '`hearsay/socket.io`: an adapter for Socket.IO servers in several processes.',
  },
  { name: 'types', entry: '', description: 'Types that other pages name, and that the package does not export.' },
];

const BETA: readonly string[] = ['actors', 'jobs', 'layers', 'leaf', 'shards'];

/** The text at the top of a page, and in the index. */
export const summaryOf = ({ name, entry, description }: Page): string =>
  entry ? `${description} Status: ${BETA.includes(name) ? 'beta' : 'stable'}.` : description;

/** The source of a page: re-exports from the declarations in `folder`. */
export function exportsOf(page: Page, folder: string): string {
  if (page.entry) return `export ${exportClause(page)} from '${folder}/${page.entry}.cjs';`;
  const lines = Object.entries(SUPPORTING).map(([file, names]) => `export { ${names} } from '${folder}/${file}.cjs';`);
  return lines.join('\n');
}

/** The export clause of a page. Throws when an export of its entry point belongs on no page. */
function exportClause(page: Page): string {
  if (!page.files) return '*';
  const source = readFileSync(`src/${page.entry}.ts`, 'utf8');
  const statements = [...source.matchAll(/^export (?:type )?\{([^}]*)\} from '(.*)'/gm)];
  if (statements.length !== source.match(/^export /gm)?.length)
    throw new Error(`expected only named re-exports in src/${page.entry}.ts`);
  const names = statements.flatMap(([, list = '', file = '']) => {
    const owner = PAGES.find(({ entry, files }) => entry === page.entry && files?.test(file));
    if (!owner) throw new Error(`${file} is on no page: add it to scripts/reference/pages.ts`);
    return owner === page ? (list.match(/\w+(?=\s*(,|$))/g) ?? []) : [];
  });
  return `{ ${names.join(', ')} }`;
}

// The rules that keep the architecture. They are functions over file names and texts, so test/tidy.test.ts
// can also test them with samples that break them. Each returns a list of complaints, which is empty when all
// is well.

const TRANSPORT_PORTS = [
  'indirect-probes',
  'heartbeat-offload',
  'heartbeat-table',
  'heartbeat-layout',
  'lease-offload',
  'stream-connection',
];

/**
 * The room of a file of src/. This is its folder; kernels/ has several rooms, and each port is a room too, so
 * that others can import it without the rest of its folder.
 */
export function roomOf(path: string): string {
  const parts = path
    .replace(/^src\/((core|features|extensions|lab)\/|agent\/(?=dashboard\/))?/, '')
    .replace(/\.tsx?$/, '')
    .split('/');
  if (parts.length === 1) return 'root';
  if (parts[0] === 'protocol' && (parts[1] === 'layer' || parts[1] === 'built-in')) return 'protocol/port';
  if (parts[0] === 'calls' && parts[1] === 'link-port') return 'calls/port';
  if (parts[0] === 'transport' && TRANSPORT_PORTS.includes(parts[1] as string)) return 'transport/port';
  if (parts[0] === 'wire' && parts[1] === 'constants') return 'wire/constants';
  if (parts[0] !== 'kernels') return parts[0] as string;
  const name = parts[1] as string;
  if (parts.length > 2) return `kernels/${name}/`;
  return name === 'contract' || name === 'layout' ? 'kernels/port' : `kernels/${name}`;
}

interface Allowed {
  readonly rooms: readonly string[];
  /** Modules from outside: node:* or packages. */
  readonly modules: readonly string[];
}

const PORT = ['util', 'wire/constants', 'kernels/port'];
const ENGINE = ['protocol', 'protocol/port'];
const IO_PORTS = ['calls/port', 'transport/port'];
const ALL_KERNELS = [
  ...PORT,
  'kernels/arenas/',
  'kernels/js/',
  'kernels/native/',
  'kernels/native',
  'kernels/abi',
  'kernels/backend',
];

/** Which rooms each room may import. No two rooms import each other. */
const ROOMS: Readonly<Record<string, Allowed>> = {
  util: { rooms: [], modules: [] },
  // Numbers that the protocol fixes. The kernels need them too.
  'wire/constants': { rooms: [], modules: [] },
  'kernels/port': { rooms: ['util', 'wire/constants'], modules: [] },
  'kernels/arenas/': { rooms: PORT, modules: [] },
  'kernels/js/': { rooms: [...PORT, 'kernels/arenas/', 'wire'], modules: [] },
  'kernels/abi': { rooms: PORT, modules: [] },
  'kernels/native': {
    rooms: [...PORT, 'kernels/abi'],
    modules: ['node:fs', 'node:module', 'node:path', 'node:url', 'node:worker_threads'],
  },
  // The twins handle calls that are too small to be worth a call into C++.
  'kernels/native/': { rooms: [...PORT, 'kernels/arenas/', 'kernels/js/', 'kernels/native'], modules: [] },
  'kernels/backend': { rooms: ALL_KERNELS, modules: [] },
  'calls/port': { rooms: ['util'], modules: [] },
  'transport/port': { rooms: ['util'], modules: [] },
  wire: { rooms: ['util', 'wire/constants', 'calls/port'], modules: [] },
  'protocol/port': { rooms: ['util'], modules: [] },
  protocol: { rooms: [...PORT, 'kernels/arenas/', 'wire', 'protocol/port', 'transport/port'], modules: [] },
  // A layer knows only the port of the engine.
  layers: { rooms: ['util', 'wire', 'wire/constants', 'protocol/port'], modules: [] },
  // A node without a list of members. It has its own small engine.
  leaf: { rooms: ['util', 'wire', 'wire/constants', 'layers', ...ENGINE], modules: [] },
  maps: { rooms: [...PORT, 'kernels/arenas/', 'wire'], modules: [] },
  offers: { rooms: ['util', 'wire/constants', 'maps'], modules: [] },
  // It uses offers and knows the cluster only as an interface, so it also runs on simulated clusters.
  registry: {
    rooms: ['util', 'wire/constants', 'offers'],
    modules: ['node:async_hooks', 'node:diagnostics_channel', 'node:dns', 'node:net', 'node:stream'],
  },
  // Requests and replies over links, on the application's thread.
  calls: { rooms: ['util', 'calls/port'], modules: [] },
  // Like the registry, it knows the cluster only as an interface.
  shards: { rooms: ['util', 'calls'], modules: [] },
  // Routes publish() over links, on the application's thread.
  topics: { rooms: ['util', 'calls', 'calls/port'], modules: [] },
  transport: {
    rooms: [...PORT, 'kernels/native', 'transport/port'],
    modules: ['node:dgram', 'node:net', 'node:stream'],
  },
  driver: { rooms: [...PORT, 'wire', ...ENGINE, 'calls', ...IO_PORTS], modules: [] },
  pool: { rooms: [...PORT, 'kernels/backend', 'wire'], modules: ['node:fs', 'node:module', 'node:url', 'piscina'] },
  cluster: {
    rooms: [
      ...ALL_KERNELS,
      'wire',
      ...ENGINE,
      'layers',
      'leaf',
      'maps',
      'offers',
      'registry',
      'calls',
      'shards',
      'topics',
      'driver',
      'transport',
      ...IO_PORTS,
      'pool',
    ],
    modules: ['node:*'],
  },
  // The exports of `hearsay/prometheus`. It imports only types of the cluster, no code.
  metrics: { rooms: ['util', 'protocol', 'cluster'], modules: [] },
  // The exports of `hearsay/actors`, on top of the public shards.
  actors: { rooms: ['util', 'root'], modules: ['node:async_hooks', 'node:buffer'] },
  // The exports of `hearsay/jobs`.
  jobs: { rooms: ['util', 'root', 'offers'], modules: ['node:async_hooks', 'node:buffer', 'node:process'] },
  // The exports of `hearsay/socket.io`. It uses hearsay as any program does.
  'socket-io': { rooms: ['util', 'root'], modules: ['node:crypto', 'socket.io-adapter'] },
  // A simulated node has the Cluster of production, with a simulated clock and network.
  sim: {
    rooms: [...ALL_KERNELS, 'wire', ...ENGINE, 'layers', 'leaf', 'maps', 'driver', ...IO_PORTS, 'cluster'],
    modules: [],
  },
  loadtest: {
    rooms: [...ALL_KERNELS, 'wire', ...ENGINE, 'layers', 'driver', 'transport', 'transport/port', 'sim'],
    modules: ['node:os', 'node:perf_hooks', 'node:timers/promises', 'node:v8', 'node:worker_threads'],
  },
  // The microbenchmarks of `hearsay bench` and `make bench`.
  bench: { rooms: [...ALL_KERNELS, 'wire'], modules: ['node:crypto', 'node:os', 'tinybench'] },
  // It uses hearsay as any program does.
  agent: {
    rooms: ['util', 'wire/constants', 'cluster', 'registry', 'metrics', 'root'],
    modules: ['node:*', 'jsonc-parser', 'ws', 'uWebSockets.js'],
  },
  // Runs in a browser. It knows only the format of the agent's messages.
  dashboard: { rooms: ['agent'], modules: ['preact', 'preact/hooks', '@preact/signals'] },
  cli: {
    rooms: [
      ...PORT,
      'kernels/backend',
      ...ENGINE,
      'bench',
      'loadtest',
      'maps',
      'shards',
      'transport',
      'pool',
      'cluster',
      'sim',
      'agent',
      'root',
    ],
    modules: ['node:*', 'commander', 'nanotar', 'picocolors'],
  },
  root: {
    rooms: [
      ...PORT,
      'kernels/backend',
      'wire',
      ...ENGINE,
      'leaf',
      'maps',
      'registry',
      'calls',
      'shards',
      'transport',
      'cluster',
    ],
    modules: [],
  },
};

/** Files that may import something which the rest of their room may not. */
const EXCEPTIONS: Readonly<Record<string, readonly string[]>> = {
  'src/core/wire/crypto.ts': ['node:crypto'],
  'src/core/transport/proc-drops.ts': ['node:fs'],
  // It hashes single keys. A call into C++ pays only for many at once.
  'src/features/maps/reconcile/hashes.ts': [
    '../../../core/kernels/js/fingerprint.ts',
    '../../../core/kernels/js/map-records.ts',
  ],
  'src/features/maps/reconcile/codec.ts': [
    '../../../core/kernels/js/fingerprint.ts',
    '../../../core/kernels/js/map-records.ts',
  ],
  'src/features/maps/store/snapshot.ts': ['../../../core/kernels/js/hash64.ts'],
  'src/features/maps/replication/exchange/packing.ts': ['node:zlib'],
  // Jobs carry headers and thrown errors as shards do. Those files have only pure functions.
  'src/extensions/jobs/wire.ts': ['../../features/shards/messages.ts'],
  'src/extensions/jobs/run.ts': ['../../features/shards/remote-error.ts'],
  'src/extensions/jobs/remote-worker.ts': ['../../features/shards/remote-error.ts'],
  // Shows which profile its Cluster chooses.
  'src/agent/settings/show.ts': ['../../core/protocol/base/tuning.ts'],
  // Sends datagrams to a unix socket. Node cannot do this.
  'src/agent/system/systemd.ts': ['../../core/kernels/native.ts'],
};

/** All modules that a file imports or re-exports, also dynamically, and also for types only. */
export function importsOf(text: string): string[] {
  const code = withoutComments(text);
  const found: string[] = [];
  for (const pattern of [
    /\b(?:import|export)\s[^'";]*?\sfrom\s*['"]([^'"]+)['"]/g,
    /^\s*import\s*['"]([^'"]+)['"]/gm,
    /\bimport\s*\(\s*['"]([^'"\n]+)['"]/g,
  ]) {
    for (const match of code.matchAll(pattern)) found.push(match[1] as string);
  }
  return found;
}

/** Complaints about the imports of one file of src/. */
export function importComplaints(path: string, text: string): string[] {
  const room = roomOf(path);
  const allowed = ROOMS[room];
  if (!allowed) return [`${path}: room "${room}" is not in the table of test/house/rules.ts`];
  const complaints: string[] = [];
  for (const specifier of importsOf(text)) {
    if (EXCEPTIONS[path]?.includes(specifier)) continue;
    if (specifier.startsWith('.')) {
      const target = roomOf(resolvePath(path, specifier));
      if (target !== room && !allowed.rooms.includes(target)) {
        complaints.push(`${path}: ${room} must not import ${target} (${specifier})`);
      }
      if (!/\.tsx?$/.test(specifier)) complaints.push(`${path}: relative import without .ts (${specifier})`);
    } else if (
      !allowed.modules.some((name) => name === specifier || (name === 'node:*' && specifier.startsWith('node:')))
    ) {
      complaints.push(`${path}: ${room} must not import ${specifier}`);
    }
  }
  return complaints;
}

interface BannedWord {
  readonly where: RegExp;
  readonly except?: readonly string[];
  readonly word: RegExp;
  readonly why: string;
  /** The word is forbidden in comments too. */
  readonly inComments?: boolean;
}

const PURE =
  /^src\/(core|features|lab)\/(util|protocol|layers|leaf|maps|calls|shards|driver|sim|wire|kernels\/js|kernels\/arenas)\/|^src\/core\/kernels\/(contract|layout)\.ts|^test\/trials\//;
const KERNELS = /^native\/kernels\//;

const BANNED: readonly BannedWord[] = [
  { where: PURE, word: /\bDate\b/, why: 'time is an argument' },
  { where: PURE, word: /\bperformance\./, why: 'time is an argument' },
  { where: PURE, word: /\bMath\.random\b/, why: 'randomness is seeded' },
  {
    where: PURE,
    word: /\b(setTimeout|setInterval|setImmediate|queueMicrotask)\b/,
    why: 'outputs are polled, nothing is scheduled',
  },
  { where: PURE, word: /\bprocess\./, why: 'it knows no process' },
  // bytes.ts converts with Buffer, and returns only plain arrays.
  { where: PURE, word: /\bBuffer\b/, except: ['src/core/util/bytes.ts'], why: 'its slice() does not copy' },
  {
    where: /^(test|bench|examples|scripts)\//,
    word: /dist\/(kernels|protocol|util|wire|maps|driver|transport|loadtest|pool|cluster|sim)\//,
    why: 'dist/ has only what npm publishes; import single modules from src/',
  },
  { where: /^src\//, word: /\bconsole\./, except: ['src/cli/'], why: 'a library is silent' },
  {
    where: /^(src|test|bench|examples|scripts|native)\//,
    word: /@ts-(ignore|nocheck|expect-error)/,
    inComments: true,
    why: 'the compiler is right',
  },
  {
    where: /^(src|test|bench|examples|scripts|native)\//,
    word: /\b(TODO|FIXME|XXX|HACK)\b/,
    inComments: true,
    why: 'do it, or write an issue',
  },
  { where: /^test\//, word: /\b(test|it|describe)\.todo\b/, why: 'every test runs' },
  {
    where: /^scripts\//,
    word: /['"`][./]*\bbench\/[\w/-]+\.(mjs|ts)['"`]/,
    why: 'bench/ uses scripts/, never the reverse',
  },
  { where: KERNELS, word: /napi\.h|node_api\.h|uv\.h/, why: 'kernels are plain C++' },
  {
    where: KERNELS,
    word: /<(chrono|random|thread|mutex|iostream|cmath|math\.h|vector|string|map|unordered_map|functional|memory)>/,
    why: 'no clock, no libm, no allocation',
  },
  {
    where: KERNELS,
    word: /\bnew\b|\bdelete\b(?!;)|\b(malloc|calloc|realloc)\s*\(/,
    why: 'nothing allocates once attached',
  },
  { where: KERNELS, word: /\bthrow\b|\btry\s*\{/, why: 'exceptions are off' },
  { where: /^native\/io\//, word: /napi\.h|node_api\.h/, why: 'only native/binding knows JavaScript' },
  {
    where: /^native\/(?!test\/)/,
    word: /^\s*static\s+(?!constexpr|inline|const\b)\w[\w:<>*& ]*\s\w+\s*(=|;|\{)/m,
    why: 'worker threads load the addon many times: no statics',
  },
];

/** Words that a file must not contain. */
export function wordComplaints(path: string, text: string): string[] {
  const code = withoutComments(text);
  const complaints: string[] = [];
  for (const { where, except, word, why, inComments } of BANNED) {
    if (!where.test(path) || except?.some((prefix) => path.startsWith(prefix))) continue;
    const hit = word.exec(inComments ? text : code);
    if (hit) complaints.push(`${path}: "${hit[0].trim()}" (${why})`);
  }
  return complaints;
}

/** Codes without a row `code | cause | what to do` in the document, and rows without a code. */
export function errorDocComplaints(codes: readonly string[], document: string): string[] {
  const rows = new Map(
    [...document.matchAll(/^\| `(ERR_\w+)` \|(.*)$/gm)].map(([, code = '', rest = '']) => [code, rest.split('|')]),
  );
  const complaints: string[] = [];
  for (const code of codes) {
    const cells = rows.get(code);
    if (cells === undefined) complaints.push(`docs/errors.md lacks ${code}`);
    else {
      for (const [i, column] of ['cause', 'what to do'].entries()) {
        if (!cells[i]?.trim()) complaints.push(`docs/errors.md: ${code} lacks "${column}"`);
      }
    }
  }
  for (const code of rows.keys()) {
    if (!codes.includes(code)) complaints.push(`docs/errors.md explains ${code}, which does not exist`);
  }
  return complaints;
}

/**
 * The text without comments. Line numbers stay the same. It understands strings well enough for code in our
 * format.
 */
export function withoutComments(text: string): string {
  return text.replace(
    /("(?:\\.|[^"\\\n])*"|'(?:\\.|[^'\\\n])*'|`(?:\\.|[^`\\])*`)|\/\*[\s\S]*?\*\/|(?<![:\\])\/\/[^\n]*/g,
    (whole, quoted: string | undefined) => quoted ?? whole.replace(/[^\n]/g, ''),
  );
}

/** `../util/x.ts` seen from `src/core/wire/y.ts` is `src/core/util/x.ts`. */
export function resolvePath(from: string, specifier: string): string {
  const parts = from.split('/').slice(0, -1);
  for (const part of specifier.split('/')) {
    if (part === '..') parts.pop();
    else if (part !== '.') parts.push(part);
  }
  return parts.join('/');
}

interface LockEntry {
  readonly optionalDependencies?: Readonly<Record<string, string>>;
  readonly resolved?: string;
}

/**
 * Complaints about a lock file. npm removes optional packages (one per platform) that it did not install.
 * Then `npm ci` refuses the file, or another platform lacks its binary. The file must also not contain
 * addresses of the registry that wrote it.
 */
export function lockComplaints(lock: { readonly packages: Readonly<Record<string, LockEntry>> }): string[] {
  const complaints: string[] = [];
  for (const [path, entry] of Object.entries(lock.packages)) {
    for (const name of Object.keys(entry.optionalDependencies ?? {})) {
      const here = lock.packages[`${path}/node_modules/${name}`] ?? lock.packages[`node_modules/${name}`];
      if (!here) complaints.push(`package-lock.json lacks ${name}, which ${path} may need on another platform`);
    }
    if (entry.resolved !== undefined) complaints.push(`package-lock.json names the registry of ${path}`);
  }
  return complaints;
}

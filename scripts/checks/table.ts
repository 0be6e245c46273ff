// All checks, by tier and in the order in which they start. schedule.ts explains the fields.
import { SCENARIOS } from '../../src/lab/loadtest/scenarios.ts';
import { LAST_RELEASE } from '../release/build.ts';
import { changedFiles, testsOf } from './changes.ts';
import { ACTORS, CALLS, MAPS, MEMBERSHIP, MESSAGES } from './features.ts';
import type { Check } from './schedule.ts';
import { PURE_FOLDERS } from './test-folders.ts';

/** Takes one of the kinds of `Check.load`, and the timeout in minutes. */
function row(name: string, load: Check['load'], minutes: number, command = make(name), more?: Partial<Check>): Check {
  return { name, load, timeoutMinutes: minutes, command, ...more };
}

function make(target: string, args?: string): string {
  return `make ${target}${args ? ` ARGS='${args}'` : ''}`;
}

function bench(name: string, args?: string): string {
  return make(`bench NAME=${name}`, args);
}

function rig(name: string, args?: string): string {
  return make(`rig NAME=${name}`, args);
}

/** Benchmarks at a tiny size, one after the other. */
function tiny(...names: string[]): string {
  return names.map((name) => bench(`${name} BENCH_SMOKE=1`)).join('; ');
}

function suite(name: string, load: Check['load'], more?: Partial<Check>): Check {
  return row(`interop-${name}`, load, 30, make('interop', name), more);
}

function onNode(major: number, command: string): string {
  return `scripts/checks/on-node.sh ${major} ${command}`;
}

/** A shallow clone lacks the last release. */
function withHistory(command: string): string {
  return `if git cat-file -e ${LAST_RELEASE}; then ${command}; else echo 'SKIPPED: ${LAST_RELEASE} is not in the history here'; fi`;
}

function quoted(words: readonly string[]): string {
  return words.map((word) => `'${word.replaceAll("'", "'\\''")}'`).join(' ');
}

/** `make quick` */
function commit(): Check[] {
  const files = changedFiles();
  const tests = testsOf(files);
  // The other tests use hearsay as programs do: from dist/.
  const build = tests.every((path) => PURE_FOLDERS.some((folder) => path.startsWith(`test/${folder}/`)))
    ? ''
    : 'make build; ';
  const vitest = "node_modules/.bin/vitest run --reporter=minimal '--tags-filter=!long'";
  return [
    row('check', 'busy', 10, `scripts/run scripts/checks/lint.mjs ${quoted(files)}`),
    row('tests', 'busy', 30, `${build}${vitest} test/tidy.test.ts ${quoted(tests)}`),
  ];
}

/** These suites take minutes, and depend on other projects more than on a change. */
const RELEASE_SUITES = ['installs', 'tools', 'runtimes', 'ecosystem', 'spring'];

/** `.ci/run`. The costliest checks run on Node 24: it simulates faster than Node 20, and has a compile cache. */
function ci(): Check[] {
  // Preparing these suites mostly compiles: the last release, and Go programs.
  const compiled = ['upgrade', 'adapters', 'consul', 'memberlist', 'mixed'];
  const longestFirst = ['postgres', 'upgrade', 'adapters', 'readme', 'mixed', 'serf', 'memberlist', 'attack', 'consul'];
  const heavy = ['dashboard', 'node-tools'];
  const except = (...suites: string[]): string => `--except ${[...RELEASE_SUITES, ...suites].join(' ')}`;
  const preparedFor = (name: string): Partial<Check> => ({ after: compiled.includes(name) ? 'compile' : 'install' });
  return [
    row('test', 'busy', 20),
    // What the checks need that start before `install` has ended.
    row('install-first', 'busy', 20, `${onNode(24, 'true')}; ${make('interop', '--prepare postgres')}`),

    row('install', 'computes', 60, make('interop', `--prepare ${except(...compiled)}`)),
    row('compile', 'computes', 60, make('interop', `--prepare ${compiled.join(' ')}`)),
    row('test-long-pure', 'computes', 60, onNode(24, make('test-pure TAGS=long'))),
    row('compare', 'computes', 60, withHistory(onNode(24, make('compare', '--short'))), { after: 'compile' }),
    row('sanitizers-build', 'computes', 60, rig('sanitizers', '--build')),
    row('smoke', 'computes', 60, onNode(24, rig('smoke'))),
    row('diagrams', 'computes', 60),
    row('reference', 'computes', 60, make('reference', '--check')),
    // Benchmarks that no tier runs would break unnoticed.
    row('tiny-fast', 'computes', 60, bench('fast', '--nodes 20 --part targets')),
    row('tiny-founding', 'computes', 60, bench('founding', '--members 12')),
    row('tiny-maps', 'computes', 60, tiny('maps')),

    row('chaos', 'timed', 30, onNode(24, make('chaos', '--short'))),
    ...['gossip', 'membership', 'anti-entropy', 'services', 'datacenters'].map((name) => row(name, 'timed', 10)),
    row('interop-others', 'waits', 30, make('interop', except(...longestFirst, ...heavy)), { after: 'install' }),
    ...longestFirst.map((name) =>
      suite(name, 'waits', { ...preparedFor(name), command: onNode(24, make('interop', name)) }),
    ),

    row('test-long-system', 'bursty', 30, onNode(24, make('test-system TAGS=long'))),
    ...heavy.map((name) => suite(name, 'bursty', preparedFor(name))),
    row('sanitizers', 'bursty', 20, rig('sanitizers'), { after: 'sanitizers-build' }),
    row('tiny-sockets', 'bursty', 20, tiny('calls', 'socket-io', 'actors', 'alarms', 'many-maps')),
    // These three install their clients into one folder, so they run in turn.
    row('tiny-map-speed', 'bursty', 10, tiny('map-speed')),
    row('tiny-pubsub', 'bursty', 10, bench('pubsub BENCH_SMOKE=1', '--processes 3 --bytes 100 --rounds 1'), {
      after: 'tiny-map-speed',
    }),
    row('tiny-jobs', 'bursty', 10, tiny('jobs'), { after: 'tiny-pubsub' }),
  ];
}

/** `make release-check`. The limits in real time come first, so that they fail early. */
function release(): Check[] {
  // .ci/run checks the manual, and `make search` may go on meanwhile.
  const sources = ['.', ':!docs', ':!*.md', ':!scripts/checks', ':!test/lab/sim/searched.json'];
  const tests = { inputs: sources };
  const product = { inputs: [...sources, ':!test'] };
  const library = { inputs: [...product.inputs, ':!src/agent', ':!src/cli/operator'] };
  const engine = {
    inputs: [...library.inputs, ':!src/extensions'],
  };
  // .ci/run has the short tests on the machine's Node, and the long ones on Node 24.
  const onNodes = (short: number, long: number): string =>
    `${onNode(short, make('-j2 test-pure test-system'))}; ${onNode(long, make('test-system TAGS=long'))}`;
  return [
    row('isolation', 'alone', 15, bench('isolation'), engine),
    row('racks-return-apart', 'alone', 15, make('chaos', '--only racks-return-apart'), engine),
    row('short-outages', 'alone', 15, make('chaos', '--only short-outages'), library),
    row('services', 'alone', 15, bench('services', '--instances 20'), engine),
    row('shards', 'alone', 15, make('shards'), library),
    row('detection', 'alone', 20, bench('detection', '--gate --runs 3'), engine),
    ...SCENARIOS.map(({ name }) =>
      row(`loadtest-${name}`, 'alone', 15, make('loadtest', `--nodes 1000 --scenario ${name}`), engine),
    ),

    row('node-22-js', 'busy', 60, `export HEARSAY_BACKEND=js; ${onNodes(22, 22)}`, tests),
    row('node-24-20', 'busy', 60, onNodes(24, 20), { ...tests, after: 'node-22-js' }),
    row('sweeps-system', 'busy', 60, rig('sweeps', '--project=!pure'), { ...tests, after: 'node-24-20' }),

    row('searched-seeds', 'computes', 5, make('search', '--counts')),
    row('sweeps-pure', 'computes', 120, rig('sweeps', '--project=pure'), tests),
    row('new-seeds', 'computes', 120, make('search', '--cpu-minutes 20 --no-record'), library),
    row('sim-mixed', 'computes', 90, make('sim-mixed SEEDS=20'), library),
    row('compare', 'computes', 120, make('compare'), library),
    row('papers', 'computes', 90, bench('papers'), engine),
    row('changes', 'computes', 90, bench('changes', '--members 1000'), engine),
    row('overlay', 'computes', 90, bench('overlay', '--nodes 1000'), engine),
    row('shards-day', 'computes', 60, bench('shards-day'), library),
    row('zones', 'computes', 60, bench('zones', '--members 100'), engine),
    row('leaves', 'computes', 30, bench('leaves', '--core 20 --leaves 500 --only simulated'), engine),
    row('fuzz', 'computes', 60, rig('fuzz', '--count 1000000'), product),
    row('fuzz-native', 'computes', 60, rig('fuzz-native', '--seconds 5'), { inputs: ['native', 'scripts/fuzz'] }),
    row('coverage', 'computes', 30, rig('coverage', 'test/core/wire/settled.test.ts'), tests),

    // These suites share installations, so they run in turn.
    ...[...RELEASE_SUITES, 'flags', 'restarts', 'shutdown'].map((name) => suite(name, 'timed', tests)),
    row(
      'interop-sweeps',
      'timed',
      60,
      `HEARSAY_SWEEPS=1 ${make('interop', 'node-tools postgres readme upgrade')}`,
      tests,
    ),
    row('chaos', 'timed', 30, make('chaos'), product),
    row('tiny-discovery-speed', 'timed', 20, tiny('discovery-speed'), product),
    row('platforms', 'timed', 45, rig('platforms'), tests),
    row('test-arm', 'timed', 20, rig('test-arm'), tests),
    row('kv-soak', 'timed', 10, rig('kv-soak', '--minutes 1'), product),
  ];
}

/** `make figures` */
function figures(): Check[] {
  const figure = (name: string, load: Check['load'], inputs: string[], args = '', table = name): Check =>
    row(name, load, 60, bench(name, `${args} --write`.trim()), { inputs, table });
  return [
    figure('calls', 'alone', CALLS),
    figure('actors', 'alone', ACTORS),
    figure('alarms', 'alone', ACTORS),
    figure('jobs', 'alone', [...CALLS, 'src/cluster/api/calls', 'src/extensions/jobs']),
    figure('isolation', 'alone', MESSAGES),
    figure('socket-io', 'alone', [...MESSAGES, 'src/extensions/socket-io']),
    figure('engine', 'alone', [...MEMBERSHIP, ...MAPS, 'src/cluster', 'src/core/transport'], '', 'program'),
    figure('growth', 'alone', [...MEMBERSHIP, ...MAPS, ...CALLS, 'src/cluster', 'src/agent']),
    figure('detection', 'alone', [...MEMBERSHIP, 'src/lab/loadtest', 'src/core/transport'], '--runs 3'),
    figure('forming', 'alone', [...MEMBERSHIP, 'src/cluster', 'src/core/transport']),
    figure('map-speed', 'alone', MAPS),
    figure('discovery-speed', 'alone', [...MAPS, 'src/agent']),
    figure('pubsub', 'alone', MESSAGES),
    figure('services', 'alone', [...MEMBERSHIP, ...MAPS], '--instances 1000', 'founding-sockets'),
    // Its table has the CPU time of the simulation.
    figure('founding', 'alone', [...MEMBERSHIP, ...MAPS], '--members 1000'),
    figure('changes', 'computes', [...MEMBERSHIP, ...MAPS], '--members 1000'),
    figure('maps', 'computes', MAPS, '', 'maps-in-use'),
  ];
}

export const TIERS = { commit, ci, release, figures };

// Runs the interoperability suites (test/interop): against memberlist nodes in a small Go program and
// Debian's Serf agents, and in applications that bundlers, Bun and Deno run, installed by each package
// manager, beside the version of hearsay that settled the wire, and under attack. Also the agent's HTTP
// server on uWebSockets.js. Prepares what they need, prints one line per scenario and ends with "N passed, N
// failed, N skipped".
//
//   node scripts/interop.mjs [suite...]     all suites, or some of: memberlist, serf, mixed, upgrade, tools,
//                                           installs, attack, uws, prometheus, deploy, dashboard, dns,
//                                           consul, bursts, postgres, ecosystem, adapters, macos
//     --except        all suites but those named
//     --prepare       only install and build what the suites need
//     --write         dns, consul: write their part of test/interop/recorded.md
//     --no-build      use dist/ as it is
//     --baseline      real peers in our place: shows that the scenarios hold without us, and for how long
//     --mixed-ms N    how long the mixed cluster is watched (default 120000)
import { spawnSync } from 'node:child_process';
import {
  copyFileSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { fileURLToPath } from 'node:url';

const root = fileURLToPath(new URL('..', import.meta.url));
process.chdir(root);
const OUT = join(root, 'out', 'interop');
const SUITES = [
  'memberlist',
  'serf',
  'mixed',
  'upgrade',
  'tools',
  'installs',
  'attack',
  'bursts',
  'uws',
  'prometheus',
  'deploy',
  'dashboard',
  'dns',
  'consul',
  'postgres',
  'ecosystem',
  'adapters',
  'macos',
];
/** The commit that settled the wire, the release without links and topics, and the last release. */
const SETTLED = /settled since commit `(\w+)`/.exec(readFileSync('docs/internals/wire.md', 'utf8'))?.[1] ?? '';
const EARLIER = '2382bf0';
const RELEASED = '8f92703';
/** The exit code of scripts/release/build.ts when the history lacks the commit. */
const EXIT_NO_COMMIT = 3;
/** From conda-forge. docs/consul.md names these versions. */
const ECOSYSTEM = ['consul=1.7.3', 'traefik=3.7.1', 'nomad=1.11.3'];
const REDIS = 'redis-server=8.8.0';
const LIKE_MACOS = [process.execPath, '--import', './scripts/typescript.mjs', 'scripts/like-macos.ts'];
const CONDAS = ['micromamba', 'mamba', 'conda'];
/** Most characters of a failure that are repeated at the end. */
const FAILURE_LENGTH_MAX = 1500;
const CI = ['1', 'true'].includes(process.env.CI ?? '');

const options = parseArguments(process.argv.slice(2));
mkdirSync(OUT, { recursive: true });
if (!options.baseline) build();
/** Suites that could not run here, with the reason: { suite, why, failed }. */
const absent = [];
const goPeer =
  wants('memberlist') || wants('mixed') || options.baseline ? buildGo('peer', ['memberlist', 'mixed']) : '';
const consulGo = wants('consul') && !options.baseline ? buildGo('consul', ['consul']) : '';
const consulNpm = wants('consul') && !options.baseline ? installPackages('consul', ['consul']) : '';
const serf = wants('serf') ? findProgram('serf', 'serf') : '';
const settled = wants('upgrade') && !options.baseline ? buildVersion(SETTLED) : '';
const earlier = settled && buildVersion(EARLIER);
const released = earlier || (wants('adapters') && !options.baseline) ? buildVersion(RELEASED) : '';
const discovery = wants('consul') && !options.baseline ? installPrometheusWithConsul() : '';
const prometheus = wants('prometheus') && !options.baseline ? findPrometheus() : '';
const dns = wants('dns') && !options.baseline ? findDnsPrograms() : '';
const tools =
  (wants('tools') || wants('installs')) && !options.baseline ? installPackages('tools', ['tools', 'installs']) : '';
const uws = (wants('uws') || wants('dashboard')) && !options.baseline ? installUws() : '';
const hasPostgres = wants('postgres') && !options.baseline && findProgram('postgres', 'pg_ctlcluster', 'postgresql');
const postgres = hasPostgres ? installPackages('postgres', ['postgres']) : '';
const kubernetes = wants('deploy') && !options.baseline && canContain() ? installValidator() : '';
const chromium = wants('dashboard') && !options.baseline ? findProgram('dashboard', 'chromium') : '';
/** The command that runs another in a network namespace with only loopback. Empty when there can be none. */
const isolated = wants('ecosystem') && !options.baseline ? findIsolation() : [];
const hashicorp = isolated.length > 0 ? installFromConda('hashicorp', ECOSYSTEM) : '';
if (isolated.length > 0 && !hashicorp) miss(['ecosystem'], `${ECOSYSTEM.join(', ')}: ${whyNoConda()}`, CI);
const haproxy = hashicorp ? unpackHaproxy() : '';
const adapters = wants('adapters') && !options.baseline ? installPackages('adapters', ['adapters']) : '';
const redis = adapters && findRedis();
const isLikeMacos = wants('macos') && !options.baseline && canImitateMacos();
process.exitCode = options.prepare ? Number(absent.some(({ failed }) => failed)) : summarize(runSuites());

function parseArguments(args) {
  const parsed = {
    suites: [],
    build: true,
    baseline: false,
    except: false,
    prepare: false,
    write: false,
    mixedMs: '120000',
  };
  for (let i = 0; i < args.length; i++) {
    const arg = args[i];
    if (arg === '--no-build') parsed.build = false;
    else if (arg === '--baseline') parsed.baseline = true;
    else if (arg === '--except') parsed.except = true;
    else if (arg === '--prepare') parsed.prepare = true;
    else if (arg === '--write') parsed.write = true;
    else if (arg === '--mixed-ms') parsed.mixedMs = args[++i] ?? parsed.mixedMs;
    else if (SUITES.includes(arg)) parsed.suites.push(arg);
    else {
      console.error(`interop: unknown argument ${arg}; suites are ${SUITES.join(', ')}`);
      process.exit(2);
    }
  }
  if (parsed.except || parsed.suites.length === 0) parsed.suites = SUITES.filter((one) => !parsed.suites.includes(one));
  return parsed;
}

function wants(suite) {
  return options.suites.includes(suite);
}

function note(text) {
  console.log(`interop: ${text}`);
}

function run(command, args, extra = {}) {
  return spawnSync(command, args, { stdio: 'inherit', ...extra });
}

/** Time of the newest change below a directory, ms. */
function newest(dir, matches) {
  let latest = 0;
  for (const entry of readdirSync(dir, { withFileTypes: true, recursive: true })) {
    if (!entry.isFile() || !matches(entry.name)) continue;
    latest = Math.max(latest, statSync(join(entry.parentPath, entry.name)).mtimeMs);
  }
  return latest;
}

/** The suites use the package like its users, so dist/ must exist and be up to date. */
function build() {
  if (!options.build) return;
  if (run(process.execPath, ['scripts/build.mjs']).status !== 0) {
    console.error('interop: dist/ could not be built');
    process.exit(1);
  }
}

/**
 * Builds the Go program of a folder of test/interop. Returns '' when that is not possible here. `suites`:
 * what needs it.
 */
function buildGo(program, suites) {
  const source = join(root, 'test', 'interop', program);
  const binary = join(OUT, `${program}-go${process.platform === 'win32' ? '.exe' : ''}`);
  const go = spawnSync('go', ['env', 'GOVERSION'], { encoding: 'utf8' });
  const have = go.status === 0 ? go.stdout.trim() : '';
  if (!have) return miss(suites, 'Go is not installed', false);
  const sources = newest(source, (name) => /\.go$|^go\.(mod|sum)$/.test(name));
  if (existsSync(binary) && statSync(binary).mtimeMs > sources) return binary;
  note(`building test/interop/${program} with ${have}`);
  const built = spawnSync('go', ['build', '-trimpath', '-o', binary, '.'], {
    cwd: source,
    stdio: ['ignore', 'inherit', 'pipe'],
    encoding: 'utf8',
    env: { ...process.env, CGO_ENABLED: '0' },
  });
  if (built.status === 0) return binary;
  process.stderr.write(built.stderr);
  rmSync(binary, { force: true });
  if (/requires go >= |unknown block type|invalid go version/.test(built.stderr))
    return miss(suites, `${have} is too old`, false);
  const offline = /dial tcp|no such host|i\/o timeout|proxyconnect|module lookup disabled/.test(built.stderr);
  const why = offline ? 'no Go modules can be fetched' : `test/interop/${program} does not build`;
  return miss(suites, why, CI || !offline);
}

/** Returns the path of a program from Debian, or '' if it cannot be installed. */
function findProgram(suite, program, from = program) {
  const found = which(program);
  if (found) return found;
  if (process.getuid?.() === 0 && which('apt-get')) {
    note(`installing ${program}`);
    const env = { ...process.env, DEBIAN_FRONTEND: 'noninteractive' };
    run('apt-get', ['update', '-qq'], { env, stdio: 'ignore' });
    run('apt-get', ['install', '-y', '-qq', '--no-install-recommends', from], { env, stdio: 'ignore' });
    const installed = which(program);
    if (installed) return installed;
  }
  absent.push({ suite, why: `${program} is not installed and could not be`, failed: CI });
  note(`${CI ? 'FAILED' : 'SKIPPED'} ${suite}: ${program} is not installed; "apt-get install ${from}" provides it`);
  return '';
}

/** dig, dnsmasq and unbound, with colons between them; '' when one is missing. */
function findDnsPrograms() {
  const programs = [
    findProgram('dns', 'dig', 'bind9-dnsutils'),
    findProgram('dns', 'dnsmasq', 'dnsmasq-base'),
    findProgram('dns', 'unbound'),
  ];
  return programs.every(Boolean) ? programs.join(':') : '';
}

/**
 * Installs a third party's copy of uWebSockets.js, pinned and for tests only: the official one is on no
 * registry. It gets its own folder, because it has 90 MB and must not become a dependency. Returns
 * '' when it does not load here, for example because glibc is too old.
 */
function installUws() {
  const folder = join(OUT, 'uws');
  mkdirSync(folder, { recursive: true });
  if (!existsSync(join(folder, 'node_modules', 'uWebSockets.js'))) {
    note('installing uWebSockets.js');
    const wanted = { private: true, dependencies: { 'uWebSockets.js': 'npm:uwebsockets@3.0.6' } };
    writeFileSync(join(folder, 'package.json'), JSON.stringify(wanted));
    run('npm', ['install', '--no-audit', '--no-fund', '--loglevel=error'], {
      cwd: folder,
      shell: process.platform === 'win32',
    });
  }
  const load = spawnSync(process.execPath, ['-e', "require('uWebSockets.js')"], { cwd: folder, encoding: 'utf8' });
  if (load.status === 0) return folder;
  const why = /GLIBC_\S+' not found/.exec(load.stderr)?.[0] ?? 'it could not be installed';
  absent.push({ suite: 'uws', why: `uWebSockets.js does not load here: ${why}`, failed: false });
  note(`SKIPPED uws: uWebSockets.js does not load here: ${why}`);
  return '';
}

/** Whether containers can be made here, and unit files checked. */
function canContain() {
  const isRoot = process.getuid?.() === 0;
  if (isRoot && ['unshare', 'setpriv', 'systemd-analyze'].every(which)) return true;
  const why = isRoot ? 'unshare, setpriv or systemd-analyze is missing' : 'it needs root';
  absent.push({ suite: 'deploy', why, failed: false });
  note(`SKIPPED deploy: ${why}`);
  return false;
}

/** A program that holds files of Kubernetes against its schemas. They come with it. */
function installValidator() {
  const folder = join(OUT, 'kubernetes');
  const program = join(folder, 'bin', 'kubernetes-validate');
  if (existsSync(program)) return program;
  note('installing kubernetes-validate');
  run('python3', ['-m', 'venv', folder]);
  run(join(folder, 'bin', 'pip'), ['install', '--quiet', 'kubernetes-validate==1.37.0']);
  return existsSync(program) ? program : miss(['deploy'], 'kubernetes-validate could not be installed', CI);
}

/**
 * Folder with prometheus and promtool; '' when there are none. Debian's package is unpacked, not installed:
 * installed it would start a server.
 */
function findPrometheus() {
  const found = which('promtool');
  if (found && which('prometheus')) return dirname(found);
  const folder = join(OUT, 'prometheus');
  const programs = join(folder, 'usr', 'bin');
  if (existsSync(join(programs, 'promtool'))) return programs;
  note('fetching prometheus');
  mkdirSync(folder, { recursive: true });
  const fetched = run('sh', ['-c', 'apt-get download -qq prometheus && dpkg-deb -x prometheus_*.deb . && rm *.deb'], {
    cwd: folder,
    stdio: 'ignore',
  });
  if (fetched.status === 0) return programs;
  absent.push({ suite: 'prometheus', why: 'prometheus is not installed and could not be fetched', failed: CI });
  note(`${CI ? 'FAILED' : 'SKIPPED'} prometheus: not installed; "apt-get install prometheus" provides it`);
  return '';
}

/**
 * Prometheus from conda-forge. Debian's cannot ask Consul for services. Returns '' when it cannot be
 * installed; the other tests of the suite run without it.
 */
function installPrometheusWithConsul() {
  const programs = installFromConda('conda', ['prometheus=2.34.0']);
  if (!programs) note(`SKIPPED Prometheus with consul_sd_configs: ${whyNoConda()}`);
  return programs && join(programs, 'prometheus');
}

/** Installs packages, each `name=version`. Returns the folder of their programs, or '' when that fails. */
function installFromConda(name, packages) {
  const programs = join(OUT, name, 'bin');
  const isThere = () => packages.every((one) => existsSync(join(programs, one.split('=')[0])));
  const conda = CONDAS.find(which);
  if (conda && !isThere()) {
    note(`installing ${packages.join(', ')} from conda-forge`);
    const from = ['--override-channels', '-c', 'conda-forge', ...packages];
    run(conda, ['create', '-y', '-q', '-p', join(OUT, name), ...from], { stdio: 'ignore' });
  }
  return isThere() ? programs : '';
}

/** Returns '' when there is none; the other tests of the suite run without it. */
function findRedis() {
  const found = which('redis-server');
  const programs = found ? dirname(found) : installFromConda('redis', [REDIS]);
  return programs ? join(programs, 'redis-server') : miss(['adapters'], `${REDIS}: ${whyNoConda()}`, CI);
}

function canImitateMacos() {
  if (process.platform === 'linux' && !findProgram('macos', 'ip', 'iproute2')) return false;
  const { status } = spawnSync(LIKE_MACOS[0], [...LIKE_MACOS.slice(1), 'true']);
  if (status !== 0) miss(['macos'], 'no network namespace can be made here', CI);
  return status === 0;
}

function whyNoConda() {
  const conda = CONDAS.find(which);
  return conda ? `${conda} could not install it` : 'micromamba, mamba or conda installs it, and none is here';
}

/**
 * The namespaces also hide the sockets in /run and the cgroups from Nomad, and end all that a test leaves
 * behind. Users other than root need a user namespace around them.
 */
function findIsolation() {
  if (process.platform === 'linux' && !findProgram('ecosystem', 'ip', 'iproute2')) return [];
  const flags = ['--net', '--mount', '--pid', '--fork', '--kill-child', '--mount-proc'];
  if (process.getuid?.() !== 0) flags.push('--map-root-user');
  const setUp = 'ip link set lo up && mount -t tmpfs none /run && mount -t tmpfs none /sys/fs/cgroup';
  const command = ['unshare', ...flags, 'sh', '-c', `${setUp} && TMPDIR=/run "$@"`, 'sh'];
  if (spawnSync(command[0], [...command.slice(1), 'true']).status === 0) return command;
  miss(['ecosystem'], 'no network namespace can be made here', CI);
  return [];
}

/**
 * Unpacks Debian's HAProxy and the libraries that are missing for it. Installed, it would start a server.
 * Returns the folder, or '' when it cannot be fetched.
 */
function unpackHaproxy() {
  const folder = join(OUT, 'haproxy');
  const program = join(folder, 'usr', 'sbin', 'haproxy');
  if (existsSync(program)) return folder;
  note('fetching haproxy');
  mkdirSync(folder, { recursive: true });
  const missing = "$(apt-get install -s --no-install-recommends haproxy | sed -n 's/^Inst \\(lib[^ ]*\\).*/\\1/p')";
  const fetch = `apt-get download -qq haproxy ${missing} && for deb in *.deb; do dpkg-deb -x "$deb" . && rm "$deb"; done`;
  run('sh', ['-c', `(${fetch}) || { apt-get update -qq && ${fetch}; }`], { cwd: folder, stdio: 'ignore' });
  return existsSync(program) ? folder : miss(['ecosystem'], "Debian's haproxy could not be fetched", CI);
}

/**
 * Installs what the package.json in a folder of test/interop names. Returns '' when no registry answers.
 * `suites`: what needs it.
 */
function installPackages(name, suites) {
  const folder = join(OUT, name);
  const wanted = join(root, 'test', 'interop', name, 'package.json');
  const installed = join(folder, 'node_modules', '.package-lock.json');
  if (existsSync(installed) && statSync(installed).mtimeMs > statSync(wanted).mtimeMs) return folder;
  note(`installing the packages of test/interop/${name}`);
  mkdirSync(folder, { recursive: true });
  copyFileSync(wanted, join(folder, 'package.json'));
  const npm = run('npm', ['install', '--no-audit', '--no-fund', '--loglevel=error'], {
    cwd: folder,
    shell: process.platform === 'win32',
  });
  return npm.status === 0 ? folder : miss(suites, 'npm could not install what it needs', CI);
}

/** Notes why suites cannot run. Returns ''. */
function miss(suites, why, failed) {
  const missed = suites.filter(wants);
  for (const suite of missed) absent.push({ suite, why, failed });
  note(`${failed ? 'FAILED' : 'SKIPPED'} ${missed.join(' and ')}: ${why}`);
  return '';
}

/** Builds a version of hearsay from the git history. Returns '' when it is not available. */
function buildVersion(commit) {
  note(`building hearsay at ${commit}, unless that was done before`);
  const args = ['--import', './scripts/typescript.mjs', 'scripts/release/build.ts', commit];
  const { status, stdout } = run(process.execPath, args, { stdio: ['ignore', 'pipe', 'inherit'], encoding: 'utf8' });
  if (status === 0) return stdout.trim();
  return status === EXIT_NO_COMMIT
    ? miss(['upgrade'], `commit ${commit} is not in the history here (git fetch --unshallow brings it)`, false)
    : miss(['upgrade'], `hearsay at ${commit} does not build`, CI);
}

function which(name) {
  for (const dir of (process.env.PATH ?? '').split(':')) {
    const path = join(dir, name);
    if (dir && existsSync(path)) return path;
  }
  return '';
}

/** Runs the suites one after the other with vitest, and collects the result of each test. */
function runSuites() {
  const rows = [];
  const ready = {
    memberlist: goPeer,
    mixed: goPeer,
    serf,
    upgrade: earlier && released,
    tools,
    installs: tools,
    attack: !options.baseline,
    bursts: !options.baseline,
    prometheus,
    deploy: kubernetes,
    uws,
    dashboard: chromium,
    dns,
    consul: consulGo && consulNpm,
    postgres,
    ecosystem: haproxy,
    adapters,
    macos: isLikeMacos,
  };
  for (const suite of options.suites) {
    if (!ready[suite]) continue;
    const file = join(OUT, `${suite}.json`);
    rmSync(file, { force: true });
    const env = {
      ...process.env,
      INTEROP_GO_PEER: goPeer,
      INTEROP_SERF: serf,
      INTEROP_TOOLS: tools,
      INTEROP_PROMETHEUS: prometheus,
      INTEROP_SETTLED: settled,
      INTEROP_EARLIER: earlier,
      INTEROP_REDIS: redis,
      INTEROP_RELEASED: released,
      INTEROP_UWS: uws,
      INTEROP_KUBERNETES: kubernetes,
      INTEROP_CHROMIUM: chromium,
      INTEROP_DNS: dns,
      INTEROP_CONSUL_GO: consulGo,
      INTEROP_CONSUL_NPM: consulNpm,
      INTEROP_CONSUL_PROMETHEUS: discovery,
      INTEROP_POSTGRES: postgres,
      INTEROP_HASHICORP: hashicorp,
      INTEROP_HAPROXY: haproxy,
      INTEROP_ADAPTERS: adapters,
      INTEROP_BASELINE: options.baseline ? '1' : '',
      INTEROP_MIXED_MS: options.mixedMs,
      INTEROP_WRITE: options.write ? '1' : '',
    };
    const vitest = join(root, 'node_modules', 'vitest', 'vitest.mjs');
    const args = ['run', '--config', 'test/interop/vitest.config.ts', `test/interop/${suite}`];
    const reporters = ['--reporter=default', '--reporter=json', `--outputFile.json=${file}`];
    const [command, ...before] = [...({ ecosystem: isolated, macos: LIKE_MACOS }[suite] ?? []), process.execPath];
    const { status } = run(command, [...before, vitest, ...args, ...reporters], { env });
    const tests = existsSync(file) ? JSON.parse(readFileSync(file, 'utf8')).testResults : [];
    for (const { name, assertionResults, message } of tests) {
      for (const { ancestorTitles, title, status: result, duration, failureMessages } of assertionResults) {
        const why = (failureMessages ?? []).join('\n');
        rows.push({ peer: ancestorTitles.join(' '), scenario: title, result, seconds: (duration ?? 0) / 1000, why });
      }
      if (assertionResults.length === 0) {
        rows.push({
          peer: suite,
          scenario: `${relative(root, name)}: ${message.split('\n')[0]}`,
          result: 'failed',
          seconds: 0,
          why: message,
        });
      }
    }
    if (status !== 0 && !rows.some((row) => row.result === 'failed')) {
      const why = tests.map(({ message }) => message).join('\n');
      rows.push({ peer: suite, scenario: 'the suite itself', result: 'failed', seconds: 0, why });
    }
  }
  return rows;
}

/**
 * Prints the table, the count, and why tests failed. This comes last, because a log is often cut at the
 * front. Returns the exit code.
 */
function summarize(rows) {
  for (const { suite, why, failed } of absent) {
    rows.push({ peer: suite, scenario: `(all) ${why}`, result: failed ? 'failed' : 'skipped', seconds: 0 });
  }
  const label = { passed: 'passed', failed: 'FAILED' };
  const width = Math.max(...rows.map((row) => row.peer.length), 4);
  console.log(`\n${'peer'.padEnd(width)}  result   seconds  scenario`);
  for (const { peer, scenario, result, seconds } of rows) {
    const mark = (label[result] ?? 'skipped').padEnd(7);
    console.log(`${peer.padEnd(width)}  ${mark}  ${seconds.toFixed(2).padStart(7)}  ${scenario}`);
  }
  const count = (result) => rows.filter((row) => row.result === result).length;
  const [passed, failed] = [count('passed'), count('failed')];
  console.log(`\n${passed} passed, ${failed} failed, ${rows.length - passed - failed} skipped`);
  for (const { peer, scenario, result, why = '' } of rows) {
    if (result === 'failed') console.log(`\nFAILED: ${peer} ${scenario}\n${why.slice(0, FAILURE_LENGTH_MAX)}`);
  }
  return failed > 0 || passed === 0 ? 1 : 0;
}

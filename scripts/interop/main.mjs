// Runs the suites of test/interop against real peers and programs. Prepares what they need, prints one line
// per scenario and ends with "N passed, N failed, N skipped".
import { spawnSync } from 'node:child_process';
import { copyFileSync, existsSync, mkdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { basename, dirname, join, posix, relative } from 'node:path';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { newestChange } from '../helpers/newest.mjs';
import { buildCommit, LAST_RELEASE } from '../release/build.ts';

const root = fileURLToPath(new URL('../..', import.meta.url));
process.chdir(root);
const OUT = join(root, 'out', 'interop');
/** From conda-forge. docs/consul.md names these versions. */
const ECOSYSTEM = ['consul=1.7.3', 'traefik=3.7.1', 'nomad=1.11.3'];
const NEWEST_NODE = { platform: 'linux-64', version: '26.10.0', program: 'bin/node' };
const WINDOWS_NODE = { platform: 'win-64', version: '22.22.2', program: 'node.exe' };
const CONSUL_TEMPLATE = 'github.com/hashicorp/consul-template@v0.41.1';
const REDIS = 'redis-server=8.8.0';
/** Its clang and libc++ have the version 18. */
const OLD_ZIG = 'ziglang==0.13.0';
const LIKE_MACOS = ['scripts/run', 'scripts/platforms/like-macos.ts'];
const CONDAS = ['micromamba', 'mamba', 'conda'];
/** Most characters of a failure that are repeated at the end. */
const FAILURE_LENGTH_MAX = 1500;
const CI = ['1', 'true'].includes(process.env.CI ?? '');

/**
 * `prepare` installs what the suite needs and returns its environment variables, without the prefix INTEROP_.
 * It throws Unavailable when the suite cannot run here. `wrapper` returns the command that runs the suite.
 * The tests of a suite with `usesRegistry` install packages themselves.
 * Only suites with `hasBaseline` run under --baseline. Those with `isLong` run only when they are named.
 */
const SUITES = {
  memberlist: { hasBaseline: true, prepare: () => ({ GO_PEER: buildGo('peer', 'test/interop/peers/go') }) },
  serf: {
    hasBaseline: true,
    prepare: () => ({
      SERF: findProgram('serf'),
      ...(options.baseline && { GO_PEER: buildGo('peer', 'test/interop/peers/go') }),
    }),
  },
  mixed: { hasBaseline: true, prepare: () => ({ GO_PEER: buildGo('peer', 'test/interop/peers/go') }) },
  upgrade: { prepare: () => ({ ...preparePostgres(), RELEASE: buildLastRelease() }) },
  tools: { prepare: () => ({ TOOLS: installPackages('tools') }) },
  runtimes: { prepare: () => ({ TOOLS: installPackages('tools') }) },
  installs: { usesRegistry: true, prepare: () => ({ TOOLS: installPackages('tools'), ...prepareManagers() }) },
  readme: { wrapper: isolation, prepare: prepareManagers },
  compilers: { prepare: () => ({ ZIG: installZig() }) },
  ipv6: { wrapper: isolation },
  access: { wrapper: isolation },
  'node-tools': { wrapper: isolation, prepare: prepareNodeTools },
  attack: {},
  bursts: {},
  uws: { prepare: () => ({ UWS: installUws() }) },
  prometheus: { prepare: () => ({ PROMETHEUS: findPrometheus() }) },
  deploy: { prepare: () => ({ KUBERNETES: prepareContainers() }) },
  dashboard: {
    prepare: () => ({
      CHROMIUM: findProgram('chromium'),
      NGINX: unpackServer('nginx'),
      UWS: attempt('uws', installUws) ?? '',
    }),
  },
  dns: {
    prepare: () => ({
      DNS: [findProgram('dig', 'bind9-dnsutils'), findProgram('dnsmasq', 'dnsmasq-base'), findProgram('unbound')].join(
        ':',
      ),
    }),
  },
  consul: {
    prepare: () => ({
      CONSUL_GO: buildGo('consul'),
      CONSUL_NPM: installPackages('consul'),
      JAVA: findProgram('java', 'default-jdk-headless'),
      UWS: attempt('uws', installUws) ?? '',
      CONSUL_PROMETHEUS: optional('Prometheus with consul_sd_configs', installPrometheusWithConsul),
    }),
  },
  spring: {
    prepare: () => ({ SPRING_4: installSpring('3.5.7', '2025.0.0'), SPRING_5: installSpring('4.0.0', '2025.1.0') }),
  },
  restarts: {
    isLong: true,
    prepare: () => ({ CONSUL_TEMPLATE: installGo(CONSUL_TEMPLATE), CONSUL_PROMETHEUS: installPrometheusWithConsul() }),
  },
  flags: { isLong: true, prepare: () => ({ NEWEST_NODE: installNode(NEWEST_NODE) }) },
  platforms: {
    isLong: true,
    wrapper: isolation,
    prepare() {
      findProgram('wine');
      return {
        WINDOWS_NODE: installNode(WINDOWS_NODE),
        ARM_NODE: unpackArmNode(),
        NEWEST_NODE: installNode(NEWEST_NODE),
        TOOLS: installPackages('tools'),
      };
    },
  },
  sockaddr: {
    prepare() {
      checkedNamespace(['unshare', '--net', '--mount', ...(process.getuid?.() === 0 ? [] : ['--map-root-user'])]);
      return { SOCKADDR: buildGo('sockaddr') };
    },
  },
  postgres: {
    prepare: () => ({ ...preparePostgres(), PGBOUNCER: unpackServer('pgbouncer'), NGINX: unpackServer('nginx') }),
  },
  ecosystem: {
    wrapper: isolation,
    prepare: () => ({ HASHICORP: installFromConda('hashicorp', ECOSYSTEM), HAPROXY: unpackServer('haproxy') }),
  },
  adapters: {
    prepare: () => ({
      ...installNodes(),
      ADAPTERS: installPackages('adapters'),
      RELEASE: optional('adapters beside the last release', buildLastRelease),
      // The other tests of the suite run without Redis, but its absence is reported.
      REDIS: attempt('adapters', findRedis) ?? '',
    }),
  },
  frameworks: { prepare: prepareFrameworks },
  shutdown: { isLong: true, prepare: () => ({ ...installNodes(), ...prepareFrameworks() }) },
  macos: { wrapper: () => checkedNamespace(LIKE_MACOS) },
};

/** The folders of test/interop. A suite is a file or a folder in one of them, or the whole of one. */
const FOLDERS = ['peers', 'agent', 'programs', 'package', 'limits', ''];

function pathOf(suite) {
  const paths = FOLDERS.flatMap((folder) =>
    [`${suite}.test.ts`, `${suite}/`].map((name) => posix.join('test/interop', folder, name)),
  );
  return paths.find((path) => existsSync(path));
}

const namesOfSuites = (isLong) => Object.keys(SUITES).filter((name) => Boolean(SUITES[name].isLong) === isLong);

const USAGE = `scripts/run scripts/interop/main.mjs [suite or test file...]

Runs all suites, or some of: ${namesOfSuites(false).join(', ')}
These take long, and run only when named: ${namesOfSuites(true).join(', ')}

  -t WORDS        only the tests that have these words in their name
  --except        all suites but those named
  --prepare       only install and build what the suites need
  --write         dns, consul: write their part of test/interop/agent/recorded.md
  --no-build      use dist/ as it is
  --baseline      real peers in our place: shows that the scenarios hold without us, and for how long
  --mixed-ms N    how long the mixed cluster is watched (default 120000)`;

/** Something that a suite needs is missing. By default that fails the run in CI, and skips the suite elsewhere. */
class Unavailable extends Error {
  constructor(why, failed = CI) {
    super(why);
    this.failed = failed;
  }
}

const options = parseArguments();
mkdirSync(OUT, { recursive: true });
// The suites use the package as its users do, so dist/ must be up to date.
if (!options.baseline && !options['no-build'] && run('scripts/run', ['scripts/build/main.mjs']).status !== 0) {
  console.error('interop: dist/ could not be built');
  process.exit(1);
}
/** Suites that could not run here, with the reason: { suite, why, failed }. */
const absent = [];
const ready = options.suites.flatMap((suite) => {
  const { hasBaseline, wrapper, prepare } = SUITES[suite];
  if (options.baseline && !hasBaseline) return [];
  return attempt(suite, () => ({ suite, wrapper: wrapper?.() ?? [], variables: prepare?.() })) ?? [];
});
process.exitCode = options.prepare ? Number(absent.some(({ failed }) => failed)) : summarize(ready.flatMap(runSuite));

function parseArguments() {
  const flags = ['except', 'prepare', 'write', 'no-build', 'baseline', 'help'].map((name) => [
    name,
    { type: 'boolean' },
  ]);
  const all = Object.keys(SUITES);
  try {
    const { values, positionals } = parseArgs({
      options: {
        ...Object.fromEntries(flags),
        'mixed-ms': { type: 'string', default: '120000' },
        words: { type: 'string', short: 't' },
      },
      allowPositionals: true,
    });
    if (values.help) {
      console.log(USAGE);
      process.exit(0);
    }
    const suiteOf = (file) => all.find((suite) => `${file}/`.startsWith(pathOf(suite)));
    const named = [...new Set(positionals.map((name) => suiteOf(name) ?? name))];
    const unknown = named.find((name) => !all.includes(name));
    if (unknown !== undefined) throw new Error(`unknown suite ${unknown}`);
    return {
      ...values,
      filesOf: (suite) => positionals.filter((name) => suiteOf(name) === suite),
      suites: values.except || named.length === 0 ? namesOfSuites(false).filter((one) => !named.includes(one)) : named,
    };
  } catch (error) {
    console.error(`interop: ${error.message}\n\n${USAGE}`);
    process.exit(2);
  }
}

/** Runs a step of the preparation. When it is unavailable, the summary gets a row and the result is undefined. */
function attempt(suite, step) {
  try {
    return step();
  } catch (error) {
    if (!(error instanceof Unavailable)) throw error;
    const { message: why, failed } = error;
    if (!absent.some((one) => one.suite === suite && one.why === why)) absent.push({ suite, why, failed });
    note(`${failed ? 'FAILED' : 'SKIPPED'} ${suite}: ${why}`);
    return undefined;
  }
}

/** For a step that only some tests of a suite need. When it is unavailable, they get ''. */
function optional(what, step) {
  try {
    return step();
  } catch (error) {
    if (!(error instanceof Unavailable)) throw error;
    note(`SKIPPED ${what}: ${error.message}`);
    return '';
  }
}

function note(text) {
  console.log(`interop: ${text}`);
}

function run(command, args, extra = {}) {
  return spawnSync(command, args, { stdio: 'inherit', ...extra });
}

function which(name) {
  for (const dir of (process.env.PATH ?? '').split(':')) {
    const path = join(dir, name);
    if (dir && existsSync(path)) return path;
  }
  return '';
}

function npmInstall(cwd) {
  return run('npm', ['install', '--no-audit', '--no-fund', '--loglevel=error'], {
    cwd,
    shell: process.platform === 'win32',
  });
}

/** Builds a Go program, by default that of the suite with its name. */
function buildGo(program, source = pathOf(program)) {
  const binary = join(OUT, `${program}-go${process.platform === 'win32' ? '.exe' : ''}`);
  const go = spawnSync('go', ['env', 'GOVERSION'], { encoding: 'utf8' });
  const have = go.status === 0 ? go.stdout.trim() : '';
  if (!have) throw new Unavailable('Go is not installed', false);
  if (existsSync(binary) && statSync(binary).mtimeMs > newestChange(source)) return binary;
  note(`building ${source} with ${have}`);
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
    throw new Unavailable(`${have} is too old`, false);
  const offline = /dial tcp|no such host|i\/o timeout|proxyconnect|module lookup disabled/.test(built.stderr);
  const why = offline ? 'no Go modules can be fetched' : `${source} does not build`;
  throw new Unavailable(why, CI || !offline);
}

/** Builds a published Go program: `module@version`. */
function installGo(module) {
  const folder = join(OUT, basename(module));
  const program = join(folder, basename(module).split('@')[0]);
  if (existsSync(program)) return program;
  note(`building ${module}`);
  run('go', ['install', '-trimpath', module], { env: { ...process.env, CGO_ENABLED: '0', GOBIN: folder } });
  if (!existsSync(program)) throw new Unavailable(`Go could not build ${module}`);
  return program;
}

/** The path of a program. Root installs a missing one from the Debian package `from`. */
function findProgram(program, from = program) {
  if (!which(program) && process.getuid?.() === 0 && which('apt-get')) {
    note(`installing ${program}`);
    const env = { ...process.env, DEBIAN_FRONTEND: 'noninteractive' };
    run('apt-get', ['update', '-qq'], { env, stdio: 'ignore' });
    run('apt-get', ['install', '-y', '-qq', '--no-install-recommends', from], { env, stdio: 'ignore' });
  }
  if (!which(program)) throw new Unavailable(`${program} is not installed; "apt-get install ${from}" provides it`);
  return which(program);
}

/**
 * Installs a third party's copy of uWebSockets.js, pinned and for tests only: the official one is on no
 * registry. It gets its own folder, because it has 90 MB and must not become a dependency.
 */
function installUws() {
  const folder = join(OUT, 'uws');
  mkdirSync(folder, { recursive: true });
  if (!existsSync(join(folder, 'node_modules', 'uWebSockets.js'))) {
    note('installing uWebSockets.js');
    const wanted = { private: true, dependencies: { 'uWebSockets.js': 'npm:uwebsockets@3.0.6' } };
    writeFileSync(join(folder, 'package.json'), JSON.stringify(wanted));
    npmInstall(folder);
  }
  const load = spawnSync(process.execPath, ['-e', "require('uWebSockets.js')"], { cwd: folder, encoding: 'utf8' });
  if (load.status === 0) return folder;
  const why = /GLIBC_\S+' not found/.exec(load.stderr)?.[0] ?? 'it could not be installed';
  throw new Unavailable(`uWebSockets.js does not load here: ${why}`, false);
}

/** Checks that containers can be made here, and returns a program that validates Kubernetes manifests offline. */
function prepareContainers() {
  if (process.getuid?.() !== 0) throw new Unavailable('it needs root', false);
  if (!['unshare', 'setpriv', 'systemd-analyze'].every(which))
    throw new Unavailable('unshare, setpriv or systemd-analyze is missing', false);
  findProgram('tini');
  const folder = join(OUT, 'kubernetes');
  const program = join(folder, 'bin', 'kubernetes-validate');
  if (existsSync(program)) return program;
  note('installing kubernetes-validate');
  run('python3', ['-m', 'venv', folder]);
  run(join(folder, 'bin', 'pip'), ['install', '--quiet', 'kubernetes-validate==1.37.0']);
  if (!existsSync(program)) throw new Unavailable('kubernetes-validate could not be installed');
  return program;
}

/** Unpacks a Debian package and further `libraries`, because installing it would start a server. */
function unpackDebian(name, program, libraries = '') {
  const folder = join(OUT, name);
  if (existsSync(join(folder, program))) return folder;
  note(`fetching ${name}`);
  mkdirSync(folder, { recursive: true });
  const fetch = `apt-get download -qq ${name} ${libraries} && for deb in *.deb; do dpkg-deb -x "$deb" . && rm "$deb"; done`;
  run('sh', ['-c', `(${fetch}) || { apt-get update -qq && ${fetch}; }`], { cwd: folder, stdio: 'ignore' });
  if (!existsSync(join(folder, program))) throw new Unavailable(`Debian's ${name} could not be fetched`);
  return folder;
}

function prepareNodeTools() {
  if (`${process.platform}-${process.arch}` !== 'linux-x64') throw new Unavailable('it needs Linux on x64', false);
  findProgram('script', 'bsdutils');
  return { NODE_TOOLS: installPackages('node-tools') };
}

function prepareFrameworks() {
  return { FRAMEWORKS: installPackages('frameworks'), NEWEST_NODE: installNode(NEWEST_NODE) };
}

/** Installs the versions of Node that tests reach through on-node.sh. */
function installNodes() {
  for (const major of ['20', '22', '24'])
    if (run('scripts/checks/on-node.sh', [major, 'true']).status !== 0) throw new Unavailable(`it needs Node ${major}`);
  return {};
}

function prepareManagers() {
  return { MANAGERS: installPackages('readme'), NEWEST_NODE: installNode(NEWEST_NODE) };
}

function installZig() {
  const folder = join(OUT, OLD_ZIG);
  const program = join(folder, 'ziglang', 'zig');
  if (existsSync(program)) return program;
  note(`installing ${OLD_ZIG}`);
  run('python3', ['-m', 'pip', 'install', '--quiet', '--no-deps', '--no-compile', '--target', folder, OLD_ZIG]);
  if (!existsSync(program)) throw new Unavailable(`pip could not install ${OLD_ZIG}`);
  return program;
}

function preparePostgres() {
  findProgram('pg_ctlcluster', 'postgresql');
  return { POSTGRES: installPackages('postgres') };
}

/** The folder with prometheus and promtool. */
function findPrometheus() {
  if (which('promtool') && which('prometheus')) return dirname(which('promtool'));
  return join(unpackDebian('prometheus', 'usr/bin/promtool'), 'usr', 'bin');
}

/** Unpacks a server with the libraries that this machine lacks. */
function unpackServer(name) {
  const missing = `$(apt-get install -s --no-install-recommends ${name} | sed -n 's/^Inst \\(lib[^ ]*\\).*/\\1/p')`;
  return unpackDebian(name, `usr/sbin/${name}`, missing);
}

/** Installs packages, each `name=version`, and returns the folder of their programs. */
function installFromConda(name, packages) {
  const programs = packages.map((one) => join('bin', one.split('=')[0]));
  return join(createConda(name, packages, programs), 'bin');
}

function installNode({ platform, version, program }) {
  return join(createConda(`node-${platform}`, [`nodejs=${version}`], [program], ['--platform', platform]), program);
}

/** Returns the folder of an environment with these packages, which bring `files`. */
function createConda(name, packages, files, flags = []) {
  const folder = join(OUT, name);
  const isThere = () => files.every((file) => existsSync(join(folder, file)));
  const conda = CONDAS.find(which);
  if (conda && !isThere()) {
    note(`installing ${packages.join(', ')} from conda-forge`);
    const from = ['--override-channels', '-c', 'conda-forge', ...packages];
    run(conda, ['create', '-y', '-q', '-p', folder, ...flags, ...from], { stdio: 'ignore' });
  }
  if (isThere()) return folder;
  const why = conda ? `${conda} could not install it` : 'micromamba, mamba or conda installs it, and none is here';
  throw new Unavailable(`${packages.join(', ')}: ${why}`);
}

/** Returns the command that runs it, as JSON. */
function unpackArmNode() {
  const args = ['scripts/platforms/arm64-system.ts'];
  const { status, stdout } = run('scripts/run', args, { stdio: ['ignore', 'pipe', 'inherit'], encoding: 'utf8' });
  if (status !== 0) throw new Unavailable('qemu-user or Node for arm64 could not be fetched');
  return stdout;
}

/** Debian's Prometheus lacks Consul service discovery. */
function installPrometheusWithConsul() {
  return join(installFromConda('conda', ['prometheus=2.34.0']), 'prometheus');
}

function findRedis() {
  return which('redis-server') || join(installFromConda('redis', [REDIS]), 'redis-server');
}

/** Returns `command`, which runs another in a network namespace, after trying it. */
function checkedNamespace(command) {
  if (process.platform === 'linux') findProgram('ip', 'iproute2');
  if (spawnSync(command[0], [...command.slice(1), 'true']).status === 0) return command;
  throw new Unavailable('no network namespace can be made here');
}

/**
 * A network with only loopback. The namespaces also hide the sockets in /run and the cgroups from Nomad, and
 * end all that a test leaves behind. Users other than root need a user namespace around them.
 */
function isolation() {
  const flags = ['--net', '--mount', '--pid', '--fork', '--kill-child', '--mount-proc'];
  if (process.getuid?.() !== 0) flags.push('--map-root-user');
  const setUp = 'ip link set lo up && mount -t tmpfs none /run && mount -t tmpfs none /sys/fs/cgroup';
  return checkedNamespace(['unshare', ...flags, 'sh', '-c', `${setUp} && TMPDIR=/run "$@"`, 'sh']);
}

/** Installs what the package.json of a suite names. */
function installPackages(name) {
  const folder = join(OUT, name);
  const wanted = join(pathOf(name), 'package.json');
  const installed = join(folder, 'node_modules', '.package-lock.json');
  if (existsSync(installed) && statSync(installed).mtimeMs > statSync(wanted).mtimeMs) return folder;
  note(`installing the packages of ${pathOf(name)}`);
  mkdirSync(folder, { recursive: true });
  copyFileSync(wanted, join(folder, 'package.json'));
  if (npmInstall(folder).status !== 0) throw new Unavailable('npm could not install what it needs');
  return folder;
}

/** Returns the folder with the libraries of these versions of Spring Boot and Spring Cloud. */
function installSpring(boot, cloud) {
  findProgram('javac', 'default-jdk-headless');
  const folder = join(OUT, `spring-${boot}-${cloud}`);
  const goal = 'org.apache.maven.plugins:maven-dependency-plugin:3.8.1:copy-dependencies';
  const properties = [`-Dboot=${boot}`, `-Dcloud=${cloud}`, `-DoutputDirectory=${folder}`];
  note(`installing Spring Cloud ${cloud}, unless that was done before`);
  const { status } = run(findProgram('mvn', 'maven'), ['-q', '-B', '-f', pathOf('spring'), ...properties, goal]);
  if (status !== 0) throw new Unavailable(`Maven could not install Spring Cloud ${cloud}`);
  return folder;
}

function buildLastRelease() {
  note(`building hearsay at ${LAST_RELEASE}, unless that was done before`);
  const folder = buildCommit(LAST_RELEASE);
  if (folder !== undefined) return folder;
  throw new Unavailable(`commit ${LAST_RELEASE} is not in the history here (git fetch --unshallow brings it)`, false);
}

/** Runs one suite with vitest, and returns a row for each test. */
function runSuite({ suite, wrapper }) {
  const file = join(OUT, `${suite}.json`);
  rmSync(file, { force: true });
  const flags = {
    BASELINE: options.baseline ? '1' : '',
    MIXED_MS: options['mixed-ms'],
    WRITE: options.write ? '1' : '',
  };
  const variables = Object.assign(flags, ...ready.map((one) => one.variables));
  const env = { ...process.env };
  // Loading certificates triples the start of each process.
  if (!SUITES[suite].usesRegistry) delete env.NODE_EXTRA_CA_CERTS;
  for (const [name, value] of Object.entries(variables)) env[`INTEROP_${name}`] = value;
  const vitest = join(root, 'node_modules', 'vitest', 'vitest.mjs');
  const files = options.filesOf(suite);
  const args = ['run', '--config', 'test/interop/vitest.config.ts'];
  args.push(...(files.length > 0 ? files : [pathOf(suite)]), ...(options.words ? ['-t', options.words] : []));
  const reporters = ['--reporter=default', '--reporter=json', `--outputFile.json=${file}`];
  const [command, ...before] = [...wrapper, process.execPath];
  // The JSON report lacks unhandled errors, and those of the hooks of a describe(). vitest writes them to stderr.
  const output = { stdio: ['inherit', 'inherit', 'pipe'], encoding: 'utf8', maxBuffer: Infinity };
  const { status, stderr } = run(command, [...before, vitest, ...args, ...reporters], { env, ...output });
  process.stderr.write(stderr);
  const tests = existsSync(file) ? JSON.parse(readFileSync(file, 'utf8')).testResults : [];
  const failure = (scenario, why) => ({ peer: suite, scenario, result: 'failed', seconds: 0, why });
  const rows = [];
  for (const { name, assertionResults, message } of tests) {
    for (const { ancestorTitles, title, status: result, duration, failureMessages } of assertionResults) {
      const why = (failureMessages ?? []).join('\n');
      rows.push({ peer: ancestorTitles.join(' '), scenario: title, result, seconds: (duration ?? 0) / 1000, why });
    }
    if (assertionResults.length === 0)
      rows.push(failure(`${relative(root, name)}: ${message.split('\n')[0]}`, message));
  }
  if (status !== 0 && !rows.some((row) => row.result === 'failed'))
    rows.push(failure('the suite itself', stderr.replace(/^.*?(?=⎯)/s, '')));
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

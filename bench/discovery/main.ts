// `make bench NAME=discovery-speed`: the agent beside Consul, and registry.fetch beside fetch. Exits with 1 when a limit is missed.
// Linux only: it runs in network and PID namespaces of its own, so the programs take their usual ports and end with it.
import { execFileSync, fork, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { Command, Option } from 'commander';
import { methodLine } from '../../scripts/docs/markers.mjs';
import { children } from '../servers.ts';
import { sized } from '../size.ts';
import { writeByRows } from '../split-table.ts';
import { median } from '../statistics.ts';
import { INSTANCES, range } from './instances.ts';
import { ROWS } from './rows.ts';
import { consul, hearsay, Side } from './sides.ts';

const ROOT = fileURLToPath(new URL('../..', import.meta.url));
/** scripts/interop/main.mjs installs it from conda-forge. */
const CONSUL = `${ROOT}out/interop/hashicorp/bin/consul`;
const ROUNDS = sized(3, 1);
const REST_MS = sized(1000, 50);
const FETCH_RATIO_MAX = 1.25;
/** A lost UDP packet would otherwise make the run wait forever. */
const RUN_MS_MAX = 600_000;
/** The rows of docs/performance.md. They include the two in which Consul leads the most. */
const MAIN_ROWS = [
  'DNS A, 20 instances: CPU, µs',
  '`health/service`, 1,000 instances: CPU, µs',
  'a change reaches one blocking query: p50, ms',
  'a change reaches 500 blocking queries: p50, ms',
  'a change, with ten watches of other services: CPU, µs',
  'RSS of the agent that served the reads, MB',
];

const { only, build, write, inside } = new Command('make bench NAME=discovery-speed')
  .addOption(new Option('--only <pattern>', 'run the rows whose title matches').conflicts('write'))
  .option('--build <folder>', 'measure the dist/ of another checkout', (folder) => resolve(folder), ROOT)
  .option('--write', 'put the result into docs/performance.md and docs/internals/figures.md')
  .addOption(new Option('--inside').hideHelp())
  .parse()
  .opts<{ only?: string; build: string; write?: boolean; inside?: boolean }>();

if (!inside) {
  const flags = ['--net', '--mount', '--pid', '--fork', '--kill-child', '--mount-proc'];
  if (process.getuid?.() !== 0) flags.push('--map-root-user');
  const setUp = 'ip link set lo up && mount -t tmpfs none /run && TMPDIR=/run "$@"';
  const again = [process.execPath, ...process.execArgv, ...process.argv.slice(1), '--inside'];
  const options = { stdio: 'inherit', timeout: RUN_MS_MAX, killSignal: 'SIGKILL' } as const;
  const { status, error } = spawnSync('unshare', [...flags, 'sh', '-c', setUp, 'sh', ...again], options);
  if (error) throw error;
  process.exit(status ?? 1);
}

const isWanted = (title: string): boolean => new RegExp(only ?? '').test(title);
const shown = (value: number): string => value.toLocaleString('en', { maximumSignificantDigits: 2 });
const lines: string[] = [];
const missed: string[] = [];

function print(line: string): void {
  lines.push(line);
  console.log(line);
}

/** Takes each side's figures by round. The first round warms up, unless it is the only one. */
function report(title: string, sides: readonly number[][], ratioMax = Number.POSITIVE_INFINITY): void {
  const [ours = 0, theirs = 0] = sides.map((rounds) => median(rounds.length > 1 ? rounds.slice(1) : rounds));
  const [ourFirst = 0, theirFirst = 0] = sides.map(([first]) => first);
  const cold = sides[0]?.length === 1 ? '' : shown(ourFirst / theirFirst);
  print(`| ${title} | ${[ours, theirs, ours / theirs].map(shown).join(' | ')} | ${cold} |`);
  if (ours > ratioMax * theirs) missed.push(title);
}

async function compareAgents(): Promise<void> {
  const sides = [new Side(hearsay(build)), new Side(consul(CONSUL))];
  for (const side of sides.toReversed()) await side.start();
  const rest = () => Promise.all(sides.map((side) => side.rest(REST_MS)));
  for (const _ of range(sized(5, 0))) await rest();
  for (const { title, measure, limits } of ROWS.filter(({ title }) => isWanted(title))) {
    await rest();
    const results = new Map(sides.map((side) => [side, [] as Record<string, number>[]]));
    // The sides take turns, so that noise hits both alike.
    for (const round of range(sized(1, 0) + ROUNDS))
      for (const side of round % 2 ? sides : sides.toReversed()) results.get(side)?.push(await measure(side));
    const rounds = [...results.values()];
    for (const unit of Object.keys(rounds[0]?.[0] ?? {})) {
      const figures = rounds.map((all) => all.map((one) => one[unit] as number));
      report(`${title}: ${unit}`, figures, limits[unit]);
    }
  }
  const rssOf = (role: 'reader' | 'writer'): number[][] => sides.map((side) => [side.rssMb(side[role])]);
  report('RSS of the agent that served the reads, MB', rssOf('reader'));
  report('RSS of the agent that took the writes, MB', rssOf('writer'));
  for (const child of children) child.kill('SIGKILL');
}

async function compareFetch(title: string): Promise<void> {
  const server = createServer((_, response) => response.end('ok')).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const caller = fork(new URL('fetch.ts', import.meta.url), [build, `${(server.address() as AddressInfo).port}`]);
  children.add(caller.once('exit', (code) => code && process.exit(code)));
  report(title, (await once(caller, 'message'))[0], FETCH_RATIO_MAX);
}

const version = /v([\d.]+)/.exec(execFileSync(CONSUL, ['version'], { encoding: 'utf8' }))?.[1];
print(
  `| ${INSTANCES.toLocaleString('en')} instances | hearsay | Consul ${version} | ratio | cold |\n|---|--:|--:|--:|--:|`,
);
if (ROWS.some(({ title }) => isWanted(title))) await compareAgents();
const fetchTitle = '`registry.fetch`, beside plain `fetch` instead of Consul: CPU of the caller, µs';
if (isWanted(fetchTitle)) await compareFetch(fetchTitle);
print(
  `\nMedians of ${ROUNDS} alternating rounds, after a warm-up. "Cold" is the ratio in a row's first round. ${methodLine('make bench NAME=discovery-speed')}`,
);
console.log(`missed: ${missed.join('; ') || 'nothing'}`);
if (write) writeByRows('discovery-speed', lines, (title) => !MAIN_ROWS.includes(title));
process.exit(sized(Math.min(1, missed.length), 0));

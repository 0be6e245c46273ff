// Failure detection on sockets, beside the simulator and memberlist. Each run is a process of its own.
//
//   make bench NAME=detection ARGS="--nodes 5,100 --runs 3"      --write puts the result into docs/performance.md
//
// Exits with 1 after a false or a missing dead declaration, or when one failure takes a second to be known. --gate
// runs only that claim, at the largest size.
import { execFileSync, spawnSync } from 'node:child_process';
import { resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { methodLine, writeBetween } from '../../scripts/docs/markers.mjs';
import { type LoadTestReport, problemOf } from '../../src/lab/loadtest/report.ts';
import { median } from '../statistics.ts';

/** memberlist runs up to this size. Each of its members needs over a kilobyte for each other one. */
const PEER_NODES_MAX = 1000;
/** The limit for the median p99 of a single failure, ms. */
const SINGLE_MS_MAX = 1000;
const IDLE_NODES = 100;
/** A failed rack in a cluster that leaves the machine CPU to spare. */
const RACK = { nodes: 1000, killed: 100 };
const PEER = resolve('out/bench/memberlist-pool');

type Outcome = Pick<LoadTestReport, 'accused' | 'every' | 'verdicts' | 'verdictsExpected'>;
type PeerReport = Outcome & { readonly idlePackets: number; readonly idleBytes: number };

const { values } = parseArgs({
  options: {
    nodes: { type: 'string', default: '5,100,1000,10000' },
    'js-nodes': { type: 'string', default: '5000' },
    runs: { type: 'string', default: '5' },
    gate: { type: 'boolean' },
    write: { type: 'boolean' },
  },
});

/** A run with a false dead declaration exits with 1, and still has a report. */
function reportOf<T extends Outcome>(program: string, args: readonly (string | number)[]): T {
  const { stdout, stderr } = spawnSync(program, args.map(String), { encoding: 'utf8' });
  if (!stdout) throw new Error(`${program} ${args.join(' ')} gave no report: ${stderr}`);
  const report: T = JSON.parse(stdout);
  console.error(`${args.join(' ')}: p99 ${report.every?.p99 ?? '-'}`);
  return report;
}

function miss(text: string): void {
  console.error(`MISSED: ${text}`);
  process.exitCode = 1;
}

function loadTest(nodes: number, ...args: (string | number)[]): LoadTestReport {
  const flags = ['--nodes', nodes, ...args];
  const report = reportOf<LoadTestReport>(process.execPath, ['dist/cli/main.js', 'loadtest', '--json', '-', ...flags]);
  const problem = problemOf(report);
  if (problem !== undefined) miss(`${flags.join(' ')}: ${problem}`);
  return report;
}

function text(value: number): string {
  return Number.isFinite(value) ? Math.round(value).toLocaleString('en-US') : 'incomplete';
}

function p99Of({ every, verdicts, verdictsExpected }: Outcome): number {
  return every && verdicts >= verdictsExpected ? every.p99 : Number.POSITIVE_INFINITY;
}

/** An overloaded run has a long tail, so its p50 says more about the protocol. */
function peerCell(peer: PeerReport): string {
  const overload = ` (overloaded: p50 ${text(peer.every?.p50 ?? Number.NaN)}, ${peer.accused} live members declared dead)`;
  return text(p99Of(peer)) + (peer.accused > 0 ? overload : '');
}

/** The time depends on where in a heartbeat's interval the failure falls, so each run has its own seed. */
function runsOf(nodes: number, killed: number, backend: string): LoadTestReport[] {
  const flags = ['--kill', killed, '--keys', '--backend', backend];
  const runs = Array.from({ length: Number(values.runs) }, (_, i) => loadTest(nodes, '--seed', i + 1, ...flags));
  const p99 = median(runs.map(p99Of));
  if (killed === 1 && p99 >= SINGLE_MS_MAX) miss(`1 of ${nodes}: p99 ${text(p99)}, expected below ${SINGLE_MS_MAX} ms`);
  return runs;
}

function rowOf(nodes: number, killed: number, peer?: PeerReport, backend = 'native'): string {
  const runs = runsOf(nodes, killed, backend);
  const cells = [
    `${text(killed)} of ${text(nodes)}${backend === 'js' ? ', `--backend js`' : ''}`,
    `${text(median(runs.map(p99Of)))} / ${text(Math.max(...runs.map(p99Of)))}`,
    text(p99Of(loadTest(nodes, '--kill', killed, '--simulate'))),
    peer ? peerCell(peer) : 'not run',
    runs.reduce((sum, { accused }) => sum + accused, 0),
    `${(median(runs.map(({ rssBytes }) => rssBytes)) / 2 ** 30).toFixed(2)} GiB`,
  ];
  return `| ${cells.join(' | ')} |`;
}

function idleLine({ idlePackets, idleBytes }: PeerReport): string {
  const { packets, bytes } = loadTest(IDLE_NODES, '--scenario', 'steady', '--duration', 10).perNode;
  return (
    `When idle, each of ${IDLE_NODES} members sends ${packets.mean.toFixed(1)} packets and ${text(bytes.mean)} bytes of UDP payload per second. ` +
    `With memberlist it is ${idlePackets.toFixed(1)} packets and ${text(idleBytes)} bytes.`
  );
}

const sizes = values.nodes.split(',').map(Number);
const largest = Math.max(...sizes);
if (values.gate) {
  runsOf(largest, 1, 'native');
  process.exit();
}

execFileSync('go', ['build', '-o', PEER, '.'], { cwd: 'bench/drivers/memberlist-pool', stdio: 'inherit' });
const lines = [
  `| killed | hearsay, p99 in ms: median / worst of ${values.runs} runs | simulated | memberlist, LAN preset | live members that hearsay declared dead | memory of all |`,
  '|---|---:|---:|---:|---:|---:|',
];
const idle: string[] = [];
for (const nodes of sizes) {
  const peer = nodes <= PEER_NODES_MAX ? reportOf<PeerReport>(PEER, ['-nodes', nodes]) : undefined;
  lines.push(rowOf(nodes, 1, peer));
  if (peer && nodes === IDLE_NODES) idle.push('', idleLine(peer));
}
if (sizes.includes(RACK.nodes) && largest > RACK.nodes) lines.push(rowOf(RACK.nodes, RACK.killed));
if (largest >= 200) for (const share of [0.01, 0.1]) lines.push(rowOf(largest, Math.round(largest * share)));
const jsNodes = Math.min(largest, Number(values['js-nodes']));
lines.push(rowOf(jsNodes, Math.ceil(jsNodes / 100), undefined, 'js'));
lines.push(...idle, '', methodLine(`make bench NAME=detection ARGS="--nodes ${values.nodes} --runs ${values.runs}"`));
console.log(lines.join('\n'));
if (values.write) writeBetween('docs/performance.md', 'detection', lines);

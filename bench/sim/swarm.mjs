// Many simulated clusters, each drawn from a seed, on both backends: the table of docs/simulation.md.
//
//   node bench/sim/swarm.mjs [--from 1] [--seeds 50000] [--in-turn] [--state out/swarm.json]
//
// Needs `make build`. Each seed runs on native kernels and on the TypeScript versions. Both must keep all
// promises and leave the same trace. With --in-turn a seed runs on one of them only: even seeds on native
// kernels, odd seeds on TypeScript. This tries twice as many seeds in the same time. Every fiftieth seed also
// runs a trial of replicated maps. One process, one processor, hours: `nice` it. The results are written to
// the state file as it goes, and the next run continues there. A new build begins a new row, so that a bug
// can be mended on the way. The exit code is 1 when a seed of this build failed.
import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { setFlagsFromString } from 'node:v8';
import { commit, methodLine } from '../../scripts/markers.mjs';

const { values } = parseArgs({
  options: {
    from: { type: 'string', default: '1' },
    seeds: { type: 'string', default: '50000' },
    'in-turn': { type: 'boolean', default: false },
    state: { type: 'string', default: 'out/swarm.json' },
  },
});
const BACKENDS = ['native', 'js'];
/** The results are saved each time after this many seeds. */
const BATCH = 25;
/** One in this many seeds also runs a trial of replicated maps. */
const MAPS_ONE_IN = 50;

// Failures are expected in these clusters. Nobody reads where their errors were created, and finding this out
// takes time.
Error.stackTraceLimit = 0;
// This process runs for long. With larger compiled functions a trial takes a tenth less.
setFlagsFromString('--max-inlined-bytecode-size=900');
setFlagsFromString('--max-inlined-bytecode-size-cumulative=2500');
const { runMapTrial } = await import('../../modules/sim/trial/map-trial.js');
const { runTrial } = await import('../../modules/sim/trial/trial.js');

const lastSeed = Number(values.from) + Number(values.seeds) - 1;
const rows = existsSync(values.state) ? JSON.parse(readFileSync(values.state, 'utf8')) : [];
const build = commit();
const row = rows.at(-1)?.build === build ? rows.at(-1) : begin();

for (let seed = row.next; seed <= lastSeed; seed++) {
  run(seed, runTrial);
  if (seed % MAPS_ONE_IN === 0) run(seed, runMapTrial);
  row.next = seed + 1;
  if (seed % BATCH === 0 || seed === lastSeed) save();
  // The addon frees what belonged to collected objects in the event loop. Without this line memory would
  // grow.
  await setImmediate();
}
const table = describe();
console.log(table.join('\n'));
process.exitCode = row.failed.length > 0 ? 1 : 0;

/** A row for this build. It continues where the build before it ended. */
function begin() {
  const first = rows.at(-1)?.next ?? Number(values.from);
  const counts = { trials: 0, maps: 0, fast: 0, liar: 0, lies: 0, virtualMs: 0, packets: 0, cpuMs: 0 };
  rows.push({ build, first, next: first, ...counts, failed: [] });
  return rows.at(-1);
}

function run(seed, trial) {
  const isMaps = trial === runMapTrial;
  const digests = new Set();
  for (const backend of values['in-turn'] ? [BACKENDS[(isMaps ? seed / MAPS_ONE_IN : seed) % 2]] : BACKENDS) {
    const began = process.cpuUsage();
    const { details = [], digest, packets, parameters, problem, virtualMs } = trial(seed, { backend });
    const { user, system } = process.cpuUsage(began);
    const kinds = new Set(parameters.faults.map(({ kind }) => kind));
    row.trials++;
    row.maps += isMaps ? 1 : 0;
    row.fast += parameters.profile === 'fast' ? 1 : 0;
    row.liar += kinds.has('liar') || details.some((line) => line.includes(' lies: ')) ? 1 : 0;
    row.lies += kinds.has('lies') ? 1 : 0;
    row.virtualMs += virtualMs;
    row.packets += packets;
    row.cpuMs += (user + system) / 1000;
    digests.add(digest);
    if (problem !== undefined) fail({ seed, isMaps, backend, problem });
  }
  if (digests.size > 1) fail({ seed, isMaps, backend: 'both', problem: `traces differ: ${[...digests].join(', ')}` });
}

function fail(failure) {
  row.failed.push(failure);
  console.log(`seed ${failure.seed}${failure.isMaps ? ' --maps' : ''}, ${failure.backend}: ${failure.problem}`);
  save();
}

function save() {
  mkdirSync(dirname(values.state), { recursive: true });
  writeFileSync(`${values.state}.new`, JSON.stringify(rows, undefined, 1));
  renameSync(`${values.state}.new`, values.state);
}

function describe() {
  const whole = (number) => Math.round(number).toLocaleString('en');
  const line = (cells) => `| ${cells.join(' | ')} |`;
  const cells = ({ build: of, first, next, trials, maps, fast, liar, lies, virtualMs, packets, cpuMs, failed }) => [
    `${whole(first)} to ${whole(next - 1)}`,
    of,
    ...[trials, liar, lies, fast, maps, virtualMs / 3_600_000, packets / 1e6, cpuMs / 60_000].map(whole),
    [...new Set(failed.map(({ seed, isMaps }) => `${seed}${isMaps ? ' (maps)' : ''}`))].join(', ') || 'none',
  ];
  return [
    line(['seeds', 'commit', 'trials', 'a member lies', 'strangers lie', 'profile `fast`', 'of maps', 'virtual hours', 'million packets', 'processor minutes', 'seeds that failed']),
    line(['---', '---', '---:', '---:', '---:', '---:', '---:', '---:', '---:', '---:', '---']),
    ...rows.filter(({ trials }) => trials > 0).map((one) => line(cells(one))),
    '',
    methodLine(`node bench/sim/swarm.mjs${values['in-turn'] ? ' --in-turn' : ''}`),
  ];
}

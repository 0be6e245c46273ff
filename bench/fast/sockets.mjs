// The load test on real sockets, beside the simulator.
//
//   node bench/fast/sockets.mjs [--part rest,scenarios,scale,broadcast,steady,joins,picture]
//                               [--nodes 1000,5000,10000] [--where sockets,simulated]
//                               [--scenario kill-50%,flip-flop,loss-80%-some,paused] [--write]
//
// Needs `make build`. Each row is a separate process: `hearsay loadtest`.
// --write puts the picture into docs/diagrams/. All parts together
// take about two hours, most of it for `steady` (ten minutes per row) and `scale`.
import { spawn } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { declarationPlot, tracePlot } from '../../modules/lab/loadtest/html.js';
import { escapeHtml, HEIGHT, WIDTH } from '../../modules/lab/loadtest/plot.js';
import { commit, methodLine } from '../../scripts/docs/markers.mjs';
import { packetFloorUs } from './packet-floor.mjs';

/** The difficult scenarios, which `scale` runs with every size. */
const SCALE_SCENARIOS = 'kill-50%,flip-flop,loss-80%-some,paused';

const { values } = parseArgs({
  options: {
    part: { type: 'string', default: 'rest,scenarios,scale,broadcast,steady,joins,picture' },
    nodes: { type: 'string', default: '1000,5000,10000' },
    where: { type: 'string', default: 'sockets,simulated' },
    scenario: { type: 'string', default: SCALE_SCENARIOS },
    write: { type: 'boolean', default: false },
  },
});
const root = fileURLToPath(new URL('../..', import.meta.url));
const sizes = values.nodes.split(',').map(Number);
const places = values.where.split(',');
/**
 * Sockets and simulator agree when their medians and maxima differ by less than this, and their verdicts
 * about live nodes are equal.
 */
const TOLERANCE = { ratio: 0.25, ms: 250 };
const SCENARIO_NODES = 1000;
/** The CPU cores of the machine that is to run 10,000 nodes. */
const PROCESSORS = 2;
const PICTURE_NODES = 2000;
const STEADY_SECONDS = 600;

const reports = new Map();

/** Runs a load test on sockets or in simulation, once for all tables that need it. Returns its report. */
function loadTest(options, where = 'sockets') {
  const args = where === 'simulated' ? [...options, '--simulate'] : options;
  if (!reports.has(args.join())) reports.set(args.join(), runIn(root, args));
  return reports.get(args.join());
}

function runIn(cwd, args) {
  return new Promise((resolve, reject) => {
    const began = performance.now();
    const child = spawn(process.execPath, ['dist/cli/main.js', 'loadtest', ...args, '--json', '-'], { cwd, stdio: ['ignore', 'pipe', 'inherit'] });
    let text = '';
    child.stdout.setEncoding('utf8').on('data', (chunk) => {
      text += chunk;
    });
    child.on('close', () => {
      console.log(`loadtest ${args.join(' ')} (${((performance.now() - began) / 1000).toFixed(0)} s)`);
      try {
        resolve(JSON.parse(text));
      } catch {
        reject(new Error(`loadtest ${args.join(' ')} gave no report`));
      }
    });
  });
}

const number = (value, digits = 0) => value.toLocaleString('en-US', { maximumFractionDigits: digits, minimumFractionDigits: digits });
const ms = (value) => (value === undefined ? '' : number(value));
const seconds = (value) => (value === undefined ? 'not in 10 min' : `${number(value / 1000, 1)} s`);
const mib = (bytes) => `${number(bytes / 2 ** 30, 2)} GiB`;
const row = (...cells) => `| ${cells.join(' | ')} |`;
const table = (head, rows) => [row(...head), row(...head.map((_, i) => (i === 0 ? '---' : '---:'))), ...rows.map((cells) => row(...cells))];

async function atRest() {
  const rows = [];
  const least = [];
  const floorUs = await packetFloorUs();
  for (const nodes of sizes) {
    const report = await loadTest(['--nodes', `${nodes}`, '--scenario', 'steady', '--duration', '20']);
    const perSecond = report.perNode.packets.mean * nodes;
    const each = (share) => number((1e6 * share) / perSecond, 1);
    rows.push([
      number(nodes),
      number(report.perNode.packets.mean, 1),
      number(report.perNode.bytes.mean),
      number(perSecond),
      each(report.cpu - report.cpuKernel),
      each(report.cpuKernel),
      `${number(100 * report.cpu)} %`,
      number((PROCESSORS / report.cpu) * nodes),
      mib(report.rssBytes),
    ]);
    least.push(`${number((perSecond * floorUs) / 1e4)} % at ${number(nodes)} members`);
  }
  return [
    ...table(
      ['nodes', 'packets per node and second', 'bytes per node and second', 'packets per second', 'user us per packet', 'kernel us per packet', 'of one processor', 'nodes that fill two', 'memory'],
      rows,
    ),
    '',
    `The least: sending and receiving alone take ${number(floorUs, 1)} us per packet, with 64 packets in each system call and nobody who looks at them (\`bench/fast/packet-floor.mjs\`). Of one processor that is ${least.join(', ')}.`,
  ];
}

const SCENARIO_ARGS = { 'flip-flop': ['--duration', '60'], 'loss-80%-some': ['--duration', '30'] };

async function byScenario() {
  const names = ['kill-1', 'kill-1%', 'kill-10%', 'kill-50%', 'join-storm', 'rolling-restart', 'partition', 'loss-1%', 'loss-5%', 'flip-flop', 'loss-80%-some', 'paused'];
  const rows = [];
  for (const name of names) {
    const args = ['--nodes', `${SCENARIO_NODES}`, '--scenario', name, ...(SCENARIO_ARGS[name] ?? [])];
    const real = await loadTest(args);
    const simulated = await loadTest(args, 'simulated');
    // For scenarios that kill nodes, the times until the verdicts. For others, the duration and the wrong
    // verdicts.
    const pairs =
      name === 'join-storm'
        ? [[real.joinMs, simulated.joinMs]]
        : name.startsWith('kill')
          ? [
              [real.every.p50, simulated.every.p50],
              [real.every.p99, simulated.every.p99],
            ]
          : [];
    const isNear = ([a, b]) => a !== undefined && b !== undefined && Math.abs(a - b) <= Math.max(TOLERANCE.ms, TOLERANCE.ratio * b);
    const agrees = pairs.every(isNear) && (name === 'partition' || real.accused === simulated.accused);
    const of = (report, i) => (pairs[i] ? ms(pairs[i][report === real ? 0 : 1]) : '');
    rows.push([name, of(real, 0), of(simulated, 0), of(real, 1), of(simulated, 1), real.accused, simulated.accused, number(real.perNode.packets.mean, 1), number(simulated.perNode.packets.mean, 1), agrees ? 'yes' : '**no**']);
  }
  return [
    ...table(
      [`${number(SCENARIO_NODES)} nodes`, 'p50 ms', 'simulated', 'p99 ms', 'simulated', 'live nodes declared dead', 'simulated', 'packets per node and second', 'simulated', 'agree'],
      rows,
    ),
    '',
    `They agree when each time is within ${TOLERANCE.ms} ms or ${100 * TOLERANCE.ratio} % of the simulated one, and as many live nodes were declared dead (a partition has each half declare the other dead, and both are whole again after it). \`join-storm\`: ms until all saw all.`,
  ];
}

/**
 * The difficult scenarios with every size. For kills, the times; for others, the wrong verdicts and whether
 * all agreed in the end.
 */
async function byScale() {
  const rows = [];
  for (const nodes of sizes) {
    for (const name of values.scenario.split(',')) {
      for (const where of places) {
        const report = await loadTest(['--nodes', `${nodes}`, '--scenario', name, ...(SCENARIO_ARGS[name] ?? [])], where);
        const isKill = name.startsWith('kill');
        rows.push([
          `${number(nodes)}, ${name}`,
          where,
          ...(isKill && report.every ? [ms(report.every.p50), ms(report.every.p99), ms(report.every.max), `${number(report.verdicts)} of ${number(report.verdictsExpected)}`] : ['', '', '', '']),
          report.accused,
          report.areAllAgreed ? 'yes' : '**no**',
          number(report.perNode.packets.mean, 1),
          where === 'sockets' ? `${number(100 * report.cpu)} %` : '',
          where === 'sockets' ? `${number(report.lateness.mean)} ms` : '',
        ]);
      }
    }
  }
  return table(['nodes, what happens', 'where', 'p50 ms', 'p99', 'longest', 'verdicts', 'live nodes declared dead', 'agree in the end', 'packets per node and second', 'of one processor', 'timers late'], rows);
}

/**
 * How broadcasts reach all others: on sockets, where two processors do the work of all, and in the simulator.
 */
async function broadcasts() {
  const rows = [];
  for (const nodes of sizes) {
    for (const where of places) {
      const report = await loadTest(['--nodes', `${nodes}`, '--scenario', 'broadcast'], where);
      const { expected, delivered, copies, arrivals, known } = report.broadcasts;
      rows.push([
        `${number(nodes)}, ${where}`,
        `${number(delivered)} of ${number(expected)}`,
        number(copies, 3),
        ...[arrivals?.p50, arrivals?.p99, arrivals?.max, known?.p50].map(ms),
        where === 'sockets' ? `${number(report.lateness.mean)} ms` : '',
      ]);
    }
  }
  return table(['nodes', 'deliveries', 'packets for each', 'p50 ms', 'p99', 'longest', 'the sender knows it, p50', 'timers late'], rows);
}

async function steady() {
  const runs = sizes.flatMap((nodes) => [
    [nodes, '0 %', ['--scenario', 'steady']],
    [nodes, '1 %', ['--scenario', 'loss-1%']],
  ]);
  const rows = [];
  for (const [nodes, loss, args] of runs) {
    const report = await loadTest(['--nodes', `${nodes}`, '--duration', `${STEADY_SECONDS}`, ...args]);
    rows.push([
      `${number(nodes)}, ${loss}`,
      report.accused,
      report.suspicions,
      number(report.perNode.packets.mean, 1),
      number(report.perNode.bytes.mean),
      `${number(100 * report.cpu)} %`,
      `${number(report.lateness.mean, 1)} ms`,
    ]);
  }
  return table([`nodes and loss, ${STEADY_SECONDS / 60} minutes`, 'live nodes declared dead', 'suspicions', 'packets per node and second', 'bytes per node and second', 'of one processor', 'timers late'], rows);
}

const joined = ({ joinMs, seen }) => (joinMs === undefined ? `not in 10 min: ${number(seen.min)} to ${number(seen.max)} seen` : seconds(joinMs));

async function joins() {
  const rows = [];
  for (const nodes of sizes) {
    for (const where of places) {
      const report = await loadTest(['--nodes', `${nodes}`, '--scenario', 'join-storm', '--duration', '1'], where);
      const us = (1000 * (report.joinMs ?? report.measuredMs) * report.cpu) / nodes / report.seen.mean;
      rows.push([number(nodes), where, joined(report), ...(where === 'sockets' ? [number(us, 1), `${number(100 * report.cpu)} %`] : ['', ''])]);
    }
  }
  return table(['nodes through one seed', 'where', 'all saw all', 'us of processor per member that one learned of', 'of one processor'], rows);
}

/** The plots of the report as one picture. */
function reportPicture(report, where) {
  const head = `${number(report.nodes)} nodes on one machine, ${report.scenario}`;
  const place = (svg, top) => svg.replace('<svg ', `<svg x="0" y="${top}" width="${WIDTH}" height="${HEIGHT}" `);
  return `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${WIDTH} ${2 * HEIGHT + 70}" font-family="system-ui, sans-serif">
<style>text { fill: #6b7686; font-size: 12px; } .head { fill: #1d2430; font-size: 17px; font-weight: 600; } .axis { stroke: #d6dbe3; } path { fill: none; stroke: #2166ac; stroke-width: 2; } path.b { stroke: #d6604d; stroke-dasharray: 5 4; }</style>
<rect width="100%" height="100%" fill="#fff"/>
<text class="head" x="16" y="26">${escapeHtml(head)}</text><text x="16" y="46">${escapeHtml(where)}</text>
${place(declarationPlot(report, WIDTH), 62)}
${place(tracePlot(report, WIDTH), 62 + HEIGHT)}
</svg>
`;
}

/** Draws the plots of one report. */
async function picture() {
  const report = await loadTest(['--nodes', `${PICTURE_NODES}`, '--scenario', 'kill-1%']);
  if (values.write) writeFileSync(`${root}docs/diagrams/loadtest.svg`, reportPicture(report, `${report.where} Commit ${commit()}.`));
  return [];
}

const PARTS = { joins, picture, rest: atRest, scenarios: byScenario, scale: byScale, broadcast: broadcasts, steady };

/** Parts that use the sizes of --nodes. */
const SIZED = ['rest', 'scale', 'steady', 'joins', 'broadcast'];
/** Parts that use --where. */
const LOCATED = ['scale', 'joins', 'broadcast'];

const parts = values.part.split(',');
for (const part of parts) {
  if (part in PARTS) continue;
  console.error(`sockets: --part: expected some of ${Object.keys(PARTS).join(', ')}, got ${part}`);
  process.exit(2);
}
for (const where of places) {
  if (where === 'sockets' || where === 'simulated') continue;
  console.error(`sockets: --where: expected sockets, simulated or both with a comma, got ${where}`);
  process.exit(2);
}
for (const part of parts) {
  const measure = PARTS[part];
  const command = `node bench/fast/sockets.mjs --part ${part}${SIZED.includes(part) ? ` --nodes ${values.nodes}` : ''}${LOCATED.includes(part) ? ` --where ${values.where}` : ''}${part === 'scale' && values.scenario !== SCALE_SCENARIOS ? ` --scenario ${values.scenario}` : ''}`;
  const lines = [...(await measure()), '', methodLine(command)];
  console.log(lines.join('\n'));
}

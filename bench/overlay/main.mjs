// `make bench NAME=overlay`: how broadcasts reach all members, against the limits in GATES
// (docs/internals/broadcast.md, docs/internals/leaves.md).
//
//   scripts/run bench/overlay/main.mjs [--nodes 1000,10000] [--seeds 8] [--engines 1000] [--only full|partial]
//                               [--json FILE]
//
// --only: members that know all others, or those that know only a few. Without it, both.
//
// Needs `make build`. Clusters of up to `--engines` members run whole engines in the simulator, 10,000 of
// which take 6 GB and a minute to start. Larger ones run only the layer that carries broadcasts (light.mjs).
//
// Each run ends in an account: every living member must have got every message once. What a member lacks in
// its list explains a miss only in B6. The sender must count right, too. Exit code 1 when something is
// unexplained, or when a median misses its gate.
import { writeFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { parseArgs } from 'node:util';
import { Worker } from 'node:worker_threads';
import { bundle } from '../bundle.mjs';
import { methodLine } from '../../scripts/docs/markers.mjs';
import { READING } from './run.mjs';

const partialPath = await bundle('overlay/partial-gates.ts', 'overlay-partial');
const { PARTIAL_READING } = await import(partialPath);

const { values } = parseArgs({
  options: {
    nodes: { type: 'string', default: '1000,10000' },
    seeds: { type: 'string', default: '8' },
    engines: { type: 'string', default: '1000' },
    only: { type: 'string' },
    json: { type: 'string' },
  },
});

/** The most that the median may be with 1,000, 10,000 and 100,000 members. Times are in ms. */
const GATES = [
  ['B1', READING.copies, [0, 0, 0]],
  ['B1', READING.hops, [6, 7, 9]],
  ['B2', READING.nearMost, [15, 20, 25]],
  ['B2', READING.nearAll, [25, 50, 70]],
  ['B3', READING.farMost, [250, 300, 350]],
  ['B3', READING.farAll, [400, 550, 700]],
  ['B4', READING.someKilled, [600, 900, 1200]],
  ['B5', READING.halfKilled, [1500, 2500, 3500]],
  ['B6', READING.forgotten, [undefined, 0.8, 0.8]],
  ['B6', READING.probed, [undefined, 0.02, 0.02]],
  ['B7', READING.known, [15, 20, 25]],
  ['B7', READING.knownLoss, [30, 50, 70]],
  // A member that is not yet declared dead gets a second to answer, because it may only be delayed (broadcast-3).
  ['B7', READING.knownKilled, [1100, 1100, 1100]],
  ['', READING.long, [1.1]],
  ['H1', PARTIAL_READING.groups, [1, 1, 1]],
  ['H1', PARTIAL_READING.clustering, [0.4, 0.1, 0.06]],
  ['H1', PARTIAL_READING.path, [5.1, 6.5, 8.2]],
  ['P1', PARTIAL_READING.oneCopies, [0, 0, 0]],
  ['P1', PARTIAL_READING.oneHops, [undefined, 10, 12]],
  ['P2', PARTIAL_READING.anyCopies, [2, 2, 2]],
  ['P2', PARTIAL_READING.anyHops, [undefined, 21, 24]],
  ['P2', PARTIAL_READING.anyAll, [undefined, 700, 950]],
  ['P3', PARTIAL_READING.killed, [undefined, 6, 6]],
  ['P3', PARTIAL_READING.cutOff, []],
  ['P3', PARTIAL_READING.forgotten, [0, 0, 0]],
];
const KINDS = ['full', 'partial'];
/** Most objects live only for some steps. With more room for them, fewer are copied. */
const YOUNG_MB = 256;

const sizes = numbers('nodes');
const [seeds] = numbers('seeds');
const [engines] = numbers('engines');
const kinds = KINDS.filter((kind) => values.only === undefined || values.only === kind);
if (kinds.length === 0) {
  console.error(`overlay: --only: expected ${KINDS.join(' or ')}, got ${values.only}`);
  process.exit(2);
}
const results = kinds.flatMap((kind) => sizes.map((size) => ({
  kind,
  size,
  readings: new Map(),
  account: { expected: 0, delivered: 0, explained: 0, twice: 0, wrongReports: 0 },
})));
// The largest ones first, so that no thread is left alone with one of them in the end.
const jobs = results.flatMap((result) => Array.from({ length: seeds }, (_, i) => ({ result, seed: i + 1 }))).reverse();
await Promise.all(Array.from({ length: availableParallelism() }, work));

let isFine = results.every(({ account }) => unexplained(account) === 0 && account.twice === 0 && account.wrongReports === 0);
const tables = results.map((result) => ({ ...result, lines: tableOf(result) }));
for (const { lines } of tables) console.log(`${lines.join('\n')}\n`);
const method = methodLine(`make bench NAME=overlay ARGS="${process.argv.slice(2).join(' ')}"`);
console.log(method);
if (values.json) {
  const plain = results.map(({ kind, size, readings, account }) => ({ kind, size, account, readings: Object.fromEntries(readings) }));
  writeFileSync(values.json, JSON.stringify(plain, undefined, 2));
}
process.exitCode = isFine ? 0 : 1;

function numbers(name) {
  const list = values[name].split(',').map(Number);
  if (list.every((number) => Number.isInteger(number) && number > 0)) return list;
  console.error(`overlay: --${name}: expected whole numbers from 1 up, got ${values[name]}`);
  process.exit(2);
}

/** Runs one job after the other until none is left. */
async function work() {
  for (let job = jobs.pop(); job; job = jobs.pop()) {
    const { result, seed } = job;
    const partial = result.kind === 'partial' ? partialPath : undefined;
    const { readings, account } = await measure({ count: result.size, seed, engines, partial });
    // A seed counts with the median of its messages.
    for (const [name, list] of readings) result.readings.set(name, [...(result.readings.get(name) ?? []), medianOf(list)]);
    for (const name of Object.keys(account)) result.account[name] += account[name];
    process.stderr.write(`${result.size} members, seed ${seed}, ${result.kind}: ${describe(account)}\n`);
  }
}

function measure(workerData) {
  return new Promise((resolve, reject) => {
    const resourceLimits = { maxYoungGenerationSizeMb: YOUNG_MB, maxOldGenerationSizeMb: 16_384 };
    const worker = new Worker(new URL('run.mjs', import.meta.url), { workerData, resourceLimits });
    worker.on('message', resolve).on('error', reject);
  });
}

function tableOf({ size, readings, account }) {
  const rows = GATES.flatMap(([gate, name, limits]) => {
    const list = readings.get(name);
    if (list === undefined) return [];
    const median = medianOf(list);
    const limit = limits[Math.min(2, Math.max(0, Math.round(Math.log10(size)) - 3))];
    const isMissed = median > limit;
    if (isMissed) isFine = false;
    return `| ${gate} | ${name} | ${isMissed ? `**${short(median)}**` : short(median)} | ${short(Math.max(...list))} | ${limit ?? ''} |`;
  });
  const head = [`| | ${size.toLocaleString('en')} members, ${seeds} seeds | median | worst | at most |`, '|---|---|---:|---:|---:|'];
  return [...head, ...rows, '', `Account: ${describe(account)}.`];
}

function unexplained({ expected, delivered, explained }) {
  return expected - delivered - explained;
}

function describe(account) {
  const { expected, delivered, explained, twice, wrongReports } = account;
  const number = (value) => value.toLocaleString('en');
  return `${number(delivered)} of ${number(expected)} deliveries, ${number(explained)} missing because lists differ, ${unexplained(account)} unexplained, ${twice} twice; ${wrongReports} wrong counts at the sender`;
}

function medianOf(list) {
  return [...list].sort((a, b) => a - b)[list.length >> 1];
}

function short(value) {
  if (value === 0 || value >= 10) return value.toFixed(0);
  return value.toFixed(value >= 1 && Number.isInteger(value) ? 0 : 3);
}

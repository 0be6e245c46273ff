// `make bench NAME=leaves`: what leaves cost, and whether they get everything (docs/internals/leaves.md).
//
//   scripts/run bench/leaves/main.mjs [--core 1000] [--leaves 100000] [--only rest,sockets,simulated]
//
// Exit code 1 when a figure is beyond its limit. The large run needs 8 GB and some minutes.
import { parseArgs } from 'node:util';
import { methodLine } from '../../scripts/docs/markers.mjs';
import { measureRest } from './rest.mjs';
import { simulate } from './simulated.mjs';
import { runOnSockets } from './sockets.mjs';

const { values } = parseArgs({
  options: {
    core: { type: 'string', default: '1000' },
    leaves: { type: 'string', default: '100000' },
    only: { type: 'string', default: 'rest,sockets,simulated' },
  },
});
const parts = values.only.split(',');
const beganMs = performance.now();
const log = (line) => console.error(`${((performance.now() - beganMs) / 1000).toFixed(0).padStart(5)} s  ${line}`);
let isFine = true;

if (parts.includes('rest')) {
  const { memoryMb, bytes, sealedBytes } = await measureRest();
  report('a leaf at rest', [
    ['memory above an empty Node process, `hearsay/leaf`', memoryMb, 10, 'MB'],
    ['traffic in both directions, IP and UDP headers included', bytes, 100, 'bytes/s'],
    ['the same with `keys`', sealedBytes, undefined, 'bytes/s'],
  ]);
}
if (parts.includes('sockets')) {
  const run = await runOnSockets({ members: 100, leaves: 2000, log });
  report(titleOf(run), rowsOf(run));
}
if (parts.includes('simulated')) {
  const run = simulate({ members: Number(values.core), leaves: Number(values.leaves), seed: 1, log });
  report(titleOf(run), [
    ...rowsOf(run),
    ['extra copies for each delivery', run.after.extra, 0.3, ''],
    ['the slowest delivery, before half of the core was killed', run.calm.slowestMs / 1000, undefined, 's'],
    ['the slowest delivery in all', run.after.slowestMs / 1000, undefined, 's'],
  ]);
}
process.exitCode = isFine ? 0 : 1;

function titleOf({ members, leaves }) {
  return `${members.toLocaleString('en')} core members, ${leaves.toLocaleString('en')} leaves`;
}

function rowsOf({ attachedMs, againMs, calm, after }) {
  return [
    ['all leaves attached, after their start', attachedMs / 1000, undefined, 's'],
    [`missing of ${calm.expected.toLocaleString('en')} deliveries`, calm.expected - calm.delivered, 0, ''],
    ['half of the core killed: all attached again after', (againMs ?? Number.POSITIVE_INFINITY) / 1000, 10, 's'],
    [
      `missing of ${after.expected.toLocaleString('en')} deliveries, those of that time included`,
      after.expected - after.delivered,
      0,
      '',
    ],
    ['delivered twice', after.twice, 0, ''],
  ];
}

/** Prints a table. */
function report(title, rows) {
  const lines = [`| ${title} | measured | at most |`, '|---|---:|---:|'];
  for (const [name, value, limit, unit] of rows) {
    if (value > limit) isFine = false;
    const text = `${short(value)} ${unit}`.trim();
    lines.push(`| ${name} | ${value > limit ? `**${text}**` : text} | ${limit === undefined ? '' : `${limit} ${unit}`.trim()} |`);
  }
  console.log(`${lines.join('\n')}\n`);
  const command = `make bench NAME=leaves ARGS="--core ${values.core} --leaves ${values.leaves} --only ${values.only}"`;
  console.log(methodLine(command));
}

function short(value) {
  return Number.isInteger(value) || value >= 100 ? value.toFixed(0) : value.toFixed(value < 1 ? 3 : 1);
}

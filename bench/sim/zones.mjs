// What the swarm with zones has tried: the line about it in docs/simulation.md.
//
//   hearsay sim-swarm --zones --from 1 --seeds 200 --json out/zones-1.json
//   node bench/sim/zones.mjs out/zones-*.json
//
// 20,000 seeds take an hour of a processor, so they run in parts. This adds up the results of all parts.
import { readFileSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { methodLine } from '../../scripts/markers.mjs';

const { positionals, values } = parseArgs({ allowPositionals: true, options: { write: { type: 'boolean', default: false } } });
const parts = positionals.map((file) => JSON.parse(readFileSync(file, 'utf8')));
parts.sort((a, b) => a.from - b.from);
let next = 1;
for (const { subject, from, done } of parts) {
  if (subject !== 'zones' || from !== next) throw new Error(`expected results for zones from seed ${next}, got ${subject} from ${from}`);
  next = from + done;
}
const sum = (of) => parts.reduce((total, part) => total + of(part), 0);
const whole = (number) => Math.round(number).toLocaleString('en');
const failed = parts.flatMap(({ problems }) => problems.map(({ seed }) => seed));
const lines = [
  `Seeds 1 to ${whole(next - 1)} with zones: ${whole(sum(({ virtualMs }) => virtualMs) / 3_600_000)} virtual hours, ${whole(sum(({ packets }) => packets) / 1e6)} million packets. ${failed.length === 0 ? 'No seed failed.' : `These seeds failed: ${failed.join(', ')}.`}`,
  '',
  methodLine('hearsay sim-swarm --zones --seeds 20000'),
];
console.log(lines.join('\n'));

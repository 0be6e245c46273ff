// What each kind of change costs, in virtual time.
//
//   make bench NAME=changes ARGS="--members 1000"      --write puts the result into docs/internals/figures.md

import { Command } from 'commander';
import { pageOf } from '../../scripts/docs/figure-pages.ts';
import { originLine, writeBetween } from '../../scripts/docs/markers.mjs';
import { integer } from '../../src/cli/options.ts';
import { type ChangeReport, runChangeTrial } from '../../test/trials/change-trial.ts';

const { members, write } = new Command('make bench NAME=changes')
  .option('--members <count>', 'members', integer(10, 5000), 1000)
  .option('--write', 'put the result into docs/internals/figures.md')
  .parse()
  .opts<{ members: number; write?: boolean }>();

const SETTINGS = {
  'one zone': { zones: 0, loss: 0 },
  'at 2 % loss': { zones: 0, loss: 0.02 },
  'three zones, 30 ms apart': { zones: 3, loss: 0 },
};

const reports: ChangeReport[] = [];
for (const [name, setting] of Object.entries(SETTINGS)) {
  const report = await runChangeTrial(1, { setting: { ...setting, members, hasGap: false } });
  reports.push(report);
  if (report.problem === undefined) continue;
  console.error(`${name}: ${report.problem}`);
  process.exitCode = 1;
}

const row = (name: string, cell: (report: ChangeReport) => string): string =>
  `| ${name} | ${reports.map(cell).join(' | ')} |`;
const lines = [
  `| ${members.toLocaleString('en')} members: packets each, time | ${Object.keys(SETTINGS).join(' | ')} |`,
  '|---|--:|--:|--:|',
  ...(reports[0]?.costs ?? []).map(({ kind }, i) =>
    row(kind, ({ costs }) => `${costs[i]?.packets.toFixed(1)}, ${costs[i]?.ms.toLocaleString('en')} ms`),
  ),
  row('idle, packets per second', ({ idlePackets }) => idlePackets.toFixed(1)),
  row('all open a registry at once, until idle again', ({ settleMs }) => `${settleMs / 1000} s`),
  '',
  originLine(`make bench NAME=changes ARGS="--members ${members}"`),
];
console.log(lines.join('\n'));
if (write) writeBetween(pageOf('changes'), 'changes', lines);

// A cluster forms as fast as its members start, beside memberlist: membership only, default options. Needs Go and Linux.
//
//   make bench NAME=forming ARGS="--members 50,100"      --write puts the result into docs/performance.md
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { resolve } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { Command } from 'commander';
import { methodLine, writeBetween } from '../../scripts/docs/markers.mjs';
import { integer } from '../../src/cli/options.ts';
import { all, buildOption, commandOf, Host, processesFor, startAll, totals } from './hosts.ts';

const PEER = resolve('out/bench/memberlist-pool');
const SIZES = [250, 500, 1000];
const LIMIT_S = 60;

/** Also the output of bench/drivers/memberlist-pool/form.go. */
interface Run {
  readonly isFormed: boolean;
  /** The members that have joined, and the time that their starts took. */
  readonly started: number;
  readonly startsMs: number;
  readonly tookMs: number;
  readonly cpuMs: number;
  readonly deaths: number;
}

const { members, limit, build, write } = new Command('make bench NAME=forming')
  .option('--members <counts>', 'cluster sizes', (text) => text.split(',').map((one) => integer(2, 5000)(one)), SIZES)
  .option('--limit <seconds>', 'after which a run is ended', integer(1, 600), LIMIT_S)
  .addOption(buildOption())
  .option('--write', 'put the result into docs/performance.md')
  .parse()
  .opts<{ members: number[]; limit: number; build: string; write?: boolean }>();

async function hearsay(count: number): Promise<Run> {
  const hosts = Array.from({ length: processesFor(count) }, () => new Host(build));
  await totals(hosts);
  const fromMs = performance.now();
  let startsMs: number | undefined;
  let isOver = false;
  const form = async (): Promise<boolean> => {
    await startAll(hosts, count, { hasZones: false });
    startsMs = performance.now() - fromMs;
    if (!isOver) await all(hosts, { kind: 'know', members: count });
    return true;
  };
  const isFormed = await Promise.race([form(), pause(1000 * limit, false, { ref: false })]);
  const tookMs = performance.now() - fromMs;
  isOver = true;
  const run = { isFormed, tookMs, ...(await totals(hosts)), startsMs: startsMs ?? performance.now() - fromMs };
  for (const { child } of hosts) child.kill('SIGKILL');
  await Promise.all(hosts.map(({ child }) => once(child, 'exit')));
  return run;
}

function memberlist(count: number): Run {
  const args = ['-nodes', `${count}`, '-form', `${processesFor(count)}`, '-limit', `${limit}s`];
  return JSON.parse(execFileSync(PEER, args, { encoding: 'utf8', stdio: ['ignore', 'pipe', 'inherit'] })) as Run;
}

const shown = (value: number): string => value.toLocaleString('en', { maximumSignificantDigits: 2 });

function cellsOf({ isFormed, started, startsMs, tookMs, cpuMs, deaths }: Run): string[] {
  const time = isFormed ? shown(tookMs / 1000) : `over ${limit}`;
  return [shown((1000 * started) / startsMs), time, shown(cpuMs / 1000), deaths.toLocaleString('en')];
}

execFileSync('go', ['build', '-o', PEER, '.'], { cwd: 'bench/drivers/memberlist-pool', stdio: 'inherit' });
const lines = [
  '| members: hearsay / memberlist | starts per second | until all know all, s | CPU, s | false `dead` events |',
  '|---|--:|--:|--:|--:|',
];
console.log(lines.join('\n'));
for (const count of members) {
  const ours = await hearsay(count);
  const theirs = cellsOf(memberlist(count));
  const cells = cellsOf(ours).map((cell, i) => `${cell} / ${theirs[i]}`);
  lines.push(`| ${count.toLocaleString('en')} | ${cells.join(' | ')} |`);
  console.log(lines.at(-1));
  if (!ours.isFormed || ours.deaths > 0) process.exitCode = 1;
}
lines.push('', methodLine(commandOf('forming')));
console.log(`\n${lines.at(-1)}`);
if (write) writeBetween('docs/performance.md', 'forming', lines);

// The founding scenario on real sockets: members in three zones, one instance each, default timers.
//
//   make bench NAME=services ARGS="--instances 100"      --write puts the result into docs/performance.md
import { readFileSync } from 'node:fs';
import { setTimeout as pause } from 'node:timers/promises';
import { Command, Option } from 'commander';
import { methodLine, writeBetween } from '../../scripts/docs/markers.mjs';
import { integer } from '../../src/cli/options.ts';
import { quantile } from '../../src/lab/bench/quantile.ts';
import { all, buildOption, commandOf, Host, processesFor, startAll, totals } from './hosts.ts';

/** The rest before a lone member starts, and before it is frozen, so that its neighbours expect its heartbeats, ms. */
const SETTLE_MS = 5000;
/** The detection time depends on the phase of the heartbeats, so this many members are frozen, one after the other. */
const ROUNDS = 5;

const { instances, order, rate, slowdown, build, write } = new Command('make services')
  .requiredOption('--instances <count>', 'members, each with one instance', integer(10, 5000))
  .addOption(
    new Option('--order <when>', 'each member registers as it starts, or all do so when the last has joined')
      .choices(['each', 'last'])
      .default('each'),
  )
  .option('--rate <count>', 'most members that start per second (default: no limit)', integer(1, 1000))
  .option('--slowdown <factor>', 'of failure detection, for more members than the cores carry', integer(1, 1000), 1)
  .addOption(buildOption())
  .addOption(new Option('--write', 'put the result into docs/performance.md').conflicts('slowdown'))
  .parse()
  .opts<{ instances: number; order: string; rate?: number; slowdown: number; build: string; write?: boolean }>();

async function timed(name: string, step: () => Promise<unknown>): Promise<number> {
  const fromMs = performance.now();
  await step();
  const tookMs = Math.round(performance.now() - fromMs);
  console.error(`${name} after ${tookMs} ms`);
  return tookMs;
}

const medianAndWorst = (times: readonly number[]): string =>
  `${[0.5, 1].map((share) => quantile(times, share).toLocaleString('en')).join(' / ')} ms`;

const shown = (value: number): string => value.toLocaleString('en', { maximumSignificantDigits: 3 });

/** The most memory that a process has had, GB. */
function peakGb({ child }: Host): number {
  return Number(/VmHWM:\s*(\d+)/.exec(readFileSync(`/proc/${child.pid}/status`, 'utf8'))?.[1]) / 2 ** 20;
}

async function ready(count: number): Promise<Host[]> {
  const made = Array.from({ length: count }, () => new Host(build));
  await totals(made);
  return made;
}

const hosts = await ready(processesFor(instances));
const options = { hasZones: true, slowdown };
let [seed, startsMs] = ['', 0];
const formedMs = await timed('all list all', async () => {
  startsMs = await timed('all have started', async () => {
    seed = await startAll(hosts, instances, { ...options, rate, service: order === 'each' ? 'web' : undefined });
  });
  if (order === 'last') {
    await all(hosts, { kind: 'know', members: instances });
    await all(hosts, { kind: 'register', service: 'web' });
  }
  await all(hosts, { kind: 'list', service: 'web', instances });
});
const formed = await totals(hosts);
console.error(
  `${shown(formed.cpuMs / 1000)} s of CPU, ${formed.packets} datagrams, ${formed.deaths} false dead events`,
);

const listedMs: number[] = [];
const goneMs: number[] = [];
let falseDeaths = 0;
for (let round = 0; round < ROUNDS; round++) {
  // The lone member has a process of its own, so that it can be frozen.
  const [single, index] = [(await ready(1))[0] as Host, instances + round];
  await pause(SETTLE_MS);
  const join = async (): Promise<void> => {
    await single.ask({ kind: 'start', indexes: [index], service: 'db', seed, isAlone: true, ...options });
    await all(hosts, { kind: 'list', service: 'db', instances: 1 });
  };
  listedMs.push(await timed('the new instance is listed', join));
  const emptied = all(hosts, { kind: 'watch', service: 'db' });
  await pause(SETTLE_MS);
  await single.ask({ kind: 'list', service: 'web', instances });
  falseDeaths += (await totals([single])).deaths;
  const freeze = (): Promise<unknown> => {
    single.child.kill('SIGSTOP');
    return Promise.all([all(hosts, { kind: 'frozen', index }), emptied]);
  };
  goneMs.push(await timed('the frozen instance is gone', freeze).finally(() => single.child.kill('SIGKILL')));
}
await all(hosts, { kind: 'list', service: 'web', instances });
falseDeaths += (await totals(hosts)).deaths;
const memory =
  process.platform === 'linux'
    ? `, with ${hosts.reduce((sum, host) => sum + peakGb(host), 0).toFixed(1)} GB of memory in all`
    : '';
for (const { child } of hosts) child.disconnect();
if (falseDeaths > 0) process.exitCode = 1;

const lines = [
  `| ${instances} members on sockets in three zones, one instance each | |`,
  '|---|---:|',
  `| starts per second | ${shown((1000 * instances) / startsMs)} |`,
  `| from the first start until all list all: time / CPU | ${shown(formedMs / 1000)} / ${shown(formed.cpuMs / 1000)} s |`,
  `| datagrams until then | ${shown(formed.packets)} |`,
  `| a new member's instance is listed everywhere, median / worst of ${ROUNDS} | ${medianAndWorst(listedMs)} |`,
  `| a paused member's instance is gone everywhere${slowdown > 1 ? `, with timers ${slowdown} times slower` : ''}, median / worst of ${ROUNDS} | ${medianAndWorst(goneMs)} |`,
  `| false \`dead\` events | ${falseDeaths.toLocaleString('en')} |`,
  '',
  `${hosts.length} processes${memory}. ${methodLine(commandOf('services'))}`,
];
console.log(lines.join('\n'));
if (write) writeBetween('docs/performance.md', 'founding-sockets', lines);

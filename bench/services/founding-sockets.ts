// The founding scenario on real sockets: members in three zones, one instance each, all register at once.
//
//   make services ARGS="--instances 100"      --write puts the result into docs/performance.md
import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { Command as Program } from 'commander';
import { methodLine, writeBetween } from '../../scripts/markers.mjs';
import { integer } from '../../src/cli/options.ts';
import type { Command, Reply } from './founding-members.ts';

/** Only ends a step that hangs, ms. */
const STEP_MS_MAX = 15 * 60_000;
/**
 * Members that share an event loop answer only in their turn. With more than this many to a core, a turn
 * takes longer than the default timeouts, so those are multiplied by one for each MEMBERS_PER_SLOWDOWN.
 */
const MEMBERS_PER_CORE = 50;
const MEMBERS_PER_SLOWDOWN = 5;

const options = new Program('make services')
  .requiredOption('--instances <count>', 'members, each with one instance', integer(10, 5000))
  .option('--slowdown <factor>', 'of failure detection; by default by the members per core', integer(1, 1000))
  .option('--write', 'put the result into docs/performance.md')
  .parse()
  .opts<{ instances: number; slowdown?: number; write?: boolean }>();
const { instances, write } = options;
const perCore = instances / availableParallelism();
const { slowdown = perCore <= MEMBERS_PER_CORE ? 1 : Math.ceil(perCore / MEMBERS_PER_SLOWDOWN) } = options;

function spawn(): ChildProcess {
  const child = fork(new URL('founding-members.ts', import.meta.url), {
    execArgv: [...process.execArgv, '--max-old-space-size=16384', '--no-warnings'],
  });
  child.once('exit', (code) => {
    if (code) throw new Error(`a process of members has ended with ${code}`);
  });
  return child;
}

async function ask(child: ChildProcess, command: Command): Promise<Reply> {
  child.send(command);
  return (await once(child, 'message', { signal: AbortSignal.timeout(STEP_MS_MAX) }))[0] as Reply;
}

const all = (children: readonly ChildProcess[], command: Command): Promise<Reply[]> =>
  Promise.all(children.map((child) => ask(child, command)));

async function timed(name: string, step: () => Promise<unknown>): Promise<string> {
  const fromMs = performance.now();
  await step();
  console.error(`${name} after ${Math.round(process.uptime())} s`);
  return `${Math.round(performance.now() - fromMs).toLocaleString('en')} ms`;
}

/** The most memory that a process has had, GB. */
function peakGb({ pid }: ChildProcess): number {
  return Number(/VmHWM:\s*(\d+)/.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1]) / 2 ** 20;
}

// One member has a process of its own, so that it can be killed.
const single = spawn();
const hosts = Array.from({ length: availableParallelism() }, spawn);
const everybody = [single, ...hosts];
const { address: seed } = await ask(single, { kind: 'start', first: 0, count: 1, slowdown });
const firstOf = (host: number): number => 1 + Math.floor(((instances - 1) * host) / hosts.length);
console.error(`starting ${instances} members in ${everybody.length} processes`);
await Promise.all(
  hosts.map((host, i) =>
    ask(host, { kind: 'start', first: firstOf(i), count: firstOf(i + 1) - firstOf(i), slowdown, seed }),
  ),
);
await timed('all know all', () => all(everybody, { kind: 'know', members: instances }));

const allListed = await timed('all list all', async () => {
  await all(everybody, { kind: 'register', service: 'web' });
  await all(everybody, { kind: 'list', service: 'web', instances });
});
const newListed = await timed('the new instance is listed', async () => {
  await ask(single, { kind: 'register', service: 'db' });
  await all(hosts, { kind: 'list', service: 'db', instances: 1 });
});
const falseDeaths = (await all(everybody, { kind: 'know', members: instances })).reduce(
  (sum, { deaths }) => sum + deaths,
  0,
);
const gone = await timed('the crashed instance is gone', () => {
  single.kill('SIGKILL');
  return all(hosts, { kind: 'list', service: 'db', instances: 0 });
});
const memory =
  process.platform === 'linux' ? `, with ${hosts.reduce((sum, host) => sum + peakGb(host), 0).toFixed(1)} GB` : '';
const slowed = slowdown > 1 ? `, with failure detection ${slowdown} times slower than the default` : '';
for (const host of hosts) host.disconnect();

const lines = [
  `| ${instances} members on sockets in three zones, one instance each | time |`,
  '|---|---:|',
  `| all register at once, until all list all | ${allListed} |`,
  `| a new instance is listed everywhere | ${newListed} |`,
  `| a crashed instance is gone everywhere${slowed} | ${gone} |`,
  '',
  `Full members with \`thread: 'inline'\` in ${hosts.length} processes${memory}; false dead declarations: ${falseDeaths}. ${methodLine(`make services ARGS="--instances ${instances}"`)}`,
];
console.log(lines.join('\n'));
if (write) writeBetween('docs/performance.md', 'founding-sockets', lines);

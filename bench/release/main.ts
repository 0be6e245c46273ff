// What setJson(), publishJson() and send() cost in this build and in another, by default the last release:
//   scripts/run bench/release/main.ts [FOLDER OF THE OTHER BUILD]
// Each figure is the median of several rounds, in which the builds take turns. CPU time is that of both processes.
import { type ChildProcess, execFileSync, fork } from 'node:child_process';
import { once } from 'node:events';
import { buildBase, ROOT } from '../../scripts/release/build.ts';
import { sized } from '../size.ts';
import { median } from '../statistics.ts';
import type { Case, Order, Usage } from './member.ts';

const ROUNDS = sized(21, 1);
const CALLS: Readonly<Record<Case, number>> = {
  'setJson()': 50_000,
  'publishJson()': 50_000,
  'publishJson() without a subscriber': 100_000,
  'send(), 100 at a time': 10_000,
  'send(), one at a time': 2000,
};

async function ask<T>(child: ChildProcess, order: Order): Promise<T> {
  child.send(order);
  return (await once(child, 'message'))[0];
}

async function startPair(root: string): Promise<readonly [ChildProcess, ChildProcess]> {
  // The build of a commit has no addon, and both sides must use the same backend.
  execFileSync('make', ['native'], { cwd: root, stdio: ['ignore', 'ignore', 'inherit'] });
  const start = (): ChildProcess => fork(new URL('member.ts', import.meta.url), [root]);
  const [sender, receiver] = [start(), start()];
  await Promise.all([once(sender, 'message'), once(receiver, 'message')]);
  const seed = await ask<string>(receiver, { kind: 'start', name: 'receiver', seeds: [] });
  await ask(sender, { kind: 'start', name: 'sender', seeds: [seed] });
  return [sender, receiver];
}

async function measure(pair: readonly [ChildProcess, ChildProcess], name: Case): Promise<Usage> {
  const calls = sized(CALLS[name], 100);
  const cpuUs = async (): Promise<number> =>
    (await Promise.all(pair.map((child) => ask<number>(child, { kind: 'cpu' })))).reduce((a, b) => a + b);
  const before = await cpuUs();
  const ms = await ask<number>(pair[0], { kind: 'run', name, calls });
  return { perSecond: (1000 * calls) / ms, cpuUs: ((await cpuUs()) - before) / calls };
}

const pairs = [await startPair(process.argv[2] ?? buildBase(undefined)), await startPair(ROOT)];
console.log('| call | calls per second, other / this | CPU per call, µs | change of CPU |\n|---|--:|--:|--:|');
for (const name of Object.keys(CALLS) as Case[]) {
  const results = pairs.map((): Usage[] => []);
  // The first round only warms up.
  for (let round = 0; round <= ROUNDS; round++)
    for (const [i, pair] of pairs.entries()) results[i]?.push(await measure(pair, name));
  const medians = (field: keyof Usage): number[] => results.map((all) => median(all.slice(1).map((one) => one[field])));
  const [other = 0, ours = 0] = medians('cpuUs');
  const rates = medians('perSecond').map(Math.round).join(' / ');
  console.log(
    `| ${name} | ${rates} | ${other.toFixed(2)} / ${ours.toFixed(2)} | ${Math.round(100 * (ours / other - 1))} % |`,
  );
}
for (const child of pairs.flat()) child.kill();

// The founding scenario in hearsay/sim: members in three zones, one instance each, all register at once.
//
//   make bench NAME=founding ARGS="--members 1000"      --write puts the result into docs/internals/figures.md
import { parseArgs } from 'node:util';
import { Simulation } from 'hearsay/sim';
import { pageOf } from '../../scripts/docs/figure-pages.ts';
import { originLine, writeBetween } from '../../scripts/docs/markers.mjs';

const ZONES = ['rome', 'oslo', 'lima'];
const STEP_MS = 50;
const LIMIT_MS = 60_000;

const { values } = parseArgs({ options: { members: { type: 'string', default: '1000' }, write: { type: 'boolean' } } });
const count = Number(values.members);
const sim = new Simulation({ seed: 1, profile: 'fast', history: 0 });
for (let i = 0; i < count; i++) sim.addNode(`n${i}`, { zone: ZONES[i % ZONES.length] as string });
sim.acquaint();
sim.run(3000);
const names = [...sim.nodes.keys()];
const registries = new Map(names.map((name) => [name, sim.cluster(name).registry()]));
type Registry = NonNullable<ReturnType<typeof registries.get>>;

/** Virtual time until the condition holds at every member, ms. */
async function everywhere(holds: (registry: Registry) => boolean): Promise<number> {
  const fromMs = sim.nowMs;
  // Members are checked in order up to the first that lags, because making a list costs more than a step.
  for (const registry of registries.values()) {
    while (!holds(registry)) {
      if (sim.nowMs - fromMs > LIMIT_MS) throw new Error(`no agreement within ${LIMIT_MS} ms`);
      await sim.runAsync(STEP_MS);
    }
  }
  return sim.nowMs - fromMs;
}

await Promise.all([...registries.values()].map((registry) => registry.register({ name: 'web', port: 8080 })));
const allMs = await everywhere((registry) => registry.instances('web').length === count);
const { user, system } = process.cpuUsage();
const seconds = Math.round((user + system) / 1e6);
const gigabytes = (process.resourceUsage().maxRSS / 2 ** 20).toFixed(1);

await sim.runAsync(2000);
const [crashed = '', other = ''] = names.slice(-2);
registries.delete(crashed);
sim.crash(crashed);
const goneMs = await everywhere((registry) => registry.instances('web').length < count);
await registries.get(other)?.register({ name: 'new', port: 8081 });
const newMs = await everywhere((registry) => registry.instances('new').length === 1);

const lines = [
  `| ${count} simulated members in three zones, one instance each | virtual time |`,
  '|---|---:|',
  `| all register at once, until all list all | ${allMs} ms |`,
  `| a crashed instance is gone everywhere | ${goneMs} ms |`,
  `| a new instance is listed everywhere | ${newMs} ms |`,
  '',
  `The first row takes ${seconds} s of CPU time and ${gigabytes} GB to simulate. ${originLine(`make bench NAME=founding ARGS="--members ${count}"`)}`,
];
console.log(lines.join('\n'));
if (values.write) writeBetween(pageOf('founding'), 'founding', lines);

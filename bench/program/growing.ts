// A user's program on the packaged build, whose members talk over loopback. It measures one kind of content
// at one size, and prints the costs as JSON.
//
//   node growing.mjs instances|keys COUNT
import { setTimeout as pause } from 'node:timers/promises';
import { Cluster } from 'hearsay';

const HOSTS = 10;
const REPEATS = 20_000;
const clusters: Cluster[] = [];

async function start(): Promise<Cluster> {
  const seeds = clusters.slice(0, 1).map(({ self }) => self.address);
  const cluster = await Cluster.start({ name: `n${clusters.length}`, bind: '127.0.0.1:0', seeds });
  clusters.push(cluster);
  return cluster;
}

/** CPU time of all members, µs. */
async function cpuUs(step: () => unknown, times = 1): Promise<number> {
  const before = process.cpuUsage();
  for (let i = 0; i < times; i++) await step();
  const { user, system } = process.cpuUsage(before);
  return (user + system) / times;
}

/** The time of a synchronous call after V8 has compiled it, µs. */
function callUs(call: (i: number) => unknown, times = REPEATS): number {
  for (let i = 0; i < times; i++) call(i);
  const began = performance.now();
  for (let i = 0; i < times; i++) call(i);
  return ((performance.now() - began) * 1000) / times;
}

async function until(holds: () => boolean): Promise<void> {
  while (!holds()) await pause(20);
}

async function instances(count: number): Promise<number[]> {
  for (let i = 0; i < HOSTS; i++) {
    const registry = (await start()).registry();
    const ports = Array.from({ length: count / HOSTS }, (_, n) => 1 + i * 1000 + n);
    await Promise.all(ports.map((port) => registry.register({ name: 'web', port })));
  }
  const stats = () => clusters.map((one) => one.map('hearsay.services').stats);
  await until(() => stats().every(({ records, rumorsWaiting }) => records >= count && rumorsWaiting === 0));
  const newcomer = await start();
  const all = await cpuUs(() => newcomer.registry().ready('web', { atLeast: count }));
  const registry = newcomer.registry();
  const upstream = registry.upstream('web');
  const pick = callUs(() => upstream.pick().ok());
  const own = await registry.register({ name: 'web', port: 60_000 });
  const change = callUs((i) => [own.set(i % 2 ? 'passing' : 'warning'), registry.instances('web')], 20);
  return [all, change, pick];
}

async function keys(count: number): Promise<number[]> {
  // Without rumors and timed exchanges, all work belongs to the step that is measured.
  const options = { gossipFanout: 0, antiEntropyIntervalMs: 0 };
  const full = (await start()).map('m', options);
  for (let i = 0; i < count; i++) full.set(`key/${i}`, `value of ${i}`);
  const set = callUs((i) => full.set(`key/${(i * 7919) % count}`, `value of ${i}`));
  const copy = (await start()).map('m', options);
  await until(() => copy.peers.length > 0 && full.peers.length > 0);
  const all = await cpuUs(() => copy.synced());
  if (copy.size !== count) throw new Error(`${copy.size} of ${count} keys have arrived`);
  const repair = (): Promise<unknown> => {
    full.set('key/0', String(performance.now()));
    return copy.exchange('n0');
  };
  await cpuUs(repair, 100);
  return [all, await cpuUs(repair, 100), set];
}

const [kind, count] = process.argv.slice(2);
console.log(JSON.stringify(await (kind === 'keys' ? keys : instances)(Number(count))));
await Promise.all(clusters.map((cluster) => cluster.stop()));

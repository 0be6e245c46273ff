// `make bench NAME=shards-day`: three simulated hosts of actors with calls and alarms, which are replaced every half hour for a day.
// The caller and a fourth host live throughout. Exits with 1 when the heap or the traffic grows.
import { setImmediate as nextTurn } from 'node:timers/promises';
import { type AlarmContext, actors, memoryStore } from '../src/extensions/actors/index.ts';
import { Simulation } from '../src/lab/sim/index.ts';

const HOURS = 24;
/** Caches and compiled code have their size by then. */
const WARM_HOURS = 6;
const DEPLOYS_PER_HOUR = 2;
const CALL_PAUSE_MS = 10_000;
const KEYS = 50;
const GROWTH_MAX = 1.1;

const methods = {
  add(this: AlarmContext, state: { n: number }): number {
    this.setAlarm(this.now() + 60_000);
    return ++state.n;
  },
};
const options = { store: memoryStore(), count: 32, init: () => ({ n: 0 }), methods, alarm() {} };
const sim = new Simulation({ seed: 1, history: 0 });
const counters = actors<typeof methods>(sim.cluster(sim.addNode('caller').name), 'counters');
let [started, calls] = [0, 0];

async function startHost(): Promise<string> {
  const cluster = sim.cluster(sim.addNode(`host-${started++}`).name);
  await cluster.join(['caller']);
  await actors(cluster, 'counters', options).shards.ready();
  return cluster.name;
}

async function deployAndServe(hosts: string[]): Promise<void> {
  const endMs = sim.nowMs + 3_600_000 / DEPLOYS_PER_HOUR;
  for (const old of hosts.splice(0)) {
    hosts.push(await startHost());
    const streams = [...sim.node(old).streams];
    await sim.cluster(old).leave({ rejectOnLoss: true });
    // Close its sockets, as an operating system would. An open simulated stream keeps both of its processes in memory.
    for (const stream of streams) stream.end();
    // A simulation keeps the parts of an ended process for inspection. They are no member's memory.
    const parts = ['driver', 'engine', 'kernels', 'rejoiner', 'maps'];
    await sim.runAsync(CALL_PAUSE_MS);
    Object.assign(sim.node(old), Object.fromEntries(parts.map((part) => [part, undefined])));
  }
  for (; sim.nowMs < endMs; await sim.runAsync(CALL_PAUSE_MS)) {
    const expected = Math.floor(calls / KEYS) + 1;
    const count = await counters.get(`k${calls++ % KEYS}`).add();
    if (count !== expected) throw new Error(`a counter is ${count}, expected ${expected}`);
  }
}

await startHost();
const hosts = [await startHost(), await startHost(), await startHost()];
let warm = { mb: Number.POSITIVE_INFINITY, packets: Number.POSITIVE_INFINITY };
console.log('| hour | heap | packets per second |\n|--:|--:|--:|');
for (let hour = 1; hour <= HOURS; hour++) {
  const before = sim.packetsSent;
  for (let i = 0; i < DEPLOYS_PER_HOUR; i++) await deployAndServe(hosts);
  await nextTurn();
  globalThis.gc?.();
  const now = { mb: process.memoryUsage().heapUsed / 1e6, packets: (sim.packetsSent - before) / 3600 };
  console.log(`| ${hour} | ${now.mb.toFixed(1)} MB | ${now.packets.toFixed(1)} |`);
  if (hour === WARM_HOURS) warm = now;
  if (now.mb > GROWTH_MAX * warm.mb || now.packets > GROWTH_MAX * warm.packets) process.exitCode = 1;
}

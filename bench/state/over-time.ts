// Maps in use, in virtual time: their size after a week, the time of a write, and the cost of steady writers.
//
//   make bench NAME=maps      --write puts the result into docs/internals/figures.md

import { fileURLToPath } from 'node:url';
import { Command } from 'commander';
import { pageOf } from '../../scripts/docs/figure-pages.ts';
import { originLine, writeBetween } from '../../scripts/docs/markers.mjs';
import { integer } from '../../src/cli/options.ts';
import { textOf } from '../../src/core/util/bytes.ts';
import type { ReplicatedMap } from '../../src/features/maps/replicated-map.ts';
import type * as Sim from '../../src/lab/sim/index.ts';
import { sized } from '../size.ts';

const HOUR_MS = sized(3_600_000, 10_000);
const SESSION = { everyMs: 2000, ttlMs: 600_000 } as const;
const DEPLOY_MS = 6 * HOUR_MS;
/** Membership is slowed down, because a week of heartbeats takes long and does not concern the maps. */
const QUIET = { probeIntervalMs: 30_000, gossipIntervalMs: 5000, pushPullIntervalMs: 0 };

const { days, build, write } = new Command('make bench NAME=maps')
  .option('--days <count>', 'simulated days', integer(1, 365), 7)
  .option('--build <folder>', 'measure the dist/ of another checkout', fileURLToPath(new URL('../..', import.meta.url)))
  .option('--write', 'put the result into docs/internals/figures.md')
  .parse()
  .opts<{ days: number; build: string; write?: boolean }>();
const { Simulation } = (await import(`${build}/dist/esm/sim.js`)) as typeof Sim;

function heapBytes(): number {
  globalThis.gc?.();
  const { heapUsed, arrayBuffers } = process.memoryUsage();
  return heapUsed + arrayBuffers;
}

/** Three members write sessions, and one of them is restarted every six hours. The peaks of each day's last hour. */
async function sizes(): Promise<string[]> {
  const before = heapBytes();
  const sim = new Simulation({ profile: 'lan', tuning: QUIET, history: 0 });
  const names = sim.addNodes(3).map(({ name }) => name);
  sim.joinAll();
  const maps = names.map((name) => sim.map(name, 'sessions'));
  const rows: string[] = [];
  let [serial, deploys] = [0, 0];
  for (let day = 1; day <= days; day++) {
    let [records, tombstones] = [0, 0];
    while (sim.nowMs < day * 24 * HOUR_MS) {
      maps[serial % 3]?.set(`session-${serial++}`, 'x'.repeat(100), { ttlMs: SESSION.ttlMs });
      sim.run(SESSION.everyMs);
      if (sim.nowMs > (deploys + 0.5) * DEPLOY_MS) {
        const i = deploys++ % 3;
        const [name, seed] = [names[i], names[(i + 1) % 3]] as [string, string];
        await sim.cluster(name).leave();
        sim.restart(name);
        await sim.cluster(name).join([seed]);
        maps[i] = sim.map(name, 'sessions');
      }
      if (sim.nowMs < (day * 24 - 1) * HOUR_MS) continue;
      const { stats } = maps[0] as ReplicatedMap;
      [records, tombstones] = [Math.max(records, stats.records), Math.max(tombstones, stats.tombstones)];
    }
    const heap = `${((heapBytes() - before) / 1e6).toFixed(1)} MB`;
    if (day === 1 || day === days)
      rows.push(`| sessions, day ${day}: records, tombstones, heap | ${records}, ${tombstones}, ${heap} |`);
  }
  return rows;
}

function cluster(members: number, seed: number, zones = 0): { sim: Sim.Simulation; names: string[] } {
  const sim = new Simulation({ seed, history: 0 });
  const names = Array.from({ length: members }, (_, i) => `n${i}`);
  const zoneOf = (name: string): number => Number(name.slice(1)) % Math.max(1, zones);
  for (const name of names) sim.addNode(name, { zone: zones > 0 ? `z${zoneOf(name)}` : undefined });
  if (zones > 0) sim.rule(({ from, to }) => (zoneOf(from) === zoneOf(to) ? undefined : { delayMs: 30 }));
  sim.acquaint();
  sim.run(2000);
  return { sim, names };
}

/** All of 60 members have one map, and 24 a second, of which three open it late. Each of the 24 writes once. */
function slowestWrite(zones: number): string {
  let slowestMs = 0;
  for (let seed = 1; seed <= sized(5, 1); seed++) {
    const { sim, names } = cluster(60, seed, zones);
    for (const name of names) sim.map(name, 'common');
    const maps = names.slice(0, 21).map((name) => sim.map(name, 'rare'));
    sim.run(30_000);
    maps.push(...names.slice(21, 24).map((name) => sim.map(name, 'rare')));
    for (const [i, writer] of maps.entries()) {
      writer.set(`k${i}`, 'v');
      slowestMs = Math.max(
        slowestMs,
        sim.until(() => maps.every((map) => map.has(`k${i}`)), 300_000),
      );
    }
  }
  return `${Math.round(slowestMs).toLocaleString('en')} ms`;
}

/** Each member overwrites a key of its own with the time. Staleness is the mean age of the values that all read. */
function steadyWriters(writers: number, perSecond: number): string {
  const members = sized(writers, 3);
  const { sim, names } = cluster(members, 1);
  const maps = names.map((name) => sim.map(name, 'm'));
  const ages: number[] = [];
  const writeFor = (seconds: number): void => {
    for (let round = 0; round < seconds * perSecond; round++) {
      for (const [i, map] of maps.entries()) {
        map.set(`k${i}`, String(Math.floor(sim.nowMs)));
        sim.run(1000 / perSecond / members);
        const seen = maps[(i + 1 + round) % members]?.get(`k${(7 * i + round) % members}`);
        if (seen) ages.push(sim.nowMs - Number(textOf(seen)));
      }
    }
  };
  sim.run(5000);
  writeFor(3);
  ages.length = 0;
  const { packetsSent, bytesSent } = sim;
  writeFor(20);
  const [packets, kB] = [sim.packetsSent - packetsSent, (sim.bytesSent - bytesSent) / 1000].map(
    (n) => n / members / 20,
  );
  const staleMs = ages.reduce((sum, ms) => sum + ms, 0) / ages.length;
  return `${packets?.toFixed(0)}, ${kB?.toFixed(1)} kB, ${staleMs.toFixed(0)} ms`;
}

const lines = [
  '| simulated | result |',
  '|---|--:|',
  ...(await sizes()),
  `| slowest write to a map that 24 of 60 members have, three of them late | ${slowestWrite(0)} |`,
  `| the same in three zones, 30 ms apart | ${slowestWrite(3)} |`,
  `| 30 members write ten times a second: packets and bytes per member and second, staleness | ${steadyWriters(30, 10)} |`,
  `| 50 members, ten times a second | ${steadyWriters(50, 10)} |`,
  `| 50 members, once a second | ${steadyWriters(50, 1)} |`,
  '',
  originLine('make bench NAME=maps'),
];
console.log(lines.join('\n'));
if (write) writeBetween(pageOf('maps-in-use'), 'maps-in-use', lines);

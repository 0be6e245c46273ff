// Maps whose readers or holders are slower than their writers.
import type { Cluster, ClusterMap } from '../../../src/index.ts';
import { type Case, STEADY, type World } from '../world.ts';

const WRITE_MS = 20_000;
/** The slowest loop needs 81 s for all writes. What it reads by then is late, not missing. */
const READ_MS = 90_000;
const VALUES = 1000;

type Read = (key: string, value: Uint8Array | undefined, waitMs?: number) => void;

/** The ways to read a map. */
const READERS: Readonly<Record<string, (world: World, cluster: Cluster, map: ClusterMap, read: Read) => unknown>> = {
  'quick listener': (_, __, map, read) => map.on('change', ({ key, value }) => read(key, value)),
  'listener of 25 ms': (world, cluster, map, read) =>
    map.on('change', ({ key, value }) => read(key, value, world.compute(cluster, 25))),
  async 'loop of 20 ms'(world, cluster, map, read) {
    for await (const { key, value } of map.subscribe()) {
      read(key, value);
      await world.sleep(cluster, 20);
    }
  },
};

/** One key changes at this interval. Twice a second another key is written, and once a service is registered. */
async function read(world: World, style: string, everyMs: number): Promise<void> {
  const [writer, reader] = [world.start(STEADY), world.start('b')];
  const map = writer.map('m');
  let count = 0;
  READERS[style]?.(world, reader, reader.map('m'), (key, value, waitMs) => {
    if (value) world.got(key === 'popular' ? 'a popular key' : 'another key', 'b', value, waitMs);
    // A reader that keeps up may want every value.
    if (key === 'popular' && style === 'quick listener') count--;
  });
  await world.sim.runAsync(3000);
  world.begin();
  void world.every(writer, everyMs, WRITE_MS, () => {
    map.set('popular', world.sent('a popular key', []));
    if (style === 'quick listener') count++;
  });
  void world.every(writer, 500, WRITE_MS, (n) => map.set(`k${n}`, world.sent('another key', ['b'])));
  await world.sim.runAsync(WRITE_MS / 2);
  void writer.registry().register({ name: 'web', port: 80 });
  void world.timed('registry.ready()', reader, reader.registry().ready('web'));
  await world.sim.runAsync(READ_MS - WRITE_MS / 2);
  world.worst('missing: values of a popular key', count);
}

/** Three members hold 1,000 values of 1 kB, and some send at 4 Mbit/s. Eight others open the map in turn. */
async function download(world: World, slowHolders: readonly string[]): Promise<void> {
  const { sim } = world;
  const [map] = [STEADY, 'b', 'c'].map((name) => world.start(name).map('m'));
  const readers = Array.from({ length: 8 }, (_, i) => world.start(`r${i}`));
  await sim.runAsync(3000);
  const value = (): Uint8Array => new Uint8Array(1000).map(() => world.random.below(256));
  for (let i = 0; i < VALUES; i++) map?.set(`k${i}`, value());
  await sim.runAsync(5000);
  const freeMs = new Map(slowHolders.map((name) => [name, 0]));
  let sentBytes = 0;
  sim.rule(({ from, lengthBytes, nowMs }) => {
    sentBytes += lengthBytes;
    if (!freeMs.has(from) || lengthBytes < 2000) return undefined;
    freeMs.set(from, Math.max(nowMs, freeMs.get(from) ?? 0) + lengthBytes / 500);
    return { delayMs: (freeMs.get(from) ?? 0) - nowMs };
  });
  world.begin();
  for (const reader of readers) {
    const replica = reader.map('m');
    const synced = world.timed('synced()', reader, replica.synced());
    world.worst('ms: a reader has all values', await world.until(() => replica.size === VALUES, 60_000));
    await sim.untilAsync(synced, 60_000);
    world.crash(reader.name, true);
  }
  world.worst('MB: sent', sentBytes / 1e6);
}

/** A member writes 100 records during a cut of 6 s, beside five writes a second of the others. */
async function reunite(world: World, members: number): Promise<void> {
  const { sim } = world;
  const clusters = Array.from({ length: members }, (_, i) => world.start(i === 0 ? STEADY : `m${i}`));
  const maps = clusters.map((cluster) => cluster.map('m'));
  await sim.runAsync(5000);
  world.begin();
  void world.every(sim.cluster(STEADY), 200, 30_000, (n) => maps[0]?.set(`other${n}`, ''));
  const heal = sim.partition(['m1']);
  await sim.runAsync(3000);
  const keys = Array.from({ length: 100 }, (_, i) => `cut${i}`);
  for (const key of keys) maps[1]?.set(key, '');
  await sim.runAsync(3000);
  heal();
  await world.until(() => clusters[0]?.members().length === members, 60_000);
  const hasAll = (map: ClusterMap): boolean => keys.every((key) => map.has(key));
  world.worst('ms: all have the records', await world.until(() => maps.every(hasAll), 60_000));
}

export const maps: readonly Case[] = [
  ...Object.keys(READERS).flatMap((style) =>
    [5, 10, 100].map((everyMs) => ({
      name: `a map's ${style}, ${1000 / everyMs} writes/s`,
      isShort: everyMs === 5,
      run: (world: World) => read(world, style, everyMs),
    })),
  ),
  ...[[], ['b'], [STEADY, 'b', 'c']].map((slow) => ({
    name: `a download with ${slow.length} of 3 holders slow`,
    isShort: slow.length === 1,
    run: (world: World) => download(world, slow),
  })),
  ...[8, 32].map((members) => ({
    name: `a reunion of ${members} holders`,
    isShort: members === 32,
    run: (world: World) => reunite(world, members),
  })),
];

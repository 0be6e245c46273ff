// Maps that members of the last release hold.
import { once } from 'node:events';
import { Cluster } from 'hearsay';
import { expect, onTestFinished, test } from 'vitest';
import { parseMixed } from '../../../src/cluster/leaf/request.ts';
import { bytesOf, textOf } from '../../../src/core/util/bytes.ts';
import { released } from './last-release.ts';

const PATIENT = { timeout: 60_000 };

test('new members read and write the local maps of old ones, and keep the zones apart', {
  timeout: 300_000,
}, async () => {
  const seeds = [];
  const start = async (release, zone) => {
    const name = `${zone}-${seeds.length}`;
    const cluster = await release.Cluster.start({ name, zone, bind: '127.0.0.1:0', seeds: [...seeds] });
    onTestFinished(() => cluster.stop());
    seeds.push(cluster.self.address);
    return cluster;
  };
  const zones = ['rome', 'oslo'];
  const [maps, readers] = [[], []];
  for (const zone of zones) {
    maps.push((await start(released, zone)).map('local', { isLocal: true }));
    maps.at(-1).set('db', zone);
    readers.push(await start({ Cluster }, zone));
  }
  const read = async (cluster) =>
    textOf(parseMixed(await cluster.requestMap({ do: 'get', map: 'local', key: 'db' })).bytes);
  await expect.poll(() => Promise.all(readers.map(read)), PATIENT).toEqual(zones);
  const write = () => readers[0].requestMap({ do: 'set', map: 'local', key: 'note' }, bytesOf('x'));
  await expect.poll(write, PATIENT).toBeDefined();
  await expect.poll(() => maps.map((map) => map.has('note')), PATIENT).toEqual([true, false]);
  expect([maps.map((map) => textOf(map.get('db'))), readers.flatMap((one) => one.mapNames())]).toEqual([zones, []]);
});

test('an old member gets a steady flow of large values', {
  timeout: 300_000,
}, async () => {
  const old = await released.Cluster.start({ name: 'old', bind: '127.0.0.1:0' });
  const writer = await Cluster.start({ name: 'new', bind: '127.0.0.1:0', seeds: [old.self.address] });
  onTestFinished(() => Promise.all([old.stop(), writer.stop()]));
  const messages = [];
  old.on('message', (message) => messages.push(message));
  const [theirs, ours] = [old.map('m'), writer.map('m')];
  for (let i = 0; i < 10; i++) {
    ours.set(`${i}`, new Uint8Array(4000));
    await once(theirs, 'change');
  }
  expect([theirs.size, messages]).toEqual([10, []]);
});

test('writes, deletions and counters of both releases merge, and a new replica gets them from either', {
  timeout: 300_000,
}, async () => {
  const seeds = [];
  const open = async (release) => {
    const cluster = await release.Cluster.start({ name: `m${seeds.length}`, bind: '127.0.0.1:0', seeds: [...seeds] });
    onTestFinished(() => cluster.stop());
    seeds.push(cluster.self.address);
    return cluster.map('m');
  };
  const maps = [await open(released), await open({ Cluster })];
  const keys = [];
  for (const [writer, map] of maps.entries()) {
    for (let i = 0; i < 500; i++) map.set(`${writer} ${i}`, 'v');
    for (let i = 0; i < 500; i++) i % 2 ? map.delete(`${writer} ${i}`) : keys.push(`${writer} ${i}`);
    map.counter('writes').add(1000);
  }
  maps.push(await open(released), await open({ Cluster }));
  for (const map of maps)
    await expect
      .poll(() => [[...map.keys()].sort(), map.counter('writes').value], PATIENT)
      .toEqual([keys.sort(), 2000]);
});

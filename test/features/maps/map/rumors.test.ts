import { expect, it } from 'vitest';
import { bytesOf } from '../../../../src/core/util/bytes.ts';
import { RecordRumors, readRumors } from '../../../../src/features/maps/replication/push/rumors.ts';
import { checkLimits } from '../../../../src/features/maps/store/limits.ts';
import { MapStore } from '../../../../src/features/maps/store/map-store.ts';
import { KEY_SPACE, recordKey } from '../../../../src/features/maps/store/record.ts';
import { RecordTable } from '../../../../src/features/maps/store/record-table.ts';
import { LONG } from '../../../helpers/long.ts';
import { mapCluster, untilSame } from './simulated.ts';

const PEERS = ['a', 'b', 'c'];

/** The record in slot n has the sequence n + 1. Two fill a packet. */
function rumorsOf(count: number): RecordRumors {
  const hashKey = new Uint32Array(4);
  const options = { node: 'n', generation: 1, wallMs: () => 1, hashKey, driftMaxMs: 0, dormantMax: 0 };
  const store = new MapStore({ ...options, limits: checkLimits() });
  for (let i = 0; i < count; i++)
    store.write(recordKey(KEY_SPACE.shared, new Uint8Array(0), bytesOf(`k${i}`)), new Uint8Array(400));
  return new RecordRumors(store);
}

/** Receivers and sequences of each packet of one tick. */
function tick(rumors: RecordRumors, most = 16): string[] {
  const packets: string[] = [];
  rumors.pack(1000, most, PEERS, (to, packet) => {
    const read = readRumors(packet, new RecordTable(new Uint32Array(4)));
    packets.push(`${to.join('')} ${typeof read === 'string' ? read : read.entries.map(({ sequence }) => sequence)}`);
  });
  return packets;
}

it('a packet is made once for all its receivers, and new records come first', () => {
  const rumors = rumorsOf(4);
  for (const slot of [0, 1]) rumors.add(slot, 4);
  expect(tick(rumors)).toEqual(['abc 1,2']);
  for (const slot of [2, 3]) rumors.add(slot, 4);
  expect(tick(rumors)).toEqual(['abc 3,4', 'a 1,2']);
  expect(tick(rumors)).toEqual(['a 3,4']);
  expect(rumors.waiting).toBe(0);
});

it('no member gets more packets than allowed, and the next one takes its place', () => {
  const rumors = rumorsOf(8);
  for (let slot = 0; slot < 8; slot++) rumors.add(slot, 1);
  expect(tick(rumors, 1)).toEqual(['a 1,2', 'b 3,4', 'c 5,6']);
  expect(tick(rumors, 1)).toEqual(['a 7,8']);
});

it('a burst cancels the spare transmissions, also of records that were there before it', () => {
  const rumors = rumorsOf(3);
  rumors.add(0, 3, 9);
  rumors.add(1, 6);
  expect(tick(rumors)).toEqual(['abc 1,2']);
  rumors.add(2, 3, 9);
  expect([rumors.shorten(), rumors.shorten()]).toEqual([true, false]);
  expect(tick(rumors)).toEqual(['abc 2,3']);
  expect(rumors.waiting).toBe(0);
});

it('while new records keep coming, further copies share packets with them', LONG, () => {
  const { simulation, maps } = mapCluster(40);
  const sent = () => maps.reduce((sum, { stats }) => sum + stats.packetsSent, 0);
  const before = sent();
  for (const [i, map] of maps.entries()) {
    map.set(`k${i}`, 'v');
    simulation.run(200);
  }
  untilSame(simulation, maps);
  expect((sent() - before) / maps.length ** 2).toBeLessThan(2.8);
});

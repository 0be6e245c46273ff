import { expect, it } from 'vitest';
import { bytesOf } from '../../../src/core/util/bytes.ts';
import { STATUS } from '../../../src/core/wire/constants.ts';
import { isRecords, NOTE } from '../../../src/core/wire/map-notes.ts';
import { encodeTags } from '../../../src/core/wire/tags.ts';
import { zoneTags } from '../../../src/core/wire/zone.ts';
import { MapDriver } from '../../../src/features/maps/map-driver.ts';
import { BODY } from '../../../src/features/maps/replication/body.ts';
import { writeEntries } from '../../../src/features/maps/replication/push/rumors.ts';
import { encodeValue, KEY_SPACE, recordKey, writerOf } from '../../../src/features/maps/store/record.ts';
import { TestClock } from '../../agent/view/stubs.ts';

/** The node n0 with an open map, among members that all have maps. */
async function nodeWithMap(count, options) {
  const clock = new TestClock();
  const table = new Map();
  const seen = { rowsRead: 0, sentTo: [], recordsTo: [] };
  const driver = new MapDriver({
    node: 'n0',
    seed: 1,
    clock,
    members: () => {
      seen.rowsRead += table.size;
      return [...table.values()];
    },
    member: (name) => {
      seen.rowsRead++;
      return table.get(name);
    },
    announce: (done) => done(),
    send: ({ to, bytes }) => {
      seen.sentTo.push(to);
      if (isRecords(bytes)) seen.recordsTo.push(to);
    },
  });
  const change = (name, { zone, ...fields } = {}) => {
    const meta = zone ? encodeTags(zoneTags(zone, 1)) : new Uint8Array(0);
    table.set(name, { name, status: STATUS.alive, replicates: true, meta, startedMs: 0, ...fields });
    driver.onMemberChange(table.get(name));
    return clock.pass(1);
  };
  for (let i = 0; i < count; i++) void change(`n${i}`);
  const map = driver.open('work', { antiEntropyIntervalMs: 0, ...options });
  await clock.pass(1);
  return { change, clock, driver, map, seen, table };
}

it('a change of one member reads no row, however many there are', async () => {
  const { change, map, seen } = await nodeWithMap(900);
  expect(map.peers).toHaveLength(899);
  seen.rowsRead = 0;
  await change('late', { replicates: false });
  expect(map.peers).toHaveLength(899);
  await change('late');
  expect(map.peers).toContain('late');
  await change('n5', { status: STATUS.dead });
  expect(map.peers).not.toContain('n5');
  expect(seen.rowsRead).toBe(0);
});

it('members that open the map late get their share of rumors at once', async () => {
  const { change, clock, map, seen } = await nodeWithMap(300);
  map.set('first', '1');
  await clock.pass(2000);
  for (let i = 0; i < 300; i++) await change(`late${i}`);
  await clock.pass(2000);
  seen.sentTo.length = 0;
  for (let i = 0; i < 5; i++) {
    map.set('next', String(i));
    await clock.pass(1000);
  }
  const late = seen.sentTo.filter((name) => name.startsWith('late'));
  expect(late.length / seen.sentTo.length).toBeGreaterThan(0.3);
});

it('a local map follows the zone of this node', async () => {
  const { change, map } = await nodeWithMap(1, { isLocal: true });
  await change('near', { zone: 'rome' });
  await change('far', { zone: 'oslo' });
  expect(map.peers.toSorted()).toEqual(['far', 'near']);
  await change('n0', { zone: 'rome' });
  expect(map.peers).toEqual(['near']);
  await change('n0', { zone: 'oslo' });
  expect(map.peers).toEqual(['far']);
});

it('members that the table has forgotten are forgotten here too, without an event', async () => {
  const { change, seen, table } = await nodeWithMap(2);
  for (let i = 0; i < 200; i++) {
    await change(`pod${i}`, { status: STATUS.dead });
    table.delete(`pod${i}`);
  }
  await change('n1');
  seen.rowsRead = 0;
  await change('n1');
  expect(seen.rowsRead).toBe(0);
});

it('a member that has written a record is a peer before its announcement comes, but not in its next life', async () => {
  const { change, clock, driver, map } = await nodeWithMap(2);
  await change('writer', { replicates: false, startedMs: 1000 });
  await change('restarted', { replicates: false, startedMs: 3000 });
  const value = encodeValue({ expiresMs: 0, base: { timeMs: 0, counter: 0 }, payload: bytesOf('v') });
  const entries = ['writer', 'restarted'].map((name) => ({
    key: recordKey(KEY_SPACE.own, bytesOf(name), bytesOf('k')),
    writer: writerOf(name, 2000, true),
    ...{ sequence: 1, timeMs: 1, counter: 0, kind: 0, value },
  }));
  driver.receive('n1', Uint8Array.of(4, ...bytesOf('work'), BODY.rumors, ...writeEntries(entries)));
  await clock.pass(1);
  expect(map.peers.toSorted()).toEqual(['n1', 'writer']);
  await change('writer', { replicates: false, startedMs: 5000 });
  expect(map.peers).toEqual(['n1']);
});

it('forwards a record to all when a busy writer of 0.8.0 takes this member for its hub', async () => {
  const { change, clock, driver, seen } = await nodeWithMap(0, { antiEntropyIntervalMs: 3_600_000 });
  for (const name of ['n0', 'n1', 'n2', 'n3']) await change(name, { isRepaired: true });
  await clock.pass(1000);
  const value = encodeValue({ expiresMs: 0, base: { timeMs: 0, counter: 0 }, payload: bytesOf('v') });
  const hear = async (sequence, ...head) => {
    const key = recordKey(KEY_SPACE.own, bytesOf('n1'), bytesOf(`k${sequence}`));
    const entry = { key, writer: writerOf('n1', 2000, true), sequence, timeMs: 1, counter: 0, kind: 0, value };
    seen.recordsTo.length = 0;
    driver.receive('n1', Uint8Array.of(0, ...head, ...writeEntries([entry])));
    await clock.pass(10);
    return seen.recordsTo.toSorted();
  };
  expect(await hear(1, NOTE.records, 0, 4, ...bytesOf('work'))).toEqual([]);
  // The writer waits for its own record, and otherwise sends it again.
  expect(await hear(2, NOTE.map, 4, ...bytesOf('work'), BODY.forwarded)).toEqual(['n1', 'n2', 'n3']);
});

it('after a join, synced() waits for a member whose event has not come yet', async () => {
  const { clock, driver, map, seen, table } = await nodeWithMap(1);
  table.set('seed', { ...table.get('n0'), name: 'seed' });
  const answers = [];
  driver.readMembers();
  map.synced((compared) => answers.push(compared));
  await clock.pass(10);
  expect(answers).toEqual([]);
  expect(seen.sentTo).toContain('seed');
});

it('stopped maps leave no timer', async () => {
  const { driver, clock } = await nodeWithMap(100);
  driver.stop();
  await clock.pass(1);
  expect(clock.timers).toBe(0);
});

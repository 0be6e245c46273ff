// The events of a map add up to its state.
import { describe, expect, it } from 'vitest';
import { memberAt } from '../../../../src/cluster/events/dispatch.ts';
import { bytesOf } from '../../../../src/core/util/bytes.ts';
import { STATUS } from '../../../../src/core/wire/constants.ts';
import { LONG } from '../../../helpers/long.ts';
import { joined } from '../../../helpers/simulations.ts';
import { mapCluster, text, untilSame } from './simulated.ts';

function record(map) {
  const heard: string[] = [];
  map.onChange(({ type, value, previous }) => heard.push(`${type} ${text(value) ?? '-'} ${text(previous) ?? '-'}`));
  return heard;
}

function withWarnings(sim, name) {
  const warnings: string[] = [];
  const note = ({ code }) => code && warnings.push(code);
  sim.node(name).logger = { debug() {}, info() {}, warn: note, error: note };
  return warnings;
}

describe('subscribe()', () => {
  async function whenAnOwnerLeaves(body) {
    const sim = joined(2, { seed: 1 });
    const warnings = withWarnings(sim, 'n0');
    const [reader, owner] = ['n0', 'n1'].map((name) => sim.cluster(name).map('m', { ownerTtlMs: 1000 }));
    for (let i = 0; i < 3000; i++) owner.own.set(`k${i}`, 'v');
    await sim.untilAsync(() => reader.stats.records === 3000, 10_000);
    const changes = reader.subscribe({ capacity: 1024 });
    let count = 0;
    void (async () => {
      for await (const _ of changes) {
        count++;
        await body();
      }
    })();
    await sim.cluster('n1').leave();
    await sim.runAsync(3000);
    return { count, dropped: changes.dropped, warnings };
  }

  // Guarantee map-19
  it('gives a loop that keeps up every change of a burst', async () => {
    expect(await whenAnOwnerLeaves(() => {})).toEqual({ count: 3000, dropped: 0, warnings: [] });
  });

  it('bounds what waits for a loop that does not, and warns once', LONG, async () => {
    const outcome = await whenAnOwnerLeaves(() => new Promise(() => {}));
    expect(outcome).toEqual({ count: 1, dropped: 1975, warnings: ['HEARSAY_EVENTS_DROPPED'] });
  });
});

it('only the removal of an element is a delete', () => {
  const { simulation, maps } = mapCluster(2);
  const heard = maps.map(record);
  for (const step of [(set) => set.add('e'), (set) => set.add('e'), (set) => set.delete('e')]) {
    step(maps[0].orSet('s'));
    untilSame(simulation, maps);
  }
  expect(heard).toEqual(maps.map(() => ['set e -', 'set e -', 'delete - e']));
});

it('overwriting a register is one change, with the value that it replaces', () => {
  const { simulation, maps } = mapCluster(2);
  const heard = maps.map(record);
  for (const step of [(r) => r.set('a'), (r) => r.set('b'), (r) => r.delete()]) {
    step(maps[0].register('r'));
    untilSame(simulation, maps);
  }
  expect(heard).toEqual(maps.map(() => ['set a -', 'set b a', 'delete - b']));
});

it('all listeners get the changes in one order, although one of them writes', () => {
  const [map] = mapCluster(1).maps;
  map.onChange(({ value }) => text(value) === 'a' && map.set('k', 'b'));
  const heard = record(map);
  map.set('k', 'a');
  expect(heard).toEqual(['set a -', 'set b a']);
});

it('a listener that throws loses no record and no other change', () => {
  const { simulation, maps } = mapCluster(2);
  const heard = record(maps[1]);
  maps[1].onChange(({ key }) => {
    if (key === 'k0') throw new Error('a bug of the program');
  });
  for (let i = 0; i < 3; i++) maps[0].set(`k${i}`, `v${i}`);
  expect(() => simulation.run(1000)).toThrow('a bug of the program');
  simulation.run(1);
  expect(heard).toEqual(['set v0 -', 'set v1 -', 'set v2 -']);
});

it('a merged value that does not fit is dropped, and throws nowhere', () => {
  const { simulation, maps } = mapCluster(2, { limits: { valueBytes: 4 } });
  for (const map of maps) map.onConflict(() => bytesOf('too long'));
  maps[0].set('k', 'a');
  maps[1].set('k', 'b');
  untilSame(simulation, maps);
  expect(maps.map((map) => text(map.get('k')))).toEqual(['b', 'b']);
});

it.each([
  ['leave', STATUS.alive, { status: STATUS.left }],
  ['dead', STATUS.alive, { status: STATUS.dead }],
  ['join', STATUS.left, { status: STATUS.alive }],
  ['suspect', STATUS.alive, { status: STATUS.suspect }],
  ['update', STATUS.suspect, { status: STATUS.suspect }],
  ['stall', STATUS.dead, { status: STATUS.alive, stalled: true }],
])(
  'the member of the event %s agrees with it, although a later change was in the same batch',
  (type, status, expected) => {
    expect(memberAt(type, { name: 'a', status, stalled: false })).toMatchObject(expected);
  },
);

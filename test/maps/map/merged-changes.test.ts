// Postponed changes are merged, still add up to the map's state, and are bounded.
import { expect, it } from 'vitest';
import { POSTPONED_MAX } from '../../../src/maps/changes.ts';
import { Prng } from '../../../src/util/prng.ts';
import { LONG } from '../../helpers/long.ts';
import { mapCluster, range, text, untilSame } from './simulated.ts';

/** A writer, and a reader whose changes are postponed until release() has passed them all on. */
function postponed() {
  const { simulation, maps } = mapCluster(2, {}, { history: 0 });
  const [writer, reader] = maps;
  const heard = [];
  reader.onChange((change) => heard.push(change));
  reader.changes.postpone();
  const write = (...steps: (() => unknown)[]) => {
    for (const step of steps) {
      step();
      untilSame(simulation, maps);
    }
  };
  const release = () => {
    while (reader.changes.releaseNext());
    reader.changes.deliver();
    return heard.map(
      ({ type, key, value, previous }) => `${type} ${key} ${text(value) ?? '-'} ${text(previous) ?? '-'}`,
    );
  };
  return { writer, reader, heard, write, release };
}

it('a busy key keeps its place, and namespaces are kept apart', () => {
  const { writer, write, release } = postponed();
  write(
    () => writer.set('a', '1'),
    () => writer.own.set('a', 'own'),
    () => writer.set('b', '1'),
    () => writer.set('a', '2'),
  );
  expect(release()).toEqual(['set a 2 -', 'set a own -', 'set b 1 -']);
});

it.each([
  ['key', (map, i) => map.set('x', `${i}`), (map) => map.delete('x'), ['set x 0 -', 'delete x - 0']],
  ['element', (map) => map.orSet('x').add('e'), (map) => map.orSet('x').delete('e'), ['set x e -', 'delete x - e']],
  [
    'register',
    (map, i) => map.register('x').set(`${i}`),
    (map) => map.register('x').delete(),
    ['set x 0 -', 'delete x - 0'],
  ],
])('a short-lived %s is reported once, however often it returns', (_, add, remove, expected) => {
  const { writer, write, release } = postponed();
  for (const i of range(4))
    write(
      () => add(writer, i),
      () => remove(writer),
    );
  expect(release()).toEqual(expected);
});

it('the changes of a counter are merged for each writer', () => {
  const { writer, reader, heard, write, release } = postponed();
  for (const _ of range(3)) write(...[writer, reader].map((map) => () => map.counter('c').add()));
  release();
  expect(heard.map(({ node, previous }) => [node, previous !== undefined])).toEqual([
    ['n1', false],
    ['n1', true],
    ['n1', true],
    ['n0', false],
  ]);
});

it.each(range(3))('the changes of two writers add up to the state at any pace, seed %d', LONG, (seed) => {
  const { writer, reader, heard, write, release } = postponed();
  const random = new Prng(seed);
  for (const i of range(300)) {
    const [map, key] = [random.below(4) > 0 ? writer : reader, `k${random.below(3)}`];
    const steps = [
      () => map.set(key, `${i}`),
      () => map.delete(key),
      () => map.orSet('s').add(key),
      () => map.orSet('s').delete(key),
      () => reader.changes.releaseNext() || reader.changes.postpone(),
    ];
    write(steps[random.below(steps.length)]);
  }
  release();
  const [values, elements] = [new Map(), new Set()];
  for (const { space, key, value, previous } of heard) {
    if (space === 'set' && value) elements.add(text(value));
    else if (space === 'set') expect(elements.delete(text(previous))).toBe(true);
    else {
      expect(previous).toEqual(values.get(key));
      if (value) values.set(key, value);
      else expect(values.delete(key)).toBe(true);
    }
  }
  expect([values, elements]).toEqual([new Map(reader.entries()), new Set(reader.orSet('s').texts())]);
});

it('beyond their limit, the oldest postponed changes are delivered', LONG, () => {
  const { writer, heard, write, release } = postponed();
  write(() => range(POSTPONED_MAX + 10).map((i) => writer.set(`k${i}`, 'v')));
  expect(heard).toHaveLength(10);
  expect(release()).toHaveLength(POSTPONED_MAX + 10);
});

it('close() drops postponed changes, and ends the wait for them', () => {
  const { writer, reader, write, release } = postponed();
  write(() => writer.set('k', 'v'));
  let isOver = false;
  reader.changes.afterPostponed(() => (isOver = true));
  expect(isOver).toBe(false);
  reader.close();
  expect([isOver, release()]).toEqual([true, []]);
});

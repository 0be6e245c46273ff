import { expect, it } from 'vitest';
import { Simulation } from '../../../src/sim/index.ts';
import { STATUS } from '../../../src/wire/constants.ts';
import { seedsTo } from '../../helpers/sweep.ts';

const RARELY = { antiEntropyIntervalMs: 600_000 };

// Without the ring nothing else compares the copies before the next regular exchange.
it.each(seedsTo(6))('a new map whose first partner has died turns to another member (seed %i)', (seed) => {
  const sim = new Simulation({ seed, profile: 'lan' });
  for (const name of ['a', 'b', 'c', 'new']) sim.addNode(name);
  sim.joinAll();
  for (const name of ['a', 'b', 'c']) sim.map(name, 'm', RARELY);
  sim.map('a', 'm').set('key', 'value');
  sim.map('new', 'other');
  sim.run(20_000);
  for (const name of ['b', 'c']) sim.crash(name);
  const map = sim.map('new', 'm', RARELY);
  sim.until(() => ['b', 'c'].every((name) => sim.node('new').member(name)?.status === STATUS.dead), 60_000);
  sim.run(500);
  expect(map.has('key')).toBe(true);
});

import { expect, it } from 'vitest';
import { Simulation } from '../../src/sim/index.ts';
import { SWEEP, seedsTo, sweep } from '../helpers/sweep.ts';

/** Returns the members that the majority loses when three of them are paused just as a partition heals. */
function lossesAfter(cutMs, cutCount, haveCutPaused) {
  const sim = new Simulation({ seed: cutMs, history: 0 });
  const names = Array.from({ length: 13 }, (_, i) => sim.addNode(`${cutMs}n${i}`).name);
  const [cut, slow] = [names.slice(0, cutCount), names.slice(10)];
  sim.acquaint();
  sim.run(3000);
  for (const name of haveCutPaused ? [...slow, ...cut] : slow) {
    sim.pause(name, 900);
    sim.run(1500);
  }
  sim.run(11_000);
  const losses = [];
  const event = ({ name }, { type, member }) => {
    if (type === 'dead' && !cut.includes(name) && !cut.includes(member.name)) losses.push(member.name);
  };
  sim.check({ name: 'majority', event });
  const heal = sim.partition(cut);
  sim.run(cutMs);
  heal();
  for (const name of slow) sim.pause(name, 800);
  sim.run(3000);
  return losses;
}

// Guarantee member-7
it.each([
  [1, false],
  [1, true],
  [4, false],
  [4, true],
])('%i members that return allow for announced pauses (paused themselves: %s)', SWEEP, (count, havePaused) => {
  const all = seedsTo(98).map((i) => 959 + 41 * i);
  const durations = sweep([1082, 1287, 1697, 1738, 2435], all);
  expect(durations.flatMap((ms) => lossesAfter(ms, count, havePaused))).toEqual([]);
});

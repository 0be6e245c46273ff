import { expect, it } from 'vitest';
import { Simulation } from '../../../src/lab/sim/index.ts';
import { LONG, LONG_SWEEP } from '../../helpers/long.ts';
import { seedsTo, sweep } from '../../helpers/sweep.ts';
import { runOverloadTrial } from '../../trials/overload-trial.ts';

function sharing(members: number, seed = 1) {
  const sim = new Simulation({ seed, history: 0 });
  sim.addNodes(members);
  sim.acquaint();
  const cpu = sim.shareCpu(2);
  sim.run(6000);
  /** The cores that the next two seconds use. */
  const load = () => {
    const { usedMs } = cpu;
    sim.run(2000);
    return (cpu.usedMs - usedMs) / 2000;
  };
  return { sim, cpu, load };
}

it('members that share a CPU use no more of it than there is', () => {
  const { cpu, load } = sharing(20);
  cpu.cores = load() / 2;
  expect(load() / cpu.cores).toBeCloseTo(1, 1);
});

it.each([0, -1, Number.NaN])('%d cores are refused', (cores) => {
  expect(() => new Simulation().shareCpu(cores)).toThrow('cores: expected a number above 0');
});

it.each(seedsTo(sweep(2, 10)))('a cluster agrees and is idle soon after an overload (seed %i)', LONG_SWEEP, (seed) => {
  expect(runOverloadTrial(seed).problem).toBeUndefined();
});

it.each([98, 479])('the pauses that killed members had announced are awaited once (seed %i)', LONG, (seed) => {
  expect(runOverloadTrial(seed).problem).toBeUndefined();
});

it('a mass failure does not keep a CPU busy that has little to spare', LONG_SWEEP, () => {
  const members = sweep(150, 300);
  const { sim, cpu, load } = sharing(members);
  cpu.cores = 1.8 * load();
  for (const { name } of sim.up.slice(0.9 * members)) sim.crash(name);
  sim.run(25_000);
  expect(sim.isConverged()).toBe(true);
  expect(load() / cpu.cores).toBeLessThan(0.8);
});

it.each([1, 2, 3])('a member that is cut off gives up on members that have announced pauses (seed %i)', (seed) => {
  const sim = new Simulation({ seed, history: 0 });
  for (const name of 'abcd') sim.addNode(name);
  sim.acquaint();
  for (const name of 'abc') {
    sim.run(5000);
    sim.pause(name, 1000);
  }
  sim.run(15_000);
  sim.partition(['d']);
  sim.run(30_000);
  expect(sim.node('d').engine.aliveCount).toBe(1);
});

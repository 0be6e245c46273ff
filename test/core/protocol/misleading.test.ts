// @module-tag long
// Networks and processes that mislead a failure detector.
import { expect, it } from 'vitest';
import { STATUS } from '../../../src/core/wire/constants.ts';
import { partition, Simulation } from '../../../src/lab/sim/index.ts';
import { acquainted } from '../../helpers/simulations.ts';
import { runDetectorTrial } from '../../trials/detector-trial.ts';

function eventsOf(sim, type) {
  const seen = [];
  sim.check({ name: type, event: (node, event) => event.type === type && seen.push({ at: node.name, ...event }) });
  return seen;
}

const watcherOf = (sim, name) => sim.up.find(({ engine }) => engine.watchTarget?.name === name).name;

it.each([
  ['racks', 12],
  ['racks', 30],
  ['racks-one-way', 12],
  ['few', 6],
  ['few', 30],
  ['few-one-way', 12],
  ['one-way', 12],
])('in the partition "%s" of %i members nobody dies twice', (fault, members) => {
  expect(runDetectorTrial(1, { setting: { members, faults: [fault] } }).problem).toBeUndefined();
});

it('a member that reaches others, while a firewall rejects everything for it, dies only once', () => {
  expect(runDetectorTrial(103, { setting: { members: 8, faults: ['few', 'firewall'] } }).problem).toBeUndefined();
});

it.each([true, false])('no process that restarts at a new address is declared dead (crash: %s)', (closeSockets) => {
  const setting = { members: 40, faults: ['restarts'], closeSockets };
  for (const seed of [2, 4]) expect(runDetectorTrial(seed, { setting }).problem).toBeUndefined();
});

it('a member that is heard only through others stays alive, and its watcher names it', () => {
  const sim = acquainted(8, { seed: 1, history: 0 }, 10_000);
  const [unreached, deaths] = [eventsOf(sim, 'unreached'), eventsOf(sim, 'dead')];
  const watcher = watcherOf(sim, 'n0');
  sim.rule(partition([watcher], ['n0']));
  sim.run(60_000);
  expect(deaths).toEqual([]);
  expect(unreached).toEqual([{ at: watcher, type: 'unreached', name: 'n0', by: 'packet' }]);
});

it('a suspicion that follows a failed stream ping has an open poll, whose veto keeps the member alive', () => {
  const sim = acquainted(12, { seed: 1, history: 0 }, 10_000);
  const [suspicions, deaths] = [eventsOf(sim, 'suspect'), eventsOf(sim, 'dead')];
  const watcher = watcherOf(sim, 'n0');
  const friend = sim.up.find(({ name }) => name !== 'n0' && name !== watcher).name;
  // Every other heartbeat arrives, and only one member reaches their sender.
  sim.rule(({ from, to, nowMs }) =>
    (to === 'n0' && from !== friend) || (from === 'n0' && to === watcher && nowMs % 500 < 250) ? 'drop' : undefined,
  );
  sim.run(20_000);
  expect(suspicions.length).toBeGreaterThan(0);
  expect(deaths).toEqual([]);
});

it('a member that takes no connections stays alive, and its watcher names it', () => {
  const sim = acquainted(5, { seed: 1, history: 0 }, 10_000);
  const [unreached, deaths] = [eventsOf(sim, 'unreached'), eventsOf(sim, 'dead')];
  sim.node('n0').refusals++;
  for (const stream of [...sim.node('n0').streams]) stream.reset();
  sim.run(20_000);
  expect(deaths).toEqual([]);
  expect(unreached).toEqual([{ at: watcherOf(sim, 'n0'), type: 'unreached', name: 'n0', by: 'stream' }]);
});

it('a member whose TCP is dropped is named as soon as two connections have timed out', () => {
  const sim = acquainted(5, { seed: 1, history: 0 }, 10_000);
  const unreached = eventsOf(sim, 'unreached');
  sim.rule(({ to, kind }) => (to === 'n0' && kind !== 'packet' ? 'drop' : undefined));
  for (const stream of [...sim.node('n0').streams]) stream.reset();
  sim.run(25_000);
  expect(unreached).toContainEqual({ at: watcherOf(sim, 'n0'), type: 'unreached', name: 'n0', by: 'stream' });
});

it('nobody is named for lost packets, or for a death', () => {
  const sim = acquainted(10, { seed: 1, history: 0, network: { loss: 0.05 } }, 0);
  const unreached = eventsOf(sim, 'unreached');
  sim.run(60_000);
  sim.crash('n0');
  sim.crash('n1', { closeSockets: true });
  sim.run(60_000);
  expect(unreached).toEqual([]);
});

function paused(times) {
  const sim = acquainted(5, { seed: 1, history: 0 }, 10_000);
  const deaths = eventsOf(sim, 'dead');
  for (let i = 0; i < times; i++) {
    deaths.length = 0;
    sim.pause('n0', 2000);
    sim.run(20_000);
  }
  return { sim, deaths, allowanceMs: () => sim.node('n0').engine.pauseAllowanceMs };
}

it('after a pause of 2 s a silent failure is known within 4 s', () => {
  const { sim } = paused(1);
  sim.crash('n0');
  const isKnown = () => sim.up.every((node) => node.member('n0').status === STATUS.dead);
  expect(sim.until(isKnown, 10_000)).toBeLessThan(4000);
});

it('a single pause is forgiven after five minutes', () => {
  const { sim, allowanceMs } = paused(1);
  expect(allowanceMs()).toBe(2500);
  sim.run(5 * 60_000);
  expect(allowanceMs()).toBe(0);
});

it('a repeated pause causes no death, and is remembered for longer', () => {
  const { sim, deaths, allowanceMs } = paused(2);
  expect(deaths).toEqual([]);
  sim.run(10 * 60_000);
  expect(allowanceMs()).toBe(2500);
});

it('phi accrual leaves the members of other zones to those zones', () => {
  const sim = new Simulation({ seed: 1, history: 0, profile: 'lan', tuning: { phiThreshold: 8 } });
  const [east] = ['east', 'west'].map((zone) => sim.addNodes(3, zone, { zone }).map(({ name }) => name));
  sim.joinAll();
  sim.run(20_000);
  const deaths = eventsOf(sim, 'dead');
  sim.partition(east);
  sim.run(15_000);
  expect(deaths).toEqual([]);
});

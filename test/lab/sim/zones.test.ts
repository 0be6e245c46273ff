// @module-tag long
import { expect, test } from 'vitest';
import { STATUS } from '../../../src/core/wire/constants.ts';
import type { SimNode } from '../../../src/lab/sim/node/sim-node.ts';
import { zonedCluster, zoneOfName } from '../../helpers/zones.ts';

const LINE_MS = 40;

const knowsDead =
  (victim: string) =>
  ({ engine }: SimNode): boolean =>
    engine.member(victim)?.status === STATUS.dead;

test('a crash is known in its zone first, and in the other zones one delay of the line later', () => {
  const { sim } = zonedCluster({ sizes: [10, 10, 10], lineMs: LINE_MS });
  sim.run(5000);
  sim.crash('rome-4');
  const home = sim.up.filter(({ name }) => zoneOfName(name) === 'rome');
  const others = sim.up.filter((node) => !home.includes(node));
  sim.until(() => home.every(knowsDead('rome-4')), 2000);
  expect(others.some(knowsDead('rome-4'))).toBe(false);
  expect(sim.until(() => others.every(knowsDead('rome-4')), 5000)).toBeLessThanOrEqual(LINE_MS + 50);
});

test('a zone that is cut off is one event for each member, and nobody dies', () => {
  const { sim, lines, zoneEvents } = zonedCluster({ sizes: [6, 6, 6], lineMs: LINE_MS });
  sim.run(5000);
  lines.cut.add('rome');
  sim.run(60_000);
  for (const { name, events } of sim.up) {
    expect(events.filter(({ type }) => type === 'dead' || type === 'suspect')).toEqual([]);
    const lost = zoneOfName(name) === 'rome' ? ['lost oslo', 'lost paris'] : ['lost rome'];
    expect(zoneEvents.get(name)?.sort()).toEqual(lost);
  }
  // Updates of the meantime arrive when the line is back.
  sim.crash('rome-2');
  sim.crash('paris-3');
  sim.run(10_000);
  expect(sim.isConverged()).toBe(false);
  lines.cut.delete('rome');
  expect(sim.until(() => sim.isConverged(), 60_000)).toBeLessThan(10_000);
  sim.run(5000);
  for (const { name } of sim.up) expect(zoneEvents.get(name)?.at(-1)).toMatch('back');
});

test('a member that stood still for some seconds does not believe that it has lost the other zones', () => {
  const { sim, zoneEvents } = zonedCluster({ sizes: [3, 3], lineMs: LINE_MS });
  sim.run(5000);
  for (const ms of [4000, 2900, 3700]) {
    for (const name of ['paris-0', 'paris-1', 'paris-2']) sim.pause(name, ms);
    sim.run(10_000);
  }
  expect([...zoneEvents].filter(([name]) => name.startsWith('paris'))).toEqual([]);
});

test('a member that starts while a zone is cut off learns that it is lost', () => {
  const { sim, lines, zoneEvents } = zonedCluster({ sizes: [5, 3], lineMs: LINE_MS });
  sim.run(5000);
  lines.cut.add('rome');
  sim.run(10_000);
  sim.addNode('paris-9', { zone: 'paris' });
  sim.act('paris-9', (engine, nowMs) => engine.join(nowMs, [sim.node('paris-1').address]));
  sim.run(5000);
  expect(zoneEvents.get('paris-9')).toEqual(['lost rome']);
  lines.cut.clear();
  sim.run(5000);
  expect(zoneEvents.get('paris-9')).toEqual(['lost rome', 'back rome']);
});

test('an outage costs no more messages when many outages came before the members joined', () => {
  const messagesAfter = (outages: number): number => {
    const { sim, lines, zoneEvents } = zonedCluster({ sizes: [3, 3], lineMs: LINE_MS, history: 0 });
    const outage = (): void => {
      lines.cut.add('rome');
      sim.run(8000);
      lines.cut.clear();
      sim.run(8000);
    };
    const received = (): number => sim.up.reduce((sum, { engine }) => sum + engine.stats.layerMessagesReceived, 0);
    for (let i = 0; i < outages; i++) outage();
    for (let i = 3; i < 12; i++) sim.addNode(`paris-${i}`, { zone: 'paris' });
    sim.joinAll();
    const before = received();
    outage();
    expect(zoneEvents.get('paris-11')).toEqual(['lost rome', 'back rome']);
    return received() - before;
  };
  expect(messagesAfter(40)).toBeLessThan(1.5 * messagesAfter(0));
});

test('after an hour the members of a lost zone are declared dead, and they come back with the line', () => {
  const { sim, lines, zoneEvents } = zonedCluster({ sizes: [3, 3], lineMs: LINE_MS });
  sim.run(5000);
  lines.cut.add('rome');
  sim.run(3_590_000);
  expect(sim.up.every(({ engine }) => engine.aliveCount === 6)).toBe(true);
  sim.run(30_000);
  expect(sim.up.every(({ engine }) => engine.aliveCount === 3)).toBe(true);
  lines.cut.clear();
  sim.until(() => sim.isConverged(), 120_000);
  sim.run(10_000);
  expect(zoneEvents.get('paris-1')).toEqual(['lost rome', 'back rome']);
});

test('the update after the death of all three relays of a zone crosses within two seconds', () => {
  const { sim } = zonedCluster({ sizes: [10, 10], lineMs: LINE_MS });
  sim.run(5000);
  for (const relay of ['rome-0', 'rome-1', 'rome-2']) sim.crash(relay);
  const next = 'rome-5';
  sim.run(100);
  sim.act(next, (engine, nowMs) => engine.setStalled(nowMs, true));
  const others = sim.up.filter(({ name }) => zoneOfName(name) === 'paris');
  expect(sim.until(() => others.every(({ engine }) => engine.member(next)?.stalled), 5000)).toBeLessThan(2000);
});

test.each([0, 1, 2])(
  'an update crosses in a second although relay %i is dead and the first packet is lost',
  (relay) => {
    const { sim, lines } = zonedCluster({ sizes: [6, 6], lineMs: LINE_MS });
    sim.run(5000);
    sim.crash(`rome-${relay}`);
    lines.loss = 1;
    sim.act('rome-5', (engine, nowMs) => engine.setStalled(nowMs, true));
    sim.run(10);
    lines.loss = 0;
    const others = sim.up.filter(({ name }) => zoneOfName(name) === 'paris');
    expect(sim.until(() => others.every(({ engine }) => engine.member('rome-5').stalled), 5000)).toBeLessThan(1000);
  },
);

test.each([0, 1, 2])('an update crosses at once although all relays but %i leave the other zone', (staying) => {
  const { sim } = zonedCluster({ sizes: [6, 6], lineMs: LINE_MS });
  sim.run(5000);
  for (const relay of [0, 1, 2].filter((n) => n !== staying)) {
    sim.act(`paris-${relay}`, (engine, nowMs) => engine.leave(nowMs));
    sim.run(1);
    sim.crash(`paris-${relay}`);
  }
  sim.act('rome-5', (engine, nowMs) => engine.setStalled(nowMs, true));
  const others = sim.up.filter(({ name }) => zoneOfName(name) === 'paris');
  expect(sim.until(() => others.every(({ engine }) => engine.member('rome-5').stalled), 15_000)).toBeLessThan(300);
});

test.each([0, 1, 2])('an update is repeated after later ones when all receivers but %i were dead', (staying) => {
  const { sim } = zonedCluster({ sizes: [6, 12], lineMs: LINE_MS });
  sim.run(5000);
  for (const relay of [0, 1, 2].filter((n) => n !== staying)) sim.crash(`paris-${relay}`);
  const changed = [3, 4, 5, 6, 7, 8, 9, 10, 11].map((n) => `rome-${n}`);
  for (const name of changed) {
    sim.act(name, (engine, nowMs) => engine.setStalled(nowMs, true));
    sim.run(25);
  }
  const others = sim.up.filter(({ name }) => zoneOfName(name) === 'paris');
  const knowsAll = ({ engine }) => changed.every((name) => engine.member(name).stalled);
  expect(sim.until(() => others.every(knowsAll), 15_000)).toBeLessThan(1000);
});

test.each([1, 5])('a relay in a zone of %i gives up its role while it is stalled, and then resumes it', (size) => {
  const { sim, lines } = zonedCluster({ sizes: [3, size], lineMs: LINE_MS, tuning: { pushPullIntervalMs: 0 } });
  const steadyBytes = () => {
    sim.run(20_000);
    lines.bytes = 0;
    sim.run(6000);
    return lines.bytes;
  };
  const usual = steadyBytes();
  for (const isStalled of [true, false]) {
    sim.act('rome-0', (engine, nowMs) => engine.setStalled(nowMs, isStalled));
    sim.until(() => sim.up.every(({ engine }) => engine.member('rome-0').stalled === isStalled), 500);
    expect(steadyBytes() / usual).toBeCloseTo(isStalled && size === 1 ? 0 : 1, 1);
  }
});

test('the only member of a zone is known to have resumed, although that update was lost', () => {
  const { sim, lines } = zonedCluster({ sizes: [3, 1], lineMs: LINE_MS });
  const isStalled = () => sim.node('paris-0').engine.member('rome-0').stalled;
  sim.run(5000);
  sim.act('rome-0', (engine, nowMs) => engine.setStalled(nowMs, true));
  sim.run(10_000);
  lines.cut.add('rome');
  sim.act('rome-0', (engine, nowMs) => engine.setStalled(nowMs, false));
  sim.run(500);
  expect(isStalled()).toBe(true);
  lines.cut.clear();
  sim.run(5000);
  expect(isStalled()).toBe(false);
});

test('with half of all packets lost between the zones nobody is suspected, and updates still arrive', () => {
  const { sim, lines, zoneEvents } = zonedCluster({ sizes: [8, 8, 8], lineMs: LINE_MS });
  lines.loss = 0.5;
  sim.run(60_000);
  for (const { events } of sim.up) expect(events.filter(({ type }) => type === 'suspect')).toEqual([]);
  expect(zoneEvents.size).toBe(0);
  for (const victim of ['paris-7', 'rome-7', 'oslo-7']) sim.crash(victim);
  sim.until(() => sim.isConverged(), 12_000);
});

test('when a lost zone returns, each side repairs its list with one exchange', () => {
  const { sim, lines } = zonedCluster({ sizes: [20, 20], tuning: { pushPullIntervalMs: 0 } });
  sim.run(20_000);
  lines.cut.add('rome');
  sim.run(15_000);
  for (const name of ['paris-10', 'rome-10']) sim.crash(name);
  sim.run(5000);
  const exchanges = () => sim.up.reduce((sum, { engine }) => sum + engine.stats.syncsStarted, 0);
  const before = exchanges();
  lines.cut.clear();
  sim.until(() => sim.isConverged(), 3000);
  expect(exchanges() - before).toBe(2);
});

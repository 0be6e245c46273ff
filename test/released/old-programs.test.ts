// Programs that were written against 83dd618, for behaviour that its names alone do not show.
import { BoundsChecker, Simulation } from 'hearsay/sim';
import { expect, it } from 'vitest';
import { nextEvent, startNode, startNodes } from '../helpers/clusters.ts';
import { LONG } from '../helpers/long.ts';

function pair(): Simulation {
  const sim = new Simulation({ seed: 1 });
  sim.addNodes(2);
  sim.joinAll();
  return sim;
}

it('settle() of a checker is called after a run, also that of a subclass', () => {
  const calls: string[] = [];
  class Mine extends BoundsChecker {}
  Mine.prototype.settle = function (simulation) {
    BoundsChecker.prototype.settle.call(this, simulation);
    calls.push('subclass');
  };
  pair()
    .check({ name: 'mine', settle: () => calls.push('object') }, new Mine())
    .run(1000);
  expect(calls).toEqual(['object', 'subclass']);
});

it('sim.map() may be called in a condition', () => {
  const sim = pair();
  sim.map('n0', 'm').set('k', 'v');
  expect(sim.until(() => sim.map('n1', 'm').has('k'), 60_000)).toBeLessThan(15_000);
});

it('estimate() takes up to 255 cycles, also on the engine of a simulation, and is counted', async () => {
  const sim = pair();
  expect(await sim.cluster('n0').estimate({ cycles: 255 })).toBeCloseTo(2);
  const request = sim.act('n0', (engine, now) => engine.estimate(now, 100));
  sim.run(30_000);
  expect(sim.node('n0').events.at(-1)).toMatchObject({ type: 'done', request, detail: '2' });
  expect((await sim.cluster('n1').stats()).engine.averagesReceived).toBeGreaterThan(100);
});

it('the deprecated counters of maps count', async () => {
  const sim = pair();
  const [map] = ['n0', 'n1'].map((name) => sim.cluster(name).map('m'));
  await sim.runAsync(2000);
  for (const key of ['a', 'b']) map?.set(key, 'v');
  await map?.exchange('n1');
  expect(map?.stats).toMatchObject({ writesWanted: 2, writesAllowed: Number.MAX_SAFE_INTEGER });
  expect((await sim.cluster('n1').stats()).engine.stateMessagesReceived).toBeGreaterThan(0);
});

// Guarantee release-1
it('the functions of keys may be taken off their object', async () => {
  const [first, second] = [1, 2].map((byte) => new Uint8Array(16).fill(byte)) as [Uint8Array, Uint8Array];
  const { list, add, use, remove } = (await startNode('a', { keys: [first] })).keys;
  await add(second);
  await use(second);
  await remove(first);
  expect(await list()).toEqual([second]);
});

it.each([
  [65_501, false],
  [20 * 1024 * 1024, true],
])('send() without keys carries %d bytes to another member', LONG, async (length, reliable) => {
  const [a, b] = await startNodes(['a', 'b'], { profile: 'lan' });
  if (!a || !b) throw new Error('no cluster');
  const arrived = nextEvent(b, 'message');
  await a.send('b', new Uint8Array(length), { reliable });
  const { from, data } = await arrived;
  expect([from, data.length]).toEqual(['a', length]);
  await expect(a.send('b', new Uint8Array(length + 1), { reliable })).rejects.toThrow(`at most ${length} bytes`);
});

/** A member of 83dd618 announces maps, but has no layers. */
function withOldMember(): Simulation {
  const sim = pair();
  sim.addNode('old', { lacks: ['maps', 'broadcast'] });
  sim.act('old', (engine, now) => engine.setReplicates(now, true));
  sim.joinAll();
  sim.run(2000);
  return sim;
}

it('an old member gets a broadcast of 1,384 bytes', async () => {
  const sim = withOldMember();
  expect(await sim.cluster('n0').broadcast('x'.repeat(1384))).toMatchObject({ delivered: 1, unconfirmed: 1 });
  await sim.runAsync(1000);
  expect(sim.node('old').messages()).toEqual(['x'.repeat(1384)]);
});

// Guarantee release-4
it('synced() does not wait for an old member, which is no peer', async () => {
  const sim = withOldMember();
  sim.cluster('n1').map('m');
  await sim.runAsync(1000);
  const map = sim.cluster('n0').map('m');
  expect(await sim.untilAsync(map.synced(), 2000)).toBe(1);
  expect(map.peers).toEqual(['n1']);
});

// Guarantee release-4
it('an old member that cannot share maps causes one warning', async () => {
  const warnings: string[] = [];
  const sim = withOldMember();
  const warn = ({ code }, message) => warnings.push(`${code} ${message}`);
  sim.node('n0').logger = { debug() {}, info() {}, warn, error() {} };
  for (const name of ['a', 'b', 'c']) sim.cluster('n0').map(name).set('k', 'v');
  await sim.runAsync(10_000);
  expect(warnings).toEqual([expect.stringMatching(/^HEARSAY_OLD_MEMBER "old" runs a version/)]);
});

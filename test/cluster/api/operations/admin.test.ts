// @module-tag long
// The questions of operators to a cluster, on real sockets. test/features/layers/reports.test.ts tests all cases in
// virtual time.
import { expect, it } from 'vitest';
import { type Coordinate, distance } from '../../../../src/features/layers/coordinates/vivaldi.ts';
import { nextEvent, startNode, startNodes, TIMEOUT_MS } from '../../../helpers/clusters.ts';

it('pingAt() reaches a node of another cluster, but only by its own name', async () => {
  const [a, b] = [await startNode('a'), await startNode('b')];
  await expect.poll(() => a.admin.pingAt('b', b.self.address).catch(() => -1)).toBeGreaterThanOrEqual(0);
  await expect(a.admin.pingAt('c', b.self.address)).rejects.toMatchObject({ code: 'ERR_TIMEOUT' });
  await expect(a.admin.pingAt('b', 'nowhere')).rejects.toThrow('address: expected "ip:port", got "nowhere"');
});

it('a cluster tells an operator if all agree, who answers, how updates spread and why a member failed', async () => {
  const [a, b, c] = await startNodes(['a', 'b', 'c']);
  await expect.poll(() => a.admin.agreement()).toMatchObject({ asked: 2, answered: 2, same: 2, behind: [] });
  const { answered, missing } = await a.admin.reachability();
  expect([[...answered.keys()].sort(), missing]).toEqual([['b', 'c'], []]);
  expect([...(await a.admin.roundTrips()).keys()].sort()).toEqual(['b', 'c']);
  expect([...(await a.admin.coordinates()).keys()].sort()).toEqual(['a', 'b', 'c']);
  // A probe may move the coordinates between the two calls.
  const difference = async () => {
    const coordinates = await a.admin.coordinates();
    return 1000 * distance(coordinates.get('a') as Coordinate, coordinates.get('b') as Coordinate) - (await a.rtt('b'));
  };
  await expect.poll(difference, { timeout: TIMEOUT_MS }).toBe(0);

  const rumor = await a.admin.rumor();
  await expect.poll(async () => [...(await a.admin.spread(rumor)).arrivals.keys()].sort()).toEqual(['a', 'b', 'c']);

  const dead = nextEvent(a, 'dead');
  await c.stop();
  await dead;
  expect((await a.admin.suspicions())[0]).toMatchObject({ name: 'c', outcome: 'failed' });
  const [latest] = await a.admin.news();
  expect(latest).toMatchObject({ kind: 'failed', about: 'c' });
  expect(Math.abs(Date.now() - (latest?.heardAt ?? 0))).toBeLessThan(10_000);
  const left = nextEvent(b, 'leave');
  expect(await a.admin.prune({ olderThanMs: 3_600_000 })).toBe(0);
  expect(await a.admin.prune({ names: [c.name] })).toBe(1);
  expect((await left).name).toBe('c');
});

it('wrong arguments of an operator are refused with advice', async () => {
  const [a] = await startNodes(['a']);
  await expect(a?.admin.agreement({ ask: 0 })).rejects.toThrow('ask: expected a whole number from 1 up, got 0');
  await expect(a?.admin.spread({} as never)).rejects.toThrow('news: expected what news() or rumor() gave');
  await expect(a?.admin.prune({ names: ['a'] })).rejects.toThrow(
    'names: expected members that have failed, got also a',
  );
});

import { expect, test } from 'vitest';
import { segmentsOf } from '../../../src/agent/dashboard/parts/segments.ts';
import { because, describeMember, describeState, reporter } from '../../../src/agent/dashboard/parts/words.ts';
import { holdingsOf } from '../../../src/agent/view/shard-words.ts';
import { joined } from '../../helpers/simulations.ts';

test('the reason of a failure names who probed and who was suspected', () => {
  const steps = [
    { kind: 'suspected', by: 'chat-1', afterMs: 0 },
    { kind: 'failed', by: 'chat-1', afterMs: 4000 },
  ];
  expect(because({ name: 'chat-3', outcome: 'failed', steps }, 0)).toMatch(
    /^chat-1 probed chat-3 repeatedly and got no answer, so chat-3 was suspected\./,
  );
});

test("the sentence of a member's panel leaves the round trip to its table", () => {
  const picture = { agent: { self: 1 }, members: { states: ['a'], trips: [1.2], since: [0] } };
  expect([describeState(picture, 0, 0), describeMember(picture, 0, 0)]).toEqual(['alive', 'alive, about 1.2 ms away']);
});

test("a member's panel lists its shards and singletons", () => {
  const host = (name, open, state = 'serving') => ({ name, open, state });
  const all = [
    { name: 'carts', count: 4, hosts: [host('a', [0, 1, 2], 'draining'), host('b', [3])] },
    { name: 'report', count: 1, isSingleton: true, hosts: [host('a', [0])] },
  ];
  expect(holdingsOf(all, 'a')).toEqual([
    ['carts', '3 of 4 shards, draining'],
    ['report', 'singleton, owner'],
  ]);
  expect(holdingsOf(all, 'c')).toEqual([]);
});

test('failed instances have their share of the bar, and one among thousands is visible', () => {
  const widths = (instances, passing) =>
    segmentsOf({ instances, passing, problems: [{ status: 'failed' }] }).map(({ width }) => Math.round(width));
  expect([widths(3, 2), widths(5000, 4999), widths(1, 0), widths(400, 100)]).toEqual([
    [67, 33],
    [98, 2],
    [100],
    [25, 75],
  ]);
});

test.each([true, false])('the reason of a death says whether it was a crash: %s', async (closeSockets) => {
  const sim = joined(4, { seed: 1, profile: 'fast' });
  sim.run(5000);
  sim.crash('n3', { closeSockets });
  sim.run(5000);
  const all = (await Promise.all(['n0', 'n1', 'n2'].map((name) => sim.cluster(name).admin.suspicions()))).flat();
  const seen = all.filter((one) => reporter(one) === undefined);
  expect(new Set(seen.map(({ hasCrashed }) => hasCrashed === true))).toEqual(new Set([closeSockets]));
  for (const one of seen) expect(because(one, 0)).toMatch(closeSockets ? /has crashed/ : /got no answer/);
});

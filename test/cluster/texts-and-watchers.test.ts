// Text comes back as it was given, and one subscriber costs the same beside any number of others.
import { expect, test, vi } from 'vitest';
import { TopicCounters } from '../../src/cluster/api/topics/topic-counters.ts';
import { Subscriptions } from '../../src/cluster/api/topics/topics.ts';
import { PrefixIndex } from '../../src/core/util/prefix-index.ts';
import { joined } from '../helpers/simulations.ts';

test('keys, tags and topics keep a byte order mark, and getJson() skips that of a value', async () => {
  const sim = joined(2, { seed: 1 });
  const [a, b] = [sim.cluster('n0'), sim.cluster('n1')];
  const [ours, theirs] = [a.map('m'), b.map('m')];
  const topics: string[] = [];
  b.subscribe('\ufeffid', ({ topic }) => topics.push(topic));
  ours.set('id', '1');
  ours.set('\ufeffid', '\ufeff2');
  await a.setTags({ '\ufeffid': '\ufeff' });
  await a.broadcast('', { topic: '\ufeffid' });
  await sim.untilAsync(() => theirs.size === 2 && '\ufeffid' in (b.member('n0')?.tags ?? {}), 10_000);
  expect([...theirs.keys()].sort()).toEqual(['id', '\ufeffid']);
  expect([theirs.getJson('\ufeffid'), b.member('n0')?.tags, topics]).toEqual([
    2,
    { '\ufeffid': '\ufeff' },
    ['\ufeffid'],
  ]);
});

test('a map refuses a key with half of a surrogate pair, which UTF-8 would merge with others', () => {
  const map = joined(1, { seed: 1 }).cluster('n0').map('m');
  expect(() => map.set('\u{1f600}'.slice(0, 1), '')).toThrow('key: expected well-formed text');
  map.set('\u{1f600}', '');
  expect([...map.keys()]).toEqual(['\u{1f600}']);
});

test('a change reaches the watchers of its prefixes, and no other is looked at', async () => {
  const map = joined(1, { seed: 1 }).cluster('n0').map('m');
  const watchers = Array.from({ length: 1000 }, (_, i) => map.subscribe({ prefix: `user/${i}` }));
  const pushes = vi.spyOn(Object.getPrototypeOf(watchers[0]), 'push');
  map.set('user/123', '');
  for (const i of [1, 12, 123]) expect((await watchers[i].next()).value.key).toBe('user/123');
  expect(pushes).toHaveBeenCalledTimes(3);
});

test('a prefix index forgets what was deleted', () => {
  const index = new PrefixIndex<number>();
  const entries = ['', 'a', 'a', 'b'].map((prefix, i) => [prefix, i] as const);
  for (const entry of entries) index.add(...entry);
  index.delete('a', 1);
  const found: number[] = [];
  index.match('ab', (item) => found.push(item));
  expect([found, index.all()]).toEqual([
    [0, 2],
    [0, 2, 3],
  ]);
  for (const entry of entries) index.delete(...entry);
  expect(index.isEmpty).toBe(true);
});

test('a subscription to a topic costs no more CPU time beside 50,000 others', () => {
  const cpuOf = (others: number): number => {
    const subscriptions = new Subscriptions(
      { now: Date.now, watchGaps() {}, changed() {} },
      new TopicCounters(Date.now),
    );
    for (let i = 0; i < others; i++) subscriptions.add('topic', () => {});
    const before = process.cpuUsage();
    const ends = Array.from({ length: 1000 }, () => subscriptions.add('topic', () => {}));
    for (const end of ends) end();
    const { user, system } = process.cpuUsage(before);
    return user + system;
  };
  // A copy of the list for each would make it a hundred times as much. The 50 ms are for the garbage collector.
  expect(cpuOf(50_000)).toBeLessThan(10 * cpuOf(0) + 50_000);
});

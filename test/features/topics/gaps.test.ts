import { expect, it } from 'vitest';
import { TopicCounters } from '../../../src/cluster/api/topics/topic-counters.ts';
import { Subscriptions } from '../../../src/cluster/api/topics/topics.ts';
import { encodeFrame } from '../../../src/features/layers/topics/frame.ts';
import { lossesSince, RecentTopics } from '../../../src/features/topics/recent-topics.ts';
import { TopicIndex } from '../../../src/features/topics/topic-index.ts';
import { encodeLosses, parseLosses, parseRelay } from '../../../src/features/topics/wire.ts';
import { LONG } from '../../helpers/long.ts';
import { dropTcp, listen, publishSteadily, range, scene, stamped } from './scene.ts';

// Guarantee topic-7
it('a publisher that is late for subscribed() causes a gap only at the new subscriptions', async () => {
  const { sim, clusters } = await scene(3);
  const [steady, subscriber, blocked] = clusters;
  const old = listen(sim, subscriber, 't');
  await blocked.publish('other', 'x');
  await sim.runAsync(100);
  sim.block('n2', 3000);
  const [fresh, sameTopic] = [listen(sim, subscriber, 'new'), listen(sim, subscriber, 't')];
  for (const i of range(40)) {
    void subscriber.subscribed();
    void steady.publish('t', stamped(sim, i));
    await sim.runAsync(100);
  }
  expect([old.ids, old.gaps, sameTopic.gaps, fresh.gaps]).toEqual([range(40), [], [], ['loss']]);
});

it('a first subscription and a clean leave cause no gap while others publish', async () => {
  const { sim, clusters } = await scene(3);
  const traffic = publishSteadily(sim, clusters.slice(1), 'other');
  await traffic(50);
  const first = listen(sim, clusters[0], 't');
  const late = sim.cluster(sim.addNode('late').name);
  const joining = listen(sim, late, 't');
  void late.join(['n0']);
  await traffic(100);
  const leaving = listen(sim, clusters[0], 'other');
  await traffic(50);
  void clusters[0].leave({ lingerMs: 50 });
  await traffic(300);
  expect([first.gaps, joining.gaps, leaving.gaps, leaving.ids.length > 0]).toEqual([[], [], [], true]);
  await Promise.all(clusters.slice(1).map((cluster) => cluster.flush()));
});

it.each([false, true])('a pause of a member that never sent is no gap for others (broadcasts: %s)', async (isBusy) => {
  const { sim, clusters } = await scene(4);
  const heard = clusters.map((cluster) => listen(sim, cluster, 't'));
  sim.pause('n3', 4000);
  for (const i of range(15)) {
    if (isBusy) void clusters[0].broadcast(stamped(sim, i), { topic: 't' });
    await sim.runAsync(1000);
  }
  expect(heard.map(({ gaps }) => gaps.length > 0)).toEqual([false, false, false, isBusy]);
});

it('a first broadcast during a short cut causes a gap on the other side', async () => {
  const { sim, clusters } = await scene(3);
  const heard = clusters.map((cluster) => listen(sim, cluster, 't'));
  const heal = sim.partition(['n0']);
  await sim.runAsync(2000);
  await clusters[0].broadcast(stamped(sim, 0), { topic: 't' });
  heal();
  await sim.runAsync(10_000);
  expect(heard.map(({ gaps }) => gaps.includes('partition'))).toEqual([false, true, true]);
});

it.for([1, 2, 3, 4])(
  'the larger side learns of a broadcast that a cut-off zone has kept from it (%i)',
  async (seed) => {
    const { sim, clusters } = await scene(8, { seed }, (i) => ({ zone: i < 7 ? 'here' : 'there' }));
    const heard = clusters.slice(0, 7).map((cluster) => listen(sim, cluster, 't'));
    await sim.runAsync(6000);
    const heal = sim.partition(['n2', 'n7']);
    await sim.runAsync(5000);
    await clusters[7].broadcast(stamped(sim, 0), { topic: 't', ack: false });
    const gapsBefore = heard.map(({ gaps }) => gaps.length);
    await sim.runAsync(100);
    heal();
    await sim.runAsync(15_000);
    expect(heard.filter(({ ids, gaps }, i) => ids.length === 0 && gaps.length === gapsBefore[i])).toEqual([]);
  },
);

it('a loss reaches only the subscriptions of its topic, and is counted without `onGap`', async () => {
  const { sim, clusters } = await scene(2);
  const other = listen(sim, clusters[1], 'other');
  clusters[1].subscribe('room.', () => {}, { prefix: true });
  dropTcp(sim, 'n1');
  await clusters[0].publish('room.1', 'x');
  await sim.runAsync(11_000);
  const counts = (await clusters[1].stats()).topics.map(({ topic, gaps }) => [topic, gaps]);
  expect([other.gaps, Object.fromEntries(counts)]).toEqual([[], { '': 1, 'room.': 1, other: 0 }]);
});

it('a long pause is counted as a gap without `onGap`', LONG, async () => {
  const { sim, clusters } = await scene(3);
  clusters[1].subscribe('t', () => {});
  sim.pause('n1', 25_000);
  await clusters[0].publish('t', 'x');
  await sim.runAsync(32_000);
  expect((await clusters[1].stats()).topics[0].gaps).toBeGreaterThan(0);
});

it.each([
  ['from the job', (sim) => sim.rule(({ from, to }) => ([from, to].sort().join() === 'job,n1' ? 'drop' : undefined))],
  ['from all', (sim) => sim.partition(['n1'])],
])('a job that joins, publishes and leaves causes a gap at a subscriber that is cut off %s', async (_, cut) => {
  const { sim, clusters } = await scene(3);
  const [missing, healthy] = clusters.slice(1).map((cluster) => listen(sim, cluster, 't'));
  const job = sim.cluster(sim.addNode('job').name);
  const heal = cut(sim);
  await sim.runAsync(1500);
  await job.join(['n0']);
  await job.publish('t', stamped(sim, 0));
  await job.leave();
  heal();
  await sim.runAsync(10_000);
  expect([missing.ids, missing.gaps.length > 0, healthy.ids, healthy.gaps]).toEqual([[], true, [0], []]);
});

it('a listener that throws affects no other, at a member and at a leaf', () => {
  const subscriptions = new Subscriptions(
    { now: () => 0, watchGaps() {}, changed: () => 0 },
    new TopicCounters(() => 0),
  );
  const heard = [];
  subscriptions.add('t', () => JSON.parse('{'));
  subscriptions.add('t', ({ from }) => heard.push(from));
  expect(() => subscriptions.deliver('a', 'stream', encodeFrame('t', new Uint8Array(1)))).toThrow(SyntaxError);
  expect(() => subscriptions.deliverMessage({ from: 'b', topic: 't', data: new Uint8Array(1) })).toThrow(SyntaxError);
  expect(heard).toEqual(['a', 'b']);
});

it('topics that a publisher has forgotten, and a malformed list of losses, stand for any topic', () => {
  const recent = new RecentTopics(new TopicIndex());
  for (const serial of range(5000)) recent.note(`t${serial}`, { serial, atMs: serial });
  const [few, many] = [4999, 1].map((serial) => lossesSince(recent.snapshot, serial, 5000));
  expect([few, many.some(({ topic }) => topic === '')]).toEqual([[{ topic: 't4999', ageMs: 1 }], true]);
  expect(parseLosses(encodeLosses(many), 0)).toEqual(many);
  for (const end of [0, 3, -1])
    expect(parseLosses(encodeLosses(few).slice(0, end), 7)).toEqual([{ topic: '', ageMs: 7 }]);
  expect(parseRelay(Uint8Array.of(2, 9, 0, 1))).toBeUndefined();
});

import { expect, it } from 'vitest';
import { textOf } from '../../../src/core/util/bytes.ts';
import { BroadcastHistory } from '../../../src/features/layers/broadcast/history.ts';
import { idOf } from '../../../src/features/layers/broadcast/message.ts';
import { OUTLET_BYTES_MAX } from '../../../src/features/topics/outlet.ts';
import { countMessages, parseChanges } from '../../../src/features/topics/wire.ts';
import { LONG } from '../../helpers/long.ts';
import { dropTcp, listen, range, scene, stamped } from './scene.ts';

const linksOf = async (cluster) => {
  const { outbound = 0, inbound = 0 } = (await cluster.stats()).links ?? {};
  return [outbound, inbound];
};

it('each subscription that matches gets a message once, also in the same process', async () => {
  const {
    sim,
    clusters: [a, b],
  } = await scene(2);
  const heard = [];
  const note =
    (name) =>
    ({ from, topic, data }) =>
      heard.push(`${name} ${from} ${topic} ${textOf(data)}`);
  a.subscribe('café.1', note('own'));
  b.subscribe('café.1', note('exact'));
  b.subscribe('café.', note('prefix'), { prefix: true });
  await b.subscribed();
  void a.publish('café.1', 'x');
  void a.publish('café.1', '', { self: false });
  void a.publish('café', 'nobody');
  await sim.runAsync(100);
  await a.broadcast('all', { topic: 'café.2' });
  expect(heard).toEqual([
    'own n0 café.1 x',
    'exact n0 café.1 x',
    'prefix n0 café.1 x',
    'exact n0 café.1 ',
    'prefix n0 café.1 ',
    'prefix n0 café.2 all',
  ]);
});

// Guarantee topic-4
it('a member gets no byte of other topics, and one without subscriptions keeps no link', async () => {
  const {
    sim,
    clusters: [a, b, c, d],
  } = await scene(4);
  const heard = listen(sim, b, 't');
  const end = c.subscribe('other', () => {});
  const largest = { n2: 0, n3: 0 };
  sim.rule(
    ({ to, lengthBytes }) =>
      void (to in largest && Object.assign(largest, { [to]: Math.max(largest[to], lengthBytes) })),
  );
  for (const i of range(3)) {
    await a.publish('t', stamped(sim, i, 2000));
    await sim.runAsync(100);
  }
  expect(heard.ids).toEqual([0, 1, 2]);
  expect(Math.max(largest.n2, largest.n3)).toBeLessThan(500);
  expect(await Promise.all([a, b, c, d].map(linksOf))).toEqual([
    [2, 0],
    [0, 1],
    [0, 1],
    [0, 0],
  ]);
  end();
  await sim.runAsync(6000);
  expect(await linksOf(c)).toEqual([0, 0]);
  const late = [c, d].map((cluster) => listen(sim, cluster, 't'));
  await Promise.all([c.subscribed(), d.subscribed()]);
  await a.publish('t', stamped(sim, 3));
  await sim.runAsync(100);
  expect(late.map(({ ids, gaps }) => [ids, gaps])).toEqual([
    [[3], []],
    [[3], []],
  ]);
});

it(
  'a blocked subscriber gets a gap beyond its buffer, both sides warn, and the others wait only once',
  LONG,
  async () => {
    const { sim, clusters, warnings } = await scene(3);
    const [healthy, blocked] = clusters.slice(1).map((cluster) => listen(sim, cluster, 't'));
    await clusters[0].publish('t', stamped(sim, 0));
    await sim.runAsync(100);
    sim.block('n2', 5000);
    const [count, startMs] = [Math.ceil((1.1 * OUTLET_BYTES_MAX) / 1e6), sim.nowMs];
    for (const i of range(count)) await clusters[0].publish('t', stamped(sim, i + 1, 1e6));
    expect(sim.nowMs - startMs).toBeLessThan(500);
    await sim.runAsync(6000);
    expect([healthy.ids, healthy.gaps]).toEqual([range(count + 1), []]);
    expect([blocked.gaps, blocked.ids.at(-1)]).toEqual([['overflow'], count]);
    expect(warnings).toEqual([['HEARSAY_SLOW_SUBSCRIBER'], [], ['HEARSAY_SLOW_SUBSCRIBER']]);
  },
);

it('a subscriber that never had TCP gets a gap, both sides warn, and messages arrive once TCP works', async () => {
  const { sim, clusters, warnings } = await scene(2);
  const heard = listen(sim, clusters[1], 't');
  const allow = dropTcp(sim, 'n1');
  await clusters[0].publish('t', stamped(sim, 0));
  await sim.runAsync(10_000);
  expect(heard.gaps).toEqual(['loss']);
  for (const codes of warnings) expect(codes).toContain('HEARSAY_MESSAGES_UNSENT');
  allow();
  await sim.runAsync(5000);
  await clusters[0].publish('t', stamped(sim, 1));
  await sim.runAsync(100);
  expect(heard.ids).toEqual([1]);
});

it('bad arguments get a clear error, and affect no other message', LONG, async () => {
  const {
    sim,
    clusters: [a, b],
  } = await scene(2);
  const heard = listen(sim, b, 't');
  void a.publish('t', stamped(sim, 0));
  const wrong = [
    ['', 'x'],
    ['x'.repeat(256), 'x'],
    ['\ud800', 'x'],
    [7, 'x'],
    ['t', {}],
    ['t', 'x', { selv: true }],
    ['t', new Uint8Array(2 ** 24 + 1)],
  ];
  const codes = wrong.map((args) => a.publish(...args).catch(({ code }) => code));
  void a.publish('t', stamped(sim, 1, 2 ** 24));
  expect(await Promise.all(codes)).toEqual([...range(6).map(() => 'ERR_ARGUMENT_INVALID'), 'ERR_MESSAGE_TOO_LARGE']);
  expect(() => b.subscribe('t', () => {}, { onGap: 1 })).toThrow('onGap');
  await a.leave();
  await expect(a.publish('t', 'x')).rejects.toMatchObject({ code: 'ERR_CLUSTER_STOPPED' });
  expect([heard.ids, heard.gaps]).toEqual([[0, 1], []]);
});

it('a malformed chunk or list of subscriptions is refused whole', () => {
  const good = [2, 0, 0, 0, 1, 116];
  const tails = [[], [3, 0, 0, 0, 1, 116], [2, 0, 0, 0, 0, 116], [2, 0, 0, 0, 2, 116], [0], [255, 255, 255, 255, 1]];
  expect(tails.map((tail) => countMessages(Uint8Array.of(...good, ...tail)))).toEqual([1, 0, 0, 0, 0, 0]);
  const lists = [[], [4, 1, 116], [1, 0], [1, 2, 116], [1]].map((tail) =>
    parseChanges(Uint8Array.of(3, 1, 116, ...tail)),
  );
  expect(lists).toEqual([[{ topic: 't', isPrefix: true, isWanted: true }], undefined, undefined, undefined, undefined]);
});

it('the history of a sender knows duplicates and holes where its counter wraps around', () => {
  const missed = [];
  const history = new BroadcastHistory((origin) => missed.push(origin));
  const add = (count) => history.add(0, idOf(1, count), 'a');
  expect([2 ** 32 - 1, 1, 0, 3, 2 ** 32 - 1, 0, 1].map(add)).toEqual([true, true, true, true, false, false, false]);
  history.tick(history.dueMs);
  expect([missed, history.dueMs, add(2), add(2)]).toEqual([['a'], Number.POSITIVE_INFINITY, true, false]);
});

it('subscribed() waits for a blocked publisher only once for each new topic', async () => {
  const { sim, clusters } = await scene(2);
  const waitFor = async (topic) => {
    const { nowMs } = sim;
    const heard = listen(sim, clusters[1], topic);
    await clusters[1].subscribed();
    return { ms: Math.round(sim.nowMs - nowMs), heard };
  };
  await waitFor('t');
  await clusters[0].publish('t', stamped(sim, 0), { confirm: true });
  sim.block('n0', 4000);
  const waits = [await waitFor('t'), await waitFor('new'), await waitFor('new')];
  await sim.runAsync(3000);
  expect(waits.map(({ ms, heard }) => [ms, heard.gaps])).toEqual([
    [0, []],
    [2000, ['loss']],
    [0, ['loss']],
  ]);
});

// @module-tag long
// What send() and ask() do when their link is slow, does not open, or has no time left to open.
import { describe, expect, it } from 'vitest';
import { dropTcp, listen, range, scene, stamped } from '../../features/topics/scene.ts';

const LAN = { profile: 'lan' };
const sorted = (ids) => ids.toSorted((a, b) => a - b);
const streamsOf = (sim) => sim.node('n0').traffic.streamsOpened;

/** What has happened on the link before. */
const LINKS = {
  'no link': async () => {},
  'a busy link': (use) => use(),
  'an idle link': (use, sim) => use().then(() => sim.runAsync(3000)),
};

describe.each(Object.keys(LINKS))('with %s', (link) => {
  describe.each([
    ['block', 'n0'],
    ['block', 'n1'],
    ['pause', 'n0'],
    ['pause', 'n1'],
  ])('and a %s of %s for 2.5 s', (hitch, name) => {
    // Guarantee call-2
    it.each([undefined, true])('5,000 messages arrive once, on few streams: reliable %s', async (reliable) => {
      const { sim, clusters } = await scene(2, LAN);
      await LINKS[link](() => clusters[0].send('n1', 'first'), sim);
      await sim.runAsync(10);
      const [heard, before] = [listen(sim, clusters[1]), streamsOf(sim)];
      const calls = range(5000).map((i) => clusters[0].send('n1', stamped(sim, i, 1000), { reliable }));
      sim[hitch](name, 2500);
      await sim.untilAsync(Promise.all(calls), 60_000);
      await sim.runAsync(3000);
      expect(sorted(heard.ids)).toEqual(range(5000));
      expect(streamsOf(sim) - before).toBeLessThan(60);
    });

    it('2,000 requests run once, and most of them on the link', async () => {
      const { sim, clusters } = await scene(2, LAN);
      let runs = 0;
      clusters[1].answer(() => ++runs);
      const ask = () => clusters[0].ask(['n1'], 'x', { timeoutMs: 60_000 });
      await LINKS[link](ask, sim);
      const diverted = () => sim.node('n1').engine.stats.layerMessagesReceived;
      const [runsBefore, before] = [runs, diverted()];
      const calls = range(2000).map(ask);
      sim[hitch](name, 2500);
      const results = await sim.untilAsync(Promise.all(calls), 60_000);
      expect([results.filter(({ answers }) => answers.size === 1).length, runs - runsBefore]).toEqual([2000, 2000]);
      // The layer `messages` has 64 requests open, and repeats each until it is answered.
      expect(diverted() - before).toBeLessThan(1000);
    });
  });

  describe.each([undefined, 't'])('and the topic %s', (topic) => {
    it.each(['stop', 'leave', 'shutdown'])('unawaited messages to many members arrive despite %s()', async (end) => {
      const { sim, clusters } = await scene(6, LAN);
      const [sender, ...others] = clusters;
      await LINKS[link](() => Promise.all(others.map(({ name }) => sender.send(name, 'first', { topic: 'x' }))), sim);
      const heard = others.map((cluster) => listen(sim, cluster, topic));
      const calls = others.flatMap(({ name }) => range(40).map((i) => sender.send(name, stamped(sim, i), { topic })));
      await sim.untilAsync(Promise.all([sender[end](), ...calls]), 60_000);
      await sim.runAsync(1000);
      expect(heard.map(({ ids }) => sorted(ids))).toEqual(others.map(() => range(40)));
    });
  });
});

describe.each([undefined, 't'])('to a member without TCP, with the topic %s', (topic) => {
  async function withoutTcp() {
    const { sim, clusters } = await scene(2, LAN);
    const send = (i) => clusters[0].send('n1', stamped(sim, i), { topic });
    return { sim, sender: clusters[0], send, heard: listen(sim, clusters[1], topic), heal: dropTcp(sim, 'n1') };
  }

  it('default messages arrive once, and return to the link when TCP works', async () => {
    const { sim, sender, send, heard, heal } = await withoutTcp();
    await sim.untilAsync(Promise.all(range(100).map(send)), 15_000);
    await sim.untilAsync(send(100), 100);
    await sim.runAsync(100);
    expect(sorted(heard.ids)).toEqual(range(101));
    await expect(sender.send('n1', 'x', { reliable: true })).rejects.toMatchObject({ code: 'ERR_STREAM_FAILED' });
    heal();
    for (const i of range(15)) await send(101 + i).then(() => sim.runAsync(1000));
    sim.rule(({ kind }) => (kind === 'stream' ? undefined : 'drop'));
    await send(116);
    await sim.runAsync(100);
    expect(sorted(heard.ids)).toEqual(range(117));
  });

  it.each([
    ['stop', 0],
    ['stop', 2000],
    ['leave', 0],
  ])('default messages arrive when %s() follows after %i ms', async (end, ms) => {
    const { sim, sender, send, heard } = await withoutTcp();
    const calls = range(100).map(send);
    await sim.runAsync(ms);
    await sim.untilAsync(Promise.all([sender[end](), ...calls]), 60_000);
    await sim.runAsync(1000);
    expect(sorted(heard.ids)).toEqual(range(100));
  });
});

it.each([undefined, true])('leave() delivers what waits for a blocked program: reliable %s', async (reliable) => {
  const { sim, clusters } = await scene(2, LAN);
  const heard = listen(sim, clusters[1]);
  sim.block('n1', 20_000);
  const calls = range(100).map((i) => clusters[0].send('n1', stamped(sim, i, 100_000), { reliable }));
  await sim.untilAsync(Promise.all([clusters[0].leave(), ...calls]), 10_000);
  await sim.runAsync(20_000);
  expect(sorted(heard.ids)).toEqual(range(100));
});

it('messages that wait for a blocked program settle when its member falls silent', async () => {
  const { sim, clusters } = await scene(2, LAN);
  sim.block('n1', 600_000);
  const calls = range(100).map((i) => clusters[0].send('n1', stamped(sim, i, 50_000)));
  await sim.runAsync(3000);
  sim.pause('n1', 600_000);
  expect(await sim.untilAsync(Promise.all(calls), 30_000)).toHaveLength(100);
});

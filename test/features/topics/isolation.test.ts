import { describe, expect, it } from 'vitest';
import { EVENT_LIMITS } from '../../../src/cluster/runtime/event-outbox.ts';
import { Keyring } from '../../../src/core/wire/keyring.ts';
import { Simulation } from '../../../src/lab/sim/index.ts';
import { LONG, LONG_SWEEP } from '../../helpers/long.ts';
import { sweep } from '../../helpers/sweep.ts';
import { dropTcp, listen, range, scene, stamped, VERBS } from './scene.ts';

const PLAIN = { tuning: { compression: false } };

describe.each(Object.entries(VERBS))('%s()', (verb, send) => {
  /** n0 has sent a first burst on the topic `t`, so its links are open. */
  async function warm(count, options) {
    const { sim, clusters, warnings } = await scene(count, options);
    const [sender, ...others] = clusters;
    const heard = others.map((cluster) => listen(sim, cluster, 't'));
    for (const _ of range(3)) {
      await send(sender, 't', stamped(sim, 0, 2000));
      await sim.runAsync(100);
    }
    for (const one of heard) Object.assign(one, { ids: [], lateMs: [] });
    return { sim, sender, others, heard, warnings };
  }

  async function steadily(sim, sender, steps, count, bytes) {
    for (const step of range(steps)) {
      for (const i of range(count)) void send(sender, 't', stamped(sim, count * step + i, bytes));
      await sim.runAsync(100);
    }
    await sim.runAsync(12_000);
  }

  // Guarantee topic-3
  it('a dead instance leaves the rotation within a second, behind 150,000 messages to a slow listener', async () => {
    const { sim, clusters } = await scene(3);
    const [sender, slow, service] = clusters;
    await service.registry().register({ name: 'web', port: 80 });
    await sim.untilAsync(() => slow.registry().instances('web').length === 1, 5000);
    let count = 0;
    slow.subscribe('t', () => ++count % 100 === 0 && sim.block('n1', 30));
    const data = new Uint8Array(20);
    for (let i = 0; i < 150_000; i++) void send(sender, 't', data);
    await sim.runAsync(500);
    sim.crash('n2', { closeSockets: true });
    await sim.untilAsync(() => slow.registry().instances('web').length === 0, 1000);
    expect(count).toBeGreaterThan(0);
    expect(count).toBeLessThan(50_000);
    sim.crash('n0');
  });

  it('the loss of a zone is reported although the queue of messages is full', LONG, async () => {
    const { sim, clusters } = await scene(3, {}, (i) => ({ zone: i < 2 ? 'a' : 'b' }));
    const [sender, blocked] = clusters;
    const lost = [];
    blocked.on('zoneUnreachable', (zone) => lost.push(zone)).subscribe('t', () => {});
    await sender.send('n1', 'x', { reliable: false });
    await sim.runAsync(100);
    sim.block('n1', 12_000);
    for (let i = 0; i < EVENT_LIMITS.messages + 100; i++) void sender.send('n1', 'x', { reliable: false });
    await send(sender, 't', 'x');
    await sim.runAsync(1000);
    sim.crash('n2');
    await sim.runAsync(11_500);
    expect((await blocked.stats()).events.messagesDropped).toBeGreaterThan(0);
    expect(lost).toEqual(['b']);
  });

  // Guarantee topic-2
  it.each([
    [4, 400],
    [4, 2000],
    [100, 100],
  ])('a member without TCP delays nobody else: bursts of %i messages of %i B', LONG, async (count, bytes) => {
    const { sim, sender, heard } = await warm(4);
    dropTcp(sim, 'n3');
    await steadily(sim, sender, 120, count, bytes);
    const inPackets = verb === 'broadcast' && bytes === 400;
    for (const { ids, lateMs, gaps } of heard.slice(0, inPackets ? 3 : 2)) {
      expect([ids.length, gaps]).toEqual([120 * count, []]);
      expect(lateMs.sort((a, b) => a - b)[Math.floor(0.99 * ids.length)]).toBeLessThan(500);
    }
    if (verb === 'broadcast' && bytes < 1000) expect(heard[2].ids).toHaveLength(120 * count);
    else expect(heard[2].ids.length === 120 * count || heard[2].gaps.length > 0).toBe(true);
  });

  it.each([400, 16_000])(
    'a member whose open connections are black-holed delays nobody else: %i B',
    LONG,
    async (bytes) => {
      const { sim, sender, heard } = await warm(4);
      const allow = dropTcp(sim, 'n3');
      void send(sender, 't', stamped(sim, 0, 2000));
      await sim.runAsync(10);
      allow();
      await steadily(sim, sender, 50, 4, bytes);
      for (const { ids, lateMs } of heard.slice(0, 2)) {
        expect(ids).toHaveLength(201);
        expect(Math.max(...lateMs)).toBeLessThan(500);
      }
      expect(heard[2].ids.length === 201 || heard[2].gaps.length > 0).toBe(true);
    },
  );

  it('a member on a slow link delays nobody else, whether or not it was a delegate', LONG, async () => {
    for (const victim of range(7)) {
      const { sim, sender, heard } = await warm(8, PLAIN);
      sim.rule(({ to, lengthBytes }) => (to === `n${victim + 1}` && lengthBytes > 2000 ? { delayMs: 450 } : undefined));
      await steadily(sim, sender, 10, 1, 4000);
      expect(heard.map(({ ids }) => ids.length)).toEqual(range(7).map(() => 10));
      expect(Math.max(...heard.toSpliced(victim, 1).flatMap(({ lateMs }) => lateMs))).toBeLessThan(300);
    }
  });

  it('short messages pass a broadcast of 8 MB', LONG, async () => {
    const { sim, sender, heard } = await warm(3);
    // A part takes as long as it does behind a full window at 10 Mbit/s.
    sim.rule(({ lengthBytes }) => (lengthBytes > 60_000 ? { delayMs: 400 } : undefined));
    const long = sender.broadcast(new Uint8Array(8_000_000), { topic: 'long' });
    await sim.runAsync(500);
    for (const i of range(20)) void send(sender, 't', stamped(sim, i, 100));
    await sim.runAsync(100);
    expect(heard.map(({ ids }) => ids.length)).toEqual([20, 20]);
    expect((await long).delivered).toBe(2);
  });

  it('leave() finishes a message of 4 MB at 50 Mbit/s', LONG, async () => {
    const { sim, sender, heard } = await warm(3, { network: { bandwidth: 6250, queueBytes: 2 ** 24 }, profile: 'lan' });
    await send(sender, 't', stamped(sim, 7, 4_000_000));
    await sender.leave({ timeoutMs: 30_000 });
    await sim.runAsync(1000);
    expect(heard.map(({ ids, gaps }) => [ids, gaps])).toEqual([
      [[7], []],
      [[7], []],
    ]);
  });

  it('leave() warns when its time is too short for a message', async () => {
    const { sim, sender, warnings } = await warm(3, {
      network: { bandwidth: 6250, queueBytes: 2 ** 24 },
      profile: 'lan',
    });
    void send(sender, 't', stamped(sim, 7, 4_000_000));
    await sender.leave({ timeoutMs: 100 });
    expect(warnings[0]).toContain('HEARSAY_MESSAGES_UNSENT');
  });

  it.each([20, 100, 1000])('30 messages of %i B that are not awaited arrive after stop()', async (bytes) => {
    const { sim, sender, heard } = await warm(3);
    const calls = Promise.allSettled(range(30).map((i) => send(sender, 't', stamped(sim, i, bytes))));
    await sender.stop();
    await calls;
    await sim.runAsync(100);
    expect(heard.map(({ ids }) => ids.length)).toEqual([30, 30]);
  });

  // Guarantee topic-1
  it('both sides of a partition get a gap when it heals, and only the smaller side has rejoined', async () => {
    const { sim, clusters } = await scene(3);
    const heard = clusters.map((cluster) => listen(sim, cluster, 't'));
    const rejoined = [];
    for (const cluster of clusters) cluster.on('rejoined', () => rejoined.push(cluster.name));
    const heal = sim.partition(['n0']);
    await sim.runAsync(10_000);
    for (const cluster of clusters) void send(cluster, 't', stamped(sim, 1));
    await sim.runAsync(10_000);
    for (const one of heard) one.gaps = [];
    heal();
    await sim.runAsync(6000);
    expect(heard.map(({ gaps }) => gaps.includes('partition'))).toEqual([true, true, true]);
    expect(rejoined).toEqual(['n0']);
  });

  it('a listener that transfers the buffer of its message affects no other message', async () => {
    const { sim, sender, others, heard } = await warm(2);
    others[0].subscribe('moved', ({ data }) => structuredClone(data, { transfer: [data.buffer] }));
    for (const i of range(100)) void send(sender, i % 2 ? 'moved' : 't', stamped(sim, i, 100));
    await sim.runAsync(500);
    expect(heard[0].ids.sort((a, b) => a - b)).toEqual(range(50).map((i) => 2 * i));
  });

  it('after a pause of 13 s, nobody gets a message twice', LONG, async () => {
    const { sim, clusters } = await scene(4);
    const topic = verb === 'publish' ? 't' : undefined;
    const heard = clusters.slice(1).map((cluster) => listen(sim, cluster, topic));
    sim.pause('n3', 13_000);
    for (const step of range(150)) {
      for (const i of range(150)) void send(clusters[0], topic, stamped(sim, 150 * step + i, 12));
      await sim.runAsync(100);
    }
    await sim.runAsync(8000);
    for (const { ids } of heard) expect(new Set(ids).size).toBe(ids.length);
    expect(heard.slice(0, 2).map(({ ids }) => ids.length)).toEqual([22_500, 22_500]);
    expect(Math.max(...heard[2].lateMs)).toBeLessThan(5100);
  });
});

describe('broadcasts in parts', () => {
  const slowLink = (sim, name, delayMs = 1000) =>
    sim.rule(({ to, lengthBytes }) => (to === name && lengthBytes > 20_000 ? { delayMs } : undefined));

  async function troubled(count, fault) {
    const { sim, clusters } = await scene(count, PLAIN);
    const [victim, ...healthy] = clusters.slice(1).map((cluster) => listen(sim, cluster, 't'));
    const send = async (length, bytes = 100_000, options = {}) => {
      const calls = [];
      for (const i of range(length)) {
        calls.push(clusters[0].broadcast(stamped(sim, i, bytes), { topic: 't', ...options }));
        await sim.runAsync(100);
      }
      return (await Promise.all(calls)).map(({ delivered }) => delivered);
    };
    return { sim, victim, healthy, send, heal: fault(sim, 'n1') };
  }

  // Guarantee topic-2
  it.each([3, 12])(
    'reach one of %i members on a slow link at its own pace, and the others at theirs',
    async (count) => {
      const { victim, healthy, send } = await troubled(count, slowLink);
      expect(await send(40)).toEqual(range(40).map(() => count - 1));
      for (const { lateMs } of healthy) expect(Math.max(...lateMs)).toBeLessThan(550);
      expect([victim.ids.length, victim.gaps]).toEqual([40, []]);
    },
  );

  it('do not wait for a member without TCP, and reach it again afterwards', LONG, async () => {
    const { sim, victim, healthy, send, heal } = await troubled(4, dropTcp);
    expect(await send(40)).toEqual(range(40).map(() => 2));
    for (const { lateMs } of healthy) expect(Math.max(...lateMs)).toBeLessThan(550);
    expect(victim.gaps).toContain('loss');
    heal();
    await sim.runAsync(1000);
    expect(await send(10)).toEqual(range(10).map(() => 3));
  });

  it("pass a member whose TCP stops while it is a forwarder's only delegate", LONG, async () => {
    const worstMs = [];
    for (const seed of range(8)) {
      const sim = new Simulation({ history: 0, seed, ...PLAIN });
      // `c` and `victim` share an interval of the tree.
      for (const name of ['sender', 'b', 'c', 'victim']) sim.addNode(name);
      sim.joinAll();
      const clusters = sim.up.map(({ name }) => sim.cluster(name));
      await sim.runAsync(2000);
      const healthy = clusters.slice(1, 3).map((cluster) => listen(sim, cluster, 't'));
      for (const i of range(30)) {
        if (i === 15) dropTcp(sim, 'victim');
        void clusters[0].broadcast(stamped(sim, i, 100_000), { topic: 't' });
        await sim.runAsync(100);
      }
      expect(healthy.map(({ ids }) => ids.length)).toEqual([30, 30]);
      worstMs.push(Math.max(...healthy.flatMap(({ lateMs }) => lateMs)));
    }
    expect(worstMs.filter((ms) => ms >= 500)).toEqual([]);
  });

  it('keep their order at a member on a slow link', LONG, async () => {
    const { victim, send } = await troubled(4, slowLink);
    await send(4, 500_000, { order: 'sender' });
    expect([victim.ids, victim.gaps]).toEqual([range(4), []]);
  });

  it('reach a member that is 16 MiB behind, if their sender waits for the reports', LONG, async () => {
    const { victim, send } = await troubled(3, slowLink);
    expect(await send(3, 9_000_000)).toEqual([2, 2, 2]);
    expect([victim.ids, victim.gaps]).toEqual([[0, 1, 2], []]);
  });

  it('without a report are dropped whole for a member that is 16 MiB behind', LONG, async () => {
    const { sim, victim, send } = await troubled(3, slowLink);
    await send(3, 9_000_000, { ack: false });
    await sim.runAsync(300_000);
    expect([victim.ids, victim.gaps.includes('loss')]).toEqual([[0, 1], true]);
  });
});

// Guarantee call-5
it.each([undefined, 't'])(
  'each of 100 reliable messages of 1 MB to a blocked program arrives or rejects: topic %s',
  LONG,
  async (topic) => {
    const { sim, clusters, warnings } = await scene(2, PLAIN);
    const heard = listen(sim, clusters[1], topic);
    sim.block('n1', 30_000);
    const [resolved, errors] = [[], new Set()];
    for (const i of range(100))
      await clusters[0].send('n1', stamped(sim, i, 1_000_000), { reliable: true, topic }).then(
        () => resolved.push(i),
        ({ message }) => errors.add(message),
      );
    await sim.runAsync(31_000);
    expect(heard.ids).toEqual(resolved);
    expect([resolved.length, ...errors]).toEqual([67, 'send to n1: its queue is full']);
    expect(warnings[1]).toContain('HEARSAY_SLOW_SUBSCRIBER');
  },
);

it('30 key rotations fail no message and cause no warning, although TCP retransmits', LONG, async () => {
  const { sim, clusters, warnings } = await scene(3, {}, () => ({
    tuning: { keyring: Keyring.create([], new Uint8Array(16)) },
  }));
  const [a, b] = clusters;
  const [sent, published] = [listen(sim, b), listen(sim, b, 't')];
  await a.send('n1', stamped(sim, 0), { reliable: true });
  sim.rule(({ kind }, random) => (kind === 'stream' && random.unit() < 0.1 ? { delayMs: 200 } : undefined));
  const calls = [];
  for (const round of range(30)) {
    const rotation = b.keys.rotate(new Uint8Array(16).fill(round + 1));
    for (const i of range(10)) {
      calls.push(a.send('n1', stamped(sim, i), { reliable: true }), a.publish('t', stamped(sim, 10 * round + i)));
      await sim.runAsync(i * i);
    }
    expect((await rotation).isComplete).toBe(true);
  }
  await Promise.all(calls);
  await sim.runAsync(5000);
  expect(sent.ids).toHaveLength(301);
  expect([published.ids, published.gaps, warnings.flat()]).toEqual([range(300), [], []]);
});

it('members that leave at once are not reported as dead', LONG_SWEEP, async () => {
  const dead = [];
  for (const seed of range(sweep(30, 300))) {
    const { sim, clusters } = await scene(seed % 15 === 0 ? 30 : 4 + (seed % 9), { seed });
    // Handing a map over makes the members leave one after the other.
    for (const cluster of clusters) cluster.map('m').set(cluster.name, 'x');
    await sim.runAsync(1000);
    for (const cluster of clusters)
      cluster.on('dead', ({ name }) => dead.push(`seed ${seed}: ${name} at ${cluster.name}`));
    await Promise.all(clusters.slice(seed % 3).map((cluster) => cluster.leave()));
    await sim.runAsync(3000);
  }
  expect(dead).toEqual([]);
});

describe('a delegate whose streams reach only the sender', () => {
  /** Lets each receiver in turn be that delegate. */
  async function broadcastPastEach(members, bytes, count, ack, { pauseMs = 20, ...options } = {}) {
    const warned = [];
    for (const victim of range(members - 1)) {
      const { sim, clusters, warnings } = await scene(members, { ...PLAIN, ...options });
      const [sender, ...others] = clusters;
      const heard = others.map((cluster) => listen(sim, cluster, 't'));
      sim.rule(({ kind, from, to }) =>
        kind === 'stream' && from === `n${victim + 1}` && to !== 'n0' ? 'drop' : undefined,
      );
      for (const i of range(count)) {
        void sender.broadcast(stamped(sim, i, bytes), { topic: 't', ack });
        await sim.runAsync(pauseMs);
      }
      await sim.runAsync(15_000);
      for (const { ids, gaps } of heard.toSpliced(victim, 1)) {
        expect([ids.sort((a, b) => a - b), gaps]).toEqual([range(count), []]);
      }
      const lateMs = heard
        .toSpliced(victim, 1)
        .flatMap((one) => one.lateMs)
        .sort((a, b) => a - b);
      expect(lateMs[Math.floor(0.99 * lateMs.length)]).toBeLessThan(500);
      warned.push(...warnings[victim + 1]);
    }
    return warned;
  }

  // Guarantee topic-2
  it('delays nobody else, and warns', async () => {
    expect(await broadcastPastEach(8, 4000, 20, false)).toContain('HEARSAY_CANNOT_FORWARD');
  });

  it.each([
    [6, 4000, 100, true],
    [8, 16_000, 60, true],
    [8, 16_000, 60, false],
  ])('delays nobody else among %i members: %i B, %i times, ack %s', LONG, async (...input) => {
    await broadcastPastEach(...input);
  });

  // A fast burst ends before the delegate is found out, so its p99 is the delay of that discovery.
  it.each([{ pauseMs: 50 }, { pauseMs: 20 }, { pauseMs: 20, seed: 2 }, { pauseMs: 5, seed: 1 }])(
    'delays no broadcast of 100 kB to the others (%j)',
    LONG,
    async (options) => {
      await broadcastPastEach(8, 100_000, 20, true, options);
    },
  );
});

it('TCP retransmissions do not multiply the upload of a long broadcast at 100 Mbit/s', LONG, async () => {
  const network = { bandwidth: 12_500, queueBytes: 2 ** 24 };
  const { sim, clusters } = await scene(12, { ...PLAIN, seed: 2, profile: 'lan', network });
  let uploaded = 0;
  sim.rule(({ kind, from, lengthBytes }, random) => {
    if (from === 'n0') uploaded += lengthBytes;
    return kind === 'stream' && random.unit() < 0.01 ? { delayMs: 200 } : undefined;
  });
  expect((await clusters[0].broadcast(new Uint8Array(6e6))).delivered).toBe(11);
  expect(uploaded).toBeLessThan(2 * 6e6);
});

it('lost reports do not repeat a long broadcast', LONG, async () => {
  const { sim, clusters } = await scene(60, { ...PLAIN, profile: 'lan' });
  let streamed = 0;
  sim.rule(({ kind, lengthBytes }, random) => {
    if (kind === 'stream') streamed += lengthBytes;
    return kind !== 'stream' && random.unit() < 0.02 ? 'drop' : undefined;
  });
  expect((await clusters[0].broadcast(new Uint8Array(1e6))).delivered).toBe(59);
  expect(streamed / 59e6).toBeLessThan(1.1);
});

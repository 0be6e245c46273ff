// Broadcasts over computed trees, in virtual time.
import { describe, expect, it } from 'vitest';
import { HEADER, ROW } from '../../../src/core/kernels/layout.ts';
import { bytesOf } from '../../../src/core/util/bytes.ts';
import { STATUS } from '../../../src/core/wire/constants.ts';
import { LATENCY, Simulation } from '../../../src/lab/sim/index.ts';
import { LONG, LONG_SWEEP } from '../../helpers/long.ts';
import { sweep } from '../../helpers/sweep.ts';
import { noise, together } from './broadcasts.ts';

/** How often each node has got each message. */
const received = (sim: Simulation): Map<string, readonly string[]> =>
  new Map(sim.up.map((node) => [node.name, node.messages()]));

describe('broadcast()', () => {
  it('reaches all members once, with one packet for each', LONG, async () => {
    const sim = together(200);
    let copies = 0;
    const data = Uint8Array.from({ length: 700 }, (_, i) => (i * i * 7919) >> 3);
    sim.check({ name: 'copies', packet: (_, bytes) => void (bytes.length > 700 && copies++) });
    const delivery = await sim.cluster('n7').broadcast(data);
    expect(delivery).toEqual({ delivered: 199, silent: 0, unconfirmed: 0, silentNames: [] });
    expect(copies).toBe(199);
    for (const [name, messages] of received(sim)) expect(messages, name).toHaveLength(name === 'n7' ? 0 : 1);
  });

  it.each([0.01, 0.2])('reaches all members once with %d loss, and knows it', LONG_SWEEP, async (loss) => {
    const count = sweep(40, 100);
    const sim = together(count, {
      profile: 'lan',
      network: { loss, duplication: 0.1, reordering: 0.1, latency: LATENCY.wan },
    });
    for (let i = 0; i < 5; i++) {
      const { delivered, silent } = await sim.cluster(`n${i}`).broadcast(`message ${i}`);
      // An ack may be lost three times.
      expect(delivered + silent).toBe(count - 1);
      if (loss < 0.1) expect(delivered).toBe(count - 1);
    }
    await sim.runAsync(5000);
    const all = [0, 1, 2, 3, 4].map((i) => `message ${i}`);
    for (const [name, messages] of received(sim))
      expect([...messages].sort(), name).toEqual(all.filter((text) => text !== `message ${name.slice(1)}`));
  });

  // Guarantee broadcast-3
  it.each(['fast', 'lan'] as const)('waits for a member that is delayed by 200 ms (%s)', async (profile) => {
    const sim = together(3, { profile });
    await sim.cluster('n0').broadcast('round trips are measured');
    sim.pause('n1', 200);
    expect(await sim.cluster('n0').broadcast('news')).toMatchObject({ delivered: 2, silent: 0 });
  });

  it('waits a second for a member that is dead and still listed, and not again for the next message', async () => {
    const sim = together(3);
    sim.crash('n1');
    const tookMs = [];
    for (const text of ['first', 'second']) {
      const startMs = sim.nowMs;
      expect(await sim.cluster('n0').broadcast(text)).toMatchObject({ delivered: 1, silentNames: ['n1'] });
      tookMs.push(sim.nowMs - startMs);
    }
    expect(tookMs.map((ms) => Math.round(ms / 500))).toEqual([2, 0]);
  });

  // Guarantee broadcast-1
  it('names members that have died a moment ago, and reaches all others', async () => {
    const sim = together(100);
    for (let i = 50; i < 60; i++) sim.crash(`n${i}`);
    const { delivered, silent, silentNames } = await sim.cluster('n0').broadcast('news');
    expect([delivered, silent]).toEqual([89, 10]);
    expect([...silentNames].sort()).toEqual(Array.from({ length: 10 }, (_, i) => `n${i + 50}`));
    for (const [name, messages] of received(sim)) expect(messages, name).toHaveLength(name === 'n0' ? 0 : 1);
  });

  it('reaches all others, and counts them, when half of the members have died a moment ago', LONG_SWEEP, async () => {
    const half = sweep(40, 100);
    const sim = together(2 * half, { network: { latency: LATENCY.wan } });
    for (let i = half; i < 2 * half; i++) sim.crash(`n${i}`);
    const { delivered, silent } = await sim.cluster('n0').broadcast('news');
    expect([delivered, silent]).toEqual([half - 1, half]);
    for (const [name, messages] of received(sim)) expect(messages, name).toHaveLength(name === 'n0' ? 0 : 1);
  });

  it('does not wait with ack: false', async () => {
    const sim = together(20);
    const startMs = sim.nowMs;
    expect(await sim.cluster('n0').broadcast('news', { ack: false })).toMatchObject({ delivered: 0, unconfirmed: 19 });
    expect(sim.nowMs - startMs).toBeLessThan(1);
    await sim.runAsync(1000);
    expect([...received(sim).values()].flat()).toHaveLength(19);
  });

  it('is heard once by members that know no trees, and by those of memberlist', LONG, async () => {
    const sim = new Simulation({ seed: 5, profile: 'lan', network: { loss: 0.02 } });
    sim.addNodes(20, 'new');
    for (let i = 0; i < 10; i++) sim.addNode(`old${i}`, { lacks: ['broadcast'] });
    sim.addNodes(10, 'plain', { tuning: { extensions: false } });
    sim.joinAll();
    sim.run(5000);
    const { delivered, unconfirmed, silent } = await sim.cluster('new0').broadcast('news');
    expect([delivered, unconfirmed, silent]).toEqual([19, 20, 0]);
    await sim.runAsync(10_000);
    const counts = new Map([...received(sim)].map(([name, messages]) => [name, messages.length]));
    for (const [name, count] of counts) {
      if (name.startsWith('plain')) expect(count, name).toBeGreaterThan(0);
      else expect(count, name).toBe(name === 'new0' ? 0 : 1);
    }
  });

  it('reaches a member that nobody responsible knows, with the next answered probe', LONG, async () => {
    const sim = together(60);
    // All others but one have lost sight of it.
    for (const { name, kernels } of sim.up) {
      if (name === 'n7' || name === 'n8') continue;
      const { table } = kernels;
      const slot = table.find(bytesOf('n7'));
      table.u8[table.rowsOffset + slot * ROW.stride + ROW.status] = STATUS.dead;
      table.u32[HEADER.changeCount >>> 2] = (table.u32[HEADER.changeCount >>> 2] as number) + 1;
    }
    expect(await sim.cluster('n0').broadcast('news')).toMatchObject({ delivered: 58, silent: 0 });
    expect(sim.node('n7').messages()).toEqual([]);
    await sim.runAsync(3000);
    for (const [name, messages] of received(sim)) expect(messages, name).toEqual(name === 'n0' ? [] : ['news']);
  });

  it('of any length ends at once when there is nobody to tell', LONG, async () => {
    const sim = together(1);
    const nobody = { delivered: 0, silent: 0, unconfirmed: 0, silentNames: [] };
    expect(await sim.cluster('n0').broadcast(new Uint8Array(16 * 1024 * 1024))).toEqual(nobody);
    expect(sim.node('n0').events.filter(({ type }) => type === 'layerStopped')).toEqual([]);
  });

  // Guarantee broadcast-2
  it('is not repeated to a process that has started after it', async () => {
    const sim = together(20);
    await sim.cluster('n0').broadcast('restart now');
    sim.restart('n5');
    sim.act('n5', (engine, now) => engine.join(now, [sim.node('n1').address]));
    await sim.runAsync(8000);
    expect(sim.node('n5').engine.aliveCount).toBe(20);
    expect(sim.node('n5').messages()).toEqual([]);
  });

  it('is forgotten by all in the end, also when some members got it long after the others', LONG, async () => {
    const sim = together(20);
    for (const [i, ms] of [2000, 4000, 6000, 8000].entries()) sim.pause(`n${i + 1}`, ms);
    for (let i = 0; i < 100; i++) void sim.cluster('n0').broadcast('news', { ack: false });
    await sim.runAsync(20_000);
    for (const [name, messages] of received(sim)) expect(messages, name).toHaveLength(name === 'n0' ? 0 : 100);
    const layerMessages = (): number => sim.up.reduce((sum, { engine }) => sum + engine.stats.layerMessagesReceived, 0);
    const before = layerMessages();
    await sim.runAsync(10_000);
    expect(layerMessages()).toBe(before);
  });

  it('works in the first moment of a new member, which nobody else knows yet', async () => {
    const sim = together(50);
    sim.addNode('newcomer');
    sim.act('newcomer', (engine, now) => engine.join(now, [sim.node('n3').address]));
    sim.until(() => sim.node('newcomer').engine.aliveCount === 51, 1000);
    expect(await sim.cluster('newcomer').broadcast('hello')).toMatchObject({ delivered: 50, silent: 0 });
  });
});

describe('the order of broadcasts', () => {
  /** Some messages of one member, sent without waiting, as each other member has got them. */
  async function heardInTurn(order: 'none' | 'sender'): Promise<readonly (readonly string[])[]> {
    const sim = together(sweep(20, 60), { network: { loss: 0.05, reordering: 0.2, latency: LATENCY.wan } });
    for (let i = 0; i < 40; i++) {
      void sim.cluster('n0').broadcast(`${i}`, { ack: false, order });
      if (i % 5 === 0) void sim.cluster('n0').broadcast('another', { ack: false });
      await sim.runAsync(1);
    }
    await sim.runAsync(10_000);
    return sim.up
      .filter(({ name }) => name !== 'n0')
      .map((node) => node.messages().filter((text) => text !== 'another'));
  }
  const sent = Array.from({ length: 40 }, (_, i) => `${i}`);

  // Guarantee broadcast-6
  it(
    'is that of the sender at each member when it is asked for, also when packets are lost and overtake others',
    LONG_SWEEP,
    async () => {
      for (const texts of await heardInTurn('sender')) expect(texts).toEqual(sent);
    },
  );

  it('is not kept by default, so no message waits for another one', LONG_SWEEP, async () => {
    const all = await heardInTurn('none');
    expect(all.some((texts) => texts.join() !== sent.join())).toBe(true);
    for (const texts of all) expect([...texts].sort()).toEqual([...sent].sort());
  });

  it('holds for long messages between short ones', LONG, async () => {
    const sim = together(20, { network: { bandwidth: 10_000 } });
    const lengths = [10, 200_000, 20, 70_000, 30];
    for (const length of lengths)
      void sim.cluster('n0').broadcast(new Uint8Array(length), { ack: false, order: 'sender' });
    const heard = new Map<string, number[]>(sim.up.map(({ name }) => [name, []]));
    for (const { name } of sim.up)
      sim.cluster(name).on('message', ({ data }) => void heard.get(name)?.push(data.length));
    await sim.runAsync(5000);
    for (const [name, list] of heard) expect(list, name).toEqual(name === 'n0' ? [] : lengths);
  });

  it('does not delay the report of the message after a long one', async () => {
    const sim = together(3);
    const startMs = sim.nowMs;
    for (const length of [10, 70_000, 20, 30])
      expect((await sim.cluster('n0').broadcast(new Uint8Array(length), { order: 'sender' })).delivered).toBe(2);
    expect(sim.nowMs - startMs).toBeLessThan(100);
  });

  it('does not make a process wait for messages from before its start', async () => {
    const sim = together(20);
    await sim.cluster('n0').broadcast('first', { order: 'sender' });
    sim.restart('n5');
    sim.act('n5', (engine, now) => engine.join(now, [sim.node('n1').address]));
    await sim.runAsync(2000);
    await sim.cluster('n0').broadcast('second', { order: 'sender' });
    await sim.runAsync(100);
    expect(sim.node('n5').messages()).toEqual(['second']);
  });

  it('refuses an order that does not exist', async () => {
    await expect(
      together(2)
        .cluster('n0')
        .broadcast('x', { order: 'total' as never }),
    ).rejects.toThrow('order: expected none, sender, got "total"');
  });
});

describe('a long broadcast', () => {
  it.each([2000, 65_536, 65_537, 1_000_000])('of %d bytes reaches all members whole', LONG, async (length) => {
    const sim = together(30);
    const data = noise(length);
    const heard = new Map<string, Uint8Array>();
    for (const { name } of sim.up) sim.cluster(name).on('message', (message) => heard.set(name, message.data));
    expect(await sim.cluster('n3').broadcast(data)).toEqual({
      delivered: 29,
      silent: 0,
      unconfirmed: 0,
      silentNames: [],
    });
    expect(heard.size).toBe(29);
    for (const [name, bytes] of heard) expect(Buffer.compare(bytes, data), name).toBe(0);
  });

  it('tells the sender and the receivers how far it is', LONG, async () => {
    const sim = together(10, { network: { bandwidth: 10_000 } });
    const progress: Record<string, number[]> = { n0: [], n5: [] };
    for (const name of ['n0', 'n5'])
      sim.cluster(name).on('progress', ({ from, done, size }) => {
        expect(from).toBe('n0');
        expect(size).toBe(4_000_000);
        progress[name]?.push(done);
      });
    await sim.cluster('n0').broadcast(noise(4_000_000));
    for (const steps of Object.values(progress)) {
      expect(steps.length).toBeGreaterThan(3);
      expect(steps).toEqual([...steps].sort((a, b) => a - b));
      expect(steps.at(-1)).toBe(4_000_000);
    }
  });

  it('survives lost packets, broken streams and members that die meanwhile', LONG_SWEEP, async () => {
    const sim = together(40, { network: { loss: 0.02, brokenStreams: 0.05, bandwidth: 10_000 } });
    const sent = sim.cluster('n0').broadcast(noise(sweep(500_000, 2_000_000)));
    sim.run(50);
    for (const name of ['n5', 'n6', 'n7']) sim.crash(name);
    expect((await sent).delivered).toBe(36);
  });
});

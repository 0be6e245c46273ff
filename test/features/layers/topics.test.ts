import { describe, expect, it } from 'vitest';
import type { Cluster } from '../../../src/cluster/cluster.ts';
import { textOf } from '../../../src/core/util/bytes.ts';
import { Simulation, type SimulationOptions } from '../../../src/lab/sim/index.ts';
import { LONG } from '../../helpers/long.ts';

/** Members n0, n1, ... and old0, old1, ... without topics. `heard` lists what each program receives. */
async function together(count: number, oldCount = 0, options: SimulationOptions = {}) {
  const sim = new Simulation({ seed: 3, ...options });
  const nodes = [...sim.addNodes(count, 'n'), ...sim.addNodes(oldCount, 'old', { lacks: ['topics', 'links'] })];
  const clusters = nodes.map(({ name }) => sim.cluster(name));
  sim.joinAll();
  await sim.runAsync(5000);
  const heard: string[] = [];
  for (const cluster of clusters) {
    cluster.on('message', ({ data }) => heard.push(`${cluster.name} plain ${textOf(data)}`));
    for (const name of ['a', 'b'])
      cluster.subscribe(name, ({ topic, from, via, data }) =>
        heard.push(`${cluster.name} ${topic} ${from} ${via} ${data.length > 20 ? data.length : textOf(data)}`),
      );
  }
  return { sim, clusters, first: clusters[0] as Cluster, heard };
}

describe('topics', () => {
  it('a message reaches only the subscribers of its topic, and one without a topic only the event', async () => {
    const { sim, first, heard } = await together(3);
    await first.send('n1', 'one', { topic: 'a', reliable: false });
    await first.send('n1', '', { topic: 'b', reliable: true });
    await first.send('n0', 'self', { topic: 'a' });
    await first.send('n1', 'unheard', { topic: 'c' });
    await first.send('n1', 'three');
    expect(await first.broadcast('four', { topic: 'b' })).toMatchObject({ delivered: 2, silent: 0, unconfirmed: 0 });
    await first.broadcast(new Uint8Array(200_000), { topic: 'a' });
    await sim.runAsync(1000);
    expect(heard.sort()).toEqual([
      'n0 a n0 packet self',
      'n1 a n0 broadcast 200000',
      'n1 a n0 packet one',
      'n1 b n0 broadcast four',
      'n1 b n0 stream ',
      'n1 plain three',
      'n2 a n0 broadcast 200000',
      'n2 b n0 broadcast four',
    ]);
  });

  it('each subscription ends separately, also with the same listener', async () => {
    const { sim, first } = await together(2);
    let calls = 0;
    const count = (): void => void calls++;
    const ends = [1, 2].map(() => sim.cluster('n1').subscribe('c', count));
    const counts: number[] = [];
    for (const end of [() => {}, ...ends]) {
      end();
      await first.broadcast('x', { topic: 'c' });
      await sim.runAsync(100);
      counts.push(calls);
    }
    expect(counts).toEqual([2, 3, 3]);
  });

  it('a question goes to the handler of its topic, in both forms of ask()', async () => {
    const { clusters, first } = await together(3);
    for (const cluster of clusters) cluster.answer(() => 100);
    for (const cluster of clusters.slice(1)) cluster.answer(({ data }) => data.length, { topic: 'a' });
    const { answers, unable } = await first.ask(first.members(), 'four', { topic: 'a' });
    expect([[...answers.values()].map((data) => textOf(data)), unable]).toEqual([['4', '4'], ['n0']]);
    expect(await first.ask('four', { topic: 'a', combine: 'sum' })).toMatchObject({ sum: 8, unable: 1 });
    expect(await first.ask('four', { combine: 'sum' })).toMatchObject({ sum: 300 });
    clusters[1]?.answer(undefined, { topic: 'a' });
    expect(await first.ask('four', { topic: 'a', combine: 'sum' })).toMatchObject({ sum: 4, unable: 2 });
  });

  it('ordered broadcasts arrive once and in order under loss, and bypass members without topics', LONG, async () => {
    const { sim, first, heard } = await together(20, 10, { network: { loss: 0.05 } });
    const texts = Array.from({ length: 30 }, (_, i) => `${i}`);
    const deliveries = await Promise.all(texts.map((text) => first.broadcast(text, { topic: 'a', order: 'sender' })));
    await sim.runAsync(6000);
    expect(deliveries.map(({ unconfirmed }) => unconfirmed)).toEqual(texts.map(() => 10));
    for (let i = 1; i < 20; i++)
      expect(heard.filter((line) => line.startsWith(`n${i} `))).toEqual(
        texts.map((text) => `n${i} a n0 broadcast ${text}`),
      );
    expect(heard.filter((line) => line.startsWith('old'))).toEqual([]);
  });

  it('a member that joins a busy sender gets ordered broadcasts after 1 s, and then without gaps', LONG, async () => {
    const { sim, first } = await together(3, 0, { profile: 'fast' });
    const late = sim.cluster(sim.addNode('late').name);
    const numbers: number[] = [];
    late.subscribe('c', ({ data }) => numbers.push(Number(textOf(data))));
    for (let i = 0; i < 150; i++) {
      if (i === 5) void late.join(['n1']);
      void first.broadcast(`${i}`, { topic: 'c', order: 'sender', ack: false });
      await sim.runAsync(10);
    }
    expect(numbers.length).toBeGreaterThan(100);
    expect(numbers).toEqual(numbers.map((_, i) => 150 - numbers.length + i));
  });

  it.each([
    [2500, 50, 10],
    [2500, 10, 2000],
    [20_000, 10, 10],
  ])(
    'ordered broadcasts flow at once after a cut of %d ms (every %d ms, %d bytes)',
    LONG,
    async (cutMs, everyMs, bytes) => {
      const { sim, first } = await together(3, 0, { profile: 'fast' });
      const delays = new Map<number, number>();
      sim
        .cluster('n2')
        .subscribe('c', ({ data }) => delays.set(Number(textOf(data)), sim.nowMs - Number(textOf(data))));
      const emitFor = async (ms: number): Promise<number[]> => {
        const sent: number[] = [];
        while (sent.length * everyMs < ms) {
          sent.push(sim.nowMs);
          void first.broadcast(`${sim.nowMs}`.padEnd(bytes), { topic: 'c', order: 'sender', ack: false });
          await sim.runAsync(everyMs);
        }
        return sent;
      };
      await emitFor(500);
      const heal = sim.partition(['n2']);
      await emitFor(cutMs);
      heal();
      while (!sim.isConverged()) await emitFor(everyMs);
      const sent = await emitFor(1000);
      await sim.runAsync(6000);
      expect(Math.max(...sent.map((ms) => delays.get(ms) as number))).toBeLessThan(500);
      expect([...delays.keys()]).toEqual([...delays.keys()].sort((a, b) => a - b));
    },
  );

  it('rejects a receiver without topics, an unknown receiver, an invalid topic and oversized data', async () => {
    const { first } = await together(2, 1);
    const codeOf = (call: Promise<unknown>) => call.catch((error) => error.code);
    expect(await codeOf(first.send('old0', 'x', { topic: 'a' }))).toBe('ERR_TOPIC_UNSUPPORTED');
    expect(await codeOf(first.send('10.9.9.9:1', 'x', { topic: 'a' }))).toBe('ERR_MEMBER_UNKNOWN');
    expect(await codeOf(first.send('n1', new Uint8Array(65_000), { topic: 'a', reliable: false }))).toBe(
      'ERR_MESSAGE_TOO_LARGE',
    );
    for (const topic of ['', 'é'.repeat(128), '\ud800', 7 as never]) {
      expect(await codeOf(first.broadcast('x', { topic }))).toBe('ERR_ARGUMENT_INVALID');
      expect(() => first.subscribe(topic, () => {})).toThrow(/topic: expected a text of 1 to 255 bytes/);
    }
    expect(() => first.subscribe('a', undefined as never)).toThrow(/listener: expected a function/);
  });

  it('drops and counts a broadcast whose frame is invalid', async () => {
    const { sim, first, heard } = await together(2);
    for (const data of [Uint8Array.of(0, 1, 1, 97), Uint8Array.of(9, 97), new Uint8Array(0)])
      await first.callLayer('topics', 'send', { data, wantsReport: true });
    expect((await sim.cluster('n1').stats()).engine.layerMessagesRefused).toBe(3);
    expect(heard).toEqual([]);
  });
});

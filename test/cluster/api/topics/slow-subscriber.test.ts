import { expect, it } from 'vitest';
import { EVENT_LIMITS } from '../../../../src/cluster/runtime/event-outbox.ts';
import { startNodes } from '../../../helpers/clusters.ts';
import { LONG } from '../../../helpers/long.ts';
import { Program } from '../../../helpers/program.ts';

// Guarantees broadcast-6 and broadcast-7
it(
  'a blocked subscriber gets ordered batches up to its limit, and is warned of the rest, which is reported',
  LONG,
  async () => {
    const [sender] = await startNodes(['sender']);
    const subscriber = await Program.start('subscriber', sender);
    await subscriber.run((cluster, state) => {
      state.heard = [];
      cluster.subscribe('t', ({ data }) => state.heard.push(Buffer.from(data).readUInt32LE()));
    });
    const unblock = await subscriber.block();
    const data = Buffer.alloc(16_000);
    const count = Math.ceil((1.1 * EVENT_LIMITS.messageBytes) / data.length);
    const calls = Array.from({ length: count }, (_, i) => {
      data.writeUInt32LE(i);
      return sender.broadcast(data, { topic: 't', order: 'sender' });
    });
    const delivered = (await Promise.all(calls)).flatMap((report, i) => (report.delivered === 1 ? [i] : []));
    await unblock();
    const { heard, dropped } = await subscriber.run(async (cluster, state) => {
      let { events } = await cluster.stats();
      while (events.waitingBytes > 0) ({ events } = await cluster.stats());
      return { heard: state.heard, dropped: events.messagesDropped };
    });
    expect(heard).toEqual([...new Set(heard)].sort((a, b) => a - b));
    expect(delivered.length).toBeGreaterThan(0);
    expect(new Set([...heard, ...delivered]).size).toBe(heard.length);
    expect(heard.length * data.length).toBeLessThanOrEqual(EVENT_LIMITS.messageBytes);
    expect(heard.length + dropped).toBe(count);
    expect(await subscriber.run((_, state) => state.warnings)).toContain('HEARSAY_SLOW_SUBSCRIBER');
  },
);

it('the first messages of a program that computes between them leave before it has finished', LONG, async () => {
  const [subscriber] = await startNodes(['subscriber']);
  const arrivals = [];
  subscriber.subscribe('t', () => arrivals.push(Date.now()));
  const publisher = await Program.start('publisher', subscriber);
  const endMs = await publisher.run(async (cluster) => {
    for (let step = 0; step < 5; step++) {
      await cluster.publish('t', 'progress');
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 400);
    }
    return Date.now();
  });
  await expect.poll(() => arrivals.length, { timeout: 30_000 }).toBe(5);
  expect(arrivals[1]).toBeLessThan(endMs);
});

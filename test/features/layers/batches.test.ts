// Broadcasts of one turn travel as a batch, in virtual time.
import { describe, expect, it } from 'vitest';
import { EVENT_LIMITS, EventOutbox } from '../../../src/cluster/runtime/event-outbox.ts';
import { textOf } from '../../../src/core/util/bytes.ts';
import { BATCH_MESSAGES_MAX } from '../../../src/core/wire/batch.ts';
import { encodeMessage, idOf, parse } from '../../../src/features/layers/broadcast/message.ts';
import type { Simulation } from '../../../src/lab/sim/index.ts';
import { LONG } from '../../helpers/long.ts';
import { broadcast, sum } from '../../helpers/simulations.ts';
import { noise, together } from './broadcasts.ts';

const texts = (count: number, bytes = 0): string[] => Array.from({ length: count }, (_, i) => `${i}`.padEnd(bytes));

/** What the subscriber of the topic `t` gets at a member. */
function subscribed(sim: Simulation, name: string): string[] {
  const heard: string[] = [];
  sim.cluster(name).subscribe('t', ({ data }) => heard.push(textOf(data)));
  return heard;
}

describe('the broadcasts of one turn', () => {
  it('travel as two messages, and each call gets the report', async () => {
    const sim = together(3);
    const sent = texts(500, 100);
    const before = sum(sim, 'layerMessagesReceived');
    const reports = await Promise.all(sent.map((text) => sim.cluster('n0').broadcast(text)));
    expect(reports).toEqual(sent.map(() => ({ delivered: 2, silent: 0, unconfirmed: 0, silentNames: [] })));
    expect(sim.node('n1').messages()).toEqual(sent);
    // For each receiver: the first message, the batch, and two reports.
    expect(sum(sim, 'layerMessagesReceived') - before).toBe(2 * 4);
  });

  it('keep their topics, options and bytes, although the program reuses its buffer', async () => {
    const sim = together(2);
    const heard = subscribed(sim, 'n1');
    const buffer = new Uint8Array(1);
    const all = [{}, {}, { topic: 't' }, { topic: 'other' }, { topic: 't' }, { ack: false }, { ack: false }];
    const calls = all.map((options, i) => sim.cluster('n0').broadcast(buffer.fill(48 + i), options));
    expect((await Promise.all(calls)).map(({ delivered }) => delivered)).toEqual([1, 1, 1, 1, 1, 0, 0]);
    await sim.runAsync(100);
    expect([sim.node('n1').messages().sort(), heard]).toEqual([
      ['0', '1', '5', '6'],
      ['2', '4'],
    ]);
  });

  it('may be empty, and more than a batch holds', async () => {
    const sim = together(2);
    let heard = 0;
    sim.cluster('n1').on('message', ({ data }) => (heard += 1 + data.length));
    await Promise.all(Array.from({ length: 3 * BATCH_MESSAGES_MAX }, () => sim.cluster('n0').broadcast('')));
    expect(heard).toBe(3 * BATCH_MESSAGES_MAX);
  });

  // Guarantee broadcast-6
  it('stay in order across batches, long messages, loss and a blocked receiver', async () => {
    const sim = together(3, { network: { loss: 0.05 } });
    const heard = subscribed(sim, 'n1');
    const sent = texts(900).map((text, i) => text.padEnd(i % 150 === 149 ? 70_000 : (37 * i) % 900));
    sim.block('n1', 3000);
    const calls = [];
    for (const [i, text] of sent.entries()) {
      calls.push(sim.cluster('n0').broadcast(text, { topic: 't', order: 'sender', ack: i % 200 < 100 }));
      if (i % 64 === 0) await sim.runAsync(1);
    }
    await Promise.all(calls);
    await sim.runAsync(5000);
    expect(heard).toEqual(sent);
  });

  it('are sent before the sender leaves', async () => {
    const sim = together(2);
    for (const text of texts(10)) void sim.cluster('n0').broadcast(text);
    await sim.cluster('n0').leave();
    expect(sim.node('n1').messages().sort()).toEqual(texts(10));
  });

  it('without a report arrive although the sender stops as soon as they count as sent', async () => {
    const sim = together(2, { network: { latency: { kind: 'fixed', ms: 20 } } });
    await Promise.all(texts(100, 100).map((text) => sim.cluster('n0').broadcast(text, { ack: false })));
    sim.crash('n0');
    sim.run(1000);
    expect(sim.node('n1').messages()).toEqual(texts(100, 100));
  });

  it('all reach four members at 1 Mbit/s, also after many lone messages', LONG, async () => {
    const sim = together(5, { network: { bandwidth: 125 } });
    for (let i = 0; i < 50; i++) await sim.cluster('n0').broadcast(noise(2000));
    const reports = await Promise.all(Array.from({ length: 500 }, () => sim.cluster('n0').broadcast(noise(2000))));
    expect(reports.filter(({ delivered }) => delivered !== 4)).toEqual([]);
  });

  it('form long batches on a fast network', async () => {
    const sim = together(2);
    const burst = () => Promise.all(texts(500, 2000).map((text) => sim.cluster('n0').broadcast(text)));
    await burst();
    const before = sim.node('n1').engine.stats.layerMessagesReceived;
    await burst();
    expect(sim.node('n1').engine.stats.layerMessagesReceived - before).toBe(4);
    expect(sim.node('n1').messages().slice(-500)).toEqual(texts(500, 2000));
  });

  it('reach a member that refuses streams', async () => {
    const sim = together(2);
    sim.node('n1').refusals++;
    const reports = await Promise.all(texts(100, 100).map((text) => sim.cluster('n0').broadcast(text)));
    expect(reports.filter(({ delivered }) => delivered !== 1)).toEqual([]);
    expect(sim.node('n1').messages()).toEqual(texts(100, 100));
  });

  it('all reach a leaf, which takes them more slowly', LONG, async () => {
    const sim = together(2);
    const leaf = sim.addLeaf('leaf', ['n1']);
    await sim.runAsync(1000);
    await Promise.all(texts(10_000).map((text) => sim.cluster('n0').broadcast(text)));
    await sim.runAsync(10_000);
    expect([leaf.messages.length, new Set(leaf.messages).size]).toEqual([10_000, 10_000]);
  });
});

it('messages of separate turns form a batch while the window is full', () => {
  const sim = together(2);
  const before = sum(sim, 'layerMessagesReceived');
  for (const text of texts(300)) broadcast(sim, 'n0', text);
  sim.run(1000);
  expect(sim.node('n1').messages().sort()).toEqual(texts(300).sort());
  expect(sum(sim, 'layerMessagesReceived') - before).toBe(2 * (64 + 1));
});

describe('a member that reads no batches', () => {
  it('gets single messages, in order, and each call has its own report', LONG, async () => {
    const sim = together(2);
    sim.addNode('old', { lacks: ['links'] });
    sim.joinAll();
    const heard = subscribed(sim, 'old');
    const before = sim.node('old').engine.stats.layerMessagesReceived;
    const options = { topic: 't', order: 'sender' } as const;
    const reports = await Promise.all(texts(200).map((text) => sim.cluster('n0').broadcast(text, options)));
    await sim.runAsync(100);
    expect(reports.map(({ delivered }) => delivered)).toEqual(texts(200).map(() => 2));
    expect(heard).toEqual(texts(200));
    expect(sim.node('old').engine.stats.layerMessagesReceived - before).toBeGreaterThanOrEqual(200);
  });

  it('and joins while a batch waits gets its messages one by one, and the others get each once', async () => {
    const sim = together(2);
    const stop = sim.rule(({ kind, lengthBytes }) =>
      kind === 'stream' && lengthBytes > 60_000 ? { delayMs: 2000 } : undefined,
    );
    // The first three fill the window.
    const calls = [...texts(3, 65_000), ...texts(100, 100)].map((text) => sim.cluster('n0').broadcast(text));
    await sim.runAsync(10);
    sim.addNode('old', { lacks: ['links'] });
    await sim.cluster('old').join(['n0']);
    stop();
    expect((await Promise.all(calls)).at(-1)).toMatchObject({ delivered: 1, unconfirmed: 1 });
    await sim.runAsync(5000);
    for (const name of ['n1', 'old']) {
      const short = sim.node(name).messages();
      expect(short.filter(({ length }) => length === 100).sort()).toEqual(texts(100, 100).sort());
    }
  });
});

it.each([
  ['is empty', []],
  ['ends inside a length', [1, 0, 65, 1]],
  ['ends inside a message', [2, 0, 65]],
  ['has too many messages', new Array(2 * BATCH_MESSAGES_MAX + 2).fill(0)],
])('a batch that %s is refused whole', (_, bytes) => {
  const fields = { id: idOf(1, 1), level: 0, attempt: 1, waitMs: 0, timeMs: 0, avoided: [], origin: 'a' };
  const flags = { wantsReport: false, isRequest: false, isPart: false, isBatch: true, place: undefined };
  expect(parse(encodeMessage({ ...fields, ...flags, data: Uint8Array.of(1, 0, 65) }))).toBeDefined();
  expect(parse(encodeMessage({ ...fields, ...flags, data: Uint8Array.from(bytes) }))).toBeUndefined();
});

it("each message of a batch that the program's queue drops is counted", () => {
  const outbox = new EventOutbox(() => {}, { ...EVENT_LIMITS, messages: 1 });
  const event = { type: 'layer', layer: 'topics', from: 'a', payload: new Uint8Array(6), isBatch: true } as const;
  outbox.push([event, event]);
  expect(outbox.stats).toMatchObject({ waiting: 1, messagesDropped: 3 });
});

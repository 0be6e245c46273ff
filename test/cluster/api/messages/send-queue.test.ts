import { setImmediate as nextTurn } from 'node:timers/promises';
import { describe, expect, it } from 'vitest';
import { CALL_BYTES, SEND_BYTES, SendQueue } from '../../../../src/cluster/api/messages/send-queue.ts';
import { systemClock } from '../../../../src/cluster/bridge/system-clock.ts';
import { type CommandDriver, CommandRunner } from '../../../../src/cluster/runtime/command-runner.ts';
import { HearsayError } from '../../../../src/core/util/errors.ts';
import { BATCH_MESSAGES_MAX } from '../../../../src/core/wire/batch.ts';
import { startNodes } from '../../../helpers/clusters.ts';
import { LONG } from '../../../helpers/long.ts';

/** A queue to an engine that answers only when the test says so. */
function paced(bytesMax?: number) {
  const calls: { name: string; args: unknown[]; resolve(value?: unknown): void; reject(error: Error): void }[] = [];
  const call = (name: string, ...args: unknown[]) =>
    new Promise((resolve, reject) => calls.push({ name, args, resolve, reject }));
  const time = { ms: 0 };
  const queue = new SendQueue(
    { call, barrier: (run) => call('barrier').then(run) },
    { ...systemClock(true), now: () => time.ms },
    true,
    bytesMax,
  );
  const named = (name: string) => calls.filter((one) => one.name === name);
  const turn = async (): Promise<void> => {
    for (const { resolve } of named('barrier')) resolve();
    await nextTurn();
    await nextTurn();
  };
  return { queue, named, turn, time };
}

const NO_TOPIC = new Uint8Array(0);
const BYTE = Uint8Array.of(1);
const times = <T>(length: number, make: (i: number) => T): T[] => Array.from({ length }, (_, i) => make(i));

describe('the messages of a program', () => {
  it('reach the engine 32 at a time, in order', async () => {
    const { queue, named, turn } = paced();
    for (let i = 0; i < 100; i++) void queue.send('b', Uint8Array.of(i), false);
    expect(named('send')).toHaveLength(32);
    for (let i = 0; i < 3; i++) await turn();
    expect(named('send').map(({ args }) => (args[1] as Uint8Array)[0])).toEqual(times(100, (i) => i));
  });

  it('reach the engine two full batches at a time, so that it answers probes in between', async () => {
    const { queue, named, turn } = paced();
    for (let i = 0; i < 10 * BATCH_MESSAGES_MAX; i++) void queue.broadcast(NO_TOPIC, BYTE, { wantsReport: true });
    const batches = () => named('broadcast').filter(({ args }) => args[1].isBatch);
    expect(batches()).toHaveLength(2);
    await turn();
    expect(batches()).toHaveLength(4);
  });

  it('wait for a pass of the event loop of the engine, whose message port would otherwise never run empty', async () => {
    const order: string[] = [];
    const commands = new CommandRunner({ clock: systemClock(true) } as CommandDriver);
    setImmediate(() => order.push('pass'));
    await commands.call('barrier');
    order.push('answer');
    expect(order).toEqual(['pass', 'answer']);
  });

  it('open 16 streams to a member, and no member waits for another', async () => {
    const { queue, named, turn } = paced();
    for (let i = 0; i < 50; i++) void queue.send('slow', BYTE, true);
    void queue.send('other', BYTE, true);
    expect(named('send').map(({ args }) => args[0])).toEqual([...times(16, () => 'slow'), 'other']);
    named('send')[0]?.resolve();
    await turn();
    expect(named('send')).toHaveLength(18);
  });

  it('fail together when their member accepts no stream until the timeout', async () => {
    const { queue, named, time } = paced();
    const results = Promise.allSettled(times(50, () => queue.send('gone', BYTE, true)));
    time.ms = 10_000;
    for (const { reject } of named('send')) reject(new HearsayError('ERR_STREAM_FAILED', 'timed out'));
    expect((await results).filter(({ status }) => status === 'rejected')).toHaveLength(50);
    expect(named('send')).toHaveLength(16);
  });

  // Guarantee call-7
  it('are refused beyond the limit of memory, until earlier ones have settled', async () => {
    const { queue, named } = paced(CALL_BYTES + SEND_BYTES + 2);
    const [first] = times(2, () => queue.broadcast(NO_TOPIC, BYTE, { wantsReport: true }));
    await nextTurn();
    await expect(queue.send('b', BYTE, false)).rejects.toMatchObject({ code: 'ERR_SEND_QUEUE_FULL' });
    named('broadcast')[0]?.resolve();
    await first;
    void queue.send('b', BYTE, false);
    expect(named('send')).toHaveLength(1);
  });

  it('still reach the others when those for one member have filled the memory', async () => {
    const { queue, named } = paced(1024 * (SEND_BYTES + 1));
    times(1024, () => queue.send('slow', BYTE, true));
    await expect(queue.send('slow', BYTE, true)).rejects.toMatchObject({ code: 'ERR_SEND_QUEUE_FULL' });
    void queue.send('other', BYTE, true);
    expect(named('send').at(-1).args[0]).toBe('other');
  });

  it('count from their call until they have settled, also while they wait on a link', async () => {
    const { queue } = paced(SEND_BYTES + 1);
    const message = { to: 'b', data: BYTE, hasTopic: false, mayUsePacket: false };
    let acknowledge = (): void => {};
    const first = queue.admit(message, () => new Promise<void>((resolve) => (acknowledge = resolve)));
    await expect(queue.admit(message, async () => 'sent')).rejects.toMatchObject({ code: 'ERR_SEND_QUEUE_FULL' });
    acknowledge();
    await first;
    expect(await queue.admit(message, async () => 'sent')).toBe('sent');
  });

  it('all go to the engine before it stops', () => {
    const { queue, named } = paced();
    for (let i = 0; i < 100; i++) void queue.send('b', BYTE, false);
    void queue.flush();
    expect(named('send')).toHaveLength(100);
  });
});

describe.each(['worker', 'inline'] as const)('with the engine on the %s thread', (thread) => {
  it('leave() first sends the broadcasts that wait', LONG, async () => {
    const [a] = await startNodes(['a', 'b'], { thread, profile: 'lan' });
    const calls = times(300, (i) => a?.broadcast(`${i}`));
    await a?.leave({ timeoutMs: 60_000 });
    expect(await Promise.all(calls)).toHaveLength(300);
  });
});

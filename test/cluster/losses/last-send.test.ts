// @module-tag long
// A publish(), or an unawaited send() without options, as the last act of a process.
import { describe, expect, it, vi } from 'vitest';
import { startNode, startNodes } from '../../helpers/clusters.ts';
import { runMember } from './member.ts';

const ENDS = ['await cluster.stop()', 'await cluster.leave()', 'await cluster.shutdown()', 'process.exit()'];
/** The sender works for so long that its link counts as silent. */
const IDLE = 'Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1100);';
/** The pings leave time for the round trips in which the receiver learns the clock of the sender. */
const FIRST = `await cluster.send('receiver', 'first'); await cluster.ping('receiver'); await cluster.ping('receiver');`;
const BEFORE = { 'no link': '', 'a busy link': FIRST, 'an idle link': FIRST + IDLE };

describe.each(['worker', 'inline'])('with the engine on the %s thread', (thread) => {
  const cases = Object.keys(BEFORE)
    .flatMap((link) => ENDS.map((end) => [link, end]))
    // The receiver holds a first datagram until its sender has answered, and this exit cannot wait for that.
    .filter(([link, end]) => !(thread === 'inline' && link === 'no link' && end === 'process.exit()'));

  it.each(cases)('and %s, messages arrive once before %s', async (link, end) => {
    const receiver = await startNode('receiver', { profile: 'lan' });
    const got: number[] = [];
    receiver.on('message', ({ data }) => data.length === 1 && got.push(data[0]));
    const sender = runMember(
      { profile: 'lan', name: 'sender', thread, seeds: [receiver.self.address], requireJoin: true },
      `${BEFORE[link]}
      for (let i = 0; i < 50; i++) cluster.send('receiver', Uint8Array.of(i));
      ${end};`,
    );
    expect([await sender.ended(), sender.output]).toEqual([0, '']);
    await vi.waitFor(() => expect(got.length).toBeGreaterThanOrEqual(50), 10_000);
    await receiver.stop();
    expect(got.sort((a, b) => a - b)).toEqual(Array.from({ length: 50 }, (_, i) => i));
  });
});

it.each([
  ['worker', 'await', 'process.exit()'],
  ['worker', '', 'process.exit()'],
  ['worker', 'await', 'await cluster.stop()'],
  ['inline', 'await', 'await cluster.stop()'],
])('the first messages of a script arrive once and in order: %s, %s publish(), %s', async (thread, wait, end) => {
  const receivers = await startNodes(['seed', 'other'], { profile: 'fast' });
  const got = receivers.map((receiver) => {
    const numbers: number[] = [];
    receiver.subscribe('t', ({ data }) => numbers.push(data[0]));
    return numbers;
  });
  const script = runMember(
    { thread, seeds: [receivers[0].self.address] },
    `for (let i = 0; i < 5; i++) ${wait} cluster.publish('t', Uint8Array.of(i)); ${end};`,
  );
  expect([await script.ended(), script.output]).toEqual([0, '']);
  await vi.waitFor(() => expect(got).toEqual(receivers.map(() => [0, 1, 2, 3, 4])), 10_000);
});

import { describe, expect, it, vi } from 'vitest';
import { textOf } from '../../../../src/core/util/bytes.ts';
import { range, VERBS } from '../../../features/topics/scene.ts';
import { startNodes } from '../../../helpers/clusters.ts';
import { LONG } from '../../../helpers/long.ts';

const next = (cluster, count) =>
  new Promise((resolve) => {
    const all = [];
    cluster.subscribe('t', ({ data }) => all.push(data) === count && resolve(all));
  });

describe.each(['worker', 'inline'])('with the engine on the %s thread', (thread) => {
  const start = () => startNodes(['a', 'b'], { thread, profile: 'lan', keys: [new Uint8Array(32)] });

  it('published messages of all sizes arrive whole and in order before leave() ends', LONG, async () => {
    const [a, b] = await start();
    const sent = [0, 1, 100, 70_000, 131_000, 5, 300_000, 5_000_000, ...Array(100).fill(40_000), 7].map((length, i) =>
      new Uint8Array(length).fill(i),
    );
    const heard = next(b, sent.length);
    await b.subscribed();
    for (const data of sent) void a.publish('t', data);
    await a.leave({ timeoutMs: 100_000 });
    expect(await heard).toEqual(sent);
  });

  it.each(Object.entries(VERBS))('%s() works while and after a test fakes the timers', LONG, async (_, send) => {
    const [a, b] = await start();
    const heard = next(b, 3);
    await b.subscribed();
    await send(a, 't', '0');
    vi.useFakeTimers({ toFake: ['setImmediate'] });
    const during = send(a, 't', '1');
    vi.useRealTimers();
    await Promise.all([during, send(a, 't', '2')]);
    expect((await heard).map(textOf).sort()).toEqual(['0', '1', '2']);
  });

  it('30 broadcasts that are not awaited arrive after stop()', LONG, async () => {
    const [a, b] = await start();
    const heard = next(b, 30);
    await Promise.allSettled([...range(30).map(() => a.broadcast(new Uint8Array(1000), { topic: 't' })), a.stop()]);
    expect(await heard).toHaveLength(30);
  });
});

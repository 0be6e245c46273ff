import { expect, it, onTestFinished } from 'vitest';
import { Cluster } from '../../../../src/index.ts';

it('a member that is behind does not repeat the jobs of one that leaves', async () => {
  const leaver = await Cluster.start({ name: 'a', bind: '127.0.0.1:0' });
  const other = await Cluster.start({ name: 'b', bind: '127.0.0.1:0', seeds: [leaver.self.address] });
  onTestFinished(() => Promise.all([leaver.stop(), other.stop()]));
  while (leaver.members().length < 2) await new Promise((resolve) => leaver.once('join', resolve));
  const runs = [];
  const pause = new Int32Array(new SharedArrayBuffer(4));
  const isDone = new Promise((resolve) => {
    for (const cluster of [leaver, other])
      cluster.subscribe('jobs', ({ data }) => {
        const key = String(Buffer.from(data));
        if (cluster.owners(key)[0].isSelf) runs.push(key);
        if (cluster === leaver) return;
        // Work that blocks.
        Atomics.wait(pause, 0, 0, 2);
        if (key === '99') resolve();
      });
  });
  // This keeps the leaver a member until the other has caught up.
  leaver.subscribe('jobs', async () => void (await isDone));
  await Promise.all([leaver.subscribed(), other.subscribed()]);
  for (let i = 0; i < 100; i++) void other.publish('jobs', `${i}`);
  await other.flush();
  await leaver.leave({ timeoutMs: 0 });
  expect([new Set(runs).size, runs.length]).toEqual([100, 100]);
});

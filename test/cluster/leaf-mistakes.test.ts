import { expect, test } from 'vitest';
import { Cluster } from '../../src/index.ts';

test.each([
  [{ role: 'member' }, "role: expected 'leaf', or no role for a member"],
  [{ role: 'leaf', bind: '127.0.0.1:0' }, 'bind: a leaf has only a `port`'],
  [{ role: 'leaf', zone: 'paris' }, 'zone: only members have a zone'],
])('the options %j start nothing, and the error says what to do', async (options, advice) => {
  await expect(Cluster.start({ seeds: ['127.0.0.1:1'], ...options } as never)).rejects.toThrow(advice);
});

test('a call that only members have throws ERR_LEAF_UNABLE at a leaf', async ({ onTestFinished }) => {
  const core = await Cluster.start({ bind: '127.0.0.1:0', thread: 'inline' });
  onTestFinished(() => core.stop());
  const leaf = (await Cluster.start({ role: 'leaf', seeds: [core.self.address] })) as unknown as Cluster;
  onTestFinished(() => leaf.stop());
  const calls = [() => leaf.zones(), () => leaf.registry().upstream('web'), () => leaf.map('a').on('change', () => {})];
  for (const call of calls) expect(call).toThrow(expect.objectContaining({ code: 'ERR_LEAF_UNABLE' }));
});

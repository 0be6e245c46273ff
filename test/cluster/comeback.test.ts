import { expect, it } from 'vitest';
import { startNode, startNodes, untilMembers } from '../helpers/clusters.ts';
import { LONG } from '../helpers/long.ts';

// Guarantee member-3
it('a service that crashed and restarted at another port is a member for all when start() resolves', async () => {
  const [a, b, c] = await startNodes(['a', 'b', 'c'], { profile: 'fast' });
  await b?.stop();
  const returned = await startNode('b', { profile: 'fast', seeds: [a?.self.address ?? ''], requireJoin: true });
  for (const cluster of [a, c]) {
    if (cluster) await untilMembers(cluster, () => cluster.member('b')?.address === returned.self.address);
  }
  expect(returned.members().map(({ name }) => name)).toHaveLength(3);
});

it('a second process with the name of a living member is refused, and the member stays', LONG, async () => {
  const [a, b] = await startNodes(['a', 'b'], { profile: 'fast' });
  const address = b?.self.address;
  await expect(
    startNode('b', { profile: 'fast', seeds: [a?.self.address ?? ''], requireJoin: true }),
  ).rejects.toMatchObject({ code: 'ERR_NAME_CONFLICT' });
  expect(a?.member('b')).toMatchObject({ address, status: 'alive' });
});

it('start() with requireJoin rejects when a seed answers but does not accept the node as a member', LONG, async () => {
  const seed = await startNode('seed', { thread: 'inline', aliveFilter: () => false });
  await expect(startNode('b', { seeds: [seed.self.address], requireJoin: true })).rejects.toMatchObject({
    code: 'ERR_JOIN_FAILED',
    message: expect.stringContaining('none of them lists this node as a member'),
  });
});

import { expect, it, vi } from 'vitest';
import { Cluster } from '../../src/cluster/cluster.ts';
import { ThreadHeartbeats } from '../../src/core/transport/net-transport.ts';
import { startNode } from '../helpers/clusters.ts';

it('each of many registrations in one turn lets the inline members send their heartbeats', async () => {
  const registry = (await startNode('a', { thread: 'inline' }, Cluster)).registry();
  const registered = [1, 2, 3].map((port) => registry.register({ name: 'web', port }));
  const sendOverdue = vi.spyOn(ThreadHeartbeats.prototype, 'sendOverdue');
  await Promise.all(registered);
  expect(sendOverdue.mock.calls.length).toBeGreaterThanOrEqual(registered.length);
});

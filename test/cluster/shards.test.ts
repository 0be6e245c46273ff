// Shards and links on real sockets. test/shards and test/calls have the cases in virtual time.
import { randomBytes } from 'node:crypto';
import { type Cluster, FaultyNetwork, FaultyTransport, NetTransport } from 'hearsay';
import { expect, test } from 'vitest';
import { nextEvent, PATIENCE_MS, startNode, startNodes, untilMembers } from '../helpers/clusters.ts';

const textOf = (bytes: Uint8Array): string => Buffer.from(bytes).toString();

test('leave() hands an encrypted state of 16 MiB to the next host', async () => {
  const [a, b] = (await startNodes(['a', 'b'], { profile: 'lan', keys: [randomBytes(32)] })) as [Cluster, Cluster];
  const original = randomBytes(16 * 1024 * 1024);
  const host = (cluster: Cluster, fresh: Uint8Array) =>
    cluster.singleton('large', {
      gain: ({ state }) => state ?? fresh,
      answer: (state) => `${cluster.name} ${original.equals(state)}`,
      lose: (state) => state,
    });
  await host(a, original).settled();
  const large = host(b, new Uint8Array(0));
  await large.settled();
  expect(textOf(await large.ask('', { timeoutMs: PATIENCE_MS }))).toBe('a true');
  await a.leave();
  expect(textOf(await large.ask('', { timeoutMs: PATIENCE_MS }))).toBe('b true');
});

test('a partition of a FaultyNetwork also cuts an open link', async () => {
  const network = new FaultyNetwork();
  const start = (name: string, seeds: string[]): Promise<Cluster> => {
    const sockets = new NetTransport({ bind: { ip: Uint8Array.of(127, 0, 0, 1), port: 0 } });
    return startNode(name, {
      bind: undefined,
      thread: 'inline',
      transport: new FaultyTransport(sockets, network),
      seeds,
      profile: 'lan',
    });
  };
  const a = await start('a', []);
  const b = await start('b', [a.self.address]);
  await untilMembers(a, (members) => members.length === 2);
  const arrived = nextEvent(b, 'message');
  await a.send('b', 'before', { reliable: true });
  expect(textOf((await arrived).data)).toBe('before');
  network.add(({ kind }) => (kind === 'stream' ? 'drop' : undefined));
  await expect(a.send('b', 'after', { reliable: true })).rejects.toMatchObject({ code: 'ERR_STREAM_FAILED' });
});

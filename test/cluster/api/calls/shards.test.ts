// @module-tag long
// Shards and links on real sockets. test/features/shards and test/core/calls have the cases in virtual time.
import { randomBytes } from 'node:crypto';
import { type Cluster, FaultyNetwork, FaultyTransport, NetTransport } from 'hearsay';
import { expect, onTestFinished, test } from 'vitest';
import { Folder } from '../../../../scripts/helpers/programs.mjs';
import { textOf } from '../../../../src/core/util/bytes.ts';
import { nextEvent, startNode, startNodes, TIMEOUT_MS, untilMembers } from '../../../helpers/clusters.ts';
import { readText } from '../../../helpers/files.ts';

test('leave() hands an encrypted state of 16 MiB to the next host', async () => {
  const [a, b] = await startNodes(['a', 'b'], { profile: 'lan', keys: [randomBytes(32)] });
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
  expect(textOf(await large.ask('', { timeoutMs: TIMEOUT_MS }))).toBe('a true');
  await a.leave();
  expect(textOf(await large.ask('', { timeoutMs: TIMEOUT_MS }))).toBe('b true');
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

test('with joinTimeoutMs, the first node waits for the second, and rejects when none comes', async () => {
  const probes = await Promise.all([startNode('x'), startNode('y')]);
  const seeds = probes.map(({ self }) => self.address);
  await Promise.all(probes.map((probe) => probe.stop()));
  const start = (i: number, joinTimeoutMs: number, more = {}) =>
    startNode(`n${i}`, { bind: seeds[i], seeds, requireJoin: true, joinTimeoutMs, ...more });
  const first = start(0, TIMEOUT_MS);
  const beganMs = performance.now();
  await expect(start(2, 1000, { bind: '127.0.0.1:0', seeds: [seeds[1]] })).rejects.toMatchObject({
    code: 'ERR_JOIN_FAILED',
  });
  expect(performance.now() - beganMs).toBeGreaterThanOrEqual(1000);
  for (const node of await Promise.all([first, start(1, TIMEOUT_MS)])) expect(node.members()).toHaveLength(2);
});

test('the deployment recipe starts from nothing, and keeps its counts through a rolling deploy', async () => {
  const manual = readText('docs/shards.md');
  const [, recipe = ''] = /## Deploying.*?```js\n(.*?)```/s.exec(manual) ?? [];
  const folder = new Folder();
  onTestFinished(() => folder.end());
  const onLoopback = recipe
    .replace('start({', "start({ name: String(process.pid), bind: '127.0.0.1:0', profile: 'lan',")
    .replace('?? 0),', "?? 0), '127.0.0.1',");
  folder.write('host.mjs', onLoopback);
  const seed = await startNode('seed', { profile: 'lan' });
  const start = async () => {
    const host = folder.node(['host.mjs'], { SEEDS: seed.self.address });
    await host.until(/^ready /m);
    return host;
  };
  const visit = async (): Promise<string[]> => {
    const calls = Array.from({ length: 50 }, (_, i) =>
      seed.shards('visits').ask(`/${i}`, '', { timeoutMs: TIMEOUT_MS }),
    );
    return [...new Set((await Promise.all(calls)).map(textOf))];
  };
  for (const [i, old] of [await start(), await start(), await start()].entries()) {
    expect(await visit()).toEqual([`${i + 1}`]);
    await start();
    old.signal('SIGTERM');
    expect(await old.ended()).toBe(0);
  }
  expect(await visit()).toEqual(['4']);
});

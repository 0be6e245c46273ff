// Seeds from a function or a prefix, and a host name as the advertised address.
import { Cluster } from 'hearsay';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { readSeeds } from '../../src/cluster/seeds/lookup.ts';
import { startNode, untilMembers } from '../helpers/clusters.ts';
import { LONG } from '../helpers/long.ts';
import { freeAddress } from '../helpers/servers.ts';

/** A lookup may find any address, so it needs this or a key. */
const keys = 'none';

describe.each(['worker', 'inline'] as const)('with thread: %s', (thread) => {
  test('a function is called again after it has failed and has listed nobody', LONG, async () => {
    const a = await startNode('a', { thread: 'inline' });
    const seeds = vi.fn(async () => ['no address:x', a.self.address]);
    seeds.mockRejectedValueOnce(new Error('throttled')).mockResolvedValueOnce([]);
    const b = await startNode('b', { thread, seeds, keys });
    await untilMembers(b, (members) => members.length === 2);
    expect(seeds.mock.calls.length).toBeGreaterThanOrEqual(3);
  });

  test('stop() aborts the signal of a function that is running', LONG, async () => {
    const signals: AbortSignal[] = [];
    let isStarted = false;
    const seeds = ({ signal }) => (isStarted ? new Promise(() => signals.push(signal)) : []);
    const node = await startNode('a', { thread, seeds, keys });
    isStarted = true;
    await vi.waitUntil(() => signals.length > 0, { timeout: 50_000 });
    await node.stop();
    expect(signals[0].reason).toMatchObject({ name: 'AbortError' });
  });

  test("an address without a port that a command prints is tried at the node's own port", LONG, async () => {
    const { port } = (await startNode('a', { thread: 'inline', bind: '127.0.0.2:0' })).self;
    const b = await startNode('b', { thread, keys, bind: `127.0.0.3:${port}`, seeds: ['exec=echo 127.0.0.2'] });
    await untilMembers(b, (members) => members.some(({ name }) => name === 'a'));
  });

  test('a prefix is looked up before start() resolves', LONG, async () => {
    const { address } = (await startNode('a', { thread: 'inline' })).self;
    for (const seed of [`dns+${address.replace('127.0.0.1', 'localhost')}`, `exec=echo ${address}`]) {
      const b = await startNode(seed.slice(0, 3), { thread, keys, seeds: [seed], requireJoin: true });
      expect(b.member('a')?.status).toBe('alive');
    }
  });
});

test('two members that have each found only themselves meet long before the next interval', LONG, async () => {
  const addresses = [await freeAddress(), await freeAddress()];
  let isListed = false;
  const options = (bind: string) => ({
    bind,
    keys,
    rejoinIntervalMs: 600_000,
    seeds: () => (isListed ? addresses : [bind]),
  });
  const [a] = await Promise.all(addresses.map((bind, i) => startNode(`n${i}`, options(bind))));
  isListed = true;
  await untilMembers(a, (members) => members.length === 2);
});

test('a leaf takes a function', LONG, async () => {
  const { address } = (await startNode('a')).self;
  const leaf = await Cluster.start({ role: 'leaf', keys, seeds: async () => [address] });
  onTestFinished(() => leaf.stop());
  await expect.poll(() => leaf.cores, { timeout: 50_000 }).toEqual([address]);
});

test.each([
  [() => Promise.reject(new Error('throttled')), 'seeds(): throttled'],
  [() => [], 'seeds(): it lists no address'],
  [() => '10.0.0.1', 'seeds(): result: expected an array of "host:port", got "10.0.0.1"'],
  [() => ['exec=exit 0'], 'a prefix works only in the option `seeds`'],
  [['exec=exit 4'], 'exec=exit …: it exited with code 4'],
  [['dnssrv+'], 'expected for example dnssrv+_gossip._tcp.example.com'],
])('a required join names the problem of its source: %#', async (seeds, problem) => {
  await expect(startNode('a', { thread: 'inline', keys, seeds: seeds as never, requireJoin: true })).rejects.toThrow(
    problem,
  );
});

test('a function that hangs is aborted after 10 s', async () => {
  vi.useFakeTimers();
  let given: AbortSignal | undefined;
  const { seeds, lookUp } = readSeeds(({ signal }: { signal: AbortSignal }) => new Promise(() => (given = signal)));
  const result = lookUp(seeds[0]);
  await vi.advanceTimersByTimeAsync(10_000);
  expect([await result, given?.aborted]).toEqual([
    { seeds: [], problems: ['seeds(): it took longer than 10 s'] },
    true,
  ]);
});

test('join() runs no command', async () => {
  const a = await startNode('a', { thread: 'inline' });
  await expect(a.join(['exec=exit 0'])).rejects.toMatchObject({ code: 'ERR_ARGUMENT_INVALID' });
});

test('advertise takes a host name, and refuses a mistyped IP', LONG, async () => {
  expect((await startNode('a', { advertise: 'localhost:1234' })).self.address).toBe('127.0.0.1:1234');
  await expect(startNode('b', { advertise: '10.1' })).rejects.toMatchObject({ code: 'ERR_CONFIG_INVALID' });
});

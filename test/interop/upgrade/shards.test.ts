import { Cluster } from 'hearsay';
import { expect, test } from 'vitest';
import { runMember } from '../../cluster/losses/member.ts';
import { bench } from '../helpers/harness.ts';
import { released } from './last-release.ts';

const { cleanup } = bench();
const textOf = (bytes: Uint8Array): string => Buffer.from(bytes).toString();

test.each([1, 3])(
  'a rolling upgrade of shard hosts and its rollback lose no state (quorum %i)',
  { timeout: 120_000 },
  async (quorum) => {
    const options = { bind: '127.0.0.1:0', profile: 'lan' } as const;
    const client: Cluster = await released.Cluster.start({ name: 'client', ...options });
    cleanup.add(() => client.stop());
    let started = 0;
    const start = async (version: typeof Cluster): Promise<Cluster> => {
      const host = await version.start({ name: `h${started++}`, seeds: [client.self.address], ...options });
      cleanup.add(() => host.stop());
      host.shards('counters', {
        quorum,
        minUptimeMs: 300,
        gain: ({ state }) => new Map<string, number>(state && JSON.parse(textOf(state))),
        answer: (counts, { key }) => counts.set(key, (counts.get(key) ?? 0) + 1).get(key),
        lose: (counts) => JSON.stringify([...counts]),
      });
      return host;
    };
    const hosts = await Promise.all([0, 1, 2].map(() => start(released.Cluster)));
    let isRolling = true;
    const roll = async (): Promise<void> => {
      for (const version of [Cluster, released.Cluster].flatMap((one) => [one, one, one])) {
        const next = await start(version);
        await next.shards('counters').settled();
        hosts.push(next);
        await hosts.shift()?.leave();
      }
      isRolling = false;
    };
    const increment = async (expected: number): Promise<void> => {
      const calls = Array.from({ length: 200 }, (_, key) =>
        client.shards('counters').ask(`${key}`, '', { timeoutMs: 30_000 }),
      );
      expect(new Set((await Promise.all(calls)).map(textOf))).toEqual(new Set([`${expected}`]));
    };
    let count = 0;
    const load = async (): Promise<void> => {
      while (isRolling) await increment(++count);
    };
    await increment(++count);
    await Promise.all([roll(), load()]);
    await increment(++count);
  },
);

test('a host of the last release takes the state of a new host that crashes', { timeout: 120_000 }, async () => {
  const old: Cluster = await released.Cluster.start({ name: 'old', bind: '127.0.0.1:0' });
  cleanup.add(() => old.stop());
  const callbacks = {
    gain: ({ state }) => ({ count: state?.[0] ?? 0 }),
    answer: (shard) => ++shard.count,
    lose: ({ count }) => Uint8Array.of(count),
  };
  const crashing = runMember(
    { name: 'new', seeds: [old.self.address] },
    `await cluster.singleton('counter', { ${Object.entries(callbacks).map((entry) => entry.join(': '))} }).ready();
    cluster.on('message', () => { throw new Error('broken'); });
    log('ready');`,
  );
  await crashing.until('ready');
  const counter = old.singleton('counter', callbacks);
  await counter.settled();
  expect(textOf(await counter.ask())).toBe('1');
  await old.send('new', '');
  expect(await crashing.ended()).toBe(1);
  await counter.settled();
  expect(textOf(await counter.ask())).toBe('2');
});

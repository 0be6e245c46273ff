// Batches, links and leases beside a member of the last release.
import { Cluster } from 'hearsay';
import { expect, it } from 'vitest';
import { textOf } from '../../../src/core/util/bytes.ts';
import { bench } from '../helpers/harness.ts';
import { released } from './last-release.ts';

const { cleanup } = bench();
const POLL = { timeout: 30_000 };

it('bursts, calls, a shared quorum and a key rotation work beside the last release', async () => {
  const options = { bind: '127.0.0.1:0', profile: 'lan', keys: [new Uint8Array(32).fill(1)] } as const;
  const old: Cluster = await released.Cluster.start({ ...options, name: 'old' });
  const a = await Cluster.start({ ...options, name: 'a', seeds: [old.self.address] });
  const b = await Cluster.start({ ...options, name: 'b', seeds: [old.self.address] });
  const all = [old, a, b];
  cleanup.add(() => Promise.all(all.map((one) => one.stop())));
  await expect.poll(() => all.map((one) => one.members().length), POLL).toEqual([3, 3, 3]);
  // Each host needs the confirmations of both others.
  const sets = all.map((one) => one.shards('echo', { count: 16, quorum: 3, gain() {}, answer: (_, { data }) => data }));
  await Promise.all(sets.map((shards) => shards.settled()));
  const texts = Array.from({ length: 40 }, (_, i) => `${i}`.padEnd(i % 2 ? 10 : 2000));

  for (const topic of ['before', 'after']) {
    const heard = all.map((one) => {
      const bySender: Record<string, string[]> = { old: [], a: [], b: [] };
      one.subscribe(topic, ({ from, data }) => bySender[from].push(textOf(data)));
      return bySender;
    });
    const bursts = all.flatMap((one) => texts.map((text) => one.broadcast(text, { topic, order: 'sender' })));
    const calls = sets.flatMap((shards) =>
      texts.map((text, i) => shards.ask(`${i}`, text, { timeoutMs: POLL.timeout })),
    );
    expect((await Promise.all(calls)).map(textOf)).toEqual([...texts, ...texts, ...texts]);
    expect((await Promise.all(bursts)).filter(({ unconfirmed }) => unconfirmed > 0)).toEqual([]);
    await expect
      .poll(() => heard, POLL)
      .toEqual(all.map(({ name }) => ({ old: texts, a: texts, b: texts, [name]: [] })));
    if (topic === 'before') expect(await a.keys.rotate(new Uint8Array(32).fill(2))).toMatchObject({ isComplete: true });
  }
  expect((await old.stats()).engine).toMatchObject({ streamsRejected: 0, layerMessagesUnknown: 0 });
});

// Topics in a cluster that still has members of the last release.
import { Cluster } from 'hearsay';
import { expect, it } from 'vitest';
import { textOf } from '../../../src/core/util/bytes.ts';
import { released } from './last-release.ts';

const POLL = { timeout: 30_000 };

it.each([
  ['to', Cluster, released.Cluster],
  ['from', released.Cluster, Cluster],
])('short and long messages, broadcasts and questions on a topic go %s the last release', async (_, From, To) => {
  const options = { bind: '127.0.0.1:0', profile: 'lan' } as const;
  await using sender: Cluster = await From.start({ ...options, name: 'sender' });
  await using receiver: Cluster = await To.start({ ...options, name: 'receiver', seeds: [sender.self.address] });
  await expect.poll(() => sender.members().length, POLL).toBe(2);
  const heard: string[] = [];
  receiver.subscribe('t', ({ data }) => heard.push(textOf(data)));
  receiver.answer(() => 1, { topic: 't' });
  await receiver.subscribed();
  const texts = Array.from({ length: 2000 }, (_, i) => `${i}`.padEnd(i % 500 ? 10 : 200_000));
  for (const text of texts) await sender.publish('t', text);
  await sender.publish('t', texts[texts.push('last') - 1], { confirm: true });
  await expect.poll(() => heard.length, POLL).toBe(texts.length);
  expect(heard.splice(0)).toEqual(texts);

  const sizes = [10, 5000, 100_000];
  for (const size of sizes)
    expect(await sender.broadcast('x'.repeat(size), { topic: 't', order: 'sender' })).toMatchObject({ unconfirmed: 0 });
  await expect.poll(() => heard.map(({ length }) => length), POLL).toEqual(sizes);
  expect(await sender.ask('x', { topic: 't', timeoutMs: 8000, combine: 'sum' })).toMatchObject({ sum: 1 });
});

it('the last release confirms a flush(), and gets no gap from a member that subscribes and leaves', async () => {
  const options = { bind: '127.0.0.1:0', profile: 'lan' } as const;
  await using old: Cluster = await released.Cluster.start({ ...options, name: 'old' });
  const seeds = [old.self.address];
  await using current = await Cluster.start({ ...options, name: 'current', seeds });
  const heard: string[] = [];
  old.subscribe('out', ({ data }) => heard.push(textOf(data)), { onGap: ({ reason }) => heard.push(reason) });
  current.subscribe('in', ({ data }) => current.publish('out', data));
  await Promise.all([old.subscribed(), current.subscribed()]);
  const texts = Array.from({ length: 100 }, (_, i) => `${i}`.padEnd(50_000));
  for (const [i, text] of texts.entries()) {
    await current.publish('out', text, { confirm: i % 10 === 5 });
    if (i % 49 === 0) await current.flush();
  }
  await old.publish('in', 'last');
  await expect.poll(() => heard.at(-1), POLL).toBe('last');
  await current.shutdown();
  await expect.poll(() => old.member('current')?.status, POLL).toBe('left');
  expect([heard, (await old.stats()).links?.faults]).toEqual([[...texts, 'last'], 0]);
});

it('a leaf confirms through a core member of the last release, whose leaves still flush through ours', async () => {
  const options = { bind: '127.0.0.1:0', profile: 'lan' } as const;
  await using old: Cluster = await released.Cluster.start({ ...options, name: 'old' });
  await using leaf = await Cluster.start({ role: 'leaf', name: 'leaf', seeds: [old.self.address] });
  await leaf.publish('other', 'x', { confirm: true });
  await using gone = await Cluster.start({ ...options, name: 'gone', seeds: [old.self.address] });
  gone.subscribe('t', () => {});
  await gone.subscribed();
  await leaf.publish('t', 'x', { confirm: true });
  await gone.stop();
  await expect(leaf.publish('t', 'x', { confirm: true })).rejects.toMatchObject({ members: ['gone'] });

  await using current = await Cluster.start({ ...options, name: 'current' });
  await using oldLeaf = await released.Cluster.start({ role: 'leaf', name: 'old-leaf', seeds: [current.self.address] });
  const heard: unknown[] = [];
  oldLeaf.subscribe('out', ({ data }) => heard.push(textOf(data)));
  await oldLeaf.subscribed();
  await oldLeaf.publish('other', 'x');
  await oldLeaf.flush();
  await current.publishJson('out', [1], { confirm: true });
  await expect.poll(() => heard, POLL).toEqual(['[1]']);
});

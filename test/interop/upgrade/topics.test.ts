// Topics in a cluster that still has members of older releases.
import { Cluster } from 'hearsay';
import { expect, it } from 'vitest';
import { textOf } from '../../../src/core/util/bytes.ts';
import { importRelease } from '../helpers/harness.ts';

const POLL = { timeout: 30_000 };

it('members of release 2382bf0 see nothing of topics, and go on receiving plain messages', async () => {
  const released = await importRelease('INTEROP_EARLIER');
  await using first = await Cluster.start({ name: 'first', bind: '127.0.0.1:0' });
  const options = { bind: '127.0.0.1:0', seeds: [first.self.address] };
  await using old: Cluster = await released.Cluster.start({ ...options, name: 'old' });
  await using last = await Cluster.start({ ...options, name: 'last' });
  await expect.poll(() => [first, old, last].map((one) => one.members().length), POLL).toEqual([3, 3, 3]);
  const [seenByOld, seenByLast]: [string[], number[]] = [[], []];
  old.on('message', ({ data }) => seenByOld.push(textOf(data)));
  old.answer(({ data }) => seenByOld.push(`asked ${textOf(data)}`));
  last.subscribe('a', ({ data }) => seenByLast.push(data.length));
  last.answer(() => 1, { topic: 'a' });

  const [topic, timeoutMs] = ['a', 8000];
  for (const bytes of [10, 5000, 100_000])
    expect(await first.broadcast(new Uint8Array(bytes), { topic, order: 'sender' })).toMatchObject({ unconfirmed: 1 });
  expect(await first.ask(['old', 'last'], 'x', { topic, timeoutMs })).toMatchObject({ unable: ['old'], silent: [] });
  expect(await first.ask('x', { topic, timeoutMs, combine: 'sum' })).toMatchObject({ sum: 1, unable: 2 });
  for (const reliable of [false, true])
    await expect(first.send('old', 'x', { topic, reliable })).rejects.toMatchObject({ code: 'ERR_TOPIC_UNSUPPORTED' });
  await first.broadcast('plain', { order: 'sender' });
  await expect.poll(() => [seenByOld, seenByLast], POLL).toEqual([['plain'], [10, 5000, 100_000]]);
});

it('a release without publish() gets what is published, and 2382bf0 is left alone', async () => {
  const options = { bind: '127.0.0.1:0', profile: 'lan' } as const;
  await using first = await Cluster.start({ ...options, name: 'first' });
  const start = async (release: string, name: string): Promise<Cluster> =>
    (await importRelease(release)).Cluster.start({ ...options, name, seeds: [first.self.address] });
  await using oldest = await start('INTEROP_EARLIER', 'oldest');
  await using old = await start('INTEROP_UNROUTED', 'old');
  await expect.poll(() => first.members().length, POLL).toBe(3);
  const heard: string[] = [];
  oldest.on('message', () => heard.push('at the oldest'));
  old.subscribe('t', ({ data }) => heard.push(textOf(data)));
  first.subscribe('other', () => {});
  await first.subscribed();
  const texts = Array.from({ length: 2000 }, (_, i) => `${i}`.padEnd(i % 500 ? 10 : 200_000));
  for (const text of texts) await first.publish('t', text);
  await first.publish('t', texts[texts.push('last') - 1], { confirm: true });
  await first.flush();
  await expect.poll(() => heard.length, POLL).toBe(texts.length);
  expect(heard.toSorted()).toEqual(texts.toSorted());
});

it('release 98bc2e88 confirms a flush(), and gets no gap from a member that subscribes and leaves', async () => {
  const options = { bind: '127.0.0.1:0', profile: 'lan' } as const;
  await using old: Cluster = await (await importRelease('INTEROP_ROUTED')).Cluster.start({ ...options, name: 'old' });
  const seeds = [old.self.address];
  await using leaf = await Cluster.start({ role: 'leaf', name: 'leaf', seeds });
  await leaf.publish('other', 'x');
  await expect(leaf.flush()).rejects.toMatchObject({ code: 'ERR_TOPIC_UNSUPPORTED' });
  await expect(leaf.publish('other', 'x', { confirm: true })).rejects.toMatchObject({ code: 'ERR_TOPIC_UNSUPPORTED' });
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

it('a leaf confirms through a core member of release d50a9075, whose leaves still flush through ours', async () => {
  const options = { bind: '127.0.0.1:0', profile: 'lan' } as const;
  const released = await importRelease('INTEROP_MARKING');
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

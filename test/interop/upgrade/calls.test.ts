// Calls and messages between members of the last release and ours.
import { once } from 'node:events';
import { Cluster } from 'hearsay';
import { expect, test, vi } from 'vitest';
import { bench } from '../helpers/harness.ts';
import { released } from './last-release.ts';

const { cleanup } = bench();
const textOf = (bytes: Uint8Array | undefined): string => Buffer.from(bytes ?? []).toString();

test('questions, reliable messages and singletons work beside a member of the last release', async () => {
  const options = { bind: '127.0.0.1:0', keys: [new Uint8Array(32).fill(1)] };
  const old: Cluster = await released.Cluster.start({ name: 'old', ...options });
  const a = await Cluster.start({ name: 'a', seeds: [old.self.address], ...options });
  const b = await Cluster.start({ name: 'b', seeds: [old.self.address], ...options });
  for (const cluster of [old, a, b]) {
    cleanup.add(() => cluster.stop());
    cluster.answer(({ data }) => data);
    cluster.map('settings');
    await vi.waitUntil(() => cluster.members().length === 3, { timeout: 20_000 });
  }
  for (const [from, to] of [
    [a, old],
    [old, a],
  ] as const) {
    const arrived = once(to, 'message');
    await from.send(to.name, 'hello', { reliable: true });
    expect((await arrived)[0]).toMatchObject({ from: from.name });
    expect(textOf((await from.ask([to.name], 'echo')).answers.get(to.name))).toBe('echo');
  }
  const many = await Promise.all(Array.from({ length: 200 }, () => a.ask(['old'], 'echo', { timeoutMs: 30_000 })));
  expect(many.filter(({ answers }) => answers.has('old'))).toHaveLength(200);
  a.singleton('one', { gain: () => 'here', answer: (state) => state });
  for (const caller of [b, old])
    expect(textOf(await caller.singleton('one').ask('', { timeoutMs: 30_000 }))).toBe('here');
  expect((await old.stats()).engine.streamsRejected).toBe(0);
});

test('members and leaves of the last release and ours reach each other', async () => {
  const old = await released.Cluster.start({ name: 'old', bind: '127.0.0.1:0' });
  const seeds = [old.self.address];
  const nodes = [old, await Cluster.start({ name: 'new', bind: '127.0.0.1:0', seeds })];
  cleanup.add(() => Promise.all(nodes.map((node) => node.stop())));
  await vi.waitUntil(() => old.members().length === 2, { timeout: 20_000 });
  // Each leaf sends through its seed, so both versions forward to the other.
  for (const [i, { self }] of [...nodes].entries())
    for (const [j, From] of [released.Cluster, Cluster].entries())
      nodes.push(await From.start({ role: 'leaf', name: `leaf${i}${j}`, seeds: [self.address] }));
  await vi.waitUntil(() => nodes.slice(2).every(({ cores }) => cores.length === 2), { timeout: 20_000 });
  for (const to of nodes) {
    for (const from of nodes.filter((node) => node !== to)) {
      const [[message]] = await Promise.all([once(to, 'message'), from.send(to.name, 'hello')]);
      expect([message.from, textOf(message.data)]).toEqual([from.name, 'hello']);
    }
  }
});

test('a member of the last release that we met through memberlist answers our questions', async () => {
  const start = async (From: typeof Cluster, name: string, seeds: string[], extensions: boolean) => {
    const tuning = { extensions, pushPullIntervalMs: 0 };
    const cluster = await From.start({ name, bind: '127.0.0.1:0', profile: 'local', seeds, tuning });
    cleanup.add(() => cluster.stop());
    return cluster;
  };
  const seeds = [(await start(Cluster, 'plain', [], false)).self.address];
  const old = await start(released.Cluster, 'old', seeds, true);
  old.answer(({ data }) => data);
  // From then on it no longer gossips its own alive message, which has its layers.
  const hasAnnounced = async () => old.members().length === 2 && (await old.stats()).queued.news === 0;
  await vi.waitUntil(hasAnnounced, { timeout: 20_000 });
  const ours = await start(Cluster, 'new', seeds, true);
  const answer = async () => textOf((await ours.ask(['old'], 'echo')).answers.get('old'));
  await expect.poll(answer, { timeout: 20_000 }).toBe('echo');
  expect((await old.stats()).engine.refutations).toBe(0);
});

test('a default send(), and the last writes before stop(), reach a member of the last release', async () => {
  const options = { bind: '127.0.0.1:0', keys: [new Uint8Array(32).fill(1)] };
  const old: Cluster = await released.Cluster.start({ name: 'old', ...options });
  const ours = await Cluster.start({ name: 'new', seeds: [old.self.address], requireJoin: true, ...options });
  cleanup.add(() => Promise.all([old.stop(), ours.stop()]));
  const got: string[] = [];
  for (const cluster of [old, ours]) {
    cluster.on('message', ({ from, data }) => got.push(`${from} ${textOf(data)}`));
    cluster.subscribe('t', ({ from, data }) => void got.push(`${from} ${textOf(data)}`));
  }
  for (const [from, to] of [
    [ours, old],
    [old, ours],
  ] as const) {
    await from.send(to.name, 'plain');
    await from.send(to.name, 'topic', { topic: 't' });
  }
  await expect
    .poll(() => got.sort(), { timeout: 20_000 })
    .toEqual(['new plain', 'new topic', 'old plain', 'old topic']);

  const [theirs, map] = [old.map('m'), ours.map('m')];
  await vi.waitUntil(() => map.peers.length === 1, { timeout: 20_000 });
  await map.synced();
  map.set('small', 'x');
  map.set('large', 'x'.repeat(30_000));
  await ours.stop();
  await expect.poll(() => theirs.size, { timeout: 20_000 }).toBe(2);
});

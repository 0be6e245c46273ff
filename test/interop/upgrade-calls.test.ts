// Members of the last release have no links and no shards.
import { once } from 'node:events';
import { pathToFileURL } from 'node:url';
import { Cluster } from 'hearsay';
import { expect, test, vi } from 'vitest';
import { bench } from './harness.ts';

const { cleanup } = bench();
const textOf = (bytes: Uint8Array | undefined): string => Buffer.from(bytes ?? []).toString();

test('questions, reliable messages and shards work beside a member of the last release', async () => {
  const released = await import(pathToFileURL(`${process.env['INTEROP_RELEASED']}/dist/esm/index.js`).href);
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
    expect((await arrived)[0]).toMatchObject({ from: from.name, via: 'stream' });
    expect(textOf((await from.ask([to.name], 'echo')).answers.get(to.name))).toBe('echo');
  }
  const many = await Promise.all(Array.from({ length: 200 }, () => a.ask(['old'], 'echo', { timeoutMs: 30_000 })));
  expect(many.filter(({ answers }) => answers.has('old'))).toHaveLength(200);
  a.singleton('one', { gain: () => 'here', answer: (state) => state });
  expect(textOf(await b.singleton('one').ask('', { timeoutMs: 30_000 }))).toBe('here');
  expect((await old.stats()).engine.streamsRejected).toBe(0);
});

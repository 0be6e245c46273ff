// Senders and workers of the last release beside ours.
import { once } from 'node:events';
import { Cluster } from 'hearsay';
import { jobs } from 'hearsay/jobs';
import { expect, test, vi } from 'vitest';
import { bench } from '../helpers/harness.ts';
import { released } from './last-release.ts';

const { cleanup } = bench();
const VERSIONS = { old: released, new: { Cluster, jobs } };
const PAIRS = [
  ['old', 'new'],
  ['new', 'old'],
];

async function start(version: string, name: string, seed?) {
  const seeds = seed ? [seed.cluster.self.address] : [];
  const cluster = await VERSIONS[version].Cluster.start({ name, bind: '127.0.0.1:0', seeds });
  cleanup.add(() => cluster.stop());
  return { cluster, queue: () => VERSIONS[version].jobs(cluster, 'q') };
}

test.each(PAIRS)('a sender (%s) finds a worker (%s) that begins before it, after it, or again', async (from, to) => {
  const first = await start(to, 'first');
  const worker = first.queue().work(() => 'first');
  const sender = await start(from, 'sender', first);
  expect(await sender.queue().submit(1)).toBe('first');
  await worker.close();
  const waiting = sender.queue().submit(2);
  const second = await start(to, 'second', first);
  const other = second.queue().work(() => 'second');
  expect(await waiting).toBe('second');
  await other.close();
  first.queue().work(() => Promise.reject(Object.assign(new Error('again'), { code: 'E_AGAIN' })));
  await expect(sender.queue().submit(3)).rejects.toMatchObject({ message: 'again', code: 'E_AGAIN', member: 'first' });
});

test.each(PAIRS)('a sender (%s) waits long for the slot of a worker (%s), and aborts its job', async (from, to) => {
  const worker = await start(to, 'worker');
  const sender = await start(from, 'sender', worker);
  worker.queue().work(async (job, { signal }) => (job === 'long' ? once(signal, 'abort').then(() => 0) : job));
  const long = sender.queue().submit('long', { signal: AbortSignal.timeout(4000) });
  const next = sender.queue().submit('next');
  await expect(long).rejects.toMatchObject({ code: 'ERR_ABORTED' });
  expect(await next).toBe('next');
});

test.each(PAIRS)('a sender (%s) repeats a last attempt on a worker (%s)', async (from, to) => {
  const victim = await start(to, 'victim');
  const [sender, heir] = [await start(from, 'sender', victim), await start(to, 'heir', victim)];
  victim.queue().work(async () => {
    heir.queue().work((_, { attempt }) => attempt);
    await new Promise(() => victim.cluster.stop());
  });
  expect(await sender.queue().submit(1, { attempts: 2 })).toBe(2);
});

test('a rolling upgrade of senders and workers runs each job once', async () => {
  const ran = [];
  let count = 0;
  const open = async (version: string, name: string, seed?) => {
    const member = await start(version, name, seed);
    const queue = member.queue();
    const handler = (key) => new Promise((resolve) => setImmediate(resolve, ran.push(key) && key));
    const worker = name.startsWith('w') ? queue.work(handler, { concurrency: 2 }) : undefined;
    let isSending = !worker;
    const loops = Array.from({ length: 8 }, async () => {
      for (let key = count; isSending; key = count) expect(await queue.submit(count++, { attempts: 1 })).toBe(key);
    });
    const end = async () => {
      isSending = false;
      await Promise.all([...loops, worker?.close()]);
      await member.cluster.leave();
    };
    return { ...member, end };
  };
  const names = ['w0', 's0', 'w1', 's1'];
  const members = [];
  for (const name of names) members.push(await open('old', name, members[0]));
  for (const [i, name] of names.entries()) {
    await members[i].end();
    members[i] = await open('new', `${name}-new`, members[(i + 1) % names.length]);
    const goal = ran.length + 500;
    await vi.waitUntil(() => ran.length > goal, { timeout: 20_000 });
  }
  for (const i of [1, 3, 0, 2]) await members[i].end();
  expect(ran.toSorted((a, b) => a - b)).toEqual(Array.from({ length: count }, (_, i) => i));
}, 120_000);

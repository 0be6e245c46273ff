import { once } from 'node:events';
import { Cluster } from 'hearsay';
import { describe, expect, it, vi } from 'vitest';
import { nextEvent, startNode, startNodes } from '../helpers/clusters.ts';
import { LONG } from '../helpers/long.ts';
import { freeAddress, silentSeed } from '../helpers/servers.ts';

describe.each(['worker', 'inline'] as const)('the life of a cluster on thread %s', (thread) => {
  it('a start that is aborted while it waits for a seed ends at once and closes its sockets', LONG, async () => {
    const seed = await silentSeed();
    const address = await freeAddress();
    const controller = new AbortController();
    const started = Cluster.start({
      name: 'a',
      thread,
      bind: address,
      seeds: [seed.address],
      // Longer than the test may take: only the abort can end it.
      tuning: { tcpTimeoutMs: 600_000 },
      signal: controller.signal,
    }).catch((error: unknown) => error);
    await seed.called;
    controller.abort('changed my mind');
    expect(await started).toMatchObject({ code: 'ERR_ABORTED', cause: 'changed my mind' });
    await startNode('b', { thread, bind: address });
  });

  it('a send with a topic that is followed at once by stop() settles', LONG, async () => {
    const [a, b] = await startNodes(['a', 'b'], { thread });
    const sent = a.send(b.name, 'x', { topic: 't' }).catch((error) => error.code);
    await a.stop();
    expect([undefined, 'ERR_CLUSTER_STOPPED']).toContain(await sent);
  });

  it('a start that is aborted while it loads its code does not wait for a seed', async () => {
    const seeds = [(await silentSeed()).address];
    const controller = new AbortController();
    const { signal } = controller;
    const started = Cluster.start({ thread, bind: '127.0.0.1:0', seeds, tuning: { tcpTimeoutMs: 600_000 }, signal });
    controller.abort();
    await expect(started).rejects.toMatchObject({ code: 'ERR_ABORTED' });
  });

  it('leave() called several times leaves once, and the others hear of it', LONG, async () => {
    const [a, b] = await startNodes(['a', 'b'], { thread });
    const left = nextEvent(a, 'leave');
    await Promise.all([b.leave(), b.leave()]);
    expect(b.isStopped).toBe(true);
    expect((await left).name).toBe('b');
    await b.leave();
  });

  it('counters can be read while a node leaves and after it has stopped', LONG, async () => {
    const [, b] = await startNodes(['a', 'b'], { thread });
    let hasLeft = false;
    const leaving = b.leave().then(() => {
      hasLeft = true;
    });
    while (!hasLeft) {
      expect((await b.stats()).transport.streamsOpened).toBeGreaterThan(0);
      await new Promise(setImmediate);
    }
    await leaving;
    expect((await b.stats()).members.left).toBe(1);
  });

  it('a cluster that stops no longer listens to its signal', async () => {
    const { signal } = new AbortController();
    const added = vi.spyOn(signal, 'addEventListener');
    const removed = vi.spyOn(signal, 'removeEventListener');
    const a = await startNode('a', { thread, signal });
    await a.stop();
    expect(removed.mock.calls.map(([, listener]) => listener)).toEqual(
      expect.arrayContaining(added.mock.calls.map(([, listener]) => listener)),
    );
    expect(added).toHaveBeenCalled();
  });
});

it('a cluster whose thread dies reports it, ends its iterators and rejects open calls', async () => {
  const started = once(process, 'worker');
  const a = await startNode('a');
  const [worker] = await started;
  const iterated = (async () => {
    for await (const _ of a.events());
  })();
  const failed = once(a, 'error');
  await worker.terminate();
  expect((await failed)[0]).toMatchObject({ code: 'ERR_WORKER_FAILED' });
  expect(a.isStopped).toBe(true);
  await iterated;
  await expect(a.stats()).rejects.toMatchObject({ code: 'ERR_CLUSTER_STOPPED' });
  await a.leave();
});

it('a leaf whose start is aborted while it loads its code never starts', async () => {
  const logger = { debug: vi.fn(), info: vi.fn(), warn: vi.fn(), error: vi.fn() };
  const controller = new AbortController();
  const seeds = [(await silentSeed()).address];
  const started = Cluster.start({ role: 'leaf', seeds, logger, signal: controller.signal });
  controller.abort();
  await expect(started).rejects.toMatchObject({ code: 'ERR_ABORTED' });
  expect(logger.info).not.toHaveBeenCalledWith(expect.anything(), 'leaf started');
});
